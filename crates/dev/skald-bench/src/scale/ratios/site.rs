//! A cluster in three zones, configured by the chart. Its queriers and compactors are started for one measurement each.

use super::chart::Chart;
use super::usage::Usage;
use super::{GENERATION, Trial};
use crate::{Result, check_interrupt};
use integration_tests::{Cluster, FaultProxy, GENEROUS, Server, Wires, cpu_seconds, now_ns};
use serde_json::{Value, json};
use skald_testkit::S3Server;
use std::time::{Duration, Instant};

/// Compactors that have published nothing in so many runs have nothing left.
const QUIET_RUNS: u32 = 4;
const RUN: Duration = Duration::from_secs(2);
const PATIENCE: Duration = Duration::from_secs(1800);
const MIB: u64 = 1 << 20;

/// Keys of the configuration, with their values.
type Settings<'a> = [(&'a str, &'a dyn ToString)];

pub struct Site<'a> {
    trial: Trial<'a>,
    chart: Chart,
    pub cluster: Cluster,
    /// Before the ingesters.
    wires: Wires,
    /// Before the bucket, for the processes whose requests are counted. It costs them a connection for each.
    pub proxy: FaultProxy,
    generation_bytes: u64,
}

/// How a process reaches the bucket.
#[derive(Clone, Copy)]
pub enum Route {
    Direct,
    Counted,
}

impl<'a> Site<'a> {
    /// Starts a distributor and ingesters that flush after `generation_bytes`.
    pub fn start(trial: Trial<'a>, ingesters: usize, generation_bytes: u64) -> Result<Self> {
        let cluster = Cluster::prepared(|server| server, "").ok_or(crate::cluster::NO_ETCD)?;
        let proxy = FaultProxy::start(&cluster.s3.endpoint());
        let chart = Chart::render(&values(&cluster)?)?;
        let mut site = Site { trial, chart, cluster, wires: Wires::default(), proxy, generation_bytes };
        let scaled: &Settings<'_> = &[
            ("ingester.generation.target_size", &generation_bytes),
            ("ingester.generation.max_sealed", &64),
            ("storage.upload_target_size", &(generation_bytes / 16).max(64 << 10)),
        ];
        let wired: &Settings<'_> = &[("ring.instance_addr", &Wires::HOST)];
        let settings = &[wired, if generation_bytes == GENERATION { &[] } else { scaled }].concat();
        site.cluster.ingesters = site.start_processes("skald-ingester", ingesters, Route::Direct, settings)?;
        site.cluster.ingesters.iter().for_each(|ingester| site.wires.lay(ingester.grpc_port()));
        site.start_distributor(&[])?;
        Ok(site)
    }

    /// Replaces the distributor.
    pub fn start_distributor(&mut self, settings: &Settings<'_>) -> Result<()> {
        stop(std::mem::take(&mut self.cluster.distributors));
        self.cluster.distributors = self.start_processes("skald-distributor", 1, Route::Direct, settings)?;
        self.cluster.wait_until_whole();
        Ok(())
    }

    /// Pushes and uploads the corpus.
    pub fn load(&self) -> Result<()> {
        self.push(&self.trial.corpus.pushes)?;
        self.upload()
    }

    /// Returns when the slowest replicas have the entries too.
    pub fn push(&self, bodies: &[Vec<u8>]) -> Result<()> {
        let distributor = &self.cluster.distributors[0];
        let headers = [("content-type", "application/x-protobuf")];
        for body in bodies {
            wait("a push is taken", || match distributor.post("/loki/api/v1/push", &headers, body) {
                answer if matches!(answer.status, 204 | 503) => Ok(answer.status == 204),
                answer => Err(format!("a push is refused: {}", answer.text()).into()),
            })?;
        }
        let mut calls = 0.0;
        wait("all replicas answer", || Ok(std::mem::replace(&mut calls, distributor.metric("skald_replica_calls_total")) == calls))
    }

    pub fn upload(&self) -> Result<()> {
        for ingester in &self.cluster.ingesters {
            // On a busy machine the call gives up before a large generation is written.
            wait("an ingester has flushed", || Ok(ingester.post("/flush", &[], &[]).status == 204))?;
            ingester.wait_until_flushed();
        }
        wait("all is uploaded", || Ok(total(&self.cluster.ingesters, "skald_store_upload_queue_objects") == 0.0))
    }

    pub fn uploads(&self) -> f64 {
        total(&self.cluster.ingesters, "skald_store_uploads_total")
    }

    /// To and from all ingesters so far.
    pub fn ingester_bytes(&self) -> f64 {
        self.cluster.ingesters.iter().map(|ingester| self.wires.bytes(ingester.grpc_port())).sum::<u64>() as f64
    }

    /// Gives `measure` new queriers, whose caches are empty.
    pub fn with_queriers<T>(&self, count: usize, route: Route, measure: impl FnOnce(&[Server]) -> Result<T>) -> Result<T> {
        let window_bytes = (self.generation_bytes / 8).min(16 * MIB);
        let settings: &Settings<'_> = &[("querier.fragment_min_size", &window_bytes), ("storage.cache_size", &0)];
        let queriers = self.start_processes("skald-querier", count, route, settings)?;
        // They announce themselves to each other after they are ready.
        std::thread::sleep(Duration::from_secs(count as u64 - 1));
        self.proxy.take_exchanges();
        let measured = measure(&queriers);
        stop(queriers);
        measured
    }

    /// Indexes and seals the uploads, as a compactor does while they wait for their copies. Returns what that took.
    pub fn seal(&self) -> Result<Usage> {
        let settings: &Settings<'_> = &[("compactor.compaction_interval", &format!("{RUN:?}")), ("storage.upload_max_delay", &"7d")];
        let compactors = self.start_processes("skald-compactor", 1, Route::Direct, settings)?;
        let uploads = self.uploads();
        wait("all uploads are sealed", || Ok(total(&compactors, "skald_compactor_sealed_objects_total") >= uploads))?;
        let usage = Usage::of(&compactors);
        stop(compactors);
        Ok(usage)
    }

    /// Merges all uploads into objects of `target` bytes. Returns the compactors, and the CPU seconds that the busiest took.
    pub fn merge(&self, count: usize, target: u64, route: Route) -> Result<(Vec<Server>, f64)> {
        // No key names the target. It follows the memory limit, which the budgets of the other roles must fit.
        let settings: &Settings<'_> = &[
            ("memory_limit", &(32 * target)),
            ("compactor.compaction_interval", &format!("{RUN:?}")),
            ("distributor.max_recv_msg_size", &"1KB"),
            ("distributor.max_decompressed_size", &"1KB"),
            ("distributor.max_inflight_bytes", &MIB),
            ("ingester.memory_budget", &MIB),
            ("querier.memory_budget", &MIB),
            ("querier.query_memory_budget", &MIB),
        ];
        let uploads = self.uploads();
        self.proxy.take_exchanges();
        let compactors = self.start_processes("skald-compactor", count, route, settings)?;
        let (mut merged, mut changed, mut seconds) = (0.0, Instant::now(), 0.0);
        wait("all uploads are merged", || {
            if std::mem::replace(&mut merged, total(&compactors, "skald_compactor_merged_objects_total")) != merged {
                changed = Instant::now();
                seconds = compactors.iter().map(cpu).fold(0.0, f64::max);
            }
            let is_quiet = merged >= uploads && changed.elapsed() > QUIET_RUNS * RUN;
            Ok(is_quiet && total(&compactors, "skald_compactor_merge_backlog_objects") == 0.0)
        })?;
        Ok((compactors, seconds))
    }

    fn start_processes(&self, program: &'static str, count: usize, route: Route, settings: &Settings<'_>) -> Result<Vec<Server>> {
        check_interrupt()?;
        let executable = self.trial.programs.map(|folder| folder.join(program));
        if let Some(missing) = executable.as_ref().filter(|path| !path.is_file()) {
            return Err(format!("there is no program {}", missing.display()).into());
        }
        let endpoint = match route {
            Route::Direct => self.cluster.s3.endpoint(),
            Route::Counted => self.proxy.endpoint(),
        };
        let mut servers = Vec::new();
        for number in 0..count {
            let common: &Settings<'_> = &[
                ("server.cpu_threads", &2),
                ("ring.instance_id", &format!("{program}-{number}")),
                ("ring.instance_addr", &"127.0.0.1"),
                ("ring.peers", &"[]"),
                ("storage.s3.endpoint", &endpoint),
                ("storage.metadata_service", &false),
            ];
            let mut server = self.chart.process(program, number)?.on_one_port();
            server = server.variable("AWS_ACCESS_KEY_ID", S3Server::ACCESS_KEY).variable("AWS_SECRET_ACCESS_KEY", S3Server::SECRET_KEY);
            for (key, value) in common.iter().chain(settings) {
                server = server.variable(&format!("SKALD_{}", key.to_uppercase().replace('.', "__")), &value.to_string());
            }
            if let Some(executable) = &executable {
                server = server.built_at(executable);
            }
            server.begin();
            servers.push(server);
        }
        servers.iter().for_each(Server::wait_until_ready);
        Ok(servers)
    }
}

/// For the chart. The rate limits let an hour of logs arrive at once.
fn values(cluster: &Cluster) -> Result<Value> {
    let prefix = format!("scale-{}", now_ns());
    let mut config: Value = serde_saphyr::from_str(GENEROUS)?;
    config["storage"] = json!({"url": format!("s3://logs/{prefix}")});
    config["ring"] = json!({"endpoints": [format!("http://127.0.0.1:{}", cluster.etcd.port())], "prefix": prefix});
    Ok(json!({"topology": "cluster", "size": "large", "ingester": {"zones": ["a", "b", "c"]}, "config": config}))
}

pub fn total(servers: &[Server], metric: &str) -> f64 {
    servers.iter().map(|server| server.metric(metric)).sum()
}

pub fn cpu(server: &Server) -> f64 {
    cpu_seconds(server.pid()).expect("it runs")
}

/// A killed process would stay in etcd for a while, and be given work.
fn stop(servers: Vec<Server>) {
    for mut server in servers {
        if server.is_running() {
            server.terminate();
        }
    }
}

/// Asks seldom, since the answers count towards the CPU seconds.
pub fn wait(what: &str, mut is_done: impl FnMut() -> Result<bool>) -> Result<()> {
    let begun = Instant::now();
    while begun.elapsed() < PATIENCE {
        check_interrupt()?;
        if is_done()? {
            return Ok(());
        }
        std::thread::sleep(Duration::from_millis(500));
    }
    Err(format!("gave up waiting until {what}").into())
}
