//! Converts controller status and commands between their wire types and the planner's types.

use planner::facts::{ControllerFacts, ElectionFacts, FailoverFacts, PeerFacts};
use planner::step::Order;
use protocol::bodies::controller_status::{self as wire, ControllerStatus, GroupStatus};

pub(crate) fn facts(status: ControllerStatus) -> ControllerFacts {
    let peer = |peer: wire::Peer| (peer.node_id, PeerFacts { voter: peer.voter, caught_up: peer.caught_up });
    ControllerFacts {
        node_id: status.node_id,
        identity: status.identity,
        leads: status.leads,
        peers: status.peers.into_iter().map(peer).collect(),
        config_revision: status.config_revision,
        revision: status.revision,
        floor: u32::try_from(status.policy.floor).unwrap_or(u32::MAX),
        groups: status.groups.into_iter().map(|(name, group)| (name, election(group))).collect(),
    }
}

fn election(group: GroupStatus) -> ElectionFacts {
    let members = || group.members.iter();
    // A process is elected: one that has started in its place does not lead.
    let master = group
        .state
        .master
        .filter(|master| members().any(|known| (known.member, known.life) == (master.member, master.life)));
    ElectionFacts {
        epoch: group.state.epoch,
        master: master.map(|master| master.member),
        set: group.state.set,
        alive: members().filter(|known| known.alive).map(|known| known.member).collect(),
        stores: members().map(|known| (known.member, known.store_id.clone())).collect(),
        waiting_for: group.waiting_for,
        last_failover: group.last_failover.map(|last| FailoverFacts {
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

pub(crate) fn on_the_wire(order: Order) -> wire::Order {
    match order {
        Order::Initialize { identity } => wire::Order::Initialize { identity },
        Order::Switchover { group, from, to } => {
            wire::Order::Switchover { group, from: Some(from), to: Some(to) }
        }
        Order::ElectUnclean { group, member } => wire::Order::ElectUnclean { group, member },
        Order::Forget { group, member, store_id } => wire::Order::Forget { group, member, store_id },
        Order::ForgetGroup { group } => wire::Order::ForgetGroup { group },
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_master_that_has_restarted_does_not_lead() {
        for (life, master) in [(4, Some(1)), (5, None)] {
            let group = json!({
                "state": { "epoch": 2, "master": { "member": 1, "life": 4 }, "set": [1] },
                "members": [{ "member": 1, "life": life, "alive": true }],
            });
            assert_eq!(election(serde_json::from_value(group).unwrap()).master, master);
        }
    }
}
