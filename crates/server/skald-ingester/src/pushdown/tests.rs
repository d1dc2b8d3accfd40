use super::*;
use futures::FutureExt;
use futures::executor::block_on;
use parking_lot::Mutex;
use proptest::prelude::*;
use skald_model::seam::{CpuPool, Job};
use skald_model::{DiskId, Generation, GenerationPart, RowsBuilder};
use skald_rpc::{Limit, Projection};
use skald_testkit::{InlinePool, labels, rows};

fn between(start: i64, end: i64) -> TimeRange {
    TimeRange::new(Timestamp(start), Timestamp(end))
}

/// A stream for each chunk.
fn selected(chunks: Vec<Rows>) -> Vec<SelectedRows> {
    let stream = |(rows, app): (Rows, u32)| StreamChunks { labels: labels(&[("app", &app.to_string())]), chunks: vec![Arc::new(rows)] };
    let generation = GenerationPart { generation: Generation(1), part: 0 };
    vec![SelectedRows { disk: DiskId(1), generation, streams: chunks.into_iter().zip(0..).map(stream).collect() }]
}

/// The answered times, and the chunks that are sent.
fn answer(pushdown: Pushdown, chunks: Vec<Rows>) -> (TimeRange, Vec<Arc<Rows>>) {
    let mut narrowing = Narrowing::new(pushdown, TimeRange::ALL, QueryPool::new(Arc::new(InlinePool), || false));
    let mut rows = selected(chunks);
    let answered = block_on(narrowing.apply_limit(&mut rows)).expect("the pool runs");
    let sent: Vec<SelectedRows> = block_on(narrowing.send(rows).try_collect()).expect("the pool runs");
    (answered, sent.into_iter().flat_map(|rows| rows.streams).flat_map(|stream| stream.chunks).collect())
}

#[test]
fn only_entries_that_pass_are_sent_and_they_are_whole() {
    let mut whole = RowsBuilder::default();
    for (line, at) in ["is=hay", "is=needle", "is=hay"].iter().zip(0..) {
        whole.push(Timestamp(at), line.as_bytes());
        whole.set_metadata("trace", at.to_string().as_bytes(), false);
    }
    let whole = whole.finish();
    for filters in ["|= `needle`", "| trace=`1`", "| logfmt | is=`needle`"] {
        let pushdown = Pushdown { filters: filters.to_owned(), ..Pushdown::default() };
        let (_, sent) = answer(pushdown, vec![rows(&[(0, &"x".repeat(JOB_BYTES))]), whole.clone()]);
        assert!(matches!(&sent[..], [only] if only.len() == 1 && only.same_entry(0, &whole, 1)), "{filters}");
    }
}

#[test]
fn a_count_gets_lines_only_at_the_times_that_must_come_whole() {
    let projection = Some(Projection { metadata: None, whole: vec![between(5, 6)] });
    let (_, sent) = answer(Pushdown { projection, ..Pushdown::default() }, vec![rows(&[(1, "one")]), rows(&[(5, "five")])]);
    assert_eq!([sent[0].line_bytes(), sent[1].line_bytes()], [&b""[..], b"five"]);
}

#[test]
fn a_limit_keeps_the_entries_of_its_last_time_in_later_jobs() {
    let line = "x".repeat(JOB_BYTES);
    let pushdown = Pushdown { limit: Some(Limit { entries: 1, newest_first: true }), times: vec![TimeRange::ALL], ..Pushdown::default() };
    let (answered, sent) = answer(pushdown, [7, 6, 7].map(|at| rows(&[(at, &line)])).into());
    assert_eq!((answered, sent.len()), (between(7, i64::MAX), 2));
}

#[test]
fn a_search_with_a_limit_withholds_streams_and_other_queries_list_their_chunks() {
    let withheld = |limit, rows_max| {
        let mut selected = selected(vec![rows(&[(5, "a"), (6, "a")])]);
        selected[0].streams[0].chunks.push(Arc::new(rows(&[(2, "a")])));
        let pushdown = Pushdown { filters: "|= `a`".to_owned(), limit, ..Pushdown::default() };
        let narrowing = Narrowing::new(pushdown, TimeRange::ALL, QueryPool::new(Arc::new(InlinePool), || false));
        let tallies = Tallies { since: Generation(0), list: Vec::new(), withheld: Vec::new(), minutes: Vec::new() };
        let answer = narrowing.answer(selected, Replication::Tally { rows_max, minutes_from: None }, Some(tallies), None);
        let tallies = block_on(answer).expect("the pool runs").tallies.expect("they were asked for");
        Vec::from_iter(tallies.withheld.iter().map(|chunk| (chunk.times.0.0, chunk.times.1.0)))
    };
    let limit = Some(Limit { entries: 9, newest_first: true });
    assert_eq!(withheld(limit, 0), [(2, 6)]);
    assert_eq!(withheld(limit, 1 << 20), []);
    assert_eq!(withheld(None, 0), [(5, 6), (2, 2)]);
}

/// A pool that only collects its jobs.
#[derive(Default)]
struct Stalled(Mutex<Vec<Job>>);

impl CpuPool for Stalled {
    fn submit(&self, job: Job) {
        self.0.lock().push(job);
    }

    fn threads(&self) -> usize {
        4
    }
}

#[test]
fn all_queries_together_leave_half_of_the_pool_to_a_flush_and_none_waits_for_a_stalled_reader() {
    for (is_flushing, threads) in [(true, 2), (false, 4)] {
        let cpu = Arc::new(Stalled::default());
        let pushdown = Pushdown { filters: "|= `a`".to_owned(), ..Pushdown::default() };
        let narrowing = Narrowing::new(pushdown, TimeRange::ALL, QueryPool::new(cpu.clone(), move || is_flushing));
        let mut answers = [(); 10].map(|()| narrowing.clone().send(selected(vec![rows(&[(1, "a")])])));
        assert!(answers.iter_mut().all(|answer| answer.next().now_or_never().is_none()));
        assert_eq!(cpu.0.lock().len(), threads);
        std::iter::from_fn(|| cpu.0.lock().pop()).for_each(|job| job());
        assert!(answers[9].next().now_or_never().is_some());
    }
}

proptest! {
    #![proptest_config(skald_testkit::property(256))]

    #[test]
    fn a_limited_answer_has_all_matches_of_its_times_and_few_others(
        chunks in prop::collection::vec(prop::collection::vec((0i64..30, prop::sample::select(vec!["hit", "miss"])), 1..12), 1..6),
        entries in 1usize..10,
        newest_first: bool,
    ) {
        let times = vec![between(2, 12), between(18, 28)];
        let is_match = |(at, line): &(i64, &str)| *line == "hit" && times.iter().any(|times| times.contains(Timestamp(*at)));
        let limit = Some(Limit { entries, newest_first });
        let pushdown = Pushdown { filters: "|= `hit`".to_owned(), times: times.clone(), limit, ..Pushdown::default() };
        let (answered, sent) = answer(pushdown, chunks.iter().map(|chunk| rows(chunk)).collect());
        let mut came = Vec::new();
        for chunk in &sent {
            came.extend((0..chunk.len()).map(|row| (chunk.timestamps()[row], std::str::from_utf8(chunk.line(row)).expect("text"))));
        }
        let matches = |all: &[(i64, &str)], range: TimeRange| all.iter().filter(|one| is_match(one) && range.contains(Timestamp(one.0))).count();
        let wanted = matches(&chunks.concat(), answered);
        prop_assert_eq!(matches(&came, answered), wanted);
        prop_assert!(came.len() <= 2 * wanted);
        prop_assert!(answered == TimeRange::ALL || wanted >= entries);
        prop_assert!(matches(&came, between(answered.start.0 + 1, answered.end.0 - 1)) <= entries);
    }
}
