//! `skald-compactor`: a compactor that runs separately from the servers writing to the bucket.

use crate::{Failure, Site, cluster, retention_notice, storage};
use skald_compactor::Compactor;
use skald_config::BucketUrl;
use skald_model::seam::{Clock, within};
use skald_ring::{Announcement, Records, Ring};
use skald_runtime::chain;
use skald_server::{ComponentStatus, Routes, Runtime};
use skald_store::owner::is_of_cluster;
use skald_store::{CacheSizes, Catalog, DataDir, ObjectStore, StoreError};
use std::sync::Arc;
use std::time::Duration;
use tracing::warn;
use xxhash_rust::xxh3::xxh3_64;

/// Time for compactors that start together to see each other before they divide the work.
const MEET_WITHIN: Duration = Duration::from_secs(1);
/// Others leave a compactor its share for so long while it cannot use the bucket.
const OPEN_WITHIN: Duration = Duration::from_secs(15);

/// Merges, indexes and cleans up a bucket for the life of the process. With `records`, only while the bucket is that of their ring.
///
/// # Errors
/// Any error is fatal to the process.
pub async fn compact(runtime: Runtime, records: Option<Arc<dyn Records>>) -> Result<(), Failure> {
    let (config, seams) = (runtime.config().clone(), runtime.seams().clone());
    let Some(url) = config.bucket_url() else {
        return Err("storage.url names no bucket: data objects on a local disk are merged by the server that owns them".into());
    };
    let data_dir = DataDir::open(seams.disk.as_ref(), &config.storage.data_dir, seams.random.as_ref())?;
    let disk = data_dir.disk_id();
    runtime.on_stop("data directory", async move { drop(data_dir) });
    let limits = runtime.tenant_limits()?;
    retention_notice::log(&config, &limits);
    let site = Site { config, limits, seams, metrics: runtime.metrics().clone(), disk, known_as: disk };
    let (store_ready, part) = (runtime.readiness().register("store"), runtime.readiness().register("compactor"));
    part.not_ready("listing the object store");
    let serving = runtime.serve(Routes::new()).await?;
    let ring = records.map(|records| Ring::open(records, site.seams.clone()));
    let opening = open(&runtime, &site, ring.as_ref(), url, store_ready, &part);
    let mut compactor = match &ring {
        Some(ring) => {
            let address = cluster::instance_address(&runtime, serving.http)?;
            let (compactor, announcement) = SharedCompactor::join(opening, ring, &address, site.seams.clock.as_ref()).await?;
            runtime.on_stop("place among the compactors", announcement.end());
            compactor
        }
        None => opening.await?,
    };
    part.ready();
    let task = async move {
        loop {
            compactor.run_once().await;
        }
    };
    runtime.seams().spawner.spawn("compactor", Box::pin(task));
    Ok(())
}

/// Waits for the bucket, and finds its tables.
async fn open(
    runtime: &Runtime,
    site: &Site,
    ring: Option<&Ring>,
    url: BucketUrl,
    store_ready: ComponentStatus,
    part: &ComponentStatus,
) -> Result<SharedCompactor, Failure> {
    let store = match ring {
        Some(ring) => cluster::bucket_to_compact(runtime, ring, url, store_ready).await,
        None => {
            store_ready.not_ready(format!("waiting for the object store {url}"));
            let (_, store) = storage::bucket(runtime, &url, &|why| store_ready.not_ready(why)).await?;
            store_ready.ready();
            store
        }
    };
    let parts = site.catalog_parts();
    let open = || SharedCompactor::open(site, store.clone(), parts.clone(), ring);
    Ok(storage::retry_unavailable(runtime, &|why| part.not_ready(why), "list", open, StoreError::kind).await?)
}

/// A compactor of a bucket that other processes fill.
pub struct SharedCompactor {
    compactor: Compactor,
    catalog: Arc<Catalog>,
}

impl SharedCompactor {
    /// Finds the tables of the bucket. `parts` are from [`Site::catalog_parts`].
    ///
    /// # Errors
    /// When the store does not answer.
    pub async fn open(
        site: &Site,
        store: Arc<dyn ObjectStore>,
        parts: (CacheSizes, skald_store::Metrics),
        ring: Option<&Ring>,
    ) -> Result<Self, StoreError> {
        let has_copies = is_of_cluster(store.as_ref()).await?;
        let (sizes, metrics) = parts;
        let catalog = Arc::new(Catalog::open_for_compactor(store, site.seams.clock.clone(), sizes, metrics).await?);
        let mut objects = site.objects(catalog.clone(), None);
        if let Some(ring) = ring {
            objects.version = site.object_version(ring);
        }
        let mut compactor = site.compactor(&objects);
        compactor.expect_copies(has_copies);
        Ok(SharedCompactor { compactor, catalog })
    }

    /// Has the compactor that is `opening` share the work with the ring's others. They hear of it at once, so that the first of several
    /// to reach the bucket does not take a whole backlog.
    ///
    /// # Errors
    /// Those of `opening`.
    pub async fn join<E>(
        opening: impl Future<Output = Result<Self, E>>,
        ring: &Ring,
        address: &str,
        clock: &dyn Clock,
    ) -> Result<(Self, Announcement), E> {
        // The address is also the name, so that compactors on one host need no names of their own.
        let mut announcement = ring.announce_compactor(address, address);
        let mut opening = Box::pin(opening);
        let mut compactor = match within(clock, OPEN_WITHIN, &mut opening).await {
            Some(opened) => opened?,
            None => {
                announcement.end().await;
                let compactor = opening.await?;
                announcement = ring.announce_compactor(address, address);
                compactor
            }
        };
        compactor.share_work(ring, address);
        clock.sleep(MEET_WITHIN).await;
        Ok((compactor, announcement))
    }

    /// A tenant's tasks go to the compactors in turn. One that etcd does not list does all.
    fn share_work(&mut self, ring: &Ring, address: &str) {
        let ring = ring.clone();
        let address = address.to_owned();
        self.compactor.share_work(Arc::new(move |tenant, number| {
            let all = ring.compactor_addresses();
            let turn = xxh3_64(tenant.as_str().as_bytes()).wrapping_add(number);
            all.iter().position(|other| *other == address).is_none_or(|place| turn % all.len() as u64 == place as u64)
        }));
    }

    /// Merges and indexes what is due, waits until the interval is over, and applies retention.
    pub async fn run_once(&mut self) {
        self.compactor.merge_and_index().await;
        match self.refresh().await {
            Ok(()) => self.compactor.clean_up().await,
            Err(error) => warn!(error = chain(&error), "cannot list the object store, retention waits for the next run"),
        }
    }

    async fn refresh(&mut self) -> Result<(), StoreError> {
        self.compactor.expect_copies(is_of_cluster(self.catalog.store().as_ref()).await?);
        self.catalog.refresh().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use skald_ring::MemoryRecords;
    use skald_testkit::SimWorld;

    #[test]
    fn a_compactor_is_announced_before_it_reaches_the_bucket_and_withdraws_if_it_does_not() {
        let world = SimWorld::new(1);
        let ring = Ring::open(Arc::new(MemoryRecords::new(world.clock.clone(), world.spawner.clone())), world.seams());
        let mut joining = SharedCompactor::join::<()>(std::future::pending(), &ring, "one", world.clock.as_ref()).boxed();
        let mut listed_after = |time| {
            assert!(world.spawner.run_by(&world.clock, within(world.clock.as_ref(), time, &mut joining)).is_none());
            ring.compactor_addresses()
        };
        assert_eq!(listed_after(MEET_WITHIN), ["one"]);
        assert_eq!(listed_after(OPEN_WITHIN), [""; 0]);
    }
}
