//! Runs the ledger's application in pods. Its input and output bypass the API server and the network, so they work
//! during every fault.

use std::fs::File;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use tests::application_ledger::outage::{Effect, LONGEST_USUAL_GAP, Period};
use tests::application_ledger::record::Record;
use tests::application_ledger::report::Repeats;
use tests::application_ledger::workload::{Addresses, Workload};

use super::rows::{Fault, Row};
use crate::cluster::{Cluster, LONG, is_ready};
use crate::kube::until;
use crate::load::{client_pod, exec};

/// The mean time between two messages of a producer. A pause is too long by up to the time to visit each queue.
const INTERVAL: Duration = Duration::from_millis(100);
const POD: &str = "application";
const SECOND_POD: &str = "second-application";

/// A kind of client of `NamedClients.java`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Sync,
    Async,
    Ordered,
    Push,
    Orderly,
    Grpc,
    GrpcPush,
    GrpcSimple,
}

/// What one client noticed in a period.
pub struct Sample {
    pub client: String,
    pub kind: Kind,
    pub effect: Effect,
}

/// The running clients of a row.
pub struct Application {
    workload: Workload,
    clients: Vec<(String, Kind)>,
    pub pod_ip: String,
    logs: ClientLogs,
}

/// Copies the clients' own logs out of their pod when it is dropped, also after a panic.
struct ClientLogs {
    namespace: String,
    file: PathBuf,
}

impl Kind {
    pub const ALL: &[Kind] = &[
        Kind::Sync,
        Kind::Async,
        Kind::Ordered,
        Kind::Push,
        Kind::Orderly,
        Kind::Grpc,
        Kind::GrpcPush,
        Kind::GrpcSimple,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Kind::Sync => "sync",
            Kind::Async => "async",
            Kind::Ordered => "ordered",
            Kind::Push => "push",
            Kind::Orderly => "orderly",
            Kind::Grpc => "grpc",
            Kind::GrpcPush => "grpc-push",
            Kind::GrpcSimple => "grpc-simple",
        }
    }

    fn is_producer(self) -> bool {
        matches!(self, Kind::Sync | Kind::Async | Kind::Ordered | Kind::Grpc)
    }

    pub fn is_grpc(self) -> bool {
        matches!(self, Kind::Grpc | Kind::GrpcPush | Kind::GrpcSimple)
    }
}

impl Application {
    /// Creates the pods, which start while the cluster does.
    pub fn create_pods(cluster: &Cluster<'_>, row: &Row) {
        create_pod(cluster, POD, row.clients_node);
        if let Fault::Consumer { node } = row.fault {
            create_pod(cluster, SECOND_POD, node);
        }
    }

    /// Starts the clients, and waits until the producers send. The record goes into `dir`.
    pub fn start(cluster: &Cluster<'_>, row: &Row, dir: &Path) -> Application {
        let clients = clients(row);
        let pod_ip = until_running(cluster, POD);
        let logs = ClientLogs { namespace: cluster.namespace.clone(), file: dir.join("client-logs.tar") };
        let mut workload = Workload::start(command(cluster, row, POD, &clients), dir);
        workload.record_replication(row.fault.has_election());

        if let Fault::Consumer { .. } = row.fault {
            let consumers = Vec::from_iter(clients.iter().filter(|(_, kind)| !kind.is_producer()).cloned());
            until_running(cluster, SECOND_POD);
            workload.start_second(command(cluster, row, SECOND_POD, &consumers));
        }
        Application { workload, clients, pod_ip, logs }
    }

    /// Returns what each client noticed of these broker groups between two times.
    pub fn samples(&self, times: Range<Duration>, brokers: &[String]) -> Vec<Sample> {
        self.measure(&self.workload.record_since(times.start), times, brokers)
    }

    /// Returns the consumer groups in which the first consumer read every queue. A second consumer that the brokers
    /// have dropped still reads its old queues, so its own deliveries prove nothing.
    pub fn unshared_groups(&self, times: Range<Duration>, brokers: &[String]) -> Vec<String> {
        let mut samples = self.measure(&self.workload.first_record_since(times.start), times, brokers);
        samples.retain(|sample| !sample.kind.is_producer());
        samples.retain(|sample| sample.effect.pause().length < LONGEST_USUAL_GAP);
        samples.into_iter().map(|sample| sample.client).collect()
    }

    /// Returns what a client has reported since a time.
    pub fn errors(&self, client: &str, since: Duration) -> Vec<String> {
        let text = self.workload.record_since(since);
        let note = format!(" note {client} ");
        text.lines().filter_map(|line| Some(line.split_once(&note)?.1.to_owned())).collect()
    }

    pub fn record_event(&mut self, text: &str) {
        self.workload.record_event(text);
    }

    /// Lets the consumers catch up, and returns what the ledger finds.
    pub fn finish(mut self) -> Vec<String> {
        let failures = self.workload.finish(Repeats::UntilSyncAck);
        drop(self.logs);
        failures
    }

    fn measure(&self, text: &str, times: Range<Duration>, brokers: &[String]) -> Vec<Sample> {
        let record = Record::parse(text).expect("the workload writes valid lines");
        let period = Period::of(&record, times);

        let sample = |(client, kind): &(String, Kind)| {
            let measure = if kind.is_producer() { Period::producer } else { Period::consumer };
            Sample { client: client.clone(), kind: *kind, effect: measure(&period, client, brokers) }
        };
        self.clients.iter().map(sample).collect()
    }
}

impl Drop for ClientLogs {
    fn drop(&mut self) {
        let Ok(file) = File::create(&self.file) else { return };
        // They only help to explain a pause, so a failure to copy them fails nothing.
        let _ = exec(&self.namespace, POD).args(["tar", "-c", "-C", "/tmp", "logs"]).stdout(file).output();
    }
}

/// Two clients of one kind start as far apart as possible. The proxy has the connections of all gRPC clients, so a
/// second one of those would show nothing new.
fn clients(row: &Row) -> Vec<(String, Kind)> {
    let round = |copy| {
        let kinds = row.kinds.iter().filter(move |kind| copy == 1 || !kind.is_grpc());
        kinds.map(move |kind| (format!("{}-{copy}", kind.name()), *kind))
    };
    (1..=row.copies).flat_map(round).collect()
}

/// Creates a pod in which the application can run.
pub fn create_pod(cluster: &Cluster<'_>, name: &str, node: u32) {
    let more = format!(
        "    name: application
    env: [ {{ name: MAIN, value: ledger.Main }} ]
  nodeSelector: {{ kubernetes.io/hostname: node{node} }}
"
    );
    cluster.kube.apply(&cluster.namespace, &client_pod(&format!("name: {name}"), &more));
}

/// Returns the pod's IP address.
pub fn until_running(cluster: &Cluster<'_>, name: &str) -> String {
    until(&format!("pod {name} runs"), LONG, || {
        let pod = cluster.pod(name).filter(is_ready).ok_or("it is not ready")?;
        Ok(pod["status"]["podIP"].as_str().ok_or("it has no address")?.to_owned())
    })
}

fn command(cluster: &Cluster<'_>, row: &Row, pod: &str, clients: &[(String, Kind)]) -> Command {
    let mut command = ledger_command(cluster, pod, INTERVAL);
    command.arg(row.apart.as_millis().to_string()).args(clients.iter().map(|(name, _)| name));
    command
}

/// Returns the command that runs the application in a pod, without the arguments that select its clients.
pub fn ledger_command(cluster: &Cluster<'_>, pod: &str, interval: Duration) -> Command {
    let Addresses { name_servers, proxy } = addresses(cluster);

    let mut command = exec(&cluster.namespace, pod);
    command.args(["clients", "ledger", &name_servers, &proxy, &interval.as_millis().to_string()]);
    command
}

/// Returns IP addresses. The Java client resolves a name on the thread that serves all its connections, so with names it
/// would wait for DNS whatever the cluster does.
fn addresses(cluster: &Cluster<'_>) -> Addresses {
    let Cluster { kube, namespace, name, .. } = cluster;
    let config = kube.get(&format!("/api/v1/namespaces/{namespace}/configmaps/{name}-client"));
    let config = config.expect("a ready cluster has a ConfigMap for clients");
    let name_servers = config["data"]["namesrvAddr.ips"].as_str().expect("the name servers have addresses");

    // A row without gRPC clients has no proxy.
    let service = kube.get(&format!("/api/v1/namespaces/{namespace}/services/{name}-proxy"));
    let spec = service.unwrap_or_default()["spec"].take();
    let proxy = spec["clusterIP"].as_str().map(|ip| format!("{ip}:{}", spec["ports"][0]["port"]));
    Addresses { name_servers: name_servers.to_owned(), proxy: proxy.unwrap_or("none".to_owned()) }
}
