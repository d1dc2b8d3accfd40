//! `skald import FILE…`.

use super::*;

/// Lines that come in equal pairs, two pairs a second.
fn log(lines: usize) -> String {
    (0..lines).map(|number| format!("{} request {}\n", NOW / SECOND - 50_000 + number as i64 / 4, number / 2)).collect()
}

fn packed(kind: &str, text: &str) -> Vec<u8> {
    let mut out = Vec::new();
    // Two members, so that a cut in the second leaves whole lines.
    for half in [&text[..text.len() / 2], &text[text.len() / 2..]].map(str::as_bytes) {
        match kind {
            "gz" => flate2::write::GzEncoder::new(&mut out, flate2::Compression::fast()).write_all(half).unwrap(),
            "bz2" => bzip2::write::BzEncoder::new(&mut out, bzip2::Compression::fast()).write_all(half).unwrap(),
            "zst" => zstd::stream::copy_encode(half, &mut out, 1).unwrap(),
            _ => out.extend(half),
        }
    }
    out
}

fn lines(target: &FakeLoki) -> String {
    target.inside().entries.iter().map(|entry| format!("{}\n", entry.line)).collect()
}

#[test]
fn every_kind_of_file_gives_the_same_entries_and_equal_lines_stay() {
    let (folder, target, text) = (tempfile::tempdir().unwrap(), FakeLoki::start([]), log(1000));
    let files = ["txt", "gz", "zst", "bz2"].map(|kind| file(folder.path(), kind, &packed(kind, &text)));
    let args: Vec<&str> = files.iter().map(String::as_str).chain(["--label=job=old", "--batch-bytes=2000"]).collect();
    check_complete(&import(&target, folder.path(), &args));
    assert_eq!((lines(&target), target.inside().pushed), (text, 4000));
}

#[test]
fn carriage_returns_end_lines_only_in_a_file_without_newlines() {
    let with_inner = |lines| log(lines).replace("request", "10%\r20%");
    for (text, want) in [(log(9).replace('\n', "\r"), log(9)), (with_inner(9), with_inner(9)), (with_inner(1), with_inner(1))] {
        let (folder, target) = (tempfile::tempdir().unwrap(), FakeLoki::start([]));
        check_complete(&import(&target, folder.path(), &[&file(folder.path(), "a.log", text.as_bytes())]));
        assert_eq!(lines(&target), want);
    }
}

#[test]
fn a_label_field_that_no_line_has_is_named() {
    let (folder, target) = (tempfile::tempdir().unwrap(), FakeLoki::start([]));
    let path = file(folder.path(), "a.jsonl", b"{\"ts\":1768816800}\n{\"ts\":1768816801,\"rare\":1}");
    let ran = import(&target, folder.path(), &[&path, "--label=a=b", "--label-field=rare", "--label-field=typo"]);
    check_complete(&ran);
    assert!(ran.err.contains("has the field \"typo\"") && !ran.err.contains("\"rare\""), "{}", ran.err);
}

#[test]
fn a_cut_archive_fails_and_keeps_what_was_read() {
    for kind in ["gz", "zst", "bz2"] {
        let (folder, target, text) = (tempfile::tempdir().unwrap(), FakeLoki::start([]), log(1000));
        let whole = packed(kind, &text);
        let (cut, other) = (file(folder.path(), "cut", &whole[..whole.len() - 30]), file(folder.path(), "other", log(10).as_bytes()));
        let run = || import(&target, folder.path(), &[&cut, &other, "--label=job=old", "--batch-bytes=2000"]);
        check_failed(&run(), "cut: the archive is cut off after ");
        let pushed = target.inside().pushed;
        assert!(pushed >= 500 && text.starts_with(&lines(&target)), "{kind}: {pushed}");
        check_failed(&run(), "cut: the archive is cut off after ");
        assert_eq!(target.inside().pushed, pushed, "nothing is sent twice");
        file(folder.path(), "cut", &whole);
        check_complete(&run());
        assert_eq!(lines(&target), text);
    }
}

#[test]
fn a_file_goes_on_where_the_server_stopped() {
    let (folder, target, text) = (tempfile::tempdir().unwrap(), FakeLoki::start([]), log(4000));
    let path = file(folder.path(), "a.log", text.as_bytes());
    let run = || import(&target, folder.path(), &[&path, "--batch-bytes=2001", "--workers=1"]);
    target.inside().interfere = Some(Box::new(|_, before| (before > 40).then(|| Reply::new(403, "backfill_rate_mb is 0"))));
    check_failed(&run(), "target: the server answered 403: backfill_rate_mb is 0");
    target.inside().interfere = None;
    check_complete(&run());
    assert_eq!(lines(&target), text);
    let inside = target.inside();
    assert!(inside.pushed < 6000, "{}", inside.pushed);
    let labels = &inside.entries.first().unwrap().labels;
    assert!(labels.get("job") == Some("skald-import") && labels.get("filename").unwrap().ends_with("/a.log"), "{labels}");
}

#[test]
fn refused_lines_are_reported_and_sent_again() {
    let (folder, target) = (tempfile::tempdir().unwrap(), FakeLoki::start([]));
    let text = format!("{}{} {}\n", log(8), NOW / SECOND, "x".repeat(50));
    let path = file(folder.path(), "a.log", text.as_bytes());
    target.inside().line_len_max = Some(50);
    check_failed(&import(&target, folder.path(), &[&path]), "a.log: the target refused some of the lines 1 to 9: max entry size exceeded");
    target.inside().line_len_max = None;
    check_complete(&import(&target, folder.path(), &[&path]));
    assert_eq!(lines(&target), text);
}

#[test]
fn a_file_without_times_is_refused() {
    let (folder, target) = (tempfile::tempdir().unwrap(), FakeLoki::start([]));
    for (text, words) in [("no\ntime\n", "no time was found"), ("01/02/2026 10:00:00 a\n", "set --date-order")] {
        check_failed(&import(&target, folder.path(), &[&file(folder.path(), "a.log", text.as_bytes())]), words);
    }
    check_failed(&import(&target, folder.path(), &["no-such-file"]), "read no-such-file: ");
    assert_eq!(target.inside().pushed, 0);
}

#[test]
fn a_folder_stands_for_its_data_files_and_says_if_its_export_is_unfinished() {
    let (folder, states, target) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap(), FakeLoki::start([]));
    let run = || import(&target, states.path(), &[folder.path().to_str().unwrap()]);
    check_failed(&run(), "it holds no files");
    file(folder.path(), "part-1.jsonl", br#"{"timestamp":"5","labels":{"a":"b"},"metadata":{"id":"7"},"parsed":{"x":"y"},"line":"one"}"#);
    file(folder.path(), ".skald-export.json", br#"{"complete":false}"#);
    check_failed(&run(), "the export in it is not finished");
    file(folder.path(), ".skald-export.json", br#"{"complete":true}"#);
    check_complete(&run());
    let (labels, metadata) = (skald_testkit::labels(&[("a", "b")]), [("id".to_owned(), "7".to_owned())].into());
    assert_eq!(Vec::from_iter(target.inside().entries.clone()), [Stored { at: 5, labels, line: "one".to_owned(), metadata }]);
}

#[test]
fn an_export_that_lacks_a_part_or_lines_or_is_csv_or_parquet_fails() {
    let (folder, states, target) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap(), FakeLoki::start([]));
    let run = || import(&target, states.path(), &[folder.path().to_str().unwrap()]);
    let record =
        |at: u32| format!("{{\"timestamp\":\"{at}\",\"labels\":{{\"a\":\"b\"}},\"metadata\":{{}},\"parsed\":{{}},\"line\":\"x\"}}\n");
    file(folder.path(), ".skald-export.json", br#"{"complete":true,"settled":{"parts":2,"entries":3}}"#);
    file(folder.path(), "part-000001.jsonl", record(1).as_bytes());
    check_failed(&run(), "wrote 2 parts, but only 1 are there");
    file(folder.path(), "part-000002.jsonl", record(2).as_bytes());
    check_failed(&run(), "wrote 3 entries, but its parts have only 2");
    file(folder.path(), "part-000002.jsonl", (record(2) + &record(3)).as_bytes());
    check_complete(&run());
    file(folder.path(), "other.csv", "\u{feff}timestamp,labels,metadata,parsed,line\r\n2026-01-19T09:00:00Z,{},{},{},x\r\n".as_bytes());
    check_failed(&run(), "export with --format jsonl");
    let parquet = file(states.path(), "part-000001.parquet", b"PAR1\x15\x04\n2026-01-19T09:00:00Z x\nPAR1");
    check_failed(&import(&target, states.path(), &[&parquet]), "part-000001.parquet: CSV and Parquet of an export are not read back");
    assert_eq!(target.inside().entries.len(), 3);
}

/// Entries that are equal in pairs, in each format whose entries are not its lines.
fn structured(entries: usize) -> [String; 4] {
    let all =
        |form: &str| (0..entries).map(|n| form.replace('@', "2026-01-19T09:00:00Z").replace('#', &(n / 2).to_string())).collect::<String>();
    [
        all("@ stdout P a#\n@ stdout F b\n") + "2026-01-19T09:00:01Z stderr P unfinished",
        format!("time,text\n{}2026-01-19T09:00:01Z,last", all("@,\"a#\nb\"\n")),
        format!(r#"{{"Records":[{}{{"eventTime":1768813201}}]}}"#, all(r#"{"eventTime":"@","n":#},"#)),
        format!(
            r#"{{"resourceLogs":[{{"scopeLogs":[{{"logRecords":[{}{{"timeUnixNano":"9000"}}]}}]}}]}}"#,
            all(r#"{"timeUnixNano":"7","body":{"intValue":#}},"#)
        ),
    ]
}

proptest::proptest! {
    #![proptest_config(skald_testkit::property(12))]
    #[test]
    fn a_stopped_import_of_any_format_ends_with_the_entries_of_an_unbroken_one(requests in 2..8_usize, batch_len in 1..200_u32) {
        for text in structured(60) {
            let (folder, unbroken, target) = (tempfile::tempdir().unwrap(), FakeLoki::start([]), FakeLoki::start([]));
            let path = file(folder.path(), "a", text.as_bytes());
            check_complete(&import(&unbroken, folder.path(), &[&path]));
            target.inside().interfere = Some(Box::new(move |_, before| (before > requests).then(|| Reply::new(403, "no"))));
            check_failed(&import(&target, folder.path(), &[&path, &format!("--batch-bytes={batch_len}")]), "403");
            target.inside().interfere = None;
            check_complete(&import(&target, folder.path(), &[&path]));
            assert_eq!(target.inside().entries.len(), 61);
            assert_eq!(target.inside().entries, unbroken.inside().entries);
        }
    }
}

/// Turns the state of an import with `--plain` into what release 0.3 wrote.
fn make_state_released(folder: &Path) {
    let state = std::fs::read_to_string(folder.join("state.json")).unwrap();
    file(folder, "state.json", state.replace(r#""--plain":"set","#, "").replace(r#","rules":"languages""#, "").as_bytes());
}

#[test]
fn a_file_in_a_released_state_is_finished_line_by_line() {
    let (folder, target) = (tempfile::tempdir().unwrap(), FakeLoki::start([]));
    let text = format!("time,text\n{}2026-01-19T09:00:01Z,{}\n", "2026-01-19T09:00:00Z,a\n".repeat(9), "x".repeat(50));
    let path = file(folder.path(), "a.csv", text.as_bytes());
    target.inside().line_len_max = Some(50);
    check_failed(&import(&target, folder.path(), &[&path, "--plain", "--batch-bytes=1"]), "refused");
    make_state_released(folder.path());
    check_failed(&import(&target, folder.path(), &[&path]), "an older release began it");
    target.inside().line_len_max = None;
    check_complete(&import(&target, folder.path(), &[&path]));
    assert_eq!(lines(&target), text);
}

#[test]
fn a_file_that_a_released_import_sent_but_did_not_record_is_not_stored_twice() {
    let (folder, target) = (tempfile::tempdir().unwrap(), FakeLoki::start([]));
    let recorded = "2026-01-19T08:00:00Z up\n";
    let unrecorded = format!("time,text\n2026-01-19T09:00:00Z,a\n2026-01-19T09:00:01Z,{}\n", "x".repeat(50));
    let first = file(folder.path(), "a.log", recorded.as_bytes());
    let second = file(folder.path(), "b.csv", unrecorded.as_bytes());
    target.inside().line_len_max = Some(50);
    check_failed(&import(&target, folder.path(), &[&first, &second, "--plain"]), "refused");
    make_state_released(folder.path());
    target.inside().line_len_max = None;
    check_complete(&import(&target, folder.path(), &[&first, &second]));
    assert_eq!(lines(&target), format!("{recorded}{unrecorded}"));
}

#[test]
fn a_file_in_another_encoding_stores_nothing_until_that_is_named() {
    let row = "2026-01-19T09:00:00Z,a\n";
    let with_trace = format!("2026-01-19 03:00:00 오후 이름\n{}", "\tat Main.run\n".repeat(20));
    let only_in_header = format!("time,이름\n{}", row.repeat(20));
    for text in
        [format!("time,name\n{row}2026-01-19T09:00:01Z,이름\n"), only_in_header, with_trace, r#"[{"ts":1768813501,"a":"이름"}]"#.to_owned()]
    {
        let folder = tempfile::tempdir().unwrap();
        let target = FakeLoki::start([]);
        let path = file(folder.path(), "a.txt", &encoding_rs::EUC_KR.encode(&text).0);
        check_failed(&import(&target, tempfile::tempdir().unwrap().path(), &[&path]), "it is not UTF-8; name the file's encoding");
        assert_eq!(target.inside().pushed, 0, "{text}");
        check_complete(&import(&target, folder.path(), &[&path, "--encoding=cp949"]));
        assert!(lines(&target).contains("이름"), "{text}");
    }
}

#[test]
fn a_damaged_line_is_left_out_alone_until_its_bytes_may_be_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let target = FakeLoki::start([]);
    let written = "2026-01-19T09:00:00Z as written: \u{fffd}\n";
    let sound = "2026-01-19T09:00:00Z ä\n".repeat(20);
    let path = file(folder.path(), "a.log", &[written.as_bytes(), b"2026-01-19T09:00:00Z \xff\n", sound.as_bytes()].concat());
    check_failed(&import(&target, tempfile::tempdir().unwrap().path(), &[&path]), "1 line is left out, first line 2: it is not UTF-8");
    assert_eq!(lines(&target), format!("{written}{sound}"));
    check_complete(&import(&target, folder.path(), &[&path, "--replace-invalid"]));
    assert_eq!(lines(&target), format!("{written}2026-01-19T09:00:00Z \u{fffd}\n{sound}"));
}

#[test]
fn a_table_is_recognised_in_utf_16_and_in_an_archive_of_short_members() {
    let text = "id\ttime\r\n1500000001\t2026-01-19T09:00:00Z";
    let utf_16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [utf_16, packed("gz", text)] {
        let (folder, target) = (tempfile::tempdir().unwrap(), FakeLoki::start([]));
        check_complete(&import(&target, folder.path(), &[&file(folder.path(), "a.txt", &bytes)]));
        assert_eq!(lines(&target), "{\"id\":\"1500000001\",\"time\":\"2026-01-19T09:00:00Z\"}\n");
    }
}

#[test]
fn a_dry_run_shows_each_file_and_sends_nothing() {
    let (folder, target) = (tempfile::tempdir().unwrap(), FakeLoki::start([]));
    file(folder.path(), "a.csv", b"id;When\n1;2026-01-19 09:00\n2;2026-01-18 08:00\n");
    file(folder.path(), "b.log", b"2026-01-19T09:00:00+02:00 up\n");
    file(folder.path(), "c.log", b"01/02/2026 09:00 up\n");
    let ran = import(&target, folder.path(), &[folder.path().to_str().unwrap(), "--dry-run"]);
    check_failed(&ran, "c.log: the time of line 1 is not read");
    let rows: Vec<String> = ran.out.lines().map(|row| row.split_whitespace().skip(1).collect::<Vec<_>>().join(" ")).collect();
    let want = [
        "FORMAT ZONE ENTRIES FIRST LAST",
        "CSV (When) UTC 2 2026-01-18T08:00:00Z 2026-01-19T09:00:00Z",
        "text in the file 1 2026-01-19T07:00:00Z 2026-01-19T07:00:00Z",
        "refused - 0 - -",
    ];
    assert_eq!(rows, want);
    assert_eq!((target.inside().pushed, folder.path().join("state.json").exists()), (0, false));
}

#[test]
fn standard_input_is_read_too() {
    let (folder, target) = (tempfile::tempdir().unwrap(), FakeLoki::start([]));
    let state = folder.path().join("state.json");
    check_complete(&run(target.address(), &["import", "-", "--state", state.to_str().unwrap()], b"2026-01-19T09:00:00Z a\n  at b\n"));
    assert_eq!(lines(&target), "2026-01-19T09:00:00Z a\n  at b\n");
}
