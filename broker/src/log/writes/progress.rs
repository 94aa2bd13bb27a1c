//! Connects [`crate::log::writes::acks`] to the broker's state: builds acknowledgement conditions from the live settings,
//! and reads the watermarks that they are checked against.

use std::time::Instant;

use store::RoleGeneration;
use tokio::sync::watch;

use crate::log::replica::Replica;
use crate::log::role::RoleState;
use crate::log::writes::acks::{AckCondition, StoredBatch, Watermarks};

/// Returns the acknowledgement condition of a batch that was just stored, or `None` if there is nothing to wait for.
pub fn ack_condition(
    replica: &Replica,
    generation: RoleGeneration,
    end: u64,
    received_at: Instant,
) -> Option<AckCondition> {
    let settings = replica.live.load();
    let master = (settings.required_acks() > 1).then(|| replica.role.master());
    let slaves_missing_since = master.and_then(|master| master.missing_since());
    AckCondition::new(&settings, StoredBatch { generation, end, received_at, slaves_missing_since })
}

/// Returns a function that yields the current watermarks for a condition.
pub fn watermarks<'a>(
    replica: &'a Replica,
    flushed: &mut watch::Receiver<u64>,
    replicated: &mut watch::Receiver<u64>,
) -> impl Fn(&AckCondition) -> Watermarks + 'a {
    let flushed = *flushed.borrow_and_update();
    // A message must be readable when it is acknowledged.
    replica.flush_gate.on_flushed(flushed);

    let members = || replica.live.load().required_acks();
    let before = members();
    let replicated = *replicated.borrow_and_update();
    // If the setting is the same before and after the read, the offset holds for at least that many members.
    let required = [before, members()];

    move |condition| {
        let replicated = match condition.replication {
            // The condition was created under other settings, so compute the offset for its replica count.
            Some(copies) if required != [copies.members; 2] => {
                replica.role.master().confirmed_by(copies.members)
            }
            _ => replicated,
        };

        // Check this last: if the condition's generation is still current, the offsets above refer to its log.
        let ended = if condition.generation == replica.store.role_generation() {
            None
        } else {
            final_watermarks(&replica.role, condition)
        };
        ended.unwrap_or(Watermarks { flushed, replicated, is_final: false })
    }
}

/// Returns the watermarks at the end of a condition's role generation, or `None` if that generation is still
/// running.
fn final_watermarks(role: &RoleState, condition: &AckCondition) -> Option<Watermarks> {
    let end = role.last_end().filter(|end| condition.generation <= end.generation)?;
    // Only the last generation's watermarks are kept. Earlier ones count as not reached.
    let known = condition.generation == end.generation;
    let enough = condition.replication.is_none_or(|copies| copies.members <= end.members);
    Some(Watermarks {
        flushed: if known { end.flushed } else { 0 },
        replicated: if known && enough { end.replicated } else { 0 },
        is_final: true,
    })
}
