//! Combines what servers report with the status from the operator or `gantry up`: missing replicas, and the
//! components besides brokers. Does no I/O.

use std::collections::BTreeMap;

use admin::health::Row;
use admin::managed::{Managed, Replica};
use client::controllers::Role;
use manifest::cluster::status::GroupStatus;
use manifest::cluster::{ClusterStatus, Stateless};
use serde::Serialize;

/// The results of querying each name server and controller.
#[derive(Default)]
pub struct Probes {
    /// Each address, and whether it responded.
    pub name_servers: Vec<(String, bool)>,
    /// In the order of their pods.
    pub controllers: Vec<(String, Role)>,
}

/// One server, or the servers behind one address.
#[derive(Debug, PartialEq, Serialize)]
pub struct Component {
    pub kind: Kind,
    pub name: Option<String>,
    /// By protocol.
    pub addresses: BTreeMap<&'static str, String>,
    pub ready: i32,
    pub replicas: i32,
    /// Whether all that is known is that the console's request failed. The server may still be healthy.
    pub unreachable: bool,
    /// For a controller: `leader`, `follower`, `learner` or `empty`.
    pub role: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    NameServer,
    Controller,
    Proxy,
    Gateway,
}

/// Returns the replicas that should exist and that no name server lists.
pub fn unregistered(managed: Managed, rows: &[Row]) -> Vec<Replica> {
    let of_group = |group: &GroupStatus| {
        // A broker whose number is unknown may be any of them.
        let is_listed = |number| {
            rows.iter().any(|row| row.group == group.name && row.replica.is_none_or(|own| own == number))
        };
        let numbers = group.members.iter().map(|member| member.ordinal.unsigned_abs());
        let missing = numbers.filter(|number| !is_listed(*number));
        Vec::from_iter(missing.map(|number| Replica::find(Some(managed), &group.name, number)))
    };
    managed.groups().flat_map(of_group).collect()
}

/// Returns the name servers, controllers, proxies and gateways. Proxies and gateways register nowhere, so they are
/// known only from `managed`.
pub fn components(probes: &Probes, managed: Option<Managed>) -> Vec<Component> {
    let mut all = name_servers(probes, managed);
    all.extend(controllers(probes, managed));
    if let Some(managed) = managed {
        let ClusterStatus { proxy, gateway, endpoints, .. } = managed.status;
        for (kind, role, pods, addresses) in [
            (Kind::Proxy, Stateless::Proxy, proxy, vec![("gRPC", &endpoints.proxy)]),
            (
                Kind::Gateway,
                Stateless::Gateway,
                gateway,
                vec![("MQTT", &endpoints.mqtt), ("AMQP", &endpoints.amqp)],
            ),
        ] {
            all.extend(
                pods.as_ref().map(|pods| Component {
                    kind,
                    name: Some(managed.names().stateless(role)),
                    addresses: addresses
                        .into_iter()
                        .filter_map(|(protocol, at)| Some((protocol, at.clone()?)))
                        .collect(),
                    ready: pods.ready,
                    replicas: pods.replicas,
                    unreachable: false,
                    role: None,
                }),
            );
        }
    }
    all
}

fn name_servers(probes: &Probes, managed: Option<Managed>) -> Vec<Component> {
    let name = |address: &str| {
        let endpoints = &managed?.status.endpoints;
        let mut lists = [&endpoints.name_servers, &endpoints.name_server_ips].into_iter().flatten();
        let (ordinal, _) =
            lists.find_map(|list| (0..).zip(list.split(';')).find(|(_, known)| *known == address))?;
        Some(managed?.names().name_server(ordinal))
    };
    let probed = probes.name_servers.iter();
    let mut all = Vec::from_iter(
        probed
            .map(|(address, responded)| probed_server(Kind::NameServer, name(address), address, *responded)),
    );
    // The console may have been given only some of the addresses, or that of a load balancer.
    if let Some(managed) = managed
        && let pods = &managed.status.name_servers
        && usize::try_from(pods.replicas).is_ok_and(|replicas| replicas > all.len())
    {
        let whole = server(Kind::NameServer, Some(managed.names().name_servers()), None, false);
        all.push(Component { ready: pods.ready, replicas: pods.replicas, ..whole });
    }
    all
}

/// Prefers the status, because a network policy or access control may keep the console away from the controllers.
fn controllers(probes: &Probes, managed: Option<Managed>) -> Vec<Component> {
    if let Some(controllers) = managed.and_then(|managed| managed.status.controllers.as_ref()) {
        let members = controllers.members.iter().enumerate();
        return Vec::from_iter(members.map(|(ordinal, member)| {
            let address = probes.controllers.get(ordinal).map(|(address, _)| address);
            Component {
                role: Some(member.role.clone()).filter(|role| role != "unknown"),
                ..server(Kind::Controller, Some(member.pod.clone()), address, member.ready)
            }
        }));
    }
    Vec::from_iter(probes.controllers.iter().map(|(address, role)| Component {
        role: match role {
            Role::Leader => Some("leader".to_owned()),
            Role::Follower => Some("follower".to_owned()),
            Role::Denied | Role::Unreachable => None,
        },
        ..probed_server(Kind::Controller, None, address, *role != Role::Unreachable)
    }))
}

fn server(kind: Kind, name: Option<String>, address: Option<&String>, ready: bool) -> Component {
    let addresses = address.map(|address| ("remoting", address.clone())).into_iter().collect();
    Component { kind, name, addresses, ready: ready.into(), replicas: 1, unreachable: false, role: None }
}

fn probed_server(kind: Kind, name: Option<String>, address: &String, responded: bool) -> Component {
    Component { unreachable: !responded, ..server(kind, name, Some(address), responded) }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// The status that the operator writes for a cluster whose broker group 3 is called `east`.
    fn status() -> ClusterStatus {
        let status = json!({
            "endpoints": { "nameServers": "ns-0:9876;ns-1:9876", "proxy": "proxy:8081" },
            "nameServers": { "replicas": 2, "ready": 1 },
            "controllers": { "members": [{ "pod": "mq-controller-0", "role": "leader", "ready": true }] },
            "proxy": { "replicas": 2, "ready": 0 },
            "brokers": { "groupStatuses": [{ "index": 3, "name": "east", "members": [{ "ordinal": 0 }, { "ordinal": 1 }] }] },
        });
        serde_json::from_value(status).unwrap()
    }

    fn each(list: impl Serialize, fields: &[&str]) -> Value {
        let pick = |item: &Value| Value::from_iter(fields.iter().map(|field| item.pointer(field).cloned()));
        json!(list).as_array().unwrap().iter().map(pick).collect()
    }

    #[test]
    fn the_status_adds_what_the_console_cannot_reach() {
        let probes = Probes {
            name_servers: vec![("ns-1:9876".into(), true)],
            controllers: vec![("c-0:9878".into(), Role::Unreachable)],
        };
        let fields =
            ["/kind", "/name", "/addresses/remoting", "/ready", "/replicas", "/role", "/unreachable"];
        assert_eq!(
            each(components(&probes, Some(Managed { name: "mq", status: &status() })), &fields),
            json!([
                ["name_server", "mq-namesrv-1", "ns-1:9876", 1, 1, null, false],
                ["name_server", "mq-namesrv", null, 1, 2, null, false],
                ["controller", "mq-controller-0", "c-0:9878", 1, 1, "leader", false],
                ["proxy", "mq-proxy", null, 0, 2, null, false],
            ])
        );
        assert_eq!(
            each(components(&probes, None), &fields),
            json!([
                ["name_server", null, "ns-1:9876", 1, 1, null, false],
                ["controller", null, "c-0:9878", 0, 1, null, true]
            ])
        );
    }

    #[test]
    fn a_replica_is_unregistered_only_if_no_listed_broker_can_be_it() {
        let status = status();
        let missing = |replica| {
            let rows = [Row { group: "east".into(), replica, ..Row::default() }];
            each(unregistered(Managed { name: "mq", status: &status }, &rows), &["/name"])
        };
        assert_eq!([missing(Some(1)), missing(None)], [json!([["mq-broker-3-0"]]), json!([])]);
    }
}
