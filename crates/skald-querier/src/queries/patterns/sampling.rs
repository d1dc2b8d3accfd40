//! The first pass over the lines, which samples them.

use super::sample::Sample;
use super::selected::{Lines, place};
use crate::evaluate::operator::Operator;
use skald_logql::exec::{Batch, EvalError, Selection, Stats};
use skald_logql::plan::LogPlan;
use std::sync::Arc;

pub(super) struct Sampling {
    lines: Lines,
    sample: Sample,
}

impl Sampling {
    pub(super) fn new(plan: Arc<LogPlan>, sample: Sample) -> Self {
        Sampling { lines: Lines::new(plan), sample }
    }
}

impl Operator for Sampling {
    type Output = Sample;

    fn add(&mut self, batch: &Batch<'_>, selection: &Selection, order: (u64, u64)) -> Result<Stats, EvalError> {
        let (stream, sample) = (batch.labels.fingerprint().0, &mut self.sample);
        Ok(self.lines.each(batch, selection, |line| sample.offer(place(stream, order, &line), line.level, line.bytes)))
    }

    fn merge(&mut self, other: Self) -> Result<(), EvalError> {
        self.sample.merge(other.sample);
        Ok(())
    }

    fn finish(self) -> Sample {
        self.sample
    }

    fn heap_bytes(&self) -> usize {
        self.sample.heap_bytes()
    }
}
