//! Port allocation for proxies and gateways. Their default ports (8081, 1883 and 5672) are often taken and no member
//! depends on them, so a taken port is replaced by the next free one.

use crate::free_ports::is_free;
use crate::placement::Site;
use crate::ports::{GatewayPorts, Ports};
use crate::world::{World, role};

/// Number of consecutive ports to try, starting at the default.
const TRIES: usize = 100;

/// Assigns ports to new proxies and gateways, which keep them for the runner's lifetime. Returns a note for each that
/// did not get its default ports.
pub(crate) fn seat_new(world: &World, site: &mut Site) -> Vec<String> {
    let mut notes = Vec::new();
    for pod in world.pods_in_order().into_iter().filter(|pod| role(pod).is_frontend()) {
        if site.frontends.contains_key(&pod.name) {
            continue;
        }
        let Some(usual) = site.ports(world, &pod.name) else { continue };
        let given = site.frontends.values().flat_map(Ports::listened).map(|(_, port)| port).collect();
        let ports = next_free(usual, given);
        site.frontends.insert(pod.name.clone(), ports);
        let moved = usual.listened().zip(ports.listened()).filter(|(from, to)| from != to);
        let moved =
            Vec::from_iter(moved.map(|((what, from), (_, to))| format!("{what} {to} ({from} is in use)")));
        if !moved.is_empty() {
            notes.push(format!("{} listens on {}", pod.name, moved.join(", ")));
        }
    }
    notes
}

fn next_free(usual: Ports, mut given: Vec<u16>) -> Ports {
    let mut next = |usual: u16| {
        let port = (usual..u16::MAX)
            .take(TRIES)
            .find(|port| !given.contains(port) && is_free(*port))
            .unwrap_or(usual);
        given.push(port);
        port
    };
    Ports {
        remoting: next(usual.remoting),
        health: next(usual.health),
        of_gateway: usual.of_gateway.map(|usual| GatewayPorts {
            mqtt_tls: next(usual.mqtt_tls),
            amqp: next(usual.amqp),
            amqp_tls: next(usual.amqp_tls),
        }),
        ..usual
    }
}
