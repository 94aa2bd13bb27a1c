//! Validation rules for listeners. They include the CEL rules of `crd/cel.rs`, with the conflicting values in
//! the messages.

use std::collections::BTreeSet;

use crate::cluster::{Brokers, ClusterSpec, Listener, ListenerType};
use crate::problem::Problems;

/// Ports reserved for replication, health checks and administration.
const RESERVED_PORTS: [i32; 6] = [5557, 5558, 5559, 5560, 10912, 10914];
/// A listener also opens the VIP channel port (its port minus 2), which must not be a privileged port.
const MIN_PORT: i32 = 1026;
/// The health port of name server pods, and of group 0 on the host network.
const HEALTH_PORT: i32 = 5557;
/// On the host network, the ports of group g are offset by g times a step: `CLIENT_STEP` for client and replication
/// ports, `HEALTH_STEP` for health and admin ports.
const CLIENT_STEP: i32 = 4;
const HEALTH_STEP: i32 = 2;
const REPLICATION_PORT: i32 = 10912;
const MAX_PORT: i32 = 65_535;
/// The default name server port of the first listener. Each further listener gets the next port.
const NAME_SERVER_PORT: i32 = 9876;

/// Adds all violations of these rules to `problems`.
pub(crate) fn check(spec: &ClusterSpec, problems: &mut Problems) {
    let internal = |listener: &&Listener| {
        let kinds = [
            ListenerType::PodIP,
            ListenerType::PodService,
            ListenerType::NodeLocal,
            ListenerType::HostNetwork,
        ];
        listener.name == "internal" && kinds.contains(&listener.kind)
    };
    if spec.listeners.iter().filter(internal).count() != 1 {
        let text =
            "one listener must be named internal and have type PodIP, PodService, NodeLocal or HostNetwork";
        problems.add("spec.listeners", text);
    }
    for (index, listener) in spec.listeners.iter().enumerate() {
        check_listener(index, listener, &spec.listeners[..index], problems);
        if listener.kind == ListenerType::HostNetwork && spec.has_relays() {
            let text = "cannot be combined with a listener of type NodeLocal, whose relays expect all brokers on one \
                        port; use NodePort or LoadBalancer";
            problems.reject(&format!("spec.listeners[{index}].type"), "HostNetwork", text);
        }
    }
}

fn check_listener(index: usize, listener: &Listener, earlier: &[Listener], problems: &mut Problems) {
    let path = |field: &str| format!("spec.listeners[{index}].{field}");
    let port = listener.port;
    if RESERVED_PORTS.contains(&port) {
        problems.reject(
            &path("port"),
            port,
            "is taken by replication, health or administration; choose another",
        );
    }
    if port < MIN_PORT {
        let text = format!("must be {MIN_PORT} or more: each listener also opens the port two below its own");
        problems.reject(&path("port"), port, text);
    }
    if let Some(other) = earlier.iter().find(|other| [0, 2].contains(&(other.port - port).abs())) {
        let text = format!(
            "is too close to port {} of listener {}: each listener also opens the port two below its own; choose \
             another",
            other.port, other.name
        );
        problems.reject(&path("port"), port, text);
    }
    let namesrv_port = name_server_port(index, listener);
    let same =
        earlier.iter().enumerate().find(|(index, other)| name_server_port(*index, other) == namesrv_port);
    if let Some((_, other)) = same {
        let text = format!("is the name servers' port of listener {} already; choose another", other.name);
        problems.reject(&path("nameServerPort"), namesrv_port, text);
    }
    if namesrv_port == HEALTH_PORT {
        problems.reject(
            &path("nameServerPort"),
            namesrv_port,
            "is the name servers' health port; choose another",
        );
    }
    let uses_host_network = |listener: &Listener| listener.kind == ListenerType::HostNetwork;
    if uses_host_network(listener) && conflicts_on_host(port) {
        let text = "would conflict with a port of another group on the same node, or exceed 65535: group g has its ports 4*g higher; \
                    choose an odd one between 14911 and 61539, such as 20911";
        problems.reject(&path("port"), port, text);
    }
    if uses_host_network(listener) && earlier.iter().any(uses_host_network) {
        problems.reject(&path("type"), "HostNetwork", "only one listener may have this type");
    }
    let host = listener.advertised.as_ref().and_then(|advertised| advertised.host_template.as_ref());
    if listener.kind == ListenerType::Template && host.is_none() {
        let text = "needs advertised.hostTemplate, for example \"{pod}.mq.example.com\"";
        problems.reject(&path("type"), "Template", text);
    }
}

/// Returns whether the port one below the brokers' listen port is free in every group, for clients that must use TLS.
pub fn has_secure_port(spec: &ClusterSpec) -> bool {
    let Some(on_host) = spec.listeners.iter().find(|listener| listener.kind == ListenerType::HostNetwork)
    else {
        let taken = [HEALTH_PORT, HEALTH_PORT + 1, REPLICATION_PORT];
        return !spec
            .listeners
            .iter()
            .any(|it| it.name == "internal" && taken.contains(&it.port.saturating_sub(1)));
    };
    // Only the replication ports can conflict. The health and admin ports form a range without gaps, and the ports on
    // both sides of this one are outside it.
    let distance = on_host.port.abs_diff(REPLICATION_PORT + 1);
    let step = CLIENT_STEP.unsigned_abs();
    !distance.is_multiple_of(step) || distance > step * Brokers::MAX_GROUP_INDEX.unsigned_abs()
}

/// Returns whether, on the host network, `port` could make two groups on one node collide, or exceed 65535.
fn conflicts_on_host(port: i32) -> bool {
    let groups = || 0..=Brokers::MAX_GROUP_INDEX;
    let others = groups().flat_map(|group| {
        let health = HEALTH_PORT + HEALTH_STEP * group;
        [REPLICATION_PORT + CLIENT_STEP * group, health, health + 1]
    });
    let others: BTreeSet<i32> = others.collect();
    let own = groups().flat_map(|group| [port + CLIENT_STEP * group, port - 2 + CLIENT_STEP * group]);
    own.into_iter().any(|own| others.contains(&own) || own > MAX_PORT)
}

fn name_server_port(index: usize, listener: &Listener) -> i32 {
    let offset = i32::try_from(index).unwrap_or(i32::MAX);
    listener.name_server_port.unwrap_or(NAME_SERVER_PORT.saturating_add(offset))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_network_port_conflicts_are_detected() {
        for (port, conflicts) in [
            (10911, false),
            (20911, false),
            (20912, false),
            (10916, true),
            (6001, true),
            (61539, false),
            (61540, true),
        ] {
            assert_eq!(conflicts_on_host(port), conflicts, "{port}");
        }
    }
}
