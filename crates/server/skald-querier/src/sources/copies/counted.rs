//! Counts that ingesters sent in the place of rows (ADR 0049). They cannot be compared with other copies, so they hold only if there are none.

use crate::request::budget::{Budget, MemoryReservation};
use crate::request::error::QueryError;
use crate::sources::{RunLocation, RunSource, Sources, StreamSources};
use rustc_hash::FxHashMap;
use skald_model::{Labels, TimeRange, Timestamp};
use skald_rpc::Counts;

pub(crate) struct IngesterCounts {
    /// With the labels that the query sees.
    pub(crate) streams: Vec<Counts>,
    times: FxHashMap<Labels, Vec<TimeRange>>,
    overlap_each_other: bool,
    _held: MemoryReservation,
}

impl IngesterCounts {
    pub(crate) fn new(streams: Vec<Counts>, budget: &Budget) -> Result<Self, QueryError> {
        let held = budget.hold(streams.iter().map(Counts::bytes).sum())?;
        let mut times = FxHashMap::<Labels, Vec<TimeRange>>::default();
        let mut overlap_each_other = false;
        for counts in &streams {
            let others = times.entry(counts.labels.clone()).or_default();
            overlap_each_other |= others.iter().any(|other| !other.intersection(counts.times).is_empty());
            others.push(counts.times);
        }
        Ok(IngesterCounts { streams, times, overlap_each_other, _held: held })
    }

    /// Whether a counted entry may be in `sources` too, or be counted twice.
    pub(crate) fn may_have_copies(&self, sources: &Sources) -> bool {
        let overlaps =
            |stream: &StreamSources| self.times.get(&stream.labels).into_iter().flatten().any(|times| may_have_rows(stream, *times));
        self.overlap_each_other || sources.streams.iter().any(overlaps)
    }
}

fn may_have_rows(stream: &StreamSources, times: TimeRange) -> bool {
    let in_run = |run: &RunSource| match &run.location {
        // The rows before and after the counted ones may have come in one chunk.
        RunLocation::Memory(rows) => rows.timestamps().iter().any(|at| times.contains(Timestamp(*at))),
        RunLocation::Block { .. } => true,
    };
    stream.pieces.iter().any(|piece| times.overlaps(piece.min, piece.max))
        || stream.runs.iter().filter(|run| times.overlaps(run.min, run.max)).any(in_run)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::work::tests::work;
    use skald_testkit::{labels, rows};

    fn counts(app: &str, start: i64, end: i64) -> Counts {
        let times = TimeRange::new(Timestamp(start), Timestamp(end));
        Counts { labels: labels(&[("app", app)]), times, groups: rows(&[(start, "")]), entries: vec![1], line_bytes: vec![1] }
    }

    #[test]
    fn counts_of_two_ingesters_may_be_copies_only_where_stream_and_times_meet() {
        for (second, want) in [(counts("a", 9, 20), true), (counts("a", 10, 20), false), (counts("b", 0, 10), false)] {
            let both = IngesterCounts::new(vec![counts("a", 0, 10), second], work(1 << 20).budget()).expect("they fit");
            assert_eq!(both.may_have_copies(&Sources::default()), want);
        }
    }
}
