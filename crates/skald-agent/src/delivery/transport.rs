use super::http::PrepareError;
use super::verdict::Cause;
use async_trait::async_trait;
use bytes::Bytes;
use std::time::Duration;

/// Sends one push request, once.
#[async_trait]
pub(crate) trait Transport: Send + Sync + 'static {
    /// Sends a compressed push request and returns the response. Without a tenant, the tenant header is omitted.
    async fn push(&self, tenant: Option<&str>, body: Bytes) -> Result<Answer, TransportError>;
}

/// The response to a push.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Answer {
    pub status: u16,
    /// The raw `Retry-After` header.
    pub retry_after: Option<String>,
    /// Whether the body is an HTML page. Log servers never send one, but a proxy in front may.
    pub page: bool,
    /// The start of the body.
    pub message: String,
}

/// Why a request got no response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TransportError {
    #[error("no answer within {0:?}")]
    TimedOut(Duration),
    #[error("send the request")]
    Request(#[source] reqwest::Error),
    #[error("more than {0} redirects")]
    Redirects(usize),
    /// Reading a secret, getting a token, loading certificates.
    #[error("prepare the request")]
    Prepare(#[source] PrepareError),
}

impl TransportError {
    /// The backoff cause for this error.
    pub fn cause(&self) -> Cause {
        match self {
            Self::TimedOut(_) | Self::Request(_) => Cause::Connection,
            Self::Redirects(_) => Cause::Misrouted,
            Self::Prepare(error) => error.cause(),
        }
    }
}
