use super::client::ClientError;
use super::export::ExportError;
use super::tail::TailError;
use super::time::TimeError;
use skald_logql::exec::EvalError;
use std::io;
use std::path::PathBuf;

#[derive(Debug, thiserror::Error)]
pub enum CliError {
    /// A flag or argument cannot be used as given.
    #[error("{0}")]
    Usage(String),
    /// A time or duration cannot be parsed.
    #[error("{flag}: {source}")]
    Time {
        /// The flag or argument that holds it.
        flag: &'static str,
        source: TimeError,
    },
    /// A file that a flag names cannot be read.
    #[error("read {}: {source}", path.display())]
    File {
        /// As given on the command line.
        path: PathBuf,
        source: io::Error,
    },
    /// The runtime or the HTTP client could not be set up.
    #[error("cannot use the network: {0}")]
    Network(String),
    #[error(transparent)]
    Request(#[from] ClientError),
    /// The tenant may not delete.
    #[error("{0}\nTo allow deletes, set `deletion_mode: filter-and-delete` in the server's `limits_config` or in the tenant's overrides.")]
    DeletesDisabled(#[source] ClientError),
    /// `/whoami` was not found.
    #[error("the server has no /whoami: it is a release of Skald from before access control, or not Skald")]
    NoWhoami,
    /// The operating system has no random numbers to give.
    #[error("get random numbers: {0}")]
    Random(#[source] io::Error),
    /// Rules are invalid or cannot be parsed.
    #[error("{0}")]
    Rules(String),
    /// A command that reads a store directly failed.
    #[error("{0}")]
    Store(String),
    /// An import is not complete.
    #[error(transparent)]
    Import(#[from] super::import::ImportError),
    /// A live tail ended or failed to start.
    #[error(transparent)]
    Tail(#[from] TailError),
    #[error(transparent)]
    Export(#[from] ExportError),
    /// A comparison cannot go on.
    #[error("{0}")]
    Compare(String),
    /// The server rejected the query.
    #[error("{}", super::client::with_caret(source.to_string(), query))]
    Query {
        query: String,
        /// The server's error.
        source: ClientError,
    },
    /// More entries share one timestamp than fit in a page.
    #[error(
        "all {batch} entries of a batch are at {at} ns: paging cannot get past them, use a larger --batch, within the server's max_entries_limit_per_query"
    )]
    BatchTooSmall {
        /// The page size.
        batch: usize,
        /// The shared timestamp.
        at: i64,
    },
    /// A file of a parallel download cannot be written or read.
    #[error("{}: {source}", path.display())]
    Part {
        /// The part file.
        path: PathBuf,
        source: io::Error,
    },
    /// The server sent warnings for so many jobs of a parallel download.
    #[error("{0} of the jobs may lack entries, so their files still end in .part.tmp; repeat the command to run them again")]
    IncompleteParts(u64),
    #[error("the output may be incomplete, and --fail-on-warnings is set")]
    Incomplete,
    /// The query of a local evaluation is invalid.
    #[error("{}", super::client::with_caret(why.clone(), query))]
    LocalQuery {
        query: String,
        /// The error message.
        why: String,
    },
    /// A local evaluation failed.
    #[error("{}", .0.to_string().trim_end())]
    Evaluation(#[from] EvalError),
    /// Standard input cannot be read.
    #[error("read standard input: {0}")]
    Input(#[source] io::Error),
    /// Standard output cannot be written.
    #[error("write to standard output: {0}")]
    Output(#[source] io::Error),
    /// Gave up after this many consecutive rejected pushes.
    #[error("gave up: the last {0} batches were refused, and so was a single line of them")]
    GaveUp(u32),
}

impl CliError {
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Usage(_) | Self::Time { .. } | Self::File { .. } | Self::LocalQuery { .. } => 2,
            Self::Request(error) | Self::DeletesDisabled(error) | Self::Query { source: error, .. } => error.exit_code(),
            Self::Tail(error) => error.exit_code(),
            Self::GaveUp(_) | Self::NoWhoami => 3,
            Self::Rules(_)
            | Self::Export(_)
            | Self::Compare(_)
            | Self::Network(_)
            | Self::Random(_)
            | Self::Store(_)
            | Self::Import(_)
            | Self::BatchTooSmall { .. }
            | Self::Part { .. }
            | Self::IncompleteParts(_)
            | Self::Incomplete
            | Self::Evaluation(_)
            | Self::Input(_)
            | Self::Output(_) => 1,
        }
    }
}
