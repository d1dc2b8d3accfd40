use super::line_time::{self, Context, DateOrder, Form, Rules, Unread};
use super::ties::TieBreaker;
use crate::cli::json_object::Members;
use jiff::tz::TimeZone;
use serde_json::value::RawValue;
use skald_model::Timestamp;
use std::cell::Cell;
use std::time::Duration;

/// How many distinct times are remembered by default: the seconds of ten days.
const TIMES_MAX: usize = 900_000;
/// How far from a written date a bare number may be and still count as a time, in nanoseconds.
const NUMBER_APART_MAX: u64 = 26 * 3_600_000_000_000;

/// Where a line's time is from.
#[derive(Debug, PartialEq, Eq)]
pub enum Origin {
    /// From the line, or from the clock if there is no other.
    Own,
    /// The line has none, and follows its neighbour.
    Inherited,
    /// The line has one that was not read. It is treated like a line without.
    Unread(Unread),
}

/// What the beginning of a file shows.
pub struct Survey {
    /// Its first time, or the number of that line and the option that it needs.
    pub first: Result<Option<Timestamp>, (usize, Unread)>,
    /// Whether it has only one time, and that is recent.
    has_just_begun: bool,
    needs_date_order: bool,
    form: Form,
    lines: usize,
}

/// Assigns a timestamp to each line.
pub struct Stamper {
    /// Whether to parse timestamps from the lines.
    parse: bool,
    zone: TimeZone,
    zone_used: Cell<bool>,
    rules: Rules,
    order_of_dates: Option<DateOrder>,
    proven_orders: [Cell<bool>; 3],
    needs_date_order: bool,
    /// Whether a bare number was the time of a line of this file. `None` before its first time.
    has_numbers: Option<bool>,
    /// How the file writes its times.
    form: Form,
    /// How many of the next lines `form` has learnt from already.
    surveyed: usize,
    /// The last timestamp assigned from the clock.
    last_now: Timestamp,
    /// The timestamp inherited by lines without one; `None` until the file has had one.
    base: Option<Timestamp>,
    ties: TieBreaker,
    timeless: u64,
}

impl Stamper {
    /// `zone` applies to timestamps without a time zone.
    pub fn new(parse: bool, zone: TimeZone, order_of_dates: Option<DateOrder>) -> Self {
        Stamper {
            parse,
            zone,
            zone_used: Cell::new(false),
            rules: Rules::Current,
            order_of_dates,
            proven_orders: Default::default(),
            needs_date_order: false,
            has_numbers: None,
            form: Form::default(),
            surveyed: 0,
            last_now: Timestamp::MIN,
            base: None,
            ties: TieBreaker::new(TIMES_MAX),
            timeless: 0,
        }
    }

    /// Remembers so many distinct times.
    pub fn remembering(self, times_max: usize) -> Self {
        Stamper { ties: TieBreaker::new(times_max), ..self }
    }

    pub fn by_rules(self, rules: Rules) -> Self {
        Stamper { rules, ..self }
    }

    /// Learns what `head`, the beginning of a file, shows.
    pub fn survey(&self, head: &str, now: Timestamp) -> Survey {
        let order_used = Cell::new(false);
        let context = Context { before: None, zone_used: None, proven_orders: None, order_used: Some(&order_used), ..self.context(now) };
        let (mut form, lines) = (Form::default(), head.split('\n').filter(|_| self.parse));
        let (mut dated, mut ordered) = (0, 0);
        for line in lines.clone() {
            let is_dated = form.learn(line, &context).is_some_and(|found| found != Err(Unread::Form));
            dated += usize::from(is_dated);
            ordered += usize::from(order_used.take() && is_dated);
        }
        let first = lines.clone().zip(1..).find_map(|(line, number)| match form.time(line, &context)? {
            Err(Unread::Form) => None,
            found => Some(found.map_err(|why| (number, why))),
        });
        let has_just_begun = lines.clone().any(|line| form.is_alone_and_fresh(line, &context));
        Survey { first: first.transpose(), has_just_begun, needs_date_order: ordered * 2 > dated, form, lines: lines.count() }
    }

    /// Starts a file. Lines before its first time get that time too. If it `is_live`, more lines may come than were surveyed.
    ///
    /// # Errors
    /// With the line's number, if the first time needs an option. So would the others of the file.
    pub fn begin_file(&mut self, survey: Survey, is_live: bool) -> Result<(), (usize, Unread)> {
        self.base = match survey.first {
            // The next lines may show that it was a word of the message.
            Err((_, Unread::Zone(_))) if is_live && survey.has_just_begun => None,
            first => first?,
        };
        (self.form, self.surveyed) = (survey.form, survey.lines);
        self.proven_orders = Default::default();
        self.needs_date_order = survey.needs_date_order && self.rules != Rules::Legacy;
        self.has_numbers = None;
        Ok(())
    }

    /// The time of `line`, which is read at `now`, and where it is from. Lines with equal times get times one nanosecond apart.
    pub fn stamp(&mut self, line: &str, now: Timestamp) -> (Timestamp, Origin) {
        let context = Context {
            now,
            zone: &self.zone,
            order: self.order_of_dates,
            proven_orders: Some(&self.proven_orders),
            order_used: None,
            before: self.base,
            reading: None,
            zone_used: Some(&self.zone_used),
            rules: self.rules,
        };
        let found = self.parse.then(|| if self.surveyed > 0 { self.form.time(line, &context) } else { self.form.learn(line, &context) });
        self.surveyed = self.surveyed.saturating_sub(1);
        let origin = match found {
            None => Origin::Own,
            Some(Some(Ok(at))) if self.is_id(line, at) => Origin::Unread(Unread::Number),
            Some(Some(Ok(at))) => {
                self.has_numbers = Some(self.has_numbers == Some(true) || line_time::begins_with_number(line));
                self.base = Some(at);
                Origin::Own
            }
            Some(Some(Err(why))) => Origin::Unread(why),
            Some(None) => Origin::Inherited,
        };
        if let Some(base) = self.base {
            return (self.ties.distinct(base), origin);
        }
        self.timeless += u64::from(self.parse);
        self.last_now = now.max(self.last_now.plus(Duration::from_nanos(1)));
        (self.last_now, if origin == Origin::Inherited { Origin::Own } else { origin })
    }

    /// The same for a line whose time is this value of JSON.
    ///
    /// # Errors
    /// It is no time, or leaves a doubt.
    pub fn stamp_value(&mut self, value: &RawValue, now: Timestamp) -> Result<Timestamp, Unread> {
        line_time::of_value(value, &self.context(now)).map(|at| self.own(at))
    }

    /// The same for a line of JSON. `None` if it has no time field.
    pub fn stamp_object(&mut self, members: &Members<'_>, now: Timestamp) -> Option<Result<Timestamp, Unread>> {
        Some(line_time::of_object(members, &self.context(now))?.map(|at| self.own(at)))
    }

    /// Reads a text that is a time and nothing else, without stamping a line.
    ///
    /// # Errors
    /// It is no time, or leaves a doubt.
    pub fn read(&self, text: &str, now: Timestamp) -> Result<Timestamp, Unread> {
        // A failed attempt has not used the zone.
        let was_used = self.zone_used.get();
        line_time::whole(text, &self.context(now)).inspect_err(|_| self.zone_used.set(was_used))
    }

    /// The zone for times without one, if there were any.
    pub fn zone_used(&self) -> Option<&TimeZone> {
        self.zone_used.get().then_some(&self.zone)
    }

    /// Whether most dates at the file's beginning are like `01/02/2026`. Otherwise such a date is probably part of a message.
    pub fn needs_date_order(&self) -> bool {
        self.needs_date_order
    }

    /// The number of lines that should have had a timestamp, but neither had nor inherited one.
    pub fn timeless(&self) -> u64 {
        self.timeless
    }

    /// Whether `at` comes from a bare number that does not fit the written dates before it.
    fn is_id(&self, line: &str, at: Timestamp) -> bool {
        let is_far = self.base.is_some_and(|base| base.0.abs_diff(at.0) > NUMBER_APART_MAX);
        is_far && self.rules != Rules::Legacy && self.has_numbers == Some(false) && line_time::begins_with_number(line)
    }

    fn context(&self, now: Timestamp) -> Context<'_> {
        Context {
            now,
            zone: &self.zone,
            order: self.order_of_dates,
            proven_orders: Some(&self.proven_orders),
            order_used: None,
            before: self.base,
            reading: None,
            zone_used: Some(&self.zone_used),
            rules: self.rules,
        }
    }

    /// Stamps a line that was written `at` this time.
    pub fn own(&mut self, at: Timestamp) -> Timestamp {
        self.base = Some(at);
        self.ties.distinct(at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stamps(parse: bool, lines: &str, now: i64) -> Vec<i64> {
        let mut stamper = Stamper::new(parse, TimeZone::UTC, None);
        stamper.begin_file(stamper.survey(lines, Timestamp(now)), false).expect("nothing is ambiguous");
        lines.lines().map(|line| stamper.stamp(line, Timestamp(now)).0.0).collect()
    }

    /// The times of day of `lines`, of which the first `surveyed` are there at the start. `?` is one that is reported as not read.
    fn clocks(lines: &[&str], surveyed: usize) -> String {
        let (mut stamper, now) = (Stamper::new(true, TimeZone::UTC, None), Timestamp(1_798_000_000_000_000_000));
        stamper.begin_file(stamper.survey(&lines[..surveyed].join("\n"), now), surveyed < lines.len()).expect("nothing is ambiguous");
        let clock = |line: &&str| match stamper.stamp(line, now) {
            (_, Origin::Unread(_)) => "?".to_owned(),
            (at, _) => jiff::Timestamp::from_nanosecond(at.0.into()).expect("this century").strftime("%FT%R").to_string(),
        };
        lines.iter().map(clock).collect::<Vec<_>>().join(" ").replace("2026-12-20T", "")
    }

    #[test]
    fn the_first_word_of_a_message_is_no_part_of_the_time() {
        for date in ["2026-12-20", "Dec 20"] {
            for message in ["PM: suspend", "am Server", "WEST up", "EAT it", "CAT x", "AST x", "PT x", "2000 items", "-10 points", "cet x"]
            {
                let (plain, odd) = (&*format!("{date} 12:15:00 usb"), &*format!("{date} 03:15:01 {message}"));
                let (early, noon) = (&*plain.replace(" 12:", " 03:"), &*odd.replace(" 03:", " 12:"));
                assert_eq!(clocks(&[early, odd, early], 3), "03:15 03:15 03:15", "{odd}");
                assert_eq!(clocks(&[plain, noon, plain], 1), "12:15 12:15 12:15", "live: {noon}");
                assert_eq!(clocks(&[odd, plain], 2), "03:15 12:15", "first: {odd}");
            }
        }
        let lines = ["up", "WEST up", "EAT it", "CAT x", "down"].map(|message| format!("2026-12-20 03:15:00 {message}"));
        assert_eq!(clocks(&lines.each_ref().map(String::as_str), 5), ["03:15"; 5].join(" "));
        assert_eq!(clocks(&["Dec 20 03:15:00 pm sshd[1]: a", "Dec 20 03:16:00 pm kernel: b"], 2), "03:15 03:16");
        assert_eq!(clocks(&["2026-12-23 04:15:00 AST parsed", "2026-12-23 04:16:00 b"], 1), "? 2026-12-23T04:16");
    }

    #[test]
    fn what_a_log_writes_after_its_times_is_read() {
        assert_eq!(clocks(&["2026-12-20 03:15:00 PM a"], 1), "15:15");
        assert_eq!(clocks(&["2026-12-20 11:15:00 AM a", "2026-12-20 03:15:00 PM: b"], 1), "11:15 15:15");
        assert_eq!(clocks(&["2026-12-20 03:15:00 CET a", "2026-12-20 05:15:00 CEST b"], 2), "02:15 03:15");
        assert_eq!(clocks(&["Dec 20 03:15:00 2000 a", "Dec 20 03:16:00 2000 b"], 2), "2000-12-20T03:15 2000-12-20T03:16");
        let changed = ["2026-12-20 14:00:00 a", "2026-12-20 14:01:00 b", "2026-12-20 02:02:00 PM c"];
        assert_eq!(clocks(&changed, 2), "14:00 14:01 14:02");
    }

    #[test]
    fn a_payload_in_a_plain_log_follows_its_message() {
        for payload in [r#"{"date":"2026-12-21T00:00:00Z"}"#, "ts=2026-12-21T00:00:00Z a=b", "time=3ms"] {
            for surveyed in [1, 4] {
                let lines = ["2026-12-20 03:15:00 request body:", payload, payload, "2026-12-20 03:16:00 done"];
                assert_eq!(clocks(&lines, surveyed), "03:15 03:15 03:15 03:16", "{payload}");
            }
        }
        let json = r#"{"time":"2026-12-20T03:16:00Z"}"#;
        assert_eq!(clocks(&["2026-12-20 03:15:00 starting", json, json, json, json], 5), "03:15 03:16 03:16 03:16 03:16");
    }

    #[test]
    fn lines_that_are_read_at_once_are_one_nanosecond_apart() {
        assert_eq!(stamps(false, "a\n1970-01-01T00:00:01Z b\nc", 7), [7, 8, 9]);
        let mut stamper = Stamper::new(false, TimeZone::UTC, None);
        let got = [5, 5, 100, 3].map(|now| stamper.stamp("", Timestamp(now)).0.0);
        assert_eq!(got, [5, 6, 100, 101], "also when the clock goes back");
    }

    #[test]
    fn equal_times_advance_and_lines_without_one_follow() {
        const S: i64 = 1_000_000_000;
        let lines = "1970-01-01T00:00:01Z a\n1970-01-01T00:00:01Z b\n  at c\n1970-01-01T00:00:02Z d\n1970-01-01T00:00:01Z late\n  at e";
        assert_eq!(stamps(true, lines, 0), [S, S + 1, S + 2, 2 * S, S + 3, S + 4]);
    }

    #[test]
    fn lines_before_the_first_time_get_it_too() {
        const S: i64 = 1_000_000_000;
        assert_eq!(stamps(true, "# header\n\n1970-01-01T00:00:01Z a", 0), [S, S + 1, S + 2]);
        assert_eq!(stamps(true, "no\ntime", 7), [7, 8]);
    }

    #[test]
    fn a_second_file_of_the_same_hours_gets_times_of_its_own() {
        let file: String = (0..5000).map(|second| format!("{} ok\n", 1_700_000_000 + second)).collect();
        assert_eq!(stamps(true, &file.repeat(2), 0).into_iter().collect::<std::collections::HashSet<_>>().len(), 10_000);
    }
}
