//! Converts tallies and copies to and from messages.

use super::values::Damaged;
use crate::{Copies, Replication, Tallies, Tally};
use bytes::{Buf, Bytes};
use skald_model::{Generation, TimeRange, Timestamp};
use skald_proto::skald::v1 as wire;
use std::sync::Arc;

const TALLY_BYTES: usize = 48;

pub(super) fn put_tallies(tallies: &Tallies) -> wire::Tallies {
    let mut list = vec![0; TALLY_BYTES * tallies.list.len()];
    for (tally, bytes) in tallies.list.iter().zip(list.as_chunks_mut::<TALLY_BYTES>().0) {
        bytes[..16].copy_from_slice(&tally.stream.to_le_bytes());
        bytes[16..32].copy_from_slice(&tally.sum.to_le_bytes());
        bytes[32..40].copy_from_slice(&tally.hour.start.0.to_le_bytes());
        bytes[40..].copy_from_slice(&tally.until.0.to_le_bytes());
    }
    wire::Tallies { since: tallies.since.0, list: list.into(), withheld: tallies.withheld.map(|oldest| oldest.0) }
}

pub(super) fn tallies(sent: wire::Tallies) -> Result<Tallies, Damaged> {
    if !sent.list.len().is_multiple_of(TALLY_BYTES) {
        return Err(Damaged("a tally is cut short".to_owned()));
    }
    let tally = |mut bytes: &[u8]| Tally {
        stream: bytes.get_u128_le(),
        sum: bytes.get_u128_le(),
        hour: Tally::hour_of(Timestamp(bytes.get_i64_le())),
        until: Timestamp(bytes.get_i64_le()),
    };
    Ok(Tallies {
        since: Generation(sent.since),
        list: sent.list.chunks_exact(TALLY_BYTES).map(tally).collect(),
        withheld: sent.withheld.map(Generation),
    })
}

pub(super) fn put_replication(replication: &Replication) -> (Option<u64>, Option<wire::Copies>) {
    let stream = |(stream, needed): (&u128, &Vec<TimeRange>)| wire::CopiedStream {
        stream: Bytes::copy_from_slice(&stream.to_le_bytes()),
        needed: needed.iter().flat_map(|range| [range.start.0, range.end.0]).collect(),
    };
    match replication {
        Replication::Ignore => (None, None),
        Replication::Tally { rows_max } => (Some(*rows_max), None),
        Replication::Skip(copies) => {
            (None, Some(wire::Copies { since: copies.since.0, streams: copies.streams.iter().map(stream).collect() }))
        }
    }
}

pub(super) fn replication(rows_max: Option<u64>, copies: Option<wire::Copies>) -> Result<Replication, Damaged> {
    let Some(copies) = copies else { return Ok(rows_max.map_or(Replication::Ignore, |rows_max| Replication::Tally { rows_max })) };
    let range = |[start, end]: &[i64; 2]| TimeRange { start: Timestamp(*start), end: Timestamp(*end) };
    let stream = |sent: &wire::CopiedStream| match (sent.stream[..].try_into(), sent.needed.as_chunks()) {
        (Ok(stream), (needed, [])) => Ok((u128::from_le_bytes(stream), needed.iter().map(range).collect())),
        _ => Err(Damaged("a copied stream is cut short".to_owned())),
    };
    let streams = copies.streams.iter().map(stream).collect::<Result<_, _>>()?;
    Ok(Replication::Skip(Arc::new(Copies { since: Generation(copies.since), streams })))
}
