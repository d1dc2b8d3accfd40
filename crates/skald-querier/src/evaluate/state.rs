//! What evaluates batches, and which units it evaluates together.

use crate::sources::unit::Unit;
use skald_logql::exec::{Batch, EvalError, Selection, Stats};
use skald_model::Timestamp;

/// What evaluates batches: the state of a leaf, or a collector of lines.
pub(crate) trait State: Send + 'static {
    fn add(&mut self, batch: &Batch<'_>, selection: &Selection, order: (u64, u64)) -> Result<Stats, EvalError>;
    /// The selected rows that may count, as far as that can be told without their whole lines.
    fn rows_wanted(&self, _batch: &Batch<'_>, selection: &Selection) -> Selection {
        selection.clone()
    }
    fn heap_bytes(&self) -> usize;
    /// Whether nothing between two times can change the result any more.
    fn is_settled(&self, min: Timestamp, max: Timestamp) -> bool;
    /// Whether later rows are better added first.
    fn is_backward(&self) -> bool {
        false
    }
}

/// Which units count together.
///
/// Units of one part are evaluated into states of their own, which are handed over once the last of them is through; parts mostly end one
/// after the other. Units of no part share states to the end.
pub(crate) trait Evaluation: Send + Sync + 'static {
    type State: State;

    /// The part of a unit.
    fn part(&self, unit: &Unit) -> Option<usize>;

    fn new_state(&self, part: Option<usize>) -> Self::State;

    /// Takes the states of a part; it is complete unless one of its units could not be read. `rest` is a state of no part.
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
