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
const SHORTEST_PAUSE: Duration = Duration::from_millis(100);
/// Delay after the first failure. Doubles with each further failure.
const FIRST_BACKOFF: Duration = Duration::from_millis(500);
const LONGEST_BACKOFF: Duration = Duration::from_secs(30);

/// Clusters waiting to be reconciled. Each cluster is queued at most once.
#[derive(Debug, Default)]
pub struct Queue {
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct State {
    due: HashMap<ClusterKey, Instant>,
    running: HashSet<ClusterKey>,
    pauses: HashMap<ClusterKey, Pause>,
}

/// The earliest time of the next reconcile, and the number of consecutive failures.
#[derive(Debug, Clone, Copy)]
struct Pause {
    until: Instant,
    failures: u32,
}

/// The result of a reconcile, which determines when the next one runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ended {
    /// Reconcile again after this delay, or earlier if an event arrives.
    Again(Duration),
    /// Retry with exponential backoff. Only [`Queue::enqueue_urgent`] shortens the delay.
    Failed,
    /// The cluster has been deleted, so do not requeue it.
    Gone,
}

impl Queue {
    /// Queues a cluster, respecting its backoff.
    pub fn news(&self, key: &ClusterKey) {
        self.put(key, Instant::now());
    }

    /// Queues a cluster and resets its backoff. Used for changes by a user and for controller state changes.
    pub fn urgent(&self, key: &ClusterKey) {
        self.state.lock().pauses.remove(key);
        self.put(key, Instant::now());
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
    pub fn ended(&self, key: &ClusterKey, ended: Ended) {
        let jitter = rand::rng().random_range(0.0..1.0);
        self.state.lock().ended(key, ended, Instant::now(), jitter);
        self.changed.notify_one();
    }

    /// Returns the number of clusters that are due and not being reconciled.
    pub fn depth(&self) -> usize {
        let (state, now) = (self.state.lock(), Instant::now());
        state.due.iter().filter(|(key, at)| **at <= now && !state.running.contains(*key)).count()
    }
}

impl State {
    fn put(&mut self, key: &ClusterKey, at: Instant) {
        let at = self.pauses.get(key).map_or(at, |pause| at.max(pause.until));
        let due = self.due.entry(key.clone()).or_insert(at);
        *due = (*due).min(at);
    }

    /// Takes a cluster that is due. Otherwise returns when the next one is due, if any is queued.
    fn next(&mut self, now: Instant) -> Result<ClusterKey, Option<Instant>> {
        let waiting = self.due.iter().filter(|(key, _)| !self.running.contains(*key));
        let Some((key, at)) = waiting.min_by_key(|(_, at)| **at) else { return Err(None) };
        if *at > now {
            return Err(Some(*at));
        }
        let key = key.clone();
        self.due.remove(&key);
        self.running.insert(key.clone());
        Ok(key)
    }

    /// `jitter` is between 0 and 1.
    fn ended(&mut self, key: &ClusterKey, ended: Ended, now: Instant, jitter: f64) {
        self.running.remove(key);
        let failures = self.pauses.get(key).map_or(0, |pause| pause.failures);
        let (pause, failures, again) = match ended {
            Ended::Gone => {
                // An event that arrived in the meantime is for a new cluster with the same name, so it stays queued.
                self.pauses.remove(key);
                return;
            }
            // A little earlier, so that clusters that were looked at together are not for ever.
            Ended::Again(after) => (SHORTEST_PAUSE, 0, after.mul_f64(1.0 - 0.2 * jitter).max(SHORTEST_PAUSE)),
            Ended::Failed => {
                let longest =
                    FIRST_BACKOFF.saturating_mul(2_u32.saturating_pow(failures)).min(LONGEST_BACKOFF);
                let pause = longest.mul_f64(0.5 + 0.5 * jitter);
                (pause, failures.saturating_add(1), pause)
            }
        };
        let until = now + pause;
        self.pauses.insert(key.clone(), Pause { until, failures });
        if let Some(due) = self.due.get_mut(key) {
            *due = (*due).max(until);
        }
        self.put(key, now + again);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &str) -> ClusterKey {
        ClusterKey::new("ns", name)
    }

    #[test]
    fn a_cluster_is_looked_at_by_one_and_again_when_there_was_news() {
        let (mut state, now) = (State::default(), Instant::now());
        state.put(&key("a"), now);
        state.put(&key("a"), now);
        assert_eq!(state.next(now), Ok(key("a")));
        state.put(&key("a"), now);
        assert_eq!(state.next(now), Err(None));
        state.ended(&key("a"), Ended::Again(Duration::from_secs(10)), now, 0.0);
        assert_eq!(state.next(now), Err(Some(now + SHORTEST_PAUSE)));
        assert_eq!(state.next(now + SHORTEST_PAUSE), Ok(key("a")));
        state.ended(&key("a"), Ended::Again(Duration::from_secs(10)), now, 0.0);
        assert_eq!(state.next(now), Err(Some(now + Duration::from_secs(10))));
    }

    #[test]
    fn failures_are_further_and_further_apart_whatever_the_news() {
        let (mut state, mut now) = (State::default(), Instant::now());
        let mut pauses = Vec::new();
        for _ in 0..8 {
            state.put(&key("a"), now);
            assert_eq!(state.next(now), Ok(key("a")));
            state.ended(&key("a"), Ended::Failed, now, 1.0);
            state.put(&key("a"), now);
            let Err(Some(at)) = state.next(now) else { panic!("{state:?}") };
            pauses.push((at - now).as_millis());
            now = at;
        }
        assert_eq!(pauses, [500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
        assert_eq!(state.next(now), Ok(key("a")));
        state.ended(&key("a"), Ended::Again(Duration::ZERO), now, 1.0);
        assert_eq!(state.next(now), Err(Some(now + SHORTEST_PAUSE)));
    }

    #[test]
    fn jitter_shortens_a_pause_by_half_at_most() {
        let (mut state, now) = (State::default(), Instant::now());
        state.put(&key("a"), now);
        state.next(now).unwrap();
        state.ended(&key("a"), Ended::Failed, now, 0.0);
        assert_eq!(state.next(now), Err(Some(now + FIRST_BACKOFF / 2)));
    }

    #[tokio::test(start_paused = true)]
    async fn what_a_user_changes_is_looked_at_at_once_and_what_is_gone_never() {
        let queue = Queue::default();
        queue.news(&key("a"));
        queue.news(&key("b"));
        assert_eq!(queue.depth(), 2);
        for _ in 0..2 {
            let next = queue.next().await;
            queue.ended(&next, Ended::Failed);
        }
        queue.urgent(&key("a"));
        let before = Instant::now();
        assert_eq!(queue.next().await, key("a"));
        assert_eq!(Instant::now(), before);
        queue.ended(&key("a"), Ended::Gone);
        assert_eq!(queue.next().await, key("b"));
        queue.ended(&key("b"), Ended::Gone);
        assert_eq!(queue.depth(), 0);
        assert!(tokio::time::timeout(Duration::from_secs(3_600), queue.next()).await.is_err());
    }
}
