//! Lists a query's [`Sources`](super::Sources) from stream tables and directories. It reads no blocks.
//!
//! [`Days`] chooses the days of a batch, [`gather`] lists their streams, and a [`Sieve`] leaves out what the filters rule out. For a query
//! that takes the first entries, [`cutoff`] finds how much of a batch is enough.

pub(crate) mod cutoff;
mod days;
pub(crate) mod gather;
mod profile;
mod sieve;

pub(crate) use days::{Days, StoredDay};
pub(crate) use sieve::{Sieve, Sifted};

#[cfg(test)]
mod tests;
