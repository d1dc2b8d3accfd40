//! Entries that share a timestamp, through `skald query` and export, on the real process.
#![allow(clippy::unwrap_used, reason = "a test on a real process")]

use integration_tests::{GENEROUS, Server, push_body};
use serde_json::{Value, json};

/// 2026-01-15T00:00:00Z
const AT: i64 = 1_768_435_200_000_000_000;
const QUERY: &str = "{app=~`a|b`}";

/// The lines of a whole export.
fn export(server: &Server, direction: &str) -> Vec<String> {
    let (start, end) = ((AT - 1).to_string(), (AT + 2).to_string());
    let answer = server.ask("/loki/api/v1/export", &[("query", QUERY), ("start", &start), ("end", &end), ("direction", direction)]);
    let mut records: Vec<Value> = answer.text().lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(records.pop().unwrap(), json!({"status": "success", "count": records.len(), "warnings": []}));
    records.iter().map(|record| record["line"].as_str().unwrap().to_owned()).collect()
}

fn sorted(mut lines: Vec<String>) -> Vec<String> {
    lines.sort();
    lines
}

#[test]
fn twelve_thousand_entries_with_one_timestamp_are_all_reached() {
    let server = Server::start(GENEROUS);
    let entries: Vec<(i64, String)> = (0..12_000).map(|n| (AT, format!("line {n:05}"))).collect();
    server.push("", &push_body(&[("app", "a")], &entries[..7000]));
    server.flush();
    // A thousand are both stored and in memory.
    server.push("", &push_body(&[("app", "a")], &entries[6000..]));
    server.push("", &push_body(&[("app", "b")], &[(AT - 1, "first"), (AT + 1, "newest")]));
    let want = sorted(entries.into_iter().map(|(_, line)| line).chain(["first", "newest"].map(str::to_owned)).collect());

    let range = ["--from=2026-01-14T23:00:00Z", "--to=2026-01-15T01:00:00Z"];
    for (direction, first, last) in [(&["--forward"][..], "first", "newest"), (&[], "newest", "first")] {
        let printed = server.cli(&[&["query", QUERY, "-o", "raw", "--limit=0", "--batch=5000"], &range[..], direction].concat()).text();
        let lines: Vec<String> = printed.lines().map(str::to_owned).collect();
        assert_eq!([&lines[0], &lines[lines.len() - 1]], [first, last]);
        assert!(sorted(lines) == want);
    }

    let forward = export(&server, "forward");
    server.flush();
    assert!(export(&server, "backward").iter().rev().eq(&forward));
    assert!(forward[0] == "first" && sorted(forward) == want);
}
