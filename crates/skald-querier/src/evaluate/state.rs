//! Traits for evaluating batches and for grouping units into parts.

use crate::sources::unit::Unit;
use skald_logql::exec::{Batch, EvalError, Selection, Stats};
use skald_model::Timestamp;

/// A consumer of batches: a leaf's state or a log collector.
pub(crate) trait State: Send + 'static {
    fn add(&mut self, batch: &Batch<'_>, selection: &Selection, order: (u64, u64)) -> Result<Stats, EvalError>;
    /// Narrows `selection` as far as possible without the full lines.
    fn rows_wanted(&self, _batch: &Batch<'_>, selection: &Selection) -> Selection {
        selection.clone()
    }
    fn heap_bytes(&self) -> usize;
    /// Whether entries between `min` and `max` can no longer change the result.
    fn is_settled(&self, min: Timestamp, max: Timestamp) -> bool;
    /// Whether it is better to add the newest rows first.
    fn is_backward(&self) -> bool {
        false
    }
}

/// Groups units into parts.
///
/// Each part has its own states, which are handed over when its last unit is done. Parts usually finish one after another. Units without a
/// part share their states until the end.
pub(crate) trait Evaluation: Send + Sync + 'static {
    type State: State;

    fn part(&self, unit: &Unit) -> Option<usize>;

    fn new_state(&self, part: Option<usize>) -> Self::State;

    /// Receives a finished part's states. `is_complete` is false if one of its units was unreadable. `rest` belongs to no part.
    fn finish_part(&self, part: usize, states: Vec<Self::State>, is_complete: bool, rest: &mut Self::State) -> Result<(), EvalError>;
}

/// An evaluation without parts.
pub(crate) struct Together<F>(pub(crate) F);

impl<S: State, F: Fn() -> S + Send + Sync + 'static> Evaluation for Together<F> {
    type State = S;

    fn part(&self, _unit: &Unit) -> Option<usize> {
        None
    }

    fn new_state(&self, _part: Option<usize>) -> S {
        (self.0)()
    }

    fn finish_part(&self, _part: usize, _states: Vec<S>, _is_complete: bool, _rest: &mut S) -> Result<(), EvalError> {
        Ok(())
    }
}
