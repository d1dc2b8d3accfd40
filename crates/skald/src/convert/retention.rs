//! Retention and deletes. Skald enforces every period that it is given, so one is passed on only if Loki enforced it, and only with all
//! the others: a period that is left out may be the one that keeps some entries longer.

use super::conversion::{Conversion, Fate, NOT_IN_USE, is_off, is_within, path};
use super::input::has_variable;
use super::rules::as_limit;
use serde_json::Value;
use std::time::Duration;

const PERIODS: &str = "limits_config.retention_period retention_stream";
const HOUR: Duration = Duration::from_secs(3600);
/// Indexes on which Loki's compactor does not work.
const OLD_INDEXES: [&str; 7] = ["boltdb", "aws", "aws-dynamo", "gcp", "gcp-columnkey", "bigtable", "cassandra"];
const IN_DOUBT: &str = "see the warning on retention";

pub fn convert(conversion: &mut Conversion) {
    let index = conversion.value("schema_config.configs").as_array().and_then(|configs| configs.last()?.get("store")?.as_str());
    let switch = conversion.value("compactor.retention_enabled");
    let (is_enforced, is_unknown) = (switch == true && index.is_none_or(|index| !OLD_INDEXES.contains(&index)), has_variable(switch));
    let periods = limits(conversion, PERIODS);
    let has_periods = periods.iter().any(|at| !is_off(&conversion.key(*at).value));
    for at in periods {
        match is_enforced || is_unknown {
            true => keep_period(conversion, at, is_unknown.then_some(IN_DOUBT)),
            false => conversion.needless(at, "Loki's compactor did not enforce it"),
        }
    }
    match (is_enforced, is_unknown, has_periods) {
        (true, _, false) => conversion.warn(
            "Retention was on without a period. Loki 3 then keeps everything, and so will Skald. Earlier releases may have kept 31 days.",
        ),
        (_, true, true) => conversion.warn("Retention is commented out, since a variable decides whether Loki enforces it."),
        (false, false, true) => conversion.warn(
            "Retention is left out: Loki had periods, but enforces them only with compactor.retention_enabled. Skald would delete by them.",
        ),
        _ => {}
    }
    if let Some(at) = conversion.find("compactor.retention_enabled") {
        conversion.needless(at, "Skald enforces every period that is set");
    }
    if !is_enforced && !is_unknown {
        table_manager(conversion);
    }
    deletes(conversion, is_enforced);
    limits(conversion, "limits_config.retention_*").into_iter().for_each(|at| conversion.unknown(at));
}

/// The open keys within `pattern`, in `limits_config` and in overrides.
fn limits(conversion: &Conversion, pattern: &str) -> Vec<usize> {
    conversion.open("*").into_iter().filter(|at| is_within(&as_limit(&conversion.key(*at).path), pattern)).collect()
}

fn keep_period(conversion: &mut Conversion, at: usize, held: Option<&'static str>) {
    let mut value = conversion.key(at).value.clone();
    round_up(&mut value);
    for rule in value.as_array_mut().into_iter().flatten() {
        rule.get_mut("period").into_iter().for_each(round_up);
        let selector = rule.get("selector").filter(|selector| !has_variable(selector)).and_then(Value::as_str);
        if selector.is_some_and(|selector| skald_compactor::retention_selector(selector).is_err()) {
            return conversion.unsupported(at, "a selector is not valid");
        }
    }
    conversion.put(at, conversion.same_place(at), value, held);
}

/// Skald's periods are whole hours.
fn round_up(period: &mut Value) {
    let found = period.as_str().and_then(skald_config::parse_duration);
    if let Some(found) = found.filter(|found| !found.as_nanos().is_multiple_of(HOUR.as_nanos())) {
        *period = format!("{}h", found.as_nanos().div_ceil(HOUR.as_nanos())).into();
    }
}

/// The table manager drops index tables. Whether it ran depends on Loki's release and target, which the file does not tell.
fn table_manager(conversion: &mut Conversion) {
    let period = conversion.find("table_manager.retention_period").filter(|at| !is_off(&conversion.key(*at).value));
    let (Some(at), Some(switch)) = (period, conversion.find("table_manager.retention_deletes_enabled")) else { return };
    if conversion.key(switch).value == true {
        let mut period = conversion.key(at).value.clone();
        round_up(&mut period);
        conversion.put(at, path("config.limits_config.retention_period"), period, Some(IN_DOUBT));
        conversion.needless(switch, "Skald enforces every period that is set");
        conversion.warn("The table manager's retention is commented out, since not every Loki runs a table manager. If Loki has no older logs, turn it on.");
    }
}

/// Loki serves its delete API only while retention is enabled.
fn deletes(conversion: &mut Conversion, is_enforced: bool) {
    for at in [limits(conversion, "limits_config.deletion_mode"), conversion.open("compactor.deletion_mode")].concat() {
        let to =
            if conversion.key(at).path[0] == "compactor" { path("config.limits_config.deletion_mode") } else { conversion.same_place(at) };
        match is_enforced {
            true => conversion.put(at, to, conversion.key(at).value.clone(), None),
            false => conversion.needless(at, "Loki takes no deletes without compactor.retention_enabled"),
        }
    }
    limits(conversion, "limits_config.allow_deletes").into_iter().for_each(|at| conversion.unsupported(at, "set deletion_mode instead"));
}

/// Comments out all periods, unless every source of them was seen and converted.
pub fn hold_unless_whole(conversion: &mut Conversion) {
    let is_lost = |(at, fate): (usize, &Option<Fate>)| {
        let path = as_limit(&conversion.key(at).path);
        let may_be_period = is_within(&path, PERIODS) || path == ["limits_config"] || path == ["overrides"];
        // A period of 0 keeps entries for ever.
        let is_dropped = matches!(fate, Some(Fate::Unsupported(_))) || *fate == Some(Fate::Needless(NOT_IN_USE.to_owned()));
        may_be_period && is_dropped
    };
    let is_period = |to: &[String]| is_within(&as_limit(to.strip_prefix(&["config".to_owned()]).unwrap_or(to)), PERIODS);
    if !conversion.settings.iter().any(|(to, setting)| is_period(to) && setting.held.is_none()) {
        return;
    }
    let lost = conversion.fates.iter().enumerate().position(is_lost).map(|at| conversion.key(at).name.clone());
    let Some(source) = lost.or_else(|| super::overrides::unread_source(conversion)) else {
        return conversion.warn(
            "Retention is on, with the periods in these files. If Loki gets others by a flag, such as -runtime-config.file, add them before Skald starts.",
        );
    };
    for (_, setting) in conversion.settings.iter_mut().filter(|(to, setting)| is_period(to) && setting.held.is_none()) {
        setting.held = Some(IN_DOUBT);
        setting.from.into_iter().for_each(|at| conversion.fates[at] = Some(Fate::Kept(format!("commented out: {IN_DOUBT}"))));
    }
    conversion.warn(format!(
        "All retention is commented out, since {source} was not converted, and may keep some logs longer. Turn it on once every tenant has the period that it has in Loki."
    ));
}
