//! Manifests: the numbered lists that say which files of a table are live.
//!
//! A table's live data objects are `(incoming listed − absorbed − objects) ∪ objects` of its newest manifest. A flushed object is live
//! because it exists, a merged one because the manifest names it. These rules keep that true under concurrent publishing, reading and
//! deletion:
//! - [`load_table`] lists incoming objects before it reads the newest manifest.
//! - [`publish`] writes the next number with put-if-absent, resolves an ambiguous put by the stored writer id, and checks that no higher
//!   number exists.
//! - [`garbage`] keeps old manifests and their files for [`GRACE`], and unreferenced files for [`ABANDONED_AFTER`], by the store's clock.
//! - Names are random or numbered, so a deleted name is never reused.

mod absorbed;
mod garbage;
mod load;
mod publish;
mod text;

#[cfg(test)]
mod tests;

pub use absorbed::AbsorbedNames;
pub use garbage::{ABANDONED_AFTER, GRACE, KeptManifests, garbage, kept, store_now};
pub(crate) use load::{LISTINGS_MAX, TableLoader};
pub use load::{Listing, LoadError, TableFiles, list_table, load_table, read_manifest};
pub use publish::{PublishError, publish};
pub use text::ManifestError;

use crate::hash_chain::Change;
use skald_block::ObjectSummary;
use skald_model::seam::Random;
use skald_model::{DiskId, TimeRange, Timestamp};
use std::collections::BTreeMap;

/// One version of a table's set of live files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Manifest {
    /// Consecutive, starting at 1.
    pub number: u64,
    /// Number of the manifest that it follows; 0 for the first.
    pub previous: u64,
    pub writer: Writer,
    pub content: Content,
}

impl Manifest {
    /// Whether it names nothing: the table was removed.
    pub fn removes_all(&self) -> bool {
        self.content.objects.is_empty() && self.content.index.is_empty()
    }
}

/// The body of a manifest. All names are full names in the store.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Content {
    /// Live data objects, including incoming ones.
    pub objects: Vec<NamedFile>,
    /// Live index files.
    pub index: Vec<NamedFile>,
    pub summaries: Vec<SummaryFile>,
    /// Incoming objects that are no longer live, whether or not they still exist.
    pub absorbed: AbsorbedNames,
    /// Names that version 1 manifests listed as removed. No longer written.
    pub removed: Vec<String>,
    /// Row summaries of live objects, by name. May be incomplete.
    pub rows: BTreeMap<String, RowSummary>,
    pub merged: MergedTimes,
    /// Changes of earlier manifests that may not be in the hash chain yet, followed by this manifest's own.
    pub changes: Vec<Change>,
}

impl Content {
    /// The names and sizes of all files that it names.
    pub fn files(&self) -> impl Iterator<Item = (&String, u64)> {
        let summaries = self.summaries.iter().map(|file| (&file.name, file.size));
        self.objects.iter().chain(&self.index).map(|file| (&file.name, file.size)).chain(summaries)
    }
}

/// For live objects, by name: the times whose rows have been merged into other objects. Losing it only makes a compactor repeat that work.
pub type MergedTimes = BTreeMap<String, Vec<TimeRange>>;

/// Count and time span of an object's rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RowSummary {
    pub count: u64,
    /// Earliest timestamp.
    pub min_time: Timestamp,
    /// Latest timestamp.
    pub max_time: Timestamp,
}

impl From<&ObjectSummary> for RowSummary {
    fn from(summary: &ObjectSummary) -> Self {
        RowSummary { count: summary.digest.count, min_time: summary.min_time, max_time: summary.max_time }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedFile {
    pub name: String,
    /// Bytes.
    pub size: u64,
}

/// A summary of some live objects. It is named like an index file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SummaryFile {
    pub name: String,
    /// Bytes.
    pub size: u64,
    /// Bytes of its head.
    pub head: u64,
    /// In the order in which it numbers them.
    pub objects: Vec<String>,
}

/// Identifies the writer of a manifest. Unique per put.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Writer {
    /// Disk of the process.
    pub disk: DiskId,
    /// Random id of this put.
    pub put: u128,
}

impl Writer {
    /// Creates a writer with a fresh put id.
    pub fn draw(disk: DiskId, random: &dyn Random) -> Self {
        Writer { disk, put: random.next_id() }
    }
}
