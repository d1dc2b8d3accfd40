//! Fetches a query's unflushed data from the ingester.

use crate::request::error::QueryError;
use crate::sources::reader::Reader;
use crate::sources::tenants::View;
use futures::TryStreamExt;
use skald_logql::exec::Pipeline;
use skald_model::{DiskId, GenerationPart, TimeRange};
use skald_rpc::{Copies, Coverage, Ingester, Listing, Replication, SelectError, SelectRequest, Selected, SelectedRows};
use skald_store::ReportedObjects;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

/// The whole answer of the ingesters. [`super::copies`] applies what it says about copies.
pub(crate) struct InMemory {
    /// The generation parts included in this result. Their data objects must not also be read.
    pub(crate) covered: HashSet<(DiskId, GenerationPart)>,
    /// By ingester, the entries that others have too.
    pub(crate) copies: BTreeMap<DiskId, Arc<Copies>>,
    /// Warnings about data that may be missing.
    pub(crate) missing: Vec<String>,
    /// Recently flushed objects, needed if the ingesters do not share our catalogue.
    pub(crate) told: ReportedObjects,
    pub(crate) rows: Vec<SelectedRows>,
}

impl InMemory {
    /// Cost of visiting every chunk, in steps.
    pub(crate) fn steps(&self) -> usize {
        steps(&self.rows)
    }
}

pub(crate) fn steps(rows: &[SelectedRows]) -> usize {
    rows.iter().flat_map(|rows| &rows.streams).map(|stream| 1 + stream.chunks.len()).sum()
}

/// Which data to request for each stream.
pub(crate) enum Contents<'a> {
    Labels(Listing),
    Rows,
    /// At least the rows that can pass the pipeline.
    RowsFor(&'a Pipeline),
}

/// Asks for the streams of a view.
pub(crate) async fn select(
    ingester: &dyn Ingester,
    reader: &Reader,
    view: &View,
    range: TimeRange,
    contents: Contents<'_>,
) -> Result<InMemory, QueryError> {
    let with_objects = reader.catalog.needs_telling();
    // Within one process, sharing rows is cheaper than filtering them.
    let line_filters =
        if let (Contents::RowsFor(pipeline), true) = (&contents, with_objects) { pipeline.line_filters_text() } else { String::new() };
    let request = SelectRequest {
        selectors: view.texts(),
        line_filters,
        range,
        listing: if let Contents::Labels(listing) = contents { Some(listing) } else { None },
        with_objects,
        replication: Replication::Ignore,
        room: reader.work.budget().limit(),
        time_left: reader.work.time_left(),
        replies: reader.work.record().replies(),
    };
    let Selected { covered, missing, rows } = ingester.select(view.tenant(), request).await.map_err(failed)?;
    let rows = rows.try_collect().await.map_err(failed)?;
    let mut in_memory = InMemory { covered: HashSet::new(), copies: BTreeMap::new(), missing, told: ReportedObjects::NOTHING, rows };
    for Coverage { disk, generations, objects, reaches_back, copies, tallies: _ } in covered {
        in_memory.copies.extend(copies.map(|copies| (disk, copies)));
        in_memory.covered.extend(generations.into_iter().map(|at| (disk, at)));
        let named = objects.into_iter().filter_map(|object| Some((object.name.parse().ok()?, object.size, object.is_stored)));
        in_memory.told.objects.extend(named);
        in_memory.told.reaches_back = in_memory.told.reaches_back.min(reaches_back);
    }
    Ok(in_memory)
}

fn failed(error: SelectError) -> QueryError {
    match error {
        SelectError::TimedOut => QueryError::Timeout,
        SelectError::Unavailable(_) | SelectError::Selector(_) | SelectError::NoRoom => QueryError::Select(error),
    }
}

#[cfg(test)]
mod tests {
    use crate::sources::tenants::{TENANT_LABEL, View};
    use proptest::prelude::*;
    use skald_logql::ast::{LogExpr, MatchOp, Matcher};
    use skald_logql::exec::{Selector, Selectors};
    use skald_logql::parse_matchers;
    use skald_logql::plan::{Params, Plan, plan};
    use skald_model::{Labels, Timestamp};

    const NAMES: [&str; 4] = ["app", "_env1", "rate", TENANT_LABEL];
    const VALUES: [&str; 12] = ["", "a", "b", "ab", "a\nb", "\"", "\\", "`", "é", "\u{0}", "\u{feff}~", " a"];
    const PATTERNS: [&str; 10] = ["", "a", "a|b", ".+", ".*", "a.b", "[^a]*", "\\W", "\"|`", "(?i)A(?-s:.)?b?"];

    fn matcher() -> impl Strategy<Value = Matcher> {
        let equal = (prop::sample::select(vec![MatchOp::Equal, MatchOp::NotEqual]), prop::sample::select(VALUES.to_vec()));
        let regex = (prop::sample::select(vec![MatchOp::Regex, MatchOp::NotRegex]), prop::sample::select(PATTERNS.to_vec()));
        let named = (prop::sample::select(NAMES.to_vec()), prop_oneof![equal, regex]);
        named.prop_map(|(name, (op, value))| Matcher { name: name.to_owned(), op, value: value.to_owned() })
    }

    fn labels() -> impl Strategy<Value = Labels> {
        let value = prop::option::of(prop::sample::select(VALUES[1..].to_vec()));
        prop::collection::vec(value, NAMES.len()).prop_map(|values| {
            let pairs = NAMES.into_iter().zip(values).filter_map(|(name, value)| Some((name, value?)));
            Labels::from_pairs(pairs).expect("names differ")
        })
    }

    /// Compiles the selector as a query would, or as a series request would, which may match everything.
    fn planned(matchers: Vec<Matcher>) -> Selector {
        let text = LogExpr { matchers, stages: Vec::new() }.to_string();
        match skald_logql::parse(&text).map(|expr| plan(&expr, &Params::over(Timestamp(0), Timestamp(1)))) {
            Ok(Ok(Plan::Log(plan))) => plan.selector().clone(),
            Ok(_) => panic!("{text} is a log query"),
            Err(_) => Selector::compile(&parse_matchers(&text, true).expect("a selector")).expect("it compiles"),
        }
    }

    proptest! {
        #![proptest_config(skald_testkit::property(512))]

        #[test]
        fn the_text_that_is_sent_selects_what_the_matchers_of_the_plan_do(
            of_each in prop::collection::vec(prop::collection::vec(matcher(), 0..4), 1..3),
            streams in prop::collection::vec(labels(), 1..8),
            tenants in prop::sample::subsequence(vec!["a", "ab", "b"], 1..=3),
        ) {
            let selectors: Vec<Selector> = of_each.into_iter().map(planned).collect();
            let caller = crate::testing::caller(&tenants);
            let views = View::of_all(&caller, &selectors).expect("there is no policy");
            for tenant in caller.tenants() {
                let texts: Vec<String> = views.iter().filter(|view| view.tenant() == tenant).flat_map(View::texts).collect();
                let sent = Selectors::parse(&texts).expect("what is sent can be read");
                for labels in &streams {
                    // With several tenants, matchers on the tenant label match the tenant id.
                    let value = |name: &str| match name == TENANT_LABEL && tenants.len() > 1 {
                        true => tenant.as_str(),
                        false => labels.get(name).unwrap_or_default(),
                    };
                    let holds = |selector: &Selector| {
                        let mut matchers = selector.matchers().iter().enumerate();
                        matchers.all(|(i, matcher)| selector.matcher_matches(i, value(&matcher.name)))
                    };
                    prop_assert_eq!(sent.matches(labels), selectors.iter().any(holds), "{:?} {}", texts, labels);
                }
            }
        }
    }
}
