//! Times of day.

use super::day_period::DayPeriod;
use super::text::{Initials, Text};
use super::{Context, OptionalPart, Rules};
use jiff::civil::Time;

const BEFORE_NOON: [&str; 8] = ["am", "a.m.", "a.m", "a. m.", "vorm.", "上午", "午前", "오전"];
const AFTER_NOON: [&str; 8] = ["pm", "p.m.", "p.m", "p. m.", "nachm.", "下午", "午後", "오후"];
/// Greek, Arabic and Vietnamese. These count only as they are written here, and as whole words.
const BEFORE_NOON_EXACT: [&str; 5] = ["π.μ.", "πμ", "ΠΜ", "ص", "SA"];
const AFTER_NOON_EXACT: [&str; 5] = ["μ.μ.", "μμ", "ΜΜ", "م", "CH"];
static HALF_DAYS: Initials = Initials::of(&[&BEFORE_NOON, &AFTER_NOON, &BEFORE_NOON_EXACT, &AFTER_NOON_EXACT]);

/// `15:04`, `15:04:05`, with a fraction after `.` or `,` or milliseconds after `:`, and with `AM` or `PM`.
pub(super) fn with_colons<'a>(text: Text<'a>, context: &Context<'_>) -> Option<(Time, Text<'a>)> {
    let ([hour, minute, second, nanos], rest) = numbers(text)?;
    let (hour, rest) = in_half_day(hour, rest, context)?;
    Some((time(hour, minute, second, nanos)?, rest))
}

/// Like [`with_colons`], also with the half-day in front, as in `오후 3:04:05`, and with units, as in `15時04分05秒`.
pub(super) fn localized<'a>(text: Text<'a>, context: &Context<'_>) -> Option<(Time, Text<'a>)> {
    let behind = |words: &[&str]| words.iter().find_map(|word| text.skip_caseless(word)).map(Text::after_spaces);
    let morning = behind(&BEFORE_NOON);
    let afternoon = behind(&AFTER_NOON);
    let period = DayPeriod::read(text);
    let digits = morning.or(afternoon).or(period.map(|(_, rest)| rest.after_spaces())).unwrap_or(text);
    let ([hour, minute, second, nanos], rest) = numbers(digits).or_else(|| numbers_with_units(digits))?;
    let (hour, rest) = match (morning, afternoon) {
        (Some(_), _) => (hour <= 12).then_some((hour % 12, rest))?,
        (_, Some(_)) => (if hour < 12 { hour + 12 } else { hour }, rest),
        _ if let Some((period, _)) = period => (period.hour(hour)?, rest),
        _ => in_half_day(hour, rest, context)?,
    };
    Some((time(hour, minute, second, nanos)?, rest))
}

fn numbers_with_units(text: Text<'_>) -> Option<([i32; 4], Text<'_>)> {
    let (hour, rest) = text.number_of(2, &["시", "時", "时"])?;
    let (minute, rest) = rest.after_spaces().number_of(2, &["분", "分"])?;
    let (second, rest) = rest.after_spaces().number(1, 2)?;
    let (nanos, rest) = rest.fraction();
    Some(([hour, minute, second, nanos], rest.skip_any(&["초", "秒"])?))
}

/// Hour, minute, second and nanoseconds.
fn numbers(text: Text<'_>) -> Option<([i32; 4], Text<'_>)> {
    let (hour, rest) = text.number(1, 2)?;
    let (minute, rest) = rest.skip(":")?.number(1, 2)?;
    let (second, nanos, rest) = match rest.skip(":").filter(|rest| rest.digits_len() > 0) {
        Some(rest) => {
            let (second, rest) = rest.number(1, 2)?;
            let millis = rest.skip(":").and_then(|rest| rest.number(1, 3)).map(|(millis, rest)| (millis * 1_000_000, rest));
            let (nanos, rest) = millis.unwrap_or_else(|| rest.fraction());
            (second, nanos, rest)
        }
        // With a fraction it would be minutes and seconds.
        None if rest.fraction().1.0.len() < rest.0.len() => return None,
        None => (0, 0, rest),
    };
    Some(([hour, minute, second, nanos], rest))
}

/// `150405`, with a fraction.
pub(super) fn compact<'a>(text: Text<'a>, context: &Context<'_>) -> Option<(Time, Text<'a>)> {
    let (all, rest) = text.number(6, 6)?;
    let (nanos, rest) = rest.fraction();
    let (hour, rest) = in_half_day(all / 10_000, rest, context)?;
    Some((time(hour, all / 100 % 100, all % 100, nanos)?, rest))
}

/// The hour of the day, by the suffix that follows. `None` if the two contradict each other.
fn in_half_day<'a>(hour: i32, text: Text<'a>, context: &Context<'_>) -> Option<(i32, Text<'a>)> {
    let suffix = text.after_gap();
    if context.rules == Rules::Current
        && let Some((period, rest)) = DayPeriod::read(suffix)
        && rest.is_word_end()
        && context.takes(OptionalPart::HalfDay, false)
    {
        return Some((period.hour(hour)?, rest));
    }
    if !HALF_DAYS.may_begin(suffix.0) {
        return Some((hour, text));
    }
    let is_attached = suffix.0.len() == text.0.len();
    let after = |words: &[&str], exact: &[&str]| {
        let rests = words.iter().filter_map(|word| suffix.skip_caseless(word));
        let mut rests = rests.chain(suffix.skip_any(exact).filter(|rest| !rest.0.starts_with(char::is_alphabetic)));
        // `PM-05:00` has a zone, and `_PM_` is a part of a name like that of a file.
        let ends = |rest: &Text<'_>| rest.skip("-").is_some_and(|zone| zone.digits_len() > 1) || (text.0.starts_with('_') && rest.is_end());
        rests.find(|rest| rest.is_word_end() || ends(rest)).filter(|_| context.takes(OptionalPart::HalfDay, is_attached))
    };
    match (after(&BEFORE_NOON, &BEFORE_NOON_EXACT), after(&AFTER_NOON, &AFTER_NOON_EXACT)) {
        (Some(rest), _) => (hour <= 12).then_some((hour % 12, rest)),
        (_, Some(rest)) => Some((if hour < 12 { hour + 12 } else { hour }, rest)),
        _ => Some((hour, text)),
    }
}

fn time(hour: i32, minute: i32, second: i32, nanos: i32) -> Option<Time> {
    // A leap second is treated as second 59.
    Time::new(hour as i8, minute as i8, if second == 60 { 59 } else { second as i8 }, nanos).ok()
}
