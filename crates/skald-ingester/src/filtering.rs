//! Applies a query's line filters before entries are sent to a querier.

use futures::stream::{self, BoxStream, StreamExt};
use skald_logql::exec::{Batch, LineFilters, Selection};
use skald_model::StreamChunks;
use skald_model::seam::{CpuPool, run_on_pool};
use skald_rpc::{SelectError, SelectedRows};
use std::sync::Arc;

/// Line bytes after which a job takes no more streams. Jobs are short because flushes share the pool, and so that a cancelled query stops
/// early.
const JOB_BYTES: usize = 2 << 20;

pub(crate) fn filtered(
    all: Vec<SelectedRows>,
    filters: LineFilters,
    pool: Arc<dyn CpuPool>,
) -> BoxStream<'static, Result<SelectedRows, SelectError>> {
    let (filters, threads) = (Arc::new(filters), pool.threads());
    let run = move |mut rows: SelectedRows| {
        let (filters, pool) = (filters.clone(), pool.clone());
        let job = move || {
            rows.streams.retain_mut(|stream| filter(stream, &filters));
            rows
        };
        async move { run_on_pool(pool.as_ref(), job).await.map_err(|stopped| SelectError::Unavailable(stopped.to_string())) }
    };
    stream::iter(all.into_iter().flat_map(jobs)).map(run).buffered(threads).boxed()
}

fn jobs(SelectedRows { disk, generation, streams }: SelectedRows) -> Vec<SelectedRows> {
    let (mut jobs, mut bytes) = (Vec::new(), JOB_BYTES);
    for stream in streams {
        if bytes >= JOB_BYTES {
            jobs.push(SelectedRows { disk, generation, streams: Vec::new() });
            bytes = 0;
        }
        bytes += stream.chunks.iter().map(|chunk| chunk.line_bytes().len()).sum::<usize>();
        jobs.last_mut().expect("the first stream makes one").streams.push(stream);
    }
    jobs
}

/// Whether anything is left of the stream.
fn filter(stream: &mut StreamChunks, filters: &LineFilters) -> bool {
    stream.chunks.retain_mut(|chunk| {
        // Chunks are shared with the memtable. If most rows match, copying costs more than it saves.
        if let Selection::Rows(passed) = filters.select(&Batch::new(&stream.labels, chunk))
            && passed.len() <= chunk.len() / 2
        {
            *chunk = Arc::new(chunk.gather(&passed));
        }
        !chunk.is_empty()
    });
    !stream.chunks.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::TryStreamExt;
    use skald_model::{DiskId, Generation, GenerationPart, RowsBuilder, Timestamp};
    use skald_testkit::{InlinePool, labels};

    #[test]
    fn only_entries_that_pass_are_sent_and_they_are_whole() {
        let stream = |app, lines: &[&str]| {
            let mut rows = RowsBuilder::default();
            for (line, at) in lines.iter().zip(0..) {
                rows.push(Timestamp(at), line.as_bytes());
                rows.set_metadata("trace", at.to_string().as_bytes(), false);
            }
            StreamChunks { labels: labels(&[("app", app)]), chunks: vec![Arc::new(rows.finish())] }
        };
        let streams = vec![stream("a", &[&"hay".repeat(JOB_BYTES)]), stream("b", &["hay", "needle", "hay"])];
        let (whole, generation) = (streams[1].chunks[0].clone(), GenerationPart { generation: Generation(1), part: 0 });
        let sent =
            filtered(vec![SelectedRows { disk: DiskId(1), generation, streams }], LineFilters::parse("|= `needle`"), Arc::new(InlinePool));
        let sent: Vec<SelectedRows> = futures::executor::block_on(sent.try_collect()).expect("the pool runs");
        let chunks: Vec<_> = sent.iter().flat_map(|rows| &rows.streams).flat_map(|stream| &stream.chunks).collect();
        assert!(matches!(chunks[..], [only] if only.len() == 1 && only.same_entry(0, &whole, 1)));
    }
}
