//! Drains nodes and checks that a cluster with synchronous replication keeps accepting sends.

use std::time::Duration;

use testkit::campaign::size;
use testkit::timed::bound;

use crate::cluster::{Cluster, LONG, Manifest, pod_name};
use crate::kube::{Kube, run, until};
use crate::load::Options;
use crate::say;

/// Longest allowed gap between acknowledgements: one send to a stopping master plus its retry on another group.
const MAX_ACK_GAP: Duration = Duration::from_secs(5);

/// Drains the node of a master with `kubectl drain`, then uncordons it. A campaign drains each node in turn.
pub fn drains(kube: &Kube, namespace: &str) -> String {
    let more = "    replication: { mode: Sync }\n    scheduling: { antiAffinity: Required }\n";
    let storage = "size: 1Gi, storageClassName: movable";
    let manifest = Manifest { name_servers: 2, groups: 3, storage, more, ..Manifest::named("drained") };
    let (cluster, load) = Cluster::under_load(kube, namespace, &manifest, &Options::default());
    let master = cluster.pod(&cluster.broker(0, 0)).expect("a Ready cluster has its master's pod");
    let masters_node = master["spec"]["nodeName"].as_str().expect("a running pod has a node");

    let mut figures = Vec::new();
    for node in size(vec![masters_node], vec!["node1", "node2", "node3"]) {
        let on_it = |cluster: &Cluster<'_>| -> Vec<String> {
            let pods = cluster.pods("drained-broker-").into_iter();
            pods.filter(|pod| pod["spec"]["nodeName"] == *node).map(|pod| pod_name(&pod).to_owned()).collect()
        };
        let hit = on_it(&cluster);
        assert!(hit.len() < 4, "{hit:?} are all on {node}");
        load.mark();
        // Only the cluster's pods: the load stays where it is.
        let args = format!(
            "drain {node} --pod-selector=gantry.rs/cluster=drained --delete-emptydir-data --timeout={}s",
            LONG.as_secs()
        );
        let cordon = kube.cordon(node);
        run(kube.kubectl().args(args.split_whitespace()));
        assert_eq!(on_it(&cluster), Vec::<String>::new());
        cluster.until_settled(LONG);
        drop(cordon);
        let ledger = load.status();
        say!("drains", "{node} with {hit:?}: silence {} ms", ledger.silence.as_millis());
        assert!(
            ledger.silence < bound(MAX_ACK_GAP),
            "{:?} without SEND_OK while {node} was drained: {ledger:?}",
            ledger.silence
        );
        figures.push(ledger.silence.as_millis().to_string());
    }
    until("messages flow", LONG, || match load.status().missing {
        0..100 => Ok(()),
        missing => Err(format!("{missing} are missing")),
    });
    let ledger = load.verify();
    format!("at most {} ms without SEND_OK per drain; {}", figures.join(", "), ledger.summary())
}
