//! The DaemonSet of relays. Its pods mount nothing and know no particular broker, so most edits leave them running.

use manifest::cluster::ListenerType;
use manifest::relay_ports::{Destination, FIRST_PORT};
use serde_json::{Value, json};

use super::container::{self, Container};
use super::pod::{self, Pod};
use super::service::port;
use super::static_config::logging;
use crate::desired::{Desired, HEALTH};
use crate::labels::{Part, RELAYED_GROUPS};
use crate::names::{INTERNAL, Names};
use crate::object::{Kind, Object};
use crate::resources::child::object;
use crate::resources::relay_path::are_needed;
use crate::running::relays::ObservedRelays;
use crate::topology::Topology;

/// Relays serve a multiple of this many broker groups, so that few scale-outs restart them.
const GROUP_STEP: u32 = 32;
/// The limit of a relay's `--groups`. Group indexes end at 999.
const MAX_GROUPS: u32 = 1_000;
/// A stopping relay accepts connections for 5 s, and then gives them 10 s to move.
const GRACE_S: u64 = 30;

pub(super) fn build(desired: &Desired, topology: &Topology) -> Option<Object> {
    if !are_needed(desired) {
        return None;
    }

    let spec = desired.spec().relay_in_effect();
    let groups = groups(desired, topology).to_string();
    let container = Container {
        component: Part::Relays.component(),
        image: desired.spec().image.overrides.broker.as_deref(),
        args: arguments(desired, &groups),
        ports: vec![("health".to_owned(), HEALTH)],
        mounts: Vec::new(),
        resources: &spec.resources,
    };
    let pod = Pod {
        part: Part::Relays,
        annotations: &[(RELAYED_GROUPS, &groups)],
        container: container::build(desired, &container),
        volumes: Vec::new(),
        grace_s: GRACE_S,
        host_network: false,
        scheduling: &spec.scheduling(),
        template: spec.pod_template.as_ref(),
    };

    // A node without a ready relay drops the traffic, so the new pod starts before the old one stops.
    let body = json!({ "spec": {
        "selector": { "matchLabels": desired.selector(Part::Relays) },
        "updateStrategy": { "type": "RollingUpdate", "rollingUpdate": { "maxSurge": "25%", "maxUnavailable": 0 } },
        "revisionHistoryLimit": 2,
        "template": pod::build(desired, pod),
    } });
    Some(object(desired, Part::Relays, Kind::DaemonSet, &desired.names.relays(), body))
}

/// Returns the ports of a Service that selects the relays. The fast port serves the same requests as the main port, so
/// both have the same target.
pub(super) fn service_ports(listener_port: i32, destination: Destination) -> Vec<Value> {
    let target = i32::from(destination.port(FIRST_PORT));
    vec![port("remoting", listener_port, target), port("fast", listener_port - 2, target)]
}

/// Returns the index below which relays serve broker groups. It never decreases, because that would gain nothing.
fn groups(desired: &Desired, topology: &Topology) -> u32 {
    let needed = topology.groups.keys().last().map_or(1, |last| last + 1).next_multiple_of(GROUP_STEP);
    let running = ObservedRelays::of(desired).map_or(0, |relays| relays.groups());
    needed.max(running).min(MAX_GROUPS)
}

fn arguments(desired: &Desired, groups: &str) -> Vec<String> {
    let names = &desired.names;
    let pod = names.broker_template();
    let host = names.pod_host(&pod, &names.brokers_headless());
    let relayed = desired.spec().listeners.iter().filter(|listener| listener.kind == ListenerType::NodeLocal);
    let listener = relayed.map(|listener| listener.name.as_str()).min_by_key(|name| *name != INTERNAL);
    let service = names.service_host(&Names::of_listener(pod.clone(), listener.unwrap_or(INTERNAL)));
    let [(_, log_format)] = logging(desired);

    vec![
        "relay".to_owned(),
        // The final dot skips the search domains, which would multiply the lookups of replicas that do not exist.
        format!("--broker-address={host}.:{}", desired.ports(0).listen),
        format!("--broker-pod={}/{pod}", names.namespace),
        format!("--broker-service={service}."),
        format!("--groups={groups}"),
        format!("--log-format={log_format}"),
    ]
}
