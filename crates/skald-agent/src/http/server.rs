use crate::config::ServerConfig;
use crate::sources::tls::{TlsError, TlsNetwork, TlsSettings, acceptor};
use axum::Router;
use prometheus_client::metrics::gauge::Gauge;
use skald_model::ErrorKind;
use skald_model::seam::{Network, Seams};
use skald_runtime::{ConnectionLimits, HttpServer, ServeError};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

/// The default connection limit.
const CONNECTIONS_MAX: usize = 256;

/// Why the HTTP server failed to start.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    #[error("server.http_listen_address \"{0}\" is no IP address")]
    Address(String),
    /// The address is in use, not local or not permitted.
    #[error(transparent)]
    Listen(#[from] ServeError),
    /// The TLS settings are invalid.
    #[error("server.http_tls_config")]
    Tls(#[from] TlsError),
}

impl ServerError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Address(_) => ErrorKind::InvalidInput,
            Self::Listen(error) => error.kind(),
            Self::Tls(error) => error.kind(),
        }
    }
}

/// Serves `router` on the configured address, with TLS if configured.
///
/// # Errors
/// See [`ServerError`].
pub async fn serve(config: &ServerConfig, router: Router, seams: &Seams) -> Result<HttpServer, ServerError> {
    let tls = config.http_tls_config.as_ref().map(TlsSettings::of_server).transpose()?.flatten();
    let network: Arc<dyn Network> = match tls {
        Some(tls) => Arc::new(TlsNetwork::new(Arc::clone(&seams.network), acceptor(&tls, &*seams.disk)?)),
        None => Arc::clone(&seams.network),
    };
    let limits = connection_limits(config, CONNECTIONS_MAX);
    let mut refused = None;
    for address in addresses(config)? {
        let (clock, spawner) = (Arc::clone(&seams.clock), Arc::clone(&seams.spawner));
        match HttpServer::start(address, router.clone(), limits, Gauge::default(), &*network, clock, spawner).await {
            Ok(server) => return Ok(server),
            Err(error) => refused = Some(error),
        }
    }
    Err(refused.expect("there is an address at least").into())
}

/// The connection limits from `config`. `connections_max` is the default for the number of connections.
pub fn connection_limits(config: &ServerConfig, connections_max: usize) -> ConnectionLimits {
    let connections_max = if config.http_listen_conn_limit == 0 { connections_max } else { config.http_listen_conn_limit };
    ConnectionLimits {
        read_timeout: config.http_server_read_timeout.0,
        write_timeout: config.http_server_write_timeout.0,
        idle_timeout: config.http_server_idle_timeout.0,
        ..connections_max.into()
    }
}

/// The addresses to try: the configured one, or else the dual-stack wildcard and then the IPv4 wildcard.
fn addresses(config: &ServerConfig) -> Result<Vec<SocketAddr>, ServerError> {
    let text = config.http_listen_address.as_str();
    let hosts: Vec<IpAddr> = match text {
        "" => vec![Ipv6Addr::UNSPECIFIED.into(), Ipv4Addr::UNSPECIFIED.into()],
        "localhost" => vec![Ipv4Addr::LOCALHOST.into()],
        _ => vec![text.parse().map_err(|_| ServerError::Address(text.to_owned()))?],
    };
    Ok(hosts.into_iter().map(|host| SocketAddr::new(host, config.http_listen_port)).collect())
}
