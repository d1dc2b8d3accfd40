//! Maps rows to series by stream and dictionary word, if no stage creates labels.

use crate::exec::{Pipeline, Unwrapper};

/// Whether stream labels and metadata columns alone determine a row's series. Whether that is cheap is decided per batch.
pub(in crate::plan) fn finds_series_by_column(on: bool, pipeline: &Pipeline, unwrap: Option<&Unwrapper>) -> bool {
    on && unwrap.is_none_or(Unwrapper::takes_plain_label) && pipeline.is_decided_by_column()
}

#[cfg(test)]
mod tests {
    super::super::tests::same_answers_without!(SeriesByColumn);
}
