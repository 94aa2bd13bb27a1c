//! Decides whether a broker's Service selects the broker or the relays, and switches it without dropping a connect.
//!
//! A node learns a Service's `internalTrafficPolicy` and its endpoints at different times. With `Local` and the endpoints
//! of a broker on another node, it drops every packet. A switch in either direction therefore passes through
//! [`Path::AnyRelay`], which works with both sets of endpoints.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::{Listener, ListenerType};

use crate::desired::Desired;
use crate::labels::{COMPONENT, GROUP, Part, RELAYED_SINCE};
use crate::object::Kind;
use crate::observed::ObservedObject;
use crate::running::members::child;
use crate::running::relays::ObservedRelays;
use crate::running::stored_config::time_of;
use crate::time::elapsed;

/// How a Service reaches its broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Path {
    Direct,
    /// Through a relay on any node, since the given time.
    AnyRelay(Timestamp),
    /// Through the relay on the client's node, since the given time.
    LocalRelay(Timestamp),
}

/// What the manifest and the relays allow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Goal {
    Direct,
    /// Relays are wanted, but some node has none that serves the broker group.
    RelaysNotReady,
    Relays,
}

/// Returns the path that a broker's Service should have now.
pub(crate) fn decide_path(desired: &Desired, group: u32, service: &str, listener: &Listener) -> Path {
    let goal = if !is_relayed(desired, listener) {
        Goal::Direct
    } else if ObservedRelays::of(desired).is_some_and(|relays| relays.serve(group)) {
        Goal::Relays
    } else {
        Goal::RelaysNotReady
    };

    next_path(current_path(desired, service), goal, desired.now)
}

/// Returns the path of a Service, if it exists.
pub(crate) fn current_path(desired: &Desired, service: &str) -> Option<Path> {
    child(desired, Kind::Service, service).map(path_of)
}

/// Returns the brokers' setting `relayedSince`: when the last Service of a group began to use only local relays. It
/// follows the stored Services, so a broker ends no connection while the client would only come back the same way.
pub(crate) fn relayed_since(desired: &Desired, group: u32, members: u32) -> Option<Timestamp> {
    let listeners = desired.spec().listeners.iter();
    let services = listeners.flat_map(|listener| {
        (0..members).map(move |ordinal| desired.names.broker_listener(group, ordinal, &listener.name))
    });

    // A Service that was created for relays has never had other connections.
    let switched_at = |service: String| {
        let service = child(desired, Kind::Service, &service)?;
        let Path::LocalRelay(since) = path_of(service) else { return None };
        service.created.is_none_or(|created| created < since).then_some(since)
    };
    services.filter_map(switched_at).max()
}

/// Whether the DaemonSet must exist. It outlasts the last Service that selects it.
pub(crate) fn are_needed(desired: &Desired) -> bool {
    let services = desired.observed.objects.iter().filter(|(object, _)| object.kind == Kind::Service);
    let mut paths = services.filter(|(_, service)| !service.foreign).map(|(_, service)| path_of(service));

    desired.spec().listeners.iter().any(|listener| is_relayed(desired, listener))
        || paths.any(|path| path != Path::Direct)
}

/// Whether a listener should use relays. A stopped cluster runs no pod, so they stop after its last broker.
pub(crate) fn is_relayed(desired: &Desired, listener: &Listener) -> bool {
    let has_brokers = || desired.observed.pods.iter().any(|pod| pod.labels.contains_key(GROUP));
    listener.kind == ListenerType::NodeLocal && (!desired.spec().stopped || has_brokers())
}

fn path_of(service: &ObservedObject) -> Path {
    let spec = &service.json["spec"];
    let since = time_of(&service.json, RELAYED_SINCE).unwrap_or(Timestamp::UNIX_EPOCH);

    if spec["selector"][COMPONENT] != Part::Relays.component() {
        Path::Direct
    } else if spec["internalTrafficPolicy"] == "Local" {
        Path::LocalRelay(since)
    } else {
        Path::AnyRelay(since)
    }
}

fn next_path(current: Option<Path>, goal: Goal, now: Timestamp) -> Path {
    match (current, goal) {
        (None, Goal::Relays) => Path::LocalRelay(now),
        (Some(Path::Direct), Goal::Relays) | (Some(Path::LocalRelay(_)), Goal::Direct) => Path::AnyRelay(now),
        (Some(Path::AnyRelay(since)), _) if elapsed(since, now) < PROPAGATION_DELAY => Path::AnyRelay(since),
        (Some(Path::AnyRelay(_)), Goal::Relays) => Path::LocalRelay(now),
        (Some(Path::AnyRelay(_)), Goal::Direct) | (None, _) => Path::Direct,
        // One node without a relay must not take the relays away from the clients on all others.
        (Some(current), _) => current,
    }
}

/// Time for all nodes to apply a Service redirect. It includes a margin, because times are recorded in whole seconds.
pub(crate) const PROPAGATION_DELAY: Duration = Duration::from_secs(3);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_policy_never_changes_together_with_the_selector() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let cases = [
            (None, Goal::Relays, Path::LocalRelay(at(10))),
            (None, Goal::RelaysNotReady, Path::Direct),
            (Some(Path::Direct), Goal::Direct, Path::Direct),
            (Some(Path::Direct), Goal::RelaysNotReady, Path::Direct),
            (Some(Path::Direct), Goal::Relays, Path::AnyRelay(at(10))),
            (Some(Path::AnyRelay(at(8))), Goal::Relays, Path::AnyRelay(at(8))),
            (Some(Path::AnyRelay(at(8))), Goal::Direct, Path::AnyRelay(at(8))),
            (Some(Path::AnyRelay(at(7))), Goal::Relays, Path::LocalRelay(at(10))),
            (Some(Path::AnyRelay(at(7))), Goal::RelaysNotReady, Path::AnyRelay(at(7))),
            (Some(Path::AnyRelay(at(7))), Goal::Direct, Path::Direct),
            (Some(Path::LocalRelay(at(1))), Goal::Relays, Path::LocalRelay(at(1))),
            (Some(Path::LocalRelay(at(1))), Goal::RelaysNotReady, Path::LocalRelay(at(1))),
            (Some(Path::LocalRelay(at(1))), Goal::Direct, Path::AnyRelay(at(10))),
        ];
        for (current, goal, expected) in cases {
            assert_eq!(next_path(current, goal, at(10)), expected, "{current:?}, {goal:?}");
        }
    }
}
