//! Leaves out of an answer what its query does not need (ADR 0035).

mod counts;
mod jobs;
mod limit;
mod withheld;

pub(crate) use counts::FlushedTimes;
pub(crate) use jobs::QueryPool;

use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use jobs::{JOB_BYTES, groups};
use skald_block::StandIns;
use skald_logql::exec::{Batch, Selection, names_error};
use skald_logql::plan::Prefilter;
use skald_model::seam::CpuPool;
use skald_model::{Labels, Rows, StreamChunks, TimeRange, Timestamp};
use skald_rpc::{Counts, Pushdown, Replication, SelectError, SelectedRows, Tallies};
use std::sync::{Arc, OnceLock};

/// A chunk is sent as it is if more than one in so many of its rows are needed: that takes no copy, and the querier can cache it.
const FILTERED_SHARE: usize = 2;
/// The same if only the range cuts it, whose next refresh would cut it elsewhere.
const CUT_SHARE: usize = 8;

/// What one query needs. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Narrowing {
    pushdown: Arc<Pushdown>,
    range: TimeRange,
    /// Compiled by the first job.
    filter: Arc<OnceLock<Prefilter>>,
    pool: QueryPool,
}

pub(crate) struct Narrowed {
    /// The times for which the answer is complete.
    pub(crate) answered: TimeRange,
    pub(crate) tallies: Option<Tallies>,
    pub(crate) counts: Vec<Counts>,
    pub(crate) rows: BoxStream<'static, Result<SelectedRows, SelectError>>,
}

/// A chunk on its way to a job.
struct Chunk {
    /// The place of its stream in its piece of the answer.
    stream: usize,
    labels: Labels,
    rows: Arc<Rows>,
    needs_lines: bool,
}

impl Narrowing {
    pub(crate) fn new(pushdown: Pushdown, range: TimeRange, pool: QueryPool) -> Self {
        Narrowing { pushdown: Arc::new(pushdown), range, filter: Arc::default(), pool }
    }

    /// Applies the pushdown and the `replication` to the selected chunks. With `flushed`, entries are counted where that is allowed.
    pub(crate) async fn answer(
        mut self,
        mut rows: Vec<SelectedRows>,
        replication: Replication,
        mut tallies: Option<Tallies>,
        flushed: Option<FlushedTimes>,
    ) -> Result<Narrowed, SelectError> {
        let is_cacheable = self.is_cacheable();
        let is_second_call = matches!(replication, Replication::Skip { .. });
        // All selected chunks reach into the range.
        if !self.pushdown.times.iter().any(|times| times.intersection(self.range) == self.range) {
            self.drop_other_times(&mut rows);
        }
        // Times are cheap to look at. Filters wait until the copies are gone, so that only one replica runs them.
        let mut answered = TimeRange::ALL;
        if !self.has_filters() {
            answered = self.apply_limit(&mut rows).await?;
        }
        if !matches!(replication, Replication::Ignore) && rows.iter().any(|rows| !rows.streams.is_empty()) {
            let apply = move || {
                match (&replication, &mut tallies) {
                    (Replication::Tally { rows_max, .. }, Some(tallies)) if !is_cacheable => {
                        withheld::withhold_streams(&mut rows, tallies, *rows_max)
                    }
                    (_, tallies) => replication.apply(&mut rows, tallies.as_mut()),
                }
                (rows, tallies)
            };
            (rows, tallies) = self.pool.clone().run(apply).await?;
        }
        if self.has_filters() {
            answered = self.apply_limit(&mut rows).await?;
        }
        let mut counts = Vec::new();
        if let Some(flushed) = flushed {
            (counts, rows) = self.count(rows, flushed).await?;
        }
        let mut rows = self.send(rows);
        if is_cacheable && is_second_call {
            rows = rows.map_ok(|piece| stream::iter(piece.chunk_by_chunk()).map(Ok)).try_flatten().boxed();
        }
        Ok(Narrowed { answered, tallies, counts, rows })
    }

    /// Stand-ins are not. Nor is a search with a limit: its matches take fewer bytes than a list of all chunks would.
    fn is_cacheable(&self) -> bool {
        self.pushdown.projection.is_none() && !(self.has_filters() && self.pushdown.limit.is_some())
    }

    fn has_filters(&self) -> bool {
        !self.pushdown.filters.is_empty()
    }

    /// Drops the chunks that do not reach into the needed times.
    fn drop_other_times(&self, rows: &mut [SelectedRows]) {
        if self.pushdown.times.is_empty() {
            return;
        }
        for rows in rows {
            for stream in &mut rows.streams {
                stream.chunks.retain(|chunk| chunk.time_span().is_some_and(|(min, max)| self.needs_between(min, max)));
            }
            rows.streams.retain(|stream| !stream.chunks.is_empty());
        }
    }

    /// The needed rows and columns. Each piece is made when the one before has been taken, so a slow reader holds no thread.
    fn send(self, rows: Vec<SelectedRows>) -> BoxStream<'static, Result<SelectedRows, SelectError>> {
        if *self.pushdown == Pushdown::default() {
            return stream::iter(rows).map(Ok).boxed();
        }
        let mut pieces = Vec::new();
        for SelectedRows { disk, generation, streams } in rows {
            let bytes_of = |stream: &StreamChunks| stream.chunks.iter().map(|chunk| chunk.heap_bytes()).sum();
            let groups = groups(streams, self.pool.threads() * JOB_BYTES, bytes_of);
            pieces.extend(groups.into_iter().map(|streams| SelectedRows { disk, generation, streams }));
        }
        stream::iter(pieces).then(move |piece| self.clone().narrow_piece(piece)).boxed()
    }

    async fn narrow_piece(self, mut piece: SelectedRows) -> Result<SelectedRows, SelectError> {
        let mut all = Vec::new();
        for (stream, StreamChunks { labels, chunks }) in piece.streams.iter_mut().enumerate() {
            // A stream's chunks may be joined on their way, so all of them become stand-ins or none.
            let needs_lines = chunks.iter().any(|chunk| self.needs_lines(chunk));
            all.extend(chunks.drain(..).map(|rows| Chunk { stream, labels: labels.clone(), rows, needs_lines }));
        }
        let jobs = groups(all, JOB_BYTES, |chunk| chunk.rows.heap_bytes());
        let results = self.pool.clone().map(jobs, move |chunk: Chunk| (chunk.stream, self.narrow(chunk)));
        for (stream, rows) in results.try_concat().await? {
            piece.streams[stream].chunks.extend(rows);
        }
        piece.streams.retain(|stream| !stream.chunks.is_empty());
        Ok(piece)
    }

    fn narrow(&self, Chunk { labels, mut rows, needs_lines, .. }: Chunk) -> Option<Arc<Rows>> {
        let needed = self.needed_rows(&labels, &rows);
        if needed.is_empty(rows.len()) {
            return None;
        }
        let share = if self.has_filters() || self.pushdown.limit.is_some() || !needs_lines { FILTERED_SHARE } else { CUT_SHARE };
        if let Selection::Rows(needed) = needed
            && needed.len() <= rows.len() / share
        {
            rows = Arc::new(rows.gather(&needed));
        }
        Some(if needs_lines { rows } else { Arc::new(StandIns::make(&rows, |name| self.needs_metadata(name))) })
    }

    fn needed_rows(&self, labels: &Labels, rows: &Rows) -> Selection {
        let is_in_time = |row: usize| {
            let at = Timestamp(rows.timestamps()[row]);
            self.needs_between(at, at)
        };
        let (min, max) = rows.time_span().unwrap_or_default();
        let times = &self.pushdown.times;
        let is_inside = times.is_empty() || times.iter().any(|times| times.intersection(self.range).covers(min, max));
        let in_time = if is_inside { Selection::All } else { Selection::All.filter(rows.len(), is_in_time) };
        if !self.has_filters() {
            return in_time;
        }
        self.filter.get_or_init(|| Prefilter::parse(&self.pushdown.filters)).select(&Batch::new(labels, rows), in_time)
    }

    fn needs_between(&self, min: Timestamp, max: Timestamp) -> bool {
        self.range.overlaps(min, max) && self.pushdown.times.iter().any(|times| times.overlaps(min, max))
    }

    fn needs_lines(&self, chunk: &Rows) -> bool {
        let (min, max) = chunk.time_span().unwrap_or_default();
        self.pushdown.projection.as_ref().is_none_or(|projection| projection.whole.iter().any(|times| times.overlaps(min, max)))
    }

    fn needs_metadata(&self, name: &str) -> bool {
        let names = self.pushdown.projection.as_ref().and_then(|projection| projection.metadata.as_ref());
        names_error(name) || names.is_none_or(|names| names.contains(name))
    }
}

#[cfg(test)]
mod tests;
