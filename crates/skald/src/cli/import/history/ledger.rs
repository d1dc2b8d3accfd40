//! What the state file records of a copy.

use super::HOUR;
use super::groups::Group;
use serde::{Deserialize, Serialize};
use skald_model::{Day, TimeRange, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// The verified days and hours, and the acknowledged windows of the hours in between.
#[derive(Debug, Serialize, Deserialize)]
pub struct Ledger {
    start: i64,
    end: i64,
    /// Entries in finished hours.
    entries: u64,
    /// Days since 1970 that are verified.
    days: BTreeSet<i32>,
    /// Those of them that have no streams.
    empty_days: BTreeSet<i32>,
    /// For other days, each group's verified hours as bits.
    hours: BTreeMap<i32, BTreeMap<u64, u32>>,
    /// For each group and hour that is begun.
    windows: BTreeMap<String, Copied>,
    /// The latest time before which the source hid everything.
    hidden_until: Option<i64>,
    #[serde(default)]
    unverified: Unverified,
}

/// The finished hours of which the target acknowledged everything and shows less, as its ingest rules allow.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Unverified {
    /// What the source has in them.
    pub entries: u64,
    /// How many fewer the target shows.
    pub lacking: u64,
    /// The rules that dropped or sampled at the time.
    pub rules: BTreeSet<String>,
}

/// The beginning of an hour, which the target has acknowledged.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Copied {
    /// Exclusive, in nanoseconds.
    pub until: i64,
    pub entries: u64,
}

impl Ledger {
    pub fn new(range: TimeRange) -> Self {
        let (days, empty_days, hours, windows, unverified) = Default::default();
        Ledger { start: range.start.0, end: range.end.0, entries: 0, days, empty_days, hours, windows, hidden_until: None, unverified }
    }

    pub fn range(&self) -> TimeRange {
        TimeRange::new(Timestamp(self.start), Timestamp(self.end))
    }

    pub fn entries(&self) -> u64 {
        self.entries
    }

    pub fn unverified(&self) -> Unverified {
        self.unverified.clone()
    }

    pub fn add_unverified(&mut self, entries: u64, lacking: u64, rules: &[&str]) {
        self.unverified.entries += entries;
        self.unverified.lacking += lacking;
        self.unverified.rules.extend(rules.iter().map(|name| (*name).to_owned()));
    }

    pub fn empty_days(&self) -> Vec<Day> {
        self.empty_days.iter().copied().map(Day).collect()
    }

    pub fn set_hidden_until(&mut self, until: Option<Timestamp>) {
        self.hidden_until = self.hidden_until.max(until.map(|until| until.0));
    }

    /// The hours that the source hid, with the one in which its lookback ended.
    pub fn hidden(&self) -> Option<TimeRange> {
        let end = (self.hidden_until? / HOUR + 1).saturating_mul(HOUR);
        Some(TimeRange::new(Timestamp(self.start), Timestamp(end.min(self.end))))
    }

    pub fn has_day(&self, day: Day) -> bool {
        self.days.contains(&day.0)
    }

    pub fn finish_day(&mut self, day: Day, is_empty: bool) {
        self.days.insert(day.0);
        self.empty_days.extend(is_empty.then_some(day.0));
        self.hours.remove(&day.0);
    }

    pub fn has_hour(&self, group: &Group, hour: TimeRange) -> bool {
        let bits = self.hours.get(&Day::of(hour.start).0).and_then(|groups| groups.get(&group.id()));
        bits.is_some_and(|bits| bits & bit(hour) != 0)
    }

    pub fn has_begun(&self, group: &Group, hour: TimeRange) -> bool {
        self.has_hour(group, hour) || self.windows.contains_key(&key(group, hour))
    }

    /// Ends the work on some hours. Unless they are `verified`, with so many entries in all, the next run begins them again.
    pub fn finish_hours(&mut self, group: &Group, hours: &[TimeRange], verified: Option<u64>) {
        for &hour in hours {
            self.windows.remove(&key(group, hour));
            if verified.is_some() {
                *self.hours.entry(Day::of(hour.start).0).or_default().entry(group.id()).or_default() |= bit(hour);
            }
        }
        self.entries += verified.unwrap_or(0);
    }

    pub fn copied(&self, group: &Group, hour: TimeRange) -> Copied {
        self.windows.get(&key(group, hour)).copied().unwrap_or(Copied { until: hour.start.0, entries: 0 })
    }

    pub fn set_copied(&mut self, group: &Group, hour: TimeRange, copied: Copied) {
        self.windows.insert(key(group, hour), copied);
    }
}

fn bit(hour: TimeRange) -> u32 {
    1 << (hour.start.0 / HOUR % 24)
}

fn key(group: &Group, hour: TimeRange) -> String {
    format!("{}/{}", group.id(), hour.start)
}
