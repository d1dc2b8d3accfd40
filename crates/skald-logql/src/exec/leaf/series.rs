//! Turns a finished state into labelled series.

use super::LeafState;
use crate::ast::VectorOp;
use crate::exec::samples::Samples;
use crate::exec::steps::Differences;
use crate::exec::top::contenders;
use crate::exec::{Account, EvalError, LabelSet};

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

impl LeafState {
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
