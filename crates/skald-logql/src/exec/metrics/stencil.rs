//! Skips the parser for reduced lines that differ in a single value.
//!
//! After `{"path":"/a","took":12.5}` has gone through the stages, the text around `12.5` is a *stencil*. The same text around another
//! number gives the same labels but for that one, provided that a single parser extracts it and only plain filters look at it. The open
//! value is the unwrapped label, a grouping label or a filtered one.

use crate::exec::filters::label_filter::{Condition, Test, Verdict};
use crate::exec::parsers::text_parser::PatternParser;
use crate::exec::pipeline::Step;
use crate::exec::row::{RowLabels, names_error};
use crate::exec::{RangeLeaf, SeriesKey, Unwrapper};
use skald_model::Labels;

/// Stencils are searched linearly.
const STENCILS_MAX: usize = 16;

/// The labels that the stencils of a leaf may leave open.
pub(crate) struct OpenLabels<'a> {
    labels: Vec<OpenLabel<'a>>,
    parser: &'a Step,
}

struct OpenLabel<'a> {
    name: &'a str,
    role: Role<'a>,
    /// What its value must pass.
    tests: Vec<&'a Test>,
}

#[derive(Clone, Copy)]
enum Role<'a> {
    Sample(&'a Unwrapper),
    /// The position of the label in the series key.
    Group(usize),
    /// Only filters look at it.
    Filtered,
}

pub(crate) struct Stencils<'a> {
    open: &'a OpenLabels<'a>,
    known: Vec<Stencil<'a>>,
}

struct Stencil<'a> {
    before: &'a [u8],
    after: &'a [u8],
    token: Token<'a>,
    label: &'a OpenLabel<'a>,
    /// `None` if the open value failed a test. The stencil then tells nothing about values that pass.
    counted: Option<Counted>,
}

/// What a line counts for.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Counted {
    pub(crate) series: usize,
    pub(crate) value: f64,
}

/// What becomes of a line that fits a stencil.
#[derive(Debug, PartialEq)]
pub(crate) enum Fit<'l> {
    Dropped,
    Counted(Counted),
    /// It counts for the series that differs from that of `like` in one label.
    Sibling {
        like: Counted,
        position: usize,
        label: &'l [u8],
    },
}

impl<'a> OpenLabels<'a> {
    /// For entries of `stream` without metadata. `None` if no label can be left open.
    pub(crate) fn new(leaf: &'a RangeLeaf, stream: &Labels) -> Option<Self> {
        let steps = leaf.pipeline.steps();
        let at = steps.iter().position(Step::is_parser).filter(|at| is_predictable(&steps[*at]))?;
        let (mut closed, mut tested) = (Vec::new(), Vec::new());
        let mut filters: Vec<&Condition> = leaf.unwrap.iter().flat_map(Unwrapper::filters).collect();
        for (place, step) in steps.iter().enumerate().filter(|(place, _)| *place != at) {
            match step {
                Step::Filter(condition) if place > at => filters.push(condition),
                Step::Filter(condition) => condition.each_name(&mut |name| closed.push(name)),
                Step::Drop(items) | Step::Keep(items) => closed.extend(items.iter().map(|item| item.name.as_str())),
                _ => return None,
            }
        }
        for condition in filters.into_iter().flat_map(Condition::conjuncts) {
            match condition {
                // An IP filter also looks at the entry's error.
                Condition::One { name, test } if !matches!(test, Test::Ip { .. }) => tested.push((name.as_str(), test)),
                other => other.each_name(&mut |name| closed.push(name)),
            }
        }
        let groups = if let SeriesKey::By(names) = &leaf.key { &names[..] } else { &[] };
        let unwrapped = leaf.unwrap.as_ref().map(Unwrapper::label);
        let mut names: Vec<&str> = groups.iter().map(String::as_str).chain(unwrapped).chain(tested.iter().map(|(name, _)| *name)).collect();
        names.sort_unstable();
        names.dedup();
        names.retain(|name| stream.get(name).is_none() && !names_error(name) && !closed.contains(name));
        let open = |name: &'a str| {
            let role = match (leaf.unwrap.as_ref().filter(|unwrap| unwrap.label() == name), leaf.key.has(name)) {
                (Some(unwrap), false) => Role::Sample(unwrap),
                (Some(_), true) => return None,
                (None, true) => Role::Group(groups.iter().position(|group| group == name)?),
                (None, false) => Role::Filtered,
            };
            Some(OpenLabel { name, role, tests: tested.iter().filter(|(of, _)| *of == name).map(|(_, test)| *test).collect() })
        };
        let labels: Vec<_> = names.into_iter().filter_map(open).collect();
        (!labels.is_empty()).then_some(OpenLabels { labels, parser: &steps[at] })
    }
}

/// Whether changing one plain value of a line changes only one of this parser's labels.
fn is_predictable(parser: &Step) -> bool {
    match parser {
        Step::Json | Step::Pattern(_) => true,
        // The error of a strict parser includes its position, and two expressions may lead to the same value.
        Step::Logfmt(options) => !options.strict,
        Step::LogfmtKeys { strict, keys } => !strict && keys.len() == 1,
        Step::JsonPaths(paths) => paths.len() == 1,
        _ => false,
    }
}

impl OpenLabel<'_> {
    /// `None` if a test cannot convert the value.
    #[inline]
    fn passes(&self, value: &[u8]) -> Option<bool> {
        self.tests.iter().try_fold(true, |passes, test| match test.check(value) {
            Verdict::Pass => Some(passes),
            Verdict::Fail => Some(false),
            Verdict::Error(_) => None,
        })
    }
}

impl<'a> Stencils<'a> {
    pub(crate) fn new(open: &'a OpenLabels<'a>) -> Self {
        Stencils { open, known: Vec::new() }
    }

    #[inline]
    pub(crate) fn find<'l>(&self, line: &'l [u8]) -> Option<Fit<'l>> {
        self.known.iter().find_map(|stencil| stencil.fit(between(line, stencil.before, stencil.after)?))
    }

    /// Remembers a line with the labels `row`. Without `counted` it was dropped.
    pub(crate) fn learn(&mut self, line: &'a [u8], counted: Option<Counted>, row: &RowLabels) -> Option<()> {
        (self.known.len() < STENCILS_MAX && line.is_ascii() && !line.contains(&b'\\')).then_some(())?;
        let values = self.open.labels.iter().filter_map(|label| Some((row.get(label.name)?, label)));
        // The longest value is the likeliest to vary.
        let (value, label) =
            values.filter(|(value, label)| label.passes(value) == Some(counted.is_some())).max_by_key(|(value, _)| value.len())?;
        // Without escapes the line has the value verbatim. If it has it only once, that is its place.
        let at = memchr::memmem::find(line, value).filter(|at| memchr::memmem::rfind(line, value) == Some(*at))?;
        let (before, after) = (&line[..at], &line[at + value.len()..]);
        let token = match (self.open.parser, before, after) {
            (Step::Pattern(parser), _, _) => Token::Captured(parser),
            (_, [.., b'"'], [b'"', ..]) => Token::Quoted,
            (Step::Logfmt(_) | Step::LogfmtKeys { .. }, [.., b'='], [] | [b' ', ..]) => Token::Bare,
            _ => Token::Number,
        };
        let stencil = Stencil { before, after, token, label, counted };
        stencil.fit(value).map(|_| self.known.push(stencil))
    }
}

impl Stencil<'_> {
    #[inline]
    fn fit<'l>(&self, value: &'l [u8]) -> Option<Fit<'l>> {
        self.token.admits(value).then_some(())?;
        if !self.label.passes(value)? {
            return Some(Fit::Dropped);
        }
        let like = self.counted?;
        Some(match self.label.role {
            Role::Filtered => Fit::Counted(like),
            Role::Group(position) => Fit::Sibling { like, position, label: value },
            Role::Sample(unwrap) => {
                let unusual = || unwrap.convert(std::str::from_utf8(value).ok()?).ok();
                Fit::Counted(Counted { value: unwrap.convert_short(value).or_else(unusual)?, ..like })
            }
        })
    }
}

/// Like `strip_prefix` and `strip_suffix`, without the calls that cost more than comparing a few bytes.
#[inline]
fn between<'l>(line: &'l [u8], before: &[u8], after: &[u8]) -> Option<&'l [u8]> {
    let same = |one: &[u8], two: &[u8]| match one.len() {
        0..8 => one.iter().zip(two).all(|(one, two)| one == two),
        8..=16 => one.first_chunk::<8>() == two.first_chunk() && one.last_chunk::<8>() == two.last_chunk(),
        _ => one == two,
    };
    let (start, rest) = line.split_at_checked(before.len())?;
    let (value, end) = rest.split_at(rest.len().checked_sub(after.len())?);
    (same(start, before) && same(end, after)).then_some(value)
}

/// Tests 16 bytes at a time, also at the end.
#[inline]
fn all_bytes(text: &[u8], holds: impl Fn(u8) -> bool) -> bool {
    let all = |bytes: &[u8]| bytes.iter().fold(true, |all, byte| all & holds(*byte));
    match text.last_chunk::<16>() {
        Some(last) => all(last) && text.as_chunks::<16>().0.iter().all(|chunk| all(chunk)),
        None => all(text),
    }
}

/// How the open value is written.
#[derive(Clone, Copy)]
enum Token<'a> {
    Quoted,
    /// A logfmt value without quotes.
    Bare,
    /// `-1.5` or `20ms`, which are one value anywhere.
    Number,
    Captured(&'a PatternParser),
}

impl Token<'_> {
    /// Whether the parser reads `text` in this place as one value, unchanged.
    #[inline]
    fn admits(self, text: &[u8]) -> bool {
        let is_plain = |byte: u8| matches!(byte, b' '..=b'~') & (byte != b'"') & (byte != b'\\');
        match (self, text) {
            (_, []) => false,
            (Token::Quoted, _) => all_bytes(text, is_plain),
            (Token::Bare, _) => all_bytes(text, |byte| is_plain(byte) & (byte != b' ') & (byte != b'=')),
            (Token::Captured(parser), _) => parser.cannot_end_within(text),
            (Token::Number, [first, rest @ ..]) => {
                matches!(first, b'0'..=b'9' | b'-') && rest.iter().all(|byte| byte.is_ascii_alphanumeric() || *byte == b'.')
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exec::Scratch;
    use crate::exec::format::Origin;
    use crate::plan::{Params, Plan, plan};
    use skald_model::Timestamp;

    const LEARNED: Counted = Counted { series: 3, value: 17.0 };

    /// Learns `shape` with 17 in the place of `@`, and tries it with `value`.
    #[track_caller]
    fn check(query: &str, shape: &str, value: &str, want: Option<Fit<'_>>) {
        let planned = plan(&crate::parse(query).expect("valid"), &Params::over(Timestamp(0), Timestamp(1)));
        let Ok(Plan::Metric(plan)) = planned else { panic!("a metric query") };
        let (leaf, first, second) = (&plan.leaves()[0], shape.replace('@', "17"), shape.replace('@', value));
        let mut scratch = Scratch::default();
        let passed =
            leaf.pipeline.run_steps(0, Origin { line: first.as_bytes(), timestamp: 0, bounds: &crate::exec::Unbounded }, &mut scratch);
        let found = OpenLabels::new(leaf, &Labels::empty()).and_then(|open| {
            let mut stencils = Stencils::new(&open);
            stencils.learn(first.as_bytes(), passed.then_some(LEARNED), &scratch.row)?;
            stencils.find(second.as_bytes())
        });
        assert_eq!(found, want, "{query} on {second}");
    }

    #[test]
    fn a_stencil_takes_only_values_that_the_parser_would_read_unchanged() {
        for (stages, shape, value, fits) in [
            ("json", r#"{"a":1,"v":"@"}"#, "/a b?c=d", true),
            ("json", r#"{"v":"@"}"#, r#"x","a":"y"#, false),
            ("json", r#"{"v":"@"}"#, r"\n", false),
            ("json", r#"{"v":"@"}"#, "", false),
            ("json", r#"{"v":@}"#, "-2.5", true),
            ("json", r#"{"v":@}"#, "null", false),
            ("json", r#"{"x":17,"v":@}"#, "18", false),
            ("json | v != ``", r#"{"v":@}"#, "18", true),
            ("json | v < 18 or a > 1", r#"{"v":@}"#, "18", false),
            ("logfmt", "v=@ a=1", "/users/4", true),
            ("logfmt", "v=@", "x a=2", false),
            ("pattern `<v> - <a>`", "@ - x", "10.0.0.1", true),
            ("pattern `<v> - <a>`", "@ - x", "y -", false),
        ] {
            let query = format!(r#"sum by (a, v) (count_over_time({{app="a"}} | {stages} [1m]))"#);
            check(&query, shape, value, fits.then_some(Fit::Sibling { like: LEARNED, position: 1, label: value.as_bytes() }));
        }
        let query = r#"sum(sum_over_time({app="a"} | json | unwrap v [1m]))"#;
        check(query, r#"{"v":@}"#, "2.5", Some(Fit::Counted(Counted { value: 2.5, ..LEARNED })));
        check(query, r#"{"v":@}"#, "-1e3", Some(Fit::Counted(Counted { value: -1000.0, ..LEARNED })));
        check(query, r#"{"v":@}"#, "Inf", None);
    }

    #[test]
    fn filters_test_the_open_value() {
        let check = |filter, value, want| check(&format!(r#"sum(rate({{app="a"}} | logfmt | {filter} [1m]))"#), "v=@", value, want);
        check("v > 10", "11", Some(Fit::Counted(LEARNED)));
        check("v > 10", "9", Some(Fit::Dropped));
        check("v > 10", "many", None);
        // The line with 17 was dropped, so its series is unknown.
        check("v > 20", "9", Some(Fit::Dropped));
        check("v > 20", "21", None);
    }
}
