//! Log queries.

use crate::evaluate::first;
use crate::evaluate::state::State;
use crate::evaluate::thin::thin;
use crate::evaluate::{Laziness, Reading};
use crate::queries::answer::{Answer, AnswerData};
use crate::queries::querier::Querier;
use crate::request::caller::Caller;
use crate::request::error::QueryError;
use crate::request::profile::Step;
use crate::request::stats::QueryStats;
use crate::request::work::Work;
use crate::sources::unit::{Unit, units};
use crate::sources::{Sources, StreamSources};
use skald_logql::exec::{Batch, EvalError, LogCollector, Selection, Stats};
use skald_logql::plan::{Direction, LogPlan};
use skald_model::Timestamp;
use std::sync::Arc;

/// Bytes of collected entries that are merged in a step.
const BYTES_PER_STEP: usize = 16;

impl Querier {
    pub(crate) async fn log(&self, caller: &Caller, plan: Arc<LogPlan>) -> Result<Answer, QueryError> {
        let profiler = caller.work().profiler();
        profiler.iter().for_each(|profiler| profiler.begin_leaf());
        let (mut collector, states, warnings, mut stats) = self.collect(caller, plan).await?;
        let steps = states.iter().map(State::heap_bytes).sum::<usize>() / BYTES_PER_STEP;
        let (work, of_leaf) = (caller.work().clone(), stats.clone());
        let merge = move || {
            let timer = work.time(Step::Merge);
            for state in states {
                work.check()?;
                collector.merge(state.collector);
            }
            drop(timer);
            if let Some(profiler) = work.profiler() {
                profiler.end_leaf(&of_leaf, &QueryStats::default(), collector.profile());
            }
            Ok(collector.finish())
        };
        let entries = caller.work().steps(steps, merge).await?;
        stats.entries_returned = entries.len() as u64;
        Ok(Answer { data: AnswerData::Entries(entries), warnings, stats })
    }

    /// Returns an empty collector, and the states to merge into it.
    async fn collect(
        &self,
        caller: &Caller,
        plan: Arc<LogPlan>,
    ) -> Result<(LogCollector, Vec<LogState>, Vec<String>, QueryStats), QueryError> {
        let new_state =
            |plan: Arc<LogPlan>| move || LogState { collector: plan.collector(), forward: plan.direction() == Direction::Forward };
        let Some(thinning) = plan.thinning() else {
            let (states, warnings, stats) = self.read_log(caller, plan.clone(), new_state(plan.clone())).await?;
            return Ok((plan.collector(), states, warnings, stats));
        };
        let (reader, sources) = (self.reader(caller), self.sources(caller, plan.clone(), plan.range()).await?);
        let (mut units, sources) = in_order(caller.work(), sources, plan.direction()).await?;
        let (times, thinned) = thin(&reader, thinning, &units, plan.direction()).await?;
        let plan = Arc::new(plan.at(times));
        units.retain(|unit| {
            let (min, max) = unit.time_span();
            plan.wants_between(min, max)
        });
        let (states, mut outcome) = reader.evaluate(units, reading(&plan), new_state(plan.clone())).await?;
        outcome.warnings.extend(thinned.warnings);
        outcome.stats.add(&thinned.stats);
        let (warnings, stats) = outcome.joined(sources);
        Ok((plan.collector(), states, warnings, stats))
    }

    /// Reads the rows of a log query in its direction, until the states are settled.
    pub(crate) async fn read_log<S: State>(
        &self,
        caller: &Caller,
        plan: Arc<LogPlan>,
        new_state: impl Fn() -> S + Clone + Send + Sync + 'static,
    ) -> Result<(Vec<S>, Vec<String>, QueryStats), QueryError> {
        let mut first = if plan.takes_first_entries() { self.first_sources(caller, &plan).await? } else { None };
        loop {
            let (sources, is_cut) = match first.take() {
                Some(first) => first,
                None => (self.sources(caller, plan.clone(), plan.range()).await?, false),
            };
            let (units, sources) = in_order(caller.work(), sources, plan.direction()).await?;
            let (states, outcome) = self.reader(caller).evaluate(units, reading(&plan), new_state.clone()).await?;
            // Later entries take the place of unreadable ones.
            if !is_cut || outcome.stats.unreadable == 0 {
                let (warnings, stats) = outcome.joined(sources);
                return Ok((states, warnings, stats));
            }
        }
    }

    /// The sources of the first entries up to the limit, and whether there may be more. `None` if too many of the first rows turn out to be
    /// duplicates or deleted.
    async fn first_sources(&self, caller: &Caller, plan: &Arc<LogPlan>) -> Result<Option<(Sources, bool)>, QueryError> {
        let cut = |mut sources: Sources, cut: fn(&mut [StreamSources], &LogPlan) -> Option<Timestamp>| {
            let (plan, steps) = (plan.clone(), StreamSources::steps(&sources.streams));
            caller.work().steps(steps, move || Ok((cut(&mut sources.streams, &plan), sources)))
        };
        let (sources, in_force) = self.raw_sources(caller, plan.clone(), plan.range()).await?;
        let (guess, sources) = cut(sources, first::cut_loosely).await?;
        let (last, sources) = cut(self.mask(caller, plan.range(), (sources, in_force)).await?, first::cut).await?;
        let is_within = |guess| last.is_some_and(|last| if plan.direction() == Direction::Forward { last <= guess } else { last >= guess });
        Ok(guess.is_none_or(is_within).then_some((sources, last.is_some())))
    }
}

/// Moves the runs of `sources` to units, in query order.
async fn in_order(work: &Work, mut sources: Sources, direction: Direction) -> Result<(Vec<Unit>, Sources), QueryError> {
    let steps = StreamSources::steps(&sources.streams);
    let sort = move || {
        let mut units = units(&mut sources);
        match direction {
            Direction::Forward => units.sort_by_cached_key(|unit| unit.time_span().0),
            Direction::Backward => units.sort_by_cached_key(|unit| std::cmp::Reverse(unit.time_span().1)),
        }
        Ok((units, sources))
    };
    work.steps(steps, sort).await
}

fn reading(plan: &LogPlan) -> Reading {
    let laziness = match (plan.stops_at_limit(), plan.direction()) {
        (false, _) => Laziness::Whole,
        (true, Direction::Forward) => Laziness::OldestFirst,
        (true, Direction::Backward) => Laziness::NewestFirst,
    };
    Reading::of(plan.pipeline(), laziness)
}

struct LogState {
    collector: LogCollector,
    forward: bool,
}

impl State for LogState {
    fn add(&mut self, batch: &Batch<'_>, selection: &Selection, order: (u64, u64)) -> Result<Stats, EvalError> {
        Ok(self.collector.add_batch(batch, selection, order))
    }

    fn rows_wanted(&self, batch: &Batch<'_>, selection: &Selection) -> Selection {
        self.collector.rows_wanted(batch, selection)
    }

    fn heap_bytes(&self) -> usize {
        self.collector.heap_bytes()
    }

    fn is_settled(&self, min: Timestamp, max: Timestamp) -> bool {
        self.collector.horizon().is_some_and(|horizon| if self.forward { min > horizon } else { max < horizon })
    }

    fn is_backward(&self) -> bool {
        !self.forward
    }
}
