//! Skips the parser for reduced lines that differ in a single value.
//!
//! After `{"path":"/a","took":12.5}` has gone through the stages, the text around `12.5` is a *stencil*. The same text around another
//! number gives the same labels but for that one, provided that a single parser extracts it and no stage looks at it. The open value
//! is the unwrapped label or, in a count, a grouping label.

use crate::exec::pipeline::Step;
use crate::exec::row::{RowLabels, names_error};
use crate::exec::{RangeLeaf, SeriesKey, Unwrapper};
use skald_model::Labels;

/// Stencils are searched linearly.
const STENCILS_MAX: usize = 16;

pub(crate) struct Stencils<'a> {
    /// The labels that a stencil may leave open.
    open: Vec<(&'a str, Role<'a>)>,
    is_logfmt: bool,
    known: Vec<Stencil<'a>>,
}

struct Stencil<'a> {
    before: &'a [u8],
    after: &'a [u8],
    token: Token,
    role: Role<'a>,
    series: usize,
}

#[derive(Clone, Copy)]
enum Role<'a> {
    Sample(&'a Unwrapper),
    /// The position of the label in the series key.
    Group(usize),
}

/// How a line differs from one that was counted before.
#[derive(Debug, PartialEq)]
pub(crate) enum Change<'l> {
    Sample(f64),
    Group { position: usize, value: &'l [u8] },
}

impl<'a> Stencils<'a> {
    /// For entries of `stream` without metadata. `None` if no label can be left open.
    pub(crate) fn new(leaf: &'a RangeLeaf, stream: &Labels) -> Option<Self> {
        let mut open = match (&leaf.unwrap, &leaf.key) {
            (Some(unwrap), key) if !key.has(unwrap.label()) => vec![(unwrap.label(), Role::Sample(unwrap))],
            (None, SeriesKey::By(names)) => names.iter().map(String::as_str).zip((0..).map(Role::Group)).collect(),
            _ => return None,
        };
        open.retain(|(name, _)| stream.get(name).is_none() && !names_error(name));
        let (steps, mut close) = (leaf.pipeline.steps(), |used: &str| open.retain(|(name, _)| *name != used));
        leaf.unwrap.iter().flat_map(Unwrapper::filters).for_each(|filter| filter.each_name(&mut close));
        for step in steps {
            match step {
                Step::Filter(condition) => condition.each_name(&mut close),
                Step::Drop(items) | Step::Keep(items) => items.iter().for_each(|item| close(&item.name)),
                Step::Json => {}
                // The error of a strict parser includes its position, and two expressions may lead to the same value.
                Step::Logfmt(options) if !options.strict => {}
                Step::LogfmtKeys { strict: false, keys } if keys.len() == 1 => {}
                Step::JsonPaths(paths) if paths.len() == 1 => {}
                _ => return None,
            }
        }
        let is_logfmt = steps.iter().any(|step| matches!(step, Step::Logfmt(_) | Step::LogfmtKeys { .. }));
        let parsers = steps.iter().filter(|step| step.is_parser()).count();
        (parsers == 1 && !open.is_empty()).then(|| Stencils { open, is_logfmt, known: Vec::new() })
    }

    /// The series of a stencil that fits `line`, and what the line changes.
    #[inline]
    pub(crate) fn find<'l>(&self, line: &'l [u8]) -> Option<(usize, Change<'l>)> {
        self.known.iter().find_map(|stencil| {
            let value = between(line, stencil.before, stencil.after)?;
            Some((stencil.series, stencil.change(value)?))
        })
    }

    /// Remembers a line with the labels `row` that counted for `series`.
    pub(crate) fn learn(&mut self, line: &'a [u8], series: usize, row: &RowLabels) -> Option<()> {
        (self.known.len() < STENCILS_MAX && line.is_ascii() && !line.contains(&b'\\')).then_some(())?;
        // The longest value is the likeliest to vary.
        let values = self.open.iter().filter_map(|(name, role)| Some((row.get(name)?, *role)));
        let (value, role) = values.max_by_key(|(value, _)| value.len())?;
        // Without escapes the line has the value verbatim. If it has it only once, that is its place.
        let at = memchr::memmem::find(line, value).filter(|at| memchr::memmem::rfind(line, value) == Some(*at))?;
        let (before, after) = (&line[..at], &line[at + value.len()..]);
        let token = match (before, after) {
            ([.., b'"'], [b'"', ..]) => Token::Quoted,
            ([.., b'='], [] | [b' ', ..]) if self.is_logfmt => Token::Bare,
            _ => Token::Number,
        };
        let stencil = Stencil { before, after, token, role, series };
        stencil.change(value).map(|_| self.known.push(stencil))
    }
}

impl Stencil<'_> {
    #[inline]
    fn change<'l>(&self, value: &'l [u8]) -> Option<Change<'l>> {
        match self.role {
            Role::Group(position) => self.token.admits(value).then_some(Change::Group { position, value }),
            Role::Sample(unwrap) => {
                let unusual = || unwrap.convert(std::str::from_utf8(value).ok().filter(|_| self.token.admits(value))?).ok();
                unwrap.convert_short(value).or_else(unusual).map(Change::Sample)
            }
        }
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
enum Token {
    Quoted,
    /// A logfmt value without quotes.
    Bare,
    /// `-1.5` or `20ms`, which are one value anywhere.
    Number,
}

impl Token {
    /// Whether the parser reads `text` in this place as one value, unchanged.
    #[inline]
    fn admits(self, text: &[u8]) -> bool {
        let is_plain = |byte: u8| matches!(byte, b' '..=b'~') & (byte != b'"') & (byte != b'\\');
        match (self, text) {
            (_, []) => false,
            (Token::Quoted, _) => all_bytes(text, is_plain),
            (Token::Bare, _) => all_bytes(text, |byte| is_plain(byte) & (byte != b' ') & (byte != b'=')),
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

    /// Learns `shape` with 17 in the place of `@`, and tries it with `value`.
    #[track_caller]
    fn check(query: &str, shape: &str, value: &str, want: Option<Change<'_>>) {
        let planned = plan(&crate::parse(query).expect("valid"), &Params::over(Timestamp(0), Timestamp(1)));
        let Ok(Plan::Metric(plan)) = planned else { panic!("a metric query") };
        let (leaf, first, second) = (&plan.leaves()[0], shape.replace('@', "17"), shape.replace('@', value));
        let mut scratch = Scratch::default();
        assert!(leaf.pipeline.run_steps(0, Origin { line: first.as_bytes(), timestamp: 0 }, &mut scratch));
        let found = Stencils::new(leaf, &Labels::empty()).and_then(|mut stencils| {
            stencils.learn(first.as_bytes(), 0, &scratch.row)?;
            Some(stencils.find(second.as_bytes())?.1)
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
            ("json | v < 18", r#"{"v":@}"#, "18", false),
            ("logfmt", "v=@ a=1", "/users/4", true),
            ("logfmt", "v=@", "x a=2", false),
        ] {
            let query = format!(r#"sum by (a, v) (count_over_time({{app="a"}} | {stages} [1m]))"#);
            check(&query, shape, value, fits.then_some(Change::Group { position: 1, value: value.as_bytes() }));
        }
        let query = r#"sum(sum_over_time({app="a"} | json | unwrap v [1m]))"#;
        check(query, r#"{"v":@}"#, "2.5", Some(Change::Sample(2.5)));
        check(query, r#"{"v":@}"#, "-1e3", Some(Change::Sample(-1000.0)));
        check(query, r#"{"v":@}"#, "Inf", None);
    }
}
