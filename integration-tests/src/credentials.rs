use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::digest::{SHA256, digest};

/// The value of an `authorization` header.
pub fn bearer(token: &str) -> String {
    format!("Bearer {token}")
}

/// The value of an `authorization` header.
pub fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
}

/// A token as the access file lists it.
pub fn token_hash(token: &str) -> String {
    let hash = digest(&SHA256, token.as_bytes());
    let digits: Vec<String> = hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    format!("sha256:{}", digits.concat())
}
