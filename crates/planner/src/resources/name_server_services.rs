//! The name servers' Services: one per pod with a stable name and IP, one for all pods, a headless one for pod DNS
//! names, and those for external listeners.
//!
//! All but the headless Service publish only ready pods, so that clients never query a name server with an empty route
//! table.

use manifest::cluster::{Listener, ListenerType};
use serde_json::{Value, json};

use super::addresses::Vars;
use super::broker_services::{balancer, balancer_annotations, node_port, pod_selector};
use super::service::{cluster_ip, headless, port};
use crate::desired::Desired;
use crate::labels::Part;
use crate::object::{Kind, Object};
use crate::resources::child::{annotated, object};
use crate::topology::Topology;

pub(super) fn build(desired: &Desired, topology: &Topology) -> Vec<Object> {
    let all = desired.selector(Part::NameServers);
    let names = &desired.names;
    let make = |name: &str, body| object(desired, Part::NameServers, Kind::Service, name, body);
    let mut objects = vec![
        make(&names.name_servers_headless(), headless(&all, ports(desired))),
        make(&names.name_servers(), cluster_ip(&all, ports(desired), false)),
    ];

    for ordinal in 0..topology.name_servers.addressed {
        let selector = pod_selector(desired, desired.names.name_server(ordinal));
        objects.push(make(&names.name_server(ordinal), cluster_ip(&selector, ports(desired), false)));
        let outside =
            desired.listeners().filter_map(|(listener, port)| external(desired, ordinal, listener, port));
        objects.extend(outside);
    }

    objects
}

fn external(desired: &Desired, ordinal: u32, listener: &Listener, own_port: i32) -> Option<Object> {
    let name = desired.names.name_server_listener(ordinal, &listener.name);
    let selector = pod_selector(desired, desired.names.name_server(ordinal));
    let port = port("remoting", own_port, own_port);
    let mut annotations = json!({});

    let mut body = match listener.kind {
        ListenerType::NodePort => node_port(&selector, port, None),
        ListenerType::LoadBalancer => {
            let vars = Vars::of_name_server(desired, ordinal);
            annotations = balancer_annotations(&listener.load_balancer, &vars);
            balancer(&selector, vec![port], &listener.load_balancer)
        }
        // As for brokers, an external proxy forwards to this Service.
        ListenerType::Template => cluster_ip(&selector, vec![port], false),
        ListenerType::PodIP
        | ListenerType::PodService
        | ListenerType::NodeLocal
        | ListenerType::HostNetwork => return None,
    };

    body["spec"]["publishNotReadyAddresses"] = false.into();
    Some(annotated(desired, Part::NameServers, Kind::Service, &name, annotations, body))
}

/// Named after listeners, whose names are unique.
fn ports(desired: &Desired) -> Vec<Value> {
    desired.listeners().map(|(listener, number)| port(&listener.name, number, number)).collect()
}
