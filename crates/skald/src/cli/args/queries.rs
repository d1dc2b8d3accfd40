//! Arguments of the commands that run a query.

use super::EntryArgs;
use clap::Args;

/// A span of time.
#[derive(Debug, Args)]
pub struct TimeArgs {
    /// How far to look back, such as 90m, 1h30m or 7d.
    #[arg(long, default_value = "1h")]
    pub since: String,
    /// Start time, inclusive: RFC 3339, a date, a time without zone (--timezone), epoch seconds or nanoseconds, now-3h.
    #[arg(long)]
    pub from: Option<String>,
    /// End time, exclusive; same formats as --from.
    #[arg(long)]
    pub to: Option<String>,
}

/// Arguments of `query`.
#[derive(Debug, Args)]
pub struct QueryArgs {
    /// The query.
    pub query: String,
    /// Which time.
    #[command(flatten)]
    pub time: TimeArgs,
    /// Maximum entries to print; 0 is no limit.
    #[arg(long, default_value_t = 30)]
    pub limit: u64,
    /// Maximum entries per request.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    pub batch: u32,
    /// Time between the points of a metric query.
    #[arg(long)]
    pub step: Option<String>,
    /// Skip entries that are closer than this to the previous one.
    #[arg(long)]
    pub interval: Option<String>,
    /// Oldest first.
    #[arg(long)]
    pub forward: bool,
    /// Print the execution plan and its costs instead of the result.
    #[arg(long, conflicts_with_all = ["tail", "follow"])]
    pub explain: bool,
    /// Keep printing new entries as they arrive.
    #[arg(short, long)]
    pub tail: bool,
    /// The same as --tail.
    #[arg(short, long)]
    pub follow: bool,
    /// With --tail: seconds to wait for late entries.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=5))]
    pub delay_for: u8,
    /// How to print entries.
    #[command(flatten)]
    pub entries: EntryArgs,
    /// How to download several spans at a time.
    #[command(flatten)]
    pub parallel: ParallelArgs,
}

/// How to download several spans at a time.
#[derive(Debug, Args)]
#[command(next_help_heading = "Parallel download")]
pub struct ParallelArgs {
    /// Time range of each job.
    #[arg(long, default_value = "1h", value_name = "DURATION")]
    pub parallel_duration: String,
    /// Number of concurrent jobs. With more than one, --limit is ignored.
    #[arg(long, default_value_t = 1, value_name = "NUMBER", value_parser = clap::value_parser!(u16).range(1..=256))]
    pub parallel_max_workers: u16,
    /// Write each job to PREFIX_START_END.part. Jobs whose file exists are skipped, so repeating the command resumes the download.
    #[arg(long, default_value = "", hide_default_value = true, value_name = "PREFIX")]
    pub part_path_prefix: String,
    /// Rerun jobs whose file exists.
    #[arg(long)]
    pub overwrite_completed_parts: bool,
    /// Print completed files in query order, then delete them.
    #[arg(long)]
    pub merge_parts: bool,
    /// With --merge-parts: keep the files.
    #[arg(long)]
    pub keep_parts: bool,
}

/// Arguments of `tail`.
#[derive(Debug, Args)]
#[command(after_help = "\
Reconnects up to five times after a lost connection, repeating nothing. Late entries that arrived meanwhile \
are shown if they are within ten seconds and 1,000 entries of the newest. Entries that the server dropped are reported on standard error.")]
pub struct TailArgs {
    /// The query.
    pub query: String,
    /// How far to look back, such as 90m, 1h30m or 7d.
    #[arg(long, default_value = "1h")]
    pub since: String,
    /// Maximum past entries to print first.
    #[arg(long, default_value_t = 30)]
    pub limit: u64,
    /// Seconds to wait for late entries.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=5))]
    pub delay_for: u8,
    /// How to print entries.
    #[command(flatten)]
    pub entries: EntryArgs,
}

/// Arguments of `instant-query`.
#[derive(Debug, Args)]
pub struct InstantQueryArgs {
    /// The query.
    pub query: String,
    /// Evaluation time; same formats as `query --from` [default: now].
    #[arg(long)]
    pub now: Option<String>,
    /// Maximum entries to print.
    #[arg(long, default_value_t = 30)]
    pub limit: u64,
    /// Print the execution plan and its costs instead of the result.
    #[arg(long)]
    pub explain: bool,
    /// How to print entries.
    #[command(flatten)]
    pub entries: EntryArgs,
}
