//! The ingester as its callers see it: push, select, seal, stop.

use crate::commit::{Command, Committer};
use crate::flush::Flusher;
use crate::memtable::Memtable;
use crate::metrics::{Metrics, Reason};
use crate::outages::Outages;
use crate::pending::{PendingPush, Reservation, entries, frame_of, pending_streams, too_large};
use crate::pressure::Load;
use crate::pushdown::{FlushedTimes, Narrowed, Narrowing, QueryPool};
use crate::recovery::{self, Recovered, RecoveryError, Replayer};
use crate::settings::Settings;
use crate::shared::{OnFullDisk, Shared};
use crate::stream::StreamRegistry;
use crate::tail::{Tails, catch_up};
use crate::tallies::{Snapshot, TallyBook};
use async_trait::async_trait;
use bytes::Bytes;
use futures::channel::oneshot;
use futures::stream::{self, StreamExt};
use parking_lot::Mutex;
use skald_config::{Config, TenantLimits};
use skald_logql::exec::Selectors;
use skald_model::seam::{Seams, WorkDropped, run_on_pool, run_steps, within};
use skald_model::{DiskId, ErrorKind, Generation, LogPosition, TenantId};
use skald_proto::RECORD_BYTES_MAX;
use skald_rpc::{
    Coverage, Durability, FlushedObject, PushBatch, PushError, ReadFailure, Replication, SelectError, SelectRequest, Selected,
    SelectedRows, TailError, TailRequest, TailStream,
};
use skald_runtime::chain;
use skald_store::{Catalog, ObjectVersion};
use skald_wal::{SealedGeneration, Wal};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::mpsc::{Receiver, Sender};
use tracing::{Span, instrument};

/// Pushes that may wait for the commit thread.
const QUEUE_LEN_MAX: usize = 4096;
/// Polling interval while the commit thread's queue is full.
const QUEUE_WAIT: Duration = Duration::from_millis(10);
/// How long backfill waits for the load to fall before it is refused. A flush usually ends sooner than a client would come back.
const BACKFILL_WAIT: Duration = Duration::from_secs(1);
/// How often ages and free space are checked.
const TICK: Duration = Duration::from_secs(1);
/// How long the readers of live tails get at shutdown to take what is queued for them.
const TAILS_END_WITHIN: Duration = Duration::from_secs(2);
/// Bytes of the memory budget for each tallied hour of a stream, which takes about a tenth of that.
const BUDGET_PER_TALLY: u64 = 1024;

/// Dependencies of an ingester.
pub struct IngesterDependencies {
    pub seams: Seams,
    pub config: Arc<Config>,
    pub limits: Arc<dyn TenantLimits>,
    /// Where data objects go, and which are live.
    pub catalog: Arc<Catalog>,
    pub object_version: ObjectVersion,
    /// Identity of the data directory.
    pub disk_id: DiskId,
    /// The disk id used in data object names. Equal to `disk_id` unless the ring knows the disk by another id.
    pub known_as: DiskId,
    /// Whether other ingesters get the same pushes.
    pub is_replica: bool,
    pub metrics: Metrics,
    /// Called with the reason for a fatal failure. The process should then stop, so that the WAL is replayed.
    pub on_failure: OnFailure,
    /// Called with the refusal message when the disk fills up, and with `None` when it has room again.
    pub on_full_disk: OnFullDisk,
}

/// Callback for an unrecoverable failure.
pub type OnFailure = Arc<dyn Fn(&'static str) + Send + Sync>;

/// One ingester. Cheap to clone.
#[derive(Clone)]
pub struct Ingester {
    inner: Arc<Inner>,
}

struct Inner {
    known_as: DiskId,
    shared: Arc<Shared>,
    tails: Arc<Tails>,
    tallies: Option<Arc<TallyBook>>,
    catalog: Arc<Catalog>,
    commands: Sender<Command>,
    flusher: Arc<Flusher>,
    query_pool: QueryPool,
    seams: Seams,
    metrics: Metrics,
    queue_bytes: Arc<AtomicUsize>,
    queue_bytes_max: usize,
    wal: Arc<Wal>,
    settings: Settings,
    state: Mutex<State>,
    /// Held here until replay finishes.
    committer: Mutex<Option<(Committer, Receiver<Command>)>>,
    on_failure: OnFailure,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Replaying,
    Running,
    Stopping,
}

impl Ingester {
    /// Opens the WAL and starts the flusher. Pushes and selects are refused until [`Ingester::recover`] finishes and starts the commit
    /// thread.
    ///
    /// # Errors
    /// When the WAL directory cannot be used.
    pub fn open(parts: IngesterDependencies) -> Result<(Self, Vec<SealedGeneration>), RecoveryError> {
        let IngesterDependencies {
            seams,
            config,
            limits,
            catalog,
            object_version,
            disk_id,
            known_as,
            is_replica,
            metrics,
            on_failure,
            on_full_disk,
        } = parts;
        let (wal, found, position) = recovery::open_wal(&seams, &config, disk_id, catalog.last_generation(known_as))?;
        let wal = Arc::new(wal);
        let settings = Settings::of(&config, object_version, is_replica);
        metrics.memory_bytes_limit.set(settings.memory_budget as i64);
        let shared = Arc::new(Shared::new(seams.disk.clone(), metrics.clone(), on_full_disk));
        shared.advance_log(position);
        let tails = Arc::new(Tails::new(metrics.clone()));
        let tallies = is_replica.then(|| Arc::new(TallyBook::new((settings.memory_budget / BUDGET_PER_TALLY) as usize)));
        let (commands, inbox) = tokio::sync::mpsc::channel(QUEUE_LEN_MAX);
        let mut flusher = Flusher::new(shared.clone(), wal.clone(), catalog.clone(), known_as, seams.clone(), metrics.clone(), &settings);
        flusher.outages = is_replica.then(|| Outages::new(config.ring.replication_factor));
        let flusher = Arc::new(flusher);
        flusher.clone().start();
        let committer = Committer {
            shared: shared.clone(),
            tails: tails.clone(),
            tallies: tallies.clone(),
            wal: wal.clone(),
            limits,
            clock: seams.clock.clone(),
            random: seams.random.clone(),
            metrics: metrics.clone(),
            registry: StreamRegistry::default(),
            writer: None,
            closed: None,
            last_sweep: seams.clock.monotonic(),
            waited_for_room: false,
            settings: settings.clone(),
        };
        let queue_bytes_max = (settings.memory_budget / 2) as usize;
        let generations = shared.clone();
        let query_pool = QueryPool::new(seams.cpu.clone(), move || generations.sealed_len() > 0);
        let inner = Inner {
            known_as,
            shared,
            tails,
            tallies,
            catalog,
            commands,
            flusher,
            query_pool,
            metrics,
            queue_bytes: Arc::default(),
            queue_bytes_max,
            wal,
            settings,
            seams,
            state: Mutex::new(State::Replaying),
            committer: Mutex::new(Some((committer, inbox))),
            on_failure,
        };
        Ok((Ingester { inner: Arc::new(inner) }, found))
    }

    /// Replays `found`, then accepts pushes and selects. Unreadable records are skipped, logged and counted.
    ///
    /// # Errors
    /// When a segment cannot be read from the disk at all.
    pub async fn recover(&self, found: Vec<SealedGeneration>) -> Result<Recovered, RecoveryError> {
        let Inner { shared, flusher, seams, metrics, .. } = &*self.inner;
        let (registry, recovered) = Replayer { shared, flusher, seams, metrics }.run(found).await?;
        self.start(registry);
        Ok(recovered)
    }

    /// Starts the commit thread with the replayed stream state, and accepts pushes and selects.
    fn start(&self, registry: StreamRegistry) {
        let Some((mut committer, inbox)) = self.inner.committer.lock().take() else { return };
        committer.registry = registry;
        let alarm = PanicAlarm(self.inner.on_failure.clone());
        let run = async move {
            let _alarm = alarm;
            committer.run(inbox).await;
        };
        self.inner.seams.spawner.spawn_on_thread("ingester-commit", Box::pin(run));
        self.start_ticking();
        let mut state = self.inner.state.lock();
        if *state == State::Replaying {
            *state = State::Running;
        }
    }

    fn start_ticking(&self) {
        let (clock, commands) = (self.inner.seams.clock.clone(), self.inner.commands.clone());
        let task = async move {
            loop {
                clock.sleep(TICK).await;
                if let Err(TrySendError::Closed(_)) = commands.try_send(Command::Tick) {
                    return;
                }
            }
        };
        self.inner.seams.spawner.spawn("ingester-tick", Box::pin(task));
    }

    /// Seals the open generation and waits until it and all before it are flushed.
    pub async fn flush(&self, reason: &'static str) {
        let (done, wait) = oneshot::channel();
        if self.queue(Command::Seal { reason, done }).await {
            let _ = wait.await;
        }
        self.inner.flusher.wait_for_sealed_so_far().await;
    }

    /// Stops accepting pushes, seals and flushes. If the caller gives up waiting, unflushed data stays in the WAL.
    pub async fn stop(&self) {
        let before = std::mem::replace(&mut *self.inner.state.lock(), State::Stopping);
        if before == State::Replaying {
            return;
        }
        self.stop_commits().await;
        self.inner.flusher.wait_until_empty().await;
    }

    /// Once `stopping` completes, takes no more pushes, so that live tails get every entry before they end. Completes when they have had
    /// time for that.
    pub async fn end_tails(self, stopping: impl Future<Output = ()>) {
        stopping.await;
        if self.check_running().is_ok() {
            self.stop_commits().await;
        }
        self.inner.seams.clock.sleep(TAILS_END_WITHIN).await;
    }

    async fn stop_commits(&self) {
        let (done, wait) = oneshot::channel();
        if self.queue(Command::Stop { done }).await {
            let _ = wait.await;
        }
        self.inner.tails.close(self.inner.flusher.next_generation());
    }

    /// The oldest generation that still has a WAL and a memtable, or `None` if everything is flushed. Valid only after
    /// [`Ingester::recover`] has finished.
    pub fn oldest_in_log(&self) -> Option<Generation> {
        self.inner.shared.memtables().first().map(|memtable| memtable.at().generation)
    }

    /// How far the log is durable: at or beyond every acknowledged push. Valid only after [`Ingester::recover`] has finished.
    pub fn log_position(&self) -> LogPosition {
        self.inner.shared.log_position()
    }

    /// Queues a command after the waiting pushes. Returns `false` if the commit thread has exited.
    async fn queue(&self, mut command: Command) -> bool {
        loop {
            match self.inner.commands.try_send(command) {
                Ok(()) => return true,
                Err(TrySendError::Closed(_)) => return false,
                Err(TrySendError::Full(back)) => command = back,
            }
            self.inner.seams.clock.sleep(QUEUE_WAIT).await;
        }
    }

    fn check_running(&self) -> Result<(), String> {
        match *self.inner.state.lock() {
            State::Running => Ok(()),
            State::Replaying => Err("Ingester not ready: replaying the write-ahead log".to_owned()),
            State::Stopping => Err("Ingester is shutting down".to_owned()),
        }
    }

    fn reserve(&self, bytes: usize) -> Result<Reservation, PushError> {
        let before = self.inner.queue_bytes.fetch_add(bytes, Ordering::Relaxed);
        let gauge = self.inner.metrics.queue_bytes.clone();
        gauge.inc_by(bytes as i64);
        let reservation = Reservation { total: self.inner.queue_bytes.clone(), gauge, bytes };
        if before > 0 && before + bytes > self.inner.queue_bytes_max {
            return Err(PushError::Unavailable("too many bytes wait to be written".to_owned()));
        }
        Ok(reservation)
    }

    /// Waits until there is room to spare for backfill, or says what is short.
    async fn wait_for_spare_room(&self) -> Result<(), &'static str> {
        let Inner { shared, wal, commands, queue_bytes, queue_bytes_max, settings, seams, .. } = &*self.inner;
        let until = seams.clock.monotonic() + BACKFILL_WAIT;
        loop {
            let load = Load {
                memory_bytes: shared.memory_bytes(),
                sealed_len: shared.sealed_len(),
                wal_bytes: wal.bytes(),
                free_bytes: shared.free_bytes(),
                queue_fill: f64::max(
                    queue_bytes.load(Ordering::Relaxed) as f64 / *queue_bytes_max as f64,
                    1.0 - commands.capacity() as f64 / QUEUE_LEN_MAX as f64,
                ),
            };
            match load.shortage(settings) {
                None => return Ok(()),
                Some(why) if seams.clock.monotonic() >= until => return Err(why),
                Some(_) => seams.clock.sleep(QUEUE_WAIT).await,
            }
        }
    }

    async fn selected(&self, tenant: TenantId, request: SelectRequest) -> Result<Selected, SelectError> {
        let SelectRequest { selectors, pushdown, range, listing, with_objects, replication, .. } = request;
        let (cpu, disk) = (&self.inner.seams.cpu, self.inner.known_as);
        let stopped = |stopped: WorkDropped| SelectError::Unavailable(stopped.to_string());
        let steps = if Selectors::are_at_hand(&selectors) { 0 } else { usize::MAX };
        let selectors = run_steps(cpu.as_ref(), steps, move || Selectors::parse(&selectors)).await.map_err(stopped)?;
        let selectors = selectors.map_err(|error| SelectError::Selector(error.to_string()))?;
        let book = self.inner.tallies.as_ref().filter(|_| matches!(replication, Replication::Tally { .. }));
        let tallied = book.and_then(|book| book.snapshot(&tenant, &selectors, self.inner.seams.clock.monotonic()));
        // Read memory first. Rows flushed in between then appear in both places, and their generation identifies the copy.
        let memtables = self.inner.shared.memtables();
        let generations = memtables.iter().filter(|memtable| memtable.covers_objects()).map(|memtable| memtable.at()).collect();
        let (objects, reaches_back) = match with_objects {
            true => self.inner.catalog.flushed_lately(&tenant, range),
            false => (Vec::new(), Duration::MAX),
        };
        let streams: usize = memtables.iter().map(|memtable| memtable.stream_count(&tenant)).sum();
        let steps = streams + tallied.as_ref().map_or(0, Snapshot::stream_count);
        let minutes_from = if let Replication::Tally { minutes_from, .. } = replication { minutes_from } else { None };
        let may_count = pushdown.counts.is_some() && matches!(replication, Replication::Skip { .. });
        let select = move || {
            let of = |memtable: &Arc<Memtable>| {
                let streams = memtable.select(&tenant, &selectors, range, listing.is_some());
                SelectedRows { disk, generation: memtable.at(), streams }
            };
            let mut rows: Vec<SelectedRows> = memtables.iter().map(of).collect();
            listing.iter().for_each(|listing| listing.keep_examples(&mut rows));
            let flushed = may_count.then(|| FlushedTimes::of(&memtables, &tenant, &rows));
            (rows, flushed, tallied.map(|tallied| tallied.select(&selectors, range, minutes_from)))
        };
        let (rows, flushed, tallies) = run_steps(cpu.as_ref(), steps, select).await.map_err(stopped)?;
        let narrowing = Narrowing::new(pushdown, range, self.inner.query_pool.clone());
        let Narrowed { answered, tallies, counts, rows } = narrowing.answer(rows, replication, tallies, flushed).await?;
        let objects = objects.into_iter().map(|(name, size, is_stored)| FlushedObject { name, size, is_stored }).collect();
        let covered = vec![Coverage { disk, generations, objects, reaches_back, answered, tallies, copies: None, counts }];
        Ok(Selected { covered, missing: Vec::new(), rows })
    }

    pub(crate) fn seams(&self) -> &Seams {
        &self.inner.seams
    }
}

#[async_trait]
impl skald_rpc::Ingester for Ingester {
    #[instrument(name = "append", skip_all)]
    async fn push(&self, tenant: &TenantId, batch: PushBatch) -> Result<Durability, PushError> {
        self.check_running().map_err(PushError::Unavailable)?;
        if let Some(outages) = &self.inner.flusher.outages {
            outages.note(&batch);
        }
        let ((streams, refusals), is_backfill) = (pending_streams(batch.streams), batch.is_backfill);
        for refusal in &refusals {
            self.inner.metrics.refused.get_or_create(&Reason { reason: refusal.reason }).inc_by(refusal.entries as u64);
        }
        if streams.is_empty() {
            return if refusals.is_empty() { Ok(Durability::ONE) } else { Err(PushError::Refused(refusals)) };
        }
        let frame = match batch.frame {
            Some(frame) if refusals.is_empty() => frame,
            _ => frame_of(tenant, &streams, is_backfill),
        };
        let bytes = frame.bytes.len();
        if bytes > RECORD_BYTES_MAX as usize {
            return Err(too_large(&streams, bytes));
        }
        if is_backfill && let Err(why) = self.wait_for_spare_room().await {
            return Err(PushError::under_pressure(why, entries(&streams), bytes));
        }
        let reservation = self.reserve(bytes)?;
        if self.inner.settings.compresses_wal() {
            // If it did not come so, this keeps the work off the commit thread.
            frame.compressed();
        }
        let (reply, wait) = oneshot::channel();
        let push = PendingPush { tenant: tenant.clone(), streams, is_backfill, refusals, frame, reply, reservation, span: Span::current() };
        match self.inner.commands.try_send(Command::Push(push)) {
            Ok(()) => {}
            Err(TrySendError::Full(_)) => return Err(PushError::Unavailable("too many pushes wait to be written".to_owned())),
            Err(TrySendError::Closed(_)) => return Err(PushError::Unavailable("Ingester is shutting down".to_owned())),
        }
        let written = wait.await.unwrap_or_else(|_| Err(PushError::Unavailable("Ingester is shutting down".to_owned())));
        written.map(|()| Durability::ONE)
    }

    async fn select(&self, tenant: &TenantId, request: SelectRequest) -> Result<Selected, SelectError> {
        if *self.inner.state.lock() == State::Replaying {
            return Err(SelectError::Unavailable("Ingester not ready: replaying the write-ahead log".to_owned()));
        }
        within(&*self.inner.seams.clock, request.time_left, self.selected(tenant.clone(), request)).await.ok_or(SelectError::TimedOut)?
    }

    async fn tail(&self, tenant: &TenantId, request: TailRequest) -> Result<TailStream, TailError> {
        self.check_running().map_err(TailError::Unavailable)?;
        let (cpu, texts) = (self.inner.seams.cpu.as_ref(), request.selectors().to_vec());
        let stopped = |stopped: WorkDropped| TailError::Unavailable(stopped.to_string());
        let selectors = run_on_pool(cpu, move || Selectors::parse(&texts)).await.map_err(stopped)?;
        let selectors = selectors.map_err(|error| TailError::Selector(error.to_string()))?;
        let live = self.inner.tails.subscribe(tenant, selectors.clone());
        let live = live.ok_or_else(|| TailError::Unavailable("Ingester is shutting down".to_owned()))?;
        // In this order, every entry since `from` is in the memtables or will come live.
        let (memtables, tenant) = (self.inner.shared.memtables(), tenant.clone());
        let Some(from) = request.resume_from.filter(|from| *from == self.inner.flusher.unflushed_from()) else { return Ok(live) };
        let missed = run_on_pool(cpu, move || catch_up(&memtables, from, &tenant, &selectors)).await.map_err(stopped)?;
        Ok(stream::iter(missed).map(Ok).chain(live).boxed())
    }

    async fn read(&self, object: &str, ranges: Vec<Range<u64>>) -> Result<Vec<Bytes>, ReadFailure> {
        let gone = || ReadFailure::Gone(object.to_owned());
        let name = object.parse().map_err(|_| gone())?;
        let waiting = self.inner.catalog.queued(&name).ok_or_else(gone)?;
        let read = self.inner.catalog.read_ranges(&waiting, ranges).await;
        read.map_err(|error| if error.kind() == ErrorKind::NotFound { gone() } else { ReadFailure::Unavailable(chain(&error).to_string()) })
    }
}

/// Reports a panic of the commit thread. Otherwise the process would keep running and refuse every push.
struct PanicAlarm(OnFailure);

impl Drop for PanicAlarm {
    fn drop(&mut self) {
        if std::thread::panicking() {
            (self.0)("the commit thread of the ingester panicked");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use skald_config::Limits;
    use skald_model::seam::{CpuPool, Job};
    use skald_model::{StreamRows, TimeRange};
    use skald_rpc::Listing;
    use skald_store::{CacheSizes, MemoryStore};
    use skald_testkit::{SimWorld, labels, rows};
    use std::sync::atomic::AtomicU64;

    /// A pool that never runs its jobs.
    #[derive(Default)]
    struct Busy(Mutex<Vec<Job>>);

    impl CpuPool for Busy {
        fn submit(&self, job: Job) {
            self.0.lock().push(job);
        }

        fn threads(&self) -> usize {
            1
        }
    }

    /// Waits for its first push.
    fn ingester(world: &SimWorld, cpu: Arc<dyn CpuPool>) -> Ingester {
        let sizes = CacheSizes { footers: 1, pages: 1, indexes: 1 };
        let metrics = skald_store::Metrics::register(&mut Default::default(), sizes);
        let opened = Catalog::open(Arc::new(MemoryStore::new()), world.clock.clone(), sizes, metrics).now_or_never();
        let (ingester, found) = Ingester::open(IngesterDependencies {
            seams: Seams { cpu, ..world.seams() },
            config: Arc::default(),
            limits: Arc::new(Limits::default()),
            catalog: Arc::new(opened.expect("it is in memory").expect("it is empty")),
            object_version: ObjectVersion::fixed(Some(4)),
            disk_id: DiskId(1),
            known_as: DiskId(1),
            is_replica: false,
            metrics: Metrics::register(&mut Default::default()),
            on_failure: Arc::new(|_| {}),
            on_full_disk: Arc::new(|_| {}),
        })
        .expect("the disk is empty");
        ingester.recover(found).now_or_never().expect("there is nothing to replay").expect("it can be read");
        ingester
    }

    fn select(selector: &str, time_left: Option<Duration>) -> SelectRequest {
        SelectRequest {
            selectors: vec![selector.to_owned()],
            pushdown: Default::default(),
            range: TimeRange::ALL,
            listing: None,
            with_objects: false,
            replication: Replication::Ignore,
            room: 0,
            time_left,
            replies: Default::default(),
        }
    }

    #[test]
    fn who_asks_for_rows_is_not_kept_waiting_beyond_its_time() {
        let (world, tenant) = (SimWorld::new(1), TenantId::parse("t").expect("valid"));
        let ingester = ingester(&world, Arc::new(Busy::default()));
        let ask = |request| skald_rpc::Ingester::select(&ingester, &tenant, request);
        assert!(ask(select("{app=\"a\"}", None)).now_or_never().expect("nothing has to be compiled").is_ok());
        assert!(matches!(ask(select("{app=", None)).now_or_never(), Some(Err(SelectError::Selector(_)))));
        let mut waits = ask(select("{app=~\"an.expression[of]this test\"}", Some(Duration::from_secs(5))));
        assert!((&mut waits).now_or_never().is_none());
        world.clock.advance(Duration::from_secs(5));
        assert!(matches!(waits.now_or_never(), Some(Err(SelectError::TimedOut))));
    }

    #[test]
    fn a_listing_has_one_stream_for_each_value() {
        let (world, tenant) = (SimWorld::new(1), TenantId::parse("t").expect("valid"));
        let ingester: &dyn skald_rpc::Ingester = &ingester(&world, world.seams().cpu);
        let stream = |pod: &str| StreamRows::new(labels(&[("app", "a"), ("pod", pod)]), rows(&[(world.seams().clock.now().0, "a line")]));
        world.spawner.run(ingester.push(&tenant, PushBatch::new(["1", "2", "3"].map(stream).into()))).expect("it is taken");
        for (name, want) in [("app", 1), ("pod", 3)] {
            let request = SelectRequest { listing: Some(Listing::Values(name.to_owned())), ..select("{app=\"a\"}", None) };
            let rows =
                world.spawner.run(async { ingester.select(&tenant, request).await.expect("it answers").rows.collect::<Vec<_>>().await });
            assert_eq!(rows.iter().flatten().map(|rows| rows.streams.len()).sum::<usize>(), want);
        }
    }

    #[test]
    fn only_a_panic_raises_the_alarm() {
        let raised = Arc::new(AtomicU64::new(0));
        let alarm = || {
            let raised = raised.clone();
            PanicAlarm(Arc::new(move |_| {
                raised.fetch_add(1, Ordering::Relaxed);
            }))
        };
        drop(alarm());
        assert_eq!(raised.load(Ordering::Relaxed), 0);
        let held = alarm();
        let panicked = std::panic::catch_unwind(std::panic::AssertUnwindSafe(move || {
            let _held = held;
            panic!("as a bug would");
        }));
        assert!(panicked.is_err());
        assert_eq!(raised.load(Ordering::Relaxed), 1);
    }
}
