//! The fake API server, seeded with one cluster and its owned objects as the planner would have created them.

use std::path::PathBuf;
use std::process::{Command, Output};

use planner::object::Kind;
use planner::observed::{Observation, Observed, ObservedPod, ObservedPvc};
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::kubernetes::{SharedServer, Store, listen};

pub struct ApiServer {
    pub address: String,
    pub store: SharedServer,
    dir: TempDir,
}

const NAMESPACE: &str = "messaging";
pub const CLUSTERS: &str = "/apis/gantry.rs/v1/namespaces/messaging/rocketmqclusters";
pub const PODS: &str = "/api/v1/namespaces/messaging/pods";

impl ApiServer {
    /// Starts a server with a cluster of this manifest. Its status and owned objects come from `observed`.
    pub fn start(manifest: &Value, observed: &Observed) -> ApiServer {
        let store = SharedServer::default();
        seed(&mut store.lock(), manifest, observed);
        ApiServer { address: format!("http://{}", listen(&store)), store, dir: tempfile::tempdir().unwrap() }
    }

    pub fn gantry(&self, arguments: &[&str]) -> Output {
        self.command(PathBuf::from(env!("CARGO_BIN_EXE_gantry")), arguments)
    }

    pub fn command(&self, program: PathBuf, arguments: &[&str]) -> Output {
        self.prepared(program, arguments).output().unwrap()
    }

    /// Returns a command configured to use this server.
    pub fn prepared(&self, program: PathBuf, arguments: &[&str]) -> Command {
        let kubeconfig = self.dir.path().join("kubeconfig");
        let text = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "usual", "users": [{ "name": "u", "user": {} }],
            "clusters": [{ "name": "c", "cluster": { "server": self.address } }],
            "contexts": [
                { "name": "usual", "context": { "cluster": "c", "user": "u", "namespace": NAMESPACE } },
                { "name": "other", "context": { "cluster": "c", "user": "u", "namespace": "other" } },
            ],
        });
        std::fs::write(&kubeconfig, text.to_string()).unwrap();
        let mut command = Command::new(program);
        command.args(arguments).env("KUBECONFIG", kubeconfig).env_remove("NAMESRV_ADDR");
        // Otherwise the command could find the profile, or the `gantry up`, of the user who runs the test.
        command.env("XDG_CONFIG_HOME", self.dir.path()).env("TMPDIR", self.dir.path());
        command.current_dir(self.dir.path());
        command
    }

    /// Writes a manifest into the commands' working directory.
    pub fn file(&self, name: &str, manifest: &Value) {
        std::fs::write(self.dir.path().join(name), manifest.to_string()).unwrap();
    }

    pub fn dir(&self) -> &std::path::Path {
        self.dir.path()
    }
}

fn seed(store: &mut Store, manifest: &Value, observed: &Observed) {
    // The Prometheus operator is not installed.
    for kind in Kind::ALL.into_iter().filter(|kind| kind.api_version() == "monitoring.coreos.com/v1") {
        store.failures.insert(kind.plural().to_owned(), 404);
    }
    let mut add = |collection: &str, object: Value| {
        store
            .objects
            .insert(format!("{collection}/{}", object["metadata"]["name"].as_str().unwrap()), object);
    };
    let mut cluster = manifest.clone();
    cluster["metadata"] = json!({
        "name": observed.cluster.name, "namespace": NAMESPACE, "uid": observed.cluster.uid, "resourceVersion": "7",
        "generation": observed.cluster.generation, "finalizers": observed.cluster.finalizers,
    });
    let mut status = observed.cluster.status.clone();
    status.observed_generation = Some(observed.cluster.generation);
    cluster["status"] = json!(status);
    add(CLUSTERS, cluster);
    for (reference, owned) in &observed.objects {
        let place = of_kind(reference.kind.api_version(), reference.kind.plural());
        let mut json = owned.json.clone();
        json["metadata"]["uid"] = json!(owned.uid);
        json["metadata"]["resourceVersion"] = json!(owned.resource_version);
        // A default that Kubernetes adds.
        if json["kind"] == "StatefulSet" {
            json["spec"]["minReadySeconds"] = json!(0);
        }
        add(&place, json);
    }
    observed.pods.iter().for_each(|item| add(PODS, pod(item)));
    observed.claims.iter().for_each(|item| add(&of_kind("v1", "persistentvolumeclaims"), claim(item)));
    add("/apis/coordination.k8s.io/v1/namespaces/gantry-system/leases", lease());
    let Observation::Known(nodes) = &observed.nodes else { panic!("nodes are known") };
    let nodes = nodes.iter().map(|(name, node)| {
        json!({ "metadata": { "name": name }, "status": { "addresses": [
            { "type": "ExternalIP", "address": node.external_ip }, { "type": "InternalIP", "address": node.internal_ip },
        ] } })
    });
    nodes.for_each(|node| add("/api/v1/nodes", node));
    let class =
        json!({ "metadata": { "name": "the-default" }, "provisioner": "x", "allowVolumeExpansion": true });
    add("/apis/storage.k8s.io/v1/storageclasses", class);
}

fn of_kind(api_version: &str, plural: &str) -> String {
    let root = if api_version == "v1" { "api" } else { "apis" };
    format!("/{root}/{api_version}/namespaces/{NAMESPACE}/{plural}")
}

fn lease() -> Value {
    json!({ "metadata": { "name": "gantry-operator", "namespace": "gantry-system" }, "spec": {
        "holderIdentity": "x", "leaseDurationSeconds": 15, "renewTime": "2999-01-01T00:00:00.000000Z",
    } })
}

fn pod(pod: &ObservedPod) -> Value {
    let volumes: Vec<Value> =
        pod.config_maps.iter().map(|name| json!({ "name": name, "configMap": { "name": name } })).collect();
    json!({
        "metadata": {
            "name": pod.name, "uid": pod.uid, "resourceVersion": pod.resource_version, "labels": pod.labels,
            "annotations": pod.annotations,
        },
        "spec": { "containers": [{ "name": "main", "image": pod.image }], "volumes": volumes, "nodeName": pod.node },
        "status": { "hostIP": pod.host_ip, "conditions": [
            { "type": "Ready", "status": "True", "lastTransitionTime": "2020-01-01T00:00:00Z" },
        ] },
    })
}

fn claim(claim: &ObservedPvc) -> Value {
    json!({
        "metadata": { "name": claim.name, "uid": claim.uid, "labels": claim.labels, "annotations": claim.annotations },
        "spec": {
            "storageClassName": claim.storage_class, "resources": { "requests": { "storage": claim.requested } },
        },
        "status": { "phase": "Bound", "capacity": { "storage": claim.capacity } },
    })
}
