//! Copies one hour of one group, and verifies it.

mod quiet;

use super::groups::Group;
use super::ledger::{Copied, Ledger};
use super::queries::Answer;
use super::reader::Reader;
use super::streams::without_added;
use super::windows::{self, Entry};
use super::{HOUR, limits, pieces, queries};
use crate::cli::import::batch::Batch;
use crate::cli::import::error::ImportError;
use crate::cli::import::peer::{Peer, Side};
use crate::cli::import::state::State;
use crate::cli::import::target::Target;
use skald_model::{TimeRange, Timestamp};
use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use xxhash_rust::xxh3::Xxh3Default;

/// How often an hour is read again before it counts as different.
const REREADS: usize = 2;
/// Most entries of a page of the target.
const PAGE_LEN_MAX: u32 = 5000;
/// An entry that an ingest rule changed has one of these in its metadata.
const RULE_MARKS: [&str; 2] = ["redacted", "sample_rate"];

/// What the workers of a copy share.
pub struct Copier<'a> {
    pub source: &'a Peer<'a>,
    pub target: &'a Target<'a>,
    pub state: &'a State<'a, Ledger>,
    pub reader: Reader<'a>,
    /// The size of a push.
    pub batch_len: usize,
}

/// What one reading of an hour found.
#[derive(Default)]
struct Reading {
    /// Entries that the source returned.
    returned: u64,
    /// Those that the target lacks even after they were pushed again.
    missing: u64,
    /// Why the source may have more.
    doubt: Option<String>,
    /// Why the target refused some.
    refusal: Option<String>,
}

/// An hour that needs no more work.
#[derive(Clone, Copy)]
struct Finished {
    /// What the source has.
    entries: u64,
    /// How many fewer a target shows that drops or samples.
    lacking: u64,
}

impl Copier<'_> {
    /// Copies what the state does not list as done. Returns what differs at the end, if anything does.
    ///
    /// # Errors
    /// A server failed, or the state cannot be saved.
    pub fn copy(&self, group: &Group, hour: TimeRange) -> Result<Option<String>, ImportError> {
        match self.copy_together(group, hour) {
            // Even a second of these streams is too much.
            Err(ImportError::Request { side: Side::Source, source }) if limits::is_limit(&source) && group.streams.len() > 1 => {
                group.singles().try_fold(None, |difference, single| Ok(difference.or(self.copy_together(&single, hour)?)))
            }
            copied => copied,
        }
    }

    fn copy_together(&self, group: &Group, hour: TimeRange) -> Result<Option<String>, ImportError> {
        if self.state.read(|ledger| ledger.has_hour(group, hour)) {
            return Ok(None);
        }
        let counted = queries::count(self.source, &group.selector(), hour)?;
        let reading = self.copy_windows(group, hour, counted.data)?;
        let outcome = match self.finish_by_count(&counted, &reading, group, hour)? {
            Some(finished) => Ok(finished),
            None => self.compare(group, hour, counted.data.max(reading.returned))?,
        };
        self.record_hours(group, &[hour], outcome.as_ref().ok().copied())?;
        Ok(outcome.err())
    }

    fn record_hours(&self, group: &Group, hours: &[TimeRange], finished: Option<Finished>) -> Result<(), ImportError> {
        self.record(|ledger| {
            ledger.finish_hours(group, hours, finished.map(|finished| finished.entries));
            if let Some(Finished { entries, lacking }) = finished.filter(|finished| finished.lacking > 0) {
                ledger.add_unverified(entries, lacking, &self.target.dropping_rules());
            }
        })
    }

    /// Updates the state. What counts as done because it is hidden must still be told after a resume.
    ///
    /// # Errors
    /// The state cannot be saved.
    pub fn record(&self, change: impl FnOnce(&mut Ledger)) -> Result<(), ImportError> {
        self.state.update(|ledger| {
            ledger.set_hidden_until(self.source.hidden_until());
            change(ledger);
        })
    }

    fn copy_windows(&self, group: &Group, hour: TimeRange, expected: u64) -> Result<Reading, ImportError> {
        let begun = self.state.read(|ledger| ledger.copied(group, hour));
        let mut reading = Reading { returned: begun.entries, ..Reading::default() };
        let rest = TimeRange::new(Timestamp(begun.until).clamp(hour.start, hour.end), hour.end);
        // The state has the windows of single hours only.
        let is_resumable = pieces(hour, HOUR).count() == 1;
        // The target takes an entry for a new one if its live push had a `detected_level`, so what it has is not sent again.
        let overlaps = expected > 0 && self.target_count(group, hour)? != Some(0);
        self.reader.read(group, rest, expected.saturating_sub(begun.entries), &mut |part, span, window| {
            reading.returned += window.returned;
            reading.doubt = reading.doubt.take().or(window.doubt);
            let entries = if overlaps { self.missing(part, span, window.entries)? } else { window.entries };
            reading.refusal = self.push(&entries)?.or(reading.refusal.take());
            let is_whole = part.streams.len() == group.streams.len() && reading.doubt.is_none() && reading.refusal.is_none();
            let copied = match window.unfinished {
                Some(entries) => Copied { until: span.end.0 - 1, entries: reading.returned - entries },
                None => Copied { until: span.end.0, entries: reading.returned },
            };
            if is_whole && is_resumable && span.end < hour.end {
                self.record(|ledger| ledger.set_copied(group, hour, copied))
            } else {
                Ok(())
            }
        })?;
        Ok(reading)
    }

    /// `None` unless all that the source `counted` was acknowledged, and the target's count settles it.
    fn finish_by_count(
        &self,
        counted: &Answer<u64>,
        reading: &Reading,
        group: &Group,
        hour: TimeRange,
    ) -> Result<Option<Finished>, ImportError> {
        let entries = counted.data;
        if reading.returned != entries || counted.warning.is_some() || reading.doubt.is_some() || reading.refusal.is_some() {
            return Ok(None);
        }
        let shown = if entries == 0 { Some(0) } else { self.target_count(group, hour)? };
        let Some(lacking) = shown.and_then(|shown| entries.checked_sub(shown)) else { return Ok(None) };
        Ok((lacking == 0 || self.target_drops()).then_some(Finished { entries, lacking }))
    }

    fn target_drops(&self) -> bool {
        !self.target.dropping_rules().is_empty()
    }

    /// `None` if the count comes with a warning.
    fn target_count(&self, group: &Group, hour: TimeRange) -> Result<Option<u64>, ImportError> {
        let counted = queries::count(&self.target.peer, &group.target_selector(), hour)?;
        Ok(counted.warning.is_none().then_some(counted.data))
    }

    /// Looks for each of the source's entries in the target, which may have more. Returns their number, or what differs.
    /// `known` is the most that the source has counted or returned so far.
    fn compare(&self, group: &Group, hour: TimeRange, mut known: u64) -> Result<Result<Finished, String>, ImportError> {
        let mut difference = String::new();
        for _ in 0..REREADS {
            let counted = queries::count(self.source, &group.selector(), hour)?;
            let Reading { returned, missing, doubt, refusal } = self.reread(group, hour, known)?;
            known = known.max(counted.data).max(returned);
            difference = match doubt.or(counted.warning.map(|warning| format!("the source warns: {warning}"))) {
                Some(doubt) => doubt,
                None if returned < known && !self.is_expiring(group, hour, returned)? => {
                    format!("the source has {known} entries, but returns only {returned}")
                }
                None if missing == 0 || (refusal.is_none() && self.target_drops()) => {
                    return Ok(Ok(Finished { entries: returned, lacking: missing }));
                }
                None => {
                    let why = refusal.map_or("; do its retention, deletes or limits remove them?".to_owned(), |why| format!(": {why}"));
                    format!("the target lacks {missing} of {returned} entries{why}")
                }
            };
        }
        Ok(Err(difference))
    }

    /// Whether the source's lookback has reached the hour, so that its counts cannot agree with the entries that it `returned`.
    fn is_expiring(&self, group: &Group, hour: TimeRange, returned: u64) -> Result<bool, ImportError> {
        let before = TimeRange::new(Timestamp((hour.start.0 - HOUR).max(0)), hour.start);
        let mut is_oldest = true;
        limits::in_parts(self.source, before, |part| queries::label_names(self.source, part), |names| is_oldest &= names.data.is_empty())?;
        // Loki's frontend refuses nothing. There the oldest hour just dwindles.
        if is_oldest && queries::count(self.source, &group.selector(), hour)?.data <= returned {
            self.source.set_hidden_until(hour.start);
        }
        Ok(self.source.hidden_until() >= Some(hour.start))
    }

    /// Reads the hour on both sides, and pushes what the target lacks.
    fn reread(&self, group: &Group, hour: TimeRange, expected: u64) -> Result<Reading, ImportError> {
        let mut reading = Reading::default();
        self.reader.read(group, hour, expected, &mut |part, span, window| {
            reading.returned += window.returned;
            reading.doubt = reading.doubt.take().or(window.doubt);
            let missing = self.missing(part, span, window.entries)?;
            reading.refusal = self.push(&missing)?.or(reading.refusal.take());
            reading.missing += self.count_missing(part, span, missing)?;
            Ok(())
        })?;
        Ok(reading)
    }

    /// Those of `entries`, which are in `span`, that the target does not show.
    fn missing(&self, group: &Group, span: TimeRange, entries: Vec<Entry>) -> Result<Vec<Entry>, ImportError> {
        self.look_up(group, span, entries, |_| {})
    }

    /// How many of `entries` the target lacks after they were pushed. An entry that its rules changed stands for one of the same stream
    /// and time. That is too weak a reason not to push one.
    fn count_missing(&self, group: &Group, span: TimeRange, entries: Vec<Entry>) -> Result<u64, ImportError> {
        let has_rules = self.target.changes_entries();
        let mut shortfalls: HashMap<u128, i64> = entries.iter().map(|entry| (place(entry, group).digest128(), 0)).collect();
        let mut adjust = |entry: &Entry, by: i64| {
            shortfalls.entry(place(entry, group).digest128()).and_modify(|shortfall| *shortfall += by);
        };
        let missing = self.look_up(group, span, entries, |other| {
            if has_rules && other.metadata.iter().any(|(name, _)| RULE_MARKS.contains(&name.as_str())) {
                adjust(other, -1);
            }
        })?;
        for entry in &missing {
            adjust(entry, 1);
        }
        Ok(shortfalls.into_values().map(|shortfall| shortfall.max(0) as u64).sum())
    }

    /// Returns those of `entries` that the target does not show. `other` gets what it shows besides.
    fn look_up(
        &self,
        group: &Group,
        span: TimeRange,
        mut entries: Vec<Entry>,
        mut other: impl FnMut(&Entry),
    ) -> Result<Vec<Entry>, ImportError> {
        let (peer, selector) = (&self.target.peer, group.target_selector());
        let limit = self.target.entries_max().unwrap_or(PAGE_LEN_MAX).min(PAGE_LEN_MAX);
        let mut wanted: HashSet<u128> = entries.iter().map(|entry| identity(entry, group)).collect();
        let mut cursor = Some("start".to_owned());
        while let Some(after) = cursor.filter(|_| !wanted.is_empty()) {
            let page = peer.retry(|| queries::entries(peer, &selector, span, limit, Some(&after)))?.data;
            for answered in page.result {
                let labels = without_added(&answered.stream);
                for value in answered.values {
                    let entry = windows::entry(&labels, &[], value);
                    if !wanted.remove(&identity(&entry, group)) {
                        other(&entry);
                    }
                }
            }
            cursor = page.page.filter(|end| end.more).and_then(|end| end.last);
        }
        entries.retain(|entry| wanted.remove(&identity(entry, group)));
        Ok(entries)
    }

    /// Returns the reason if the target refused some.
    fn push(&self, entries: &[Entry]) -> Result<Option<String>, ImportError> {
        let (mut batch, mut refusal) = (Batch::default(), None);
        for entry in entries {
            if !batch.has_room(entry.line.len(), self.batch_len) {
                refusal = self.target.push(&std::mem::take(&mut batch))?.or(refusal);
            }
            batch.add(&entry.labels, entry.at, &entry.line, &entry.metadata);
        }
        Ok(self.target.push(&batch)?.or(refusal))
    }
}

/// A hash of what makes an entry the same on both sides. Each derives `detected_level` in its own way.
fn identity(entry: &Entry, group: &Group) -> u128 {
    let mut hasher = place(entry, group);
    entry.line.hash(&mut hasher);
    entry.metadata.iter().filter(|(name, _)| name != "detected_level").for_each(|pair| pair.hash(&mut hasher));
    hasher.digest128()
}

/// Hashes the stream and the time, which no ingest rule changes.
fn place(entry: &Entry, group: &Group) -> Xxh3Default {
    let mut hasher = Xxh3Default::new();
    entry.labels.iter().filter(|(name, _)| group.keeps(name)).for_each(|pair| pair.hash(&mut hasher));
    entry.at.hash(&mut hasher);
    hasher
}
