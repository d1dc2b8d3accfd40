//! Parts of a metric query that one querier hands to another.

use async_trait::async_trait;
use bytes::Bytes;
use skald_model::{Labels, TenantId, Timestamp};
use std::time::Duration;

/// A querier, as another querier sees it.
#[async_trait]
pub trait FragmentCounter: Send + Sync + 'static {
    /// Counts all rows of the fragment, or fails. It changes nothing, so the caller may then count them itself.
    async fn count(&self, fragment: Fragment, time_left: Option<Duration>) -> Result<CountedFragment, FragmentError>;
}

/// One range aggregation over some rows of one stored object. The caller has decided which rows count: copies and deleted ones are left out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fragment {
    pub tenants: Vec<TenantId>,
    pub query: FragmentQuery,
    /// Number of the range aggregation in the query.
    pub leaf: u32,
    /// Describes the caller's plan. A querier with a different plan refuses the fragment.
    pub signature: String,
    /// Count in all windows that overlap these times, not just the query's.
    pub around: Option<(Timestamp, Timestamp)>,
    pub object: String,
    pub object_size: u64,
    /// Grouped by block.
    pub runs: Vec<FragmentRun>,
}

/// A query and everything its plan depends on, including the current time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FragmentQuery {
    pub text: String,
    pub start: Timestamp,
    pub end: Timestamp,
    pub step: Option<Duration>,
    pub now: Timestamp,
    pub max_series: u64,
}

/// The rows of one stream in one block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FragmentRun {
    pub block: u32,
    pub stream: u32,
    pub labels: Labels,
    /// The rows that count, at least one, ascending; `None` means all.
    pub keep: Option<Vec<u32>>,
}

/// An encoded state and its read statistics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CountedFragment {
    pub state: Bytes,
    pub blocks: u64,
    pub stored_bytes: u64,
    pub lines: u64,
    pub line_bytes: u64,
    pub matched_lines: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct FragmentError(pub String);
