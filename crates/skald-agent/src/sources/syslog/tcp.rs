//! Syslog over TCP.

use super::Shared;
use super::frame::Framer;
use super::sender::Sender;
use crate::sources::tasks::{Stop, Tasks};
use skald_model::seam::{Connection, Listener};
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::sync::Semaphore;
use tracing::{debug, warn};

/// Most connections at a time; later ones wait to be accepted.
const CONNECTIONS_MAX: usize = 4096;
/// Pause after a connection could not be accepted, as when the process is out of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Silence after which a message counts as complete, although more lines could follow.
const LINE_PAUSE: Duration = Duration::from_millis(100);
/// How long a connection that keeps sending is read after the stop signal.
const DRAIN_MAX: Duration = Duration::from_secs(2);
/// Bytes read at once.
const READ_LEN: usize = 16 << 10;

/// Accepts connections until told to stop, each with a task of its own.
pub(super) async fn accept(shared: Arc<Shared>, listener: Box<dyn Listener>, tasks: Tasks, stop: Stop) {
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let mut cut_off = pin!(after_stop(&shared, &stop, LINE_PAUSE));
    loop {
        let next = async {
            let permit = Arc::clone(&permits).acquire_owned().await.expect("nobody closes the semaphore");
            (listener.accept().await, permit)
        };
        let (accepted, permit) = tokio::select! {
            // Connections that already wait may hold messages.
            biased;
            () = &mut cut_off => return,
            next = next => next,
            () = stop.told() => return,
        };
        match accepted {
            Ok((connection, peer)) => {
                let shared = Arc::clone(&shared);
                tasks.spawn("syslog connection", |stop| async move {
                    read(shared, connection, peer, stop).await;
                    drop(permit);
                });
            }
            Err(error) => {
                warn!(%error, "connection not accepted");
                shared.sink.clock.sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

async fn after_stop(shared: &Shared, stop: &Stop, time: Duration) {
    stop.told().await;
    shared.sink.clock.sleep(time).await;
}

/// Reads a connection until EOF, or after the stop signal until it is silent. Reading pauses while the intake is full, which blocks the sender.
async fn read(shared: Arc<Shared>, mut connection: Box<dyn Connection>, peer: SocketAddr, stop: Stop) {
    let mut sender = Sender::new(&shared, peer).await;
    let mut framer = Framer::new(shared.config.message_bytes_max());
    let mut buffer = vec![0; READ_LEN];
    let (mut idle, mut cut_off) = (Box::pin(sender.idle()), pin!(after_stop(&shared, &stop, DRAIN_MAX)));
    loop {
        let read = tokio::select! {
            // Read pending data before checking the timeouts.
            biased;
            () = &mut cut_off => break,
            () = sender.tick() => continue,
            read = connection.read(&mut buffer) => read,
            () = shared.sink.clock.sleep(LINE_PAUSE), if framer.may_be_whole() => {
                if let Some(frame) = framer.pause() {
                    sender.take(frame).await;
                }
                continue;
            }
            () = after_stop(&shared, &stop, LINE_PAUSE) => break,
            () = &mut idle => {
                debug!(%peer, "syslog sender is silent, closing its connection");
                break;
            }
        };
        let mut input = match read {
            Ok(0) => break,
            Ok(len) => &buffer[..len],
            Err(error) => {
                debug!(%peer, %error, "syslog connection ended by an error");
                break;
            }
        };
        loop {
            match framer.next(&mut input) {
                Ok(Some(frame)) => sender.take(frame).await,
                Ok(None) => break,
                Err(error) => {
                    sender.broken(error);
                    return sender.finish().await;
                }
            }
        }
        idle = Box::pin(sender.idle());
    }
    while let Some(frame) = framer.finish() {
        sender.take(frame).await;
    }
    sender.finish().await;
}
