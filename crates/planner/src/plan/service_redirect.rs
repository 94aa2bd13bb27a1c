//! Decides which brokers' Services are redirected to the master of their broker group.
//!
//! Clients cache an address for 30 s. A running member forwards their requests to the master. For a member that is
//! unavailable or about to restart, the redirected Services do that.

use std::collections::BTreeMap;
use std::time::Duration;

use super::rollout::{RestartMethod, RolloutDecision};
use super::scale_in::elapsed;
use crate::desired::Desired;
use crate::observed::members::ObservedGroup;
use crate::resources::broker_services::{can_redirect, redirected_since};

/// Time for all nodes to apply a Service redirect. It includes a margin, because times are recorded in whole seconds.
const PROPAGATION_DELAY: Duration = Duration::from_secs(3);

/// Returns the members whose Services are redirected, each mapped to the master's ordinal.
pub(super) fn decide(
    desired: &Desired,
    group: &ObservedGroup,
    group_index: u32,
    replicas: u32,
    decision: &RolloutDecision,
) -> BTreeMap<u32, u32> {
    let Some(master) = group.master().ordinal().filter(|_| desired.is_controller_mode(group_index)) else {
        return BTreeMap::new();
    };

    let restart = decision
        .restart
        .as_ref()
        .filter(|restart| restart.group == group_index && restart.method == RestartMethod::Evict);
    let is_unavailable = |ordinal: &u32| {
        let pod = group.workload.pods.get(ordinal);
        pod.is_none_or(|pod| pod.terminating || (!pod.ready && !group.responses.contains_key(ordinal)))
            || desired.is_unreachable(group_index, *ordinal)
            || restart.is_some_and(|restart| restart.ordinal == *ordinal)
    };

    (0..replicas)
        .filter(|ordinal| *ordinal != master)
        .filter(is_unavailable)
        .map(|ordinal| (ordinal, master))
        .collect()
}

/// Whether new connections to a member's addresses already reach the master.
pub(super) fn is_redirected(desired: &Desired, group_index: u32, ordinal: u32) -> bool {
    desired.spec().listeners.iter().filter(|listener| can_redirect(listener)).all(|listener| {
        let since =
            redirected_since(desired, &desired.names.broker_listener(group_index, ordinal, &listener.name));
        since.is_some_and(|since| elapsed(since, desired.now) >= PROPAGATION_DELAY)
    })
}
