//! `status`: a health summary of a process.

use super::args::{Cli, OutputMode};
use super::client::{Client, ClientError};
use super::console::Console;
use super::error::CliError;
use super::size::human_bytes;
use serde::Deserialize;
use serde_json::{Map, Value, json};

/// The slow-query threshold, as a bucket bound of the duration histogram and as display text.
const SLOW: [&str; 2] = ["4.096", "4 s"];
/// The upload queue is behind if its oldest object is older than this, in seconds: the default maximum plus one hour.
const QUEUE_AGE_MAX: u64 = 4500;
/// The same threshold for objects that wait for compaction.
const BACKLOG_AGE_MAX: u64 = 21_600;

/// Outcomes of requests to a bucket that need an operator.
const REFUSALS: [&str; 4] = ["denied", "no_bucket", "no_credentials", "wrong_region"];

/// A line of output.
struct Row {
    name: &'static str,
    text: String,
    value: Value,
    is_well: bool,
}

#[derive(Deserialize)]
struct RingAnswer {
    shards: Vec<Member>,
}

#[derive(Deserialize)]
struct Member {
    id: String,
    state: String,
    #[serde(default)]
    is_alive: Option<bool>,
}

/// The metrics of a process, by name with labels, rounded down.
struct Metrics(Vec<(String, u64)>);

/// Prints the status of the process. Returns 0 if nothing needs attention, else 1.
///
/// # Errors
/// See [`CliError`]. A caller without the scope `monitor` gets the readiness first.
pub fn run(client: &Client, cli: &Cli, console: &mut Console) -> Result<u8, CliError> {
    let mut rows = vec![readiness(client)?];
    if let Err(error) = add_monitored(client, &mut rows) {
        if error.is_denial() {
            let text = "the ring and the metrics need the scope monitor".to_owned();
            rows.push(Row { name: "not shown", text, value: json!({"scope": "monitor"}), is_well: false });
            print(&rows, cli, console)?;
        }
        return Err(error.into());
    }
    print(&rows, cli, console)?;
    Ok(u8::from(!rows.iter().all(|row| row.is_well)))
}

fn add_monitored(client: &Client, rows: &mut Vec<Row>) -> Result<(), ClientError> {
    rows.extend(ring(client)?);
    let metrics = Metrics::parse(&client.text("/metrics", "text/plain")?);
    rows.extend(
        [log, memory, disk, store, uploads, merging, rules, overrides, access, audit, queries].iter().filter_map(|row| row(&metrics)),
    );
    Ok(())
}

fn print(rows: &[Row], cli: &Cli, console: &mut Console) -> Result<(), CliError> {
    if cli.output.output == OutputMode::Jsonl {
        let mut all: Map<String, Value> = rows.iter().map(|row| (row.name.replace(' ', "_"), row.value.clone())).collect();
        let attention: Vec<String> = rows.iter().filter(|row| !row.is_well).map(|row| row.name.replace(' ', "_")).collect();
        all.insert("needs_attention".to_owned(), json!(attention));
        console.data(&format!("{}\n", Value::Object(all)))?;
    } else {
        for Row { name, text, is_well, .. } in rows {
            console.data(&format!("{} {name:<13} {text}\n", if *is_well { ' ' } else { '!' }))?;
        }
    }
    console.flush()
}

fn readiness(client: &Client) -> Result<Row, ClientError> {
    let (is_well, text) = match client.text("/ready", "text/plain") {
        Ok(_) => (true, "ready".to_owned()),
        Err(ClientError::Refused { status: 503, body, .. }) => (false, body.trim().replace('\n', ", ")),
        Err(error) => return Err(error),
    };
    Ok(Row { name: "state", value: json!(text), text, is_well })
}

/// `None` if the process uses no ring.
fn ring(client: &Client) -> Result<Option<Row>, ClientError> {
    let text = match client.text("/ring", "application/json") {
        Ok(text) => text,
        Err(ClientError::Refused { status: 404, .. }) => return Ok(None),
        Err(error) => return Err(error),
    };
    let members = serde_json::from_str::<RingAnswer>(&text).map_err(ClientError::Answer)?.shards;
    let is_well = |member: &&Member| member.state == "ACTIVE" && member.is_alive != Some(false);
    let others: Vec<String> = members.iter().filter(|member| !is_well(member)).map(Member::told).collect();
    let active = members.len() - others.len();
    let text = if others.is_empty() { format!("{active} active") } else { format!("{active} active, {}", others.join(", ")) };
    let value = json!({"members": members.len(), "active": active, "others": others});
    Ok(Some(Row { name: "ring", text, value, is_well: others.is_empty() }))
}

impl Member {
    fn told(&self) -> String {
        let state = if self.is_alive == Some(false) && self.state != "LOST" { "away".to_owned() } else { self.state.to_lowercase() };
        format!("{} {state}", self.id)
    }
}

impl Metrics {
    fn parse(text: &str) -> Self {
        let samples = text.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.rsplit_once(' '));
        Metrics(samples.filter_map(|(name, value)| Some((name.to_owned(), value.parse::<f64>().ok()? as u64))).collect())
    }

    /// The value of a metric without labels.
    fn get(&self, name: &str) -> Option<u64> {
        self.0.iter().find(|(found, _)| found == name).map(|(_, value)| *value)
    }

    /// Sums the series of a metric whose labels contain all of `parts`.
    fn sum(&self, name: &str, parts: &[&str]) -> u64 {
        let is_it = |found: &str| {
            found.strip_prefix(name).is_some_and(|labels| labels.starts_with('{') && parts.iter().all(|part| labels.contains(part)))
        };
        self.0.iter().filter(|(found, _)| is_it(found)).map(|(_, value)| value).sum()
    }
}

fn log(metrics: &Metrics) -> Option<Row> {
    let (bytes, waiting) = (metrics.get("skald_ingester_wal_bytes")?, metrics.get("skald_ingester_sealed_generations")?);
    let failures = metrics.get("skald_ingester_flush_failures_total").unwrap_or(0);
    let text = format!("{} in the log, {waiting} generations to be flushed, {failures} flushes failed", human_bytes(bytes));
    let value = json!({"bytes": bytes, "sealed_generations": waiting, "flush_failures": failures});
    // One generation being flushed and one waiting is normal.
    Some(Row { name: "log", text, value, is_well: waiting <= 2 })
}

fn memory(metrics: &Metrics) -> Option<Row> {
    let (used, limit) = (metrics.get("skald_ingester_memory_bytes")?, metrics.get("skald_ingester_memory_bytes_limit")?);
    let text = format!("{} of {} hold entries", human_bytes(used), human_bytes(limit));
    Some(Row { name: "memory", text, value: json!({"bytes": used, "limit": limit}), is_well: used < limit })
}

fn disk(metrics: &Metrics) -> Option<Row> {
    let (free, is_full) = (metrics.get("skald_ingester_free_bytes")?, metrics.get("skald_ingester_disk_full")? > 0);
    let text = format!("{} free{}", human_bytes(free), if is_full { ", pushes are refused" } else { "" });
    Some(Row { name: "disk", text, value: json!({"free": free, "is_full": is_full}), is_well: !is_full })
}

/// `None` unless the process uses a bucket. Requests are counted since the process started.
fn store(metrics: &Metrics) -> Option<Row> {
    let is_away = metrics.get("skald_store_breaker_state")? > 0;
    // Earlier releases have only the second. With S3, later ones count each request in both.
    let names = ["skald_store_bucket_requests_total", "skald_store_s3_requests_total"];
    let requests = |outcome: &str| names.iter().map(|name| metrics.sum(name, &[outcome])).max().unwrap_or_default();
    let (all, refused) = (requests(""), REFUSALS.iter().map(|outcome| requests(&format!("\"{outcome}\""))).sum::<u64>());
    let text = format!("{}; {all} requests since the start, {refused} refused", if is_away { "does not answer" } else { "answers" });
    Some(Row { name: "store", text, value: json!({"is_away": is_away, "requests": all, "refused": refused}), is_well: !is_away })
}

/// `None` unless the process has rules, or files that should have some.
fn rules(metrics: &Metrics) -> Option<Row> {
    let (groups, broken) = (metrics.get("skald_ruler_groups")?, metrics.get("skald_ruler_broken_files")?);
    let (text, value) = (format!("{groups} groups, {broken} files are wrong"), json!({"groups": groups, "broken_files": broken}));
    (groups + broken > 0).then_some(Row { name: "rules", text, value, is_well: broken == 0 })
}

/// `None` unless the file of overrides is wrong.
fn overrides(metrics: &Metrics) -> Option<Row> {
    let text = "cannot be read, the last ones stay in force".to_owned();
    let row = Row { name: "overrides", text, value: json!({"is_read": false}), is_well: false };
    (metrics.get("skald_runtime_config_last_reload_successful")? == 0).then_some(row)
}

/// `None` unless a file of `access` is wrong.
fn access(metrics: &Metrics) -> Option<Row> {
    let text = "a file cannot be read, the last one stays in force".to_owned();
    let row = Row { name: "access", text, value: json!({"is_read": false}), is_well: false };
    (metrics.get("skald_access_last_reload_successful")? == 0).then_some(row)
}

/// `None` unless records of the audit log were lost.
fn audit(metrics: &Metrics) -> Option<Row> {
    let lost = metrics.get("skald_audit_lost_records_total").filter(|lost| *lost > 0)?;
    let text = format!("{lost} records could not be written since the start");
    Some(Row { name: "audit log", text, value: json!({"lost_records": lost}), is_well: false })
}

/// `None` unless the process uploads to a bucket.
fn uploads(metrics: &Metrics) -> Option<Row> {
    let objects = metrics.get("skald_store_upload_queue_objects")?;
    let (bytes, age) = (metrics.get("skald_store_upload_queue_bytes")?, metrics.get("skald_store_upload_queue_oldest_seconds")?);
    let text = format!("{objects} objects, {}, the oldest for {age} s", human_bytes(bytes));
    Some(Row {
        name: "upload queue",
        text,
        value: json!({"objects": objects, "bytes": bytes, "oldest_seconds": age}),
        is_well: age < QUEUE_AGE_MAX,
    })
}

fn merging(metrics: &Metrics) -> Option<Row> {
    let objects = metrics.get("skald_compactor_merge_backlog_objects")?;
    let (bytes, age) = (metrics.get("skald_compactor_merge_backlog_bytes")?, metrics.get("skald_compactor_merge_backlog_seconds")?);
    let text = format!("{objects} objects to be merged, {}, behind for {age} s", human_bytes(bytes));
    Some(Row {
        name: "compaction",
        text,
        value: json!({"objects": objects, "bytes": bytes, "seconds": age}),
        is_well: age < BACKLOG_AGE_MAX,
    })
}

/// Query counts since the process started.
fn queries(metrics: &Metrics) -> Option<Row> {
    let incomplete = metrics.get("skald_querier_incomplete_answers_total")?;
    let (all, failed) = (metrics.sum("skald_querier_queries_total", &[]), metrics.sum("skald_querier_queries_total", &["status_code=\"5"]));
    let fast = metrics.sum("skald_querier_query_seconds_bucket", &[&format!("le=\"{}\"", SLOW[0])]);
    let slow = metrics.sum("skald_querier_query_seconds_count", &[]).saturating_sub(fast);
    let text = format!("{all} since the start: {slow} took more than {}, {incomplete} answers were incomplete, {failed} failed", SLOW[1]);
    let value = json!({"count": all, "slow": slow, "incomplete": incomplete, "failed": failed});
    Some(Row { name: "queries", text, value, is_well: true })
}

#[cfg(test)]
mod tests {
    use crate::cli::fake_server::{FakeServer, Reply, Seen};
    use crate::cli::tests::run;

    const METRICS: &str = "\
# TYPE skald_ingester_wal_bytes gauge
skald_ingester_wal_bytes 1500000
skald_ingester_sealed_generations 1
skald_ingester_flush_failures_total 0
skald_store_upload_queue_objects 3
skald_store_upload_queue_bytes 2000
skald_store_upload_queue_oldest_seconds 40
skald_querier_incomplete_answers_total 2
skald_querier_queries_total{endpoint=\"query\",status_code=\"200\"} 7
skald_querier_queries_total{endpoint=\"query_range\",status_code=\"500\"} 1
skald_querier_query_seconds_bucket{le=\"4.096\",kind=\"log\"} 6
skald_querier_query_seconds_count{kind=\"log\"} 8
";
    const RING: &str =
        r#"{"shards": [{"id": "i-0", "state": "ACTIVE", "is_alive": true}, {"id": "i-1", "state": "ACTIVE", "is_alive": false}]}"#;

    /// A process with one unreachable ring member, or with no ring.
    fn server(has_ring: bool) -> FakeServer {
        FakeServer::start(move |request: &Seen, _| match request.path.as_str() {
            "/ready" => Reply::new(200, "ready\n"),
            "/ring" if has_ring => Reply::new(200, RING),
            "/metrics" => Reply::new(200, METRICS),
            _ => Reply::new(404, "nothing here"),
        })
    }

    #[test]
    fn what_needs_attention_is_marked_and_makes_the_exit_code() {
        let ran = run(&server(true).address, &["status"], b"");
        let want = "  state         ready
! ring          1 active, i-1 away
  log           1.5 MB in the log, 1 generations to be flushed, 0 flushes failed
  upload queue  3 objects, 2.0 kB, the oldest for 40 s
  queries       8 since the start: 2 took more than 4 s, 2 answers were incomplete, 1 failed
";
        assert_eq!((ran.code, ran.out.as_str(), ran.err.as_str()), (1, want, ""));
        let ran = run(&server(false).address, &["status", "-o", "json"], b"");
        let answer: serde_json::Value = serde_json::from_str(&ran.out).expect("it is JSON");
        assert_eq!((ran.code, &answer["needs_attention"], &answer["queries"]["slow"]), (0, &serde_json::json!([]), &serde_json::json!(2)));
    }

    #[test]
    fn a_store_that_is_away_and_files_that_are_wrong_need_attention() {
        const TROUBLE: &str = r#"skald_store_breaker_state 2
skald_store_s3_requests_total{operation="GetObject",outcome="ok"} 5
skald_store_s3_requests_total{operation="PutObject",outcome="denied"} 2
skald_ruler_groups 3
skald_ruler_broken_files 1
skald_runtime_config_last_reload_successful 0
skald_access_last_reload_successful 0
skald_audit_lost_records_total 4
"#;
        let server = FakeServer::start(|request: &Seen, _| Reply::new(if request.path == "/ring" { 404 } else { 200 }, TROUBLE));
        let want = "  state         ready
! store         does not answer; 7 requests since the start, 2 refused
! rules         3 groups, 1 files are wrong
! overrides     cannot be read, the last ones stay in force
! access        a file cannot be read, the last one stays in force
! audit log     4 records could not be written since the start
";
        let ran = run(&server.address, &["status"], b"");
        assert_eq!((ran.code, ran.out.as_str()), (1, want));
    }

    #[test]
    fn a_caller_without_the_scope_sees_the_state_and_what_the_rest_needs() {
        for status in [401, 403] {
            let server = FakeServer::start(move |request: &Seen, _| Reply::new(if request.path == "/ready" { 200 } else { status }, "why"));
            let ran = run(&server.address, &["status"], b"");
            let want = "  state         ready\n! not shown     the ring and the metrics need the scope monitor\n";
            assert_eq!((ran.code, ran.out.as_str()), (3, want));
            assert!(ran.err.starts_with(&format!("the server answered {status}: why\n")), "{}", ran.err);
        }
    }

    #[test]
    fn a_process_that_is_not_ready_says_why_and_one_that_is_gone_is_an_error() {
        let starting = FakeServer::start(|request: &Seen, _| match request.path.as_str() {
            "/ready" => Reply::new(503, "Some services are not Running:\nStarting: 1\n"),
            "/metrics" => Reply::new(200, ""),
            _ => Reply::new(404, ""),
        });
        let ran = run(&starting.address, &["status"], b"");
        assert_eq!((ran.code, ran.out.as_str()), (1, "! state         Some services are not Running:, Starting: 1\n"));
        let gone = FakeServer::start(|_, _| Reply::new(0, ""));
        assert_eq!(run(&gone.address, &["status"], b"").code, 4);
    }
}
