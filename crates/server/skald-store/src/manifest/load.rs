//! Loads a table's live files.

use super::text::BYTES_MAX;
use super::{Content, Manifest, ManifestError, NamedFile};
use crate::hash_chain::{self, ChainError, History};
use crate::{ManifestName, ObjectMeta, ObjectName, ObjectStore, Origin, StoreError, TableFile, TableId};
use skald_model::ErrorKind;
use std::collections::{BTreeMap, HashMap};
use tokio::sync::Semaphore;

/// Maximum listings when the newest manifest vanishes before it is read. Each retry implies that a whole grace period has passed.
pub(crate) const LISTINGS_MAX: u32 = 5;
const BYTES_PER_PERMIT: u64 = 128 << 10;
/// Enough for about four days of 1 TB.
const PERMITS: u64 = 16;

/// A table's files, by type.
#[derive(Debug, Clone, Default)]
pub struct Listing {
    /// Flushed objects.
    pub incoming: Vec<(ObjectName, ObjectMeta)>,
    pub merged: Vec<(ObjectName, ObjectMeta)>,
    /// Index files and summaries.
    pub index: Vec<ObjectMeta>,
    /// Manifests by number.
    pub manifests: BTreeMap<u64, ObjectMeta>,
    /// Names that are not ours.
    pub foreign: Vec<String>,
}

/// A table's state in the store.
#[derive(Debug, Clone)]
pub struct TableFiles {
    /// All files, live or not.
    pub listing: Listing,
    /// The newest manifest.
    pub manifest: Option<Manifest>,
}

/// Why a table could not be read.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The listing failed.
    #[error("list table '{table}'")]
    List {
        table: TableId,
        #[source]
        source: StoreError,
    },
    /// Reading the manifest failed.
    #[error("read manifest '{path}'")]
    Read {
        /// Full name.
        path: String,
        #[source]
        source: StoreError,
    },
    /// The manifest is damaged.
    #[error("manifest '{path}' is damaged")]
    Damaged {
        /// Full name.
        path: String,
        #[source]
        source: ManifestError,
    },
    /// On every attempt, the newest manifest vanished before it was read.
    #[error("the newest manifest of table '{0}' was gone each time that it was read")]
    Vanishing(TableId),
    /// There is no manifest, although the hash chain knows of one.
    #[error("the manifest of table '{0}' is missing; skald fsck --rebuild makes a new one")]
    Missing(TableId),
    /// The hash chain has objects as live that the table has not.
    #[error("table '{table}' lacks {objects} of its data objects; skald verify says more")]
    Lost { table: TableId, objects: usize },
    #[error("find out whether the table should have a manifest")]
    Chain(#[source] Box<ChainError>),
}

impl LoadError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::List { source, .. } | Self::Read { source, .. } => source.kind(),
            Self::Damaged { source, .. } => source.kind(),
            Self::Vanishing(_) => ErrorKind::Unavailable,
            Self::Missing(_) | Self::Lost { .. } => ErrorKind::Corrupt,
            Self::Chain(source) => source.kind(),
        }
    }
}

impl Listing {
    /// Classifies the files of one table.
    pub fn of(metas: Vec<ObjectMeta>) -> Self {
        let mut listing = Listing::default();
        for meta in metas {
            match meta.name.parse() {
                Ok(file) => listing.add(file, meta),
                Err(_) => listing.foreign.push(meta.name),
            }
        }
        listing
    }

    /// Whether only a manifest can say which of its objects are live.
    pub(crate) fn needs_manifest(&self) -> bool {
        !self.manifests.is_empty() || !self.merged.is_empty()
    }

    /// Whether it has no manifest, but a merged object that the hash chain has as live. Other merged objects are left over from a failed
    /// merge or a removed day. With a damaged chain, any of them may be live.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn lacks_manifest(&self, store: &dyn ObjectStore, table: &TableId) -> Result<bool, LoadError> {
        if !self.manifests.is_empty() || self.merged.is_empty() {
            return Ok(false);
        }
        let history = match hash_chain::read(store, table).await {
            Ok(chain) => History::of(&chain, &[]),
            Err(ChainError::Damaged(..)) => return Ok(true),
            Err(error) => return Err(LoadError::Chain(Box::new(error))),
        };
        Ok(self.merged.iter().any(|(_, meta)| history.objects.get(&meta.name).is_some_and(|known| known.is_live)))
    }

    /// Adds a file of the table under its name.
    pub(crate) fn add(&mut self, file: TableFile, meta: ObjectMeta) {
        match file {
            TableFile::Object(name) => match name.origin {
                Origin::Incoming { .. } => self.incoming.push((name, meta)),
                Origin::Merged { .. } => self.merged.push((name, meta)),
            },
            TableFile::Index(_) => self.index.push(meta),
            TableFile::Manifest(name) => drop(self.manifests.insert(name.number, meta)),
        }
    }
}

impl TableFiles {
    /// Live objects and their sizes: incoming ones in name order, then the others that the manifest names.
    pub fn live(&self) -> Vec<(ObjectName, u64)> {
        let incoming = self.listing.incoming.iter().map(|(name, meta)| (name.clone(), meta.size));
        match &self.manifest {
            Some(manifest) => live(incoming, &manifest.content),
            None => incoming.collect(),
        }
    }
}

/// `(incoming − absorbed − objects) ∪ objects`, incoming ones first.
pub(crate) fn live(incoming: impl Iterator<Item = (ObjectName, u64)>, content: &Content) -> Vec<(ObjectName, u64)> {
    let mut named: HashMap<&str, &NamedFile> = content.objects.iter().map(|file| (file.name.as_str(), file)).collect();
    let mut live = Vec::new();
    for (name, size) in incoming {
        let path = name.to_string();
        match named.remove(path.as_str()) {
            Some(file) => live.push((name, file.size)),
            None if content.absorbed.contains(&name) => {}
            None => live.push((name, size)),
        }
    }
    // Include objects that were not listed, so that a missing one is reported when it is read.
    let beside = content.objects.iter().filter(|file| named.contains_key(file.name.as_str()));
    live.extend(beside.filter_map(|file| Some((file.name.parse().ok()?, file.size))));
    live
}

/// Lists a table. Incoming objects are seen before manifests, because listings are paged in name order and `incoming` sorts before
/// `manifest`.
///
/// # Errors
/// When the store fails.
pub async fn list_table(store: &dyn ObjectStore, table: &TableId) -> Result<Listing, LoadError> {
    let listed = store.list(&format!("{table}/")).await;
    listed.map(Listing::of).map_err(|source| LoadError::List { table: table.clone(), source })
}

/// Lists a table, and then reads its newest manifest.
///
/// This order misses nothing during a merge. An incoming object is deleted only after the manifest naming its replacement is published, so
/// either the listing has the object or the manifest has the replacement. A manifest that vanishes before it is read has a successor, so
/// the table is listed again.
///
/// # Errors
/// See [`LoadError`].
pub async fn load_table(store: &dyn ObjectStore, table: &TableId) -> Result<TableFiles, LoadError> {
    load(store, table, None).await
}

/// Lets many tables load at once in little memory, for a process that only reads them.
pub(crate) struct TableLoader {
    /// One for each [`BYTES_PER_PERMIT`] of the manifests that are being fetched. Small ones need none.
    permits: Semaphore,
}

impl TableLoader {
    pub(crate) fn new() -> Self {
        TableLoader { permits: Semaphore::new(PERMITS as usize) }
    }

    /// Like [`load_table`]. Beside a manifest, the listing has only that and the incoming objects.
    pub(crate) async fn load(&self, store: &dyn ObjectStore, table: &TableId) -> Result<TableFiles, LoadError> {
        load(store, table, Some(self)).await
    }
}

async fn load(store: &dyn ObjectStore, table: &TableId, loader: Option<&TableLoader>) -> Result<TableFiles, LoadError> {
    for _ in 0..LISTINGS_MAX {
        let mut listing = list_table(store, table).await?;
        let Some((&number, &ObjectMeta { size, .. })) = listing.manifests.last_key_value() else {
            return Ok(TableFiles { listing, manifest: None });
        };
        let mut _permits = None;
        if let Some(loader) = loader {
            listing = Listing { manifests: listing.manifests.split_off(&number), incoming: listing.incoming, ..Listing::default() };
            _permits = loader.permits.acquire_many((size / BYTES_PER_PERMIT).min(PERMITS) as u32).await.ok();
        }
        match read_manifest(store, table, number, size).await {
            Ok(manifest) => return Ok(TableFiles { listing, manifest: Some(manifest) }),
            Err(LoadError::Read { source: StoreError::NotFound(_), .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Err(LoadError::Vanishing(table.clone()))
}

/// Reads one manifest.
///
/// # Errors
/// See [`LoadError`].
pub async fn read_manifest(store: &dyn ObjectStore, table: &TableId, number: u64, size: u64) -> Result<Manifest, LoadError> {
    let path = ManifestName { table: table.clone(), number }.to_string();
    if size > BYTES_MAX {
        return Err(LoadError::Damaged { path, source: ManifestError::TooLarge(size) });
    }
    match store.get_range(&path, 0..size).await {
        Ok(bytes) => Manifest::parse(table, number, &bytes).map_err(|source| LoadError::Damaged { path, source }),
        Err(source) => Err(LoadError::Read { path, source }),
    }
}
