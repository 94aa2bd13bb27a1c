//! Hands a suspended request to the [disk pool](crate::log::disk_pool) and takes it back. The pool produces the whole
//! response, so a request completes even if the page cache keeps nothing.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Semaphore;

use super::{PendingResponses, Polled, Waiter};
use crate::base::error::{Medium, ResponseError};
use crate::base::tenant::Tenant;
use crate::log::disk_pool::{DiskNeed, DiskQueue, Job};
use crate::messaging::response::{HandlerResult, SuspendedRequest};
use crate::server::broker::Broker;
use crate::server::handlers::pull_message::{self, Allowed, Buffers, Outcome};

/// How long a request may wait for a thread after its own timeout. No client waits longer for a response.
const MAX_DISK_WAIT: Duration = Duration::from_secs(30);

/// A request in the pool. Nothing else wakes it or times it out meanwhile.
pub(super) struct DiskJob {
    broker: Arc<Broker>,
    waiter: Waiter,
    /// Only for pulls.
    allowed: Allowed,
    result: Attempt,
}

enum Attempt {
    NotRun,
    /// The request has to wait for something other than the disk.
    Waiting,
    /// The request needs another attempt in the pool.
    Again(DiskNeed),
    /// With the encoded response, if the outcome has one.
    Pull(Outcome, Vec<u8>),
    Other(Result<HandlerResult, ResponseError>),
}

impl Job for DiskJob {
    fn run(&mut self) {
        self.result = Tenant::scope(self.waiter.tenant.clone(), || self.attempt());
    }

    fn deadline(&self) -> Instant {
        self.waiter.deadline + MAX_DISK_WAIT
    }

    fn turn(&self) -> Option<Arc<Semaphore>> {
        match &self.waiter.inner {
            SuspendedRequest::Pull(_) => None,
            SuspendedRequest::Other(other) => other.disk_turn(),
        }
    }

    /// Concurrent requests would all pass the check of the quota before the first one is charged.
    fn is_sequential(&self) -> bool {
        self.waiter.meter.is_some()
    }
}

impl DiskJob {
    fn attempt(&mut self) -> Attempt {
        let DiskJob { broker, waiter, allowed, .. } = self;
        if let Err(denied) = waiter.check_access(broker) {
            return Attempt::Other(Err(denied));
        }
        if waiter.check_throttled() {
            return Attempt::Waiting;
        }

        match &mut waiter.inner {
            SuspendedRequest::Pull(pull) => {
                let mut response = Vec::new();
                let buffers =
                    Buffers { memory: &waiter.memory, entries: &mut Vec::new(), out: &mut response };
                let outcome = pull_message::respond(broker, &waiter.caller, pull, *allowed, buffers);
                Attempt::Pull(outcome, response)
            }
            SuspendedRequest::Other(other) => match other.poll_blocking(&waiter.memory) {
                Some(result) => Attempt::Other(result),
                None => other.disk_need().map_or(Attempt::Waiting, Attempt::Again),
            },
        }
    }
}

impl PendingResponses {
    /// Queues a request that is not registered anywhere. Unless a pull `may_wait`, it gets a response from this attempt.
    #[cold]
    pub(super) fn wait_for_disk(&mut self, mut waiter: Waiter, need: DiskNeed, may_wait: bool) {
        // The queue can be long, and the attempt in the pool claims again.
        waiter.memory.release_unless_awaited();

        let allowed = Allowed { block: true, ..self.allowed(&waiter, may_wait) };
        let job = DiskJob { broker: self.broker.clone(), waiter, allowed, result: Attempt::NotRun };

        let new = || Box::new(DiskQueue::new(&self.broker.disk_pool, self.peer.mailbox.clone()));
        self.disk.get_or_insert_with(new).push(need, job);
    }

    /// Continues the request that the pool has finished first.
    pub fn on_disk_finished(&mut self, out: &mut Vec<u8>) {
        let Some(job) = self.disk.as_mut().and_then(|disk| disk.take_finished()) else { return };
        Tenant::scope(job.waiter.tenant.clone(), || self.on_attempt(job.waiter, job.result, out));

        self.disk.take_if(|disk| disk.is_empty());
        if let Some(disk) = &mut self.disk {
            disk.start_queued();
        }
    }

    fn on_attempt(&mut self, mut waiter: Waiter, attempt: Attempt, out: &mut Vec<u8>) {
        let Waiter { caller, received_at, .. } = waiter;
        if let Err(denied) = waiter.check_access(&self.broker) {
            return self.reject(&caller, &denied, received_at, out);
        }

        match attempt {
            Attempt::NotRun => self.reject(&caller, &ResponseError::pending(Medium::Disk), received_at, out),
            Attempt::Again(need) => self.wait_for_disk(waiter, need, true),
            Attempt::Waiting => self.suspend_or_time_out(waiter, Instant::now(), out),
            Attempt::Pull(outcome, response) => {
                match self.on_pull_outcome(&mut waiter, outcome, response.len()) {
                    Polled::Done => {
                        out.extend_from_slice(&response);
                        self.cover(&mut waiter.memory);
                    }
                    Polled::Waiting | Polled::NeedsDisk(_) => {
                        self.suspend_or_time_out(waiter, Instant::now(), out)
                    }
                }
            }
            Attempt::Other(result) => {
                self.cover(&mut waiter.memory);
                self.respond_metered(caller, received_at, waiter.meter, result, out);
            }
        }
    }
}
