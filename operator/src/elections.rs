//! Long-polls the leader of each cluster's controllers and triggers a reconcile when its state changes. Services are
//! then redirected as soon as a master is replaced, whereas Kubernetes needs almost a minute to detect a lost node.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};

use crate::caches::ClusterKey;
use crate::members::{AdminPort, Answers, Members, Questions};
use crate::queue::Queue;

/// Minimum time between polls, in case a request fails or returns immediately.
const SHORTEST_HOLD: Duration = Duration::from_secs(1);

/// The controller leader's admin port, and the last revision that it reported.
pub type Heard = (AdminPort, u64);

/// Watches one cluster's controllers for state changes. Stops when dropped.
#[derive(Debug)]
pub struct Listener {
    heard: Heard,
    task: JoinHandle<()>,
}

/// Returns the controller that reports itself as the leader.
pub fn leader(questions: &Questions, answers: &Answers) -> Option<Heard> {
    questions.controllers.iter().find_map(|(pod, at)| {
        let answer = answers.controllers.get(pod)?.known().filter(|answer| answer.leads)?;
        Some((at.clone()?, answer.revision))
    })
}

impl Listener {
    /// Queues the cluster once, when the leader has something else to say or answers no more.
    pub fn start(heard: Heard, members: Arc<dyn Members>, queue: Arc<Queue>, key: ClusterKey) -> Listener {
        let (at, revision) = heard.clone();
        let task = tokio::spawn(async move {
            loop {
                let earliest = Instant::now() + SHORTEST_HOLD;
                let said =
                    members.controller(&at, Some(revision)).await.known().map(|answer| answer.revision);
                if said.is_some_and(|said| said != revision) {
                    return queue.urgent(&key);
                }
                sleep_until(earliest).await;
                if said.is_none() {
                    return queue.news(&key);
                }
            }
        });
        Listener { heard, task }
    }

    /// Returns whether the task is still running for this leader and revision.
    pub fn waits_after(&self, heard: &Heard) -> bool {
        self.heard == *heard && !self.task.is_finished()
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[cfg(test)]
mod tests {
    use planner::facts::ControllerFacts;
    use tokio::time::timeout;

    use super::*;
    use crate::members::Token;
    use crate::members::fake::Fake;

    #[tokio::test(start_paused = true)]
    async fn a_cluster_is_queued_when_its_controllers_have_news_or_fall_silent_and_not_before() {
        let at = AdminPort {
            address: ([127, 0, 0, 1], 1).into(),
            token: Token(String::new()),
            caller: Default::default(),
        };
        let says = |revision| (at.address, ControllerFacts { revision, ..ControllerFacts::default() });
        for then in [Some(8), None] {
            let (members, queue, key) =
                (Arc::new(Fake::default()), Arc::new(Queue::default()), ClusterKey::new("ns", "mq"));
            members.says.lock().controllers = [says(7)].into();
            let _listener = Listener::start((at.clone(), 7), members.clone(), queue.clone(), key.clone());
            assert!(timeout(Duration::from_secs(60), queue.next()).await.is_err());
            members.says.lock().controllers = then.map(says).into_iter().collect();
            assert_eq!(timeout(Duration::from_secs(3), queue.next()).await, Ok(key));
        }
    }
}
