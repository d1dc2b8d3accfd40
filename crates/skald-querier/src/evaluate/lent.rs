//! A state borrowed by a job. Adds rows in slices and tracks the state's memory.

use super::operator::Operator;
use crate::request::budget::MemoryReservation;
use crate::request::error::QueryError;
use crate::request::work::Work;
use parking_lot::Mutex;
use skald_logql::exec::{Batch, Selection, Stats};
use std::ops::Range;

/// Maximum rows and line bytes evaluated between cancellation checks.
pub(super) const SLICE_ROWS: usize = 4096;
pub(super) const SLICE_BYTES: usize = 128 << 10;

pub(super) struct Lent<'a, S> {
    pub(super) state: S,
    /// Bytes already charged to the budget.
    pub(super) counted: u64,
    pub(super) held: &'a Mutex<MemoryReservation>,
    pub(super) work: &'a Work,
}

impl<S: Operator> Lent<'_, S> {
    /// Adds rows in slices, checking for cancellation before each.
    pub(super) fn add(&mut self, batch: &Batch<'_>, selection: &Selection, order: (u64, u64)) -> Result<Stats, QueryError> {
        let mut slices = slices(batch);
        if let [_] = slices[..] {
            self.work.check()?;
            return Ok(self.state.add(batch, selection, order)?);
        }
        if self.state.is_backward() {
            slices.reverse();
        }
        let mut stats = Stats::default();
        for rows in slices {
            self.work.check()?;
            let first = order.1 + rows.start as u64;
            stats.add(self.state.add(&batch.slice(rows.clone()), &part(selection, &rows), (order.0, first))?);
        }
        Ok(stats)
    }

    /// Charges the state's growth to the budget.
    pub(super) fn settle(&mut self) -> Result<(), QueryError> {
        let bytes = self.state.heap_bytes() as u64;
        let mut held = self.held.lock();
        let all = held.bytes() + bytes - self.counted;
        held.resize(all)?;
        self.counted = bytes;
        Ok(())
    }
}

/// Splits a batch into slices that are each quick to evaluate.
pub(super) fn slices(batch: &Batch<'_>) -> Vec<Range<usize>> {
    let bytes = |rows: Range<usize>| batch.lines.filter(|lines| !lines.bytes.is_empty()).map_or(0, |lines| lines.byte_len(rows));
    let (mut found, mut start) = (Vec::with_capacity(1), 0);
    while start < batch.len() {
        let mut end = batch.len().min(start + SLICE_ROWS);
        while end - start > 1 && bytes(start..end) > SLICE_BYTES {
            end = start + (end - start) / 2;
        }
        found.push(start..end);
        start = end;
    }
    found
}

/// The part of `selection` within `rows`, relative to `rows.start`.
pub(super) fn part(selection: &Selection, rows: &Range<usize>) -> Selection {
    match selection {
        Selection::All => Selection::All,
        Selection::Rows(selected) => {
            let from = selected.partition_point(|row| (*row as usize) < rows.start);
            let until = selected.partition_point(|row| (*row as usize) < rows.end);
            Selection::Rows(selected[from..until].iter().map(|row| row - rows.start as u32).collect())
        }
    }
}

pub(super) fn selection(keep: Option<Vec<u32>>) -> Selection {
    keep.map_or(Selection::All, Selection::Rows)
}
