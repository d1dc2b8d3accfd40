//! Arguments of the commands that work on a server's files.

use clap::Args;
use std::path::PathBuf;

/// Where a server keeps its data.
#[derive(Debug, Args)]
pub struct PlaceArgs {
    #[command(flatten)]
    pub file: skald_node::FileArgs,
    /// Data directory. Defaults to the configured one, or ./data.
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Object store, as in `storage.url`: file:///directory, s3://bucket/prefix, gs://bucket/prefix or az://container/prefix.
    #[arg(long, value_name = "URL")]
    pub storage: Option<String>,
    /// WAL directory, as in `ingester.wal.dir`.
    #[arg(long, value_name = "DIR")]
    pub wal_dir: Option<PathBuf>,
}

/// Arguments of `fsck`.
#[derive(Debug, Args)]
pub struct FsckArgs {
    #[command(flatten)]
    pub place: PlaceArgs,
    /// Rebuild all indexes and manifests from the object footers instead of checking. This does not detect corrupt blocks, and it restores
    /// expired days whose files still exist.
    #[arg(long)]
    pub rebuild: bool,
    /// Restore data removed by retention, if its files still exist (`compactor.retention_delete_delay`). Correct the setting or the clock
    /// before the next start, or the data is removed again.
    #[arg(long, conflicts_with = "rebuild")]
    pub undelete: bool,
}

/// Arguments of `backup`.
#[derive(Debug, Args)]
pub struct BackupArgs {
    /// Directory to create. It appears once the backup is complete.
    #[arg(value_name = "DIR")]
    pub to: PathBuf,
    #[command(flatten)]
    pub place: PlaceArgs,
}
