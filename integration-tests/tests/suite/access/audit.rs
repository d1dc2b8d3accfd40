//! The audit log, and that no secret shows anywhere.

use super::callers::{Caller, EVERY_APP, GROUP};
use super::files::{AccessFiles, OPERATOR, PASSWORD, access_file, token};
use integration_tests::{basic, form, now_ns, push_body, until};
use serde_json::json;
use tonic::Code;

const HOLDS: &str = "/loki/api/v1/holds";

fn files() -> AccessFiles {
    let grants = ["{to: [user:agent], scopes: [write], tenants: [prod]}", "{to: [user:pat], scopes: [read], tenants: [prod]}"];
    AccessFiles::new(&access_file(&["agent"], &grants))
}

#[test]
fn changes_queries_tails_and_refusals_are_recorded_without_secrets_and_pushes_are_counted() {
    let files = files();
    let server = files.serve("server: {log_level: debug}");
    let (agent, pat) = (Caller::user(&server, "agent"), Caller::authorized(&server, &basic("pat", PASSWORD)));
    let operator = Caller::user(&server, OPERATOR).in_tenant("prod");
    assert_eq!((agent.push("shop", "one"), agent.push_over_grpc("shop", "two")), (204, Code::Ok));

    assert_eq!(pat.with("x-forwarded-for", "192.0.2.7").query().status, 200);
    let query = files.audited(&json!({"audit": "query", "route": "GET /loki/api/v1/query_range"}));
    let fields = ["caller", "tenant", "outcome", "address", "forwarded_for"].map(|name| query[name].as_str().unwrap_or_default());
    assert_eq!(fields, ["user:pat", "prod", "allowed", "127.0.0.1", "192.0.2.7"], "{query}");
    assert!(query["parameters"]["query"] == EVERY_APP && query["time"].is_string(), "{query}");

    let by_form = pat.with("content-type", "application/x-www-form-urlencoded");
    assert_eq!(by_form.call("POST", "/loki/api/v1/query_range", &form(&[("query", r#"{app="form"}"#)])).status, 200);
    let query = files.audited(&json!({"audit": "query", "route": "POST /loki/api/v1/query_range"}));
    assert_eq!(query["parameters"]["query"], r#"{app="form"}"#);

    pat.tail().leave();
    files.audited(&json!({"audit": "tail", "caller": "user:pat", "tenant": "prod"}));

    let start = (now_ns() / 1_000_000_000 - 3600).to_string();
    let delete = form(&[("query", r#"{app="shop"} |= "to-be-forgotten""#), ("start", &start)]);
    assert_eq!(operator.call("GET", &format!("/loki/api/v1/delete/count?{delete}"), "").status, 200);
    assert_eq!(pat.call("POST", &format!("/loki/api/v1/delete?{delete}"), "").status, 403);
    for (method, path, params, body) in [
        ("POST", "/loki/api/v1/delete", delete.as_str(), ""),
        ("POST", HOLDS, "start=1600000000&end=1600003600&reason=case", ""),
        ("POST", "/loki/api/v1/rules/shop", "", GROUP),
        ("DELETE", "/loki/api/v1/rules/shop", "", ""),
        ("POST", "/log_level", "log_level=debug", ""),
        ("GET", "/flush", "", ""),
    ] {
        let answer = operator.call(method, &format!("{path}?{params}"), body);
        assert!(answer.status < 300, "{method} {path}: {}", answer.text());
        let route = format!("{method} {path}");
        let record = files.audit().into_iter().find(|record| record["audit"] == "change" && record["route"] == route);
        let record = record.unwrap_or_else(|| panic!("{route} is answered before it is recorded"));
        assert!(record["caller"] == "user:operator" && record["outcome"] == "allowed", "{record}");
    }
    for (path, made) in [("/loki/api/v1/delete", "request_id"), (HOLDS, "hold_id"), ("/loki/api/v1/rules/shop", "group")] {
        let done = files.audited(&json!({"audit": "change", "route": format!("POST {path}"), "outcome": "done"}));
        assert!(done["parameters"][made].is_string(), "{done}");
    }
    assert_eq!(operator.call("POST", "/log_level?log_level=loud", "").status, 400);
    files.audited(&json!({"audit": "change", "route": "POST /log_level", "outcome": "failed", "status": 400}));

    files.audited(&json!({"audit": "refusal", "caller": "user:pat", "route": "POST /loki/api/v1/delete", "status": 403}));
    assert_eq!(Caller::user(&server, "stranger").query().status, 401);
    // People type passwords into the field for the name.
    assert_eq!(Caller::authorized(&server, &basic(PASSWORD, "pat")).query().status, 401);
    assert_eq!(Caller::authorized(&server, &basic(&token("agent"), "")).query().status, 401);
    assert_eq!(Caller::anonymous(&server).call("GET", "/config", "").status, 401);
    files.audited(&json!({"audit": "refusal", "route": "GET /config", "outcome": "refused", "status": 401}));
    assert_eq!(files.audit().iter().filter(|record| record["audit"] == "refusal").count(), 5, "{}", files.audit_text());

    let narrowed = operator.with("x-prom-label-policy", "prod:{app=`other`}");
    assert_eq!(narrowed.call("POST", &format!("/loki/api/v1/delete?{delete}"), "").status, 403);
    files.audited(&json!({"audit": "refusal", "caller": "user:operator", "outcome": "refused", "status": 403}));

    let text = files.audit_text();
    assert!(!text.contains("user:agent") && !text.contains("to-be-forgotten"), "{text}");
    let metrics = server.get("/metrics");
    let is_of_pushes = |line: &&str| line.starts_with("skald_access_requests_total") && line.contains("user:agent");
    let counted: Vec<&str> = metrics.text().lines().filter(is_of_pushes).collect();
    assert!(counted.len() == 1 && counted[0].contains("allowed") && counted[0].ends_with(" 2"), "{counted:?}");
    files.check_secrets_are_kept(&server, &["agent", "stranger"]);
}

#[test]
fn nothing_is_changed_while_the_audit_log_cannot_be_written_and_pushes_and_queries_go_on() {
    let files = files();
    let server = files.serve("");
    let operator = Caller::user(&server, OPERATOR).in_tenant("prod");
    let hold = |reason: &str| operator.ask("POST", HOLDS, &[("start", "1600000000"), ("reason", reason)]);
    let holds = || operator.call("GET", HOLDS, "").text().to_owned();
    assert!(hold("first").status < 300);

    std::fs::rename(files.path("audit.log"), files.path("audit.log.1")).unwrap();
    std::fs::create_dir(files.path("audit.log")).unwrap();
    let refused = hold("unrecorded");
    assert!(refused.status == 503 && refused.text().contains("audit log"), "{} {}", refused.status, refused.text());
    assert!(holds().contains("first") && !holds().contains("unrecorded"), "{}", holds());
    assert_eq!(operator.push("shop", "meanwhile"), 204);
    assert_eq!(operator.lines(), ["meanwhile"]);
    until("the lost records are counted", || (server.metric("skald_audit_lost_records_total") > 0.0).then_some(()));

    std::fs::remove_dir(files.path("audit.log")).unwrap();
    assert!(hold("again").status < 300 && holds().contains("again"));
    files.audited(&json!({"audit": "change", "route": format!("POST {HOLDS}"), "outcome": "allowed"}));
}

#[test]
fn backfill_is_recorded_whether_it_is_taken_or_off() {
    let files = files();
    let mut server = files.serve("");
    let agent = Caller::user(&server, "agent").with("x-skald-backfill", "true");
    assert_eq!(agent.push("shop", "old"), 403);
    assert_eq!(agent.push_over_grpc("shop", "old"), Code::PermissionDenied);
    for route in ["POST /loki/api/v1/push", "POST /logproto.Pusher/Push"] {
        files.audited(&json!({"audit": "refusal", "caller": "user:agent", "route": route, "status": 403}));
    }

    server.kill();
    let mut server = server.variable("SKALD_LIMITS_CONFIG__BACKFILL_RATE_MB", "1");
    server.restart();
    for (user, header) in [("agent", "x-skald-backfill"), (OPERATOR, "x-loki-backfill-shard")] {
        assert_eq!(Caller::user(&server, user).in_tenant("prod").with(header, "true").push("shop", "old"), 204);
        files.audited(
            &json!({"audit": "backfill", "caller": format!("user:{user}"), "tenant": "prod", "outcome": "allowed", "status": 204}),
        );
    }
}

#[test]
fn an_export_gets_a_second_record_with_its_end_and_its_count() {
    let files = files();
    let mut server = files.serve("").variable("SKALD_LIMITS_CONFIG__MAX_QUERY_BYTES_READ", "1KB");
    server.kill();
    server.restart();
    let operator = Caller::user(&server, OPERATOR).in_tenant("prod");
    let large = "x".repeat(5000);
    assert_eq!(operator.push_json(&push_body(&[("app", "old")], &[(now_ns() - 48 * 3_600_000_000_000, large.as_str())])).status, 204);
    assert_eq!(operator.push("shop", "new"), 204);
    server.flush();

    for (method, since, want) in [
        ("GET", "1h", json!({"outcome": "done", "status": 200, "entries": 1})),
        ("GET", "100h", json!({"outcome": "failed", "status": 400, "entries": 1})),
        ("HEAD", "2h", json!({"outcome": "abandoned", "status": null, "entries": 0})),
    ] {
        assert_eq!(operator.ask(method, "/loki/api/v1/export", &[("query", EVERY_APP), ("since", since)]).status, 200);
        let parameters = json!({"query": EVERY_APP, "since": since});
        files.audited(&json!({"outcome": "allowed", "parameters": parameters}));
        let end = files.audited(&want);
        assert_eq!(end["parameters"], parameters);
        assert_eq!(end["reason"].is_string(), want["outcome"] == "failed", "{end}");
    }
}
