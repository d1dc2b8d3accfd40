//! Pages through a time range without losing or repeating an entry.

use super::answer::{Entry, PageEnd};
use super::error::CliError;
use skald_model::{Labels, TimeRange, Timestamp};
use std::collections::HashMap;

/// The next request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    pub range: TimeRange,
    pub limit: u64,
    pub cursor: Option<String>,
}

/// Pagination state.
///
/// Each page starts at the previous page's last timestamp, because more entries may share it. Entries already seen are recognised by labels
/// and line, and skipped. If they fill a page, the rest of that timestamp is read by cursor. Cursors are not used sooner, because Loki
/// has none, and those of 0.3.0 do not keep the order in which the lines of one timestamp arrived.
#[derive(Debug)]
pub struct Paging {
    /// The remaining range.
    range: TimeRange,
    forward: bool,
    /// Whether the query has a minimum interval between entries. Some servers apply it after the limit, so a short page need not be the
    /// last.
    thinned: bool,
    batch: u64,
    /// How many entries are still wanted.
    wanted: u64,
    /// Entries seen at the last timestamp, with their counts.
    seen: HashMap<(Labels, String), u64>,
    seen_at: Option<Timestamp>,
    /// While the last timestamp is read by cursor, that of the last page.
    cursor: Option<String>,
    done: bool,
}

impl Paging {
    /// A `limit` of 0 means no limit.
    pub fn new(range: TimeRange, forward: bool, batch: u32, limit: u64) -> Self {
        let wanted = if limit == 0 { u64::MAX } else { limit };
        Paging {
            range,
            forward,
            thinned: false,
            batch: u64::from(batch),
            wanted,
            seen: HashMap::new(),
            seen_at: None,
            cursor: None,
            done: false,
        }
    }

    /// Sets whether the query has a minimum interval between entries. If so, paging ends when a page has nothing new.
    pub fn thinned(self, thinned: bool) -> Self {
        Paging { thinned, ..self }
    }

    /// The next request, or `None` when done.
    ///
    /// # Errors
    /// [`CliError::BatchTooSmall`] if a query with an interval cannot advance.
    pub fn next_page(&self) -> Result<Option<Page>, CliError> {
        if self.done {
            return Ok(None);
        }
        let seen = self.seen.values().sum();
        let limit = self.batch.min(self.wanted.saturating_add(seen));
        match self.seen_at.filter(|_| self.batch <= seen || self.cursor.is_some()) {
            None => Ok(Some(Page { range: self.range, limit, cursor: None })),
            Some(at) if self.thinned => Err(self.too_small(at)),
            Some(at) => {
                let cursor = Some(self.cursor.clone().unwrap_or_else(|| "start".to_owned()));
                Ok(Some(Page { range: TimeRange::new(at, Timestamp(at.0.saturating_add(1))), limit, cursor }))
            }
        }
    }

    /// Takes the response to `page` and returns its new entries in query order.
    ///
    /// # Errors
    /// [`CliError::BatchTooSmall`] when a full page holds nothing new, or a cursor is needed and the server has ignored it.
    pub fn take(&mut self, page: &Page, entries: Vec<Entry>, end: Option<PageEnd>) -> Result<Vec<Entry>, CliError> {
        match (&page.cursor, end) {
            (None, _) => self.take_by_time(page, entries),
            (Some(_), Some(end)) => Ok(self.take_by_cursor(page, entries, end)),
            (Some(_), None) => Err(self.too_small(page.range.start)),
        }
    }

    fn take_by_cursor(&mut self, page: &Page, mut entries: Vec<Entry>, end: PageEnd) -> Vec<Entry> {
        entries.retain(|entry| !is_repeat(&mut self.seen, entry));
        self.keep_wanted(&mut entries);
        self.cursor = end.last.filter(|_| end.more);
        if self.cursor.is_none() {
            self.seen.clear();
            match self.forward {
                true => self.range.start = page.range.end,
                false => self.range.end = page.range.start,
            }
        }
        self.done = self.wanted == 0 || self.range.is_empty();
        entries
    }

    fn take_by_time(&mut self, page: &Page, mut entries: Vec<Entry>) -> Result<Vec<Entry>, CliError> {
        let full = entries.len() as u64 >= page.limit;
        match self.forward {
            true => entries.sort_by_key(|entry| entry.at),
            false => entries.sort_by_key(|entry| std::cmp::Reverse(entry.at)),
        }
        let (at, mut repeats) = (self.seen_at, self.seen.clone());
        entries.retain(|entry| Some(entry.at) != at || !is_repeat(&mut repeats, entry));
        self.keep_wanted(&mut entries);
        match (entries.last(), at) {
            (None, Some(at)) if full => return Err(self.too_small(at)),
            (None, _) => self.done = true,
            (Some(last), _) => self.advance(last.at, &entries),
        }
        self.done |= (!full && !self.thinned) || self.wanted == 0 || self.range.is_empty();
        Ok(entries)
    }

    fn keep_wanted(&mut self, entries: &mut Vec<Entry>) {
        entries.truncate(usize::try_from(self.wanted).unwrap_or(usize::MAX));
        if self.wanted != u64::MAX {
            self.wanted -= entries.len() as u64;
        }
    }

    fn too_small(&self, at: Timestamp) -> CliError {
        CliError::BatchTooSmall { batch: self.batch as usize, at: at.0 }
    }

    fn advance(&mut self, last: Timestamp, entries: &[Entry]) {
        if self.seen_at != Some(last) {
            self.seen.clear();
        }
        self.seen_at = Some(last);
        for entry in entries.iter().rev().take_while(|entry| entry.at == last) {
            *self.seen.entry((entry.labels.clone(), entry.line.clone())).or_default() += 1;
        }
        match self.forward {
            true => self.range.start = last,
            false => self.range.end = Timestamp(last.0.saturating_add(1)),
        }
    }
}

fn is_repeat(repeats: &mut HashMap<(Labels, String), u64>, entry: &Entry) -> bool {
    match repeats.get_mut(&(entry.labels.clone(), entry.line.clone())) {
        Some(count) if *count > 0 => {
            *count -= 1;
            true
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests;
