//! Labels that identify a cluster's child resources, and annotations that store state or requests.

use std::collections::BTreeMap;

use manifest::cluster::Stateless;
use serde_json::Value;

/// Name of the cluster that an object belongs to.
pub const CLUSTER: &str = "gantry.rs/cluster";
/// `broker`, `controller`, `namesrv`, `proxy`, `gateway`, `console` or `relay`.
pub const COMPONENT: &str = "gantry.rs/component";
/// Index of a broker's group.
pub const GROUP: &str = "gantry.rs/group";
/// On pods: `master` or `slave`. For administrators and selectors. The planner never bases a decision on it.
pub const ROLE: &str = "gantry.rs/role";
/// Label (name and value) on the operator's own pods and its Lease, independent of the Helm release name.
pub const OPERATOR: (&str, &str) = ("app.kubernetes.io/name", "gantry-operator");
/// Label (name and value) on child resources. With [`CLUSTER`], it identifies those that have lost their owner.
pub const MANAGED_BY: (&str, &str) = ("app.kubernetes.io/managed-by", "gantry-operator");
/// On child resources: the name of their cluster.
pub const INSTANCE: &str = "app.kubernetes.io/instance";
/// On child resources: the version that their cluster runs or is being updated to.
pub const VERSION: &str = "app.kubernetes.io/version";
/// Set by Kubernetes on every pod of a StatefulSet.
pub const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";

/// On child resources: hash of the desired object.
pub const DESIRED_STATE_HASH: &str = "gantry.rs/intent-hash";
/// On pod templates: hash of the rest of the template. A pod with a different hash must restart.
pub const TEMPLATE_HASH: &str = "gantry.rs/template-hash";
/// On pod templates, for a short time: the pods lack the constraint that keeps replicas on different nodes.
pub const MAY_SHARE_NODE: &str = "gantry.rs/may-share-node";
/// On the live settings ConfigMap: when the group's permission last changed.
pub const PERMISSION_CHANGED_AT: &str = "gantry.rs/permission-since";
/// On the live settings ConfigMap: when the name server list last changed.
pub const NAME_SERVERS_CHANGED_AT: &str = "gantry.rs/name-servers-since";
/// On issued Secrets: describes the contents. The expiry for a CA, otherwise a [`crate::access::Record`].
pub const SECRET_CONTENTS: &str = "gantry.rs/contents";
/// On pods: changed to make the kubelet refresh their volumes.
pub const REFRESHED: &str = "gantry.rs/refreshed";
/// On PVCs: uid of the owning cluster.
pub const CLUSTER_UID: &str = "gantry.rs/cluster-uid";
/// On StatefulSets: the size and classes of volumes that the operator requested at creation, before admission.
pub const REQUESTED: &str = "gantry.rs/requested";
/// On PVCs and their templates: the `spec.commonMetadata` that they have, so that entries can be removed again.
pub const COMMON_METADATA: &str = "gantry.rs/common-metadata";
/// On the Certificate: a hash of the manifest's fields that select its names.
pub const NAME_SETTINGS: &str = "gantry.rs/name-settings";
/// On PVCs: id of the store on the volume.
pub const STORE_ID: &str = "gantry.rs/store-id";
/// On PVCs: which VolumeAttributesClass was requested, and when.
pub const ATTRIBUTES_REQUESTED: &str = "gantry.rs/attributes-class-asked";

/// On the cluster: any new value, such as the current time, restarts all members.
pub const RESTART: &str = "gantry.rs/restart";
/// On the cluster: id of the rollout whose master restarts are approved.
pub const APPROVE: &str = "gantry.rs/approve";
/// On the cluster: uid of an earlier cluster whose volumes are adopted.
pub const ADOPT: &str = "gantry.rs/adopt";
/// On the cluster: comma-separated pods whose stores are discarded and replaced.
pub const REPLACE: &str = "gantry.rs/replace-store";

/// On the cluster: requested switchovers, as a list of [`crate::observed::switchover::Request`].
pub const SWITCHOVER: &str = "gantry.rs/switchover";
/// On the cluster: requested elections of members that may lack acknowledged messages, in the format of [`SWITCHOVER`].
pub const ELECT_UNCLEAN: &str = "gantry.rs/elect-unclean";
/// On the cluster: identity of the controllers whose lost state is to be discarded.
pub const REBUILD_CONTROLLERS: &str = "gantry.rs/rebuild-controllers";
/// On the cluster: the claims on the archive that a forced promotion takes over. See [`crate::archive::format_claims`].
pub const PROMOTE: &str = "gantry.rs/promote";
/// On the cluster: the claims that displaced it and that it accepts, in the format of [`PROMOTE`].
pub const REJOIN: &str = "gantry.rs/rejoin";
/// On the cluster: its claims that a switchover gives up without checking for a standby, in the format of [`PROMOTE`].
pub const HANDOVER: &str = "gantry.rs/handover";
/// On broker pods and their templates: a hash of the names of the archive's Secrets that they mount.
pub const ARCHIVE_SECRETS: &str = "gantry.rs/archive-secrets";
/// On broker pods and their templates: controllers assign the broker's role.
pub const CONTROLLER_MODE: &str = "gantry.rs/controlled";
/// On a member's Service: when it was redirected to the master.
pub const REDIRECTED_SINCE: &str = "gantry.rs/turned-since";
/// On a member's Service: when its last redirect began and ended, as `SINCE/UNTIL`.
pub const LAST_REDIRECT: &str = "gantry.rs/last-redirect";
/// On the Service of a lost fixed master: its pod and when the Service was closed, as `POD TIME`.
pub const LOST_MASTER: &str = "gantry.rs/lost-master";
/// On a Service that selects one broker: the epoch and the time of the last change of its selector.
pub const SELECTED: &str = "gantry.rs/selected";
/// On a member's Service that selects relays: when it got its `internalTrafficPolicy`.
pub const RELAYED_SINCE: &str = "gantry.rs/relayed-since";
/// On relay pods and their template: they serve the broker groups below this index.
pub const RELAYED_GROUPS: &str = "gantry.rs/relayed-groups";
/// On the cluster: the operator that manages it, as the namespace and name of its Lease.
pub const OPERATED_BY: &str = "gantry.rs/operator";

/// Finalizer on the cluster. It is removed once everything that must not outlive the cluster has been deleted.
pub const FINALIZER: &str = "gantry.rs/cluster";

/// The part of a cluster that a child resource belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    Cluster,
    NameServers,
    Controllers,
    /// All brokers.
    Brokers,
    Group(u32),
    Stateless(Stateless),
    Relays,
}

impl Part {
    /// Returns the component name used in images, binaries and labels.
    pub fn component(self) -> &'static str {
        match self {
            Part::Cluster => "cluster",
            Part::NameServers => "namesrv",
            Part::Controllers => "controller",
            Part::Brokers | Part::Group(_) => "broker",
            Part::Stateless(role) => role.as_str(),
            Part::Relays => "relay",
        }
    }
}

/// Returns the labels that select pods of a part; they never change.
pub fn selector(cluster: &str, part: Part) -> BTreeMap<String, String> {
    let mut labels = BTreeMap::from([(CLUSTER.to_owned(), cluster.to_owned())]);
    if part != Part::Cluster {
        labels.insert(COMPONENT.to_owned(), part.component().to_owned());
    }
    if let Part::Group(group) = part {
        labels.insert(GROUP.to_owned(), group.to_string());
    }
    labels
}

/// Returns all labels of a child resource.
pub fn labels(cluster: &str, part: Part, version: &str) -> BTreeMap<String, String> {
    let mut labels = selector(cluster, part);
    let version = version_label(version);

    let recommended = [
        ("app.kubernetes.io/name", "gantry"),
        (INSTANCE, cluster),
        ("app.kubernetes.io/component", part.component()),
        MANAGED_BY,
        (VERSION, version.as_str()),
    ];
    labels.extend(recommended.map(|(name, value)| (name.to_owned(), label_value(value))));
    labels
}

/// Returns the value of the label [`VERSION`], which cannot contain the `+` of `+build`.
fn version_label(version: &str) -> String {
    label_value(&version.replace('+', "_"))
}

fn label_value(text: &str) -> String {
    text.chars().take(63).collect()
}

/// Returns the hash of a StatefulSet's template, which its pods carry too.
pub(crate) fn template_hash(set: &Value) -> Option<&str> {
    annotation(&set["spec"]["template"], TEMPLATE_HASH)
}

/// Returns the value of an annotation of an object or a pod template.
pub(crate) fn annotation<'a>(object: &'a Value, name: &str) -> Option<&'a str> {
    object["metadata"]["annotations"][name].as_str()
}

/// Returns the index of the broker group that an object belongs to.
pub(crate) fn group_of(object: &Value) -> Option<u32> {
    object["metadata"]["labels"][GROUP].as_str()?.parse().ok()
}

/// Returns the version in an object's label.
pub(crate) fn version_of(object: &serde_json::Value) -> Option<String> {
    // Labels have `_` for the `+` of `+build`.
    object["metadata"]["labels"][VERSION].as_str().map(|label| label.replace('_', "+"))
}
