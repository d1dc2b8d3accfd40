//! Deletes and rules.

use super::*;

#[test]
fn deletes_are_asked_for_listed_and_taken_back() {
    let listed = r#"[{"request_id":"efca857d","start_time":1768816800,"end_time":1768820400.5,"query":"{app=\"a\"}","status":"received","created_at":1768820401,"user_id":""}]"#;
    let server = FakeServer::start(move |seen, _| match seen.method.as_str() {
        "GET" => Reply::new(200, listed),
        "POST" => Reply::new(204, "").with("X-Delete-Request-ID", "efca857d"),
        _ => Reply::new(204, ""),
    });
    let create = ["delete", "create", "{app=\"a\"} |= \"x\"", "--from=2026-01-19", "--to=2026-01-19T01:00:00.9Z", "--max-interval=1h"];
    assert_eq!(run(&server.address, &create, b"").out, "efca857d\n");
    let listed = run(&server.address, &["delete", "list"], b"").out;
    let want = "Request ID: efca857d\nQuery: {app=\"a\"}\nStart Time: 2026-01-19T10:00:00+00:00\nEnd Time: 2026-01-19T11:00:00+00:00\nStatus: received\n---\n";
    assert_eq!(listed, format!("Found 1 delete requests\n\n{want}"));
    assert!(run(&server.address, &["delete", "list", "-o", "jsonl"], b"").out.starts_with("[\n  {\n"));
    assert_eq!(run(&server.address, &["delete", "cancel", "--request-id=efca857d", "--force"], b"").code, 0);
    let seen = server.seen();
    let asked = ["query", "start", "end", "max_interval"].map(|name| seen[0].parameter(name));
    assert_eq!(asked, ["{app=\"a\"} |= \"x\"", "1768780800", "2026-01-19T01:00:00.9Z", "1h"]);
    let cancel = seen.last().expect("the last call");
    assert_eq!((cancel.method.as_str(), cancel.parameter("request_id"), cancel.parameter("force")), ("DELETE", "efca857d", "true"));
    let nothing = FakeServer::start(|_, _| Reply::new(200, "null"));
    assert_eq!(run(&nothing.address, &["delete", "list"], b"").out, "Found 0 delete requests\n\n");
}

#[test]
fn rules_are_checked_here_and_brought_to_the_server() {
    let dir = tempfile::tempdir().expect("a directory");
    let of = |group: &str, expr: &str| format!("groups: [{{name: {group}, rules: [{{alert: A, expr: '{expr}'}}]}}]");
    let good = file(dir.path(), "shop.yaml", of("new", "rate({a=\"b\"}[1m]) > 1").as_bytes());
    let bad = file(dir.path(), "bad.yaml", of("g", "{a=\"b\"}").as_bytes());
    let ran = alone(&["rules", "check", &good, &bad], b"");
    assert_eq!((ran.code, ran.out.as_str()), (1, format!("{good}: 1 rules in 1 groups\n").as_str()));
    assert!(ran.err.contains("bad.yaml:1:45: could not parse expression for alert 'A' in group 'g': it gives lines"), "{}", ran.err);
    let server = FakeServer::start(|seen, _| match seen.method.as_str() {
        "GET" => {
            Reply::new(200, "shop: [{name: old, rules: [{alert: B, expr: '1'}]}]\nother: [{name: o, rules: [{alert: C, expr: '1'}]}]\n")
        }
        _ => Reply::new(202, "{}"),
    });
    assert_eq!(run(&server.address, &["rules", "list"], b"").out, "other\to\t1 rules\nshop\told\t1 rules\n");
    let ran = run(&server.address, &["rules", "sync", &good], b"");
    assert_eq!((ran.code, ran.out.lines().skip(1).collect::<Vec<_>>()), (0, vec!["set shop/new", "deleted shop/old"]));
    let calls: Vec<String> = server.seen().iter().skip(2).map(|seen| format!("{} {}", seen.method, seen.path)).collect();
    assert_eq!(calls, ["POST /loki/api/v1/rules/shop", "DELETE /loki/api/v1/rules/shop/old"]);
}
