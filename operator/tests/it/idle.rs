//! Measures the cost of an idle operator. It first creates clusters, each with three groups of three members,
//! against an in-process API server.

mod documents;
mod kubelet;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use testkit::kubernetes::{self, Request, SharedServer};
use testkit::ports::Slot;
use testkit::timed::is_timed;

const NAMESPACE: &str = "idle";
/// Timeout for creating all clusters.
const CREATION_TIMEOUT: Duration = Duration::from_secs(400);
/// Creation is complete after this long without a write. Longer than the 10 s reconcile interval of a ready cluster.
const QUIET_PERIOD: Duration = Duration::from_secs(15);
/// Duration of the measurement.
const WINDOW: Duration = Duration::from_secs(30);
/// Limit on API requests during the measurement: fewer than one per second.
const MAX_REQUESTS: u64 = WINDOW.as_secs() - 1;

/// Selects another binary to measure, such as one from an image:
/// `GANTRY_OPERATOR=... make test ONLY='test(/^idle::/)'`.
const PROGRAM: &str = "GANTRY_OPERATOR";

/// Limits on the p99 reconcile duration (seconds) and resident memory (MiB). A non-zero `code` replaces the measured
/// code size (MiB).
struct Limits {
    p99: f64,
    memory: u64,
    code: u64,
}

/// A debug build is slower and has more code, so it is charged the 16 MiB of an optimized build.
fn limits() -> Limits {
    if cfg!(debug_assertions) && std::env::var_os(PROGRAM).is_none() {
        Limits { p99: 0.25, memory: 50, code: 16 }
    } else {
        Limits { p99: 0.1, memory: 50, code: 0 }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ten_idle_clusters_need_no_writes_few_requests_and_little_memory() {
    measure(10).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "ten times the clusters; make chaos and make timed run it"]
async fn hundred_idle_clusters_need_no_writes_few_requests_and_little_memory() {
    measure(100).await;
}

async fn measure(clusters: usize) {
    let (address, store) = start_kubernetes().await;
    create_clusters(&store, clusters);
    let dir = tempfile::tempdir().unwrap();
    let operator = Operator::start(dir.path(), address).await;

    let started = Instant::now();
    let created = settle(&store, &operator).await;
    let writes = count_writes(&store);
    println!("made {clusters} clusters with {writes} writes in {:.1?}", created.duration_since(started));
    assert_eq!(count(&store, "pods"), clusters * 12);
    assert_eq!(count(&store, "persistentvolumeclaims"), clusters * 9);

    let requests = store.lock().requests.len();
    let (reconciles, time) = (operator.reconciles().await, operator.cpu());
    tokio::time::sleep(WINDOW).await;
    let new_requests = tally(&store.lock().requests[requests..]);
    let total: u64 = new_requests.values().sum();
    let reconciles = reconciles.until(&operator.reconciles().await);
    let (p99, resident, own) = (reconciles.p99(), operator.memory("VmRSS"), operator.memory("RssAnon"));
    let busy = (operator.cpu() - time).as_secs_f64() / WINDOW.as_secs_f64();
    println!(
        "in {WINDOW:?}: {} writes, {total} requests {new_requests:?}, {} reconciles with p99 <= {p99} s, {:.1} % of a core; \
         {resident} MiB resident, {own} of them not code",
        count_writes(&store) - writes,
        reconciles.count(),
        busy * 100.0,
    );
    assert_eq!(count_writes(&store), writes, "{new_requests:?}");
    assert!(total <= MAX_REQUESTS, "{total} requests: {new_requests:?}");
    assert!(
        reconciles.count() >= clusters as u64,
        "every cluster must be reconciled: {}",
        reconciles.count()
    );
    let limits = limits();
    assert!(
        p99 <= limits.p99 || !is_timed(),
        "p99 reconcile time is more than {} s: {:?}",
        limits.p99,
        reconciles.buckets
    );
    let memory = if limits.code > 0 { own + limits.code } else { resident };
    assert!(memory <= limits.memory, "{memory} MiB");
    operator.assert_quiet();
}

/// Starts an API server whose StatefulSets get pods.
async fn start_kubernetes() -> (std::net::SocketAddr, SharedServer) {
    let store = SharedServer::default();
    store.lock().tracks_generations = true;
    kubelet::start(&store).await;
    (kubernetes::listen(&store), store)
}

/// Returns the path of one of Gantry's custom resources.
fn path(plural: &str, name: &str) -> String {
    format!("/apis/{}/namespaces/{NAMESPACE}/{plural}/{name}", manifest::API_VERSION)
}

/// Creates the `RocketMQCluster` objects.
fn create_clusters(store: &SharedServer, clusters: usize) {
    for index in 0..clusters {
        let name = format!("c{index:02}");
        let cluster = json!({
            "apiVersion": manifest::API_VERSION, "kind": manifest::KIND,
            "metadata": { "name": name, "namespace": NAMESPACE },
            "spec": {
                "version": "0.3.0",
                "brokers": {
                    "groups": 3, "replicasPerGroup": 3, "replication": { "mode": "Async" },
                    "storage": { "size": "10Gi" },
                },
            },
        });
        store.lock().put(&path("rocketmqclusters", &name), cluster);
    }
}

/// Waits until all clusters are ready and writes have stopped. Returns the time of the last write.
async fn settle(store: &SharedServer, operator: &Operator) -> Instant {
    let started = Instant::now();
    let (mut writes, mut since) = (0, started);
    loop {
        assert!(started.elapsed() < CREATION_TIMEOUT, "not settled: {}\n{}", unready(store), operator.log());
        tokio::time::sleep(Duration::from_millis(200)).await;
        let now = count_writes(store);
        if now != writes {
            (writes, since) = (now, Instant::now());
        }
        if since.elapsed() > QUIET_PERIOD && unready(store) == "0 not ready" {
            return since;
        }
    }
}

fn unready(store: &SharedServer) -> String {
    let store = store.lock();
    let clusters = store.all("rocketmqclusters");
    let is_ready = |cluster: &Value| {
        let conditions = cluster["status"]["conditions"].as_array();
        conditions
            .into_iter()
            .flatten()
            .any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
    };
    let others: Vec<String> =
        clusters.filter(|cluster| !is_ready(cluster)).map(|cluster| cluster["status"].to_string()).collect();
    match others.first() {
        Some(first) => format!("{} not ready, one of them: {first}", others.len()),
        None => "0 not ready".to_owned(),
    }
}

fn count(store: &SharedServer, kind: &str) -> usize {
    store.lock().all(kind).count()
}

/// Counts all writes except those of the operator's own lease.
fn count_writes(store: &SharedServer) -> usize {
    let store = store.lock();
    store.requests.iter().filter(|request| request.is_write() && !request.path.contains("/leases")).count()
}

/// Counts requests by method and resource.
fn tally(requests: &[Request]) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    for request in requests {
        *counts.entry(format!("{} {}", request.method, request.location().plural)).or_default() += 1;
    }
    counts
}

/// The operator, running as a child process.
struct Operator {
    process: Child,
    slot: Slot,
    log: std::path::PathBuf,
}

impl Operator {
    async fn start(dir: &Path, api_server: std::net::SocketAddr) -> Operator {
        let config = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{ "name": "test", "cluster": { "server": format!("http://{api_server}") } }],
            "contexts": [{ "name": "test", "context": { "cluster": "test", "user": "test", "namespace": NAMESPACE } }],
            "users": [{ "name": "test", "user": {} }],
        });
        let (kubeconfig, log) = (dir.join("kubeconfig"), dir.join("log"));
        fs::write(&kubeconfig, config.to_string()).unwrap();
        let slot = Slot::take();
        let [metrics, health] = [9876, 9776].map(|port| format!("127.0.0.1:{}", port + slot.offset));
        let own = || env!("CARGO_BIN_EXE_gantry-operator").into();
        let process = Command::new(std::env::var_os(PROGRAM).unwrap_or_else(own))
            .args([
                "run",
                "--log-level",
                "info,members=debug",
                "--metrics-address",
                &metrics,
                "--health-address",
                &health,
            ])
            .env("KUBECONFIG", &kubeconfig)
            .env("POD_NAMESPACE", NAMESPACE)
            .stderr(fs::File::create(&log).unwrap())
            .spawn()
            .unwrap();
        Operator { process, slot, log }
    }

    fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    /// Asserts that the log has no warnings or errors.
    fn assert_quiet(&self) {
        let log = self.log();
        assert!(log.contains("INFO"), "this is not the log: {log:?}");
        let warnings: Vec<&str> =
            log.lines().filter(|line| line.contains("WARN") || line.contains("ERROR")).take(5).collect();
        assert_eq!(warnings, Vec::<&str>::new());
    }

    /// Returns a memory field of `/proc/PID/status` in MiB.
    fn memory(&self, line: &str) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.process.id())).unwrap();
        let value = status.lines().find_map(|text| text.strip_prefix(line)?.strip_prefix(':')).unwrap();
        value.trim().trim_end_matches(" kB").parse::<u64>().unwrap().div_ceil(1024)
    }

    /// Returns the processor time it has used, which Linux counts in hundredths of a second.
    fn cpu(&self) -> Duration {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.process.id())).unwrap();
        let fields: Vec<&str> = stat.rsplit_once(')').unwrap().1.split_whitespace().collect();
        let ticks: u64 = [11, 12].iter().map(|field| fields[*field].parse::<u64>().unwrap()).sum();
        Duration::from_millis(10 * ticks)
    }

    async fn reconciles(&self) -> ReconcileHistogram {
        ReconcileHistogram::read(
            &testkit::http::get_async(9876 + self.slot.offset, "/metrics").await.unwrap(),
        )
    }
}

impl Drop for Operator {
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

/// The cumulative histogram of reconcile durations.
struct ReconcileHistogram {
    buckets: Vec<(f64, u64)>,
}

impl ReconcileHistogram {
    /// Sums the histogram over all results.
    fn read(metrics: &str) -> ReconcileHistogram {
        let mut buckets: Vec<(f64, u64)> = Vec::new();
        for line in metrics.lines() {
            let Some(rest) = line.strip_prefix("gantry_operator_reconcile_seconds_bucket{") else { continue };
            let bound = rest.split("le=\"").nth(1).and_then(|rest| rest.split('"').next()).unwrap();
            let bound = bound.parse().unwrap_or(f64::INFINITY);
            let count = rest.rsplit(' ').next().unwrap().parse::<u64>().unwrap();
            match buckets.iter_mut().find(|(known, _)| *known == bound) {
                Some((_, sum)) => *sum += count,
                None => buckets.push((bound, count)),
            }
        }
        ReconcileHistogram { buckets }
    }

    fn until(&self, later: &ReconcileHistogram) -> ReconcileHistogram {
        let more = self
            .buckets
            .iter()
            .zip(&later.buckets)
            .map(|((bound, before), (_, after))| (*bound, after - before));
        ReconcileHistogram { buckets: more.collect() }
    }

    fn count(&self) -> u64 {
        self.buckets.last().map_or(0, |(_, count)| *count)
    }

    fn p99(&self) -> f64 {
        let enough = (self.count() * 99).div_ceil(100);
        self.buckets.iter().find(|(_, count)| *count >= enough).map_or(f64::INFINITY, |(bound, _)| *bound)
    }
}
