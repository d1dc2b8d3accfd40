//! `skald import` into a real server: from another, and from its export.
#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "a test on real processes")]

use integration_tests::{GENEROUS, Server, now_ns, start_skald, until};
use serde_json::{Value, json};
use skald_testkit::SeededRandom;
use std::collections::BTreeMap;

const SECOND: i64 = 1_000_000_000;
const DAY: i64 = 86_400 * SECOND;
/// With the default limits on age and order.
const TARGET: &str = "limits_config: {backfill_rate_mb: 100}\n";

/// Pushes the entries of these numbers, which are 2 seconds apart from `start` on. Every tenth has the time of the one before, and every
/// seventh brings its own level.
fn push(server: &Server, start: i64, numbers: std::ops::Range<i64>) {
    let stream = |number: i64| {
        let labels = [json!({"app": "a"}), json!({"app": "a", "pod": "x.1"}), json!({"job": "b\"c"})];
        let at = start + (number - i64::from(number % 10 == 9)) * 2 * SECOND;
        let mut value = json!([at.to_string(), format!("level=warn n={number} é\t"), {"trace_id": format!("{number:x}"), "pod": "y"}]);
        if number % 7 == 0 {
            value[2]["detected_level"] = json!("error");
        }
        json!({"stream": labels[number as usize / 2 % 3], "values": [value]})
    };
    server.push("", &json!({"streams": numbers.map(stream).collect::<Vec<_>>()}).to_string());
}

/// The answer of the export route for the day from `start` on.
fn export(server: &Server, start: i64) -> String {
    let (from, to) = (start.to_string(), (start + DAY).to_string());
    server.ask("/loki/api/v1/export", &[("query", r#"{service_name!=""}"#), ("start", &from), ("end", &to)]).text().to_owned()
}

/// Each entry with its labels and metadata, sorted.
fn stored(server: &Server, start: i64) -> Vec<String> {
    let mut records: Vec<Value> = export(server, start).lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(records.pop().unwrap()["status"], "success");
    let text = |record: &Value| {
        let metadata: BTreeMap<&String, &Value> = record["metadata"].as_object().unwrap().iter().collect();
        json!([record["timestamp"], record["labels"], record["line"], metadata]).to_string()
    };
    let mut entries: Vec<String> = records.iter().map(text).collect();
    entries.sort();
    entries
}

fn arguments(target: &Server, more: &[&str]) -> Vec<String> {
    let state = target.path().join("import.json").display().to_string();
    ["import", "--addr", target.address(), "--state", &state].iter().chain(more).map(|text| (*text).to_owned()).collect()
}

#[test]
fn a_copy_that_is_killed_again_and_again_ends_equal_to_its_source() {
    // Ten minutes before a midnight of last month.
    let start = (now_ns() / DAY - 30) * DAY - 600 * SECOND;
    let (source, target) = (Server::start(GENEROUS), Server::start(TARGET));
    push(&source, start, 0..400);
    source.flush();
    push(&source, start, 400..600);
    let (from, to) = (format!("--from={start}"), format!("--to={}", start + 1200 * SECOND));
    let copy = arguments(&target, &["--source", source.address(), &from, &to, "--batch=25"]);
    let (random, mut kills) = (SeededRandom::new(39), 0);
    let mut goal = 0;
    while goal < 200 {
        goal += 1 + random.below(120) as usize;
        let import = start_skald(copy.iter().map(String::as_str).chain(["--rate=60KB"]));
        until("so many entries are copied", || (stored(&target, start).len() >= goal).then_some(()));
        import.signal("-KILL");
        kills += usize::from(import.ended().code == -1);
    }
    assert!(kills > 0);
    let ran = start_skald(&copy).ended();
    assert!(ran.code == 0 && ran.stderr.contains("complete: 600 entries"), "{}", ran.stderr);
    assert_eq!(stored(&target, start), stored(&source, start));
}

#[test]
fn what_was_also_written_live_is_there_once() {
    let start = (now_ns() / SECOND - 1500) * SECOND;
    let (source, target) = (Server::start(GENEROUS), Server::start(TARGET));
    push(&source, start, 0..500);
    // The target has entries that the source lacks.
    push(&target, start, 300..400);
    target.flush();
    push(&target, start, 400..600);
    let from = format!("--from={start}");
    let import = start_skald(arguments(&target, &["--source", source.address(), &from, "--batch=100"]));
    push(&target, start, 600..700);
    let ran = import.ended();
    assert!(ran.code == 0 && ran.stderr.contains("complete: 500 entries"), "{}", ran.stderr);
    push(&source, start, 500..700);
    assert_eq!(stored(&target, start), stored(&source, start));
}

#[test]
fn an_export_gives_the_same_entries_to_a_server_that_allows_backfill() {
    let start = now_ns() - 400 * DAY;
    let (source, target) = (Server::start(GENEROUS), Server::start(TARGET));
    push(&source, start, 0..300);
    let file = source.path().join("export.jsonl").display().to_string();
    std::fs::write(&file, export(&source, start)).unwrap();
    let ran = start_skald(arguments(&source, &[&file])).ended();
    assert!(ran.code == 1 && ran.stderr.contains("backfill_rate_mb"), "{}", ran.stderr);
    for _ in 0..2 {
        start_skald(arguments(&target, &[&file, "--batch-bytes=4000"])).ended().ok();
        assert_eq!(stored(&target, start), stored(&source, start));
    }
}

#[test]
fn a_batch_that_is_too_large_for_the_server_is_sent_in_halves() {
    let server = Server::start(
        "limits_config: {backfill_rate_mb: 10}\ndistributor: {max_inflight_bytes: 1MB, max_recv_msg_size: 200KB, max_decompressed_size: 800KB}",
    );
    let second = integration_tests::now_ns() / 1_000_000_000 - 60;
    let text = Vec::from_iter((0..600).map(|number| format!("{second} {number:x>1000}"))).join("\n");
    let [log, state] = ["app.log", "state.json"].map(|name| server.path().join(name).display().to_string());
    std::fs::write(&log, &text).unwrap();
    server.cli(&["import", &log, "--label=job=app", "--retries=0", "--state", &state]).ok();
    assert!(server.cli(&["query", "{job=`app`}", "--forward", "--limit=0", "--output=raw"]).text().trim_end() == text);
}
