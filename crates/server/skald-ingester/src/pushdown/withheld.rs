//! Withholds the rows of a query whose answer no querier caches. It needs no list of chunks, only the times of each stream.

use skald_rpc::{ChunkId, SelectedRows, Tallies, WithheldChunk};

/// If the rows take more than `rows_max` bytes, replaces them with an entry for each stream and generation. No cache has its id.
pub(super) fn withhold_streams(rows: &mut Vec<SelectedRows>, tallies: &mut Tallies, rows_max: u64) {
    if !take_more_than(rows, rows_max) {
        return;
    }
    for SelectedRows { generation, streams, .. } in rows.drain(..) {
        for stream in streams {
            let spans = stream.chunks.iter().filter_map(|chunk| chunk.time_span());
            let Some(times) = spans.reduce(|all, (min, max)| (all.0.min(min), all.1.max(max))) else { continue };
            let id = ChunkId { stream: stream.labels.wide_fingerprint(), rows: 0 };
            tallies.withheld.push(WithheldChunk { generation, id, times });
        }
    }
}

fn take_more_than(rows: &[SelectedRows], bytes: u64) -> bool {
    let mut chunks = rows.iter().flat_map(|rows| &rows.streams).flat_map(|stream| &stream.chunks);
    chunks.try_fold(bytes, |left, chunk| left.checked_sub(chunk.heap_bytes() as u64)).is_none()
}
