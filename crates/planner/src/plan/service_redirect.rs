//! Decides which brokers' Services are redirected to the master of their broker group.
//!
//! Clients cache an address for 30 s. A running member forwards their requests to the master. For a member that is
//! unavailable or about to restart, the redirected Services do that.

use std::collections::BTreeMap;
use std::time::Duration;

use super::roll::{How, Roll};
use super::scale_in::elapsed;
use crate::build::broker_services::{can_turn, turned_since};
use crate::desired::Desired;
use crate::seen::SeenGroup;

/// Time for all nodes to apply a Service redirect. It includes a margin, because times are recorded in whole seconds.
const NODES_FOLLOW: Duration = Duration::from_secs(3);

/// Returns the members whose Services are redirected, each mapped to the master's ordinal.
pub(super) fn decide(
    desired: &Desired,
    group: &SeenGroup,
    index: u32,
    members: u32,
    roll: &Roll,
) -> BTreeMap<u32, u32> {
    let Some(master) = group.master().ordinal().filter(|_| desired.is_controlled(index)) else {
        return BTreeMap::new();
    };
    let restart = roll.restart.as_ref().filter(|restart| restart.group == index && restart.how == How::Evict);
    let is_away = |ordinal: &u32| {
        let pod = group.role.pods.get(ordinal);
        pod.is_none_or(|pod| pod.terminating || (!pod.ready && !group.answers.contains_key(ordinal)))
            || desired.is_missed(index, *ordinal)
            || restart.is_some_and(|restart| restart.ordinal == *ordinal)
    };
    (0..members)
        .filter(|ordinal| *ordinal != master)
        .filter(is_away)
        .map(|ordinal| (ordinal, master))
        .collect()
}

/// Whether new connections to a member's addresses reach the master by now.
pub(super) fn has_turned(desired: &Desired, index: u32, ordinal: u32) -> bool {
    desired.spec().listeners.iter().filter(|listener| can_turn(listener)).all(|listener| {
        let since = turned_since(desired, &desired.names.broker_listener(index, ordinal, &listener.name));
        since.is_some_and(|since| elapsed(since, desired.now) >= NODES_FOLLOW)
    })
}
