//! What users keep outside a store: cursors, an access file, and the state of exports and imports.

use super::{copy_of, folder, unpack};
use integration_tests::{Server, bearer, entries};
use serde_json::Value;
use std::fs;

const RELEASE: &str = "0.3.0";
const TRACE: &str = r#"{app="trace"}"#;
const WHOLE: [(&str, &str); 2] = [("start", "2026-01-12T00:00:00Z"), ("end", "2026-01-16T00:00:00Z")];

fn stopped() -> Server {
    let server = copy_of(RELEASE);
    unpack(&folder(RELEASE).join("client.tar.gz"), server.path());
    server
}

fn path(server: &Server, name: &str) -> String {
    server.path().canonicalize().unwrap().join("client").join(name).display().to_string()
}

fn read(server: &Server, name: &str) -> String {
    fs::read_to_string(path(server, name)).unwrap()
}

/// State files are bound to a server and a folder, so those of this test take the place of the recorded ones.
fn started() -> Server {
    let mut server = stopped();
    server.restart();
    let places: Value = serde_json::from_str(&read(&server, "places.json")).unwrap();
    for name in ["export/.skald-export.json", "files.json", "source.json"] {
        let mut text = read(&server, name).replace(places["folder"].as_str().unwrap(), path(&server, "").trim_end_matches('/'));
        for address in places["addresses"].as_array().unwrap() {
            text = text.replace(address.as_str().unwrap(), server.address());
        }
        fs::write(path(&server, name), text).unwrap();
    }
    server
}

/// A member of each entry of an export.
fn members(export: &str, name: &str) -> Vec<String> {
    let records = export.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    records.filter_map(|record| record[name].as_str().map(str::to_owned)).collect()
}

fn select(server: &Server, tenant: &str, query: &str, range: [(&str, &str); 2]) -> Vec<(i64, String)> {
    let params = [("query", query), ("direction", "forward"), range[0], range[1]];
    entries(&server.ask_with("/loki/api/v1/query_range", &params, &[("x-scope-orgid", tenant)]).json())
}

#[test]
fn a_released_cursor_goes_on_with_the_lines_that_followed_it_also_within_one_timestamp() {
    let server = started();
    let recorded = read(&server, "cursors.jsonl");
    let lines = members(&recorded, "line");
    assert_eq!(lines.len(), 11);
    for (at, cursor) in members(&recorded, "cursor").iter().enumerate() {
        for (direction, want) in [("forward", &lines[at + 1..]), ("backward", &lines[..at])] {
            let params = [("query", TRACE), ("direction", direction), ("cursor", cursor), WHOLE[0], WHOLE[1]];
            let answer = server.ask_with("/loki/api/v1/export", &params, &[("x-scope-orgid", "shop")]);
            assert_eq!(answer.status, 200, "{}", answer.text());
            let mut found = members(answer.text(), "line");
            let mut want = want.to_vec();
            found.sort();
            want.sort();
            assert_eq!(found, want, "{direction} from {cursor}");
        }
    }
}

#[test]
fn released_exports_and_imports_go_on_where_they_stopped() {
    let server = started();
    let export = path(&server, "export");
    let run = |arguments: &[&str]| server.cli(&[arguments, &["--timezone=UTC"]].concat()).ok();
    run(&["export", TRACE, "--from=2026-01-12", "--to=2026-01-16", "--org-id=shop", "--out", &export]);
    let parts = ["export/part-000001.jsonl", "export/part-000002.jsonl"].map(|name| members(&read(&server, name), "line"));
    assert_eq!(parts.concat(), members(&read(&server, "cursors.jsonl"), "line"));

    // The store lacks what the states list as done, so the copy has only what is sent now.
    run(&["import", &export, "--org-id=copy", "--state", &path(&server, "files.json")]);
    assert_eq!(select(&server, "copy", TRACE, WHOLE).len(), parts[1].len());

    let source = ["--source", server.address(), "--source-org-id=bank", "--from=2026-01-14T23:00:00Z", "--to=2026-01-15T01:00:00Z"];
    run(&[&["import", "--org-id=copy", "--state", &path(&server, "source.json")][..], &source].concat());
    let payments = r#"{app="payments"}"#;
    let last_hour = select(&server, "bank", payments, [("start", "2026-01-15T00:00:00Z"), ("end", "2026-01-15T01:00:00Z")]);
    assert_eq!(last_hour.len(), 20);
    assert_eq!(select(&server, "copy", payments, WHOLE), last_hour);
}

#[test]
fn a_released_access_file_and_token_grant_what_they_did() {
    let server = stopped();
    let file = path(&server, "access.yaml");
    let mut server = server.variable("SKALD_ACCESS__FILE", &file);
    server.restart();
    let token = bearer(&read(&server, "ana.token"));
    let apps = |headers: &[(&str, &str)]| server.ask_with("/loki/api/v1/label/app/values", &WHOLE, headers);
    assert_eq!(apps(&[("authorization", &token)]).json()["data"], serde_json::json!(["trace"]));
    assert_eq!(apps(&[("authorization", &token), ("x-scope-orgid", "bank")]).status, 403);
    assert_eq!(apps(&[("x-scope-orgid", "shop")]).status, 401);
}
