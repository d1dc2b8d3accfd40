//! Counts batches of whole entries.

use super::{LeafState, LeafValue};
use crate::exec::format::Origin;
use crate::exec::metrics::steps::SpanCursor;
use crate::exec::{Batch, EvalError, Profile, Selection, Stats, Vectors};
use std::sync::Arc;

const KEY_BYTES_PER_CHARGE: usize = 64 << 10;

impl LeafState {
    /// Counts the selected rows of a batch. Sorted timestamps are counted faster.
    ///
    /// # Errors
    /// [`EvalError::TooManySeries`], or the error of the batch's bounds.
    pub fn add_batch(&mut self, batch: &Batch<'_>, selection: &Selection) -> Result<Stats, EvalError> {
        let leaf = Arc::clone(&self.leaf);
        let stats = leaf.pipeline.stats(batch, selection);
        let plan = leaf.pipeline.vector_plan();
        if !plan.counts || plan.parses {
            return Ok(Stats { matched: self.count_rows(batch, selection)?, ..stats });
        }
        let mut vectors = Vectors::of_batch(&leaf.pipeline, batch, selection, leaf.profile.clone());
        vectors.run_leading();
        vectors.run_rest();
        let mut matched = self.add_vectors(&mut vectors)?;
        Profile::add_stages(&mut self.scratch.profile, &vectors.profile());
        if !vectors.rows.is_empty() {
            matched += self.count_rows(batch, &Selection::Rows(vectors.rows))?;
        }
        Ok(Stats { matched, ..stats })
    }

    /// Reports its memory if the keys of its series have grown much. Only they can be far larger than the rows.
    #[inline]
    pub(super) fn charge_keys(&mut self, batch: &Batch<'_>) -> Result<(), EvalError> {
        if self.series.key_bytes() < self.charged_key_bytes + KEY_BYTES_PER_CHARGE {
            return Ok(());
        }
        self.charged_key_bytes = self.series.key_bytes();
        batch.bounds.check(self.heap_bytes())
    }

    /// The row path. Returns how many rows passed.
    fn count_rows(&mut self, batch: &Batch<'_>, selection: &Selection) -> Result<u64, EvalError> {
        let (leaf, windows) = (Arc::clone(&self.leaf), self.windows);
        let (selected, first) = leaf.pipeline.select(batch, selection, &mut self.scratch.profile);
        if selected.is_empty(batch.len()) {
            return Ok(0);
        }
        let columns = leaf.pipeline.columns(batch.columns);
        let (mut cursor, mut matched) = (SpanCursor::new(&windows), 0);
        self.scratch.row.begin(batch.labels);
        for row in selected.iter(batch.len()) {
            let entry = Origin { line: batch.line(row), timestamp: batch.timestamps[row], bounds: batch.bounds };
            let span = cursor.span(entry.timestamp);
            if span.is_empty() {
                continue;
            }
            self.scratch.row.begin_next();
            self.scratch.row.add_row_metadata(batch, &columns, row);
            if !leaf.pipeline.run_steps(first, entry, &mut self.scratch) {
                continue;
            }
            let Some(value) = leaf.unwrap.as_ref().map_or(Some(0.0), |unwrap| unwrap.value(&mut self.scratch.row)) else { continue };
            matched += 1;
            if self.fail(entry.timestamp) {
                continue;
            }
            let series = self.current_series()?;
            self.charge_keys(batch)?;
            match leaf.value {
                LeafValue::Folded(fold) => self.nested += self.samples[series].add(fold, span, value, entry.timestamp),
                _ => self.add(series, span, 1, self.line_len(batch, row)),
            }
        }
        Ok(matched)
    }

    /// Length of the last processed line, after the stages.
    fn line_len(&self, batch: &Batch<'_>, row: usize) -> u64 {
        let original = batch.lines.map_or(0, |lines| lines.line_len(row));
        self.scratch.changed_line_len().unwrap_or(original) as u64
    }
}
