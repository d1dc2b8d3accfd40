//! Delivers alerts to Alertmanager (`notify`) and recorded samples to remote-write receivers (`record`).

mod dns;
mod http;
mod message;
mod notify;
mod record;
mod relabel;
mod sample_log;
mod target;
mod tls;
pub(crate) mod write_request;

pub(crate) use http::Http;
pub(crate) use message::{Message, written};
pub(crate) use notify::Notifier;
pub(crate) use record::Recorder;
pub(crate) use target::Target;

use crate::Metrics;
use async_trait::async_trait;
use bytes::Bytes;
use skald_config::{RulerConfig, TenantLimits};
use skald_model::TenantId;
use skald_model::seam::Seams;
use std::sync::Arc;
use std::time::Duration;

/// Bounds of the retry backoff, which doubles after each attempt.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Dependencies shared by both kinds of delivery.
#[derive(Clone)]
pub(crate) struct Sending {
    pub(crate) config: Arc<RulerConfig>,
    pub(crate) limits: Arc<dyn TenantLimits>,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) seams: Seams,
    pub(crate) metrics: Metrics,
}

/// Makes requests. Tests on a simulated clock have their own.
#[async_trait]
pub(crate) trait Transport: Send + Sync + 'static {
    /// Whether the files that a target names can be used. Blocks on the disk.
    fn check(&self, target: &Target) -> Result<(), String>;

    /// One attempt. `tenant` goes into `X-Scope-OrgID`.
    async fn post(&self, target: &Target, tenant: Option<&TenantId>, body: Bytes) -> Result<(), Failure>;
}

/// A failed delivery.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) why: String,
    /// Whether the failure is permanent.
    pub(crate) is_final: bool,
}

impl Failure {
    pub(crate) fn transient(why: String) -> Self {
        Failure { why, is_final: false }
    }
}
