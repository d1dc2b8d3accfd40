//! Dates as programs write them in Korean, Japanese, Chinese and German.

use super::date::{self, JOINTS, MONTHS, WrittenDate};
use super::text::Text;
use super::{Context, Rules, clock};
use jiff::civil::Time;

const GERMAN_MONTHS: [&str; 12] =
    ["Januar", "Februar", "März", "April", "Mai", "Juni", "Juli", "August", "September", "Oktober", "November", "Dezember"];
const IRREGULAR_MONTHS: [(&str, i32); 5] = [("Jänner", 1), ("Jän", 1), ("März", 3), ("Mär", 3), ("Mrz", 3)];
const GERMAN_WEEKDAYS: [&str; 7] = ["Montag", "Dienstag", "Mittwoch", "Donnerstag", "Freitag", "Samstag", "Sonntag"];
const CHINESE_MONTHS: [&str; 12] = ["一月", "二月", "三月", "四月", "五月", "六月", "七月", "八月", "九月", "十月", "十一月", "十二月"];
const MONTH_UNITS: [&str; 2] = ["월", "月"];
/// All that the names of weekdays are made of, as in `목요일`, `(木)` and `星期四`.
const WEEKDAY_CHARACTERS: &str = "()월화수목금토일요月火水木金土日曜星期周週一二三四五六";

/// The date and the time of day at the start of `text`, and what follows them.
pub(super) fn date_and_time<'a>(text: Text<'a>, context: &Context<'_>) -> Option<(WrittenDate<'a>, Time, Text<'a>)> {
    if context.rules != Rules::Current {
        return None;
    }
    [year_first, month_first, day_first, date::numeric].iter().find_map(|form| {
        let (written, rest) = form(text)?;
        let (weekday, after_weekday) = rest.after_spaces().run(|c| WEEKDAY_CHARACTERS.contains(c));
        let rest = if weekday.is_empty() { rest } else { after_weekday };
        let (time, rest) = JOINTS.iter().chain(&[" um ", "\u{2009}", ""]).find_map(|joint| clock::localized(rest.skip(joint)?, context))?;
        Some((written, time, rest))
    })
}

/// `1월`, `一月`, `März` or `Jan.`, as a number from 1.
pub(super) fn month(text: Text<'_>) -> Option<(i32, Text<'_>)> {
    // The C library pads the number with a space.
    let numbered = text.skip(" ").map_or_else(|| text.number_of(2, &MONTH_UNITS), |rest| rest.number_of(1, &MONTH_UNITS));
    let chinese = || (1..).zip(CHINESE_MONTHS).find_map(|(number, name)| Some((number, text.skip(name)?)));
    let irregular = || IRREGULAR_MONTHS.iter().find_map(|(name, number)| Some((*number, text.skip(name)?)));
    let named = || text.name(&MONTHS).or_else(|| text.name(&GERMAN_MONTHS));
    let (number, rest) = numbered.or_else(chinese).or_else(irregular).or_else(named)?;
    Some((number, rest.skip(".").unwrap_or(rest)))
}

/// `2026년 1월 19일`, `2026年1月19日` and `2026. 1. 19.`
fn year_first(text: Text<'_>) -> Option<(WrittenDate<'_>, Text<'_>)> {
    let (year, rest) = text.number(4, 4)?;
    let (month, rest) = rest.skip_any(&["년", "年", "."])?.after_spaces().number_of(2, &["월", "月", "."])?;
    let (day, rest) = rest.after_spaces().number(1, 2)?;
    Some((WrittenDate::Plain(Some(year), month, day), rest.skip_any(&["일", "日", "."]).unwrap_or(rest)))
}

/// Java's `1월 19, 2026`, and the journal's `Mär 19`.
fn month_first(text: Text<'_>) -> Option<(WrittenDate<'_>, Text<'_>)> {
    let (month, rest) = month(text)?;
    let (day, rest) = rest.skip(" ")?.after_spaces().number(1, 2)?;
    let year = rest.skip_any(&[", ", " "]).and_then(|rest| rest.number(4, 4));
    Some((WrittenDate::Plain(year.map(|(year, _)| year), month, day), year.map_or(rest, |(_, rest)| rest)))
}

/// `Montag, 19. Januar 2026` and `19-1월-2026`.
fn day_first(text: Text<'_>) -> Option<(WrittenDate<'_>, Text<'_>)> {
    const BETWEEN: [&str; 4] = [". ", " ", "-", "/"];
    let weekday = GERMAN_WEEKDAYS.iter().find_map(|name| text.skip_any(&[name, &name[..2]])?.skip_any(&["., ", ", ", " "]));
    let (day, rest) = weekday.unwrap_or(text).number(1, 2)?;
    let (month, rest) = month(rest.skip_any(&BETWEEN)?)?;
    let (year, rest) = rest.skip_any(&BETWEEN)?.number(4, 4)?;
    Some((WrittenDate::Plain(Some(year), month, day), rest))
}
