//! Plans the deletion of a cluster, in this order: brokers and stateless roles, controllers, name servers, volumes
//! (with policy `Delete`), the finalizer. Kubernetes garbage-collects the remaining owned objects.

use manifest::cluster::DeletionPolicy;

use super::claims::delete_claim;
use crate::desired::Desired;
use crate::facts::PodFacts;
use crate::labels::{CLUSTER_UID, FINALIZER};
use crate::object::{Kind, ObjectRef};
use crate::seen::{Seen, SeenRole};
use crate::step::{Action, Class, Step, Waiting};

/// Returns the next steps towards the end.
pub(crate) fn decide(desired: &Desired, seen: &Seen) -> (Vec<Step>, Vec<Waiting>) {
    if !desired.facts.cluster.finalizers.contains(FINALIZER) {
        return (Vec::new(), Vec::new());
    }
    let wait = |message: &str| {
        (Vec::new(), vec![Waiting { reason: "Deleting", message: message.to_owned(), blocked: false }])
    };
    if desired.spec().deletion.protection {
        return (Vec::new(), vec![protected()]);
    }
    let mut steps = stop_deployments(desired);
    steps.extend(members.groups.values().flat_map(|group| stop(desired, &group.workload)));
    if !steps.is_empty() {
        return (steps, Vec::new());
    }
    if members.has_brokers() {
        return wait("brokers finish replication and stop");
    }
    let steps = stop(desired, &seen.controllers.role);
    if !steps.is_empty() {
        return (steps, Vec::new());
    }
    let steps = stop(desired, &seen.name_servers);
    if !steps.is_empty() {
        return (steps, Vec::new());
    }
    if !seen.name_servers.pods.is_empty() {
        return wait("name servers stop");
    }
    if !members.controllers.workload.pods.is_empty() {
        return wait("controllers stop");
    }
    if desired.spec().deletion.policy == DeletionPolicy::Delete {
        let ours = |uid: Option<&String>| uid.is_some_and(|uid| *uid == desired.facts.cluster.uid);
        let claims = seen.groups.values().flat_map(|group| group.claims.values());
        let steps: Vec<Step> = claims
            .filter(|claim| ours(claim.annotations.get(CLUSTER_UID)))
            // Whoever made them: they hold nothing but what is known of the stores that go.
            .chain(seen.controllers.claims.values())
            .filter(|claim| !claim.deleting)
            .map(|claim| Step {
                action: delete_claim(claim),
                class: Class::DataRemoval,
                reason: format!(
                    "spec.deletion.policy is Delete: volume claim {} goes with the cluster",
                    claim.name
                ),
                event: None,
            })
            .take(1)
            .collect();
        if !steps.is_empty() {
            return (steps, Vec::new());
        }
    }
    (
        vec![Step::quiet(Action::RemoveFinalizer, "everything that must not outlive the cluster has gone")],
        Vec::new(),
    )
}

/// Returns the wait reason of a cluster that was deleted while deletion protection is on.
pub(crate) fn protected() -> Waiting {
    let message = "it was deleted, which cannot be taken back, and spec.deletion.protection is true: set it to false to let \
                   the cluster go";
    Waiting { reason: "Deleting", message: message.to_owned(), blocked: true }
}

/// Deletes the Deployments. Their pods hold no state, so the deletion does not wait for them.
fn stop_deployments(desired: &Desired) -> Vec<Step> {
    let all = desired.observed.objects.iter();
    all.filter(|(object, observed)| {
        object.kind == Kind::Deployment && !observed.foreign && !observed.deleting
    })
    .map(|(object, observed)| {
        let reason = format!("{} is deleted: {} stops", desired.names.cluster, object.name);
        Step::non_disruptive(Action::Delete { object: object.clone(), uid: observed.uid.clone() }, reason)
    })
    .collect()
}

/// A StatefulSet takes its pods along. Pods without one, as when it is just made again, would stay for good.
fn stop(desired: &Desired, role: &SeenRole) -> Vec<Step> {
    let step = |name: &str, action| Step {
        action,
        class: Class::WritePause,
        reason: format!("{} is deleted: {name} stops", desired.names.cluster),
        event: None,
    };
    let delete_pod = |pod: &PodFacts| {
        let (uid, resource_version) = (pod.uid.clone(), pod.resource_version.clone());
        step(&pod.name, Action::DeletePod { pod: pod.name.clone(), uid, resource_version })
    };
    let Some(set) = role.set else {
        return role.pods.values().filter(|pod| !pod.terminating).map(|pod| delete_pod(pod)).collect();
    };
    let name = set.observed.json.pointer("/metadata/name").and_then(serde_json::Value::as_str);
    let delete = |name| {
        let object = ObjectRef::new(Kind::StatefulSet, name);
        step(name, Action::Delete { object, uid: set.object.uid.clone() })
    };
    name.filter(|_| !set.object.deleting).map(delete).into_iter().collect()
}
