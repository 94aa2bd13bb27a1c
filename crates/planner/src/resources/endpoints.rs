//! Computes the endpoints that clients connect to: name servers (by DNS name, IP and listener), proxy, gateway and
//! console.

use std::collections::BTreeMap;

use manifest::cluster::status::Endpoints;
use manifest::cluster::{Listener, ListenerType, Stateless};

use super::addresses::{Address, Missing, Vars, balancer_host, cluster_ip, fill, node_port};
use super::remoting_port;
use crate::desired::Desired;
use crate::names::INTERNAL;
use crate::resources::ports::{self, Port};

/// Returns the client endpoints, with the first `listed` name servers.
pub(crate) fn endpoints(desired: &Desired, listed: u32) -> Endpoints {
    let port = desired.name_server_port();
    let names = &desired.names;
    let short = |ordinal| format!("{}.{}.svc:{port}", names.name_server(ordinal), names.namespace);
    let address = |ordinal| {
        let host = cluster_ip(desired, &names.name_server(ordinal))?;
        Some(Address { host, port }.to_string())
    };
    let ips: Vec<String> = (0..listed).filter_map(address).collect();

    let needs_tls = desired.gateway_requires_tls();
    let gateway = |[plain, tls]: [ports::Port; 2]| {
        endpoint(desired, Stateless::Gateway, if needs_tls { tls } else { plain })
    };

    Endpoints {
        name_servers: Some((0..listed).map(short).collect::<Vec<_>>().join(";")),
        name_server_ips: (!ips.is_empty()).then(|| ips.join(";")),
        proxy: endpoint(desired, Stateless::Proxy, ports::GRPC),
        proxy_remoting: remoting_port::advertised(desired),
        mqtt: gateway(ports::MQTT),
        amqp: gateway(ports::AMQP),
        console: endpoint(desired, Stateless::Console, ports::CONSOLE),
        by_listener: by_listener(desired, listed),
    }
}

/// Returns the name server list for brokers. It uses pod DNS names, which resolve even if the pods are not ready.
pub(crate) fn for_brokers(desired: &Desired, listed: u32) -> String {
    (0..listed).map(|ordinal| for_broker(desired, ordinal)).collect::<Vec<_>>().join(";")
}

/// Returns one entry of [`for_brokers`].
pub(crate) fn for_broker(desired: &Desired, ordinal: u32) -> String {
    let names = &desired.names;
    let host = names.pod_host(&names.name_server(ordinal), &names.name_servers_headless());
    format!("{host}:{}", desired.name_server_port())
}

fn by_listener(desired: &Desired, listed: u32) -> BTreeMap<String, Vec<String>> {
    let others = desired.listeners().filter(|(listener, _)| listener.name != INTERNAL);
    let addresses = |listener, port| {
        let known = (0..listed).filter_map(|ordinal| of_name_server(desired, ordinal, listener, port).ok());
        known.map(|address| address.to_string()).collect()
    };
    others.map(|(listener, port)| (listener.name.clone(), addresses(listener, port))).collect()
}

/// Returns a name server's address for the clients of a listener. `port` is that listener's name server port.
pub(crate) fn of_name_server(
    desired: &Desired,
    ordinal: u32,
    listener: &Listener,
    port: i32,
) -> Result<Address, Missing> {
    let names = &desired.names;
    let service = names.name_server_listener(ordinal, &listener.name);
    let pod = desired.observed.pods.iter().find(|pod| pod.name == names.name_server(ordinal));

    let found = match listener.kind {
        ListenerType::NodePort => node_port(desired, pod, &service, listener)?,
        ListenerType::LoadBalancer => Address { host: balancer_host(desired, &service)?, port },
        _ => {
            let host = cluster_ip(desired, &names.name_server(ordinal)).ok_or(Missing::NotYet)?;
            Address { host, port }
        }
    };

    // A host template with `{group}` applies only to brokers, as does the port template.
    let pattern = listener.advertised.as_ref().and_then(|pattern| pattern.host_template.as_ref());
    let host = pattern.and_then(|host| fill(host, &Vars::of_name_server(desired, ordinal)).ok());
    Ok(Address { host: host.unwrap_or(found.host), port: found.port })
}

/// Returns a role's in-cluster address, if it is enabled.
fn endpoint(desired: &Desired, role: Stateless, port: Port) -> Option<String> {
    let names = &desired.names;
    let enabled = desired.spec().stateless_in_effect().any(|spec| spec.role == role);
    enabled.then(|| format!("{}.{}.svc:{}", names.stateless(role), names.namespace, port.1))
}
