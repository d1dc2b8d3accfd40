//! Analysis of rule expressions.

use crate::alert::TextMap;
use skald_logql::ast::{Expr, LabelFilter, LogExpr, MatchOp, Matcher, MetricExpr, RangeAggregation, RangeOp, Stage};
use skald_model::{TimeRange, Timestamp};

pub(crate) fn parse(text: &str) -> Option<MetricExpr> {
    match skald_logql::parse(text).ok()? {
        Expr::Metric(metric) => Some(metric),
        Expr::Log(_) | Expr::Arranged(_) => None,
    }
}

/// The expression and all its subexpressions, from left to right.
fn nodes(expr: &MetricExpr) -> impl Iterator<Item = &MetricExpr> {
    let mut left = vec![expr];
    std::iter::from_fn(move || {
        let node = left.pop()?;
        match node {
            MetricExpr::Vector(vector) => left.push(&vector.inner),
            MetricExpr::Binary(binary) => left.extend([&binary.right, &binary.left]),
            MetricExpr::LabelReplace(replace) => left.push(&replace.inner),
            MetricExpr::Range(_) | MetricExpr::Literal(_) | MetricExpr::VectorLiteral(_) => {}
        }
        Some(node)
    })
}

pub(crate) fn ranges(expr: &MetricExpr) -> impl Iterator<Item = &RangeAggregation> {
    nodes(expr).filter_map(|node| if let MetricExpr::Range(range) = node { Some(range) } else { None })
}

/// The selector in canonical form, with sorted matchers.
pub(crate) fn selector(log: &LogExpr) -> String {
    let mut matchers = log.matchers.clone();
    matchers.sort_by_cached_key(ToString::to_string);
    LogExpr { matchers, stages: Vec::new() }.to_string()
}

/// The log query for the lines that produced one result series: the expression's first counted log query, narrowed to the series' labels.
pub(crate) fn lines_behind(expr: &MetricExpr, series: &TextMap, at: Timestamp) -> Option<(String, TimeRange)> {
    let range = ranges(expr).find(|range| range.op != RangeOp::AbsentOverTime)?;
    let is_added_later = |name: &String| {
        nodes(expr).any(|node| match node {
            MetricExpr::LabelReplace(replace) => replace.dst == *name,
            MetricExpr::Binary(binary) => binary.matching.include.contains(name),
            _ => false,
        })
    };
    let mut log = range.log.clone();
    // A log query cannot unnest, but it can ask for the lines that have such an element.
    let unnest = log.stages.iter().position(|stage| matches!(stage, Stage::Unnest(_)));
    log.stages.truncate(unnest.unwrap_or(usize::MAX));
    for (name, value) in series.iter().filter(|(name, _)| !is_added_later(name)) {
        let filter = LabelFilter::Text(Matcher { name: name.clone(), op: MatchOp::Equal, value: value.clone() });
        log.stages.push(Stage::LabelFilter(if unnest.is_some() { LabelFilter::Any(Box::new(filter)) } else { filter }));
    }
    // A window includes its end and not its start.
    let end = Timestamp(at.0.saturating_sub(range.offset_nanos).saturating_add(1));
    Some((log.to_string(), TimeRange::new(end.minus(range.range), end)))
}
