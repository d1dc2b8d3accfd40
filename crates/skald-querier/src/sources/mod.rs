//! Locates a query's rows, in memory and in objects.
//!
//! - [`tenants`], [`wanted`], [`memory`], [`tables`] and [`lookup`] find the streams and objects that a query wants.
//! - [`listing`] makes [`Sources`] of them, a few days at a time, without what the [`filters`] rule out.
//! - [`copies`] decides which copy of an entry counts.
//! - [`cache`] has results of earlier queries. What is left becomes [`unit`]s, whose blocks [`fetch`] reads.

pub(crate) mod cache;
pub(crate) mod copies;
pub(crate) mod fetch;
pub(crate) mod filters;
pub(crate) mod listing;
pub(crate) mod lookup;
pub(crate) mod memory;
pub(crate) mod reader;
mod stream;
pub(crate) mod tables;
pub(crate) mod tenants;
pub(crate) mod unit;
pub(crate) mod wanted;

pub(crate) use stream::{Piece, RunLocation, RunSource, StreamSources};

use crate::request::budget::MemoryReservation;
use crate::request::stats::QueryStats;
use listing::StoredDay;
use skald_model::TimeRange;
use skald_store::OpenObject;
use std::collections::HashSet;
use std::sync::Arc;

/// Everything that a query reads of some days.
#[derive(Default)]
pub(crate) struct Sources {
    pub(crate) objects: Vec<Arc<OpenObject>>,
    /// Objects in which selected streams may have rows outside the range.
    pub(crate) outside: HashSet<usize>,
    /// Objects with runs that were dropped as unreadable or as replicas.
    pub(crate) partial: HashSet<usize>,
    pub(crate) streams: Vec<StreamSources>,
    /// Its days that lie inside the range and have nothing in memory.
    pub(crate) whole_days: Vec<StoredDay>,
    /// Upper bound on the steps needed to visit every stream and run.
    pub(crate) steps: usize,
    /// Line bytes of the runs that the filters rule out.
    ruled_out_bytes: u64,
    pub(crate) warnings: Vec<String>,
    pub(crate) stats: QueryStats,
    /// Memory of footers and runs.
    pub(crate) held: Vec<MemoryReservation>,
}

impl Sources {
    /// Line bytes of all runs that overlap `range`, whether they pass the filters or not.
    pub(crate) fn line_bytes(&self, range: TimeRange) -> u64 {
        let runs = self.streams.iter().flat_map(|stream| &stream.runs).filter(|run| range.overlaps(run.min, run.max));
        let pieces = self.streams.iter().flat_map(|stream| &stream.pieces).map(|piece| piece.line_bytes);
        self.ruled_out_bytes + runs.map(|run| u64::from(run.line_bytes)).chain(pieces).sum::<u64>()
    }
}
