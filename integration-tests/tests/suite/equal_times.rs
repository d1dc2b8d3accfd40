//! Lines of one stream and one timestamp keep the order of their arrival, wherever they are read.
#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "a test on real processes and files")]

use integration_tests::{Server, now_ns, push_body, until};
use serde_json::Value;

const CONFIG: &str = "auth_enabled: true\nlimits_config: {backfill_rate_mb: 10}\n";
const QUERY: &str = r#"{job="app"}"#;

/// Pushes lines in three parts, of which two are flushed. Their levels differ, so a plain answer splits them into several streams.
fn with_trace() -> (Server, Vec<String>) {
    let server = Server::start(CONFIG);
    let at = now_ns() - 48 * 3_600_000_000_000;
    let lines = Vec::from_iter((0..60).map(|number| format!("{} frame {number}.", ["warn", "error", "at"][number % 3])));
    for part in lines.chunks(20) {
        server.flush();
        let entries = Vec::from_iter(part.iter().map(|line| (at, line.as_str())));
        server.push("a", &push_body(&[("job", "app")], &entries));
    }
    (server, lines)
}

fn printed(server: &Server, tenant: &str, arguments: &[&str]) -> Vec<String> {
    let ran = server.cli(&[&["query", "--org-id", tenant, "--since=100h", "--limit=100", "--output=raw"], arguments].concat());
    ran.text().lines().map(str::to_owned).collect()
}

fn exported(server: &Server, tenant: &str) -> Vec<String> {
    let params = [("query", QUERY), ("since", "100h"), ("direction", "forward")];
    let answer = server.ask_with("/loki/api/v1/export", &params, &[("x-scope-orgid", tenant)]);
    let records = answer.text().lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    records.filter_map(|record| record["line"].as_str().map(str::to_owned)).collect()
}

#[test]
fn the_command_line_prints_them_in_order_also_in_pages_sorted_and_as_context() {
    let (server, mut lines) = with_trace();
    let context = format!("{QUERY} |= `frame 20.` | context before 3 after 3");
    assert_eq!(printed(&server, "a", &[&context, "--forward"]), lines[17..24]);
    assert_eq!(printed(&server, "a", &[&format!("{QUERY} | sort by (job)"), "--forward"]), lines);
    assert_eq!(printed(&server, "a", &[QUERY, "--forward"]), lines);
    assert_eq!(printed(&server, "a", &[QUERY, "--forward", "--batch=7"]), lines);
    lines.reverse();
    assert_eq!(printed(&server, "a", &[QUERY, "--batch=7"]), lines);
}

#[test]
fn a_match_stays_between_its_neighbours_when_a_stage_changes_its_stream_labels() {
    let (server, lines) = with_trace();
    for stages in ["drop job", "keep detected_level", "label_format job=`other`", "drop job | sort by (detected_level)"] {
        let query = format!("{QUERY} |= `frame 20.` | {stages} | context before 3 after 3");
        let mut want = lines[17..24].to_vec();
        assert_eq!(printed(&server, "a", &[&query, "--forward"]), want, "{stages}");
        want.reverse();
        assert_eq!(printed(&server, "a", &[&query]), want, "{stages}");
    }
}

#[test]
fn they_stay_in_order_through_export_import_and_merge() {
    let (mut server, lines) = with_trace();
    assert_eq!(exported(&server, "a"), lines);
    let out = server.path().join("out").display().to_string();
    let state = server.path().join("state.json").display().to_string();
    server.cli(&["export", QUERY, "--org-id=a", "--since=100h", "--part-size=4KB", "--out", &out]).ok();
    server.cli(&["import", &out, "--org-id=b", "--workers=4", "--batch-bytes=300", "--state", &state]).ok();
    assert_eq!(exported(&server, "b"), lines);
    let source = ["--source", server.address(), "--source-org-id=a", "--from=now-49h", "--to=now-47h"];
    server.cli(&[&["import", "--org-id=c", "--batch-bytes=300", "--state", &state][..], &source].concat()).ok();
    assert_eq!(exported(&server, "c"), lines);

    assert!(server.terminate().success());
    let mut server = server.variable("SKALD_COMPACTOR__COMPACTION_INTERVAL", "1s");
    server.restart();
    until("the day is merged", || (server.metric("skald_compactor_merge_seconds_count") > 0.0).then_some(()));
    assert_eq!(exported(&server, "a"), lines);
}
