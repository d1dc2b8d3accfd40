//! A block on its way through a query: its rows are chosen first, and then built and handed to a state, frame by frame.

use super::lent::{Lent, part};
use super::operator::{FrameRun, Operator};
use super::{Reading, columnar};
use crate::request::budget::MemoryReservation;
use crate::request::error::QueryError;
use crate::request::stats::QueryStats;
use crate::sources::fetch::{BlockRef, Pages};
use crate::sources::unit::UnitRun;
use skald_block::{Codec, Decoder, Extent, FormatError, FrameEntry, Projection, Text};
use skald_logql::exec::{Batch, LineNeed, Lines, ReducedLines, Selection, Unbounded};
use skald_model::{Column, Timestamp};
use std::ops::Range;
use std::sync::Arc;

pub(super) struct OpenBlock {
    pub(super) block: BlockRef,
    pub(super) runs: Vec<UnitRun>,
    /// For each run, the rows that have not been ruled out or added yet.
    pub(super) wanted: Vec<Selection>,
    /// Whether the shapes and words of its lines have ruled out what they can.
    is_searched: bool,
    /// What has been fetched of its object.
    pub(super) pages: Vec<Arc<Pages>>,
    timestamps: Vec<i64>,
    /// Empty until they are needed.
    line_ends: Vec<u32>,
    /// The metadata that chooses rows. While rows are built, the rest follows.
    columns: Vec<Column>,
    /// Memory of the above, while the block waits for its second step.
    pub(super) held: Option<MemoryReservation>,
}

/// The rows that a run has in a frame.
pub(super) struct Share {
    pub(super) run: usize,
    /// Row numbers within the block.
    pub(super) rows: Range<usize>,
    pub(super) wanted: Selection,
}

/// The line data read from a frame.
pub(super) enum FrameLines {
    None,
    /// The lines of at least the wanted rows.
    Text(Text),
    Reduced(Projection),
}

impl Share {
    pub(super) fn in_frame(&self, frame: &FrameEntry) -> Range<usize> {
        self.rows.start - frame.first_row as usize..self.rows.end - frame.first_row as usize
    }

    pub(super) fn wanted_len(&self) -> usize {
        self.wanted.len(self.rows.len())
    }

    /// The wanted rows, as rows of the block.
    pub(super) fn wanted_rows(&self) -> impl DoubleEndedIterator<Item = usize> {
        self.wanted.iter(self.rows.len()).map(|row| self.rows.start + row)
    }
}

impl OpenBlock {
    /// Decodes the times and the metadata that chooses rows. All rows of the slice start out as wanted, except duplicates of other sources.
    pub(super) fn open(
        block: BlockRef,
        runs: Vec<UnitRun>,
        pages: Arc<Pages>,
        decoder: &mut Decoder,
        reading: &Reading,
    ) -> Result<Self, FormatError> {
        let entry = block.entry();
        let timestamps = decoder.timestamps(entry, pages.get(&entry.timestamps))?;
        let columns =
            entry.columns.iter().filter(|column| reading.needs.columns.contains(&column.name) && reading.choice.sees(&column.name));
        let columns = columns.map(|column| decoder.column(entry, column, pages.get(&column.extent), None)).collect::<Result<_, _>>()?;
        let counted = |run: &UnitRun| {
            let rows = run.run.row_range();
            reading.confine(run.selection(&rows), &timestamps[rows], (run.run.min_time, run.run.max_time))
        };
        let wanted = runs.iter().map(counted).collect();
        Ok(OpenBlock {
            block,
            runs,
            wanted,
            is_searched: false,
            pages: vec![pages],
            timestamps,
            line_ends: Vec::new(),
            columns,
            held: None,
        })
    }

    /// The bytes of a page; none if it was not fetched.
    pub(super) fn page(&self, extent: &Extent) -> &[u8] {
        self.pages.iter().map(|pages| pages.get(extent)).find(|bytes| !bytes.is_empty()).unwrap_or_default()
    }

    pub(super) fn heap_bytes(&self) -> usize {
        12 * self.timestamps.len() + self.columns.iter().map(Column::heap_bytes).sum::<usize>()
    }

    pub(super) fn wanted_len(&self) -> usize {
        self.runs.iter().zip(&self.wanted).map(|(run, wanted)| wanted.len(run.run.rows as usize)).sum()
    }

    /// For each run with wanted rows, the rows of the block from the first of them to the last.
    pub(super) fn wanted_spans(&self) -> Vec<Range<usize>> {
        let span = |(run, wanted): (&UnitRun, &Selection)| {
            let rows = || wanted.iter(run.run.rows as usize).map(|row| run.run.first_row as usize + row);
            Some(rows().next()?..rows().next_back()? + 1)
        };
        self.runs.iter().zip(&self.wanted).filter_map(span).collect()
    }

    /// The first and last time of the wanted rows.
    pub(super) fn time_span(&self) -> Option<(Timestamp, Timestamp)> {
        let spans = self.wanted_spans().into_iter().map(|rows| (self.timestamps[rows.start], self.timestamps[rows.end - 1]));
        spans.reduce(|one, two| (one.0.min(two.0), one.1.max(two.1))).map(|(min, max)| (Timestamp(min), Timestamp(max)))
    }

    pub(super) fn wanted_times(&self) -> impl Iterator<Item = i64> {
        let runs = self.runs.iter().zip(&self.wanted).map(|(run, wanted)| (&self.timestamps[run.run.row_range()], wanted));
        runs.flat_map(|(times, wanted)| wanted.iter(times.len()).map(|row| times[row]))
    }

    /// Keeps the wanted rows whose time `is_near`, and returns the others.
    pub(super) fn split_wanted(&mut self, is_near: impl Fn(i64) -> bool) -> Vec<Selection> {
        let split = |(run, wanted): (&UnitRun, &mut Selection)| {
            let times = &self.timestamps[run.run.row_range()];
            let far = wanted.filter(times.len(), |row| !is_near(times[row]));
            *wanted = wanted.filter(times.len(), |row| is_near(times[row]));
            far
        };
        self.runs.iter().zip(&mut self.wanted).map(split).collect()
    }

    /// Rules out rows by their times and metadata.
    pub(super) fn choose(&mut self, state: &impl Operator) {
        for at in 0..self.runs.len() {
            let share = Share { run: at, rows: self.runs[at].run.row_range(), wanted: Selection::All };
            if !self.wanted[at].is_empty(share.rows.len()) {
                self.wanted[at] = state.rows_wanted(&self.batch(&share, None), &self.wanted[at]);
            }
        }
    }

    /// Rules out rows by the shapes and words of their lines, which must be one columnar frame. Returns the bytes of those lines.
    pub(super) fn search(&mut self, state: &impl Operator, decoder: &mut Decoder, reading: &Reading) -> Result<u64, FormatError> {
        let (entry, bytes) = (self.block.entry(), |shares: &[Share]| shares.iter().map(|share| self.wanted_bytes(share)).sum::<u64>());
        let (frame, mut shares) = (&entry.frames[0], self.shares(&entry.frames[0]));
        let before = bytes(&shares);
        let mut stored = decoder.columnar(frame, &entry.fields, |extent| self.page(extent))?;
        // Without line filters, only the pages of the fields in use are there.
        columnar::narrow(&mut stored, (self, frame), &mut shares, reading, state, reading.choice.searches_lines())?;
        drop(stored);
        let ruled_out = before - bytes(&shares);
        shares.into_iter().for_each(|share| self.wanted[share.run] = share.wanted);
        self.is_searched = true;
        Ok(ruled_out)
    }

    /// Decodes what the wanted rows need besides their lines.
    pub(super) fn complete(&mut self, decoder: &mut Decoder, reading: &Reading) -> Result<(), FormatError> {
        let (entry, Reading { needs, choice, .. }) = (self.block.entry(), reading);
        if reading.needs_line_lengths(entry) && self.line_ends.is_empty() {
            self.line_ends = decoder.line_ends(entry, self.page(&entry.line_lengths))?;
        }
        let rest: Vec<_> =
            entry.columns.iter().filter(|column| needs.columns.contains(&column.name) && !choice.sees(&column.name)).collect();
        let rows = (!rest.is_empty() && self.wanted_len() < entry.rows as usize / 2).then(|| {
            let of_runs = self.runs.iter().zip(&self.wanted);
            let mut rows: Vec<u32> =
                of_runs.flat_map(|(run, wanted)| wanted.iter(run.run.rows as usize).map(|row| run.run.first_row + row as u32)).collect();
            rows.sort_unstable();
            rows
        });
        let rest: Vec<Column> = rest
            .into_iter()
            .map(|column| decoder.column(entry, column, self.page(&column.extent), rows.as_deref()))
            .collect::<Result<_, _>>()?;
        self.columns.extend(rest);
        self.columns.sort_by(|one, two| (one.name(), one.is_derived()).cmp(&(two.name(), two.is_derived())));
        Ok(())
    }

    /// Drops the metadata that [`OpenBlock::complete`] has decoded for some rows only.
    pub(super) fn let_go(&mut self, reading: &Reading) {
        self.columns.retain(|column| reading.choice.sees(column.name()));
    }

    /// Each run's share of `frame`, if it has wanted rows there.
    pub(super) fn shares(&self, frame: &FrameEntry) -> Vec<Share> {
        let share = |(run, wanted): (usize, &Selection)| {
            let (of_run, of_frame) = (self.runs[run].run.row_range(), frame.row_range());
            let rows = Some(of_run.start.max(of_frame.start)..of_run.end.min(of_frame.end)).filter(|rows| !rows.is_empty())?;
            Some(Share { run, wanted: part(wanted, &(rows.start - of_run.start..rows.end - of_run.start)), rows })
        };
        self.wanted.iter().enumerate().filter_map(share).filter(|share| share.wanted_len() > 0).collect()
    }

    /// Decodes the lines that `shares` need. Rows that turn out not to match may be deselected, as are those that `state` takes
    /// without their lines.
    pub(super) fn lines(
        &self,
        frame: &FrameEntry,
        shares: &mut [Share],
        state: &mut impl Operator,
        decoder: &mut Decoder,
        reading: &Reading,
        stats: &mut QueryStats,
    ) -> Result<FrameLines, FormatError> {
        let (entry, page) = (self.block.entry(), |extent: &Extent| self.page(extent));
        let last = shares.iter().filter_map(|share| share.wanted_rows().next_back()).max();
        match last.filter(|_| reading.needs.lines == LineNeed::Bytes) {
            None => Ok(FrameLines::None),
            Some(_) if frame.extent.codec == Codec::Columnar => {
                let mut stored = decoder.columnar(frame, &entry.fields, page)?;
                let runs = shares.iter_mut().map(|share| FrameRun {
                    batch: self.batch(share, None),
                    first_row: share.in_frame(frame).start,
                    wanted: &mut share.wanted,
                });
                stats.post_filter_lines += state.add_columns(&mut stored, &mut runs.collect::<Vec<_>>())?;
                columnar::read(stored, (self, frame), shares, reading, (!self.is_searched).then_some(&*state))
            }
            Some(last) => {
                let bytes = decoder.frame(entry, frame, page, (self.line_ends[last] - frame.line_start) as usize)?;
                Ok(FrameLines::Text(Text {
                    bytes,
                    ends: self.line_ends[frame.row_range()].iter().map(|end| end - frame.line_start).collect(),
                }))
            }
        }
    }

    pub(super) fn batch<'a>(&'a self, share: &Share, lines: Option<(&FrameEntry, &'a FrameLines)>) -> Batch<'a> {
        let whole = |text: &'a Text| Lines { bytes: &text.bytes, start: 0, ends: &text.ends };
        let (lines, reduced) = match lines {
            None | Some((_, FrameLines::None)) => (self.lengths(share), None),
            Some((frame, FrameLines::Text(text))) => (Some(whole(text).slice(share.in_frame(frame))), None),
            Some((frame, FrameLines::Reduced(Projection { lines, ids }))) => {
                (self.lengths(share), Some(ReducedLines { distinct: whole(lines), ids: &ids[share.in_frame(frame)] }))
            }
        };
        let (labels, timestamps) = (&self.runs[share.run].labels, &self.timestamps[share.rows.clone()]);
        Batch { labels, timestamps, lines, reduced, columns: &self.columns, column_offset: share.rows.start, bounds: &Unbounded }
    }

    /// Lines without their bytes, if their lengths were read.
    fn lengths(&self, share: &Share) -> Option<Lines<'_>> {
        (!self.line_ends.is_empty()).then(|| Lines { bytes: &[], start: 0, ends: &self.line_ends }.slice(share.rows.clone()))
    }

    /// Line bytes of the wanted rows. Estimated from the run's total if the lengths were not read.
    pub(super) fn wanted_bytes(&self, share: &Share) -> u64 {
        let run = &self.runs[share.run].run;
        let estimate = || u64::from(run.line_bytes) * share.wanted_len() as u64 / u64::from(run.rows);
        self.lengths(share).map_or_else(estimate, |lines| lines.selected_bytes(&share.wanted))
    }

    /// Evaluates the wanted rows of a share.
    pub(super) fn add<S: Operator>(
        &self,
        state: &mut Lent<'_, S>,
        share: &Share,
        lines: (&FrameEntry, &FrameLines),
        stats: &mut QueryStats,
    ) -> Result<(), QueryError> {
        if share.wanted_len() > 0 {
            let run = &self.runs[share.run];
            let order = (run.order.0, run.order.1 + (share.rows.start - run.run.first_row as usize) as u64);
            stats.post_filter_lines += state.add(&self.batch(share, Some(lines)), &share.wanted, order)?.matched;
        }
        Ok(())
    }
}
