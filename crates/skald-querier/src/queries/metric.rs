//! Metric queries.

use crate::evaluate::counting::Counting;
use crate::evaluate::state::State;
use crate::evaluate::{Laziness, Reading};
use crate::queries::answer::{Answer, AnswerData};
use crate::queries::querier::Querier;
use crate::queries::spread::Spread;
use crate::request::caller::Caller;
use crate::request::error::QueryError;
use crate::request::profile::Step;
use crate::request::stats::QueryStats;
use crate::sources::StreamSources;
use crate::sources::cache::Shelf;
use crate::sources::unit::units;
use skald_logql::exec::{LeafState, MetricResult, RangeLeaf};
use skald_logql::plan::MetricPlan;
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
        let profiler = caller.work().profiler();
        profiler.iter().for_each(|profiler| profiler.begin_leaf());
        let sources = self.sources(caller, leaf.clone(), leaf.fetch()).await?;
        let reader = self.reader(caller);
        let shelf = Shelf::of(self.cache(), &reader.catalog, caller, leaf);
        let (of_leaf, work) = (leaf.clone(), caller.work().clone());
        let steps = StreamSources::steps(&sources.streams);
        let begin = move || {
            let _timer = work.time(Step::Directory);
            let (counting, mut sources, stats) = Counting::begin(of_leaf, shelf, sources, &work)?;
            // The first units to be read take over the counts obtained without reading. Check now that they fit the budget.
            work.budget().hold(counting.heap_bytes())?;
            let units = units(&mut sources);
            Ok((counting, sources, units, stats))
        };
        let (counting, sources, units, counted) = caller.work().steps(steps, begin).await?;
        let reading = Reading::of(leaf.pipeline(), Laziness::Whole);
        let counting = Arc::new(counting);
        let (states, outcome) = Spread { querier: self, caller, origin, counting: &counting }.read(units, reading).await?;
        let held = counting.heap_bytes() as usize + states.iter().map(State::heap_bytes).sum::<usize>();
        let (work, steps) = (caller.work().clone(), held / BYTES_PER_STEP);
        let finish = move || {
            let _timer = work.time(Step::Merge);
            let nothing_read = states.is_empty();
            let (state, kept) = counting.finish(states)?;
            if nothing_read {
                work.keep(work.budget().hold(state.heap_bytes() as u64)?);
            }
            Ok((state, kept))
        };
        let (state, kept) = caller.work().steps(steps, finish).await?;
        let (warnings, mut stats) = outcome.joined(sources);
        stats.add(&counted);
        stats.cache.add(&kept);
        profiler.iter().for_each(|profiler| profiler.end_leaf(&stats, &counted, state.profile()));
        Ok((state, warnings, stats))
    }
}
