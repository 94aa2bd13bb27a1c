//! Builds the pod template of every role: service account, security context and scheduling, then the manifest's
//! `podTemplate`, then the defaults that it leaves room for, then the template hash.

use manifest::cluster::{Object as Json, Scheduling, Stateless, UserIds};
use manifest::versions::is_before_1;
use serde_json::{Value, json};

use super::child::add_common_metadata;
use super::{node_spread, pod_template, requests, scheduling, service_account};
use crate::desired::Desired;
use crate::hash::hash;
use crate::labels::{Part, RESTART, TEMPLATE_HASH};
use crate::object::Kind;
use crate::observed::ObservedPod;
use crate::running::members::child;

/// The non-root user and group id of all containers.
const NON_ROOT_ID: i64 = 65_532;

/// The role-specific parts of a pod template.
pub(super) struct Pod<'a> {
    pub(super) part: Part,
    /// Name and value.
    pub(super) annotations: &'a [(&'a str, &'a str)],
    pub(super) container: Value,
    pub(super) volumes: Vec<Value>,
    pub(super) grace_s: u64,
    pub(super) host_network: bool,
    pub(super) scheduling: &'a Scheduling,
    pub(super) template: Option<&'a Json>,
}

pub(super) fn build(desired: &Desired, pod: Pod) -> Value {
    let mut spec = json!({
        "serviceAccountName": service_account::name(desired),
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        "terminationGracePeriodSeconds": pod.grace_s,
        "securityContext": {
            "runAsNonRoot": true,
            "fsGroupChangePolicy": "OnRootMismatch",
            "seccompProfile": { "type": "RuntimeDefault" },
        },
        "containers": [pod.container],
        "volumes": pod.volumes,
    });

    if pod.part == Part::Stateless(Stateless::Console)
        && let Some(account) = &desired.spec().console.service_account_name
    {
        spec["serviceAccountName"] = json!(account);
        spec["automountServiceAccountToken"] = json!(true);
    }
    if desired.spec().user_ids == UserIds::Fixed {
        for id in ["runAsUser", "runAsGroup", "fsGroup"] {
            spec["securityContext"][id] = json!(NON_ROOT_ID);
        }
    }

    let secrets = pull_secrets(desired);
    if !secrets.is_empty() {
        spec["imagePullSecrets"] = json!(secrets);
    }
    if pod.host_network {
        spec["hostNetwork"] = json!(true);
        spec["dnsPolicy"] = json!("ClusterFirstWithHostNet");
    }

    // Relays run wherever clients do, and not only on the servers' nodes.
    let scheduling = match pod.part {
        Part::Relays => pod.scheduling.clone(),
        _ => desired.spec().scheduling_of(pod.scheduling),
    };
    scheduling::add(desired, pod.part, &scheduling, &mut spec);

    let mut template = json!({ "metadata": { "labels": desired.labels(pod.part) }, "spec": spec });
    for (name, text) in pod.annotations {
        template["metadata"]["annotations"][name] = json!(text);
    }
    if let Some(request) = request_to_restart(desired, pod.part) {
        template["metadata"]["annotations"][RESTART] = json!(request);
    }
    add_common_metadata(&mut template, desired.spec().common_metadata.as_ref());
    if let Some(patch) = pod.template {
        // Validation has already rejected templates that cannot be merged.
        template = pod_template::merge(&template, patch).unwrap_or(template);
    }

    let has_defaults = !is_before_1(&desired.effective.version);
    if has_defaults {
        requests::add_defaults(pod.part, &mut template["spec"]);
    }

    // The hash says whether a spread is wanted, but not whether it is relaxed, because that must restart no pod.
    let spreads = has_defaults && node_spread::is_wanted(pod.part, &scheduling, &template);
    let hash = if spreads { hash(&json!([template, "node spread"])) } else { hash(&template) };
    template["metadata"]["annotations"][TEMPLATE_HASH] = json!(hash);
    if spreads {
        node_spread::add(desired, pod.part, &mut template);
    }
    template
}

/// Returns the value of the restart annotation for a pod template.
///
/// Removing the annotation from the cluster must not cause another restart, so the workload keeps its previous value. A
/// StatefulSet that is being recreated takes the value from its newest pod.
fn request_to_restart<'a>(desired: &Desired<'a>, part: Part) -> Option<&'a str> {
    let observed = desired.observed;
    if let Some(requested) = observed.cluster.annotations.get(RESTART) {
        return Some(requested);
    }

    let (kind, set) = match part {
        Part::Group(group) => (Kind::StatefulSet, desired.names.group(group)),
        Part::Controllers => (Kind::StatefulSet, desired.names.controllers()),
        Part::Stateless(role) => (Kind::Deployment, desired.names.stateless(role)),
        Part::Relays => (Kind::DaemonSet, desired.names.relays()),
        _ => (Kind::StatefulSet, desired.names.name_servers()),
    };
    if let Some(set) = child(desired, kind, &set) {
        return set.json.pointer("/spec/template/metadata/annotations")?.get(RESTART)?.as_str();
    }

    let selector = desired.selector(part);
    let of_part = |pod: &&ObservedPod| selector.iter().all(|(key, value)| pod.labels.get(key) == Some(value));
    let last = observed.pods.iter().filter(of_part).max_by_key(|pod| pod.created)?;
    last.annotations.get(RESTART).map(String::as_str)
}

fn pull_secrets(desired: &Desired) -> Vec<Value> {
    let named = &desired.spec().image.pull_secrets;
    if named.is_empty() {
        desired.observed.operator.pull_secrets.iter().map(|name| json!({ "name": name })).collect()
    } else {
        named.iter().map(|secret| json!({ "name": secret.name })).collect()
    }
}
