//! Pushes one entry to each of many streams and prints the server's resource use. See the README of this folder.
#![allow(clippy::print_stdout, clippy::print_stderr, clippy::disallowed_methods, reason = "a command for people, which looks at a process")]

use clap::Parser;
use integration_tests::{Client, form, memory_mib, now_ns};
use std::error::Error;
use std::fmt::Write;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Streams of one push.
const BATCH: usize = 1000;
/// Selects a few streams of the first push.
const FEW_STREAMS: &str = r#"{app="application-0", shard="0"}"#;
const RUNS: usize = 21;

/// Pushes one entry to each of many streams, times a query for a few, has them flushed, and prints the resident memory of the server's process on the way.
///
/// A stream has eight labels, about 170 bytes; 40 % of the streams have a pod of their own.
#[derive(Debug, Parser)]
struct Args {
    /// Where the server is.
    #[arg(default_value = "http://127.0.0.1:3100")]
    server: String,
    /// Process of the server.
    #[arg(long)]
    pid: u32,
    /// How many streams.
    #[arg(long, default_value_t = 1_000_000)]
    streams: usize,
    /// How many tenants they are of, where the server has any.
    #[arg(long, default_value_t = 1)]
    tenants: usize,
    /// Seconds that the server is left alone before it is looked at for the last time.
    #[arg(long, default_value_t = 30)]
    rest: u64,
}

fn main() -> ExitCode {
    match run(&Args::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn run(args: &Args) -> Result<(), Box<dyn Error>> {
    let client = Client::new(&args.server);
    println!("before: {} MiB", memory_mib(args.pid, "VmRSS")?);
    let of_push = BATCH.min(args.streams.div_ceil(args.tenants));
    for first in (0..args.streams).step_by(of_push) {
        let body = push(first..(first + of_push).min(args.streams), now_ns());
        let tenant = format!("tenant-{}", first / of_push % args.tenants);
        let headers = [("Content-Type", "application/json"), ("X-Scope-OrgID", tenant.as_str())];
        let answer = client.call("POST", "/loki/api/v1/push", &headers, body.as_bytes())?;
        if answer.status != 204 {
            return Err(format!("push refused with {}: {}", answer.status, answer.text()).into());
        }
    }
    println!("{} streams pushed: {} MiB", args.streams, memory_mib(args.pid, "VmRSS")?);
    println!("{FEW_STREAMS} before the flush: {:.1?}", median_time(&client)?);
    client.call("POST", "/flush", &[], &[])?;
    println!("flushed: {} MiB", memory_mib(args.pid, "VmRSS")?);
    std::thread::sleep(Duration::from_secs(args.rest));
    println!("idle for {} s: {} MiB", args.rest, memory_mib(args.pid, "VmRSS")?);
    Ok(())
}

fn median_time(client: &Client) -> Result<Duration, Box<dyn Error>> {
    let (path, mut times) = (format!("/loki/api/v1/query_range?{}", form(&[("query", FEW_STREAMS)])), Vec::new());
    for _ in 0..RUNS {
        let begun = Instant::now();
        let answer = client.call("GET", &path, &[("X-Scope-OrgID", "tenant-0")], &[])?;
        times.push(begun.elapsed());
        if answer.status != 200 {
            return Err(format!("query refused with {}: {}", answer.status, answer.text()).into());
        }
    }
    times.sort();
    Ok(times[RUNS / 2])
}

fn push(streams: std::ops::Range<usize>, now: i64) -> String {
    let mut body = String::from("{\"streams\":[");
    for (place, i) in streams.enumerate() {
        let (comma, pod) = (if place > 0 { "," } else { "" }, if i % 5 < 2 { i } else { i % 1000 });
        let (app, node, shard) = (i % 200, i % 500, i / 1000);
        let _ = write!(
            body,
            "{comma}{{\"stream\":{{\"app\":\"application-{app}\",\"cluster\":\"europe-west-1\",\"namespace\":\"team-{}\",\"container\":\"main\",\
             \"node\":\"node-{node}.internal\",\"pod\":\"application-{app}-{pod:08x}\",\"shard\":\"{shard}\",\"stream\":\"stdout\"}},\
             \"values\":[[\"{now}\",\"GET /healthz took 3ms\"]]}}",
            i % 50
        );
    }
    body + "]}"
}
