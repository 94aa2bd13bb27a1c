//! Decides when the Services of a lost master without a successor refuse connections.
//!
//! In the modes `Async` and `Sync`, a client sends to a lost master until its next route. That takes 30 s, or 60 s if it
//! asks a lost name server. A send that times out fails, but one that is refused is retried on another broker group.
//!
//! A closed Service selects a name server, where nothing listens on the brokers' ports. Selecting no pod is not enough:
//! kube-proxy then responds with ICMP errors, which Linux limits to one per second for each client.
//!
//! Only the operator can open a Service again. It is therefore closed only while all evidence agrees, and only while
//! clients may still have the old route.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use crate::desired::Desired;
use crate::labels::{LOST_MASTER, POD_NAME, annotation};
use crate::object::{Kind, Object, ObjectRef};
use crate::observed::{Observed, ObservedObject, ObservedPod};
use crate::resources::broker_services::can_close;
use crate::step::{Action, Step};
use crate::time::elapsed;
use crate::topology::LostMaster;

/// How long a Service stays closed. It covers two route polls and their timeouts.
const CLOSED_FOR: Duration = Duration::from_secs(75);

/// Event reason of the step that closes a Service.
pub(super) const CLOSED_EVENT: &str = "ServiceClosed";

/// Returns the steps that open all closed Services, for a cluster that is not reconciled any more. Its master would
/// otherwise be unreachable when it returns. They change nothing else, and need no manifest.
pub fn open_closed_services(observed: &Observed) -> Vec<Step> {
    let closed = services(observed).filter(|(_, service)| is_closed(&service.json));
    let steps = closed.filter_map(|(reference, service)| {
        let (master, _) = recorded_loss(&service.json)?;
        let mut object = Object { reference: reference.clone(), json: service.json.clone() };
        object.json["spec"]["selector"][POD_NAME] = json!(master);

        let resource_version = Some(service.resource_version.clone());
        let action = Action::Apply { object, uid: service.uid.clone(), resource_version };
        Some(Step::non_disruptive(action, format!("{reference} selects {master} again")))
    });
    steps.collect()
}

/// Returns the loss of a group's fixed master. It lasts until that master responds, so that its Services are closed
/// for only one period.
pub(crate) fn decide(desired: &Desired, group: u32) -> Option<LostMaster> {
    let master = desired.names.broker(group, desired.master(group).ordinal()?);
    if !is_closable(desired, group) || desired.broker(&master).is_some() {
        return None;
    }

    let pod = desired.pods_of(group).find(|pod| pod.name == master && !pod.terminating)?;
    let witness = witness(desired, group);
    let mut recorded = services(desired.observed).filter_map(|(_, service)| recorded_loss(&service.json));
    let since = match recorded.find(|(lost, _)| *lost == master) {
        Some((_, since)) => since,
        None if witness.is_some() && may_be_on_lost_node(desired, pod) => desired.now,
        None => return None,
    };

    let refused_by = witness.filter(|_| elapsed(since, desired.now) < CLOSED_FOR);
    Some(LostMaster { pod: master, since, refused_by })
}

/// Returns whether an object is a closed Service.
pub(super) fn is_closed(json: &Value) -> bool {
    recorded_loss(json).is_some_and(|(master, _)| json["spec"]["selector"][POD_NAME] != master)
}

fn is_closable(desired: &Desired, group: u32) -> bool {
    // A name server that listens on one of the brokers' ports would accept the connections.
    let ports = desired.client_ports(group);
    let shares_a_port = desired.listeners().any(|(_, port)| ports.contains(&port));

    !desired.is_controller_mode(group) && !shares_a_port && desired.spec().listeners.iter().any(can_close)
}

/// Returns a name server that lists other masters, if none lists this group's. Without another master, a refused send
/// has nowhere to go.
fn witness(desired: &Desired, group: u32) -> Option<String> {
    let name = manifest::group_name(desired.validated, group);
    let responses = desired.observed.listed_masters.iter();
    let mut lists = responses.filter_map(|(name_server, list)| Some((name_server, list.known()?)));
    if lists.clone().any(|(_, masters)| masters.contains(&name)) {
        return None;
    }

    lists.find(|(_, masters)| !masters.is_empty()).map(|(name_server, _)| name_server.clone())
}

/// The pods of a lost node stay ready for most of a minute. A pod that restarts on a live node refuses connections
/// itself.
fn may_be_on_lost_node(desired: &Desired, pod: &ObservedPod) -> bool {
    let node = desired.observed.nodes.known().and_then(|nodes| nodes.get(pod.node.as_ref()?));
    pod.ready || node.is_some_and(|node| node.not_ready)
}

fn recorded_loss(service: &Value) -> Option<(&str, Timestamp)> {
    let (master, since) = annotation(service, LOST_MASTER)?.split_once(' ')?;
    Some((master, since.parse().ok()?))
}

fn services(observed: &Observed) -> impl Iterator<Item = (&ObjectRef, &ObservedObject)> {
    observed.objects.iter().filter(|(reference, object)| reference.kind == Kind::Service && !object.foreign)
}
