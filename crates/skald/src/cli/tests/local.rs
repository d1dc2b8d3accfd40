//! Commands that need no server.

use super::*;

#[test]
fn lines_of_standard_input_are_queried_without_a_server() {
    const LOG: &[u8] = b"\xef\xbb\xbflevel=warn n=1\r\nlevel=info n=2\nlevel=warn n=3";
    let ran = alone(&["--stdin", "query", r#"| logfmt | level="warn""#], LOG);
    let at = "2026-01-19T10:00:00Z";
    assert_eq!(ran.out, format!("{at} {{level=\"warn\", n=\"1\"}} level=warn n=1\n{at} {{level=\"warn\", n=\"3\"}} level=warn n=3\n"));
    assert_eq!((ran.code, ran.err.as_str()), (0, "Common labels: {source=\"logcli\"}\n"));
    assert_eq!(alone(&["query", "--stdin", "-q", "-oraw", "--limit=1", "!= \"warn\""], LOG).out, "level=info n=2\n");
    let ran = alone(&["query", "--stdin", "-q", "-ojsonl", "--include-common-labels", r#"{app="x", b=~".+"} |= "info""#], LOG);
    assert_eq!(ran.out, format!("{{\"labels\":{{\"app\":\"x\"}},\"line\":\"level=info n=2\",\"timestamp\":\"{at}\"}}\n"));
    assert_eq!(alone(&["query", "--stdin", "-q", "|= \"x\""], b"").code, 0);
}

#[test]
fn lines_of_standard_input_are_counted() {
    const LOG: &[u8] = b"level=warn n=1\nlevel=info n=2\nlevel=warn n=3\n";
    let count = |args: &[&str]| {
        let ran = alone(&[&["--stdin", "-q"], args, &[r#"sum by (level) (count_over_time({a="b"} | logfmt [5m])) / 2"#]].concat(), LOG);
        assert_eq!(ran.code, 0, "{}", ran.err);
        serde_json::from_str::<serde_json::Value>(&ran.out).expect("JSON")
    };
    let want = serde_json::json!([
        {"metric": {"level": "info"}, "value": [1_768_816_800, "0.5"]}, {"metric": {"level": "warn"}, "value": [1_768_816_800, "1"]}]);
    assert_eq!(count(&["instant-query"]), want);
    let matrix = count(&["query", "--since=101s"]);
    assert_eq!(matrix[1], serde_json::json!({"metric": {"level": "warn"}, "values": [[1_768_816_800, "1"]]}));
}

#[test]
fn without_a_server_wrong_queries_and_commands_are_usage_errors() {
    let ran = alone(&["--stdin", "query", "| logfmt |"], b"");
    assert_eq!((ran.code, ran.err.lines().count()), (2, 3), "{}", ran.err);
    for args in
        [&["--stdin", "labels"][..], &["--stdin", "tail", "{}"], &["--stdin", "query", "-t", "|= \"x\""], &["--stdin", "query", "|~ \"(\""]]
    {
        assert_eq!(alone(args, b"").code, 2, "{args:?}");
    }
    let ran = alone(&["--stdin", "query", r#"sum by (x) (count_over_time({a="b"} | json [5m]))"#], b"no json\n");
    assert!(ran.code == 1 && ran.err.starts_with("pipeline error: 'JSONParserErr'"), "{}", ran.err);
}

#[test]
fn fmt_lays_a_query_out() {
    let ran = alone(&["fmt"], b"\xef\xbb\xbf{ a = \"b\" }\r\n|=\"c\"\n\n");
    assert_eq!((ran.code, ran.out.as_str(), ran.err.as_str()), (0, "{a=\"b\"} |= \"c\"\n", ""));
    let ran = alone(&["fmt"], b"{a=\"b\"} | |\n");
    assert!(ran.code == 2 && ran.err.ends_with("  {a=\"b\"} | |\n            ^\n"), "{}", ran.err);
    assert_eq!(alone(&["fmt"], b"").code, 2);
}
