//! Reconciles the Raft membership with `controllerPeers`. The leader changes one member at a time and never risks its
//! majority.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::time::Duration;

use openraft::{BasicNode, ChangeMembers};
use protocol::bodies::controller_status::Peer;
use tracing::{debug, info, warn};

use super::network::Introduction;
use super::{COMMIT_WITHIN, Node, NodeId, PEER_SILENCE};

const LOOK_EVERY: Duration = Duration::from_millis(200);

type Change = ChangeMembers<NodeId, BasicNode>;

/// Reconciles the membership until the node stops.
pub async fn follow_settings(node: &Node) {
    let mut complaints = BTreeSet::new();
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        locate_moved(node).await;
        while let Some(change) = next_change(node, &mut complaints).await {
            match tokio::time::timeout(COMMIT_WITHIN, node.raft.change_membership(change.clone(), false))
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

/// Discovers the current addresses of peers. Only a leader can commit new addresses, and if most addresses changed at
/// once, there is no leader until the nodes find each other.
async fn locate_moved(node: &Node) {
    let live = node.settings.live();
    if node.peers().iter().any(|peer| !live.peers.contains(&peer.address))
        || node.standing().is_voter && node.leader().is_none()
    {
        node.network.introductions(&live.peers).await;
    }
}

async fn next_change(node: &Node, complaints: &mut BTreeSet<String>) -> Option<Change> {
    let standing = node.standing();
    if !standing.is_leader || !standing.is_voter || standing.quorum_age >= PEER_SILENCE {
        return None;
    }
    // A change of voters takes two log entries, and the leader that started it may have failed after the first.
    if let [_, goal] = node.metrics.borrow().membership_config.membership().get_joint_config().as_slice() {
        return Some(Change::ReplaceAllVoters(goal.clone()));
    }
    let found = find(node, complaints).await;
    decide(node.disk.node_id, &node.settings.live().peers, &node.members(), &found)
}

/// Returns the node id at each listed address, or nothing if every address already has a caught-up member. Warns once
/// about each controller that cannot join.
async fn find(node: &Node, complaints: &mut BTreeSet<String>) -> BTreeMap<String, NodeId> {
    let (peers, live) = (node.peers(), node.settings.live());
    let all_answer = live.peers.iter().all(|address| {
        let there: Vec<_> = peers.iter().filter(|peer| peer.address == *address).collect();
        matches!(there[..], [only] if only.caught_up)
    });
    let (mut found, before) = (BTreeMap::new(), std::mem::take(complaints));
    if all_answer {
        return found;
    }
    for (address, answer) in node.network.introductions(&live.peers).await {
        match answer {
            Ok(Introduction { lineage: Some(theirs), .. }) if Some(&theirs) != node.disk.lineage() => {
                let group = theirs.identity;
                complaints.insert(format!(
                    "{address} is in another Raft group, {group}; empty its store to let it join"
                ));
            }
            Ok(introduction) => _ = found.insert(address, introduction.id),
            Err(e) if e.kind() == ErrorKind::PermissionDenied => {
                _ = complaints.insert(format!("{address} refuses: {e}"))
            }
            Err(_) => _ = complaints.insert(format!("{address} does not answer")),
        }
    }
    for complaint in complaints.difference(&before) {
        warn!("controller {complaint}");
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
    let mut in_turn: Vec<_> = members.iter().collect();
    in_turn.sort_by_key(|(id, peer)| (**id == own, peer.caught_up));
    in_turn.into_iter().find_map(|(&id, peer)| {
        let one = BTreeSet::from([id]);
        let is_replaced = is_replaced(id, peer);
        match peer.voter {
            false if is_replaced || !is_listed(peer) => Some(Change::RemoveNodes(one)),
            false => peer.caught_up.then_some(Change::AddVoterIds(one)),
            true => ((is_replaced || !is_listed(peer) && all_vote) && can_spare(id))
                .then_some(Change::RemoveVoters(one)),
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
    fn a_newcomer_learns_first_and_votes_when_it_has_caught_up() {
        assert_eq!(next("a b", "a", &[("b", 2)]), Some(Change::AddNodes([(2, BasicNode::new("b"))].into())));
        assert_eq!(next("a b", "a b?!", &[("b", 2)]), None);
        assert_eq!(next("a b", "a b?", &[]), Some(Change::AddVoterIds([2].into())));
    }

    #[test]
    fn the_absent_leave_first_and_the_leader_last() {
        assert_eq!(next("a", "a b c!", &[]), Some(Change::RemoveVoters([3].into())));
        assert_eq!(next("c", "a b c", &[]), Some(Change::RemoveVoters([2].into())));
        assert_eq!(next("b", "a b", &[]), Some(Change::RemoveVoters([1].into())));
    }

    #[test]
    fn nobody_leaves_at_the_cost_of_the_majority_or_for_an_address_that_does_not_answer() {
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
