//! What a GB of logs costs a cluster. The manual's table of sizes is made from this.

use super::site::{Route, Site, total};
use super::usage::Usage;
use super::{GENERATION, MERGED, Trial, WHOLE_HOUR, count, seconds_for};
use crate::Result;
use crate::scale::Report;

/// The pushes of a busy agent and of a quiet one.
const LARGE_PUSH: usize = 1_000_000;
const SMALL_PUSH: usize = 10_000;

/// Bounds the bytes that reach the ingesters and their logs, for large and small pushes.
pub fn traffic(trial: Trial<'_>, report: &mut Report) -> Result<()> {
    for (push_bytes, bound) in [(LARGE_PUSH, 0.85), (SMALL_PUSH, 1.2)] {
        let site = Site::start(trial, 3, WHOLE_HOUR)?;
        site.push(&trial.corpus.pushes_of(push_bytes))?;
        count(&site, trial.corpus)?;
        let pushes = format!("pushes of {} kB", push_bytes / 1000);
        report.check(&format!("bytes to and from ingesters ÷ lines: {pushes}"), site.ingester_bytes() / trial.corpus.bytes, bound);
        let logged = total(&site.cluster.ingesters, "skald_ingester_wal_bytes");
        report.check(&format!("bytes in three WALs ÷ lines: {pushes}"), logged / trial.corpus.bytes, 1.8);
    }
    Ok(())
}

/// Follows the corpus until it is merged, with generations and objects of their default sizes.
pub fn costs(trial: Trial<'_>, report: &mut Report) -> Result<()> {
    let corpus = trial.corpus;
    let gigabytes = corpus.bytes / 1e9;
    let site = Site::start(trial, 3, GENERATION)?;
    let idle = Usage::of(&site.cluster.ingesters);
    site.push(&corpus.pushes_of(LARGE_PUSH))?;
    site.upload()?;
    let distributor = Usage::of(&site.cluster.distributors);
    let ingesters = Usage::of(&site.cluster.ingesters);
    let sealing = site.seal()?;
    let merging = Usage::of(&site.merge(1, MERGED, Route::Direct)?.0);
    let roles = [("the distributor", distributor), ("ingesters", ingesters), ("sealing", sealing), ("merging", merging)];
    for (role, usage) in &roles {
        report.note(&format!("CPU seconds for a GB: {role}"), usage.cpu_seconds / gigabytes);
        report.note(&format!("peak MiB of a process: {role}"), usage.peak_mib);
    }
    let sum = |of: fn(&Usage) -> f64| roles.iter().map(|(_, usage)| of(usage)).sum::<f64>() - of(&idle);
    report.note("sent to the bucket ÷ lines", sum(|usage| usage.uploaded_bytes) / corpus.bytes);
    report.note("fetched from the bucket ÷ lines", sum(|usage| usage.downloaded_bytes) / corpus.bytes);
    report.note("PUT requests for a GB", sum(|usage| usage.puts) / gigabytes);
    report.note("GET requests for a GB", sum(|usage| usage.gets) / gigabytes);
    report.note("uploads for a GB", site.uploads() / gigabytes);
    report.note("merged objects ÷ lines", count(&site, corpus)?.stored_bytes / corpus.bytes);
    site.with_queriers(1, Route::Direct, |queriers| {
        report.note("CPU seconds for a GB: a regular expression on every line", seconds_for(&corpus.scan(), queriers)?[0] / gigabytes);
        report.note("peak MiB of a process: that query", Usage::of(queriers).peak_mib);
        Ok(())
    })
}
