//! Saves a namespace, deletes it and restores it the way Velero does, while a client in another namespace keeps running.

use serde_json::{Value, json};

use crate::access::{PASSWORD, authority, create_admin};
use crate::cluster::{Cluster, LONG, Manifest, pod_name};
use crate::diagnostics;
use crate::kube::{Kube, until};
use crate::load::{Load, Login, Options};
use crate::say;
use crate::tools::{combined_output, gantry};

/// In Velero's order: its priorities first, then the alphabet. So the cluster comes before its StatefulSets.
const KINDS: &str =
    "pvc,secrets,configmaps,serviceaccounts,pods,services,networkpolicies,pdb,rktmq,rku,statefulsets";
const MORE: &str = "    replication: { mode: Controller }
  tls: { internal: Required }
  acl: { enabled: true, superUserSecretRef: { name: admin } }
  listeners: [ { name: internal, type: PodService, port: 10911, tls: { mode: Required } } ]
";
const USER: &str = "apiVersion: gantry.rs/v1
kind: RocketMQUser
metadata: { name: app }
spec: { clusterRef: { name: shop } }
";

pub fn restore(kube: &Kube, namespace: &str) -> String {
    create_admin(kube, namespace, "admin");
    let cluster =
        Cluster::ready(kube, namespace, &Manifest { groups: 2, more: MORE, ..Manifest::named("shop") });
    kube.apply(namespace, USER);
    let user_is_ready =
        || kube.ctl(&format!("wait --for=condition=Ready -n {namespace} rku/app --timeout=180s"));
    user_is_ready();
    let (trusted, password) = (authority(&cluster), password_of_user(&cluster));

    let clients = format!("{namespace}-clients");
    diagnostics::remove(kube, &clients);
    kube.namespace(&clients);
    let copy = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "trust" }, "data": { "ca.crt": trusted } });
    kube.apply(&clients, &copy.to_string());
    let login = Login { client_config: "trust", user: "admin", password: PASSWORD };
    let load = Load::start(
        kube,
        &clients,
        &cluster.name_servers(),
        &Options { login: Some(login), ..Options::light() },
    );
    load.pause_consumer();
    load.until("messages wait for their consumer", LONG, |ledger| ledger.missing > 80);

    let mut saved: Value =
        serde_json::from_str(&kube.ctl(&format!("get {KINDS} -n {namespace} -o json"))).expect("JSON");
    let objects = saved["items"].as_array_mut().expect("a list");
    {
        let _retained = kube.retain_volumes();
        diagnostics::remove(kube, namespace);
        for volume in objects.iter().filter_map(|object| object["spec"]["volumeName"].as_str()) {
            kube.ctl(&format!(
                r#"patch pv {volume} -p {{"spec":{{"claimRef":{{"uid":null,"resourceVersion":null}}}}}}"#
            ));
        }
    }
    say!("restore", "the namespace is deleted; {} objects are restored", objects.len());
    kube.namespace(namespace);
    objects.iter_mut().for_each(reset);
    let created = kube.ctl_with("create -f -", &saved.to_string());
    let errors = String::from_utf8_lossy(&created.stderr);
    assert!(
        errors.lines().all(|line| line.contains("AlreadyExists") || line.starts_with("Warning")),
        "{errors}"
    );

    cluster.until_settled(2 * LONG);
    user_is_ready();
    assert_eq!((authority(&cluster), password_of_user(&cluster)), (trusted, password.clone()));
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(&file, PASSWORD).expect("a file of our own");
    let secret = file.path().display().to_string();
    let users = gantry(
        namespace,
        &["access", "users", "--cluster", "shop", "--user", "admin", "--secret-file", &secret],
    );
    assert!(users.status.success() && combined_output(&users).contains("app"), "{}", combined_output(&users));
    let sets = cluster.list("statefulsets", "/apis/apps/v1");
    let orphan = sets.iter().find(|set| set["metadata"]["ownerReferences"].is_null());
    assert_eq!(orphan.map(pod_name), None, "it was not adopted");

    let before = load.status().acknowledged;
    load.resume_consumer();
    load.until("the client sends again", LONG, |ledger| ledger.acknowledged > before + 50);
    let ledger = load.verify();
    kube.ctl(&format!("delete namespace {clients} --wait=false"));
    format!("Ready with the same CA, users and messages; {}", ledger.summary())
}

fn password_of_user(cluster: &Cluster<'_>) -> String {
    let Cluster { kube, namespace, .. } = cluster;
    until("the user has a Secret", LONG, || {
        let user = kube
            .get(&format!("/apis/gantry.rs/v1/namespaces/{namespace}/rocketmqusers/app"))
            .unwrap_or_default();
        let name = user["status"]["secretName"].as_str().unwrap_or_default();
        let secret = kube.get(&format!("/api/v1/namespaces/{namespace}/secrets/{name}")).unwrap_or_default();
        planner::access::text(&secret, "password").ok_or_else(|| user.to_string())
    })
}

/// Removes what Velero does not restore.
fn reset(object: &mut Value) {
    let mut remove = |parent: &str, keys: &[&str]| {
        if let Some(map) = object.pointer_mut(parent).and_then(Value::as_object_mut) {
            map.retain(|key, value| !keys.contains(&key.as_str()) || value == "None");
        }
    };
    remove("", &["status"]);
    remove(
        "/metadata",
        &["uid", "resourceVersion", "creationTimestamp", "generation", "generateName", "ownerReferences"],
    );
    remove(
        "/metadata/annotations",
        &["pv.kubernetes.io/bind-completed", "pv.kubernetes.io/bound-by-controller"],
    );
    remove("/spec", &["clusterIP", "clusterIPs", "nodeName", "priority"]);
}
