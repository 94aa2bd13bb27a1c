//! Derives a member's target role from the controllers' assignment.

use protocol::bodies::failover::{Assignment, MemberId};

use crate::role::Duty;

/// The assignment that a target role is based on. A different grant starts a new role generation, even for the same
/// role. All zero without an assignment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Mandate {
    /// Epoch in which the member is the master or a slave.
    pub epoch: u64,
    /// The member's own incarnation.
    pub life: u64,
}

/// Returns the broker id under which a member appears in routes while it is not the master.
pub fn slave_id(member: MemberId) -> i64 {
    i64::from(member) + 1
}

/// Returns a member's target role and the grant that it is based on.
pub fn decide_duty(member: MemberId, assignment: &Assignment) -> (Duty, Mandate) {
    let id = slave_id(member);
    let duty = match &assignment.group.master {
        Some(master) if master.member != member => Duty::Follow { id },
        Some(master) if master.life == assignment.life => Duty::Lead,
        // An earlier incarnation of this member was elected. This one may have a shorter log.
        Some(_) | None => Duty::Wait { id },
    };
    (duty, Mandate { epoch: assignment.group.epoch, life: assignment.life })
}

/// Returns whether an assignment is older than one already applied, which means that it comes from a former controller
/// leader.
pub fn is_stale(known: &Assignment, answer: &Assignment) -> bool {
    answer.life != known.life || answer.group.version < known.group.version
}

#[cfg(test)]
mod tests {
    use protocol::bodies::failover::{GroupState, Master};

    use super::*;

    #[test]
    fn only_the_very_process_that_was_elected_leads() {
        for (elected, want) in [
            (None, Duty::Wait { id: 1 }),
            (Some((0, 5)), Duty::Lead),
            (Some((0, 4)), Duty::Wait { id: 1 }),
            (Some((1, 5)), Duty::Follow { id: 1 }),
        ] {
            let master = elected.map(|(member, life)| Master { member, life, ..Master::default() });
            let group = GroupState { epoch: 3, master, ..GroupState::default() };
            let assignment = Assignment { life: 5, group, ..Assignment::default() };
            assert_eq!(decide_duty(0, &assignment), (want, Mandate { epoch: 3, life: 5 }), "{elected:?}");
        }
    }
}
