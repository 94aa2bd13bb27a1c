//! Diagnoses pods, PVCs and StatefulSets from their Kubernetes status and events.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::{ContainerStatus, Event, PersistentVolumeClaim, Pod};
use k8s_openapi::api::storage::v1::StorageClass;
use serde_json::Value;

use super::{ExplainInput, Finding};
use crate::labels::{COMPONENT, Part};
use crate::names::DATA;

/// Why some objects of one kind are unhealthy.
pub(super) struct Cause {
    kind: &'static str,
    names: Vec<String>,
    /// The pods or StatefulSets under whose names conditions report the effects.
    affected: Vec<String>,
    pub(super) reason: String,
    message: String,
    action: String,
}

impl Cause {
    /// Whether `text` names an object that the cause affects.
    pub(super) fn is_named_in(&self, text: &str) -> bool {
        self.affected.iter().any(|name| text.contains(name))
    }

    pub(super) fn into_finding(self) -> Finding {
        let Cause { kind, names, reason, message, action, .. } = self;
        Finding {
            what: format!("{kind} {}", names.join(", ")),
            reason,
            message,
            means: String::new(),
            action,
            link: None,
        }
    }
}

/// Returns the causes of unhealthy objects: root causes first, then objects that are only waiting.
pub(super) fn causes(input: &ExplainInput) -> Vec<Cause> {
    let claims: Vec<Cause> = input.claims.iter().filter_map(|claim| pvc_cause(claim, input)).collect();
    let sets = input.sets.iter().filter_map(|set| stateful_set_cause(set, input.events));
    let lost: BTreeSet<&str> = input.pods.iter().filter(|pod| is_cut_off(pod)).filter_map(node_of).collect();
    let pods = input.pods.iter().filter(|pod| node_of(pod).is_none_or(|node| !lost.contains(node)));
    // The scheduler's message blames the nodes that are left.
    let pods = pods.filter(|pod| !waits_for_lost_volume(pod, input));
    let pods = pods.filter_map(|pod| pod_cause(pod, input));

    // A pod that waits for an unbound PVC adds nothing to the PVC's finding.
    let is_redundant = |pod: &Cause| !claims.is_empty() && pod.message.contains("unbound immediate");
    let others: Vec<Cause> = sets.chain(pods).filter(|cause| !is_redundant(cause)).collect();

    let mut causes: Vec<Cause> = Vec::new();
    for cause in claims.into_iter().chain(others) {
        match causes.iter_mut().find(|known| has_same_cause(known, &cause)) {
            Some(known) => {
                known.names.extend(cause.names);
                known.affected.extend(cause.affected);
            }
            None => causes.push(cause),
        }
    }

    causes.sort_by_key(|cause| WAITING.contains(&cause.reason.as_str()));
    lost.into_iter().map(|node| node_cause(node, input)).chain(causes).collect()
}

/// Whether a pod has no node, and the operator reports its volume as lost.
fn waits_for_lost_volume(pod: &Pod, input: &ExplainInput) -> bool {
    node_of(pod).is_none() && input.cluster.status.storage.lost.contains(&claim_of(pod))
}

fn claim_of(pod: &Pod) -> String {
    format!("{DATA}-{}", pod.metadata.name.as_deref().unwrap_or_default())
}

fn node_of(pod: &Pod) -> Option<&str> {
    pod.spec.as_ref()?.node_name.as_deref()
}

/// Whether Kubernetes has marked a pod as not ready because its node is. The kubelet's last report, that the containers
/// are ready, then stays in the status. This needs no permission to read nodes.
fn is_cut_off(pod: &Pod) -> bool {
    let conditions =
        || pod.status.as_ref().and_then(|status| status.conditions.as_ref()).into_iter().flatten();
    let has = |kind: &str, status: &str| {
        conditions().any(|condition| condition.type_ == kind && condition.status == status)
    };
    let has_gates = pod.spec.as_ref().is_some_and(|spec| spec.readiness_gates.is_some());
    has("Ready", "False") && has("ContainersReady", "True") && !has_gates
}

fn node_cause(node: &str, input: &ExplainInput) -> Cause {
    let pods = input.pods.iter().filter(|pod| node_of(pod) == Some(node));
    let pods: Vec<&str> = pods.filter_map(|pod| pod.metadata.name.as_deref()).collect();
    let plural = if pods.len() == 1 { "" } else { "s" };
    let message = format!("{node} is NotReady, with {} pod{plural}: {}", pods.len(), pods.join(", "));

    let action = format!(
        "bring the node back (kubectl describe node {node}). If it will not return, make sure that it is off, and run \
         kubectl delete node {node}: pods whose volumes can move then start elsewhere. For pods on local volumes, see \
         docs/operate/maintenance.md#lost-node"
    );
    let affected = pods.into_iter().map(str::to_owned).collect();
    Cause { affected, ..object_cause("Node", node, "NodeNotReady", message, action) }
}

/// Reasons that result from another problem or resolve on their own.
const WAITING: [&str; 5] = ["MissingPods", "NotReady", "Terminating", "ContainerCreating", "PodInitializing"];

fn object_cause(kind: &'static str, name: &str, reason: &str, message: String, action: String) -> Cause {
    let names = vec![name.to_owned()];
    Cause { kind, affected: names.clone(), names, reason: reason.to_owned(), message, action }
}

/// Whether two causes differ only by the names of their objects, which end in numbers.
fn has_same_cause(one: &Cause, other: &Cause) -> bool {
    let without_digits =
        |text: &str| text.chars().filter(|letter| !letter.is_ascii_digit()).collect::<String>();
    one.kind == other.kind
        && one.reason == other.reason
        && without_digits(&one.message) == without_digits(&other.message)
        && without_digits(&one.action) == without_digits(&other.action)
}

/// Remedy for an image that cannot be pulled.
const CHECK_IMAGE: &str = "check `version`, `image.prefix`, `image.overrides` and `image.pullSecrets`; reverting them fixes the pod";

/// Remedy for each pod failure reason.
const POD_ACTIONS: [(&str, &str); 11] = [
    ("ImagePullBackOff", CHECK_IMAGE),
    ("ErrImagePull", CHECK_IMAGE),
    (
        "ErrImageNeverPull",
        "`image.pullPolicy` is Never and the node has no such image: load it there, or set another policy",
    ),
    ("InvalidImageName", "check `image.prefix` and `image.overrides`"),
    ("CrashLoopBackOff", "its log says why it exits: kubectl logs POD --previous"),
    ("RunContainerError", "the node cannot run it: kubectl describe pod POD"),
    ("CreateContainerConfigError", "something it mounts or reads is missing: kubectl describe pod POD"),
    ("CreateContainerError", "the node cannot create its container: kubectl describe pod POD"),
    ("OOMKilled", "it needed more memory than `resources.limits.memory` allows; raise it"),
    (
        "Unschedulable",
        "make room, or change `resources.requests` or `scheduling`; antiAffinity Required needs a node per \
         replica",
    ),
    ("Evicted", "its node ran out of a resource; the pod is recreated elsewhere"),
];
/// Remedy for a pod that cannot be scheduled while a node is cordoned.
const CORDONED: &str = "a node is cordoned and no other node fits: finish the drain and run kubectl uncordon, or add a \
                        node. Until this pod runs, its disruption budget makes further evictions wait";
/// Remedy for a pod that cannot be scheduled, if the operator cannot rule out that its volume's node was deleted.
const CHECK_VOLUME_NODE: &str = "check whether its volume is tied to a node that was deleted (kubectl describe pv); if \
                                 so, see docs/operate/maintenance.md#lost-node. Otherwise uncordon or add a node";
/// Remedy for a pod that is not ready for any other reason.
const NOT_READY: &str = "if it does not become ready by itself, its log says more: kubectl logs POD";

fn pod_cause(pod: &Pod, input: &ExplainInput) -> Option<Cause> {
    let name = pod.metadata.name.as_deref()?;
    let status = pod.status.as_ref();
    let conditions = || status.and_then(|status| status.conditions.as_ref()).into_iter().flatten();
    if conditions().any(|condition| condition.type_ == "Ready" && condition.status == "True") {
        return None;
    }

    let container = status.and_then(|status| status.container_statuses.as_ref()?.first());
    let unschedulable =
        conditions().find(|condition| condition.type_ == "PodScheduled" && condition.status == "False");
    let (reason, message) = if pod.metadata.deletion_timestamp.is_some() {
        ("Terminating".to_owned(), "it is terminating and will be recreated".to_owned())
    } else if let Some(condition) = unschedulable {
        let reason = condition.reason.clone().unwrap_or_else(|| "Unschedulable".to_owned());
        (reason, condition.message.clone().unwrap_or_default())
    } else if let Some(failure) = container.and_then(container_failure) {
        failure
    } else {
        ("NotReady".to_owned(), member_message(input, name).unwrap_or_else(|| "it is not ready".to_owned()))
    };

    let action = match POD_ACTIONS.iter().find(|(known, _)| *known == reason) {
        Some(_) if reason == "Unschedulable" && may_have_lost_volume(pod, input) => CHECK_VOLUME_NODE,
        Some(_) if reason == "Unschedulable" && message.contains("were unschedulable") => CORDONED,
        Some((_, action)) => action,
        None if reason == "Terminating" => {
            "wait; on a node that is lost it stays so until the node is back, or is deleted from Kubernetes"
        }
        None => NOT_READY,
    };
    let message = with_warning(&message, warning(input.events, "Pod", name));
    Some(object_cause(
        "Pod",
        name,
        &reason,
        message,
        action.replace("POD", &format!("{name} -n {}", input.cluster.namespace)),
    ))
}

fn may_have_lost_volume(pod: &Pod, input: &ExplainInput) -> bool {
    input.cluster.status.storage.may_be_lost.as_ref().is_some_and(|claims| claims.contains(&claim_of(pod)))
}

fn container_failure(container: &ContainerStatus) -> Option<(String, String)> {
    let ended = |state: Option<&k8s_openapi::api::core::v1::ContainerState>| {
        let ended = state?.terminated.as_ref()?;
        let reason = ended.reason.clone().unwrap_or_else(|| "Error".to_owned());
        let reported = ended.message.as_deref().map(|text| format!(": {}", text.trim())).unwrap_or_default();
        Some((reason, format!("it ended with status {}{reported}", ended.exit_code)))
    };

    let last = ended(container.last_state.as_ref());
    let waiting = container.state.as_ref().and_then(|state| state.waiting.as_ref());
    let (reason, message) = match waiting {
        Some(waiting) => {
            let reason = waiting.reason.clone().unwrap_or_default();
            (reason, waiting.message.clone().unwrap_or_default())
        }
        None => ended(container.state.as_ref())?,
    };

    match last {
        // `OOMKilled` is more useful than the back-off that follows it.
        Some((why, text)) if why == "OOMKilled" => Some((why, text)),
        Some((_, text)) => Some((reason, format!("{message}; {text} before"))),
        None => Some((reason, message)),
    }
}

/// Returns the member's own reason for not being ready, as recorded in the cluster's status.
fn member_message(input: &ExplainInput, pod: &str) -> Option<String> {
    let groups = &input.cluster.status.brokers.group_statuses;
    groups.iter().flat_map(|group| &group.members).find(|member| member.pod == pod)?.message.clone()
}

/// Explains why a PVC has no volume. A PVC that waits for its first consumer gets no finding, because the cause is with
/// its pod.
fn pvc_cause(claim: &PersistentVolumeClaim, input: &ExplainInput) -> Option<Cause> {
    let component = claim.metadata.labels.as_ref().and_then(|labels| labels.get(COMPONENT));
    let of_controller = component.is_some_and(|component| component == Part::Controllers.component());
    let field =
        format!("`{}.storage.storageClassName`", if of_controller { "controllers" } else { "brokers" });

    let name = claim.metadata.name.as_deref()?;
    let phase = claim.status.as_ref().and_then(|status| status.phase.as_deref()).unwrap_or("Pending");
    let class = claim.spec.as_ref().and_then(|spec| spec.storage_class_name.as_deref());
    let known = class
        .and_then(|class| input.classes?.iter().find(|known| known.metadata.name.as_deref() == Some(class)));
    let kind = "PersistentVolumeClaim";
    let warning = warning(input.events, kind, name);

    let pod = name.trim_start_matches("data-");
    let replace = |restore: &str| {
        if of_controller {
            return "if a majority of the controllers runs, delete the claim and its pod: an empty controller copies from \
                    the others"
                .to_owned();
        }
        format!("{restore}; if that is impossible, discard its data: gantry replace-store NAME {pod} --yes")
    };
    let is_on_deleted_node =
        input.pods.iter().any(|pod| claim_of(pod) == name && waits_for_lost_volume(pod, input));

    let (reason, message, action) = match (phase, class, input.classes) {
        ("Bound", ..) if is_on_deleted_node => (
            "NodeDeleted",
            "its volume is on a node that no longer exists, so its pod cannot be scheduled".to_owned(),
            replace("let the machine join again under its former name"),
        ),
        ("Bound", ..) => return None,
        ("Lost", ..) => {
            ("Lost", "its volume is gone from Kubernetes".to_owned(), replace("restore the volume"))
        }
        (_, Some(class), Some(classes)) if known.is_none() && !class.is_empty() => {
            let names: Vec<&str> =
                classes.iter().filter_map(|class| class.metadata.name.as_deref()).collect();
            let existing = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            (
                "NoStorageClass",
                format!("its storage class {class} does not exist; available: {existing}"),
                format!("create a storage class of that name, or name another one in {field}"),
            )
        }
        (_, None, _) => (
            "NoStorageClass",
            "it names no storage class, and Kubernetes has no default one".to_owned(),
            format!("make one the default, or name one in {field}"),
        ),
        _ if warning.is_none() && waits_for_its_pod(known, input.events, name) => return None,
        (_, Some(class), _) => (
            "Pending",
            format!("storage class {class} has no volume for it yet"),
            format!(
                "check that the provisioner of the class runs and has capacity (kubectl describe storageclass {class})"
            ),
        ),
    };

    let cause = object_cause(kind, name, reason, with_warning(&message, warning), action);
    Some(Cause { affected: vec![pod.to_owned()], ..cause })
}

fn waits_for_its_pod(class: Option<&StorageClass>, events: &[Event], claim: &str) -> bool {
    const MODE: &str = "WaitForFirstConsumer";
    let by_class = class.is_some_and(|class| class.volume_binding_mode.as_deref() == Some(MODE));
    // Without permission to read StorageClasses, the PVC's events show the binding mode.
    let mut reported = events.iter().filter(|event| event.involved_object.name.as_deref() == Some(claim));
    by_class
        || reported.any(|event| [Some(MODE), Some("WaitForPodScheduled")].contains(&event.reason.as_deref()))
}

/// Causes of rejected pod creations: text to find in the event, reason, remedy.
const POD_REJECTIONS: [(&str, &str, &str); 4] = [
    (
        "PriorityClass",
        "NoPriorityClass",
        "create that PriorityClass, or name another one in `scheduling.priorityClassName`",
    ),
    (
        "exceeded quota",
        "QuotaExceeded",
        "raise the ResourceQuota of the namespace, or request less in `resources` and `brokers.groups`",
    ),
    (
        "violates PodSecurity",
        "PodSecurity",
        "pods meet the restricted Pod Security level by default: remove what `podTemplate` adds",
    ),
    (
        "admission webhook",
        "RefusedByWebhook",
        "the named webhook rejects the pods: contact its administrator",
    ),
];

/// Explains why a StatefulSet lacks pods, for example because of a quota or an admission policy.
fn stateful_set_cause(set: &Value, events: &[Event]) -> Option<Cause> {
    let name = set.pointer("/metadata/name")?.as_str()?;
    let number = |path: &str| set.pointer(path).and_then(Value::as_u64).unwrap_or(0);
    let wanted = number("/spec/replicas");
    let existing = number("/status/replicas");
    if existing >= wanted {
        return None;
    }

    let missing = format!("{existing} of {wanted} pods exist");
    let rejection = warning(events, "StatefulSet", name);
    // Drop the prefix, which only repeats the pod's name.
    let rejection = rejection.map(|text| text.rsplit_once(" is forbidden: ").map_or(text, |(_, why)| why));

    let matched = rejection.and_then(|text| POD_REJECTIONS.iter().find(|(word, ..)| text.contains(word)));
    let (reason, action) = match matched {
        Some((_, reason, action)) => (*reason, *action),
        None => (
            "MissingPods",
            "wait; if this persists, kubectl describe statefulset shows why its pods are not created",
        ),
    };

    let message = rejection.map_or_else(|| missing.clone(), |why| format!("{missing}: {why}"));
    Some(object_cause("StatefulSet", name, reason, message, action.to_owned()))
}

/// Returns the last warning about an object.
fn warning<'a>(events: &'a [Event], kind: &str, name: &str) -> Option<&'a str> {
    let about = |event: &&Event| {
        let object = &event.involved_object;
        event.type_.as_deref() == Some("Warning")
            && object.kind.as_deref() == Some(kind)
            && object.name.as_deref() == Some(name)
    };
    let time = |event: &&Event| {
        let last = event.last_timestamp.as_ref().map(|time| time.0);
        last.or(event.event_time.as_ref().map(|time| time.0))
    };

    events.iter().filter(about).max_by_key(time).and_then(|event| event.message.as_deref()).map(str::trim)
}

/// Appends a warning to a message, unless the message already contains it.
fn with_warning(message: &str, warning: Option<&str>) -> String {
    match warning.filter(|text| !message.contains(text)) {
        Some(text) if message.is_empty() => text.to_owned(),
        Some(text) => format!("{message} ({text})"),
        None => message.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::observed::ObservedCluster;

    fn pod(status: Value) -> Pod {
        serde_json::from_value(json!({ "metadata": { "name": "mq-broker-0-1" }, "status": status })).unwrap()
    }

    fn container(state: Value, last: Value) -> Value {
        json!({ "containerStatuses": [{
            "name": "broker", "image": "", "imageID": "", "ready": false, "restartCount": 3,
            "state": state, "lastState": last,
        }] })
    }

    fn found(
        pods: &[Pod],
        claims: &[PersistentVolumeClaim],
        sets: &[Value],
        events: &[Event],
    ) -> Vec<(String, String, String)> {
        let status = json!({ "brokers": { "groupStatuses": [{ "index": 0, "members": [
            { "ordinal": 1, "pod": "mq-broker-0-1", "message": "it copies from its master" },
        ] }] } });
        let cluster =
            ObservedCluster { status: serde_json::from_value(status).unwrap(), ..ObservedCluster::default() };
        let input = ExplainInput { pods, claims, sets, events, ..super::super::tests::input(&cluster) };
        let short = |finding: Finding| (finding.what, finding.reason, finding.message);
        causes(&input).into_iter().map(Cause::into_finding).map(short).collect()
    }

    #[test]
    fn pod_finding_uses_kubernetes_reason_and_message() {
        let ready = json!({ "conditions": [{ "type": "Ready", "status": "True" }] });
        let unschedulable = json!({ "conditions": [
            { "type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0/3 nodes are available" },
        ] });
        let pull = container(
            json!({ "waiting": { "reason": "ImagePullBackOff", "message": "no such image" } }),
            json!({}),
        );
        let crash = container(
            json!({ "waiting": { "reason": "CrashLoopBackOff", "message": "back-off 10s" } }),
            json!({ "terminated": { "exitCode": 1, "reason": "Error", "message": "no space\n" } }),
        );
        let memory = container(
            json!({ "waiting": { "reason": "CrashLoopBackOff" } }),
            json!({ "terminated": { "exitCode": 137, "reason": "OOMKilled" } }),
        );
        let runs = container(json!({ "running": {} }), json!({}));
        let cases = [
            (unschedulable, "Unschedulable", "0/3 nodes are available"),
            (pull, "ImagePullBackOff", "no such image"),
            (crash, "CrashLoopBackOff", "back-off 10s; it ended with status 1: no space before"),
            (memory, "OOMKilled", "it ended with status 137"),
            (runs, "NotReady", "it copies from its master"),
        ];
        assert_eq!(found(&[pod(ready)], &[], &[], &[]), []);
        for (status, reason, message) in cases {
            let expected = ("Pod mq-broker-0-1".to_owned(), reason.to_owned(), message.to_owned());
            assert_eq!(found(&[pod(status)], &[], &[], &[]), [expected]);
        }
    }

    #[test]
    fn pods_of_a_lost_node_share_one_finding_that_names_it() {
        let on = |name: &str, node: &str, ready: &str, containers: &str| -> Pod {
            let conditions = json!([{ "type": "Ready", "status": ready }, { "type": "ContainersReady", "status": containers }]);
            let spec = json!({ "containers": [], "nodeName": node });
            serde_json::from_value(
                json!({ "metadata": { "name": name }, "spec": spec, "status": { "conditions": conditions } }),
            )
            .unwrap()
        };
        let pods = [
            on("a", "node2", "False", "True"),
            on("b", "node2", "False", "False"),
            on("c", "node1", "True", "True"),
        ];
        let expected =
            ["Node node2", "NodeNotReady", "node2 is NotReady, with 2 pods: a, b"].map(str::to_owned);
        assert_eq!(found(&pods, &[], &[], &[]), [expected.into()]);
    }

    #[test]
    fn volumes_and_missing_pods_come_with_their_last_warning() {
        let claim = |phase: &str| -> PersistentVolumeClaim {
            let claim = json!({
                "metadata": { "name": "data-mq-broker-0-0" }, "spec": { "storageClassName": "fast" },
                "status": { "phase": phase },
            });
            serde_json::from_value(claim).unwrap()
        };
        let event = |kind: &str, name: &str, time: &str, message: &str| -> Event {
            let event = json!({
                "metadata": {}, "type": "Warning", "message": message, "lastTimestamp": time,
                "involvedObject": { "kind": kind, "name": name },
            });
            serde_json::from_value(event).unwrap()
        };
        let events = [
            event("PersistentVolumeClaim", "data-mq-broker-0-0", "2030-01-01T00:00:02Z", "no such class"),
            event("PersistentVolumeClaim", "data-mq-broker-0-0", "2030-01-01T00:00:01Z", "older"),
            event("StatefulSet", "mq-broker-0", "2030-01-01T00:00:01Z", "exceeded quota"),
        ];
        let set = json!({ "metadata": { "name": "mq-broker-0" }, "spec": { "replicas": 2 }, "status": { "replicas": 1 } });
        let found = found(&[], &[claim("Pending"), claim("Lost"), claim("Bound")], &[set], &events);
        let reported: Vec<(&str, &str)> =
            found.iter().map(|(_, reason, message)| (reason.as_str(), message.as_str())).collect();
        assert_eq!(
            reported,
            [
                ("Pending", "storage class fast has no volume for it yet (no such class)"),
                ("Lost", "its volume is gone from Kubernetes (no such class)"),
                ("QuotaExceeded", "1 of 2 pods exist: exceeded quota"),
            ]
        );
    }

    #[test]
    fn pvc_finding_names_its_class_only_if_that_is_the_cause() {
        let class = |name: &str, mode: &str| -> StorageClass {
            let class =
                json!({ "metadata": { "name": name }, "provisioner": "x", "volumeBindingMode": mode });
            serde_json::from_value(class).unwrap()
        };
        let classes = [class("late", "WaitForFirstConsumer"), class("now", "Immediate")];
        let reported = |class: Option<&str>, classes: Option<&[StorageClass]>| {
            let claim = json!({ "metadata": { "name": "data-mq-broker-0-0" }, "spec": { "storageClassName": class } });
            let cluster = ObservedCluster::default();
            let claims = [serde_json::from_value(claim).unwrap()];
            let input = ExplainInput { claims: &claims, classes, ..super::super::tests::input(&cluster) };
            causes(&input).pop().map(|finding| format!("{}: {}", finding.reason, finding.message))
        };
        let known = Some(&classes[..]);
        let cases = [
            (Some("late"), known, None),
            (Some("now"), known, Some("Pending: storage class now has no volume for it yet")),
            (
                Some("lost"),
                known,
                Some("NoStorageClass: its storage class lost does not exist; available: late, now"),
            ),
            (
                None,
                known,
                Some("NoStorageClass: it names no storage class, and Kubernetes has no default one"),
            ),
            (Some("lost"), None, Some("Pending: storage class lost has no volume for it yet")),
        ];
        for (class, classes, expected) in cases {
            assert_eq!(reported(class, classes).as_deref(), expected, "{class:?}");
        }
    }

    #[test]
    fn pods_with_one_cause_share_a_finding() {
        let pull = container(
            json!({ "waiting": { "reason": "ImagePullBackOff", "message": "no such image" } }),
            json!({}),
        );
        let mut pods = [pod(pull.clone()), pod(pull.clone()), pod(pull)];
        for (ordinal, pod) in pods.iter_mut().enumerate() {
            pod.metadata.name = Some(format!("mq-broker-{ordinal}-0"));
        }
        let set = json!({ "metadata": { "name": "mq-broker-9" }, "spec": { "replicas": 1 }, "status": {} });
        let found = found(&pods, &[], &[set], &[]);
        let subjects: Vec<&str> = found.iter().map(|(what, ..)| what.as_str()).collect();
        assert_eq!(subjects, ["Pod mq-broker-0-0, mq-broker-1-0, mq-broker-2-0", "StatefulSet mq-broker-9"]);
    }
}
