//! The real transport. It reads certificates and passwords for each request, so that they can be rotated.

use super::{Failure, Target, Transport, tls};
use async_trait::async_trait;
use bytes::Bytes;
use http::header::AUTHORIZATION;
use http::{HeaderValue, StatusCode};
use parking_lot::Mutex;
use reqwest::redirect::Policy;
use reqwest::{Client, Proxy, RequestBuilder};
use skald_config::ClientTls;
use skald_model::TenantId;
use skald_model::seam::{Seams, run_blocking};
use skald_runtime::chain;
use std::collections::VecDeque;
use std::sync::Arc;

/// Maximum bytes read from an error response.
const REASON_MAX: usize = 1024;
/// Maximum number of cached clients with their connections.
const CLIENTS_MAX: usize = 256;

#[derive(Clone)]
pub(crate) struct Http {
    seams: Seams,
    /// By TLS settings and proxy, newest first.
    clients: Arc<Mutex<VecDeque<((ClientTls, String), Client)>>>,
}

impl Http {
    pub(crate) fn new(seams: Seams) -> Self {
        Http { seams, clients: Arc::default() }
    }

    /// Blocks on the disk.
    fn request(&self, target: &Target) -> Result<RequestBuilder, String> {
        let mut headers = target.headers.clone();
        if let Some(authorization) = target.authorization(self.seams.disk.as_ref())? {
            headers.insert(AUTHORIZATION, authorization);
        }
        Ok(self.client(target)?.post(target.url.clone()).headers(headers).timeout(target.timeout))
    }

    fn client(&self, target: &Target) -> Result<Client, String> {
        let key = (tls::read(&target.tls, self.seams.disk.as_ref())?, target.proxy_url.clone());
        let mut clients = self.clients.lock();
        if let Some((_, client)) = clients.iter().find(|(known, _)| *known == key) {
            return Ok(client.clone());
        }
        // Other redirects turn the POST into a GET, which may succeed and delivers nothing.
        let redirects = Policy::custom(|attempt| match attempt.status() {
            StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT => Policy::default().redirect(attempt),
            _ => attempt.stop(),
        });
        let tls = tls::client_config(&key.0).map_err(|error| format!("TLS: {error}"))?;
        let mut builder = Client::builder().tls_backend_preconfigured(tls).redirect(redirects);
        if !target.proxy_url.is_empty() {
            builder = builder.proxy(Proxy::all(&target.proxy_url).map_err(|_| "proxy_url is not a URL")?);
        }
        let client = builder.user_agent(concat!("skald-ruler/", env!("CARGO_PKG_VERSION"))).build().map_err(|error| chain(&error))?;
        clients.push_front((key, client.clone()));
        clients.truncate(CLIENTS_MAX);
        Ok(client)
    }
}

#[async_trait]
impl Transport for Http {
    fn check(&self, target: &Target) -> Result<(), String> {
        self.request(target).map(drop)
    }

    async fn post(&self, target: &Target, tenant: Option<&TenantId>, body: Bytes) -> Result<(), Failure> {
        let (http, mut named) = (self.clone(), target.clone());
        if let Some(tenant) = tenant {
            named.headers.insert("x-scope-orgid", HeaderValue::from_str(tenant.as_str()).expect("tenant ids are printable ASCII"));
        }
        let request = run_blocking(self.seams.spawner.as_ref(), move || http.request(&named)).await;
        let request = request.unwrap_or_else(|stopped| Err(stopped.to_string())).map_err(Failure::transient)?;
        let mut answer = request.body(body).send().await.map_err(|error| Failure::transient(chain(&error)))?;
        let status = answer.status();
        if status.is_success() {
            return Ok(());
        }
        let mut text = Vec::new();
        while text.len() < REASON_MAX
            && let Ok(Some(piece)) = answer.chunk().await
        {
            text.extend_from_slice(&piece[..piece.len().min(REASON_MAX - text.len())]);
        }
        let text = String::from_utf8_lossy(&text);
        let is_final = status.is_client_error() && status != StatusCode::TOO_MANY_REQUESTS && status != StatusCode::REQUEST_TIMEOUT;
        Err(Failure { why: format!("{} answered {status}: {}", target.url, text.trim()), is_final })
    }
}
