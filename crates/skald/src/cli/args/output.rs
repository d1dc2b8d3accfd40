//! The flags that say how to show answers.

use crate::cli::time::{TimestampFormat, Zone};
use clap::{Args, ValueEnum};

/// How to show answers.
#[derive(Debug, Args)]
#[command(next_help_heading = "Output")]
pub struct OutputArgs {
    /// Do not print the URL, common labels or summary to standard error.
    #[arg(short, long, global = true)]
    pub quiet: bool,
    /// Run the query locally on lines from standard input. The query may start with a stage.
    #[arg(long, global = true)]
    pub stdin: bool,
    /// Exit with 1 if the server warns that an answer may be incomplete. What it has sent is still printed.
    #[arg(long, global = true)]
    pub fail_on_warnings: bool,
    /// Print query statistics to standard error.
    #[arg(long, global = true)]
    pub stats: bool,
    /// Output format. By default, metric results are drawn on a terminal and printed as JSON elsewhere.
    #[arg(short, long, global = true, value_enum, default_value_t = OutputMode::Default)]
    pub output: OutputMode,
    /// Time zone for output, and for times given without one: Local, UTC, a name such as Europe/Berlin, or an offset such as +08:00.
    #[arg(short = 'z', long, global = true, default_value = "Local", value_name = "ZONE", allow_hyphen_values = true)]
    pub timezone: Zone,
    /// Timestamp format in the default output.
    #[arg(long, global = true, value_enum, default_value_t = TimestampFormat::Rfc3339, ignore_case = true)]
    pub output_timestamp_format: TimestampFormat,
    /// When to use colour: `auto` means on a terminal, unless NO_COLOR is set. On a terminal, escape codes in lines are shown as text;
    /// `always` passes their colours through.
    #[arg(long, global = true, value_enum, default_value_t = AutoSwitch::Auto)]
    pub color: AutoSwitch,
    /// When to show progress on standard error: `auto` is only on a terminal.
    #[arg(long, global = true, value_enum, default_value_t = AutoSwitch::Auto)]
    pub progress: AutoSwitch,
    /// Accepted for compatibility; has no effect.
    #[arg(long = "log.level", global = true, default_value = "error", hide = true)]
    pub log_level: String,
    /// Accepted for compatibility; has no effect.
    #[arg(long, global = true, default_value = "", hide = true)]
    pub cpuprofile: String,
    /// Accepted for compatibility; has no effect.
    #[arg(long, global = true, default_value = "", hide = true)]
    pub memprofile: String,
}

/// How to print entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum OutputMode {
    /// Time, labels, line.
    Default,
    /// Only the line.
    Raw,
    /// A JSON object for each entry.
    #[value(alias = "json")]
    Jsonl,
}

/// When to do something that depends on who looks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum AutoSwitch {
    /// On a terminal.
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}

/// How to print entries.
#[derive(Debug, Args)]
pub struct EntryArgs {
    /// Do not print labels.
    #[arg(long)]
    pub no_labels: bool,
    /// Label to leave out; repeatable.
    #[arg(long, value_name = "NAME")]
    pub exclude_label: Vec<String>,
    /// Print only this label; repeatable.
    #[arg(long, value_name = "NAME")]
    pub include_label: Vec<String>,
    /// Also print the labels common to all entries of a batch.
    #[arg(long)]
    pub include_common_labels: bool,
    /// Minimum width of the label column.
    #[arg(long, default_value_t = 0)]
    pub labels_length: u16,
    /// Use a different colour for each label set.
    #[arg(long)]
    pub colored_output: bool,
}
