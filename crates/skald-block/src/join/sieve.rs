use crate::block::RowWeights;
use crate::{EncodeError, ObjectWriter};
use skald_model::{Labels, Rows};
use std::ops::Range;

/// Decides which rows a joined object leaves out.
pub trait Sieve: Send {
    /// The number of the last delete it applies, if any. Recorded in the joined object.
    fn deletes(&self) -> Option<u64>;

    /// The ranges of `span` to keep, in order.
    fn kept(&mut self, labels: &Labels, rows: &Rows, span: Range<usize>) -> Vec<Range<usize>>;
}

/// Keeps every row.
pub struct KeepAll;

impl Sieve for KeepAll {
    fn deletes(&self) -> Option<u64> {
        None
    }

    fn kept(&mut self, _: &Labels, _: &Rows, span: Range<usize>) -> Vec<Range<usize>> {
        vec![span]
    }
}

/// An object that is written through a sieve.
pub(super) struct Output<'a> {
    pub(super) writer: ObjectWriter,
    pub(super) sieve: &'a mut dyn Sieve,
}

impl Output<'_> {
    /// Adds the rows in `span` that the sieve keeps.
    pub(super) fn add(&mut self, labels: &Labels, rows: &Rows, weights: &mut RowWeights, span: Range<usize>) -> Result<(), EncodeError> {
        let kept = self.sieve.kept(labels, rows, span);
        kept.into_iter().filter(|span| !span.is_empty()).try_for_each(|span| self.writer.add_span(labels, rows, weights, span))
    }
}
