//! The brokers' Services: a headless one for pod DNS names, one per pod and listener, and one per group for its master.
//!
//! Per-pod Services also publish unready addresses, because the name servers decide which broker gets traffic. With
//! elected masters, the Service of an unavailable member is redirected to the master, unless it selects the relays.
//! That of a lost fixed master is [closed](crate::decisions::closed_services).

use std::collections::{BTreeMap, BTreeSet};

use manifest::cluster::{Listener, ListenerType, LoadBalancer};
use manifest::relay_ports::Destination;
use serde_json::{Value, json};

use super::addresses::{Vars, fill, lost_ip};
use super::broker_selector::{BrokerService, Selection};
use super::relays;
use super::service::{cluster_ip, external, headless, port};
use crate::desired::Desired;
use crate::labels::{CLUSTER, LOST_MASTER, POD_NAME, Part, RELAYED_SINCE};
use crate::names::INTERNAL;
use crate::object::{Kind, Object};
use crate::resources::child::{annotated, object};
use crate::resources::relay_path::{Path, current_path, decide_path};
use crate::running::stored_config::{self, PAST_REDIRECTS};
use crate::topology::{GroupTopology, Topology};

pub(super) fn build(desired: &Desired, topology: &Topology) -> Vec<Object> {
    let mut objects = vec![headless_service(desired)];
    for (group, group_topology) in &topology.groups {
        for ordinal in 0..group_topology.addressed {
            let listeners = desired.spec().listeners.iter();
            objects.extend(
                listeners
                    .filter_map(|listener| pod_service(desired, *group, ordinal, group_topology, listener)),
            );
        }
        if desired.spec().master_service.enabled {
            objects.push(master(desired, *group));
        }
    }

    objects
}

/// Returns the headless Service used for replication. Its ports are informational, because it resolves directly to
/// pods.
fn headless_service(desired: &Desired) -> Object {
    let selector = desired.selector(Part::Brokers);
    let ports = desired.ports(0);
    let body =
        headless(&selector, vec![port("ha", ports.ha, ports.ha), port("admin", ports.admin, ports.admin)]);
    object(desired, Part::Brokers, Kind::Service, &desired.names.brokers_headless(), body)
}

/// Whether a listener's addresses can be redirected to another pod. Pod and node addresses cannot.
pub(crate) fn can_redirect(listener: &Listener) -> bool {
    use ListenerType::{LoadBalancer, NodeLocal, PodService, Template};
    matches!(listener.kind, PodService | NodeLocal | Template | LoadBalancer)
}

fn pod_service(
    desired: &Desired,
    group: u32,
    ordinal: u32,
    topology: &GroupTopology,
    listener: &Listener,
) -> Option<Object> {
    let ports = both_ports(desired, group, listener);
    let service = BrokerService::of_member(desired, group, ordinal, &listener.name);
    if let Some(relayed) = relayed_service(desired, group, ordinal, listener) {
        return Some(relayed);
    }

    let redirect = topology.redirects.get(&ordinal).copied().filter(|_| can_redirect(listener));
    let mut selection = service.select(desired, redirect.unwrap_or(ordinal));
    if let Some(lost) = &topology.lost_master
        && lost.pod == selection.pod
        && can_close(listener)
    {
        selection.annotations[LOST_MASTER] = json!(format!("{} {}", lost.pod, lost.since));
        selection.pod = lost.refused_by.clone().unwrap_or(selection.pod);
    }
    let selector = pod_selector(desired, selection.pod);

    let mut annotations = json!({});
    let part = Part::Group(group);
    let body = match listener.kind {
        ListenerType::PodIP | ListenerType::HostNetwork => return None,
        ListenerType::PodService | ListenerType::NodeLocal => with_lost_ip(
            cluster_ip(&selector, ports.to_vec(), true),
            lost_ip(desired, group, ordinal, listener),
        ),
        ListenerType::Template => cluster_ip(&selector, ports.to_vec(), true),
        ListenerType::NodePort => {
            let fixed = listener.node_port.base.map(|base| {
                base + 10 * i32::try_from(group).unwrap_or(0) + i32::try_from(ordinal).unwrap_or(0)
            });
            node_port(&selector, ports[0].clone(), fixed)
        }
        ListenerType::LoadBalancer => {
            let vars = Vars::of(desired, group, ordinal);
            annotations = balancer_annotations(&listener.load_balancer, &vars);
            balancer(&selector, ports.to_vec(), &listener.load_balancer)
        }
    };

    for (key, value) in selection.annotations.as_object().into_iter().flatten() {
        annotations[key] = value.clone();
    }
    Some(annotated(desired, part, Kind::Service, &service.name, annotations, body))
}

/// Returns a member's Service if it selects the relays. They find the master themselves, so it is never redirected.
fn relayed_service(desired: &Desired, group: u32, ordinal: u32, listener: &Listener) -> Option<Object> {
    // A change to any other type gives the clients new addresses, so nothing is gained by a gradual switch.
    if !matches!(listener.kind, ListenerType::PodService | ListenerType::NodeLocal) {
        return None;
    }

    let name = desired.names.broker_listener(group, ordinal, &listener.name);
    let (policy, since) = match decide_path(desired, group, &name, listener) {
        Path::Direct => return None,
        Path::AnyRelay(since) => ("Cluster", since),
        Path::LocalRelay(since) => ("Local", since),
    };

    let is_tls_only = desired.secure_port(group).is_some() && desired.requires_tls(listener);
    let ports = relays::service_ports(listener.port, Destination { group, ordinal, is_tls_only });
    let mut body = cluster_ip(&desired.selector(Part::Relays), ports, false);
    body["spec"]["internalTrafficPolicy"] = json!(policy);

    let body = with_lost_ip(body, lost_ip(desired, group, ordinal, listener));
    let annotations = json!({ RELAYED_SINCE: since.to_string() });
    Some(annotated(desired, Part::Group(group), Kind::Service, &name, annotations, body))
}

fn with_lost_ip(mut body: Value, lost_ip: Option<String>) -> Value {
    if let Some(ip) = lost_ip {
        body["spec"]["clusterIP"] = json!(ip);
    }
    body
}

/// Returns the Service that selects the master. While the master is unknown, it keeps its selector and address.
fn master(desired: &Desired, group: u32) -> Object {
    let service = BrokerService::of_master(desired, group);
    let master = desired.master(group).ordinal().or_else(|| service.selected(desired)).unwrap_or(0);
    let Selection { pod, annotations } = service.select(desired, master);

    let Some(internal) = desired.internal() else {
        unreachable!("a validated manifest has a listener named {INTERNAL}")
    };

    let ports = both_ports(desired, group, internal).to_vec();
    let body = cluster_ip(&pod_selector(desired, pod), ports, false);
    annotated(desired, Part::Group(group), Kind::Service, &service.name, annotations, body)
}

pub(super) fn pod_selector(desired: &Desired, pod: String) -> BTreeMap<String, String> {
    BTreeMap::from([(CLUSTER.to_owned(), desired.names.cluster.clone()), (POD_NAME.to_owned(), pod)])
}

/// Returns the remoting and fast ports. Clients derive the fast port by subtracting 2, so it must not bypass TLS.
fn both_ports(desired: &Desired, group: u32, listener: &Listener) -> [Value; 2] {
    let listen = desired.ports(group).listen;
    let secure = desired.secure_port(group).filter(|_| desired.requires_tls(listener));
    [
        port("remoting", listener.port, secure.unwrap_or(listen)),
        port("fast", listener.port - 2, secure.unwrap_or(listen - 2)),
    ]
}

/// Returns a NodePort Service that is reachable only on the pod's own node.
pub(super) fn node_port(selector: &BTreeMap<String, String>, mut port: Value, fixed: Option<i32>) -> Value {
    if let Some(fixed) = fixed {
        port["nodePort"] = json!(fixed);
    }
    external("NodePort", selector, vec![port])
}

/// Returns a LoadBalancer Service for one pod. It preserves client IPs, so that network policies and logs see clients
/// instead of nodes.
pub(super) fn balancer(
    selector: &BTreeMap<String, String>,
    ports: Vec<Value>,
    settings: &LoadBalancer,
) -> Value {
    let mut body = external("LoadBalancer", selector, ports);
    if let Some(class) = &settings.class {
        body["spec"]["loadBalancerClass"] = json!(class);
    }
    if !settings.source_ranges.is_empty() {
        body["spec"]["loadBalancerSourceRanges"] = json!(settings.source_ranges);
    }
    body
}

/// Expands the annotation templates. Omits those that cannot be expanded yet, such as `{node}` for an unscheduled pod.
pub(super) fn balancer_annotations(settings: &LoadBalancer, vars: &Vars) -> Value {
    let filled = settings.annotations.iter().filter_map(|(key, value)| Some((key, fill(value, vars).ok()?)));
    json!(filled.collect::<BTreeMap<_, _>>())
}

/// Returns the brokers' setting `pastRedirects`: the last completed redirect of each member of a group. It follows the
/// stored Services, so a broker ends no connection while the client would only come back to it.
pub(crate) fn past_redirects(desired: &Desired, group: u32, topology: &GroupTopology) -> Option<String> {
    // A restart may wait until the members confirm their settings. New settings would end the redirect that precedes it,
    // which would change the settings again, without end.
    let responds = |ordinal: &u32| desired.broker(&desired.names.broker(group, *ordinal)).is_some();
    if topology.redirects.keys().any(responds) {
        return stored_config::configured(desired, group)?.remove(PAST_REDIRECTS);
    }

    let services = (0..topology.addressed).flat_map(|ordinal| services_of(desired, group, ordinal));
    let periods = BTreeSet::from_iter(services.filter_map(|service| service.last_redirect(desired)));

    let periods = periods.iter().map(|(since, until)| format!("{}-{}", since.as_second(), until.as_second()));
    Some(Vec::from_iter(periods).join(",")).filter(|text| !text.is_empty() && !desired.observed.is_local)
}

/// Returns a member's Services that can be redirected.
pub(crate) fn services_of(
    desired: &Desired,
    group: u32,
    ordinal: u32,
) -> impl Iterator<Item = BrokerService> {
    let listeners = desired.spec().listeners.iter().filter(|listener| can_redirect(listener));
    let services =
        listeners.map(move |listener| BrokerService::of_member(desired, group, ordinal, &listener.name));
    services.filter(|service| current_path(desired, &service.name).is_none_or(|path| path == Path::Direct))
}

/// Whether a listener's Services can be closed. A load balancer may need minutes to register the master again.
pub(crate) fn can_close(listener: &Listener) -> bool {
    listener.kind == ListenerType::PodService
}
