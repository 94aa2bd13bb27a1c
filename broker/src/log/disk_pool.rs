//! Runs the requests that have to wait for the disk on a bounded number of threads, so that they block neither their
//! connection nor a worker. It knows nothing about the requests themselves.
//!
//! Each connection queues its own jobs, and starts a few at a time. A job counts as started until the connection has
//! taken its result, which bounds the memory of results. A connection may always start one job, so clients that do not
//! read their responses cannot stop the others. A full queue rejects nothing: its connection stops reading requests.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use daemon::memory;
use futures::future::OptionFuture;
use parking_lot::Mutex;
use remoting::Mailbox;
use remoting::containment::contain_blocking;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::timeout_at;

use crate::base::budget::{Budget, Reservation};
use crate::base::wake::Wake;

/// The limits of [`Lane::Consumers`].
pub const CONSUMERS: LaneLimits = LaneLimits { threads: 32, per_connection: 16, shared: 64 };
/// The limits of [`Lane::Lookups`].
pub const LOOKUPS: LaneLimits = LaneLimits { threads: 8, per_connection: 4, shared: 8 };

/// Jobs in one lane at which a connection stops reading. A client has one pull per queue.
pub const MAX_QUEUED: usize = 4096;
/// Approximate memory of a queued job, without the parts whose size the client chooses.
const JOB_BYTES: usize = 1024;

/// Each lane has its own threads, so that long searches do not delay consumers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lane {
    /// Short reads, such as pulls, pops, retries and those of MQTT gateways.
    Consumers,
    /// Queries and statistics.
    Lookups,
}

/// How many jobs a lane runs and starts at once.
#[derive(Debug, Clone, Copy)]
pub struct LaneLimits {
    /// Running jobs.
    pub threads: usize,
    /// Started jobs of one connection.
    pub per_connection: usize,
    /// Started jobs of all connections, apart from the first of each.
    pub shared: usize,
}

/// What a request needs from the pool.
#[derive(Debug, Clone, Copy)]
pub struct DiskNeed {
    pub lane: Lane,
    /// The memory of the request's filter or frame.
    pub bytes: usize,
}

/// Work for the pool. It keeps its own result.
pub(crate) trait Job: Send + 'static {
    /// Does the work, and may block.
    fn run(&mut self);

    /// Returns the time after which the job is handed back without having run.
    fn deadline(&self) -> Instant;

    /// Returns a semaphore of which the job needs a permit while it runs. It waits for that without a thread.
    fn turn(&self) -> Option<Arc<Semaphore>>;

    /// Returns whether the job must not start before its connection has taken the earlier results.
    fn is_sequential(&self) -> bool;
}

/// The threads and the memory that all connections share. It has no threads while it is idle.
pub struct DiskPool {
    lanes: [SharedLane; 2],
    /// For the queued jobs of all connections. A connection stops reading while it has a job beyond that.
    queued_bytes: Budget,
}

#[derive(Clone)]
struct SharedLane {
    threads: Arc<Semaphore>,
    places: Arc<Semaphore>,
    per_connection: usize,
}

impl Default for DiskPool {
    fn default() -> DiskPool {
        let lane = |limits: LaneLimits| SharedLane {
            threads: Arc::new(Semaphore::new(limits.threads)),
            places: Arc::new(Semaphore::new(limits.shared)),
            per_connection: limits.per_connection,
        };
        DiskPool {
            lanes: [CONSUMERS, LOOKUPS].map(lane),
            queued_bytes: Budget::new("queued disk reads", memory::bytes(&memory::DISK_QUEUE)),
        }
    }
}

/// The jobs of one connection. Dropping it cancels those that are not running.
pub(crate) struct DiskQueue<J> {
    lanes: [OwnLane<J>; 2],
    queued_bytes: Budget,
    /// Number of queued jobs for which the budget had no room.
    over_budget: usize,
    finished: Arc<Mutex<VecDeque<(Lane, J)>>>,
    mailbox: Arc<Mailbox>,
    tasks: JoinSet<()>,
}

struct OwnLane<J> {
    shared: SharedLane,
    queued: VecDeque<(J, Option<Reservation>)>,
    started: usize,
    /// One for each started job except the first.
    places: Vec<OwnedSemaphorePermit>,
}

impl<J: Job> DiskQueue<J> {
    /// Creates the queue of the connection that owns `mailbox`.
    pub fn new(pool: &DiskPool, mailbox: Arc<Mailbox>) -> DiskQueue<J> {
        let lane = |shared| OwnLane { shared, queued: VecDeque::new(), started: 0, places: Vec::new() };
        DiskQueue {
            lanes: pool.lanes.clone().map(lane),
            queued_bytes: pool.queued_bytes.clone(),
            over_budget: 0,
            finished: Arc::default(),
            mailbox,
            tasks: JoinSet::new(),
        }
    }

    /// Adds a job. The connection gets one `Wake::Disk` when it has finished.
    pub fn push(&mut self, need: DiskNeed, job: J) {
        let memory = self.queued_bytes.reserve(JOB_BYTES + need.bytes).ok();
        self.over_budget += usize::from(memory.is_none());
        self.lanes[need.lane as usize].queued.push_back((job, memory));
        self.start_queued();
    }

    /// Returns the job that has finished first. Call [`DiskQueue::start_queued`] when its result has been used.
    pub fn take_finished(&mut self) -> Option<J> {
        while self.tasks.try_join_next().is_some() {}

        let (lane, job) = self.finished.lock().pop_front()?;
        let own = &mut self.lanes[lane as usize];
        own.started -= 1;
        own.places.pop();
        Some(job)
    }

    /// Starts as many jobs as the limits allow.
    pub fn start_queued(&mut self) {
        for lane in [Lane::Consumers, Lane::Lookups] {
            while let Some((job, memory)) = self.lanes[lane as usize].next_to_start() {
                self.over_budget -= usize::from(memory.is_none());
                self.start(lane, job);
            }
        }
    }

    /// Returns whether the connection may read more requests.
    pub fn has_room(&self) -> bool {
        self.over_budget == 0 && self.lanes.iter().all(|lane| lane.queued.len() < MAX_QUEUED)
    }

    /// Returns whether all jobs have been taken back.
    pub fn is_empty(&self) -> bool {
        self.lanes.iter().all(|lane| lane.started == 0 && lane.queued.is_empty())
    }

    fn start(&mut self, lane: Lane, job: J) {
        let threads = self.lanes[lane as usize].shared.threads.clone();
        let finished = self.finished.clone();
        let mailbox = self.mailbox.clone();

        self.tasks.spawn(async move {
            // A panic ends only the connection, as it would on the connection's own task.
            let Some(job) = run(threads, job).await else { return mailbox.close() };
            finished.lock().push_back((lane, job));
            Wake::Disk.send(&mailbox);
        });
    }
}

impl<J: Job> OwnLane<J> {
    fn next_to_start(&mut self) -> Option<(J, Option<Reservation>)> {
        let (job, _) = self.queued.front()?;
        if self.started > 0 {
            if job.is_sequential() || self.started >= self.shared.per_connection {
                return None;
            }
            self.places.push(self.shared.places.clone().try_acquire_owned().ok()?);
        }

        self.started += 1;
        self.queued.pop_front()
    }
}

/// Runs a job as soon as it has its turn and a thread, unless its deadline has passed. Returns `None` if it has panicked.
async fn run<J: Job>(threads: Arc<Semaphore>, mut job: J) -> Option<J> {
    let deadline = job.deadline();
    let turn = OptionFuture::from(job.turn().map(Semaphore::acquire_owned));
    let permits = timeout_at(deadline.into(), async { (turn.await, threads.acquire_owned().await) }).await;
    if permits.is_err() || Instant::now() >= deadline {
        return Some(job);
    }

    // The permits go with the job, because a read continues when this task is cancelled.
    let running = spawn_blocking(move || {
        contain_blocking(|| job.run());
        (job, permits)
    });
    running.await.ok().map(|(job, _permits)| job)
}
