//! The operator of a page: the first entries from a cursor on, up to a number and a size.

use super::render::{Rendered, Renderer, Shape};
use crate::evaluate::operator::Operator;
use crate::request::cursor::Cursor;
use parking_lot::Mutex;
use skald_logql::exec::{Batch, EvalError, Scratch, Selection, Stats};
use skald_logql::plan::{Direction, LogPlan};
use skald_model::Timestamp;
use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow, RangeBounds};
use std::sync::Arc;

/// Where a page begins, and how much it may hold.
#[derive(Clone, Copy)]
pub(crate) struct PageRequest {
    pub(crate) from: Bound<Cursor>,
    pub(crate) shape: Shape,
    pub(crate) entries_max: usize,
    /// A single entry may exceed it.
    pub(crate) bytes_max: usize,
}

/// Consecutive entries of a query. As an iterator, it gives them up in query order.
#[derive(Default)]
pub(crate) struct Page {
    entries: BTreeMap<Rank, Rendered>,
    /// The first entry that had no room. The page has all that were added before it, and none after.
    horizon: Option<Rank>,
    is_backward: bool,
    /// The memory of the entries.
    pub(crate) bytes: usize,
    /// The most that `bytes` has been.
    bytes_peak: usize,
}

/// A cursor with all bits flipped if the query goes backward, so that ranks ascend in query order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank(Cursor);

/// All states fill one page, so its size does not grow with the number of threads, and each profits from the horizon of the others.
pub(super) struct Paging {
    plan: Arc<LogPlan>,
    request: PageRequest,
    page: Arc<Mutex<Page>>,
    /// By how much this state has raised the peak of the page's memory.
    charged_bytes: usize,
    renderer: Renderer,
    scratch: Scratch,
}

impl Page {
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether entries follow in the range that was read.
    pub(crate) fn has_more(&self) -> bool {
        self.horizon.is_some()
    }

    /// The cursors of the first and the last entry.
    pub(crate) fn ends(&self) -> Option<(Cursor, Cursor)> {
        let (first, last) = (self.entries.first_key_value()?.0, self.entries.last_key_value()?.0);
        Some((flipped(first.0, self.is_backward), flipped(last.0, self.is_backward)))
    }

    /// Returns by how much the peak of its memory grew. An entry may come twice, if reading starts over.
    fn insert(&mut self, rank: Rank, entry: Rendered, request: &PageRequest) -> usize {
        if self.horizon.is_some_and(|horizon| rank >= horizon) {
            return 0;
        }
        self.bytes += entry.bytes;
        self.bytes -= self.entries.insert(rank, entry).map_or(0, |same| same.bytes);
        while (self.len() > request.entries_max || (self.bytes > request.bytes_max && self.len() > 1))
            && let Some((rank, gone)) = self.entries.pop_last()
        {
            self.bytes -= gone.bytes;
            self.horizon = Some(rank);
        }
        let growth = self.bytes.saturating_sub(self.bytes_peak);
        self.bytes_peak += growth;
        growth
    }
}

impl Iterator for Page {
    type Item = (Cursor, Rendered);

    fn next(&mut self) -> Option<Self::Item> {
        let (rank, entry) = self.entries.pop_first()?;
        self.bytes -= entry.bytes;
        Some((flipped(rank.0, self.is_backward), entry))
    }
}

impl Rank {
    /// The part that is known without the entry's line.
    fn time_and_stream(self) -> (Timestamp, u64) {
        (self.0.at, self.0.stream)
    }
}

fn flipped(cursor: Cursor, is_flipped: bool) -> Cursor {
    if is_flipped { Cursor { at: Timestamp(!cursor.at.0), stream: !cursor.stream, entry: !cursor.entry } } else { cursor }
}

impl Paging {
    /// A source of states that fill a new page.
    pub(super) fn of(plan: Arc<LogPlan>, request: PageRequest) -> impl Fn() -> Self + Clone + use<> {
        let page = Arc::new(Mutex::new(Page { is_backward: plan.direction() == Direction::Backward, ..Page::default() }));
        move || Paging {
            plan: plan.clone(),
            request,
            page: page.clone(),
            charged_bytes: 0,
            renderer: Renderer::new(request.shape),
            scratch: Scratch::default(),
        }
    }

    fn first(&self) -> Bound<Rank> {
        self.request.from.map(|cursor| Rank(flipped(cursor, self.is_backward())))
    }

    /// The selected rows whose time and stream do not rule them out. Only those are hashed.
    fn in_reach(&self, batch: &Batch<'_>, selection: &Selection) -> Selection {
        let first = match self.first() {
            Bound::Included(rank) | Bound::Excluded(rank) => rank.time_and_stream(),
            Bound::Unbounded => (Timestamp::MIN, 0),
        };
        let last = self.page.lock().horizon.map_or((Timestamp::MAX, u64::MAX), Rank::time_and_stream);
        let (range, stream, is_backward) = (self.plan.range(), batch.labels.fingerprint().0, self.is_backward());
        selection.filter(batch.len(), |row| {
            let at = Timestamp(batch.timestamps[row]);
            range.contains(at) && (first..=last).contains(&Rank(flipped(Cursor { at, stream, entry: 0 }, is_backward)).time_and_stream())
        })
    }
}

impl Operator for Paging {
    type Output = Page;

    fn add(&mut self, batch: &Batch<'_>, selection: &Selection, _order: (u64, u64)) -> Result<Stats, EvalError> {
        let (selected, first, is_backward) = (self.in_reach(batch, selection), self.first(), self.is_backward());
        let Paging { plan, request, page, charged_bytes, renderer, scratch } = self;
        let (mut horizon, is_sorted) = (page.lock().horizon, batch.timestamps.is_sorted());
        Ok(plan.pipeline().run(batch, &selected, plan.direction(), scratch, &mut |entry| {
            let rank = Rank(flipped(Cursor::of(batch, entry.row), is_backward));
            if (first, horizon.map_or(Bound::Unbounded, Bound::Excluded)).contains(&rank) {
                let rendered = renderer.render(entry);
                let mut page = page.lock();
                *charged_bytes += page.insert(rank, rendered, request);
                horizon = page.horizon;
            }
            batch.charge(*charged_bytes)?;
            let is_past = is_sorted && horizon.is_some_and(|horizon| rank.0.at > horizon.0.at);
            if is_past { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        }))
    }

    fn merge(&mut self, other: Self) -> Result<(), EvalError> {
        self.charged_bytes += other.charged_bytes;
        Ok(())
    }

    fn finish(self) -> Page {
        std::mem::take(&mut *self.page.lock())
    }

    fn heap_bytes(&self) -> usize {
        self.charged_bytes
    }

    fn rows_wanted(&self, batch: &Batch<'_>, selection: &Selection) -> Selection {
        self.plan.pipeline().rows_wanted(batch, &self.in_reach(batch, selection))
    }

    fn is_settled(&self, min: Timestamp, max: Timestamp) -> bool {
        let nearest = if self.is_backward() { Timestamp(!max.0) } else { min };
        self.page.lock().horizon.is_some_and(|horizon| nearest > horizon.0.at)
    }

    fn is_backward(&self) -> bool {
        self.plan.direction() == Direction::Backward
    }
}
