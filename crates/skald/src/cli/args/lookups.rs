//! Arguments of the commands that describe what is stored.

use super::TimeArgs;
use clap::Args;

/// Arguments of `labels`.
#[derive(Debug, Args)]
pub struct LabelsArgs {
    /// Label whose values to list.
    pub name: Option<String>,
    /// Which time.
    #[command(flatten)]
    pub time: TimeArgs,
}

/// Arguments of `series`.
#[derive(Debug, Args)]
pub struct SeriesArgs {
    /// Stream selector; `{}` matches all streams.
    pub matcher: String,
    /// Which time.
    #[command(flatten)]
    pub time: TimeArgs,
    /// Print the number of values per label instead.
    #[arg(long)]
    pub analyze_labels: bool,
}

/// Arguments of `stats`.
#[derive(Debug, Args)]
pub struct StatsArgs {
    /// Stream selector.
    pub selector: String,
    /// Which time.
    #[command(flatten)]
    pub time: TimeArgs,
}

/// Arguments of `volume`.
#[derive(Debug, Args)]
pub struct VolumeArgs {
    /// Stream selector; `{}` matches all streams.
    pub selector: String,
    /// Which time.
    #[command(flatten)]
    pub time: TimeArgs,
    /// Maximum series to print, largest first.
    #[arg(long, default_value_t = 30)]
    pub limit: u32,
    /// Label to group by; repeatable. Defaults to the labels in the selector.
    #[arg(long = "targetLabels", alias = "target-labels", value_name = "NAME")]
    pub target_labels: Vec<String>,
    /// Group by label name, ignoring values.
    #[arg(long = "aggregateByLabels", alias = "aggregate-by-labels")]
    pub aggregate_by_labels: bool,
}

/// Arguments of `volume_range`.
#[derive(Debug, Args)]
pub struct VolumeRangeArgs {
    /// What and which time.
    #[command(flatten)]
    pub volume: VolumeArgs,
    /// Time between points.
    #[arg(long, default_value = "1h")]
    pub step: String,
}

/// Arguments of `detected-fields`.
#[derive(Debug, Args)]
pub struct DetectedFieldsArgs {
    /// Log query that selects the entries to sample.
    pub query: String,
    /// Field whose values to list.
    pub field: Option<String>,
    /// Which time.
    #[command(flatten)]
    pub time: TimeArgs,
    /// Maximum fields or values to list.
    #[arg(long, default_value_t = 100)]
    pub limit: u32,
    /// Maximum entries to sample.
    #[arg(long, default_value_t = 1000)]
    pub line_limit: u32,
    /// Query step; the server only validates it against the time range.
    #[arg(long, default_value = "10s")]
    pub step: String,
}
