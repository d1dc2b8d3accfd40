//! Dates, with the time of day and the zone that follow them.

use super::text::Text;
use super::{Context, DateOrder, OptionalPart, Rules, Unread, clock, localized, zone};
use jiff::civil::{Date, Time};
use skald_model::Timestamp;
use std::cell::Cell;
use std::time::Duration;

pub(super) const MONTHS: [&str; 12] =
    ["January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November", "December"];
const WEEKDAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];
/// What stands between a date and its time of day.
pub(super) const JOINTS: [&str; 13] = ["\u{a0}", " - ", ", ", " at ", "  ", " ", "T", "t", ":", "_", "-", "\t", ","];
/// How far in the future a time may be whose year is inferred.
const AHEAD_MAX: Duration = Duration::from_secs(86_400);

/// A date as it is written.
#[derive(Debug, Clone, Copy)]
pub(super) enum WrittenDate<'a> {
    /// The year, if it is there, the month and the day.
    Plain(Option<i32>, i32, i32),
    /// Three numbers whose order the text does not show. The first has at most two digits.
    Numbers([i32; 3], &'a str),
}

/// The time at the start of `text`, and what follows it.
pub(super) fn instant<'a>(text: Text<'a>, context: &Context<'_>) -> Option<Result<(Timestamp, Text<'a>), Unread>> {
    let weekday = text.name(&WEEKDAYS).and_then(|(_, rest)| rest.skip_any(&[", ", " "]));
    let text = weekday.map_or(text, Text::after_spaces);
    let (mut written, time, rest) = [with_month_name, numeric, of_klog]
        .iter()
        .find_map(|form| {
            let (written, rest) = form(text)?;
            let (time, rest) = JOINTS.iter().find_map(|joint| clock::with_colons(rest.skip(joint)?, context))?;
            Some((written, time, rest))
        })
        .or_else(|| compact(text, context))
        .or_else(|| localized::date_and_time(text, context))?;
    let (mut zone, mut rest) = zone::read(rest, context);
    if let WrittenDate::Plain(year @ None, ..) = &mut written {
        // `Sun Dec 4 04:47:44 CET 2005`. In klog and Android a process id stands there.
        let found = rest.after_spaces().number(4, 4).filter(|(year, rest)| (1970..2100).contains(year) && rest.is_word_end());
        match found.filter(|_| localized::month(text).is_some() && context.takes(OptionalPart::Year, weekday.is_some())) {
            Some((found, after)) if matches!(zone, zone::Zone::Unsaid) => (*year, (zone, rest)) = (Some(found), zone::read(after, context)),
            Some((found, after)) => (*year, rest) = (Some(found), after),
            // The year is further on, behind something unknown.
            None if weekday.is_some() => return None,
            None => {}
        }
    }
    let on = |date: Date| zone.instant(date.to_datetime(time), context);
    let at = match written {
        WrittenDate::Plain(Some(year), month, day) => on(date(year, month, day)?),
        WrittenDate::Plain(None, month, day) => {
            // A leap day may be several years back, and on 31 December the writer's time zone may already be in the new year.
            let dates = (0..=8).filter_map(|back| date(i32::from(today(context).year()) + 1 - back, month, day));
            let latest = context.now.plus(AHEAD_MAX);
            let times: Vec<_> = dates.filter(|date| *date <= today(context).saturating_add(2 * AHEAD_MAX)).take(2).map(on).collect();
            times.into_iter().find(|at| !at.as_ref().is_ok_and(|at| *at > latest))?
        }
        WrittenDate::Numbers(numbers, text) => in_order(numbers, text, context)?.and_then(on),
    };
    Some(at.map(|at| (at, rest)))
}

/// `Jan 2`, `Jan 2, 2006`, `2 Jan 2006`, `02-Jan-06`, `02/Jan/2006`, `2006-Jan-02`.
fn with_month_name(text: Text<'_>) -> Option<(WrittenDate<'_>, Text<'_>)> {
    const BETWEEN: [&str; 4] = ["  ", " ", "-", "/"];
    if let Some((month, rest)) = text.name(&MONTHS) {
        let (day, rest) = rest.skip_any(&BETWEEN)?.number(1, 2)?;
        let year = rest.skip_any(&[", ", " ", "-", "/"]).and_then(|rest| rest.number(4, 4));
        return Some((WrittenDate::Plain(year.map(|(year, _)| year), month, day), year.map_or(rest, |(_, rest)| rest)));
    }
    let (first, rest) = text.number(1, 4)?;
    let (month, rest) = rest.skip_any(&BETWEEN)?.name(&MONTHS)?;
    let last = rest.skip_any(&BETWEEN)?;
    let (number, rest) = last.number(1, 4)?;
    let written = match (text.digits_len(), last.digits_len()) {
        (4, 1 | 2) => WrittenDate::Plain(Some(first), month, number),
        (1 | 2, 4) => WrittenDate::Plain(Some(number), month, first),
        // In `2 Jan 15:04:05` it is the hour.
        (1 | 2, 2) if !rest.0.starts_with(':') => WrittenDate::Plain(Some(full_year(number)), month, first),
        _ => return None,
    };
    Some((written, rest))
}

/// Three numbers with `-`, `/` or `.` between them, `20060102`, or Android's `01-02`.
pub(super) fn numeric(text: Text<'_>) -> Option<(WrittenDate<'_>, Text<'_>)> {
    if let Some((all, rest)) = text.number(8, 8) {
        return Some((of_digits(all)?, rest));
    }
    let (first, rest) = text.number(1, 4)?;
    let between = ["-", "/", "."].into_iter().find(|between| rest.skip(between).is_some())?;
    let (second, rest) = rest.skip(between)?.number(1, 2)?;
    let Some(last) = rest.skip(between) else {
        let is_android = between == "-" && text.0.len() - rest.0.len() == 5 && rest.0.as_bytes().get(9) == Some(&b'.');
        return is_android.then_some((WrittenDate::Plain(None, first, second), rest));
    };
    let (third, rest) = last.number(1, 4)?;
    let written = match (text.digits_len(), last.digits_len()) {
        (4, 1 | 2) => WrittenDate::Plain(Some(first), second, third),
        (1 | 2, 2 | 4) => WrittenDate::Numbers([first, second, third], &text.0[..text.0.len() - rest.0.len()]),
        _ => return None,
    };
    Some((written, rest))
}

/// klog's `I0102`, and glog's `I20060102`.
fn of_klog(text: Text<'_>) -> Option<(WrittenDate<'_>, Text<'_>)> {
    let digits = text.skip_any(&["I", "W", "E", "F"])?;
    match digits.number(4, 4) {
        Some((both, rest)) => Some((WrittenDate::Plain(None, both / 100, both % 100), rest)),
        None => digits.number(8, 8).and_then(|(all, rest)| Some((of_digits(all)?, rest))),
    }
}

/// `060102 150405` and `20060102T150405`.
fn compact<'a>(text: Text<'a>, context: &Context<'_>) -> Option<(WrittenDate<'a>, Time, Text<'a>)> {
    let short = text.number(6, 6).map(|(all, rest)| (full_year(all / 10_000) * 10_000 + all % 10_000, rest));
    let (all, rest) = short.or_else(|| text.number(8, 8))?;
    let (time, rest) = clock::compact(rest.skip_any(&[" ", "T", "-", "_"])?, context)?;
    Some((of_digits(all)?, time, rest))
}

fn of_digits(all: i32) -> Option<WrittenDate<'static>> {
    (1969..2100).contains(&(all / 10_000)).then_some(WrittenDate::Plain(Some(all / 10_000), all / 100 % 100, all % 100))
}

/// The date that three numbers stand for. `None` if they are none in any order.
fn in_order([first, second, third]: [i32; 3], text: &str, context: &Context<'_>) -> Option<Result<Date, Unread>> {
    let read = |order| match order {
        DateOrder::Ymd => date(full_year(first), second, third),
        DateOrder::Dmy => date(full_year(third), second, first),
        DateOrder::Mdy => date(full_year(third), first, second),
    };
    if let Some(order) = context.order {
        return read(order).map(Ok);
    }
    let [ymd, dmy, mdy] = [DateOrder::Ymd, DateOrder::Dmy, DateOrder::Mdy].map(read);
    // Nobody writes the month first with dots.
    let mdy = mdy.filter(|_| !text.contains('.'));
    ymd.or(dmy).or(mdy)?;
    if let Some(used) = context.order_used {
        used.set(true);
    }
    if let Some(proven) = context.proven_orders.filter(|_| context.rules != Rules::Legacy && !text.contains('.')) {
        let readings = [ymd, dmy, mdy];
        if let Some(order) = only_place(readings.map(|date| date.is_some())) {
            proven[order].set(true);
        }
        if let Some(date) = only_place(proven.each_ref().map(Cell::get)).and_then(|order| readings[order]) {
            return Some(Ok(date));
        }
    }
    let tomorrow = today(context).saturating_add(AHEAD_MAX);
    let mut dates: Vec<Date> = [ymd, dmy, mdy].into_iter().flatten().filter(|date| third > 99 || *date <= tomorrow).collect();
    dates.sort_unstable();
    dates.dedup();
    Some(match dates[..] {
        [only] => Ok(only),
        // Spark's `17/06/09`, if every other order gives an older date.
        [.., latest] if Some(latest) == ymd && text.contains('/') => Ok(latest),
        _ => Err(Unread::Order(text.to_owned())),
    })
}

/// The place of the flag that is set, if just one is.
fn only_place(flags: [bool; 3]) -> Option<usize> {
    flags.iter().position(|is_set| *is_set).filter(|at| !flags[at + 1..].contains(&true))
}

fn date(year: i32, month: i32, day: i32) -> Option<Date> {
    Date::new(year.try_into().ok()?, month.try_into().ok()?, day.try_into().ok()?).ok()
}

/// Expands a two-digit year as POSIX does: 69 and above are 19xx.
fn full_year(year: i32) -> i32 {
    match year {
        ..69 => 2000 + year,
        69..100 => 1900 + year,
        _ => year,
    }
}

fn today(context: &Context<'_>) -> Date {
    context.zone.to_datetime(jiff::Timestamp::from_nanosecond(context.now.0.into()).unwrap_or_default()).date()
}
