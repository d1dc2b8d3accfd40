//! Rules out blocks as soon as their object is open, so that a search costs little for the streams in which it finds nothing.

use crate::request::error::QueryError;
use crate::request::profile::Step;
use crate::sources::filters::Questions;
use crate::sources::reader::Reader;
use crate::sources::tables::Chosen;
use crate::sources::wanted::MatchingWanted;
use skald_block::Footer;
use skald_model::TimeRange;
use skald_store::OpenObject;
use std::ops::Range;
use std::sync::Arc;

/// A query's condition on blocks.
pub(crate) struct Sieve {
    pub(crate) matcher: Arc<MatchingWanted>,
    pub(crate) range: TimeRange,
    /// Whether the runs of blocks that are ruled out are still listed, until [`Sources::drop_ruled_out`](super::Sources::drop_ruled_out).
    pub(crate) lists_all: bool,
}

/// What an object's filters ruled out.
#[derive(Default)]
pub(crate) struct Sifted {
    /// By block, whether it may have a match. Empty if no filter was asked.
    pub(crate) passing: Vec<bool>,
    /// The blocks that have selected rows in the range, but no match.
    pub(crate) blocks: u64,
    /// Line bytes of those rows.
    pub(crate) line_bytes: u64,
}

impl Sifted {
    pub(crate) fn passes(&self, block: u32) -> bool {
        self.passing.get(block as usize).is_none_or(|passes| *passes)
    }
}

impl Sieve {
    /// Removes the streams that have no block left, unless all are to be listed.
    pub(crate) async fn sift(&self, reader: &Reader, open: &Arc<OpenObject>, chosen: Chosen) -> Result<(Chosen, Sifted), QueryError> {
        let _timer = reader.work.time(Step::Filters);
        let steps = chosen.numbers.len() + open.footer.blocks.len();
        let (matcher, of_object) = (self.matcher.clone(), open.clone());
        let ask = move || {
            let (view, streams) = (&matcher.view, &chosen);
            let is_label = |places: Range<usize>| move |name: &str| view.may_add(name) || streams.have_label(places.clone(), name);
            let blocks = of_object.footer.blocks_with(&chosen.numbers).map(|(block, places)| (block, is_label(places)));
            let questions = Questions::new(matcher.wanted.probe(), blocks);
            Ok((questions, chosen))
        };
        let (questions, mut chosen) = reader.work.steps(steps, ask).await?;
        let passing = questions.passing(reader, open).await?;
        let (range, lists_all, open) = (self.range, self.lists_all, open.clone());
        let narrow = move || {
            let (sifted, is_left) = sum_up(&open.footer, &chosen.numbers, passing, range);
            if !lists_all {
                chosen.retain(&is_left);
            }
            Ok((chosen, sifted))
        };
        reader.work.steps(steps, narrow).await
    }
}

/// Also returns, for each of `streams`, whether it has a block that passes.
fn sum_up(footer: &Footer, streams: &[u32], passing: Vec<bool>, range: TimeRange) -> (Sifted, Vec<bool>) {
    let (mut sifted, mut is_left) = (Sifted { passing, ..Sifted::default() }, vec![false; streams.len()]);
    let is_inside = range.covers(footer.summary.min_time, footer.summary.max_time);
    for (block, places) in footer.blocks_with(streams) {
        if sifted.passes(block.number) {
            is_left[places].fill(true);
            continue;
        }
        let line_bytes = if is_inside && places.len() == block.runs.len() {
            Some(block.line_bytes)
        } else {
            let runs = streams[places].iter().filter_map(|stream| block.run_of(*stream));
            runs.filter(|run| range.overlaps(run.min_time, run.max_time)).map(|run| run.line_bytes).reduce(|sum, bytes| sum + bytes)
        };
        sifted.blocks += u64::from(line_bytes.is_some());
        sifted.line_bytes += line_bytes.map_or(0, u64::from);
    }
    (sifted, is_left)
}

#[cfg(test)]
mod tests;
