//! Tests `Controller` mode under load: planned master changes fail no send, and unplanned ones lose no acknowledged
//! message. Also tests migration from a fixed-role mode.

use std::time::{Duration, Instant};

use serde_json::Value;
use testkit::campaign::size;
use testkit::light;

use crate::cluster::{Cluster, LONG, Manifest, is_ready, pod_name};
use crate::examples::example;
use crate::install::{NEXT_VERSION, SYSTEM};
use crate::kube::{Kube, until};
use crate::load::{Load, Options};
use crate::say;

/// Timeout of a rolling restart of eleven pods, most of them sequential.
const ROLLOUT_TIMEOUT: Duration = Duration::from_secs(400);

/// A disruption of the cluster, mainly of the master of its first group.
type Event = fn(&Cluster<'_>, &Load);

/// `deploy/failover.yaml`, with a controller and a member of each group on every node.
pub fn failover(kube: &Kube, namespace: &str) -> String {
    let apart = "    scheduling: { antiAffinity: Required }\n";
    // Volumes stay on their nodes, so a drain has to take a member of each group at once.
    let brokers = format!("{apart}  brokers:\n{apart}    rollout: {{ maxGroupsInParallel: 2 }}\n");
    let manifest = light::open_manifest(&example("failover").replace("  brokers:\n", &brokers));
    let cluster = Cluster::apply_unchanged(kube, namespace, &manifest);
    let mut figures = vec![format!("Ready in {:.0} s", cluster.wait_ready(LONG).as_secs_f64())];
    let load = cluster.load(&Options::default());
    let events: [(&str, Event, bool); 6] = [
        ("switchover", switchover, true),
        ("upgrade", upgrade, true),
        ("drains", drains, true),
        ("pod deleted", delete, true),
        ("process killed", kill, false),
        ("node cut off", cut_off, false),
    ];
    let mut failed_in = Vec::new();
    for (what, event, is_planned) in events {
        let (marked, epoch_before, begin) = (load.mark(), epoch(&cluster), Instant::now());
        event(&cluster, &load);
        until_replaced(&cluster, epoch_before);
        wait_until_recovered(&cluster);
        wait_for_traffic(&cluster, &load);
        let (ledger, last) = (load.status(), cluster.status()["lastFailover"].take());
        let failed = ledger.failed - marked.failed;
        let text = format!(
            "{what} {:.0} s (longest send {} ms, {failed} failed)",
            begin.elapsed().as_secs_f64(),
            ledger.longest.as_millis()
        );
        say!("failover", "{text}; {last}");
        assert_eq!(last["possibleLoss"], false, "{what}: {last}");
        failed_in.extend((is_planned && failed > 0).then_some(what));
        figures.push(text);
    }
    let ledger = load.verify();
    assert!(failed_in.is_empty(), "sends failed in {failed_in:?}: {:?}", ledger.failures);
    format!("{}; {}", figures.join(", "), ledger.summary())
}

/// Migrates a `Sync` group to `Controller` mode and reads the earlier messages from the promoted slave.
pub fn migration(kube: &Kube, namespace: &str) -> String {
    let manifest = Manifest { more: "    replication: { mode: Sync }\n", ..Manifest::named("moved") };
    let (cluster, load) = Cluster::under_load(kube, namespace, &manifest, &Options::light());
    load.pause_consumer();
    load.mark();
    cluster.patch(r#"{"controllers": {"replicas": 1}, "brokers": {"replication": {"mode": "Controller"}}}"#);
    until_replaced(&cluster, 0);
    wait_until_recovered(&cluster);
    switch_master_to(&cluster, 1);
    wait_for_traffic(&cluster, &load);
    let silence = load.status().silence;
    load.resume_consumer();
    format!("its only group paused for {:.1} s; {}", silence.as_secs_f64(), load.verify().summary())
}

fn switchover(cluster: &Cluster<'_>, _: &Load) {
    switch_master_to(cluster, if master(cluster) == cluster.broker(0, 2) { 1 } else { 2 });
}

fn upgrade(cluster: &Cluster<'_>, _: &Load) {
    cluster.patch(&format!("{{\"version\": \"{NEXT_VERSION}\"}}"));
    cluster.until_settled(ROLLOUT_TIMEOUT);
    for pod in cluster.pods("") {
        let image = pod["spec"]["containers"][0]["image"].as_str().unwrap_or_default();
        assert!(image.ends_with(NEXT_VERSION), "{} runs {image}", pod_name(&pod));
    }
}

/// Drains the master's node or, in a campaign, each node in turn.
fn drains(cluster: &Cluster<'_>, _: &Load) {
    let pod = cluster.pod(&master(cluster)).expect("a settled cluster has its master's pod");
    let masters_node = pod["spec"]["nodeName"].as_str().expect("a running pod has a node");

    for node in size(vec![masters_node], vec!["node1", "node2", "node3"]) {
        let away = cluster.kube.cordon(node);
        // Only the cluster's pods: the load stays where it is.
        let (name, seconds) = (&cluster.name, LONG.as_secs());
        cluster.kube.ctl(&format!(
            "drain {node} --pod-selector=gantry.rs/cluster={name} --delete-emptydir-data --timeout={seconds}s"
        ));
        // Its member cannot come back yet.
        until("a Service is redirected", LONG, || match redirected_services(cluster)[..] {
            [] => Err("each selects its own pod".to_owned()),
            _ => Ok(()),
        });
        drop(away);
        wait_until_recovered(cluster);
    }
}

fn delete(cluster: &Cluster<'_>, _: &Load) {
    cluster.kube.ctl(&format!("delete pod -n {} {}", cluster.namespace, master(cluster)));
}

fn kill(cluster: &Cluster<'_>, _: &Load) {
    cluster.kube.kill(&cluster.namespace, &master(cluster));
}

/// Disconnects the master's node. The load runs on node 3. Spares the node of the leading operator, which has to
/// redirect the Service.
fn cut_off(cluster: &Cluster<'_>, load: &Load) {
    let is_on = |pod: &Value, node: u32| pod["spec"]["nodeName"] == format!("node{node}");
    let operators = cluster.kube.list(&format!("/api/v1/namespaces/{SYSTEM}/pods"));
    let path = format!("/apis/coordination.k8s.io/v1/namespaces/{SYSTEM}/leases/gantry-operator");
    let lease = cluster.kube.get(&path).expect("the operator's lease exists");
    let holder = lease["spec"]["holderIdentity"].as_str().expect("an operator holds the lease");
    let node =
        if operators.iter().any(|pod| holder.starts_with(pod_name(pod)) && is_on(pod, 1)) { 2 } else { 1 };
    let member =
        (0..3).find(|ordinal| cluster.pod(&cluster.broker(0, *ordinal)).is_some_and(|pod| is_on(&pod, node)));
    switch_master_to(cluster, member.expect("a member on every node"));
    let before = epoch(cluster);
    let leader = cluster.status()["controllers"]["leader"].as_str().and_then(|pod| cluster.pod(pod));
    let role = if leader.is_some_and(|pod| is_on(&pod, node)) { "leader" } else { "follower" };
    let away = cluster.kube.without_node(node);
    let begin = Instant::now();
    wait_for_traffic(cluster, load);
    say!(
        "failover",
        "without node{node}, whose controller was a {role}, its group took messages within {:.1} s",
        begin.elapsed().as_secs_f64()
    );
    drop(away);
    until_replaced(cluster, before);
}

/// Makes a member master with the switchover annotation, repeating the request if an election intervenes.
pub fn switch_master_to(cluster: &Cluster<'_>, to: u32) {
    let Cluster { kube, namespace, name, .. } = cluster;
    let mut requested_epoch = None;
    until(&format!("member {to} is the master"), LONG, || {
        let now = epoch(cluster);
        if requested_epoch.replace(now) != Some(now) {
            kube.ctl(&format!(
                "annotate --overwrite -n {namespace} rktmq/{name} gantry.rs/switchover=0@{now}={to}"
            ));
        }
        let group = group(cluster);
        (group["master"] == cluster.broker(0, to)).then_some(()).ok_or_else(|| group.to_string())
    });
    kube.ctl(&format!("annotate -n {namespace} rktmq/{name} gantry.rs/switchover-"));
}

fn group(cluster: &Cluster<'_>) -> Value {
    until("the status is read", LONG, || {
        cluster.status().pointer("/brokers/groupStatuses/0").cloned().ok_or("it has no group".to_owned())
    })
}

fn epoch(cluster: &Cluster<'_>) -> u64 {
    group(cluster)["epoch"].as_u64().unwrap_or(0)
}

fn master(cluster: &Cluster<'_>) -> String {
    until("the group has a master", LONG, || {
        group(cluster)["master"].as_str().map(str::to_owned).ok_or("it has none".to_owned())
    })
}

fn until_replaced(cluster: &Cluster<'_>, before: u64) {
    until(&format!("epoch {before} is over"), LONG, || {
        (epoch(cluster) > before).then_some(()).ok_or_else(|| format!("{:?}", cluster.condition("Ready")))
    });
}

/// Returns the Services that are redirected to another member's pod.
fn redirected_services(cluster: &Cluster<'_>) -> Vec<String> {
    let is_redirected = |service: &&Value| {
        let pod = service["spec"]["selector"]["statefulset.kubernetes.io/pod-name"].as_str();
        pod.is_some_and(|pod| pod != pod_name(service))
    };
    cluster
        .list("services", "/api/v1")
        .iter()
        .filter(is_redirected)
        .map(|service| pod_name(service).to_owned())
        .collect()
}

fn wait_until_recovered(cluster: &Cluster<'_>) {
    until("all are back at their own addresses", LONG, || {
        let mut away = redirected_services(cluster);
        away.extend(cluster.pods("").iter().filter(|pod| !is_ready(pod)).map(|pod| pod_name(pod).to_owned()));
        away.is_empty().then_some(()).ok_or_else(|| format!("{away:?} are not"))
    });
    cluster.until_settled(LONG);
}

/// Waits until the first group has acknowledged more messages than could have been in flight.
fn wait_for_traffic(cluster: &Cluster<'_>, load: &Load) {
    let group = format!("{}-broker-0", cluster.name);
    let before = load.status().acknowledged_by(&group);
    load.until("the first group takes messages", LONG, |ledger| ledger.acknowledged_by(&group) > before + 50);
}
