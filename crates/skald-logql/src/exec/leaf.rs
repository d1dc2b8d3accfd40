use super::batch::{Batch, Selection, Stats};
use super::bounds::Account;
use super::error::EvalError;
use super::format::Origin;
use super::label_set::LabelSet;
use super::pipeline::{Columns, Needs, Pipeline, Scratch};
use super::profile::{Profile, ProfileClock};
use super::row::{EXTRACTED, names_error};
use super::samples::{SampleFold, Samples};
use super::selector::Selector;
use super::series_key::{SeriesKey, replace_value};
use super::series_table::SeriesTable;
use super::stencil::{Change, Stencils};
use super::steps::{Differences, Span, SpanCursor, Windows};
use super::top::contenders;
use super::unwrap::Unwrapper;
use crate::ast::VectorOp;
use skald_model::{Labels, Level, TimeRange, Timestamp};
use std::borrow::Cow;
use std::sync::Arc;

/// One range aggregation of a metric query: what to read, and how its rows become series.
#[derive(Debug)]
pub struct RangeLeaf {
    pub(crate) selector: Selector,
    pub(crate) pipeline: Pipeline,
    /// Extracts an entry's value, for unwrapped aggregations.
    pub(crate) unwrap: Option<Unwrapper>,
    pub(crate) windows: Windows,
    pub(crate) value: LeafValue,
    pub(crate) key: SeriesKey,
    pub(crate) series_max: usize,
    /// See [`RangeLeaf::fragment`].
    pub(crate) fragment: Option<Arc<str>>,
    /// Whether series may be determined from columns instead of row by row.
    pub(crate) by_column: bool,
    /// Whether runs may be counted without reading them.
    pub(crate) counts_runs: bool,
    /// The clock for timing stages, if profiling is on.
    pub(crate) profile: Option<ProfileClock>,
}

/// The value that a leaf computes per step.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum LeafValue {
    Count,
    Rate,
    Bytes,
    BytesRate,
    /// An aggregate of unwrapped values.
    Folded(SampleFold),
}

impl LeafValue {
    pub(crate) fn counts_bytes(self) -> bool {
        matches!(self, LeafValue::Bytes | LeafValue::BytesRate)
    }
}

impl RangeLeaf {
    pub fn selector(&self) -> &Selector {
        &self.selector
    }

    pub fn pipeline(&self) -> &Pipeline {
        &self.pipeline
    }

    /// Times to read. Entries outside, and between windows, are ignored when added.
    pub fn fetch(&self) -> TimeRange {
        self.windows.fetch()
    }

    /// The parts of each entry that must be read.
    pub fn needs(&self) -> &Needs {
        self.pipeline.needs()
    }

    /// Converts a window's sum to the leaf's value.
    pub(crate) fn result(&self, sum: i64) -> f64 {
        match self.value {
            LeafValue::Rate | LeafValue::BytesRate => sum as f64 / (self.windows.range as f64 / 1e9),
            _ => sum as f64,
        }
    }
}

/// Rows of a stream, counted without reading them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RunCounts {
    pub rows: u64,
    pub line_bytes: u64,
    pub min: Timestamp,
    pub max: Timestamp,
    /// The number of rows whose `detected_level` is exactly the name of each [`Level`], indexed by level.
    pub levels: [u64; 8],
}

impl RunCounts {
    /// The counts of both runs together.
    pub fn plus(self, other: RunCounts) -> RunCounts {
        RunCounts {
            rows: self.rows + other.rows,
            line_bytes: self.line_bytes + other.line_bytes,
            min: self.min.min(other.min),
            max: self.max.max(other.max),
            levels: std::array::from_fn(|level| self.levels[level] + other.levels[level]),
        }
    }
}

/// What a leaf has counted so far. States over different rows merge exactly.
#[derive(Debug)]
pub struct LeafState {
    pub(super) leaf: Arc<RangeLeaf>,
    /// The leaf's windows, or for a partial state, the windows around its rows.
    pub(super) windows: Windows,
    pub(super) series: SeriesTable,
    /// Row counts per series. This and the following lists are empty if not needed.
    pub(super) rows: Vec<Differences>,
    /// Line bytes per series.
    pub(super) bytes: Vec<Differences>,
    /// Unwrapped values per series. If these are used, rows and bytes are not.
    pub(super) samples: Vec<Samples>,
    pub(super) failed: Option<Failure>,
    scratch: Scratch,
    key: Vec<u8>,
    /// Heap memory owned by the elements of the lists.
    pub(super) nested: usize,
}

/// Counts of one series.
#[derive(Debug)]
pub(crate) struct Counted {
    pub(crate) labels: LabelSet,
    pub(crate) rows: Differences,
    /// Line bytes, if needed.
    pub(crate) bytes: Option<Differences>,
    /// Unwrapped values. If these are used, rows and bytes are not.
    pub(crate) samples: Samples,
}

/// Maximum dictionary size for counting a whole span of rows at once.
const TALLY_WORDS: usize = 16;

/// The earliest entry with an error.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Failure {
    timestamp: i64,
    series: String,
    error: String,
}

/// The outcome of running the stages on an entry.
#[derive(Clone, Copy)]
enum Fate {
    Unknown,
    Dropped,
    /// It carries an error that fails the query.
    Failed,
    Counted {
        series: usize,
        value: f64,
    },
}

/// How rows map to series when no stage has to run row by row.
enum Keying<'a> {
    /// All rows belong to one series.
    One,
    /// One column's dictionary word determines the series. `ids` has the word of each row of the batch.
    Word { column: usize, ids: Cow<'a, [u32]>, words: Vec<&'a [u8]> },
    /// Each row has to be looked at.
    Row,
}

impl LeafState {
    pub fn new(leaf: Arc<RangeLeaf>) -> Self {
        let windows = leaf.windows;
        LeafState::over(leaf, windows)
    }

    pub(super) fn over(leaf: Arc<RangeLeaf>, windows: Windows) -> Self {
        let scratch = Scratch::for_runs(&leaf.pipeline, leaf.profile.as_ref());
        LeafState {
            leaf,
            windows,
            series: SeriesTable::default(),
            rows: Vec::new(),
            bytes: Vec::new(),
            samples: Vec::new(),
            failed: None,
            scratch,
            key: Vec::new(),
            nested: 0,
        }
    }

    /// Counts the selected rows of a batch. Sorted timestamps are counted faster.
    ///
    /// # Errors
    /// [`EvalError::TooManySeries`].
    pub fn add_batch(&mut self, batch: &Batch<'_>, selection: &Selection) -> Result<Stats, EvalError> {
        let leaf = Arc::clone(&self.leaf);
        let mut stats = leaf.pipeline.stats(batch, selection);
        let (selected, first) = leaf.pipeline.select(batch, selection, &mut self.scratch.profile);
        if selected.is_empty(batch.len()) {
            return Ok(stats);
        }
        self.scratch.row.begin(batch.labels);
        let keying = if leaf.by_column && first == leaf.pipeline.steps().len() { keying(&leaf, batch) } else { Keying::Row };
        stats.matched = match keying {
            Keying::One => self.count_one(batch, &selected)?,
            Keying::Word { column, ids, words } => self.count_words(batch, &selected, batch.columns[column].name(), &ids, &words)?,
            Keying::Row => self.count_rows(batch, &selected, first)?,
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
            let series = known(&mut by_word[word], || self.series_of_word(name, words[word]))?;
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
                        let series = known(&mut series[word], || self.series_of_word(name, text))?;
                        self.add(series, span, u64::from(rows), 0);
                    }
                }
            }
            row = end;
        }
        Ok(batch.len() as u64)
    }

    /// The series of entries whose metadata `name` is `word`.
    fn series_of_word(&mut self, name: &str, word: &[u8]) -> Result<usize, EvalError> {
        self.scratch.row.begin_next();
        if !word.is_empty() {
            self.scratch.row.add_metadata(name, word);
        }
        self.current_series()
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
        let mut fates = vec![Fate::Unknown; shared.map_or(0, |reduced| reduced.distinct.ends.len())];
        let mut stencils = shared.and_then(|_| Stencils::new(&leaf, batch.labels));
        let mut next = 0;
        while let Some(row) = next_row(selected, batch.len(), &mut next, shared.map(|reduced| (reduced.ids, &fates[..]))) {
            let span = cursor.span(batch.timestamps[row]);
            if span.is_empty() {
                continue;
            }
            let own = &mut Fate::Unknown;
            let fate = shared.map_or(own, |reduced| &mut fates[reduced.ids[row] as usize]);
            if matches!(fate, Fate::Unknown | Fate::Failed) {
                let line = batch.line(row);
                if let Some((series, change)) = stencils.as_ref().and_then(|stencils| stencils.find(line)) {
                    *fate = match change {
                        Change::Sample(value) => Fate::Counted { series, value },
                        Change::Group { position, value } => Fate::Counted { series: self.sibling(series, position, value)?, value: 0.0 },
                    };
                } else {
                    self.scratch.row.begin_next();
                    self.scratch.row.add_row_metadata(batch, &columns, row);
                    *fate = self.fate(&leaf, first, Origin { line, timestamp: batch.timestamps[row] }, &mut stream_series)?;
                    if let (Some(stencils), Fate::Counted { series, .. }) = (&mut stencils, *fate) {
                        stencils.learn(line, series, &self.scratch.row);
                    }
                }
            }
            matched += u64::from(!matches!(fate, Fate::Dropped));
            match (*fate, leaf.value) {
                (Fate::Counted { series, value }, LeafValue::Folded(fold)) => {
                    self.nested += self.samples[series].add(fold, span, value, batch.timestamps[row]);
                }
                (Fate::Counted { series, .. }, _) => self.add(series, span, 1, self.line_len(batch, row)),
                (Fate::Unknown | Fate::Dropped | Fate::Failed, _) => {}
            }
        }
        Ok(matched)
    }

    /// Runs the steps from `first` on over the entry in `scratch`.
    fn fate(&mut self, leaf: &RangeLeaf, first: usize, entry: Origin<'_>, stream_series: &mut Option<usize>) -> Result<Fate, EvalError> {
        if !leaf.pipeline.run_steps(first, entry, &mut self.scratch) {
            return Ok(Fate::Dropped);
        }
        let Some(value) = leaf.unwrap.as_ref().map_or(Some(0.0), |unwrap| unwrap.value(&mut self.scratch.row)) else {
            return Ok(Fate::Dropped);
        };
        if self.fail(entry.timestamp) {
            return Ok(Fate::Failed);
        }
        let series =
            if self.scratch.row.is_stream_only() { known(stream_series, || self.current_series())? } else { self.current_series()? };
        Ok(Fate::Counted { series, value })
    }

    /// Records the current entry's error and returns true, unless it has none or the query keeps errors.
    fn fail(&mut self, timestamp: i64) -> bool {
        let row = &self.scratch.row;
        let Some(error) = row.error().filter(|_| !self.leaf.pipeline.preserves_errors()) else { return false };
        if self.failed.as_ref().is_none_or(|failed| timestamp <= failed.timestamp) {
            let failure = Failure { timestamp, series: row.to_set(None).to_string(), error: error.to_owned() };
            self.failed = Some(self.failed.take().map_or(failure.clone(), |failed| failed.min(failure)));
        }
        true
    }

    /// The series of the entry in `scratch`.
    fn current_series(&mut self) -> Result<usize, EvalError> {
        let mut key = std::mem::take(&mut self.key);
        self.leaf.key.write(&self.scratch.row, &mut key);
        let series = self.series_of(&key);
        self.key = key;
        series
    }

    /// The series that differs from `series` only in the label at `position`.
    fn sibling(&mut self, series: usize, position: usize, value: &[u8]) -> Result<usize, EvalError> {
        let mut key = std::mem::take(&mut self.key);
        replace_value(self.series.key(series), position, value, &mut key);
        let series = self.series_of(&key);
        self.key = key;
        series
    }

    pub(super) fn series_of(&mut self, key: &[u8]) -> Result<usize, EvalError> {
        let hash = match self.series.find(key) {
            Ok(series) => return Ok(series),
            Err(hash) => hash,
        };
        let (number, steps) = (self.series.len(), self.windows.steps.count());
        if number >= self.leaf.series_max {
            return Err(EvalError::TooManySeries { max: self.leaf.series_max });
        }
        match self.leaf.value {
            LeafValue::Folded(_) => self.samples.push(Samples::default()),
            value => {
                self.rows.push(Differences::new(steps));
                if value.counts_bytes() {
                    self.bytes.push(Differences::new(steps));
                }
            }
        }
        // Last, so that nothing waits for its cache miss.
        self.series.insert(hash, key);
        Ok(number)
    }

    /// Length of the last processed line, after the stages.
    fn line_len(&self, batch: &Batch<'_>, row: usize) -> u64 {
        let original = batch.lines.map_or(0, |lines| lines.line_len(row));
        self.scratch.changed_line_len().unwrap_or(original) as u64
    }

    #[inline]
    fn add(&mut self, series: usize, span: Span, rows: u64, bytes: u64) {
        let steps = self.windows.steps.count();
        let mut grown = self.rows[series].add(span, rows as i64, steps);
        if let Some(sums) = self.bytes.get_mut(series) {
            grown += sums.add(span, bytes as i64, steps);
        }
        self.nested = self.nested.wrapping_add_signed(grown);
    }

    /// Counts a whole run without reading it. Returns false and adds nothing if the result would not be exact. `metadata` lists every
    /// metadata name that the rows may have.
    ///
    /// It is exact if no stage reads lines, series and filters depend only on stream labels and levels, and each window contains all of the
    /// run or none of it.
    ///
    /// # Errors
    /// [`EvalError::TooManySeries`].
    pub fn add_run<'a>(
        &mut self,
        labels: &Labels,
        run: &RunCounts,
        metadata: impl IntoIterator<Item = &'a str>,
    ) -> Result<bool, EvalError> {
        let span = self.windows.span(run.min.0);
        if !self.leaf.counts_runs || run.max.0 > span.until {
            return Ok(false);
        }
        let leaf = Arc::clone(&self.leaf);
        let Some(by_level) = by_level(leaf.needs(), labels, metadata) else { return Ok(false) };
        if span.is_empty() || run.rows == 0 {
            return Ok(true);
        }
        self.scratch.row.begin(labels);
        if !by_level {
            self.add_synthetic(&leaf, run.min.0, span, run.rows, run.line_bytes)?;
            return Ok(true);
        }
        let one_level = run.levels.contains(&run.rows);
        if run.levels.iter().sum::<u64>() != run.rows || (leaf.value.counts_bytes() && !one_level) {
            return Ok(false);
        }
        for (level, rows) in Level::ALL.into_iter().zip(run.levels) {
            if rows > 0 {
                self.scratch.row.begin_next();
                self.scratch.row.add_metadata(Level::METADATA_NAME, level.as_str().as_bytes());
                self.add_synthetic(&leaf, run.min.0, span, rows, run.line_bytes)?;
            }
        }
        Ok(true)
    }

    /// Passes the entry in `scratch`, which stands for `rows` rows, through the stages.
    fn add_synthetic(&mut self, leaf: &RangeLeaf, timestamp: i64, span: Span, rows: u64, bytes: u64) -> Result<(), EvalError> {
        if leaf.pipeline.run_steps(0, Origin { line: b"", timestamp }, &mut self.scratch) && !self.fail(timestamp) {
            let series = self.current_series()?;
            self.add(series, span, rows, bytes);
        }
        Ok(())
    }

    /// Merges a state of the same leaf and part that covers different rows.
    ///
    /// # Errors
    /// [`EvalError::TooManySeries`].
    pub fn merge(&mut self, other: LeafState) -> Result<(), EvalError> {
        debug_assert_eq!(self.windows, other.windows, "states of one leaf");
        let steps = self.windows.steps.count();
        Profile::merge(&mut self.scratch.profile, other.scratch.profile);
        self.failed = match (self.failed.take(), other.failed) {
            (Some(one), Some(two)) => Some(one.min(two)),
            (one, two) => one.or(two),
        };
        if self.series.len() == 0 {
            (self.series, self.nested) = (other.series, other.nested);
            (self.rows, self.bytes, self.samples) = (other.rows, other.bytes, other.samples);
            return Ok(());
        }
        let numbers = self.series.absorb(&other.series);
        let mut grown = 0;
        for (mine, theirs) in [(&mut self.rows, other.rows), (&mut self.bytes, other.bytes)] {
            grown += merge_by_series(mine, theirs, &numbers, Differences::heap_bytes, |mine, theirs| mine.merge(theirs, steps));
        }
        if let LeafValue::Folded(fold) = self.leaf.value {
            grown +=
                merge_by_series(&mut self.samples, other.samples, &numbers, Samples::heap_bytes, |mine, theirs| mine.merge(fold, theirs));
        }
        self.nested = self.nested.wrapping_add_signed(grown);
        if self.series.len() > self.leaf.series_max { Err(EvalError::TooManySeries { max: self.leaf.series_max }) } else { Ok(()) }
    }

    pub(super) fn nested_of(&self, series: usize) -> usize {
        let counts = |list: &[Differences]| list.get(series).map_or(0, Differences::heap_bytes);
        counts(&self.rows) + counts(&self.bytes) + self.samples.get(series).map_or(0, Samples::heap_bytes)
    }

    /// Approximate memory use, in constant time.
    pub fn heap_bytes(&self) -> usize {
        let counts = (self.rows.capacity() + self.bytes.capacity()) * size_of::<Differences>();
        self.series.heap_bytes() + counts + self.samples.capacity() * size_of::<Samples>() + self.nested
    }

    /// Takes over another state's profile, but not its counts.
    pub fn add_profile_of(&mut self, other: &mut LeafState) {
        Profile::merge(&mut self.scratch.profile, other.scratch.profile.take());
    }

    /// The stage profile, if profiling is on.
    pub fn profile(&self) -> Option<&Profile> {
        self.scratch.profile.as_deref()
    }

    pub fn leaf(&self) -> &Arc<RangeLeaf> {
        &self.leaf
    }

    /// The series, sorted by labels. With `top`, series that cannot affect the top or bottom `k` may be omitted.
    ///
    /// # Errors
    /// [`EvalError::Pipeline`] when an entry carried an error.
    pub(crate) fn into_series(mut self, top: Option<Top>, account: &Account<'_>) -> Result<Vec<Counted>, EvalError> {
        let chosen = top.and_then(|top| self.contenders(top));
        if let Some(failed) = self.failed {
            return Err(EvalError::Pipeline { error: failed.error, series: failed.series });
        }
        let count = chosen.as_ref().map_or(self.series.len(), Vec::len);
        let mut held = count * size_of::<Counted>();
        account.check(held)?;
        let mut series = Vec::with_capacity(count);
        let take = |counts: &mut [Differences], number| counts.get_mut(number).map(Differences::take);
        let mut add = |number| {
            let labels = self.leaf.key.labels(self.series.key(number));
            let rows = take(&mut self.rows, number).unwrap_or(Differences::One(0));
            let samples = self.samples.get_mut(number).map(std::mem::take).unwrap_or_default();
            held += labels.heap_bytes();
            series.push(Counted { labels, rows, bytes: take(&mut self.bytes, number), samples });
            account.check(held)
        };
        match chosen {
            Some(chosen) => chosen.into_iter().try_for_each(&mut add)?,
            None => (0..self.series.len()).try_for_each(&mut add)?,
        }
        series.sort_by(|a, b| a.labels.cmp(&b.labels));
        Ok(series)
    }

    /// The sorted numbers of the series that can affect the top `k`. Known in advance only for counts in an instant query.
    fn contenders(&self, Top { smallest, k }: Top) -> Option<Vec<usize>> {
        let sums = if self.leaf.value.counts_bytes() { &self.bytes } else { &self.rows };
        let mut values = Vec::with_capacity(sums.len());
        for sum in sums {
            values.push(self.leaf.result(sum.only_sum()?));
        }
        let key = |number| self.series.key(number);
        contenders(smallest, k, &values, |a, b| self.leaf.key.compare(key(a), key(b)))
    }
}

/// Maximum number of series returned by `approx_topk`.
const APPROX_TOPK_MAX: u64 = 10_000;

/// Only the `k` largest or smallest values are needed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Top {
    pub(crate) smallest: bool,
    pub(crate) k: usize,
}

impl Top {
    /// From the parameter of `topk`, `bottomk` or `approx_topk`.
    pub(crate) fn of(op: VectorOp, parameter: Option<u64>) -> Self {
        let bound = if op == VectorOp::ApproxTopk { APPROX_TOPK_MAX } else { u64::MAX };
        let k = usize::try_from(parameter.unwrap_or(1).min(bound)).unwrap_or(usize::MAX);
        Top { smallest: op == VectorOp::Bottomk, k }
    }
}

/// Merges each of `theirs` into the series of its number. New series must come in order. Returns the growth of nested memory.
fn merge_by_series<T>(mine: &mut Vec<T>, theirs: Vec<T>, numbers: &[u32], bytes: impl Fn(&T) -> usize, merge: impl Fn(&mut T, T)) -> isize {
    let mut grown = 0;
    for (theirs, number) in theirs.into_iter().zip(numbers) {
        if let Some(mine) = mine.get_mut(*number as usize) {
            grown -= bytes(mine) as isize;
            merge(mine, theirs);
            grown += bytes(mine) as isize;
        } else {
            grown += bytes(&theirs) as isize;
            mine.push(theirs);
        }
    }
    grown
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
fn next_row(selected: &Selection, len: usize, next: &mut usize, shared: Option<(&[u32], &[Fate])>) -> Option<usize> {
    let row = match (selected, shared) {
        (Selection::All, Some((ids, fates))) => {
            *next += ids[*next..].iter().position(|id| !matches!(fates[*id as usize], Fate::Dropped))?;
            *next
        }
        (Selection::All, None) => (*next < len).then_some(*next)?,
        (Selection::Rows(rows), _) => *rows.get(*next)? as usize,
    };
    *next += 1;
    Some(row)
}

fn keying<'a>(leaf: &RangeLeaf, batch: &Batch<'a>) -> Keying<'a> {
    if batch.columns.iter().any(|column| names_error(column.name())) {
        return Keying::Row;
    }
    let mut relevant = (0..batch.columns.len()).filter(|at| leaf.key.depends_on(&batch.columns[*at], batch.labels));
    match (relevant.next(), relevant.next()) {
        (None, _) => Keying::One,
        (Some(column), None) => match batch.columns[column].dictionary() {
            Some((ids, words)) => Keying::Word { column, ids: ids[batch.column_offset..][..batch.len()].into(), words },
            None => few_words(batch, column).unwrap_or(Keying::Row),
        },
        _ => Keying::Row,
    }
}

/// Makes a dictionary for a column without one, as in memtables, if it has few values.
fn few_words<'a>(batch: &Batch<'a>, column: usize) -> Option<Keying<'a>> {
    let (mut ids, mut words) = (vec![0; batch.len()], vec![&[][..]]);
    for (row, value) in batch.columns[column].present(batch.column_offset..batch.column_offset + batch.len()) {
        let id = words.iter().position(|word| *word == value).unwrap_or(words.len());
        if id == words.len() {
            (id < TALLY_WORDS).then(|| words.push(value))?;
        }
        ids[row - batch.column_offset] = id as u32;
    }
    Some(Keying::Word { column, ids: ids.into(), words })
}

/// Whether levels are needed in addition to stream labels, or `None` if other metadata may be needed. `metadata` lists all possible names.
fn by_level<'a>(needs: &Needs, labels: &Labels, metadata: impl IntoIterator<Item = &'a str>) -> Option<bool> {
    let mut by_level = false;
    for name in metadata.into_iter().filter(|name| needs.columns.contains(name)) {
        let hidden = labels.get(name).is_some();
        match &needs.columns {
            // Metadata that collides with a stream label appears with the `_extracted` suffix.
            Columns::Names(names) if hidden && !names_error(name) && !names.contains(&format!("{name}{EXTRACTED}")) => {}
            _ if !hidden && name == Level::METADATA_NAME => by_level = true,
            _ => return None,
        }
    }
    Some(by_level)
}
