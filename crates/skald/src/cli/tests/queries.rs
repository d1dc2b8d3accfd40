//! `skald query`.

use super::*;

const STREAMS: &str = r#"{"status":"success","warnings":["a store is slow"],"data":{"resultType":"streams","result":[
    {"stream":{"app":"a","env":"p","level":"error"},"values":[["1768816799000000000","  new \"x\"  "],["1768816700500000000","old"]]},
    {"stream":{"app":"bcd","env":"p"},"values":[["1768816750000000000","middle"]]}],
    "stats":{"summary":{"execTime":0.25},"ingester":{"totalReached":1}}}}"#;

#[test]
fn query_prints_entries_by_time() {
    let (ran, seen) = query(&["query", r#"{app=~".+"}"#], STREAMS);
    assert_eq!(ran.code, 0);
    assert_eq!(
        ran.out,
        "2026-01-19T09:59:59Z {app=\"a\", level=\"error\"} new \"x\"\n\
         2026-01-19T09:59:10Z {app=\"bcd\"}              middle\n\
         2026-01-19T09:58:20Z {app=\"a\", level=\"error\"} old\n"
    );
    assert_eq!(seen[0].path, "/loki/api/v1/query_range");
    let names: Vec<&str> = seen[0].parameters.iter().map(|(name, _)| name.as_str()).collect();
    assert_eq!(names, ["direction", "end", "limit", "query", "start"]);
    assert_eq!(
        (seen[0].parameter("query"), seen[0].parameter("direction"), seen[0].parameter("limit")),
        (r#"{app=~".+"}"#, "BACKWARD", "30")
    );
    assert_eq!(seen[0].parameter("start"), (NOW - HOUR).to_string());
    assert_eq!(seen[0].parameter("end"), NOW.to_string());
    let url = "/loki/api/v1/query_range?direction=BACKWARD&end=1768816800000000000&limit=30&query=%7Bapp%3D~%22.%2B%22%7D&start=1768813200000000000";
    assert!(ran.err.contains(url), "{}", ran.err);
    assert!(ran.err.ends_with("warning of the server: a store is slow\nCommon labels: {env=\"p\"}\n"), "{}", ran.err);
}

#[test]
fn query_has_three_output_modes() {
    let check = |args: &[&str], want: &str| assert_eq!(query(&[&["query", "{}", "-q"], args].concat(), STREAMS).0.out, want, "{args:?}");
    check(&["-o", "raw", "--forward"], "old\nmiddle\n  new \"x\"  \n");
    check(
        &["--output=jsonl", "--limit=2"],
        "{\"labels\":{\"app\":\"a\",\"level\":\"error\"},\"line\":\"  new \\\"x\\\"  \",\"timestamp\":\"2026-01-19T09:59:59Z\"}\n\
         {\"labels\":{\"app\":\"bcd\"},\"line\":\"middle\",\"timestamp\":\"2026-01-19T09:59:10Z\"}\n",
    );
    check(&["-ojsonl", "--no-labels", "--limit=1"], "{\"line\":\"  new \\\"x\\\"  \",\"timestamp\":\"2026-01-19T09:59:59Z\"}\n");
    check(&["--no-labels", "--limit=1", "--output-timestamp-format=rfc1123z"], "Mon, 19 Jan 2026 09:59:59 +0000 new \"x\"\n");
    check(&["--limit=1", "--include-label=env", "--labels-length=12"], "2026-01-19T09:59:59Z {env=\"p\"}    new \"x\"\n");
    check(
        &["--limit=1", "--exclude-label=level", "--exclude-label=app", "--include-common-labels"],
        "2026-01-19T09:59:59Z {env=\"p\"} new \"x\"\n",
    );
    check(&["--limit=1"], "2026-01-19T09:59:59Z {} new \"x\"\n");
}

#[test]
fn query_colours_only_on_request_here() {
    let (ran, _) = query(&["query", "-q", r#"{} |= "x""#, "--color=always", "--limit=1"], STREAMS);
    assert_eq!(ran.out, "\x1b[34m2026-01-19T09:59:59Z\x1b[0m \x1b[31m{}\x1b[0m \x1b[31mnew \"\x1b[1;7mx\x1b[22;27m\"\x1b[0m\n");
    let (ran, _) = query(&["query", "-q", "{}", "--color=always", "--colored-output"], STREAMS);
    assert!(ran.out.contains("\x1b[34m") && ran.out.contains("middle\n"));
}

#[test]
fn quiet_leaves_only_warnings_on_standard_error() {
    let (ran, _) = query(&["query", "{}", "-q", "--exclude-label=app"], STREAMS);
    assert_eq!(ran.err, "warning of the server: a store is slow\n");
    let (ran, _) = query(&["query", "{}", "-q", "--stats"], STREAMS);
    assert!(ran.err.ends_with("Ingester.TotalReached\t1\nSummary.ExecTime     \t0.25\n"), "{}", ran.err);
}

#[test]
fn query_pages_through_everything() {
    let server = FakeServer::start(|seen, _| {
        let number = |name: &str| seen.parameter(name).parse::<i64>().expect("a number");
        let (start, end, limit) = (number("start"), number("end"), number("limit") as usize);
        let values = (0..25).rev().map(|i| NOW - 1000 + i / 2).filter(|at| (start..end).contains(at));
        let values: Vec<String> = values.zip(0..limit).map(|(at, _)| at.to_string()).collect();
        let of = |parity: usize| values.iter().skip(parity).step_by(2).map(|at| serde_json::json!([at, "same"])).collect::<Vec<_>>();
        let result = serde_json::json!([{"stream": {"s": "0"}, "values": of(0)}, {"stream": {"s": "1"}, "values": of(1)}]);
        Reply::new(200, serde_json::json!({"status": "success", "data": {"resultType": "streams", "result": result}}).to_string())
    });
    let ran = run(
        &server.address,
        &["query", "{}", "-q", "-o", "jsonl", "--limit=0", "--batch=4", "--from=now-2h", "--to=2026-01-19T10:00:00Z"],
        b"",
    );
    assert_eq!((ran.code, ran.out.lines().count()), (0, 25), "{}", ran.err);
    let seen = server.seen();
    assert!(seen.len() > 6 && seen.iter().all(|s| s.parameter("limit") == "4"));
    assert!(seen.iter().all(|s| s.parameter("start") == (NOW - 2 * HOUR).to_string()));
}

#[test]
fn metric_results_are_indented_json() {
    let matrix = r#"{"status":"success","data":{"resultType":"matrix","result":[{"metric":{"z":"1","a":"2"},"values":[[1768816800,"1.5"],[1768816800.5,"NaN"]]}]}}"#;
    let (ran, seen) = query(&["query", "rate({}[1m])", "--step=90s", "--interval=1.5s", "-o", "jsonl"], matrix);
    let want = "[\n  {\n    \"metric\": {\n      \"z\": \"1\",\n      \"a\": \"2\"\n    },\n    \"values\": [\n      [\n        1768816800,\n        \
                \"1.5\"\n      ],\n      [\n        1768816800.5,\n        \"NaN\"\n      ]\n    ]\n  }\n]";
    assert_eq!((ran.code, ran.out.as_str()), (0, want));
    assert_eq!((seen[0].parameter("step"), seen[0].parameter("interval")), ("90", "1.5"));
    let (ran, seen) = query(
        &["instant-query", "vector(1)", "--now", "now-1h", "-q"],
        r#"{"status":"success","data":{"resultType":"vector","result":[]}}"#,
    );
    assert_eq!((ran.code, ran.out.as_str(), ran.err.as_str()), (0, "[]", ""));
    assert_eq!((seen[0].path.as_str(), seen[0].parameter("time")), ("/loki/api/v1/query", (NOW - HOUR).to_string().as_str()));
}

#[test]
fn a_sorted_query_is_one_request_and_is_printed_by_rank() {
    let ranked = r#"{"data":{"resultType":"streams","result":[{"stream":{"__rank__":"10"},"values":[["3","tenth"]]},
        {"stream":{"__rank__":"2"},"values":[["1","second"]]},{"stream":{"__rank__":"9"},"values":[["2","ninth"]]}]}}"#;
    let sorted = r#"{app="a"} | sort by (took)"#;
    let (ran, seen) = query(&["query", sorted, "-o", "raw", "--limit=2000", "--batch=2"], ranked);
    assert_eq!((ran.code, ran.out.as_str(), seen.len(), seen[0].parameter("limit")), (0, "second\nninth\ntenth\n", 1, "2000"));
    let (ran, seen) = query(&["query", sorted, "--limit=0"], ranked);
    assert_eq!((ran.code, seen.len()), (2, 0), "{}", ran.err);
}

#[test]
fn with_fail_on_warnings_an_incomplete_answer_is_printed_and_the_exit_code_is_1() {
    let streams = r#"{"resultType":"streams","result":[{"stream":{},"values":[["5","found"]]}]}"#;
    let vector = r#"{"resultType":"vector","result":[{"metric":{"a":"found"},"value":[5,"1"]}]}"#;
    for (args, data) in [
        (&["query", "{a=`b`}"][..], streams),
        (&["query", "{a=`b`}", "--parallel-max-workers=2"], streams),
        (&["query", "{a=`b`} | dedup a"], streams),
        (&["instant-query", "vector(1)"], vector),
        (&["volume", "{a=`b`}"], vector),
        (&["labels"], r#"["found"]"#),
        (&["series", "{}"], r#"[{"a":"found"}]"#),
    ] {
        for (warnings, flag, want) in [("", "--fail-on-warnings", 0), ("\"lost\"", "--quiet", 0), ("\"lost\"", "--fail-on-warnings", 1)] {
            let server = FakeServer::start(move |_, _| Reply::new(200, format!(r#"{{"warnings":[{warnings}],"data":{data}}}"#)));
            let ran = run(&server.address, &[args, &[flag]].concat(), b"");
            assert!(ran.code == want && ran.out.contains("found"), "{args:?} {flag} {warnings}: {} {}", ran.code, ran.err);
        }
    }
}
