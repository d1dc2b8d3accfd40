//! Connections to other processes of the cluster, and time limits of calls.

use futures::future::{BoxFuture, Either, FutureExt, pending, select};
use hyper::rt::Executor;
use hyper_util::rt::TokioIo;
use skald_model::seam::{Clock, Connection, Seams, Spawner};
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tonic::Status;
use tonic::transport::{Channel, Endpoint, Uri};

/// Longest that a connection may take to be made, and that calls wait for it.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Silence after which the other side is asked whether it is still there, and how long its answer may take before all calls of it fail.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(2);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(4);
/// Room for the texts of errors, which stand among the headers.
const HEADER_BYTES_MAX: u32 = 64 << 10;
/// Bytes of an answer that come before they are read. All answers of a connection share a window too: it is the largest that there is, since one that is full of
/// what nobody reads yet would stop all other calls.
const ANSWER_WINDOW: u32 = 2 << 20;
const CONNECTION_WINDOW: u32 = (1 << 31) - 1;

/// The address is not of the form `host:port`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("address '{0}' is not of the form host:port")]
pub struct InvalidAddress(pub String);

/// A connection to `address`, a `host:port`, that is made when it is needed, and again when it broke.
pub(super) fn channel(address: &str, seams: &Seams) -> Result<Channel, InvalidAddress> {
    let invalid = || InvalidAddress(address.to_owned());
    let uri: Uri = format!("http://{address}").parse().map_err(|_| invalid())?;
    let parts = uri.host().zip(uri.port_u16());
    if parts.is_none_or(|(host, port)| host.is_empty() || format!("{host}:{port}") != address) {
        return Err(invalid());
    }
    let endpoint = Endpoint::from(uri)
        .executor(Tasks(Arc::clone(&seams.spawner)))
        .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT)
        .keep_alive_while_idle(true)
        .http2_max_header_list_size(HEADER_BYTES_MAX)
        .initial_stream_window_size(ANSWER_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW);
    let (seams, to) = (seams.clone(), Arc::<str>::from(address));
    let connector = tower::service_fn(move |_: Uri| connect(Arc::clone(&to), seams.clone()));
    Ok(endpoint.connect_with_connector_lazy(connector))
}

/// Completes when a caller waits no longer.
pub(super) type Timer = BoxFuture<'static, ()>;

pub(super) fn timer(clock: &dyn Clock, time_left: Option<Duration>) -> Timer {
    time_left.map_or_else(|| pending().boxed(), |time_left| clock.sleep(time_left))
}

pub(super) async fn in_time<T>(timer: &mut Timer, work: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    // The timer is looked at first: the library has one for the same time, and says something else then.
    match select(timer, pin!(work)).await {
        Either::Left(_) => Err(Status::deadline_exceeded("no answer in time")),
        Either::Right((done, _)) => done,
    }
}

async fn connect(address: Arc<str>, seams: Seams) -> io::Result<TokioIo<Box<dyn Connection>>> {
    match select(seams.network.connect(&address), seams.clock.sleep(CONNECT_TIMEOUT)).await {
        Either::Left((connection, _)) => Ok(TokioIo::new(connection?)),
        Either::Right(_) => Err(io::Error::new(io::ErrorKind::TimedOut, "no connection in time")),
    }
}

/// Runs the tasks of a connection.
struct Tasks(Arc<dyn Spawner>);

impl Executor<BoxFuture<'static, ()>> for Tasks {
    fn execute(&self, task: BoxFuture<'static, ()>) {
        self.0.spawn("gRPC client", task);
    }
}
