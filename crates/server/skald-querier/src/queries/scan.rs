//! A query's way through its sources: batch by batch, within the byte limits, with duplicate and deleted rows masked.
//!
//! Every kind of query is a [`Pass`] of the one loop, [`Scan::run`]. Its **reach** grows with each batch, so that a query which stops early
//! lists little, and a long one takes few batches. `docs/architecture.md` describes it under "Stopping early".
//!
//! The futures that many queries await are boxed. Otherwise the compiler copies their code into each caller.

mod read;

pub(crate) use read::{Scanned, in_order, merged};

use crate::evaluate::{Laziness, Reading, deleted};
use crate::queries::querier::Querier;
use crate::queries::sharing::Share;
use crate::request::caller::Caller;
use crate::request::checks::{self, BytesRead};
use crate::request::error::QueryError;
use crate::request::profile::Step;
use crate::request::stats::QueryStats;
use crate::request::work::Work;
use crate::sources::listing::{Batches, StoredWindow, cutoff};
use crate::sources::memory::Needs;
use crate::sources::reader::Reader;
use crate::sources::unit::{Unit, units};
use crate::sources::wanted::Wanted;
use crate::sources::{Sources, copies};
use async_trait::async_trait;
use futures::future::BoxFuture;
use skald_deletes::InForce;
use skald_logql::exec::LineNeed;
use skald_logql::plan::Direction;
use skald_model::{TimeRange, Timestamp};
use skald_rpc::{Counts, Limit};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Each batch has this many times the reach of the one before.
const GROWTH: usize = 8;
/// The first slice lies where only this many objects reach.
const OBJECTS_FIRST: usize = 4;
/// Ingesters are asked for more entries only while the query has so many bytes of budget for each.
const BUDGET_PER_ENTRY: u64 = 8 << 10;

/// What a kind of query does with the batches of a scan.
#[async_trait]
pub(crate) trait Pass: Send + Sized {
    /// The scan has noted the warnings and stats of `batch`.
    async fn add(self, scan: &mut Scan<'_>, batch: Sources) -> Result<Self, QueryError>;

    /// Whether entries of these times can no longer change the result.
    fn is_settled(&self, _times: TimeRange) -> bool {
        false
    }
}

/// What a scan takes of the ingesters' unflushed entries.
pub(crate) enum Unflushed {
    Rows,
    /// They stop at so many entries. Those may turn out to be copies, deleted, or no matches. The scan then asks again from there.
    First(usize),
    /// Rows, or counts between these borders. The query must then use [`Scan::take_counts`].
    Counts(Vec<Timestamp>),
}

/// May drop units of a batch before they are read. It is told the batch's share of the scan, from 0 to 1.
type Choose<'a> = Box<dyn FnMut(&mut Vec<Unit>, f64) + Send + Sync + 'a>;

pub(crate) struct Scan<'a> {
    querier: &'a Querier,
    caller: &'a Caller,
    reader: Reader,
    wanted: Arc<dyn Wanted>,
    range: TimeRange,
    /// The times that the ingesters were last asked for.
    times: Vec<TimeRange>,
    direction: Direction,
    in_force: Arc<InForce>,
    batches: Batches,
    /// A batch, and the part of its range that no slice has covered yet.
    rest: Option<(Sources, TimeRange)>,
    /// The size of the next batch, as a multiple of the first.
    reach: usize,
    unflushed: Unflushed,
    /// If the query takes only its first entries, their number.
    first_entries: Option<usize>,
    choose: Option<Choose<'a>>,
    /// The share of the scan that has been read.
    progress: f64,
    /// By earlier shares of the query.
    read_before: BytesRead,
    /// By the batches so far.
    bytes_read: u64,
    warnings: BTreeSet<String>,
    stats: QueryStats,
    /// Whether the batches ahead have been measured.
    is_measured: bool,
}

impl Querier {
    /// Fixes which rows and deletes a share of a query sees. Batches will come in `direction`.
    pub(crate) async fn scan<'a>(
        &'a self,
        caller: &'a Caller,
        wanted: Arc<dyn Wanted>,
        range: TimeRange,
        direction: Direction,
        share: &Share,
    ) -> Result<Scan<'a>, QueryError> {
        self.scan_with(caller, wanted, range, direction, share, Unflushed::Rows).await
    }

    /// Like [`Querier::scan`], but ingesters may send less.
    pub(crate) fn scan_with<'a>(
        &'a self,
        caller: &'a Caller,
        wanted: Arc<dyn Wanted>,
        range: TimeRange,
        direction: Direction,
        share: &Share,
        unflushed: Unflushed,
    ) -> BoxFuture<'a, Result<Scan<'a>, QueryError>> {
        let Share { times, read_before, .. } = share.clone();
        Box::pin(async move {
            let mut scan = Scan {
                querier: self,
                caller,
                reader: self.reader(caller),
                wanted,
                range,
                times,
                direction,
                in_force: self.deletes().in_force().await?,
                batches: Batches::none(range),
                rest: None,
                reach: 1,
                unflushed,
                first_entries: None,
                choose: None,
                progress: 0.0,
                read_before,
                bytes_read: 0,
                warnings: BTreeSet::new(),
                stats: QueryStats::default(),
                is_measured: false,
            };
            if !checks::is_hidden(scan.wanted.selector(), caller) {
                scan.find().await?;
            }
            Ok(scan)
        })
    }

    /// All sources of a query in one batch.
    pub(crate) async fn sources(&self, caller: &Caller, wanted: Arc<dyn Wanted>, range: TimeRange) -> Result<Sources, QueryError> {
        let mut scan = self.scan(caller, wanted, range, Direction::Forward, &Share::whole()).await?;
        let timer = caller.work().time(Step::Index);
        let sources = scan.batches.all(&scan.reader).await?;
        let sources = copies::drop_replicas(&scan.reader, sources).await?;
        drop(timer);
        scan.check_bytes(sources.line_bytes(range))?;
        scan.mask(sources).await
    }
}

impl<'a> Scan<'a> {
    /// For a query that takes the first `limit` entries, whatever they say. Its batches are then slices of time that seem to have so many.
    /// One may have fewer, so the scan goes on until its entries are settled.
    pub(crate) fn take_first(&mut self, limit: usize) {
        self.first_entries = Some(limit);
    }

    /// The entries that are in no batch, because ingesters have counted them.
    pub(crate) fn take_counts(&mut self) -> Vec<Counts> {
        std::mem::take(&mut self.batches.counts)
    }

    /// See [`Choose`].
    pub(crate) fn choosing(self, choose: impl FnMut(&mut Vec<Unit>, f64) + Send + Sync + 'a) -> Self {
        Scan { choose: Some(Box::new(choose)), ..self }
    }

    pub(crate) fn work(&self) -> &'a Work {
        self.caller.work()
    }

    /// Gives `pass` batch after batch, until none is left or it is settled.
    pub(crate) async fn run<P: Pass>(&mut self, mut pass: P) -> Result<P, QueryError> {
        loop {
            let batch = self.next().await?;
            self.warnings.extend(batch.warnings.iter().cloned());
            self.stats.add(&batch.stats);
            pass = pass.add(self, batch).await?;
            let Some(left) = self.left().filter(|left| !pass.is_settled(*left)) else { return Ok(pass) };
            self.reader.fetched.keep_for(left);
            self.reach = self.reach.saturating_mul(GROWTH);
            if self.answered_left().is_none() {
                self.times = self.unanswered().collect();
                self.find().await?;
            }
        }
    }

    /// The times of the next batch or more, or `None` after the last one.
    fn left(&self) -> Option<TimeRange> {
        self.answered_left().or_else(|| self.unanswered().reduce(|all, times| all.hull(times)))
    }

    fn answered_left(&self) -> Option<TimeRange> {
        self.rest.as_ref().map(|(_, rest)| *rest).or_else(|| self.batches.left())
    }

    /// The times beyond those at which the ingesters have stopped.
    fn unanswered(&self) -> impl Iterator<Item = TimeRange> {
        let beyond = self.batches.unanswered().intersection(self.range);
        self.times.iter().map(move |times| times.intersection(beyond)).filter(|times| !times.is_empty())
    }

    /// Asks the ingesters and the catalogue for `times`.
    fn find(&mut self) -> BoxFuture<'_, Result<(), QueryError>> {
        Box::pin(async move {
            let _timer = self.work().time(Step::Index);
            self.find_batches().await?;
            // The ingesters may have reported a delete that was accepted before this query began.
            if self.querier.deletes().is_outdated(&self.in_force) {
                self.in_force = self.querier.deletes().in_force().await?;
                self.find_batches().await?;
            }
            Ok(())
        })
    }

    async fn find_batches(&mut self) -> Result<(), QueryError> {
        self.in_force.check(self.caller.tenants(), self.range)?;
        // The chunks of two answers may not fit the budget together.
        self.batches = Batches::none(self.range);
        let borders = if let Unflushed::Counts(borders) = &self.unflushed { Some(&borders[..]) } else { None };
        let needs = Needs { wanted: &self.wanted, times: &self.times, limit: self.ingester_limit(), borders, deletes: &self.in_force };
        let batches = Batches::find(self.querier.ingester(), &self.reader, self.caller, needs, self.range).await?;
        self.batches = batches.in_direction(self.direction);
        Ok(())
    }

    fn ingester_limit(&self) -> Option<Limit> {
        let Unflushed::First(first) = self.unflushed else { return None };
        let affordable = usize::try_from(self.work().budget().limit() / BUDGET_PER_ENTRY).unwrap_or(usize::MAX);
        let entries = first.saturating_mul(self.reach).min(affordable).max(first);
        Some(Limit { entries, newest_first: self.direction == Direction::Backward })
    }

    /// Leaves out the windows for which `is_known` holds. It is not asked about those that a delete reaches.
    pub(crate) fn skip(&mut self, mut is_known: impl FnMut(&StoredWindow) -> bool) {
        let deletions = || self.caller.tenants().iter().flat_map(|tenant| self.in_force.of(tenant));
        self.batches.skip(|window| !deletions().any(|deletion| deletion.reaches(window.range)) && is_known(window));
    }

    /// The next batch. It is empty if no windows are left.
    fn next(&mut self) -> BoxFuture<'_, Result<Sources, QueryError>> {
        Box::pin(async move {
            let sources = match self.first_entries {
                Some(limit) => self.next_slice(limit).await?,
                None => self.list().await?,
            };
            self.mask(sources).await
        })
    }

    async fn next_slice(&mut self, limit: usize) -> Result<Sources, QueryError> {
        let Scan { reach, direction, .. } = *self;
        let (mut batch, range) = match self.rest.take() {
            Some(rest) => rest,
            None => self.list_near(reach.saturating_mul(OBJECTS_FIRST)).await?,
        };
        let steps = batch.steps;
        let cut = move || {
            let (slice, rest) = cutoff::split(&batch, range, direction, limit.saturating_mul(reach));
            let mut sources = cutoff::take(&mut batch, slice);
            if rest.is_empty() {
                sources.held = std::mem::take(&mut batch.held);
            }
            Ok((sources, (!rest.is_empty()).then_some((batch, rest))))
        };
        let (sources, rest) = self.work().steps(steps, cut).await?;
        self.rest = rest;
        Ok(sources)
    }

    /// Lists a near end, or else the next batch. Also returns its times that no slice has covered yet.
    async fn list_near(&mut self, objects: usize) -> Result<(Sources, TimeRange), QueryError> {
        let _timer = self.caller.work().time(Step::Index);
        let left = self.batches.range();
        let sources = match self.batches.near_end(&self.reader, objects).await? {
            Some(sources) => sources,
            None => self.batches.next(&self.reader, self.reach).await?,
        };
        let range = sources.slice.map_or(left, |slice| slice.intersection(left));
        Ok((copies::drop_replicas(&self.reader, sources).await?, range))
    }

    /// Lists the next batch. It reads no blocks, so rows may be deleted or come twice.
    async fn list(&mut self) -> Result<Sources, QueryError> {
        let _timer = self.caller.work().time(Step::Index);
        let sources = self.batches.next(&self.reader, self.reach).await?;
        copies::drop_replicas(&self.reader, sources).await
    }

    /// Masks duplicates and deleted rows.
    async fn mask(&self, sources: Sources) -> Result<Sources, QueryError> {
        let _timer = self.caller.work().time(Step::Overlap);
        let sources = copies::mask_duplicates(&self.reader, sources).await?;
        deleted::leave_out(&self.reader, self.caller.tenants(), self.range, &self.in_force, sources).await
    }

    /// Counts `units` as read, or refuses the query. If it is heading for its limit and cannot stop early, the
    /// batches ahead are measured now, to refuse it before the work is done.
    async fn charge(&mut self, units: &[Unit], reading: &Reading) -> Result<(), QueryError> {
        self.bytes_read += bytes_read(units, reading);
        self.check_bytes(self.bytes_read)?;
        let reads_all_lines = reading.laziness == Laziness::Whole && reading.needs.lines == LineNeed::Bytes;
        let extrapolated = (self.bytes_read as f64 / self.batches.progress()) as u64;
        if reads_all_lines && !self.is_measured && self.check_bytes(extrapolated).is_err() {
            self.measure_ahead(reading).await?;
            self.is_measured = true;
        }
        Ok(())
    }

    async fn measure_ahead(&self, reading: &Reading) -> Result<(), QueryError> {
        let mut ahead = self.batches.ahead();
        let mut bytes = self.bytes_read;
        while ahead.left().is_some() {
            let mut sources = copies::drop_replicas(&self.reader, ahead.next(&self.reader, usize::MAX).await?).await?;
            let units = self.caller.work().steps(sources.steps, move || Ok(units(&mut sources))).await?;
            bytes += bytes_read(&self.reader.skip(units, reading).0, reading);
            self.check_bytes(bytes)?;
        }
        Ok(())
    }

    fn check_bytes(&self, of_scan: u64) -> Result<(), QueryError> {
        checks::bytes(self.caller.limits(), self.read_before.plus(of_scan))
    }
}

fn bytes_read(units: &[Unit], reading: &Reading) -> u64 {
    units.iter().map(|unit| unit.bytes_read(&reading.needs)).sum()
}

#[cfg(test)]
mod tests;
