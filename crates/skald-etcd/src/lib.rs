//! The records of the ring in etcd.
//!
//! This is a separate crate because the etcd client needs a protobuf compiler to build, and `skald serve` needs neither.

mod connection;
mod metrics;
mod records;

pub use connection::ConnectError;

use connection::Settings;
use etcd_client::Client;
use metrics::Calls;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use skald_config::RingConfig;
use skald_model::seam::Seams;

/// The records of one cluster: those whose names begin with its prefix.
pub struct EtcdRecords {
    settings: Settings,
    seams: Seams,
    /// Dropped after an error, so that the next request begins with a new connection, new certificates and a new token.
    client: Mutex<Option<Client>>,
    prefix: String,
    calls: Calls,
}

impl EtcdRecords {
    /// Reads the files that `config` names. Does not contact etcd.
    ///
    /// # Errors
    /// See [`ConnectError`].
    pub fn new(config: &RingConfig, seams: Seams) -> Result<Self, ConnectError> {
        let settings = Settings::new(config);
        settings.options(seams.disk.as_ref())?;
        let prefix = format!("{}/", config.prefix.trim_end_matches('/'));
        Ok(EtcdRecords { settings, seams, client: Mutex::new(None), prefix, calls: Calls::default() })
    }

    pub fn register_metrics(&self, registry: &mut Registry) {
        self.calls.register(registry);
    }
}
