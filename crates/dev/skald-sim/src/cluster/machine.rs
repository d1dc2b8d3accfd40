use super::etcd::Etcd;
use super::link::{End, Link, Service};
use super::{COPIES, Cluster, owner};
use crate::{DATA_DIR, StartError};
use futures::channel::{mpsc, oneshot};
use futures::future::{BoxFuture, pending};
use futures::{FutureExt, StreamExt};
use parking_lot::Mutex;
use skald_config::Config;
use skald_model::seam::{Clock, Disk, Seams, Spawner};
use skald_model::{StreamRows, Timestamp};
use skald_node::{MarkStore, MemberIngester, SharedCompactor, Site, StoreCheck, querier_peers, shared_objects, view_numbers, witness};
use skald_querier::{Answer, Querier, QueryError, QueryRequest};
use skald_replicas::Replicas;
use skald_ring::{Announcement, Registration, Ring};
use skald_rpc::{Durability, Ingester, PushBatch, PushError, ShareEvaluator, TailError, TailRequest, TailStream};
use skald_runtime::Metrics;
use skald_store::{DataDir, MemoryStore, ObjectStore};
use skald_testkit::{SimClock, SimDisk, SimProcess};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use tokio::sync::watch;

/// How long a process that ended by itself is left alone before it is started again.
const RESTART_AFTER: Duration = Duration::from_secs(1);

/// A wall clock that is wrong by a constant.
pub(super) struct Skewed {
    clock: Arc<SimClock>,
    by_ns: AtomicI64,
}

impl Skewed {
    pub(super) fn new(clock: Arc<SimClock>) -> Self {
        Skewed { clock, by_ns: AtomicI64::new(0) }
    }
}

impl Clock for Skewed {
    fn now(&self) -> Timestamp {
        Timestamp(self.clock.now().0 + self.by_ns.load(Ordering::Relaxed))
    }

    fn monotonic(&self) -> Duration {
        self.clock.monotonic()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.clock.sleep(duration)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Ingester,
    /// Distributor and querier in one.
    Front,
    Compactor,
}

/// Which release a process behaves like. Both run today's code.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Release {
    /// Ingesters ignore line filters and nobody witnesses their logs, queriers neither send nor take shares, and compactors write no columns.
    Previous,
    #[default]
    Current,
}

/// What happens to a disk when its process ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Damage {
    /// The process alone was killed.
    None,
    /// What was not synced may be gone.
    PowerCut,
    /// An empty disk is in its place.
    Replaced,
    /// The copy is in its place that [`Machine::copy_disk`] made.
    Restored,
    /// The log had a disk of its own, and an empty one is in its place.
    LogReplaced,
    /// The log had a disk of its own, and the copy that [`Machine::copy_disk`] made is in its place.
    LogRestored,
    /// The log has wrong bits, and its last record is whole.
    Log,
}

/// Room on a disk that is not full.
const ROOM: u64 = 1 << 40;
/// A place in the first record of a segment of the log.
const FIRST_RECORD: u64 = 100;
/// More than a record takes.
const RECORD: u64 = 500;

/// A machine of a cluster, and the process that runs on it.
pub struct Machine {
    pub name: String,
    zone: Mutex<String>,
    pub(super) cluster: Cluster,
    pub(super) wall: Arc<Skewed>,
    etcd: Etcd,
    role: Role,
    release: Mutex<Release>,
    config: Mutex<Config>,
    /// What `storage.url` leads to.
    bucket: Mutex<Arc<dyn ObjectStore>>,
    /// Without one, each process gets any free address.
    fixed_address: Mutex<Option<String>>,
    disk: Mutex<Arc<SimDisk>>,
    copy: Mutex<Option<Arc<SimDisk>>>,
    /// Bytes that others leave free on a disk that is full.
    free: Mutex<Option<u64>>,
    running: Mutex<Option<RunningProcess>>,
}

/// One life of a process.
struct RunningProcess {
    process: Arc<SimProcess>,
    /// Set to have it stop in good order.
    stop: watch::Sender<Stop>,
    ended: Option<oneshot::Receiver<()>>,
    front: Arc<Mutex<Option<QueryFrontend>>>,
    address: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stop {
    No,
    /// It comes back.
    Soon,
    /// It leaves the ring.
    ForGood,
}

#[derive(Clone)]
struct QueryFrontend {
    replicas: Replicas,
    querier: Querier,
    metrics: Metrics,
}

impl Machine {
    pub(super) fn new(cluster: Cluster, name: &str, zone: &str, role: Role, disk: Arc<SimDisk>, wall: Arc<Skewed>) -> Arc<Self> {
        let fixed_address = Mutex::new((cluster.random.below(2) == 0).then(|| format!("{name}:9095")));
        let (name, zone) = (name.to_owned(), Mutex::new(zone.to_owned()));
        let (etcd, disk) = (Etcd::new(cluster.records.clone(), cluster.clock.clone()), Mutex::new(disk));
        let config = Mutex::new(cluster.config.clone());
        let bucket = Mutex::new(cluster.bucket.clone() as Arc<dyn ObjectStore>);
        let (release, copy, free, running) = Default::default();
        Arc::new(Machine { name, zone, cluster, wall, etcd, role, release, config, bucket, fixed_address, disk, copy, free, running })
    }

    pub fn zone(&self) -> String {
        self.zone.lock().clone()
    }

    /// Is in another zone from the next start on.
    pub fn move_to(&self, zone: &str) {
        *self.zone.lock() = zone.to_owned();
    }

    /// Listens on this address from the next start on.
    pub fn set_address(&self, address: &str) {
        *self.fixed_address.lock() = Some(address.to_owned());
    }

    pub fn release(&self) -> Release {
        *self.release.lock()
    }

    /// Runs this release from the next start on.
    pub fn install(&self, release: Release) {
        *self.release.lock() = release;
        self.configure(|config| {
            config.compactor.columnar_lines = release == Release::Current;
            config.storage.object_version = (release == Release::Previous).then_some(3);
        });
    }

    /// Changes the configuration from the next start on.
    pub fn configure(&self, change: impl FnOnce(&mut Config)) {
        change(&mut self.config.lock());
    }

    /// A counter of the front that runs here.
    pub fn counter(&self, name: &str) -> Option<u64> {
        self.front()?.1.metrics.encode().lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
    }

    pub(super) fn disk(&self) -> Arc<SimDisk> {
        self.disk.lock().clone()
    }

    /// Sets the wall clock wrong by so much.
    pub fn skew(&self, by_ns: i64) {
        self.wall.by_ns.store(by_ns, Ordering::Relaxed);
    }

    /// Whether etcd is out of its reach alone.
    pub fn cut_off_etcd(&self, is_cut_off: bool) {
        self.etcd.cut_off(is_cut_off);
    }

    /// Messages to and from etcd take this long.
    pub fn delay_etcd(&self, by: Duration) {
        self.etcd.delay(by);
    }

    /// Leaves room for so many bytes on the disk, or for all that will come.
    pub fn set_free(&self, bytes: Option<u64>) {
        *self.free.lock() = bytes;
        self.disk().set_free(bytes.unwrap_or(ROOM));
    }

    /// Copies the disk, for [`Damage::Restored`].
    pub fn copy_disk(&self) {
        *self.copy.lock() = Some(self.disk().copy(self.cluster.random.below(u64::MAX)));
    }

    /// Another ingester, on a copy of this one's disk.
    pub fn clone_disk(&self, name: &str) -> Arc<Machine> {
        let clone = self.cluster.ingester(name, &self.zone());
        *clone.disk.lock() = self.disk().copy(self.cluster.random.below(u64::MAX));
        clone
    }

    /// From the next start on, its `storage.url` leads to an empty prefix, or to the cluster's again.
    pub fn mistype_store(&self, is_mistyped: bool) {
        *self.bucket.lock() = if is_mistyped { Arc::new(MemoryStore::new()) } else { self.cluster.bucket.clone() };
    }

    /// The version of each generation of its WAL.
    pub fn wal_versions(&self) -> Vec<u8> {
        const VERSION_AT: usize = 8;
        let disk = self.disk();
        let folder = self.config.lock().wal_dir();
        let generations = disk.list(&folder).expect("it has a WAL").into_iter().filter(|entry| entry.is_dir);
        let segments = generations.map(|generation| disk.read(&folder.join(generation.name).join("000000.wal")));
        segments.map(|segment| segment.expect("the generation has a record")[VERSION_AT]).collect()
    }

    pub fn is_running(&self) -> bool {
        self.running.lock().is_some()
    }

    /// Starts the process, unless it runs. One that ends by itself is started again.
    pub fn start(self: &Arc<Self>) {
        let mut running = self.running.lock();
        if running.is_some() {
            return;
        }
        let process = SimProcess::new(self.cluster.spawner.clone());
        let (stop, told) = watch::channel(Stop::No);
        let (ends, ended) = oneshot::channel();
        let address = self.fixed_address.lock().clone().unwrap_or_else(|| self.cluster.links.free_address());
        let front = Arc::new(Mutex::default());
        let life =
            ProcessSetup { machine: self.clone(), process: process.clone(), address: address.clone(), release: *self.release.lock(), told };
        let (machine, shown) = (self.clone(), front.clone());
        let main = async move {
            let told = life.told.clone();
            let result = life.run(shown).await;
            if let Err(error) = result {
                assert!(machine.free.lock().is_some(), "{}: {error}", machine.name);
            }
            let _ = ends.send(());
            if *told.borrow() == Stop::No {
                let again = machine.clone();
                let restart = async move {
                    again.cluster.sleep(RESTART_AFTER).await;
                    again.end(Damage::None);
                    again.cluster.sleep(RESTART_AFTER).await;
                    again.start();
                };
                machine.cluster.spawner.spawn("supervisor", restart.boxed());
            }
        };
        process.spawn("main", main.boxed());
        *running = Some(RunningProcess { process, stop, ended: Some(ended), front, address });
    }

    /// The process dies where it stands.
    pub fn end(&self, damage: Damage) {
        if let Some(running) = self.running.lock().take() {
            running.process.kill();
            self.cluster.links.free(&running.address);
        }
        let mut disk = self.disk.lock();
        match damage {
            Damage::None => disk.kill(),
            Damage::PowerCut => disk.power_cut(self.cluster.random.below(u64::MAX)),
            Damage::Replaced => *disk = SimDisk::with_clock(self.wall.clone()),
            Damage::Restored => *disk = self.copy.lock().take().expect("it was copied"),
            Damage::LogReplaced => replace_log(&disk, None),
            Damage::LogRestored => replace_log(&disk, Some(&self.copy.lock().take().expect("it was copied"))),
            Damage::Log => {
                disk.kill();
                damage_log(&disk);
            }
        }
        if let Some(free) = *self.free.lock() {
            disk.set_free(free);
        }
    }

    /// Stops the process in good order; `for_good` has an ingester leave the ring.
    pub async fn stop(&self, for_good: bool) {
        let ended = {
            let mut running = self.running.lock();
            let Some(running) = running.as_mut() else { return };
            running.stop.send_replace(if for_good { Stop::ForGood } else { Stop::Soon });
            running.ended.take()
        };
        if let Some(ended) = ended {
            let _ = ended.await;
        }
        self.end(Damage::None);
    }

    /// No part of the process advances until this is taken back.
    pub fn set_paused(&self, is_paused: bool) {
        if let Some(running) = &*self.running.lock() {
            running.process.set_paused(is_paused);
        }
    }

    /// Where others reach the process, by what name [`super::Links::cut`] knows it.
    pub fn address(&self) -> Option<String> {
        self.running.lock().as_ref().map(|running| running.address.clone())
    }

    /// Pushes through this process.
    ///
    /// # Errors
    /// When that is not acknowledged.
    pub async fn push(&self, streams: Vec<StreamRows>) -> Result<Durability, PushError> {
        self.push_batch(PushBatch::new(streams)).await
    }

    /// As [`Machine::push`], for a batch that may be backfill.
    ///
    /// # Errors
    /// When it is not acknowledged.
    pub async fn push_batch(&self, batch: PushBatch) -> Result<Durability, PushError> {
        let push = |front: QueryFrontend| async move { front.replicas.push(&owner(), batch).await };
        self.at_front(push).await.unwrap_or_else(|| Err(PushError::Unavailable("nobody listens".to_owned())))
    }

    /// Asks this process; nothing when it does not run, or ends meanwhile.
    pub async fn ask(&self, request: QueryRequest) -> Option<Result<Answer, QueryError>> {
        let ask = |front: QueryFrontend| async move {
            let caller = front.querier.caller(vec![owner()], Default::default());
            front.querier.query(&caller, request).await
        };
        self.at_front(ask).await
    }

    /// Follows the tenant's streams through this process, until either ends; nothing when it does not run.
    pub async fn tail(&self, selector: &str) -> Option<Result<TailStream, TailError>> {
        let (process, front) = self.front()?;
        let request = TailRequest::new(selector);
        let ((opened, is_open), (sent, received)) = (oneshot::channel(), mpsc::unbounded());
        let follow = async move {
            let mut batches = match front.replicas.tail(&owner(), request).await {
                Ok(batches) => batches,
                Err(error) => return drop(opened.send(Err(error))),
            };
            let _ = opened.send(Ok(()));
            while let Some(batch) = batches.next().await {
                if sent.unbounded_send(batch).is_err() {
                    return;
                }
            }
        };
        process.spawn("tail", follow.boxed());
        Some(is_open.await.ok()?.map(|()| received.boxed()))
    }

    fn front(&self) -> Option<(Arc<SimProcess>, QueryFrontend)> {
        let running = self.running.lock();
        let running = running.as_ref()?;
        let front = running.front.lock().clone()?;
        Some((running.process.clone(), front))
    }

    async fn at_front<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
        &self,
        work: impl FnOnce(QueryFrontend) -> F,
    ) -> Option<T> {
        let (process, front) = self.front()?;
        let (done, wait) = oneshot::channel();
        let work = work(front);
        process.spawn("request", async move { drop(done.send(work.await)) }.boxed());
        wait.await.ok()
    }
}

/// Removes the log, and puts that of `copy` in its place.
fn replace_log(disk: &SimDisk, copy: Option<&SimDisk>) {
    let log = Path::new(DATA_DIR).join("wal");
    disk.kill();
    // An ingester that has never run has no log.
    let _ = disk.remove_dir_all(&log);
    copy.into_iter().for_each(|copy| copy_folder(copy, disk, &log));
}

fn copy_folder(from: &SimDisk, to: &SimDisk, folder: &Path) {
    to.create_dir_all_synced(folder).expect("there is room");
    for entry in from.list(folder).unwrap_or_default() {
        let path = folder.join(&entry.name);
        if entry.is_dir { copy_folder(from, to, &path) } else { to.plant(&path, &from.read(&path).expect("it was listed")) }
    }
}

/// Turns bits in all records but the last.
fn damage_log(disk: &SimDisk) {
    let log = Path::new(DATA_DIR).join("wal");
    for generation in disk.list(&log).unwrap_or_default() {
        let folder = log.join(generation.name);
        for segment in disk.list(&folder).unwrap_or_default() {
            let places = (FIRST_RECORD..segment.len.saturating_sub(RECORD)).step_by(FIRST_RECORD as usize);
            places.for_each(|at| disk.flip_bit(&folder.join(&segment.name), at, 0));
        }
    }
}

/// What a process needs to run.
struct ProcessSetup {
    machine: Arc<Machine>,
    process: Arc<SimProcess>,
    address: String,
    release: Release,
    told: watch::Receiver<Stop>,
}

impl ProcessSetup {
    /// Returns when the process has stopped in good order.
    async fn run(self, front: Arc<Mutex<Option<QueryFrontend>>>) -> Result<(), StartError> {
        let (cluster, seams) = (&self.machine.cluster, self.machine.seams(self.process.clone()));
        let data_dir = DataDir::open(seams.disk.as_ref() as &dyn Disk, Path::new(DATA_DIR), seams.random.as_ref())?;
        let disk = data_dir.disk_id();
        let (config, limits) = (Arc::new(self.machine.config.lock().clone()), cluster.limits.clone());
        let site = Site { config, limits, seams: seams.clone(), metrics: Metrics::new("sim"), disk, known_as: disk };
        match self.machine.role {
            Role::Ingester => self.ingester(site).await?,
            Role::Front => {
                let (opened, _announcements) = self.front(&site).await?;
                *front.lock() = Some(opened);
                self.wait_for_stop().await;
            }
            Role::Compactor => {
                let ring = self.ring(&seams);
                let opening = async {
                    loop {
                        match SharedCompactor::open(&site, cluster.bucket.clone(), site.catalog_parts(), Some(&ring)).await {
                            Ok(compactor) => break Ok::<_, std::convert::Infallible>(compactor),
                            Err(_) => cluster.sleep(Duration::from_secs(5)).await,
                        }
                    }
                };
                let Ok((mut compactor, _alive)) = SharedCompactor::join(opening, &ring, &self.address, seams.clock.as_ref()).await;
                loop {
                    compactor.run_once().await;
                }
            }
        }
        drop(data_dir);
        Ok(())
    }

    async fn wait_for_stop(&self) -> Stop {
        let mut told = self.told.clone();
        let told = told.wait_for(|stop| *stop != Stop::No).await.ok().map(|stop| *stop);
        match told {
            Some(stop) => stop,
            None => pending().await,
        }
    }

    /// Opens the ring, and logs each view of it.
    fn ring(&self, seams: &Seams) -> Ring {
        let ring = Ring::open(Arc::new(self.machine.etcd.clone()), seams.clone());
        let (followed, name) = (ring.clone(), self.machine.name.clone());
        let describe =
            |one: &skald_ring::Member| format!("{} {} {} {:.4} {}", one.id, one.zone, one.address, one.disk.to_string(), one.describe());
        let log = async move {
            let mut view = followed.view();
            loop {
                tracing::info!(view.number, view.is_contested, "{name} sees {:?}", view.members.iter().map(describe).collect::<Vec<_>>());
                view = followed.changed(&view).await;
            }
        };
        seams.spawner.spawn("log of views", log.boxed());
        ring
    }

    fn listen(&self, service: Service) {
        self.machine.cluster.links.listen(&self.address, End { service, process: self.process.clone() });
    }

    async fn ingester(&self, site: Site) -> Result<(), StartError> {
        let (cluster, seams, disk) = (&self.machine.cluster, site.seams.clone(), site.disk);
        let ring = self.ring(&site.seams);
        let numbers = view_numbers(&ring, seams.spawner.as_ref());
        let registration = Registration {
            id: self.machine.name.clone(),
            address: self.address.clone(),
            zone: self.machine.zone(),
            copies: COPIES,
            data_dir: DATA_DIR.into(),
            disk,
        };
        let (fails, mut failed) = watch::channel(false);
        let on_failure = move |_: &'static str| {
            fails.send_replace(true);
        };
        let (member, found) = MemberIngester::open(site, &ring, registration, on_failure, |_| {}).await?;
        self.listen(Service::Ingester { calls: member.calls(), numbers: numbers.clone(), release: self.release });
        member.recover(found, &numbers).await?;
        // `Cluster::mark_bucket` has done it.
        let mark: MarkStore = Box::new(|| std::future::ready(Ok(())).boxed());
        seams.spawner.spawn("store", member.store_check().clone().follow(self.machine.bucket.lock().clone(), Some(mark)).boxed());
        let uploads = member.clone();
        seams.spawner.spawn("uploads", async move { uploads.upload().await }.boxed());
        let stop = tokio::select! {
            biased;
            stop = self.wait_for_stop() => stop,
            () = member.lost_identity() => Stop::Soon,
            _ = member.duplicate() => Stop::Soon,
            _ = failed.wait_for(|failed| *failed) => Stop::Soon,
        };
        member.set_leaving(stop == Stop::ForGood);
        for (_, step) in member.stops() {
            step.await;
        }
        // A server lets its streams end before the process does.
        cluster.sleep(Duration::from_millis(50)).await;
        cluster.links.close(&self.address);
        Ok(())
    }

    async fn front(&self, site: &Site) -> Result<(QueryFrontend, Vec<Announcement>), StartError> {
        let (cluster, seams): (_, &Seams) = (&self.machine.cluster, &site.seams);
        let ring = self.ring(&site.seams);
        ring.remember(Path::new(DATA_DIR));
        let numbers = view_numbers(&ring, seams.spawner.as_ref());
        let (links, from, known) = (cluster.links.clone(), self.address.clone(), numbers.clone());
        let link = move |to: &str| Arc::new(Link { links: links.clone(), from: from.clone(), to: to.to_owned(), numbers: known.clone() });
        let to_ingester = link.clone();
        let connect = move |to: &str| Ok(to_ingester(to) as Arc<dyn Ingester>);
        let replicas = Replicas::new(skald_replicas::ReplicasDependencies {
            views: Arc::new(ring.clone()),
            numbers: numbers.clone(),
            connect: Arc::new(connect),
            limits: site.limits.clone(),
            clock: seams.clock.clone(),
            spawner: seams.spawner.clone(),
            cache_bytes: site.config.ingester.memory_budget.0,
            metrics: site.metrics.register(skald_replicas::Metrics::register),
        });
        let check = StoreCheck::new(&ring, &site.config, seams);
        seams.spawner.spawn("store", check.clone().follow(self.machine.bucket.lock().clone(), None).boxed());
        let objects = shared_objects(site, &check, replicas.clone(), &ring).await?;
        let mut querier = site.querier(&objects, Arc::new(replicas.clone()));
        let mut announcements = Vec::new();
        if self.release == Release::Current {
            let connect = move |to: &str| Some(link(to) as Arc<dyn ShareEvaluator>);
            querier = querier.with_peers(querier_peers(ring.clone(), self.address.clone(), connect));
            self.listen(Service::Querier(Arc::new(querier.clone())));
            announcements = vec![ring.announce_querier(&self.machine.name, &self.address), witness(&ring, &numbers)];
        }
        Ok((QueryFrontend { replicas, querier, metrics: site.metrics.clone() }, announcements))
    }
}
