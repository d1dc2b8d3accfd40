//! What storage needs to read in order to choose rows, before it builds them.

use super::filters::label_filter::{Condition, Test, is_plain_name};
use super::pipeline::{PipelineParts, Step};
use super::reduction::admits;
use super::row::{EXTRACTED, names_error};
use crate::ast::CompareOp;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// The part of a pipeline that can rule out rows which are not complete yet.
#[derive(Debug, Clone, Default)]
pub struct RowChoice {
    /// Metadata names, without the `_extracted` suffix.
    names: BTreeSet<String>,
    searches_lines: bool,
    /// Numeric filters before any other stage, which therefore see only metadata and stream labels.
    comparisons: Vec<(String, CompareOp, f64)>,
}

impl RowChoice {
    pub(super) fn of(parts: &PipelineParts) -> Self {
        let names = parts.reduction.fields().map(|fields| fields.names.clone()).unwrap_or_default();
        let mut choice = RowChoice { names, searches_lines: !parts.line_filters.is_empty(), comparisons: Vec::new() };
        for step in &parts.steps[..parts.by_column] {
            if let Step::Filter(condition) = step {
                condition.each_name(&mut |name| choice.names.extend([name.trim_end_matches(EXTRACTED).to_owned()]));
            }
        }
        let leading = parts.steps.iter().map_while(|step| if let Step::Filter(condition) = step { Some(condition) } else { None });
        for condition in leading.filter(|_| parts.skips_blocks).flat_map(Condition::conjuncts) {
            if let Condition::One { name, test: Test::Number { op, value, .. } } = condition
                && is_plain_name(name)
            {
                choice.comparisons.push((name.clone(), *op, *value));
            }
        }
        choice
    }

    /// Whether metadata of this name can affect which rows are wanted.
    pub fn sees(&self, name: &str) -> bool {
        names_error(name) || self.names.contains(name.trim_end_matches(EXTRACTED))
    }

    /// Whether there are line filters, which need every field of a line.
    pub fn searches_lines(&self) -> bool {
        self.searches_lines
    }

    /// False if no entry can pass. `bounds` gives those of a metadata name if all its values are numbers and no stream has such a label.
    pub fn can_pass(&self, bounds: impl Fn(&str) -> Option<RangeInclusive<f64>>) -> bool {
        self.comparisons.iter().all(|(name, op, value)| bounds(name).is_none_or(|bounds| admits(&bounds, *op, *value)))
    }
}
