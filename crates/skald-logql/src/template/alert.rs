//! Extra functions for alert templates, as in Prometheus.

use super::functions::text;
use super::signature::{Kind, Pure, Run, Signature};
use super::strings;
use super::value::{Map, Value};
use super::{lookups, numbers};
use crate::units::parse_duration;
use regex::bytes::Regex;
use std::collections::HashMap;
use std::sync::LazyLock;

type Got = Result<Value, String>;

const ARGS_MAX: usize = 16;
const LARGE: [&str; 9] = ["", "k", "M", "G", "T", "P", "E", "Z", "Y"];
const SMALL: [&str; 9] = ["", "m", "u", "n", "p", "f", "a", "z", "y"];

pub(super) static FUNCTIONS: LazyLock<HashMap<&'static str, Signature>> = LazyLock::new(|| {
    use Kind::{Any, Text};
    let pure: [(&str, &'static [Kind], Pure); 15] = [
        ("humanize", &[Any], |args| of_number(&args[0], humanized)),
        ("humanize1024", &[Any], |args| of_number(&args[0], humanized_1024)),
        ("humanizeDuration", &[Any], |args| of_number(&args[0], humanized_duration)),
        ("humanizePercentage", &[Any], |args| of_number(&args[0], |value| short(value * 100.0) + "%")),
        ("humanizeTimestamp", &[Any], |args| of_number(&args[0], humanized_time)),
        ("parseDuration", &[Text], parsed_duration),
        ("toUpper", &[Text], strings::upper),
        ("toLower", &[Text], strings::lower),
        ("stripPort", &[Text], |args| Ok(Value::text(host(text(&args[0]))))),
        ("stripDomain", &[Text], |args| Ok(Value::text(&without_domain(text(&args[0]))))),
        ("toTime", &[Any], |args| Ok(super::functions::time((numbers::float(&args[0]) * 1e9) as i64))),
        ("urlQueryEscape", &[Text], strings::url_encode),
        ("graphLink", &[Text], |args| link(args, 0)),
        ("tableLink", &[Text], |args| link(args, 1)),
        ("safeHtml", &[Text], |args| Ok(args[0].clone())),
    ];
    let mut functions: HashMap<&'static str, Signature> = HashMap::new();
    functions.extend(pure.map(|(name, fixed, run)| (name, Signature { fixed, rest: None, run: Run::Pure(run) })));
    let replace = |regex: &Regex, args: &[Value]| strings::regex_replace(regex, &[args[1].clone(), args[0].clone()]);
    functions.insert("reReplaceAll", Signature { fixed: &[Text, Text, Text], rest: None, run: Run::Pattern(replace) });
    let matches = |regex: &Regex, args: &[Value]| Ok(Value::Bool(regex.is_match(text(&args[0]).as_bytes())));
    functions.insert("match", Signature { fixed: &[Text, Text], rest: None, run: Run::Pattern(matches) });
    functions.insert("args", Signature { fixed: &[], rest: Some(Any), run: Run::Pure(numbered) });
    functions.extend(lookups::FUNCTIONS.map(|(name, fixed, run)| (name, Signature { fixed, rest: None, run })));
    functions
});

fn link(args: &[Value], tab: u8) -> Got {
    Ok(Value::text(&format!("/graph?g0.expr={}&g0.tab={tab}", strings::url_encode(args)?)))
}

/// `args`: a map with `arg0`, `arg1` and so on. Its results do not nest, or a loop could build a value of any depth and size.
fn numbered(args: &[Value]) -> Got {
    if args.len() > ARGS_MAX || args.iter().any(|arg| matches!(arg, Value::Map(map) if !map.labels && map.members.contains_key("arg0"))) {
        return Err(format!("takes up to {ARGS_MAX} values, and no result of args"));
    }
    let members = args.iter().enumerate().map(|(at, arg)| (format!("arg{at}").into(), arg.clone())).collect();
    Ok(Value::Map(Map { members, labels: false }.into()))
}

fn of_number(value: &Value, say: fn(f64) -> String) -> Got {
    let number = match value {
        Value::Text(text) => text.trim().parse().map_err(|_| format!("strconv.ParseFloat: parsing {text:?}: invalid syntax"))?,
        other => numbers::float(other),
    };
    Ok(Value::text(&say(number)))
}

/// As Go's `%.4g`.
fn short(value: f64) -> String {
    if value.is_nan() {
        return "NaN".to_owned();
    }
    if value.is_infinite() {
        return if value > 0.0 { "+Inf" } else { "-Inf" }.to_owned();
    }
    let scientific = format!("{value:.3e}");
    let Some((digits, exponent)) = scientific.split_once('e') else { return scientific };
    let exponent: i32 = exponent.parse().unwrap_or_default();
    let trimmed = |text: &str| match text.contains('.') {
        true => text.trim_end_matches('0').trim_end_matches('.').to_owned(),
        false => text.to_owned(),
    };
    if (-4..4).contains(&exponent) {
        return trimmed(&format!("{value:.*}", (3 - exponent) as usize));
    }
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{}e{sign}{:02}", trimmed(digits), exponent.abs())
}

/// Scales a number to between 1 and `base` and returns it with its unit prefix.
fn scaled(mut value: f64, base: f64, prefixes: &[&'static str]) -> (f64, &'static str) {
    let mut last = "";
    for prefix in prefixes {
        last = prefix;
        if value.abs() < base {
            break;
        }
        if Some(prefix) != prefixes.last() {
            value /= base;
        }
    }
    (value, last)
}

fn scaled_up(mut value: f64) -> (f64, &'static str) {
    for prefix in SMALL {
        if value.abs() >= 1.0 || prefix == "y" {
            return (value, prefix);
        }
        value *= 1000.0;
    }
    (value, "y")
}

fn humanized(value: f64) -> String {
    if value == 0.0 || !value.is_finite() {
        return short(value);
    }
    let (value, prefix) = if value.abs() >= 1.0 { scaled(value, 1000.0, &LARGE) } else { scaled_up(value) };
    short(value) + prefix
}

fn humanized_1024(value: f64) -> String {
    if value.abs() <= 1.0 || !value.is_finite() {
        return short(value);
    }
    let (value, prefix) = scaled(value, 1024.0, &["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei", "Zi", "Yi"]);
    short(value) + prefix
}

fn humanized_duration(value: f64) -> String {
    if !value.is_finite() {
        return short(value);
    }
    if value == 0.0 {
        return "0s".to_owned();
    }
    if value.abs() < 1.0 {
        let (value, prefix) = scaled_up(value);
        return format!("{}{prefix}s", short(value));
    }
    let (sign, whole) = (if value < 0.0 { "-" } else { "" }, value.abs() as i64);
    let (days, hours, minutes, seconds) = (whole / 86_400, whole / 3600 % 24, whole / 60 % 60, whole % 60);
    match (days, hours, minutes) {
        (0, 0, 0) => format!("{}s", short(value)),
        (0, 0, _) => format!("{sign}{minutes}m {seconds}s"),
        (0, ..) => format!("{sign}{hours}h {minutes}m {seconds}s"),
        _ => format!("{sign}{days}d {hours}h {minutes}m {seconds}s"),
    }
}

fn humanized_time(value: f64) -> String {
    if !value.is_finite() {
        return short(value);
    }
    super::functions::time((value * 1e9) as i64).to_string()
}

fn parsed_duration(args: &[Value]) -> Got {
    parse_duration(text(&args[0])).map(|duration| Value::Float(duration.as_secs_f64())).map_err(|error| error.to_string())
}

/// `host:port` and `[host]:port` without the port.
fn host(text: &str) -> &str {
    let Some((host, port)) = text.rsplit_once(':') else { return text };
    let is_port = !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit());
    match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(inner) if is_port => inner,
        None if is_port && !host.contains(':') => host,
        _ => text,
    }
}

/// Strips the domain from a host name, keeping the port. IP addresses are unchanged.
fn without_domain(text: &str) -> String {
    let name = host(text);
    if name.parse::<std::net::IpAddr>().is_ok() {
        return text.to_owned();
    }
    let port = text.strip_prefix(name).unwrap_or_default();
    format!("{}{port}", name.split('.').next().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use crate::template::{Dialect, LabelMap, Subject, Template};

    #[track_caller]
    fn check(template: &str, want: &str) {
        let labels = [("job", "web"), ("instance", "db.example.com:9100")];
        let alert = LabelMap::of_alert(&labels, 1234.5678, &[("cluster", "eu")], "http://skald");
        let render = |template: Template| template.render(Subject { line: b"", timestamp: 0, now: 0, labels: &alert });
        assert_eq!(Template::compile("alert", template, Dialect::Alert).and_then(render).as_deref(), Ok(want), "{template}");
    }

    #[test]
    fn templates_see_labels_value_and_what_is_outside() {
        check("{{ $labels.job }} on {{ .Labels.instance }}: {{ $value }}", "web on db.example.com:9100: 1234.5678");
        check("{{ $labels.none }}{{ $externalLabels.cluster }} {{ $externalURL }}", "eu http://skald");
        check("{{ range $name, $value := $labels }}{{ $name }};{{ end }}", "instance;job;");
        check(r#"{{ if gt $value 1000.0 }}high{{ end }} {{ printf "%.1f" $value }}"#, "high 1234.6");
        check(r#"{{ define "t" }}{{ .arg1 }}{{ .arg0 }}{{ end }}{{ template "t" (args 1 "a") }}"#, "a1");
        check(r#"{{ tableLink "a > 1" }} {{ (toTime 86400).Unix }}"#, "/graph?g0.expr=a+%3E+1&g0.tab=1 86400");
    }

    #[test]
    fn numbers_are_written_for_people() {
        check("{{ $value | humanize }} {{ humanize 0.0 }} {{ humanize 0.0123 }} {{ humanize 123456789.0 }}", "1.235k 0 12.3m 123.5M");
        check("{{ humanize1024 1048576.0 }} {{ humanize1024 0.5 }}", "1Mi 0.5");
        check(
            "{{ humanizeDuration 93784.0 }} {{ humanizeDuration 59.5 }} {{ humanizeDuration 0.002 }} {{ humanizeDuration 3600.0 }}",
            "1d 2h 3m 4s 59.5s 2ms 1h 0m 0s",
        );
        check("{{ humanizePercentage 0.12345 }} {{ humanizeTimestamp 1768816800.0 }}", "12.35% 2026-01-19 10:00:00 +0000 UTC");
        check(r#"{{ parseDuration "1h30m" }} {{ "7" | humanize }}"#, "5400 7");
    }

    #[test]
    fn texts_are_cut_and_changed() {
        check("{{ $labels.instance | stripPort }} {{ $labels.instance | stripDomain }}", "db.example.com db:9100");
        check(r#"{{ stripPort "[::1]:80" }} {{ stripDomain "10.0.0.1:80" }}"#, "::1 10.0.0.1:80");
        check(r#"{{ reReplaceAll "(.*):.*" "$1" $labels.instance }} {{ match "^db" $labels.instance }}"#, "db.example.com true");
        check("{{ $labels.job | toUpper }} {{ title $labels.job }}", "WEB Web");
    }
}
