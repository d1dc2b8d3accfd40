//! Loads Skald, and VictoriaLogs where it is given, with the same lines, asks both the same questions in turn, and prints what it took as a table. See
//! `make yardstick`.
#![allow(clippy::print_stdout, clippy::print_stderr, clippy::disallowed_methods, reason = "a command for people, which looks at processes")]

mod corpus;
mod questions;
mod rules;
mod samples;
mod scaling;
mod server;

use clap::Parser;
use corpus::Corpus;
use integration_tests::now_ns;
use questions::questions;
use server::{Load, Server};
use std::error::Error;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// Loads Skald, and VictoriaLogs where it is given, with the same lines, asks both the same questions in turn, and prints what it took as a table.
#[derive(Debug, Parser)]
struct Args {
    /// Folder with log files `*.log`, of which lines are made: those of the LogHub collection, for example.
    logs: PathBuf,
    /// The server.
    #[arg(long, default_value = "target/release/skald")]
    skald: PathBuf,
    /// Its configuration.
    #[arg(long, default_value = "deploy/bench.yaml")]
    config: PathBuf,
    /// VictoriaLogs, to be measured beside it.
    #[arg(long)]
    victoria_logs: Option<PathBuf>,
    /// Measure a cluster on this machine, too: see `make cluster`. What it stores is counted once its copies are merged, or not at all.
    #[arg(long)]
    cluster: bool,
    /// Afterwards have Skald merge what it stored, and ask again. The lines are then of yesterday, so that all are due.
    #[arg(long)]
    merged: bool,
    /// Do not flush after the load, so that the newest lines are read from the ingesters.
    #[arg(long, conflicts_with = "merged")]
    unflushed: bool,
    /// Only write text files of such lines into this folder, for the example `lines` of `skald-block`.
    #[arg(long)]
    write_lines: Option<PathBuf>,
    /// Megabytes of lines.
    #[arg(long, default_value_t = 256)]
    megabytes: u64,
    /// Folder in which the data is left; without it, the data is removed in the end.
    #[arg(long)]
    keep: Option<PathBuf>,
    /// Seconds after the load for what both do then: removing logs, merging, giving memory back.
    #[arg(long, default_value_t = 10)]
    rest: u64,
    /// How often each question is asked, unless that takes over four seconds.
    #[arg(long, default_value_t = 9)]
    runs: usize,
    /// Instead of the questions, measure the evaluation of this many alerting rules.
    #[arg(long, conflicts_with_all = ["victoria_logs", "cluster"])]
    rules: Option<usize>,
    /// Instead of the questions, compare the scan throughput of two queriers with that of one, on a core each. Needs `taskset`.
    #[arg(long, conflicts_with_all = ["victoria_logs", "cluster", "rules"])]
    scaling: bool,
    /// The rules' interval in seconds, and how long they are measured.
    #[arg(long, default_value_t = 60, requires = "rules")]
    rule_interval: u64,
    /// First of the two ports of the loopback interface that are listened on.
    #[arg(long, default_value_t = 13_600)]
    port: u16,
}

/// A server that has spent this long on a question is not asked it again.
const QUESTION_MS_MAX: f64 = 4000.0;
const DAY_NS: i64 = 86_400_000_000_000;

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
    if let Some(folder) = &args.write_lines {
        return samples::write(&args.logs, folder);
    }
    let end = if args.merged { now_ns() / DAY_NS * DAY_NS - DAY_NS / 4 } else { now_ns() };
    let corpus = Corpus::new(&args.logs, args.megabytes * 1_000_000, end)?;
    if args.scaling {
        return scaling::measure(&corpus, args);
    }
    let temporary = tempfile::tempdir()?;
    let folder = args.keep.as_deref().unwrap_or(temporary.path());
    let mut servers = vec![Server::skald(args, &folder.join("skald"))?];
    if let Some(count) = args.rules {
        return rules::measure(&servers[0], &corpus, count, args);
    }
    if let Some(program) = &args.victoria_logs {
        servers.push(Server::victoria_logs(program, args.port + 1, &folder.join("victoria-logs"))?);
    }
    if args.cluster {
        servers.push(Server::cluster(&std::fs::read_to_string(&args.config)?)?);
    }
    let heads: String = servers.iter().map(|server| format!(" {} |", server.name)).collect();
    let rule = "---|".repeat(servers.len());
    println!("{} lines, {} MB\n\n| load |{heads}\n|---|{rule}", corpus.lines, corpus.line_bytes / 1_000_000);
    let loads = servers.iter().map(|server| server.load(&corpus, args)).collect::<Result<Vec<Load>, _>>()?;
    let row = |name: &str, value: &dyn Fn(&Load) -> String| {
        println!("| {name} |{}", loads.iter().map(|load| format!(" {} |", value(load))).collect::<String>());
    };
    row("MB of lines a second", &|load| format!("{:.0}", load.megabytes_per_second));
    row("CPU seconds per GB of lines, with the flush", &|load| format!("{:.1}", load.cpu_per_gigabyte));
    row("a push of about 1 MB, ms: median; 99 % are faster than", &|load| {
        let [median, slow] = load.push_ms;
        format!("{median:.0}; {slow:.0}")
    });
    row("peak RSS, MiB", &|load| load.peaks.join(", "));
    std::thread::sleep(Duration::from_secs(args.rest));
    let stored = servers.iter().map(Server::stored).collect::<Result<Vec<Option<u64>>, _>>()?;
    let ratios =
        stored.iter().map(|bytes| bytes.map_or(" – |".to_owned(), |bytes| format!(" {:.2} |", corpus.line_bytes as f64 / bytes as f64)));
    println!("| bytes of lines ÷ bytes stored |{}", ratios.collect::<String>());
    println!("\n| question: median ms (fastest), answer |{heads}\n|---|{rule}");
    ask(args, &servers, &corpus)?;
    if args.merged {
        for server in &mut servers {
            server.merge(&corpus)?.inspect(|cost| println!("\n{}, merging: {cost}", server.name));
        }
        println!("\n| merged: median ms (fastest), answer |{heads}\n|---|{rule}");
        ask(args, &servers, &corpus)?;
    }
    Ok(())
}

fn ask(args: &Args, servers: &[Server], corpus: &Corpus) -> Result<(), Box<dyn Error>> {
    // A scan fills the disk cache of a querier, which would otherwise happen during the first questions.
    for server in servers {
        server.ask(&questions::scan(), corpus)?;
    }
    std::thread::sleep(Duration::from_secs(args.rest) / 5);
    for question in questions() {
        let mut times = vec![Vec::new(); servers.len()];
        let mut answers = vec![String::new(); servers.len()];
        for _ in 0..args.runs.max(1) {
            for (at, server) in servers.iter().enumerate() {
                if times[at].iter().sum::<f64>() < QUESTION_MS_MAX
                    && let Some((took, answer)) = server.ask(&question, corpus)?
                {
                    times[at].push(took.as_secs_f64() * 1e3);
                    answers[at] = answer;
                }
            }
        }
        let cells = times.iter_mut().zip(&answers).map(|(times, answer)| {
            times.sort_by(f64::total_cmp);
            let median = times.get(times.len() / 2);
            median.map_or(" – |".to_owned(), |median| format!(" {median:.2} ({:.2}), {answer} |", times[0]))
        });
        println!("| {} |{}", question.name, cells.collect::<String>());
    }
    Ok(())
}
