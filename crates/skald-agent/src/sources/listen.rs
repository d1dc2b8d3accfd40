use skald_model::ErrorKind;
use skald_model::seam::{Listener, Network};
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

/// Why a source cannot listen.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// The address is invalid or does not resolve.
    #[error("\"{address}\" is not an address to listen on")]
    Address {
        /// As configured.
        address: String,
        #[source]
        source: io::Error,
    },
    /// The address is in use, not local or not permitted.
    #[error("cannot listen on {address}")]
    Listen {
        address: String,
        #[source]
        source: io::Error,
    },
}

impl ListenError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Address { .. } => ErrorKind::InvalidInput,
            Self::Listen { .. } => ErrorKind::Unavailable,
        }
    }
}

/// Resolves `host:port` to the addresses to try, in order. An empty host means all interfaces.
///
/// # Errors
/// [`ListenError::Address`]
pub(super) async fn addresses(text: &str) -> Result<Vec<SocketAddr>, ListenError> {
    let wrong = |source| ListenError::Address { address: text.to_owned(), source };
    let port = |port: &str| port.parse::<u16>().map_err(|error| wrong(io::Error::new(io::ErrorKind::InvalidInput, error)));
    if let Some(any) = text.strip_prefix(':') {
        let port = port(any)?;
        // Try dual-stack first, then IPv4 for systems without IPv6.
        return Ok(vec![(Ipv6Addr::UNSPECIFIED, port).into(), (Ipv4Addr::UNSPECIFIED, port).into()]);
    }
    if let Ok(address) = text.parse() {
        return Ok(vec![address]);
    }
    let (_, number) = text.rsplit_once(':').ok_or_else(|| wrong(io::Error::new(io::ErrorKind::InvalidInput, "it has no port")))?;
    port(number)?;
    tokio::net::lookup_host(text).await.map(Iterator::collect).map_err(wrong)
}

/// Listens on the first address of `text` that can be bound.
///
/// # Errors
/// See [`ListenError`].
pub(super) async fn listen(network: &dyn Network, text: &str) -> Result<Box<dyn Listener>, ListenError> {
    let mut refused = io::Error::from(io::ErrorKind::AddrNotAvailable);
    for address in addresses(text).await? {
        match network.listen(address).await {
            Ok(listener) => return Ok(listener),
            Err(error) => refused = error,
        }
    }
    Err(ListenError::Listen { address: text.to_owned(), source: refused })
}

#[cfg(test)]
mod tests {
    use super::*;
    use skald_testkit::SimNetwork;

    #[track_caller]
    fn check(text: &str, want: Option<&[&str]>) {
        let found = futures::executor::block_on(addresses(text));
        let found = found.map(|found| found.iter().map(SocketAddr::to_string).collect::<Vec<_>>());
        assert_eq!(found.ok(), want.map(|want| want.iter().map(|text| (*text).to_owned()).collect()), "{text}");
    }

    #[test]
    fn an_address_without_a_host_is_every_address() {
        check(":1514", Some(&["[::]:1514", "0.0.0.0:1514"]));
        check("127.0.0.1:0", Some(&["127.0.0.1:0"]));
        check("[::1]:1514", Some(&["[::1]:1514"]));
        for wrong in ["", "1514", ":", ":http", ":70000", "host:x"] {
            check(wrong, None);
        }
    }

    #[test]
    fn a_taken_address_is_named() {
        let network = SimNetwork::new();
        futures::executor::block_on(async {
            let _held = network.listen("127.0.0.1:1514".parse().unwrap()).await.unwrap();
            let refused = listen(&*network, "127.0.0.1:1514").await.err().unwrap();
            assert_eq!((refused.to_string().as_str(), refused.kind()), ("cannot listen on 127.0.0.1:1514", ErrorKind::Unavailable));
        });
    }
}
