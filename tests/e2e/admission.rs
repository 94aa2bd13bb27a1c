//! Upgrades a cluster under load while a mutating webhook edits its StatefulSets, Deployments and Services, then checks
//! that the operator writes nothing more.

use std::process::Command;
use std::time::Duration;

use serde_json::Value;
use testkit::campaign::size;
use testkit::light;

use crate::cluster::{Cluster, LONG, Manifest, pod_name};
use crate::install::{NEXT_VERSION, PREFIX, VERSION};
use crate::kube::{Kube, during, run, until};
use crate::load::Options;
use crate::tools::{combined_output, gantry};

mod webhook;

/// Nodes cannot pull from this registry, so pods start only if the webhook replaces it.
const REGISTRY: &str = "registry.invalid/";
const SIDECAR_PASSWORD: &str = "not-for-the-report";

pub fn admission(kube: &Kube, namespace: &str) -> String {
    let webhook = webhook::Webhook::register(kube, namespace, mutate);
    let more = format!(
        "    replication: {{ mode: Controller }}
    resources: {{ requests: {{ cpu: 1m }} }}
    podTemplate: {{ spec: {{ containers: [{{ name: broker, env: [{{ name: ANY, value: {SIDECAR_PASSWORD} }}] }}] }} }}
  image: {{ prefix: {REGISTRY} }}
  proxy: {{ enabled: true, replicas: 1, service: {{ type: NodePort }} }}
  commonMetadata: {{ labels: {{ team: payments }} }}
"
    );
    let manifest = Manifest { name_servers: 2, replicas: 3, more: &more, ..Manifest::named("edited") };
    let (cluster, load) = Cluster::under_load(kube, namespace, &manifest, &Options::light());
    assert_eq!(cluster.status()["version"], VERSION, "without spec.version it is the operator's");

    cluster.patch(&format!("{{\"version\": \"{NEXT_VERSION}\"}}"));
    until("all pods run the new version", 2 * LONG, || {
        let pods = cluster.pods("edited-");
        let is_old = |pod: &&Value| pod["metadata"]["labels"]["app.kubernetes.io/version"] != NEXT_VERSION;
        pods.iter()
            .find(is_old)
            .map_or(Ok(()), |pod| Err(format!("not {}: {}", pod_name(pod), cluster.status())))
    });
    cluster.until_settled(LONG);
    let changes = cluster.status()["admissionChanges"].to_string();
    for object in ["StatefulSet edited-broker-0", "Deployment edited-proxy", "Service edited-proxy"] {
        assert!(changes.contains(object), "{object} is not in {changes}");
    }
    let kinds =
        "statefulsets,deployments,pods,pvc,services,configmaps,secrets,serviceaccounts,pdb,networkpolicies";
    let unlabelled =
        kube.ctl(&format!("get {kinds} -n {namespace} -l gantry.rs/cluster,team!=payments -o name"));
    assert_eq!(unlabelled.trim(), "", "objects without the common label");

    let directory = tempfile::tempdir().expect("a temporary directory");
    let path = |name: &str| directory.path().join(name).display().to_string();
    let upgraded = format!("{}  version: {NEXT_VERSION}\n", manifest.text());
    std::fs::write(path("cluster.yaml"), light::manifest(&upgraded)).expect("a file");
    let plan = gantry(namespace, &["plan", "--live", &path("cluster.yaml")]);
    assert_eq!(plan.status.code(), Some(0), "the plan has nothing to do: {}", combined_output(&plan));
    check_report(&cluster, &path("report.tar.gz"));

    let seconds = size(30, 300);
    let writes = webhook.requests().len();
    during("the operator writes nothing", Duration::from_secs(seconds), || {
        match &webhook.requests()[writes..] {
            [] => Ok(()),
            later => Err(format!("{later:?}")),
        }
    });
    let ledger = load.verify();
    assert_eq!(ledger.failed, 0, "sends failed: {:?}", ledger.failures);
    format!("upgraded with {writes} edited writes, then none for {seconds} s; {}", ledger.summary())
}

/// Does what a registry mirror, GKE Autopilot, and policies for storage and Services do.
fn mutate(object: &mut Value) {
    if let Some(pod) = object.pointer_mut("/spec/template/spec") {
        let container = &mut pod["containers"][0];
        container["image"] = container["image"].as_str().unwrap_or_default().replace(REGISTRY, PREFIX).into();
        container["resources"]["requests"]["cpu"] = "10m".into();
        pod["tolerations"] = serde_json::json!([{ "key": "kubernetes.io/arch", "operator": "Exists" }]);
    }
    if let Some(claim) = object.pointer_mut("/spec/volumeClaimTemplates/0/spec") {
        claim["storageClassName"] = "movable".into();
    }
    if object["spec"]["type"] == "NodePort" {
        object["spec"]["type"] = "ClusterIP".into();
        object["spec"]["externalTrafficPolicy"] = Value::Null;
    }
}

/// Checks that the support bundle has the logs and objects, and no secret.
fn check_report(cluster: &Cluster<'_>, file: &str) {
    let Cluster { kube, namespace, .. } = cluster;
    let report = gantry(namespace, &["report", "--to", file]);
    assert!(report.status.success(), "{}", combined_output(&report));
    let names = run(Command::new("tar").args(["-tzf", file]));
    for name in
        ["explain.txt", "objects/statefulsets.json", "logs/edited-broker-0-2/broker.log", "operator/logs/"]
    {
        assert!(names.contains(name), "{name} is not in {names}{}", combined_output(&report));
    }
    let text = run(Command::new("tar").args(["-xzOf", file]));
    let secret =
        kube.get(&format!("/api/v1/namespaces/{namespace}/secrets/edited-internal")).expect("the Secret");
    let token = planner::access::text(&secret, "token").expect("its token");
    for secret in [SIDECAR_PASSWORD, &token, secret["data"]["token"].as_str().unwrap_or_default()] {
        assert!(!text.contains(secret), "the report has {secret}");
    }
}
