//! The result cache: per-object partial states that later queries can reuse.
//!
//! Data objects are immutable, so a leaf's state over one is too, and the next query with the same [fragment](RangeLeaf::fragment) can
//! reuse it. In-memory rows are never cached. Nor is an object with rows excluded from this query: duplicates depend on the other sources,
//! and an unreadable block may be readable later.

use crate::metrics::Metrics;
use crate::request::caller::Caller;
use crate::request::stats::CacheStats;
use crate::sources::Sources;
use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{DefaultHashBuilder, OptionsBuilder, Weighter};
use skald_logql::exec::{PartialState, RangeLeaf};
use skald_model::Timestamp;
use skald_store::{Catalog, DataObject};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// An entry may use at most the cache size divided by this.
const ENTRY_SHARE: u64 = 16;
/// Each shard has its own lock and share of the capacity. A shard rejects entries larger than itself, so there must be few enough shards
/// for the largest entry to fit.
const SHARDS: usize = ENTRY_SHARE as usize / 2;
/// Estimated number of entries.
const ITEMS: usize = 1024;
/// Approximate size of an entry, excluding its state and fragment.
const ENTRY_OVERHEAD: u64 = 128;

/// A size-limited cache of partial states. Entries not used recently are evicted first.
pub(crate) struct ResultCache {
    entries: Cache<Key, Arc<PartialState>, Weight>,
    /// Largest entry; larger ones would push out too many others.
    entry_max: u64,
    /// The catalogue's removal count when the entries were last pruned.
    removals: AtomicU64,
    metrics: Metrics,
}

/// Identifies a state. An object id belongs to one tenant and is never reused within a process.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Key {
    object: u64,
    /// Whether streams carry the name of their tenant.
    is_named: bool,
    fragment: Arc<str>,
}

#[derive(Clone)]
struct Weight;

impl Weighter<Key, Arc<PartialState>> for Weight {
    fn weight(&self, key: &Key, state: &Arc<PartialState>) -> u64 {
        // A query's keys share the fragment, but each is charged for it because the others may be evicted.
        state.heap_bytes() as u64 + key.fragment.len() as u64 + ENTRY_OVERHEAD
    }
}

impl ResultCache {
    /// Holds up to `size` bytes; 0 disables the cache.
    pub(crate) fn new(size: u64, metrics: Metrics) -> Self {
        let options = OptionsBuilder::new().estimated_items_capacity(ITEMS).weight_capacity(size).shards(SHARDS).build();
        let options = options.expect("both capacities are set");
        let entries = Cache::with_options(options, Weight, DefaultHashBuilder::default(), DefaultLifecycle::default());
        let entry_max = size / ENTRY_SHARE;
        metrics.result_cache_limit.set(size as i64);
        ResultCache { entries, entry_max, removals: AtomicU64::new(0), metrics }
    }

    /// Evicts the states of removed objects, which would only waste space.
    fn follow(&self, catalog: &Catalog) {
        let removals = catalog.removals();
        if self.removals.swap(removals, Ordering::Relaxed) != removals {
            let live = catalog.object_ids();
            self.entries.retain(|key, _| live.contains(&key.object));
            self.metrics.result_cache_bytes.set(self.entries.weight() as i64);
        }
    }
}

/// One query leaf's view of the cache.
pub(crate) struct Shelf {
    cache: Arc<ResultCache>,
    fragment: Arc<str>,
    is_named: bool,
    /// Whether the leaf has a single window, and so can only use states of whole objects.
    whole_only: bool,
    stored: AtomicU64,
    stored_bytes: AtomicU64,
}

/// The result of a cache lookup for one object.
pub(crate) enum Known {
    Found(Arc<PartialState>),
    /// A miss. The state can be cached once all its rows, which lie between these times, are counted.
    Wanted(Timestamp, Timestamp),
    /// Not cacheable.
    Alone,
}

impl Shelf {
    /// `None` if the leaf is not cacheable, or the cache is disabled or bypassed.
    pub(crate) fn of(cache: &Arc<ResultCache>, catalog: &Catalog, caller: &Caller, leaf: &RangeLeaf) -> Option<Self> {
        let fragment = leaf.fragment().filter(|_| cache.entry_max > 0 && caller.takes_cached())?.clone();
        cache.follow(catalog);
        let (is_named, whole_only) = (caller.tenants().len() > 1, leaf.has_one_window());
        let (stored, stored_bytes) = (AtomicU64::new(0), AtomicU64::new(0));
        Some(Shelf { cache: cache.clone(), fragment, is_named, whole_only, stored, stored_bytes })
    }

    fn key(&self, object: &DataObject) -> Key {
        Key { object: object.id(), is_named: self.is_named, fragment: self.fragment.clone() }
    }

    /// Looks up each object of `sources`, in order.
    pub(crate) fn look_up(&self, sources: &Sources) -> (Vec<Known>, CacheStats) {
        let mut stats = CacheStats { requests: 1, ..CacheStats::default() };
        let known = spans(sources).into_iter().zip(&sources.objects).enumerate().map(|(number, (span, open))| {
            let is_outside = sources.outside.contains(&number);
            let Some((min, max)) = span.filter(|_| !sources.partial.contains(&number)).filter(|_| !is_outside || !self.whole_only) else {
                return Known::Alone;
            };
            stats.requested += 1;
            match self.cache.entries.get(&self.key(&open.object)) {
                Some(state) => {
                    stats.found += 1;
                    stats.received_bytes += state.heap_bytes() as u64;
                    Known::Found(state)
                }
                None if is_outside => Known::Alone,
                None => Known::Wanted(min, max),
            }
        });
        let known = known.collect();
        self.cache.metrics.result_cache_hits.inc_by(stats.found);
        self.cache.metrics.result_cache_misses.inc_by(stats.requested - stats.found);
        (known, stats)
    }

    /// Caches an object's state, unless it is too large.
    pub(crate) fn keep(&self, object: &DataObject, state: Arc<PartialState>) {
        let (key, bytes) = (self.key(object), state.heap_bytes() as u64);
        if Weight.weight(&key, &state) <= self.cache.entry_max {
            self.cache.entries.insert(key, state);
            self.cache.metrics.result_cache_bytes.set(self.cache.entries.weight() as i64);
            self.stored.fetch_add(1, Ordering::Relaxed);
            self.stored_bytes.fetch_add(bytes, Ordering::Relaxed);
        }
    }

    /// Stats for the states cached so far.
    pub(crate) fn kept(&self) -> CacheStats {
        let (stored, stored_bytes) = (self.stored.load(Ordering::Relaxed), self.stored_bytes.load(Ordering::Relaxed));
        CacheStats { stored, stored_bytes, ..CacheStats::default() }
    }
}

/// The time span of each object's rows. `None` if it has no rows, or if some are deleted or duplicates.
fn spans(sources: &Sources) -> Vec<Option<(Timestamp, Timestamp)>> {
    let mut spans = vec![None; sources.objects.len()];
    let mut repeats = vec![false; sources.objects.len()];
    for run in sources.streams.iter().flat_map(|stream| &stream.runs) {
        let Some(object) = run.place.object() else { continue };
        repeats[object] |= run.keep.is_some();
        let (min, max) = spans[object].unwrap_or((run.min, run.max));
        spans[object] = Some((min.min(run.min), max.max(run.max)));
    }
    spans.into_iter().zip(repeats).map(|(span, repeats)| span.filter(|_| !repeats)).collect()
}

#[cfg(test)]
mod tests;
