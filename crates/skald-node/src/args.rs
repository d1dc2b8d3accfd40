use clap::Args;
use skald_config::{Mode, Source};
use std::net::SocketAddr;
use std::path::PathBuf;

/// Arguments of every server. They win over the configuration file.
#[derive(Debug, Args)]
pub struct ServeArgs {
    /// Configuration file.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Data directory. Defaults to the configured one, or ./data.
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Address of the HTTP API.
    ///
    /// Defaults to the configured address, or port 3100 (on 127.0.0.1 for `skald serve`, otherwise on all addresses).
    #[arg(long, value_name = "ADDRESS")]
    pub http_listen: Option<SocketAddr>,
    /// Address of the gRPC API.
    ///
    /// Defaults to the configured address, or port 9095 (on 127.0.0.1 for `skald serve`, otherwise on all addresses).
    #[arg(long, value_name = "ADDRESS")]
    pub grpc_listen: Option<SocketAddr>,
    /// Object store: file:///directory or s3://bucket/prefix.
    ///
    /// Defaults to the configured store, or the data directory.
    #[arg(long, value_name = "URL")]
    pub storage: Option<String>,
}

impl ServeArgs {
    /// Where the configuration comes from.
    pub fn source(&self, mode: Mode) -> Source {
        let mut source = Source::new(mode);
        if let Some(file) = &self.config {
            source = source.file(file);
        }
        if let Some(dir) = &self.data_dir {
            source = source.flag("--data-dir", "storage.data_dir", dir.display());
        }
        if let Some(url) = &self.storage {
            source = source.flag("--storage", "storage.url", url);
        }
        if let Some(address) = &self.http_listen {
            source = source.flag("--http-listen", "server.http_listen_address", address.ip());
            source = source.flag("--http-listen", "server.http_listen_port", address.port());
        }
        if let Some(address) = &self.grpc_listen {
            source = source.flag("--grpc-listen", "server.grpc_listen_address", address.ip());
            source = source.flag("--grpc-listen", "server.grpc_listen_port", address.port());
        }
        source
    }
}
