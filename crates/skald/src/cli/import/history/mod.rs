//! `import --source`: copies a time range from another server, day by day.
//!
//! A day's streams are listed and put into groups. Each hour of each group is then copied in windows, and verified. The hours of a
//! quiet group go together.

mod estimate;
pub mod fuzz;
mod groups;
mod hour;
mod ledger;
mod limits;
mod queries;
mod reader;
mod streams;
mod timeline;
mod windows;

use super::error::ImportError;
use super::peer::{Peer, Side};
use super::report::Report;
use super::state::{self, Binding, State};
use super::target::Target;
use crate::cli::args::{Cli, HistoryArgs, ImportArgs};
use crate::cli::client::Client;
use crate::cli::console::Console;
use crate::cli::error::CliError;
use crate::cli::push::count;
use crate::cli::time;
use hour::Copier;
use ledger::{Ledger, Unverified};
use reader::Reader;
use skald_logql::ast::Matcher;
use skald_model::{Day, TimeRange, Timestamp};
use std::sync::atomic::{AtomicUsize, Ordering};
use timeline::Timeline;

const SECOND: i64 = 1_000_000_000;
const HOUR: i64 = 3600 * SECOND;
const DAY: i64 = 24 * HOUR;
const WORKERS: u16 = 2;

/// Copies, or with `--dry-run` estimates.
///
/// # Errors
/// Usage errors, and [`CliError::Import`] unless every hour was verified, or differs only as ingest rules allow.
pub fn run(source: &Client, target: &Client, args: &ImportArgs, cli: &Cli, console: &mut Console) -> Result<(), CliError> {
    let range = range(&args.history, cli, console.clock.now())?;
    let selector = selector(&args.history)?;
    let report = Report::new(cli, console);
    let target = Target::connect(target, &report)?;
    let source = Peer::new(Side::Source, source, &report, args.history.rate.map(|rate| rate.0).filter(|rate| *rate > 0));
    if args.history.dry_run {
        return estimate::print(&source, &target, &selector, range, console);
    }
    let binding = binding(&source, &target, &selector, &args.history, cli);
    let path = args.state.clone().unwrap_or_else(|| state::default_path(&binding));
    let state = State::open(path, binding, Ledger::new(range), &report)?;
    // A time such as `now-7d` keeps the meaning that it had at the first run.
    let range = state.read(Ledger::range);
    target.warn_of_age(range.start);
    let reader = Reader::new(&source, args.history.batch);
    let copier = Copier { source: &source, target: &target, state: &state, reader, batch_len: args.batch_bytes as usize };
    report.stop_at(copy_days(&copier, &selector, range, args.workers.unwrap_or(WORKERS)));
    let (entries, empty_days, hidden) = state.read(|ledger| (ledger.entries(), ledger.empty_days(), ledger.hidden()));
    let unverified = state.read(Ledger::unverified);
    state.close(report.finish().and(if entries == 0 { Err(ImportError::NothingFound) } else { Ok(()) }))?;
    if let [first, .., last] | [first @ last] = empty_days[..] {
        let days = count(empty_days.len() as u64, "day", "days");
        report.warn(&format!(
            "warning: the source shows no streams on {days} from {first} to {last}; does its max_query_lookback hide some?"
        ));
    }
    if let Some(hidden) = hidden {
        report.warn(&format!(
            "warning: the source's max_query_lookback hid entries from {}; only those that it showed were copied",
            show(hidden)
        ));
    }
    let verified = if unverified.entries == 0 {
        "verified".to_owned()
    } else {
        report.warn(&explain(&unverified));
        format!("{} of them verified", entries.saturating_sub(unverified.entries))
    };
    let exception = if hidden.is_some() { ", except in the hours that the source hid wholly or in part" } else { "" };
    report.note(&format!("complete: {} from {}, {verified} by counts{exception}", count(entries, "entry", "entries"), show(range)));
    Ok(())
}

fn explain(Unverified { entries, lacking, rules }: &Unverified) -> String {
    let entries = count(*entries, "entry", "entries");
    let rules = rules.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
    format!(
        "warning: {entries} could not be verified: the target acknowledged them all, and shows {lacking} fewer\n\
         Its ingest rules ({rules}) drop or sample entries. Counts cannot tell that from retention, deletes or a loss."
    )
}

fn copy_days(copier: &Copier<'_>, selector: &[Matcher], range: TimeRange, workers: u16) -> Result<(), ImportError> {
    let report = copier.source.report;
    let days: Vec<TimeRange> = pieces(range, DAY).filter(|day| !copier.state.read(|ledger| ledger.has_day(Day::of(day.start)))).collect();
    let mut timeline = Timeline::of(&days);
    for &day in &days {
        let groups = groups::divide(streams::list(copier.source, selector, day)?.streams, selector);
        let hours: Vec<TimeRange> = pieces(day, HOUR).collect();
        in_parallel(report, workers, groups.len(), |place| copier.copy_if_quiet(&groups[place], &hours))?;
        let (total, done, verified) = (groups.len() * hours.len(), AtomicUsize::new(0), AtomicUsize::new(0));
        in_parallel(report, workers, total, |place| {
            // A group's hours follow each other, since the source has just read the chunks that they share.
            let group = &groups[place / hours.len()];
            let hour = hours[place % hours.len()];
            match copier.copy(group, hour)? {
                None => _ = verified.fetch_add(1, Ordering::Relaxed),
                Some(difference) => report.problem(format!("{}, {}: {difference}", show(hour), group.name())),
            }
            let share_of_day = (done.fetch_add(1, Ordering::Relaxed) + 1) as f64 / total as f64;
            report.set_share(timeline.share(day, share_of_day));
            Ok(())
        })?;
        timeline.finish(day, groups.is_empty());
        if verified.into_inner() == total {
            let is_empty = groups.is_empty() && copier.source.hidden_until() < Some(day.end);
            copier.record(|ledger| ledger.finish_day(Day::of(day.start), is_empty))?;
        }
    }
    Ok(())
}

/// Does `work` for each number below `count`, until one fails.
fn in_parallel(
    report: &Report,
    workers: u16,
    count: usize,
    work: impl Fn(usize) -> Result<(), ImportError> + Sync,
) -> Result<(), ImportError> {
    let next = AtomicUsize::new(0);
    let take = || Some(next.fetch_add(1, Ordering::Relaxed)).filter(|number| *number < count);
    std::thread::scope(|scope| {
        for _ in 0..workers {
            scope.spawn(|| report.stop_at(std::iter::from_fn(take).try_for_each(&work)));
        }
    });
    report.go_on()
}

/// The range of the flags, widened to whole seconds, which is what the range of a count can be. It ends by `now`.
fn range(args: &HistoryArgs, cli: &Cli, now: Timestamp) -> Result<TimeRange, CliError> {
    time::refuse_compact_dates([args.from.as_deref(), args.to.as_deref()])?;
    let zone = time::zone(cli.output.timezone);
    let from = time::parse_flag("--from", args.from.as_deref(), now, &zone)?;
    let from = from.ok_or_else(|| CliError::Usage("--source needs --from, such as 2026-01-19 or now-90d".to_owned()))?;
    let to = time::parse_flag("--to", args.to.as_deref(), now, &zone)?.unwrap_or(now).min(now);
    if from >= to || from.0 < SECOND {
        return Err(CliError::Usage("--from must be after the start of 1970, and before --to and now".to_owned()));
    }
    Ok(TimeRange::new(Timestamp(from.0 / SECOND * SECOND), Timestamp((to.0 + SECOND - 1) / SECOND * SECOND)))
}

fn selector(args: &HistoryArgs) -> Result<Vec<Matcher>, CliError> {
    let parsed = args.selector.as_deref().map(|text| skald_logql::parse_matchers(text, true)).transpose();
    Ok(parsed.map_err(|error| CliError::Usage(format!("--selector: {error}")))?.unwrap_or_default())
}

fn binding(source: &Peer<'_>, target: &Target<'_>, selector: &[Matcher], args: &HistoryArgs, cli: &Cli) -> Binding {
    let tenant = source.client.headers().get("x-scope-orgid").and_then(|value| value.to_str().ok());
    let settings = [
        ("source", format!("{} {}", source.client.address(), tenant.unwrap_or_default())),
        ("target", target.identity()),
        ("--selector", groups::text(selector)),
        ("--from", args.from.clone().unwrap_or_default()),
        ("--to", args.to.clone().unwrap_or_else(|| "now".to_owned())),
        ("--timezone", state::zone_name(cli)),
    ];
    settings.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// `range`, cut at every multiple of `len` nanoseconds.
fn pieces(range: TimeRange, len: i64) -> impl Iterator<Item = TimeRange> {
    let piece = move |number: i64| TimeRange::new(Timestamp(number * len).max(range.start), Timestamp((number + 1) * len).min(range.end));
    (range.start.0 / len..=(range.end.0 - 1) / len).map(piece)
}

fn show(range: TimeRange) -> String {
    [range.start, range.end].map(|at| time::show(at, &jiff::tz::TimeZone::UTC, "%FT%TZ")).join(" to ")
}
