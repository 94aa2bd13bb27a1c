//! Port allocation for proxies and gateways. Their default ports (8080, 8081, 1883 and 5672) are often taken and no member
//! depends on them, so a taken port is replaced by the next free one.

use crate::free_ports::is_free;
use crate::model::{ClusterModel, role};
use crate::placement::{HostLayout, served};
use crate::ports::{GatewayPorts, Ports};

/// Number of consecutive ports to try, starting at the default.
const TRIES: usize = 100;

/// Assigns ports to new proxies and gateways, which keep them for the runner's lifetime. Returns a note for each that
/// did not get its default ports.
pub(crate) fn assign_ports(model: &ClusterModel, layout: &mut HostLayout) -> Vec<String> {
    let mut notes = Vec::new();
    for pod in model.pods_in_order().into_iter().filter(|pod| role(pod).is_frontend()) {
        if layout.frontends.contains_key(&pod.name) {
            continue;
        }
        let Some(preferred) = layout.ports(model, &pod.name) else { continue };
        let assigned = layout.frontends.values().flat_map(Ports::labeled).map(|(_, port)| port).collect();
        let ports = next_free(preferred, assigned);
        layout.frontends.insert(pod.name.clone(), ports);
        let ports = served(model, ports);
        let moved = preferred.labeled().zip(ports.labeled()).filter(|(from, to)| from != to);
        let moved =
            Vec::from_iter(moved.map(|((what, from), (_, to))| format!("{what} {to} ({from} is in use)")));
        if !moved.is_empty() {
            notes.push(format!("{} listens on {}", pod.name, moved.join(", ")));
        }
    }
    notes
}

fn next_free(preferred: Ports, mut assigned: Vec<u16>) -> Ports {
    let bind = preferred.bind;
    let mut next = |preferred: u16, step: i16| {
        let port = std::iter::successors(Some(preferred), |port| port.checked_add_signed(step))
            .take(TRIES)
            .find(|port| !assigned.contains(port) && is_free(bind, *port))
            .unwrap_or(preferred);
        assigned.push(port);
        port
    };
    Ports {
        remoting: next(preferred.remoting, 1),
        health: next(preferred.health, 1),
        // The ports above it are those of the proxies for gRPC.
        proxy_remoting: preferred.proxy_remoting.map(|preferred| next(preferred, -1)),
        gateway: preferred.gateway.map(|preferred| GatewayPorts {
            mqtt_tls: next(preferred.mqtt_tls, 1),
            amqp: next(preferred.amqp, 1),
            amqp_tls: next(preferred.amqp_tls, 1),
        }),
        ..preferred
    }
}
