//! Creates the cluster of a row, and finds its masters.

use serde_json::{Value, json};
use testkit::light::listeners;

use super::rows::{Fault, Row};
use crate::cluster::{Cluster, LONG};
use crate::failover::switch_master_to;
use crate::kube::{Kube, until};

const NAME: &str = "mq";
const GROUPS: u32 = 2;

/// The master of a broker group.
#[derive(Debug, PartialEq, Eq)]
pub struct Master {
    pub broker: String,
    pub node: u32,
    pub epoch: u64,
}

/// Returns the names of the broker groups.
pub fn brokers() -> Vec<String> {
    (0..GROUPS).map(|group| format!("{NAME}-broker-{group}")).collect()
}

/// Applies the manifest.
pub fn create<'a>(kube: &'a Kube, namespace: &str, row: &Row) -> Cluster<'a> {
    let header = "apiVersion: gantry.rs/v1\nkind: RocketMQCluster";
    Cluster::apply(kube, namespace, &format!("{header}\nmetadata:\n  name: {NAME}\nspec: {}\n", spec(row)))
}

/// Waits until the cluster is ready, and gives it the masters and slaves that the row's fault needs.
pub fn arrange(cluster: &Cluster<'_>, row: &Row) {
    cluster.wait_ready(LONG);
    if row.fault == Fault::FixedMaster {
        // The masters were alone until now, so that the scheduler has put them on different nodes.
        cluster.patch(r#"{"brokers": {"replicasPerGroup": 2}}"#);
    }
    cluster.until_settled(LONG);

    if row.fault.has_election() && masters(cluster).iter().all(|master| master.node == row.clients_node) {
        let is_elsewhere =
            |ordinal: &u32| node_of(cluster, &cluster.broker(0, *ordinal)) != Some(row.clients_node);
        switch_master_to(cluster, (0..3).find(is_elsewhere).expect("each member has its own node"));
        cluster.until_settled(LONG);
    }
}

/// Changes the type of the listener, and waits until the operator has applied it.
pub fn switch_listener(cluster: &Cluster<'_>, kind: &str) {
    cluster.patch(&json!({ "listeners": listeners(kind) }).to_string());
    cluster.until_settled(LONG);
}

/// Returns the masters that the status names.
pub fn masters(cluster: &Cluster<'_>) -> Vec<Master> {
    until("every group has a master", LONG, || {
        let groups = cluster.status()["brokers"]["groupStatuses"].take();
        let master = |(index, broker): (usize, String)| {
            let node = node_of(cluster, groups[index]["master"].as_str()?)?;
            Some(Master { broker, node, epoch: groups[index]["epoch"].as_u64().unwrap_or(0) })
        };
        brokers().into_iter().enumerate().map(master).collect::<Option<_>>().ok_or_else(|| groups.to_string())
    })
}

fn node_of(cluster: &Cluster<'_>, pod: &str) -> Option<u32> {
    cluster.pod(pod)?["spec"]["nodeName"].as_str()?.strip_prefix("node")?.parse().ok()
}

fn spec(row: &Row) -> Value {
    let scheduling = on_nodes(row.server_nodes);
    let listener = if row.fault == Fault::MasterAndRoutes { "PodService" } else { row.listener };
    let mut spec = json!({
        "listeners": listeners(listener),
        "logging": { "format": "Text" },
        "nameServers": { "replicas": row.server_nodes.len(), "scheduling": scheduling },
        "brokers": {
            "groups": GROUPS,
            "replicasPerGroup": 1,
            "config": { "mappedFileSizeCommitLog": "64MiB" },
            "storage": { "size": "1Gi" },
            "scheduling": scheduling,
        },
    });

    if row.fault.has_election() {
        spec["controllers"] = json!({ "replicas": 3, "scheduling": scheduling });
        spec["brokers"]["replicasPerGroup"] = json!(3);
        spec["brokers"]["replication"] = json!({ "mode": "Controller" });
    }
    if row.kinds.iter().any(|kind| kind.is_grpc()) {
        spec["proxy"] = json!({
            "enabled": true,
            "replicas": 1,
            "scheduling": on_nodes(&[row.clients_node]),
            // A message whose delivery a cut has lost returns after this time, and the ledger waits for it at the end.
            "config": { "defaultInvisibleTimeMills": "15000" },
        });
    }
    spec
}

fn on_nodes(nodes: &[u32]) -> Value {
    let names = Vec::from_iter(nodes.iter().map(|node| format!("node{node}")));
    let term = json!({ "matchExpressions": [{ "key": "kubernetes.io/hostname", "operator": "In", "values": names }] });
    let required =
        json!({ "requiredDuringSchedulingIgnoredDuringExecution": { "nodeSelectorTerms": [term] } });
    json!({ "antiAffinity": "Required", "affinity": { "nodeAffinity": required } })
}
