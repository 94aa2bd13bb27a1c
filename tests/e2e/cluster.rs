//! Helpers to create, change and inspect a RocketMQCluster through the Kubernetes API.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use manifest::{API_VERSION, FORMER_API_VERSION};
use serde_json::Value;
use testkit::campaign::size;
use testkit::light;

use crate::kube::{Kube, until};
use crate::load::{Load, Options, client_pod};

/// Timeout of steps that are not measured. Other scenarios may keep the machine busy.
pub const LONG: Duration = Duration::from_secs(180);

/// Timeout of a group of checks. `core` takes 30 s on an idle machine.
const CHECKS_TIMEOUT: Duration = Duration::from_secs(300);

/// The checks of group `core` that measure latency.
const LATENCY: &str = "long-poll-latency,pull-long-poll";

/// The checks of group `core` that depend on addresses, ports and the pod network. `make compat` runs the whole group.
const CONNECTIVITY: &str =
    "send-sync,auto-create-topic,body-1mib,pull-consumer,tag-filter,client-visible,vip-channel-send";

/// Request timeout of the clients in checks. Other scenarios may keep the machine busy.
const CLIENT_TIMEOUT_MS: u32 = 15_000;

/// Manifest of a scenario's cluster. Commit log segments are small because many share one disk.
pub struct Manifest<'a> {
    pub name: &'a str,
    pub name_servers: u32,
    pub groups: u32,
    pub replicas: u32,
    /// Contents of the flow mapping `brokers.storage`.
    pub storage: &'a str,
    /// Extra YAML lines after `brokers.storage`, indented as its siblings or as siblings of `brokers`.
    pub more: &'a str,
}

impl<'a> Manifest<'a> {
    /// Returns a manifest with one name server and one group of two brokers.
    pub fn named(name: &'a str) -> Manifest<'a> {
        Manifest { name, name_servers: 1, groups: 1, replicas: 2, storage: "size: 1Gi", more: "" }
    }

    /// Returns it as YAML.
    pub fn text(&self) -> String {
        let Manifest { name, name_servers, groups, replicas, storage, more } = self;
        format!(
            "apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: {name}
spec:
  nameServers: {{ replicas: {name_servers} }}
  brokers:
    config: {{ mappedFileSizeCommitLog: 64MiB }}
    groups: {groups}
    scaleOut: {{ readOnlyTime: 2s }}
    replicasPerGroup: {replicas}
    storage: {{ {storage} }}
{more}"
        )
    }
}

/// Handle to a RocketMQCluster resource.
pub struct Cluster<'a> {
    pub kube: &'a Kube,
    pub namespace: String,
    pub name: String,
    applied: Instant,
}

impl<'a> Cluster<'a> {
    /// Applies a manifest in this namespace, with the [light] values in the fields that it omits.
    ///
    /// # Panics
    /// When the API server rejects it.
    pub fn apply(kube: &'a Kube, namespace: &str, manifest: &str) -> Cluster<'a> {
        Cluster::apply_unchanged(kube, namespace, &light::manifest(manifest))
    }

    /// Applies a manifest whose omitted fields get the product's defaults.
    pub fn apply_unchanged(kube: &'a Kube, namespace: &str, manifest: &str) -> Cluster<'a> {
        let cluster = Cluster::named(kube, namespace, manifest);
        kube.apply(namespace, manifest);
        cluster
    }

    /// Applies a manifest and waits until the cluster is Ready.
    pub fn ready(kube: &'a Kube, namespace: &str, manifest: &Manifest<'_>) -> Cluster<'a> {
        let cluster = Cluster::apply(kube, namespace, &manifest.text());
        cluster.wait_ready(LONG);
        cluster
    }

    /// Applies a manifest, waits until the cluster is Ready, and starts the Java client against it.
    pub fn under_load(
        kube: &'a Kube,
        namespace: &str,
        manifest: &Manifest<'_>,
        options: &Options<'_>,
    ) -> (Cluster<'a>, Load) {
        let cluster = Cluster::ready(kube, namespace, manifest);
        let load = cluster.load(options);
        (cluster, load)
    }

    /// Returns a handle for a manifest without applying it.
    pub fn named(kube: &'a Kube, namespace: &str, manifest: &str) -> Cluster<'a> {
        let after = manifest.split_once("\nmetadata:").and_then(|(_, rest)| rest.split_once("name: "));
        let name = after.and_then(|(_, rest)| rest.split([' ', '\n', ',']).next());
        Cluster::existing(kube, namespace, name.expect("a manifest with a name"))
    }

    /// Returns a handle for the cluster with this name.
    pub fn existing(kube: &'a Kube, namespace: &str, name: &str) -> Cluster<'a> {
        Cluster { kube, namespace: namespace.to_owned(), name: name.to_owned(), applied: Instant::now() }
    }

    /// Waits with `kubectl wait` until the cluster is Ready, and returns the time since it was applied.
    ///
    /// # Panics
    /// When it is not within `limit`.
    pub fn wait_ready(&self, limit: Duration) -> Duration {
        let Cluster { kube, namespace, name, .. } = self;
        let seconds = limit.as_secs();
        kube.ctl(&format!(
            "wait --for=condition=Ready -n {namespace} rocketmqcluster/{name} --timeout={seconds}s"
        ));
        self.applied.elapsed()
    }

    /// Returns the object.
    pub fn get(&self) -> Option<Value> {
        let Cluster { kube, namespace, name, .. } = self;
        let get =
            |api: &str| kube.get(&format!("/apis/{api}/namespaces/{namespace}/rocketmqclusters/{name}"));
        // The definitions of the previous release have only the former version.
        get(API_VERSION).or_else(|| get(FORMER_API_VERSION))
    }

    /// Returns its status, or null if it cannot be read.
    pub fn status(&self) -> Value {
        self.get().map(|cluster| cluster["status"].clone()).unwrap_or_default()
    }

    /// Returns status, reason and message of a condition.
    pub fn condition(&self, kind: &str) -> Option<(String, String, String)> {
        condition(&self.status(), kind)
    }

    /// Waits until a condition has this status and reason, for the present spec, and returns its message.
    pub fn until_condition(&self, kind: &str, status: &str, reason: &str, limit: Duration) -> String {
        self.until_matching(kind, status, Some(reason), limit)
    }

    /// As [`Cluster::until_condition`], with any reason.
    pub fn until_status(&self, kind: &str, status: &str, limit: Duration) -> String {
        self.until_matching(kind, status, None, limit)
    }

    fn until_matching(&self, kind: &str, status: &str, reason: Option<&str>, limit: Duration) -> String {
        until(
            &format!(
                "{}/{}: {kind}={status} ({})",
                self.namespace,
                self.name,
                reason.unwrap_or("any reason")
            ),
            limit,
            || {
                let cluster = self.get().ok_or("it cannot be read")?;
                let found = cluster["status"]["conditions"].as_array().into_iter().flatten();
                let found = found.filter(|condition| condition["type"] == kind).find(|condition| {
                    condition["status"] == status
                        && reason.is_none_or(|reason| condition["reason"] == reason)
                        && condition["observedGeneration"] == cluster["metadata"]["generation"]
                });
                let message =
                    found.map(|condition| condition["message"].as_str().unwrap_or_default().to_owned());
                message.ok_or_else(|| format!("{}", cluster["status"]["conditions"]))
            },
        )
    }

    /// Waits until the operator has observed the current spec and the cluster is Ready with no change pending.
    pub fn until_settled(&self, limit: Duration) {
        until(&format!("{}/{} is settled", self.namespace, self.name), limit, || {
            let cluster = self.get().ok_or("it cannot be read")?;
            let observed = cluster["status"]["observedGeneration"] == cluster["metadata"]["generation"];
            let ready = condition(&cluster["status"], "Ready");
            let settled = observed && ready.as_ref().is_some_and(|(_, reason, _)| reason == "AllInSync");
            settled.then_some(()).ok_or_else(|| format!("observed: {observed}, Ready: {ready:?}"))
        });
    }

    /// Merges into the spec.
    ///
    /// # Panics
    /// When the API server rejects the patch.
    pub fn patch(&self, spec: &str) {
        let error = self.try_patch(spec).err();
        assert!(error.is_none(), "patch {spec}: {}", error.unwrap_or_default());
    }

    /// Applies a merge patch to the spec. Returns kubectl's error output on rejection.
    pub fn try_patch(&self, spec: &str) -> Result<(), String> {
        let patch = format!("{{\"spec\": {spec}}}");
        let mut command = self.kube.kubectl();
        command.args([
            "patch",
            "--type=merge",
            "-n",
            &self.namespace,
            "rocketmqcluster",
            &self.name,
            "-p",
            &patch,
        ]);
        let output = command.output().expect("kubectl starts");
        if output.status.success() {
            Ok(())
        } else {
            Err(String::from_utf8_lossy(&output.stderr).into_owned())
        }
    }

    /// Scales with `kubectl scale`.
    pub fn scale(&self, groups: u32) {
        let Cluster { kube, namespace, name, .. } = self;
        kube.ctl(&format!("scale -n {namespace} rktmq/{name} --replicas={groups}"));
    }

    /// Stops it and waits until no pod is left.
    pub fn stop(&self) {
        self.patch(r#"{"stopped": true}"#);
        until("the cluster has stopped", LONG, || match self.pods("").len() {
            0 => Ok(()),
            left => Err(format!("{left} pods are left")),
        });
    }

    /// Returns the name servers' addresses for clients.
    pub fn name_servers(&self) -> String {
        let status = self.status();
        status["endpoints"]["nameServers"].as_str().expect("a cluster with name servers").to_owned()
    }

    /// Returns the cluster's pods with the given name prefix.
    pub fn pods(&self, prefix: &str) -> Vec<Value> {
        let pods = self.list("pods", "/api/v1");
        pods.into_iter().filter(|pod| pod_name(pod).starts_with(prefix)).collect()
    }

    /// Lists the cluster's objects of a kind, given its plural name and API path.
    pub fn list(&self, kind: &str, api: &str) -> Vec<Value> {
        let Cluster { kube, namespace, name, .. } = self;
        kube.list(&format!("{api}/namespaces/{namespace}/{kind}?labelSelector=gantry.rs/cluster={name}"))
    }

    /// Returns the UIDs of the pods with the given name prefix, to detect replaced pods.
    pub fn uids(&self, prefix: &str) -> BTreeMap<String, String> {
        self.pods(prefix).iter().map(|pod| (pod_name(pod).to_owned(), uid(pod))).collect()
    }

    /// Returns the UID and restart count of the pods with the given name prefix, to detect replacements and container
    /// restarts.
    pub fn identities(&self, prefix: &str) -> BTreeMap<String, (String, u64)> {
        let pods = self.pods(prefix);
        pods.iter().map(|pod| (pod_name(pod).to_owned(), (uid(pod), restarts(pod)))).collect()
    }

    /// Returns a pod.
    pub fn pod(&self, pod: &str) -> Option<Value> {
        self.kube.get(&format!("/api/v1/namespaces/{}/pods/{pod}", self.namespace))
    }

    /// Returns the name of a broker's pod.
    pub fn broker(&self, group: u32, ordinal: u32) -> String {
        format!("{}-broker-{group}-{ordinal}", self.name)
    }

    /// Starts the Java client against it.
    pub fn load(&self, options: &Options<'_>) -> Load {
        Load::start(self.kube, &self.namespace, &self.name_servers(), options)
    }

    /// Runs client checks of group `core` in a pod and returns the last output line. A campaign runs all but the
    /// latency checks, which concurrent scenarios would distort; see [`Cluster::check_latency`].
    ///
    /// # Panics
    /// When one fails; with what it printed.
    pub fn checks(&self, client: &str) -> String {
        let [option, names] = size(["--only", CONNECTIVITY], ["--except", LATENCY]);
        let options = ["--group", "core", option, names];
        self.checks_at(&self.name_servers(), "checks", client, &options)
    }

    /// Checks that a waiting consumer gets a message; with `TIMED=1`, at once.
    ///
    /// # Panics
    /// When it takes too long; with what the check printed.
    pub fn check_latency(&self, client: &str) {
        self.checks_at(&self.name_servers(), "latency", client, &["--group", "core", "--only", LATENCY]);
    }

    /// Runs checks with these options in a pod with this name, through these name servers, and returns the last line.
    ///
    /// # Panics
    /// When one fails; with what it printed.
    pub fn checks_at(&self, servers: &str, name: &str, client: &str, options: &[&str]) -> String {
        let Cluster { kube, namespace, .. } = self;
        let (pod, timed) = (format!("{}-{name}", self.name), u8::from(testkit::timed::is_timed()));
        let options = options.iter().map(|option| format!("\"{option}\"")).collect::<Vec<_>>().join(", ");
        let more = format!(
            "    name: checks
    env: [ {{ name: TIMED, value: \"{timed}\" }} ]
    command: [ clients, {client}, --namesrv, \"{servers}\", --patience, \"{CLIENT_TIMEOUT_MS}\", {options} ]
"
        );
        kube.apply(namespace, &client_pod(&format!("name: {pod}"), &more));
        let path = format!("/api/v1/namespaces/{namespace}/pods/{pod}");
        let ended = until(&format!("{namespace}/{pod} ends"), CHECKS_TIMEOUT, || {
            let phase =
                kube.get(&path).map(|pod| pod["status"]["phase"].as_str().unwrap_or_default().to_owned());
            match phase.as_deref() {
                Some("Succeeded") => Ok(true),
                Some("Failed") => Ok(false),
                other => Err(format!("it is {other:?}")),
            }
        });
        let printed = kube.ctl(&format!("logs -n {namespace} {pod}"));
        let failed: Vec<&str> = printed.lines().filter(|line| !line.starts_with("ok ")).collect();
        assert!(ended, "checks of client {client} failed: {}", failed.join("\n"));
        kube.ctl(&format!("delete pod -n {namespace} {pod} --wait=false"));
        printed.lines().last().unwrap_or_default().to_owned()
    }
}

/// Returns status, reason and message of a condition in a status.
pub fn condition(status: &Value, kind: &str) -> Option<(String, String, String)> {
    let found = status["conditions"].as_array()?.iter().find(|condition| condition["type"] == kind)?;
    let word = |name: &str| found[name].as_str().unwrap_or_default().to_owned();
    Some((word("status"), word("reason"), word("message")))
}

/// Returns an object's name.
pub fn pod_name(pod: &Value) -> &str {
    pod["metadata"]["name"].as_str().unwrap_or_default()
}

/// Returns whether a pod is Ready.
pub fn is_ready(pod: &Value) -> bool {
    condition(&pod["status"], "Ready").is_some_and(|(status, _, _)| status == "True")
}

/// Returns how often a pod's containers were started again.
pub fn restarts(pod: &Value) -> u64 {
    let containers = pod["status"]["containerStatuses"].as_array().into_iter().flatten();
    containers.filter_map(|container| container["restartCount"].as_u64()).sum()
}

/// Returns the uid of an object.
pub fn uid(object: &Value) -> String {
    object["metadata"]["uid"].as_str().unwrap_or_default().to_owned()
}
