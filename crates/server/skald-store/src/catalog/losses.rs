//! Warns readers of objects that vanished before their table was listed. No listing or manifest need name them, but the hash chain does.
//!
//! A table is compared with its chain when a query first covers it at the latest, and again after a listing may have taken objects from it. Otherwise an
//! object that vanishes later is still live here, and fails when it is read.
//!
//! A table and its chain can be read at the same time. The two may then be of different moments, so this can only confirm that
//! nothing is lost. If they disagree, they are read again in order.

use super::{Catalog, Table};
use crate::TableId;
use crate::hash_chain::{self, ChainError, ChainSize, LiveNames, Snapshot};
use crate::manifest::LoadError;
use futures::future::join_all;
use parking_lot::Mutex;
use skald_model::seam::within;
use skald_model::{Day, TenantId, TimeRange, Timestamp, chain};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex as AsyncMutex;
use tracing::{debug, warn};

/// Time before a table with losses, or with an unreadable chain, is compared again.
const PAUSE: Duration = Duration::from_secs(60);
/// How long a query waits for a comparison. It may need nothing else from the store.
const PATIENCE: Duration = Duration::from_secs(5);
/// So many days before a tenant's oldest table are compared. Chains outlive retention, so there are ever more of them.
const EARLIER_DAYS: usize = 31;
/// An object is taken to have no entry that is later than its record in the chain by more than this. So a loss in the morning does not
/// fail the rules until midnight.
const AHEAD_MAX: Duration = Duration::from_secs(3600);

/// When a table that is being loaded is compared with its chain.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ChainCheck {
    /// At the same time.
    Alongside,
    /// When a query first covers it.
    Later,
}

/// The tables that may have a chain and are not known to agree with it.
#[derive(Default)]
pub(super) struct Unconfirmed(Mutex<BTreeMap<TableId, Arc<AsyncMutex<Comparison>>>>);

#[derive(Default)]
struct Comparison {
    /// Monotonic time.
    due: Duration,
    lost: LostObjects,
}

/// Names of objects, and when the chain recorded them.
type LostObjects = BTreeMap<String, Timestamp>;

impl Unconfirmed {
    /// Call after changing the table. A comparison that is under way then no longer counts.
    pub(super) fn add(&self, id: TableId) {
        self.0.lock().insert(id, Arc::default());
    }

    pub(super) fn has(&self, id: &TableId) -> bool {
        self.0.lock().contains_key(id)
    }

    fn confirm(&self, id: &TableId, by: &Arc<AsyncMutex<Comparison>>) {
        let mut all = self.0.lock();
        if all.get(id).is_some_and(|current| Arc::ptr_eq(current, by)) {
            all.remove(id);
        }
    }
}

impl Catalog {
    /// Call once the tenant's tables are known.
    pub(super) fn note_chains(&self, tenant: &TenantId, days: &BTreeSet<Day>) {
        let oldest = self.live.read().get(tenant).and_then(|tables| tables.keys().next().copied());
        let earlier = oldest.map_or(days.len(), |oldest| days.range(..oldest).count());
        for day in days.iter().skip(earlier.saturating_sub(EARLIER_DAYS)) {
            self.unconfirmed.add(TableId { tenant: tenant.clone(), day: *day });
        }
    }

    /// The tables that are still to be compared with their hash chain, or lack objects.
    pub fn unconfirmed_tables(&self) -> Vec<TableId> {
        self.unconfirmed.0.lock().keys().cloned().collect()
    }

    /// Reads the names that a table's chain has as live, for [`Catalog::confirm_by`]. `None` if that fails or takes too long.
    /// Many tables load at once, so the rest of the chain is not kept.
    pub(super) async fn read_chain(&self, id: &TableId, known: Option<ChainSize>) -> Option<LiveNames> {
        self.within_patience(id, self.live_in_chain(id, known)).await
    }

    async fn live_in_chain(&self, id: &TableId, known: Option<ChainSize>) -> Result<LiveNames, ChainError> {
        hash_chain::read_live(self.store.as_ref(), id, known, &self.chain_bytes).await
    }

    /// Confirms a table that was just loaded, if it has all that is `recorded` as live. If that is unknown, the comparison is put off.
    pub(super) fn confirm_by(&self, id: &TableId, recorded: Option<&LiveNames>) {
        let Some(comparison) = self.unconfirmed.0.lock().get(id).cloned() else { return };
        let table = self.known_table(id);
        if table.as_ref().is_some_and(|table| table.problem.is_some()) {
            return;
        }
        match recorded {
            Some(recorded) if has_all(&live_names(table.as_deref()), recorded) => self.unconfirmed.confirm(id, &comparison),
            Some(_) => {}
            None => {
                if let Ok(mut state) = comparison.try_lock() {
                    state.due = self.clock.monotonic() + PAUSE;
                }
            }
        }
    }

    /// Gives each day of `range` that lacks objects a problem, adding it to `tables` if it has none left. `tables` are sorted by day.
    pub(super) async fn mark_losses(&self, tenant: &TenantId, range: TimeRange, tables: &mut Vec<Arc<Table>>) {
        let [first, last] = [range.start, Timestamp(range.end.0 - 1)].map(|at| TableId { tenant: tenant.clone(), day: Day::of(at) });
        let mut open: Vec<_> = self.unconfirmed.0.lock().range(first..=last).map(|(id, state)| (id.clone(), state.clone())).collect();
        let place = |tables: &[Arc<Table>], id: &TableId| tables.binary_search_by_key(&id.day, |table| table.id.day);
        open.retain(|(id, _)| !place(tables, id).is_ok_and(|at| tables[at].problem.is_some()));
        let found = join_all(open.iter().map(|(id, state)| self.lost(id, state))).await;
        for ((id, _), lost) in open.into_iter().zip(found) {
            let objects = lost.values().filter(|recorded| range.start <= recorded.plus(AHEAD_MAX)).count();
            if objects > 0 {
                let at = place(tables, &id).unwrap_or_else(|at| {
                    tables.insert(at, Arc::new(Table::new(id.clone())));
                    at
                });
                Arc::make_mut(&mut tables[at]).problem = Some(Arc::new(LoadError::Lost { table: id, objects }));
            }
        }
    }

    /// One caller compares, the others wait.
    async fn lost(&self, id: &TableId, comparison: &Arc<AsyncMutex<Comparison>>) -> LostObjects {
        let mut state = comparison.lock().await;
        if state.due <= self.clock.monotonic() {
            if let Some(lost) = self.within_patience(id, self.compare(id, &state.lost)).await {
                if lost.is_empty() {
                    self.unconfirmed.confirm(id, comparison);
                }
                state.lost = lost;
            }
            state.due = self.clock.monotonic() + PAUSE;
        }
        state.lost.clone()
    }

    /// Logs why there is no result.
    async fn within_patience<T>(&self, id: &TableId, read: impl Future<Output = Result<T, ChainError>>) -> Option<T> {
        match within(self.clock.as_ref(), PATIENCE, read).await {
            Some(Ok(read)) => return Some(read),
            Some(Err(error)) => warn!(table = %id, error = chain(&error), "cannot see in the hash chain whether a table lacks objects"),
            None => debug!(table = %id, "the hash chain was not read in time, trying again later"),
        }
        None
    }

    /// Objects of `before` that were put back still count as lost until the table has them.
    async fn compare(&self, id: &TableId, before: &LostObjects) -> Result<LostObjects, ChainError> {
        let _place = self.loads.acquire().await;
        let (store, table) = (self.store.as_ref(), self.known_table(id));
        let live = live_names(table.as_deref());
        if has_all(&live, &self.live_in_chain(id, None).await?) {
            return Ok(LostObjects::new());
        }
        // Most likely a compactor has changed the table since it was listed.
        let snapshot = Snapshot::read(store, id).await?;
        let (stored, mut lost) = (snapshot.live(), before.clone());
        lost.retain(|name, _| stored.contains(name));
        lost.extend(snapshot.missing().into_iter().map(|name| (name.clone(), snapshot.history.objects[&name].since)));
        lost.retain(|name, _| !live.contains(name));
        Ok(lost)
    }
}

fn live_names(table: Option<&Table>) -> HashSet<&String> {
    table.iter().flat_map(|table| &table.objects).map(|object| &object.path).collect()
}

fn has_all(live: &HashSet<&String>, recorded: &LiveNames) -> bool {
    recorded.names.iter().all(|name| live.contains(name))
}
