//! The work queue of clusters to reconcile. Different clusters are reconciled concurrently, but each by only one worker
//! at a time. Failures are retried with exponential backoff.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use parking_lot::Mutex;
use rand::Rng;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::caches::ClusterKey;

/// Minimum time between two reconciles of a cluster, so that a burst of events causes one reconcile.
const MIN_INTERVAL: Duration = Duration::from_millis(100);
/// Delay after the first failure. Doubles with each further failure.
const INITIAL_BACKOFF: Duration = Duration::from_millis(500);
const MAX_BACKOFF: Duration = Duration::from_secs(30);

/// Clusters waiting to be reconciled. Each cluster is queued at most once.
#[derive(Debug, Default)]
pub struct Queue {
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct State {
    due: HashMap<ClusterKey, Instant>,
    /// The queued clusters that go before all others.
    first: HashSet<ClusterKey>,
    running: HashSet<ClusterKey>,
    backoffs: HashMap<ClusterKey, Backoff>,
}

/// The earliest time of the next reconcile, and the number of consecutive failures.
#[derive(Debug, Clone, Copy)]
struct Backoff {
    until: Instant,
    failures: u32,
}

/// The result of a reconcile, which determines when the next one runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReconcileResult {
    /// Reconcile again after this delay, or earlier if an event arrives.
    RequeueAfter(Duration),
    /// Retry with exponential backoff. Only [`Queue::enqueue_urgent`] and [`Queue::enqueue_first`] shorten the delay.
    Failed,
    /// The cluster has been deleted, so do not requeue it.
    Done,
}

impl Queue {
    /// Queues a cluster, respecting its backoff.
    pub fn enqueue(&self, key: &ClusterKey) {
        self.put(key, Instant::now());
    }

    /// Queues a cluster and resets its backoff. Used for changes by a user.
    pub fn enqueue_urgent(&self, key: &ClusterKey) {
        self.state.lock().backoffs.remove(key);
        self.put(key, Instant::now());
    }

    /// Queues a cluster ahead of those that are waiting, and resets its backoff. Used for controller state changes.
    pub fn enqueue_first(&self, key: &ClusterKey) {
        let mut state = self.state.lock();
        state.backoffs.remove(key);
        state.first.insert(key.clone());
        state.put(key, Instant::now());
        self.changed.notify_one();
    }

    fn put(&self, key: &ClusterKey, at: Instant) {
        self.state.lock().put(key, at);
        self.changed.notify_one();
    }

    /// Waits for the next cluster that is due and not being reconciled. The caller must call [`Queue::finish`]
    /// afterwards. Cancel safe.
    pub async fn next(&self) -> ClusterKey {
        loop {
            let next = self.state.lock().next(Instant::now());
            match next {
                Ok(key) => {
                    // Wake another worker, because more clusters may be due.
                    self.changed.notify_one();
                    return key;
                }
                Err(None) => self.changed.notified().await,
                Err(Some(at)) => {
                    let _ = tokio::time::timeout_at(at, self.changed.notified()).await;
                }
            }
        }
    }

    /// Records the result of a reconcile and schedules the next one.
    pub fn finish(&self, key: &ClusterKey, result: ReconcileResult) {
        let jitter = rand::rng().random_range(0.0..1.0);
        self.state.lock().finish(key, result, Instant::now(), jitter);
        self.changed.notify_one();
    }

    /// Returns the number of clusters that are due and not being reconciled.
    pub fn depth(&self) -> usize {
        let state = self.state.lock();
        let now = Instant::now();
        state.due.iter().filter(|(key, at)| **at <= now && !state.running.contains(*key)).count()
    }
}

impl State {
    fn put(&mut self, key: &ClusterKey, at: Instant) {
        let at = self.backoffs.get(key).map_or(at, |pause| at.max(pause.until));
        let due = self.due.entry(key.clone()).or_insert(at);
        *due = (*due).min(at);
    }

    /// Takes a cluster that is due. Otherwise returns when the next one is due, if any is queued.
    fn next(&mut self, now: Instant) -> Result<ClusterKey, Option<Instant>> {
        let waiting = self.due.iter().filter(|(key, _)| !self.running.contains(*key));
        let goes_first = |key, at: &Instant| *at <= now && self.first.contains(key);
        let next = waiting.min_by_key(|(key, at)| (!goes_first(*key, at), **at));
        let Some((key, at)) = next else { return Err(None) };
        if *at > now {
            return Err(Some(*at));
        }
        let key = key.clone();
        self.due.remove(&key);
        self.first.remove(&key);
        self.running.insert(key.clone());
        Ok(key)
    }

    /// `jitter` is between 0 and 1.
    fn finish(&mut self, key: &ClusterKey, result: ReconcileResult, now: Instant, jitter: f64) {
        self.running.remove(key);

        let failures = self.backoffs.get(key).map_or(0, |pause| pause.failures);
        let (pause, failures, requeue_after) = match result {
            ReconcileResult::Done => {
                // An event that arrived in the meantime is for a new cluster with the same name, so it stays queued.
                self.backoffs.remove(key);
                return;
            }
            // Jitter spreads out clusters that were reconciled at the same time.
            ReconcileResult::RequeueAfter(after) => {
                (MIN_INTERVAL, 0, after.mul_f64(1.0 - 0.2 * jitter).max(MIN_INTERVAL))
            }
            ReconcileResult::Failed => {
                let max_delay =
                    INITIAL_BACKOFF.saturating_mul(2_u32.saturating_pow(failures)).min(MAX_BACKOFF);
                let pause = max_delay.mul_f64(0.5 + 0.5 * jitter);
                (pause, failures.saturating_add(1), pause)
            }
        };

        let until = now + pause;
        self.backoffs.insert(key.clone(), Backoff { until, failures });
        if let Some(due) = self.due.get_mut(key) {
            *due = (*due).max(until);
        }
        self.put(key, now + requeue_after);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &str) -> ClusterKey {
        ClusterKey::new("ns", name)
    }

    #[test]
    fn cluster_is_reconciled_by_one_worker_and_requeued_after_an_event() {
        let (mut state, now) = (State::default(), Instant::now());
        state.put(&key("a"), now);
        state.put(&key("a"), now);
        assert_eq!(state.next(now), Ok(key("a")));
        state.put(&key("a"), now);
        assert_eq!(state.next(now), Err(None));
        state.finish(&key("a"), ReconcileResult::RequeueAfter(Duration::from_secs(10)), now, 0.0);
        assert_eq!(state.next(now), Err(Some(now + MIN_INTERVAL)));
        assert_eq!(state.next(now + MIN_INTERVAL), Ok(key("a")));
        state.finish(&key("a"), ReconcileResult::RequeueAfter(Duration::from_secs(10)), now, 0.0);
        assert_eq!(state.next(now), Err(Some(now + Duration::from_secs(10))));
    }

    #[tokio::test(start_paused = true)]
    async fn cluster_with_an_election_overtakes_those_that_wait_once() {
        let queue = Queue::default();
        for is_election in [true, false] {
            queue.enqueue(&key("waits"));
            tokio::time::advance(Duration::from_secs(1)).await;
            if is_election {
                queue.enqueue_first(&key("elects"))
            } else {
                queue.enqueue(&key("elects"))
            }

            let order = [queue.next().await, queue.next().await];
            assert_eq!(order[0], key(if is_election { "elects" } else { "waits" }));
            order.iter().for_each(|key| queue.finish(key, ReconcileResult::Done));
        }
    }

    #[test]
    fn backoff_grows_regardless_of_events() {
        let (mut state, mut now) = (State::default(), Instant::now());
        let mut pauses = Vec::new();
        for _ in 0..8 {
            state.put(&key("a"), now);
            assert_eq!(state.next(now), Ok(key("a")));
            state.finish(&key("a"), ReconcileResult::Failed, now, 1.0);
            state.put(&key("a"), now);
            let Err(Some(at)) = state.next(now) else { panic!("{state:?}") };
            pauses.push((at - now).as_millis());
            now = at;
        }
        assert_eq!(pauses, [500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
        assert_eq!(state.next(now), Ok(key("a")));
        state.finish(&key("a"), ReconcileResult::RequeueAfter(Duration::ZERO), now, 1.0);
        assert_eq!(state.next(now), Err(Some(now + MIN_INTERVAL)));
    }

    #[test]
    fn jitter_shortens_the_backoff_by_at_most_half() {
        let (mut state, now) = (State::default(), Instant::now());
        state.put(&key("a"), now);
        state.next(now).unwrap();
        state.finish(&key("a"), ReconcileResult::Failed, now, 0.0);
        assert_eq!(state.next(now), Err(Some(now + INITIAL_BACKOFF / 2)));
    }

    #[tokio::test(start_paused = true)]
    async fn urgent_enqueue_skips_backoff_and_deleted_cluster_is_not_requeued() {
        let queue = Queue::default();
        queue.enqueue(&key("a"));
        queue.enqueue(&key("b"));
        assert_eq!(queue.depth(), 2);
        for _ in 0..2 {
            let next = queue.next().await;
            queue.finish(&next, ReconcileResult::Failed);
        }
        queue.enqueue_urgent(&key("a"));
        let before = Instant::now();
        assert_eq!(queue.next().await, key("a"));
        assert_eq!(Instant::now(), before);
        queue.finish(&key("a"), ReconcileResult::Done);
        assert_eq!(queue.next().await, key("b"));
        queue.finish(&key("b"), ReconcileResult::Done);
        assert_eq!(queue.depth(), 0);
        assert!(tokio::time::timeout(Duration::from_secs(3_600), queue.next()).await.is_err());
    }
}
