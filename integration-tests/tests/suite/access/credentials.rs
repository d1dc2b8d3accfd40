//! Each kind of credential, from each kind of client, and the tenant that it gets.

use super::callers::{Caller, EVERY_APP};
use super::files::{AccessFiles, OPERATOR, PASSWORD, access_file, token};
use integration_tests::{Agent, basic, bearer, entries, python, token_hash, until, while_guessing};
use serde_json::json;
use tonic::Code;

fn files() -> AccessFiles {
    let grants = [
        "{to: [user:agent, user:pat], scopes: [write], tenants: [prod]}",
        "{to: [user:ana], scopes: [read], tenants: [prod]}",
        "{to: [user:both], scopes: [read, write], tenants: [prod, dev]}",
    ];
    AccessFiles::new(&access_file(&["agent", "ana", "both"], &grants))
}

#[test]
fn tokens_and_passwords_are_taken_on_both_ports_and_wrong_ones_on_neither() {
    let files = files();
    let server = files.serve("");
    let agent = token("agent");
    for (authorization, status, code) in [
        (bearer(&agent), 204, Code::Ok),
        (basic("anyone", &agent), 204, Code::Ok),
        (basic("", &agent), 204, Code::Ok),
        (basic("pat", PASSWORD), 204, Code::Ok),
        (bearer(&token("ana")), 403, Code::PermissionDenied),
        (bearer(&token("stranger")), 401, Code::Unauthenticated),
        (bearer(&token_hash(&agent)), 401, Code::Unauthenticated),
        (bearer(PASSWORD), 401, Code::Unauthenticated),
        (basic("pat", "wrong"), 401, Code::Unauthenticated),
        (basic("pat", ""), 401, Code::Unauthenticated),
        (basic("agent", PASSWORD), 401, Code::Unauthenticated),
        (format!("Digest {agent}"), 401, Code::Unauthenticated),
    ] {
        let caller = Caller::authorized(&server, &authorization).in_tenant("prod");
        assert_eq!(caller.push("shop", &format!("HTTP {status}")), status, "{authorization}");
        assert_eq!(caller.push_over_grpc("shop", &format!("gRPC {status}")), code, "{authorization}");
    }
    assert_eq!(Caller::user(&server, "ana").lines(), [["HTTP 204"; 4], ["gRPC 204"; 4]].concat());

    let refusal = |user: &str| Caller::authorized(&server, &basic(user, "wrong")).query();
    assert_eq!(refusal("pat").text(), refusal("nobody").text(), "a refusal does not tell whether the user exists");
    let refused = Caller::user(&server, "agent").in_tenant("prod").query();
    assert!(refused.status == 403 && refused.text().contains("user:agent has no grant with the scope read"), "{}", refused.text());
    let ana = Caller::user(&server, "ana").call("GET", "/whoami", "").json();
    assert_eq!(ana["caller"], "user:ana");
    assert_eq!(ana["grants"], json!([{"scopes": ["read"], "tenants": ["prod"], "streams": null}]));
}

#[test]
fn the_tenant_is_that_of_the_header_or_the_only_one_or_the_basic_name() {
    let files = files();
    let server = files.serve("querier: {multi_tenant_queries_enabled: true}");
    let named = |name: &str, user: &str| Caller::authorized(&server, &basic(name, &token(user)));
    let (ana, both) = (Caller::user(&server, "ana"), Caller::user(&server, "both"));

    assert_eq!(named("dev", "both").in_tenant("prod").push("shop", "header"), 204);
    assert_eq!(named("dev", "agent").push("shop", "only"), 204);
    assert_eq!(named("dev", "both").push("shop", "name"), 204);
    assert_eq!(named("dev", "both").push_over_grpc("shop", "name over gRPC"), Code::Ok);
    assert_eq!(named("other", "both").push("shop", "not granted"), 403);
    assert_eq!(Caller::user(&server, "agent").in_tenant("dev").push("shop", "not granted"), 403);
    assert_eq!(both.push("shop", "no tenant"), 401);

    assert_eq!(ana.lines(), ["header", "only"]);
    assert_eq!(both.in_tenant("dev").lines(), ["name", "name over gRPC"]);
    assert_eq!(both.in_tenant("prod|dev").lines(), ["header", "name", "name over gRPC", "only"]);
    for tenants in ["dev", "prod|dev", "dev|prod"] {
        assert_eq!(ana.in_tenant(tenants).query().status, 403, "{tenants}");
    }
    assert_eq!(ana.in_tenant("prod").in_tenant("dev").query().status, 400);
    assert!(Caller::user(&server, OPERATOR).in_tenant("other").lines().is_empty());
}

#[test]
fn the_agent_the_command_and_opentelemetry_work_with_a_token() {
    let mut exporters = python("otlp_logs.py");
    let files = files();
    let server = files.serve("");
    let (writer, reader) = (token("agent"), token("ana"));

    let agent = Agent::start(&format!(
        "clients: [{{url: '{}/loki/api/v1/push', bearer_token: {writer}, batchwait: 50ms}}]
scrape_configs: [{{job_name: files, static_configs: [{{labels: {{app: shop, __path__: FOLDER/shop.log}}}}]}}]
target_config: {{sync_period: 200ms}}
",
        server.address()
    ));
    std::fs::write(agent.path().join("shop.log"), "from the agent\n").unwrap();
    let ana = Caller::user(&server, "ana");
    until("the agent's line arrives", || (ana.lines() == ["from the agent"]).then_some(()));
    assert!(!agent.log().contains(&writer) && !agent.get("/config").text().contains(&writer));

    files.write("shop.log", "from the command\n");
    let file = files.path("shop.log").display().to_string();
    server.cli(&["--username", "pat", "--password", PASSWORD, "push", &file, "--label", "app=shop"]).ok();
    let found = server.cli(&["--bearer-token", &reader, "query", EVERY_APP]).text();
    assert!(found.contains("from the agent") && found.contains("from the command"), "{found}");
    let shown = server.cli(&["--bearer-token", &reader, "whoami"]).text();
    assert!(["user:ana", "read", "prod"].iter().all(|part| shown.contains(part)), "{shown}");
    let refused = server.cli(&["--bearer-token", &writer, "query", EVERY_APP]);
    assert!(refused.code != 0 && refused.stderr.contains("has no grant with the scope read"), "{refused:?}");

    let output = exporters.args([server.address(), server.grpc_address(), "prod", writer.as_str()]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    for query in [r#"{service_name="shop-http"}"#, r#"{service_name="shop-grpc"}"#] {
        assert_eq!(entries(&ana.ask("GET", "/loki/api/v1/query_range", &[("query", query)]).json()).len(), 3, "{query}");
    }
}

#[test]
fn pushes_go_on_while_passwords_are_guessed() {
    let files = files();
    let server = files.serve("");
    let (agent, pat) = (Caller::user(&server, "agent"), Caller::authorized(&server, &basic("pat", PASSWORD)));
    assert_eq!(pat.push("shop", "before"), 204);
    let ((), guesses) = while_guessing(server.address(), "pat", || {
        for number in 0..40 {
            assert_eq!(agent.push("shop", &format!("token {number}")), 204);
            assert_eq!(pat.push("shop", &format!("password {number}")), 204);
        }
    });
    assert!(guesses.contains_key(&401) && guesses.keys().all(|status| [401, 429].contains(status)), "{guesses:?}");
    assert_eq!(Caller::user(&server, "ana").lines().len(), 81);
}
