//! Counts the rows of batches.

use super::{LeafState, LeafValue, RangeLeaf};
use crate::exec::format::Origin;
use crate::exec::metrics::series_key::replace_value;
use crate::exec::metrics::stencil::{Counted, Fit, OpenLabels, Stencils};
use crate::exec::metrics::steps::{Span, SpanCursor};
use crate::exec::row::names_error;
use crate::exec::{Batch, EvalError, Selection, Stats, Unwrapper};
use std::borrow::Cow;
use std::sync::Arc;

/// Maximum dictionary size for counting a whole span of rows at once.
const TALLY_WORDS: usize = 16;
const KEY_BYTES_PER_CHARGE: usize = 64 << 10;

/// The outcome of running the stages on an entry.
#[derive(Clone, Copy)]
enum EntryOutcome {
    Unknown,
    Dropped,
    /// It carries an error that fails the query.
    Failed,
    Counted(Counted),
}

/// How rows map to series when no stage has to run row by row.
enum SeriesKeying<'a> {
    /// All rows belong to one series.
    One,
    /// One column's dictionary word determines the series. `ids` has the word of each row of the batch.
    Word { column: usize, ids: Cow<'a, [u32]>, words: Vec<&'a [u8]> },
    /// Each row has to be looked at.
    Row,
}

impl LeafState {
    /// Counts the selected rows of a batch. Sorted timestamps are counted faster.
    ///
    /// # Errors
    /// [`EvalError::TooManySeries`], or the error of the batch's bounds.
    pub fn add_batch(&mut self, batch: &Batch<'_>, selection: &Selection) -> Result<Stats, EvalError> {
        let leaf = Arc::clone(&self.leaf);
        let mut stats = leaf.pipeline.stats(batch, selection);
        let (selected, first) = leaf.pipeline.select(batch, selection, &mut self.scratch.profile);
        if selected.is_empty(batch.len()) {
            return Ok(stats);
        }
        self.scratch.row.begin(batch.labels);
        let keying = if leaf.by_column && first == leaf.pipeline.steps().len() { keying(&leaf, batch) } else { SeriesKeying::Row };
        stats.matched = match (keying, &leaf.unwrap) {
            (SeriesKeying::Row, _) => self.count_rows(batch, &selected, first)?,
            (keying, Some(unwrap)) => {
                let (folded, others) = self.fold_column(batch, &selected, unwrap, &keying)?;
                folded + self.count_rows(batch, &others, first)?
            }
            (SeriesKeying::One, None) => self.count_one(batch, &selected)?,
            (SeriesKeying::Word { column, ids, words }, None) => {
                self.count_words(batch, &selected, batch.columns[column].name(), &ids, &words)?
            }
        };
        Ok(stats)
    }

    /// Narrows `selection` to the rows that may affect the result. `batch` does not need lines.
    pub fn rows_wanted(&self, batch: &Batch<'_>, selection: &Selection) -> Selection {
        self.leaf.pipeline.rows_wanted(batch, selection)
    }

    /// Counts rows whose series depends only on the stream labels.
    fn count_one(&mut self, batch: &Batch<'_>, selected: &Selection) -> Result<u64, EvalError> {
        let windows = self.windows;
        let mut series = None;
        if *selected == Selection::All && batch.timestamps.is_sorted() {
            let mut row = 0;
            while row < batch.len() {
                let span = windows.span(batch.timestamps[row]);
                let end = end_of(batch.timestamps, row, span);
                if !span.is_empty() {
                    let series = known(&mut series, || self.current_series())?;
                    let bytes = batch.lines.map_or(0, |lines| lines.byte_len(row..end));
                    self.add(series, span, (end - row) as u64, bytes as u64);
                }
                row = end;
            }
            return Ok(batch.len() as u64);
        }
        let mut rows = selected.iter(batch.len()).peekable();
        while let Some(from) = rows.peek().map(|row| batch.timestamps[*row]) {
            let (span, mut count, mut bytes) = (windows.span(from), 0, 0);
            while let Some(row) = rows.next_if(|row| (from..=span.until).contains(&batch.timestamps[*row])) {
                count += 1;
                bytes += batch.lines.map_or(0, |lines| lines.line_len(row)) as u64;
            }
            if !span.is_empty() {
                let series = known(&mut series, || self.current_series())?;
                self.add(series, span, count, bytes);
            }
        }
        Ok(selected.len(batch.len()) as u64)
    }

    /// Counts rows whose series follows from the stream and the word of one column.
    fn count_words(&mut self, batch: &Batch<'_>, selected: &Selection, name: &str, ids: &[u32], words: &[&[u8]]) -> Result<u64, EvalError> {
        let windows = self.windows;
        let mut by_word: Vec<Option<usize>> = vec![None; words.len()];
        let is_few = words.len() <= TALLY_WORDS && *selected == Selection::All && !self.leaf.value.counts_bytes();
        if is_few && batch.timestamps.is_sorted() {
            return self.tally_words(batch, name, ids, words);
        }
        let mut cursor = SpanCursor::new(&windows);
        for row in selected.iter(batch.len()) {
            let span = cursor.span(batch.timestamps[row]);
            if span.is_empty() {
                continue;
            }
            let word = ids[row] as usize;
            let series = known(&mut by_word[word], || self.series_of_word(batch, name, words[word]))?;
            self.add(series, span, 1, batch.lines.map_or(0, |lines| lines.line_len(row)) as u64);
        }
        Ok(selected.len(batch.len()) as u64)
    }

    /// Counts a sorted batch by dictionary word, one span at a time. For small dictionaries.
    fn tally_words(&mut self, batch: &Batch<'_>, name: &str, ids: &[u32], words: &[&[u8]]) -> Result<u64, EvalError> {
        let windows = self.windows;
        let mut series = [None; TALLY_WORDS];
        let mut row = 0;
        while row < batch.len() {
            let span = windows.span(batch.timestamps[row]);
            let end = end_of(batch.timestamps, row, span);
            if !span.is_empty() {
                // Alternate between two tallies so that consecutive rows with the same word do not stall on one counter.
                let mut tallies = [[0u32; TALLY_WORDS]; 2];
                ids[row..end].iter().enumerate().for_each(|(i, id)| tallies[i % 2][*id as usize % TALLY_WORDS] += 1);
                for (word, text) in words.iter().enumerate() {
                    let rows = tallies[0][word] + tallies[1][word];
                    if rows > 0 {
                        let series = known(&mut series[word], || self.series_of_word(batch, name, text))?;
                        self.add(series, span, u64::from(rows), 0);
                    }
                }
            }
            row = end;
        }
        Ok(batch.len() as u64)
    }

    /// Adds the plain numbers of the unwrapped metadata column. Returns how many, and the rows that need the stages.
    fn fold_column(
        &mut self,
        batch: &Batch<'_>,
        selected: &Selection,
        unwrap: &Unwrapper,
        keying: &SeriesKeying<'_>,
    ) -> Result<(u64, Selection), EvalError> {
        let mut named = batch.columns.iter().filter(|column| **column.name() == *unwrap.label());
        let (LeafValue::Folded(fold), Some(values), None, None) =
            (self.leaf.value, named.next(), named.next(), batch.labels.get(unwrap.label()))
        else {
            return Ok((0, selected.clone()));
        };
        let windows = self.windows;
        let (mut cursor, mut folded, mut others) = (SpanCursor::new(&windows), 0, Vec::new());
        let mut by_word = vec![None; if let SeriesKeying::Word { words, .. } = keying { words.len() } else { 1 }];
        for row in selected.iter(batch.len()) {
            let (span, text) = (cursor.span(batch.timestamps[row]), values.value(batch.column_offset + row));
            if span.is_empty() || text.is_empty() {
                continue;
            }
            let Some(value) = unwrap.convert_short(text) else {
                others.push(row as u32);
                continue;
            };
            let series = match keying {
                SeriesKeying::Word { column, ids, words } => {
                    let word = ids[row] as usize;
                    known(&mut by_word[word], || self.series_of_word(batch, batch.columns[*column].name(), words[word]))?
                }
                _ => known(&mut by_word[0], || self.current_series())?,
            };
            self.nested += self.samples[series].add(fold, span, value, batch.timestamps[row]);
            folded += 1;
        }
        Ok((folded, Selection::Rows(others)))
    }

    /// The series of entries whose metadata `name` is `word`.
    fn series_of_word(&mut self, batch: &Batch<'_>, name: &str, word: &[u8]) -> Result<usize, EvalError> {
        self.scratch.row.begin_next();
        if !word.is_empty() {
            self.scratch.row.add_metadata(name, word);
        }
        let series = self.current_series()?;
        self.charge_keys(batch)?;
        Ok(series)
    }

    /// Reports its memory if the keys of its series have grown much. Only they can be far larger than the rows.
    #[inline]
    fn charge_keys(&mut self, batch: &Batch<'_>) -> Result<(), EvalError> {
        if self.series.key_bytes() < self.charged_key_bytes + KEY_BYTES_PER_CHARGE {
            return Ok(());
        }
        self.charged_key_bytes = self.series.key_bytes();
        batch.bounds.check(self.heap_bytes())
    }

    /// Runs the steps from `first` on over each row.
    #[inline(never)]
    fn count_rows(&mut self, batch: &Batch<'_>, selected: &Selection, first: usize) -> Result<u64, EvalError> {
        let leaf = Arc::clone(&self.leaf);
        let columns = leaf.pipeline.columns(batch.columns);
        let windows = self.windows;
        let mut cursor = SpanCursor::new(&windows);
        let (mut stream_series, mut matched) = (None, 0);
        // Rows with the same reduced line have the same outcome, unless stages also read metadata or timestamps. Profiling must see every
        // row.
        let is_by_line = columns.is_empty() && leaf.pipeline.ignores_timestamps() && self.scratch.profile.is_none();
        let shared = batch.reduced.filter(|_| is_by_line);
        let mut fates = vec![EntryOutcome::Unknown; shared.map_or(0, |reduced| reduced.distinct.ends.len())];
        let open = shared.and_then(|_| OpenLabels::new(&leaf, batch.labels));
        let mut stencils = open.as_ref().map(Stencils::new);
        let mut next = 0;
        while let Some(row) = next_row(selected, batch.len(), &mut next, shared.map(|reduced| (reduced.ids, &fates[..]))) {
            let span = cursor.span(batch.timestamps[row]);
            if span.is_empty() {
                continue;
            }
            let own = &mut EntryOutcome::Unknown;
            let fate = shared.map_or(own, |reduced| &mut fates[reduced.ids[row] as usize]);
            if matches!(fate, EntryOutcome::Unknown | EntryOutcome::Failed) {
                let line = batch.line(row);
                if let Some(fit) = stencils.as_ref().and_then(|stencils| stencils.find(line)) {
                    *fate = match fit {
                        Fit::Dropped => EntryOutcome::Dropped,
                        Fit::Counted(counted) => EntryOutcome::Counted(counted),
                        Fit::Sibling { like, position, label } => {
                            EntryOutcome::Counted(Counted { series: self.sibling(like.series, position, label)?, ..like })
                        }
                    };
                } else {
                    self.scratch.row.begin_next();
                    self.scratch.row.add_row_metadata(batch, &columns, row);
                    *fate = self.fate(
                        &leaf,
                        first,
                        Origin { line, timestamp: batch.timestamps[row], bounds: batch.bounds },
                        &mut stream_series,
                    )?;
                    match (&mut stencils, *fate) {
                        (Some(stencils), EntryOutcome::Counted(counted)) => stencils.learn(line, Some(counted), &self.scratch.row),
                        (Some(stencils), EntryOutcome::Dropped) => stencils.learn(line, None, &self.scratch.row),
                        _ => None,
                    };
                }
                self.charge_keys(batch)?;
            }
            matched += u64::from(!matches!(fate, EntryOutcome::Dropped));
            match (*fate, leaf.value) {
                (EntryOutcome::Counted(Counted { series, value }), LeafValue::Folded(fold)) => {
                    self.nested += self.samples[series].add(fold, span, value, batch.timestamps[row]);
                }
                (EntryOutcome::Counted(Counted { series, .. }), _) => self.add(series, span, 1, self.line_len(batch, row)),
                (EntryOutcome::Unknown | EntryOutcome::Dropped | EntryOutcome::Failed, _) => {}
            }
        }
        Ok(matched)
    }

    /// Runs the steps from `first` on over the entry in `scratch`.
    fn fate(
        &mut self,
        leaf: &RangeLeaf,
        first: usize,
        entry: Origin<'_>,
        stream_series: &mut Option<usize>,
    ) -> Result<EntryOutcome, EvalError> {
        if !leaf.pipeline.run_steps(first, entry, &mut self.scratch) {
            return Ok(EntryOutcome::Dropped);
        }
        let Some(value) = leaf.unwrap.as_ref().map_or(Some(0.0), |unwrap| unwrap.value(&mut self.scratch.row)) else {
            return Ok(EntryOutcome::Dropped);
        };
        if self.fail(entry.timestamp) {
            return Ok(EntryOutcome::Failed);
        }
        let series =
            if self.scratch.row.is_stream_only() { known(stream_series, || self.current_series())? } else { self.current_series()? };
        Ok(EntryOutcome::Counted(Counted { series, value }))
    }

    /// The series that differs from `series` only in the label at `position`.
    fn sibling(&mut self, series: usize, position: usize, value: &[u8]) -> Result<usize, EvalError> {
        let mut key = std::mem::take(&mut self.key);
        replace_value(self.series.key(series), position, value, &mut key);
        let series = self.series_of(&key);
        self.key = key;
        series
    }

    /// Length of the last processed line, after the stages.
    fn line_len(&self, batch: &Batch<'_>, row: usize) -> u64 {
        let original = batch.lines.map_or(0, |lines| lines.line_len(row));
        self.scratch.changed_line_len().unwrap_or(original) as u64
    }
}

/// The value in `slot`, computed on first use.
fn known(slot: &mut Option<usize>, find: impl FnOnce() -> Result<usize, EvalError>) -> Result<usize, EvalError> {
    match slot {
        Some(series) => Ok(*series),
        None => find().inspect(|series| *slot = Some(*series)),
    }
}

/// The first row at or after `row` that falls outside `span`. Timestamps must be sorted.
fn end_of(timestamps: &[i64], row: usize, span: Span) -> usize {
    let rest = &timestamps[row..];
    // The end is usually close.
    let mut near = 16;
    while rest.get(near).is_some_and(|timestamp| *timestamp <= span.until) {
        near *= 4;
    }
    let rest = &rest[..near.min(rest.len())];
    row + rest.partition_point(|timestamp| *timestamp <= span.until)
}

/// The selected row at position `next`. With `shared` fates it may pass over rows that are known to be dropped.
#[inline]
fn next_row(selected: &Selection, len: usize, next: &mut usize, shared: Option<(&[u32], &[EntryOutcome])>) -> Option<usize> {
    let row = match (selected, shared) {
        (Selection::All, Some((ids, fates))) => {
            *next += ids[*next..].iter().position(|id| !matches!(fates[*id as usize], EntryOutcome::Dropped))?;
            *next
        }
        (Selection::All, None) => (*next < len).then_some(*next)?,
        (Selection::Rows(rows), _) => *rows.get(*next)? as usize,
    };
    *next += 1;
    Some(row)
}

fn keying<'a>(leaf: &RangeLeaf, batch: &Batch<'a>) -> SeriesKeying<'a> {
    if batch.columns.iter().any(|column| names_error(column.name())) {
        return SeriesKeying::Row;
    }
    let mut relevant = (0..batch.columns.len()).filter(|at| leaf.key.depends_on(&batch.columns[*at], batch.labels));
    match (relevant.next(), relevant.next()) {
        (None, _) => SeriesKeying::One,
        (Some(column), None) => match batch.columns[column].dictionary() {
            Some((ids, words)) => SeriesKeying::Word { column, ids: ids[batch.column_offset..][..batch.len()].into(), words },
            None => few_words(batch, column).unwrap_or(SeriesKeying::Row),
        },
        _ => SeriesKeying::Row,
    }
}

/// Makes a dictionary for a column without one, as in memtables, if it has few values.
fn few_words<'a>(batch: &Batch<'a>, column: usize) -> Option<SeriesKeying<'a>> {
    let (mut ids, mut words) = (vec![0; batch.len()], vec![&[][..]]);
    for (row, value) in batch.columns[column].present(batch.column_offset..batch.column_offset + batch.len()) {
        let id = words.iter().position(|word| *word == value).unwrap_or(words.len());
        if id == words.len() {
            (id < TALLY_WORDS).then(|| words.push(value))?;
        }
        ids[row - batch.column_offset] = id as u32;
    }
    Some(SeriesKeying::Word { column, ids: ids.into(), words })
}
