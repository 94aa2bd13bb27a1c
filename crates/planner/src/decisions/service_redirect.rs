//! Decides which brokers' Services are redirected to the master of their broker group.
//!
//! Clients cache an address for 30 s. A running member forwards their requests to the master. For a member that is
//! unavailable or about to restart, the redirected Services do that.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use manifest::Validated;
use serde_json::{Value, json};

use super::rollout::{RestartMethod, RolloutDecision};
use crate::decisions::check::runs_old_version;
use crate::desired::Desired;
use crate::labels::{POD_NAME, REDIRECTED_SINCE};
use crate::object::Kind;
use crate::observed::Observed;
use crate::resources::broker_selector::{BrokerService, Selection};
use crate::resources::broker_services::services_of;
use crate::resources::relay_path::PROPAGATION_DELAY;
use crate::running::members::{ObservedGroup, ObservedMembers, child};
use crate::time::elapsed;

/// A write that turns a Service away from a lost master.
#[derive(Debug, Clone, PartialEq)]
pub struct Redirect {
    pub service: String,
    /// The pod that it selects afterwards.
    pub pod: String,
    /// A merge patch, with the Service's uid and resource version as preconditions.
    pub patch: Value,
}

/// Returns the redirects that follow from the controllers' state alone: those of the Services that still select a
/// master which was lost and replaced. `observed` needs no response from a broker.
///
/// Any operator pod may write them, without the lease. A Service is changed at most once per epoch, to what the full
/// plan also chooses. Everything else, such as the end of a redirect, is left to that plan.
pub fn failover_redirects(validated: &Validated, observed: &Observed, now: Timestamp) -> Vec<Redirect> {
    let desired = Desired::new(validated, observed, now);
    if desired.is_terminating() || desired.is_paused() || runs_old_version(&desired).is_some() {
        return Vec::new();
    }

    let members = ObservedMembers::of(&desired);
    members
        .groups
        .iter()
        .filter_map(|(index, group)| after_failover(&desired, group, *index))
        .flatten()
        .collect()
}

fn after_failover(desired: &Desired, group: &ObservedGroup, index: u32) -> Option<Vec<Redirect>> {
    let election = desired.election(index).filter(|_| desired.is_controller_mode(index))?;
    let lost = election.lost_master()?;
    let master = group.master().ordinal()?;

    let replicas = group.workload.replicas().max(group.workload.highest());
    let redirects = decide(desired, group, index, replicas, &RolloutDecision::default());
    let of_members = (0..replicas).flat_map(|ordinal| {
        let wanted = redirects.get(&ordinal).copied().unwrap_or(ordinal);
        services_of(desired, index, ordinal).map(move |service| (service, wanted))
    });

    let is_due = |(service, _): &(BrokerService, u32)| {
        service.selected(desired) == Some(lost) && service.changed_in(desired) < Some(election.epoch)
    };
    let due = of_members.chain([(BrokerService::of_master(desired, index), master)]).filter(is_due);
    Some(due.filter_map(|(service, wanted)| redirect(desired, service, wanted)).collect())
}

fn redirect(desired: &Desired, service: BrokerService, wanted: u32) -> Option<Redirect> {
    let stored = child(desired, Kind::Service, &service.name)?;
    let Selection { pod, mut annotations } = service.select(desired, wanted);

    // In a merge patch, only an explicit null removes an entry.
    annotations.as_object_mut()?.entry(REDIRECTED_SINCE).or_insert(Value::Null);
    let patch = json!({
        "metadata": { "uid": stored.uid, "resourceVersion": stored.resource_version, "annotations": annotations },
        "spec": { "selector": { POD_NAME: pod } },
    });
    Some(Redirect { service: service.name, pod, patch })
}

/// Returns the members whose Services are redirected, each mapped to the ordinal of the member that they select.
pub(super) fn decide(
    desired: &Desired,
    group: &ObservedGroup,
    group_index: u32,
    replicas: u32,
    decision: &RolloutDecision,
) -> BTreeMap<u32, u32> {
    if !desired.is_controller_mode(group_index) {
        return BTreeMap::new();
    }

    // A redirect ends only when its member responds. The pod of a lost node stays ready for most of a minute, so a
    // reconcile that misses the controllers' leader would otherwise send the clients back to it.
    let continued = |ordinal: u32| {
        let mut selected = services_of(desired, group_index, ordinal).filter_map(|it| it.selected(desired));
        selected.find(|selected| *selected != ordinal).filter(|_| !group.responses.contains_key(&ordinal))
    };
    let Some(master) = group.master().ordinal() else {
        return (0..replicas).filter_map(|ordinal| Some((ordinal, continued(ordinal)?))).collect();
    };

    let restart = decision
        .restart
        .as_ref()
        .filter(|restart| restart.group == group_index && restart.method == RestartMethod::Evict);
    let is_unavailable = |ordinal: &u32| {
        let pod = group.workload.pods.get(ordinal);
        pod.is_none_or(|pod| pod.terminating || (!pod.ready && !group.responses.contains_key(ordinal)))
            || desired.is_unreachable(group_index, *ordinal)
            || restart.is_some_and(|restart| restart.ordinal == *ordinal)
            || continued(*ordinal).is_some()
    };

    (0..replicas)
        .filter(|ordinal| *ordinal != master)
        .filter(is_unavailable)
        .map(|ordinal| (ordinal, master))
        .collect()
}

/// Whether new connections to a member's addresses already reach the master.
pub(super) fn is_redirected(desired: &Desired, group_index: u32, ordinal: u32) -> bool {
    services_of(desired, group_index, ordinal).all(|service| {
        service
            .redirected_since(desired)
            .is_some_and(|since| elapsed(since, desired.now) >= PROPAGATION_DELAY)
    })
}
