//! Headers, retries and failures, which all commands share.

use super::*;

#[test]
fn a_server_that_is_not_there_is_a_transport_failure() {
    // Port 1 is reserved; nothing listens there.
    for args in [&["labels"][..], &["push", "-"], &["query", "{}"]] {
        let ran = run("http://127.0.0.1:1", args, b"x\n");
        assert_eq!((ran.code, ran.slept.len(), ran.out.as_str()), (4, 0, ""), "{args:?}");
        assert!(ran.err.contains("no answer from http://127.0.0.1:1: "), "{}", ran.err);
    }
    assert_eq!(run("http://127.0.0.1:1", &["push", "-", "--retries", "2", "--min-backoff", "3"], b"x\n").slept, [3.0, 6.0]);
}

#[test]
fn a_server_that_does_not_speak_tls_is_a_transport_failure() {
    let server = FakeServer::start(|_, _| Reply::new(200, ""));
    let ran = run(&server.address.replace("http://", "https://"), &["labels"], b"");
    assert_eq!((ran.code, server.seen()), (4, vec![]), "{}", ran.err);
}

#[test]
fn requests_and_tails_check_the_server_and_show_their_certificate() {
    let server = FakeServer::start_with(Some(server_tls(true)), |_, _| Reply::new(418, ""));
    let flag = |flag: &str, name: &str| format!("--{flag}={}", tls_file(name));
    let (ca, cert, key) = (flag("ca-cert", "ca.crt"), flag("cert", "client.crt"), flag("key", "client.key"));
    for (flags, code, text) in [
        (&[&*ca, &*cert, &*key][..], 3, "answered 418"),
        (&["--tls-skip-verify", &*cert, &*key], 3, "answered 418"),
        (&[&*cert, &*key], 4, "UnknownIssuer (name the file with the server's CA in --ca-cert)"),
        (&[&*ca], 4, ""),
        (&[&*flag("ca-cert", "client.key")], 2, "client.key holds no certificate"),
        (&[&*cert, &*flag("key", "server.key")], 2, "client.crt cannot be used"),
    ] {
        for command in ["query", "tail"] {
            let ran = run(&server.address, &[&[command, "{}"][..], flags].concat(), b"");
            assert!(ran.code == code && ran.err.contains(text), "{command} {flags:?}: {}", ran.err);
        }
    }
}

#[test]
fn a_redirect_is_followed_without_credentials_and_no_push_is_sent_on() {
    let server = FakeServer::start(|seen, _| match seen.path.as_str() {
        "/moved" => Reply::new(200, r#"{"status":"success","data":["x"]}"#),
        _ => Reply::new(307, "").with("Location", "/moved"),
    });
    assert_eq!(run(&server.address, &["labels", "--bearer-token=t"], b"").out, "x\n");
    assert_eq!(run(&server.address, &["push", "-"], b"x\n").code, 4);
    assert_eq!(server.seen().iter().map(|seen| seen.header("authorization")).collect::<Vec<_>>(), ["Bearer t", "", ""]);
}

#[test]
fn a_push_that_is_sent_to_a_login_page_has_failed() {
    let server = FakeServer::start(|seen, _| match seen.path.as_str() {
        "/login" => Reply::new(200, "please log in"),
        _ => Reply::new(302, "").with("Location", "/login"),
    });
    assert_eq!(run(&server.address, &["push", "-"], b"x\n").code, 4);
}

#[test]
fn the_proxy_gets_the_request_and_its_credentials() {
    let proxy = FakeServer::start(|_, _| Reply::new(200, r#"{"status":"success","data":["x"]}"#));
    assert_eq!(run("http://127.0.0.1:1", &["labels", "--proxy-url", &proxy.address.replace("http://", "me:secret@")], b"").out, "x\n");
    assert_eq!(proxy.seen()[0].header("proxy-authorization"), "Basic bWU6c2VjcmV0");
}

#[test]
fn unusable_settings_are_usage_errors() {
    for args in [
        &["--cert", "/nonexistent/c", "labels"][..],
        &["--ca-cert", "/nonexistent/c", "labels"],
        &["--bearer-token", "a", "--username", "b", "labels"],
        &["--bearer-token", "a", "--bearer-token-file", "b", "labels"],
        &["--header", "no colon", "labels"],
        &["--proxy-url", "::", "labels"],
        &["--proxy-url", "ftp://127.0.0.1:1", "labels"],
        &["rules", "delete", ".", "group"],
        &["labels", "--since", "1x"],
        &["labels", "--from", "yesterday"],
        &["query", "{}", "--step", "0.x"],
        &["push", "-", "--label", "novalue"],
        &["push", "-", "--label", "a=1", "--label", "a=2"],
    ] {
        let ran = run("http://127.0.0.1:1", args, b"");
        assert_eq!((ran.code, ran.err.is_empty()), (2, false), "{args:?}: {}", ran.err);
    }
    assert_eq!(run("localhost:3100", &["labels"], b"").code, 2);
}

#[test]
fn who_asks_is_in_the_headers() {
    let empty = r#"{"status":"success"}"#;
    let (ran, seen) =
        query(&["labels", "-q", "--org-id=a|b", "--query-tags=Source=x", "--nocache", "--compress", "--header", "X-One: 1: 2"], empty);
    assert_eq!((ran.code, ran.out.as_str(), ran.err.as_str()), (0, "", ""));
    let header = |name: &str| seen[0].header(name).to_owned();
    assert_eq!(
        (header("x-scope-orgid"), header("x-query-tags"), header("cache-control")),
        ("a|b".into(), "Source=x".into(), "no-cache".into())
    );
    assert_eq!((header("accept-encoding"), header("x-one")), ("gzip".into(), "1: 2".into()));
    assert!(header("user-agent").starts_with("skald/"));
    assert_eq!(query(&["labels"], empty).1[0].header("accept-encoding"), "");
    let (_, seen) = query(&["labels", "--username=me", "--password=p:w"], empty);
    assert_eq!(seen[0].header("authorization"), "Basic bWU6cDp3");
    let (_, seen) = query(&["labels", "--bearer-token=abc", "--auth-header=X-Auth"], empty);
    assert_eq!((seen[0].header("x-auth"), seen[0].header("authorization")), ("Bearer abc", ""));
    let server = FakeServer::start(move |_, _| Reply::new(200, empty));
    let ran = run(&server.address.replace("http://", "http://me:secret@"), &["labels"], b"");
    assert_eq!(server.seen()[0].header("authorization"), "Basic bWU6c2VjcmV0");
    assert!(!ran.err.contains("secret"), "{}", ran.err);
}

#[test]
fn gzip_answers_are_read() {
    // gzip of {"status":"success","data":["app"]}
    const BODY: &[u8] = include_bytes!("labels.json.gz");
    let server = FakeServer::start(|_, _| Reply::new(200, BODY).with("Content-Encoding", "gzip"));
    assert_eq!(run(&server.address, &["labels", "--compress"], b"").out, "app\n");
}

#[test]
fn a_refused_query_is_shown_at_its_place() {
    let server = FakeServer::start(|_, _| Reply::new(400, "parse error at line 1, col 9: syntax error: unexpected $end"));
    let ran = run(&server.address, &["query", "-q", "{app=\"a\""], b"");
    assert_eq!((ran.code, ran.out.as_str()), (3, ""));
    assert_eq!(
        ran.err,
        "the server answered 400: parse error at line 1, col 9: syntax error: unexpected $end\n  {app=\"a\"\n          ^\n"
    );
}

#[test]
fn a_query_that_no_url_holds_is_not_sent() {
    let server = FakeServer::start(|_, _| Reply::new(200, "{}"));
    let ran = run(&server.address, &["query", "-q", "--retries=3", &"x".repeat(70_000)], b"");
    assert_eq!((ran.code, server.seen().len(), ran.slept.len()), (2, 0, 0));
    assert!(ran.err.starts_with("the request cannot be sent: "), "{}", ran.err);
}

#[test]
fn the_exit_code_says_who_failed() {
    let check = |status: u16, code: u8, text: &str| {
        let server = FakeServer::start(move |_, _| Reply::new(status, "why"));
        let ran = run(&server.address, &["labels", "-q"], b"");
        assert_eq!(ran.code, code);
        assert!(ran.err.starts_with(text), "{}", ran.err);
    };
    check(401, 3, "the server answered 401: why\n");
    check(429, 3, "the server answered 429: why (a limit was reached, try again later)\n");
    check(500, 1, "the server answered 500: why\n");
    let ran = run(&FakeServer::start(|_, _| Reply::new(404, "")).address, &["labels", "-q"], b"");
    assert_eq!((ran.code, ran.err.as_str()), (3, "the server answered 404: Not Found\n"));
    check(0, 4, "no answer from http://127.0.0.1:");
}

#[test]
fn queries_are_sent_again_as_often_as_the_user_wants() {
    let server =
        FakeServer::start(|_, n| if n < 2 { Reply::new(503, "later") } else { Reply::new(200, r#"{"status":"success","data":["x"]}"#) });
    let ran = run(&server.address, &["labels", "-q", "--retries=2", "--min-backoff=2"], b"");
    assert_eq!((ran.code, ran.out.as_str(), ran.slept), (0, "x\n", vec![2.0, 4.0]));
}
