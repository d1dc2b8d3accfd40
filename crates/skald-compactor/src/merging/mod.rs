//! Merges small objects into large ones.

mod copies;
mod plan;

use crate::build::build_index_of;
use crate::removals::Removals;
use crate::{BuildError, Compactor};
use copies::{OneCopy, OutsideHashes};
use plan::{Rules, gains_from_columns, plan};
use skald_block::{FormatVersion, Sieve, WriterOptions};
use skald_deletes::{Cleaner, DeletesError, Progress};
use skald_model::Day;
use skald_runtime::chain;
use skald_store::hash_chain::{ChainError, ObjectRecord, Reason, Step};
use skald_store::{DataObject, Merge, MergeError, Merged, Table, TableError, TableId};
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;
use tracing::{info, warn};

/// Merged objects per manifest. They are batched because each manifest rewrites the table's whole index.
pub(crate) const MERGES_MAX: usize = 8;
/// How long an object that cannot be read stays out of merges and rewrites.
const LEFT_ALONE: Duration = Duration::from_secs(3600);

/// Why objects of a table were not merged.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error(transparent)]
    Merge(#[from] MergeError),
    #[error("build the index")]
    Build(#[from] BuildError),
    #[error(transparent)]
    Publish(#[from] TableError),
    #[error(transparent)]
    Chain(#[from] ChainError),
    #[error(transparent)]
    Deletes(#[from] DeletesError),
    #[error("a legal hold was placed, or a delete request cancelled, in between")]
    Revoked,
}

impl Compactor {
    /// Runs due merges, newest tables first, until none are left or `time` is up. Failed merges are retried in the next run.
    pub async fn merge_objects(&self, time: Duration) {
        self.catalog.list_more().await;
        if self.is_short_of_space() {
            return;
        }
        let started = self.seams.clock.monotonic();
        let is_late = || self.seams.clock.monotonic().saturating_sub(started) >= time;
        let mut tables = self.catalog.mergeable(gains_from_columns);
        tables.sort_by(|one, two| (two.day, &one.tenant).cmp(&(one.day, &two.tenant)));
        // Round robin, so that one large tenant does not starve the others.
        while !tables.is_empty() && !is_late() {
            let mut left = Vec::new();
            for table in tables {
                if is_late() || self.merge_some(&table).await.unwrap_or_else(|error| self.note_failure(&table, &error)) {
                    left.push(table);
                }
            }
            tables = left;
        }
        self.note_backlog(&tables);
    }

    fn note_failure(&self, table: &TableId, error: &Failure) -> bool {
        self.metrics.merge_failures.inc();
        warn!(%table, error = chain(error), "cannot merge data objects, trying again later");
        false
    }

    /// Updates the metrics for due merges that did not fit into this run.
    fn note_backlog(&self, tables: &[TableId]) {
        let due = tables.iter().filter_map(|id| self.catalog.known_table(id)).flat_map(|table| self.due(&table)).flatten();
        let (objects, bytes) = due.fold((0, 0), |(objects, bytes), object| (objects + 1, bytes + object.size as i64));
        self.metrics.merge_backlog_objects.set(objects);
        self.metrics.merge_backlog_bytes.set(bytes);
        let now = self.seams.clock.monotonic();
        let mut behind_since = self.behind_since.lock();
        *behind_since = (objects > 0).then(|| behind_since.unwrap_or(now));
        self.metrics.merge_backlog_seconds.set(behind_since.map_or(0, |since| now.saturating_sub(since).as_secs() as i64));
    }

    /// Groups of objects that are to be merged now.
    fn due(&self, table: &Table) -> Vec<Vec<Arc<DataObject>>> {
        let now = self.seams.clock.now();
        let may_merge = |object: &DataObject| self.catalog.is_stored(object) && !self.is_left_alone(object);
        // All replicas flush and upload within this time, unless an ingester was down.
        let stored_within = self.config.ingester.generation.max_age + self.config.storage.upload_max_delay;
        let rules = Rules {
            may_merge,
            target: self.config.merged_size(),
            makes_columns: self.config.compactor.columnar_lines,
            flushes_text: self.object_version() == FormatVersion::V3,
            is_over: table.id.day < Day::of(now),
            settled: self.has_copies.then(|| now.minus(2 * stored_within)),
        };
        plan(table, &rules)
    }

    /// With replication, reads the footers of objects whose time span is not known yet.
    async fn learn_times(&self, table: &Table) {
        if self.has_copies {
            for object in table.objects.iter().filter(|object| object.rows().is_none()) {
                // An unreadable object is not merged, and the index build reports why.
                let _ = self.catalog.open_object(object, self.seams.cpu.as_ref()).await;
            }
        }
    }

    /// Merges some of a table's objects and publishes the results. Returns `false` if nothing was due.
    async fn merge_some(&self, id: &TableId) -> Result<bool, Failure> {
        let Some(table) = self.catalog.table(id).await else { return Ok(false) };
        self.learn_times(&table).await;
        let mut groups = self.due(&table);
        groups.truncate(MERGES_MAX);
        if table.problem.is_some() || groups.is_empty() {
            return Ok(false);
        }
        let started = self.seams.clock.monotonic();
        // If the requests cannot be read, merge without applying them. Retention logs the error.
        let in_force = self.deletes.in_force().await.unwrap_or_default();
        let removals = Removals::new(id, &in_force, self.due_deletes(&in_force, &id.tenant), Arc::default());
        let mut merges = Vec::with_capacity(groups.len());
        for sources in groups {
            let sieve = OneCopy { elsewhere: self.elsewhere(&table, &merges, &sources).await?, inner: removals.cleaner() };
            if let Some(Merged { object, hashes, sieve }) = self.join(&sources, sieve).await? {
                merges.push(self.put(sources, Merged { object, hashes, sieve: sieve.inner }, Reason::Merge).await?);
            }
        }
        if merges.is_empty() {
            return Ok(true);
        }
        let manifest = self.publish(&table, &merges, &removals).await?;
        let bytes = |merge: &Merge| merge.sources.iter().map(|source| source.size).sum::<u64>();
        let (sources, read) = (merges.iter().map(|merge| merge.sources.len() as u64).sum(), merges.iter().map(bytes).sum());
        let written: u64 = merges.iter().filter_map(|merge| merge.merged.as_ref()).map(|merged| merged.size).sum();
        let seconds = self.seams.clock.monotonic().saturating_sub(started).as_secs_f64();
        self.metrics.merged_objects.inc_by(sources);
        self.metrics.merge_read_bytes.inc_by(read);
        self.metrics.merge_written_bytes.inc_by(written);
        self.metrics.merge_seconds.observe(seconds);
        info!(table = %id, manifest, sources, into = merges.len(), read, written, seconds, "merged data objects");
        Ok(true)
    }

    /// With replication, the entries of `sources` that other merged objects have once `merges` are published. The manifest is published
    /// on top of `table` or not at all, so those objects are live then.
    async fn elsewhere(&self, table: &Table, merges: &[Merge], sources: &[Arc<DataObject>]) -> Result<OutsideHashes, MergeError> {
        if !self.has_copies {
            return Ok(OutsideHashes::default());
        }
        let is_other = |object: &DataObject| !object.name.is_incoming() && sources.iter().all(|source| source.id() != object.id());
        let others = live_after(table, merges, is_other);
        Ok(OutsideHashes::find(&self.catalog, self.seams.cpu.as_ref(), sources, &others, 2 * self.config.merged_size()).await?)
    }

    /// Replaces the sources with the merged objects and returns the manifest number.
    pub(crate) async fn publish(&self, table: &Table, merges: &[Merge], removals: &Removals) -> Result<u64, Failure> {
        self.check_sources(&table.id, merges).await?;
        let considered = live_after(table, merges, |object| self.catalog.is_stored(object));
        let built = build_index_of(&self.catalog, table, considered, self.seams.cpu.as_ref()).await?;
        if !removals.is_nothing() && !removals.is_allowed_by(&*self.deletes.read().await?) {
            return Err(Failure::Revoked);
        }
        let manifest = self.catalog.publish_merges(table, merges, &built.considered, built.bytes, &self.publisher).await?;
        self.record(&table.id).await;
        let mut progress = Progress::default();
        for (id, entries) in merges.iter().flat_map(|merge| &merge.step.deleted) {
            *progress.removed.entry(id.clone()).or_default() += entries;
        }
        self.note(&table.id.tenant, &progress).await;
        Ok(manifest)
    }

    /// Stores a merge result without making it live.
    pub(crate) async fn put(&self, sources: Vec<Arc<DataObject>>, made: Merged<Cleaner>, reason: Reason) -> Result<Merge, Failure> {
        let removed = sources.iter().zip(made.hashes).map(|(source, hash)| ObjectRecord::hashed(&source.path, hash)).collect();
        let (mut step, mut merged) = (Step { deleted: made.sieve.deleted, ..Step::new(reason, removed, Vec::new()) }, None);
        if let Some((object, hash)) = &made.object {
            let name = &sources[0].name;
            let stored = merged.insert(self.catalog.put_merged(&name.table, &name.class, object, &self.publisher).await?);
            step.added.push(ObjectRecord::hashed(&stored.path, *hash));
        }
        Ok(Merge { sources, merged, step, is_undoable: false })
    }

    fn object_version(&self) -> FormatVersion {
        self.object_version.or_oldest()
    }

    /// Merges `sources` through `sieve`. Returns `None` if a source is unreadable; merges skip that object for a while.
    pub(crate) async fn join<S: Sieve + 'static>(&self, sources: &[Arc<DataObject>], sieve: S) -> Result<Option<Merged<S>>, Failure> {
        let options =
            WriterOptions { version: self.object_version(), columnar: self.config.compactor.columnar_lines, ..WriterOptions::dense() };
        match self.catalog.merge(sources, self.seams.spawner.as_ref(), options, sieve).await {
            Ok(joined) => Ok(Some(joined)),
            Err(error) => {
                let Some(culprit) = error.culprit() else { return Err(error.into()) };
                // Perhaps only the cached copy is damaged.
                self.catalog.forget_cached(culprit).await;
                let (now, mut left_alone) = (self.seams.clock.monotonic(), self.left_alone.lock());
                left_alone.retain(|_, until| now < *until);
                left_alone.insert(culprit.to_owned(), now + LEFT_ALONE);
                self.metrics.merge_failures.inc();
                warn!(error = chain(&error), "a data object cannot be merged and stays as it is");
                Ok(None)
            }
        }
    }

    pub(crate) fn is_left_alone(&self, object: &DataObject) -> bool {
        self.left_alone.lock().get(&object.path).is_some_and(|until| self.seams.clock.monotonic() < *until)
    }
}

/// The results of `merges`, and the wanted objects that they leave in the table.
fn live_after(table: &Table, merges: &[Merge], is_wanted: impl Fn(&DataObject) -> bool) -> Vec<Arc<DataObject>> {
    let sources: HashSet<u64> = merges.iter().flat_map(|merge| &merge.sources).map(|source| source.id()).collect();
    let stay = table.objects.iter().filter(|object| !sources.contains(&object.id()) && is_wanted(object));
    stay.chain(merges.iter().filter_map(|merge| merge.merged.as_ref())).cloned().collect()
}
