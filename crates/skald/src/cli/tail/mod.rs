//! `tail`: follows a query over a websocket.

mod connect;
mod resume;

use super::answer;
use super::args::{Cli, EntryArgs, TailArgs};
use super::client::{Client, ClientError};
use super::console::Console;
use super::entries::EntryPrinter;
use super::error::CliError;
use super::hints;
use super::query::epoch_nanos;
use super::time;
use connect::{Connector, Socket};
use futures::{SinkExt, StreamExt};
use resume::Resume;
use serde::Deserialize;
use serde_json::Value;
use skald_model::seam::{Clock, within};
use skald_model::{Backoff, Timestamp};
use skald_runtime::SystemClock;
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::io;
use std::pin::pin;
use std::time::Duration;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::{self, Message};

/// Maximum reconnects without receiving a message.
const RECONNECTS_MAX: u32 = 5;
/// Backoff before a reconnect.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(10));
/// Minimum limit after a reconnect, to fetch the entries that were missed.
const MISSED_LIMIT: u64 = 1000;
/// Silence after which a connection counts as lost; servers ping every second.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// How long to wait for the reply to a close frame.
const GOODBYE_WAIT: Duration = Duration::from_secs(1);
/// How long an interrupt may take.
const STUCK_AFTER: Duration = Duration::from_secs(5);
/// Maximum number of label sets listed for dropped entries.
const DROPPED_NAMED_MAX: usize = 3;
/// The close code for a policy violation.
const REVOKED: u16 = 1008;

pub struct Follow<'a> {
    pub query: &'a str,
    pub start: Timestamp,
    /// Maximum number of past entries to start with.
    pub limit: u64,
    /// Seconds to wait for late entries.
    pub delay_for: u8,
    /// How to print entries.
    pub entries: &'a EntryArgs,
}

/// Why a live tail ended or failed to start.
#[derive(Debug, thiserror::Error)]
pub enum TailError {
    /// The server could not be reached.
    #[error("no answer from {host}: {source}{}", hints::for_no_connection(&source.to_string()))]
    Unreachable {
        /// The server's host and port.
        host: String,
        source: io::Error,
    },
    /// The server rejected the upgrade request.
    #[error(transparent)]
    Refused(ClientError),
    /// The websocket handshake failed.
    #[error("the websocket of {host}: {source}{}", hints::for_no_http(*is_tls))]
    Handshake {
        /// The server's host and port.
        host: String,
        is_tls: bool,
        source: tungstenite::Error,
    },
    /// The server closed the websocket.
    #[error("the server ended the tail: {reason} ({code})")]
    Closed {
        /// The close frame's code.
        code: u16,
        /// The close frame's reason.
        reason: String,
        /// Whether the server closed before sending anything.
        at_once: bool,
    },
    /// The connection broke.
    #[error("the connection was lost: {0}")]
    Lost(String),
}

impl TailError {
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Refused(error) => error.exit_code(),
            Self::Closed { at_once: true, .. } | Self::Closed { code: REVOKED, .. } => 3,
            Self::Closed { at_once: false, .. } => 1,
            Self::Unreachable { .. } | Self::Handshake { .. } | Self::Lost(_) => 4,
        }
    }

    /// Whether the server refused the credential or the grant, or ended the tail since one of them has ended.
    pub fn is_denial(&self) -> bool {
        matches!(self, Self::Closed { code: REVOKED, .. }) || matches!(self, Self::Refused(error) if error.is_denial())
    }

    /// Whether reconnecting may help. `again` means that an earlier connection worked, so the server is known to accept the query.
    fn may_pass(&self, again: bool) -> bool {
        match self {
            _ if self.is_denial() => false,
            Self::Lost(_) => true,
            Self::Unreachable { .. } | Self::Refused(_) | Self::Handshake { .. } => again,
            Self::Closed { at_once, .. } => again && *at_once,
        }
    }
}

/// Follows a query until it is interrupted.
///
/// # Errors
/// See [`CliError`].
pub fn run(client: &Client, args: &TailArgs, cli: &Cli, console: &mut Console) -> Result<(), CliError> {
    let since = time::parse_duration(&args.since).map_err(|source| CliError::Time { flag: "--since", source })?;
    let TailArgs { query, limit, delay_for, entries, .. } = args;
    let start = console.clock.now().minus(since);
    follow(client, &Follow { query, start, limit: *limit, delay_for: *delay_for, entries }, cli, console)
}

/// Follows a query until it is interrupted.
///
/// # Errors
/// See [`CliError`].
pub fn follow(client: &Client, follow: &Follow<'_>, cli: &Cli, console: &mut Console) -> Result<(), CliError> {
    let connector = Connector::new(&cli.connection, client.headers().clone())?;
    let printer = EntryPrinter::new(cli, follow.entries, follow.query, console);
    client.runtime.spawn(exit_if_stuck());
    let (resume, missed_limit) = (Resume::new(follow.start, follow.limit, console.clock.now()), follow.limit.max(MISSED_LIMIT));
    let mut tail = Tail { client, cli, connector, follow, printer, console, clock: SystemClock::new(), resume, missed_limit, gap: None };
    client.runtime.block_on(tail.run())
}

/// Ends the process if an interrupt does not, because nobody reads the output and a write blocks.
async fn exit_if_stuck() {
    if tokio::signal::ctrl_c().await.is_ok() {
        SystemClock::new().sleep(STUCK_AFTER).await;
        std::process::exit(1);
    }
}

struct Tail<'a, 'c> {
    client: &'a Client,
    cli: &'a Cli,
    connector: Connector,
    follow: &'a Follow<'a>,
    printer: EntryPrinter<'a>,
    console: &'c mut Console,
    clock: SystemClock,
    resume: Resume,
    /// The limit of later connections.
    missed_limit: u64,
    gap: Option<Gap>,
}

/// A period without a connection, in which entries may have been missed.
struct Gap {
    until: Timestamp,
    /// Maximum number of entries that the server will still send for the gap.
    left: u64,
}

/// The user interrupted the tail.
struct Interrupted;

impl Tail<'_, '_> {
    async fn run(&mut self) -> Result<(), CliError> {
        let mut interrupted = pin!(tokio::signal::ctrl_c());
        let (mut failures, mut again) = (0, false);
        loop {
            let mut received = false;
            let error = match self.session(again, &mut received, interrupted.as_mut()).await {
                Ok(Interrupted) => return Ok(()),
                Err(CliError::Tail(error)) if error.may_pass(again) => error,
                Err(error) => return Err(error),
            };
            if error.to_string().contains("max entries limit") {
                self.missed_limit = self.follow.limit;
            }
            failures = if received { 0 } else { failures };
            if failures == RECONNECTS_MAX {
                return Err(error.into());
            }
            let wait = BACKOFF.delay(failures);
            self.console.notice(&format!("{error}; connecting again in {} s", wait.as_secs()));
            tokio::select! {
                () = self.clock.sleep(wait) => {}
                _ = interrupted.as_mut() => return Ok(()),
            }
            (failures, again) = (failures + 1, true);
        }
    }

    /// Runs one connection until it ends.
    async fn session(
        &mut self,
        again: bool,
        received: &mut bool,
        mut interrupted: impl Future<Output = io::Result<()>> + Unpin,
    ) -> Result<Interrupted, CliError> {
        let Follow { query, limit, delay_for, .. } = self.follow;
        let limit = if again { self.missed_limit } else { *limit };
        self.gap = again.then(|| Gap { until: self.clock.now(), left: limit });
        let mut parameters = vec![("limit", limit.to_string()), ("query", (*query).to_owned())];
        parameters.push(("start", epoch_nanos(self.resume.begin())));
        if *delay_for > 0 {
            parameters.push(("delay_for", delay_for.to_string()));
        }
        let url = self.client.announce("/loki/api/v1/tail", &parameters, self.console);
        let mut socket = tokio::select! {
            socket = self.connector.connect(&url) => socket?,
            _ = &mut interrupted => return Ok(Interrupted),
        };
        loop {
            tokio::select! {
                frame = socket.next() => match frame {
                    Some(Ok(Message::Text(text))) => {
                        *received = true;
                        self.show(text.as_bytes())?;
                    }
                    Some(Ok(Message::Close(frame))) => {
                        // Send the reply to the close frame; the server may already be gone.
                        let _ = socket.flush().await;
                        return closed(frame, !*received);
                    }
                    Some(Ok(_)) => {}
                    Some(Err(error)) => return Err(TailError::Lost(error.to_string()).into()),
                    None => return Err(TailError::Lost("no close frame came".to_owned()).into()),
                },
                () = self.clock.sleep(SILENCE_MAX) => {
                    return Err(TailError::Lost(format!("nothing came for {} s", SILENCE_MAX.as_secs())).into());
                }
                _ = &mut interrupted => {
                    self.say_goodbye(socket).await;
                    return Ok(Interrupted);
                }
            }
        }
    }

    async fn say_goodbye(&self, mut socket: Socket) {
        let goodbye = async {
            let frame = CloseFrame { code: CloseCode::Normal, reason: "".into() };
            if socket.close(Some(frame)).await.is_ok() {
                while let Some(Ok(_)) = socket.next().await {}
            }
        };
        within(&self.clock, GOODBYE_WAIT, goodbye).await;
    }

    fn show(&mut self, message: &[u8]) -> Result<(), CliError> {
        let TailMessage { streams, dropped_entries, warnings } = serde_json::from_slice(message).map_err(ClientError::Answer)?;
        for warning in warnings.unwrap_or_default() {
            self.console.server_warning(&warning);
        }
        let streams = if streams.is_null() { Value::Array(Vec::new()) } else { streams };
        let mut entries = answer::read_streams(streams)?;
        let (now, mut of_gap) = (self.clock.now(), 0);
        entries.retain(|entry| {
            let is_new = self.resume.is_new(entry, now);
            // The server sends the newest, so a repeat crowds entries of the gap out only if it is dated later.
            of_gap += u64::from(self.gap.as_ref().is_some_and(|gap| is_new == (entry.at < gap.until)));
            is_new
        });
        self.note_gap(of_gap);
        self.printer.follow(&entries, self.console)?;
        if let Some(dropped) = dropped_entries.filter(|dropped| !dropped.is_empty()) {
            self.console.warn_incomplete(&dropped_text(&dropped));
        }
        self.console.check_complete(&self.cli.output)
    }

    /// Warns if the entries from the gap reach the requested limit, because more may have been missed.
    fn note_gap(&mut self, entries: u64) {
        let Some(gap) = &mut self.gap else { return };
        gap.left = gap.left.saturating_sub(entries);
        if gap.left == 0 {
            self.gap = None;
            self.console.warn_incomplete("more entries may have come while there was no connection than were sent now");
        }
    }
}

#[derive(Deserialize)]
struct TailMessage {
    #[serde(default)]
    streams: Value,
    #[serde(default)]
    dropped_entries: Option<Vec<Dropped>>,
    #[serde(default)]
    warnings: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Dropped {
    timestamp: String,
    #[serde(default)]
    labels: BTreeMap<String, String>,
}

fn dropped_text(dropped: &[Dropped]) -> String {
    let times = || dropped.iter().filter_map(|entry| entry.timestamp.parse().ok());
    let time =
        |nanos: Option<i128>| nanos.and_then(|n| jiff::Timestamp::from_nanosecond(n).ok()).map_or("?".to_owned(), |at| at.to_string());
    let streams: BTreeSet<String> = dropped.iter().map(|entry| skald_model::label_text(pairs(&entry.labels))).collect();
    let named: Vec<&str> = streams.iter().take(DROPPED_NAMED_MAX).map(String::as_str).collect();
    let more = if streams.len() > named.len() { ", …" } else { "" };
    let (count, first, last) = (dropped.len(), time(times().min()), time(times().max()));
    format!("the server dropped {count} entries or more, from {first} to {last}, of {}{more}", named.join(", "))
}

fn pairs(labels: &BTreeMap<String, String>) -> impl Iterator<Item = (&str, &str)> {
    labels.iter().map(|(name, value)| (name.as_str(), value.as_str()))
}

/// Interprets a close frame. A server that is shutting down is expected to come back.
fn closed(frame: Option<CloseFrame>, at_once: bool) -> Result<Interrupted, CliError> {
    let (code, reason) = frame.map_or((CloseCode::Abnormal, String::new()), |frame| (frame.code, frame.reason.to_string()));
    match code {
        CloseCode::Normal => Ok(Interrupted),
        CloseCode::Away | CloseCode::Restart | CloseCode::Again | CloseCode::Abnormal | CloseCode::Status => {
            Err(TailError::Lost(if reason.is_empty() { "the server is going away".to_owned() } else { reason }).into())
        }
        other => Err(TailError::Closed { code: other.into(), reason, at_once }.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(code: CloseCode) -> Option<CloseFrame> {
        Some(CloseFrame { code, reason: "why".into() })
    }

    #[track_caller]
    fn check(frame: Option<CloseFrame>, at_once: bool, again: bool, want: Result<(), (u8, bool)>) {
        let found = match closed(frame, at_once) {
            Ok(Interrupted) => Ok(()),
            Err(CliError::Tail(error)) => Err((error.exit_code(), error.may_pass(again))),
            Err(other) => panic!("{other}"),
        };
        assert_eq!(found, want);
    }

    #[test]
    fn only_a_lost_connection_is_made_anew_unless_one_stood_before() {
        check(frame(CloseCode::Normal), false, false, Ok(()));
        check(None, false, false, Err((4, true)));
        check(frame(CloseCode::Away), true, false, Err((4, true)));
        check(frame(CloseCode::Error), true, false, Err((3, false)));
        check(frame(CloseCode::Error), true, true, Err((3, true)));
        check(frame(CloseCode::Error), false, true, Err((1, false)));
        check(frame(CloseCode::Policy), true, true, Err((3, false)));
        check(frame(CloseCode::Policy), false, false, Err((3, false)));
        for (status, may_pass) in [(401, false), (403, false), (503, true)] {
            let refused = TailError::Refused(ClientError::Refused { status, body: String::new(), retry_after: None });
            assert_eq!(refused.may_pass(true), may_pass, "{status}");
        }
    }

    #[test]
    fn dropped_entries_are_summed_up() {
        let dropped =
            |at: &str, app: &str| Dropped { timestamp: at.to_owned(), labels: BTreeMap::from([("app".to_owned(), app.to_owned())]) };
        let all = [dropped("2000000000", "a"), dropped("1000000000", "b"), dropped("3000000000", "a")];
        assert_eq!(
            dropped_text(&all),
            r#"the server dropped 3 entries or more, from 1970-01-01T00:00:01Z to 1970-01-01T00:00:03Z, of {app="a"}, {app="b"}"#
        );
        let many: Vec<Dropped> = ["a", "b", "c", "d"].iter().map(|app| dropped("x", app)).collect();
        assert_eq!(dropped_text(&many), r#"the server dropped 4 entries or more, from ? to ?, of {app="a"}, {app="b"}, {app="c"}, …"#);
    }
}
