//! The real OpenID provider of `provider.js`.

use super::super::browser::node::Node;
use super::visitor::{Visitor, parameter};
use integration_tests::{Client, form, free_port};
use serde_json::{Value, json};

/// Of all clients. It has characters that a client must encode.
pub const CLIENT_SECRET: &str = "a secret: 100% +/&=";

/// It is only compared, never asked.
const GRAFANA_CALLBACK: &str = "https://grafana.example/login";
const VERIFIER: &str = "a-verifier-that-has-at-least-forty-three-characters";
/// The verifier's SHA-256.
const CHALLENGE: &str = "_udrTd4IPbLFQ3KXybj6AB-FCgL9eRGxv4PC9Gqn3AE";

pub struct Provider {
    node: Node,
    port: u16,
    /// The redirect URL of each client that logs people in.
    redirects: Value,
}

impl Provider {
    /// `None` if it cannot be installed.
    pub fn stopped() -> Option<Self> {
        Some(Provider { node: Node::start("issuers/provider.js")?, port: free_port(), redirects: json!({"grafana": GRAFANA_CALLBACK}) })
    }

    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// Adds a client for logins, from the next start on.
    pub fn register(&mut self, client: &str, redirect_url: &str) {
        self.redirects[client] = json!(redirect_url);
    }

    /// Starts or restarts it with these keys, whose ids begin with `rsa` or `ec`. The first of each kind signs.
    pub fn start(&mut self, key_ids: &[&str]) {
        let settings = json!({"port": self.port, "keyIds": key_ids, "secret": CLIENT_SECRET, "redirects": self.redirects});
        self.node.call(json!(["start", settings]));
    }

    pub fn stop(&mut self) {
        self.node.call(json!(["stop"]));
    }

    /// How often it was asked for its keys, over all starts.
    pub fn key_fetches(&mut self) -> u64 {
        self.node.call(json!(["keyFetches"])).as_u64().unwrap()
    }

    /// A new JWT by client credentials. `shipper` gets RS256, and `dashboard` ES256 with the group `shop`.
    pub fn access_token(&self, client: &str, audience: &str) -> String {
        let resource = format!("urn:{audience}");
        let tokens = self.tokens(client, &[("grant_type", "client_credentials"), ("resource", resource.as_str())]);
        tokens["access_token"].as_str().unwrap().to_owned()
    }

    /// The opaque access token and the ID token that Grafana gets when `user` logs in to it.
    pub fn grafana_tokens(&self, user: &str) -> [String; 2] {
        let request = form(&[
            ("response_type", "code"),
            ("client_id", "grafana"),
            ("redirect_uri", GRAFANA_CALLBACK),
            ("scope", "openid profile"),
            ("code_challenge", CHALLENGE),
            ("code_challenge_method", "S256"),
        ]);
        let callback = Visitor::default().authorize(&format!("{}/auth?{request}", self.url()), user);
        let code = parameter(&callback, "code");
        let exchange = [
            ("grant_type", "authorization_code"),
            ("code", code.as_str()),
            ("redirect_uri", GRAFANA_CALLBACK),
            ("code_verifier", VERIFIER),
        ];
        let tokens = self.tokens("grafana", &exchange);
        ["access_token", "id_token"].map(|name| tokens[name].as_str().unwrap().to_owned())
    }

    /// A JWT with any claims, signed with the key of this id, whether that is published or not. Works while it is stopped.
    pub fn sign(&mut self, algorithm: &str, key_id: &str, claims: &Value) -> String {
        self.node.text(json!(["sign", algorithm, key_id, claims]))
    }

    fn tokens(&self, client: &str, grant: &[(&str, &str)]) -> Value {
        let body = format!("{}&{}", form(&[("client_id", client), ("client_secret", CLIENT_SECRET)]), form(grant));
        let headers = [("content-type", "application/x-www-form-urlencoded")];
        Client::new(&self.url()).call("POST", "/token", &headers, body.as_bytes()).unwrap().json()
    }
}
