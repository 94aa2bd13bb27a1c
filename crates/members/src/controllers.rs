//! Converts a controller's status to the planner's types.

use planner::observed::{ObservedController, ObservedElection, ObservedFailover, ObservedPeer};
use protocol::bodies::controller_status::{self as wire, ControllerStatus, GroupStatus};

pub(crate) fn convert_status(status: ControllerStatus) -> ObservedController {
    let peer =
        |peer: wire::Peer| (peer.node_id, ObservedPeer { voter: peer.voter, caught_up: peer.caught_up });
    ObservedController {
        node_id: status.node_id,
        identity: status.identity,
        is_leader: status.leads,
        peers: status.peers.into_iter().map(peer).collect(),
        config_revision: status.config_revision,
        revision: status.revision,
        min_in_sync_replicas: u32::try_from(status.policy.min_in_sync).unwrap_or(u32::MAX),
        groups: status.groups.into_iter().map(|(name, group)| (name, election(group))).collect(),
    }
}

fn election(group: GroupStatus) -> ObservedElection {
    let members = || group.members.iter();
    // An election applies to one incarnation: a member that has restarted since is not the master.
    let master = group.state.master.filter(|master| {
        members().any(|known| (known.member, known.incarnation) == (master.member, master.incarnation))
    });
    ObservedElection {
        epoch: group.state.epoch,
        master: master.map(|master| master.member),
        sync_state_set: group.state.set,
        alive: members().filter(|known| known.alive).map(|known| known.member).collect(),
        stores: members().map(|known| (known.member, known.store_id.clone())).collect(),
        waiting_for: group.waiting_for,
        last_failover: group.last_failover.map(|last| ObservedFailover {
            from: last.from,
            to: last.to,
            epoch: last.epoch,
            cause: last.cause,
            possible_loss: last.possible_loss,
            missed_ms: last.missed_ms,
            elected_ms: last.elected_ms,
            writable_ms: last.writable_ms,
        }),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn restarted_master_is_not_reported_as_master() {
        for (incarnation, master) in [(4, Some(1)), (5, None)] {
            let group = json!({
                "state": { "epoch": 2, "master": { "member": 1, "life": 4 }, "set": [1] },
                "members": [{ "member": 1, "life": incarnation, "alive": true }],
            });
            assert_eq!(election(serde_json::from_value(group).unwrap()).master, master);
        }
    }
}
