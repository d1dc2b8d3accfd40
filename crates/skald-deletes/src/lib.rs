//! What tenants delete.
//!
//! A [`Request`] names lines by a log query and a range of time. All requests of a store stand in one [`Book`], which is replaced whole by the next one, so that all
//! processes that read the store agree. [`Deletes`] keeps the newest at hand.
//!
//! - Queries leave out what a [`Deletion`] takes, from the moment at which the request was accepted.
//! - Compactors take it out of the stored objects once the request can no longer be cancelled ([`Cleaner`]). An object remembers the number up to which that was done.
//! - The book also has the legal [`Hold`]s, which keep a range of time from deletes and from retention.

mod book;
mod cleaner;
mod deletion;
mod hold;
mod http;
mod in_force;
mod receipt;
mod request;
mod service;

pub use book::{Book, BookError, FOLDER};
pub use cleaner::{Cleaner, Cutoff};
pub use deletion::{Deletion, undeleted};
pub use hold::Hold;
pub use http::routes;
pub use in_force::InForce;
pub use receipt::Rewrite;
pub use request::Request;
pub use service::{Deletes, DeletesError, LATE, News, NoOtherProcess, Progress};
