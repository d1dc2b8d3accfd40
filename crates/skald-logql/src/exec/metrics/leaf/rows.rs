//! Counts batches of whole entries.

use super::{LeafState, LeafValue, RangeLeaf};
use crate::exec::format::Origin;
use crate::exec::metrics::steps::{Span, SpanCursor};
use crate::exec::parsers::array::each_element;
use crate::exec::{Batch, EvalError, Profile, Selection, Stats, Step, Vectors};
use std::sync::Arc;

const KEY_BYTES_PER_CHARGE: usize = 64 << 10;

/// An entry on the row path.
#[derive(Clone, Copy)]
struct Line<'a> {
    leaf: &'a RangeLeaf,
    batch: &'a Batch<'a>,
    row: usize,
    entry: Origin<'a>,
    span: Span,
}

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
            let entry = Origin::of(batch, row);
            let span = cursor.span(entry.timestamp);
            if span.is_empty() {
                continue;
            }
            self.scratch.row.begin_next();
            self.scratch.row.add_row_metadata(batch, &columns, row);
            self.scratch.begin_steps(entry.line);
            let line = Line { leaf: &leaf, batch, row, entry, span };
            matched += u64::from(self.count_line(&line, first)?);
        }
        Ok(matched)
    }

    /// Runs the steps from `first` on, and counts the samples that come of it. Returns whether there were any.
    #[inline]
    fn count_line(&mut self, line: &Line<'_>, first: usize) -> Result<bool, EvalError> {
        let Line { leaf, batch, row, entry, span } = *line;
        let steps = leaf.pipeline.steps();
        let end = first + steps[first..].iter().take_while(|step| !matches!(step, Step::Unnest(_))).count();
        if !leaf.pipeline.run_some(first..end, entry, &mut self.scratch) {
            return Ok(false);
        }
        if let Some(Step::Unnest(array)) = steps.get(end) {
            return self.count_elements(line, array, end);
        }
        let Some(value) = leaf.unwrap.as_ref().map_or(Some(0.0), |unwrap| unwrap.value(&mut self.scratch.row)) else { return Ok(false) };
        if self.fail(entry.timestamp) {
            return Ok(true);
        }
        let series = self.current_series()?;
        self.charge_keys(batch)?;
        match leaf.value {
            LeafValue::Folded(fold) => self.nested += self.samples[series].add(fold, span, value, entry.timestamp),
            _ => self.add(series, span, 1, self.line_len(batch, row)),
        }
        Ok(true)
    }

    /// Goes on after the `unnest` at `step`, once for each element.
    #[inline(never)]
    fn count_elements(&mut self, line: &Line<'_>, array: &str, step: usize) -> Result<bool, EvalError> {
        let since = self.scratch.profile.as_ref().map(|profile| profile.now());
        let labels = self.scratch.row.clone();
        let changed = self.scratch.changed_line_len().map(|_| self.scratch.line(&[]).to_vec());
        let lines = Vec::from_iter(changed.as_deref().into_iter().chain([line.entry.line]));
        let mut elements = Vec::new();
        each_element(array, &labels, &lines, &mut |element| elements.push(element));
        if let Some((profile, since)) = self.scratch.profile.as_mut().zip(since) {
            profile.add(line.leaf.pipeline.stage_of(step), 1, elements.len(), since);
        }
        line.batch.bounds.check(self.heap_bytes() + size_of_val(&elements[..]))?;
        let changes_line = line.leaf.pipeline.steps()[step..].iter().any(Step::changes_line);
        let mut has_sample = false;
        for element in elements {
            element.set_labels(array, &mut self.scratch.row);
            has_sample |= self.count_line(line, step + 1)?;
            self.scratch.row.restore(&labels);
            if changes_line {
                self.scratch.set_changed_line(changed.as_deref());
            }
        }
        Ok(has_sample)
    }

    /// Length of the last processed line, after the stages.
    fn line_len(&self, batch: &Batch<'_>, row: usize) -> u64 {
        let original = batch.lines.map_or(0, |lines| lines.line_len(row));
        self.scratch.changed_line_len().unwrap_or(original) as u64
    }
}
