//! Puts lines with equal times a nanosecond apart, since a server stores equal lines with one time only once.

use rustc_hash::FxHashMap;
use skald_model::Timestamp;
use std::collections::VecDeque;
use std::time::Duration;

/// Remembers, for each of the times that came last, the next one to give out.
pub struct TieBreaker {
    /// The times that were later than all before them. In a log that is nearly all, and they need no hashing.
    rising: VecDeque<(Timestamp, Timestamp)>,
    /// The others.
    late: FxHashMap<Timestamp, Timestamp>,
    latest: Timestamp,
    /// The times of both, as they came.
    order: VecDeque<Timestamp>,
    times_max: usize,
    /// How many times were dropped, and the latest of them.
    forgotten: (usize, Timestamp),
}

impl TieBreaker {
    /// Remembers so many distinct times.
    pub fn new(times_max: usize) -> Self {
        let (rising, late, order) = Default::default();
        TieBreaker { rising, late, latest: Timestamp::MIN, order, times_max, forgotten: (0, Timestamp::MIN) }
    }

    /// The time for one more line that was written at `base`.
    pub fn distinct(&mut self, base: Timestamp) -> Timestamp {
        if let Some(next) = self.next_after(base) {
            return std::mem::replace(next, next.plus(Duration::from_nanos(1)));
        }
        if self.order.len() == self.times_max {
            self.forget_oldest();
        }
        // A time that may have been forgotten begins a microsecond later for each turn of the memory, so that equal lines stay apart.
        let turns = if base <= self.forgotten.1 { self.forgotten.0.div_ceil(self.times_max) } else { 0 };
        let at = base.plus(Duration::from_micros(turns as u64));
        let next = at.plus(Duration::from_nanos(1));
        self.order.push_back(base);
        if base > self.latest {
            self.latest = base;
            self.rising.push_back((base, next));
        } else {
            self.late.insert(base, next);
        }
        at
    }

    fn next_after(&mut self, base: Timestamp) -> Option<&mut Timestamp> {
        if base > self.latest {
            return None;
        }
        let last = self.rising.len().checked_sub(1).filter(|last| self.rising[*last].0 == base);
        match last.or_else(|| self.rising.binary_search_by_key(&base, |(time, _)| *time).ok()) {
            Some(place) => Some(&mut self.rising[place].1),
            None => self.late.get_mut(&base),
        }
    }

    fn forget_oldest(&mut self) {
        let Some(oldest) = self.order.pop_front() else { return };
        if self.rising.pop_front_if(|(time, _)| *time == oldest).is_none() {
            self.late.remove(&oldest);
        }
        self.forgotten = (self.forgotten.0 + 1, self.forgotten.1.max(oldest));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::HashSet;

    #[test]
    fn equal_lines_stay_apart_when_their_time_is_forgotten() {
        let mut ties = TieBreaker::new(10);
        let seconds = (0..5).flat_map(|_| 0..11).flat_map(|second| [second; 3]);
        let stamps: Vec<(i64, i64)> = seconds.map(|second| (second, ties.distinct(Timestamp::from_secs(second)).0)).collect();
        assert_eq!(stamps.iter().collect::<HashSet<_>>().len(), stamps.len());
        assert!(stamps.iter().all(|(second, at)| (0..10_000).contains(&(at - second * 1_000_000_000))));
    }

    proptest! {
        #![proptest_config(skald_testkit::property(256))]
        #[test]
        fn times_in_any_order_stay_apart_in_bounded_memory(seconds in prop::collection::vec(0..12_i64, 0..80), times_max in 1..12_usize) {
            let (mut roomy, mut tight, mut given) = (TieBreaker::new(12), TieBreaker::new(times_max), HashSet::new());
            for (place, second) in seconds.iter().enumerate() {
                let (base, earlier) = (Timestamp::from_secs(*second), seconds[..place].iter().filter(|other| *other == second).count());
                prop_assert_eq!(roomy.distinct(base).0, base.0 + earlier as i64);
                prop_assert!(given.insert(tight.distinct(base)));
                prop_assert!(tight.order.len() <= times_max && tight.rising.len() + tight.late.len() == tight.order.len());
            }
        }
    }
}
