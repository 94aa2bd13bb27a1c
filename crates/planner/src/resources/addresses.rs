//! Computes the broker addresses that name servers advertise to clients, from Services, pods, nodes or templates.
//!
//! Pod IPs are never resolved here. A broker knows its own, and it changes with the pod.

use std::fmt;
use std::net::{Ipv6Addr, SocketAddr};
use std::num::NonZeroU16;

use manifest::cluster::{AddressType, Advertised, Listener, ListenerType};

use crate::desired::{CONTROLLER, Desired};
use crate::object::{Kind, ObjectRef};
use crate::observed::{ObservedNode, ObservedPod};
use crate::running::stored_config;

/// A host and a port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Address {
    pub(crate) host: String,
    pub(crate) port: i32,
}

impl fmt::Display for Address {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.parse::<Ipv6Addr>() {
            Ok(ip) => write!(out, "[{ip}]:{}", self.port),
            Err(_) => write!(out, "{}:{}", self.host, self.port),
        }
    }
}

/// Why an address is not known.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Missing {
    /// The pod is not scheduled or the Service is not created yet. This resolves on its own.
    NotYet,
    /// Nodes cannot be read.
    Nodes,
    /// A node has no address of this type.
    NodeAddress { node: String, kind: &'static str },
    /// A node has no zone.
    Zone { node: String },
    /// A service has no load balancer yet.
    Balancer { service: String },
    /// The port template produced an invalid port.
    Port(String),
}

/// Placeholder that a broker replaces with its own pod IP.
pub(crate) const POD_IP_PLACEHOLDER: &str = "{podIP}";

/// Returns the address that a broker registers for a listener.
pub(crate) fn of_broker(
    desired: &Desired,
    group: u32,
    ordinal: u32,
    listener: &Listener,
) -> Result<Address, Missing> {
    let vars = Vars::of(desired, group, ordinal);
    let service = desired.names.broker_listener(group, ordinal, &listener.name);
    let listen = desired.ports(group).listen;
    let pod = || desired.observed.pods.iter().find(|pod| pod.name == desired.names.broker(group, ordinal));

    let found = match listener.kind {
        ListenerType::PodIP => Ok(Address { host: POD_IP_PLACEHOLDER.to_owned(), port: listen }),
        ListenerType::PodService | ListenerType::NodeLocal => {
            let host = cluster_ip(desired, &service).or_else(|| lost_ip(desired, group, ordinal, listener));
            host.map(|host| Address { host, port: listener.port }).ok_or(Missing::NotYet)
        }
        ListenerType::NodePort => node_port(desired, pod(), &service, listener),
        ListenerType::LoadBalancer => {
            balancer_host(desired, &service).map(|host| Address { host, port: listener.port })
        }
        ListenerType::HostNetwork => {
            let host = pod().and_then(|pod| pod.host_ip.clone());
            host.map(|host| Address { host, port: listen }).ok_or(Missing::NotYet)
        }
        // The host comes entirely from the template.
        ListenerType::Template => Ok(Address { host: String::new(), port: listener.port }),
    };

    advertised(listener.advertised.as_ref(), found, listener.port, &vars)
}

/// Returns the cluster IP of a Service.
pub(crate) fn cluster_ip(desired: &Desired, service: &str) -> Option<String> {
    let service = desired.observed.objects.get(&ObjectRef::new(Kind::Service, service))?;
    let address = service.json.pointer("/spec/clusterIP")?.as_str()?;
    (!service.foreign && !address.is_empty() && address != "None").then(|| address.to_owned())
}

/// Returns the cluster IP of a member's deleted Service, from the broker's live settings. Clients still use it, so the
/// new Service requests it again.
pub(crate) fn lost_ip(desired: &Desired, group: u32, ordinal: u32, listener: &Listener) -> Option<String> {
    let service = desired.names.broker_listener(group, ordinal, &listener.name);
    let exists = desired.observed.objects.contains_key(&ObjectRef::new(Kind::Service, service));
    if exists || listener.advertised.is_some() {
        return None;
    }

    let listeners = stored_config::of_member(desired, group, ordinal, "listeners")?;
    let mut advertised_pairs = listeners.split(',').filter_map(|pair| pair.split_once('='));
    let (_, address) = advertised_pairs.find(|(name, _)| *name == listener.name)?;
    let ip = address.parse::<SocketAddr>().ok()?.ip();
    Some(ip.to_string())
}

/// Returns the IP or host name assigned to a load balancer.
pub(crate) fn balancer_host(desired: &Desired, service: &str) -> Result<String, Missing> {
    let observed =
        desired.observed.objects.get(&ObjectRef::new(Kind::Service, service)).ok_or(Missing::NotYet)?;
    let first = observed.json.pointer("/status/loadBalancer/ingress/0");
    let host = first.and_then(|first| first.get("ip").or_else(|| first.get("hostname"))?.as_str());
    host.map(str::to_owned).ok_or_else(|| Missing::Balancer { service: service.to_owned() })
}

/// Returns the address of the pod's node and the Service's node port.
pub(crate) fn node_port(
    desired: &Desired,
    pod: Option<&ObservedPod>,
    service: &str,
    listener: &Listener,
) -> Result<Address, Missing> {
    let service = desired.observed.objects.get(&ObjectRef::new(Kind::Service, service));
    let port = service.and_then(|service| service.json.pointer("/spec/ports/0/nodePort")?.as_i64());
    let port = port.and_then(|port| i32::try_from(port).ok()).ok_or(Missing::NotYet)?;

    let (name, node) = node_of(desired, pod.ok_or(Missing::NotYet)?)?;
    let (host, kind) = match listener.node_port.address_type {
        AddressType::ExternalIP => (&node.external_ip, "ExternalIP"),
        AddressType::InternalIP => (&node.internal_ip, "InternalIP"),
    };
    let host = host.clone().ok_or_else(|| Missing::NodeAddress { node: name.to_owned(), kind })?;
    Ok(Address { host, port })
}

/// Applies the host and port templates. Parts without a template come from `found`.
fn advertised(
    pattern: Option<&Advertised>,
    found: Result<Address, Missing>,
    default_port: i32,
    vars: &Vars,
) -> Result<Address, Missing> {
    let Some(pattern) = pattern else { return found };

    let host = match &pattern.host_template {
        Some(template) => fill(template, vars)?,
        None => found.clone()?.host,
    };
    let port = match &pattern.port_template {
        // Group indexes can grow beyond those that the manifest was validated for. One invalid address would make the
        // broker reject all its live settings.
        Some(template) => {
            let text = fill(template, vars)?;
            i32::from(text.parse::<NonZeroU16>().map_err(|_| Missing::Port(text))?.get())
        }
        None => found.map_or(default_port, |found| found.port),
    };

    Ok(Address { host, port })
}

/// The values of the placeholders in an address template.
#[derive(Debug, Clone, Default)]
pub(crate) struct Vars {
    values: Vec<(&'static str, Result<String, Missing>)>,
}

impl Vars {
    pub(crate) fn of(desired: &Desired, group: u32, ordinal: u32) -> Vars {
        Vars::new(desired, Some(group), ordinal, desired.names.broker(group, ordinal))
    }

    /// Returns the values for a name server, which has no `{group}`.
    pub(crate) fn of_name_server(desired: &Desired, ordinal: u32) -> Vars {
        Vars::new(desired, None, ordinal, desired.names.name_server(ordinal))
    }

    fn new(desired: &Desired, group: Option<u32>, ordinal: u32, name: String) -> Vars {
        let pod = desired.observed.pods.iter().find(|pod| pod.name == name);
        let node = pod.and_then(|pod| pod.node.clone()).ok_or(Missing::NotYet);
        let zone = pod.ok_or(Missing::NotYet).and_then(|pod| {
            let (name, node) = node_of(desired, pod)?;
            node.zone.clone().ok_or_else(|| Missing::Zone { node: name.to_owned() })
        });

        let values = vec![
            ("{cluster}", Ok(desired.names.cluster.clone())),
            ("{group}", group.map(|group| group.to_string()).ok_or(Missing::NotYet)),
            ("{ordinal}", Ok(ordinal.to_string())),
            ("{pod}", Ok(name)),
            ("{node}", node),
            ("{zone}", zone),
        ];
        Vars { values }
    }
}

/// Expands a template. Fails if a placeholder that it uses has no value yet.
pub(crate) fn fill(pattern: &str, vars: &Vars) -> Result<String, Missing> {
    let mut text = pattern.to_owned();
    for (placeholder, value) in &vars.values {
        if text.contains(placeholder) {
            text = text.replace(placeholder, value.as_ref().map_err(Clone::clone)?);
        }
    }
    Ok(text)
}

fn node_of<'a>(desired: &'a Desired, pod: &'a ObservedPod) -> Result<(&'a str, &'a ObservedNode), Missing> {
    let name = pod.node.as_ref().ok_or(Missing::NotYet)?;
    let node = desired.observed.nodes.known().ok_or(Missing::Nodes)?.get(name).ok_or(Missing::NotYet)?;
    Ok((name, node))
}

/// Returns the address at which brokers and other controllers reach a controller.
pub(crate) fn of_controller(desired: &Desired, ordinal: u32) -> String {
    let names = &desired.names;
    format!("{}:{CONTROLLER}", names.pod_host(&names.controller(ordinal), &names.controllers_headless()))
}

/// Returns the addresses of the first `count` controllers, separated by semicolons.
pub(crate) fn of_controllers(desired: &Desired, count: u32) -> String {
    (0..count).map(|ordinal| of_controller(desired, ordinal)).collect::<Vec<_>>().join(";")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advertised_address_is_parsable_by_brokers_or_omitted() {
        let address = |host: &str, port_template: &str, group: &str| {
            let vars = Vars { values: vec![("{group}", Ok(group.to_owned()))] };
            let pattern = Advertised {
                host_template: Some(host.to_owned()),
                port_template: Some(port_template.to_owned()),
            };
            advertised(Some(&pattern), Err(Missing::NotYet), 1, &vars).map(|address| address.to_string())
        };
        let good = |text: &str| Ok(text.to_owned());
        let no_port = |text: &str| Err(Missing::Port(text.to_owned()));
        assert_eq!(address("10.0.0.1", "4{group}00", "1"), good("10.0.0.1:4100"));
        assert_eq!(address("mq{group}.example.com", "4{group}00", "1"), good("mq1.example.com:4100"));
        assert_eq!(address("fd00::1", "80", "1"), good("[fd00::1]:80"));
        assert_eq!(address("[fd00::1]", "80", "1"), good("[fd00::1]:80"));
        assert_eq!(address("h", "4{group}00", "632"), no_port("463200"));
        assert_eq!(address("h", "{group}", "0"), no_port("0"));
    }
}
