//! Calls between queriers, defined in `proto/skald/v1/fragment.proto`.

use super::channel::{Channel, Dialer, InvalidAddress, channel, in_time, timer};
use super::server::{tenant, time_left};
use super::values::{InvalidMessage, labels, put_labels};
use crate::{CountedFragment, Fragment, FragmentCounter, FragmentError, FragmentQuery, FragmentRun, put_trace};
use async_trait::async_trait;
use axum::Router;
use skald_model::Timestamp;
use skald_model::seam::Clock;
use skald_proto::skald::v1 as wire;
use skald_proto::skald::v1::fragments_client::FragmentsClient;
use skald_proto::skald::v1::fragments_server::{Fragments, FragmentsServer, SERVICE_NAME};
use std::sync::Arc;
use std::time::Duration;
use tonic::{Request, Response, Status};
use tower::ServiceExt;

/// Size limit for fragments and states on the wire.
const MESSAGE_BYTES_MAX: usize = 32 << 20;

/// gRPC routes that serve `counter`.
pub fn fragment_routes(counter: Arc<dyn FragmentCounter>) -> Router {
    let service = FragmentsServer::new(Adapter(counter)).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let service = service.map_request(|request: axum::extract::Request| request.map(tonic::body::Body::new));
    Router::new().route_service(&format!("/{SERVICE_NAME}/{{*call}}"), service)
}

struct Adapter(Arc<dyn FragmentCounter>);

#[async_trait]
impl Fragments for Adapter {
    async fn count(&self, request: Request<wire::CountRequest>) -> Result<Response<wire::CountResponse>, Status> {
        let time_left = time_left(request.metadata().as_ref())?;
        let counted = self.0.count(fragment(request.into_inner())?, time_left).await.map_err(|error| Status::unavailable(error.0))?;
        let CountedFragment { state, blocks, stored_bytes, lines, line_bytes, matched_lines } = counted;
        Ok(Response::new(wire::CountResponse { state, blocks, stored_bytes, lines, line_bytes, matched_lines }))
    }
}

/// A querier in another process.
pub struct FragmentClient {
    calls: FragmentsClient<Channel>,
    clock: Arc<dyn Clock>,
}

impl FragmentClient {
    /// For the querier at `address`, a `host:port`. Connects at the first call.
    ///
    /// # Errors
    /// [`InvalidAddress`]
    pub fn connect_lazy(address: &str, dialer: &Dialer) -> Result<Self, InvalidAddress> {
        let calls = FragmentsClient::new(channel(address, dialer)?).max_decoding_message_size(MESSAGE_BYTES_MAX);
        Ok(FragmentClient { calls, clock: dialer.seams.clock.clone() })
    }
}

#[async_trait]
impl FragmentCounter for FragmentClient {
    async fn count(&self, fragment: Fragment, time_left: Option<Duration>) -> Result<CountedFragment, FragmentError> {
        let mut request = Request::new(put_fragment(fragment));
        put_trace(request.metadata_mut().as_mut());
        time_left.into_iter().for_each(|time_left| request.set_timeout(time_left));
        let answer = in_time(&mut timer(self.clock.as_ref(), time_left), self.calls.clone().count(request)).await;
        let answer = answer.map_err(|status| FragmentError(format!("{:?}: {}", status.code(), status.message())))?;
        let wire::CountResponse { state, blocks, stored_bytes, lines, line_bytes, matched_lines } = answer.into_inner();
        Ok(CountedFragment { state, blocks, stored_bytes, lines, line_bytes, matched_lines })
    }
}

fn put_fragment(fragment: Fragment) -> wire::CountRequest {
    let Fragment { tenants, query, leaf, signature, around, object, object_size, runs } = fragment;
    let run = |FragmentRun { block, stream, labels, keep }| wire::FragmentRun {
        block,
        stream,
        labels: Some(put_labels(&labels)),
        keep: keep.unwrap_or_default(),
    };
    wire::CountRequest {
        tenants: tenants.iter().map(ToString::to_string).collect(),
        query: query.text,
        start: query.start.0,
        end: query.end.0,
        step: query.step.map(|step| u64::try_from(step.as_nanos()).unwrap_or(u64::MAX)),
        now: query.now.0,
        max_series: query.max_series,
        leaf,
        signature,
        first_time: around.map(|(first, _)| first.0),
        last_time: around.map(|(_, last)| last.0),
        object,
        object_size,
        runs: runs.into_iter().map(run).collect(),
    }
}

fn fragment(request: wire::CountRequest) -> Result<Fragment, InvalidMessage> {
    let run = |run: wire::FragmentRun| {
        let (labels, keep) = (labels(&run.labels.unwrap_or_default())?, Some(run.keep).filter(|keep| !keep.is_empty()));
        Ok(FragmentRun { block: run.block, stream: run.stream, labels, keep })
    };
    let [start, end, now] = [request.start, request.end, request.now].map(Timestamp);
    Ok(Fragment {
        tenants: request.tenants.iter().map(|id| tenant(id)).collect::<Result<_, _>>()?,
        query: FragmentQuery {
            text: request.query,
            start,
            end,
            step: request.step.map(Duration::from_nanos),
            now,
            max_series: request.max_series,
        },
        leaf: request.leaf,
        signature: request.signature,
        around: request.first_time.map(Timestamp).zip(request.last_time.map(Timestamp)),
        object: request.object,
        object_size: request.object_size,
        runs: request.runs.into_iter().map(run).collect::<Result<_, InvalidMessage>>()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fragment_arrives_as_it_was_sent() {
        let run =
            |keep| FragmentRun { block: 1, stream: 2, labels: skald_model::Labels::from_pairs([("a", "b")]).expect("one label"), keep };
        let [start, end, now, first, last] = [3, 4, 5, 6, 7].map(Timestamp);
        let sent = Fragment {
            tenants: vec![tenant("t").expect("valid")],
            query: FragmentQuery { text: "query".into(), start, end, step: Some(Duration::from_nanos(8)), now, max_series: 9 },
            leaf: 10,
            signature: "signature".into(),
            around: Some((first, last)),
            object: "object".into(),
            object_size: 11,
            runs: vec![run(None), run(Some(vec![0, 12]))],
        };
        assert_eq!(fragment(put_fragment(sent.clone())).ok(), Some(sent));
    }
}
