//! What a terminal gets and a pipe does not.

use super::*;
use tokio_tungstenite::tungstenite;

/// A response whose line and label contain terminal escape sequences.
const STEERING: &str = r#"{"status":"success","data":{"resultType":"streams","result":[
    {"stream":{"app":"\u001b[2J"},"values":[["1768816799000000000","\u001b]0;title\u0007 \u001b[31mred\u001b[0m \u009b2J"]]}]}}"#;

#[test]
fn a_terminal_shows_escape_codes_and_programs_get_them() {
    let server = FakeServer::start(|_, _| Reply::new(200, STEERING));
    let ran = |is_terminal, args: &[&str]| run_before(is_terminal, &server.address, &[&["query", "{}", "-q"], args].concat(), b"").out;
    let line = "\x1b]0;title\x07 \x1b[31mred\x1b[0m \u{9b}2J";
    assert_eq!(ran(false, &["-o", "raw"]), format!("{line}\n"));
    assert_eq!(ran(false, &["--no-labels"]), format!("2026-01-19T09:59:59Z {line}\n"));
    let shown = r"\x1b]0;title\x07 \x1b[31mred\x1b[0m \u009b2J";
    assert_eq!(ran(true, &["-o", "raw"]), format!("{shown}\n"));
    assert_eq!(ran(true, &["--no-labels", "--color=never"]), format!("2026-01-19T09:59:59Z {shown}\n"));
    let colored = ran(true, &["-o", "raw", "--color=always"]);
    assert_eq!(colored, "\\x1b]0;title\\x07 \x1b[31mred\x1b[0m \\u009b2J\x1b[0m\n", "colours are let through on request, and nothing else");
    let json: serde_json::Value = serde_json::from_str(&ran(true, &["-o", "jsonl"])).expect("still JSON");
    assert_eq!(json["line"], line);

    let server = FakeServer::start(|_, _| Reply::new(200, r#"{"status":"success","data":["a\u001b[2Jb"]}"#));
    let labels = |is_terminal| run_before(is_terminal, &server.address, &["labels", "-q", "x"], b"").out;
    assert_eq!((labels(false).as_str(), labels(true).as_str()), ("a\x1b[2Jb\n", "a\\x1b[2Jb\n"));
    let server = FakeServer::start(|_, _| Reply::new(500, "\x1b[2J"));
    assert_eq!(run_before(true, &server.address, &["labels", "-q"], b"").err, "the server answered 500: \\x1b[2J\n");
}

#[test]
#[allow(clippy::disallowed_methods, reason = "a real socket is what this test is about")]
fn a_tail_shows_escape_codes_on_a_terminal() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = format!("http://{}", listener.local_addr().expect("bound"));
    std::thread::spawn(move || {
        let mut socket = tungstenite::accept(listener.accept().expect("a client").0).expect("a websocket");
        let entry = r#"{"streams":[{"stream":{"a":"b"},"values":[["1768816800000000000","\u001b]0;title\u0007"]]}]}"#;
        socket.send(tungstenite::Message::text(entry)).expect("the client reads");
        let frame = tungstenite::protocol::CloseFrame { code: tungstenite::protocol::frame::coding::CloseCode::Normal, reason: "".into() };
        socket.close(Some(frame)).expect("the client reads");
        while socket.read().is_ok() {}
    });
    let ran = run_before(true, &address, &["tail", "{}", "-q", "-o", "raw"], b"");
    assert_eq!((ran.code, ran.out.as_str()), (0, "\\x1b]0;title\\x07\n"), "{}", ran.err);
}

const VECTOR: &str = r#"{"status":"success","data":{"resultType":"vector","result":[
    {"metric":{"app":"a"},"value":[1768816800,"1.5"]},{"metric":{"app":"b"},"value":[1768816800,"12"]}]}}"#;
const MATRIX: &str = r#"{"status":"success","data":{"resultType":"matrix","result":[
    {"metric":{"app":"a"},"values":[[1768813200,"1"],[1768815000,"4"],[1768816800,"2"]]}]}}"#;

#[test]
fn a_terminal_gets_drawings_of_metrics_unless_it_asks_for_json() {
    let ran = |answer: &'static str, args: &[&str]| {
        run_before(true, &FakeServer::start(move |_, _| Reply::new(200, answer)).address, &[args, &["-q"]].concat(), b"")
    };
    assert_eq!(ran(VECTOR, &["instant-query", "x"]).out, "1.5  {app=\"a\"}\n 12  {app=\"b\"}\n");
    let chart = ran(MATRIX, &["query", "x", "--color=never"]).out;
    assert!(chart.contains("4 ┤") && chart.contains("  09:00  ") && chart.ends_with("━ {app=\"a\"}\n"), "{chart}");
    assert!(ran(MATRIX, &["volume_range", "{}"]).out.contains("\x1b[36m━\x1b[0m {app=\"a\"}\n"));
    for mode in ["raw", "jsonl", "json"] {
        let json: serde_json::Value = serde_json::from_str(&ran(VECTOR, &["instant-query", "x", "-o", mode]).out).expect("JSON");
        assert_eq!(json[1]["value"][1], "12", "{mode}");
    }
    let scalar = r#"{"status":"success","data":{"resultType":"scalar","result":[1768816800000,"0.25"]}}"#;
    assert_eq!(ran(scalar, &["instant-query", "x"]).out, "0.25\n");
    assert_eq!(ran(r#"{"status":"success","data":{"resultType":"matrix","result":[1]}}"#, &["query", "x"]).code, 1);
    let one_time = r#"{"status":"success","data":{"resultType":"matrix","result":[{"metric":{"a":"b"},"values":[[1768815000,"7"]]}]}}"#;
    assert_eq!(ran(one_time, &["query", "x"]).out, "7  {a=\"b\"}\n", "one time needs no chart");
    let nothing = r#"{"status":"success","data":{"resultType":"matrix","result":[]}}"#;
    let ran = run_before(true, &FakeServer::start(move |_, _| Reply::new(200, nothing)).address, &["query", "x"], b"");
    assert_eq!((ran.out.as_str(), ran.err.lines().last()), ("", Some("nothing was found")));
}
