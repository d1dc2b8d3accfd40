use super::*;
use crate::request::caller::QueryTags;
use crate::testing::{World, tenant};
use crate::{AnswerData, QueryRequest};
use futures::executor::block_on;
use skald_block::WriterOptions;
use skald_config::{ByteSize, Config, Limits};
use skald_model::Timestamp;
use skald_rpc::FragmentError;
use skald_testkit::{labels, rows};
use std::time::Duration;

const QUERIES: [&str; 8] = [
    r#"sum by (kind) (count_over_time({app="a"} | logfmt [1m]))"#,
    r#"sum(bytes_over_time({app="a"} |= "kind=1" [45s] offset 7s)) / sum(count_over_time({app="a"} != "kind=2" [10m]))"#,
    r#"quantile_over_time(0.9, {app="a"} | logfmt | unwrap n [2m]) by (kind)"#,
    r#"sum(rate_counter({app="a"} | logfmt n | unwrap n [1m]))"#,
    r#"last_over_time({app="a"} | logfmt | unwrap n [1m]) by (kind)"#,
    r#"stdvar_over_time({app="a"} | logfmt | unwrap n [1m]) by (app)"#,
    r#"count_over_time({app="a"} | logfmt [1m])"#,
    r#"sum by (kind) (count_over_time({app="a"} | json [1m]))"#,
];

/// Twelve objects, of which every third repeats some entries of the next, and a few entries in memory.
fn world(fragment_min_size: u64) -> World {
    let mut config = Config::default();
    config.querier.fragment_min_size = ByteSize(fragment_min_size);
    let (mut world, stream) = (World::new(config, Limits::default()), labels(&[("app", "a")]));
    let lines: Vec<String> = (0..250).map(|at| format!("kind={} n={}", at % 3, at % 17)).collect();
    let entries: Vec<(i64, &str)> = lines.iter().zip(0..).map(|(line, at)| (at * 1_000_000_000, line.as_str())).collect();
    for first in (0..240).step_by(20) {
        world.store(&tenant("t"), &[(stream.clone(), rows(&entries[first..first + if first % 3 == 0 { 25 } else { 20 }]))], 100);
    }
    world.remember(&tenant("t"), &stream, rows(&entries[235..]));
    world
}

fn beside(world: &World, other: impl FragmentCounter) -> Querier {
    let peers = vec![Peer { name: "this".into(), counter: None }, Peer { name: "other".into(), counter: Some(Arc::new(other)) }];
    world.querier.with_peers(Arc::new(move || peers.clone()))
}

/// Runs every query as a range and an instant query, and again so that cached states are used.
fn answers(querier: &Querier) -> Vec<String> {
    let ask = |text: &str, step| {
        let (start, end) = (Timestamp::from_secs(60), Timestamp::from_secs(240));
        let request = QueryRequest { text: text.into(), start, end, step, interval: Duration::ZERO, limit: 1, forward: true };
        let answer = block_on(querier.query(&querier.caller(vec![tenant("t")], QueryTags::default()), request));
        match answer.map(|answer| (answer.data, answer.warnings, answer.stats.object_lines)) {
            Ok((AnswerData::Metric(result), warnings, lines)) => format!("{result:.6?} {warnings:?} {lines}"),
            other => other.err().expect("it is a metric query").to_string(),
        }
    };
    let step = Some(Duration::from_secs(30));
    QUERIES.iter().flat_map(|text| [step, None, step].map(|step| ask(text, step))).collect()
}

#[test]
fn answers_are_the_same_when_another_querier_counts_its_share() {
    let (this, other) = (world(0), world(0));
    assert_eq!(answers(&beside(&this, other.querier.clone())), answers(&world(0).querier));
    let read: std::collections::BTreeSet<String> = other.store.take_reads().into_iter().map(|(name, _)| name).collect();
    assert!((3..=9).contains(&read.len()), "it always gets the same part of the twelve objects: {read:?}");
    assert!(this.querier.metrics().fragments_spread.get() > 2 * this.querier.metrics().fragments_taken_back.get());
}

#[test]
fn an_explained_query_is_shared_too() {
    let (querier, at) = (beside(&world(0), world(0).querier), Timestamp::from_secs(250));
    let (caller, text) = (querier.caller(vec![tenant("t")], QueryTags::default()), r#"sum(count_over_time({app="a"} |= "kind" [1h]))"#);
    let profiler = caller.work().profile();
    let request = QueryRequest { text: text.into(), start: at, end: at, step: None, interval: Duration::ZERO, limit: 1, forward: true };
    block_on(querier.query(&caller, request)).expect("it is answered");
    assert!(querier.metrics().fragments_spread.get() > 0);
    assert_eq!(profiler.take().leaves[0].stats.post_filter_lines, 250);
}

#[test]
fn little_work_stays_where_it_is_asked_for() {
    let (this, other) = (world(1000), world(0));
    answers(&beside(&this, other.querier.clone()));
    assert_eq!(other.store.take_reads(), []);
}

#[test]
fn a_few_columns_of_an_object_are_less_work_than_its_lines() {
    let columnar = || {
        let mut config = Config::default();
        config.querier.fragment_min_size = ByteSize(5000);
        let mut world = World::new(config, Limits::default());
        let lines: Vec<String> = (0..200).map(|at| format!(r#"{{"kind":{},"msg":"the request was completed"}}"#, at % 3)).collect();
        for object in 0..12 {
            let entries: Vec<(i64, &str)> = lines.iter().zip(200 * object..).map(|(line, at)| (at, line.as_str())).collect();
            world.store_with(&tenant("t"), &[(labels(&[("app", "a")]), rows(&entries))], WriterOptions::dense());
        }
        world
    };
    let is_spread = |stages: &str| {
        let (this, at) = (columnar(), Timestamp::from_secs(1));
        let text = format!(r#"sum by (kind) (count_over_time({{app="a"}} {stages} [1m]))"#);
        let request = QueryRequest { text, start: at, end: at, step: None, interval: Duration::ZERO, limit: 1, forward: true };
        let querier = beside(&this, columnar().querier);
        block_on(querier.query(&querier.caller(vec![tenant("t")], QueryTags::default()), request)).expect("it is answered");
        querier.metrics().fragments_spread.get() > 0
    };
    assert_eq!(["| json", "| regexp `(?P<kind>[0-9])`"].map(is_spread), [false, true]);
}

/// Modifies outgoing fragments and returned states.
struct Faulty(Querier, fn(&mut Fragment), fn(&mut CountedFragment));

#[async_trait::async_trait]
impl FragmentCounter for Faulty {
    async fn count(&self, mut fragment: Fragment, time_left: Option<Duration>) -> Result<CountedFragment, FragmentError> {
        self.1(&mut fragment);
        let mut counted = self.0.count(fragment, time_left).await?;
        self.2(&mut counted);
        Ok(counted)
    }
}

#[test]
fn what_another_querier_does_not_count_is_counted_here() {
    let (want, sound, damaged) = (answers(&world(0).querier), world(0).querier, world(0));
    // Its footers are cached by then, so it is the blocks that fail.
    answers(&beside(&world(0), damaged.querier.clone()));
    damaged.damage_objects();
    for faulty in [
        Faulty(damaged.querier, |_| (), |_| ()),
        Faulty(sound.clone(), |fragment| fragment.signature.push('2'), |_| ()),
        Faulty(sound.clone(), |fragment| fragment.tenants = vec![tenant("another")], |_| ()),
        Faulty(sound.clone(), |fragment| fragment.runs[0].block = 999, |_| ()),
        Faulty(sound, |_| (), |counted| counted.state = b"\x0a\x7f"[..].into()),
    ] {
        let this = world(0);
        assert_eq!(answers(&beside(&this, faulty)), want);
        assert_eq!(this.querier.metrics().fragments_spread.get(), 0);
    }
}
