//! The methods of Go's times that templates call: `{{ __timestamp__.Format "15:04" }}`.

use super::dates::Time;
use super::functions::text;
use super::numbers::int;
use super::signature::Kind;
use super::value::{Named, Value};

/// A method of times.
pub(super) struct Method {
    /// Parameter types.
    pub(super) takes: &'static [Kind],
    pub(super) run: fn(&Time, &[Value]) -> Value,
}

const MONTHS: [&str; 12] =
    ["January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November", "December"];
const WEEKDAYS: [&str; 7] = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

impl Method {
    pub(super) fn named(name: &str) -> Option<Self> {
        let (takes, run): (&'static [Kind], fn(&Time, &[Value]) -> Value) = match name {
            "Format" => (&[Kind::Text], |time, args| Value::text(&time.format(text(&args[0])))),
            "String" => (&[], |time, _| Value::text(&time.to_string())),
            "Unix" => (&[], |time, _| since_1970(time, 1_000_000_000)),
            "UnixMilli" => (&[], |time, _| since_1970(time, 1_000_000)),
            "UnixMicro" => (&[], |time, _| since_1970(time, 1_000)),
            "UnixNano" => (&[], |time, _| since_1970(time, 1)),
            "Year" => (&[], |time, _| Value::Int(time.zoned().year().into())),
            "Month" => (&[], |time, _| named("time.Month", time.zoned().month(), MONTHS[time.zoned().month() as usize - 1])),
            "Day" => (&[], |time, _| Value::Int(time.zoned().day().into())),
            "YearDay" => (&[], |time, _| Value::Int(time.zoned().day_of_year().into())),
            "Weekday" => (&[], |time, _| {
                let day = time.zoned().weekday().to_sunday_zero_offset();
                named("time.Weekday", day, WEEKDAYS[day as usize])
            }),
            "Hour" => (&[], |time, _| Value::Int(time.zoned().hour().into())),
            "Minute" => (&[], |time, _| Value::Int(time.zoned().minute().into())),
            "Second" => (&[], |time, _| Value::Int(time.zoned().second().into())),
            "Nanosecond" => (&[], |time, _| Value::Int(time.zoned().subsec_nanosecond().into())),
            // The zone of the server is UTC.
            "UTC" | "Local" => (&[], |time, _| Value::Time(time.in_zone("UTC"))),
            "IsZero" => (&[], |time, _| Value::Bool(time.is_zero())),
            "Add" => (&[Kind::Int], |time, args| Value::Time(time.plus(int(&args[0])))),
            "AddDate" => {
                (&[Kind::Int, Kind::Int, Kind::Int], |time, args| Value::Time(time.plus_date(int(&args[0]), int(&args[1]), int(&args[2]))))
            }
            "After" => (&[Kind::Time], |time, args| compared(time, args, |one, other| one > other)),
            "Before" => (&[Kind::Time], |time, args| compared(time, args, |one, other| one < other)),
            "Equal" => (&[Kind::Time], |time, args| compared(time, args, |one, other| one == other)),
            _ => return None,
        };
        Some(Method { takes, run })
    }
}

fn since_1970(time: &Time, unit: i128) -> Value {
    Value::Int(i64::try_from(time.nanos().div_euclid(unit)).unwrap_or(i64::MAX))
}

fn named(type_name: &'static str, number: i8, name: &'static str) -> Value {
    Value::Named(Named { type_name, number: number.into(), name })
}

fn compared(time: &Time, args: &[Value], holds: fn(i128, i128) -> bool) -> Value {
    Value::Bool(matches!(&args[0], Value::Time(other) if holds(time.nanos(), other.nanos())))
}
