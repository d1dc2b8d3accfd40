use serde::{Deserialize, Serialize};
use skald_model::{TenantId, TimeRange, Timestamp};

/// Lines that a tenant wants to be gone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// In the order in which requests were accepted, over all tenants, from 1.
    pub number: u64,
    /// By which its owner knows it.
    pub id: String,
    #[serde(with = "as_text")]
    pub tenant: TenantId,
    /// A log query. What passes it is to go.
    pub query: String,
    /// First and last instant.
    #[serde(with = "as_number")]
    pub start: Timestamp,
    #[serde(with = "as_number")]
    pub end: Timestamp,
    #[serde(with = "as_number")]
    pub created: Timestamp,
    /// When all that was stored then had gone through it.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "as_optional_number")]
    pub processed: Option<Timestamp>,
    /// Entries that compactors took out of stored objects, those of all copies.
    #[serde(default)]
    pub removed: u64,
}

impl Request {
    pub fn range(&self) -> TimeRange {
        TimeRange::new(self.start, Timestamp(self.end.0.saturating_add(1)))
    }
}

pub(crate) mod as_text {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};
    use skald_model::TenantId;

    pub(crate) fn serialize<S: Serializer>(tenant: &TenantId, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(tenant.as_str())
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<TenantId, D::Error> {
        TenantId::parse(&String::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

/// Nanoseconds since 1970.
pub(crate) mod as_number {
    use serde::{Deserialize, Deserializer, Serializer};
    use skald_model::Timestamp;

    pub(crate) fn serialize<S: Serializer>(at: &Timestamp, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_i64(at.0)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Timestamp, D::Error> {
        i64::deserialize(deserializer).map(Timestamp)
    }
}

mod as_optional_number {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use skald_model::Timestamp;

    pub(super) fn serialize<S: Serializer>(at: &Option<Timestamp>, serializer: S) -> Result<S::Ok, S::Error> {
        at.map(|at| at.0).serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Timestamp>, D::Error> {
        Ok(Option::<i64>::deserialize(deserializer)?.map(Timestamp))
    }
}
