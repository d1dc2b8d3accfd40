//! Rules out blocks that passed their object's filters, before their lines are decoded.

use crate::request::stats::QueryStats;
use crate::sources::fetch::{BlockRef, RawBlock};
use crate::sources::unit::{Unit, UnitRun, have_label};
use skald_block::{Codec, ColumnEntry, Decoder, Syntax};
use skald_logql::exec::{FieldParser, FieldUse, Probe};

/// Above this many values, decoding a column is cheaper than searching it for each one.
const VALUE_SEARCHES_MAX: usize = 4;
/// Searching an uncompressed column of this size takes less time than handing it to another thread.
const GLANCE_BYTES: u32 = 128 << 10;

/// Removes the blocks whose numeric fields are out of bounds.
pub(super) fn skip_by_bounds(units: &mut Vec<Unit>, fields: Option<&FieldUse>, stats: &mut QueryStats) {
    stats.blocks_matched += units.iter().filter(|unit| matches!(unit, Unit::Block { .. })).count() as u64;
    if let Some(fields) = fields {
        let is_ruled_out = |unit: &mut Unit| matches!(unit, Unit::Block { block, runs } if !can_pass(block, runs, fields));
        stats.blocks_skipped += units.extract_if(.., is_ruled_out).count() as u64;
    }
}

/// False if the min/max bounds of the block's fields rule out all of `runs`.
fn can_pass(block: &BlockRef, runs: &[UnitRun], fields: &FieldUse) -> bool {
    let Some(ranges) = &block.entry().ranges else { return true };
    fields.can_pass(|parser, name| {
        let is_taken = block.entry().columns_named(name).next().is_some() || have_label(runs, name);
        ranges.get(if parser == FieldParser::Json { Syntax::Json } else { Syntax::Logfmt }, name).filter(|_| !is_taken)
    })
}

/// False if the filter match was a false positive: the fetched columns lack the metadata values that the probe requires.
pub(super) fn has_metadata(block: &BlockRef, runs: &[UnitRun], raw: &RawBlock, decoder: &mut Decoder, probe: &Probe) -> bool {
    may_match(block, runs, probe, |column, value| decoder.may_hold(column, raw.part(&column.extent), value))
}

/// Whether [`has_metadata`] is false, and quick to tell.
pub(super) fn lacks_metadata_at_a_glance(block: &BlockRef, runs: &[UnitRun], raw: &RawBlock, probe: &Probe) -> bool {
    !may_match(block, runs, probe, |column, value| {
        let is_slow = column.extent.codec != Codec::Stored || column.extent.raw_len > GLANCE_BYTES;
        is_slow || Decoder::new().may_hold(column, raw.part(&column.extent), value)
    })
}

fn may_match(block: &BlockRef, runs: &[UnitRun], probe: &Probe, mut may_hold: impl FnMut(&ColumnEntry, &[u8]) -> bool) -> bool {
    let mut searches = 0..VALUE_SEARCHES_MAX;
    probe.may_match(&mut |_, _| true, &mut |name, value| {
        let Some((value, _)) = value.zip(searches.next()) else { return true };
        have_label(runs, name) || block.entry().columns_named(name).any(|column| may_hold(column, value.as_bytes()))
    })
}
