//! Upgrades the operator and a cluster from the previous release and rolls them back, under load and as the manual
//! describes. It replaces the installation that the other scenarios share.

use manifest::{API_VERSION, FORMER_API_VERSION};
use serde_json::{Value, json};
use tests::command::previous_release;

use crate::access::{PASSWORD, authority, create_admin};
use crate::cluster::{Cluster, LONG, Manifest};
use crate::install::{PREFIX, SYSTEM, VERSION, helm};
use crate::kube::{Kube, run, script, until};
use crate::load::{Login, Options};
use crate::say;

/// The version under which the previous release runs. The suffix gives its images their own tag, even while this build
/// still has the same version number.
pub const RELEASE: &str = "0.3.0+released";
const UPGRADE: &str =
    "upgrade gantry-operator charts/gantry-operator --reset-then-reuse-values --set image.tag=";
const MORE: &str = "    replication: { mode: Controller }
  deletion: { protection: true }
  tls: { internal: Required }
  acl: { enabled: true, superUserSecretRef: { name: admin } }
  listeners: [ { name: internal, type: PodService, port: 10911, tls: { mode: Required } } ]
";

pub fn upgrade(kube: &Kube, namespace: &str) -> String {
    install_release(kube);
    create_admin(kube, namespace, "admin");
    let more = format!("{MORE}  version: {RELEASE}\n");
    let storage = "size: 1Gi, whenFull: DeleteOldest";
    let manifest =
        Manifest { storage, name_servers: 2, groups: 2, replicas: 3, more: &more, ..Manifest::named("old") };
    let cluster = Cluster::apply(kube, namespace, &for_release(&manifest.text()));
    cluster.wait_ready(LONG);
    let login = Login { client_config: "old-client", user: "admin", password: PASSWORD };
    let load = cluster.load(&Options { login: Some(login), ..Options::light() });
    let trusted = authority(&cluster);

    replace_operator(&cluster, VERSION);
    assert_eq!(cluster.status()["version"], RELEASE);
    say!("upgrade", "the operator is upgraded");

    set_version(&cluster, VERSION);
    assert_eq!(authority(&cluster), trusted);
    let saved =
        kube.ctl(&format!("get secret old-inner-user -n {namespace} -o jsonpath={{.metadata.labels}}"));
    assert!(!saved.contains(planner::labels::INSTANCE), "{saved}");
    say!("upgrade", "the cluster is upgraded");

    set_version(&cluster, RELEASE);
    let pods = cluster.identities("");
    roll_back_the_operator(kube, namespace);
    assert_eq!(cluster.identities(""), pods, "neither operator restarts a pod of the loaded cluster");
    let ledger = load.verify();
    assert_eq!(ledger.failed, 0, "sends failed: {:?}", ledger.failures);

    protection_outlives_the_release(&cluster);
    format!("operator and cluster from {RELEASE} to {VERSION} and back; {}", ledger.summary())
}

/// Checks that the release's operator can reconcile a cluster that this one has created, and upgrades again.
fn roll_back_the_operator(kube: &Kube, namespace: &str) {
    let more = format!("  tls: {{}}\n  version: {RELEASE}\n");
    let cluster = Cluster::ready(kube, namespace, &Manifest { more: &more, ..Manifest::named("new") });
    let trusted = authority(&cluster);
    for (version, replicas) in [(RELEASE, 3), (VERSION, 2)] {
        replace_operator(&cluster, version);
        cluster.patch(&format!("{{\"brokers\": {{\"replicasPerGroup\": {replicas}}}}}"));
        cluster.until_settled(3 * LONG);
        assert_eq!(authority(&cluster), trusted);
    }
}

/// Runs the operator of [`RELEASE`] or [`VERSION`], and checks that it restarts no pod of the cluster.
pub fn replace_operator(cluster: &Cluster<'_>, version: &str) {
    let pods = cluster.identities("");
    // An empty tag means the chart's own version.
    let image_tag = if version == RELEASE { tag(RELEASE) } else { String::new() };
    helm(&format!("{UPGRADE}{image_tag} -n {SYSTEM} --wait"));
    refresh_api_versions(cluster.kube);

    let operators =
        format!("/api/v1/namespaces/{SYSTEM}/pods?labelSelector=app.kubernetes.io/name=gantry-operator");
    until("only the wanted operator runs", LONG, || run_version(&cluster.kube.list(&operators), version));

    // Both operators may report the same version. So an edit that no pod depends on shows that this one has reconciled.
    let timeout = if version == RELEASE { "61m" } else { "62m" };
    cluster.patch(&json!({ "brokers": { "scaleIn": { "drainTimeout": timeout } } }).to_string());
    cluster.until_settled(3 * LONG);
    assert_eq!(cluster.identities(""), pods, "the operator of {version} restarts no pod");
}

/// Upgrades the cluster or rolls it back, and checks that its pods have the images of that version.
pub fn set_version(cluster: &Cluster<'_>, version: &str) {
    cluster.patch(&json!({ "version": version }).to_string());
    cluster.until_settled(3 * LONG);
    assert_eq!(cluster.status()["version"], version);

    // The last pod of a Deployment may still be terminating.
    until("only the wanted servers run", LONG, || run_version(&cluster.pods(""), version));
}

fn run_version(pods: &[Value], version: &str) -> Result<(), String> {
    let images = Vec::from_iter(pods.iter().filter_map(|pod| pod["spec"]["containers"][0]["image"].as_str()));
    let suffix = format!(":{}", tag(version));
    let all_match = !images.is_empty() && images.iter().all(|image| image.ends_with(&suffix));
    all_match.then_some(()).ok_or_else(|| images.join(", "))
}

/// Returns a manifest with the API version that the definitions of the previous release have.
pub fn for_release(manifest: &str) -> String {
    manifest.replace(&format!("apiVersion: {API_VERSION}\n"), &format!("apiVersion: {FORMER_API_VERSION}\n"))
}

fn tag(version: &str) -> String {
    version.replace('+', "_")
}

/// Replaces the operator, the CRDs and the policies by those of the previous release.
pub fn install_release(kube: &Kube) {
    let gantry = previous_release();
    let tag = tag(RELEASE);
    let directory = tempfile::tempdir().expect("a temporary directory");
    for name in ["gantry-operator", "gantry-broker", "gantry-namesrv", "gantry-controller", "gantry-proxy"] {
        let (archive, mut pack) = (directory.path().join(name), tests::command::script("kube/program-image"));
        let image = format!("{}{name}:{tag}", PREFIX.trim_start_matches("docker.io/"));
        run(pack.arg(gantry.with_file_name(name)).arg(image).arg(&archive));
        run(script().arg("load").arg(archive));
    }
    kube.ctl("delete crd rocketmqclusters.gantry.rs rocketmqtopics.gantry.rs rocketmqconsumergroups.gantry.rs rocketmqusers.gantry.rs --timeout=300s");
    helm(&format!("uninstall gantry-operator -n {SYSTEM} --wait"));
    kube.ctl("delete validatingadmissionpolicy,validatingadmissionpolicybinding gantry-deletion-protection gantry-key-validation");
    install(&format!("{} --set image.tag={tag}", gantry.with_file_name("charts/gantry-operator").display()));
    refresh_api_versions(kube);
}

/// Makes `kubectl` forget the API versions that it has cached.
fn refresh_api_versions(kube: &Kube) {
    kube.ctl("api-resources --api-group=gantry.rs");
}

fn install(chart: &str) {
    helm(&format!(
        "install gantry-operator {chart} -n {SYSTEM} --set image.prefix={PREFIX} --set logging.format=Text --wait"
    ));
}

/// Checks that `helm uninstall` keeps the deletion protection, and that the chart's value still turns it off.
fn protection_outlives_the_release(cluster: &Cluster<'_>) {
    let Cluster { kube, namespace, name, .. } = cluster;
    let is_protected = || {
        !kube.ctl_with(&format!("delete rktmq {name} -n {namespace} --dry-run=server"), "").status.success()
    };
    helm(&format!("uninstall gantry-operator -n {SYSTEM} --wait"));
    crate::kube::during("the cluster stays protected", std::time::Duration::from_secs(5), || {
        is_protected().then_some(()).ok_or_else(|| "it can be deleted".to_owned())
    });
    install("charts/gantry-operator");
    for enabled in [false, true] {
        let value = format!("gantry-crds.deletionProtection.enabled={enabled}");
        helm(&format!("{UPGRADE} -n {SYSTEM} --set {value}"));
        until(&value, LONG, || {
            (is_protected() == enabled).then_some(()).ok_or_else(|| "no effect".to_owned())
        });
    }
    cluster.patch(r#"{"deletion": {"protection": false}}"#);
}
