//! Reading and extending the chains in a store.

use super::{Chain, ChainDamage, Change, Hash, Hasher, Head, History};
use crate::manifest::{LoadError, TableFiles, load_table};
use crate::{Numbered, NumberedError, ObjectStore, StoreError, TableId};
use skald_block::{FormatError, verify_checksums};
use skald_model::seam::{CpuPool, run_on_pool};
use skald_model::{Day, ErrorKind, TenantId};
use std::collections::BTreeSet;
use tokio::sync::Semaphore;

/// Folder of the chains in a store.
pub const FOLDER: &str = "~chain/";
/// Maximum attempts while other processes are extending the chain.
const ATTEMPTS_MAX: usize = 10;
/// Bytes of an object that are hashed at a time.
const PIECE: u64 = 8 << 20;

/// Why a chain was not read or extended.
#[derive(Debug, thiserror::Error)]
pub enum ChainError {
    #[error(transparent)]
    Document(#[from] NumberedError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Table(#[from] LoadError),
    #[error("the hash chain in '{}' is damaged", folder(.0))]
    Damaged(TableId, #[source] ChainDamage),
    #[error("table '{0}' keeps changing")]
    Busy(TableId),
    #[error("what was read of '{0}' is not what the store has")]
    Misread(String),
    #[error("hashing was stopped")]
    Stopped,
}

impl ChainError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Document(source) => source.kind(),
            Self::Store(source) => source.kind(),
            Self::Table(source) => source.kind(),
            Self::Damaged(..) => ErrorKind::Corrupt,
            Self::Busy(_) | Self::Misread(_) | Self::Stopped => ErrorKind::Unavailable,
        }
    }
}

/// A consistent view of a table and its chain.
pub struct Snapshot {
    pub files: TableFiles,
    pub chain: Chain,
    pub history: History,
}

impl Snapshot {
    /// Safe while compactors run: checks that the chain is the same before and after reading the table.
    ///
    /// # Errors
    /// When the store fails, or chain or manifest is damaged.
    pub async fn read(store: &dyn ObjectStore, table: &TableId) -> Result<Self, ChainError> {
        for _ in 0..ATTEMPTS_MAX {
            let chain = read(store, table).await?;
            let files = load_table(store, table).await?;
            if Numbered::new(store, &folder(table)).newest_number().await? == chain.length() {
                let history = History::of(&chain, files.manifest.as_ref().map_or(&[], |manifest| &manifest.content.changes));
                return Ok(Snapshot { files, chain, history });
            }
        }
        Err(ChainError::Busy(table.clone()))
    }

    /// Names of the objects that listing and manifest have as live.
    pub(crate) fn live(&self) -> BTreeSet<String> {
        self.files.live().iter().map(|(name, _)| name.to_string()).collect()
    }

    /// The objects that the chain has as live and the table has not. One that was written off counts only if its file is back.
    pub fn missing(&self) -> Vec<String> {
        let (live, listing) = (self.live(), &self.files.listing);
        let listed = listing.incoming.iter().chain(&listing.merged).map(|(_, meta)| &meta.name);
        let expected: BTreeSet<&String> = self.history.expected().chain(listed).collect();
        self.history.live().filter(|name| expected.contains(name) && !live.contains(*name)).cloned().collect()
    }
}

/// The table whose chain is in the file `name`, if it is a chain.
pub(crate) fn table_of(name: &str) -> Option<TableId> {
    let mut parts = name.strip_prefix(FOLDER)?.split('/');
    Some(TableId { tenant: TenantId::parse(parts.next()?).ok()?, day: parts.next()?.parse().ok()? })
}

/// The folder of a table's chain.
pub fn folder(table: &TableId) -> String {
    format!("{FOLDER}{table}/")
}

/// Reads a table's chain. Returns an empty chain if there is none.
///
/// # Errors
/// When the store fails, or the chain is damaged.
pub async fn read(store: &dyn ObjectStore, table: &TableId) -> Result<Chain, ChainError> {
    let Some((named, bytes)) = Numbered::new(store, &folder(table)).newest().await? else { return Ok(Chain::new(table)) };
    let damaged = |damage| ChainError::Damaged(table.clone(), damage);
    let chain = Chain::parse(table, &bytes).map_err(damaged)?;
    check_length(chain.length(), named).map_err(damaged)?;
    Ok(chain)
}

/// The links and the bytes of a stored chain.
pub(crate) type ChainSize = (u64, u64);

/// The names that a table's chain has as live.
#[derive(Default)]
pub(crate) struct LiveNames {
    pub(crate) names: Vec<String>,
    /// `None` if no chain was read.
    pub(crate) read_from: Option<ChainSize>,
}

/// Reads no chain that still has the `known` size. Others are fetched with permits of `fetched_bytes`.
pub(crate) async fn read_live(
    store: &dyn ObjectStore,
    table: &TableId,
    known: Option<ChainSize>,
    fetched_bytes: &Semaphore,
) -> Result<LiveNames, ChainError> {
    let Some((named, bytes)) = Numbered::new(store, &folder(table)).limited_by(fetched_bytes).newest_unless(known).await? else {
        return Ok(LiveNames::default());
    };
    let damaged = |damage| ChainError::Damaged(table.clone(), damage);
    let mut history = History::default();
    let length = Chain::scan(table, &bytes, |change| history.apply(change)).map_err(damaged)?;
    check_length(length, named).map_err(damaged)?;
    Ok(LiveNames { names: history.live().cloned().collect(), read_from: Some((length, bytes.len() as u64)) })
}

fn check_length(found: u64, named: u64) -> Result<(), ChainDamage> {
    if found == named { Ok(()) } else { Err(ChainDamage::Length { found, named }) }
}

/// Appends the `changes` that the chain lacks, in order, and returns the chain.
///
/// # Errors
/// As for [`read`]. Some may be appended; calling again is safe.
pub async fn append(store: &dyn ObjectStore, table: &TableId, changes: &[Change]) -> Result<Chain, ChainError> {
    append_to(store, table, None, changes).await
}

/// Like [`append`], without reading the chain if the store still has the length and size of `known`.
pub(crate) async fn append_to(
    store: &dyn ObjectStore,
    table: &TableId,
    known: Option<Chain>,
    changes: &[Change],
) -> Result<Chain, ChainError> {
    let chain = match known {
        Some(known) if is_stored(store, table, &known).await? => known,
        _ => read(store, table).await?,
    };
    let Some(first) = changes.first().filter(|_| chain.head().is_none()) else { return extend(store, table, chain, changes, None).await };
    // Days can be created in any order, so a new day links to the previous one and is linked from the next.
    let days = chained_days(store, &table.tenant).await?;
    let earlier = nearest(store, &table.tenant, days.range(..table.day).rev().copied().collect()).await?;
    let chain = extend(store, table, chain, changes, earlier.and_then(|(_, earlier)| earlier.head())).await?;
    if let Some((later, of_later)) = nearest(store, &table.tenant, days.into_iter().filter(|day| *day > table.day).collect()).await? {
        extend(store, &later, of_later, &[Change { id: first.id.clone(), at: first.at, steps: Vec::new() }], chain.head()).await?;
    }
    Ok(chain)
}

async fn is_stored(store: &dyn ObjectStore, table: &TableId, chain: &Chain) -> Result<bool, ChainError> {
    let newest = Numbered::new(store, &folder(table)).list().await?.pop_last();
    Ok(newest == Some((chain.length(), chain.text().len() as u64)))
}

async fn extend(
    store: &dyn ObjectStore,
    table: &TableId,
    mut chain: Chain,
    changes: &[Change],
    earlier: Option<Head>,
) -> Result<Chain, ChainError> {
    let folder = folder(table);
    let document = Numbered::new(store, &folder).keeping(1);
    'anew: for _ in 0..ATTEMPTS_MAX {
        // One link per put, so that racing writers compete for the same name.
        for change in chain.lacks(changes) {
            chain.push(change.clone(), earlier);
            if !document.publish(chain.length(), chain.text().to_owned().into()).await? {
                chain = read(store, table).await?;
                continue 'anew;
            }
        }
        return Ok(chain);
    }
    Err(ChainError::Busy(table.clone()))
}

/// The first of `days` with an intact chain.
async fn nearest(store: &dyn ObjectStore, tenant: &TenantId, days: Vec<Day>) -> Result<Option<(TableId, Chain)>, ChainError> {
    for day in days {
        let table = TableId { tenant: tenant.clone(), day };
        match read(store, &table).await {
            Err(ChainError::Damaged(..)) => {}
            // Some servers list empty folders.
            Ok(chain) if chain.head().is_none() => {}
            chain => return Ok(Some((table, chain?))),
        }
    }
    Ok(None)
}

/// The days for which a tenant has files or a chain.
///
/// # Errors
/// When the store fails.
pub async fn days(store: &dyn ObjectStore, tenant: &TenantId) -> Result<BTreeSet<Day>, ChainError> {
    let mut days = days_in(store, &format!("{tenant}/")).await?;
    days.extend(chained_days(store, tenant).await?);
    Ok(days)
}

pub(crate) async fn chained_days(store: &dyn ObjectStore, tenant: &TenantId) -> Result<BTreeSet<Day>, StoreError> {
    days_in(store, &format!("{FOLDER}{tenant}/")).await
}

async fn days_in(store: &dyn ObjectStore, folder: &str) -> Result<BTreeSet<Day>, StoreError> {
    Ok(store.folders(folder).await?.iter().filter_map(|day| day.parse().ok()).collect())
}

/// Like [`hash_object`], for an object's first hash. It checks the same bytes by their own checksums, so that no damage gets sealed.
///
/// # Errors
/// When the read fails. The inner error is damage.
pub async fn hash_if_sound(
    store: &dyn ObjectStore,
    name: &str,
    size: u64,
    pool: &dyn CpuPool,
) -> Result<Result<Hash, FormatError>, ChainError> {
    let mut bytes = Vec::with_capacity(size as usize);
    for start in (0..size).step_by(PIECE as usize) {
        bytes.extend_from_slice(&store.uncached().get_range(name, start..size.min(start + PIECE)).await?);
    }
    let bytes = bytes.into();
    run_on_pool(pool, move || verify_checksums(&bytes).map(|()| Hash::of(&bytes))).await.map_err(|_| ChainError::Stopped)
}

/// Hashes the stored object, bypassing the cache.
///
/// # Errors
/// When the read fails.
pub async fn hash_object(store: &dyn ObjectStore, name: &str, size: u64, pool: &dyn CpuPool) -> Result<Hash, ChainError> {
    let mut hasher = Hasher::default();
    for start in (0..size).step_by(PIECE as usize) {
        let piece = store.uncached().get_range(name, start..size.min(start + PIECE)).await?;
        hasher = run_on_pool(pool, move || hasher.update(&piece)).await.map_err(|_| ChainError::Stopped)?;
    }
    Ok(hasher.finish())
}
