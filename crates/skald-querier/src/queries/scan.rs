//! A query's way through its sources: batch by batch, within the byte limits, with duplicate and deleted rows masked.

use crate::evaluate::deleted;
use crate::queries::querier::Querier;
use crate::request::caller::Caller;
use crate::request::checks;
use crate::request::error::QueryError;
use crate::request::profile::Step;
use crate::sources::days::{Days, StoredDay};
use crate::sources::reader::Reader;
use crate::sources::wanted::Wanted;
use crate::sources::{Sources, copies, overlap};
use skald_deletes::InForce;
use skald_logql::plan::Direction;
use skald_model::{TimeRange, Timestamp};
use std::sync::Arc;

pub(crate) struct Scan<'a> {
    caller: &'a Caller,
    reader: Reader,
    range: TimeRange,
    in_force: Arc<InForce>,
    days: Days,
    /// Whether the first batch has all days.
    is_at_once: bool,
    /// Of the batches so far. `None` once all days are known to be within the limits.
    line_bytes: Option<u64>,
}

impl Querier {
    /// Fixes which rows and deletes a query sees. Batches will come in `direction`.
    pub(crate) async fn scan<'a>(
        &self,
        caller: &'a Caller,
        wanted: Arc<dyn Wanted>,
        range: TimeRange,
        direction: Direction,
    ) -> Result<Scan<'a>, QueryError> {
        let (reader, mut in_force) = (self.reader(caller), self.deletes().in_force().await?);
        let (mut days, _timer) = (Days::default(), caller.work().time(Step::Index));
        if !checks::is_hidden(wanted.selector(), caller) {
            let find = || Days::find(self.ingester(), &reader, caller, wanted.clone(), range);
            in_force.check(caller.tenants(), range)?;
            days = find().await?;
            // The ingesters may have reported a delete that was accepted before this query began.
            if self.deletes().is_outdated(&in_force) {
                in_force = self.deletes().in_force().await?;
                in_force.check(caller.tenants(), range)?;
                drop(days);
                days = find().await?;
            }
        }
        // Explain counts each stream once.
        let is_at_once = caller.work().profiler().is_some();
        Ok(Scan { caller, reader, range, in_force, days: days.in_direction(direction), is_at_once, line_bytes: Some(0) })
    }

    /// All sources of a query in one batch.
    pub(crate) async fn sources(&self, caller: &Caller, wanted: Arc<dyn Wanted>, range: TimeRange) -> Result<Sources, QueryError> {
        let scan = self.scan(caller, wanted, range, Direction::Forward).await?;
        Scan { is_at_once: true, ..scan }.next().await
    }
}

impl Scan<'_> {
    /// The first and last instant that later batches may have, or `None` after the last one.
    pub(crate) fn left(&self) -> Option<(Timestamp, Timestamp)> {
        self.days.span()
    }

    /// Leaves out the days for which `is_known` holds. It is not asked about days that a delete reaches.
    pub(crate) fn skip(&mut self, mut is_known: impl FnMut(&StoredDay) -> bool) {
        let deletions = || self.caller.tenants().iter().flat_map(|tenant| self.in_force.of(tenant));
        self.days.skip(|day| !self.is_at_once && !deletions().any(|deletion| deletion.reaches(day.day.range())) && is_known(day));
    }

    /// The next batch. It is empty if no days are left.
    pub(crate) async fn next(&mut self) -> Result<Sources, QueryError> {
        let sources = self.next_raw().await?;
        self.mask(sources).await
    }

    /// The first half of [`Scan::next`]: it reads no blocks, so rows may be deleted or come twice.
    pub(crate) async fn next_raw(&mut self) -> Result<Sources, QueryError> {
        let (reader, work) = (&self.reader, self.caller.work());
        let timer = work.time(Step::Index);
        let sources = if self.is_at_once { self.days.all(reader, self.range).await? } else { self.days.next(reader, self.range).await? };
        let sources = copies::leave_out(reader, sources).await?;
        drop(timer);
        if let Some(profiler) = work.profiler() {
            profiler.found(&sources.profile());
        }
        self.check_bytes(&sources).await?;
        sources.drop_ruled_out(work).await
    }

    /// Like [`Scan::next_raw`] for the near end of the range, which only about so many `objects` reach. Returns that too. The scan stays where
    /// it is. `None` if that would save little.
    pub(crate) async fn peek(&self, objects: usize, direction: Direction) -> Result<Option<(Sources, TimeRange)>, QueryError> {
        let near_end = self.days.near_end(objects, self.range, direction).filter(|_| !self.is_at_once);
        let Some(near_end) = near_end else { return Ok(None) };
        let sources = copies::leave_out(&self.reader, self.days.peek(&self.reader, near_end).await?).await?;
        Ok(Some((sources.drop_ruled_out(self.caller.work()).await?, near_end)))
    }

    /// The second half: masks duplicates and deleted rows.
    pub(crate) async fn mask(&self, sources: Sources) -> Result<Sources, QueryError> {
        let _timer = self.caller.work().time(Step::Overlap);
        let sources = overlap::drop_duplicates(&self.reader, sources).await?;
        deleted::leave_out(&self.reader, self.caller.tenants(), self.range, &self.in_force, sources).await
    }

    /// Refuses a query before it reads more than it may. If it is heading there, the days ahead are measured now, to refuse it early.
    async fn check_bytes(&mut self, sources: &Sources) -> Result<(), QueryError> {
        let (limits, range) = (self.caller.limits(), self.range);
        let Some(before) = self.line_bytes else { return Ok(()) };
        let bytes = before + sources.line_bytes(range);
        self.line_bytes = Some(bytes).filter(|bytes| checks::bytes(limits, self.days.extrapolate(*bytes)).is_ok());
        if self.line_bytes.is_some() {
            return Ok(());
        }
        let (mut more, mut ahead) = self.days.ahead(range);
        while ahead.span().is_some() {
            more += copies::leave_out(&self.reader, ahead.next(&self.reader, range).await?).await?.line_bytes(range);
        }
        checks::bytes(limits, bytes + more)
    }
}

#[cfg(test)]
mod tests;
