//! Loads a table's manifest on first use.

use super::losses::ChainCheck;
use super::slot::{ListingAge, ManifestState, Slot};
use super::swap::covers;
use super::{Catalog, DataObject, Table};
use crate::manifest::{self, Content, LISTINGS_MAX, Listing, LoadError, Manifest, NamedFile};
use crate::{ManifestName, ObjectName, StoreError, TableId, TableIndex};
use futures::future::{OptionFuture, join};
use skald_model::chain;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tracing::warn;

/// Maximum tables that load at a time: a month.
pub(super) const LOADS_MAX: usize = 32;
/// Time before a table that could not be loaded is tried again.
pub(super) const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// The newest manifest of a table.
enum NewestManifest {
    /// The one that the table already follows.
    Unchanged,
    /// `None` if the table has no manifest.
    Read(Option<Box<Manifest>>),
}

impl Catalog {
    /// Returns the table after loading its newest manifest, or `None` if it is empty.
    pub async fn table(&self, id: &TableId) -> Option<Arc<Table>> {
        self.read_manifest(id).await;
        self.known_table(id)
    }

    /// Returns the table as currently known, without I/O.
    pub fn known_table(&self, id: &TableId) -> Option<Arc<Table>> {
        self.with_slot(id, |slot| slot.table.clone())
    }

    pub(super) fn needs_reading(&self, slot: &Slot) -> bool {
        slot.needs_reading(self.clock.monotonic(), RETRY_PAUSE)
    }

    /// Reads the newest manifest of a table, unless it is known or failed a short time ago.
    pub(super) async fn read_manifest(&self, id: &TableId) {
        self.load_if(id, ChainCheck::Later, |slot| self.needs_reading(slot)).await;
    }

    /// Brings a table up to date in one step, if it is due. One caller loads it, the others wait.
    pub(super) async fn load_if(&self, id: &TableId, check: ChainCheck, is_due: impl Fn(&Slot) -> bool) {
        let turn_if_due = || self.with_slot(id, |slot| is_due(slot).then(|| slot.turn.clone())).flatten();
        let Some(turn) = turn_if_due() else { return };
        let _turn = turn.lock().await;
        if turn_if_due().is_none() {
            return;
        }
        let _place = self.loads.acquire().await;
        let (retired, mut listing) = (self.retired_names(id), None);
        let is_checked = check == ChainCheck::Alongside && self.unconfirmed.has(id);
        let reading_chain = OptionFuture::from(is_checked.then(|| self.read_chain(id, None)));
        let (newest, recorded) = join(self.load(id, &mut listing), reading_chain).await;
        if let Err(error) = &newest {
            self.metrics.manifest_failures.inc();
            warn!(table = %id, error = chain(error), "cannot read the manifest of a table, entries may be missing from answers");
        }
        let gone = self.change_slot(id, |slot| {
            // A refresh that gets no listing leaves a working table as it is.
            let is_usable = listing.is_none() && slot.knows_manifest() && slot.listed != ListingAge::Outdated;
            let mut gone = listing.map(|listing| self.take_listing(slot, listing, &retired)).unwrap_or_default();
            match newest {
                Ok(NewestManifest::Unchanged) => {}
                Ok(NewestManifest::Read(manifest)) => {
                    self.metrics.manifests_read.inc_by(u64::from(manifest.is_some()));
                    gone.extend(self.follow_in(slot, manifest.as_deref(), |name, size| self.count_in(name, size)));
                }
                Err(_) if is_usable => {}
                Err(error) => {
                    slot.manifest = ManifestState::Failed(self.clock.monotonic());
                    Arc::make_mut(&mut slot.table).problem = Some(Arc::new(error));
                }
            }
            gone
        });
        if !gone.is_empty() {
            // The listing does not tell retention from loss.
            self.unconfirmed.add(id.clone());
        }
        self.count_out(&gone);
        if let Some(recorded) = recorded {
            self.confirm_by(id, recorded.as_ref());
        }
    }

    /// Finds the newest manifest. If that takes a listing, it is left in `listing`, even when the manifest cannot be read.
    async fn load(&self, id: &TableId, listing: &mut Option<Listing>) -> Result<NewestManifest, LoadError> {
        let state = |slot: &Slot| {
            (slot.table.manifest, slot.knows_manifest(), slot.files.manifests.last_key_value().map(|(number, size)| (*number, *size)))
        };
        let (followed, is_known, remembered) = self.with_slot(id, state).unwrap_or_default();
        // In a bucket, others may have published since.
        let mut newest = remembered.filter(|_| !self.mode.lists_on_demand());
        let mut was_missed = false;
        for _ in 0..LISTINGS_MAX {
            if newest.is_none() {
                let listed = manifest::list_table(self.store.as_ref(), id).await?;
                let found = listed.manifests.last_key_value().map(|(number, meta)| (*number, meta.size));
                // A listing that lags behind must not take the table back to an older manifest.
                if found.map_or(0, |(number, _)| number) < followed && self.has_manifest(id, followed).await? {
                    continue;
                }
                let is_missed = listed.lacks_manifest(self.store.as_ref(), id).await?;
                (newest, *listing) = (found, Some(listed));
                match (is_missed, std::mem::replace(&mut was_missed, is_missed)) {
                    // The first manifest may have been published since the listing.
                    (true, false) => continue,
                    (true, true) => return Err(LoadError::Missing(id.clone())),
                    (false, _) => {}
                }
            }
            let Some((number, size)) = newest.take() else { return Ok(NewestManifest::Read(None)) };
            if is_known && number == followed && remembered == Some((number, size)) {
                return Ok(NewestManifest::Unchanged);
            }
            match manifest::read_manifest(self.store.as_ref(), id, number, size).await {
                Err(LoadError::Read { source: StoreError::NotFound(_), .. }) => {}
                read => return read.map(|manifest| NewestManifest::Read(Some(Box::new(manifest)))),
            }
        }
        Err(LoadError::Vanishing(id.clone()))
    }

    async fn has_manifest(&self, id: &TableId, number: u64) -> Result<bool, LoadError> {
        let path = ManifestName { table: id.clone(), number }.to_string();
        match self.store.get_range(&path, 0..1).await {
            Ok(_) => Ok(true),
            Err(StoreError::NotFound(_)) => Ok(false),
            Err(source) => Err(LoadError::Read { path, source }),
        }
    }

    /// Applies a manifest and returns the objects that are no longer live. `object` constructs those known only from the manifest.
    pub(super) fn follow_in(
        &self,
        slot: &mut Slot,
        manifest: Option<&Manifest>,
        mut object: impl FnMut(ObjectName, u64) -> Arc<DataObject>,
    ) -> Vec<Arc<DataObject>> {
        let none = Content::default();
        let content = manifest.map_or(&none, |manifest| &manifest.content);
        slot.know(manifest);
        let table = Arc::make_mut(&mut slot.table);
        table.problem = None;
        table.index = content.index.last().map(|file| self.table_index(file));
        let places = content.objects.iter().enumerate().map(|(place, file)| (file.name.as_str(), place));
        let places: HashMap<&str, usize> = places.collect();
        let mut missing: HashSet<&str> = places.keys().copied().collect();
        let mut gone = Vec::new();
        table.objects.retain(|object| {
            let is_named = missing.remove(object.path.as_str());
            object.set_named(is_named);
            let is_live = is_named || (object.name.is_incoming() && !content.absorbed.contains(&object.name));
            if !is_live {
                gone.push(object.clone());
            }
            is_live
        });
        // Include objects that were not listed, so that a missing one is reported when it is read.
        let beside = content.objects.iter().filter(|file| missing.contains(file.name.as_str()));
        let beside = beside.filter_map(|file| Some((file.name.parse::<ObjectName>().ok()?, file.size)));
        // Skip objects that were joined during upload. The manifest named them back when the local folder was the store.
        let beside = beside.filter(|(name, _)| !name.is_incoming() || !table.objects.iter().any(|joined| covers(&joined.name, name)));
        let merged = beside.map(|(name, size)| object(name, size));
        let merged: Vec<_> = merged.inspect(|object| object.set_named(true)).collect();
        table.objects.extend(merged);
        for object in &table.objects {
            content.rows.get(&object.path).iter().for_each(|rows| object.set_rows(**rows));
        }
        // Objects newer than the manifest sort after those it names.
        table.objects.sort_by_cached_key(|object| places.get(object.path.as_str()).copied().unwrap_or(usize::MAX));
        slot.files.others.extend(gone.iter().map(|object| object.path.clone()));
        gone
    }

    pub(super) fn table_index(&self, file: &NamedFile) -> Arc<TableIndex> {
        Arc::new(TableIndex::new(self.caches.indexes(), file.name.clone(), file.size))
    }
}
