//! Decides when this node may start an election. openraft's own timer is fixed, and it has no pre-vote, so a follower
//! that did not run for a moment would depose a working leader.
//!
//! That timer is therefore disabled until the leader has been quiet for the time in [`super::timing`], and a majority
//! has no leader either. Normally both hold before the timer expires, so they delay nothing.

use std::collections::BTreeSet;
use std::time::Instant;

use remoting::pauses::Wait;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::network::{Introduction, Network};
use super::timing::CHECK_INTERVAL;
use super::{Metrics, Node, NodeId};

/// Enables and disables elections until the node stops.
pub async fn run(node: &Node) {
    let mut observer = Observer { node, metrics: node.metrics.clone(), checked_at: Instant::now() };
    loop {
        node.raft.runtime_config().elect(false);
        let quiet_since = observer.until_election_is_due().await;

        let stand = async {
            until_majority_lacks_leader(node).await;
            node.raft.runtime_config().elect(true);
            std::future::pending().await
        };
        tokio::select! {
            biased;
            () = observer.until_quiet_ends(quiet_since) => {}
            () = stand => {}
        }
    }
}

/// Keeps the node's [`super::timing::Timing`] up to date.
struct Observer<'a> {
    node: &'a Node,
    metrics: watch::Receiver<Metrics>,
    checked_at: Instant,
}

impl Observer<'_> {
    /// Returns since when the leader has been quiet.
    async fn until_election_is_due(&mut self) -> Instant {
        let random = rand::random();
        loop {
            self.check().await;

            let status = self.node.raft_status();
            let is_alone = self.metrics.borrow().membership_config.membership().voter_ids().count() == 1;
            let timing = self.node.network.timing.lock();
            let is_due = is_alone || timing.is_election_due(random, Instant::now());
            if status.is_voter && !status.is_leader && is_due {
                return timing.quiet_since();
            }
        }
    }

    /// Completes when a leader is heard or another term begins.
    async fn until_quiet_ends(&mut self, quiet_since: Instant) {
        while self.node.network.timing.lock().quiet_since() == quiet_since {
            self.check().await;
        }
    }

    async fn check(&mut self) {
        let limit = self.node.network.timing.lock().check_timeout(Instant::now());
        let wait = Wait::new(self.checked_at, self.checked_at + limit);
        if let Ok(Err(_stopped)) = timeout(limit, self.metrics.changed()).await {
            std::future::pending::<()>().await;
        }

        let now = Instant::now();
        let metrics = self.metrics.borrow();
        let majority = self.node.majority_contact(&metrics, now);

        let mut timing = self.node.network.timing.lock();
        timing.on_wake(wait, now);
        timing.on_gap(std::mem::replace(&mut self.checked_at, now), now);
        timing.on_term(metrics.current_term, now);
        if let Some(at) = majority.filter(|_| metrics.state.is_leader()) {
            timing.on_contact(metrics.current_term, at, now);
        }
    }
}

async fn until_majority_lacks_leader(node: &Node) {
    let own = node.disk.node_id;
    let stored = node.metrics.borrow().membership_config.clone();
    let membership = stored.membership();

    let others = membership.nodes().filter(|(id, _)| **id != own);
    let mut answers: JoinSet<_> =
        others.map(|(id, peer)| until_lacks_leader(node.network.clone(), *id, peer.addr.clone())).collect();

    let mut agreed = BTreeSet::from([own]);
    while !membership
        .get_joint_config()
        .iter()
        .all(|voters| 2 * voters.intersection(&agreed).count() > voters.len())
    {
        let Some(Ok(id)) = answers.join_next().await else { return };
        agreed.insert(id);
    }
}

async fn until_lacks_leader(network: Network, id: NodeId, address: String) -> NodeId {
    loop {
        match network.introduction_of(id, &address).await {
            Ok(Introduction { id: found, is_leader: false, expects_leader: false, .. }) if found == id => {
                return id;
            }
            _ => sleep(CHECK_INTERVAL).await,
        }
    }
}
