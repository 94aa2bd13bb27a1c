//! The NetworkPolicies. They admit clients according to the listeners' peers, brokers to each other, the operator
//! to admin ports, and everyone to health ports.

use manifest::cluster::{Stateless, StatelessSpec};
use serde_json::{Value, json};

use super::remoting_port;
use crate::desired::{ADMIN, CONTROLLER, Desired, HEALTH, Ports};
use crate::labels::Part;
use crate::object::{Kind, Object};
use crate::resources::child::object;
use crate::resources::ports;
use crate::resources::relay_path::are_needed;
use crate::topology::Topology;

pub(super) fn build(desired: &Desired, topology: &Topology) -> Vec<Object> {
    if !desired.spec().network_policy.enabled {
        return Vec::new();
    }
    let mut objects = vec![name_servers(desired, topology)];
    objects.extend(topology.controllers.as_ref().map(|_| controllers(desired)));
    objects.extend(topology.groups.keys().map(|group| brokers(desired, *group)));
    objects.extend(are_needed(desired).then(|| relays(desired)));
    objects.extend(desired.spec().stateless_in_effect().map(|spec| stateless_policy(desired, &spec)));
    objects
}

/// Brokers, the operator and other name servers connect to the port of the `internal` listener.
fn name_servers(desired: &Desired, topology: &Topology) -> Object {
    let pods = |part| json!({ "podSelector": { "matchLabels": desired.selector(part) } });
    let own_pods =
        with_stateless(desired, vec![pods(Part::Brokers), pods(Part::NameServers), operator(desired)]);

    let mut rules: Vec<Value> = Vec::new();
    for (listener, port) in desired.listeners() {
        let peers = peers(&listener.network_policy_peers, &own_pods);
        rules.push(rule(&[port], peers));
    }
    rules.push(rule(&[HEALTH], Vec::new()));

    // A policy drops packets silently, so the connections to a closed Service must pass it to be refused.
    let closed = topology
        .groups
        .iter()
        .filter(|(_, group)| group.lost_master.as_ref().is_some_and(|lost| lost.refused_by.is_some()));
    rules.extend(closed.map(|(index, _)| rule(&desired.client_ports(*index), broker_clients(desired))));

    policy(desired, Part::NameServers, &desired.names.name_servers(), rules)
}

/// Tools may connect to controllers from the peers of the `internal` listener. Requests from brokers and controllers
/// carry the cluster's token. The console reads their roles and the failover history.
fn controllers(desired: &Desired) -> Object {
    let pods = |part| json!({ "podSelector": { "matchLabels": desired.selector(part) } });
    let given =
        desired.internal().map(|listener| listener.network_policy_peers.as_slice()).unwrap_or_default();
    let mut own_pods = vec![pods(Part::Brokers), pods(Part::Controllers)];
    let console = desired.spec().stateless_in_effect().find(|spec| spec.role == Stateless::Console);
    own_pods.extend(console.map(|spec| pods(Part::Stateless(spec.role))));

    let rules = vec![
        rule(&[CONTROLLER], peers(given, &own_pods)),
        rule(&[ADMIN], vec![operator(desired)]),
        rule(&[HEALTH], Vec::new()),
    ];
    policy(desired, Part::Controllers, &desired.names.controllers(), rules)
}

/// All listeners forward to one pod port, so it admits the peers of every listener.
fn brokers(desired: &Desired, group: u32) -> Object {
    let Ports { listen, ha, health, admin } = desired.ports(group);
    let part = Part::Group(group);
    let own_group = json!({ "podSelector": { "matchLabels": desired.selector(part) } });

    let mut clients = broker_clients(desired);
    let relays = are_needed(desired)
        .then(|| json!({ "podSelector": { "matchLabels": desired.selector(Part::Relays) } }));
    if !clients.is_empty() {
        clients.extend(relays.clone());
    }

    let mut rules = vec![
        rule(&desired.client_ports(group), clients),
        rule(&[ha], vec![own_group]),
        rule(&[admin], vec![operator(desired)]),
        rule(&[health], Vec::new()),
    ];
    let checks = |relays| json!({ "ports": [{ "port": listen, "protocol": "UDP" }], "from": [relays] });
    rules.extend(relays.map(checks));
    policy(desired, part, &desired.names.group(group), rules)
}

/// Relays admit the brokers' clients. The rule names no ports, because not every network plugin supports a range.
fn relays(desired: &Desired) -> Object {
    let clients = broker_clients(desired);
    let mut of_clients = json!({ "ports": [{ "protocol": "TCP" }] });
    if !clients.is_empty() {
        of_clients["from"] = json!(clients);
    }

    policy(desired, Part::Relays, &desired.names.relays(), vec![of_clients, rule(&[HEALTH], Vec::new())])
}

/// Returns the peers that may use a broker's client ports, or none if anyone may.
fn broker_clients(desired: &Desired) -> Vec<Value> {
    let listeners = &desired.spec().listeners;
    if listeners.iter().any(|listener| listener.network_policy_peers.is_empty()) {
        return Vec::new();
    }

    let given: Vec<_> = listeners.iter().flat_map(|listener| listener.network_policy_peers.clone()).collect();
    // Masters of different groups exchange start times and the resolutions of transactions.
    let all_brokers = json!({ "podSelector": { "matchLabels": desired.selector(Part::Brokers) } });
    peers(&given, &with_stateless(desired, vec![all_brokers, operator(desired)]))
}

/// A role without its own peers uses those of the `internal` listener, so that it cannot be used to bypass them.
fn stateless_policy(desired: &Desired, spec: &StatelessSpec) -> Object {
    let given = match (spec.network_policy_peers, desired.internal()) {
        ([], Some(listener)) => &listener.network_policy_peers,
        (own, _) => own,
    };
    let mut ports: Vec<i32> = ports::ports(spec.role).iter().map(|(_, number)| *number).collect();
    ports.extend(remoting_port::number(desired).filter(|_| spec.role == Stateless::Proxy));
    let rules = vec![rule(&ports, peers(given, &[])), rule(&[HEALTH], Vec::new())];
    policy(desired, Part::Stateless(spec.role), &desired.names.stateless(spec.role), rules)
}

/// Adds the pods of the cluster's stateless roles, which are clients too.
fn with_stateless(desired: &Desired, mut own_pods: Vec<Value>) -> Vec<Value> {
    let parts = desired.spec().stateless_in_effect().map(|spec| Part::Stateless(spec.role));
    own_pods.extend(parts.map(|part| json!({ "podSelector": { "matchLabels": desired.selector(part) } })));
    own_pods
}

fn peers(given: &[manifest::cluster::Object], own_pods: &[Value]) -> Vec<Value> {
    if given.is_empty() {
        Vec::new()
    } else {
        given.iter().map(|peer| json!(peer)).chain(own_pods.iter().cloned()).collect()
    }
}

fn operator(desired: &Desired) -> Value {
    let operator = &desired.observed.operator;
    json!({
        "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": operator.namespace } },
        "podSelector": { "matchLabels": operator.pod_labels },
    })
}

/// Returns an ingress rule. Without peers it admits everyone.
fn rule(ports: &[i32], peers: Vec<Value>) -> Value {
    let ports: Vec<Value> = ports.iter().map(|port| json!({ "port": port, "protocol": "TCP" })).collect();
    if peers.is_empty() { json!({ "ports": ports }) } else { json!({ "ports": ports, "from": peers }) }
}

fn policy(desired: &Desired, part: Part, name: &str, rules: Vec<Value>) -> Object {
    let body = json!({ "spec": {
        "podSelector": { "matchLabels": desired.selector(part) },
        "policyTypes": ["Ingress"],
        "ingress": rules,
    } });
    object(desired, part, Kind::NetworkPolicy, name, body)
}
