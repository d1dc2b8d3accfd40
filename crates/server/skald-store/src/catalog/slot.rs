//! The catalogue's state for one table.

use super::{DataObject, Table, TableSummary};
use crate::hash_chain::{ChainSize, Change};
use crate::manifest::{AbsorbedNames, Listing, Manifest, MergedTimes};
use crate::{ObjectName, TableId};
use skald_model::Timestamp;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex as AsyncMutex;

/// Maximum duration of an index build. An object up to this much older than the newest manifest may be missing from it.
const BUILDING_MAX: Duration = Duration::from_secs(3600);

pub(super) struct Slot {
    /// The snapshot given to readers.
    pub(super) table: Arc<Table>,
    pub(super) manifest: ManifestState,
    pub(super) listed: ListingAge,
    pub(super) files: StoredFiles,
    /// The hash chain whose live objects a querier found in the table when it last listed that.
    pub(super) confirmed_by: Option<ChainSize>,
    /// Objects reported by ingesters but not listed yet, by name.
    pub(super) reported: HashMap<String, Arc<DataObject>>,
    /// Held while reading or publishing the manifest.
    pub(super) turn: Arc<AsyncMutex<()>>,
}

/// How current the listing of a table is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ListingAge {
    /// Only the name of its folder is known.
    Never,
    /// A refresh skips it until this time of the monotonic clock.
    Until(Duration),
    /// It must be listed before its next use.
    Outdated,
}

/// What is known of the newest manifest.
pub(super) enum ManifestState {
    /// In the store, but not needed yet.
    Unread(FreshObjects),
    /// Read or published by this process, or known not to exist.
    Known(InheritedState),
    /// It could not be read at this time of the monotonic clock.
    Failed(Duration),
}

/// Live objects of a table that its index does not cover.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Uncovered {
    pub objects: usize,
    /// Their total size.
    pub bytes: u64,
    /// The index is damaged, so every object counts as uncovered.
    pub is_damaged: bool,
}

/// Objects too new to be named by the unread manifest.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct FreshObjects {
    pub(super) objects: usize,
    pub(super) bytes: u64,
}

impl FreshObjects {
    pub(super) fn add(&mut self, size: u64) {
        self.objects += 1;
        self.bytes += size;
    }
}

/// State that the next manifest inherits from the newest one.
#[derive(Debug, Clone, Default)]
pub(super) struct InheritedState {
    pub(super) absorbed: AbsorbedNames,
    pub(super) merged: MergedTimes,
    pub(super) changes: Vec<Change>,
}

/// The table's files other than live incoming objects.
#[derive(Debug, Default)]
pub(super) struct StoredFiles {
    /// Sizes by number.
    pub(super) manifests: BTreeMap<u64, u64>,
    /// Index files, summaries, merged objects, and incoming objects that were absorbed.
    pub(super) others: BTreeSet<String>,
}

impl StoredFiles {
    pub(super) fn is_empty(&self) -> bool {
        self.manifests.is_empty() && self.others.is_empty()
    }

    pub(super) fn newest(&self) -> u64 {
        self.manifests.last_key_value().map_or(0, |(number, _)| *number)
    }
}

impl Slot {
    pub(super) fn new(id: TableId) -> Self {
        Slot {
            table: Arc::new(Table::new(id)),
            manifest: ManifestState::Known(InheritedState::default()),
            listed: ListingAge::Until(Duration::ZERO),
            files: StoredFiles::default(),
            confirmed_by: None,
            reported: HashMap::new(),
            turn: Arc::default(),
        }
    }

    pub(super) fn unlisted(id: TableId) -> Self {
        Slot { listed: ListingAge::Never, manifest: ManifestState::Unread(FreshObjects::default()), ..Slot::new(id) }
    }

    /// Builds a slot from a listing. `object` constructs a live object from its name and size.
    pub(super) fn listed(id: TableId, listing: Listing, mut object: impl FnMut(ObjectName, u64) -> Arc<DataObject>) -> Self {
        let mut slot = Slot::new(id);
        slot.files = stored_files(&listing);
        if listing.needs_manifest() {
            let newest = listing.manifests.values().next_back();
            let is_fresh = |modified: Timestamp| newest.is_none_or(|newest| modified.plus(BUILDING_MAX) > newest.modified);
            let mut fresh = FreshObjects::default();
            listing.incoming.iter().filter(|(_, meta)| is_fresh(meta.modified)).for_each(|(_, meta)| fresh.add(meta.size));
            slot.manifest = ManifestState::Unread(fresh);
        }
        let objects = listing.incoming.into_iter().map(|(name, meta)| object(name, meta.size));
        // `collect` would keep the memory of the listing, which also had the names of all absorbed objects.
        Arc::make_mut(&mut slot.table).objects.extend(objects);
        slot
    }

    /// Notes the newest manifest, if there is one.
    pub(super) fn know(&mut self, newest: Option<&Manifest>) {
        let table = Arc::make_mut(&mut self.table);
        table.manifest = newest.map_or(0, |manifest| manifest.number);
        table.summaries = TableSummary::all(newest.map_or(&[], |manifest| &manifest.content.summaries), &table.summaries);
        let absorbed = newest.map(|manifest| manifest.content.absorbed.clone()).unwrap_or_default();
        let merged = newest.map(|manifest| manifest.content.merged.clone()).unwrap_or_default();
        let changes = newest.iter().flat_map(|manifest| &manifest.content.changes).cloned().collect();
        self.manifest = ManifestState::Known(InheritedState { absorbed, merged, changes });
    }

    /// Frees what only a process that publishes manifests and deletes files needs.
    pub(super) fn keep_for_reading(&mut self) {
        self.files.others.clear();
        if let ManifestState::Known(inherited) = &mut self.manifest {
            inherited.changes = Vec::new();
        }
    }

    pub(super) fn needs_listing(&self) -> bool {
        !matches!(self.listed, ListingAge::Until(_))
    }

    pub(super) fn knows_manifest(&self) -> bool {
        matches!(self.manifest, ManifestState::Known(_))
    }

    /// Whether the newest manifest is known to absorb this name.
    pub(super) fn absorbs(&self, name: &ObjectName) -> bool {
        matches!(&self.manifest, ManifestState::Known(current) if current.absorbed.contains(name))
    }

    /// Makes a new object live.
    pub(super) fn add(&mut self, object: Arc<DataObject>) {
        if let ManifestState::Unread(fresh) = &mut self.manifest {
            fresh.add(object.size);
        }
        Arc::make_mut(&mut self.table).objects.push(object);
    }

    /// Counts the objects that the index does not cover.
    pub(super) fn uncovered(&self, is_stored: impl Fn(&DataObject) -> bool) -> Uncovered {
        match &self.manifest {
            ManifestState::Failed(_) => Uncovered::default(),
            ManifestState::Unread(fresh) => Uncovered { objects: fresh.objects, bytes: fresh.bytes, is_damaged: false },
            ManifestState::Known(_) => {
                let is_damaged = self.table.index.as_ref().is_some_and(|index| index.is_damaged());
                let uncovered = self.table.objects.iter().filter(|object| is_stored(object) && (is_damaged || !object.is_named()));
                let (objects, bytes) = uncovered.fold((0, 0), |(objects, bytes), object| (objects + 1, bytes + object.size));
                Uncovered { objects, bytes, is_damaged }
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.listed != ListingAge::Never && self.table.objects.is_empty() && self.files.is_empty() && self.reported.is_empty()
    }

    /// Whether the manifest must be read before readers get the table. `now` is monotonic time.
    pub(super) fn needs_reading(&self, now: Duration, pause: Duration) -> bool {
        match self.manifest {
            ManifestState::Unread(_) => true,
            ManifestState::Known(_) => self.listed == ListingAge::Outdated,
            ManifestState::Failed(at) => now.saturating_sub(at) >= pause,
        }
    }
}

/// Files other than incoming objects.
pub(super) fn stored_files(listing: &Listing) -> StoredFiles {
    let merged = listing.merged.iter().map(|(_, meta)| meta);
    StoredFiles {
        manifests: listing.manifests.iter().map(|(number, meta)| (*number, meta.size)).collect(),
        others: merged.chain(&listing.index).map(|meta| meta.name.clone()).collect(),
    }
}
