//! Tables written by other processes, listed on demand.
//!
//! Ingesters report their recently flushed objects to each reader. A listing can be reused as long as those reports reach back to when it
//! started.

use super::losses::ChainCheck;
use super::manifests::RETRY_PAUSE;
use super::mode::Mode;
use super::slot::{ListingAge, Slot};
use super::swap::covers_any;
use super::{CacheSizes, Catalog, DataObject, Metrics, ReadError, Table};
use crate::hash_chain::chained_days;
use crate::manifest::{Listing, LoadError, Manifest, TableFiles, TableLoader};
use crate::{ObjectName, ObjectStore, StoreError, TableId};
use bytes::Bytes;
use futures::future::{BoxFuture, join, join_all, try_join};
use parking_lot::Mutex;
use skald_model::seam::Clock;
use skald_model::{Day, TenantId, TimeRange, Timestamp, chain};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::Mutex as AsyncMutex;
use tracing::{debug, warn};

/// Maximum age of a reused listing. Objects merged or removed since then stay in the store far longer.
const SERVES: Duration = Duration::from_secs(3600);
/// A table is forgotten so long after its listing has expired. A daily report still finds its cached results.
const IDLE_MAX: Duration = Duration::from_secs(24 * 3600);
/// Maximum cached listings.
const LISTINGS_MAX: usize = 100_000;
/// Maximum days to list individually. For longer ranges, the tenant's folder is listed to find which days exist.
const DAYS_MAX: usize = 31;

/// Reads ranges of an object queued on its ingester's disk. Returns [`StoreError::NotFound`] if it has left the queue.
pub type ReadQueued = Arc<dyn Fn(String, Vec<Range<u64>>) -> BoxFuture<'static, Result<Vec<Bytes>, StoreError>> + Send + Sync>;

/// Flushed objects reported by ingesters.
#[derive(Debug, Clone)]
pub struct ReportedObjects {
    /// Name, size, and whether it is in the store.
    pub objects: Vec<(ObjectName, u64, bool)>,
    /// Objects stored longer ago than this are not included.
    pub reaches_back: Duration,
}

impl ReportedObjects {
    /// For an ingester that shares the catalogue, which already knows all its objects.
    pub const NOTHING: ReportedObjects = ReportedObjects { objects: Vec::new(), reaches_back: Duration::MAX };
}

/// State for reading tables that other processes write.
pub(super) struct ReaderState {
    queued: ReadQueued,
    loader: TableLoader,
    listings: Mutex<HashMap<Scope, Arc<AsyncMutex<LastListing>>>>,
    /// When to look for idle tables again, by the monotonic clock.
    next_eviction: Mutex<Duration>,
}

/// What a listing covers.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Scope {
    Day(TableId),
    Tenant(TenantId),
}

/// The last listing, by the monotonic clock.
#[derive(Default)]
struct LastListing {
    /// When it began.
    began: Option<Duration>,
    /// The days that a tenant's listing found. Slots cannot remember them, because an empty one is dropped.
    days: Vec<Day>,
    failed: Option<(Duration, Arc<LoadError>)>,
}

impl Catalog {
    /// A catalogue of tables that other processes write, listed on demand. Readers call [`Catalog::tables_beside`].
    pub fn reading(store: Arc<dyn ObjectStore>, clock: Arc<dyn Clock>, sizes: CacheSizes, metrics: Metrics, queued: ReadQueued) -> Self {
        let reading = ReaderState { queued, loader: TableLoader::new(), listings: Mutex::default(), next_eviction: Mutex::default() };
        Catalog::empty(store, clock, sizes, metrics, Mode::Querier(reading))
    }

    /// Whether readers must pass in the objects reported by ingesters.
    pub fn needs_telling(&self) -> bool {
        self.mode.reader().is_some()
    }

    /// Like [`Catalog::tables`], plus the objects that ingesters reported before this call. A table that has lost objects has a problem.
    pub async fn tables_beside(&self, tenant: &TenantId, range: TimeRange, reported: &ReportedObjects) -> Vec<Arc<Table>> {
        if range.is_empty() {
            return Vec::new();
        }
        let (first, last) = (Day::of(range.start), Day::of(Timestamp(range.end.0 - 1)));
        let mut tables = match self.mode.reader() {
            Some(reading) => self.listed_and_reported(reading, tenant, first, last, reported).await,
            None => self.load_tables(tenant, range, ChainCheck::Alongside).await,
        };
        self.mark_losses(tenant, range, &mut tables).await;
        tables
    }

    /// The objects in the days of `range`, as last listed or reported. New ones may be missing, so this is only for planning.
    pub async fn known_objects(&self, tenant: &TenantId, range: TimeRange) -> Vec<Arc<DataObject>> {
        if range.is_empty() {
            return Vec::new();
        }
        let (first, last) = (Day::of(range.start), Day::of(range.last()));
        if let Some(reading) = self.mode.reader() {
            // The query reports a listing that fails when it reads that day.
            self.list_days(reading, tenant, first, last, self.clock.monotonic().saturating_sub(SERVES)).await;
        }
        let live = self.live.read();
        let slots = live.get(tenant).into_iter().flat_map(|days| days.range(first..=last));
        slots.flat_map(|(_, slot)| slot.table.objects.iter().chain(slot.reported.values())).cloned().collect()
    }

    async fn listed_and_reported(
        &self,
        reading: &ReaderState,
        tenant: &TenantId,
        first: Day,
        last: Day,
        reported: &ReportedObjects,
    ) -> Vec<Arc<Table>> {
        let oldest = self.clock.monotonic().saturating_sub(reported.reaches_back.min(SERVES));
        let problems = self.list_days(reading, tenant, first, last, oldest).await;
        let mut by_day: BTreeMap<Day, Vec<&(ObjectName, u64, bool)>> = BTreeMap::new();
        for object in reported.objects.iter().filter(|(name, ..)| name.table.tenant == *tenant) {
            by_day.entry(object.0.table.day).or_default().push(object);
        }
        let known = self.known_days(tenant, first, last);
        let mut days: Vec<Day> = known.into_iter().chain(by_day.keys().copied()).chain(problems.keys().copied()).collect();
        days.retain(|day| (first..=last).contains(day));
        days.sort_unstable();
        days.dedup();
        let mut tables = Vec::with_capacity(days.len());
        for day in days {
            let id = TableId { tenant: tenant.clone(), day };
            let mut table = self.with_reported(&id, by_day.get(&day).map_or(&[], Vec::as_slice)).await;
            if let Some(problem) = problems.get(&day) {
                Arc::make_mut(&mut table).problem = Some(problem.clone());
            }
            if !table.objects.is_empty() || table.problem.is_some() {
                tables.push(table);
            }
        }
        tables
    }

    /// Lists the days not listed since `oldest`. Returns the errors by day.
    async fn list_days(
        &self,
        reading: &ReaderState,
        tenant: &TenantId,
        first: Day,
        last: Day,
        oldest: Duration,
    ) -> BTreeMap<Day, Arc<LoadError>> {
        self.evict_idle_tables(reading);
        let mut days: BTreeSet<Day> = (first.0..=last.0).map(Day).take(DAYS_MAX + 1).collect();
        if days.len() > DAYS_MAX {
            let found = match self.list_once(reading, Scope::Tenant(tenant.clone()), oldest).await {
                Ok(found) => found,
                Err(problem) => return BTreeMap::from([(last, problem)]),
            };
            days = found.into_iter().filter(|day| (first..=last).contains(day)).chain(self.known_days(tenant, first, last)).collect();
        }
        let list = |day| async move {
            let id = TableId { tenant: tenant.clone(), day };
            Some((day, self.list_once(reading, Scope::Day(id), oldest).await.err()?))
        };
        join_all(days.into_iter().map(list)).await.into_iter().flatten().collect()
    }

    /// Nothing else would free the days that nobody asks about any more, such as those that retention has deleted.
    fn evict_idle_tables(&self, reading: &ReaderState) {
        let now = self.clock.monotonic();
        let mut due = reading.next_eviction.lock();
        if now < *due {
            return;
        }
        *due = now + SERVES;
        let is_idle = |_: &Day, slot: &mut Slot| matches!(slot.listed, ListingAge::Until(expiry) if expiry + IDLE_MAX < now);
        let mut idle = Vec::new();
        self.live.write().retain(|_, days| {
            idle.extend(days.extract_if(.., is_idle));
            !days.is_empty()
        });
        idle.iter().for_each(|(_, slot)| self.count_out(&slot.table.objects));
    }

    /// Lists a scope, unless it was listed since `oldest` or failed a moment ago. Concurrent callers wait for a single listing.
    /// For a tenant, returns its days.
    async fn list_once(&self, reading: &ReaderState, scope: Scope, oldest: Duration) -> Result<Vec<Day>, Arc<LoadError>> {
        let listed = {
            let mut listings = reading.listings.lock();
            if listings.len() >= LISTINGS_MAX {
                // An evicted scope is just listed again.
                listings.retain(|_, listed| Arc::strong_count(listed) > 1);
            }
            listings.entry(scope.clone()).or_default().clone()
        };
        let mut listed = listed.lock().await;
        let is_outdated = matches!(&scope, Scope::Day(id) if self.with_slot(id, Slot::needs_listing) == Some(true));
        if !is_outdated && listed.began.is_some_and(|began| began >= oldest) {
            return Ok(listed.days.clone());
        }
        let now = self.clock.monotonic();
        if let Some((at, problem)) = listed.failed.as_ref().filter(|(at, _)| now.saturating_sub(*at) < RETRY_PAUSE) {
            debug!(?at, "not listed again so soon");
            return Err(problem.clone());
        }
        let _place = self.loads.acquire().await;
        let done = match &scope {
            Scope::Day(id) => self.list_table(reading, id).await.map(|()| Vec::new()),
            Scope::Tenant(tenant) => self.list_tenant(tenant).await,
        };
        match done {
            Ok(days) => {
                *listed = LastListing { began: Some(now), days: days.clone(), failed: None };
                Ok(days)
            }
            Err(error) => {
                self.metrics.manifest_failures.inc();
                warn!(error = chain(&error), "cannot list what is stored, entries may be missing from answers");
                let problem = Arc::new(error);
                listed.failed = Some((now, problem.clone()));
                Err(problem)
            }
        }
    }

    async fn list_table(&self, reading: &ReaderState, id: &TableId) -> Result<(), LoadError> {
        // Listing and manifest are large, and are not held while the chain is awaited.
        let install = async {
            let TableFiles { listing, manifest } = reading.loader.load(self.store.as_ref(), id).await?;
            self.metrics.manifests_read.inc_by(u64::from(manifest.is_some()));
            let has_shrunk = self.install(id, listing, manifest.as_ref());
            self.unconfirmed.add(id.clone());
            Ok::<bool, LoadError>(has_shrunk)
        };
        // The chain of a large day has many MB, and that of an old one seldom changes.
        let known = self.with_slot(id, |slot| slot.confirmed_by).flatten();
        let (has_shrunk, recorded) = join(install, self.read_chain(id, known)).await;
        let read_from = recorded.as_ref().and_then(|recorded| recorded.read_from);
        if has_shrunk? && known.is_some() && read_from.is_none() {
            // The query compares it with the whole chain.
            return Ok(());
        }
        self.confirm_by(id, recorded.as_ref());
        if !self.unconfirmed.has(id) {
            self.change_slot(id, |slot| slot.confirmed_by = read_from.or(known));
        }
        Ok(())
    }

    /// Finds the days of a tenant that have a table.
    async fn list_tenant(&self, tenant: &TenantId) -> Result<Vec<Day>, LoadError> {
        let failed = |source| LoadError::List { table: TableId { tenant: tenant.clone(), day: Day(0) }, source };
        let (days, chained) = try_join(self.find_days(tenant), chained_days(self.store.as_ref(), tenant)).await.map_err(failed)?;
        self.note_chains(tenant, &chained);
        Ok(days)
    }

    fn known_days(&self, tenant: &TenantId, first: Day, last: Day) -> Vec<Day> {
        self.live.read().get(tenant).into_iter().flat_map(|days| days.range(first..=last)).map(|(day, _)| *day).collect()
    }

    /// Replaces a table with its listing. Known objects keep their identity, so their cache entries stay valid.
    /// Returns whether it may lack an object that it had.
    fn install(&self, id: &TableId, mut listing: Listing, manifest: Option<&Manifest>) -> bool {
        listing.incoming.retain(|(name, _)| !manifest.is_some_and(|manifest| manifest.content.absorbed.contains(name)));
        let listed = ListingAge::Until(self.clock.monotonic() + SERVES);
        let (before, after) = self.change_slot(id, |slot| {
            let before = std::mem::take(&mut Arc::make_mut(&mut slot.table).objects);
            let known = before.iter().cloned().chain(std::mem::take(&mut slot.reported).into_values());
            let known: HashMap<String, Arc<DataObject>> = known.map(|object| (object.path.clone(), object)).collect();
            let object = |name: ObjectName, size| match known.get(&name.to_string()) {
                Some(object) => object.clone(),
                None => Arc::new(DataObject::new(self.next_id(), name, size)),
            };
            let turn = slot.turn.clone();
            let index = slot.table.index.clone();
            let summaries = slot.table.summaries.clone();
            *slot = Slot { listed, turn, ..Slot::listed(id.clone(), listing, object) };
            Arc::make_mut(&mut slot.table).summaries = summaries;
            self.follow_in(slot, manifest, object);
            slot.keep_for_reading();
            // An index that is still the same stays open.
            if let Some(index) = index {
                match &mut Arc::make_mut(&mut slot.table).index {
                    Some(newest) if newest.name() == index.name() && !index.is_damaged() => *newest = index,
                    _ => index.forget(),
                }
            }
            slot.table.objects.iter().for_each(|object| object.is_queued.store(false, Ordering::Relaxed));
            (before, slot.table.objects.clone())
        });
        let ids = |objects: &[Arc<DataObject>]| objects.iter().map(|object| object.id).collect::<HashSet<u64>>();
        let (old, new) = (ids(&before), ids(&after));
        after.iter().filter(|object| !old.contains(&object.id)).for_each(|object| self.note_live(object));
        // An idle table may just have been evicted.
        let was_empty = before.is_empty();
        let gone: Vec<_> = before.into_iter().filter(|object| !new.contains(&object.id)).collect();
        self.count_out(&gone);
        was_empty || !gone.is_empty()
    }

    /// The listed table plus the objects reported by ingesters.
    async fn with_reported(&self, id: &TableId, reported: &[&(ObjectName, u64, bool)]) -> Arc<Table> {
        let (mut table, mut beside) = self.change_slot(id, |slot| {
            let live: HashSet<&str> = slot.table.objects.iter().map(|object| object.path.as_str()).collect();
            let mut beside = Vec::new();
            for (name, size, is_stored) in reported {
                let path = name.to_string();
                if live.contains(path.as_str()) || slot.absorbs(name) {
                    continue;
                }
                let known = slot.reported.get(&path).cloned();
                let object = known.unwrap_or_else(|| Arc::new(DataObject::new(self.next_id(), name.clone(), *size)));
                object.is_queued.store(!is_stored, Ordering::Relaxed);
                beside.push(object);
            }
            slot.reported = beside.iter().map(|object| (object.path.clone(), object.clone())).collect();
            (slot.table.clone(), beside)
        });
        if beside.is_empty() {
            return table;
        }
        // Objects reported as queued may have been joined and uploaded before the listing.
        let mut joined: HashSet<String> = HashSet::new();
        let mut names: Vec<&ObjectName> = beside.iter().map(|object| &object.name).collect();
        names.sort_unstable();
        for object in table.objects.iter().filter(|stored| covers_any(&stored.name, &names)) {
            if let Ok(footer) = self.load_footer(object).await {
                joined.extend(footer.info.replaces);
            }
        }
        beside.retain(|object| !joined.contains(&object.path));
        Arc::make_mut(&mut table).objects.extend(beside);
        table
    }

    /// Reads a queued object from its ingester. `None` means read it from the store instead.
    pub(super) async fn read_queued(&self, object: &DataObject, ranges: &[Range<u64>]) -> Option<Result<Vec<Bytes>, ReadError>> {
        let reading = self.mode.reader().filter(|_| object.is_queued.load(Ordering::Relaxed))?;
        let read = (reading.queued)(object.path.clone(), ranges.to_vec()).await;
        if read.is_err() {
            self.misses.fetch_add(1, Ordering::Release);
        }
        match read {
            // It was uploaded meanwhile.
            Err(StoreError::NotFound(_)) => None,
            read => Some(read.map_err(|source| ReadError::Store { path: object.path.clone(), source: Arc::new(source) })),
        }
    }
}
