//! What a cluster's queries fetch from ingesters and from the bucket. Their answers are those of one process.
#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "tests on real processes")]

use integration_tests::{Cluster, GENEROUS, Server, Wires, entries, form, now_ns, push_body, until};
use serde_json::{Value, json};
use skald_model::seam::Random;
use skald_testkit::SeededRandom;
use std::ops::Range;

const SECOND: i64 = 1_000_000_000;
const PUSHES: i64 = 40;
/// Of each of the two streams. Two in a row have the same time, and a push covers 75 seconds.
const PUSH_ENTRIES: i64 = 150;
const LINE_BYTES: usize = 400;
const PUSHED_BYTES: f64 = (2 * PUSHES * PUSH_ENTRIES) as f64 * LINE_BYTES as f64;
const TENANT: (&str, &str) = ("x-scope-orgid", "t");
const COUNT: &str = "sum(count_over_time({job=`web`}[10m]))";

/// A cluster without a compactor, and one process that gets the same requests.
struct Twins {
    cluster: Cluster,
    single: Server,
    wires: Wires,
    /// Of the last whole hour, in seconds.
    start: i64,
}

impl Twins {
    fn start(more: &str) -> Option<Self> {
        let config = format!("auth_enabled: true\n{more}\n{GENEROUS}  deletion_mode: filter-and-delete\n");
        let wires = Wires::default();
        let mut cluster = Cluster::wired(&wires, &config)?;
        cluster.distributors.truncate(1);
        cluster.queriers.truncate(1);
        cluster.queriers = cluster.queriers.into_iter().map(|querier| querier.variable("SKALD_STORAGE__CACHE_SIZE", "0")).collect();
        let mut cluster = cluster.started();
        cluster.compactor.kill();
        Some(Twins { cluster, single: Server::start(&config), wires, start: (now_ns() / SECOND / 3600 - 1) * 3600 })
    }

    /// Returns when every running ingester has the pushes.
    fn push(&self, pushes: Range<i64>) {
        let active = Cluster::active(&self.cluster.distributors[0]);
        let running = self.cluster.ingesters.iter().filter(|one| active.contains(&one.grpc_port()));
        let taken = || running.clone().map(|one| one.metric("skald_ingester_appended_rows_total") as i64).sum::<i64>();
        let wanted = taken() + active.len() as i64 * 2 * PUSH_ENTRIES * (pushes.end - pushes.start);
        for push in pushes {
            let random = SeededRandom::new(push as u64);
            let entry = |n: i64| {
                let noise: String = (0..6).map(|_| format!("{:016x}", random.next_u64())).collect();
                let line = format!("n={n} id=line-{n:06} noise={noise} ");
                let metadata = json!({"trace": format!("trace-{n}"), "kind": (n % 3).to_string()});
                json!([((self.start + n / 2) * SECOND).to_string(), format!("{line:x<LINE_BYTES$}"), metadata])
            };
            let values = || Vec::from_iter((push * PUSH_ENTRIES..(push + 1) * PUSH_ENTRIES).map(entry));
            let streams = ["a", "b"].map(|pod| json!({"stream": {"job": "web", "pod": pod}, "values": values()}));
            let body = json!({"streams": streams}).to_string();
            self.cluster.distributors[0].push("t", &body);
            self.single.push("t", &body);
        }
        until("every replica has the pushes", || (taken() >= wanted).then_some(()));
    }

    fn ingester_bytes(&self) -> u64 {
        self.cluster.ingesters.iter().map(|one| self.wires.bytes(one.grpc_port())).sum()
    }

    /// Asserts that both answer alike, and that the cluster moves at most a `share` of the pushed bytes from and to its ingesters.
    #[track_caller]
    fn check_as(&self, headers: &[(&str, &str)], path: &str, params: &[(&str, &str)], share: f64) -> Value {
        let [start, end] = [self.start, self.start + 3600].map(|at| at.to_string());
        let params = [params, &[("start", &start), ("end", &end), ("step", "600"), ("limit", "11")]].concat();
        let before = self.ingester_bytes();
        let [found, wanted] = [&self.cluster.queriers[0], &self.single].map(|server| {
            let answer = server.ask_with(&format!("/loki/api/v1/{path}"), &params, headers);
            assert_eq!(answer.status, 200, "{params:?}: {}", answer.text());
            let mut answer = answer.json();
            answer["data"]["stats"].take();
            answer["chunks"].take();
            answer
        });
        assert_ne!(wanted["data"]["result"], json!([]), "{params:?}");
        assert_eq!(found, wanted, "{params:?}");
        let moved = (self.ingester_bytes() - before) as f64 / PUSHED_BYTES;
        assert!(moved <= share, "{moved} for {params:?}");
        found
    }

    #[track_caller]
    fn check(&self, query: &str, share: f64) {
        self.check_as(&[TENANT], "query_range", &[("query", query)], share);
    }

    fn delete(&self, query: &str) {
        let path = format!("/loki/api/v1/delete?{}", form(&[("query", query), ("start", &self.start.to_string())]));
        for server in [&self.cluster.queriers[0], &self.single] {
            assert_eq!(server.post(&path, &[TENANT], b"").status, 204);
        }
    }

    /// The ingester misses a push.
    fn restart(&mut self, ingester: usize, push: i64) {
        self.cluster.ingesters[ingester].terminate();
        until("the ingester is away", || (Cluster::active(&self.cluster.distributors[0]).len() == 2).then_some(()));
        self.push(push..push + 1);
        self.cluster.ingesters[ingester].restart();
        self.cluster.wait_until_whole();
    }
}

#[test]
fn ingesters_get_compressed_pushes_and_send_only_what_a_query_needs() {
    let Some(mut twins) = Twins::start("querier: {multi_tenant_queries_enabled: true, query_memory_budget: 4MB}") else { return };
    twins.push(0..PUSHES);
    let sent = twins.ingester_bytes() as f64 / PUSHED_BYTES;
    assert!(sent < 1.0, "three copies took {sent} times the bytes of the lines");
    // A retry, so that half of the newest entries are copies.
    twins.push(PUSHES - 1..PUSHES);
    for stages in ["|= `line-001234`", "| trace=`trace-1234`", "| logfmt | id=`line-001234`"] {
        twins.check(&format!("{{job=`web`}} {stages}"), 0.02);
    }
    twins.check_as(&[TENANT], "query_range", &[("query", "{job=`web`}"), ("direction", "forward")], 0.02);
    twins.check_as(&[TENANT], "query_range", &[("query", "{job=`web`}"), ("direction", "forward"), ("cursor", "start")], 0.02);
    twins.check(COUNT, 0.005);
    twins.check("sum by (kind) (bytes_over_time({job=`web`} | kind!=`1` [10m]))", 0.005);
    twins.check("sum by (pod, detected_level) (rate({job=`web`}[7m] offset 95s))", 0.005);
    twins.check("sum without (trace) (count_over_time({job=`web`} | kind > 0 [25m]))", 0.15);
    let by_tenant = [("query", "sum by (__tenant_id__) (bytes_rate({job=`web`}[25m]))")];
    twins.check_as(&[("x-scope-orgid", "t|u")], "query_range", &by_tenant, 0.005);
    let only_pod_a = [TENANT, ("x-prom-label-policy", "t:%7Bpod%3D%22a%22%7D")];
    let by_pod = twins.check_as(&only_pod_a, "query_range", &[("query", "sum by (pod) (rate({job=`web`}[10m]))")], 0.005);
    assert_eq!(by_pod["data"]["result"].as_array().unwrap().len(), 1);
    twins.check("count_over_time({job=`web`} | trace=`trace-7` [10m])", 0.02);
    for path in ["index/stats", "index/volume", "index/volume_range"] {
        twins.check_as(&[TENANT], path, &[("query", "{job=`web`}")], 0.1);
    }

    // The first entries that the ingesters find do not suffice for these.
    twins.check("{job=`web`}", 0.05);
    twins.check_as(&[("x-scope-orgid", "t|u")], "query_range", &[("query", "{job=`web`} | __tenant_id__=`t`")], 0.05);
    twins.check("{job=`web`} | dedup trace", 0.05);
    twins.check("{job=`web`} | logfmt | n < 5500", 0.3);
    twins.delete("{job=`web`} |= `line-00599`");
    twins.check("{job=`web`}", 0.05);
    twins.check("sum(count_over_time({pod=`a`}[10m]))", 0.6);

    // Without cached chunks, all lines exceed the budget.
    twins.cluster.queriers[0].kill();
    twins.cluster.queriers[0].restart();
    let parsing = [("query", "sum(count_over_time({job=`web`} | logfmt | n > 0 [3h]))")];
    let refused = twins.cluster.queriers[0].ask_with("/loki/api/v1/query", &parsing, &[TENANT]);
    assert!(refused.status == 400 && refused.text().contains("its memory budget of 4"), "{}", refused.text());
}

#[test]
fn a_limit_under_a_stream_policy_is_filled_from_the_allowed_streams() {
    let Some(twins) = Twins::start("") else { return };
    twins.push(1..5);
    // These alone would fill the limit at both ends.
    let hidden = Vec::from_iter((0..20).chain(3000..3020).map(|second| ((twins.start + second) * SECOND, "id=line-hidden")));
    for server in [&twins.cluster.distributors[0], &twins.single] {
        server.push("t", &push_body(&[("job", "web"), ("pod", "hidden")], &hidden));
    }
    let headers = [TENANT, ("x-prom-label-policy", "t:%7Bpod%3D%22a%22%7D")];
    for query in ["{job=`web`}", "{job=`web`} |= `id=line-`"] {
        for (direction, first) in [("forward", PUSH_ENTRIES), ("backward", 5 * PUSH_ENTRIES - 11)] {
            // The allowed stream has 0.05 of the bytes.
            let answer = twins.check_as(&headers, "query_range", &[("query", query), ("direction", direction)], 0.02);
            assert!(answer["data"]["result"].as_array().unwrap().iter().all(|one| one["stream"]["pod"] == "a"), "{answer}");
            let mut found = Vec::from_iter(entries(&answer).iter().map(|(_, line)| line.split(' ').next().unwrap().to_owned()));
            found.sort();
            assert_eq!(found, Vec::from_iter((first..first + 11).map(|n| format!("n={n}"))), "{query} {direction}");
        }
    }
}

#[test]
fn a_missed_push_costs_a_count_little() {
    let Some(mut twins) = Twins::start("") else { return };
    twins.push(0..9);
    twins.restart(0, 9);
    twins.push(10..PUSHES - 10);
    twins.check(COUNT, 0.07);
    twins.check_as(&[TENANT], "index/volume", &[("query", "{job=`web`}")], 0.2);
    twins.restart(1, PUSHES - 10);
    twins.push(PUSHES - 9..PUSHES - 5);
    twins.restart(2, PUSHES - 5);
    twins.push(PUSHES - 4..PUSHES);
    twins.cluster.ingesters.iter().for_each(Server::flush);
    let is_uploaded = |ingester: &Server| ingester.metric("skald_store_upload_queue_objects") == 0.0;
    until("all is uploaded", || twins.cluster.ingesters.iter().all(is_uploaded).then_some(()));
    let uploaded = twins.wires.bytes(twins.cluster.s3.port());
    twins.check(COUNT, 0.01);
    let read = twins.wires.bytes(twins.cluster.s3.port()) - uploaded;
    assert!((1..uploaded * 3 / 10).contains(&read), "{read} of {uploaded}");
    twins.check("{job=`web`} |~ `line-0013[45]`", 0.01);
}
