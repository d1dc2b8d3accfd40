//! A file that is replaced as a whole. Each version is stored under the next number, and the highest is current.

use crate::{ObjectStore, StoreError};
use bytes::Bytes;
use futures::future::OptionFuture;
use skald_model::ErrorKind;
use std::collections::BTreeMap;
use tokio::sync::Semaphore;

/// Versions kept for readers that have just listed them.
const KEPT: usize = 8;
/// Maximum attempts to read the newest version while others replace it.
const READS_MAX: usize = 5;
/// Bytes of versions that the readers who share a [limit](Numbered::limited_by) fetch at a time. A day of 1 TB has a chain of about 10 MB,
/// and a query may load a month of them.
pub(crate) const FETCHED_BYTES_MAX: u32 = 12 << 20;

/// Why a document was not read, or not replaced.
#[derive(Debug, thiserror::Error)]
pub enum NumberedError {
    /// The store failed.
    #[error("{verb} '{folder}'")]
    Store {
        verb: &'static str,
        /// Folder of the document.
        folder: String,
        #[source]
        source: StoreError,
    },
    /// Every listed version was deleted before it could be read.
    #[error("'{0}' changes faster than it can be read")]
    Restless(String),
}

impl NumberedError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Store { source, .. } => source.kind(),
            Self::Restless(_) => ErrorKind::Unavailable,
        }
    }
}

/// A versioned document in a store.
#[derive(Clone, Copy)]
pub struct Numbered<'a> {
    store: &'a dyn ObjectStore,
    folder: &'a str,
    kept: usize,
    fetched_bytes: Option<&'a Semaphore>,
}

impl<'a> Numbered<'a> {
    /// The document whose versions are in `folder`, which must end with a slash.
    pub fn new(store: &'a dyn ObjectStore, folder: &'a str) -> Self {
        Numbered { store, folder, kept: KEPT, fetched_bytes: None }
    }

    /// Keeps only the newest `versions` versions.
    pub fn keeping(self, versions: usize) -> Self {
        Numbered { kept: versions, ..self }
    }

    /// Has [`Numbered::newest`] wait for a permit for each byte that it fetches. There must be [`FETCHED_BYTES_MAX`].
    pub(crate) fn limited_by(self, fetched_bytes: &'a Semaphore) -> Self {
        Numbered { fetched_bytes: Some(fetched_bytes), ..self }
    }

    /// The newest version number, or 0 if there is none.
    pub(crate) async fn newest_number(&self) -> Result<u64, NumberedError> {
        Ok(self.list().await?.pop_last().map_or(0, |(number, _)| number))
    }

    /// The newest version and its number, if any.
    ///
    /// # Errors
    /// See [`NumberedError`].
    pub async fn newest(&self) -> Result<Option<(u64, Bytes)>, NumberedError> {
        self.newest_unless(None).await
    }

    /// Like [`Numbered::newest`], but `None` too if that has the `known` number and size.
    pub(crate) async fn newest_unless(&self, known: Option<(u64, u64)>) -> Result<Option<(u64, Bytes)>, NumberedError> {
        for _ in 0..READS_MAX {
            let Some((number, size)) = self.list().await?.pop_last().filter(|newest| Some(*newest) != known) else { return Ok(None) };
            let bytes = size.min(FETCHED_BYTES_MAX.into()) as u32;
            let _permits = OptionFuture::from(self.fetched_bytes.map(|limit| limit.acquire_many(bytes))).await;
            if let Some(text) = self.read(number, size).await? {
                return Ok(Some((number, text)));
            }
        }
        Err(NumberedError::Restless(self.folder.to_owned()))
    }

    /// Publishes version `number` as the successor of `number - 1`. Returns `false` if another writer took that number or has published a
    /// higher one. `text` must contain a random id that distinguishes this put from others.
    ///
    /// # Errors
    /// When the store fails. The version may still take effect, now or later.
    pub async fn publish(&self, number: u64, text: Bytes) -> Result<bool, NumberedError> {
        let put = self.store.put_if_absent(&self.name(number), text.clone()).await;
        let mut listed = self.list().await?;
        // A stale writer may have found its number free only because that version was already deleted.
        if listed.last_key_value().is_some_and(|(newest, _)| *newest > number) {
            return Ok(false);
        }
        if let Err(source) = put {
            let Some(size) = listed.get(&number) else { return Err(self.failed("store", source)) };
            if self.read(number, *size).await?.is_none_or(|found| found != text) {
                return Ok(false);
            }
        }
        while listed.len() > self.kept
            && let Some((old, _)) = listed.pop_first()
        {
            // Best effort; the next publish tries again.
            let _ = self.store.delete(&self.name(old)).await;
        }
        Ok(true)
    }

    /// Deletes the versions up to `number`, the oldest first. If none is left, numbers start over.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn remove_up_to(&self, number: u64) -> Result<(), NumberedError> {
        for (old, _) in self.list().await?.range(..=number) {
            self.store.delete(&self.name(*old)).await.map_err(|source| self.failed("delete", source))?;
        }
        Ok(())
    }

    pub(crate) fn name(&self, number: u64) -> String {
        format!("{}{number:020}", self.folder)
    }

    fn failed(&self, verb: &'static str, source: StoreError) -> NumberedError {
        NumberedError::Store { verb, folder: self.folder.to_owned(), source }
    }

    /// Numbers and sizes of the stored versions.
    pub(crate) async fn list(&self) -> Result<BTreeMap<u64, u64>, NumberedError> {
        let listed = self.store.list(self.folder).await.map_err(|source| self.failed("list", source))?;
        let number = |name: &str| name.strip_prefix(self.folder)?.parse::<u64>().ok();
        Ok(listed.into_iter().filter_map(|meta| Some((number(&meta.name)?, meta.size))).collect())
    }

    /// Reads a listed version. `None` if it has been deleted.
    pub(crate) async fn read(&self, number: u64, size: u64) -> Result<Option<Bytes>, NumberedError> {
        match self.store.get_range(&self.name(number), 0..size).await {
            Ok(bytes) => Ok(Some(bytes)),
            Err(StoreError::NotFound(_)) => Ok(None),
            Err(source) => Err(self.failed("read", source)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryStore;
    use futures::executor::block_on;

    fn publish(store: &MemoryStore, number: u64, text: &'static str) -> bool {
        block_on(Numbered::new(store, "~doc/").publish(number, text.into())).expect("the store works")
    }

    fn newest(store: &MemoryStore) -> Option<(u64, Bytes)> {
        block_on(Numbered::new(store, "~doc/").newest()).expect("the store works")
    }

    #[test]
    fn of_two_that_follow_the_same_version_one_is_in_force() {
        let store = MemoryStore::new();
        assert_eq!(newest(&store), None);
        assert_eq!((publish(&store, 1, "one"), publish(&store, 1, "two")), (true, false));
        assert_eq!(newest(&store), Some((1, "one".into())));
        assert!(publish(&store, 1, "one"), "the answer was lost, and the same call comes again");
    }

    #[test]
    fn who_slept_for_many_versions_replaces_nothing() {
        let store = MemoryStore::new();
        (1..=2 * KEPT as u64).for_each(|number| assert!(publish(&store, number, "new")));
        assert_eq!(block_on(store.list("~doc/")).expect("it lists").len(), KEPT, "old ones go");
        assert!(!publish(&store, 1, "old"), "its number was free again");
        assert_eq!(newest(&store), Some((2 * KEPT as u64, "new".into())));
    }
}
