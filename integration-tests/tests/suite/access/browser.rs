//! Web pages in a real Chromium against a server without an access file, and the programs and proxies that must not be taken for them.
#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "a test on real processes and files")]

pub(super) mod chromium;
pub(super) mod node;

use chromium::Chromium;
use integration_tests::{Server, Tail, form, now_ns, push_body};
use prost::Message;
use serde_json::json;
use skald_proto::loki::v1::{Entry, PushRequest, Stream, Timestamp};

/// Deletes are off by default, which would refuse them whoever asks.
const DELETES: &str = "limits_config: {deletion_mode: filter-and-delete}\n";
const SECRET: &str = "a secret line";
const SELECTOR: &str = r#"{job="secret"}"#;
const GROUP: &str = "name: page\nrules:\n  - alert: Page\n    expr: sum(count_over_time({job=\"page\"}[1m])) > 0\n";
const CHROME: &str = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36";
const ALL_CHANGES: [&str; 6] = ["push", "rule", "hold", "delete", "log level", "flush"];

#[test]
fn only_own_and_trusted_pages_read_or_change_anything() {
    let Some(mut chromium) = Chromium::start() else { return };
    without_allowed_hosts(&mut chromium);
    with_allowed_hosts(&mut chromium);
}

fn without_allowed_hosts(chromium: &mut Chromium) {
    let server = server_with_secret(DELETES);
    let own = host(&server, "127.0.0.1");
    // To a browser, another port of the same address is the same site.
    for page in [chromium.site("foreign.test"), chromium.site("127.0.0.1")] {
        check_shut_out(chromium, &page, &own, &server);
    }

    // After a rebinding, a stranger's script runs in an origin whose name leads to the server.
    let rebound = host(&server, "rebound.test");
    let page = format!("http://{rebound}/ready");
    check_shut_out(chromium, &page, &rebound, &server);
    let (status, text) = query(chromium, &rebound);
    assert!(status == 403 && text.contains("server.allowed_hosts"), "{status} {text}");

    let page = format!("http://{own}/ready");
    check_let_in(chromium, &page, &own, &server);
    assert!(query(chromium, &own).1.contains(SECRET));
    assert_eq!(chromium.act("image", &format!("http://{own}/flush"), b"").0, 204);
}

fn with_allowed_hosts(chromium: &mut Chromium) {
    let (foreign, trusted) = (chromium.site("foreign.test"), chromium.site("trusted.test"));
    let server = server_with_secret(&format!("{DELETES}server: {{allowed_hosts: [logs.test, '{trusted}']}}\n"));
    // To such a name without TLS, a browser sends no `Sec-Fetch-Site`, and for an image no `Origin` either.
    let named = host(&server, "logs.test");
    check_shut_out(chromium, &foreign, &named, &server);
    check_let_in(chromium, &trusted, &host(&server, "127.0.0.1"), &server);

    chromium.open(&format!("http://{named}/ready"));
    assert!(query(chromium, &named).1.contains(SECRET));
    assert!(tail(chromium, &named).1.contains(SECRET));
    assert_eq!(chromium.act("post", &format!("http://{named}/flush"), b"").0, 204);
}

/// The requests reach the server, so it is not the browser that stops them.
#[track_caller]
fn check_shut_out(chromium: &mut Chromium, page: &str, host: &str, server: &Server) {
    assert_eq!(try_changes(chromium, page, host), [403; 6], "from {page} to {host}");
    assert_eq!(chromium.act("image", &format!("http://{host}/flush"), b"").0, 403, "from {page} to {host}");
    assert_eq!(tail(chromium, host), (403, String::new()), "from {page} to {host}");
    assert!(!query(chromium, host).1.contains(SECRET), "from {page} to {host}");
    let changed = changes(server);
    assert!(changed.is_empty(), "from {page} to {host}: {changed:?}");
}

#[track_caller]
fn check_let_in(chromium: &mut Chromium, page: &str, host: &str, server: &Server) {
    assert_eq!(try_changes(chromium, page, host), [204, 202, 200, 204, 200, 204], "from {page}");
    assert_eq!(changes(server), ALL_CHANGES, "from {page}");
    let (status, message) = tail(chromium, host);
    assert!(status == 101 && message.contains(SECRET), "from {page}: {status} {message}");
}

/// Has `page` ask for each of `ALL_CHANGES` without a preflight, and returns the statuses. The page is open afterwards.
fn try_changes(chromium: &mut Chromium, page: &str, host: &str) -> Vec<u64> {
    let delete = format!("/loki/api/v1/delete?{}", form(&[("query", SELECTOR), ("start", "1609459200"), ("end", "1609462800")]));
    let requests: [(&str, &str, Vec<u8>); 6] = [
        ("post", "/loki/api/v1/push", snappy_push()),
        ("post", "/loki/api/v1/rules/page", GROUP.as_bytes().to_vec()),
        ("post", "/loki/api/v1/holds?start=1577836800&end=1577840400&reason=page", Vec::new()),
        ("form", delete.as_str(), Vec::new()),
        ("form", "/log_level", b"log_level=warn".to_vec()),
        ("post", "/flush", Vec::new()),
    ];
    chromium.open(page);
    let mut statuses = Vec::new();
    for (function, path, body) in requests {
        statuses.push(chromium.act(function, &format!("http://{host}{path}"), &body).0);
        if function == "form" {
            chromium.open(page);
        }
    }
    statuses
}

/// Those of `ALL_CHANGES` that have happened.
fn changes(server: &Server) -> Vec<&'static str> {
    let happened = [
        server.total(r#"sum(count_over_time({job="page"}[1h]))"#) > 0.0,
        server.get("/loki/api/v1/rules").status != 404,
        server.get("/loki/api/v1/holds").json() != json!([]),
        !server.get("/loki/api/v1/delete").json().is_null(),
        !server.get("/log_level").text().contains("is info"),
        server.metric("skald_ingester_objects_flushed_total") > 0.0,
    ];
    ALL_CHANGES.into_iter().zip(happened).filter(|(_, has_happened)| *has_happened).map(|(change, _)| change).collect()
}

fn query(chromium: &mut Chromium, host: &str) -> (u64, String) {
    chromium.act("read", &format!("http://{host}/loki/api/v1/query_range?{}", form(&[("query", SELECTOR)])), b"")
}

fn tail(chromium: &mut Chromium, host: &str) -> (u64, String) {
    chromium.act("tail", &format!("ws://{host}/loki/api/v1/tail?{}", form(&[("query", SELECTOR)])), b"")
}

/// JSON needs a content type that a page cannot send without a preflight. Protobuf is taken under any.
fn snappy_push() -> Vec<u8> {
    let timestamp = Some(Timestamp { seconds: now_ns() / 1_000_000_000 - 10, nanos: 0 });
    let entry = Entry { timestamp, line: "from a page".into(), ..Entry::default() };
    let streams = vec![Stream { labels: r#"{job="page"}"#.into(), entries: vec![entry], hash: 0 }];
    snap::raw::Encoder::new().compress_vec(&PushRequest { streams, format: String::new() }.encode_to_vec()).unwrap()
}

fn server_with_secret(config: &str) -> Server {
    let server = Server::start(config);
    server.push("", &push_body(&[("job", "secret")], &[(now_ns() - 10_000_000_000, SECRET)]));
    server
}

/// The server's port under this name.
fn host(server: &Server, name: &str) -> String {
    server.address().replace("http://127.0.0.1", name)
}

#[test]
fn programs_and_proxies_are_not_taken_for_foreign_pages() {
    let server = server_with_secret("");
    let push = |headers: &[(&str, &str)]| {
        let mut headers = headers.to_vec();
        headers.push(("content-type", "application/json"));
        server.post("/loki/api/v1/push", &headers, push_body(&[("job", "program")], &[(now_ns(), "line")]).as_bytes()).status
    };
    let any_host = ("host", "loki.internal:3100");
    let node = vec![any_host, ("user-agent", "node"), ("accept", "*/*"), ("accept-language", "*"), ("sec-fetch-mode", "cors")];
    let powershell_5 = vec![any_host, ("user-agent", "Mozilla/5.0 (Windows NT; Windows NT 10.0; en-US) WindowsPowerShell/5.1.19041.1")];
    let powershell_7 =
        vec![any_host, ("user-agent", "Mozilla/5.0 (Windows NT 10.0; Microsoft Windows 10.0.22631; en-US) PowerShell/7.4.1")];
    // The proxy has put the server's address into `Host`.
    let proxied = |site: &'static str| vec![("user-agent", CHROME), ("origin", "https://logs.example"), ("sec-fetch-site", site)];
    for headers in [vec![any_host], node, powershell_5, powershell_7, proxied("same-origin")] {
        assert_eq!(push(&headers), 204, "{headers:?}");
        assert!(server.ask_with("/loki/api/v1/query_range", &[("query", SELECTOR)], &headers).text().contains(SECRET), "{headers:?}");
        assert_eq!(server.get_with("/flush", &headers).status, 204, "{headers:?}");
        assert_eq!(first_tailed(&server, &headers), SECRET, "{headers:?}");
    }
    assert_eq!([push(&proxied("cross-site")), push(&[any_host, ("user-agent", CHROME)])], [403, 403]);

    // Grafana's proxy takes `Origin` out of a tail and leaves the browser's other headers. Only some browsers send `Sec-Fetch-Site` there.
    let grafana = [any_host, ("user-agent", CHROME), ("accept-language", "en-US,en;q=0.9"), ("x-forwarded-for", "192.0.2.1")];
    let fetch_metadata = [("sec-fetch-site", "same-origin"), ("sec-fetch-mode", "websocket")];
    assert_eq!(first_tailed(&server, &grafana), SECRET);
    assert_eq!(first_tailed(&server, &[&grafana[..], &fetch_metadata[..]].concat()), SECRET);
}

#[track_caller]
fn first_tailed(server: &Server, headers: &[(&str, &str)]) -> String {
    let mut tail = Tail::open_with(server, "/loki/api/v1/tail", &[("query", SELECTOR)], headers);
    let line = tail.entries(1).remove(0).line;
    tail.leave();
    line
}
