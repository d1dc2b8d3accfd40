use super::*;
use crate::cli::fake_server::{FakeServer, Reply, Seen};
use crate::cli::tests::{HOUR, NOW, run};
use serde_json::json;
use std::collections::BTreeSet;
use std::path::Path;

#[test]
fn jobs_cover_the_span_once_in_the_order_of_the_query() {
    let range = TimeRange::new(Timestamp(500), Timestamp(7_000_000_000));
    let all = |forward| {
        let jobs = Jobs::new(range, "2s", forward).expect("valid");
        (0..jobs.len()).map(|number| (jobs.range(number).start.0, jobs.range(number).end.0)).collect::<Vec<_>>()
    };
    let mut want =
        vec![(500, 2_000_000_500), (2_000_000_500, 4_000_000_500), (4_000_000_500, 6_000_000_500), (6_000_000_500, 7_000_000_000)];
    assert_eq!(all(true), want);
    want.reverse();
    assert_eq!(all(false), want);
    assert!(Jobs::new(range, "999ms", true).is_err() && Jobs::new(range, "1x", true).is_err());
    assert_eq!(Jobs::new(TimeRange::new(range.start, range.start), "1h", true).expect("valid").len(), 0);
}

/// One entry every 97 seconds over the last five hours, except for the query `fail`. The query `warn` gets a warning in the last hour.
fn answer(seen: &Seen) -> Reply {
    let number = |name: &str| seen.parameter(name).parse::<i64>().expect("a number");
    let (start, end, forward) = (number("start"), number("end"), seen.parameter("direction") == "FORWARD");
    let mut times: Vec<i64> = (0..).map(|i| NOW - 5 * HOUR + i * 97_000_000_000).take_while(|at| *at < NOW).collect();
    times.retain(|at| (start..end).contains(at));
    if !forward {
        times.reverse();
    }
    if seen.parameter("query") == "fail" {
        return Reply::new(500, "broken");
    }
    let values: Vec<_> = times.iter().take(number("limit") as usize).map(|at| json!([at.to_string(), format!("line {at}")])).collect();
    let result = json!([{"stream": {"app": "a"}, "values": values}]);
    let warnings = if seen.parameter("query") == "warn" && start > NOW - HOUR { vec!["an object is lost"] } else { Vec::new() };
    Reply::new(200, json!({"status": "success", "warnings": warnings, "data": {"resultType": "streams", "result": result}}).to_string())
}

fn names(dir: &Path) -> Vec<String> {
    let mut names: Vec<String> =
        dir.read_dir().expect("a directory").map(|entry| entry.expect("readable").file_name().into_string().expect("UTF-8")).collect();
    names.sort();
    names
}

const SPAN: [&str; 6] = ["-q", "-oraw", "--batch=10", "--from=2026-01-19T05:30:00Z", "--to=2026-01-19T10:00:00Z", "--limit=0"];

#[test]
fn merged_parts_are_the_serial_answer() {
    let server = FakeServer::start(|seen, _| answer(seen));
    let dir = tempfile::tempdir().expect("a directory");
    let prefix = format!("--part-path-prefix={}/x", dir.path().display());
    for order in [&[][..], &["--forward"]] {
        let query = |args: &[&str]| run(&server.address, &[&["query", "{}"], &SPAN[..], order, args].concat(), b"");
        let serial = query(&[]);
        assert_eq!(serial.out.lines().count(), 167);
        let merged = query(&[&prefix, "--parallel-max-workers=3", "--merge-parts"]);
        assert_eq!((merged.code, merged.out == serial.out), (0, true), "{}", merged.err);
        assert_eq!(names(dir.path()), [""; 0], "merged parts are removed");
    }
    let mixed = run(&server.address, &[&["query", "{}"], &SPAN[..], &["--parallel-max-workers=3"]].concat(), b"");
    assert_eq!(mixed.out.lines().collect::<BTreeSet<_>>().len(), 167, "without files the jobs print as they come");
}

#[test]
fn a_second_run_does_only_what_is_missing() {
    let server = FakeServer::start(|seen, _| answer(seen));
    let dir = tempfile::tempdir().expect("a directory");
    let prefix = format!("--part-path-prefix={}/x", dir.path().display());
    let query = |args: &[&str]| {
        let before = server.seen().len();
        let ran = run(
            &server.address,
            &[&["query", "{}", &prefix, "--parallel-max-workers=2"], &SPAN[..], &["--batch=1000"], args].concat(),
            b"",
        );
        assert_eq!(ran.code, 0, "{}", ran.err);
        (ran, server.seen().len() - before)
    };
    let (ran, requests) = query(&[]);
    assert_eq!((ran.out.as_str(), requests), ("", 5));
    let parts = names(dir.path());
    assert_eq!((parts.len(), parts[0].as_str()), (5, "x_20260119T053000_20260119T063000.part"));
    assert_eq!(parts[4], "x_20260119T093000_20260119T100000.part");
    let gone = dir.path().join(&parts[2]);
    #[allow(clippy::disallowed_methods, reason = "a file of the test")]
    std::fs::rename(&gone, gone.with_extension("part.tmp")).expect("it is there");
    let (ran, requests) = query(&["--merge-parts", "--keep-parts"]);
    assert_eq!((ran.out.lines().count(), requests, ran.err.matches("Skip range: ").count()), (167, 1, 4), "{}", ran.err);
    assert_eq!(names(dir.path()), parts);
    assert_eq!(query(&["--overwrite-completed-parts"]).1, 5);
}

#[test]
fn a_job_with_a_warning_is_printed_but_not_kept_as_complete() {
    let server = FakeServer::start(|seen, _| answer(seen));
    let dir = tempfile::tempdir().expect("a directory");
    let prefix = format!("--part-path-prefix={}/x", dir.path().display());
    let run =
        |args: &[&str]| run(&server.address, &[&["query", "warn", &prefix, "--parallel-max-workers=2"], args, &SPAN[..]].concat(), b"");
    let ran = run(&[]);
    assert!(ran.code == 1 && ran.err.contains("1 of the jobs may lack entries"), "{}", ran.err);
    assert_eq!(names(dir.path()).pop().as_deref(), Some("x_20260119T093000_20260119T100000.part.tmp"));
    let ran = run(&["--merge-parts"]);
    assert_eq!((ran.code, ran.out.lines().count(), ran.err.matches("Skip range: ").count()), (0, 167, 4), "{}", ran.err);
    assert!(ran.err.contains("an object is lost") && names(dir.path()).is_empty(), "{}", ran.err);
}

#[test]
fn the_first_failure_ends_a_download() {
    let server = FakeServer::start(|seen, _| answer(seen));
    let dir = tempfile::tempdir().expect("a directory");
    let prefix = |name: &str| format!("--part-path-prefix={}/{name}", dir.path().display());
    let run = |args: &[&str]| run(&server.address, &[&["query"], args, &["--parallel-max-workers=2"], &SPAN[..]].concat(), b"");
    let ran = run(&["fail", &prefix("x")]);
    assert_eq!((ran.code, ran.err.as_str()), (1, "the server answered 500: broken\n"));
    assert!(server.seen().len() <= 3 && names(dir.path()).iter().all(|name| name.ends_with(".part.tmp")));
    assert_eq!(run(&["{}", &prefix("no/such/directory")]).code, 1);
    for usage in [&["{}", "--merge-parts"][..], &["{}", "--parallel-duration=1ms"], &["{}", "--parallel-duration=x"]] {
        assert_eq!(run(usage).code, 2, "{usage:?}");
    }
}
