//! Counts entries here, so that their rows need not be sent (ADR 0049).
//!
//! Each stream gets one stretch of time in which no other source seems to have rows. The querier checks that.

mod groups;
mod repeats;
#[cfg(test)]
mod tests;

use super::Narrowing;
use super::jobs::{self, JOB_BYTES, ROW_BYTES};
use crate::memtable::Memtable;
use futures::TryStreamExt;
use groups::Groups;
use rustc_hash::FxHashMap;
use skald_model::{Labels, Rows, StreamChunks, TenantId, TimeRange, Timestamp};
use skald_rpc::{Counts, SelectError, SelectedRows};
use std::sync::Arc;

/// By stream, the newest time that is known to be in this ingester's objects.
#[derive(Default)]
pub(crate) struct FlushedTimes(FxHashMap<Labels, Timestamp>);

impl FlushedTimes {
    /// For the streams of `rows`. `memtables` come oldest first.
    pub(crate) fn of(memtables: &[Arc<Memtable>], tenant: &TenantId, rows: &[SelectedRows]) -> Self {
        let of_stream = |stream: &StreamChunks| {
            let until = memtables.iter().find_map(|memtable| memtable.earlier_until(tenant, &stream.labels))?;
            Some((stream.labels.clone(), until))
        };
        FlushedTimes(rows.iter().flat_map(|rows| &rows.streams).filter_map(of_stream).collect())
    }
}

impl Narrowing {
    /// Returns counts, and the rows that they do not stand for.
    pub(super) async fn count(
        &self,
        rows: Vec<SelectedRows>,
        flushed: FlushedTimes,
    ) -> Result<(Vec<Counts>, Vec<SelectedRows>), SelectError> {
        let weight = |stream: &StreamChunks| stream.chunks.iter().map(|chunk| ROW_BYTES * chunk.len()).sum();
        let plan = move || (jobs::groups(by_stream(&rows), JOB_BYTES, weight), rows);
        let (jobs, mut rows) = self.pool.clone().run(plan).await?;
        let narrowing = self.clone();
        let flushed = Arc::new(flushed);
        let counts = self.pool.clone().map(jobs, move |stream| narrowing.count_stream(stream, &flushed)).try_concat().await?;
        let finish = move || {
            let mut counts: Vec<Counts> = counts.into_iter().flatten().collect();
            remove_counted(&mut rows, &counts);
            counts.retain(|counts| !counts.groups.is_empty());
            (counts, rows)
        };
        self.pool.clone().run(finish).await
    }

    fn count_stream(&self, stream: StreamChunks, flushed: &FlushedTimes) -> Option<Counts> {
        let request = self.pushdown.counts.as_ref()?;
        let mut excluded = self.pushdown.projection.as_ref()?.whole.clone();
        excluded.extend(request.read_elsewhere.get(&stream.labels.wide_fingerprint()).into_iter().flatten());
        excluded.extend(flushed.0.get(&stream.labels).map(|until| TimeRange::closed(Timestamp::MIN, *until)));
        excluded.sort_unstable_by_key(|times| times.start);
        let spans = stream.chunks.iter().filter_map(|chunk| chunk.time_span()).map(|(min, max)| TimeRange::closed(min, max));
        let span = spans.reduce(|all, span| all.hull(span))?.intersection(self.range);
        let stretches = self.pushdown.times.iter().flat_map(|needed| gaps(needed.intersection(span), &excluded));
        let times = stretches.max_by_key(|times| times.end.0.abs_diff(times.start.0))?;

        let mut groups = Groups::new(&request.borders, times);
        for (chunk, repeats) in stream.chunks.iter().zip(repeats::find(&stream.chunks)) {
            let mut needed = self.needed_rows(&stream.labels, chunk);
            if !repeats.is_empty() {
                needed = needed.filter(chunk.len(), |row| repeats.binary_search(&row).is_err());
            }
            let columns: Vec<_> = chunk.columns().iter().filter(|column| self.needs_metadata(column.name())).collect();
            groups.add(chunk, &needed, &columns);
            if groups.are_too_many() {
                return None;
            }
        }
        Some(groups.finish(stream.labels))
    }
}

/// Each stream once, with its chunks of all generations in their order.
fn by_stream(rows: &[SelectedRows]) -> Vec<StreamChunks> {
    let mut streams = FxHashMap::<&Labels, Vec<Arc<Rows>>>::default();
    for stream in rows.iter().flat_map(|rows| &rows.streams) {
        streams.entry(&stream.labels).or_default().extend_from_slice(&stream.chunks);
    }
    streams.into_iter().map(|(labels, chunks)| StreamChunks { labels: labels.clone(), chunks }).collect()
}

/// The parts of `range` outside the `excluded` ones, which are sorted by their starts.
fn gaps(mut range: TimeRange, excluded: &[TimeRange]) -> Vec<TimeRange> {
    let mut gaps = Vec::new();
    for next in excluded {
        gaps.push(TimeRange { end: next.start.min(range.end), ..range });
        range.start = range.start.max(next.end);
    }
    gaps.push(range);
    gaps.retain(|gap| !gap.is_empty());
    gaps
}

fn remove_counted(rows: &mut [SelectedRows], counts: &[Counts]) {
    let counted: FxHashMap<&Labels, TimeRange> = counts.iter().map(|counts| (&counts.labels, counts.times)).collect();
    for rows in rows {
        for stream in &mut rows.streams {
            if let Some(times) = counted.get(&stream.labels) {
                stream.chunks = stream.chunks.drain(..).filter_map(|chunk| outside(chunk, *times)).collect();
            }
        }
        rows.streams.retain(|stream| !stream.chunks.is_empty());
    }
}

fn outside(chunk: Arc<Rows>, times: TimeRange) -> Option<Arc<Rows>> {
    let (min, max) = chunk.time_span()?;
    if times.covers(min, max) {
        return None;
    }
    if !times.overlaps(min, max) {
        return Some(chunk);
    }
    let left: Vec<u32> = (0..).zip(chunk.timestamps()).filter(|(_, at)| !times.contains(Timestamp(**at))).map(|(row, _)| row).collect();
    Some(Arc::new(chunk.gather(&left)))
}
