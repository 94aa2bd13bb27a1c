//! Labels and annotations: how children are found again, and what is noted on them.

use std::collections::BTreeMap;

use manifest::cluster::Stateless;

/// Of the cluster that an object belongs to.
pub const CLUSTER: &str = "gantry.rs/cluster";
/// `broker`, `controller`, `namesrv`, `proxy`, `gateway` or `console`.
pub const COMPONENT: &str = "gantry.rs/component";
/// The number of a broker's group.
pub const GROUP: &str = "gantry.rs/group";
/// On pods, `master` or `slave`: for people and selectors, never read by the planner.
pub const ROLE: &str = "gantry.rs/role";
/// On the operator's own pods and its lease, whatever its release is called: name and value.
pub const OPERATOR: (&str, &str) = ("app.kubernetes.io/name", "gantry-operator");
/// Kubernetes' own, on every pod of a StatefulSet.
pub const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";

/// On children: a hash of what they should be.
pub const INTENT_HASH: &str = "gantry.rs/intent-hash";
/// On pod templates: a hash of the rest of it; a pod with another one has to restart.
pub const TEMPLATE_HASH: &str = "gantry.rs/template-hash";
/// On live settings: since when the group has its permission, and since when it knows these name servers.
pub const PERMISSION_SINCE: &str = "gantry.rs/permission-since";
pub const NAME_SERVERS_SINCE: &str = "gantry.rs/name-servers-since";
/// On Secrets that are issued: what is in them. For an authority its end, else a [`crate::access::Record`].
pub const CONTENTS: &str = "gantry.rs/contents";
/// On pods: changed to make their kubelet update their volumes.
pub const REFRESHED: &str = "gantry.rs/refreshed";
/// On volume claims: whose they are and which store is on them.
pub const CLUSTER_UID: &str = "gantry.rs/cluster-uid";
pub const STORE_ID: &str = "gantry.rs/store-id";
/// On volume claims: which volume attributes class was asked for, and when.
pub const ATTRIBUTES_ASKED: &str = "gantry.rs/attributes-class-asked";

/// On the cluster, requests of a person: restart all members (any new text, such as the time), let masters of that
/// rollout restart, take over volumes of the cluster of that uid, give up the stores of these pods (`pod,pod`).
pub const RESTART: &str = "gantry.rs/restart";
pub const APPROVE: &str = "gantry.rs/approve";
pub const ADOPT: &str = "gantry.rs/adopt";
pub const REPLACE: &str = "gantry.rs/replace-store";

/// On the cluster, each a list of [`crate::request::Request`]: have a master hand over; elect a member that may lack
/// acknowledged messages.
pub const SWITCHOVER: &str = "gantry.rs/switchover";
pub const ELECT_UNCLEAN: &str = "gantry.rs/elect-unclean";
/// On the cluster: give up the lost state of the controllers that had this identity.
pub const REBUILD_CONTROLLERS: &str = "gantry.rs/rebuild-controllers";
/// On brokers' pods and their templates: controllers give them their roles.
pub const CONTROLLED: &str = "gantry.rs/controlled";
/// On a member's service: since when it leads to the master instead.
pub const TURNED_SINCE: &str = "gantry.rs/turned-since";
/// On the cluster: the operator that acts for it, as the namespace and the name of its lease.
pub const OPERATED_BY: &str = "gantry.rs/operator";

/// On the cluster: it goes when the planner has seen everything go that must not outlive it.
pub const FINALIZER: &str = "gantry.rs/cluster";

/// What a child belongs to within its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    Cluster,
    NameServers,
    Controllers,
    /// All brokers.
    Brokers,
    Group(u32),
    Stateless(Stateless),
}

impl Part {
    /// Returns the role in names of images, binaries and labels.
    pub fn component(self) -> &'static str {
        match self {
            Part::Cluster => "cluster",
            Part::NameServers => "namesrv",
            Part::Controllers => "controller",
            Part::Brokers | Part::Group(_) => "broker",
            Part::Stateless(role) => role.as_str(),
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

/// Returns all labels of a child.
pub fn labels(cluster: &str, part: Part, version: &str) -> BTreeMap<String, String> {
    let mut labels = selector(cluster, part);
    // A label has no place for `+build`.
    let version = version.replace('+', "_");
    let usual = [
        ("name", "gantry"),
        ("instance", cluster),
        ("component", part.component()),
        ("managed-by", "gantry-operator"),
        ("version", version.as_str()),
    ];
    labels.extend(
        usual.map(|(name, value)| (format!("app.kubernetes.io/{name}"), value.chars().take(63).collect())),
    );
    labels
}
