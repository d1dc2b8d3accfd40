use crate::alert::{Alert, TextMap};
use crate::size;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use serde_json::json;
use skald_config::RulerConfig;
use skald_model::Timestamp;
use std::hash::Hash;
use xxhash_rust::xxh3::Xxh3;

/// An alert in Alertmanager's v2 API.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Message {
    pub(super) labels: TextMap,
    annotations: TextMap,
    starts_at: String,
    ends_at: String,
    #[serde(rename = "generatorURL")]
    generator_url: String,
}

impl Message {
    /// Alertmanager ends a firing alert at `valid_until`, unless it is sent again.
    pub(crate) fn new(alert: Alert, expr: &str, valid_until: Timestamp, config: &RulerConfig) -> Self {
        Message {
            starts_at: rfc3339(alert.starts_at()),
            ends_at: rfc3339(alert.resolved_at.map_or(valid_until, Timestamp)),
            labels: alert.labels,
            annotations: alert.annotations,
            generator_url: link(expr, config),
        }
    }

    pub(super) fn heap_bytes(&self) -> usize {
        size::heap_bytes(&self.labels) + size::heap_bytes(&self.annotations) + self.generator_url.len()
    }

    /// The same for all messages about one occurrence of an alert.
    pub(super) fn id(&self) -> u128 {
        let mut hasher = Xxh3::new();
        (&self.labels, &self.starts_at).hash(&mut hasher);
        hasher.digest128()
    }
}

/// A link to the query in Grafana, if its URL is known.
fn link(expr: &str, RulerConfig { external_url, datasource_uid, .. }: &RulerConfig) -> String {
    if external_url.is_empty() {
        return String::new();
    }
    let query = json!({"queries": [{"expr": expr, "queryType": "range", "datasource": {"type": "loki", "uid": datasource_uid}}]});
    format!("{}/explore?left={}", external_url.trim_end_matches('/'), utf8_percent_encode(&query.to_string(), NON_ALPHANUMERIC))
}

/// RFC 3339.
pub(crate) fn rfc3339(at: Timestamp) -> String {
    jiff::Timestamp::from_nanosecond(i128::from(at.0)).unwrap_or_default().to_string()
}
