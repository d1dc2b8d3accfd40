//! The second pass over the lines, which counts each under a template.

use super::sample::Sample;
use super::selected::{Lines, place};
use super::templates::Templates;
use super::tokens::Tokens;
use crate::evaluate::operator::Operator;
use rustc_hash::FxHashMap;
use skald_logql::exec::{Batch, EvalError, Selection, Stats};
use skald_logql::plan::LogPlan;
use skald_model::Timestamp;
use std::sync::Arc;

/// Approximate size of one count in the map.
const COUNT_BYTES: usize = 24;

/// The time buckets that lines are counted in.
#[derive(Debug, Clone, Copy)]
pub(super) struct Buckets {
    /// Start of the first one, in nanoseconds.
    first: i64,
    /// Width, in nanoseconds.
    width: i64,
}

impl Buckets {
    /// Buckets aligned to multiples of `width` nanoseconds. The first one contains `start`.
    pub(super) fn new(start: Timestamp, width: i64) -> Self {
        Buckets { first: start.0.div_euclid(width).saturating_mul(width), width }
    }

    fn of(&self, at: Timestamp) -> u32 {
        (at.0.saturating_sub(self.first) / self.width) as u32
    }

    /// Start of a bucket, in seconds.
    pub(super) fn seconds(&self, bucket: u32) -> i64 {
        (self.first + i64::from(bucket) * self.width).div_euclid(1_000_000_000)
    }
}

pub(super) struct Counting {
    lines: Lines,
    templates: Arc<Templates>,
    buckets: Buckets,
    tokens: Tokens,
    /// Lines by pattern and bucket.
    counts: FxHashMap<(u32, u32), u64>,
    missed: u64,
    /// A sample of the missed lines.
    sample: Sample,
}

pub(super) struct Counts {
    /// Lines by pattern and bucket.
    pub(super) by_pattern: FxHashMap<(u32, u32), u64>,
    /// Lines that match no template.
    pub(super) missed: u64,
}

impl Counting {
    /// `sample` collects lines that match no template.
    pub(super) fn new(plan: Arc<LogPlan>, templates: Arc<Templates>, buckets: Buckets, sample: Sample) -> Self {
        Counting { lines: Lines::new(plan), templates, buckets, tokens: Tokens::default(), counts: FxHashMap::default(), missed: 0, sample }
    }
}

impl Operator for Counting {
    /// The counts, and a sample of the missed lines.
    type Output = (Counts, Sample);

    fn add(&mut self, batch: &Batch<'_>, selection: &Selection, order: (u64, u64)) -> Result<Stats, EvalError> {
        let Counting { lines, templates, buckets, tokens, counts, missed, sample } = self;
        let stream = batch.labels.fingerprint().0;
        Ok(lines.each(batch, selection, |line| {
            tokens.read(line.bytes);
            match templates.classify(line.level, line.bytes, tokens) {
                Some(pattern) => *counts.entry((pattern, buckets.of(line.timestamp))).or_default() += 1,
                None => {
                    *missed += 1;
                    sample.offer(place(stream, order, &line), line.level, line.bytes);
                }
            }
        }))
    }

    fn merge(&mut self, other: Self) -> Result<(), EvalError> {
        other.counts.into_iter().for_each(|(key, count)| *self.counts.entry(key).or_default() += count);
        self.missed += other.missed;
        self.sample.merge(other.sample);
        Ok(())
    }

    fn finish(self) -> (Counts, Sample) {
        (Counts { by_pattern: self.counts, missed: self.missed }, self.sample)
    }

    fn heap_bytes(&self) -> usize {
        self.counts.capacity() * COUNT_BYTES + self.sample.heap_bytes()
    }
}
