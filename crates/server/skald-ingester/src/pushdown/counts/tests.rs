use super::*;
use crate::pushdown::QueryPool;
use futures::executor::block_on;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use skald_model::{DiskId, Generation, GenerationPart, RowsBuilder};
use skald_rpc::{CountRequest, Projection, Pushdown};
use skald_testkit::{InlinePool, labels};
use std::collections::{BTreeMap, BTreeSet};

/// The time, the line, and the metadata `kind` and `trace`.
type Entry<'a> = (i64, &'a str, &'a str, &'a str);

fn between(start: i64, end: i64) -> TimeRange {
    TimeRange::new(Timestamp(start), Timestamp(end))
}

/// Counts by `kind`, with a border at every tenth time. Each chunk is of another generation. Also returns the times of the rows left.
fn count(chunks: &[Vec<Entry<'_>>], flushed: i64, elsewhere: TimeRange) -> (Vec<Counts>, Vec<i64>) {
    let labels = labels(&[("app", "a")]);
    let selected = |(entries, number): (&Vec<Entry<'_>>, u64)| {
        let mut rows = RowsBuilder::default();
        for (at, line, kind, trace) in entries {
            rows.push(Timestamp(*at), line.as_bytes());
            rows.set_metadata("kind", kind.as_bytes(), false);
            rows.set_metadata("trace", trace.as_bytes(), false);
        }
        let streams = vec![StreamChunks { labels: labels.clone(), chunks: vec![Arc::new(rows.finish())] }];
        SelectedRows { disk: DiskId(1), generation: GenerationPart { generation: Generation(number), part: 0 }, streams }
    };
    let read_elsewhere = [(labels.wide_fingerprint(), vec![elsewhere])].into_iter().collect();
    let pushdown = Pushdown {
        times: vec![between(2, 28)],
        projection: Some(Projection { metadata: Some(["kind".to_owned()].into()), whole: Vec::new() }),
        counts: Some(CountRequest { borders: vec![Timestamp(10), Timestamp(20)], read_elsewhere }),
        ..Pushdown::default()
    };
    let narrowing = Narrowing::new(pushdown, TimeRange::ALL, QueryPool::new(Arc::new(InlinePool), || false));
    let flushed = FlushedTimes([(labels.clone(), Timestamp(flushed))].into_iter().collect());
    let (counts, rows) = block_on(narrowing.count(chunks.iter().zip(0..).map(selected).collect(), flushed)).expect("the pool runs");
    let left = rows.iter().flat_map(|rows| &rows.streams).flat_map(|stream| &stream.chunks).flat_map(|chunk| chunk.timestamps());
    (counts, left.copied().collect())
}

#[test]
fn the_longest_stretch_between_other_sources_is_counted() {
    let (counts, left) = count(&[[3, 4, 5, 9, 10, 22, 26].map(|at| (at, "line", "", "")).into()], 4, between(22, 25));
    assert_eq!(counts[0].times, between(5, 22));
    assert_eq!(counts[0].entries, [2, 1]);
    assert_eq!(left, [3, 4, 22, 26]);
}

#[test]
fn entries_that_all_differ_in_the_needed_metadata_stay_rows() {
    let kinds: Vec<String> = (0..1000).map(|number| number.to_string()).collect();
    let (counts, left) = count(&[kinds.iter().map(|kind| (5, "line", kind.as_str(), "")).collect()], 0, between(0, 1));
    assert_eq!(counts, []);
    assert_eq!(left.len(), 1000);
}

proptest! {
    #![proptest_config(skald_testkit::property(512))]

    #[test]
    fn every_distinct_entry_is_counted_once_or_left_as_a_row(
        mut chunks in vec(vec((0i64..30, select(vec!["a", "bcd"]), select(vec!["", "", "x"]), select(vec!["", "1"])), 1..9), 1..7),
        are_sorted: bool,
        flushed in 0i64..9,
        elsewhere in 0i64..40,
    ) {
        for chunk in chunks.iter_mut().filter(|_| are_sorted) {
            chunk.sort_unstable();
        }
        let elsewhere = between(elsewhere, elsewhere + 3);
        let (counts, left) = count(&chunks, flushed, elsewhere);
        let is_counted = |entry: &Entry<'_>| counts.iter().any(|counts| counts.times.contains(Timestamp(entry.0)));
        let (counted, others): (Vec<_>, Vec<_>) = chunks.concat().into_iter().partition(is_counted);
        prop_assert_eq!(left, Vec::from_iter(others.iter().map(|entry| entry.0)));
        let mut want = BTreeMap::<_, [u64; 2]>::new();
        for (at, line, kind, _) in BTreeSet::from_iter(counted) {
            prop_assert!((2.max(flushed + 1)..28).contains(&at));
            prop_assert!(!elsewhere.contains(Timestamp(at)));
            let sums = want.entry((at / 10, kind.as_bytes())).or_default();
            sums[0] += 1;
            sums[1] += line.len() as u64;
        }
        let mut found = BTreeMap::new();
        for Counts { groups, entries, line_bytes, .. } in &counts {
            for (row, at) in groups.timestamps().iter().enumerate() {
                let kind = groups.columns().first().map_or(&b""[..], |column| column.value(row));
                prop_assert_eq!(found.insert((at / 10, kind), [entries[row], line_bytes[row]]), None);
            }
        }
        prop_assert_eq!(found, want);
    }
}
