//! `skald import --source` on days with few entries.

use super::history::{Move, START, entry};
use super::*;
use std::collections::BTreeSet;

const DAY: [&str; 2] = ["--from=2026-01-18T00:00:00Z", "--to=2026-01-19T00:00:00Z"];
const MIDNIGHT: i64 = START - 23 * HOUR;

fn day(entries_an_hour: i64) -> BTreeSet<Stored> {
    let numbered = |number| entry(MIDNIGHT + number * HOUR / entries_an_hour, &[("app", "a")], &format!("line {number}"), &[]);
    (0..24 * entries_an_hour).map(numbered).collect()
}

fn queries(server: &FakeLoki) -> Vec<Seen> {
    server.server.seen().into_iter().filter(|seen| seen.path.contains("/query")).collect()
}

#[test]
fn a_quiet_day_is_copied_and_verified_with_five_queries() {
    let moving = Move::of(day(2));
    let ran = moving.check_copies(&[DAY[0], DAY[1], "--batch=100"], &day(2));
    assert!(ran.err.contains("complete: 48 entries"), "{}", ran.err);
    assert_eq!([&moving.source, &moving.target].map(|server| queries(server).len()), [3, 2]);
}

#[test]
fn a_busy_day_is_never_counted_whole() {
    let moving = Move::of(day(10));
    moving.check_copies(&DAY, &day(10));
    assert!(queries(&moving.source).iter().all(|seen| !seen.parameter("query").contains("[86400s]")));
}

#[test]
fn a_line_that_is_missing_from_a_quiet_day_is_reported_with_its_hour() {
    let moving = Move::of(day(2));
    moving.target.inside().dropped = Some("line 7".to_owned());
    check_failed(&moving.run(&DAY), r#"2026-01-18T03:00:00Z to 2026-01-18T04:00:00Z, {app!=""}: the target lacks 1 of 2 entries"#);
    moving.target.inside().dropped = None;
    assert!(moving.check_copies(&DAY, &day(2)).err.contains("complete: 48 entries"));
}

#[test]
fn an_import_that_stopped_within_a_quiet_day_sends_each_line_once() {
    let moving = Move::of(day(2));
    let is_late = |seen: &Seen| seen.parameter("start").parse().is_ok_and(|start: i64| start > MIDNIGHT + 12 * HOUR);
    moving.source.inside().interfere = Some(Box::new(move |seen, _| is_late(seen).then(|| Reply::new(403, "gone"))));
    check_failed(&moving.run(&DAY), "403: gone");
    assert!(moving.target.inside().pushed > 0);
    moving.source.inside().interfere = None;
    assert!(moving.check_copies(&DAY, &day(2)).err.contains("complete: 48 entries"));
    assert_eq!(moving.target.inside().pushed, 48);
}
