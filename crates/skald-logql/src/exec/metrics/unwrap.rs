use crate::ast::{Conversion, Unwrap};
use crate::exec::batch::text;
use crate::exec::filters::label_filter::{Condition, ConditionError, is_plain_name};
use crate::exec::row::{RowLabels, names_error};
use crate::units;

/// The error set when an unwrapped value cannot be converted.
const EXTRACTION_ERROR: &str = "SampleExtractionErr";

/// Takes the value of an entry from a label, after all stages.
#[derive(Debug)]
pub(crate) struct Unwrapper {
    label: String,
    conversion: Option<Conversion>,
    filters: Vec<Condition>,
}

impl Unwrapper {
    pub(crate) fn compile(unwrap: &Unwrap) -> Result<Self, ConditionError> {
        let filters = unwrap.filters.iter().map(Condition::compile).collect::<Result<_, _>>()?;
        Ok(Unwrapper { label: unwrap.label.clone(), conversion: unwrap.conversion, filters })
    }

    /// Calls `visit` with each label that it looks at.
    pub(crate) fn each_name(&self, visit: &mut impl FnMut(&str)) {
        visit(&self.label);
        self.filters.iter().for_each(|filter| filter.each_name(visit));
    }

    /// An entry's value, or `None` if the label is missing or a filter drops it. A failed conversion gives 0 and sets the entry's error.
    pub(crate) fn value(&self, row: &mut RowLabels) -> Option<f64> {
        let found = row.get(&self.label).filter(|value| !value.is_empty())?;
        let value = match self.convert_short(found).map_or_else(|| self.convert(&text(found)), Ok) {
            Ok(value) => value,
            Err(details) => {
                row.set_error(EXTRACTION_ERROR, Some(&details));
                0.0
            }
        };
        self.filters.iter().all(|filter| filter.eval(row)).then_some(value)
    }

    /// Whether every entry without an error counts, with the value that its stream or metadata has under the label's name.
    pub(crate) fn takes_plain_label(&self) -> bool {
        let mut only_errors = true;
        self.filters.iter().for_each(|filter| filter.each_name(&mut |name| only_errors &= names_error(name)));
        is_plain_name(&self.label) && only_errors && self.filters.iter().all(|filter| filter.eval(&mut RowLabels::default()))
    }

    pub(crate) fn label(&self) -> &str {
        &self.label
    }

    pub(crate) fn filters(&self) -> &[Condition] {
        &self.filters
    }

    /// The fast path of [`Unwrapper::convert`], for values such as `12.5` and `20ms`.
    #[inline]
    pub(crate) fn convert_short(&self, text: &[u8]) -> Option<f64> {
        match self.conversion {
            None => units::short_float(text),
            Some(Conversion::Duration | Conversion::DurationSeconds) => units::short_duration(text).map(|nanos| nanos as f64 / 1e9),
            Some(Conversion::Bytes) => None,
        }
    }

    pub(crate) fn convert(&self, text: &str) -> Result<f64, String> {
        match self.conversion {
            None => units::parse_float(text).map_err(|error| error.to_string()),
            Some(Conversion::Bytes) => units::parse_size(text).map(|bytes| bytes as f64).map_err(|error| error.to_string()),
            Some(Conversion::Duration | Conversion::DurationSeconds) => {
                units::parse_go_duration(text).map(|nanos| nanos as f64 / 1e9).map_err(|error| error.to_string())
            }
        }
    }
}
