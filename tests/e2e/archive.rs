//! Loses a namespace with its volumes under load, applies the same manifest, and promotes the new cluster from an
//! encrypted archive in S3.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, TcpListener};
use std::time::{Duration, Instant};

use client::Connections;
use client::consumer::{Consumer, ConsumerOptions, Start};
use client::routes::Routes;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use testkit::s3;

use crate::cluster::{Cluster, LONG, Manifest, pod_name};
use crate::kube::{Kube, run, script, until};
use crate::load::{Load, Options};
use crate::tools::{combined_output, gantry};
use crate::{diagnostics, say};

/// This host's address in the nodes' network.
const HOST: Ipv4Addr = Ipv4Addr::new(10, 197, 0, 254);
/// Messages that were acknowledged this long before the loss must survive it: `interval` and 2 s.
const RECOVERY_POINT: Duration = Duration::from_secs(3);
/// The topic and the consumer group of the load.
const TOPIC: &str = "load";
const GROUP: &str = "G_load";

/// The consumer offset and the maximum offset, by broker group and queue.
type Offsets = BTreeMap<(String, u64), (u64, u64)>;

pub fn archive(kube: &Kube, namespace: &str) -> String {
    let address = TcpListener::bind((HOST, 0)).and_then(|socket| socket.local_addr());
    let storage = s3::Server::start_at(address.expect("a free port in the nodes' network"));
    let more = format!(
        "    replication: {{ mode: Controller }}
  archive:
    url: {}
    endpoint: {}
    interval: 1s
    credentials: {{ secretRef: {{ name: bucket }} }}
    encryption: {{ secretRef: {{ name: archive-key }} }}
",
        storage.url("shop"),
        storage.endpoint()
    );
    let manifest = Manifest { groups: 2, more: &more, ..Manifest::named("shop") }.text();

    let cluster = apply(kube, namespace, &manifest);
    cluster.until_settled(LONG);
    say!("archive", "the cluster is ready");
    let load = cluster.load(&Options::light());
    cluster.until_condition("Archived", "True", "UpToDate", LONG);
    load.pause_consumer();
    let committed = until("the paused consumer has committed its offsets", LONG, || {
        let (offsets, ledger) = (offsets(namespace)?, load.status());
        let is_final =
            ledger.missing > 50 && offsets.values().map(|queue| queue.0).sum::<u64>() == ledger.consumed;
        is_final.then(|| offsets.clone()).ok_or_else(|| format!("{offsets:?}, {ledger:?}"))
    });
    let (must_survive, acknowledged) = lose_brokers(&cluster, &load);
    say!("archive", "the brokers are lost");
    diagnostics::remove(kube, namespace);
    say!("archive", "the namespace is deleted, after {acknowledged} acknowledged messages");

    kube.volumes();
    kube.namespace(namespace);
    let cluster = apply(kube, namespace, &manifest);
    cluster.until_condition("Ready", "True", "Standby", LONG);
    let promoted = gantry(namespace, &["promote", "--force", "--yes", "--timeout", "3m"]);
    assert!(promoted.status.success(), "{}", combined_output(&promoted));
    say!("archive", "promote:\n{}", combined_output(&promoted));

    let restored = until("the offsets can be read", LONG, || offsets(namespace));
    let consumer_offsets =
        |offsets: &Offsets| Vec::from_iter(offsets.iter().map(|(at, queue)| (at.clone(), queue.0)));
    assert_eq!(consumer_offsets(&restored), consumer_offsets(&committed));
    let stored: u64 = restored.values().map(|queue| queue.1).sum();
    assert!(
        stored >= must_survive,
        "{stored} messages are left, {must_survive} were older than {RECOVERY_POINT:?}"
    );
    let unread = restored.iter().flat_map(|(at, (from, to))| (*from..*to).map(|offset| (at.clone(), offset)));
    let unread = BTreeSet::from_iter(unread);
    assert_eq!(consume(&cluster, unread.len()), unread);

    let sent = gantry(namespace, &["produce", TOPIC, "--body", "after", "--count", "8"]);
    assert!(sent.status.success(), "{}", combined_output(&sent));
    cluster.until_settled(LONG);
    cluster.until_condition("Archived", "True", "UpToDate", LONG);
    let (lost, allowed) = (acknowledged.saturating_sub(stored), acknowledged - must_survive);
    format!(
        "{acknowledged} acknowledged, {lost} lost of {allowed} allowed; {} read from the offsets on",
        unread.len()
    )
}

/// Creates the Secrets, which a user keeps outside the namespace, and applies the manifest.
fn apply<'a>(kube: &'a Kube, namespace: &str, manifest: &str) -> Cluster<'a> {
    let credentials = s3::CREDENTIALS.map(|(name, value)| format!("--from-literal={name}={value}")).join(" ");
    kube.ctl(&format!("create secret generic bucket -n {namespace} {credentials}"));
    kube.ctl(&format!(
        "create secret generic archive-key -n {namespace} --from-literal=keys={}",
        "k".repeat(32)
    ));
    Cluster::apply(kube, namespace, manifest)
}

/// Ends all brokers at once and empties their volumes. The deletion of a namespace alone would stop them gracefully, and
/// they would archive everything. Returns the number of acknowledged messages at the recovery point, and in the end.
fn lose_brokers(cluster: &Cluster<'_>, load: &Load) -> (u64, u64) {
    let Cluster { kube, namespace, name, .. } = cluster;
    let pods = cluster.pods(&format!("{name}-broker-"));
    let pid = |pod: &Value| run(script().args(["pid", "-n", namespace, pod_name(pod)])).trim().to_owned();
    let pids = Vec::from_iter(pods.iter().map(pid));
    let volumes =
        Vec::from_iter(pods.iter().map(|pod| kube.volume_of(namespace, &format!("data-{}", pod_name(pod)))));
    let signal = |signal| {
        for pid in pids.iter().filter_map(|pid| Pid::from_raw(pid.parse().ok()?)) {
            // The kubelet may have killed it already.
            assert!(kill_process(pid, signal).is_ok() || signal == Signal::KILL, "suspend {pid:?}");
        }
    };

    // The consumer offsets were committed before this, and reach the log within a second.
    let (started, mut samples) = (Instant::now(), Vec::new());
    until("the load has run for longer than the recovery point", LONG, || {
        samples.push((load.status().acknowledged, Instant::now()));
        (started.elapsed() > 2 * RECOVERY_POINT).then_some(()).ok_or_else(String::new)
    });
    let lost_at = Instant::now();
    // A container that is killed before its pod is deleted would restart.
    signal(Signal::STOP);
    let acknowledged = load.status().acknowledged;
    for entry in volumes.iter().flat_map(|volume| volume.read_dir().expect("a volume on this host")) {
        let path = entry.expect("a volume on this host").path();
        std::fs::remove_dir_all(&path)
            .or_else(|_| std::fs::remove_file(&path))
            .expect("the volume is writable");
    }
    kube.ctl(&format!("delete rocketmqcluster {name} -n {namespace} --wait=false"));
    kube.ctl(&format!("delete statefulsets --all -n {namespace} --wait=false"));
    kube.ctl(&format!("delete pods --all -n {namespace} --grace-period=1 --wait=false"));
    signal(Signal::KILL);
    let old_enough = samples.iter().rfind(|(_, at)| lost_at - *at >= RECOVERY_POINT);
    (old_enough.expect("the first sample is old enough").0, acknowledged)
}

fn offsets(namespace: &str) -> Result<Offsets, String> {
    let described = gantry(namespace, &["group", "describe", GROUP, "--cluster", "shop", "-o", "json"]);
    let lines = serde_json::Deserializer::from_slice(&described.stdout).into_iter::<Value>().flatten();
    let queue = |line: Value| {
        let at = (line["broker"].as_str()?.to_owned(), line["queue"].as_u64()?);
        Some((at, (line["offset"].as_u64()?, line["max_offset"].as_u64()?)))
    };
    let offsets: Offsets = lines.filter(|line| line["topic"] == TOPIC).filter_map(queue).collect();
    // Each of the two broker groups has four queues.
    if offsets.len() == 8 { Ok(offsets) } else { Err(combined_output(&described)) }
}

/// Consumes this many messages in the load's consumer group, and returns their queues and offsets.
fn consume(cluster: &Cluster<'_>, count: usize) -> BTreeSet<((String, u64), u64)> {
    let pod = cluster.pod("shop-namesrv-0").expect("a name server");
    let name_server = format!("{}:9876", pod["status"]["podIP"].as_str().expect("a running name server"));
    let reading = async {
        let options = ConsumerOptions { start: Start::First, ..ConsumerOptions::new(GROUP, TOPIC) };
        let routes = Routes::new(Connections::default(), &name_server);
        let mut consumer = Consumer::start(routes, options).await.expect("the consumer starts");
        let mut read = BTreeSet::new();
        while read.len() < count {
            for message in consumer.next().await.expect("the brokers serve pulls") {
                let queue = (message.broker_name.to_string(), u64::from(message.queue_id.unsigned_abs()));
                read.insert((queue, message.queue_offset.unsigned_abs()));
            }
        }
        read
    };
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async { tokio::time::timeout(LONG, reading).await }).expect("the backlog is consumed")
}
