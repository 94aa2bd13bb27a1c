//! Long-polls a cluster's controllers and keeps their latest responses. The operator then knows at once that a master
//! was replaced, whereas Kubernetes needs almost a minute to detect a lost node.
//!
//! Each controller has its own poll, so none waits for an unreachable one. Followers are polled too. A leader on a lost
//! node leaves its poll open until the timeout, but a follower reports a new revision as soon as it becomes the leader.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use planner::observed::{Observation, ObservedController};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};

use crate::members::{AdminPort, Members};

/// Minimum time between polls, in case a request fails or returns immediately.
const MIN_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The same after a new revision. A failover is several revisions in quick succession.
const MIN_POLL_INTERVAL_AFTER_CHANGE: Duration = Duration::from_millis(50);
/// No controller has this revision, so a poll with it returns immediately.
const NO_REVISION: u64 = 0;

/// The latest response of each controller, by pod.
pub type Responses = BTreeMap<String, Observation<ObservedController>>;

/// Watches one cluster's controllers for state changes. Stops when dropped.
#[derive(Debug)]
pub struct ElectionWatcher {
    ports: BTreeMap<String, AdminPort>,
    responses: Arc<Mutex<Responses>>,
    task: JoinHandle<()>,
}

/// How the response of a controller differs from its previous one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    NewRevision,
    /// It has started or stopped responding.
    Reachability,
}

impl ElectionWatcher {
    /// Starts a task that polls the controllers, and calls `on_change` after it has stored a response that differs.
    pub fn start(
        ports: BTreeMap<String, AdminPort>,
        members: Arc<dyn Members>,
        on_change: impl Fn(Change) + Send + Sync + 'static,
    ) -> ElectionWatcher {
        let responses = Arc::new(Mutex::default());
        let poller = Poller { members, responses: Arc::clone(&responses), on_change };
        let polled = ports.clone();
        let task = tokio::spawn(async move {
            join_all(polled.iter().map(|(pod, port)| poller.run(pod, port))).await;
        });

        ElectionWatcher { ports, responses, task }
    }

    /// Returns whether it polls exactly these controllers, with these credentials.
    pub fn is_watching(&self, ports: &BTreeMap<String, AdminPort>) -> bool {
        self.ports == *ports
    }

    pub fn responses(&self) -> Responses {
        self.responses.lock().clone()
    }
}

impl Drop for ElectionWatcher {
    fn drop(&mut self) {
        self.task.abort();
    }
}

struct Poller<F> {
    members: Arc<dyn Members>,
    responses: Arc<Mutex<Responses>>,
    on_change: F,
}

impl<F: Fn(Change)> Poller<F> {
    async fn run(&self, pod: &str, port: &AdminPort) {
        let mut known = None;
        loop {
            let started = Instant::now();
            let response = self.members.controller(port, Some(known.unwrap_or(NO_REVISION))).await;
            let latest = response.known().map(|response| response.revision);
            self.responses.lock().insert(pod.to_owned(), response);

            let is_changed = latest != known;
            if is_changed {
                (self.on_change)(if known.and(latest).is_some() {
                    Change::NewRevision
                } else {
                    Change::Reachability
                });
            }
            known = latest;

            let interval = if is_changed { MIN_POLL_INTERVAL_AFTER_CHANGE } else { MIN_POLL_INTERVAL };
            sleep_until(started + interval).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;
    use crate::members::Token;
    use crate::members::fake::FakeMembers;

    #[tokio::test(start_paused = true)]
    async fn change_is_reported_only_when_any_controller_has_a_new_revision_or_stops_responding() {
        let ports = [1, 2, 3].map(|port| AdminPort {
            address: ([127, 0, 0, 1], port).into(),
            token: Token(String::new()),
            caller: Default::default(),
        });
        let by_pod = BTreeMap::from_iter(ports.iter().map(|port| (port.address.to_string(), port.clone())));
        let response = |port: &AdminPort, revision| {
            let is_leader = *port == ports[0];
            (port.address, ObservedController { revision, is_leader, ..ObservedController::default() })
        };

        let cases = [(Some(8), Change::NewRevision), (None, Change::Reachability)];
        for (port, (next_revision, expected)) in ports.iter().flat_map(|port| cases.map(|case| (port, case)))
        {
            let members = Arc::new(FakeMembers::default());
            members.responses.lock().controllers = ports.iter().map(|port| response(port, 7)).collect();
            let changes = Arc::new(Mutex::new(Vec::new()));
            let reported = Arc::clone(&changes);
            let watcher =
                ElectionWatcher::start(by_pod.clone(), members.clone(), move |it| reported.lock().push(it));
            sleep(Duration::from_secs(60)).await;
            assert_eq!(std::mem::take(&mut *changes.lock()), [Change::Reachability; 3]);

            members.responses.lock().controllers.remove(&port.address);
            members.responses.lock().controllers.extend(next_revision.map(|next| response(port, next)));
            sleep(Duration::from_secs(3)).await;
            assert_eq!(*changes.lock(), [expected], "{}", port.address);
            let stored =
                watcher.responses()[&port.address.to_string()].known().map(|response| response.revision);
            assert_eq!(stored, next_revision);
        }
    }
}
