//! A cluster from `helm install` without values, under an application that has only the Secret of the generated user. A
//! campaign adds the events that `tests/kube` can cause.

use std::fs;
use std::process::Command;

use testkit::campaign::size;
use tests::application_ledger::defaults::{INTERVAL, Run};
use tests::application_ledger::ordered::{CLUSTER, Platform};

use crate::cluster::{Cluster, LONG, pod_name};
use crate::install::helm;
use crate::kube::{Kube, Outage, run, script};
use crate::load::{client_pod, exec};
use crate::lost_node::application::until_running;
use crate::modes::Modes;
use crate::volumes::erase;

const POD: &str = "application";
/// Takes the name servers and the credentials from the mounted Secret.
const START: &str = r#"LEDGER_USER=$(cat /secret/username):$(cat /secret/password) exec clients ledger "$(cat /secret/namesrvAddr)" none "$@""#;

/// Installs the chart, and does not wait for the cluster.
pub fn install<'a>(kube: &'a Kube, namespace: &str) -> Cluster<'a> {
    helm(&format!("install {CLUSTER} charts/gantry-cluster -n {namespace}"));
    Cluster::existing(kube, namespace, CLUSTER)
}

/// Checks the cluster's modes, and runs the application on it.
pub fn check(mut cluster: Cluster<'_>) -> String {
    // A mounted Secret follows its changes only after a minute, so the pod starts when the Secret is complete.
    cluster.until_settled(LONG);
    create_pod(&cluster);
    assert_eq!(Modes::of(&cluster), Modes { brokers: 6, is_closed: true, ..Modes::DURABLE });
    until_running(&cluster, POD);

    let dir =
        tempfile::Builder::new().prefix("gantry-load-").tempdir().expect("a temporary directory").keep();
    let command = application(&cluster);
    let failures = Run::start(&mut cluster, command, &dir).execute(|run| {
        run.event("no credentials", |run| run.try_without_credentials(&format!("{CLUSTER}-app")))?;
        if size(false, true) { events(run) } else { Ok(()) }
    });

    assert!(failures.is_empty(), "{}\nthe record is in {}", failures.join("\n"), dir.display());
    fs::remove_dir_all(dir).expect("the directory of the record is removable");
    "without values, the cluster is durable and serves only clients with its Secret".to_owned()
}

/// The volumes are directories of the host, and the nodes share its clock. So nothing can cut their power, fill them or
/// age them.
fn events(run: &mut Run<'_, Cluster<'_>>) -> Result<(), String> {
    run.event("all servers killed", |run| {
        run.build_backlog()?;
        kill_all(run.platform);
        Ok(())
    })?;
    run.event("lost disk", |run| run.lose_masters_disk(|cluster, master| lose_volume(cluster, master)))?;
    run.event("partition", |run| run.partition_master(|cluster, master| separate(cluster, master)))?;
    run.event("scaling from 2 to 3", Run::scale_out)?;
    run.event("scaling from 3 to 2", Run::scale_in)
}

/// Suspends them first, so that none sees the end of another.
fn kill_all(cluster: &Cluster<'_>) {
    let pods = Vec::from_iter(cluster.uids("").into_keys());
    pods.iter().for_each(|pod| suspend(cluster, pod));
    pods.iter().for_each(|pod| assert!(cluster.kill_member(pod), "{pod} does not run"));
}

fn lose_volume(cluster: &Cluster<'_>, pod: &str) {
    suspend(cluster, pod);
    erase(&cluster.kube.volume_of(&cluster.namespace, &format!("data-{pod}")));
    cluster.kube.kill(&cluster.namespace, pod);
}

fn suspend(cluster: &Cluster<'_>, pod: &str) {
    run(script().args(["kill", "-n", &cluster.namespace, "-s", "STOP", pod]));
}

/// Drops the packets between a pod and the cluster's other pods.
fn separate(cluster: &Cluster<'_>, name: &str) -> [Outage; 2] {
    let (own, others): (Vec<_>, Vec<_>) = cluster.pods("").into_iter().partition(|pod| pod_name(pod) == name);
    let node = own[0]["spec"]["nodeName"].as_str().and_then(|node| node.strip_prefix("node")?.parse().ok());
    let node = node.expect("a master runs on a node");

    let [own, others] = [own, others]
        .map(|pods| Vec::from_iter(pods.iter().filter_map(|pod| pod["status"]["podIP"].as_str())).join(","));
    [cluster.kube.without_route(node, &own, &others), cluster.kube.without_route(node, &others, &own)]
}

fn create_pod(cluster: &Cluster<'_>) {
    let more = format!(
        "    name: application
    env: [ {{ name: MAIN, value: ledger.Main }}, {{ name: HEAP, value: 256m }} ]
    volumeMounts: [ {{ name: secret, mountPath: /secret }} ]
  volumes: [ {{ name: secret, secret: {{ secretName: {CLUSTER}-app }} }} ]
"
    );
    cluster.kube.apply(&cluster.namespace, &client_pod(&format!("name: {POD}"), &more));
}

fn application(cluster: &Cluster<'_>) -> Command {
    let mut command = exec(&cluster.namespace, POD);
    command.args(["sh", "-c", START, "sh", &INTERVAL.as_millis().to_string()]);
    command
}
