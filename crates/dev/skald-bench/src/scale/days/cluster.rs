//! The roles of a cluster as `skald-node` builds them, in one thread, each with a [`Heap`] of its own. They call each other directly, and
//! nothing fails.

use super::bucket::Bucket;
use super::heap::Heap;
use crate::Result;
use async_trait::async_trait;
use futures::FutureExt;
use futures::future::BoxFuture;
use skald_config::{ByteSize, Config, Limits, Mode};
use skald_model::seam::{Clock, Job, Seams, Spawner};
use skald_node::{MarkStore, MemberIngester, SharedCompactor, Site, StoreCheck, querier_peers, shared_objects, view_numbers};
use skald_querier::Querier;
use skald_replicas::{Replicas, ReplicasDependencies};
use skald_ring::{Announcement, MemoryRecords, Registration, Ring};
use skald_rpc::{EncodedShare, EvaluatedShare, Ingester, ShareError, ShareEvaluator};
use skald_runtime::{Metrics, StdDisk};
use skald_store::DataDir;
use skald_testkit::{SimSpawner, SimWorld};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tempfile::TempDir;

const QUERIERS: usize = 2;
/// With the wait for its first entry, a generation lasts as long as one of 128 MB does at 1 TB a day and 18 ingesters.
const GENERATION_AGE: Duration = Duration::from_secs(52);
/// About twelve uploads make a merged object, as they do at their real sizes.
const MERGED_BYTES: u64 = 4600;

pub struct Cluster {
    world: SimWorld,
    pub etcd: MemoryRecords,
    pub bucket: Arc<Bucket>,
    disks: TempDir,
    limits: Arc<Limits>,
    pub processes: Vec<Process>,
    ingesters: HashMap<String, Arc<dyn Ingester>>,
    pub queriers: Vec<QuerierProcess>,
    peers: Arc<Mutex<HashMap<String, Arc<dyn ShareEvaluator>>>>,
    announcements: Vec<Announcement>,
}

#[derive(Clone)]
pub struct Process {
    pub role: Mode,
    pub heap: Heap,
    /// Also its address.
    name: String,
    site: Site,
    ring: Ring,
}

impl Process {
    /// 0 if it has no such metric without labels.
    pub fn metric(&self, name: &str) -> u64 {
        self.site.metrics.encode().lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap_or(0)
    }
}

#[derive(Clone)]
pub struct QuerierProcess {
    pub heap: Heap,
    pub querier: Querier,
}

impl Cluster {
    /// Also returns where to push.
    pub async fn start(world: &SimWorld, sets: u32) -> Result<(Self, Replicas)> {
        let mut cluster = Cluster {
            world: world.clone(),
            etcd: MemoryRecords::new(world.clock.clone(), world.spawner.clone()),
            bucket: Arc::new(Bucket::new(world.clock.clone())),
            // In memory, where a million fsyncs cost nothing.
            disks: tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir())?,
            limits: Arc::new(Limits { ingestion_rate_mb: f64::from(4 * sets), ..Limits::default() }),
            processes: Vec::new(),
            ingesters: HashMap::new(),
            queriers: Vec::new(),
            peers: Arc::default(),
            announcements: Vec::new(),
        };
        let distributor = cluster.add_process(Mode::Distributor)?;
        skald_store::owner::mark(cluster.bucket.clone(), distributor.site.disk, "first", &world.seams(), |_| {}).await?;
        for number in 0..3 * sets {
            let process = cluster.add_process(Mode::Ingester)?;
            process.heap.run(cluster.start_ingester(process, number % 3)).await?;
        }
        for _ in 0..QUERIERS {
            let process = cluster.add_process(Mode::Querier)?;
            process.heap.run(cluster.start_querier(process)).await?;
        }
        let process = cluster.add_process(Mode::Compactor)?;
        process.heap.run(cluster.start_compactor(process)).await?;
        // The ring forms.
        world.clock.sleep(Duration::from_secs(60)).await;
        let replicas = cluster.replicas(&distributor);
        Ok((cluster, replicas))
    }

    /// The sum of a metric without labels over all processes.
    pub fn total(&self, metric: &str) -> u64 {
        self.processes.iter().map(|process| process.metric(metric)).sum()
    }

    fn add_process(&mut self, role: Mode) -> Result<Process> {
        let heap = Heap(u8::try_from(self.processes.len() + 1)?);
        let name = format!("process-{}", heap.0);
        let mut config = scaled_config(role);
        config.storage.data_dir = self.disks.path().join(&name);
        let spawner = Arc::new(ProcessSpawner { heap, tasks: self.world.spawner.clone() });
        let seams = Seams { spawner, disk: Arc::new(StdDisk), ..self.world.seams() };
        let disk = DataDir::open(seams.disk.as_ref(), &config.storage.data_dir, seams.random.as_ref())?.disk_id();
        let ring = Ring::open(Arc::new(self.etcd.clone()), seams.clone());
        let site =
            Site { config: Arc::new(config), limits: self.limits.clone(), seams, metrics: Metrics::new("scale"), disk, known_as: disk };
        let process = Process { role, heap, name, site, ring };
        self.processes.push(process.clone());
        Ok(process)
    }

    async fn start_ingester(&mut self, process: Process, zone: u32) -> Result<()> {
        let Process { name, site, ring, .. } = process;
        let spawner = site.seams.spawner.clone();
        let registration = Registration {
            id: name.clone(),
            address: name.clone(),
            zone: format!("zone-{zone}"),
            copies: site.config.ring.replication_factor,
            data_dir: site.config.storage.data_dir.clone(),
            disk: site.disk,
        };
        let (member, found) = MemberIngester::open(site, &ring, registration, |why| panic!("{why}"), |_| {}).await?;
        member.recover(found, &view_numbers(&ring, spawner.as_ref())).await?;
        self.ingesters.insert(name, member.calls());
        let is_marked: MarkStore = Box::new(|| std::future::ready(Ok(())).boxed());
        spawner.spawn("store", member.store_check().clone().follow(self.bucket.clone(), Some(is_marked)).boxed());
        spawner.spawn("uploads", async move { member.upload().await }.boxed());
        Ok(())
    }

    async fn start_querier(&mut self, process: Process) -> Result<()> {
        let replicas = self.replicas(&process);
        let Process { heap, name, site, ring, .. } = process;
        let check = StoreCheck::new(&ring, &site.config, &site.seams);
        site.seams.spawner.spawn("store", check.clone().follow(self.bucket.clone(), None).boxed());
        let objects = shared_objects(&site, &check, replicas.clone(), &ring).await?;
        let known = self.peers.clone();
        let peers = querier_peers(ring.clone(), name.clone(), move |name| known.lock().ok()?.get(name).cloned());
        let started = QuerierProcess { heap, querier: site.querier(&objects, Arc::new(replicas)).with_peers(peers) };
        self.announcements.push(ring.announce_querier(&name, &name));
        self.peers.lock().expect("there is one thread").insert(name, Arc::new(started.clone()));
        self.queriers.push(started);
        Ok(())
    }

    async fn start_compactor(&mut self, process: Process) -> Result<()> {
        let Process { name, site, ring, .. } = process;
        let opening = SharedCompactor::open(&site, self.bucket.clone(), site.catalog_parts(), Some(&ring));
        let (mut compactor, announcement) = SharedCompactor::join(opening, &ring, &name, site.seams.clock.as_ref()).await?;
        self.announcements.push(announcement);
        let runs = async move {
            loop {
                compactor.run_once().await;
            }
        };
        site.seams.spawner.spawn("compactor", Box::pin(runs));
        Ok(())
    }

    fn replicas(&self, Process { site, ring, .. }: &Process) -> Replicas {
        let ingesters = self.ingesters.clone();
        Replicas::new(ReplicasDependencies {
            views: Arc::new(ring.clone()),
            numbers: view_numbers(ring, site.seams.spawner.as_ref()),
            connect: Arc::new(move |name: &str| Ok(ingesters[name].clone())),
            limits: site.limits.clone(),
            clock: site.seams.clock.clone(),
            spawner: site.seams.spawner.clone(),
            cache_bytes: ByteSize::mib(1).0,
            metrics: site.metrics.register(skald_replicas::Metrics::register),
        })
    }
}

/// The defaults, but for sizes. Caches are small enough to fill in the first days, so that only other growth shows.
fn scaled_config(role: Mode) -> Config {
    let mut config = Config::defaults(role, ByteSize::gib(4));
    config.storage.url = Some("s3://logs/skald".to_owned());
    config.storage.free_space_floor = ByteSize(0);
    config.storage.cache_size = Some(ByteSize(0));
    config.storage.upload_target_size = ByteSize(1);
    config.querier.fragment_min_size = ByteSize(MERGED_BYTES / 4);
    config.querier.footer_cache_size = ByteSize::mib(8);
    config.querier.filter_cache_size = ByteSize::mib(1);
    config.querier.result_cache_size = ByteSize::mib(1);
    match role {
        Mode::Ingester => config.ingester.generation.max_age = GENERATION_AGE,
        Mode::Compactor => config.memory_limit = ByteSize(32 * MERGED_BYTES),
        _ => {}
    }
    config
}

#[async_trait]
impl ShareEvaluator for QuerierProcess {
    async fn evaluate(&self, share: EncodedShare, time_left: Option<Duration>) -> std::result::Result<EvaluatedShare, ShareError> {
        self.heap.run(ShareEvaluator::evaluate(&self.querier, share, time_left)).await
    }
}

struct ProcessSpawner {
    heap: Heap,
    tasks: Arc<SimSpawner>,
}

impl Spawner for ProcessSpawner {
    fn spawn(&self, name: &'static str, task: BoxFuture<'static, ()>) {
        self.tasks.spawn(name, self.heap.run(task).boxed());
    }

    fn spawn_on_thread(&self, name: &'static str, task: BoxFuture<'static, ()>) {
        self.spawn(name, task);
    }

    fn spawn_blocking(&self, job: Job) {
        job();
    }

    fn spawn_thread(&self, name: &'static str, _job: Job) {
        panic!("'{name}' wants a thread of its own");
    }
}
