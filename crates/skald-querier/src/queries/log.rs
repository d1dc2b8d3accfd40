//! Log queries.

use crate::evaluate::first;
use crate::evaluate::state::State;
use crate::evaluate::thin::thin;
use crate::evaluate::{Laziness, Outcome, Reading};
use crate::queries::answer::{Answer, AnswerData};
use crate::queries::querier::Querier;
use crate::request::caller::Caller;
use crate::request::error::QueryError;
use crate::request::profile::Step;
use crate::request::stats::QueryStats;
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
        let Ordered { mut units, last_time, sources } = self.units_in_order(caller, &plan).await?;
        let (plan, thinned) = match plan.thinning() {
            None => (plan, Outcome::default()),
            Some(thinning) => {
                let (times, outcome) = thin(&self.reader(caller), thinning, &units, plan.direction()).await?;
                (Arc::new(plan.at(times)), outcome)
            }
        };
        units.retain(|unit| {
            let (min, max) = unit.time_span();
            plan.wants_between(min, max)
        });
        let forward = plan.direction() == Direction::Forward;
        let mut collector = plan.collector();
        let of_state = plan.clone();
        let new_state = move || LogState { collector: of_state.collector(), forward };
        let (states, mut outcome) = self.evaluate_in_order(caller, &plan, units, last_time, new_state).await?;
        outcome.warnings.extend(thinned.warnings);
        outcome.stats.add(&thinned.stats);
        let (warnings, mut stats) = outcome.joined(sources);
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

    /// Reads the rows of a log query in its direction, until the states are settled.
    pub(crate) async fn read_log<S: State>(
        &self,
        caller: &Caller,
        plan: Arc<LogPlan>,
        new_state: impl Fn() -> S + Send + Sync + 'static,
    ) -> Result<(Vec<S>, Vec<String>, QueryStats), QueryError> {
        let Ordered { units, last_time, sources } = self.units_in_order(caller, &plan).await?;
        let (states, outcome) = self.evaluate_in_order(caller, &plan, units, last_time, new_state).await?;
        let (warnings, stats) = outcome.joined(sources);
        Ok((states, warnings, stats))
    }

    /// Evaluates units up to `last_time`. Units past it are read only if an earlier one is unreadable.
    async fn evaluate_in_order<S: State>(
        &self,
        caller: &Caller,
        plan: &LogPlan,
        units: Vec<Unit>,
        last_time: Option<Timestamp>,
        new_state: impl Fn() -> S + Send + Sync + 'static,
    ) -> Result<(Vec<S>, Outcome), QueryError> {
        let is_wanted = |unit: &Unit| match (last_time, plan.direction()) {
            (None, _) => true,
            (Some(last), Direction::Forward) => unit.time_span().0 <= last,
            (Some(last), Direction::Backward) => unit.time_span().1 >= last,
        };
        let (wanted, others): (Vec<Unit>, Vec<Unit>) = units.into_iter().partition(is_wanted);
        let (reader, new_state) = (self.reader(caller), Arc::new(new_state));
        let of_others = new_state.clone();
        let (mut states, mut outcome) = reader.evaluate(wanted, reading(plan), move || new_state()).await?;
        if outcome.stats.unreadable > 0 && !others.is_empty() {
            let (more, of_more) = reader.evaluate(others, reading(plan), move || of_others()).await?;
            states.extend(more);
            outcome.warnings.extend(of_more.warnings);
            outcome.stats.add(&of_more.stats);
        }
        Ok((states, outcome))
    }

    /// The units that a log query reads, in query order.
    async fn units_in_order(&self, caller: &Caller, plan: &Arc<LogPlan>) -> Result<Ordered, QueryError> {
        let mut sources = self.sources(caller, plan.clone(), plan.range()).await?;
        let (forward, steps) = (plan.direction() == Direction::Forward, StreamSources::steps(&sources.streams));
        let plan = plan.clone();
        let in_order = move || {
            let last_time = first::last_time(&sources.streams, &plan);
            let mut units = units(&mut sources);
            if forward {
                units.sort_by_cached_key(|unit| unit.time_span().0);
            } else {
                units.sort_by_cached_key(|unit| std::cmp::Reverse(unit.time_span().1));
            }
            Ok(Ordered { units, last_time, sources })
        };
        caller.work().steps(steps, in_order).await
    }
}

/// The units of a log query, in query order.
struct Ordered {
    units: Vec<Unit>,
    /// Entries past this time are not needed, provided that everything up to it is readable.
    last_time: Option<Timestamp>,
    /// The sources, with their runs moved to `units`.
    sources: Sources,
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
