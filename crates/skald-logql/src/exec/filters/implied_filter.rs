use crate::exec::{Batch, LineMatcher};

/// A line filter implied by a label filter on parsed labels.
#[derive(Debug, Clone)]
pub(crate) struct ImpliedFilter {
    /// Labels that the filter looks at.
    pub(crate) names: Vec<String>,
    pub(crate) matcher: LineMatcher,
    pub(crate) text: String,
}

impl ImpliedFilter {
    /// The line filter, if only parsers can set the labels in this batch.
    pub(crate) fn for_batch(&self, batch: &Batch<'_>) -> Option<&LineMatcher> {
        let is_set = |name: &String| batch.labels.get(name).is_some() || batch.columns.iter().any(|column| **column.name() == **name);
        (!self.names.iter().any(is_set)).then_some(&self.matcher)
    }

    /// The filter in human-readable form.
    pub(crate) fn text(&self) -> &str {
        &self.text
    }
}
