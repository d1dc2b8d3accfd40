//! Taking tables away, and files that nobody needs any more.

use super::slot::{Listed, ManifestState, Slot, stored_files};
use super::{Catalog, DataObject, Publisher, TableError};
use crate::hash_chain::{ObjectRecord, Reason, Step};
use crate::manifest::{self, Content, GRACE, LoadError, Manifest};
use crate::{ManifestName, StoreError, TableId};
use skald_model::seam::Random;
use skald_model::{Day, TenantId, Timestamp};
use std::collections::{BTreeSet, HashSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// An object that is no longer live and whose file is to go.
pub(super) struct Retired {
    pub(super) object: Arc<DataObject>,
    /// Not before this time of the monotonic clock.
    due: Duration,
}

impl Catalog {
    /// Removes all objects of a tenant's day for new readers, and gives their bytes.
    ///
    /// What removes them is a manifest that absorbs every object. All files stay until [`Catalog::tidy`] finds that the delay is over; until then a
    /// manifest that absorbs nothing brings the day back. As long as anything of the day exists, so does what says that it is not live. Objects that
    /// are flushed later are live, and a later call removes them.
    ///
    /// # Errors
    /// When the manifest is not published; the day is as it was.
    pub async fn remove_day(&self, tenant: &TenantId, day: Day, by: &Publisher) -> Result<u64, TableError> {
        let id = TableId { tenant: tenant.clone(), day };
        self.read_manifest(&id).await;
        let turn = {
            let live = self.live.read();
            let Some(slot) = live.get(tenant).and_then(|days| days.get(&day)) else { return Ok(0) };
            if slot.listed == Listed::Never {
                return Err(TableError::Unknown(id));
            }
            slot.turn.clone()
        };
        let _turn = turn.lock().await;
        let (previous, content, objects) = self.change_slot(&id, |slot| {
            let objects = slot.table.objects.clone();
            // What the newest manifest absorbs may still be there; it is among the other files then.
            let left = objects.iter().map(|object| &object.path).chain(&slot.files.others).filter(|path| path.contains("/incoming/"));
            let mut absorbed: BTreeSet<String> = left.cloned().collect();
            if let ManifestState::Known(current) = &slot.manifest {
                // Readers may still hold what an earlier removal took away.
                absorbed.extend(current.absorbed.iter().cloned());
            }
            // Without a readable manifest, any merged object may be live.
            let merged = slot.files.others.iter().filter(|path| slot.table.problem.is_some() && path.contains("/merged/"));
            let removed = objects.iter().map(|object| &object.path).chain(merged).map(|path| ObjectRecord::named(path)).collect();
            let changes = self.changes_with(slot.carried(), vec![Step::new(Reason::Retention, removed, Vec::new())], by);
            let content = Content { absorbed: absorbed.into_iter().collect(), changes, ..Content::default() };
            (slot.files.newest(), content, objects)
        });
        if objects.is_empty() && !self.has_problem(&id) {
            return Ok(0);
        }
        let manifest = self.publish_manifest(&id, previous, content, by).await?;
        let ids: HashSet<u64> = objects.iter().map(|object| object.id).collect();
        let gone = self.change_slot(&id, |slot| {
            slot.know(Some(&manifest));
            let table = Arc::make_mut(&mut slot.table);
            // What an upload swapped meanwhile was retired by it.
            let (gone, stays): (Vec<_>, Vec<_>) = table.objects.drain(..).partition(|object| ids.contains(&object.id));
            table.objects = stays;
            table.problem = None;
            // The cache is no reader.
            table.index.take().iter().for_each(|index| index.forget());
            gone
        });
        self.withdraw(&id, &gone);
        Ok(gone.iter().map(|object| object.size).sum())
    }

    /// Leaves objects that were just taken out of their table to [`Catalog::tidy`].
    pub(super) fn withdraw(&self, id: &TableId, gone: &[Arc<DataObject>]) {
        self.change_slot(id, |slot| slot.files.others.extend(gone.iter().map(|object| object.path.clone())));
        self.count_out(gone);
        if !self.is_shared {
            self.withdrawn.lock().extend(gone.iter().map(Arc::downgrade));
        }
    }

    fn has_problem(&self, id: &TableId) -> bool {
        let live = self.live.read();
        live.get(&id.tenant).and_then(|days| days.get(&id.day)).is_some_and(|slot| slot.table.problem.is_some())
    }

    /// Takes over objects that were just taken out of their table. Their files stay for `delay`, and as long as a reader holds them.
    pub(super) fn retire(&self, gone: Vec<Arc<DataObject>>, delay: Duration) {
        self.count_out(&gone);
        self.delete_later(gone, delay);
    }

    pub(super) fn delete_later(&self, objects: Vec<Arc<DataObject>>, delay: Duration) {
        let due = self.clock.monotonic().saturating_add(delay);
        let mut retired = self.retired.lock();
        retired.extend(objects.into_iter().map(|object| Retired { object, due }));
        self.metrics.retired.set(retired.len() as i64);
    }

    /// Deletes the objects that others replaced, that are due, and that no reader holds any more. The others go at a later call.
    ///
    /// # Errors
    /// When the store fails; what was not deleted is tried again at the next call.
    pub async fn sweep(&self) -> Result<(), StoreError> {
        let mut free: Vec<(u64, String)> = {
            let retired = self.retired.lock();
            // A footer that was opened while its object was retired came into the cache after it was taken out.
            retired.iter().for_each(|retired| self.forget(&retired.object));
            let now = self.clock.monotonic();
            let free = retired.iter().filter(|retired| retired.due <= now && Arc::strong_count(&retired.object) == 1);
            free.map(|retired| (retired.object.id, retired.object.path.clone())).collect()
        };
        // What lies on the local disk alone can go while the store is away.
        free.sort_by_key(|(_, path)| self.store.is_stored(path));
        for (id, path) in free {
            self.store.delete(&path).await?;
            let mut retired = self.retired.lock();
            retired.retain(|retired| retired.object.id != id);
            self.metrics.retired.set(retired.len() as i64);
        }
        Ok(())
    }

    /// Whether a reader may still work with objects of a day that was removed.
    fn is_held(&self, id: &TableId) -> bool {
        let mut withdrawn = self.withdrawn.lock();
        withdrawn.retain(|object| object.strong_count() > 0);
        withdrawn.iter().filter_map(Weak::upgrade).any(|object| object.name.table == *id)
    }

    /// Names of a table's objects that [`Catalog::sweep`] will delete.
    pub(super) fn retired_names(&self, id: &TableId) -> HashSet<String> {
        let retired = self.retired.lock();
        retired.iter().filter(|retired| retired.object.name.table == *id).map(|retired| retired.object.path.clone()).collect()
    }

    /// Deletes files of a table in this order, and forgets them.
    async fn delete_files(&self, id: &TableId, files: &[String]) -> Result<(), StoreError> {
        for name in files {
            self.store.delete(name).await?;
        }
        self.change_slot(id, |slot| {
            let gone: HashSet<&str> = files.iter().map(String::as_str).collect();
            slot.files.others.retain(|name| !gone.contains(name.as_str()));
            slot.files
                .manifests
                .retain(|number, _| !gone.contains(ManifestName { table: id.clone(), number: *number }.to_string().as_str()));
            if matches!(slot.manifest, ManifestState::Known(_)) && !slot.files.manifests.contains_key(&slot.table.manifest) {
                slot.know(None);
            }
        });
        Ok(())
    }

    /// Tables that may have files which nobody needs: those that do not consist of live objects, one manifest and one index.
    pub fn untidy_tables(&self) -> Vec<TableId> {
        let live = self.live.read();
        let slots = live.values().flat_map(|days| days.values());
        let is_untidy = |slot: &&Slot| {
            let (table, others) = (&slot.table, &slot.files.others);
            let is_odd = match slot.manifest {
                ManifestState::Known(_) => {
                    let merged = table.objects.iter().filter(|object| !object.name.is_incoming()).count();
                    table.objects.is_empty() || others.len() != merged + usize::from(table.index.is_some())
                }
                // Which merged objects are live is not known.
                ManifestState::Unread(_) | ManifestState::Failed(_) => {
                    let merged = others.iter().filter(|name| name.contains("/merged/")).count();
                    table.objects.len() + merged == 0 || others.len() != merged + 1
                }
            };
            is_odd || slot.files.manifests.len() > 1
        };
        let untidy = slots.filter(|slot| slot.listed != Listed::Never).filter(is_untidy);
        untidy.map(|slot| slot.table.id.clone()).collect()
    }

    /// Deletes the files of a table that nobody needs any more, and gives how many these were. `now` is the time by the clock of the store,
    /// see [`Catalog::store_now`]. Before index files or merged objects go that no manifest names, the newest manifest gets a successor that says the same: who
    /// put them, and has not published them yet, finds its number taken. What [`Catalog::remove_day`] removed goes after `delay`, and not as long as a reader holds some of it.
    /// The objects named in `spared` stay.
    ///
    /// # Errors
    /// When the store fails, or a manifest that is kept cannot be read: what it names is not known then, and nothing is deleted.
    pub async fn tidy(
        &self,
        id: &TableId,
        now: Timestamp,
        delay: Duration,
        spared: &HashSet<String>,
        by: &Publisher,
    ) -> Result<usize, TidyError> {
        // Who does not know which objects are live must not delete what says so.
        self.read_manifest(id).await;
        let turn = self.change_slot(id, |slot| slot.turn.clone());
        let _turn = turn.lock().await;
        if self.is_held(id) {
            return Ok(0);
        }
        let listing = manifest::list_table(self.store.as_ref(), id).await?;
        let mut kept = Vec::new();
        for number in manifest::kept(&listing, now) {
            let size = listing.manifests[&number].size;
            kept.push(manifest::read_manifest(self.store.as_ref(), id, number, size).await?);
        }
        if !self.change_slot(id, |slot| matches!(slot.manifest, ManifestState::Known(_))) {
            return Ok(0);
        }
        if self.change_slot(id, |slot| slot.table.manifest) != kept.last().map_or(0, |newest| newest.number) {
            // Another process has published. Following its manifest with our own idea of the objects would undo its work.
            self.invalidate(id);
            return Ok(0);
        }
        if kept.is_empty() && !listing.incoming.is_empty() {
            // Without a manifest to succeed, nothing would stop a sleeping publisher from naming deleted files.
            return Ok(0);
        }
        // Other processes may work for so long by what they listed before.
        let delay = if self.is_shared { delay.max(GRACE) } else { delay };
        let mut garbage = manifest::garbage(&listing, &kept, now, delay);
        let mut staying = self.retired_names(id);
        staying.extend(garbage.iter().filter(|name| spared.contains(*name)).cloned());
        // Without the manifest that removed the day, an object that stays would be live again.
        if !staying.is_empty() && kept.last().is_some_and(Manifest::removes_all) {
            return Ok(0);
        }
        garbage.retain(|name| !staying.contains(name));
        self.change_slot(id, |slot| {
            slot.files = stored_files(&listing);
            // Whatever the listing says, what readers are given stays.
            let live: HashSet<&str> = slot.table.objects.iter().map(|object| object.path.as_str()).collect();
            garbage.retain(|name| !live.contains(name.as_str()));
            if let ManifestState::Known(current) = &slot.manifest {
                let is_left = |name: &str| current.absorbed.contains(name) && !live.contains(name);
                slot.files.others.extend(listing.incoming.iter().map(|(_, meta)| &meta.name).filter(|name| is_left(name)).cloned());
            }
        });
        let is_unnamed = |name: &String| name.contains("/index/") || name.contains("/merged/");
        if let Some(newest) = kept.pop()
            && !newest.removes_all()
            && garbage.iter().any(is_unnamed)
        {
            let manifest = self.publish_manifest(id, newest.number, newest.content, by).await.map_err(TidyError::Publish)?;
            self.change_slot(id, |slot| slot.know(Some(&manifest)));
        }
        self.delete_files(id, &garbage).await.map_err(TidyError::Delete)?;
        Ok(garbage.len())
    }

    /// What time it is by the clock that dates objects.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn store_now(&self, random: &dyn Random) -> Result<Timestamp, StoreError> {
        manifest::store_now(self.store.as_ref(), random).await
    }
}

/// Why files that nobody needs were not deleted.
#[derive(Debug, thiserror::Error)]
pub enum TidyError {
    /// What is needed is not known.
    #[error("find out which files are needed")]
    Load(#[from] LoadError),
    /// The newest manifest has no successor.
    #[error("publish the manifest again")]
    Publish(#[source] TableError),
    /// The store did not delete one.
    #[error("delete a file that nobody needs")]
    Delete(#[source] StoreError),
}

impl TidyError {
    /// What the caller can do about it.
    pub fn kind(&self) -> skald_model::ErrorKind {
        match self {
            Self::Load(source) => source.kind(),
            Self::Publish(source) => source.kind(),
            Self::Delete(source) => source.kind(),
        }
    }
}
