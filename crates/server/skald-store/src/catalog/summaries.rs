//! Reads and publishes the summaries of a table. One that cannot be read rules out no object.

use super::caches::FooterPart;
use super::slot::ManifestState;
use super::{Catalog, DataObject, Publisher, TableError};
use crate::manifest::{self, SummaryFile};
use crate::{IndexName, StoreError, TableId};
use skald_block::{EncodedSummary, FilterPage, FormatError, Summary};
use skald_model::chain;
use skald_model::seam::{CpuPool, WorkDropped, run_on_pool};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tracing::warn;
use xxhash_rust::xxh3::xxh3_64;

/// A summary that the newest manifest names. All its objects are live.
#[derive(Debug)]
pub struct TableSummary {
    pub file: SummaryFile,
    /// For the caches. No object has such an id.
    id: u64,
    /// Those of its objects, in the order of their names.
    numbers: Vec<u32>,
    is_damaged: AtomicBool,
}

#[derive(Debug, thiserror::Error)]
enum SummaryError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Damaged(#[from] FormatError),
    #[error("it was not read to its end")]
    Stopped,
}

impl TableSummary {
    fn new(file: SummaryFile) -> Self {
        let mut numbers: Vec<u32> = (0..file.objects.len() as u32).collect();
        numbers.sort_unstable_by_key(|number| &file.objects[*number as usize]);
        TableSummary { id: xxh3_64(file.name.as_bytes()) | 1 << 63, numbers, file, is_damaged: AtomicBool::new(false) }
    }

    /// The summaries of `files`. Those among `known` keep their state.
    pub(super) fn all(files: &[SummaryFile], known: &[Arc<TableSummary>]) -> Arc<[Arc<TableSummary>]> {
        let known: HashMap<&str, &Arc<TableSummary>> = known.iter().map(|summary| (summary.file.name.as_str(), summary)).collect();
        let of_file = |file: &SummaryFile| match known.get(file.name.as_str()) {
            Some(summary) if summary.file == *file => Arc::clone(summary),
            _ => Arc::new(TableSummary::new(file.clone())),
        };
        files.iter().map(of_file).collect()
    }

    /// The number of an object in it.
    pub fn number_of(&self, object: &DataObject) -> Option<u32> {
        let place = self.numbers.binary_search_by_key(&&object.path, |number| &self.file.objects[*number as usize]).ok()?;
        Some(self.numbers[place])
    }

    /// Whether this process found it damaged or gone.
    pub fn is_damaged(&self) -> bool {
        self.is_damaged.load(Ordering::Relaxed)
    }
}

impl Catalog {
    /// The head of a summary, or `None` if it cannot be read. On a cache miss it is parsed on `pool`.
    pub async fn open_summary(&self, summary: &Arc<TableSummary>, pool: &dyn CpuPool) -> Option<Arc<Summary>> {
        if summary.is_damaged() {
            return None;
        }
        if let Some(open) = self.caches.summary(summary.id) {
            return Some(open);
        }
        let read = async {
            let head = self.store.get_range(&summary.file.name, 0..summary.file.head).await?;
            let summary = summary.clone();
            let parsed = run_on_pool(pool, move || Summary::parse(&head, &summary.file.objects)).await;
            Ok(Arc::new(parsed.map_err(|WorkDropped| SummaryError::Stopped)??))
        };
        let open = self.unless_failed(summary, read.await)?;
        self.caches.keep_footer(summary.id, FooterPart::Summary(open.clone()));
        Some(open)
    }

    /// Pages of the keys of a summary by number, or `None` if they cannot be read.
    pub async fn summary_pages(&self, summary: &TableSummary, open: &Summary, numbers: &[u32]) -> Option<HashMap<u32, FilterPage>> {
        let (mut pages, missing) = self.caches.pages(summary.id, numbers);
        if missing.is_empty() {
            return Some(pages);
        }
        let read = async {
            let ranges = missing.iter().map(|number| open.filters.page_range(*number)).collect();
            for (number, stored) in missing.into_iter().zip(self.store.get_ranges(&summary.file.name, ranges).await?) {
                let page = open.filters.parse_page(number, &stored)?;
                self.caches.keep_page(summary.id, number, page.clone());
                pages.insert(number, page);
            }
            Ok(pages)
        };
        self.unless_failed(summary, read.await)
    }

    fn unless_failed<T>(&self, summary: &TableSummary, read: Result<T, SummaryError>) -> Option<T> {
        if let Err(error) = &read {
            let is_lasting =
                matches!(error, SummaryError::Damaged(_) | SummaryError::Store(StoreError::NotFound(_) | StoreError::OutOfRange { .. }));
            summary.is_damaged.fetch_or(is_lasting, Ordering::Relaxed);
            self.metrics.summary_failures.inc();
            warn!(summary = summary.file.name, error = chain(error), "cannot read a summary, searches open its objects one by one");
        }
        read.ok()
    }

    /// Stores the summary of `objects`, and publishes a manifest that names it in place of those that have any of them.
    ///
    /// # Errors
    /// See [`TableError`]. It fails if the newest manifest does not name all the objects.
    pub async fn publish_summary(
        &self,
        id: &TableId,
        objects: Vec<String>,
        summary: EncodedSummary,
        by: &Publisher,
    ) -> Result<u64, TableError> {
        let name = IndexName { table: id.clone(), id: by.random.next_id() }.to_string();
        let file = SummaryFile { name, size: summary.bytes.len() as u64, head: summary.head_len, objects };
        self.put_beside(id, &file.name, summary.bytes).await?;
        let turn = self.change_slot(id, |slot| slot.turn.clone());
        let _turn = turn.lock().await;
        let newest = self.change_slot(id, |slot| match slot.manifest {
            ManifestState::Known(_) => slot.files.manifests.get_key_value(&slot.table.manifest).map(|(number, size)| (*number, *size)),
            ManifestState::Unread(_) | ManifestState::Failed(_) => None,
        });
        let (number, size) = newest.ok_or_else(|| TableError::Unknown(id.clone()))?;
        let newest = manifest::read_manifest(self.store.as_ref(), id, number, size).await;
        let mut content = newest.map_err(|source| TableError::Load { table: id.clone(), source: Box::new(source) })?.content;
        let named: HashSet<&String> = content.objects.iter().map(|object| &object.name).collect();
        if !file.objects.iter().all(|object| named.contains(object)) {
            return Err(TableError::Changed(id.clone()));
        }
        let covered: HashSet<&String> = file.objects.iter().collect();
        content.summaries.retain(|other| !other.objects.iter().any(|object| covered.contains(object)));
        content.summaries.push(file);
        let manifest = self.publish_manifest(id, number, content, by).await?;
        self.change_slot(id, |slot| slot.know(Some(&manifest)));
        Ok(manifest.number)
    }
}
