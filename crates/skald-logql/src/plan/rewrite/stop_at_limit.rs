//! Reads an unfiltered log query incrementally, in query direction, and stops at the limit.
//!
//! With a filter that skips blocks, most of the data read is probably needed, so reading whole blocks is faster.

use crate::exec::Pipeline;

/// Whether to read blocks incrementally.
pub(in crate::plan) fn stops(on: bool, pipeline: &Pipeline) -> bool {
    on && pipeline.block_probe().is_anything()
}

#[cfg(test)]
mod tests {
    super::super::tests::same_answers_without!(StopAtLimit);
}
