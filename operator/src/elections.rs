//! Long-polls the leader of each cluster's controllers and triggers a reconcile when its state changes. Services are
//! then redirected as soon as a master is replaced, whereas Kubernetes needs almost a minute to detect a lost node.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};

use crate::caches::ClusterKey;
use crate::members::{AdminPort, Members, ProbeResults, Probes};
use crate::queue::Queue;

/// Minimum time between polls, in case a request fails or returns immediately.
const MIN_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The controller leader's admin port, and the last revision that it reported.
pub type LeaderRevision = (AdminPort, u64);

/// Watches one cluster's controllers for state changes. Stops when dropped.
#[derive(Debug)]
pub struct ElectionWatcher {
    leader_revision: LeaderRevision,
    task: JoinHandle<()>,
}

/// Returns the controller that reports itself as the leader.
pub fn leader(probes: &Probes, responses: &ProbeResults) -> Option<LeaderRevision> {
    probes.controllers.iter().find_map(|(pod, port)| {
        let response = responses.controllers.get(pod)?.known().filter(|response| response.is_leader)?;
        Some((port.clone()?, response.revision))
    })
}

impl ElectionWatcher {
    /// Starts a task that queues the cluster once, when the leader reports a new revision or stops responding.
    pub fn start(
        leader_revision: LeaderRevision,
        members: Arc<dyn Members>,
        queue: Arc<Queue>,
        key: ClusterKey,
    ) -> ElectionWatcher {
        let (port, revision) = leader_revision.clone();
        let task = tokio::spawn(async move {
            loop {
                let earliest = Instant::now() + MIN_POLL_INTERVAL;
                let latest =
                    members.controller(&port, Some(revision)).await.known().map(|response| response.revision);
                if latest.is_some_and(|latest| latest != revision) {
                    return queue.enqueue_urgent(&key);
                }
                sleep_until(earliest).await;
                if latest.is_none() {
                    return queue.enqueue(&key);
                }
            }
        });
        ElectionWatcher { leader_revision, task }
    }

    /// Returns whether the task is still running for this leader and revision.
    pub fn is_watching(&self, leader_revision: &LeaderRevision) -> bool {
        self.leader_revision == *leader_revision && !self.task.is_finished()
    }
}

impl Drop for ElectionWatcher {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[cfg(test)]
mod tests {
    use planner::observed::ObservedController;
    use tokio::time::timeout;

    use super::*;
    use crate::members::Token;
    use crate::members::fake::FakeMembers;

    #[tokio::test(start_paused = true)]
    async fn cluster_is_queued_only_when_the_revision_changes_or_the_leader_stops_responding() {
        let port = AdminPort {
            address: ([127, 0, 0, 1], 1).into(),
            token: Token(String::new()),
            caller: Default::default(),
        };
        let response_at =
            |revision| (port.address, ObservedController { revision, ..ObservedController::default() });
        for next_revision in [Some(8), None] {
            let (members, queue, key) =
                (Arc::new(FakeMembers::default()), Arc::new(Queue::default()), ClusterKey::new("ns", "mq"));
            members.responses.lock().controllers = [response_at(7)].into();
            let _watcher =
                ElectionWatcher::start((port.clone(), 7), members.clone(), queue.clone(), key.clone());
            assert!(timeout(Duration::from_secs(60), queue.next()).await.is_err());
            members.responses.lock().controllers = next_revision.map(response_at).into_iter().collect();
            assert_eq!(timeout(Duration::from_secs(3), queue.next()).await, Ok(key));
        }
    }
}
