//! The compactor: merges small data objects, indexes tables, and removes what retention no longer keeps.
//!
//! Retention removes whole UTC days of a tenant where it can, else whole objects, and else rewrites objects; deletes rewrite them too. Legal holds stop both.
//! How full a disk is removes nothing, since others may fill it: pushes are refused at the floor instead.
//!
//! What retention removed is gone for queries at once. Its files stay for `retention_delete_delay`, so that it can be brought back.
//!
//! Every stored object is hashed into its tenant's hash chain, and so is every step that replaces or removes one.
//!
//! Flushes and uploads leave many small objects. They are merged into large ones in which the entries of a stream lie together, each entry once.
//!
//! A table's index is built from the index before it and the footers of the objects that came since. It is put under a new name, and a manifest that
//! names it is published. Old files are removed once nobody can need them any more.

mod build;
mod cleaning;
mod clock;
mod indexing;
mod merging;
mod metrics;
mod rebuild;
mod recovery;
mod removals;
mod retention;
mod sealing;

pub use build::{BuildError, Built, build_index};
pub use metrics::Metrics;
pub use rebuild::{Inspector, RebuildError, Rebuilt};
pub use retention::{Action, Planner, PreviewError, Rule, Verdict};

use clock::RetentionClock;
use parking_lot::Mutex;
use skald_config::{Config, TenantLimits};
use skald_deletes::Deletes;
use skald_model::DiskId;
use skald_model::seam::Seams;
use skald_store::{Catalog, Publisher, TableId};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// Removes old days, builds indexes, tidies up. Cheap to clone.
#[derive(Clone)]
pub struct Compactor {
    catalog: Arc<Catalog>,
    limits: Arc<dyn TenantLimits>,
    config: Arc<Config>,
    seams: Seams,
    publisher: Publisher,
    metrics: Metrics,
    /// When tables were last looked through for files that nobody needs.
    tidied: Arc<Mutex<HashMap<TableId, Duration>>>,
    clock: Arc<RetentionClock>,
    deletes: Deletes,
    /// Names of objects of which nothing has to go, and what that was looked for.
    clean: Arc<Mutex<HashSet<(String, u64)>>>,
    /// The revision at which all of a table was in its hash chain.
    sealed: Arc<Mutex<HashMap<TableId, u64>>>,
    /// Names of objects that could not be merged.
    left_alone: Arc<Mutex<HashSet<String>>>,
    /// Whether several ingesters flush copies of the same entries.
    has_copies: bool,
    /// Since when there has been more to merge than time for it.
    behind_since: Arc<Mutex<Option<Duration>>>,
}

/// What a compactor is made of.
pub struct Parts {
    /// Settings.
    pub config: Arc<Config>,
    /// Limits of the tenants.
    pub limits: Arc<dyn TenantLimits>,
    /// Live objects.
    pub catalog: Arc<Catalog>,
    /// What tenants deleted.
    pub deletes: Deletes,
    /// Disk of the process, which stands in the manifests that it publishes.
    pub disk_id: DiskId,
    /// The world.
    pub seams: Seams,
    pub metrics: Metrics,
}

impl Compactor {
    /// Joins the parts.
    pub fn new(parts: Parts) -> Self {
        let Parts { config, limits, catalog, deletes, disk_id, seams, metrics } = parts;
        let publisher = Publisher { disk: disk_id, random: seams.random.clone() };
        let clock = Arc::new(RetentionClock::new(&config.storage.data_dir));
        Compactor {
            catalog,
            limits,
            config,
            seams,
            publisher,
            metrics,
            tidied: Arc::default(),
            clock,
            deletes,
            clean: Arc::default(),
            sealed: Arc::default(),
            left_alone: Arc::default(),
            has_copies: false,
            behind_since: Arc::default(),
        }
    }

    /// Does everything each `compaction_interval`, as long as the process runs. Nothing is deleted in the first interval: whoever started it with a wrong setting or
    /// clock can stop it.
    pub fn start(&self) {
        let compactor = self.clone();
        let task = async move {
            loop {
                compactor.merge_and_index().await;
                compactor.clean_up().await;
            }
        };
        self.seams.spawner.spawn("compactor", Box::pin(task));
    }

    /// Sets whether several ingesters flush copies of the same entries.
    pub fn expect_copies(&mut self, has_copies: bool) {
        self.has_copies = has_copies;
    }

    /// Merges and indexes what is due, and waits until the interval is over.
    pub async fn merge_and_index(&self) {
        let (clock, interval) = (&self.seams.clock, self.config.compactor.compaction_interval);
        let started = clock.monotonic();
        self.merge_objects(interval).await;
        self.build_indexes().await;
        clock.sleep(interval.saturating_sub(clock.monotonic().saturating_sub(started))).await;
    }

    /// Removes what retention no longer keeps, and files that nobody needs, and seals what stays.
    pub async fn clean_up(&self) {
        self.apply_retention().await;
        self.tidy().await;
        self.seal_objects(self.config.compactor.compaction_interval).await;
    }
}
