//! The querier: the query API, and its evaluation over memory and data objects.
//!
//! Each folder uses those before it, never one behind it:
//! - `request`: who asks, under which limits, with how much memory, and when;
//! - `sources`: asks the ingester first and the catalogue of data objects then, so that a flush in between shows each line exactly once. Entries that
//!   several sources hold are found by time first and content then (`overlap`);
//! - `evaluate`: counts without reading what the directories of objects can answer, skips blocks that a filter rules out, and evaluates the rest on the
//!   CPU pool with the pure engine of `skald-logql`;
//! - `queries`: each kind of question from its request to its answer, live tails among them;
//! - `http`: the routes;
//! - `rules`: what the ruler asks.
//!
//! It keeps nothing on disk.

mod evaluate;
mod http;
mod metrics;
mod queries;
mod request;
mod rules;
mod sources;
#[cfg(test)]
mod testing;

pub use metrics::Metrics;
pub use queries::answer::{Answer, AnswerData};
pub use queries::patterns::{Pattern, Patterns, PatternsRequest};
pub use queries::querier::{Parts, Querier};
pub use queries::spread::{Peer, Peers};
pub use queries::survey::index_stats::IndexStats;
pub use queries::survey::volume::{AggregateBy, VolumeRequest};
pub use request::budget::BudgetError;
pub use request::caller::{Caller, QueryTags};
pub use request::error::QueryError;
pub use request::params::ParamError;
pub use request::query::QueryRequest;
pub use request::stats::QueryStats;
