//! Finds the time of a line. A time is read rightly or not at all: whatever leaves a doubt is [`Unread`].

mod clock;
mod date;
mod day_period;
mod fields;
mod form;
mod localized;
mod prefixed;
mod text;
mod zone;

use clap::ValueEnum;
pub use fields::{of_object, of_value, rank, whole};
pub use form::Form;
use form::{OptionalPart, PartChoice};
use jiff::tz::TimeZone;
pub use prefixed::SLOW_QUERY;
use serde::{Deserialize, Serialize};
use skald_model::Timestamp;
use std::borrow::Cow;
use std::cell::Cell;
use text::Text;

/// How far into a line a time of day counts as that of the line, in bytes.
const HEAD_LEN: usize = 48;
/// How far into a line of an access log its time may begin, in bytes.
const ACCESS_HEAD_LEN: usize = 256;

/// The order of a date's numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DateOrder {
    Ymd,
    Dmy,
    Mdy,
}

/// How records become entries. An import is finished by the rules with which it was begun, or some lines would be stored twice.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rules {
    /// Of a state file that names none: each line is an entry, and fewer forms of time are known.
    #[default]
    #[serde(rename = "lines")]
    Legacy,
    /// Of release 0.4: dates are English, fewer programs are known, and bytes that cannot be decoded are replaced.
    #[serde(rename = "formats")]
    English,
    #[serde(rename = "languages")]
    Current,
}

/// What is known of a line besides its text.
#[derive(Debug, Clone, Copy)]
pub struct Context<'a> {
    pub now: Timestamp,
    /// For times without a zone, and for abbreviations of several zones.
    pub zone: &'a TimeZone,
    pub order: Option<DateOrder>,
    /// For each [`DateOrder`], whether an earlier date of the file could be read in no other.
    pub proven_orders: Option<&'a [Cell<bool>; 3]>,
    /// Set when a date is met that has a [`DateOrder`], such as `01/02/2026`.
    pub order_used: Option<&'a Cell<bool>>,
    /// The time of the line before, which tells the two passes apart when clocks go back.
    pub before: Option<Timestamp>,
    /// Set by [`Form`]. Without it, all that looks like a part of the time is one.
    pub reading: Option<&'a PartChoice>,
    /// Set when a time is read in `zone`.
    pub zone_used: Option<&'a Cell<bool>>,
    pub rules: Rules,
}

impl Context<'_> {
    /// Whether `part`, which the line seems to have, belongs to its time. It `is_certain` if no message begins that way.
    fn takes(&self, part: OptionalPart, is_certain: bool) -> bool {
        self.reading.is_none_or(|reading| reading.takes(part, is_certain))
    }
}

/// Why a line's time was not read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unread {
    #[error("its form is not known")]
    Form,
    #[error("the zone {0:?} is ambiguous or not known: name it with --timezone, such as America/Chicago or +08:00")]
    Zone(String),
    #[error("the date {0:?} is ambiguous: set --date-order to ymd, dmy or mdy")]
    Order(String),
    #[error("it begins with a number that is far from the file's written dates")]
    Number,
}

/// The outcome for a line. `None` if it has no time, like a line of a stack trace.
pub type LineTime = Option<Result<Timestamp, Unread>>;

/// The time that `line` begins with, or has in its time field as JSON, logfmt or a line of an access log.
fn time(line: &str, context: &Context<'_>) -> LineTime {
    let line = &*without_colours(line);
    if let Some(found) = leading(line, context) {
        return Some(found);
    }
    if context.rules != Rules::Legacy
        && let Some(found) = prefixed::time(line, context)
    {
        return Some(found);
    }
    // Quotes or brackets show where these times end.
    let enclosed = &Context { reading: None, ..*context };
    if let Some(found) = fields::time(line, enclosed) {
        return context.takes(OptionalPart::Field, false).then_some(found);
    }
    of_access_log(line, enclosed).or_else(|| has_time_of_day(line).then_some(Err(Unread::Form)))
}

/// Whether `line` begins with what may be a time since 1970, or an id of as many digits.
pub fn begins_with_number(line: &str) -> bool {
    epoch(Text(line.trim_start_matches(['[', '(', '"']))).is_some()
}

/// Programs that think they write to a terminal put codes such as `ESC[32m` around the time.
fn without_colours(line: &str) -> Cow<'_, str> {
    let Some((plain, coded)) = memchr::memchr(0x1b, line.as_bytes()).and_then(|_| line.split_once("\x1b[")) else { return line.into() };
    let parts = coded.split("\x1b[").map(|part| part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';'));
    std::iter::once(plain).chain(parts.map(|part| part.strip_prefix('m').unwrap_or(part))).collect()
}

fn leading(line: &str, context: &Context<'_>) -> LineTime {
    let text = Text(line);
    // Syslog as it is sent: `<34>`, or `<34>1 `.
    let priority = text.skip("<").and_then(|rest| rest.number(1, 3)).and_then(|(_, rest)| rest.skip(">"));
    let text = priority.map_or(text, |rest| rest.skip("1 ").unwrap_or(rest));
    let text = before_syslog_host(text.0).map_or(text, Text);
    Some(instant(text.skip_any(&["[", "(", "\""]).unwrap_or(text), context)?.map(|(at, _)| at))
}

/// The time of `Jan 19 15:04:05 host tag[1]:`. A host named `pm` or `cet` is on every line, so their number proves nothing.
fn before_syslog_host(line: &str) -> Option<&str> {
    let (time, rest) = line.split_at_checked(15).filter(|(time, _)| time.as_bytes()[3] == b' ' && time.as_bytes()[12] == b':')?;
    let mut words = rest.strip_prefix(' ')?.split(' ');
    let (host, tag) = (words.next()?, words.next()?.strip_suffix(':')?);
    let is_lower = |word: &str| word.starts_with(|c: char| c.is_ascii_lowercase());
    let has_process = tag.ends_with(']') && !tag.starts_with('[');
    let is_name = host.bytes().all(|byte| byte.is_ascii_alphabetic()) && !["UTC", "GMT"].contains(&host);
    (is_name && (has_process || (is_lower(host) && is_lower(tag)))).then_some(time)
}

/// `client - user [19/Jan/2026:10:00:00 +0000]`, also with other fields in front or another form of time.
fn of_access_log(line: &str, context: &Context<'_>) -> LineTime {
    let head = &line.as_bytes()[..line.len().min(ACCESS_HEAD_LEN)];
    let spaces = memchr::memchr_iter(b'[', head).filter_map(|bracket| bracket.checked_sub(1));
    spaces.filter(|at| head[*at] == b' ' && !line.starts_with(char::is_whitespace)).find_map(|at| {
        let text = Text(&line[at + 2..]);
        let is_common = text.0.as_bytes().get(11) == Some(&b':') && text.0.as_bytes()[2] == b'/';
        let found = (is_common || line[..at].contains(" - ")).then(|| instant(text, context))??;
        found.map(|(at, rest)| rest.skip("] \"").or(rest.skip("]").filter(|_| is_common)).map(|_| at)).transpose()
    })
}

/// The time at the start of `text`, and what follows it.
fn instant<'a>(text: Text<'a>, context: &Context<'_>) -> Option<Result<(Timestamp, Text<'a>), Unread>> {
    let found = epoch(text).map(Ok).or_else(|| date::instant(text, context))?;
    found.map(|(at, rest)| (at.0 > 0).then_some((at, rest))).transpose()
}

/// 10 digits are seconds, 13 milliseconds, 16 microseconds and 19 nanoseconds. A fraction may follow.
fn epoch(text: Text<'_>) -> Option<(Timestamp, Text<'_>)> {
    let len = text.digits_len();
    let unit = match len {
        10 => 1_000_000_000,
        13 => 1_000_000,
        16 => 1_000,
        19 => 1,
        _ => return None,
    };
    let rest = Text(&text.0[len..]);
    // A comma after it parts the columns of a table.
    let (fraction, rest) = if rest.0.starts_with('.') { rest.fraction() } else { (0, rest) };
    let at = text.0[..len].parse::<i64>().ok()?.checked_mul(unit)?.checked_add(i64::from(fraction) * unit / 1_000_000_000)?;
    rest.is_end().then_some((Timestamp(at), rest))
}

/// Whether a line that is not indented has something like `10:00:00` near its start.
fn has_time_of_day(line: &str) -> bool {
    let head = &line.as_bytes()[..line.len().min(HEAD_LEN)];
    let is_time = |bytes: &[u8]| bytes.iter().zip(b"0:00:00").all(|(byte, want)| byte == want || (*want == b'0' && byte.is_ascii_digit()));
    !line.starts_with(char::is_whitespace) && head.windows(7).any(is_time)
}

#[cfg(test)]
mod tests;
