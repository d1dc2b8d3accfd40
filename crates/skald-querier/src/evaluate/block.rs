//! The rows of a decoded block as batches, frame by frame.

use super::lent::Lent;
use super::operator::Operator;
use crate::request::error::QueryError;
use crate::request::stats::QueryStats;
use crate::sources::fetch::{BlockColumns, BlockRef, RawBlock};
use crate::sources::unit::UnitRun;
use skald_block::{FrameEntry, Projection, Text};
use skald_logql::exec::{Batch, Lines, ReducedLines, Selection};
use skald_model::Timestamp;
use std::ops::Range;

/// A block with everything decoded except its lines.
pub(super) struct DecodedBlock {
    pub(super) block: BlockRef,
    pub(super) runs: Vec<UnitRun>,
    pub(super) columns: BlockColumns,
    /// The stored bytes. Holding them keeps both them and the decoded columns charged to the budget.
    pub(super) raw: RawBlock,
}

/// The rows that a run has in a frame.
pub(super) struct Share<'a> {
    run: &'a UnitRun,
    /// Row numbers within the block.
    pub(super) rows: Range<usize>,
    /// The rows that have not been ruled out yet.
    pub(super) wanted: Selection,
}

/// The line data read from a frame.
pub(super) enum FrameLines {
    None,
    /// The lines of at least the wanted rows.
    Text(Text),
    Reduced(Projection),
}

impl Share<'_> {
    pub(super) fn in_frame(&self, frame: &FrameEntry) -> Range<usize> {
        self.rows.start - frame.first_row as usize..self.rows.end - frame.first_row as usize
    }

    pub(super) fn wanted_len(&self) -> usize {
        self.wanted.len(self.rows.len())
    }
}

impl DecodedBlock {
    /// Each run's share of `frame`. All rows start out as wanted, except duplicates of other sources.
    pub(super) fn shares(&self, frame: &FrameEntry) -> impl Iterator<Item = Share<'_>> {
        self.runs.iter().filter_map(|run| {
            let (of_run, of_frame) = (run.run.row_range(), frame.row_range());
            let rows = of_run.start.max(of_frame.start)..of_run.end.min(of_frame.end);
            (!rows.is_empty()).then(|| Share { run, wanted: run.selection(&rows), rows })
        })
    }

    /// Like `shares`, but only the rows whose lines `state` needs are wanted.
    pub(super) fn wanted_shares(&self, frame: &FrameEntry, state: &impl Operator) -> Vec<Share<'_>> {
        let wanted = |share: &Share<'_>| state.rows_wanted(&self.batch(share, frame, &FrameLines::None), &share.wanted);
        self.shares(frame).map(|share| Share { wanted: wanted(&share), ..share }).collect()
    }

    /// Times of the first and last row that the runs have in a frame.
    pub(super) fn time_span(&self, frame: &FrameEntry) -> Option<(Timestamp, Timestamp)> {
        let time = |row: usize| Timestamp(self.columns.timestamps[row]);
        let spans = self.shares(frame).map(|share| (time(share.rows.start), time(share.rows.end - 1)));
        spans.reduce(|one, two| (one.0.min(two.0), one.1.max(two.1)))
    }

    pub(super) fn batch<'a>(&'a self, share: &Share<'a>, frame: &FrameEntry, lines: &'a FrameLines) -> Batch<'a> {
        let whole = |text: &'a Text| Lines { bytes: &text.bytes, start: 0, ends: &text.ends };
        let (lines, reduced) = match lines {
            FrameLines::None => (self.lengths(share), None),
            FrameLines::Text(text) => (Some(whole(text).slice(share.in_frame(frame))), None),
            FrameLines::Reduced(Projection { lines, ids }) => {
                (self.lengths(share), Some(ReducedLines { distinct: whole(lines), ids: &ids[share.in_frame(frame)] }))
            }
        };
        let (timestamps, columns) = (&self.columns.timestamps[share.rows.clone()], &self.columns.columns);
        Batch { labels: &share.run.labels, timestamps, lines, reduced, columns, column_offset: share.rows.start }
    }

    /// Lines without their bytes, if their lengths were read.
    fn lengths(&self, share: &Share<'_>) -> Option<Lines<'_>> {
        let ends = &self.columns.line_ends;
        (!ends.is_empty()).then(|| Lines { bytes: &[], start: 0, ends }.slice(share.rows.clone()))
    }

    /// Line bytes of the wanted rows. Estimated from the run's total if the lengths were not read.
    pub(super) fn wanted_bytes(&self, share: &Share<'_>) -> u64 {
        let run = &share.run.run;
        self.lengths(share).map_or(u64::from(run.line_bytes) * share.wanted_len() as u64 / u64::from(run.rows), |lines| {
            lines.selected_bytes(&share.wanted)
        })
    }

    /// Evaluates the wanted rows of a share. Rows ruled out earlier still count as processed.
    pub(super) fn add<S: Operator>(
        &self,
        state: &mut Lent<'_, S>,
        share: &Share<'_>,
        (frame, lines): (&FrameEntry, &FrameLines),
        stats: &mut QueryStats,
    ) -> Result<(), QueryError> {
        let Share { run, rows, wanted } = share;
        stats.object_lines += (run.selection(rows).len(rows.len()) - share.wanted_len()) as u64;
        if share.wanted_len() > 0 {
            let order = (run.order.0, run.order.1 + (rows.start - run.run.first_row as usize) as u64);
            let found = state.add(&self.batch(share, frame, lines), wanted, order)?;
            stats.object_lines += found.rows;
            stats.post_filter_lines += found.matched;
        }
        Ok(())
    }
}
