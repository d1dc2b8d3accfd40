//! Resumes a tail after a lost connection.

use crate::cli::answer::Entry;
use skald_model::{Labels, Timestamp};
use std::collections::BTreeSet;
use std::time::Duration;

/// Maximum remembered entries from the future. If there are more, it is probably our clock that is wrong.
const AHEAD_MAX: usize = 10_000;

/// The newest timestamp seen and the entries from there on. A new connection starts there and receives them again.
pub struct Resume {
    /// Not in the future: one host with a fast clock must not make us skip the entries of the others.
    newest: Timestamp,
    seen: BTreeSet<Identity>,
    /// Those of `seen` that came before the present connection.
    before: BTreeSet<Identity>,
}

type Identity = (Timestamp, Labels, String);

impl Resume {
    /// The first connection starts at `start`.
    pub fn new(start: Timestamp) -> Self {
        Resume { newest: start, seen: BTreeSet::new(), before: BTreeSet::new() }
    }

    /// Where the next connection begins.
    pub fn start(&self) -> Timestamp {
        self.newest
    }

    /// Call this when a connection starts.
    pub fn begin(&mut self) {
        self.before.clone_from(&self.seen);
    }

    /// Records a received entry. Returns false if an earlier connection already delivered it.
    pub fn is_new(&mut self, entry: &Entry, now: Timestamp) -> bool {
        let identity = (entry.at, entry.labels.clone(), entry.line.clone());
        if self.before.contains(&identity) {
            return false;
        }
        self.seen.insert(identity);
        let until = if self.seen.len() > AHEAD_MAX { now.max(entry.at.plus(Duration::from_nanos(1))) } else { now };
        if let Some((at, ..)) = self.seen.range(..(until, Labels::empty(), String::new())).next_back() {
            self.newest = self.newest.max(*at);
        }
        while self.seen.first().is_some_and(|(at, ..)| *at < self.newest) {
            self.seen.pop_first();
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(at: i64, line: &str) -> Entry {
        Entry { labels: Labels::empty(), at: Timestamp(at), line: line.to_owned() }
    }

    fn come(resume: &mut Resume, entries: &[(i64, &str)]) -> Vec<bool> {
        entries.iter().map(|(at, line)| resume.is_new(&entry(*at, line), Timestamp(100))).collect()
    }

    #[test]
    fn a_new_connection_goes_on_at_the_newest_time_and_drops_what_was_seen_of_it() {
        let mut resume = Resume::new(Timestamp(1));
        resume.begin();
        assert_eq!(come(&mut resume, &[(5, "a"), (7, "b"), (6, "late"), (7, "c"), (7, "c")]), [true; 5]);
        assert_eq!(resume.start(), Timestamp(7));
        resume.begin();
        assert_eq!(come(&mut resume, &[(7, "b"), (7, "c"), (7, "d"), (8, "b"), (6, "later still")]), [false, false, true, true, true]);
        assert_eq!(resume.start(), Timestamp(8));
    }

    #[test]
    fn an_entry_from_the_future_hides_no_others_and_comes_once() {
        let mut resume = Resume::new(Timestamp(1));
        come(&mut resume, &[(5, "a"), (160, "ahead"), (6, "b")]);
        assert_eq!(resume.start(), Timestamp(6));
        resume.begin();
        assert_eq!(come(&mut resume, &[(6, "b"), (7, "in the gap"), (160, "ahead")]), [false, true, false]);
        assert!(resume.is_new(&entry(260, "ahead too"), Timestamp(200)));
        assert_eq!(resume.start(), Timestamp(160));
    }

    #[test]
    fn without_an_entry_the_next_connection_begins_where_the_first_did() {
        let mut resume = Resume::new(Timestamp(3));
        resume.begin();
        resume.begin();
        assert_eq!(resume.start(), Timestamp(3));
        assert_eq!(come(&mut resume, &[(3, "a"), (2, "older")]), [true, true]);
    }
}
