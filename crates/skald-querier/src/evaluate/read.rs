//! Evaluates sources in parallel: blocks are fetched, then decoded and evaluated on the CPU pool, a bounded number at a time.
//!
//! Memory for fetching and decoding is reserved from the query's budget up front; state growth is charged after each unit. Jobs check for
//! cancellation every few thousand rows.

use super::job::{LazyBlock, Shared};
use super::operator::{Evaluation, Operator, Together};
use super::{Laziness, Outcome, Reading, filter};
use crate::request::error::QueryError;
use crate::request::profile::Step;
use crate::sources::fetch::{self, BlockRef, Fetch, FramesOf, RawBlock};
use crate::sources::reader::Reader;
use crate::sources::unit::Unit;
use skald_block::{Extent, FrameEntry};
use skald_logql::exec::RequiredColumns;
use skald_model::Timestamp;
use skald_store::ReadError;
use std::sync::Arc;
use tracing::{Instrument, instrument};

/// Maximum raw row bytes per job. A single unit may exceed it.
const JOB_BYTES: u64 = 4 << 20;
/// Minimum raw bytes worth a separate thread.
const SHARE_MIN: u64 = 128 << 10;
/// Work is split into at least this many jobs for each thread, so that they finish at about the same time.
const JOBS_PER_THREAD: u64 = 3;
/// A job's memory use, excluding its state, as a multiple of its raw row bytes. Covers stored bytes, decoded rows and parsing copies.
const JOB_HOLDS: u64 = 8;
/// Maximum number of concurrent block reads per job.
const FETCHES_MAX: usize = 8;

impl Reader {
    /// Evaluates `units` in order, several at a time. Returns the states for the caller to merge. They stay charged to the
    /// budget until the request ends.
    ///
    /// A block that cannot be read is left out, with a warning.
    pub(crate) async fn evaluate<S: Operator>(
        &self,
        units: Vec<Unit>,
        reading: Reading,
        new_state: impl Fn() -> S + Send + Sync + 'static,
    ) -> Result<(Vec<S>, Outcome), QueryError> {
        let (units, outcome) = self.skip(units, &reading);
        let (states, mut outcome) = self.read(units, reading, Arc::new(Together(new_state)), outcome).await?;
        outcome.held.drain(..).for_each(|held| self.work.keep(held));
        Ok((states, outcome))
    }

    /// The units that may have a match.
    pub(crate) fn skip(&self, mut units: Vec<Unit>, reading: &Reading) -> (Vec<Unit>, Outcome) {
        let (mut outcome, _timer) = (Outcome::default(), self.work.time(Step::Filters));
        filter::skip_by_bounds(&mut units, reading.reduction.fields(), &mut outcome.stats);
        (units, outcome)
    }

    /// Like [`Reader::evaluate`], but skips no units. Returns the states that belong to no part, and adds to `outcome`.
    #[instrument(name = "evaluate", skip_all)]
    pub(crate) async fn read<E: Evaluation>(
        &self,
        units: Vec<Unit>,
        reading: Reading,
        evaluation: Arc<E>,
        outcome: Outcome,
    ) -> Result<(Vec<E::State>, Outcome), QueryError> {
        use futures::TryStreamExt;
        let (at_once, job_bytes) = self.jobs(units.iter().map(|unit| unit.weight(&reading.needs)).sum());
        let shared = Arc::new(Shared::new(evaluation, &units, reading, &self.work, outcome));
        let jobs = futures::stream::iter(into_jobs(units, shared.is_lazy(), job_bytes, shared.needs()).into_iter().map(Ok));
        jobs.try_for_each_concurrent(at_once, |job| self.run_job(job, shared.clone())).await?;
        Ok(shared.take_result())
    }

    /// Returns the job concurrency and the raw bytes per job, chosen to keep the pool busy within half of the budget. `bytes` is the total;
    /// a small total is also spread over the threads.
    fn jobs(&self, bytes: u64) -> (usize, u64) {
        let half = self.work.budget().limit() / 2;
        let share = (bytes / (JOBS_PER_THREAD * self.pool.threads() as u64)).max(SHARE_MIN);
        let job_bytes = JOB_BYTES.min(half / JOB_HOLDS).min(share);
        let fit = half / (JOB_HOLDS * job_bytes).max(1);
        (usize::try_from(fit).unwrap_or(usize::MAX).clamp(1, self.pool.threads() * 2), job_bytes)
    }

    async fn run_job<E: Evaluation>(&self, job: Vec<Unit>, shared: Arc<Shared<E>>) -> Result<(), QueryError> {
        use futures::{StreamExt, TryStreamExt};
        self.work.check()?;
        let is_wanted = |unit: &Unit| {
            let (min, max) = unit.time_span();
            !shared.is_settled(min, max)
        };
        let wanted: Vec<Unit> = job.into_iter().filter(is_wanted).collect();
        let fetching = futures::stream::iter(wanted).map(|unit| self.fetch(unit, &shared)).buffered(FETCHES_MAX);
        let fetched: Vec<(Unit, Option<RawBlock>)> = fetching.try_collect().await?;
        let (steps, on_pool) = (if shared.has_nothing_to_decode(&fetched) { fetched.len() } else { usize::MAX }, shared.clone());
        let lazy = self.work.steps(steps, move || on_pool.evaluate(fetched)).await?;
        for block in lazy {
            self.read_frames(block, &shared).await?;
        }
        Ok(())
    }

    /// Fetches the parts of its block that a unit needs. The block is `None` for an in-memory chunk or after a read error.
    async fn fetch<E: Evaluation>(&self, unit: Unit, shared: &Shared<E>) -> Result<(Unit, Option<RawBlock>), QueryError> {
        let Unit::Block { block, runs } = &unit else { return Ok((unit, None)) };
        let extents = fetch::extents_needed(block.entry(), shared.needs(), &FramesOf(&shared.rows_at_once(runs)));
        let raw = self.fetch_parts(block, &extents, shared).await?.inspect_err(|error| shared.warn(error));
        Ok((unit, raw.ok()))
    }

    async fn fetch_parts<E: Evaluation>(
        &self,
        block: &BlockRef,
        extents: &[&Extent],
        shared: &Shared<E>,
    ) -> Result<Result<RawBlock, ReadError>, QueryError> {
        let _timer = self.work.time(Step::Fetch);
        let _store = self.work.reads_store();
        let read = Fetch::new(&self.work, block.entry(), extents)?.read(&self.catalog, &block.open);
        let raw = read.instrument(shared.reading().clone()).await;
        Ok(raw.inspect(|raw| shared.note_fetched(raw.bytes)))
    }

    /// Reads a block's frames in query direction until the state is settled.
    async fn read_frames<E: Evaluation>(&self, (block, frames): LazyBlock, shared: &Arc<Shared<E>>) -> Result<(), QueryError> {
        let block = Arc::new(block);
        let mut frames: Vec<(Timestamp, Timestamp, FrameEntry)> =
            frames.into_iter().filter_map(|frame| block.time_span(&frame).map(|(min, max)| (min, max, frame))).collect();
        match shared.laziness() {
            Laziness::OldestFirst => frames.sort_by_key(|(min, _, _)| *min),
            Laziness::NewestFirst | Laziness::Whole => frames.sort_by_key(|(_, max, _)| std::cmp::Reverse(*max)),
        }
        for (min, max, frame) in frames {
            if shared.is_settled(min, max) {
                continue;
            }
            let raw = match self.fetch_parts(&block.block, &[&frame.extent], shared).await? {
                Ok(raw) => raw,
                Err(error) => {
                    shared.warn(&error);
                    continue;
                }
            };
            let (on_pool, of_block) = (shared.clone(), block.clone());
            let evaluate = move || on_pool.evaluate_frame(&of_block, &frame, &raw);
            self.work.on_pool(evaluate).await?;
        }
        Ok(())
    }
}

/// Groups neighbouring units so that small ones share a job.
fn into_jobs(units: Vec<Unit>, lazy: bool, job_bytes: u64, needs: &RequiredColumns) -> Vec<Vec<Unit>> {
    let (mut jobs, mut bytes) = (Vec::<Vec<Unit>>::new(), u64::MAX);
    for unit in units {
        let size = unit.weight(needs);
        if bytes.saturating_add(size) > job_bytes || lazy {
            jobs.push(Vec::new());
            bytes = 0;
        }
        bytes += size;
        jobs.last_mut().expect("the first unit makes one").push(unit);
    }
    jobs
}
