//! Rules out blocks by the bounds of their numeric fields and metadata, before anything of them is fetched.

use super::Reading;
use crate::request::stats::QueryStats;
use crate::sources::filters::syntax_of;
use crate::sources::unit::{Unit, UnitRun, have_label};
use skald_block::BlockEntry;

pub(super) fn skip_by_bounds(units: &mut Vec<Unit>, reading: &Reading, stats: &mut QueryStats) {
    stats.blocks_matched += units.iter().filter(|unit| matches!(unit, Unit::Block { .. })).count() as u64;
    let is_ruled_out = |unit: &mut Unit| matches!(unit, Unit::Block { block, runs } if !can_pass(block.entry(), runs, reading));
    stats.blocks_skipped += units.extract_if(.., is_ruled_out).count() as u64;
}

/// False if the bounds rule out all of `runs`.
fn can_pass(block: &BlockEntry, runs: &[UnitRun], reading: &Reading) -> bool {
    let of_metadata = |name: &str| match block.columns_named(name).collect::<Vec<_>>()[..] {
        [column] if !have_label(runs, name) => column.bounds(),
        _ => None,
    };
    let of_field = |parser, name: &str| {
        let is_taken = block.columns_named(name).next().is_some() || have_label(runs, name);
        block.ranges.as_ref()?.get(syntax_of(parser), name).filter(|_| !is_taken)
    };
    reading.choice.can_pass(of_metadata) && reading.reduction.fields().is_none_or(|fields| fields.can_pass(of_field))
}
