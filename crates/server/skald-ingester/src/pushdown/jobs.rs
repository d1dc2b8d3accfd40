//! Runs the work of queries in short jobs on the CPU pool. They leave half of it to a flush, since pushes wait for flushes.

use futures::FutureExt;
use futures::stream::{self, BoxStream, StreamExt};
use parking_lot::Mutex;
use skald_model::seam::{CpuPool, Job, run_on_pool};
use skald_rpc::SelectError;
use std::collections::VecDeque;
use std::sync::Arc;

/// Bytes of rows after which a job takes no more chunks. Queries take turns job by job, and a cancelled one stops after its job.
pub(super) const JOB_BYTES: usize = 2 << 20;
/// What a row weighs in a job, beside its line.
pub(super) const ROW_BYTES: usize = 192;

/// Shared by all queries. Cheap to clone.
#[derive(Clone)]
pub(crate) struct QueryPool {
    cpu: Arc<dyn CpuPool>,
    is_flushing: Arc<dyn Fn() -> bool + Send + Sync>,
    queue: Arc<Mutex<Queue>>,
}

#[derive(Default)]
struct Queue {
    waiting: VecDeque<Job>,
    running: usize,
}

/// A job's place on the pool. When the job ends, it passes straight to the next one, so a caller that stops reading holds none.
struct Turn(QueryPool);

impl Drop for Turn {
    fn drop(&mut self) {
        self.0.queue.lock().running -= 1;
        self.0.start_next();
    }
}

impl CpuPool for QueryPool {
    fn submit(&self, job: Job) {
        self.queue.lock().waiting.push_back(job);
        self.start_next();
    }

    fn threads(&self) -> usize {
        let all = self.cpu.threads().max(1);
        if (self.is_flushing)() { all.div_ceil(2) } else { all }
    }
}

impl QueryPool {
    pub(crate) fn new(cpu: Arc<dyn CpuPool>, is_flushing: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        QueryPool { cpu, is_flushing: Arc::new(is_flushing), queue: Arc::default() }
    }

    pub(super) async fn run<T: Send + 'static>(self, job: impl FnOnce() -> T + Send + 'static) -> Result<T, SelectError> {
        run_on_pool(&self, job).await.map_err(|stopped| SelectError::Unavailable(stopped.to_string()))
    }

    fn start_next(&self) {
        let threads = self.threads();
        let mut queue = self.queue.lock();
        if queue.running >= threads {
            return;
        }
        let Some(job) = queue.waiting.pop_front() else { return };
        queue.running += 1;
        drop(queue);
        let turn = Turn(self.clone());
        self.cpu.submit(Box::new(move || {
            job();
            drop(turn);
        }));
    }

    /// Applies `work` to all items, and yields the results of each job in order.
    pub(super) fn map<T: Send + 'static, R: Send + 'static>(
        self,
        jobs: Vec<Vec<T>>,
        work: impl Fn(T) -> R + Clone + Send + 'static,
    ) -> BoxStream<'static, Result<Vec<R>, SelectError>> {
        // With one more in the queue, a thread need not wait for the caller between two jobs.
        let at_once = self.threads() + 1;
        let run = move |job: Vec<T>| {
            let work = work.clone();
            self.clone().run(move || job.into_iter().map(work).collect::<Vec<R>>()).boxed()
        };
        stream::iter(jobs).map(run).buffered(at_once).boxed()
    }
}

/// Cuts `items` into groups, each of which ends as soon as it has `group_bytes`.
pub(super) fn groups<T>(items: Vec<T>, group_bytes: usize, bytes_of: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let mut groups = Vec::<Vec<T>>::new();
    let mut bytes = group_bytes;
    for item in items {
        if bytes >= group_bytes {
            groups.push(Vec::new());
            bytes = 0;
        }
        bytes += bytes_of(&item);
        groups.last_mut().expect("the first item makes one").push(item);
    }
    groups
}
