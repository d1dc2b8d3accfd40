//! Keeps summaries of merged objects: one for each day that is over, and until then one for the objects of each hour.
//!
//! Objects never change, so a summary stays true. A manifest that replaces one of its objects drops it, and the next run makes another.

use crate::Compactor;
use crate::build::is_lasting;
use skald_block::{EncodeError, EncodedSummary, FormatVersion, SummaryWriter};
use skald_model::seam::{CpuPool, WorkDropped, run_on_pool};
use skald_model::{Day, ErrorKind, Timestamp};
use skald_runtime::chain;
use skald_store::{Catalog, DataObject, ReadError, Table, TableError, TableId};
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tracing::{info, warn};

/// A summary of one object would save no request.
const OBJECTS_MIN: usize = 2;
const OBJECTS_MAX: usize = 4096;
/// A summary is full once its objects have the memory limit divided by this. Making it takes about a tenth of their size.
const MEMORY_SHARE: u64 = 2;
const HOUR_NANOS: i64 = 3_600_000_000_000;

/// Why a summary was not made.
#[derive(Debug, thiserror::Error)]
pub enum SummaryError {
    #[error("read the filters of an object")]
    Read(#[from] ReadError),
    #[error("encode the summary")]
    Encode(#[from] EncodeError),
    /// A shutdown or a bug interrupted it.
    #[error("the summary was not made to its end")]
    Stopped,
    #[error("publish the summary")]
    Publish(#[from] TableError),
}

impl SummaryError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Read(source) => source.kind(),
            Self::Encode(source) => source.kind(),
            Self::Stopped => ErrorKind::Internal,
            Self::Publish(source) => source.kind(),
        }
    }
}

impl Compactor {
    /// Makes the summaries that are due, newest days first, and begins none after `time`. One that fails is tried again at the next run.
    pub async fn build_summaries(&self, time: Duration) {
        // Merges that are still to come would drop them.
        let is_behind = self.behind_since.lock().is_some();
        if is_behind || self.object_version.known().is_some_and(|version| version < FormatVersion::V6) {
            return;
        }
        let clock = &self.seams.clock;
        let deadline = clock.monotonic().saturating_add(time);
        let mut tables = self.catalog.all_tables();
        tables.retain(|table| self.maintains(&table.tenant));
        tables.sort_by_key(|table| Reverse(table.day));
        for table in tables.iter().filter_map(|id| self.catalog.known_table(id)).filter(|table| table.problem.is_none()) {
            for objects in due(&table, clock.now(), self.config.memory_limit.0 / MEMORY_SHARE) {
                if let Err(error) = self.summarise(&table.id, &objects).await {
                    self.metrics.summary_failures.inc();
                    warn!(table = %table.id, error = chain(&error), "cannot summarise objects, searches open them one by one");
                }
                if clock.monotonic() >= deadline {
                    return;
                }
            }
        }
    }

    pub(crate) async fn summarise(&self, table: &TableId, objects: &[Arc<DataObject>]) -> Result<(), SummaryError> {
        let summary = build_summary(&self.catalog, table.day, objects, self.seams.cpu.as_ref()).await?;
        let bytes = summary.bytes.len() as u64;
        let manifest = self.catalog.publish_summary(table, names(objects), summary, &self.publisher).await?;
        self.metrics.summaries.inc();
        self.metrics.summary_bytes.inc_by(bytes);
        info!(%table, manifest, objects = objects.len(), bytes, "summarised objects");
        Ok(())
    }
}

/// Makes the summary of some objects from their filters. Searches must open one that is damaged, gone or of an earlier version.
pub(crate) async fn build_summary(
    catalog: &Catalog,
    day: Day,
    objects: &[Arc<DataObject>],
    pool: &dyn CpuPool,
) -> Result<EncodedSummary, SummaryError> {
    let mut writer = SummaryWriter::new(day);
    for object in objects {
        let read = async {
            let (footer, streams) = catalog.streams_of(object, pool).await?;
            let Some(filters) = footer.filters.as_ref().ok().filter(|filters| filters.first_page().is_some()) else { return Ok(None) };
            let are_whole = |read: &[bytes::Bytes]| filters.check_pages(&read[0]).is_ok();
            let pages = catalog.read_checked(object, vec![filters.range()], are_whole).await?.swap_remove(0);
            Ok::<_, ReadError>(Some((footer, streams, pages)))
        };
        match read.await {
            Ok(Some((footer, streams, pages))) => {
                let add = move || {
                    writer.add(&footer, &streams, &pages);
                    writer
                };
                writer = run_on_pool(pool, add).await.map_err(|WorkDropped| SummaryError::Stopped)?;
            }
            Err(error) if !is_lasting(&error) => return Err(error.into()),
            Ok(None) | Err(_) => writer.add_unknown(),
        }
    }
    let names = names(objects);
    Ok(run_on_pool(pool, move || writer.finish(&names)).await.map_err(|WorkDropped| SummaryError::Stopped)??)
}

fn names(objects: &[Arc<DataObject>]) -> Vec<String> {
    objects.iter().map(|object| object.path.clone()).collect()
}

/// The objects of each summary that a table lacks. A summary is full at `full_bytes` of objects.
pub(crate) fn due(table: &Table, now: Timestamp, full_bytes: u64) -> Vec<Vec<Arc<DataObject>>> {
    let is_over = table.id.day < Day::of(now);
    let hour = Timestamp(now.0 - now.0.rem_euclid(HOUR_NANOS));
    let is_full = |objects: usize, bytes: u64| objects >= OBJECTS_MAX || bytes >= full_bytes;
    let sound = || table.summaries.iter().filter(|summary| !summary.is_damaged());
    let by_name: HashMap<&String, &Arc<DataObject>> = table.objects.iter().map(|object| (&object.path, object)).collect();
    let mut settled = HashSet::new();
    for summary in sound() {
        let objects = || summary.file.objects.iter().filter_map(|name| by_name.get(name));
        if !is_over || is_full(objects().count(), objects().map(|object| object.size).sum()) {
            settled.extend(objects().map(|object| object.id()));
        }
    }
    // A flushed object of today will soon be merged. One of an earlier day has found nothing to be merged with.
    let is_ready = |object: &DataObject| is_over || !object.name.is_incoming() && object.rows().is_some_and(|rows| rows.max_time < hour);
    let named = table.objects.iter().filter(|object| object.is_named());
    let mut left: Vec<_> = named.filter(|object| is_ready(object) && !settled.contains(&object.id())).cloned().collect();
    left.sort_by_cached_key(|object| (object.rows().map(|rows| rows.min_time), object.path.clone()));
    let mut groups = Vec::new();
    let mut group = Vec::new();
    let mut bytes = 0;
    for object in left {
        bytes += object.size;
        group.push(object);
        if is_full(group.len(), bytes) {
            groups.push(std::mem::take(&mut group));
            bytes = 0;
        }
    }
    groups.push(group);
    let exists = |group: &[Arc<DataObject>]| sound().any(|summary| group.iter().all(|object| summary.number_of(object).is_some()));
    groups.retain(|group| group.len() >= OBJECTS_MIN && !exists(group));
    groups
}
