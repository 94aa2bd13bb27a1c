//! Runs the ledger at the application in a pod, with one producer and one consumer of the official Java client
//! (`LoadClients.java`). Its input and output bypass the API server and the network.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use testkit::campaign::size;
use tests::application_ledger::progress::Counts;
use tests::application_ledger::report::Repeats;
use tests::application_ledger::workload::Workload;

use crate::cluster::is_ready;
use crate::kube::{Kube, POLL_INTERVAL, script, until};

const POD: &str = "load";
/// The scenarios leave this node alone.
const NODE: u32 = 3;
/// Timeout for the pod, and for the first messages: the consumer may get its queues only at the next rebalance (20 s).
const START_TIMEOUT: Duration = Duration::from_secs(180);
/// Timeout for consuming the backlog, allowing for a rebalance, a queue lock and a stuck pull.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(180);

/// Options of the load pod.
pub struct Options<'a> {
    /// The time between two messages.
    pub interval: Duration,
    /// Without it the client signs nothing and uses plain text.
    pub login: Option<Login<'a>>,
}

/// Client settings for a cluster with TLS and access control.
pub struct Login<'a> {
    /// The ConfigMap with the CA to trust.
    pub client_config: &'a str,
    pub user: &'a str,
    pub password: &'a str,
}

impl Login<'_> {
    /// Returns further variables of the container, and lines that end the container and give the pod its volume.
    fn yaml(&self) -> (String, String) {
        let Login { client_config, user, password } = self;
        let variables = format!(
            ", {{ name: LEDGER_USER, value: \"{user}:{password}\" }}, {{ name: LEDGER_ADMINISTRATOR, value: \"{user}:{password}\" }}, \
             {{ name: JAVA_TOOL_OPTIONS, value: \"-Dtls.enable=true \
             -Dtls.test.mode.enable=false -Dtls.client.authServer=true -Dtls.client.trustCertPath=/trust/ca.crt\" }}"
        );
        let volume = format!(
            "    volumeMounts: [ {{ name: trust, mountPath: /trust }} ]
  volumes: [ {{ name: trust, configMap: {{ name: {client_config} }} }} ]
"
        );
        (variables, volume)
    }
}

impl Default for Options<'_> {
    fn default() -> Self {
        Options { interval: Duration::from_millis(size(10, 5)), login: None }
    }
}

impl Options<'_> {
    /// For scenarios that run side by side. The client and the unoptimised brokers spend about 5 ms of CPU time on each
    /// message, so the rate decides what a scenario costs while it waits.
    pub fn light() -> Self {
        Options { interval: Duration::from_millis(size(50, 20)), ..Options::default() }
    }
}

/// Handle to a running load pod.
pub struct Load {
    workload: Mutex<Workload>,
    namespace: String,
    /// Holds the record. It is kept if the scenario fails.
    dir: PathBuf,
}

impl Load {
    /// Starts a pod in this namespace and waits until messages flow both ways.
    ///
    /// # Panics
    /// When they do not.
    pub fn start(kube: &Kube, namespace: &str, name_servers: &str, options: &Options<'_>) -> Load {
        start_pod(kube, namespace, options.login.as_ref());

        let dir =
            tempfile::Builder::new().prefix("gantry-load-").tempdir().expect("a temporary directory").keep();
        let interval_ms = options.interval.as_millis().to_string();
        let mut command = exec(namespace, POD);
        command.args(["clients", "ledger", name_servers, "none", &interval_ms, "load"]);
        let workload = Mutex::new(Workload::start(command, &dir));

        let load = Load { workload, namespace: namespace.to_owned(), dir };
        load.until("messages flow", START_TIMEOUT, |counts| {
            counts.acknowledged >= 50 && counts.consumed >= 50
        });
        load
    }

    /// Returns the counts so far.
    pub fn status(&self) -> Counts {
        self.workload().progress().counts()
    }

    /// Resets the longest send and the longest acknowledgement gap, and returns the counts.
    pub fn mark(&self) -> Counts {
        let mut workload = self.workload();
        let progress = workload.progress();
        progress.mark();
        progress.counts()
    }

    /// Pauses the consumer without shutting down its client.
    pub fn pause_consumer(&self) {
        self.workload().suspend_consumer();
        // The workload executes its commands in order, so it has paused when it responds.
        self.status();
    }

    /// Resumes the paused consumer.
    pub fn resume_consumer(&self) {
        self.workload().resume_consumer();
    }

    /// Waits until `condition` holds for the counts.
    pub fn until(&self, what: &str, limit: Duration, condition: impl Fn(&Counts) -> bool) -> Counts {
        until(&format!("load in {}: {what}", self.namespace), limit, || {
            let counts = self.status();
            if condition(&counts) { Ok(counts) } else { Err(format!("{counts:?}")) }
        })
    }

    /// Stops sending, lets the consumer catch up, ends the clients, and returns the counts.
    ///
    /// # Panics
    /// When the checker finds a fault in the record.
    pub fn verify(&self) -> Counts {
        self.workload().stop_producers();

        // A timeout is left to the checker, which shows the history of the missing messages.
        let started = Instant::now();
        let mut counts = self.status();
        while counts.missing > 0 && started.elapsed() < CATCH_UP_TIMEOUT {
            std::thread::sleep(POLL_INTERVAL);
            counts = self.status();
        }

        let failures = self.workload().finish_now(Repeats::Allowed);
        assert!(failures.is_empty(), "load in {}: {}", self.namespace, failures.join("\n"));
        counts
    }

    fn workload(&self) -> MutexGuard<'_, Workload> {
        self.workload.lock().expect("a panic ends the scenario")
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("the record of the load in {} is in {}", self.namespace, self.dir.display());
        } else {
            fs::remove_dir_all(&self.dir).expect("the temporary directory is removable");
        }
    }
}

/// Creates the pod, and waits until commands can run in it.
fn start_pod(kube: &Kube, namespace: &str, login: Option<&Login<'_>>) {
    let (variables, volume) = login.map(Login::yaml).unwrap_or_default();
    let more = format!(
        "    name: load
    env: [ {{ name: MAIN, value: ledger.Main }}, {{ name: HEAP, value: 256m }}{variables} ]
{volume}  nodeSelector: {{ kubernetes.io/hostname: node{NODE} }}
"
    );
    kube.apply(namespace, &client_pod(&format!("name: {POD}, labels: {{ app: load }}"), &more));

    let path = format!("/api/v1/namespaces/{namespace}/pods/{POD}");
    until(&format!("the load's pod in {namespace} runs"), START_TIMEOUT, || {
        kube.get(&path).filter(is_ready).ok_or_else(|| "it is not ready".to_owned())
    });
}

/// Returns a command that runs its further arguments in a pod.
pub fn exec(namespace: &str, pod: &str) -> Command {
    let mut command = script();
    command.args(["exec", namespace, pod]);
    command
}

/// Returns the manifest of a pod in which the official clients run once. `more` are lines of its container and, indented
/// less, of its spec.
pub fn client_pod(metadata: &str, more: &str) -> String {
    format!(
        "apiVersion: v1
kind: Pod
metadata: {{ {metadata} }}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 0
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext: {{ runAsNonRoot: true, runAsUser: 65532, seccompProfile: {{ type: RuntimeDefault }} }}
  containers:
  - image: gantry-kube/clients:1
    imagePullPolicy: Never
    securityContext: {{ allowPrivilegeEscalation: false, capabilities: {{ drop: [ALL] }} }}
{more}"
    )
}
