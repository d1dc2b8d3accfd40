//! What storage may leave out of lines without changing an answer.

use super::parsers::json::push_path;
use super::row::{EXTRACTED, names_error};
use super::{FieldParser, Probe};
use crate::ast::CompareOp;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

#[derive(Debug, Clone)]
pub enum Reduction {
    /// Every byte may matter.
    None,
    /// Only negative line filters read lines, so a line that fails the probe may be replaced with an empty one.
    EmptyUnless(Probe),
    /// All that matters is which of these literals a line contains.
    Literals { literals: Vec<String>, ignore_case: bool },
    /// Lines are read only by a `pattern` stage, which expects `prefix` and then these captures.
    Captures { prefix: Vec<u8>, captures: Vec<CaptureUse> },
    /// Only these fields of well-formed JSON and logfmt lines are read.
    Fields(FieldUse),
    /// The first label filters need only these fields. Entries that pass them need their whole lines.
    FieldsFirst(FieldUse),
}

impl Reduction {
    pub fn fields(&self) -> Option<&FieldUse> {
        match self {
            Reduction::None | Reduction::EmptyUnless(_) | Reduction::Literals { .. } | Reduction::Captures { .. } => None,
            Reduction::Fields(fields) | Reduction::FieldsFirst(fields) => Some(fields),
        }
    }
}

/// A capture of a `pattern` stage.
#[derive(Debug, Clone)]
pub struct CaptureUse {
    pub is_used: bool,
    /// The text that ends it. Without one it reaches to the end of the line.
    pub delimiter: Option<Vec<u8>>,
}

/// The fields that the first steps of a pipeline use.
#[derive(Debug, Clone, Default)]
pub struct FieldUse {
    /// The number of those steps.
    pub(crate) steps: usize,
    /// Label names, without the `_extracted` suffix.
    pub(crate) names: BTreeSet<String>,
    /// The keys that JSON paths begin with.
    pub(crate) paths: Vec<Vec<String>>,
    pub(crate) has_logfmt: bool,
    pub(crate) comparisons: Vec<Comparison>,
}

/// A numeric filter that every entry must pass, on a label that only one parser can have extracted.
#[derive(Debug, Clone)]
pub(crate) struct Comparison {
    pub(crate) parser: FieldParser,
    pub(crate) name: String,
    pub(crate) op: CompareOp,
    pub(crate) value: f64,
}

impl FieldUse {
    pub(crate) fn add(&mut self, name: &str) {
        self.names.insert(name.trim_end_matches(EXTRACTED).to_owned());
    }

    /// Whether a label with this name can affect these steps.
    pub(crate) fn has_name(&self, name: &str) -> bool {
        names_error(name) || self.names.contains(name.trim_end_matches(EXTRACTED))
    }

    /// Whether fields may be left out of lines that are written for `parser`.
    ///
    /// `json` fails at the first byte of any logfmt line, but `logfmt` finds pairs anywhere in JSON.
    pub fn reduces(&self, parser: FieldParser) -> bool {
        parser == FieldParser::Logfmt || !self.has_logfmt
    }

    /// Whether the value at this key path is used.
    pub fn needs(&self, keys: &[&[u8]]) -> bool {
        let mut joined = Vec::new();
        let mut name: &[u8] = match keys {
            [key] if key.iter().all(|byte| byte.is_ascii_alphabetic() || *byte == b'_') => key,
            _ => {
                keys.iter().for_each(|key| push_path(&mut joined, key));
                &joined
            }
        };
        while let Some(shorter) = name.strip_suffix(EXTRACTED.as_bytes()) {
            name = shorter;
        }
        self.names.iter().any(|used| used.as_bytes() == name)
            || self.paths.iter().any(|path| path.iter().map(String::as_bytes).eq(keys.iter().copied()))
    }

    /// False if no entry can pass. `range` returns a label's bounds if all its values are numbers and only the parser sets it.
    pub fn can_pass(&self, range: impl Fn(FieldParser, &str) -> Option<RangeInclusive<f64>>) -> bool {
        let passes =
            |Comparison { parser, name, op, value }: &Comparison| range(*parser, name).is_none_or(|range| admits(&range, *op, *value));
        self.comparisons.iter().all(passes)
    }
}

/// Whether some number within `range` compares to `value` as `op` says. Blocks have bounds only for numbers of up to 15 digits,
/// so it does not matter that a longer `value` is rounded.
pub(super) fn admits(range: &RangeInclusive<f64>, op: CompareOp, value: f64) -> bool {
    let (min, max) = (*range.start(), *range.end());
    match op {
        CompareOp::Equal => range.contains(&value),
        CompareOp::NotEqual => min != value || max != value,
        CompareOp::Greater => max > value,
        CompareOp::GreaterOrEqual => max >= value,
        CompareOp::Less => min < value,
        CompareOp::LessOrEqual => min <= value,
    }
}
