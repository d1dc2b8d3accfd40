//! Tracks acknowledged lines and checks query results against them.

mod follow;

use crate::{Answer, Client, bearer, entries, form, now_ns, push_body, vector_values};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// The request timeout, as in agents.
const PATIENCE: Duration = Duration::from_secs(10);
/// Delay between push retries.
const RETRY: Duration = Duration::from_millis(50);
/// Delay after a querier failed to respond.
const FAILED: Duration = Duration::from_secs(1);
/// Time between pushes of a client.
const PAUSE: Duration = Duration::from_millis(40);
/// Lines of a push.
const LINES: usize = 5;
/// Clients that push, each to a stream of its own.
pub const WRITERS: usize = 2;
/// Maximum violations reported, because one can recur in every response.
const BROKEN_MAX: usize = 20;
/// Maximum time range per query, because a response has at most 5000 lines.
const SPAN_NS: i64 = 10_000_000_000;

/// Records pushed and acknowledged lines, and checks query results against them.
#[derive(Default)]
pub struct Ledger {
    writers: [Mutex<ClientLines>; WRITERS],
    is_over: AtomicBool,
    is_written: AtomicBool,
    /// Attempts to push that were not acknowledged.
    pub refused: AtomicUsize,
    /// Pushes that failed at every distributor in turn.
    pub turned_away: AtomicUsize,
    answers: Mutex<Answers>,
    /// How often a live tail was opened.
    pub tails: AtomicUsize,
    broken: Mutex<Vec<String>>,
    /// Sent with pushes and queries.
    authorization: Mutex<Option<String>>,
}

/// One client's lines, indexed by their number.
#[derive(Default)]
struct ClientLines {
    /// Ascending times of all that was sent.
    sent: Vec<i64>,
    acknowledged: usize,
    /// The longest time that a push took, including retries.
    longest: Duration,
}

/// Query outcomes.
#[derive(Debug, Default, Clone)]
pub struct Answers {
    /// Results with every line acknowledged before the query.
    pub whole: usize,
    /// Results with a warning about missing data, counted by warning with names and numbers removed.
    pub marked: BTreeMap<String, usize>,
    /// Failed queries, counted by reason.
    pub failed: BTreeMap<String, usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Whole,
    Marked,
}

impl ClientLines {
    /// The numbers of the lines in `span`, among the first `count`.
    fn within(&self, span: &Range<i64>, count: usize) -> Range<usize> {
        let place = |at: i64| self.sent[..count].partition_point(|sent| *sent < at);
        place(span.start)..place(span.end)
    }
}

impl Ledger {
    /// Pushes lines until [`Ledger::end_writing`]. Like an agent, retries each push until it is accepted.
    pub fn write(&self, writer: usize, distributors: &[String]) {
        let clients: Vec<Client> = distributors.iter().map(|address| Client::with_limit(address, Some(PATIENCE))).collect();
        let mut attempts = writer;
        while !self.is_written() {
            let body = self.send(writer);
            let (begun, first) = (Instant::now(), attempts);
            while !self.is_taken(&clients[attempts % clients.len()], &body) {
                attempts += 1;
                self.turned_away.fetch_add(usize::from(attempts - first == clients.len()), Ordering::Relaxed);
                self.refused.fetch_add(1, Ordering::Relaxed);
                if self.is_written() && begun.elapsed() > 2 * PATIENCE {
                    return;
                }
                std::thread::sleep(RETRY);
            }
            let mut written = self.writers[writer].lock().unwrap();
            written.acknowledged = written.sent.len();
            written.longest = written.longest.max(begun.elapsed());
            drop(written);
            std::thread::sleep(PAUSE);
        }
    }

    /// Sends this token with pushes and queries from now on.
    pub fn use_token(&self, token: &str) {
        *self.authorization.lock().unwrap() = Some(bearer(token));
    }

    fn call(&self, server: &Client, method: &str, path: &str, body: &str) -> Result<Answer, ureq::Error> {
        let authorization = self.authorization.lock().unwrap().clone();
        let mut headers: Vec<(&str, &str)> = Vec::new();
        headers.extend((!body.is_empty()).then_some(("content-type", "application/json")));
        headers.extend(authorization.as_deref().map(|value| ("authorization", value)));
        server.call(method, path, &headers, body.as_bytes())
    }

    fn is_taken(&self, distributor: &Client, body: &str) -> bool {
        self.call(distributor, "POST", "/loki/api/v1/push", body).is_ok_and(|answer| answer.status == 204)
    }

    /// The next push of a client.
    fn send(&self, writer: usize) -> String {
        let mut written = self.writers[writer].lock().unwrap();
        let first = written.sent.len();
        let now = written.sent.last().map_or(0, |last| last + 1).max(now_ns());
        let lines: Vec<_> = (0..LINES).map(|line| (now + line as i64, format!("{writer} {}", first + line))).collect();
        written.sent.extend(lines.iter().map(|(at, _)| *at));
        push_body(&[("job", "chaos"), ("from", &writer.to_string())], &lines)
    }

    /// Runs log and count queries against a querier until watching ends.
    pub fn watch(&self, querier: &str) {
        let (querier, begun) = (Client::with_limit(querier, Some(PATIENCE)), now_ns());
        for number in 0_i64.. {
            if self.is_over() {
                return;
            }
            // Alternate between the latest range and an older one.
            let now = now_ns();
            let end = if number % 2 == 0 { now } else { begun + (number * 7_654_321_987) % (now - begun).max(1) };
            let found = self.check_lines(&querier, end - SPAN_NS / 2..end);
            let counted = self.check_count(&querier, begun - SPAN_NS, end);
            std::thread::sleep(if found.and(counted).is_some() { 2 * PAUSE } else { FAILED });
        }
    }

    /// Stops the query and tail clients. A tail only stops when more lines arrive, so the writers must still be running.
    pub fn end_watching(&self) {
        self.is_over.store(true, Ordering::Relaxed);
    }

    /// Stops the writers.
    pub fn end_writing(&self) {
        self.is_written.store(true, Ordering::Relaxed);
    }

    fn is_written(&self) -> bool {
        self.is_written.load(Ordering::Relaxed)
    }

    fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }

    /// How many lines were acknowledged.
    pub fn lines(&self) -> usize {
        self.writers.iter().map(|written| written.lock().unwrap().acknowledged).sum()
    }

    /// The longest time that a push took, including retries.
    pub fn longest(&self) -> Duration {
        self.writers.iter().map(|written| written.lock().unwrap().longest).max().unwrap_or_default()
    }

    /// How the queries of [`Ledger::watch`] were answered.
    pub fn answers(&self) -> Answers {
        self.answers.lock().unwrap().clone()
    }

    /// Violated guarantees.
    pub fn broken(&self) -> Vec<String> {
        self.broken.lock().unwrap().clone()
    }

    /// Records a violated guarantee.
    pub fn accuse(&self, what: String) {
        let mut broken = self.broken.lock().unwrap();
        if broken.len() < BROKEN_MAX {
            let at = now_ns() as f64 / 1e9;
            broken.push(format!("at {at:.3}: {what}"));
        }
    }

    /// Queries all lines and returns whether no result was marked incomplete. Lines missing without a warning are a violation.
    pub fn is_whole(&self, querier: &str) -> bool {
        let querier = Client::with_limit(querier, Some(PATIENCE));
        let sent = self.writers.iter().flat_map(|written| written.lock().unwrap().sent.first().copied()).min();
        let (Some(first), now) = (sent, now_ns()) else { return true };
        let spans = (0..).map(|number| first + number * SPAN_NS).take_while(|start| *start < now);
        spans.map(|start| self.check_lines(&querier, start..start + SPAN_NS)).all(|kind| kind == Some(Kind::Whole))
            && self.check_count(&querier, first - SPAN_NS, now) == Some(Kind::Whole)
    }

    /// Checks that a result has each previously acknowledged line exactly once, unless it is marked incomplete.
    fn check_lines(&self, querier: &Client, span: Range<i64>) -> Option<Kind> {
        let before = self.numbers(&span, |written| written.acknowledged);
        let (start, end) = (span.start.to_string(), span.end.to_string());
        let params = [("query", "{job=\"chaos\"}"), ("start", &start), ("end", &end), ("limit", "5000")];
        let (json, kind) = self.ask(querier, "query_range", &params)?;
        let sent = self.numbers(&span, |written| written.sent.len());
        let lines = entries(&json);
        let found: BTreeSet<(usize, usize)> = lines.iter().filter_map(|(_, line)| numbers_of(line)).collect();
        let base = querier.base();
        if found.len() < lines.len() {
            self.accuse(format!("{base} has {} of {} lines twice in {span:?}", lines.len() - found.len(), lines.len()));
        }
        if let Some((writer, number)) = found.iter().find(|(writer, number)| !sent[*writer].contains(number)) {
            self.accuse(format!("{base} has the line {writer} {number} in {span:?}, where it was not sent"));
        }
        let wanted = before.into_iter().enumerate().flat_map(|(writer, numbers)| numbers.map(move |number| (writer, number)));
        let missing: Vec<(usize, usize)> = wanted.filter(|line| !found.contains(line)).collect();
        if let (Kind::Whole, [first, .., last] | [first @ last]) = (kind, &missing[..]) {
            let at = |(writer, number): &(usize, usize)| self.writers[*writer].lock().unwrap().sent[*number];
            let (count, from, to) = (missing.len(), at(first), at(last));
            self.accuse(format!(
                "{base} lacks {count} lines and does not say so, in {span:?} from {first:?} of {from} to {last:?} of {to}"
            ));
        }
        Some(kind)
    }

    /// Checks the count of lines after `start` and up to `end` against the acknowledged ones, unless the result is marked incomplete.
    fn check_count(&self, querier: &Client, start: i64, end: i64) -> Option<Kind> {
        let seconds = ((end - start) / 1_000_000_000).max(1);
        let span = end - seconds * 1_000_000_000 + 1..end + 1;
        let count = |ranges: Vec<Range<usize>>| ranges.iter().map(Range::len).sum::<usize>();
        let before = count(self.numbers(&span, |written| written.acknowledged));
        let query = format!("sum(count_over_time({{job=\"chaos\"}}[{seconds}s]))");
        let (json, kind) = self.ask(querier, "query", &[("query", &query), ("time", &end.to_string())])?;
        let sent = count(self.numbers(&span, |written| written.sent.len()));
        let counted = vector_values(&json).iter().sum::<f64>() as usize;
        if counted > sent || kind == Kind::Whole && counted < before {
            self.accuse(format!("{} counts {counted} lines in {span:?}, of {before} to {sent}, {kind:?}", querier.base()));
        }
        Some(kind)
    }

    /// For each client, the numbers of its lines in `span`, among the first `count`.
    fn numbers(&self, span: &Range<i64>, count: impl Fn(&ClientLines) -> usize) -> Vec<Range<usize>> {
        let within = |written: &Mutex<ClientLines>| {
            let written = written.lock().unwrap();
            written.within(span, count(&written))
        };
        self.writers.iter().map(within).collect()
    }

    fn ask(&self, querier: &Client, path: &str, params: &[(&str, &str)]) -> Option<(Value, Kind)> {
        let answer = match self.call(querier, "GET", &format!("/loki/api/v1/{path}?{}", form(params)), "") {
            Ok(answer) if answer.status == 200 => Ok(answer.json()),
            Ok(answer) => Err(format!("{} {}", answer.status, answer.text().trim())),
            Err(error) => Err(error.to_string()),
        };
        let mut answers = self.answers.lock().unwrap();
        match answer {
            Ok(json) => {
                let Some(warning) = json["warnings"].get(0) else {
                    answers.whole += 1;
                    return Some((json, Kind::Whole));
                };
                let text: String = warning.as_str().unwrap_or_default().split('\'').step_by(2).collect();
                *answers.marked.entry(text.replace(|letter: char| letter.is_ascii_digit(), "")).or_default() += 1;
                Some((json, Kind::Marked))
            }
            Err(why) => {
                *answers.failed.entry(why).or_default() += 1;
                None
            }
        }
    }
}

/// Client and number of a line.
fn numbers_of(line: &str) -> Option<(usize, usize)> {
    let (writer, number) = line.split_once(' ')?;
    Some((writer.parse().ok()?, number.parse().ok()?))
}
