//! Arguments of `import`.

use super::SourceArgs;
use crate::cli::push::line_time::DateOrder;
use clap::Args;
use skald_config::ByteSize;
use std::path::PathBuf;

/// Arguments of `import`.
#[derive(Debug, Args)]
#[command(override_usage = "skald import [OPTIONS] --source <URL> --from <TIME>\n       skald import [OPTIONS] <FILE>...")]
#[command(after_help = "\
The server of --addr takes the entries as backfill, which needs the limit backfill_rate_mb. Repeating an import stores nothing twice.\n\n\
After a failure or a kill, the same command goes on where it stopped. Every failure has the exit code 1; wrong flags give 2.")]
pub struct ImportArgs {
    /// How many requests go to the source at once [default: 2], or how many files are read at once [default: the cores, up to 4].
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=64))]
    pub workers: Option<u16>,
    /// File that records what is done; it is removed at the end [default: .skald-import-HASH.json].
    #[arg(long, value_name = "FILE")]
    pub state: Option<PathBuf>,
    /// Size of a push before compression. One that is too large for the server is sent again in halves.
    #[arg(long, default_value_t = 1 << 20, value_parser = clap::value_parser!(u32).range(1..=64 << 20))]
    pub batch_bytes: u32,
    /// How long to wait for an answer.
    #[arg(long, default_value = "5m", value_name = "DURATION")]
    pub timeout: String,
    /// What to read from files.
    #[command(flatten)]
    pub files: FileImportArgs,
    /// What to read from the source.
    #[command(flatten)]
    pub history: HistoryArgs,
    /// How to reach the source.
    #[command(flatten)]
    pub source: SourceArgs,
}

/// What to read from files.
#[derive(Debug, Args)]
#[command(next_help_heading = "Files")]
#[group(conflicts_with_all = ["source", "from", "to", "selector", "rate", "batch"])]
pub struct FileImportArgs {
    /// Files or folders with text, JSON, CSV, logs of containers or an export; also compressed with gzip, zstd or bzip2. `-` is standard input.
    #[arg(value_name = "FILE", required_unless_present = "source")]
    pub paths: Vec<PathBuf>,
    /// Label of all entries; repeatable [default without other labels: job=skald-import, filename=PATH].
    #[arg(short, long, value_name = "NAME=VALUE")]
    pub label: Vec<String>,
    /// JSON and CSV: the field with the time; a.b is b inside a, and DATE+TIME are two fields [default: as `push --parse-time` finds it].
    #[arg(long, value_name = "FIELD")]
    pub time_field: Option<String>,
    /// JSON and CSV: a field whose value becomes a label; repeatable.
    #[arg(long, value_name = "[NAME=]FIELD")]
    pub label_field: Vec<String>,
    /// JSON and CSV: the field that becomes the line [default: the whole line].
    #[arg(long, value_name = "FIELD")]
    pub line_field: Option<String>,
    /// Make an entry of each line as it is, also in CSV, W3C and the logs of containers.
    #[arg(long)]
    pub plain: bool,
    /// The order of the numbers in a date such as 01/02/2026.
    #[arg(long, value_enum, value_name = "ORDER", ignore_case = true)]
    pub date_order: Option<DateOrder>,
    /// Encoding of files without a byte order mark, such as windows-1252 or shift_jis [default: UTF-8].
    #[arg(long, value_name = "NAME", value_parser = crate::cli::lines::encoding_named)]
    pub encoding: Option<&'static encoding_rs::Encoding>,
    /// Store lines with bytes that are not of the encoding, with U+FFFD in their place, instead of leaving them out.
    #[arg(long)]
    pub replace_invalid: bool,
}

/// What to read from the source.
#[derive(Debug, Args)]
#[command(next_help_heading = "History")]
pub struct HistoryArgs {
    /// Start time, inclusive: RFC 3339, a date, a time without zone (--timezone), epoch seconds or nanoseconds, now-90d.
    #[arg(long, value_name = "TIME")]
    pub from: Option<String>,
    /// End time, exclusive; same formats as --from [default: now].
    #[arg(long, value_name = "TIME")]
    pub to: Option<String>,
    /// Copy only these streams, such as '{namespace="shop"}' [default: all].
    #[arg(long)]
    pub selector: Option<String>,
    /// Most bytes to read from the source in a second, such as 5MB [default: no limit].
    #[arg(long, value_name = "SIZE")]
    pub rate: Option<ByteSize>,
    /// Entries to ask for at once. Lowered to the source's max_entries_limit_per_query.
    #[arg(long, default_value_t = 5000, value_parser = clap::value_parser!(u32).range(2..=10_000_000))]
    pub batch: u32,
    /// Send nothing. Print each file's format, zone, first and last time; or the size of each day of the source, with a warning of days
    /// that the server would not keep.
    #[arg(long, help_heading = None::<&str>)]
    pub dry_run: bool,
}
