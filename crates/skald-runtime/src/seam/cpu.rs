use crate::Metrics;
use crossbeam::channel::{Receiver, Select, Sender, TryRecvError, after, unbounded};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use skald_model::seam::{CpuPool, Job};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;
use tracing::error;

/// How long jobs wait, with no thread becoming free, before the spare thread takes them.
const STUCK_AFTER: Duration = Duration::from_millis(250);

/// A fixed-size thread pool with one queue. A panic affects only its own job. Once the pool is dropped, the threads finish the queue and
/// exit.
pub struct CrossbeamPool {
    // Unbounded, so that it never blocks an async caller. Callers limit their own queued jobs.
    jobs: Sender<Job>,
    queued: Gauge,
    threads: usize,
}

impl CrossbeamPool {
    /// Starts `threads` threads, and a spare one that works only while all others are stuck in long jobs. Queries never submit more jobs
    /// than there are threads, so the slowest of them cannot hold up pushes and flushes.
    ///
    /// # Errors
    /// When threads cannot be spawned.
    pub fn new(threads: usize, metrics: &Metrics) -> io::Result<Self> {
        let (pool, worker) = Self::start("cpu", threads, metrics)?;
        std::thread::Builder::new().name("cpu-spare".to_owned()).spawn(move || worker.work_while_stuck())?;
        Ok(pool)
    }

    /// Like `new` without a spare thread, and with `name` as the prefix of thread and metric names.
    ///
    /// # Errors
    /// When threads cannot be spawned.
    pub fn named(name: &str, threads: usize, metrics: &Metrics) -> io::Result<Self> {
        Ok(Self::start(name, threads, metrics)?.0)
    }

    fn start(name: &str, threads: usize, metrics: &Metrics) -> io::Result<(Self, Worker)> {
        let threads = threads.max(1);
        let (queued, panics) = (Gauge::default(), Counter::default());
        metrics.register(|registry| {
            registry.register(format!("{name}_queue_length"), "Jobs that wait for a thread of the processor pool", queued.clone());
            registry.register(format!("{name}_job_panics"), "Jobs of the processor pool that ended in a panic", panics.clone());
        });
        let (jobs, inbox) = unbounded::<Job>();
        let worker = Worker { inbox, queued: queued.clone(), panics, started: Counter::default() };
        for number in 0..threads {
            let worker = worker.clone();
            std::thread::Builder::new().name(format!("{name}-{number}")).spawn(move || worker.work())?;
        }
        Ok((CrossbeamPool { jobs, queued, threads }, worker))
    }
}

#[derive(Clone)]
struct Worker {
    inbox: Receiver<Job>,
    queued: Gauge,
    panics: Counter,
    /// The jobs that the regular threads have begun.
    started: Counter,
}

impl Worker {
    fn work(&self) {
        for job in &self.inbox {
            self.started.inc();
            self.run(job);
        }
    }

    fn work_while_stuck(&self) {
        let mut waiting = Select::new();
        waiting.recv(&self.inbox);
        loop {
            waiting.ready();
            let started = self.started.get();
            let _ = after(STUCK_AFTER).recv();
            while self.started.get() == started {
                match self.inbox.try_recv() {
                    Ok(job) => self.run(job),
                    Err(TryRecvError::Empty) => break,
                    Err(TryRecvError::Disconnected) => return,
                }
            }
        }
    }

    fn run(&self, job: Job) {
        self.queued.dec();
        if catch_unwind(AssertUnwindSafe(job)).is_err() {
            self.panics.inc();
            error!("job of the processor pool ended in a panic");
        }
    }
}

impl CpuPool for CrossbeamPool {
    fn submit(&self, job: Job) {
        self.queued.inc();
        // The threads outlive the pool, so this should not fail. If it does, the owner sees its job dropped.
        let _ = self.jobs.send(job);
    }

    fn threads(&self) -> usize {
        self.threads
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use skald_model::seam::{WorkDropped, run_on_pool, run_steps};

    #[tokio::test]
    async fn the_spare_thread_runs_a_job_while_the_others_are_stuck() {
        let pool = CrossbeamPool::new(1, &Metrics::new("test")).expect("threads can be started");
        let (release, stuck) = unbounded::<()>();
        pool.submit(Box::new(move || _ = stuck.recv_timeout(Duration::from_secs(60))));
        assert_eq!(run_on_pool(&pool, move || release.send(())).await, Ok(Ok(())));
    }

    #[tokio::test]
    async fn jobs_run_on_named_threads_and_survive_the_panic_of_another() {
        let metrics = Metrics::new("test");
        let pool = CrossbeamPool::new(1, &metrics).expect("threads can be started");
        assert_eq!(pool.threads(), 1);
        for _ in 0..4 {
            assert_eq!(run_on_pool(&pool, || panic!("on purpose")).await.map(|(): ()| ()), Err(WorkDropped));
        }
        let name = run_on_pool(&pool, || std::thread::current().name().map(str::to_owned)).await;
        assert!(name.is_ok_and(|name| name.is_some_and(|name| name.starts_with("cpu-"))));
        let text = metrics.encode();
        assert!(text.contains("skald_cpu_job_panics_total 4") && text.contains("skald_cpu_queue_length 0"), "{text}");
    }
    #[tokio::test]
    async fn few_steps_are_done_at_once_and_many_on_the_pool() {
        let pool = CrossbeamPool::new(1, &Metrics::new("test")).expect("threads can be started");
        let thread = || std::thread::current().id();
        assert_eq!(run_steps(&pool, 10, thread).await, Ok(thread()));
        assert!(run_steps(&pool, usize::MAX, thread).await.is_ok_and(|other| other != thread()));
        for steps in [0, usize::MAX] {
            assert_eq!(run_steps(&pool, steps, || panic!("on purpose")).await.map(|(): ()| ()), Err(WorkDropped));
        }
    }
}
