//! Measures whether a cluster scales: `make scale`.

mod days;
mod ratios;
mod report;

use crate::{Result, check_interrupt};
use clap::{ValueEnum, value_parser};
use report::Report;
use std::path::PathBuf;
use std::sync::LazyLock;

/// Measures whether a cluster scales
///
/// Prints how a cluster shares its work, in CPU seconds, bytes and counts. Fails if an answer is wrong or a figure misses its bound.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// What to measure, with commas between. The default is all.
    #[arg(long, value_delimiter = ',')]
    parts: Vec<Part>,
    /// Decides the fleet's messages, fields and values.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Logs for each cluster of real processes; `sharing` takes twice as much, and `costs` five times. With fewer than the default, fixed costs may exceed the bounds.
    #[arg(long, default_value_t = 100, value_parser = value_parser!(u64).range(1..=10_000))]
    megabytes: u64,
    /// Folder with the programs of those clusters. The default is this program's.
    #[arg(long)]
    programs: Option<PathBuf>,
    /// Length of the part `days`.
    #[arg(long, default_value_t = 7 * 24, value_parser = value_parser!(u32).range(1..=720))]
    hours: u32,
    /// Sets of three ingesters in the part `days`. Six make the objects of 1 TB a day.
    #[arg(long, default_value_t = 6, value_parser = value_parser!(u32).range(1..=60))]
    sets: u32,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Part {
    /// What distributors send for pushes, and ingesters log.
    Traffic,
    /// CPU, memory and requests for a GB.
    Costs,
    /// What ingesters send for a query.
    Unflushed,
    /// Two compactors against one, and the shares of three queriers.
    Sharing,
    /// Two compactors that start with a backlog.
    Backlog,
    /// Merging and placement with 30 ingesters.
    Ingesters,
    /// Many small objects against few large ones.
    Objects,
    /// A count after each zone has missed some pushes.
    Restart,
    /// Pushes, merges and dashboards at once, on a simulated clock.
    Days,
}

pub fn run(args: &Args) -> Result<()> {
    let mut report = Report::default();
    let measured = measure(args, &mut report);
    print!("{report}");
    measured?;
    if report.is_within_bounds() { Ok(()) } else { Err("a figure misses its bound".into()) }
}

fn measure(args: &Args, report: &mut Report) -> Result<()> {
    let corpus = LazyLock::new(|| ratios::Corpus::new(args.seed, args.megabytes));
    let programs = args.programs.as_deref();
    let trial = || ratios::Trial { corpus: &corpus, programs };
    let parts = if args.parts.is_empty() { Part::value_variants() } else { &args.parts };
    for part in parts {
        check_interrupt()?;
        println!("== {part:?}");
        match part {
            Part::Traffic => ratios::traffic(trial(), report)?,
            Part::Costs => {
                let corpus = &ratios::Corpus::new(args.seed, 5 * args.megabytes);
                ratios::costs(ratios::Trial { corpus, programs }, report)?;
            }
            Part::Unflushed => ratios::unflushed(trial(), report)?,
            Part::Sharing => {
                // The sample that patterns are learned from is not scaled down, and should be the smaller part of their lines.
                let corpus = &ratios::Corpus::new(args.seed, 2 * args.megabytes);
                ratios::sharing(ratios::Trial { corpus, programs }, report)?;
            }
            Part::Backlog => ratios::backlog(trial(), report)?,
            Part::Ingesters => ratios::ingesters(trial(), report)?,
            Part::Objects => ratios::objects(trial(), report)?,
            Part::Restart => ratios::restart(trial(), report)?,
            Part::Days => days::run(args.seed, args.sets, args.hours, report)?,
        }
    }
    Ok(())
}
