//! A document that is replaced whole: each version stands under the next number, and the highest counts.

use crate::{ObjectStore, StoreError};
use bytes::Bytes;
use skald_model::ErrorKind;
use std::collections::BTreeMap;

/// Versions that stay for those who listed them and read them a moment later.
const KEPT: usize = 8;
/// How often the newest is looked for while others replace it.
const READS_MAX: usize = 5;

/// Why a document was not read, or not replaced.
#[derive(Debug, thiserror::Error)]
pub enum NumberedError {
    /// The store failed.
    #[error("{verb} '{folder}'")]
    Store {
        /// What was tried.
        verb: &'static str,
        /// Folder of the document.
        folder: String,
        #[source]
        source: StoreError,
    },
    /// Each version that was found was gone when it was read.
    #[error("'{0}' changes faster than it can be read")]
    Restless(String),
}

impl NumberedError {
    /// What the caller can do about it.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Store { source, .. } => source.kind(),
            Self::Restless(_) => ErrorKind::Unavailable,
        }
    }
}

/// A document of a store.
#[derive(Clone, Copy)]
pub struct Numbered<'a> {
    store: &'a dyn ObjectStore,
    folder: &'a str,
    kept: usize,
}

impl<'a> Numbered<'a> {
    /// The document whose versions stand in `folder`, which ends with a slash.
    pub fn new(store: &'a dyn ObjectStore, folder: &'a str) -> Self {
        Numbered { store, folder, kept: KEPT }
    }

    /// The same document, of which only the newest `versions` stay.
    pub(crate) fn keeping(self, versions: usize) -> Self {
        Numbered { kept: versions, ..self }
    }

    /// The number of the newest version; 0 where there is none.
    pub(crate) async fn newest_number(&self) -> Result<u64, NumberedError> {
        Ok(self.list().await?.pop_last().map_or(0, |(number, _)| number))
    }

    /// The newest version and its number; nothing where there is none.
    ///
    /// # Errors
    /// See [`NumberedError`].
    pub async fn newest(&self) -> Result<Option<(u64, Bytes)>, NumberedError> {
        for _ in 0..READS_MAX {
            let Some((number, size)) = self.list().await?.pop_last() else { return Ok(None) };
            if let Some(text) = self.read(number, size).await? {
                return Ok(Some((number, text)));
            }
        }
        Err(NumberedError::Restless(self.folder.to_owned()))
    }

    /// Puts the version that follows the one with the number before. False when another one was faster: nothing of this one is in force then. The text has something
    /// that was drawn for this put, which tells it from those of others.
    ///
    /// # Errors
    /// When the store fails. The version may be in force nevertheless, now or later.
    pub async fn publish(&self, number: u64, text: Bytes) -> Result<bool, NumberedError> {
        let put = self.store.put_if_absent(&self.name(number), text.clone()).await;
        let mut listed = self.list().await?;
        // Who knew an old version may have found its number free only because that version was removed.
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
            // What stays goes with the next version.
            let _ = self.store.delete(&self.name(old)).await;
        }
        Ok(true)
    }

    fn name(&self, number: u64) -> String {
        format!("{}{number:020}", self.folder)
    }

    fn failed(&self, verb: &'static str, source: StoreError) -> NumberedError {
        NumberedError::Store { verb, folder: self.folder.to_owned(), source }
    }

    /// Numbers and sizes of the versions that are there.
    async fn list(&self) -> Result<BTreeMap<u64, u64>, NumberedError> {
        let listed = self.store.list(self.folder).await.map_err(|source| self.failed("list", source))?;
        let number = |name: &str| name.strip_prefix(self.folder)?.parse::<u64>().ok();
        Ok(listed.into_iter().filter_map(|meta| Some((number(&meta.name)?, meta.size))).collect())
    }

    /// A version that was listed; nothing when it is gone.
    async fn read(&self, number: u64, size: u64) -> Result<Option<Bytes>, NumberedError> {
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
