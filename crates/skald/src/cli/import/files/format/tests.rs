use super::*;
use crate::cli::args::{self, ClientCommand, Command};
use crate::cli::import::files::inputs::Version;
use crate::cli::tests::NOW;
use proptest::prelude::*;
use serde_json::json;
use skald_testkit::mutated;
use std::sync::LazyLock;

const EXPORTED: &str = r#"{"timestamp":"5","labels":{"a":"b"},"metadata":{"id":"7"},"parsed":{},"line":"x\ny","cursor":"19"}"#;
const DOCKER: &str = r#"{"log":"hello\n","k8s":{"pod.name":"p","port":80},"time":"2026-01-19T10:00:00.5Z"}"#;

static PLAIN: LazyLock<Options> = LazyLock::new(|| options(""));
static FIELDS: LazyLock<Options> = LazyLock::new(|| options("--line-field log --label-field a=k8s.port -l b=c"));

fn options(flags: &str) -> Options {
    let cli = args::parse("skald -z UTC import file".split(' ').chain(flags.split_whitespace()).map(Into::into)).unwrap();
    let Command::Ask(ClientCommand::Import(args)) = &cli.command else { panic!("another command") };
    Options::new(&args.files, &cli).unwrap()
}

/// What becomes of each line of a file that was last changed at `modified`, and of its end.
fn decode_at(modified: i64, options: &Options, text: &str) -> Vec<String> {
    let input = Input { path: "file".into(), name: "f".to_owned(), version: Some(Version { len: 0, modified }) };
    let mut decoder = match Decoder::new(options, &input, text, Timestamp(NOW)) {
        Ok(decoder) => decoder,
        Err(why) => return vec![why],
    };
    let mut all = Vec::new();
    for line in text.split('\n') {
        let decoded = decoder.decode(line, &mut |labels, at, line, metadata| all.push(format!("{labels} {at} {line:?} {metadata:?}")));
        all.extend(decoded.err().map(|fault| format!("{fault:?}")));
    }
    all.into_iter().chain(decoder.finish().err()).collect()
}

fn decode(options: &Options, text: &str) -> Vec<String> {
    decode_at(NOW, options, text)
}

#[test]
fn flags_name_the_fields() {
    let flags = "--line-field log --label-field k8s.pod.name --label-field port=k8s.port --label-field none -l env=prod";
    let want = |nanos: u8| format!(r#"{{env="prod", k8s_pod_name="p", port="80"}} 176881680050000000{nanos} "hello" []"#);
    assert_eq!(decode(&options(flags), &format!("{DOCKER}\n\n{DOCKER}\r")), [want(0), want(1)]);
    let line = r#"{"time":"2026-01-19T10:00:00Z","at":{"ms":1768816801500}}"#;
    assert_eq!(
        decode(&options("--time-field at.ms"), line),
        [format!(r#"{{filename="f", job="skald-import"}} 1768816801500000000 {line:?} []"#)]
    );
}

#[test]
fn a_bad_first_line_ends_the_file_and_a_later_one_is_left_out() {
    for (bad, why) in [
        ("text", "it is not an object of JSON"),
        (r#"{"time":"2026-01-19T10:00:00Z"}"#, "it has no field"),
        (r#"{"log":"a"}"#, "it has no field with a time"),
        (r#"{"log":"a","time":"noon"}"#, "its time is not read"),
    ] {
        assert!(decode(&FIELDS, bad)[0].starts_with(&format!("Fatal(\"{why}")), "{bad}");
        assert!(decode(&FIELDS, &format!("{DOCKER}\n{bad}"))[1].starts_with(&format!("Lost(\"{why}")), "{bad}");
    }
}

#[test]
fn a_time_without_a_year_is_from_before_the_file_was_written() {
    // 2023-11-14T22:13:20Z
    let found = decode_at(1_700_000_000_000_000_000, &options("-l a=b"), "Nov 14 22:13:00 up");
    assert_eq!(found, [r#"{a="b"} 1699999980000000000 "Nov 14 22:13:00 up" []"#]);
}

#[test]
fn an_export_of_the_route_must_end_well() {
    let check = |end: &str, want: Option<&str>| {
        let found = decode(&PLAIN, &format!("{EXPORTED}\n{end}"));
        assert_eq!(found[0], r#"{a="b"} 5 "x\ny" [("id", "7")]"#);
        assert!(want.map_or(found.len() == 1, |want| found[1].contains(want)), "{end}: {found:?}");
    };
    check(r#"{"status":"success","count":1,"warnings":[]}"#, None);
    check("", Some("its last line, with the status, is missing"));
    check(&EXPORTED[..60], Some("it is cut off"));
    check(r#"{"status":"success","count":2,"warnings":[]}"#, Some("had 2 entries, and the file has 1"));
    check(r#"{"status":"success","count":1,"warnings":["a gap"]}"#, Some("incomplete: a gap"));
    check(r#"{"status":"error","count":1,"warnings":[],"error":"stopping"}"#, Some("incomplete: stopping"));
    assert_eq!(decode(&PLAIN, r#"{"status":"success","count":0,"warnings":[]}"#), [""; 0]);
}

#[test]
fn an_export_is_recognised_behind_a_remark() {
    let found = decode(&PLAIN, &format!("// of January\n{EXPORTED}"));
    assert!(found[0].starts_with("Lost") && found[1].starts_with(r#"{a="b"} 5 "#), "{found:?}");
}

const TEXTS: [&str; 5] = [
    "2026-01-19 10:00:00.123 UTC [7] up\n  at main\n2026-01-19 03:00:01 PM CET down",
    "10.0.0.1 - - [19/Jan/2026:10:00:00 +0100] \"GET /\" 200",
    "level=info ts=2026-01-19T10:00:00Z msg=\"a \\\"b\\\"\" time=3ms",
    "<34>Jan 19 09:00:00 host sshd[1]: a\nI0119 09:00:00.123456 1 a.go:1] b",
    "\x1b[32m19/01/26 10:00:00\x1b[0m Europe/Berlin\n{\"ts\":1.7688168e+09}",
];

proptest! {
    #![proptest_config(skald_testkit::property(300))]
    #[test]
    fn mutated_json_costs_only_its_own_lines(bytes in mutated([EXPORTED, DOCKER], &["\"", "{", "}", ":", "null", "\\ud800", "\n"])) {
        for (options, good, line) in [(&PLAIN, EXPORTED, r#""x\ny""#), (&FIELDS, DOCKER, r#""hello""#)] {
            let found = decode(options, &format!("{good}\n{}\n{good}", String::from_utf8_lossy(&bytes)));
            let entries = found.iter().filter(|outcome| outcome.starts_with('{') && outcome.contains(line));
            prop_assert!(entries.count() >= 2 && !found.iter().any(|outcome| outcome.starts_with("Fatal")), "{found:?}");
        }
    }

    #[test]
    fn mutated_text_keeps_every_line(bytes in mutated(TEXTS, &["\"", "=", ":", " ", "\n", "[", "é", "PM", "UTC", "+", "9999", "\x1b["])) {
        let text = format!("2026-01-19T09:00:00Z first\n{}", String::from_utf8_lossy(&bytes));
        let found = decode(&PLAIN, &text);
        prop_assert_eq!(found.iter().filter(|outcome| outcome.starts_with('{')).count(), text.split('\n').count());
    }
}

proptest! {
    #![proptest_config(skald_testkit::property(32))]
    #[test]
    fn any_entry_comes_back_from_an_export_and_from_fields(at: i64, value in "(?s).{1,9}", line in "(?s).{0,20}[^\n]") {
        let labels = Labels::from_pairs([("a", &value)]).unwrap();
        let record = json!({"timestamp": at.to_string(), "labels": {"a": value}, "metadata": {&value: line}, "parsed": {}, "line": line});
        prop_assert_eq!(decode(&PLAIN, &record.to_string()), [format!("{labels} {at} {line:?} {:?}", [(&value, &line)])]);
        let labels = Labels::from_pairs([("a", value.as_str()), ("b", "c")]).unwrap();
        let object = json!({"k8s": {"port": value}, "log": line, "ts": NOW});
        prop_assert_eq!(decode(&FIELDS, &object.to_string()), [format!("{labels} {NOW} {line:?} []")]);
    }
}
