//! Who may do what, on the real programs.
#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "tests on real processes and files")]

mod audit;
mod browser;
pub mod callers;
mod credentials;
mod expected_routes;
pub mod files;
mod issuers;
mod policies;
mod reloads;
mod rollout;
mod routes;
mod tls;
