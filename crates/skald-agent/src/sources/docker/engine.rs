//! The API of a Docker engine.

use super::api::{Container, Detail, Event, Network};
use super::config::DockerSdConfig;
use super::frames::FrameError;
use crate::delivery::{BuildError, HttpReader, TransportError};
use memchr::memchr;
use parking_lot::Mutex;
use reqwest::{Response, StatusCode};
use serde::de::DeserializeOwned;
use skald_model::seam::Seams;
use std::time::Duration;
use tokio::sync::Semaphore;

/// Timeout for responses that are not streamed.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum size of such a response.
const ANSWER_BYTES_MAX: usize = 64 << 20;
/// Most bytes of an event.
const EVENT_BYTES_MAX: usize = 1 << 20;
/// Maximum bytes kept of an error body.
const REFUSAL_BYTES_MAX: usize = 300;
/// Maximum stopped containers read concurrently.
const ENDED_READ_MAX: usize = 4;

/// Why a request to the engine failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum EngineError {
    #[error("ask the engine")]
    Request(#[from] TransportError),
    #[error("the engine answers with status {status}: {message}")]
    Status { status: u16, message: String },
    #[error("the answer of the engine broke off")]
    Broken(#[source] reqwest::Error),
    #[error("the answer of the engine is too large")]
    TooLarge,
    #[error("the answer of the engine is not understood")]
    Answer(#[from] serde_json::Error),
    #[error("read the log")]
    Frames(#[from] FrameError),
}

impl EngineError {
    /// Whether the engine returned 404.
    pub(super) fn is_gone(&self) -> bool {
        matches!(self, Self::Status { status: 404, .. })
    }

    /// Whether this is a 4xx response, which a retry will not change.
    pub(super) fn is_refusal(&self) -> bool {
        matches!(self, Self::Status { status: 400..500, .. })
    }
}

/// An engine, over its socket or a network.
pub(super) struct Engine {
    http: HttpReader,
    /// Whether the configured address has the version of the API already.
    has_version: bool,
    /// The API version prefix, such as `v1.47/`; empty if the engine reports none.
    version: Mutex<String>,
    filters: String,
    /// Permits for reading stopped containers, of which there may be thousands.
    pub(super) ended: Semaphore,
}

impl Engine {
    /// Does not connect yet.
    pub(super) async fn open(config: &DockerSdConfig, seams: &Seams) -> Result<Self, BuildError> {
        let http = HttpReader::open(&config.client(), config.socket(), seams).await?;
        let filters = serde_json::to_string(&config.filters()).expect("texts can be written");
        let has_version = config.client().url.0.rsplit('/').next().and_then(|end| end.strip_prefix('v')).is_some_and(is_version);
        Ok(Engine { http, has_version, version: Mutex::default(), filters, ended: Semaphore::new(ENDED_READ_MAX) })
    }

    /// Fetches the engine's API version for use in later requests, because unversioned requests are deprecated.
    pub(super) async fn greet(&self) -> Result<(), EngineError> {
        if self.has_version {
            return Ok(());
        }
        let version = match accepted(self.http.get("_ping", &[], Some(ANSWER_TIMEOUT)).await?).await {
            Ok(answer) => answer.headers().get("api-version").and_then(|version| version.to_str().ok()).map(str::to_owned),
            // A proxy in front of the engine may allow only some endpoints.
            Err(error) if error.is_refusal() => None,
            Err(error) => return Err(error),
        };
        *self.version.lock() = version.filter(|version| is_version(version)).map_or_else(String::new, |version| format!("v{version}/"));
        Ok(())
    }

    async fn get(&self, path: &str, query: &[(&str, &str)], timeout: Option<Duration>) -> Result<Response, EngineError> {
        let path = format!("{}{path}", self.version.lock());
        accepted(self.http.get(&path, query, timeout).await?).await
    }

    /// All containers that match the filters, including stopped ones.
    pub(super) async fn containers(&self) -> Result<Vec<Container>, EngineError> {
        self.json("containers/json", &[("all", "true"), ("filters", &self.filters)]).await
    }

    pub(super) async fn networks(&self) -> Result<Vec<Network>, EngineError> {
        self.json("networks", &[]).await
    }

    /// One container in detail.
    pub(super) async fn inspect(&self, id: &str) -> Result<Detail, EngineError> {
        self.json(&format!("containers/{id}/json"), &[]).await
    }

    /// A container's log from the Unix second `since`. With `follow`, it streams until the container stops.
    pub(super) async fn logs(&self, id: &str, since: i64, follow: bool) -> Result<Response, EngineError> {
        let (since, follow) = (since.to_string(), if follow { "true" } else { "false" });
        let query = [("follow", follow), ("stdout", "true"), ("stderr", "true"), ("timestamps", "true"), ("since", &since)];
        self.get(&format!("containers/{id}/logs"), &query, None).await
    }

    /// Subscribes to container start events.
    pub(super) async fn events(&self) -> Result<Events, EngineError> {
        let query = [("filters", r#"{"event":["start"],"type":["container"]}"#)];
        let response = self.get("events", &query, None).await?;
        Ok(Events { response, buffer: Vec::new() })
    }

    async fn json<T: DeserializeOwned>(&self, path: &str, query: &[(&str, &str)]) -> Result<T, EngineError> {
        let mut response = self.get(path, query, Some(ANSWER_TIMEOUT)).await?;
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(broken)? {
            if body.len() + chunk.len() > ANSWER_BYTES_MAX {
                return Err(EngineError::TooLarge);
            }
            body.extend_from_slice(&chunk);
        }
        Ok(serde_json::from_slice(&body)?)
    }
}

/// A stream of container start events.
pub(super) struct Events {
    response: Response,
    buffer: Vec<u8>,
}

impl Events {
    /// The id of the next container to start; `None` when the stream ends. Cancel safe.
    pub(super) async fn next(&mut self) -> Result<Option<String>, EngineError> {
        loop {
            if let Some(end) = memchr(b'\n', &self.buffer) {
                let line: Vec<u8> = self.buffer.drain(..=end).collect();
                if !line.trim_ascii().is_empty() {
                    let event: Event = serde_json::from_slice(&line)?;
                    return Ok(Some(event.actor.id));
                }
                continue;
            }
            let Some(chunk) = self.response.chunk().await.map_err(broken)? else { return Ok(None) };
            if self.buffer.len() + chunk.len() > EVENT_BYTES_MAX {
                return Err(EngineError::TooLarge);
            }
            self.buffer.extend_from_slice(&chunk);
        }
    }
}

/// The next chunk of a log; `None` at the end. Cancel safe.
pub(super) async fn next_chunk(response: &mut Response) -> Result<Option<bytes::Bytes>, EngineError> {
    response.chunk().await.map_err(broken)
}

async fn accepted(mut response: Response) -> Result<Response, EngineError> {
    let status = response.status();
    if status == StatusCode::OK {
        return Ok(response);
    }
    let mut text = Vec::new();
    // The status matters most, so a truncated body is good enough.
    while let Ok(Some(chunk)) = response.chunk().await {
        text.extend_from_slice(&chunk);
        if text.len() >= REFUSAL_BYTES_MAX {
            break;
        }
    }
    text.truncate(REFUSAL_BYTES_MAX);
    let message = String::from_utf8_lossy(&text).trim().to_owned();
    Err(EngineError::Status { status: status.as_u16(), message })
}

/// Whether `text` looks like `1.47`.
fn is_version(text: &str) -> bool {
    text.split('.').count() == 2 && text.split('.').all(|number| !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit()))
}

fn broken(error: reqwest::Error) -> EngineError {
    EngineError::Broken(error.without_url())
}
