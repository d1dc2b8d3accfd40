//! Metric queries.

use crate::evaluate::counting::Counting;
use crate::evaluate::operator::Operator;
use crate::evaluate::{Laziness, Reading};
use crate::queries::answer::{Answer, AnswerData};
use crate::queries::querier::Querier;
use crate::queries::scan::Scan;
use crate::queries::spread::Spread;
use crate::request::budget::MemoryReservation;
use crate::request::caller::Caller;
use crate::request::error::QueryError;
use crate::request::profile::Step;
use crate::request::stats::QueryStats;
use crate::sources::Sources;
use crate::sources::cache::LeafCache;
use crate::sources::unit::units;
use skald_logql::exec::{LeafState, MetricResult, RangeLeaf};
use skald_logql::plan::{Direction, MetricPlan};
use skald_rpc::FragmentQuery;
use std::sync::Arc;

/// State bytes processed per step. Less than the size of one series.
const BYTES_PER_STEP: usize = 32;

impl Querier {
    /// `counted` holds any precomputed state for each leaf. If `query` is given, other queriers may share the work.
    pub(crate) async fn metric(
        &self,
        caller: &Caller,
        plan: MetricPlan,
        counted: Vec<Option<LeafState>>,
        query: Option<&FragmentQuery>,
    ) -> Result<Answer, QueryError> {
        let (mut states, mut warnings, mut stats) = (Vec::new(), Vec::new(), QueryStats::default());
        let mut counted = counted.into_iter();
        for (leaf, number) in plan.leaves().iter().zip(0..) {
            if let Some(state) = counted.next().flatten() {
                states.push(state);
                continue;
            }
            let (state, of_leaf, leaf_stats) = self.leaf(caller, leaf, query.map(|query| (query, number))).await?;
            states.push(state);
            stats.add(&leaf_stats);
            warnings.extend(of_leaf);
        }
        let held: usize = states.iter().map(LeafState::heap_bytes).sum();
        let steps = plan.steps().count() * (1 + held / BYTES_PER_STEP);
        let metered = caller.work().metered();
        let timed = caller.work().clone();
        let finish = move || {
            let _timer = timed.time(Step::Finish);
            let result = plan.finish_within(states, &metered);
            metered.result(result)
        };
        let result = caller.work().steps(steps, finish).await?;
        stats.entries_returned = match &result {
            MetricResult::Scalar { .. } => 1,
            MetricResult::Vector(samples) => samples.len() as u64,
            MetricResult::Matrix(series) => series.iter().map(|series| series.points.len() as u64).sum(),
        };
        warnings.sort();
        warnings.dedup();
        Ok(Answer { data: AnswerData::Metric(result), warnings, stats })
    }

    async fn leaf(
        &self,
        caller: &Caller,
        leaf: &Arc<RangeLeaf>,
        origin: Option<(&FragmentQuery, u32)>,
    ) -> Result<(LeafState, Vec<String>, QueryStats), QueryError> {
        let work = caller.work();
        work.profiler().iter().for_each(|profiler| profiler.begin_leaf());
        // Newest first, to let go of the chunks in memory soon.
        let mut scan = self.scan(caller, leaf.clone(), leaf.fetch(), Direction::Backward).await?;
        let mut counted = self.cached_days(caller, leaf, &mut scan).await?;
        loop {
            let sources = scan.next().await?;
            counted = self.count(caller, leaf, origin, sources, counted).await?;
            if scan.left().is_none() {
                break;
            }
        }
        let Counted { state, held, warnings, stats, unread } = counted;
        work.keep(held);
        work.profiler().iter().for_each(|profiler| profiler.end_leaf(&stats, &unread, state.profile()));
        Ok((state, warnings, stats))
    }

    fn leaf_cache(&self, caller: &Caller, leaf: &RangeLeaf) -> Option<LeafCache> {
        LeafCache::of(self.cache(), &self.reader(caller).catalog, caller, leaf)
    }

    /// Counts the days that are wholly in the result cache, and removes them from `scan`.
    async fn cached_days(&self, caller: &Caller, leaf: &Arc<RangeLeaf>, scan: &mut Scan<'_>) -> Result<Counted, QueryError> {
        let (mut parts, mut stats) = (Vec::new(), QueryStats::default());
        if let Some(cache) = self.leaf_cache(caller, leaf) {
            scan.skip(|day| cache.look_up_day(day, &mut stats.cache).map(|of_day| parts.extend(of_day)).is_some());
        }
        let (mut state, work) = (LeafState::new(leaf.clone()), caller.work().clone());
        let steps = stats.cache.received_bytes as usize / BYTES_PER_STEP;
        let add = move || {
            let mut held = work.budget().hold_nothing();
            for part in parts {
                work.check()?;
                state.add_partial(&part)?;
                held.resize(state.heap_bytes() as u64)?;
            }
            Ok(Counted { state, held, warnings: Vec::new(), stats, unread: QueryStats::default() })
        };
        caller.work().steps(steps, add).await
    }

    /// Adds one batch of sources.
    async fn count(
        &self,
        caller: &Caller,
        leaf: &Arc<RangeLeaf>,
        origin: Option<(&FragmentQuery, u32)>,
        sources: Sources,
        before: Counted,
    ) -> Result<Counted, QueryError> {
        let Counted { state, held, mut warnings, mut stats, mut unread } = before;
        let (of_leaf, cache, work) = (leaf.clone(), self.leaf_cache(caller, leaf), caller.work().clone());
        let steps = sources.steps;
        let begin = move || {
            let _timer = work.time(Step::Directory);
            drop(held);
            let (counting, mut sources, stats) = Counting::begin(of_leaf, state, cache, sources, &work)?;
            // The first units to be read take over the counts obtained without reading. Check now that they fit the budget.
            work.budget().hold(counting.heap_bytes())?;
            let units = units(&mut sources);
            Ok((counting, sources, units, stats))
        };
        let (counting, sources, units, counted) = caller.work().steps(steps, begin).await?;
        let reading = Reading::of(leaf.pipeline(), Laziness::Whole);
        let counting = Arc::new(counting);
        let (states, outcome) = Spread { querier: self, caller, origin, counting: &counting }.read(units, reading).await?;
        let bytes = counting.heap_bytes() as usize + states.iter().map(Operator::heap_bytes).sum::<usize>();
        let work = caller.work().clone();
        let finish = move || {
            let _timer = work.time(Step::Merge);
            let (state, kept) = counting.finish(states)?;
            let (more_warnings, more_stats) = outcome.joined(sources);
            warnings.extend(more_warnings);
            stats.add(&more_stats);
            stats.add(&counted);
            stats.cache.add(&kept);
            unread.add(&counted);
            Ok(Counted { held: work.budget().hold(state.heap_bytes() as u64)?, state, warnings, stats, unread })
        };
        caller.work().steps(bytes / BYTES_PER_STEP, finish).await
    }
}

/// A leaf's result over the days so far.
struct Counted {
    state: LeafState,
    /// Memory of the state.
    held: MemoryReservation,
    warnings: Vec<String>,
    stats: QueryStats,
    /// The part of `stats` that came from directories or the cache.
    unread: QueryStats,
}
