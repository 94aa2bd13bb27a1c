//! Access to the Kubernetes cluster of `tests/kube`: `kubectl` for changes, and the HTTP API for frequent polling.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use serde_json::Value;
pub use tests::command::output as run;

/// Each poll costs the API server a few milliseconds.
pub const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The scenarios start `kubectl` hundreds of times. With Go's default, each collects garbage several times.
const KUBECTL_GOGC: &str = "800";

/// A running cluster of nodes.
pub struct Kube {
    kubectl: PathBuf,
    config: String,
    /// `kubectl proxy`: the API without certificates, on a port of this host.
    proxy: Child,
    port: u16,
    volumes: Mutex<()>,
}

/// Returns the command `tests/kube/kube`.
pub fn script() -> Command {
    tests::command::script("kube/kube")
}

impl Kube {
    /// Returns the cluster that is up.
    ///
    /// # Panics
    /// When none is.
    pub fn connect() -> Kube {
        let kubectl = PathBuf::from(run(script().arg("bin")).trim()).join("kubectl");
        let config = run(script().arg("config")).trim().to_owned();
        // It ends with this process, however that ends: a shell waits for the end of its input.
        let mut proxy = Command::new("sh")
            .args(["-c", "\"$0\" \"$@\" </dev/null & cat >/dev/null; kill $!"])
            .arg(&kubectl)
            .args(["--kubeconfig", &config, "proxy", "--port=0"])
            .env("GOGC", KUBECTL_GOGC)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("kubectl starts");
        let mut line = String::new();
        let output = proxy.stdout.take().expect("its output is a pipe");
        BufReader::new(output).read_line(&mut line).expect("kubectl proxy prints its address");
        let port = line.trim().rsplit(':').next().and_then(|port| port.parse().ok());
        let port = port.unwrap_or_else(|| panic!("kubectl proxy printed {line:?} instead of an address"));
        Kube { kubectl, config, proxy, port, volumes: Mutex::new(()) }
    }

    /// Returns the command `kubectl` for this cluster.
    pub fn kubectl(&self) -> Command {
        let mut command = Command::new(&self.kubectl);
        command.args(["--kubeconfig", &self.config]).env("GOGC", KUBECTL_GOGC);
        command
    }

    /// Runs `kubectl` with whitespace-separated arguments and returns its output.
    ///
    /// # Panics
    /// When it fails.
    pub fn ctl(&self, args: &str) -> String {
        run(self.kubectl().args(args.split_whitespace()))
    }

    /// Runs `kubectl` with whitespace-separated arguments and `input` on standard input.
    pub fn ctl_with(&self, args: &str, input: &str) -> Output {
        let mut child = self
            .kubectl()
            .args(args.split_whitespace())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("kubectl starts");
        // kubectl may fail before it has read all input.
        let _ = child.stdin.take().expect("its input is a pipe").write_all(input.as_bytes());
        child.wait_with_output().expect("kubectl ends")
    }

    /// Applies a manifest.
    ///
    /// # Panics
    /// When the API server rejects it.
    pub fn apply(&self, namespace: &str, manifest: &str) {
        let output = self.ctl_with(&format!("apply -n {namespace} -f -"), manifest);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "kubectl apply: {stderr}\n{manifest}");
    }

    /// Creates a namespace that enforces the `restricted` Pod Security Standard.
    pub fn namespace(&self, name: &str) {
        self.ctl(&format!("create namespace {name}"));
        self.ctl(&format!("label namespace {name} pod-security.kubernetes.io/enforce=restricted"));
        // Pods are rejected until it exists, and after an outage of the API server its controller retries with a backoff.
        let account = format!("/api/v1/namespaces/{name}/serviceaccounts/default");
        until("the default ServiceAccount exists", crate::cluster::LONG, || {
            self.get(&account).ok_or_else(|| format!("{account} is not found"))
        });
    }

    /// Returns an object or list by API path, or `None` if it does not exist or the API server is unavailable.
    pub fn get(&self, path: &str) -> Option<Value> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).ok()?;
        stream.set_read_timeout(Some(Duration::from_secs(10))).ok()?;
        write!(stream, "GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").ok()?;
        let mut response = Vec::new();
        stream.read_to_end(&mut response).ok()?;
        let body = response.windows(4).position(|four| four == b"\r\n\r\n")? + 4;
        let head = String::from_utf8_lossy(&response[..body]);
        head.lines().next()?.contains(" 200 ").then(|| serde_json::from_slice(&response[body..]).ok())?
    }

    /// Returns the items of a list, or none if the API server is unavailable.
    pub fn list(&self, path: &str) -> Vec<Value> {
        let Some(Value::Object(mut list)) = self.get(path) else { return Vec::new() };
        match list.remove("items") {
            Some(Value::Array(items)) => items,
            _ => Vec::new(),
        }
    }

    /// Recycles released PersistentVolumes and provisions enough free ones: 200 Gi each, or 1 Gi for expandable ones.
    pub fn volumes(&self) {
        let _one = self.retain_volumes();
        run(script().args(["volumes", "20", "200Gi"]));
    }

    /// Keeps released PersistentVolumes from being recycled until the value is dropped.
    pub fn retain_volumes(&self) -> MutexGuard<'_, ()> {
        self.volumes.lock().unwrap_or_else(|e| e.into_inner())
    }

    /// Returns the host directory that backs a PVC.
    pub fn volume_of(&self, namespace: &str, claim: &str) -> PathBuf {
        let claim = self.get(&format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims/{claim}"));
        let claim = claim.expect("a claim that is there");
        let name = claim["spec"]["volumeName"].as_str().expect("a claim that is bound").to_owned();
        let volume = self.get(&format!("/api/v1/persistentvolumes/{name}")).expect("the volume of a claim");
        PathBuf::from(volume["spec"]["local"]["path"].as_str().expect("a local volume"))
    }

    /// Takes a node off the network; it is connected again when the value is dropped.
    pub fn without_node(&self, number: u32) -> Outage {
        Outage::begin(&format!("node {number} down"), &format!("node {number} up"))
    }

    /// Silently drops a node's packets until the outage is dropped. Also returns when that began, since 1970.
    pub fn drop_packets(&self, number: u32) -> (Outage, Duration) {
        let printed = run(script().args(["node", &number.to_string(), "drop"]));
        let outage = Outage { back: format!("node {number} pass") };
        (outage, Duration::from_millis(printed.trim().parse().expect("kube prints the time")))
    }

    /// Cuts a node off and deletes its object. It joins again when the value is dropped.
    pub fn delete_node(&self, number: u32) -> Outage {
        Outage::begin(&format!("node {number} delete"), &format!("node {number} rejoin"))
    }

    /// Drops what a pod on this node sends to name servers, until the value is dropped.
    pub fn without_name_servers(&self, node: u32, pod_ip: &str) -> Outage {
        let rule = format!("PREROUTING -s {pod_ip} -p tcp --dport 9876 -j DROP");
        let command = |action| format!("in {node} iptables --wait -t raw {action} {rule}");
        Outage::begin(&command("-I"), &command("-D"))
    }

    /// Drops what a node forwards between two lists of pod addresses, in one direction, until the value is dropped. This
    /// includes the packets that were sent to a Service.
    pub fn without_route(&self, node: u32, from: &str, to: &str) -> Outage {
        let command =
            |action| format!("in {node} iptables --wait {action} FORWARD -s {from} -d {to} -j DROP");
        Outage::begin(&command("-I"), &command("-D"))
    }

    /// Lists the open connections of a pod on this node that end at a broker's own port, one per line.
    pub fn broker_connections(&self, node: u32, pod_ip: &str) -> String {
        let filter = format!("-p tcp --state ESTABLISHED --orig-src {pod_ip} --reply-port-src 10911");
        run(script().args(format!("in {node} conntrack -L {filter}").split(' ')))
    }

    /// Leaves all DNS queries without a response, until the value is dropped.
    pub fn without_dns(&self) -> Outage {
        Outage::begin("dns stop", "dns start")
    }

    /// Keeps new pods away from a node.
    pub fn cordon(&self, node: &str) -> Cordon<'_> {
        self.ctl(&format!("cordon {node}"));
        Cordon { kube: self, node: node.to_owned() }
    }

    /// Keeps new pods away from space-separated nodes until the value is dropped, without announcing a drain.
    pub fn taint(&self, nodes: &str) -> Outage {
        let command = format!("kubectl taint nodes {nodes} gantry-kube/reserved:NoSchedule");
        Outage::begin(&command, &format!("{command}-"))
    }

    /// Stops the API server; it is started again when the value is dropped.
    pub fn without_api(&self) -> Outage {
        Outage::begin("api stop", "api start")
    }

    /// Kills the process of a pod's only container, as seen from the host.
    pub fn kill(&self, namespace: &str, pod: &str) {
        run(script().args(["kill", "-n", namespace, pod]));
    }
}

/// A node that gets no new pods, until this is dropped.
pub struct Cordon<'a> {
    kube: &'a Kube,
    node: String,
}

impl Drop for Cordon<'_> {
    fn drop(&mut self) {
        let back = self.kube.kubectl().args(["uncordon", &self.node]).status();
        assert!(
            back.is_ok_and(|status| status.success()) || std::thread::panicking(),
            "uncordon {}",
            self.node
        );
    }
}

/// An outage of a node, the API server or another service, which ends when this is dropped.
pub struct Outage {
    /// The arguments of `kube` that end it.
    back: String,
}

impl Outage {
    fn begin(take: &str, back: &str) -> Outage {
        let away = Outage { back: back.to_owned() };
        run(script().args(take.split(' ')));
        away
    }
}

impl Drop for Outage {
    fn drop(&mut self) {
        let back = script().args(self.back.split(' ')).stdout(Stdio::null()).status();
        assert!(
            back.is_ok_and(|status| status.success()) || std::thread::panicking(),
            "kube {:?} failed",
            self.back
        );
    }
}

impl Drop for Kube {
    fn drop(&mut self) {
        drop(self.proxy.stdin.take());
        let _ = self.proxy.wait();
    }
}

/// Polls until `condition` succeeds and returns its value.
///
/// # Panics
/// After `limit`, with `what` and the last error.
#[track_caller]
pub fn until<T>(what: &str, limit: Duration, condition: impl FnMut() -> Result<T, String>) -> T {
    testkit::wait::poll(what, limit, POLL_INTERVAL, condition)
}

/// Asserts that `condition` keeps succeeding for `time`.
///
/// # Panics
/// With the error of `condition`, as soon as it fails.
pub fn during(what: &str, time: Duration, mut condition: impl FnMut() -> Result<(), String>) {
    let end = Instant::now() + time;
    while Instant::now() < end {
        condition().unwrap_or_else(|why| panic!("{what}: {why}"));
        std::thread::sleep(POLL_INTERVAL);
    }
}
