//! Log queries.

use crate::evaluate::first;
use crate::evaluate::state::State;
use crate::evaluate::thin::thin;
use crate::evaluate::{Laziness, Outcome, Reading};
use crate::queries::answer::{Answer, AnswerData};
use crate::queries::querier::Querier;
use crate::queries::scan::Scan;
use crate::request::caller::Caller;
use crate::request::error::QueryError;
use crate::request::profile::Step;
use crate::request::stats::QueryStats;
use crate::request::work::Work;
use crate::sources::unit::{Unit, units};
use crate::sources::{Sources, StreamSources};
use skald_logql::exec::{Batch, EvalError, LogCollector, Selection, Stats, Thinning};
use skald_logql::plan::{Direction, LogPlan};
use skald_model::Timestamp;
use std::sync::Arc;

/// Bytes of collected entries that are merged in a step.
const BYTES_PER_STEP: usize = 16;
/// A query without filters looks at this many objects first, and then at four times as many.
const OBJECTS_FIRST: usize = 4;

/// A state that keeps the first entries in query direction.
pub(crate) trait Entries: State {
    /// Adds the entries of a state that has seen other rows.
    fn merge(&mut self, other: Self);
}

/// The entries, with the warnings and stats of reading them.
type Collected<S> = (S, Vec<String>, QueryStats);

impl Querier {
    pub(crate) async fn log(&self, caller: &Caller, plan: Arc<LogPlan>) -> Result<Answer, QueryError> {
        let profiler = caller.work().profiler();
        profiler.iter().for_each(|profiler| profiler.begin_leaf());
        let (LogState { collector, .. }, warnings, mut stats) = match plan.thinning() {
            None => self.read_log(caller, plan.clone(), LogState::of(plan.clone())).await?,
            Some(thinning) => self.read_thinned(caller, &plan, thinning).await?,
        };
        profiler.iter().for_each(|profiler| profiler.end_leaf(&stats, &QueryStats::default(), collector.profile()));
        let entries = caller.work().steps(collector.heap_bytes() / BYTES_PER_STEP, move || Ok(collector.finish())).await?;
        stats.entries_returned = entries.len() as u64;
        Ok(Answer { data: AnswerData::Entries(entries), warnings, stats })
    }

    /// Reads a query with an interval: first the times, then the entries at those that are chosen.
    async fn read_thinned(
        &self,
        caller: &Caller,
        plan: &Arc<LogPlan>,
        thinning: &Arc<Thinning>,
    ) -> Result<Collected<LogState>, QueryError> {
        let (reader, sources) = (self.reader(caller), self.sources(caller, plan.clone(), plan.range()).await?);
        let (mut units, sources) = in_order(caller.work(), sources, plan.direction()).await?;
        let (times, thinned) = thin(&reader, thinning, &units, plan.direction()).await?;
        let plan = Arc::new(plan.at(times));
        units.retain(|unit| {
            let (min, max) = unit.time_span();
            plan.wants_between(min, max)
        });
        let new_state = LogState::of(plan.clone());
        let (states, mut outcome) = reader.evaluate(units, reading(&plan), new_state.clone()).await?;
        outcome.warnings.extend(thinned.warnings);
        outcome.stats.add(&thinned.stats);
        let (warnings, stats) = outcome.joined(sources);
        Ok((merged(caller.work(), new_state(), states).await?, warnings, stats))
    }

    /// Reads the rows of a log query in its direction, until the entries are settled.
    pub(crate) async fn read_log<S: Entries>(
        &self,
        caller: &Caller,
        plan: Arc<LogPlan>,
        new_state: impl Fn() -> S + Clone + Send + Sync + 'static,
    ) -> Result<Collected<S>, QueryError> {
        let mut cuts = plan.takes_first_entries();
        loop {
            match self.read_days(caller, &plan, new_state.clone(), cuts).await? {
                Some(collected) => return Ok(collected),
                None => cuts = false,
            }
        }
    }

    /// If it `cuts`, runs beyond the limit are not read, and the result is `None` if some are needed after all.
    async fn read_days<S: Entries>(
        &self,
        caller: &Caller,
        plan: &Arc<LogPlan>,
        new_state: impl Fn() -> S + Clone + Send + Sync + 'static,
        cuts: bool,
    ) -> Result<Option<Collected<S>>, QueryError> {
        let (reader, work) = (self.reader(caller), caller.work());
        let mut scan = self.scan(caller, plan.clone(), plan.range(), plan.direction()).await?;
        let (mut entries, mut all) = (new_state(), Outcome::default());
        loop {
            let batch = if cuts { first_sources(work, &mut scan, plan).await? } else { Some((scan.next().await?, false)) };
            let Some((sources, is_cut)) = batch else { return Ok(None) };
            let (units, sources) = in_order(work, sources, plan.direction()).await?;
            let (states, outcome) = reader.evaluate(units, reading(plan), new_state.clone()).await?;
            // Later entries take the place of unreadable ones.
            if is_cut && outcome.stats.unreadable > 0 {
                return Ok(None);
            }
            entries = merged(work, entries, states).await?;
            all.warnings.extend(outcome.warnings);
            all.stats.add(&outcome.stats);
            (all.warnings, all.stats) = std::mem::take(&mut all).joined(sources);
            if is_cut || scan.left().is_none_or(|(min, max)| entries.is_settled(min, max)) {
                return Ok(Some((entries, all.warnings, all.stats)));
            }
        }
    }
}

/// The sources of the next batch's first entries up to the limit, and whether it may have more. `None` if too many of the first rows turn
/// out to be duplicates or deleted.
async fn first_sources(work: &Work, scan: &mut Scan<'_>, plan: &Arc<LogPlan>) -> Result<Option<(Sources, bool)>, QueryError> {
    let cut = |mut sources: Sources, cut: fn(&mut [StreamSources], &LogPlan) -> Option<Timestamp>| {
        let (plan, steps) = (plan.clone(), StreamSources::steps(&sources.streams));
        work.steps(steps, move || Ok((cut(&mut sources.streams, &plan), sources)))
    };
    let mut objects = OBJECTS_FIRST;
    let (guess, sources) = loop {
        let Some((sources, near_end)) = scan.peek(objects, plan.direction()).await? else {
            break cut(scan.next_raw().await?, first::cut_loosely).await?;
        };
        let (guess, sources) = cut(sources, first::cut_loosely).await?;
        if guess.is_some_and(|guess| near_end.contains(guess)) {
            break (guess, sources);
        }
        objects *= 4;
    };
    let (last, sources) = cut(scan.mask(sources).await?, first::cut).await?;
    let is_within = |guess| last.is_some_and(|last| if plan.direction() == Direction::Forward { last <= guess } else { last >= guess });
    Ok(guess.is_none_or(is_within).then_some((sources, last.is_some())))
}

async fn merged<S: Entries>(work: &Work, mut all: S, states: Vec<S>) -> Result<S, QueryError> {
    let (steps, of_merge) = (states.iter().map(State::heap_bytes).sum::<usize>() / BYTES_PER_STEP, work.clone());
    let merge = move || {
        let _timer = of_merge.time(Step::Merge);
        for state in states {
            of_merge.check()?;
            all.merge(state);
        }
        Ok(all)
    };
    work.steps(steps, merge).await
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

impl LogState {
    /// A source of empty states.
    fn of(plan: Arc<LogPlan>) -> impl Fn() -> Self + Clone {
        move || LogState { collector: plan.collector(), forward: plan.direction() == Direction::Forward }
    }
}

impl Entries for LogState {
    fn merge(&mut self, other: Self) {
        self.collector.merge(other.collector);
    }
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
