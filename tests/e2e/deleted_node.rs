//! Tests a node that never returns. It has the local volumes of a master and of a controller.

use serde_json::json;

use crate::cluster::{Cluster, LONG, Manifest, pod_name};
use crate::failover::switch_master_to;
use crate::kube::{Kube, until};
use crate::load::Options;
use crate::say;
use crate::tools::{combined_output, gantry};

/// The host reaches Services through node 1, and the load runs on node 3.
const NODE: u32 = 2;

/// Deletes the node, lets `onLostVolume: Replace` heal the cluster, and reads every message from the new volume.
pub fn deleted_node(kube: &Kube, namespace: &str) -> String {
    let more = "    replication: { mode: Controller }\n  controllers: { replicas: 3 }\n";
    let manifest = Manifest { name_servers: 2, replicas: 3, more, ..Manifest::named("gone") };
    let (cluster, load) = Cluster::under_load(kube, namespace, &manifest, &Options::light());
    load.pause_consumer();

    let broker = pod_on_node(&cluster, "gone-broker");
    let controller = pod_on_node(&cluster, "gone-controller");
    let member = (0..3).find(|ordinal| cluster.broker(0, *ordinal) == broker).expect("there is one group");
    switch_master_to(&cluster, member);
    cluster.until_settled(LONG);

    let _deleted = kube.delete_node(NODE);
    let claims = json!([format!("data-{broker}"), format!("data-{controller}")]);
    until("the status names the lost volumes", LONG, || {
        let lost = cluster.status()["storage"]["lost"].take();
        (lost == claims).then_some(()).ok_or_else(|| lost.to_string())
    });
    let explained = combined_output(&gantry(namespace, &["explain", "gone"]));
    say!("deleted-node", "{explained}");
    assert!(explained.contains(&format!("node{NODE}, which no longer exists")), "{explained}");

    let begin = crate::clock();
    cluster.patch(r#"{"brokers": {"storage": {"onLostVolume": "Replace"}}}"#);
    cluster.until_settled(LONG);
    let healed_s = crate::clock() - begin;

    switch_master_to(&cluster, member);
    load.resume_consumer();
    format!("two volumes replaced in {healed_s:.0} s; {}", load.verify().summary())
}

fn pod_on_node(cluster: &Cluster<'_>, prefix: &str) -> String {
    let mut pods = cluster.pods(prefix);
    pods.retain(|pod| pod["spec"]["nodeName"] == format!("node{NODE}"));

    assert_eq!(pods.len(), 1, "the scheduler spreads {prefix} over the three nodes");
    pod_name(&pods[0]).to_owned()
}
