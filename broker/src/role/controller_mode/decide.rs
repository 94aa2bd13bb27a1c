//! What a member is to do, by the controllers' word. Pure.

use protocol::bodies::failover::{Assignment, MemberId};

use crate::role::Duty;

/// What a duty rests on. With another one a new term begins, also for the same duty. All zero without the controllers' word.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Mandate {
    /// The epoch to lead or follow in.
    pub epoch: u64,
    /// The member's own life.
    pub life: u64,
}

/// Returns a member's id in routes while it does not lead.
pub fn slave_id(member: MemberId) -> i64 {
    i64::from(member) + 1
}

/// Decides a member's duty.
pub fn decide_duty(member: MemberId, assignment: &Assignment) -> (Duty, Mandate) {
    let id = slave_id(member);
    let duty = match &assignment.group.master {
        Some(master) if master.member != member => Duty::Follow { id },
        Some(master) if master.life == assignment.life => Duty::Lead,
        // An earlier process of this member was elected; this one may have less of the log.
        Some(_) | None => Duty::Wait { id },
    };
    (duty, Mandate { epoch: assignment.group.epoch, life: assignment.life })
}

/// Says whether an answer is older than one that was acted on: it comes from a controller that leads no more.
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
