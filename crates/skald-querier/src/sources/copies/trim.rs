//! Compares the digests of replicas that begin and end at different times.
//!
//! Ingesters flush at different moments, and a query's range or a merge cuts between their objects, so sums by the hour differ at both
//! ends. Digests are additive: reading only the runs at the edges, and subtracting their rows outside the common time, gives each
//! replica's digest for that time.

use super::{Digests, READS_AT_ONCE};
use crate::request::error::QueryError;
use crate::sources::fetch::{BlockRef, Fetch, FramesOf, extents_needed};
use crate::sources::reader::Reader;
use crate::sources::{Place, RunSource, Sources};
use futures::stream::{self, StreamExt};
use skald_block::{Decoder, RowDigest, RowHasher, Run};
use skald_logql::exec::{Columns, LineNeed, Needs};
use skald_model::{DiskId, TimeRange, Timestamp};
use skald_store::OpenObject;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The unmerged replicas of one stream.
pub(super) struct Trim {
    pub(super) stream: usize,
    common: TimeRange,
    /// Ordered by disk. Of equal ones the first is read, as with sums by the hour.
    replicas: Vec<Replica>,
}

#[derive(Default)]
struct Replica {
    /// Ascending, each with the stream's number in it.
    objects: Vec<(usize, u32)>,
    /// Of the stream in these objects, until the edges are subtracted. `None` if one is unreadable.
    digest: Option<RowDigest>,
}

/// A run that reaches outside the common time.
struct Edge {
    trim: usize,
    replica: usize,
    run: Run,
    common: TimeRange,
}

impl Trim {
    /// `None` unless it can save more reading than it takes. `runs` are grouped by object.
    pub(super) fn plan(
        stream: usize,
        runs: &[RunSource],
        is_known_copy: &dyn Fn(&RunSource) -> bool,
        objects: &[Arc<OpenObject>],
        digests: &[Digests],
    ) -> Option<Trim> {
        let mut by_disk = BTreeMap::<DiskId, Replica>::new();
        for runs in runs.chunk_by(|one, two| one.place.object() == two.place.object()) {
            if let Place::Block { object, run, .. } = &runs[0].place
                && let Digests::Known(known) = &digests[*object]
                && objects[*object].object.name.is_incoming()
            {
                let replica = by_disk.entry(objects[*object].footer.info.disk).or_default();
                replica.objects.push((*object, run.stream));
                replica.digest = known.of(run.stream).iter().map(|(_, digest)| *digest).chain(replica.digest).reduce(RowDigest::plus);
            }
        }
        let mut trim = Trim { stream, common: TimeRange::ALL, replicas: by_disk.into_values().collect() };
        for replica in &trim.replicas {
            // The middle of the outermost runs leaves room for pushes that overtook each other.
            let middles = || replica.runs(objects).map(|(_, run)| run.min_time.0.midpoint(run.max_time.0));
            trim.common.start = trim.common.start.max(Timestamp(middles().min()?.saturating_add(1)));
            trim.common.end = trim.common.end.min(Timestamp(middles().max()?));
        }
        let may_go = |run: &&RunSource| trim.replica_of(run).is_some_and(|replica| replica > 0) && !is_known_copy(run);
        let saved: u64 = runs.iter().filter(may_go).map(|run| u64::from(run.rows)).sum();
        let cost: u64 = trim.edges(objects).map(|(_, _, run)| u64::from(run.rows)).sum();
        (saved > cost).then_some(trim)
    }

    /// Whether an earlier replica has all rows of `run`. Valid after [`subtract_edges`].
    pub(super) fn is_copy(&self, run: &RunSource) -> bool {
        self.replica_of(run).is_some_and(|replica| {
            let own = self.replicas[replica].digest;
            own.is_some() && self.replicas[..replica].iter().any(|earlier| earlier.digest == own)
        })
    }

    /// The replica of a run that lies within the common time.
    fn replica_of(&self, run: &RunSource) -> Option<usize> {
        let object = run.place.object().filter(|_| self.common.covers(run.min, run.max))?;
        self.replicas.iter().position(|replica| replica.objects.binary_search_by_key(&object, |(object, _)| *object).is_ok())
    }

    /// Each with its replica, object and block.
    fn edges<'a>(&'a self, objects: &'a [Arc<OpenObject>]) -> impl Iterator<Item = (usize, (usize, u32), &'a Run)> {
        let all = self.replicas.iter().zip(0..).flat_map(|(replica, at)| replica.runs(objects).map(move |(block, run)| (at, block, run)));
        all.filter(|(_, _, run)| !self.common.covers(run.min_time, run.max_time))
    }
}

impl Replica {
    /// Includes the runs outside the query's range, since the digests do.
    fn runs<'a>(&'a self, objects: &'a [Arc<OpenObject>]) -> impl Iterator<Item = ((usize, u32), &'a Run)> {
        self.objects
            .iter()
            .flat_map(|(object, stream)| objects[*object].footer.runs_of(*stream).map(|(at, run)| ((*object, at.block), run)))
    }
}

/// Reduces each replica's digest to that of the common time. Reads each block once for all its streams.
pub(super) async fn subtract_edges(reader: &Reader, sources: &Sources, trims: &mut [Trim]) -> Result<(), QueryError> {
    let mut by_block = BTreeMap::<(usize, u32), Vec<Edge>>::new();
    for (number, trim) in trims.iter().enumerate() {
        for (replica, block, run) in trim.edges(&sources.objects) {
            by_block.entry(block).or_default().push(Edge { trim: number, replica, run: *run, common: trim.common });
        }
    }
    let _held = reader.work.budget().hold(by_block.values().map(|edges| size_of_val(&edges[..]) as u64).sum())?;
    let read = |((object, number), edges): ((usize, u32), Vec<Edge>)| async move {
        let owners: Vec<_> = edges.iter().map(|edge| (edge.trim, edge.replica)).collect();
        (owners, outside(reader, BlockRef { open: sources.objects[object].clone(), number }, edges).await)
    };
    let mut reads = stream::iter(by_block).map(read).buffered(READS_AT_ONCE.min(2 * reader.pool.threads()));
    while let Some((owners, digests)) = reads.next().await {
        reader.work.check()?;
        for (at, (trim, replica)) in owners.into_iter().enumerate() {
            let digest = &mut trims[trim].replicas[replica].digest;
            *digest = digest.zip(digests.as_ref()).map(|(all, outside)| all.minus(outside[at]));
        }
    }
    Ok(())
}

/// For each edge, the digest of its rows outside the common time. Any failure only means that contents are compared.
async fn outside(reader: &Reader, block: BlockRef, edges: Vec<Edge>) -> Option<Vec<RowDigest>> {
    // The query may see other labels than those that were hashed.
    let streams = reader.catalog.open_streams(&block.open, reader.pool.as_ref()).await.ok()?;
    let needs = Needs { lines: LineNeed::Bytes, columns: Columns::All };
    let ranges: Vec<_> = edges.iter().map(|edge| edge.run.row_range()).collect();
    let fetch = Fetch::new(&reader.work, block.entry(), &extents_needed(block.entry(), &needs, &FramesOf(&ranges))).ok()?;
    let raw = fetch.read(&reader.catalog, &block.open).await.ok()?;
    let hash = move || {
        let Ok(columns) = raw.decode(&mut Decoder::new(), block.entry(), &needs, &FramesOf(&ranges)) else { return Ok(None) };
        let hasher = RowHasher::new(&block.open.footer.info.tenant);
        let of_edge = |Edge { run, common, .. }: &Edge| {
            let (labels, rows) = (streams.labels(run.stream), columns.rows(run.row_range()));
            let before = |time: Timestamp| rows.timestamps().partition_point(|at| *at < time.0);
            hasher.digest(&labels, &rows, 0..before(common.start)).plus(hasher.digest(&labels, &rows, before(common.end)..rows.len()))
        };
        Ok(Some(edges.iter().map(of_edge).collect()))
    };
    reader.work.on_pool(hash).await.ok()?
}
