//! Cutoff for log queries that simply take the first N entries. Directories give the entry count up to a time, so blocks past the cutoff
//! need not be read.

use crate::sources::{RunSource, StreamSources};
use skald_logql::plan::{Direction, LogPlan};
use skald_model::Timestamp;

/// Before duplicates are known, this many times the limit is kept.
const COPIES_GUESSED: usize = 8;

/// Drops the runs that come wholly after the limit, in query direction. Returns the cutoff, or `None` if there are too few entries.
pub(crate) fn cut(streams: &mut [StreamSources], plan: &LogPlan) -> Option<Timestamp> {
    last_time(streams, plan, plan.limit()).inspect(|last| keep_until(streams, plan, *last))
}

/// Like [`cut`] for runs whose duplicates are not masked yet. The caller must check afterwards that enough is left.
pub(crate) fn cut_loosely(streams: &mut [StreamSources], plan: &LogPlan) -> Option<Timestamp> {
    let last = last_time(streams, plan, plan.limit().saturating_mul(COPIES_GUESSED))?;
    // The copies that will count may be in longer runs.
    let runs = streams.iter().flat_map(|stream| &stream.runs).filter(|run| reaches(run, plan, last));
    let last = if plan.direction() == Direction::Forward { runs.map(|run| run.max).max() } else { runs.map(|run| run.min).min() };
    last.inspect(|last| keep_until(streams, plan, *last))
}

fn keep_until(streams: &mut [StreamSources], plan: &LogPlan, last: Timestamp) {
    streams.iter_mut().for_each(|stream| stream.runs.retain(|run| reaches(run, plan, last)));
}

fn reaches(run: &RunSource, plan: &LogPlan, last: Timestamp) -> bool {
    if plan.direction() == Direction::Forward { run.min <= last } else { run.max >= last }
}

fn last_time(streams: &[StreamSources], plan: &LogPlan, rows: usize) -> Option<Timestamp> {
    let whole = streams.iter().flat_map(|stream| &stream.runs).filter(|run| plan.range().covers(run.min, run.max));
    let runs = whole.map(|run| (run.min, run.max, run.keep.as_ref().map_or(run.rows as usize, Vec::len)));
    last_time_of(runs.collect(), plan.direction(), rows)
}

/// The time by which `limit` rows are reached, in runs given as first time, last time and row count.
fn last_time_of(mut runs: Vec<(Timestamp, Timestamp, usize)>, direction: Direction, limit: usize) -> Option<Timestamp> {
    match direction {
        Direction::Forward => runs.sort_unstable_by_key(|(_, max, _)| *max),
        Direction::Backward => runs.sort_unstable_by_key(|(min, _, _)| std::cmp::Reverse(*min)),
    }
    let mut rows = 0usize;
    let (min, max, _) = runs.into_iter().find(|(_, _, of_run)| {
        rows = rows.saturating_add(*of_run);
        rows >= limit
    })?;
    Some(if direction == Direction::Forward { max } else { min })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(runs: &[(i64, i64, usize)], direction: Direction, limit: usize, want: Option<i64>) {
        let runs = runs.iter().map(|(min, max, rows)| (Timestamp(*min), Timestamp(*max), *rows)).collect();
        assert_eq!(last_time_of(runs, direction, limit), want.map(Timestamp), "{direction:?} {limit}");
    }

    #[test]
    fn it_is_the_end_of_the_runs_that_are_enough() {
        let runs = [(0, 10, 5), (8, 20, 5), (15, 40, 5)];
        for (limit, forward, backward) in [(1, 10, 15), (5, 10, 15), (6, 20, 8), (11, 40, 0), (15, 40, 0)] {
            check(&runs, Direction::Forward, limit, Some(forward));
            check(&runs, Direction::Backward, limit, Some(backward));
        }
        check(&runs, Direction::Forward, 16, None);
        check(&[], Direction::Backward, 1, None);
    }
}
