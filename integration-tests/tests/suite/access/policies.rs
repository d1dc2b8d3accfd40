//! A stream policy, from the push to the delete, in a cluster.

use super::callers::{Caller, EVERY_APP};
use super::files::{AccessFiles, OPERATOR, access_file, operated};
use integration_tests::{Cluster, now_ns, strings, until, vector_values};
use serde_json::json;

const DELETE: &str = "/loki/api/v1/delete";

#[test]
fn a_team_writes_reads_and_deletes_only_its_streams() {
    let grant = r#"{to: [user:team], scopes: [read, write, delete, hold], tenants: [prod], streams: ['{app="shop"}']}"#;
    let files = AccessFiles::new(&access_file(&["team"], &[grant]));
    let Some(cluster) = Cluster::one_of_each(operated, &format!("{}server: {{log_level: debug}}", files.settings())) else { return };
    let cluster = cluster.started();
    let team = Caller::user(&cluster.queriers[0], "team");
    let operator = Caller::user(&cluster.queriers[0], OPERATOR).in_tenant("prod");
    until("the querier knows a distributor", || (operator.push("bank", "hidden") == 204).then_some(()));

    let stream = |app: &str, line: &str| json!({"stream": {"app": app}, "values": [[now_ns().to_string(), line]]});
    let partly = team.push_json(&json!({"streams": [stream("bank", "forged"), stream("shop", "own")]}).to_string());
    assert!(partly.status == 400 && partly.text().contains("bank"), "{} {}", partly.status, partly.text());
    assert_eq!(operator.lines(), ["hidden", "own"]);

    check_reads(&team, &operator);
    cluster.ingesters[0].flush();
    check_reads(&team, &operator);
    check_tail(&team, &operator);
    check_deletes(&team, &operator);
    for server in cluster.all() {
        files.check_secrets_are_kept(server, &["team"]);
    }
}

/// The operator asks first, so that any cache holds what the team must not see.
fn check_reads(team: &Caller, operator: &Caller) {
    let (count, time) = (format!("sum(count_over_time({EVERY_APP}[1h]))"), now_ns().to_string());
    let counted = |caller: &Caller| vector_values(&caller.ask("GET", "/loki/api/v1/query", &[("query", &count), ("time", &time)]).json());
    let apps = |caller: &Caller| strings(&caller.call("GET", "/loki/api/v1/label/app/values", "").json()["data"]);
    assert_eq!(operator.lines(), ["hidden", "own"]);
    assert_eq!(counted(operator), [2.0]);
    assert_eq!(apps(operator), ["bank", "shop"]);

    let narrowed = operator.with("x-prom-label-policy", "prod:%7Bapp%3D%22shop%22%7D");
    for caller in [team, &narrowed] {
        assert_eq!(caller.lines(), ["own"]);
        assert_eq!(counted(caller), [1.0]);
        assert_eq!(apps(caller), ["shop"]);
    }
    assert!(team.with("x-prom-label-policy", "prod:%7Bapp%3D%22bank%22%7D").lines().is_empty(), "the header only narrows");
}

fn check_tail(team: &Caller, operator: &Caller) {
    let mut tail = team.tail();
    let mut next = || tail.entries(1).into_iter().map(|entry| entry.line).collect::<Vec<String>>();
    assert_eq!(next(), ["own"]);
    assert_eq!([operator.push("bank", "hidden later"), operator.push("shop", "own later")], [204; 2]);
    assert_eq!(next(), ["own later"]);
}

fn check_deletes(team: &Caller, operator: &Caller) {
    let start = (now_ns() / 1_000_000_000 - 3600).to_string();
    let delete = |caller: &Caller, query: &str| caller.ask("POST", DELETE, &[("query", query), ("start", &start)]);
    for query in [EVERY_APP, r#"{app="bank"}"#] {
        assert_eq!(delete(team, query).status, 403, "{query}");
    }
    assert_eq!(team.ask("POST", "/loki/api/v1/holds", &[("start", &start), ("reason", "case")]).status, 403);

    let foreign = delete(operator, r#"{app="bank"} |= "later""#);
    assert_eq!([foreign.status, delete(team, r#"{app="shop"} |= "later""#).status], [204; 2]);
    let cancelled = team.ask("DELETE", DELETE, &[("request_id", foreign.header("x-delete-request-id"))]);
    assert_eq!(cancelled.status, 404, "{}", cancelled.text());

    let authors = |caller: &Caller| {
        let requests = caller.call("GET", DELETE, "").json();
        let mut authors: Vec<String> = requests.as_array().unwrap().iter().map(|one| one["author"].as_str().unwrap().to_owned()).collect();
        authors.sort();
        authors
    };
    assert_eq!(authors(team), ["user:team"]);
    assert_eq!(authors(operator), ["user:operator", "user:team"]);
    until("the deleted lines are gone", || (operator.lines() == ["hidden", "own"]).then_some(()));
}
