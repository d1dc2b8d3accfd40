//! Decides whether to ask the ingesters again, for the tallies of minutes.

use rustc_hash::FxHashSet;
use skald_model::{TimeRange, Timestamp};
use skald_rpc::{MinuteTallies, Tallies, Tally};

/// Another call pays if one in so many of the withheld chunks lies in an hour in which replicas differ.
const DIFFERING_SHARE: usize = 8;

/// The time from which the minutes of `range` should be compared, if replicas differ in the hours of many unflushed rows.
pub(super) fn worth_comparing(all: Vec<&Tallies>, range: TimeRange) -> Option<Timestamp> {
    let withheld: usize = all.iter().map(|tallies| tallies.withheld.len()).sum();
    if withheld == 0 {
        return None;
    }
    let mut hours = FxHashSet::default();
    let mut sums = FxHashSet::default();
    let mut differing = FxHashSet::default();
    for tallies in &all {
        for of_hour in tallies.list.chunk_by(|one, two| (one.stream, one.hour) == (two.stream, two.hour)) {
            let hour = (of_hour[0].stream, of_hour[0].hour);
            let is_first = hours.insert(hour);
            if !is_first && !of_hour.iter().any(|tally| sums.contains(&tally.sum)) {
                differing.insert(hour);
            }
        }
        sums.extend(tallies.list.iter().map(|tally| tally.sum));
    }
    let chunks = all.iter().flat_map(|tallies| &tallies.withheld);
    let chunks: Vec<_> = chunks.filter(|chunk| differing.contains(&(chunk.id.stream, Tally::hour_of(chunk.times.1)))).collect();
    let times = chunks.iter().map(|chunk| TimeRange::closed(chunk.times.0, chunk.times.1)).reduce(|all, times| all.hull(times))?;
    let times = times.intersection(range);
    let is_long = times.start.plus(MinuteTallies::MINUTE) < times.end;
    (is_long && chunks.len() * DIFFERING_SHARE >= withheld).then_some(times.start)
}
