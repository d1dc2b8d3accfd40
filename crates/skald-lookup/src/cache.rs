//! Indexed tables, by their folder in the store.

use prometheus_client::metrics::gauge::Gauge;
use skald_logql::exec::Partners;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A table is used for this long before the store is asked for a newer version.
const FRESH_FOR: Duration = Duration::from_secs(5);
/// What an entry is charged besides its rows. The names of its columns can take half of this.
const ENTRY_BYTES: usize = 64 << 10;

/// Holds its largest table, and `bytes_max` of others. So no table is too large to be cached.
pub(crate) struct Cache {
    entries: BTreeMap<String, Entry>,
    bytes_max: usize,
    /// How many tables this process has changed.
    changes: u64,
    pub(crate) bytes: Gauge,
}

/// A moment before a listing began.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Stamp {
    time: Duration,
    changes: u64,
}

struct Entry {
    path: String,
    partners: Arc<Partners>,
    /// When it was last known to be current.
    listed: Stamp,
}

impl Cache {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Cache { entries: BTreeMap::new(), bytes_max, changes: 0, bytes: Gauge::default() }
    }

    pub(crate) fn stamp(&self, time: Duration) -> Stamp {
        Stamp { time, changes: self.changes }
    }

    /// Distrusts all listings so far, also those that are still running.
    pub(crate) fn expire(&mut self) {
        self.changes += 1;
    }

    pub(crate) fn fresh(&self, folder: &str, now: Stamp) -> Option<Arc<Partners>> {
        let Entry { partners, listed, .. } = self.entries.get(folder)?;
        (listed.changes == now.changes && now.time < listed.time + FRESH_FOR).then(|| partners.clone())
    }

    /// The table, if it has the version that a listing has shown.
    pub(crate) fn confirm(&mut self, folder: &str, path: &str, listed: Stamp) -> Option<Arc<Partners>> {
        let entry = self.entries.get_mut(folder).filter(|entry| entry.path == path)?;
        entry.listed = entry.listed.max(listed);
        Some(entry.partners.clone())
    }

    /// Makes room by dropping the tables that were not used for the longest.
    pub(crate) fn insert(&mut self, folder: &str, path: String, partners: Arc<Partners>, listed: Stamp) {
        self.entries.insert(folder.to_owned(), Entry { path, partners, listed });
        while self.sizes().sum::<usize>() - self.sizes().max().unwrap_or(0) > self.bytes_max {
            let others = self.entries.iter().filter(|(other, _)| *other != folder);
            let oldest = others.min_by_key(|(_, entry)| entry.listed).expect("one table always fits").0.clone();
            self.entries.remove(&oldest);
        }
        self.measure();
    }

    pub(crate) fn remove(&mut self, folder: &str) {
        self.entries.remove(folder);
        self.measure();
    }

    fn sizes(&self) -> impl Iterator<Item = usize> {
        self.entries.values().map(|entry| entry.partners.heap_bytes() + ENTRY_BYTES)
    }

    fn measure(&self) {
        self.bytes.set(self.sizes().sum::<usize>() as i64);
    }
}
