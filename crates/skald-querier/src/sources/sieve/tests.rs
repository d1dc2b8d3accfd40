use crate::request::caller::QueryTags;
use crate::request::error::QueryError;
use crate::sources::Sources;
use crate::testing::{World, tenant};
use futures::executor::block_on;
use proptest::prelude::*;
use skald_config::{ByteSize, Config, Limits};
use skald_logql::plan::{Params, Plan, plan};
use skald_model::{DiskId, Labels, Rows, RowsBuilder, TimeRange, Timestamp};
use skald_testkit::labels;
use std::sync::Arc;

const NEEDLE: &str = r#"{app="a"} |= "the-only-needle""#;

/// Rows with lines of 20 bytes at the times 0 to 9. One line of pod 7 has the needle. Even pods have `trace` as metadata, pod 3 as a label.
fn stream(pod: usize) -> (Labels, Rows) {
    let mut rows = RowsBuilder::default();
    for at in 0..10 {
        rows.push(Timestamp(at), format!("{:20}", if (pod, at) == (7, 5) { "the-only-needle" } else { "hay" }).as_bytes());
        if pod.is_multiple_of(2) {
            rows.set_metadata("trace", format!("t-{pod}-{at}").as_bytes(), false);
        }
    }
    (labels(&[("app", "a"), ("pod", &format!("{pod:02}")), ("trace", if pod == 3 { "t-4-0" } else { "" })]), rows.finish())
}

/// Twenty streams with 4,000 bytes of lines, from each of `disks` ingesters.
fn world(disks: u128, block_bytes: usize, limits: Limits) -> World {
    let mut world = World::new(Config::default(), limits);
    for disk in 1..=disks {
        world.disk = DiskId(disk);
        world.store(&tenant("t"), &(0..20).map(stream).collect::<Vec<_>>(), block_bytes);
    }
    world
}

fn sources(world: &World, text: &str, range: TimeRange, is_explained: bool) -> Result<Sources, QueryError> {
    let expr = skald_logql::parse(text).expect("valid");
    let Ok(Plan::Log(plan)) = plan(&expr, &Params::over(range.start, range.end)) else { panic!("it is a log query") };
    let caller = world.querier.caller(vec![tenant("t")], QueryTags::default());
    if is_explained {
        caller.work().profile();
    }
    block_on(world.querier.sources(&caller, Arc::new(plan), range))
}

fn between(start: i64, end: i64) -> TimeRange {
    TimeRange::new(Timestamp(start), Timestamp(end))
}

/// The pod, first time and order of each run.
fn runs(sources: &Sources) -> Vec<(&str, i64, u64)> {
    let runs = sources.streams.iter().flat_map(|stream| stream.runs.iter().map(move |run| (&stream.labels, run)));
    runs.map(|(labels, run)| (labels.get("pod").unwrap_or_default(), run.min.0, run.order.1)).collect()
}

#[test]
fn a_search_among_many_streams_reads_no_labels_from_the_index() {
    let mut world = World::new(Config::default(), Limits::default());
    let mut streams: Vec<(Labels, Rows)> = (0..1200).map(stream).collect();
    streams.sort_by(|one, two| one.0.cmp(&two.0));
    world.store(&tenant("t"), &streams, 200);
    world.store(&tenant("t"), &[(stream(7).0, skald_testkit::rows(&[(20, "the-only-needle, later")]))], 200);
    world.index(&tenant("t"));
    let ask = |text: &str| sources(&world, text, between(0, 10), false).expect("it can be read");
    let broad = ask(NEEDLE);
    assert!(runs(&broad).contains(&("07", 0, 0)) && broad.streams.len() < 100, "{:?}", runs(&broad));
    assert_eq!((broad.stats.index.streams, broad.stats.index.requests, broad.stats.footers), (1200, 0, 1));
    let narrow = ask(r#"{pod=~"0."} |= "the-only-needle""#);
    assert!(runs(&narrow).contains(&("07", 0, 0)) && narrow.stats.index.requests > 0);
}

#[test]
fn streams_without_a_block_that_can_match_are_never_listed() {
    let world = world(1, 100, Limits::default());
    for is_indexed in [false, true] {
        if is_indexed {
            world.index(&tenant("t"));
        }
        let found = sources(&world, NEEDLE, between(0, 10), false).expect("readable");
        assert_eq!((found.streams.len(), runs(&found)), (1, vec![("07", 5, 5)]));
        assert_eq!((found.stats.blocks_matched, found.stats.blocks_skipped), (39, 39));
    }
}

#[test]
fn a_name_is_a_label_or_metadata_block_by_block() {
    let world = world(1, 200, Limits::default());
    for is_indexed in [false, true] {
        if is_indexed {
            world.index(&tenant("t"));
        }
        let found = sources(&world, r#"{app="a"} | trace="t-4-0""#, between(0, 10), false).expect("readable");
        assert_eq!(runs(&found), [("03", 0, 0), ("04", 0, 0)]);
    }
}

#[test]
fn replicas_are_left_out_by_their_digests_before_blocks_are() {
    let found = sources(&world(3, 100, Limits::default()), NEEDLE, between(0, 10), false).expect("readable");
    assert_eq!((runs(&found), found.stats.duplicates), (vec![("07", 5, 5)], 400));
}

#[test]
fn the_limit_on_bytes_counts_what_the_filters_rule_out() {
    for (range, bytes) in [(between(0, 10), 4000), (between(5, 10), 2000)] {
        let is_refused = |max| {
            let world = world(1, 100, Limits { max_query_bytes_read: ByteSize(max), ..Limits::default() });
            sources(&world, NEEDLE, range, false).is_err()
        };
        assert_eq!([bytes - 1, bytes].map(is_refused), [true, false]);
    }
}

proptest! {
    #![proptest_config(skald_testkit::property(64))]

    #[test]
    fn dropping_blocks_early_leaves_what_dropping_them_late_does(
        block_bytes in 20usize..900,
        (start, len) in (0i64..10, 1i64..10),
        pods in r"\.\+|0\[0-9\]|\.\[137\]|07|1\.",
        stages in prop::sample::select(vec![r#"|= "needle""#, r#"| trace="t-4-0""#, r#"| trace!="" | pod!="04""#, r#"|= "nowhere""#]),
    ) {
        let (world, text) = (world(1, block_bytes, Limits::default()), format!("{{pod=~`{pods}`}} {stages}"));
        let [early, late] = [false, true].map(|is_explained| sources(&world, &text, between(start, start + len), is_explained).expect("readable"));
        prop_assert_eq!(runs(&early), runs(&late));
        let all = sources(&world, &format!("{{pod=~`{pods}`}}"), between(start, start + len), false).expect("readable");
        if !stages.contains("trace") {
            prop_assert_eq!(early.line_bytes(TimeRange::ALL), all.line_bytes(TimeRange::ALL));
        }
    }
}
