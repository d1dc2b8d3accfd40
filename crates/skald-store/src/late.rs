use crate::{ObjectMeta, ObjectStore, StoreError};
use async_trait::async_trait;
use bytes::Bytes;
use std::io;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

/// A store that is connected later. Until then, all calls fail as if it were unreachable.
#[derive(Default)]
pub struct LateStore(OnceLock<Arc<dyn ObjectStore>>);

impl LateStore {
    /// Forwards all calls to `store` from now on. Only the first `connect` has an effect.
    pub fn connect(&self, store: Arc<dyn ObjectStore>) {
        let _ = self.0.set(store);
    }

    fn get(&self, operation: &'static str, name: &str) -> Result<&dyn ObjectStore, StoreError> {
        let away = || io::Error::new(io::ErrorKind::NotConnected, "the object store was not reached yet");
        self.0.get().map(AsRef::as_ref).ok_or_else(|| StoreError::Io { operation, name: name.to_owned(), source: away() })
    }
}

#[async_trait]
impl ObjectStore for LateStore {
    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), StoreError> {
        self.get("put", name)?.put(name, bytes).await
    }

    async fn put_if_absent(&self, name: &str, bytes: Bytes) -> Result<(), StoreError> {
        self.get("put", name)?.put_if_absent(name, bytes).await
    }

    async fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, StoreError> {
        self.get("read", name)?.get_range(name, range).await
    }

    async fn get_ranges(&self, name: &str, ranges: Vec<Range<u64>>) -> Result<Vec<Bytes>, StoreError> {
        self.get("read", name)?.get_ranges(name, ranges).await
    }

    async fn folders(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        self.get("list", prefix)?.folders(prefix).await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError> {
        self.get("list", prefix)?.list(prefix).await
    }

    async fn delete(&self, name: &str) -> Result<(), StoreError> {
        self.get("delete", name)?.delete(name).await
    }

    async fn delete_many(&self, names: &[String]) -> Result<(), StoreError> {
        self.get("delete", names.first().map_or("", String::as_str))?.delete_many(names).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryStore;
    use futures::executor::block_on;
    use skald_model::ErrorKind;

    #[test]
    fn calls_fail_as_if_it_were_away_until_it_is_there() {
        let late = LateStore::default();
        let put = || block_on(late.put("a", Bytes::from_static(b"x")));
        assert!(put().is_err_and(|error| error.kind() == ErrorKind::Unavailable));
        late.connect(Arc::new(MemoryStore::new()));
        assert!(put().is_ok());
        assert_eq!(block_on(late.get_range("a", 0..1)).ok(), Some(Bytes::from_static(b"x")));
    }
}
