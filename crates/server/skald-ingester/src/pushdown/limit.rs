//! Finds the time by which a query's limit is reached.

use super::Narrowing;
use super::jobs::{JOB_BYTES, ROW_BYTES, groups};
use futures::TryStreamExt;
use rustc_hash::FxHashSet;
use skald_model::{Rows, StreamRows, TimeRange, Timestamp};
use skald_rpc::{Limit, SelectError, SelectedRows};
use std::collections::BinaryHeap;
use std::sync::Arc;

impl Narrowing {
    /// Narrows the needed times to those of the first entries, with all that share the last one's time, and returns them. Chunks are
    /// filtered nearest first, and those without such an entry are dropped.
    pub(super) async fn apply_limit(&mut self, rows: &mut [SelectedRows]) -> Result<TimeRange, SelectError> {
        let Some(limit) = self.pushdown.limit else { return Ok(TimeRange::ALL) };
        let mut chunks = Vec::new();
        for stream in rows.iter().flat_map(|rows| &rows.streams) {
            chunks.extend(stream.chunks.iter().map(|chunk| StreamRows::new(stream.labels.clone(), chunk.clone())));
        }
        if chunks.iter().map(|chunk| chunk.rows.len()).sum::<usize>() <= limit.entries {
            return Ok(TimeRange::ALL);
        }
        let sort = move || {
            chunks.sort_by_cached_key(|chunk| nearest_rank(limit, &chunk.rows));
            groups(chunks, JOB_BYTES, |chunk| chunk.rows.line_bytes().len() + ROW_BYTES * chunk.rows.len())
        };
        let jobs = self.pool.clone().run(sort).await?;
        let (last, matching) = self.first_entries(limit, jobs).await?;
        let answered = match last.map(|last| Timestamp(rank(limit, last))) {
            None => TimeRange::ALL,
            Some(at) if limit.newest_first => TimeRange { start: at, ..TimeRange::ALL },
            Some(at) => TimeRange::closed(Timestamp::MIN, at),
        };
        self.range = self.range.intersection(answered);
        for stream in rows.iter_mut().flat_map(|rows| &mut rows.streams) {
            stream.chunks.retain(|chunk| matching.contains(&Arc::as_ptr(chunk).addr()));
        }
        self.drop_other_times(rows);
        Ok(answered)
    }

    /// The rank at which the limit is reached, if it is, and the addresses of the chunks in which entries were found.
    async fn first_entries(&self, limit: Limit, jobs: Vec<Vec<StreamRows>>) -> Result<(Option<i64>, FxHashSet<usize>), SelectError> {
        let starts: Vec<i64> = jobs.iter().map(|job| nearest_rank(limit, &job[0].rows)).collect();
        let narrowing = self.clone();
        let ranks_of = move |StreamRows { labels, rows }: StreamRows| {
            let needed = narrowing.needed_rows(&labels, &rows);
            let ranks: Vec<i64> = needed.iter(rows.len()).map(|row| rank(limit, rows.timestamps()[row])).collect();
            (Arc::as_ptr(&rows).addr(), ranks)
        };
        let mut results = self.pool.clone().map(jobs, ranks_of);
        let mut best = BinaryHeap::new();
        let mut last = None;
        let mut matching = FxHashSet::default();
        for start in starts {
            if last.is_some_and(|last| last < start) {
                break;
            }
            for (chunk, ranks) in results.try_next().await?.unwrap_or_default() {
                if !ranks.is_empty() {
                    matching.insert(chunk);
                }
                best.extend(ranks.into_iter().filter(|rank| last.is_none_or(|last| *rank < last)));
                while best.len() > limit.entries.max(1) {
                    best.pop();
                }
                if best.len() >= limit.entries {
                    last = best.peek().copied();
                }
            }
        }
        Ok((last, matching))
    }
}

/// Ranks ascend in query direction. The rank of a rank is the time again.
fn rank(limit: Limit, at: i64) -> i64 {
    if limit.newest_first { !at } else { at }
}

fn nearest_rank(limit: Limit, chunk: &Rows) -> i64 {
    let (min, max) = chunk.time_span().unwrap_or_default();
    rank(limit, min.0).min(rank(limit, max.0))
}
