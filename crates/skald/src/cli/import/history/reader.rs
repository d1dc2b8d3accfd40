//! Reads a group's entries in windows of time.
//!
//! A Skald is paged through with cursors. Loki has no way to go on after an answer, so one counts only if it stays below the limit.

use super::groups::Group;
use super::limits::{self, Cap, Outcome};
use super::queries::{self, Answer, Page};
use super::timeline::nanos;
use super::windows::{Window, window};
use crate::cli::client::ClientError;
use crate::cli::import::error::ImportError;
use crate::cli::import::peer::Peer;
use skald_model::{TimeRange, Timestamp};
use std::sync::atomic::{AtomicU32, Ordering};

/// The share of the limit that a window is meant to fill.
const FILL: f64 = 0.7;
/// How much wider a window may be than the one before.
const GROWTH_MAX: f64 = 8.0;
/// An answer with one entry must be below the limit.
const LIMIT_MIN: u32 = 2;
/// What releases up to 0.3.0 call themselves. Their cursors lose the order in which the lines of one timestamp arrived.
const UNORDERED_VERSION: &str = "0.1.0";

type Take<'a> = dyn FnMut(&Group, TimeRange, Window) -> Result<(), ImportError> + 'a;

/// Reads from the source. Threads share it.
pub struct Reader<'a> {
    source: &'a Peer<'a>,
    /// `--batch`, or the source's `max_entries_limit_per_query` once that was met.
    limit: AtomicU32,
    /// If not, a cursor is tried only for a nanosecond that fills an answer.
    prefers_cursors: bool,
}

/// One pass over a range.
struct Scan<'a> {
    reader: &'a Reader<'a>,
    group: &'a Group,
    selector: String,
    rest: TimeRange,
    /// Nanoseconds that should fit into an answer.
    width: i64,
    seconds: Cap,
    entries: Cap,
    /// Of the last entry that was read, if more may follow in the first nanosecond of the rest.
    cursor: Option<String>,
    /// Entries of that nanosecond that were read.
    unfinished: u64,
}

impl<'a> Reader<'a> {
    pub fn new(source: &'a Peer<'a>, limit: u32) -> Self {
        // Windows of time work with any server, so a failure does no harm.
        let version = source.skald_version().unwrap_or_default();
        Reader { source, limit: AtomicU32::new(limit), prefers_cursors: version.is_some_and(|version| version != UNORDERED_VERSION) }
    }

    /// Calls `take` for each window of `range`, in order. If the group has too many entries at one time, that window comes once for each
    /// page or stream. `expected` is roughly the number of entries.
    ///
    /// # Errors
    /// The source failed, or `take` did.
    pub fn read(&self, group: &Group, range: TimeRange, expected: u64, take: &mut Take<'_>) -> Result<(), ImportError> {
        let selector = group.selector();
        let mut scan = Scan {
            reader: self,
            group,
            selector,
            rest: range,
            width: 0,
            seconds: Cap::NONE,
            entries: Cap::NONE,
            cursor: None,
            unfinished: 0,
        };
        scan.fit_width(range, expected);
        while !scan.rest.is_empty() {
            scan.step(take)?;
        }
        Ok(())
    }

    /// The most entries of an answer.
    pub fn limit(&self) -> u32 {
        self.limit.load(Ordering::Relaxed)
    }
}

impl Scan<'_> {
    /// Asks one question, and either moves on or makes the next one smaller.
    fn step(&mut self, take: &mut Take<'_>) -> Result<(), ImportError> {
        let end = Timestamp(self.rest.start.0.saturating_add(self.width)).min(self.rest.end);
        let span = self.seconds.cut(TimeRange::new(self.rest.start, end));
        let limit = self.limit();
        let answer = match self.attempt(span, limit)? {
            Outcome::Answered(answer) => answer,
            Outcome::Hidden => return self.finish(span, Window::default(), take),
            Outcome::TooLarge(_) if limits::seconds(span) == 1 && limit == LIMIT_MIN => {
                self.reader.source.retry(|| self.ask(span, limit))?
            }
            Outcome::TooLarge(error) => return self.shrink(span, limit, &error),
        };
        match &answer.data.page {
            Some(end) if end.more => self.turn_page(span, answer, take),
            None if is_full(&answer, limit) && nanos(span) == 1 => self.read_crowded(span, limit, answer, take),
            None if is_full(&answer, limit) => {
                // The window may end where the answer did, which also finds a crowded nanosecond in two steps.
                let last = times(&answer).max().unwrap_or(span.end);
                self.width = last.0.saturating_sub(span.start.0).clamp(1, nanos(span) / 2);
                Ok(())
            }
            _ => self.finish(span, window(self.group, span, answer), take),
        }
    }

    fn attempt(&self, span: TimeRange, limit: u32) -> Result<Outcome<Answer<Page>>, ImportError> {
        let source = self.reader.source;
        limits::attempt(source, span, || self.ask(span, limit), |second| queries::entries(source, &self.selector, second, 1, None))
    }

    fn ask(&self, span: TimeRange, limit: u32) -> Result<Answer<Page>, ClientError> {
        let start = (self.reader.prefers_cursors || nanos(span) == 1).then_some("start");
        queries::entries(self.reader.source, &self.selector, span, limit, self.cursor.as_deref().or(start))
    }

    fn shrink(&mut self, span: TimeRange, limit: u32, error: &ClientError) -> Result<(), ImportError> {
        if limits::is_limit(error)
            && let Some(allowed) = limits::entries_max(self.reader.source, &self.selector, limit)?
        {
            self.reader.limit.fetch_min(allowed, Ordering::Relaxed);
        } else {
            self.seconds = Cap::half_of(limits::seconds(span));
            self.entries = Cap::half_of(limit);
        }
        Ok(())
    }

    /// Takes a page after which `span` has more.
    fn turn_page(&mut self, span: TimeRange, mut answer: Answer<Page>, take: &mut Take<'_>) -> Result<(), ImportError> {
        let cursor = answer.data.page.take().and_then(|end| end.last);
        let has_moved = cursor.is_some() && cursor != self.cursor;
        let Some(last) = times(&answer).max().filter(|last| has_moved && span.contains(*last)) else {
            return Err(ImportError::Answer { side: self.reader.source.side, why: "its cursor does not move on".to_owned() });
        };
        if last > span.start {
            self.unfinished = 0;
        }
        self.unfinished += times(&answer).filter(|at| *at == last).count() as u64;
        self.rest.start = last;
        self.cursor = cursor;
        self.entries.relax();
        let covered = TimeRange::new(span.start, Timestamp(last.0 + 1));
        take(self.group, covered, Window { unfinished: Some(self.unfinished), ..window(self.group, covered, answer) })
    }

    /// Reads a nanosecond that has filled `answer`, from a source without cursors: with the highest limit, or else stream by stream.
    fn read_crowded(&mut self, span: TimeRange, mut limit: u32, mut answer: Answer<Page>, take: &mut Take<'_>) -> Result<(), ImportError> {
        let mut advice = "raise the source's max_entries_limit_per_query, and --batch with it".to_owned();
        let highest = self.reader.limit();
        if limit < highest {
            match self.attempt(span, highest)? {
                Outcome::Answered(larger) => (limit, answer) = (highest, larger),
                Outcome::TooLarge(error) => advice = format!("they do not fit into one answer: {error}"),
                Outcome::Hidden => return self.finish(span, Window::default(), take),
            }
        }
        if !is_full(&answer, limit) {
            return self.finish(span, window(self.group, span, answer), take);
        }
        if let [stream] = &self.group.streams[..] {
            let doubt = Some(format!("{stream} has {limit} or more entries at {} ns: {advice}", span.start));
            return self.finish(span, Window { doubt, ..window(self.group, span, answer) }, take);
        }
        self.rest.start = span.end;
        self.group.singles().try_for_each(|single| self.reader.read(&single, span, 0, take))
    }

    /// Takes the last entries of `span`.
    fn finish(&mut self, span: TimeRange, window: Window, take: &mut Take<'_>) -> Result<(), ImportError> {
        self.rest.start = span.end;
        self.cursor = None;
        self.unfinished = 0;
        self.seconds.relax();
        self.entries.relax();
        self.fit_width(span, window.returned);
        take(self.group, span, window)
    }

    /// Expects the rest to be as dense as `span`, which has so many `entries`.
    fn fit_width(&mut self, span: TimeRange, entries: u64) {
        let factor = (f64::from(self.limit()) * FILL / entries as f64).min(GROWTH_MAX);
        self.width = if self.reader.prefers_cursors { i64::MAX } else { ((nanos(span) as f64 * factor) as i64).max(1) };
    }

    fn limit(&self) -> u32 {
        self.entries.value.min(self.reader.limit()).max(LIMIT_MIN)
    }
}

fn times(answer: &Answer<Page>) -> impl Iterator<Item = Timestamp> {
    answer.data.result.iter().flat_map(|stream| &stream.values).map(|entry| Timestamp(entry.0))
}

fn is_full(answer: &Answer<Page>, limit: u32) -> bool {
    times(answer).count() >= limit as usize
}
