use crate::ledger::{Answers, Ledger};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The results of a run.
#[derive(Debug, Default)]
pub struct Report {
    /// Lines that were acknowledged.
    pub lines: usize,
    /// Push attempts that failed and were retried.
    pub refused: usize,
    /// The longest time that a push took, including retries.
    pub longest: Duration,
    pub answers: Answers,
    /// How often a live tail was opened.
    pub tails: usize,
    /// The recovery time after each fault.
    pub healed: Vec<(Duration, String)>,
    /// How often a process exited without an injected fault.
    pub ended_alone: usize,
    /// Peak memory per process.
    pub memory_mib: BTreeMap<String, u64>,
    /// Violated guarantees.
    pub broken: Vec<String>,
}

impl Report {
    pub(super) fn take(&mut self, ledger: &Ledger) {
        (self.lines, self.refused, self.longest) = (ledger.lines(), ledger.refused.load(Ordering::Relaxed), ledger.longest());
        (self.tails, self.broken) = (ledger.tails.load(Ordering::Relaxed), ledger.broken());
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Answers { whole, marked: warnings, failed: errors } = &self.answers;
        let (whole, marked, failed) = (*whole, warnings.values().sum::<usize>(), errors.values().sum::<usize>());
        let share = |answers: usize| 100.0 * answers as f64 / (whole + marked + failed).max(1) as f64;
        writeln!(
            f,
            "{} lines acknowledged, {} attempts refused, {:.1} s at most until one was taken",
            self.lines,
            self.refused,
            self.longest.as_secs_f64()
        )?;
        writeln!(
            f,
            "answers: {:.1} % whole, {:.1} % marked, {:.1} % failed, of {}",
            share(whole),
            share(marked),
            share(failed),
            whole + marked + failed
        )?;
        warnings.iter().try_for_each(|(why, count)| writeln!(f, "  {count} marked: {why}"))?;
        errors.iter().try_for_each(|(why, count)| writeln!(f, "  {count} failed: {why}"))?;
        let mut healed: Vec<&(Duration, String)> = self.healed.iter().collect();
        healed.sort();
        for (what, is_it) in [("harms", ""), ("of them kill ingesters", "ingester-")] {
            healed.retain(|(_, name)| is_it.is_empty() || name.starts_with(is_it) && name.contains("killed"));
            if let (Some(middle), Some((longest, of))) = (healed.get(healed.len() / 2), healed.last()) {
                let (middle, longest) = (middle.0.as_secs_f64(), longest.as_secs_f64());
                writeln!(f, "{} {what}: whole again after {middle:.1} s in the median, {longest:.1} s at most ({of})", healed.len())?;
            }
        }
        writeln!(f, "live tails were opened {} times", self.tails)?;
        writeln!(f, "{} processes ended by themselves", self.ended_alone)?;
        let memory: Vec<String> = self.memory_mib.iter().map(|(name, mib)| format!("{name} {mib}")).collect();
        writeln!(f, "most memory, MiB: {}", memory.join(", "))?;
        self.broken.iter().try_for_each(|what| writeln!(f, "BROKEN {what}"))
    }
}
