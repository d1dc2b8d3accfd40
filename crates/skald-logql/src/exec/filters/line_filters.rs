//! Line filter pushdown: the process that holds the entries runs the filters and sends only the matches.

use crate::ast::{Expr, Stage};
use crate::exec::{Batch, LineMatcher, Pipeline, Selection, StageRuns};
use crate::regex::QueryScope;

#[derive(Debug, Default)]
pub struct LineFilters(Vec<LineMatcher>);

impl Pipeline {
    /// The filters that the original line of every entry must pass, as LogQL: `|= "a" !~ "b"`.
    pub fn line_filters_text(&self) -> String {
        let filters = self.stages().iter().filter(|stage| stage.runs == StageRuns::OverLines);
        filters.map(|stage| stage.text.as_str()).collect::<Vec<_>>().join(" ")
    }
}

impl LineFilters {
    /// Parses [`Pipeline::line_filters_text`]. Filters that it cannot parse are ignored, because the caller filters again anyway.
    pub fn parse(text: &str) -> Self {
        let Ok(Expr::Log(log)) = crate::parse(&format!("{{a=\"b\"}} {text}")) else { return LineFilters::default() };
        let _regexes = QueryScope::enter();
        let filters = log.stages.iter().map_while(|stage| if let Stage::LineFilter(filter) = stage { Some(filter) } else { None });
        LineFilters(filters.filter_map(|filter| LineMatcher::compile(filter).ok()).collect())
    }

    pub fn select(&self, batch: &Batch<'_>) -> Selection {
        batch.lines.map_or(Selection::All, |lines| self.0.iter().fold(Selection::All, |left, filter| filter.filter(&lines, &left)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{LogPlan, Params};
    use skald_model::{Labels, Timestamp};

    #[test]
    fn filters_mean_the_same_after_their_way_as_text() {
        let (labels, rows) = (Labels::empty(), skald_testkit::rows(&[(0, "a"), (1, "b \"é\\"), (2, "c 10.0.0.1"), (3, "a\tb"), (4, "")]));
        for (stages, want) in [
            (r#"|= "a" or "c" != "\t""#, &[0, 2][..]),
            (r#"!= "a" or "c""#, &[1, 4]),
            (r#"| json |= `"é\`"#, &[1]),
            (r#"|~ `(?i)^[AC]\s` !> "a<_>""#, &[2]),
            (r#"|= ip("10.0.0.0/8")"#, &[2]),
            (r#"|= "" != "b" | line_format "x" |= "x""#, &[0, 2, 4]),
        ] {
            let Ok(Expr::Log(log)) = crate::parse(&format!("{{x=\"y\"}} {stages}")) else { panic!("{stages}") };
            let text = LogPlan::filter(&log, &Params::over(Timestamp(0), Timestamp(9))).expect("valid").line_filters_text();
            assert_eq!(LineFilters::parse(&text).select(&Batch::new(&labels, &rows)), Selection::Rows(want.to_vec()), "{text}");
        }
        assert_eq!(LineFilters::parse("|% \"later\"").select(&Batch::new(&labels, &rows)), Selection::All);
    }
}
