//! A query's way through its sources: batch by batch, within the byte limits, with duplicate and deleted rows masked.

use crate::evaluate::deleted;
use crate::queries::querier::Querier;
use crate::request::caller::Caller;
use crate::request::checks;
use crate::request::error::QueryError;
use crate::request::profile::Step;
use crate::sources::listing::{Days, StoredDay, cutoff};
use crate::sources::reader::Reader;
use crate::sources::wanted::Wanted;
use crate::sources::{Sources, copies};
use skald_deletes::InForce;
use skald_logql::plan::Direction;
use skald_model::{TimeRange, Timestamp};
use std::sync::Arc;

/// The first slice lies where only this many objects reach.
const OBJECTS_FIRST: usize = 4;
/// Each slice is cut for this many times the objects and rows of the one before.
const SLICE_GROWTH: usize = 4;

pub(crate) struct Scan<'a> {
    caller: &'a Caller,
    reader: Reader,
    range: TimeRange,
    in_force: Arc<InForce>,
    direction: Direction,
    days: Days,
    /// A batch, and the part of its range that no slice has covered yet.
    rest: Option<(Sources, TimeRange)>,
    /// The size of the next slice, as a multiple of the first.
    slice_size: usize,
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
        let (mut days, _timer) = (Days::none(range), caller.work().time(Step::Index));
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
        let days = days.in_direction(direction);
        Ok(Scan { caller, reader, range, in_force, direction, days, rest: None, slice_size: 1, line_bytes: Some(0) })
    }

    /// All sources of a query in one batch.
    pub(crate) async fn sources(&self, caller: &Caller, wanted: Arc<dyn Wanted>, range: TimeRange) -> Result<Sources, QueryError> {
        let mut scan = self.scan(caller, wanted, range, Direction::Forward).await?;
        let sources = scan.list(true).await?;
        scan.mask(sources).await
    }
}

impl Scan<'_> {
    /// The first and last instant that later batches may have, or `None` after the last one.
    pub(crate) fn left(&self) -> Option<(Timestamp, Timestamp)> {
        self.rest.as_ref().map(|(_, rest)| (rest.start, Timestamp(rest.end.0 - 1))).or_else(|| self.days.span())
    }

    /// Leaves out the days for which `is_known` holds. It is not asked about days that a delete reaches.
    pub(crate) fn skip(&mut self, mut is_known: impl FnMut(&StoredDay) -> bool) {
        let deletions = || self.caller.tenants().iter().flat_map(|tenant| self.in_force.of(tenant));
        self.days.skip(|day| !deletions().any(|deletion| deletion.reaches(day.day.range())) && is_known(day));
    }

    /// The next batch. It is empty if no days are left.
    pub(crate) async fn next(&mut self) -> Result<Sources, QueryError> {
        let sources = self.list(false).await?;
        self.mask(sources).await
    }

    /// For a query that takes the first `limit` entries: the next slice of time that seems to have them, with the runs that reach into it.
    /// Their rows outside the slice must be ignored. It may have fewer, so the caller goes on until its entries are settled.
    pub(crate) async fn next_slice(&mut self, limit: usize) -> Result<(Sources, TimeRange), QueryError> {
        let (size, direction, work) = (self.slice_size, self.direction, self.caller.work());
        self.slice_size = size.saturating_mul(SLICE_GROWTH);
        let (mut batch, range) = match self.rest.take() {
            Some(rest) => rest,
            None => self.list_near(size.saturating_mul(OBJECTS_FIRST)).await?,
        };
        let steps = batch.steps;
        let cut = move || {
            let (slice, rest) = cutoff::split(&batch, range, direction, limit.saturating_mul(size));
            let mut sources = cutoff::take(&mut batch, slice);
            if rest.is_empty() {
                sources.held = std::mem::take(&mut batch.held);
            }
            Ok((sources, slice, (!rest.is_empty()).then_some((batch, rest))))
        };
        let (sources, slice, rest) = work.steps(steps, cut).await?;
        self.rest = rest;
        Ok((self.mask(sources).await?, slice))
    }

    /// Lists a near end, or else the next batch. A near end does not count towards the byte limits: of that only a slice is read.
    async fn list_near(&mut self, objects: usize) -> Result<(Sources, TimeRange), QueryError> {
        let timer = self.caller.work().time(Step::Index);
        if let Some((sources, near_end)) = self.days.near_end(&self.reader, objects).await? {
            return Ok((copies::drop_replicas(&self.reader, sources).await?, near_end));
        }
        drop(timer);
        Ok((self.list(false).await?, self.days.range()))
    }

    /// Lists the next batch, or all days. It reads no blocks, so rows may be deleted or come twice.
    async fn list(&mut self, all_days: bool) -> Result<Sources, QueryError> {
        let (reader, _timer) = (&self.reader, self.caller.work().time(Step::Index));
        let sources = if all_days { self.days.all(reader).await? } else { self.days.next(reader).await? };
        let sources = copies::drop_replicas(reader, sources).await?;
        self.check_bytes(sources.line_bytes(self.days.range())).await?;
        Ok(sources)
    }

    /// Masks duplicates and deleted rows.
    async fn mask(&self, sources: Sources) -> Result<Sources, QueryError> {
        let _timer = self.caller.work().time(Step::Overlap);
        let sources = copies::mask_duplicates(&self.reader, sources).await?;
        deleted::leave_out(&self.reader, self.caller.tenants(), self.range, &self.in_force, sources).await
    }

    /// Refuses a query before it reads more than it may. If it is heading there, the days ahead are measured now, to refuse it early.
    async fn check_bytes(&mut self, of_batch: u64) -> Result<(), QueryError> {
        let (limits, range) = (self.caller.limits(), self.days.range());
        let Some(before) = self.line_bytes else { return Ok(()) };
        let bytes = before + of_batch;
        self.line_bytes = Some(bytes).filter(|bytes| checks::bytes(limits, self.days.extrapolate(*bytes)).is_ok());
        if self.line_bytes.is_some() {
            return Ok(());
        }
        let (mut more, mut ahead) = self.days.ahead();
        while ahead.span().is_some() {
            more += copies::drop_replicas(&self.reader, ahead.next(&self.reader).await?).await?.line_bytes(range);
        }
        checks::bytes(limits, bytes + more)
    }
}

#[cfg(test)]
mod tests;
