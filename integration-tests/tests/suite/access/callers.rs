//! Clients with a credential.

use super::files::token;
use integration_tests::{Answer, Client, Server, Tail, bearer, entries, form, now_ns, push_body};
use skald_proto::logproto::PushResponse;
use skald_proto::loki::v1::{Entry, PushRequest, Stream, Timestamp};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request};
use tonic_prost::ProstCodec;

pub const EVERY_APP: &str = r#"{app=~".+"}"#;
/// A rule group.
pub const GROUP: &str = r#"{name: sales, rules: [{alert: Any, expr: 'sum(count_over_time({app="shop"}[1m])) > 0'}]}"#;
/// For requests with a body. A server that refuses one without reading it may close the connection just as it is used again.
pub const CLOSE: (&str, &str) = ("connection", "close");

/// A client of one server, with the headers that it sends on both ports.
#[derive(Clone)]
pub struct Caller {
    client: Client,
    grpc_address: String,
    headers: Vec<(&'static str, String)>,
}

impl Caller {
    pub fn anonymous(server: &Server) -> Self {
        Caller { client: Client::new(server.address()), grpc_address: server.grpc_address().to_owned(), headers: Vec::new() }
    }

    /// Sends the user's token as Bearer.
    pub fn user(server: &Server, user: &str) -> Self {
        Self::authorized(server, &bearer(&token(user)))
    }

    pub fn authorized(server: &Server, authorization: &str) -> Self {
        Self::anonymous(server).with("authorization", authorization)
    }

    pub fn with(&self, name: &'static str, value: &str) -> Self {
        let mut caller = self.clone();
        caller.headers.push((name, value.to_owned()));
        caller
    }

    pub fn in_tenant(&self, tenant: &str) -> Self {
        self.with("x-scope-orgid", tenant)
    }

    fn headers(&self) -> Vec<(&str, &str)> {
        self.headers.iter().map(|(name, value)| (*name, value.as_str())).collect()
    }

    #[track_caller]
    pub fn call(&self, method: &str, path: &str, body: &str) -> Answer {
        let mut headers = self.headers();
        headers.extend((!body.is_empty()).then_some(CLOSE));
        self.client.call(method, path, &headers, body.as_bytes()).unwrap()
    }

    /// A request with parameters in its URL.
    #[track_caller]
    pub fn ask(&self, method: &str, path: &str, params: &[(&str, &str)]) -> Answer {
        self.call(method, &format!("{path}?{}", form(params)), "")
    }

    #[track_caller]
    pub fn push_json(&self, body: &str) -> Answer {
        self.with("content-type", "application/json").call("POST", "/loki/api/v1/push", body)
    }

    /// Pushes a line to the stream `{app="…"}`, and returns the status.
    #[track_caller]
    pub fn push(&self, app: &str, line: &str) -> u16 {
        self.push_json(&push_body(&[("app", app)], &[(now_ns(), line)])).status
    }

    /// Asks for the lines of every `app`.
    #[track_caller]
    pub fn query(&self) -> Answer {
        self.ask("GET", "/loki/api/v1/query_range", &[("query", EVERY_APP)])
    }

    /// The lines of every `app`, sorted.
    #[track_caller]
    pub fn lines(&self) -> Vec<String> {
        let mut lines: Vec<String> = entries(&self.query().json()).into_iter().map(|(_, line)| line).collect();
        lines.sort();
        lines
    }

    /// A tail of every `app`.
    #[track_caller]
    pub fn tail(&self) -> Tail {
        Tail::connect(self.client.base(), "/loki/api/v1/tail", &[("query", EVERY_APP)], &self.headers()).unwrap()
    }

    /// Like [`Caller::push`], over gRPC.
    pub fn push_over_grpc(&self, app: &str, line: &str) -> Code {
        let now = now_ns();
        let timestamp = Some(Timestamp { seconds: now / 1_000_000_000, nanos: (now % 1_000_000_000) as i32 });
        let entry = Entry { timestamp, line: line.as_bytes().to_vec().into(), ..Entry::default() };
        let streams = vec![Stream { labels: format!("{{app=\"{app}\"}}").into(), entries: vec![entry], hash: 0 }];
        let request = self.request(PushRequest { streams, format: String::new() });
        block_on(async {
            let (path, codec) = ("/logproto.Pusher/Push".parse().unwrap(), ProstCodec::<PushRequest, PushResponse>::default());
            self.grpc().await.unary(request, path, codec).await.map_or_else(|status| status.code(), |_| Code::Ok)
        })
    }

    /// Begins any gRPC call with an empty message, and returns the code with which the answer begins.
    pub fn begin_call(&self, path: &str) -> Code {
        block_on(async {
            let mut client = self.grpc().await;
            let begun = client.server_streaming(self.request(()), path.parse().unwrap(), ProstCodec::<(), ()>::default()).await;
            begun.map_or_else(|status| status.code(), |_| Code::Ok)
        })
    }

    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        for (name, value) in &self.headers {
            request.metadata_mut().append(*name, value.parse().unwrap());
        }
        request
    }

    async fn grpc(&self) -> tonic::client::Grpc<Channel> {
        let channel = Endpoint::from_shared(format!("http://{}", self.grpc_address)).unwrap().connect().await.unwrap();
        let mut client = tonic::client::Grpc::new(channel);
        client.ready().await.unwrap();
        client
    }
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(work)
}
