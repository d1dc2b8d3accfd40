//! Resumes a tail after a lost connection.

use crate::cli::answer::Entry;
use skald_model::Timestamp;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

/// How far before the newest entry a new connection starts. Senders batch, so entries of different streams arrive out of order.
const OVERLAP: Duration = Duration::from_secs(10);
/// Maximum remembered entries. Beyond it the overlap shrinks.
const SEEN_MAX: usize = 100_000;

/// Where a new connection starts, and the entries from there on that it will receive again.
pub struct Resume {
    start: Timestamp,
    /// When the first connection was made.
    began: Timestamp,
    /// Entries from before then until its limit is reached. That may have cut off entries before `first`, which must not come later.
    history_left: u64,
    first: Option<Timestamp>,
    /// How often each entry came. Stages can make different entries look the same.
    seen: BTreeMap<Identity, u64>,
    /// Those of `seen` that came before the present connection, and have not come again.
    before: BTreeMap<Identity, u64>,
}

/// The time, and a hash of labels and line.
type Identity = (Timestamp, u64);

impl Resume {
    /// The first connection starts at `start`, with the newest `limit` entries.
    pub fn new(start: Timestamp, limit: u64, now: Timestamp) -> Self {
        Resume { start, began: now, history_left: limit, first: None, seen: BTreeMap::new(), before: BTreeMap::new() }
    }

    /// Call this when a connection starts. Returns the time to start at.
    pub fn begin(&mut self) -> Timestamp {
        self.before.clone_from(&self.seen);
        self.start
    }

    /// Records a received entry. Returns false if an earlier connection already delivered it.
    pub fn is_new(&mut self, entry: &Entry, now: Timestamp) -> bool {
        let mut hasher = DefaultHasher::new();
        (&entry.labels, &entry.line).hash(&mut hasher);
        let identity = (entry.at, hasher.finish());
        if let Some(repeats @ 1..) = self.before.get_mut(&identity) {
            *repeats -= 1;
            return false;
        }
        *self.seen.entry(identity).or_default() += 1;
        let first = *self.first.get_or_insert(entry.at);
        self.history_left = self.history_left.saturating_sub(u64::from(entry.at < self.began));
        if self.history_left == 0 {
            self.start = self.start.max(first.min(now));
        }
        // One host with a fast clock must not make us skip the entries of the others.
        if let Some(((newest, _), _)) = self.seen.range(..(now, 0)).next_back() {
            self.start = self.start.max(newest.minus(OVERLAP));
        }
        while let Some(oldest) = self.seen.keys().next().map(|(at, _)| *at).filter(|at| *at < self.start || self.seen.len() > SEEN_MAX) {
            self.start = self.start.max(oldest.plus(Duration::from_nanos(1)));
            self.seen.pop_first();
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use skald_model::Labels;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_secs(second)
    }

    /// Whether each entry is new, at second 100.
    fn come(resume: &mut Resume, entries: &[(i64, &str)]) -> Vec<bool> {
        let entry = |(second, line): &(i64, &str)| Entry { labels: Labels::empty(), at: at(*second), line: (*line).to_owned() };
        entries.iter().map(|one| resume.is_new(&entry(one), at(100))).collect()
    }

    #[test]
    fn a_new_connection_overlaps_and_drops_what_was_seen_as_often_as_it_was() {
        let mut resume = Resume::new(at(1), 30, at(90));
        assert_eq!(come(&mut resume, &[(5, "a"), (27, "b"), (26, "late"), (27, "c"), (27, "c")]), [true; 5]);
        assert_eq!(resume.begin(), at(17));
        let again = [(25, "missed"), (26, "late"), (27, "b"), (27, "c"), (27, "c"), (27, "c"), (28, "b")];
        assert_eq!(come(&mut resume, &again), [true, false, false, false, false, true, true]);
        assert_eq!((resume.begin(), come(&mut resume, &again)), (at(18), vec![false; 7]));
    }

    #[test]
    fn the_overlap_brings_nothing_that_the_limit_has_cut_off() {
        for (limit, began, want) in [(2, 90, 25), (3, 90, 17), (2, 20, 17)] {
            let mut resume = Resume::new(at(1), limit, at(began));
            come(&mut resume, &[(25, "a"), (27, "b")]);
            assert_eq!(resume.begin(), at(want));
        }
    }

    #[test]
    fn an_entry_from_the_future_hides_no_others_and_comes_once() {
        let mut resume = Resume::new(at(1), 30, at(90));
        come(&mut resume, &[(25, "a"), (160, "ahead"), (26, "b")]);
        assert_eq!(resume.begin(), at(16));
        assert_eq!(come(&mut resume, &[(26, "b"), (27, "in the gap"), (160, "ahead")]), [false, true, false]);
    }

    #[test]
    fn the_overlap_shrinks_to_what_is_remembered() {
        let mut resume = Resume::new(at(1), 30, at(90));
        let lines: Vec<String> = (0..SEEN_MAX).map(|line| line.to_string()).collect();
        come(&mut resume, &[(25, "a")]);
        come(&mut resume, &lines.iter().map(|line| (27, line.as_str())).collect::<Vec<_>>());
        assert_eq!((resume.begin(), resume.seen.len()), (Timestamp(at(25).0 + 1), SEEN_MAX));
    }

    #[test]
    fn without_an_entry_the_next_connection_begins_where_the_first_did() {
        let mut resume = Resume::new(at(3), 30, at(90));
        assert_eq!([resume.begin(), resume.begin()], [at(3); 2]);
    }
}
