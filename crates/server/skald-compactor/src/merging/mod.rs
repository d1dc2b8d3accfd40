//! Merges small objects into large ones, one window of time after the other.
//!
//! Tables take turns. In its turn a table is planned (`plan`), some of its merges are run (`running`), and one manifest makes their results
//! live (`publishing`).

mod failure;
mod neighbours;
mod plan;
mod publishing;
mod reopening;
mod running;
mod shares;
mod source;
#[cfg(test)]
mod tests;
mod windows;

pub(crate) use failure::Failure;
pub(crate) use running::MergeRun;

use crate::Compactor;
use crate::removals::Removals;
use futures::future::{join, join_all};
use parking_lot::Mutex;
use plan::{Plan, Rules, Task};
use skald_block::FormatVersion;
use skald_model::{Day, Timestamp};
use skald_runtime::chain;
use skald_store::{DataObject, Merge, Slice, Table, TableId};
use std::cmp::Reverse;
use std::collections::{HashSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tracing::{info, warn};

/// A turn begins no further task after so many merged objects. They are batched because each manifest rewrites the table's whole index.
pub(crate) const MERGES_MAX: usize = 8;
/// The least memory for the open sources of a merge: enough for 64.
const SOURCE_MEMORY_MIN: u64 = 256 << 20;

impl Compactor {
    /// Runs due merges, each tenant's newest tables first, until none are left or `time` is up. Failed merges are retried in the next run.
    pub async fn merge_objects(&self, time: Duration) {
        self.catalog.list_more().await;
        if self.is_short_of_space() {
            return;
        }
        let deadline = self.seams.clock.monotonic().saturating_add(time);
        let mut tables = self.catalog.mergeable(neighbours::gains_from_columns);
        tables.sort_by_cached_key(|id| (Reverse(id.day), self.last_turns.lock().get(&id.tenant).copied()));
        // Large tables go one at a time, since each can use all cores and much memory. The others pass them in lanes of their own.
        let (large, small): (VecDeque<_>, VecDeque<_>) = tables.into_iter().partition(|id| self.is_large(id));
        let [large, small] = [large, small].map(Mutex::new);
        let lanes = join_all((0..self.cores).map(|_| self.take_turns(&small, deadline)));
        join(lanes, self.take_turns(&large, deadline)).await;
        self.note_backlog(large.into_inner().into_iter().chain(small.into_inner()));
    }

    fn is_large(&self, id: &TableId) -> bool {
        let Some(table) = self.catalog.known_table(id).filter(|_| self.has_copies) else { return false };
        let waiting = table.objects.iter().filter(|object| object.name.is_incoming());
        waiting.map(|object| object.size).sum::<u64>() > windows::COPIES * self.config.merged_size()
    }

    /// Leaves the tables in `queue` that may have more to merge.
    async fn take_turns(&self, queue: &Mutex<VecDeque<TableId>>, deadline: Duration) {
        while self.seams.clock.monotonic() < deadline {
            let Some(table) = queue.lock().pop_front() else { return };
            match self.take_turn(&table, deadline).await {
                Ok(true) => queue.lock().push_back(table),
                Ok(false) => {}
                Err(error) => {
                    self.metrics.merge_failures.inc();
                    warn!(%table, error = chain(&error), "cannot merge data objects, trying again later");
                }
            }
        }
    }

    /// Merges some of a table's objects and publishes the results. Returns `false` if nothing was due.
    async fn take_turn(&self, id: &TableId, deadline: Duration) -> Result<bool, Failure> {
        let Some(table) = self.catalog.table(id).await.filter(|table| table.problem.is_none()) else { return Ok(false) };
        self.learn_times(&table).await;
        let Plan { borders, tasks } = self.own_plan(&table);
        if tasks.is_empty() {
            return Ok(false);
        }
        let started = self.seams.clock.monotonic();
        self.last_turns.lock().insert(id.tenant.clone(), started);
        // If the requests cannot be read, merge without applying them. Retention logs the error.
        let in_force = self.deletes.in_force().await.unwrap_or_default();
        let removals = Removals::new(id, &in_force, self.due_deletes(&in_force, &id.tenant), Arc::default());
        let mut turn = Turn { compactor: self, table: &table, borders, removals, merges: Vec::new() };
        if let Err(error) = turn.run(&tasks, deadline).await {
            self.set_aside(error).await?;
        }
        if !turn.merges.is_empty() {
            match self.publish(&table, &turn.merges, &turn.removals).await {
                Ok(manifest) => self.note_merges(id, manifest, &turn.merges, started),
                Err(error) => self.set_aside(error).await?,
            }
        }
        Ok(true)
    }

    /// Reads the footers of objects whose time span is not known yet, unless the plan needs no times.
    async fn learn_times(&self, table: &Table) {
        if self.has_copies || table.bytes() >= windows::OBJECTS_PER_BORDER * self.config.merged_size() {
            let unknown = table.objects.iter().filter(|object| object.rows().is_none());
            for batch in unknown.collect::<Vec<_>>().chunks(running::READS_AT_ONCE) {
                join_all(batch.iter().map(|object| self.learn_times_of(object))).await;
            }
        }
    }

    async fn learn_times_of(&self, object: &Arc<DataObject>) {
        // An unreadable object is not merged, and the index build reports why.
        let _ = self.catalog.streams_of(object, self.seams.cpu.as_ref()).await;
    }

    fn own_plan(&self, table: &Table) -> Plan {
        self.plan(table, &|number| (self.is_mine)(&table.id.tenant, number))
    }

    fn plan(&self, table: &Table, is_mine: &dyn Fn(u64) -> bool) -> Plan {
        let now = self.seams.clock.now();
        let rules = Rules {
            day: table.id.day,
            is_over: table.id.day < Day::of(now),
            may_merge: &|object| self.catalog.is_stored(object) && !self.is_left_alone(object),
            is_mine,
            target: self.config.merged_size(),
            source_memory: (self.config.memory_limit.0 / 4).max(SOURCE_MEMORY_MIN),
            makes_columns: self.config.compactor.columnar_lines,
            flushes_text: self.object_version.known() == Some(FormatVersion::V3),
            settled: self.has_copies.then(|| self.settled(now)),
        };
        Plan::new(&self.catalog.unmerged(table), &rules)
    }

    /// The time before which all replicas have flushed and uploaded, unless an ingester was down.
    fn settled(&self, now: Timestamp) -> Timestamp {
        let wait = 2 * (self.config.ingester.generation.max_age + self.config.storage.upload_max_delay);
        // Merges should end at a border, but not at the price of several times the wait.
        if wait >= windows::STEP { windows::border_before(now.minus(wait)) } else { now.minus(wait) }
    }

    /// With replication, the ids of the objects that some compactor is about to merge, and so to hash.
    pub(crate) fn about_to_be_merged(&self, table: &Table) -> HashSet<u64> {
        if self.has_copies { self.plan(table, &|_| true).objects().map(DataObject::id).collect() } else { HashSet::new() }
    }

    fn note_merges(&self, table: &TableId, manifest: u64, merges: &[Merge], started: Duration) {
        let slices = || merges.iter().flat_map(|merge| &merge.sources);
        let results = || merges.iter().flat_map(|merge| &merge.merged);
        let sources = slices().filter(|slice| slice.is_last).count() as u64;
        let read: u64 = slices().filter(|slice| slice.is_last).map(|slice| slice.object.size).sum();
        let written: u64 = results().map(|merged| merged.size).sum();
        let seconds = self.seams.clock.monotonic().saturating_sub(started).as_secs_f64();
        self.metrics.merged_objects.inc_by(sources);
        self.metrics.merge_read_bytes.inc_by(read);
        self.metrics.merge_written_bytes.inc_by(written);
        self.metrics.merge_seconds.observe(seconds);
        info!(%table, manifest, sources, into = results().count(), read, written, seconds, "merged data objects");
    }

    /// Updates the metrics for due merges that did not fit into this run.
    fn note_backlog(&self, tables: impl Iterator<Item = TableId>) {
        let mut objects = 0;
        let mut bytes = 0;
        for table in tables.filter_map(|id| self.catalog.known_table(&id)) {
            for object in self.own_plan(&table).objects() {
                objects += 1;
                bytes += object.size as i64;
            }
        }
        self.metrics.merge_backlog_objects.set(objects);
        self.metrics.merge_backlog_bytes.set(bytes);
        let now = self.seams.clock.monotonic();
        let mut behind_since = self.behind_since.lock();
        *behind_since = (objects > 0).then(|| behind_since.unwrap_or(now));
        self.metrics.merge_backlog_seconds.set(behind_since.map_or(0, |since| now.saturating_sub(since).as_secs() as i64));
    }
}

/// The merges that one manifest will publish.
struct Turn<'a> {
    compactor: &'a Compactor,
    table: &'a Table,
    borders: Vec<Timestamp>,
    removals: Removals,
    merges: Vec<Merge>,
}

impl Turn<'_> {
    /// Runs the first task, and more while there is time and the results are few.
    async fn run(&mut self, tasks: &[Task], deadline: Duration) -> Result<(), Failure> {
        for task in tasks {
            // Another compactor may have joined since the plan was made.
            if matches!(task, Task::Window { number, .. } if !(self.compactor.is_mine)(&self.table.id.tenant, *number)) {
                continue;
            }
            for slices in task.merges() {
                let Some(merge) = self.merge(task, slices).await? else { return Ok(()) };
                self.merges.push(merge);
            }
            let results: usize = self.merges.iter().map(|merge| merge.merged.len()).sum();
            if results >= MERGES_MAX || self.compactor.seams.clock.monotonic() >= deadline {
                break;
            }
        }
        Ok(())
    }

    /// `None` if it needs an object that an earlier merge of this turn replaces.
    async fn merge(&self, task: &Task, slices: &[Slice]) -> Result<Option<Merge>, Failure> {
        let Turn { compactor, table, borders, removals, merges } = self;
        let mut sources = compactor.open_sources(slices).await?;
        if let Task::Neighbours(_) = task {
            return MergeRun::new(compactor, sources, borders, removals).run().await.map(Some);
        }
        compactor.check_suspects(slices).await?;
        let reopened = compactor.to_reopen(table, &sources).await?;
        let taken: HashSet<u64> = merges.iter().flat_map(|merge| &merge.sources).map(|slice| slice.object.id()).collect();
        if reopened.iter().any(|slice| taken.contains(&slice.object.id())) {
            return Ok(None);
        }
        compactor.check_suspects(&reopened).await?;
        sources.extend(compactor.open_sources(&reopened).await?);
        MergeRun::divided(compactor, sources, borders, removals).await?.run().await.map(Some)
    }
}
