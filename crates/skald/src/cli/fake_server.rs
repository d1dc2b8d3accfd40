//! A test server that records requests and returns scripted responses.
#![allow(clippy::disallowed_methods, reason = "a real socket is what these tests are about")]

use std::collections::HashMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject};
use tokio_rustls::rustls::{RootCertStore, ServerConfig, ServerConnection, StreamOwned, crypto::ring, server::WebPkiClientVerifier};

/// A recorded request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Seen {
    pub method: String,
    /// Path without the query string.
    pub path: String,
    /// Decoded parameters in their order.
    pub parameters: Vec<(String, String)>,
    /// Names in lower case.
    pub headers: HashMap<String, String>,
    pub body: Vec<u8>,
}

impl Seen {
    pub fn parameter(&self, name: &str) -> &str {
        self.parameters.iter().find(|(n, _)| n == name).map_or("", |(_, value)| value)
    }

    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", String::as_str)
    }
}

/// A response. Status 0 closes the connection without responding.
#[derive(Debug, Clone)]
pub struct Reply {
    pub status: u16,
    pub headers: Vec<(&'static str, String)>,
    pub body: Vec<u8>,
}

impl Reply {
    pub fn new(status: u16, body: impl Into<Vec<u8>>) -> Self {
        Reply { status, headers: Vec::new(), body: body.into() }
    }

    pub fn with(mut self, name: &'static str, value: &str) -> Self {
        self.headers.push((name, value.to_owned()));
        self
    }
}

/// A running server. Its thread ends with the process.
pub struct FakeServer {
    pub address: String,
    seen: Arc<Mutex<Vec<Seen>>>,
}

impl FakeServer {
    /// Responds with the result of `handle`, which gets the request and the number of earlier requests.
    pub fn start(handle: impl Fn(&Seen, usize) -> Reply + Send + 'static) -> Self {
        Self::start_with(None, handle)
    }

    /// The same, behind TLS if there is a configuration.
    pub fn start_with(tls: Option<Arc<ServerConfig>>, handle: impl Fn(&Seen, usize) -> Reply + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = format!("http{}://{}", if tls.is_some() { "s" } else { "" }, listener.local_addr().expect("bound"));
        let seen = Arc::new(Mutex::new(Vec::new()));
        let requests = seen.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let mut stream: Box<dyn Stream> = match tls.clone() {
                    Some(tls) => Box::new(StreamOwned::new(ServerConnection::new(tls).expect("it can be used"), stream)),
                    None => Box::new(stream),
                };
                let Some(request) = read_request(&mut stream) else { continue };
                let before = {
                    let mut requests = requests.lock().expect("no test panics with the lock");
                    requests.push(request.clone());
                    requests.len() - 1
                };
                write_reply(stream, &handle(&request, before));
            }
        });
        FakeServer { address, seen }
    }

    pub fn seen(&self) -> Vec<Seen> {
        self.seen.lock().expect("no test panics with the lock").clone()
    }
}

/// The path of a test certificate or key.
pub fn tls_file(name: &str) -> String {
    format!("{}/../skald-agent/src/sources/tls/{name}", env!("CARGO_MANIFEST_DIR"))
}

/// TLS with a certificate of `ca.crt`.
pub fn server_tls(demands_certificate: bool) -> Arc<ServerConfig> {
    let certificate = |name: &str| CertificateDer::from_pem_file(tls_file(name)).unwrap();
    let (provider, mut roots) = (Arc::new(ring::default_provider()), RootCertStore::empty());
    roots.add(certificate("ca.crt")).unwrap();
    let clients = WebPkiClientVerifier::builder_with_provider(roots.into(), provider.clone()).build().unwrap();
    let tls = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let tls = if demands_certificate { tls.with_client_cert_verifier(clients) } else { tls.with_no_client_auth() };
    tls.with_single_cert(vec![certificate("server.crt")], PrivateKeyDer::from_pem_file(tls_file("server.key")).unwrap()).unwrap().into()
}

trait Stream: Read + Write {}
impl<T: Read + Write> Stream for T {}

fn read_request(stream: impl Read) -> Option<Seen> {
    let mut reader = BufReader::new(stream);
    let mut line = String::new();
    reader.read_line(&mut line).ok()?;
    let (method, target) = line.split_once(' ')?;
    let target = target.split(' ').next()?.to_owned();
    let method = method.to_owned();
    let mut headers = HashMap::new();
    loop {
        let mut line = String::new();
        reader.read_line(&mut line).ok()?;
        let Some((name, value)) = line.trim_end().split_once(':') else { break };
        headers.insert(name.to_ascii_lowercase(), value.trim().to_owned());
    }
    let mut body = vec![0; headers.get("content-length").and_then(|len| len.parse().ok()).unwrap_or(0)];
    reader.read_exact(&mut body).ok()?;
    let (path, query) = target.split_once('?').unwrap_or((&target, ""));
    let decode = |text: &str| percent_encoding::percent_decode_str(text).decode_utf8_lossy().into_owned();
    let parameters = query.split('&').filter_map(|pair| pair.split_once('=')).map(|(n, v)| (decode(n), decode(v))).collect();
    Some(Seen { method, path: path.to_owned(), parameters, headers, body })
}

fn write_reply(mut stream: impl Write, reply: &Reply) {
    if reply.status == 0 {
        return;
    }
    let mut head = format!("HTTP/1.1 {} X\r\nConnection: close\r\n", reply.status);
    if reply.status != 204 {
        head.push_str(&format!("Content-Length: {}\r\n", reply.body.len()));
    }
    reply.headers.iter().for_each(|(name, value)| head.push_str(&format!("{name}: {value}\r\n")));
    head.push_str("\r\n");
    let _ = stream.write_all(head.as_bytes()).and_then(|()| stream.write_all(&reply.body));
}
