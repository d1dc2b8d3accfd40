//! Index lookup statistics for explain.

use super::{Place, Sources};
use crate::request::profile::IndexProfile;
use crate::sources::tables::Matched;
use skald_block::Run;
use skald_model::{Labels, TimeRange};
use std::collections::BTreeSet;

impl Matched {
    /// Lookup statistics for this object.
    pub(crate) fn profile(&self, range: TimeRange) -> IndexProfile {
        let Matched { open, streams: wanted, .. } = self;
        let overlaps = |run: &&Run| range.overlaps(run.min_time, run.max_time);
        let blocks = |inside: bool| {
            let of_stream = |(stream, _): &(u32, Labels)| open.footer.runs_of(*stream).filter(move |(_, run)| !inside || overlaps(run));
            wanted.iter().flat_map(of_stream).map(|(at, _)| at.block).collect::<BTreeSet<u32>>().len() as u64
        };
        let (with_streams, in_time, all) = (blocks(false), blocks(true), open.footer.blocks.len() as u64);
        IndexProfile {
            objects: 1,
            streams_ruled_out: u64::from(open.footer.stream_count).saturating_sub(wanted.len() as u64),
            blocks: all,
            blocks_without_streams: all - with_streams,
            blocks_outside_time: with_streams - in_time,
            ..IndexProfile::default()
        }
    }
}

impl Sources {
    /// What is left to be read.
    pub(crate) fn profile(&self) -> IndexProfile {
        let (mut blocks, mut left) = (BTreeSet::new(), IndexProfile::default());
        for stream in self.streams.iter().filter(|stream| !stream.runs.is_empty()) {
            left.streams += 1;
            for run in &stream.runs {
                left.estimated_bytes += u64::from(run.line_bytes);
                match &run.place {
                    Place::Memory(_) => left.chunks_in_memory += 1,
                    Place::Block { object, at } => {
                        left.runs += 1;
                        blocks.insert((*object, at.block));
                    }
                }
            }
        }
        IndexProfile { estimated_blocks: blocks.len() as u64, ..left }
    }
}
