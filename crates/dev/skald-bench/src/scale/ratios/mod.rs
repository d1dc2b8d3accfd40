//! Ratios of clusters of real processes, with etcd and an S3 server. Each gets an hour of logs. Where that must make many objects,
//! their sizes are scaled down.

mod chart;
mod corpus;
mod costs;
mod question;
mod site;
mod usage;

pub use corpus::Corpus;
pub use costs::{costs, traffic};

use crate::Result;
use crate::scale::Report;
use integration_tests::{Cluster, Exchange, Server, ThreadTimes, until};
use question::Question;
use site::{Route, Site, total, wait};
use std::path::Path;
use usage::Usage;

/// The default sizes of a generation and of a merged object.
const GENERATION: u64 = 128 << 20;
const MERGED: u64 = 64 << 20;
/// With objects so many times smaller, the hour has six windows with several objects each.
const SCALE: u64 = 64;
/// No generation is sealed before the flush.
const WHOLE_HOUR: u64 = 1 << 30;

#[derive(Clone, Copy)]
pub struct Trial<'a> {
    pub corpus: &'a Corpus,
    pub programs: Option<&'a Path>,
}

/// What a new querier knows after a count.
struct Counted {
    /// The query's peak.
    memory: f64,
    stored_bytes: f64,
}

pub fn unflushed(trial: Trial<'_>, report: &mut Report) -> Result<()> {
    let corpus = trial.corpus;
    let site = Site::start(trial, 12, WHOLE_HOUR)?;
    site.push(&corpus.pushes)?;
    for (question, bound) in [(corpus.last_lines(), 0.02), (corpus.id(), 0.02), (corpus.count(), 0.01)] {
        let before = site.ingester_bytes();
        site.with_queriers(1, Route::Direct, |queriers| question.ask(&queriers[0]))?;
        let moved = site.ingester_bytes() - before;
        report.check(&format!("bytes from 12 ingesters ÷ unflushed bytes: {}", question.name), moved / corpus.bytes, bound);
    }
    Ok(())
}

pub fn sharing(trial: Trial<'_>, report: &mut Report) -> Result<()> {
    let twin = Site::start(trial, 3, GENERATION / SCALE)?;
    let site = Site::start(trial, 3, GENERATION / SCALE)?;
    for site in [&twin, &site] {
        site.load()?;
        site.seal()?;
    }
    // At the same time, since the work of a CPU second varies with the machine's load.
    let (alone, two) = std::thread::scope(|scope| {
        let alone = scope.spawn(|| twin.merge(1, MERGED / SCALE, Route::Direct));
        let two = site.merge(2, MERGED / SCALE, Route::Direct);
        (alone.join().expect("it does not panic"), two)
    });
    let [alone, busier] = [alone?, two?].map(|(_, seconds)| seconds);
    count(&twin, trial.corpus)?;
    count(&site, trial.corpus)?;
    drop(twin);
    println!("merging: {alone} CPU seconds alone, {busier} for the busier of two");
    report.check("CPU of the busier of two compactors ÷ one's", busier / alone, 0.6);
    let questions = trial.corpus.shared();
    site.with_queriers(3, Route::Direct, |queriers| {
        for question in &questions {
            let seconds = seconds_for(question, queriers)?;
            println!("{}: {seconds:.3?} CPU seconds", question.name);
            let share = seconds[0] / seconds.iter().sum::<f64>();
            report.check(&format!("CPU of the asked querier ÷ that of all three: {}", question.name), share, 0.5);
        }
        Ok(())
    })
}

/// No compactor has seen the uploads before these two start.
pub fn backlog(trial: Trial<'_>, report: &mut Report) -> Result<()> {
    let site = Site::start(trial, 3, GENERATION / SCALE)?;
    site.load()?;
    let (compactors, _) = site.merge(2, MERGED / SCALE, Route::Direct)?;
    let written = compactors.iter().map(|compactor| compactor.metric("skald_compactor_merge_written_bytes_total"));
    let share = written.fold(0.0, f64::max) / count(&site, trial.corpus)?.stored_bytes;
    report.check("a backlog at their start: bytes merged by the busier of two compactors ÷ all", share, 0.6);
    Ok(())
}

pub fn ingesters(trial: Trial<'_>, report: &mut Report) -> Result<()> {
    let mut site = Site::start(trial, 30, GENERATION / SCALE)?;
    site.load()?;
    site.merge(1, MERGED / SCALE, Route::Counted)?;
    let exchanges = site.proxy.take_exchanges();
    let stored = count(&site, trial.corpus)?.stored_bytes;
    report.check("merging for 30 ingesters: bytes written ÷ final bytes", written(&exchanges, "/merged/") / stored, 1.2);
    let read = read(&exchanges, "/incoming/") + read(&exchanges, "/merged/");
    report.note("merging for 30 ingesters: bytes read ÷ final bytes", read / stored);
    // Not by the final bytes, or better compression of merged objects would count as a miss.
    report.check("merging for 30 ingesters: bytes read ÷ uploaded", read / Usage::of(&site.cluster.ingesters).uploaded_bytes, 1.35);

    // Twice the mean rate of 1 TB a day.
    site.start_distributor(&[("limits_config.ingestion_rate_mb", &24)])?;
    let appended = || site.cluster.ingesters.iter().map(|ingester| ingester.metric("skald_ingester_appended_bytes_total"));
    let before: Vec<f64> = appended().collect();
    // A stream is never split. With the few of one fleet, the figure would only show where the largest happen to fall.
    site.push(&trial.corpus.last_tenth_in_many_streams())?;
    let taken: Vec<f64> = appended().zip(before).map(|(now, before)| now - before).filter(|bytes| *bytes > 0.0).collect();
    let mean = taken.iter().sum::<f64>() / taken.len() as f64;
    let name = format!("bytes of the busiest ingester ÷ the mean of the tenant's {}", taken.len());
    report.check(&name, taken.into_iter().fold(0.0, f64::max) / mean, 1.25);
    Ok(())
}

pub fn objects(trial: Trial<'_>, report: &mut Report) -> Result<()> {
    let of_one = count_one_upload_of_each_zone(trial)?.memory;
    // About 1,600 uploads for 100 MB.
    let site = Site::start(trial, 12, 330 << 10)?;
    site.load()?;
    site.seal()?;
    let uploads = site.uploads();
    report.check(&format!("a count's memory: {uploads} uploads ÷ one of each zone"), count(&site, trial.corpus)?.memory / of_one, 3.0);
    let (compactors, _) = site.merge(1, 160 << 10, Route::Counted)?;
    let exchanges = site.proxy.take_exchanges();
    let merged = count(&site, trial.corpus)?;
    report.check("the same after merging them", merged.memory / of_one, 3.0);
    let chain = read(&exchanges, "chain/") + written(&exchanges, "chain/");
    report.check("merging them: bytes of the hash chain moved ÷ final bytes", chain / merged.stored_bytes, 0.3);
    report.note("merging them: the compactor's peak memory, MiB", Usage::of(&compactors).peak_mib);
    Ok(())
}

fn count_one_upload_of_each_zone(trial: Trial<'_>) -> Result<Counted> {
    let site = Site::start(trial, 3, WHOLE_HOUR)?;
    site.load()?;
    count(&site, trial.corpus)
}

pub fn restart(trial: Trial<'_>, report: &mut Report) -> Result<()> {
    let mut site = Site::start(trial, 3, GENERATION)?;
    let pushes = &trial.corpus.pushes;
    let quarters: Vec<_> = pushes.chunks(pushes.len().div_ceil(4)).collect();
    for (zone, quarter) in quarters[..3].iter().enumerate() {
        let (seen, missed) = quarter.split_at(quarter.len() * 9 / 10);
        site.push(seen)?;
        site.cluster.ingesters[zone].terminate();
        wait("the ingester is away", || Ok(Cluster::active(&site.cluster.distributors[0]).len() == 2))?;
        site.push(missed)?;
        site.cluster.ingesters[zone].restart();
        site.cluster.wait_until_whole();
    }
    site.push(quarters[3])?;
    site.upload()?;
    site.with_queriers(1, Route::Counted, |queriers| {
        trial.corpus.count().ask(&queriers[0])?;
        let stored = total(queriers, "skald_store_object_bytes");
        report.check("a count after a rolling restart: bytes read ÷ stored", read(&site.proxy.take_exchanges(), "/") / stored, 0.3);
        Ok(())
    })
}

fn count(site: &Site<'_>, corpus: &Corpus) -> Result<Counted> {
    site.with_queriers(1, Route::Direct, |queriers| {
        corpus.count().ask(&queriers[0])?;
        let memory = until("the query is logged", || queriers[0].log().split_once("memory_peak=")?.1.split_once(' ')?.0.parse().ok());
        Ok(Counted { memory, stored_bytes: total(queriers, "skald_store_object_bytes") })
    })
}

/// Asks the first querier, and returns the CPU seconds of each.
fn seconds_for(question: &Question, queriers: &[Server]) -> Result<Vec<f64>> {
    let times = || queriers.iter().map(|querier| ThreadTimes::of(querier.pid()));
    let before: Vec<ThreadTimes> = times().collect();
    question.ask(&queriers[0])?;
    Ok(times().zip(&before).map(|(now, before)| now.seconds_since(before)).collect())
}

fn read(exchanges: &[Exchange], folder: &str) -> f64 {
    exchanges.iter().filter(|exchange| exchange.reads(folder)).map(|exchange| exchange.received as f64).sum()
}

fn written(exchanges: &[Exchange], folder: &str) -> f64 {
    exchanges.iter().filter(|exchange| exchange.path.contains(folder)).map(|exchange| exchange.sent as f64).sum()
}
