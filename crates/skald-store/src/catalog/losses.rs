//! Warns readers of objects that vanished before their table was listed. No listing or manifest need name them, but the hash chain does.
//!
//! A table is compared with its chain when a query first covers it, and again after a listing has taken objects from it. Otherwise an object
//! that vanishes later is still live here, and fails when it is read.

use super::{Catalog, Table};
use crate::chain::chain;
use crate::hash_chain::{self, ChainError, History, Snapshot};
use crate::manifest::LoadError;
use crate::{StoreError, TableId};
use futures::future::join_all;
use parking_lot::Mutex;
use skald_model::{Day, TenantId};
use std::collections::{BTreeMap, HashSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex as AsyncMutex;
use tracing::warn;

/// Time before a table with losses, or with an unreadable chain, is compared again.
const PAUSE: Duration = Duration::from_secs(60);

/// The tables that may have a chain and are not known to agree with it.
#[derive(Default)]
pub(super) struct Unconfirmed(Mutex<BTreeMap<TableId, Arc<AsyncMutex<Comparison>>>>);

#[derive(Default)]
struct Comparison {
    /// Monotonic time.
    due: Duration,
    lost: Vec<String>,
}

impl Unconfirmed {
    pub(super) fn add(&self, id: TableId) {
        self.0.lock().entry(id).or_default();
    }
}

impl Catalog {
    /// Notes the days of a tenant that have a hash chain, with or without files.
    pub(super) async fn find_chains(&self, tenant: &TenantId) -> Result<(), StoreError> {
        let days = hash_chain::chained_days(self.store.as_ref(), tenant).await?;
        days.into_iter().for_each(|day| self.unconfirmed.add(TableId { tenant: tenant.clone(), day }));
        Ok(())
    }

    /// The tables that have a hash chain, as long as no query has run.
    pub fn chained_tables(&self) -> Vec<TableId> {
        self.unconfirmed.0.lock().keys().cloned().collect()
    }

    /// Gives each of `days` that lacks objects a problem, adding it to `tables` if it has none left. `tables` are sorted by day.
    pub(super) async fn mark_losses(&self, tenant: &TenantId, days: RangeInclusive<Day>, tables: &mut Vec<Arc<Table>>) {
        let [first, last] = [days.start(), days.end()].map(|day| TableId { tenant: tenant.clone(), day: *day });
        let open: Vec<_> = self.unconfirmed.0.lock().range(first..=last).map(|(id, state)| (id.clone(), state.clone())).collect();
        let place = |tables: &[Arc<Table>], id: &TableId| tables.binary_search_by_key(&id.day, |table| table.id.day);
        let counts = open.iter().map(|(id, state)| self.count_lost(id, state, place(tables, id).ok().map(|at| &*tables[at])));
        let counts = join_all(counts).await;
        for ((id, _), objects) in open.into_iter().zip(counts).filter(|(_, objects)| *objects > 0) {
            let at = place(tables, &id).unwrap_or_else(|at| {
                tables.insert(at, Arc::new(Table::new(id.clone())));
                at
            });
            Arc::make_mut(&mut tables[at]).problem = Some(Arc::new(LoadError::Lost { table: id, objects }));
        }
    }

    /// One caller compares, the others wait.
    async fn count_lost(&self, id: &TableId, state: &AsyncMutex<Comparison>, table: Option<&Table>) -> usize {
        if table.is_some_and(|table| table.problem.is_some()) {
            return 0;
        }
        let live: HashSet<&String> = table.iter().flat_map(|table| &table.objects).map(|object| &object.path).collect();
        let mut state = state.lock().await;
        if state.due <= self.clock.monotonic() {
            let _place = self.loads.acquire().await;
            match self.find_lost(id, &live, &state.lost).await {
                Ok(lost) => {
                    if lost.is_empty() {
                        self.unconfirmed.0.lock().remove(id);
                    }
                    state.lost = lost;
                }
                Err(error) => warn!(table = %id, error = chain(&error), "cannot see in the hash chain whether a table has lost objects"),
            }
            state.due = self.clock.monotonic() + PAUSE;
        }
        state.lost.iter().filter(|name| !live.contains(name)).count()
    }

    /// Objects of `before` that were put back still count as lost until the table has them.
    async fn find_lost(&self, id: &TableId, live: &HashSet<&String>, before: &[String]) -> Result<Vec<String>, ChainError> {
        let store = self.store.as_ref();
        if History::of(&hash_chain::read(store, id).await?, &[]).live().all(|name| live.contains(name)) {
            return Ok(Vec::new());
        }
        // Most likely a compactor has changed the table since it was listed.
        let snapshot = Snapshot::read(store, id).await?;
        let (stored, mut lost) = (snapshot.live(), snapshot.missing());
        lost.extend(before.iter().filter(|name| stored.contains(*name)).cloned());
        lost.retain(|name| !live.contains(name));
        Ok(lost)
    }
}
