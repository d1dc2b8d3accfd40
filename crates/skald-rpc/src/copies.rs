//! How ingesters show that they hold the same entries, so that a query reads only one of them (ADR 0024).

use crate::SelectedRows;
use rustc_hash::{FxHashMap, FxHashSet};
use skald_model::{Generation, Labels, TimeRange, Timestamp};
use std::sync::Arc;

/// What a select does about entries that other ingesters have too.
#[derive(Debug, Clone, Default)]
pub enum Replication {
    #[default]
    Ignore,
    /// Send [`Tallies`], and withhold the rows if they take more than this many bytes.
    Tally { rows_max: u64 },
    /// Leave these rows out.
    Skip(Arc<Copies>),
}

impl Replication {
    /// Removes the rows that an ingester is not to send.
    pub fn apply(&self, rows: &mut Vec<SelectedRows>, tallies: Option<&mut Tallies>) {
        match (self, tallies) {
            (Replication::Skip(copies), _) => rows.iter_mut().for_each(|rows| copies.strip(rows)),
            (Replication::Tally { rows_max }, Some(tallies)) if rows.iter().map(SelectedRows::bytes).sum::<u64>() > *rows_max => {
                tallies.withheld = rows.drain(..).map(|rows| rows.generation.generation).min();
            }
            (Replication::Tally { .. } | Replication::Ignore, _) => {}
        }
    }
}

/// The digest of some entries that an ingester took, in memory or flushed since. They include all that it took for the stream from the
/// start of the hour up to `until`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tally {
    /// [`Labels::wide_fingerprint`]
    pub stream: u128,
    pub hour: TimeRange,
    pub until: Timestamp,
    /// The sum of the entries' hashes.
    pub sum: u128,
}

impl Tally {
    /// The hour that `at` is in.
    pub fn hour_of(at: Timestamp) -> TimeRange {
        const HOUR_NS: i64 = 3_600_000_000_000;
        let past = at.0.rem_euclid(HOUR_NS);
        TimeRange { start: Timestamp(at.0.saturating_sub(past)), end: Timestamp(at.0.saturating_add(HOUR_NS - past)) }
    }
}

/// An ingester's tallies of the selected streams and hours.
#[derive(Debug, Clone)]
pub struct Tallies {
    /// Earlier generations are not tallied.
    pub since: Generation,
    /// Grouped by stream and hour. Besides the total, an hour has its sums before each of the latest pushes, which may not have reached
    /// all replicas yet.
    pub list: Vec<Tally>,
    /// If the rows were too many to send, their oldest generation.
    pub withheld: Option<Generation>,
}

/// The entries of one ingester that a query gets from others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Copies {
    /// Earlier generations must be read.
    pub since: Generation,
    /// By [`Tally::stream`], the only times that must be read. Other streams are read whole.
    pub streams: FxHashMap<u128, Vec<TimeRange>>,
}

impl Copies {
    /// Finds the entries of `tallies` whose sums are `known` from the ingesters before it, and adds its own sums.
    pub fn find(tallies: &Tallies, known: &mut FxHashSet<u128>) -> Self {
        let mut streams = FxHashMap::default();
        for of_stream in tallies.list.chunk_by(|one, two| one.stream == two.stream) {
            let (mut own, mut has_copies) = (Vec::new(), false);
            for of_hour in of_stream.chunk_by(|one, two| one.hour == two.hour) {
                let until = of_hour.iter().filter(|tally| known.contains(&tally.sum)).map(|tally| tally.until).max();
                let rest = TimeRange { start: until.unwrap_or(of_hour[0].hour.start), end: of_hour[0].hour.end };
                own.extend((!rest.is_empty()).then_some(rest));
                has_copies |= until.is_some();
            }
            streams.extend(has_copies.then_some((of_stream[0].stream, own)));
        }
        known.extend(tallies.list.iter().map(|tally| tally.sum));
        Copies { since: tallies.since, streams }
    }

    /// Whether the ingester withheld rows that may not be copies.
    pub fn leave_withheld_rows(&self, tallies: &Tallies) -> bool {
        let is_needed = |tally: &Tally| self.streams.get(&tally.stream).is_none_or(|needed| !needed.is_empty());
        tallies.withheld.is_some_and(|oldest| oldest < self.since || tallies.list.iter().any(is_needed))
    }

    /// The times that must be read of a stream, in a source whose oldest rows are of `generation`. `None` means all.
    pub fn needed(&self, generation: Generation, labels: &Labels) -> Option<&[TimeRange]> {
        let may_have_copies = generation >= self.since && !self.streams.is_empty();
        may_have_copies.then(|| self.streams.get(&labels.wide_fingerprint()))?.map(Vec::as_slice)
    }

    /// Removes the copies from `rows`.
    pub fn strip(&self, rows: &mut SelectedRows) {
        rows.streams.retain_mut(|stream| {
            let Some(needed) = self.needed(rows.generation.generation, &stream.labels) else { return true };
            stream.chunks.retain_mut(|chunk| {
                if !chunk.time_span().is_some_and(|(min, max)| needed.iter().any(|range| range.overlaps(min, max))) {
                    return false;
                }
                let is_needed = |row: &u32| needed.iter().any(|range| range.contains(Timestamp(chunk.timestamps()[*row as usize])));
                let kept: Vec<u32> = (0..chunk.len() as u32).filter(is_needed).collect();
                if kept.len() < chunk.len() {
                    *chunk = Arc::new(chunk.gather(&kept));
                }
                !chunk.is_empty()
            });
            !stream.chunks.is_empty()
        });
    }
}
