use super::*;
use crate::cli::import::files::documents::Layout;
use crate::cli::import::files::format::tests::{in_chicago, options};
use crate::cli::tests::NOW;
use crate::cli::time;
use proptest::prelude::*;
use serde_json::{Value, json};
use std::sync::LazyLock;

static CHICAGO: LazyLock<Options> = LazyLock::new(in_chicago);

#[derive(Debug)]
struct Entry {
    labels: Labels,
    at: Timestamp,
    line: String,
    metadata: String,
}

impl Sink for Vec<Entry> {
    fn begin_record(&mut self, _: u64, _: usize) -> bool {
        true
    }

    fn add(&mut self, labels: &Labels, at: Timestamp, line: &str, metadata: &Metadata<'_>) {
        self.push(Entry { labels: labels.clone(), at, line: line.to_owned(), metadata: format!("{metadata:?}") });
    }
}

fn read_with(options: &Options, rules: Rules, name: &str, text: &str) -> (Vec<Entry>, Outcome) {
    let input = Input { path: name.into(), name: name.to_owned(), version: None };
    let mut entries = Vec::new();
    let outcome = read(options, &input, Box::new(io::Cursor::new(text.to_owned())), rules, Timestamp(NOW), &mut entries);
    (entries, outcome)
}

#[track_caller]
fn entries(options: &Options, text: &str) -> Vec<Entry> {
    let (entries, outcome) = read_with(options, Rules::Current, "a", text);
    assert!(outcome.problems.is_empty() && outcome.warnings.is_empty(), "{text}\n{outcome:?}");
    entries
}

/// Day, hour and minute in UTC.
fn times(entries: &[Entry]) -> String {
    let shown: Vec<String> = entries.iter().map(|entry| time::show(entry.at, &TimeZone::UTC, "%FT%R")).collect();
    shown.join(" ").replace("2026-01-", "")
}

fn lines(entries: &[Entry]) -> Vec<&str> {
    entries.iter().map(|entry| entry.line.as_str()).collect()
}

#[test]
fn w3c_is_in_utc_unless_the_file_or_the_user_says_otherwise() {
    for (text, want) in [
        ("#Version: 1.0\r\n#Fields: date time c-ip\r\n2026-01-18 10:00:00 ::1\r\n\0\0", "18T10:00"),
        ("#Fields: date time x-edge-location\n2026-01-18\t10:00:00\tIST50", "18T10:00"),
        ("#Fields: date time\n2026-01-18 10:00:00\n#Fields: c-ip time date\n::1 11:00:00 2026-01-18", "18T10:00 18T11:00"),
        ("#Date: 2026-01-17 23:00:00\n#Fields: time c-ip\n23:59:00 ::1\n00:01:00 ::1", "17T23:59 18T00:01"),
        ("#Time Format: Local\n#Fields: date time action\n\n2026-01-18 10:00:00 DROP", "18T16:00"),
    ] {
        assert_eq!(times(&entries(&CHICAGO, text)), want, "{text}");
    }
    assert_eq!(times(&entries(&options("-z +02:00"), "#Fields: date time\n2026-01-18 10:00:00")), "18T08:00");
}

#[test]
fn the_zone_counts_as_assumed_only_if_nothing_names_it() {
    for (text, want) in [
        ("2026-01-18 10:00:00 up", true),
        ("id,time\n1,2026-01-18 10:00:00", true),
        ("2026-01-18 10:00:00 CET up", false),
        ("id,time (UTC)\n1,2026-01-18 10:00:00", false),
        ("#Fields: date time\n2026-01-18 10:00:00", false),
    ] {
        assert_eq!(read_with(&CHICAGO, Rules::Current, "a", text).1.is_zone_assumed, want, "{text}");
    }
}

#[test]
fn csv_is_dated_by_its_column_of_times() {
    for text in [
        "order,time\n1500000001,2026-01-18T10:00:00Z",
        "Bestellung;Zeit\r\n1500000001;18.01.2026 04:00\r\n;\r\n",
        "update_id\tcreated_at\n1500000001\t1768730400",
        "sep=,\nOrders,,\nExported,2026-01-19 09:00,\n,,\nID ,Date ,Time \n1500000001,1/18/2026,4:00 AM",
        "born, note, Timestamp (UTC)\n1990-01-01 00:00, \"a, b\", 2026-01-18 10:00",
        "time,status\n2026-01-18 04:00:00,200\ntime,status\n",
    ] {
        assert_eq!(times(&entries(&CHICAGO, text)), "18T10:00", "{text}");
    }
    let named = options("--time-field closed --line-field note --label-field app");
    let found = entries(&named, "opened,Closed,app,note\n2026-01-01 00:00,2026-01-18 10:00,shop,paid");
    assert_eq!((times(&found).as_str(), found[0].labels.get("app"), found[0].line.as_str()), ("18T10:00", Some("shop"), "paid"));
    let unnamed = entries(&CHICAGO, ",ts,a,a,\n0,1768730400,x,y,");
    assert_eq!(lines(&unnamed), [r#"{"column_1":"0","ts":"1768730400","a":"x","a_4":"y"}"#]);
}

#[test]
fn a_file_whose_times_cannot_be_told_gives_a_reason_and_no_entry() {
    for (name, text, want) in [
        ("a", "order,amount\n1500000001,5", r#"only if "order" is a time"#),
        ("a", "opened,closed\n2026-01-01 00:00,2026-01-18 10:00", r#""opened" or "closed""#),
        ("a", "1500000001,2026-01-18T10:00:00Z", "cannot tell whether 1500000001"),
        ("a.csv", "id,time\n1,46040.5", "no column has a date"),
        ("a.csv", "id,time\n1,1.76873E+12", "has rounded"),
        ("a.csv", "id,time\n1,01/02/2026 10:00", "--date-order"),
        ("a.csv", "\"timestamp\",\"labels\",\"metadata\",\"parsed\",\"line\"\r\n", "--format jsonl"),
        ("a", r#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[{}]}]}]}"#, "neither timeUnixNano"),
        ("a", r#"{"Records":[]} {"other":[1]}"#, r#"no list "Records""#),
    ] {
        let (entries, outcome) = read_with(&CHICAGO, Rules::Current, name, text);
        assert!(entries.is_empty() && outcome.problems.concat().contains(want), "{text}\n{outcome:?}");
    }
}

#[test]
fn a_stray_quote_in_csv_is_reported() {
    for (last, want) in [("c", "never closed"), ("\"c\"", "is not closed")] {
        let (entries, outcome) =
            read_with(&CHICAGO, Rules::Current, "a", &format!("ts,a\n1768730400,a\n1768730401,\"b\n1768730402,{last}"));
        assert!(entries.len() == 1 && outcome.problems.concat().contains(want), "{outcome:?}");
    }
}

#[test]
fn text_that_resembles_another_format_keeps_its_lines() {
    for text in [
        "Starting, please wait\n2026-01-18 10:00:00,123 up",
        "2026-01-18 10:00:00,123 failed\nreason,time\n2026-01-18 10:00:01,123 up",
        "2026-01-18 10:00:00 result:\nid,time\n1,2026-01-01 00:00",
        "#fields\tts\tuid\n#types\ttime\tstring\n1768730400.5\tC1",
        "{\n  \"port\": 80\n}\n[2026-01-18 10:00:00] up",
        "{\"log\":\"a\",\"stream\":\"stdout\",\"time\":\"2026-01-18T10:00:00Z\"}",
    ] {
        assert_eq!(lines(&entries(&CHICAGO, text)).join("\n"), text);
    }
}

#[test]
fn dates_within_a_slow_query_are_not_its_time() {
    let text = "mysqld, Version: 8\n# Time: 260118  4:00:00\n# User@Host: a[a] @ b []\nINSERT INTO t VALUES\n(1500000001, 'x');";
    assert_eq!(times(&entries(&CHICAGO, text)), ["18T10:00"; 5].join(" "));
}

#[test]
fn a_slow_query_without_a_zone_is_dated_by_its_timestamp() {
    let text = "mysqld\n# Time: 260118 11:00:00\n# User@Host: a\nSET timestamp=1768730400;\nselect 1;\n\
                # User@Host: a\nuse b;\nSET insert_id=7,timestamp=1768734000;\nSET timestamp=1500000001;\n# User@Host: cut";
    let found = entries(&CHICAGO, text);
    assert_eq!(times(&found), [["18T10:00"; 5], ["18T11:00"; 5]].concat().join(" "));
    assert_eq!(lines(&found).join("\n"), text);
}

#[test]
fn a_date_order_that_an_earlier_line_proved_is_kept() {
    for (text, want) in [
        ("01/13/2026 04:00:00 a\n02/01/2026 04:00:00 b", "13T10:00 2026-02-01T10:00"),
        ("time,m\n13/01/2026 04:00:00,a\n02/01/2026 04:00:00,b", "13T10:00 02T10:00"),
    ] {
        assert_eq!(times(&entries(&CHICAGO, text)), want, "{text}");
    }
}

#[test]
fn an_ambiguous_date_ends_a_file_that_is_dated_that_way() {
    for first in ["01/01/2026 04:00:00 a", "2026-01-01T10:00:00Z banner"] {
        let text = format!("{first}\n01/02/2026 04:00:00 b\n  at c\n01/03/2026 04:00:00 d");
        let (found, outcome) = read_with(&CHICAGO, Rules::Current, "a", &text);
        assert_eq!(times(&found), "01T10:00", "{text}");
        assert!(outcome.problems[0].starts_with("line 2: ") && outcome.problems[0].contains("--date-order"), "{outcome:?}");
        assert_eq!(times(&entries(&options("-z America/Chicago --date-order mdy"), &text)), "01T10:00 02T10:00 02T10:00 03T10:00");
        assert_eq!(read_with(&CHICAGO, Rules::Legacy, "a", &text).0.len(), 4);
    }
    let (found, outcome) = read_with(&CHICAGO, Rules::Current, "a", "2026-01-18T10:00:00Z mail:\n01/02/2026 04:00 is the meeting");
    assert_eq!((times(&found).as_str(), outcome.problems.len(), outcome.warnings.len()), ("18T10:00 18T10:00", 0, 1));
}

#[test]
fn a_date_and_a_time_of_day_in_two_fields_date_a_line() {
    for text in [
        r#"{"date":"2026-01-18","time":"04:00:00"}"#,
        r#"[{"Time":"11:00:00.5+01:00","Date":"18.01.2026"}]"#,
        r#"{"date":"2026-01-01","time":"04:00:00","eventTime":"2026-01-18T10:00:00Z"}"#,
        "date=2026-01-18 time=04:00:00 action=deny",
    ] {
        assert_eq!(times(&entries(&CHICAGO, text)), "18T10:00", "{text}");
    }
    assert_eq!(times(&entries(&options("--time-field day+at.hour"), r#"{"day":"2026-01-18","at":{"hour":"10:00"}}"#)), "18T10:00");
    assert!(read_with(&CHICAGO, Rules::Legacy, "a", "date=2026-01-18 time=04:00:00").0.is_empty());
}

#[test]
fn a_file_without_times_gets_advice_that_fits_its_format() {
    for (text, want) in [("- 1768730400 node7 up", "--line-field line"), (r#"{"when":1768730400}"#, "--time-field")] {
        let (_, outcome) = read_with(&CHICAGO, Rules::Current, "a", text);
        assert!(outcome.problems.concat().contains(want), "{outcome:?}");
    }
}

#[test]
fn a_bare_number_far_from_the_written_dates_is_no_time() {
    let text = "2026-01-18T10:00:00Z ids:\n1500000001 failed\n1768734000 near";
    let (found, outcome) = read_with(&CHICAGO, Rules::Current, "a", text);
    assert_eq!(times(&found), "18T10:00 18T10:00 18T11:00");
    assert!(outcome.warnings.concat().contains("begins with a number"), "{outcome:?}");
}

#[test]
fn csv_takes_half_day_and_zone_from_other_columns_or_asks_for_the_zone() {
    for text in ["Date,Time,AM/PM\n2026-01-18,04:00:00,PM", "Time,TimeZone\n2026-01-18 23:00:00,CET", "time,tz\n2026-01-18T22:00:00Z,Moon"]
    {
        assert_eq!(times(&entries(&CHICAGO, text)), "18T22:00", "{text}");
    }
    for text in ["Time (Pacific),m\n2026-01-18 10:00:00,a", "time,tz\n2026-01-18 10:00:00,Moon"] {
        let (found, outcome) = read_with(&CHICAGO, Rules::Current, "a", text);
        assert!(found.is_empty() && outcome.problems.concat().contains("--timezone"), "{outcome:?}");
        assert_eq!(times(&entries(&options("-z +02:00"), text)), "18T08:00", "{text}");
    }
}

#[test]
fn each_of_azures_records_is_an_entry() {
    let text = r#"{"records":[{"time":"2026-01-18T10:00:00Z"},{"time":"2026-01-18T11:00:00Z"}]}"#;
    assert_eq!(times(&entries(&CHICAGO, text)), "18T10:00 18T11:00");
}

#[test]
fn legacy_rules_know_no_later_form_of_time() {
    let text = "2026-01-18T10:00:00Z up\n[GIN] 2026/01/18 - 05:00:00 | 200";
    assert_eq!(times(&entries(&CHICAGO, text)), "18T10:00 18T11:00");
    assert_eq!(times(&read_with(&CHICAGO, Rules::Legacy, "a", text).0), "18T10:00 18T10:00");
}

#[test]
fn the_rules_of_release_0_4_know_no_later_form_of_time() {
    let released: Rules = serde_json::from_str(r#""formats""#).unwrap();
    let text =
        "2026-01-18T10:00:00Z up\n2026-01-18 오전 5:00:00 x\n1:M 18 Jan 2026 06:00:00.000 * Ready\n[GIN] 2026/01/18 - 07:00:00 | 200";
    assert_eq!(times(&entries(&CHICAGO, text)), "18T10:00 18T11:00 18T12:00 18T13:00");
    assert_eq!(times(&read_with(&CHICAGO, released, "a", text).0), "18T10:00 18T10:00 18T10:00 18T13:00");
}

#[test]
fn otlp_records_get_their_resource_and_scope_in_any_order_of_keys() {
    let attribute = |key: &str, value: &str| json!({"key": key, "value": {"stringValue": value}});
    let record = json!({"timeUnixNano": NOW.to_string(), "body": {"stringValue": "paid"}, "attributes": [attribute("id", "7")]});
    let resource = json!({"attributes": [attribute("service.name", "shop")]});
    let usual = json!({"resource": resource, "scopeLogs": [{"scope": {"name": "db"}, "logRecords": [record]}]});
    let reversed = json!({"scopeLogs": [{"logRecords": [record], "scope": {"name": "db"}}], "resource": resource});
    let request = json!({"resourceLogs": [usual, reversed]});
    let found = entries(&CHICAGO, &format!("{request}\n{{\"resourceSpans\":[]}}\n{request:#}"));
    assert_eq!(lines(&found), ["paid"; 4]);
    for (entry, at) in found.iter().zip(NOW..) {
        assert_eq!((entry.labels.to_string().as_str(), entry.at.0), (r#"{a="b", service_name="shop"}"#, at));
        assert_eq!(entry.metadata, r#"[("id", "7"), ("scope_name", "db")]"#);
    }
}

#[test]
fn a_list_beyond_the_bound_is_streamed_and_a_record_beyond_it_is_skipped() {
    let (short, long) = (json!({"a": "b c"}), json!({"a": "x".repeat(99)}));
    let text = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [short, long, short], "scope": {}}]}]}).to_string();
    let mut found = Vec::new();
    let mut each = |record: Result<&[u8], String>| {
        found.push(record.map_or_else(|why| why, |bytes| String::from_utf8_lossy(bytes).into_owned()));
        Ok(())
    };
    documents::split(&mut io::BufReader::with_capacity(3, text.as_bytes()), Layout::Otlp, 24, &mut each).unwrap();
    let request = r#"{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"a":"b c"}]}]}]}"#;
    assert_eq!(found[..3], [request, "it is longer than 24 bytes", request]);
    assert!(found[3].starts_with("\"scope\" comes behind"), "{found:?}");
}

const ODD_TEXT: &str = r#"[a1é,;|:"\\{}\[\] \t\n]{0,12}"#;

proptest! {
    #![proptest_config(skald_testkit::property(128))]

    #[test]
    fn documents_give_each_record_and_a_cut_one_fails(texts in prop::collection::vec(ODD_TEXT, 2..6), cut: prop::sample::Index) {
        let records: Vec<Value> = texts.iter().map(|text| json!({"eventTime": "2026-01-18T10:00:00Z", "a": [{text: text}, 1]})).collect();
        let want: Vec<String> = records.iter().map(Value::to_string).collect();
        let pretty: Vec<String> = records.iter().map(|record| format!("{record:#}")).collect();
        for text in [want.concat(), pretty.join("\r\n")] {
            assert_eq!(lines(&entries(&CHICAGO, &text)), want);
        }
        for document in [json!(records), json!({"Records": records, "n": 1}), json!({"kind": "EventList", "items": records})] {
            for text in [format!("{document}"), format!("{document:#}")] {
                assert_eq!(lines(&entries(&CHICAGO, &text)), want);
                let start = String::from_utf8_lossy(&text.as_bytes()[..1 + cut.index(text.len() - 1)]);
                let (found, outcome) = read_with(&CHICAGO, Rules::Current, "a", &start);
                assert!(!outcome.problems.is_empty() && lines(&found) == want[..found.len()], "{start}");
            }
        }
    }

    #[test]
    fn csv_gives_back_the_cells_that_were_written(
        texts in prop::collection::vec(ODD_TEXT, 1..6),
        separator in prop::sample::select(&b",;\t|"[..]),
        end in prop::sample::select(&[csv::Terminator::CRLF, csv::Terminator::Any(b'\n')][..]),
    ) {
        let mut writer = csv::WriterBuilder::new().delimiter(separator).terminator(end).from_writer(Vec::new());
        writer.write_record(["id", "text", "time"]).unwrap();
        let mut want = Vec::new();
        for text in &texts {
            writer.write_record(["1500000001", text.trim(), "2026-01-18T10:00:00Z"]).unwrap();
            want.push(json!({"id": "1500000001", "text": text.trim(), "time": "2026-01-18T10:00:00Z"}).to_string());
        }
        let found = entries(&CHICAGO, &String::from_utf8(writer.into_inner().unwrap()).unwrap());
        assert_eq!(lines(&found), want);
        assert_eq!(times(&found), vec!["18T10:00"; want.len()].join(" "));
    }

    #[test]
    fn pieces_of_containers_are_joined_by_stream(pieces in prop::collection::vec((0..2_usize, "[a \"é]{1,4}", any::<bool>()), 0..20)) {
        let (mut docker, mut cri, mut printed) = (Vec::new(), Vec::new(), [String::new(), String::new()]);
        let (names, time) = (["stdout", "stderr"], "2026-01-18T10:00:00Z");
        for (stream, text, is_last) in [(0, String::new(), true)].into_iter().chain(pieces) {
            let log = if is_last { format!("{text}\n") } else { text.clone() };
            docker.push(json!({"log": log, "stream": names[stream], "time": time}).to_string());
            cri.push(format!("{time} {} {} {text}", names[stream], if is_last { 'F' } else { 'P' }));
            printed[stream].push_str(&log);
        }
        static FLAGS: LazyLock<Options> = LazyLock::new(|| options("--line-field log --label-field stream"));
        for (options, file) in [(&CHICAGO, &docker), (&FLAGS, &docker), (&CHICAGO, &cri)] {
            for (name, printed) in names.iter().zip(&printed) {
                let mut found = entries(options, &file.join("\n"));
                found.retain(|entry| entry.labels.get("stream") == Some(name));
                assert_eq!(lines(&found), Vec::from_iter(printed.lines()));
            }
        }
    }
}
