use crate::request::{as_number, as_text};
use serde::{Deserialize, Serialize};
use skald_model::{TenantId, TimeRange, Timestamp};

/// A legal hold: neither retention nor a delete removes a tenant's entries of this time from the store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    pub id: String,
    #[serde(with = "as_text")]
    pub tenant: TenantId,
    /// First instant inside.
    #[serde(with = "as_number")]
    pub start: Timestamp,
    /// First instant after; [`Timestamp::MAX`] for a hold without an end.
    #[serde(with = "as_number")]
    pub end: Timestamp,
    /// Free text, for people.
    pub reason: String,
    #[serde(with = "as_number")]
    pub created: Timestamp,
}

impl Hold {
    pub fn range(&self) -> TimeRange {
        TimeRange::new(self.start, self.end)
    }

    /// Whether it keeps any instant of a range.
    pub fn reaches(&self, range: TimeRange) -> bool {
        self.start < range.end && range.start < self.end
    }
}
