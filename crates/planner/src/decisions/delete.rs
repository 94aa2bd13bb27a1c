//! Plans the deletion of a cluster, in this order: brokers and stateless roles, controllers, name servers, volumes
//! (with policy `Delete`), the finalizer. Kubernetes garbage-collects the remaining owned objects. Orphan deletion
//! only removes the finalizer.

use manifest::cluster::DeletionPolicy;

use super::claims::delete_claim;
use super::closed_services::open_closed_services;
use crate::desired::Desired;
use crate::labels::{CLUSTER_UID, FINALIZER};
use crate::object::{Kind, ObjectRef};
use crate::running::members::{ObservedMembers, ObservedWorkload};
use crate::step::{Action, Disruption, Step, WaitReason, Waiting};

/// Returns the next deletion steps, or what the deletion waits for.
pub(crate) fn decide(desired: &Desired, members: &ObservedMembers) -> Result<Vec<Step>, Waiting> {
    if !desired.observed.cluster.finalizers.contains(FINALIZER) {
        return Ok(Vec::new());
    }

    let wait = |message: &str| Err(Waiting::pending(WaitReason::Deleting, message));
    if desired.spec().deletion.protection {
        return Err(protected());
    }
    if desired.orphans_children() {
        let steps = open_closed_services(desired.observed);
        if !steps.is_empty() {
            return Ok(steps);
        }

        let reason = "the cluster is deleted with --cascade=orphan: its pods keep running";
        return Ok(vec![Step::non_disruptive(Action::RemoveFinalizer, reason)]);
    }

    let mut steps = stop_deployments(desired);
    steps.extend(members.groups.values().flat_map(|group| stop(desired, &group.workload)));
    if !steps.is_empty() {
        return Ok(steps);
    }
    if members.has_brokers() {
        return wait("brokers finish replication and stop");
    }

    for workload in [&members.controllers.workload, &members.name_servers] {
        let steps = stop(desired, workload);
        if !steps.is_empty() {
            return Ok(steps);
        }
    }
    if !members.name_servers.pods.is_empty() {
        return wait("name servers stop");
    }
    if !members.controllers.workload.pods.is_empty() {
        return wait("controllers stop");
    }

    if desired.spec().deletion.policy == DeletionPolicy::Delete {
        let uid = Some(&desired.observed.cluster.uid);
        let owned = members.broker_claims().filter(|claim| claim.annotations.get(CLUSTER_UID) == uid);
        // Delete controller PVCs regardless of their owner. They hold only metadata about the stores being deleted.
        let mut claims = owned.chain(members.controllers.claims.values().copied());
        if let Some(claim) = claims.find(|claim| !claim.deleting) {
            let reason = format!(
                "spec.deletion.policy is Delete: volume claim {} is deleted with the cluster",
                claim.name
            );
            return Ok(vec![Step::new(Disruption::DataRemoval, delete_claim(claim), reason)]);
        }
    }

    let reason = "everything that must not outlive the cluster is deleted";
    Ok(vec![Step::non_disruptive(Action::RemoveFinalizer, reason)])
}

/// Returns the wait reason of a cluster that was deleted while deletion protection is on.
pub(crate) fn protected() -> Waiting {
    let message = "it was deleted, which cannot be undone, and spec.deletion.protection is true: set it to false to finish \
                   the deletion";
    Waiting::blocked(WaitReason::Deleting, message)
}

/// Deletes the Deployments. Their pods hold no state, so the deletion does not wait for them.
fn stop_deployments(desired: &Desired) -> Vec<Step> {
    let all = desired.observed.objects.iter();
    all.filter(|(object, observed)| {
        object.kind == Kind::Deployment && !observed.foreign && !observed.orphan && !observed.deleting
    })
    .map(|(object, observed)| {
        let reason = format!("{} is deleted: {} stops", desired.names.cluster, object.name);
        Step::non_disruptive(Action::Delete { object: object.clone(), uid: observed.uid.clone() }, reason)
    })
    .collect()
}

/// Deletes a workload's StatefulSet, which deletes its pods. If it is absent, as during a recreation, deletes the orphaned
/// pods directly.
fn stop(desired: &Desired, workload: &ObservedWorkload) -> Vec<Step> {
    let step = |name: &str, action| {
        Step::new(
            Disruption::WritePause,
            action,
            format!("{} is deleted: {name} stops", desired.names.cluster),
        )
    };

    let Some(set) = workload.set else {
        let running = workload.pods.values().filter(|pod| !pod.terminating);
        return running.map(|pod| step(&pod.name, Action::delete_pod(pod))).collect();
    };

    let name = set.object.json.pointer("/metadata/name").and_then(serde_json::Value::as_str);
    let delete = |name| {
        let object = ObjectRef::new(Kind::StatefulSet, name);
        step(name, Action::Delete { object, uid: set.object.uid.clone() })
    };
    name.filter(|_| !set.object.deleting).map(delete).into_iter().collect()
}
