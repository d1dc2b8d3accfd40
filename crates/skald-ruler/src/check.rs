//! Errors and warnings of a rule file, with line and column.

use crate::group::{Part, or_empty, read};
use crate::{RuleFile, lint};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_saphyr::Spanned;
use std::collections::{BTreeMap, BTreeSet};

/// An error or warning in a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// Line and column, from 1.
    pub place: Option<(u64, u64)>,
    pub message: String,
}

impl Finding {
    /// As compilers print it: `file:line:column: message`.
    pub fn in_file(&self, file: &std::path::Path) -> String {
        let place = self.place.map(|(line, column)| format!(":{line}:{column}")).unwrap_or_default();
        format!("{}{place}: {}", file.display(), self.message)
    }
}

/// A valid rule file.
pub struct Checked {
    pub file: RuleFile,
    places: FilePlaces,
}

/// Reads and validates a rule file.
///
/// # Errors
/// All problems, in file order.
pub fn check(text: &str) -> Result<Checked, Vec<Finding>> {
    let file = read::<Option<RuleFile>>(text).map_err(|finding| vec![finding])?.unwrap_or_default();
    let places: FilePlaces = read(text).unwrap_or_default();
    let (mut found, mut names) = (Vec::new(), BTreeSet::new());
    for (number, group) in file.groups.iter().enumerate() {
        let mut problems = group.problems();
        if !names.insert(&group.name) {
            problems.push((None, Part::Whole, format!("groupname: \"{}\" is repeated in the same file", group.name)));
        }
        found.extend(problems.into_iter().map(|(rule, part, message)| Finding { place: places.of(number, rule, part), message }));
    }
    found.sort_by_key(|finding| finding.place);
    if found.is_empty() { Ok(Checked { file, places }) } else { Err(found) }
}

impl Checked {
    /// Rules that will not do what their author wants.
    pub fn warnings(&self) -> Vec<Finding> {
        let mut found = Vec::new();
        for (number, group) in self.file.groups.iter().enumerate() {
            for (at, rule) in group.rules.iter().enumerate() {
                let place = self.places.of(number, Some(at), Part::Expr);
                found.extend(lint::warnings(rule).iter().map(|why| Finding { place, message: format!("warning: {why}") }));
            }
        }
        found
    }
}

#[derive(Default, Deserialize)]
struct FilePlaces {
    groups: Vec<Spanned<Places>>,
}

/// Source locations of the parts of a group or rule.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Places {
    #[serde(deserialize_with = "or_empty")]
    rules: Vec<Spanned<Places>>,
    expr: Option<Spanned<IgnoredAny>>,
    #[serde(deserialize_with = "or_empty")]
    labels: BTreeMap<String, Spanned<IgnoredAny>>,
    #[serde(deserialize_with = "or_empty")]
    annotations: BTreeMap<String, Spanned<IgnoredAny>>,
}

impl FilePlaces {
    fn of(&self, group: usize, rule: Option<usize>, part: Part<'_>) -> Option<(u64, u64)> {
        let group = self.groups.get(group)?;
        let whole = rule.and_then(|rule| group.value.rules.get(rule)).unwrap_or(group);
        let value = match part {
            Part::Whole => None,
            Part::Expr => whole.value.expr.as_ref(),
            Part::Label(name) => whole.value.labels.get(name),
            Part::Annotation(name) => whole.value.annotations.get(name),
        };
        let at = value.map_or(whole.referenced, |value| value.referenced);
        Some((at.line(), at.column()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn places(text: &str) -> Vec<(u64, u64)> {
        check(text).map_or_else(|errors| errors, |checked| checked.warnings()).iter().map(|found| found.place.expect("a place")).collect()
    }

    #[test]
    fn findings_have_line_and_column() {
        let file = "\
groups:
  - name: a
    labels:
    rules:
      - alert: A
        expr: rate({
        labels:
          a-b: c
        annotations: {summary: '{{ $x }}'}
      - expr: 1
  - name: a
    rules: [{alert: B, expr: 1}]
";
        assert_eq!(places(file), [(6, 15), (8, 16), (9, 32), (10, 9), (11, 5)]);
        assert_eq!(places("groups:\n  - name: a\n    rulez: []\n"), [(3, 5)]);
        assert_eq!(places("groups:\n  - name: a\n    interval: soon\n")[0].0, 3);
        assert_eq!(places("groups:\n- name: a\n  rules:\n  - alert: A\n    expr: vector(1) > 2\n"), [(5, 11)]);
        assert_eq!(places("# nothing yet\n"), []);
    }
}
