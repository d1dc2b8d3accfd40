//! Keeps a merge from storing entries that another merged object already has.
//!
//! Replicas cut their objects at different times, so no grouping of whole objects brings all copies of every entry into one merge.

use skald_block::{Decoder, RowHasher, Sieve, StreamTable};
use skald_model::seam::{CpuPool, run_on_pool};
use skald_model::{ErrorKind, Labels, Rows, Timestamp};
use skald_store::{Catalog, DataObject, OpenObject, ReadError};
use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

/// Blocks that are fetched at a time.
const BLOCKS_AT_ONCE: usize = 16;

/// The hashes of entries that are stored outside a merge.
#[derive(Default)]
pub(super) struct OutsideHashes {
    hasher: Option<RowHasher>,
    /// Sorted, by stream.
    hashes: HashMap<Labels, Vec<u128>>,
    len: usize,
}

/// The first and last time of each stream in the sources.
type Spans = HashMap<Labels, (Timestamp, Timestamp)>;

/// Rows of a block that may be in the sources too.
struct Shared {
    labels: Labels,
    rows: Range<usize>,
    times: (Timestamp, Timestamp),
}

impl OutsideHashes {
    /// Reads the runs of `others` that overlap `sources`, newest first, until their hashes take `bytes_max`. An entry that is missed, or
    /// whose block is damaged, is stored again.
    pub(super) async fn find(
        catalog: &Catalog,
        pool: &dyn CpuPool,
        sources: &[Arc<DataObject>],
        others: &[Arc<DataObject>],
        bytes_max: u64,
    ) -> Result<Self, ReadError> {
        let mut others: Vec<_> = others.iter().filter(|other| sources.iter().any(|source| may_share(source, other))).collect();
        others.sort_by_key(|other| std::cmp::Reverse(other.rows().map(|rows| rows.max_time)));
        let mut found =
            OutsideHashes { hasher: others.first().map(|other| RowHasher::new(&other.name.table.tenant)), ..OutsideHashes::default() };
        if others.is_empty() {
            return Ok(found);
        }
        let spans = Arc::new(spans(catalog, pool, sources).await?);
        'full: for other in others {
            let Some((open, streams)) = unless_lost(catalog.open_with_streams(other, pool).await)? else { continue };
            let (of_object, spans) = (open.clone(), spans.clone());
            let mut blocks = compute(pool, other, move || shared_blocks(&of_object, &streams, &spans)).await?;
            while !blocks.is_empty() {
                if (found.len * size_of::<u128>()) as u64 >= bytes_max {
                    break 'full;
                }
                let (next, open) = (blocks.split_off(blocks.len().saturating_sub(BLOCKS_AT_ONCE)), open.clone());
                // Neighbouring blocks share a group, which is read once.
                let mut groups: Vec<_> = next.iter().map(|(block, _)| open.footer.group_range(&open.footer.blocks[*block])).collect();
                groups.dedup();
                let Some(stored) = unless_lost(catalog.read_ranges(other, groups.clone()).await)? else { break };
                let add = move || {
                    let mut decoder = Decoder::new();
                    for (block, runs) in next {
                        let (block, start) = (&open.footer.blocks[block], open.footer.blocks[block].range().start);
                        let Some((group, stored)) = groups.iter().zip(&stored).find(|(group, _)| group.contains(&start)) else { continue };
                        let Ok(rows) = decoder.block(block, &stored[(start - group.start) as usize..]) else { continue };
                        runs.into_iter().for_each(|run| found.add(&rows, run));
                    }
                    found
                };
                found = compute(pool, other, add).await?;
            }
        }
        let sort = move || {
            found.hashes.values_mut().for_each(|hashes| hashes.sort_unstable());
            found
        };
        compute(pool, &sources[0], sort).await
    }

    fn add(&mut self, block: &Rows, Shared { labels, rows, times: (min, max) }: Shared) {
        let (Some(hasher), times) = (&self.hasher, &block.timestamps()[rows.clone()]) else { return };
        let rows = rows.start + times.partition_point(|at| *at < min.0)..rows.start + times.partition_point(|at| *at <= max.0);
        self.len += rows.len();
        self.hashes.entry(labels.clone()).or_default().extend(hasher.hashes(&labels, block, rows));
    }
}

/// Drops the entries that are stored elsewhere, and passes the rest to another sieve.
pub(super) struct OneCopy<S> {
    pub(super) elsewhere: OutsideHashes,
    pub(super) inner: S,
}

impl<S: Sieve> Sieve for OneCopy<S> {
    fn deletes(&self) -> Option<u64> {
        self.inner.deletes()
    }

    fn kept(&mut self, labels: &Labels, rows: &Rows, span: Range<usize>) -> Vec<Range<usize>> {
        let Some((hasher, stored)) = self.elsewhere.hasher.as_ref().zip(self.elsewhere.hashes.get(labels)) else {
            return self.inner.kept(labels, rows, span);
        };
        let hashes = hasher.hashes(labels, rows, span.clone());
        let new: Vec<usize> = span.zip(hashes).filter(|(_, hash)| stored.binary_search(hash).is_err()).map(|(row, _)| row).collect();
        new.chunk_by(|one, two| one + 1 == *two).flat_map(|run| self.inner.kept(labels, rows, run[0]..run[0] + run.len())).collect()
    }
}

/// Two merged objects share nothing, and another class may expire sooner.
fn may_share(source: &DataObject, other: &DataObject) -> bool {
    let overlap = source.rows().zip(other.rows()).is_some_and(|(one, two)| one.min_time <= two.max_time && two.min_time <= one.max_time);
    overlap && source.name.is_incoming() && source.name.class == other.name.class
}

async fn spans(catalog: &Catalog, pool: &dyn CpuPool, sources: &[Arc<DataObject>]) -> Result<Spans, ReadError> {
    let mut spans = Spans::new();
    for source in sources.iter().filter(|source| source.name.is_incoming()) {
        let Some((open, streams)) = unless_lost(catalog.open_with_streams(source, pool).await)? else { continue };
        let widen = move || {
            for run in open.footer.blocks.iter().flat_map(|block| &block.runs) {
                let (min, max) = spans.entry(streams.labels(run.stream)).or_insert((run.min_time, run.max_time));
                (*min, *max) = (run.min_time.min(*min), run.max_time.max(*max));
            }
            spans
        };
        spans = compute(pool, source, widen).await?;
    }
    Ok(spans)
}

fn shared_blocks(open: &OpenObject, streams: &StreamTable, spans: &Spans) -> Vec<(usize, Vec<Shared>)> {
    let shared = |run: &skald_block::Run| {
        let (labels, (min, max)) = spans.get_key_value(&streams.labels(run.stream))?;
        (*min <= run.max_time && run.min_time <= *max).then(|| Shared {
            labels: labels.clone(),
            rows: run.row_range(),
            times: (*min, *max),
        })
    };
    let blocks = open.footer.blocks.iter().map(|block| block.runs.iter().filter_map(shared).collect::<Vec<_>>());
    blocks.enumerate().filter(|(_, runs)| !runs.is_empty()).collect()
}

/// `None` if retrying would not help.
fn unless_lost<T>(read: Result<T, ReadError>) -> Result<Option<T>, ReadError> {
    match read {
        Err(error) if matches!(error.kind(), ErrorKind::Corrupt | ErrorKind::NotFound | ErrorKind::InvalidInput) => Ok(None),
        read => read.map(Some),
    }
}

async fn compute<T: Send + 'static>(pool: &dyn CpuPool, of: &DataObject, job: impl FnOnce() -> T + Send + 'static) -> Result<T, ReadError> {
    run_on_pool(pool, job).await.map_err(|_| ReadError::Stopped { path: of.path.clone() })
}

#[cfg(test)]
mod tests;
