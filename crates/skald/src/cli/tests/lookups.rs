//! Labels, series, statistics, volumes and fields.

use super::*;

#[test]
fn labels_series_and_stats_print_one_thing_a_line() {
    let (ran, seen) = query(&["labels", "a/b", "--since=2h"], r#"{"status":"success","data":["1","2"]}"#);
    assert_eq!((ran.out.as_str(), seen[0].path.as_str()), ("1\n2\n", "/loki/api/v1/label/a%2Fb/values"));
    assert_eq!(seen[0].parameter("start"), (NOW - 2 * HOUR).to_string());
    let (ran, seen) = query(&["series", "{}"], r#"{"status":"success","data":[{"b":"2","a":"x\"y"},{"a":"1"}]}"#);
    assert_eq!((ran.out.as_str(), seen[0].path.as_str()), ("{a=\"1\"}\n{a=\"x\\\"y\", b=\"2\"}\n", "/loki/api/v1/series"));
    assert_eq!(seen[0].parameter("match"), "{}");
    let (ran, _) = query(&["series", "{}", "--analyze-labels"], r#"{"status":"success","data":[]}"#);
    assert!(ran.out.starts_with("Total Streams:  0\nUnique Labels:  0\n"));
    let (ran, seen) = query(&["stats", "{a=\"b\"}"], r#"{"streams":2,"chunks":3,"bytes":4200000,"entries":5}"#);
    assert_eq!(ran.out, "{\n  streams: 2\n  chunks: 3\n  bytes: 4.2MB\n  entries: 5\n}\n");
    assert_eq!((seen[0].path.as_str(), seen[0].parameter("query")), ("/loki/api/v1/index/stats", "{a=\"b\"}"));
}

#[test]
fn lists_and_statistics_say_what_is_missing() {
    let answer = r#"{"warnings":["a day is missing"],"streams":0,"chunks":0,"bytes":0,"entries":0}"#;
    for args in [&["labels"][..], &["series", "{}"], &["stats", r#"{a="b"}"#], &["detected-fields", r#"{a="b"}"#]] {
        let ran = run(&FakeServer::start(move |_, _| Reply::new(200, answer)).address, args, b"");
        assert!(ran.err.contains("warning of the server: a day is missing"), "{args:?}: {}", ran.err);
    }
}

#[test]
fn volumes_are_indented_json() {
    let vector = r#"{"status":"success","data":{"resultType":"vector","result":[{"metric":{"app":"a"},"value":[1768816800,"12"]}]}}"#;
    let want = "[\n  {\n    \"metric\": {\n      \"app\": \"a\"\n    },\n    \"value\": [\n      1768816800,\n      \"12\"\n    ]\n  }\n]";
    let (ran, seen) = query(&["volume", "{app=~\".+\"}", "-o", "raw"], vector);
    assert_eq!((ran.code, ran.out.as_str(), seen[0].path.as_str()), (0, want, "/loki/api/v1/index/volume"));
    let sent: Vec<_> = seen[0].parameters.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let (start, end) = ((NOW - HOUR).to_string(), NOW.to_string());
    let plain = [("aggregateBy", "series"), ("end", &end), ("limit", "30"), ("query", "{app=~\".+\"}"), ("start", &start)];
    assert_eq!(sent, plain);
    let (ran, seen) = query(
        &["volume_range", "{}", "--aggregateByLabels", "--targetLabels", "a", "--targetLabels=b", "--limit=5", "--since=2h", "-q"],
        r#"{"status":"success","warnings":["entries are missing"],"data":{"resultType":"matrix","result":[]}}"#,
    );
    assert_eq!((ran.code, ran.out.as_str(), seen[0].path.as_str()), (0, "[]", "/loki/api/v1/index/volume_range"));
    assert_eq!(ran.err, "warning of the server: entries are missing\n");
    let sent = ["aggregateBy", "limit", "query", "step", "targetLabels"].map(|name| seen[0].parameter(name));
    assert_eq!(sent, ["labels", "5", "{}", "3600", "a,b"]);
    assert_eq!(seen[0].parameter("start"), (NOW - 2 * HOUR).to_string());
    let server = FakeServer::start(|_, _| Reply::new(400, "parse error at line 1, col 2: syntax error"));
    let ran = run(&server.address, &["volume", "{", "-q"], b"");
    assert_eq!((ran.code, ran.err.ends_with("  {\n   ^\n")), (3, true), "{}", ran.err);
}

#[test]
fn detected_fields_are_listed_by_name() {
    const FIELDS: &str = r#"{"fields":[{"label":"took","type":"duration","cardinality":7,"parsers":["logfmt"]},
        {"label":"code","type":"int","cardinality":3,"parsers":null}],"limit":100}"#;
    let (ran, seen) = query(&["detected-fields", "{a=\"b\"}", "--since", "2h"], FIELDS);
    assert_eq!(ran.out, "label: code\t\ttype: int\t\tcardinality: 3\nlabel: took\t\ttype: duration\t\tcardinality: 7\n");
    assert_eq!(seen[0].path, "/loki/api/v1/detected_fields");
    let sent = ["limit", "line_limit", "query", "step"].map(|name| seen[0].parameter(name));
    assert_eq!(sent, ["100", "1000", "{a=\"b\"}", "10"]);
    let (ran, _) = query(&["detected-fields", "{a=\"b\"}", "--color=always"], FIELDS);
    assert!(ran.out.starts_with("label: \x1b[1mcode\x1b[0m\t\ttype: \x1b[1mint\x1b[0m\t\tcardinality: \x1b[1m3\x1b[0m\n"), "{}", ran.out);
    let (ran, _) = query(&["detected-fields", "{a=\"b\"}", "-o", "raw"], r#"{"fields":[],"limit":5}"#);
    assert_eq!(ran.out, "{\"fields\":[],\"limit\":5}\n");
    let (ran, seen) = query(&["detected-fields", "{a=\"b\"}", "a/b", "--limit=2"], r#"{"values":["2","1"],"limit":2}"#);
    assert_eq!((ran.out.as_str(), seen[0].path.as_str()), ("1\n2\n", "/loki/api/v1/detected_field/a%2Fb/values"));
    for nothing in [&["detected-fields", "{a=\"b\"}"][..], &["detected-fields", "{a=\"b\"}", "x"]] {
        assert_eq!(query(nothing, "{}").0.out, "");
    }
}
