//! Skips blocks that cannot contain a match.

use crate::evaluate::Outcome;
use crate::request::error::QueryError;
use crate::sources::fetch::{BlockRef, RawBlock};
use crate::sources::reader::Reader;
use crate::sources::tables::OPEN_MAX;
use crate::sources::unit::{Unit, UnitRun};
use futures::{StreamExt, TryStreamExt};
use rustc_hash::FxHashMap;
use skald_block::{BlockSet, Decoder, FilterQuery, Syntax};
use skald_logql::exec::{FieldParser, FieldUse, Probe};
use skald_runtime::chain;
use skald_store::OpenObject;
use std::sync::Arc;

/// Cost of building the filter query for one unit, in steps.
const STEPS_PER_UNIT: usize = 4;
/// Number of blocks checked against a filter page per step.
const BLOCKS_PER_STEP: usize = 256;
/// Above this many values, decoding a column is cheaper than searching it for each one.
const VALUE_SEARCHES_MAX: usize = 4;

/// The units that may have a match. A filter that cannot be read passes everything: it costs time, not entries.
pub(crate) async fn skip_blocks(
    reader: &Reader,
    mut units: Vec<Unit>,
    probe: &Probe,
    fields: Option<&FieldUse>,
    outcome: &mut Outcome,
) -> Result<Vec<Unit>, QueryError> {
    outcome.stats.blocks_matched += units.iter().filter(|unit| matches!(unit, Unit::Block { .. })).count() as u64;
    if let Some(fields) = fields {
        let is_ruled_out = |unit: &mut Unit| matches!(unit, Unit::Block { block, runs } if !can_pass(block, runs, fields));
        outcome.stats.blocks_skipped += units.extract_if(.., is_ruled_out).count() as u64;
    }
    if probe.is_anything() {
        return Ok(units);
    }
    let before = units.len();
    let of_probe = probe.clone();
    let (units, asked, queries) = reader.work.steps(STEPS_PER_UNIT * before, move || Ok(ask(units, &of_probe))).await?;
    let _store = reader.work.reads_store();
    let passed = futures::stream::iter(queries.into_iter().map(|(open, query)| matching_blocks(reader, open, query)));
    let passed: Vec<Option<BlockSet>> = passed.buffered(OPEN_MAX).try_collect().await?;
    let passes = |unit: &Unit, asked: Option<usize>| match unit {
        Unit::Memory { .. } => true,
        Unit::Block { block, .. } => asked.and_then(|at| passed[at].as_ref()).is_none_or(|blocks| blocks.contains(block.number)),
    };
    let units: Vec<Unit> = units.into_iter().zip(asked).filter(|(unit, asked)| passes(unit, *asked)).map(|(unit, _)| unit).collect();
    outcome.stats.blocks_skipped += (before - units.len()) as u64;
    Ok(units)
}

/// False if the min/max bounds of the block's fields rule out all of `runs`.
fn can_pass(block: &BlockRef, runs: &[UnitRun], fields: &FieldUse) -> bool {
    let Some(ranges) = &block.entry().ranges else { return true };
    fields.can_pass(|parser, name| {
        let is_taken = block.entry().columns_named(name).next().is_some() || runs.iter().any(|run| run.labels.get(name).is_some());
        ranges.get(if parser == FieldParser::Json { Syntax::Json } else { Syntax::Logfmt }, name).filter(|_| !is_taken)
    })
}

/// False if the filter match was a false positive: the fetched columns lack the metadata values that the probe requires.
pub(super) fn has_metadata(block: &BlockRef, runs: &[UnitRun], raw: &RawBlock, decoder: &mut Decoder, probe: &Probe) -> bool {
    let mut searches = 0..VALUE_SEARCHES_MAX;
    probe.may_match(&mut |_, _| true, &mut |name, value| {
        let Some((value, _)) = value.zip(searches.next()) else { return true };
        runs.iter().any(|run| run.labels.get(name).is_some())
            || block.entry().columns_named(name).any(|column| decoder.may_hold(column, raw.part(&column.extent), value.as_bytes()))
    })
}

/// The filter query that a row of these runs must match to satisfy `probe`.
pub(super) fn query_for(block: &BlockRef, runs: &[UnitRun], probe: &Probe) -> FilterQuery {
    let names = probe.metadata_names();
    Question::new(block, runs, &names).filter_query(probe, &names)
}

/// Returns the units, the index of each unit's filter query, and the distinct filter queries.
fn ask(units: Vec<Unit>, probe: &Probe) -> (Vec<Unit>, Vec<Option<usize>>, Vec<(Arc<OpenObject>, FilterQuery)>) {
    let names = probe.metadata_names();
    let (mut numbers, mut queries) = (FxHashMap::<Question, usize>::default(), Vec::new());
    let mut number = |unit: &Unit| {
        let Unit::Block { block, runs } = unit else { return None };
        let new = |question: &Question| {
            queries.push((block.open.clone(), question.filter_query(probe, &names)));
            queries.len() - 1
        };
        Some(*numbers.entry(Question::new(block, runs, &names)).or_insert_with_key(new))
    };
    let asked = units.iter().map(&mut number).collect();
    (units, asked, queries)
}

/// The blocks of an object that may match `query`, or `None` if its filters cannot be read.
async fn matching_blocks(reader: &Reader, open: Arc<OpenObject>, query: FilterQuery) -> Result<Option<BlockSet>, QueryError> {
    let filters = match &open.footer.filters {
        Ok(filters) => filters,
        Err(error) => {
            tracing::warn!(object = open.object.path, error = chain(error), "cannot use the filters of a data object");
            return Ok(None);
        }
    };
    let numbers = filters.pages_needed(&query);
    let bytes: u64 = numbers.iter().map(|number| filters.page_range(*number)).map(|range| range.end - range.start).sum();
    let held = reader.work.budget().hold(2 * bytes)?;
    let pages = match reader.catalog.filter_pages(&open, filters, &numbers).await {
        Ok(pages) => pages,
        Err(error) => {
            tracing::warn!(error = chain(&error), "cannot use the filters of a data object");
            return Ok(None);
        }
    };
    let (of_object, steps) = (open.clone(), pages.len() * (1 + open.footer.blocks.len() / BLOCKS_PER_STEP));
    let find = move || {
        let _held = held;
        let filters = of_object.footer.filters.as_ref().ok();
        Ok(filters.map(|filters| filters.matching_blocks(&query, &|number| pages.get(&number))))
    };
    reader.work.steps(steps, find).await
}

/// The properties of a block that determine its filter query. Usually the same for all blocks of an object.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Question {
    object: u64,
    /// For each name in the probe: whether a selected stream in the block has such a label. If so, filters on that name apply to the label
    /// instead of the metadata.
    is_label: Vec<bool>,
    /// For each name in the probe: whether the block has such a metadata column.
    is_metadata: Vec<bool>,
}

impl Question {
    fn new(block: &BlockRef, runs: &[UnitRun], names: &[&str]) -> Self {
        Question {
            object: block.open.object.id(),
            is_label: names.iter().map(|name| runs.iter().any(|run| run.labels.get(name).is_some())).collect(),
            is_metadata: names.iter().map(|name| block.entry().columns_named(name).next().is_some()).collect(),
        }
    }

    /// Translates a probe into a filter query.
    fn filter_query(&self, probe: &Probe, names: &[&str]) -> FilterQuery {
        let each = |probes: &[Probe]| probes.iter().map(|probe| self.filter_query(probe, names)).collect();
        let has = |holds: &[bool], name: &str| names.iter().zip(holds).any(|(known, holds)| *known == name && *holds);
        let (anything, nothing) = (FilterQuery::And(Vec::new()), FilterQuery::Or(Vec::new()));
        match probe {
            Probe::All(members) => FilterQuery::And(each(members)),
            Probe::Any(members) => FilterQuery::Or(each(members)),
            Probe::Contains { literal, ignore_case } => FilterQuery::Contains { literal: literal.clone(), ignore_case: *ignore_case },
            Probe::MetadataEquals { name, .. } | Probe::HasMetadata { name } if has(&self.is_label, name) => anything,
            Probe::MetadataEquals { name, .. } | Probe::HasMetadata { name } if !has(&self.is_metadata, name) => nothing,
            Probe::MetadataEquals { name, value } => FilterQuery::MetadataEquals { name: name.clone(), value: value.clone().into_bytes() },
            Probe::HasMetadata { .. } => anything,
        }
    }
}
