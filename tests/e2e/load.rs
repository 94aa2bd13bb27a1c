//! Runs the official Java client in a pod, continuously sending and consuming. Its ledger (`Load.java` in
//! tests/compat/clients) records what was acknowledged and consumed.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use serde_json::Value;
use testkit::campaign::size;

use crate::kube::{Kube, until};

/// Timeout for the first messages: the JVM starts on a busy machine, fetches routes, and the consumer gets its queues
/// at the next rebalance (20 s).
const START_TIMEOUT: Duration = Duration::from_secs(180);
/// Timeout for consuming the backlog, allowing for a rebalance, a queue lock and a stuck pull.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(180);

/// Options of the load pod.
pub struct Options<'a> {
    /// The pod's name.
    pub name: &'a str,
    /// `4.9.8` or `5.3.3`.
    pub client: &'a str,
    /// Messages per second.
    pub rate: u32,
    /// Its node: one that the scenario leaves alone.
    pub node: u32,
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
            ", {{ name: LOAD_USER, value: \"{user}:{password}\" }}, {{ name: JAVA_TOOL_OPTIONS, value: \"-Dtls.enable=true \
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
        Options { name: "load", client: "5.3.3", rate: size(100, 200), node: 3, login: None }
    }
}

impl Options<'_> {
    /// For scenarios that run side by side. The client and the unoptimised brokers spend about 5 ms of CPU time on each
    /// message, so the rate decides what a scenario costs while it waits.
    pub fn light() -> Self {
        Options { rate: size(20, 50), ..Options::default() }
    }
}

/// Handle to a running load pod.
pub struct Load {
    address: String,
    what: String,
}

/// Counters reported by the load pod.
#[derive(Debug, Clone)]
pub struct Ledger {
    /// Sends without a result yet.
    pub open: u64,
    /// Sends acknowledged with `SEND_OK`.
    pub acknowledged: u64,
    /// Sends that were stored but reported a flush or replication failure.
    pub late: u64,
    /// Failed, after the client's own retries.
    pub failed: u64,
    /// Distinct queue positions consumed.
    pub consumed: u64,
    /// Acknowledged and not consumed so far.
    pub missing: u64,
    /// Consumed more than once.
    pub repeated: u64,
    /// Conflicting messages at one position, or messages that were never sent.
    pub unexpected: u64,
    /// The longest send since the mark.
    pub longest: Duration,
    /// The longest time without an acknowledgement since the mark.
    pub silence: Duration,
    /// Why sends failed, and how often.
    pub failures: Vec<String>,
    /// Sample positions of missing messages.
    pub some_missing: String,
    /// For each broker: acknowledged, consumed.
    pub brokers: BTreeMap<String, (u64, u64)>,
}

impl Load {
    /// Starts a pod in this namespace and waits until messages flow both ways.
    ///
    /// # Panics
    /// When they do not.
    pub fn start(kube: &Kube, namespace: &str, name_servers: &str, options: &Options<'_>) -> Load {
        let Options { name, client, rate, node, login } = options;
        let (variables, volume) = login.as_ref().map(Login::yaml).unwrap_or_default();
        let metadata = format!("name: {name}, labels: {{ app: load }}");
        let more = format!(
            "    name: load
    env: [ {{ name: MAIN, value: acceptance.Load }}, {{ name: HEAP, value: 256m }}{variables} ]
    command: [ clients, {client}, --namesrv, \"{name_servers}\", --topic, {name}, --rate, \"{rate}\" ]
{volume}  nodeSelector: {{ kubernetes.io/hostname: node{node} }}
"
        );
        kube.apply(namespace, &client_pod(&metadata, &more));
        let path = format!("/api/v1/namespaces/{namespace}/pods/{name}");
        let what = format!("load {namespace}/{name}");
        let address = until(&format!("{what} has an address"), START_TIMEOUT, || {
            let ip = kube.get(&path).and_then(|pod| Some(pod["status"]["podIP"].as_str()?.to_owned()));
            ip.map(|ip| format!("{ip}:7000")).ok_or_else(|| "it has none".to_owned())
        });
        let ended = || kube.get(&path).is_some_and(|pod| pod["status"]["phase"] == "Failed");
        let load = Load { address, what };
        until(&format!("messages of {} flow", load.what), START_TIMEOUT, || {
            assert!(!ended(), "{} ended; its log says why", load.what);
            let ledger = load.try_command("status").map_err(|e| e.to_string())?;
            let flows = ledger.acknowledged >= 50 && ledger.consumed >= 50;
            flows.then_some(()).ok_or_else(|| format!("{ledger:?}"))
        });
        load
    }

    /// Returns the ledger.
    pub fn status(&self) -> Ledger {
        self.command("status")
    }

    /// Resets the longest send and the longest acknowledgement gap, and returns the ledger.
    pub fn mark(&self) -> Ledger {
        self.command("mark")
    }

    /// Pauses the consumer without shutting down its client.
    pub fn pause_consumer(&self) {
        self.command("hold");
    }

    /// Resumes the paused consumer.
    pub fn resume_consumer(&self) {
        self.command("read");
    }

    /// Waits until `condition` holds for the ledger.
    pub fn until(&self, what: &str, limit: Duration, condition: impl Fn(&Ledger) -> bool) -> Ledger {
        until(&format!("{}: {what}", self.what), limit, || {
            let ledger = self.try_command("status").map_err(|e| e.to_string())?;
            condition(&ledger).then(|| ledger.clone()).ok_or_else(|| format!("{ledger:?}"))
        })
    }

    /// Stops sending, waits until everything that was acknowledged is consumed, and returns the ledger.
    ///
    /// # Panics
    /// When an acknowledged message is not consumed, or an unexpected one is.
    pub fn verify(&self) -> Ledger {
        self.command("stop");
        let ledger =
            until(&format!("{}: everything acknowledged is consumed", self.what), CATCH_UP_TIMEOUT, || {
                let ledger = self.try_command("status").map_err(|e| e.to_string())?;
                match ledger.open + ledger.missing {
                    0 => Ok(ledger),
                    _ => Err(format!("at {}: {ledger:?}", ledger.some_missing)),
                }
            });
        assert_eq!(
            ledger.unexpected, 0,
            "{}: unsent messages, or two at one position: {ledger:?}",
            self.what
        );
        assert!(ledger.acknowledged > 0, "{}: nothing was acknowledged: {ledger:?}", self.what);
        ledger
    }

    fn command(&self, command: &str) -> Ledger {
        until(&format!("{} responds", self.what), Duration::from_secs(30), || {
            self.try_command(command).map_err(|e| e.to_string())
        })
    }

    fn try_command(&self, command: &str) -> std::io::Result<Ledger> {
        let mut stream = TcpStream::connect(&self.address)?;
        stream.set_read_timeout(Some(Duration::from_secs(10)))?;
        writeln!(stream, "{command}")?;
        let mut line = String::new();
        BufReader::new(stream).read_line(&mut line)?;
        Ok(Ledger::from_json(&serde_json::from_str(&line)?))
    }
}

impl Ledger {
    fn from_json(json: &Value) -> Ledger {
        let number = |name: &str| json[name].as_u64().unwrap_or_else(|| panic!("{name} in {json}"));
        let brokers = json["brokers"].as_object().into_iter().flatten().map(|(name, broker)| {
            let number = |field: &str| broker[field].as_u64().unwrap_or(0);
            (name.clone(), (number("acknowledged"), number("consumed")))
        });
        let failures = json["failures"].as_array().into_iter().flatten();
        Ledger {
            open: number("open"),
            acknowledged: number("acknowledged"),
            late: number("late"),
            failed: number("failed"),
            consumed: number("consumed"),
            missing: number("missing"),
            repeated: number("repeated"),
            unexpected: number("strange"),
            longest: Duration::from_millis(number("longestMillis")),
            silence: Duration::from_millis(number("silenceMillis")),
            failures: failures.filter_map(|f| f.as_str().map(str::to_owned)).collect(),
            some_missing: json["someMissing"].as_str().unwrap_or_default().to_owned(),
            brokers: brokers.collect(),
        }
    }

    /// Returns what one broker acknowledged.
    pub fn acknowledged_by(&self, broker: &str) -> u64 {
        self.brokers.get(broker).map_or(0, |(acknowledged, _)| *acknowledged)
    }

    /// Formats the counters for the scenario's result line.
    pub fn summary(&self) -> String {
        let Ledger { acknowledged, consumed, failed, late, repeated, .. } = self;
        format!(
            "{acknowledged} acknowledged, 0 lost ({consumed} consumed, {repeated} again), {failed} failed, {late} late"
        )
    }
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
