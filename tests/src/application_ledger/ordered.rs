//! Changes a cluster step by step under ordered producers in every language. A [`Platform`] hides whether the cluster runs
//! under `gantry up` or on Kubernetes.
//!
//! [`scaling`] has the schedules for both, and [`steps`] judges each step.

pub mod scaling;
pub mod steps;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use testkit::campaign::size;
use testkit::timed::is_timed;

use super::keys::Keys;
use super::record::{Record, now};
use super::report::Repeats;
use super::workload::Workload;
use steps::{Expected, Step};

/// The name of the cluster.
pub const CLUSTER: &str = "ledger";
/// The mean time between two messages of one key. It is shorter than the consumer's lag.
pub const INTERVAL: Duration = Duration::from_secs(2);
/// Every remoting client fetches its routes within this time.
pub const ROUTE_TIME: Duration = Duration::from_secs(33);

const TOPIC: &str = "LedgerOrdered";
const ORDERLY_GROUP: &str = "java-orderly";
const FIFO_GROUP: &str = "grpc-fifo-push";
const GRPC_PRODUCER: &str = "grpc";
const PRODUCERS: [&str; 4] = ["java-4", "java-5", "go", GRPC_PRODUCER];
const KEYS_PER_PRODUCER: usize = 8;

const TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// What runs the cluster.
pub trait Platform {
    /// Returns the cluster with its status, or null if it cannot be read.
    fn cluster(&self) -> Value;
    /// Edits the number of broker groups.
    fn scale(&mut self, groups: u32);
    /// Returns a `gantry` command for this cluster.
    fn gantry(&self, arguments: &[&str]) -> Command;
    /// Kills a member, which then starts again. Returns false if it does not run.
    fn kill_member(&self, member: &str) -> bool;
    /// Kills what reconciles the cluster, which then starts again.
    fn kill_operator(&mut self);
}

/// The topic of the ordered producers.
#[derive(Debug, Clone, Copy)]
pub enum Topic {
    Fifo,
    /// It has no fixed queue list.
    Ordinary,
}

/// A workload on a cluster, with the steps so far. A wait returns an error instead of panicking, so that the record is
/// still checked.
pub struct Run<'a, P> {
    pub platform: &'a mut P,
    workload: Workload,
    steps: Vec<Step>,
    started: Instant,
}

/// Returns the spec of two broker groups with two replicas each, and the default times for scaling.
pub fn spec(mode: &str) -> Value {
    let mut spec = json!({
        "version": env!("CARGO_PKG_VERSION"),
        "logging": { "format": "Text" },
        "nameServers": { "replicas": 2 },
        // A delivery that a fault has lost blocks its queue for this time.
        "proxy": { "enabled": true, "replicas": 1, "config": { "defaultInvisibleTimeMills": "15000" } },
        "brokers": {
            "groups": 2,
            "replicasPerGroup": 2,
            "replication": { "mode": mode },
            "storage": { "size": "1Gi", "diskFullPercent": 94 },
            "config": { "mappedFileSizeCommitLog": "16MiB" },
        },
    });
    if mode == "Controller" {
        spec["controllers"] = json!({ "replicas": 1 });
    }

    testkit::light::complete(&mut spec);
    spec
}

pub fn manifest(spec: &Value) -> String {
    format!("apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata:\n  name: {CLUSTER}\nspec: {spec}\n")
}

pub fn broker_name(group: u32) -> String {
    format!("{CLUSTER}-broker-{group}")
}

/// Creates and returns the directory for the results of the run with this name.
pub fn results_dir(name: &str) -> PathBuf {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("target/ordered").join(name);
    fs::create_dir_all(&dir).expect("the target directory is writable");
    dir
}

impl<'a, P: Platform> Run<'a, P> {
    /// Starts the application, whose command must end with the interval. The record goes into `dir`.
    pub fn start(platform: &'a mut P, mut command: Command, topic: Topic, dir: &Path) -> Run<'a, P> {
        command.arg("keys").arg(match topic {
            Topic::Fifo => "ORDERED",
            Topic::Ordinary => "PLAIN",
        });
        Run { platform, workload: Workload::start(command, dir), steps: Vec::new(), started: Instant::now() }
    }

    /// Runs a schedule and checks the record. Writes the tables into `results`, and returns why the run fails.
    #[must_use]
    pub fn execute(
        mut self,
        results: &Path,
        schedule: impl FnOnce(&mut Self) -> Result<(), String>,
    ) -> Vec<String> {
        self.begin("start", Expected::NO_MOVE);
        let outcome = self.await_keys().and_then(|()| schedule(&mut self));
        self.announce("stop");

        let mut failures = Vec::from_iter(outcome.err());
        failures.extend(self.workload.finish(Repeats::UntilSyncAck));

        let text = self.workload.record_since(Duration::ZERO);
        let record = parse(&text);
        let verdict = steps::judge(&self.steps, &Keys::of(&record));
        let tables = format!("{}\n{}", super::checker::check(&record), verdict.table);
        fs::write(results.join("tables.txt"), tables).expect("the target directory is writable");
        println!("{}", verdict.table);

        failures.extend(verdict.failures);
        if size(is_timed(), true) {
            failures.extend(verdict.missed_bounds);
        }
        failures
    }

    /// Ends the current step, and begins another.
    pub fn begin(&mut self, name: &'static str, expected: Expected) {
        self.announce(name);
        let time = now();
        if let Some(last) = self.steps.last_mut() {
            last.period.end = time;
        }
        self.steps.push(Step { name, expected, period: time..Duration::MAX });
    }

    /// Makes the orderly consumer lag on these broker groups only, so that a key that leaves them too early is reordered.
    pub fn lag_on(&mut self, groups: &[u32]) {
        self.workload.lag(ORDERLY_GROUP, &Vec::from_iter(groups.iter().copied().map(broker_name)));
    }

    /// Runs a `gantry` command, which must succeed.
    pub fn gantry(&self, arguments: &[&str]) -> Result<(), String> {
        let output = self.platform.gantry(arguments).output().expect("gantry starts");
        output.status.success().then_some(()).ok_or_else(|| format!("gantry {arguments:?}: {output:?}"))
    }

    /// Kills the master of a broker group, or of the one before it if the group has been removed.
    pub fn kill_master(&mut self, group: u32) -> Result<(), String> {
        self.wait("a master is killed", |run| {
            let status = run.platform.cluster()["status"].take();
            let groups = items(&status["brokers"]["groupStatuses"]);
            let victim = groups.iter().rfind(|other| other["index"].as_u64() <= Some(group.into()));
            victim.and_then(|group| group["master"].as_str()).is_some_and(|pod| run.platform.kill_member(pod))
        })
    }

    /// Waits until the cluster has this many broker groups, and no change is pending.
    pub fn await_settled(&mut self, count: usize) -> Result<(), String> {
        self.wait("the cluster is settled", |run| is_settled(&run.platform.cluster(), count))
    }

    /// Waits until both consumer groups have received a new message of every key.
    pub fn await_keys(&mut self) -> Result<(), String> {
        self.await_keys_at(&[ORDERLY_GROUP, FIFO_GROUP])
    }

    /// Waits until every producer has used the current route.
    pub fn await_routes(&mut self) -> Result<(), String> {
        sleep(ROUTE_TIME);
        self.await_keys()
    }

    /// Waits for a condition, and then records `what`.
    pub fn wait(&mut self, what: &str, condition: impl Fn(&Self) -> bool) -> Result<(), String> {
        let start = Instant::now();
        while !condition(self) {
            if start.elapsed() > TIMEOUT {
                let status = self.platform.cluster()["status"].take();
                return Err(format!("timeout before {what}; status: {status}"));
            }
            sleep(POLL_INTERVAL);
        }

        self.announce(what);
        Ok(())
    }

    fn await_keys_at(&mut self, groups: &[&str]) -> Result<(), String> {
        let since = now();
        self.wait("every key is delivered", |run| {
            let text = run.workload.record_since(since);
            let keys = Keys::of(&parse(&text));
            groups.iter().all(|group| keys.received_by(group) == PRODUCERS.len() * KEYS_PER_PRODUCER)
        })
    }

    fn announce(&mut self, text: &str) {
        println!("{:4} s: {text}", self.started.elapsed().as_secs());
        self.workload.record_event(text);
    }
}

/// Returns whether a cluster has this many broker groups, and no change is pending.
pub(super) fn is_settled(cluster: &Value, count: usize) -> bool {
    let status = &cluster["status"];
    let groups = items(&status["brokers"]["groupStatuses"]);

    status["observedGeneration"] == cluster["metadata"]["generation"]
        && items(&status["conditions"]).iter().any(|c| c["type"] == "Ready" && c["reason"] == "AllInSync")
        && items(&status["topics"]["moves"]).is_empty()
        && groups.len() == count
        && groups.iter().all(|group| group["state"] == "Active")
}

pub(super) fn parse(text: &str) -> Record<'_> {
    Record::parse(text).expect("the workload writes valid lines")
}

pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}
