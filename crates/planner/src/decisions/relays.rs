//! Reports a switch between brokers and relays that is not complete. `resources/relay_path.rs` decides its steps.

use crate::desired::Desired;
use crate::resources::relay_path::{Path, current_path, is_relayed};
use crate::running::relays::ObservedRelays;
use crate::step::{WaitReason, Waiting};
use crate::topology::Topology;

/// Returns what the relays or the Services are waiting for, if anything.
pub(crate) fn wait(desired: &Desired, topology: &Topology) -> Option<Waiting> {
    let mut services = topology.groups.iter().flat_map(|(group, group_topology)| {
        let members = 0..group_topology.addressed;
        members
            .flat_map(|ordinal| desired.spec().listeners.iter().map(move |listener| (ordinal, listener)))
            .map(move |(ordinal, listener)| {
                (desired.names.broker_listener(*group, ordinal, &listener.name), listener)
            })
    });

    let unfinished = services.find_map(|(service, listener)| {
        let name = &listener.name;
        match (current_path(desired, &service)?, is_relayed(desired, listener)) {
            (Path::Direct, false) | (Path::LocalRelay(_), true) => None,
            (Path::Direct, true) => Some(format!(
                "listener {name} reaches brokers directly until DaemonSet {} has a ready relay on every node",
                desired.names.relays()
            )),
            (_, true) => Some(format!("the Services of listener {name} switch to the relays")),
            (_, false) => {
                Some(format!("the Services of listener {name} switch from the relays to the brokers"))
            }
        }
    });

    let message = unfinished.or_else(|| ObservedRelays::of(desired)?.rollout())?;
    Some(Waiting::pending(WaitReason::SwitchingRelays, message))
}
