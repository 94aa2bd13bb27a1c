//! Long-polls each cluster's controllers and triggers a reconcile when their state changes. Services are then
//! redirected as soon as a master is replaced, whereas Kubernetes needs almost a minute to detect a lost node.
//!
//! Followers are polled too. A leader on a lost node leaves its poll open until the timeout, but a follower reports a
//! new revision as soon as it becomes the leader.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};

use crate::caches::ClusterKey;
use crate::members::{AdminPort, Members, ProbeResults, Probes};
use crate::queue::Queue;

/// Minimum time between polls, in case a request fails or returns immediately.
const MIN_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The admin port of each controller that responded, and the revision that it reported.
pub type Revisions = Vec<(AdminPort, u64)>;

/// Watches one cluster's controllers for state changes. Stops when dropped.
#[derive(Debug)]
pub struct ElectionWatcher {
    revisions: Revisions,
    task: JoinHandle<()>,
}

/// Why the polling of a controller ended.
enum Change {
    NewRevision,
    NoResponse,
}

/// Returns the revisions to watch, or `None` if no controller responded.
pub fn revisions(probes: &Probes, responses: &ProbeResults) -> Option<Revisions> {
    let revision = |(pod, port): &(String, Option<AdminPort>)| {
        Some((port.clone()?, responses.controllers.get(pod)?.known()?.revision))
    };
    Some(Revisions::from_iter(probes.controllers.iter().filter_map(revision))).filter(|all| !all.is_empty())
}

impl ElectionWatcher {
    /// Starts a task that queues the cluster once, when a controller reports a new revision or stops responding.
    pub fn start(
        revisions: Revisions,
        members: Arc<dyn Members>,
        queue: Arc<Queue>,
        key: ClusterKey,
    ) -> ElectionWatcher {
        let watched = revisions.clone();
        let task = tokio::spawn(async move {
            let polls = watched.iter().map(|(port, revision)| poll_until_change(&*members, port, *revision));
            match FuturesUnordered::from_iter(polls).next().await {
                Some(Change::NewRevision) => queue.enqueue_urgent(&key),
                Some(Change::NoResponse) => queue.enqueue(&key),
                None => {}
            }
        });

        ElectionWatcher { revisions, task }
    }

    /// Returns whether the task is still running for these controllers and revisions.
    pub fn is_watching(&self, revisions: &Revisions) -> bool {
        self.revisions == *revisions && !self.task.is_finished()
    }
}

impl Drop for ElectionWatcher {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn poll_until_change(members: &dyn Members, port: &AdminPort, revision: u64) -> Change {
    loop {
        let earliest = Instant::now() + MIN_POLL_INTERVAL;
        let latest = members.controller(port, Some(revision)).await.known().map(|response| response.revision);
        if latest.is_some_and(|latest| latest != revision) {
            return Change::NewRevision;
        }

        sleep_until(earliest).await;
        if latest.is_none() {
            return Change::NoResponse;
        }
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
    async fn cluster_is_queued_only_when_any_controller_has_a_new_revision_or_stops_responding() {
        let ports = [1, 2, 3].map(|port| AdminPort {
            address: ([127, 0, 0, 1], port).into(),
            token: Token(String::new()),
            caller: Default::default(),
        });
        let controllers = ports.iter().map(|port| (port.address.to_string(), Some(port.clone()))).collect();
        let probes = Probes { controllers, ..Probes::default() };
        let response = |port: &AdminPort, revision| {
            let is_leader = *port == ports[0];
            (port.address, ObservedController { revision, is_leader, ..ObservedController::default() })
        };
        for (port, next_revision) in ports.iter().flat_map(|port| [(port, Some(8)), (port, None)]) {
            let (members, queue, key) =
                (Arc::new(FakeMembers::default()), Arc::new(Queue::default()), ClusterKey::new("ns", "mq"));
            members.responses.lock().controllers = ports.iter().map(|port| response(port, 7)).collect();
            let revisions = revisions(&probes, &probes.run(&*members).await).unwrap();
            let _watcher = ElectionWatcher::start(revisions, members.clone(), queue.clone(), key.clone());
            assert!(timeout(Duration::from_secs(60), queue.next()).await.is_err());
            members.responses.lock().controllers.remove(&port.address);
            members.responses.lock().controllers.extend(next_revision.map(|next| response(port, next)));
            assert_eq!(timeout(Duration::from_secs(3), queue.next()).await, Ok(key), "{}", port.address);
        }
    }
}
