//! Registers a broker and assigns it a new incarnation. This invalidates its previous incarnation, even if that was the
//! master.

use protocol::bodies::failover::{GroupState, Register};

use super::{Group, MAX_MEMBERS, Member, Rejected, State};

const MAX_GROUPS: usize = 1024;
/// Maximum length in bytes of a group name, an address or a store id.
const MAX_FIELD_LEN: usize = 300;

pub(super) fn apply(state: &mut State, request: &Register, at_ms: u64) -> Result<u64, Rejected> {
    check(state, request).map_err(Rejected::Invalid)?;

    // Seeded from the clock, so that rebuilt controllers do not reuse incarnations and versions that brokers still
    // hold.
    let incarnation = at_ms.max(state.last_incarnation + 1);
    state.last_incarnation = incarnation;
    let group = state.groups.entry(request.group.clone()).or_insert_with(|| Group {
        name: request.group.clone(),
        state: GroupState { version: incarnation, ..GroupState::default() },
        first_version: incarnation,
        ..Group::default()
    });

    let Register { store_id, address, promised, .. } = request.clone();
    group.members.insert(request.member, Member { incarnation, store_id, address, promised });
    // Only a master or an election clears the unclean shutdown flag, never the member itself.
    if request.unclean {
        group.state.unclean.insert(request.member);
    }
    group.state.version += 1;
    Ok(incarnation)
}

fn check(state: &State, request: &Register) -> Result<(), String> {
    let Register { group: name, member, store_id, address, promised, .. } = request;
    for (what, text) in [("group", name), ("store id", store_id), ("address", address)] {
        if !(1..=MAX_FIELD_LEN).contains(&text.len()) {
            return Err(format!("the {what} has {} bytes; allowed is 1 to {MAX_FIELD_LEN}", text.len()));
        }
    }
    if *member as usize >= MAX_MEMBERS {
        return Err(format!("brokerId={member}: allowed is less than {MAX_MEMBERS}"));
    }

    let Some(group) = state.groups.get(name) else {
        return if state.groups.len() < MAX_GROUPS {
            Ok(())
        } else {
            Err(format!("{name}: {MAX_GROUPS} groups are known already; remove those that were deleted"))
        };
    };

    if let Some(known) = group.members.get(member).filter(|known| known.store_id != *store_id) {
        return Err(format!(
            "member {member} of {name} is bound to store {}, not {store_id}; bring that store back, or have it replaced",
            known.store_id
        ));
    }
    if group.state.epoch > 0 && *promised > group.state.epoch {
        return Err(format!(
            "member {member} of {name} has seen epoch {promised}, the controllers only {}: their state is outdated; \
             rebuild them",
            group.state.epoch
        ));
    }
    Ok(())
}
