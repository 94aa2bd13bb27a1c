//! Reconciles the Raft membership with `controllerPeers`. The leader changes one member at a time and never risks its
//! majority.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::time::{Duration, Instant};

use openraft::{BasicNode, ChangeMembers};
use protocol::bodies::controller_status::Peer;
use remoting::resolver;
use tracing::{debug, info, warn};

use super::network::Introduction;
use super::timing::TICK_TIMEOUT;
use super::{Node, NodeId};

/// Raft's activity starts a round, but not sooner than this after the previous one.
const MIN_INTERVAL: Duration = Duration::from_millis(150);

type Change = ChangeMembers<NodeId, BasicNode>;

/// Reconciles the membership until the node stops.
pub async fn reconcile_membership(node: &Node) {
    let mut warnings = BTreeSet::new();
    let mut activity = node.activity();
    loop {
        let ended = Instant::now();
        let is_due = async { activity.wait_for(|_| ended.elapsed() >= MIN_INTERVAL).await.is_ok() };
        if tokio::time::timeout(TICK_TIMEOUT, is_due).await == Ok(false) {
            // Raft has stopped, which ends the process.
            std::future::pending::<()>().await;
        }

        keep_resolved(node);
        discover_addresses(node).await;
        while let Some(change) = next_change(node, &mut warnings).await {
            match tokio::time::timeout(
                node.commit_timeout(),
                node.raft.change_membership(change.clone(), false),
            )
            .await
            {
                Ok(Ok(_)) => info!("Raft group changed: {change:016x?}"),
                failed => {
                    debug!("Raft group not changed, trying again: {failed:?}");
                    break;
                }
            }
        }
    }
}

/// Keeps the names of all peers resolved. A follower has no connection to the others until it needs their votes.
fn keep_resolved(node: &Node) {
    node.settings.live().peers.iter().for_each(|address| resolver::keep(address));
    node.peers().iter().for_each(|peer| resolver::keep(&peer.address));
}

/// Discovers the current addresses of peers. Only a leader can commit new addresses, and if most addresses changed at
/// once, there is no leader until the nodes find each other.
async fn discover_addresses(node: &Node) {
    let live = node.settings.live();
    if node.peers().iter().any(|peer| !live.peers.contains(&peer.address))
        || node.raft_status().is_voter && node.leader().is_none()
    {
        node.network.introductions(&live.peers).await;
    }
}

async fn next_change(node: &Node, warnings: &mut BTreeSet<String>) -> Option<Change> {
    let raft = node.raft_status();
    if !raft.is_leader || !raft.is_voter || raft.quorum_age >= node.peer_timeout() {
        return None;
    }

    // A change of voters takes two log entries, and the leader that started it may have failed after the first.
    if let [_, target] = node.metrics.borrow().membership_config.membership().get_joint_config().as_slice() {
        return Some(Change::ReplaceAllVoters(target.clone()));
    }

    let found = discover(node, warnings).await;
    decide(node.disk.node_id, &node.settings.live().peers, &node.members(), &found)
}

/// Returns the node id at each listed address, or nothing if every address already has a caught-up member. Warns once
/// about each controller that cannot join.
async fn discover(node: &Node, warnings: &mut BTreeSet<String>) -> BTreeMap<String, NodeId> {
    let peers = node.peers();
    let live = node.settings.live();
    let all_respond = live.peers.iter().all(|address| {
        let there: Vec<_> = peers.iter().filter(|peer| peer.address == *address).collect();
        matches!(there[..], [only] if only.caught_up)
    });
    let mut found = BTreeMap::new();
    let before = std::mem::take(warnings);
    if all_respond {
        return found;
    }

    for (address, response) in node.network.introductions(&live.peers).await {
        match response {
            Ok(Introduction { raft_group: Some(remote), .. }) if Some(&remote) != node.disk.group_id() => {
                let group = remote.identity;
                warnings.insert(format!(
                    "{address} is in another Raft group, {group}; empty its store to let it join"
                ));
            }
            Ok(introduction) => _ = found.insert(address, introduction.id),
            Err(e) if e.kind() == ErrorKind::PermissionDenied => {
                _ = warnings.insert(format!("{address} rejected the request: {e}"))
            }
            Err(_) => _ = warnings.insert(format!("{address} does not respond")),
        }
    }

    for warning in warnings.difference(&before) {
        warn!("controller {warning}");
    }
    found
}

fn decide(
    own: NodeId,
    listed: &[String],
    members: &BTreeMap<NodeId, Peer>,
    found: &BTreeMap<String, NodeId>,
) -> Option<Change> {
    if listed.is_empty() {
        return None;
    }

    let is_listed = |peer: &Peer| listed.contains(&peer.address);
    let is_replaced = |id: NodeId, peer: &Peer| found.get(&peer.address).is_some_and(|there| *there != id);
    for (address, id) in found.iter().filter(|(address, _)| listed.contains(address)) {
        let node = BTreeMap::from([(*id, BasicNode::new(address))]);
        match members.get(id) {
            None => return Some(Change::AddNodes(node)),
            Some(peer) if !is_listed(peer) || is_replaced(*id, peer) => return Some(Change::SetNodes(node)),
            Some(_) => {}
        }
    }

    let voters = || members.iter().filter(|(_, peer)| peer.voter);
    // Remove unlisted voters only when every listed address has a voter, so that a typo in the list removes no node.
    let all_vote = listed.iter().all(|address| voters().any(|(_, peer)| peer.address == *address));
    let can_spare = |id: NodeId| {
        2 * voters().filter(|(other, peer)| **other != id && peer.caught_up).count() >= voters().count()
    };

    let mut ordered: Vec<_> = members.iter().collect();
    ordered.sort_by_key(|(id, peer)| (**id == own, peer.caught_up));
    ordered.into_iter().find_map(|(&id, peer)| {
        let one = BTreeSet::from([id]);
        let is_replaced = is_replaced(id, peer);
        if peer.voter {
            let is_unwanted = is_replaced || !is_listed(peer) && all_vote;
            (is_unwanted && can_spare(id)).then_some(Change::RemoveVoters(one))
        } else if is_replaced || !is_listed(peer) {
            Some(Change::RemoveNodes(one))
        } else {
            peer.caught_up.then_some(Change::AddVoterIds(one))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the next change. Members are numbered from 1, and member 1 is the leader. Each is written as an address,
    /// followed by `?` for a learner and `!` if it is not caught up.
    fn next(listed: &str, members: &str, found: &[(&str, NodeId)]) -> Option<Change> {
        let peer = |word: &str| Peer {
            address: word[..1].to_owned(),
            voter: !word.contains('?'),
            caught_up: !word.contains('!'),
            ..Peer::default()
        };
        let listed: Vec<_> = listed.split_whitespace().map(str::to_owned).collect();
        let found = found.iter().map(|(address, id)| (address.to_string(), *id)).collect();
        decide(1, &listed, &(1..).zip(members.split(' ').map(peer)).collect(), &found)
    }

    #[test]
    fn new_node_joins_as_learner_and_votes_after_catching_up() {
        assert_eq!(next("a b", "a", &[("b", 2)]), Some(Change::AddNodes([(2, BasicNode::new("b"))].into())));
        assert_eq!(next("a b", "a b?!", &[("b", 2)]), None);
        assert_eq!(next("a b", "a b?", &[]), Some(Change::AddVoterIds([2].into())));
    }

    #[test]
    fn unavailable_voters_are_removed_first_and_the_leader_last() {
        assert_eq!(next("a", "a b c!", &[]), Some(Change::RemoveVoters([3].into())));
        assert_eq!(next("c", "a b c", &[]), Some(Change::RemoveVoters([2].into())));
        assert_eq!(next("b", "a b", &[]), Some(Change::RemoveVoters([1].into())));
    }

    #[test]
    fn no_voter_is_removed_if_the_majority_is_at_risk_or_an_address_is_unreachable() {
        assert_eq!(next("c", "a b c!", &[]), None);
        assert_eq!(next("a b x", "a b c", &[]), None);
        assert_eq!(next("", "a b c", &[]), None);
    }

    #[test]
    fn a_new_disk_replaces_the_old_node_and_a_new_address_does_not() {
        assert_eq!(next("a b c", "a b c! c?!", &[("c", 4)]), Some(Change::RemoveVoters([3].into())));
        assert_eq!(
            next("a b x", "a b c!", &[("x", 3)]),
            Some(Change::SetNodes([(3, BasicNode::new("x"))].into()))
        );
    }
}
