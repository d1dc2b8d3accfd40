//! Unwraps without parsing: reduced lines that differ only in the unwrapped number belong to the same series.
//!
//! After `{"path":"/a","took":12.5}` has gone through the stages, the text around `12.5` is a *stencil*. A line with the same text around another
//! number comes out the same, provided that one parser extracts the label and nothing but `unwrap` looks at it.

use super::batch::text;
use super::pipeline::Step;
use super::{Pipeline, SeriesKey, Unwrapper};
use skald_model::Labels;

/// Stencils are searched linearly.
const STENCILS_MAX: usize = 16;

pub(super) struct Stencils<'a> {
    unwrap: &'a Unwrapper,
    /// The text before the number, the text after it, and the series.
    known: Vec<(&'a [u8], &'a [u8], usize)>,
}

impl<'a> Stencils<'a> {
    /// For entries of `stream` without metadata. `None` if the number could affect more than the sample value.
    pub(super) fn new(pipeline: &Pipeline, unwrap: &'a Unwrapper, key: &SeriesKey, stream: &Labels) -> Option<Self> {
        let (label, mut uses) = (unwrap.label(), 0);
        let mut note = |name: &str| uses += usize::from(name == label);
        unwrap.each_name(&mut note);
        for step in pipeline.steps() {
            match step {
                Step::Filter(condition) => condition.each_name(&mut note),
                Step::Drop(items) | Step::Keep(items) => items.iter().for_each(|item| note(&item.name)),
                Step::Json => {}
                // A strict parser's error includes a position, and two expressions may extract the same value.
                Step::Logfmt(options) if !options.strict => {}
                Step::LogfmtKeys { strict: false, keys } if keys.len() == 1 => {}
                Step::JsonPaths(paths) if paths.len() == 1 => {}
                _ => return None,
            }
        }
        let parsers = pipeline.steps().iter().filter(|step| step.is_parser()).count();
        (uses == 1 && parsers == 1 && !key.has(label) && stream.get(label).is_none()).then(|| Stencils { unwrap, known: Vec::new() })
    }

    /// Series and value of a line that fits a stencil.
    #[inline]
    pub(super) fn find(&self, line: &[u8]) -> Option<(usize, f64)> {
        self.known.iter().find_map(|(before, behind, series)| {
            let number = line.strip_prefix(*before)?.strip_suffix(*behind).filter(|number| is_number(number))?;
            Some((*series, self.unwrap.convert(&text(number)).ok()?))
        })
    }

    /// Remembers a line that counted for `series`; `get` gives its labels.
    pub(super) fn learn<'r>(&mut self, line: &'a [u8], series: usize, get: impl Fn(&str) -> Option<&'r [u8]>) -> Option<()> {
        (self.known.len() < STENCILS_MAX && !line.contains(&b'\\')).then_some(())?;
        let number = get(self.unwrap.label()).filter(|number| is_number(number) && self.unwrap.convert(&text(number)).is_ok())?;
        // Without escapes, the value appears verbatim in the line. If it appears only once, that is its position.
        let at = memchr::memmem::find(line, number).filter(|at| memchr::memmem::rfind(line, number) == Some(*at))?;
        self.known.push((&line[..at], &line[at + number.len()..], series));
        Some(())
    }
}

/// Whether JSON and logfmt read this as one value, with or without quotes: `-1.5`, `20ms`.
fn is_number(text: &[u8]) -> bool {
    matches!(text, [b'0'..=b'9' | b'-', rest @ ..] if rest.iter().all(|byte| byte.is_ascii_alphanumeric() || *byte == b'.'))
}
