//! Limits how many reconciles work at a time, without counting those that only wait for an unreachable member.
//!
//! A probe of such a member takes its whole timeout, and a lost node has members of many clusters. If those probes held
//! their workers, every other cluster would wait for them.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use daemon::signals::Shutdown;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;

use crate::caches::ClusterKey;
use crate::queue::{Queue, ReconcileResult};

/// Members that run respond sooner than this. Waiting for them holds the worker, which limits the memory in use.
const MEMBER_WAIT: Duration = Duration::from_millis(100);

/// The sizes of a set of [`Workers`].
#[derive(Debug, Clone, Copy)]
pub struct Capacity {
    /// Reconciles that work at the same time. At least two, because [`Workers::serve`] keeps one worker ready.
    pub working: usize,
    /// Reconciles that may wait without a worker. Further ones keep theirs.
    pub waiting: usize,
}

/// A set of workers. Clones share them.
#[derive(Debug, Clone)]
pub struct Workers {
    working: Arc<Semaphore>,
    waiting: Arc<Semaphore>,
}

/// The right to work. Dropping it frees the worker.
#[derive(Debug)]
pub struct Worker {
    workers: Workers,
    permit: Option<OwnedSemaphorePermit>,
}

impl Workers {
    pub fn new(capacity: Capacity) -> Workers {
        Workers {
            working: Arc::new(Semaphore::new(capacity.working)),
            waiting: Arc::new(Semaphore::new(capacity.waiting)),
        }
    }

    /// Waits for a free worker. Callers are served in order.
    pub async fn acquire(&self) -> Worker {
        Worker { workers: self.clone(), permit: Some(permit(&self.working).await) }
    }

    /// Runs `reconcile` for each cluster of the queue until shutdown, and then waits for those in progress. A cluster
    /// stays in the queue until a worker is free, so the queue's order applies.
    pub async fn serve<F>(
        &self,
        queue: &Arc<Queue>,
        shutdown: &Shutdown,
        reconcile: impl Fn(ClusterKey, Worker) -> F,
    ) where
        F: Future<Output = ReconcileResult> + Send + 'static,
    {
        let mut running = JoinSet::new();
        loop {
            let (worker, key) = tokio::select! {
                () = shutdown.wait() => break,
                next = async { (self.acquire().await, queue.next().await) } => next,
            };

            let queue = queue.clone();
            let result = reconcile(key.clone(), worker);
            running.spawn(async move { queue.finish(&key, result.await) });
            while running.try_join_next().is_some() {}
        }

        running.join_all().await;
    }
}

impl Worker {
    /// Awaits calls to members. If they are slow, another reconcile gets the worker until they have ended.
    pub async fn wait_for<T>(&mut self, calls: impl Future<Output = T>) -> T {
        self.release_after(MEMBER_WAIT, calls).await
    }

    /// Sleeps while another reconcile has the worker.
    pub async fn sleep(&mut self, time: Duration) {
        self.release_after(Duration::ZERO, tokio::time::sleep(time)).await;
    }

    async fn release_after<T>(&mut self, delay: Duration, wait: impl Future<Output = T>) -> T {
        let mut wait = pin!(wait);
        let may_release = async {
            tokio::time::sleep(delay).await;
            permit(&self.workers.waiting).await
        };
        let _waiting = tokio::select! {
            biased;
            result = &mut wait => return result,
            waiting = may_release => waiting,
        };

        self.permit = None;
        let result = wait.await;
        self.permit = Some(permit(&self.workers.working).await);
        result
    }
}

async fn permit(semaphore: &Arc<Semaphore>) -> OwnedSemaphorePermit {
    semaphore.clone().acquire_owned().await.expect("the semaphore is never closed")
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use tokio::time::{Instant, sleep};

    use super::*;

    /// Returns how long it takes until twelve reconciles with two workers have each waited for `probe`.
    async fn duration(waiting: usize, probe: Duration) -> Duration {
        let workers = Workers::new(Capacity { working: 2, waiting });
        let started = Instant::now();
        join_all((0..12).map(async |_| workers.acquire().await.wait_for(sleep(probe)).await)).await;
        started.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn only_slow_calls_release_their_worker_and_only_while_there_is_room_to_wait() {
        let fast = MEMBER_WAIT / 2;
        let slow = Duration::from_secs(2);
        assert_eq!(duration(12, fast).await, 6 * fast);
        assert_eq!(duration(12, slow).await, 5 * MEMBER_WAIT + slow);
        assert_eq!(duration(0, slow).await, 6 * slow);
    }
}
