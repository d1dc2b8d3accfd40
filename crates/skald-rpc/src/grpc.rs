//! Calls of an ingester in another process, as `proto/skald/v1/ingester.proto` says: [`ingester_routes`] takes them for any ingester, [`IngesterClient`] makes
//! them and is an ingester itself.
//!
//! Pushes are compressed where a cluster has zones: between these traffic costs more than processor time. Answers are not.

mod channel;
mod client;
mod errors;
mod fragments;
mod rows;
mod server;
mod values;

pub use channel::InvalidAddress;
pub use client::{CallSettings, IngesterClient};
pub use fragments::{FragmentClient, fragment_routes};
pub use server::ingester_routes;

/// Version of the contract that is answered here, and the lowest that answers what is asked here.
const VERSION: u64 = 2;
const VERSION_NEEDED: u64 = 1;
/// The lowest that takes compressed pushes.
const VERSION_COMPRESSED: u64 = 2;

/// With a request: the lowest version that may answer it.
const NEEDS_VERSION: &str = "skald-needs-version";
/// With an answer: the version of who gives it.
const HAS_VERSION: &str = "skald-version";
/// With requests and answers: the highest number of the ring's views that the sender knows.
const VIEW: &str = "skald-view";

/// About the most bytes of rows, or of an object, that are sent as one message; only a single row may take more.
const PIECE_BYTES: usize = 2 << 20;
