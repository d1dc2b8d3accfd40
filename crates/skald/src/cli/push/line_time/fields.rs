//! The time field of a line of JSON or logfmt.

use super::text::{Initials, Text};
use super::{Context, LineTime, Rules, Unread, instant};
use crate::cli::json_object::{Members, text_of};
use serde_json::value::RawValue;
use skald_model::Timestamp;
use std::borrow::Cow;

/// Names of the field, in any case. The first that holds a time wins, so those that mean nothing else come first.
const NAMES: [&str; 22] = [
    "@timestamp",
    "@t",
    "__REALTIME_TIMESTAMP",
    "time_iso8601",
    "time_local",
    "asctime",
    "timeMillis",
    "StartUTC",
    "time",
    "timestamp",
    "ts",
    "t",
    "_time",
    "datetime",
    "date",
    "msec",
    "eventTime",
    "start_time",
    "instant",
    "stageTimestamp",
    "requestReceivedTimestamp",
    "TimeCreated",
];
static INITIALS: Initials = Initials::of(&[&NAMES]);

pub(super) fn time(line: &str, context: &Context<'_>) -> LineTime {
    if line.starts_with('{') { of_object(&Members::of(line).ok()?, context) } else { best(of_logfmt(line), context) }
}

/// The time in the top level of an object.
pub fn of_object(members: &Members<'_>, context: &Context<'_>) -> LineTime {
    best(members.0.iter().rev().filter_map(|(name, value)| Some((rank(name)?, unwrapped(value)))).collect(), context)
}

/// The time that a value of JSON is.
///
/// # Errors
/// It is none, or leaves a doubt.
pub fn of_value(value: &RawValue, context: &Context<'_>) -> Result<Timestamp, Unread> {
    whole(unwrapped(value).trim(), context)
}

/// The time among values, each with the rank of its name.
fn best(mut fields: Vec<(usize, Cow<'_, str>)>, context: &Context<'_>) -> LineTime {
    let known_names = match context.rules {
        Rules::Legacy => 18,
        Rules::English => 21,
        Rules::Current => NAMES.len(),
    };
    fields.retain(|(place, _)| *place < known_names);
    // A number in `time` may be a duration in nanoseconds.
    let is_weak = |place: usize, value: &str| NAMES[place] == "time" && value.parse::<f64>().is_ok();
    fields.sort_by_key(|(place, value)| if is_weak(*place, value) { (rank("ts"), true) } else { (Some(*place), false) });
    let mut unread = None;
    for (_, value) in &fields {
        match whole(value.trim(), context) {
            Ok(at) => return Some(Ok(at)),
            // It may be a duration, as in `time=3ms`.
            Err(Unread::Form) => unread = Some(Err(Unread::Form)),
            Err(why) => return Some(Err(why)),
        }
    }
    of_date_and_time(&fields, context).or(unread)
}

/// The time in a field `date` and a field `time` with the time of day.
fn of_date_and_time(fields: &[(usize, Cow<'_, str>)], context: &Context<'_>) -> LineTime {
    let value = |name: &str| fields.iter().find(|(place, _)| NAMES[*place] == name).map(|(_, value)| value.trim());
    let date = value("date").filter(|_| context.rules != Rules::Legacy)?;
    // Without a colon it may be a duration.
    let time = value("time").filter(|time| time.contains(':'))?;
    Some(whole(&format!("{date} {time}"), context))
}

/// The place of `name` among the usual names of a time.
pub fn rank(name: &str) -> Option<usize> {
    INITIALS.may_begin(name).then(|| NAMES.iter().position(|known| known.eq_ignore_ascii_case(name)))?
}

/// A value that is a time and nothing else: what is left over may be its zone.
///
/// # Errors
/// It is none, or leaves a doubt.
pub fn whole(value: &str, context: &Context<'_>) -> Result<Timestamp, Unread> {
    let value = dotnet_millis(value).filter(|_| context.rules == Rules::Current).unwrap_or(value);
    // Go writes some floats as 1.7688168e+09.
    let float = memchr::memchr2(b'e', b'E', value.as_bytes())
        .is_some()
        .then(|| value.parse::<f64>().ok())
        .flatten()
        .filter(|number| *number < 1e19);
    let plain = float.map(|number| number.to_string());
    let (at, rest) = instant(Text(plain.as_deref().unwrap_or(value)), context).ok_or(Unread::Form)??;
    // Go's `time.Time` prints its monotonic reading last.
    if rest.0.is_empty() || rest.0.starts_with(" m=") { Ok(at) } else { Err(Unread::Form) }
}

/// The number in `/Date(1768813501000)/`. It is in UTC even if an offset follows.
fn dotnet_millis(value: &str) -> Option<&str> {
    value.strip_prefix("/Date(")?.strip_suffix(")/")?.split(['+', '-']).next().filter(|millis| millis.len() == 13)
}

/// The text of a value, also within MongoDB's `{"$date": …}` and Log4j's `{"epochSecond": …, "nanoOfSecond": …}`.
fn unwrapped(value: &RawValue) -> Cow<'_, str> {
    let Some(Ok(inner)) = value.get().starts_with('{').then(|| Members::of(value.get())) else { return text_of(value) };
    if let (Some(seconds), Some(nanos)) = (inner.get("epochSecond"), inner.get("nanoOfSecond")) {
        return format!("{}.{:0>9}", text_of(seconds), text_of(nanos)).into();
    }
    text_of(inner.get("$date").unwrap_or(value))
}

/// Of the pairs that a line begins with, the values that may be the time, with the rank of their name.
fn of_logfmt(line: &str) -> Vec<(usize, Cow<'_, str>)> {
    let (mut text, mut ranked) = (Text(line), Vec::new());
    loop {
        let (name, rest) = text.until(|byte| byte <= b' ' || byte == b'=' || byte == b'"');
        let Some(rest) = rest.skip("=").filter(|_| !name.is_empty()) else { return ranked };
        let (value, rest) = rest.skip("\"").map_or_else(|| unquoted(rest), quoted);
        ranked.extend(rank(name).map(|rank| (rank, value.into())));
        text = rest.after_spaces();
    }
}

/// Up to the next pair, since some programs do not quote `2006-01-02 15:04:05 +0100`.
fn unquoted(text: Text<'_>) -> (&str, Text<'_>) {
    let (bytes, mut searched) = (text.0.as_bytes(), 0);
    let next_pair = memchr::memchr_iter(b'=', bytes).find_map(|sign| {
        let start = std::mem::replace(&mut searched, sign);
        Some(start + memchr::memrchr(b' ', &bytes[start..sign])?)
    });
    let (value, rest) = text.0.split_at(next_pair.unwrap_or(bytes.len()));
    (value, Text(rest))
}

/// Up to the closing quote.
fn quoted(text: Text<'_>) -> (&str, Text<'_>) {
    let end = skald_model::json_string::closing_quote(text.0.as_bytes(), 0);
    end.map_or((text.0, Text("")), |end| (&text.0[..end], Text(&text.0[end + 1..])))
}
