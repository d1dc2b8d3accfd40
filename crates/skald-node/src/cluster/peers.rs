//! Other processes of the cluster, reached by their HTTP ports.

use crate::ring::VIEW;
use axum::body::Body;
use futures::future::{Either, select};
use http::header::HOST;
use http::{Request, StatusCode};
use http_body_util::{BodyExt, Limited};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use skald_model::seam::Seams;
use skald_ring::{Ring, View};
use std::error::Error;
use std::io;
use std::time::Duration;
use tracing::{debug, info};

/// Connect timeout before trying the next peer.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to wait for etcd at startup before asking peers, and the pause between rounds.
const PAUSE: Duration = Duration::from_secs(2);
/// Enough for a ring with thousands of members.
const VIEW_BYTES_MAX: usize = 64 << 20;

pub(super) async fn connect(address: &str, seams: &Seams) -> io::Result<SendRequest<Body>> {
    let connect = async {
        let connection = seams.network.connect(address).await?;
        let (sender, connection) = handshake(TokioIo::new(connection)).await.map_err(io::Error::other)?;
        // Connection errors surface through the request.
        seams.spawner.spawn("call of a peer", Box::pin(async move { drop(connection.await) }));
        Ok(sender)
    };
    match select(Box::pin(connect), seams.clock.sleep(CONNECT_TIMEOUT)).await {
        Either::Left((connected, _)) => connected,
        Either::Right(_) => Err(io::Error::new(io::ErrorKind::TimedOut, "no connection in time")),
    }
}

/// Fetches the ring from one of `peers`, unless etcd responds first.
pub(super) async fn learn_ring(ring: Ring, seams: Seams, peers: Vec<String>) {
    while ring.view().number == 0 && !peers.is_empty() {
        seams.clock.sleep(PAUSE).await;
        for peer in &peers {
            let told = match select(Box::pin(view_of(peer, &seams)), seams.clock.sleep(PAUSE)).await {
                Either::Left((told, _)) => told,
                Either::Right(_) => Err("no answer in time".into()),
            };
            if ring.view().number > 0 {
                return;
            }
            match told {
                Ok(view) if view.number > 0 => {
                    info!(number = view.number, peer, "etcd does not answer, taking the ring from another process");
                    ring.adopt_for_now(view);
                    return;
                }
                Ok(_) => debug!(peer, "knows no ring either"),
                Err(error) => debug!(peer, error, "cannot be asked for the ring"),
            }
        }
    }
}

async fn view_of(peer: &str, seams: &Seams) -> Result<View, Box<dyn Error + Send + Sync>> {
    let request = Request::get(VIEW).header(HOST, peer).body(Body::empty())?;
    let answer = connect(peer, seams).await?.send_request(request).await?;
    if answer.status() != StatusCode::OK {
        return Err(answer.status().to_string().into());
    }
    let body = Limited::new(answer.into_body(), VIEW_BYTES_MAX).collect().await?;
    Ok(serde_json::from_slice(&body.to_bytes())?)
}
