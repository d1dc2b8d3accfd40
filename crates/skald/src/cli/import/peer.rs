//! One of the two servers: which of its failures are worth another attempt, and how fast it is asked.

use super::error::ImportError;
use super::report::Report;
use crate::cli::client::{Client, ClientError};
use http::header::CACHE_CONTROL;
use http::{HeaderMap, HeaderValue};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Default number of failures in a row that are retried.
const RETRIES: u32 = 10;
/// The same for 429, which is how a server sets the pace: about an hour at the longest default wait.
const RETRIES_WHEN_LIMITED: u32 = 120;
const MIN_BACKOFF: Duration = Duration::from_millis(250);
/// What servers and proxies say about a query that covers too much.
const TOO_HEAVY: [&str; 7] = ["timed out", "timeout", "deadline exceeded", "larger than max", "too many bytes", "too large", "memory"];

/// Which server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    Source,
    Target,
}

/// The failures of a request since the last success.
#[derive(Default)]
pub struct Failures {
    limited: u32,
    others: u32,
}

/// A server that threads share.
pub struct Peer<'a> {
    pub side: Side,
    pub client: &'a Client,
    pub report: &'a Report,
    /// If it ever did, it may just be restarting. If not, the address is probably wrong.
    has_answered: AtomicBool,
    /// Bytes of answers in a second.
    rate: Option<u64>,
    /// When the answers so far are paid for, by the monotonic clock.
    paid_at: Mutex<Duration>,
}

impl<'a> Peer<'a> {
    pub fn new(side: Side, client: &'a Client, report: &'a Report, rate: Option<u64>) -> Self {
        Peer { side, client, report, has_answered: AtomicBool::new(false), rate, paid_at: Mutex::default() }
    }

    /// Asks once, past any cache, and reads the JSON of the answer.
    ///
    /// # Errors
    /// The server failed, or the answer is malformed.
    pub fn ask<T: DeserializeOwned>(&self, path: &str, parameters: &[(&str, String)]) -> Result<T, ClientError> {
        let mut headers = HeaderMap::new();
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
        headers.insert("x-loki-response-encoding-flags", HeaderValue::from_static("categorize-labels"));
        let asked_at = self.report.clock.monotonic();
        let body = self.client.form(path, parameters, headers)?.body;
        self.pace(body.len(), asked_at);
        // Loki passes on the bytes of a line that are not UTF-8.
        let answer = serde_json::from_str(&String::from_utf8_lossy(&body)).map_err(ClientError::Answer)?;
        self.note_answer();
        Ok(answer)
    }

    /// From now on, a lost connection is worth another attempt.
    pub fn note_answer(&self) {
        self.has_answered.store(true, Ordering::Relaxed);
    }

    /// Repeats `request` until it succeeds.
    ///
    /// # Errors
    /// As [`Peer::back_off`].
    pub fn insist<T>(&self, mut request: impl FnMut() -> Result<T, ClientError>) -> Result<T, ImportError> {
        let mut failures = Failures::default();
        loop {
            match request() {
                Ok(answer) => return Ok(answer),
                Err(error) => self.back_off(error, &mut failures)?,
            }
        }
    }

    /// Waits before the next attempt, and counts the failure.
    ///
    /// # Errors
    /// `error`, if another attempt would fare the same or the retries are used up.
    pub fn back_off(&self, error: ClientError, failures: &mut Failures) -> Result<(), ImportError> {
        let is_there = self.has_answered.load(Ordering::Relaxed) || self.client.retry.retries.is_some();
        let retries = match &error {
            ClientError::Refused { status: 429, .. } => Some(RETRIES_WHEN_LIMITED),
            ClientError::Refused { status: 500..=599, .. } => Some(RETRIES),
            ClientError::Refused { .. } => is_too_heavy(&error).then_some(RETRIES),
            ClientError::Transport { .. } | ClientError::Answer(_) => is_there.then_some(RETRIES),
            ClientError::Unsendable(_) => None,
        };
        let failures = if retries == Some(RETRIES_WHEN_LIMITED) { &mut failures.limited } else { &mut failures.others };
        let wait = retries.and_then(|retries| self.client.retry.wait(*failures, retries, MIN_BACKOFF, error.retry_after()));
        let error = self.failed(error);
        *failures += 1;
        match wait {
            Some(wait) => self.report.wait(wait, &error),
            None => Err(error),
        }
    }

    pub fn failed(&self, source: ClientError) -> ImportError {
        ImportError::Request { side: self.side, source }
    }

    /// Waits until `bytes` more are within the rate.
    fn pace(&self, bytes: usize, asked_at: Duration) {
        let Some(rate) = self.rate else { return };
        let until = {
            let mut paid_at = self.paid_at.lock();
            *paid_at = asked_at.max(*paid_at) + Duration::from_secs_f64(bytes as f64 / rate as f64);
            *paid_at
        };
        self.report.clock.sleep(until.saturating_sub(self.report.clock.monotonic()));
    }
}

/// Whether a query over less time may succeed.
pub fn is_too_heavy(error: &ClientError) -> bool {
    let says_so = |text: &str| TOO_HEAVY.iter().any(|words| text.to_ascii_lowercase().contains(words));
    match error {
        ClientError::Refused { status: 408 | 504, .. } => true,
        ClientError::Refused { status: 400 | 413 | 500..=599, body, .. } => says_so(body),
        ClientError::Transport { why, .. } => says_so(why) || why.contains("is longer than"),
        ClientError::Refused { .. } | ClientError::Unsendable(_) | ClientError::Answer(_) => false,
    }
}

impl Side {
    /// Which flags may help. Empty, or a line of its own.
    pub fn hint(self, error: &ClientError) -> &'static str {
        match (self, error) {
            (Side::Source, _) if error.is_denial() => {
                "\n--source-org-id names the source's tenant; --source-bearer-token-file, or --source-username and \
                 --source-password-file, give its credential."
            }
            (Side::Target, ClientError::Refused { body, .. }) if error.is_denial() && !body.contains("backfill_rate_mb") => {
                "\nAn import needs the scope write, and from a source also read. `skald whoami` shows what the credential may do."
            }
            (_, ClientError::Refused { status: 404, .. }) => "\nGive the server's address without /loki/api/v1 and what follows it.",
            _ => "",
        }
    }
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Side::Source { "source" } else { "target" })
    }
}
