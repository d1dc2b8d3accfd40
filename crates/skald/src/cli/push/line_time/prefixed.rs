//! Times that stand behind a known beginning of a line, or in a notation of their own.

use super::text::Text;
use super::{Context, LineTime, Rules, date, epoch, fields};
use skald_model::Timestamp;
use std::cell::Cell;

/// How the line with a query's time begins in MySQL's slow log.
pub const SLOW_QUERY: &str = "# Time: ";
const LEVELS: [&str; 8] = ["TRACE", "DEBUG", "INFO", "WARNING", "WARN", "ERROR", "FATAL", "CRITICAL"];
const RUBY_LEVELS: [&str; 6] = ["D, [", "I, [", "W, [", "E, [", "F, [", "A, ["];

pub(super) fn time(line: &str, context: &Context<'_>) -> LineTime {
    let text = Text(line);
    let read = |text: Text<'_>| date::instant(text, context).map(|found| found.map(|(at, _)| at));
    if let Some(rest) = text.skip(SLOW_QUERY) {
        // MariaDB writes `260119  9:04:05`.
        return if rest.digits_len() == 6 { read(Text(&format!("20{}", rest.0))) } else { read(rest) };
    }
    if let Some(at) = of_zap(text) {
        return Some(Ok(at));
    }
    if context.rules == Rules::Current {
        if let Some(at) = of_auditd(text).or_else(|| of_json_in_container(text, context)) {
            return Some(Ok(at));
        }
        if let Some(rest) = after_redis_role(text).or_else(|| of_load_balancer(text)).or_else(|| of_uwsgi(text)) {
            return read(rest);
        }
    }
    read(text.skip("[GIN] ").or_else(|| text.skip_any(&RUBY_LEVELS)).or_else(|| after_container(text)).or_else(|| after_level(text))?)
}

/// Seconds since 1970, as `1.7688168005e+09` and a tab.
fn of_zap(text: Text<'_>) -> Option<Timestamp> {
    let (first, rest) = text.number(1, 1)?;
    let (digits, rest) = rest.skip(".")?.until(|byte| !byte.is_ascii_digit());
    rest.skip("e+09")?.skip_any(&["\t", " "])?;
    format!("{first}{digits:0<18.18}").parse().ok().map(Timestamp)
}

/// `type=SYSCALL msg=audit(1768813501.000:1):`, also behind `node=name`.
fn of_auditd(text: Text<'_>) -> Option<Timestamp> {
    let text = text.skip("node=").map_or(text, |name| name.until(|byte| byte == b' ').1.after_spaces());
    let (_, rest) = text.skip("type=")?.until(|byte| byte == b' ');
    epoch(rest.skip(" msg=audit(")?).map(|(at, _)| at)
}

/// `1:M `
fn after_redis_role(text: Text<'_>) -> Option<Text<'_>> {
    text.number_of(7, &[":M ", ":S ", ":C ", ":X "]).map(|(_, rest)| rest)
}

/// The time in `https 2026-01-19T09:05:01.000000Z app/shop/1a2b`, of AWS.
fn of_load_balancer(text: Text<'_>) -> Option<Text<'_>> {
    let (time, rest) = text.skip_any(&["http ", "https ", "h2 ", "grpcs ", "ws ", "wss "])?.until(|byte| byte == b' ');
    rest.skip(" app/").map(|_| Text(time))
}

/// The time in `[pid: 7|app: 0|req: 1/1] ::1 () {30 vars in 500 bytes} [Mon Jan 19 09:05:01 2026]`.
fn of_uwsgi(text: Text<'_>) -> Option<Text<'_>> {
    let (_, rest) = text.skip("[pid: ")?.0.split_once(" bytes} [")?;
    Some(Text(rest.split_once(']')?.0))
}

/// The time that `docker compose logs -t` or `kubectl logs --prefix --timestamps` adds.
fn after_container(text: Text<'_>) -> Option<Text<'_>> {
    // A time without an offset is the program's own, and each container has a zone of its own.
    let (word, _) = after_container_name(text)?.until(|byte| byte <= b' ');
    word.parse::<jiff::Timestamp>().is_ok().then_some(Text(word))
}

/// The time field of a container's line, unless it needs a zone.
fn of_json_in_container(text: Text<'_>, context: &Context<'_>) -> Option<Timestamp> {
    let object = after_container_name(text).filter(|rest| rest.0.starts_with('{'))?;
    let needs_zone = Cell::new(false);
    let at = fields::time(object.0, &Context { reading: None, zone_used: Some(&needs_zone), ..*context })?.ok()?;
    (!needs_zone.get()).then_some(at)
}

/// `web-1  | ` or `[pod/web/app] `.
fn after_container_name(text: Text<'_>) -> Option<Text<'_>> {
    let is_in_name = |c: char| c.is_ascii_alphanumeric() || "_-./@".contains(c);
    match text.skip("[pod/") {
        Some(name) => name.run(is_in_name).1.skip("] "),
        None if text.is_end() => None,
        None => text.run(is_in_name).1.after_spaces().skip("| "),
    }
}

/// Log4j's `[INFO ] `, `INFO ` and `INFO  [main] `.
fn after_level(text: Text<'_>) -> Option<Text<'_>> {
    let rest = match text.skip("[") {
        Some(inner) => inner.after_spaces().skip_any(&LEVELS)?.after_spaces().skip("]")?,
        None => text.skip_any(&LEVELS)?.skip(" ")?,
    };
    let rest = rest.after_spaces();
    match rest.skip("[") {
        Some(time) if time.digits_len() == 4 => Some(time),
        Some(thread) => thread.until(|byte| byte == b']').1.skip("] "),
        None => Some(rest),
    }
}
