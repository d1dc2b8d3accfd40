//! Log queries.

use crate::evaluate::first;
use crate::evaluate::operator::Operator;
use crate::evaluate::thin::thin;
use crate::evaluate::{Laziness, Outcome, Reading};
use crate::queries::answer::{Answer, AnswerData};
use crate::queries::first_entries::FirstEntries;
use crate::queries::querier::Querier;
use crate::queries::scan::Scan;
use crate::request::caller::Caller;
use crate::request::error::QueryError;
use crate::request::profile::Step;
use crate::request::stats::QueryStats;
use crate::request::work::Work;
use crate::sources::unit::{Unit, units};
use crate::sources::{Sources, StreamSources};
use skald_logql::exec::Thinning;
use skald_logql::plan::{Direction, LogPlan};
use skald_model::Timestamp;
use std::sync::Arc;

/// Bytes of collected entries that are merged in a step.
const BYTES_PER_STEP: usize = 16;
/// A query without filters looks at this many objects first, and then at four times as many.
const OBJECTS_FIRST: usize = 4;

/// The entries, with the warnings and stats of reading them.
type Collected<S> = (S, Vec<String>, QueryStats);

impl Querier {
    pub(crate) async fn log(&self, caller: &Caller, plan: Arc<LogPlan>) -> Result<Answer, QueryError> {
        let profiler = caller.work().profiler();
        profiler.iter().for_each(|profiler| profiler.begin_leaf());
        let (first, warnings, mut stats) = match plan.thinning() {
            None => self.read_log(caller, plan.clone(), FirstEntries::of(plan.clone())).await?,
            Some(thinning) => self.read_thinned(caller, &plan, thinning).await?,
        };
        profiler.iter().for_each(|profiler| profiler.end_leaf(&stats, &QueryStats::default(), first.profile()));
        let entries = caller.work().steps(first.heap_bytes() / BYTES_PER_STEP, move || Ok(first.finish())).await?;
        stats.entries_returned = entries.len() as u64;
        Ok(Answer { data: AnswerData::Entries(entries), warnings, stats })
    }

    /// Reads a query with an interval: first the times, then the entries at those that are chosen.
    async fn read_thinned(
        &self,
        caller: &Caller,
        plan: &Arc<LogPlan>,
        thinning: &Arc<Thinning>,
    ) -> Result<Collected<FirstEntries>, QueryError> {
        let (reader, sources) = (self.reader(caller), self.sources(caller, plan.clone(), plan.range()).await?);
        let (mut units, sources) = in_order(caller.work(), sources, plan.direction()).await?;
        let (times, thinned) = thin(&reader, thinning, &units, plan.direction()).await?;
        let plan = Arc::new(plan.at(times));
        units.retain(|unit| {
            let (min, max) = unit.time_span();
            plan.wants_between(min, max)
        });
        let new_state = FirstEntries::of(plan.clone());
        let (states, mut outcome) = reader.evaluate(units, reading(&plan), new_state.clone()).await?;
        outcome.warnings.extend(thinned.warnings);
        outcome.stats.add(&thinned.stats);
        let (warnings, stats) = outcome.joined(sources);
        Ok((merged(caller.work(), new_state(), states).await?, warnings, stats))
    }

    /// Reads the rows of a log query in its direction, until the entries are settled.
    pub(crate) async fn read_log<S: Operator>(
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
    async fn read_days<S: Operator>(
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

async fn merged<S: Operator>(work: &Work, mut all: S, states: Vec<S>) -> Result<S, QueryError> {
    let (steps, of_merge) = (states.iter().map(Operator::heap_bytes).sum::<usize>() / BYTES_PER_STEP, work.clone());
    let merge = move || {
        let _timer = of_merge.time(Step::Merge);
        for state in states {
            of_merge.check()?;
            all.merge(state)?;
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
