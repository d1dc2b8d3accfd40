use reqwest::Url;

/// Where requests to a bucket go, and why there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// `host:port`.
    pub address: String,
    /// The setting or the environment variable that the address comes from.
    pub origin: &'static str,
}

impl Endpoint {
    /// Keeps only the host and the port of `url`, since the rest may hold a secret.
    pub(crate) fn of(url: &str, origin: &'static str) -> Option<Self> {
        let url = Url::parse(url).ok()?;
        Some(Endpoint { address: format!("{}:{}", url.host_str()?, url.port_or_known_default()?), origin })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_a_host_and_a_port_and_nothing_else() {
        for (url, want) in [("https://u:S3CRET@s3.example/logs?sig=S3CRET", "s3.example:443"), ("http://[::1]:9000/a", "[::1]:9000")] {
            assert_eq!(Endpoint::of(url, "").unwrap().address, want);
        }
    }
}
