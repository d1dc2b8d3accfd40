use super::*;
use proptest::prelude::*;

const NOW: &str = "2026-03-01T00:30:00Z";

fn nanos(rfc3339: &str) -> i64 {
    i64::try_from(rfc3339.parse::<jiff::Timestamp>().expect(rfc3339).as_nanosecond()).expect("this century")
}

fn read(line: &str, zone: &TimeZone, order: Option<DateOrder>) -> LineTime {
    time(
        line,
        &Context {
            now: Timestamp(nanos(NOW)),
            zone,
            order,
            before: None,
            reading: None,
            zone_used: None,
            proven_orders: None,
            order_used: None,
            rules: Rules::Current,
        },
    )
}

/// One hour east of UTC, and called CET.
fn home() -> TimeZone {
    TimeZone::posix("CET-1").expect("a zone")
}

#[track_caller]
fn check(line: &str, want: Option<&str>) {
    assert_eq!(read(line, &home(), None).and_then(Result::ok), want.map(|want| Timestamp(nanos(want))), "{line}");
}

#[track_caller]
fn unread(line: &str, want: Unread) {
    assert_eq!(read(line, &home(), None), Some(Err(want)), "{line}");
}

#[test]
fn rfc_3339_is_known_with_and_without_zone() {
    check("2006-01-02T15:04:05Z x", Some("2006-01-02T15:04:05Z"));
    check("2006-01-02T15:04:05.123456789Z", Some("2006-01-02T15:04:05.123456789Z"));
    check("2006-01-02T15:04:05+07:00 x", Some("2006-01-02T08:04:05Z"));
    check("2006-01-02T15:04:05-0730 x", Some("2006-01-02T22:34:05Z"));
    check("2006-01-02 15:04:05 x", Some("2006-01-02T14:04:05Z"));
    check("2006-01-02 15:04:05.5 x", Some("2006-01-02T14:04:05.5Z"));
    check("2006-01-02 15:04:05,123 INFO x", Some("2006-01-02T14:04:05.123Z"));
    check("2006-01-02 15:04:05, x", Some("2006-01-02T14:04:05Z"));
    check("2006-01-02 15:04:05 UTC x", Some("2006-01-02T15:04:05Z"));
    check("2006-01-02 15:04:05.000 +0200 x", Some("2006-01-02T13:04:05Z"));
    check("2006-01-02 15:04:05.123 -05 [77] LOG: x", Some("2006-01-02T20:04:05.123Z"));
    check("2006-01-02 15:04:05+02", Some("2006-01-02T13:04:05Z"));
    check("2006-01-02 15:04:05 -12.5 degrees", Some("2006-01-02T14:04:05Z"));
    check("[2006-01-02 15:04:05] x", Some("2006-01-02T14:04:05Z"));
    check("2016-12-31T23:59:60Z", Some("2016-12-31T23:59:59Z"));
}

#[test]
fn forms_of_common_programs_are_known() {
    check("[Sun Dec 04 04:47:44 2005] [error] x", Some("2005-12-04T03:47:44Z"));
    check("[Sun Dec  4 04:47:44.123456 2005] x", Some("2005-12-04T03:47:44.123456Z"));
    check("17/06/09 20:10:40 INFO x", Some("2017-06-09T19:10:40Z"));
    check("081109 203615 148 INFO x", Some("2008-11-09T19:36:15Z"));
    check("700101 203615 x", Some("1970-01-01T19:36:15Z"));
    check("1.1362142450000012e+09\tinfo", Some("2006-01-02T15:04:05.0000012Z"));
    check(r#"{"instant":{"epochSecond":1136214245,"nanoOfSecond":5000}}"#, Some("2006-01-02T15:04:05.000005Z"));
    check("1136214245 x", Some("2006-01-02T15:04:05Z"));
    check("1136214245.25 x", Some("2006-01-02T15:04:05.25Z"));
    check("1136214245000 x", Some("2006-01-02T15:04:05Z"));
    check("1136214245000001\tx", Some("2006-01-02T15:04:05.000001Z"));
    check("1136214245000000001", Some("2006-01-02T15:04:05.000000001Z"));
}

#[test]
fn a_time_without_year_is_the_latest_that_is_not_ahead() {
    check("Feb 28 15:04:05 host x", Some("2026-02-28T14:04:05Z"));
    check("Mar  1 23:04:05 host x", Some("2026-03-01T22:04:05Z"));
    check("Mar  3 15:04:05 host x", Some("2025-03-03T14:04:05Z"));
    check("Jun 14 15:16:01 combo x", Some("2025-06-14T14:16:01Z"));
    check("Feb 29 15:04:05 host x", Some("2024-02-29T14:04:05Z"));
    let eve = Timestamp(nanos("2025-12-31T22:30:00Z"));
    let context = Context {
        now: eve,
        zone: &home(),
        order: None,
        before: None,
        reading: None,
        zone_used: None,
        proven_orders: None,
        order_used: None,
        rules: Rules::Current,
    };
    assert_eq!(time("Jan  1 00:30:00 x", &context), Some(Ok(Timestamp(nanos("2025-12-31T23:30:00Z")))));
}

#[test]
fn what_only_looks_like_a_time_is_none() {
    for line in [
        "",
        "[",
        "x 2006-01-02 15:04:05",
        "2006-01-02",
        "2006-13-02 15:04:05",
        "2006-02-30 15:04:05",
        "2006-01-02 25:04:05",
        "2006-01-02 15:04:61",
        "2006-01-02 15:04:05abc",
        "12345678901 x",
        "113621424 x",
        "1136214245x",
        "9999999999999999999 x",
        "0000000000 x",
        "17/06/09",
        "081109 2036",
        "991399 203615 x",
        "Jan 32 15:04:05 x",
        "Sun Dec 04 04:47:44",
        "Error: Jan  2",
        "Öl 2006-01-02",
    ] {
        check(line, None);
    }
}

#[test]
fn the_same_instant_is_read_from_every_form() {
    for line in [
        "2026-01-19 03:15:00 PM order sent",
        "2026-01-19 3:15pm: sent",
        "2026-01-19 03:15:00.000\u{202f}p.m. sent",
        "2026-01-19 03:15:00 p. m. enviado",
        "2026-01-19 03:15:00, PM sent",
        "2026-01-19 03:15:00\tPM\tsent",
        "2026-01-19_03:15:00_PM sent",
        "2026-01-19 03:15:00 μ.μ. sent",
        "2026-01-19 03:15:00 م sent",
        "2026-01-19 03:15:00 CH sent",
        "2026-01-19 16:15:00 eet sent",
        "2026-01-19 17:15:00 МСК sent",
        "2026-01-19 16:15:00 Uhr MESZ sent",
        "2026-01-19 15:15:00 cat sent",
        r#"{"time":1500000000,"@timestamp":"2026-01-19T14:15:00Z"}"#,
        r#"{"time":1500000000,"ts":1768832100}"#,
        r#"{"time":"2026-01-19T14:15:00Z","timestamp":1500000000}"#,
        "2026-01-19 15:15:00 PM sent",
        "2026-01-19 15:15:00 pm-server sent",
        "2026-01-19 15:15:00 GET /",
        "2026-01-19 15:15:00 Zookeeper is up",
        "2026-01-19 09:15:00 AM EST sent",
        "2026-01-19 09:15:00 AM -05:00 sent",
        "2026-01-19 23:15:00 JST sent",
        "2026-01-19 16:15:00 GMT+2 sent",
        "2026-01-19 19:45:00 (UTC+05:30) sent",
        "2026-01-19 22:15:00 +0800 CST m=+0.1",
        "2026-01-19T22:15:00+08:00[Asia/Shanghai] sent",
        "2026-01-19t14:15:00z",
        "\x1b[2m2026-01-19\u{a0}03:15:00\x1b[0m PM \x1b[1;32mINFO",
        "2026-01-19 14:15:00 [UTC] sent",
        "2026/01/19 15:15:00 [error] 7#7: *1 open() failed",
        "19.01.2026 15:15:00 gesendet",
        "1/19/2026, 3:15:00 PM sent",
        "20260119T141500Z",
        "I, [2026-01-19T15:15:00.000000 #7]  INFO -- : sent",
        "[GIN] 2026/01/19 - 15:15:00 | 200 | 1.2ms | ::1 | GET /",
        "1.7688321e+09\tinfo\tsent",
        "# Time: 2026-01-19T14:15:00.000000Z",
        "# Time: 260119 15:15:00",
        "[INFO ] 2026-01-19 15:15:00.000 [main] App - sent",
        "WARN  [main] 2026-01-19 15:15:00,000 App.java:7 - sent",
        "\x1b[36mweb-1  | \x1b[0m2026-01-19T14:15:00.000000000Z ::1 - - [01/Jan/2020:00:00:00 +0000] \"GET /\"",
        "[pod/web-0/app] 2026-01-19T16:15:00+02:00 sent",
        r#"{"instant":{"epochSecond":1768832100,"nanoOfSecond":0}}"#,
        r#"{"requestReceivedTimestamp":"2026-01-19T14:05:00Z","stageTimestamp":"2026-01-19T14:15:00Z"}"#,
        "20260119-15:15:0:0|Step",
        "01-19 15:15:00.000  2025  2395 D WindowManager",
        "I0119 15:15:00.000000    2025 main.go:1] sent",
        "E20260119 15:15:00.000000 1 main.cc:1] sent",
        "Jan 19, 2026 3:15:00 PM org.apache.Main start",
        "19-Jan-2026 15:15:00.000 INFO [main]",
        "Mon, 19 Jan 2026 14:15:00 GMT",
        "Mon Jan 19 02:15:00 PM UTC 2026",
        "Mon Jan 19 2026 16:15:00 GMT+0200 (Eastern European Standard Time)",
        "<34>1 2026-01-19T14:15:00Z host",
        "<34>Jan 19 15:15:00 host",
        r#"::1 - ann [19/Jan/2026:07:15:00 -0700] "GET / HTTP/1.1" 200"#,
        r#"10.0.0.1 - [10.0.0.1] - - [2026-01-19T14:15:00+00:00] "GET / HTTP/1.1" 200"#,
        r#"{"msg":"at 2020-01-01 00:00:00","inner":{"time":1},"time":"2026-01-19T14:15:00Z"}"#,
        r#"{"time":0.003,"@timestamp":"2026-01-19 03:15:00 PM"}"#,
        r#"{"level":"info","ts":1.7688321e+09}"#,
        r#"{"Time":1768832100000}"#,
        r#"{"t":{"$date":"2026-01-19T14:15:00.000+00:00"}}"#,
        r#"{"time_local":"19\/Jan\/2026:14:15:00 +0000"}"#,
        r#"level=info msg="a \" time=1700000000" ts=2026-01-19T14:15:00Z took=3ms"#,
        r#"time="2026-01-19 16:15:00 +0200" level=info"#,
        "time=2026-01-19 16:15:00 +0200 level=info",
        "level=info ts=1768832100\r",
        "1:M 19 Jan 2026 15:15:00.000 - Accepted 127.0.0.1:4001",
        "h2 2026-01-19T14:15:00.000000Z app/shop/1a2b 192.0.2.1:4001",
        "node=db type=SYSCALL msg=audit(1768832100.000:24): pid=7",
        "[pid: 7|app: 0|req: 1/1] ::1 () {30 vars in 500 bytes} [Mon Jan 19 15:15:00 2026] GET / => generated 1 bytes",
        r#"web-1  | {"ts":1768832100}"#,
        r#"{"TimeCreated":"\/Date(1768832100000+0900)\/"}"#,
    ] {
        check(line, Some("2026-01-19T14:15:00Z"));
    }
    check("2026-01-19 12:15:00 AM backup done", Some("2026-01-18T23:15:00Z"));
    check("2026-01-19 12:15:00 SA xong", Some("2026-01-18T23:15:00Z"));
    check("2026-01-19 03:15:00 مرحبا", Some("2026-01-19T02:15:00Z"));
    check("2026-01-19 12:15:00 PM lunch", Some("2026-01-19T11:15:00Z"));
}

#[test]
fn korean_japanese_chinese_and_german_dates_are_read() {
    for line in [
        // As Java 17 writes them.
        "3월 19, 2026 3:04:05 오후 shop",
        "2026. 3. 19. 오후 3:04:05",
        "19-3월-2026 15:04:05.000",
        "3月 19, 2026 3:04:05 午後 shop",
        "2026年3月19日 下午3:04:05",
        "März 19, 2026 3:04:05 PM shop",
        "19-März-2026 15:04:05.000",
        // As Node 20 does.
        "2026년 3월 19일 목요일 PM 3:04:05",
        "2026년 3월 19일 PM 2시 4분 5초 UTC",
        "2026年3月19日木曜日 15:04:05",
        "2026/3/19 午後2:04:05 UTC",
        "2026年3月19日 星期四 下午3:04:05",
        "2026/3/19\u{2009}下午3:04:05",
        "Donnerstag, 19. März 2026 um 15:04:05",
        // Other spellings.
        "三月 19, 2026 3:04:05 下午 shop",
        "2026年  3月 19日 木曜日 23時04分05秒 JST",
        "Mrz 19 15:04:05 2026",
    ] {
        check(line, Some("2026-03-19T14:04:05Z"));
    }
    check(" 1월 19 15:04:05 host sshd[7]: x", Some("2026-01-19T14:04:05Z"));
    check("Dez. 19, 2025 3:04:05 PM shop", Some("2025-12-19T14:04:05Z"));
    check("2026-01-19 오전 12:15:00 x", Some("2026-01-18T23:15:00Z"));
    check("2026-01-19 오후 12:15:00 x", Some("2026-01-19T11:15:00Z"));
    check("2026-01-19 午後0:15:00 x", Some("2026-01-19T11:15:00Z"));
}

#[test]
fn a_period_of_the_day_decides_the_hour() {
    for (clock, hour) in [
        ("凌晨3:04", 3),
        ("中午12:04", 12),
        ("晚上8:04", 20),
        ("밤 11:04", 23),
        ("밤 2:04", 2),
        ("7:04 abends", 19),
        ("0:04 mittags", 12),
        ("7:04 朝食", 7),
    ] {
        check(&format!("2026-01-19 {clock} x"), Some(&format!("2026-01-19T{hour:02}:04:00+01:00")));
    }
}

#[test]
fn what_leaves_a_doubt_is_not_read() {
    for name in ["CST", "IST", "BST", "PST", "ET", "GMT Standard Time", "Europe/Nowhere"] {
        unread(&format!("2026-01-19 10:00:00 {name} sent"), Unread::Zone(name.to_owned()));
    }
    unread("Mon Jan 19 10:00:00 CST 2026", Unread::Zone("CST".to_owned()));
    for date in ["01/02/2026", "01-02-2026", "19/01/26", "01/02/26"] {
        unread(&format!("{date} 10:00:00 sent"), Unread::Order(date.to_owned()));
    }
    for line in [
        "2026-01-19 15:15:00 AM sent",
        "2026-01-19 3:15:00p sent",
        "2026-01-19 上午15:15:00",
        "2026-01-19 晚上12:15:00",
        "26년 1월 19일 15:15:00",
        "13월 19, 2026 15:15:00",
        r#"web-1  | {"time":"2026-01-19 10:00:00"}"#,
        "https 2026-01-19T10:00:00Z is when the certificate ends",
        "2026-01-19 10:00:00 -1234 is a number",
        "2026-01-19 10:00:00 +8 sent",
        "2026-01-19 10:00:00,123-1234-main",
        "2026-01-19 10:00:00 CET+1",
        "node7 2026-01-19 10:00:00 sent",
        "web-1  | 2026-01-19 10:00:00 sent",
        "Mon Jan 19 10:00:00 XYZT 2026",
        r#"{"time":"2026-01-19 10:00:00 Moon"}"#,
        r#"{"date":"20260119","time":101500}"#,
    ] {
        unread(line, Unread::Form);
    }
    for line in ["\tat Main.run(Main.java:7) 10:00:00", r#"{"msg":"none"}"#, "a=b", "Caused by: x"] {
        assert_eq!(read(line, &home(), None), None, "{line}");
    }
}

#[test]
fn options_settle_what_is_ambiguous() {
    let at = |text| Some(Ok(Timestamp(nanos(text))));
    let chicago = TimeZone::posix("CST6CDT,M3.2.0,M11.1.0").expect("a zone");
    assert_eq!(read("2026-01-19 10:00:00 CST", &chicago, None), at("2026-01-19T16:00:00Z"));
    assert_eq!(read("2026-01-19 10:00:00 CT", &chicago, None), at("2026-01-19T16:00:00Z"));
    assert_eq!(read("2026-01-19 10:00:00 Central Standard Time", &chicago, None), at("2026-01-19T16:00:00Z"));
    assert_eq!(read("2025-11-02 01:30:00 CST", &chicago, None), at("2025-11-02T07:30:00Z"), "the second pass");
    assert_eq!(read("2026-01-19 10:00:00 CST", &TimeZone::fixed(jiff::tz::offset(8)), None), at("2026-01-19T02:00:00Z"));
    assert_eq!(read("2026-01-19 10:00:00 CST", &TimeZone::UTC, None), Some(Err(Unread::Zone("CST".to_owned()))));
    for (order, want) in [(DateOrder::Ymd, "2001-02-03"), (DateOrder::Dmy, "2003-02-01"), (DateOrder::Mdy, "2003-01-02")] {
        assert_eq!(read("01/02/03 10:00:00", &TimeZone::UTC, Some(order)), Some(Ok(Timestamp(nanos(&format!("{want}T10:00:00Z"))))));
    }
}

#[test]
fn the_hour_that_comes_twice_is_told_by_the_line_before() {
    let chicago = TimeZone::posix("CST6CDT,M3.2.0,M11.1.0").expect("a zone");
    for (before, want) in [("05:59", "06:10"), ("06:11", "06:10"), ("06:59", "07:10"), ("07:05", "07:10")] {
        let at = |time: &str| Timestamp(nanos(&format!("2025-11-02T{time}:00Z")));
        let context = Context {
            now: Timestamp(nanos(NOW)),
            zone: &chicago,
            order: None,
            before: Some(at(before)),
            reading: None,
            zone_used: None,
            proven_orders: None,
            order_used: None,
            rules: Rules::Current,
        };
        assert_eq!(time("2025-11-02 01:10:00 x", &context), Some(Ok(at(want))), "after {before}");
    }
}

const DATES: &[&str] = &[
    "%Y-%m-%d",
    "%Y/%m/%d",
    "%Y.%m.%d",
    "%Y%m%d",
    "%d.%m.%Y",
    "%d-%b-%Y",
    "%a, %d %b %Y",
    "%B %-d, %Y",
    "%d/%b/%Y",
    "%Y년 %-m월 %-d일",
    "%Y. %-m. %-d.",
    "%-m月 %d, %Y",
    "%-d. %b. %Y",
];
/// These may be ambiguous.
const LOCAL_DATES: &[&str] = &["%m/%d/%Y", "%d/%m/%Y", "%-m/%-d/%y", "%d/%m/%y", "%y/%m/%d", "%d.%m.%y"];
const CLOCKS: &[&str] = &["%H:%M:%S.%6f", "%-H:%M:%S,%9f", "%I:%M:%S.%6f %p", "%-I:%M:%S.%6f%P"];
const ZONES: &[&str] = &[" %z", " %:z", " GMT%z", " UTC%:z", " (UTC%:z)", " %z XYZ"];
const LINES: &[&str] = &["@ sent", "[@] sent", "{\"a\":1,\"time\":\"@\"}", "a=\"b c\" ts=\"@\" d=e"];

fn shown(micros: i64, half_hours: i32, format: &str) -> String {
    let zone = TimeZone::fixed(jiff::tz::Offset::from_seconds(half_hours * 1800).expect("within a day"));
    jiff::Timestamp::from_microsecond(micros).expect("this century").to_zoned(zone).strftime(format).to_string()
}

proptest! {
    #![proptest_config(skald_testkit::property(1024))]
    #[test]
    fn what_is_written_is_read_again(
        micros in 946_800_000_000_000_i64..4_000_000_000_000_000,
        half_hours in -24..=28,
        (date, clock, zone) in (prop::sample::select(DATES), prop::sample::select(CLOCKS), prop::sample::select(&ZONES[..5])),
        line in prop::sample::select(LINES),
    ) {
        let line = line.replace('@', &shown(micros, half_hours, &format!("{date} {clock}{zone}")));
        prop_assert_eq!(read(&line, &home(), None), Some(Ok(Timestamp(micros * 1000))), "{}", line);
    }

    #[test]
    fn a_time_of_this_year_is_right_or_not_read(
        micros in nanos("2026-01-01T15:00:00Z") / 1000..nanos(NOW) / 1000,
        half_hours in -24..=28,
        (date, clock, zone) in (prop::sample::select(LOCAL_DATES), prop::sample::select(CLOCKS), prop::sample::select(ZONES)),
        line in prop::sample::select(LINES),
    ) {
        let line = line.replace('@', &shown(micros, half_hours, &format!("{date} {clock}{zone}")));
        let found = read(&line, &home(), None);
        prop_assert!(matches!(found, Some(Err(_))) || found == Some(Ok(Timestamp(micros * 1000))), "{line}: {found:?}");
    }

    #[test]
    fn no_line_is_too_strange(
        start in "(\\{\"ts\":\"?|ts=\"?|a - - \\[|I|Jan |Mon |2026-01-19 |2026-01-19 10:00:00|31/12/|9999-12-31 23:59:59)?",
        rest in "([\\[\\]0-9:,./ +\"\\\\=é-]|[0-9]{2}|PM|UTC|CST|Jan|Asia/|[년월일시분초]|오후|Mä){0,24}|\\PC{0,30}",
    ) {
        let _ = read(&format!("{start}{rest}"), &home(), None);
    }
}
