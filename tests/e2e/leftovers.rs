//! Checks that fields removed from the manifest disappear from every StatefulSet, even after many rapid changes.

use serde_json::Value;
use testkit::campaign::size;

use crate::cluster::{Cluster, LONG, Manifest, pod_name};
use crate::kube::{Kube, until};

const GROUPS: usize = 8;
/// A rollout window that is practically never open, so that no pod restarts.
const MORE: &str = "    rollout: { window: [ { schedule: \"0 0 1 1 *\", duration: 1m } ] }\n";
const WITH: &str = r#"{"brokers": {"podTemplate": {
    "metadata": {"annotations": {"example.com/side": "yes"}},
    "spec": {"containers": [{"name": "side", "image": "gantry-kube/box:1"}], "hostAliases": [{"ip": "10.0.0.1", "hostnames": ["a"]}]}}}}"#;
const WITHOUT: &str = r#"{"brokers": {"podTemplate": null}}"#;

/// Repeatedly adds a container to the pod template and removes it, without waiting for rollouts.
pub fn leftovers(kube: &Kube, namespace: &str) -> String {
    let manifest = Manifest {
        groups: u32::try_from(GROUPS).expect("a few"),
        replicas: 1,
        storage: "type: EmptyDir",
        more: MORE,
        ..Manifest::named("left")
    };
    let cluster = Cluster::ready(kube, namespace, &manifest);
    let clean = templates(&cluster);
    let rounds = size(3, 60);
    for _ in 0..rounds {
        cluster.patch(WITH);
        until("a StatefulSet has the container", LONG, || {
            let has = templates(&cluster).iter().any(|template| template.to_string().contains("side"));
            has.then_some(()).ok_or_else(|| "none has".to_owned())
        });
        cluster.patch(WITHOUT);
        until("every StatefulSet is as it was", LONG, || {
            let now = templates(&cluster);
            (now == clean).then_some(()).ok_or_else(|| format!("{now:?}"))
        });
    }
    format!("a container came and went {rounds} times in {GROUPS} groups, nothing is left of it")
}

/// Returns the pod templates of all groups.
fn templates(cluster: &Cluster<'_>) -> Vec<Value> {
    let sets = cluster.list("statefulsets", "/apis/apps/v1").into_iter();
    let of_brokers = sets.filter(|set| pod_name(set).contains("-broker-"));
    let templates: Vec<Value> = of_brokers.map(|set| set["spec"]["template"].clone()).collect();
    assert_eq!(templates.len(), GROUPS);
    templates
}
