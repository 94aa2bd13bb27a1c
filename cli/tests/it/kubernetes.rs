//! Tests of the commands that use Kubernetes, against a mock API server with one cluster.

mod api_server;
mod in_console;
mod laptop;
mod network_proxy;

use std::process::Output;

use api_server::{ApiServer, CLUSTERS};
use planner::dry_run::settled;
use planner::observed::{Observed, OperatorSettings};
use serde_json::{Value, json};

fn document(edits: &[(&str, Value)]) -> Value {
    let mut document = json!({
        "apiVersion": "gantry.rs/v1", "kind": "RocketMQCluster", "metadata": { "name": "mq", "namespace": "messaging" },
        "spec": {
            "version": "0.3.0",
            "nameServers": { "replicas": 1 },
            "brokers": { "groups": 2, "replicasPerGroup": 2, "storage": { "size": "10Gi" } },
        },
    });
    for (path, value) in edits {
        *path.split('.').fold(&mut document["spec"], |place, name| &mut place[name]) = value.clone();
    }
    document
}

/// A fully reconciled cluster, created by an operator with a custom image registry.
fn complete() -> Observed {
    let operator = OperatorSettings {
        image_prefix: "registry.example.com/".to_owned(),
        namespace: "operators".to_owned(),
        ..OperatorSettings::default()
    };
    let manifest = manifest::load(&document(&[]).to_string()).unwrap();
    settled(&manifest, &operator, "2030-01-01T00:00:00Z".parse().unwrap())
}

fn server() -> ApiServer {
    ApiServer::start(&document(&[]), &complete())
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

fn combined_output(output: &Output) -> String {
    format!("{}{}", text(&output.stdout), text(&output.stderr))
}

#[test]
fn live_plan_matches_offline_plan() {
    let server = server();
    server.file("old.yaml", &document(&[]));
    let edits: [&[(&str, Value)]; 6] = [
        &[],
        &[("brokers.groups", json!(3))],
        &[("brokers.groups", json!(1))],
        &[("brokers.config", json!({ "maxMessageSize": "8MiB" }))],
        &[("brokers.replication", json!({ "mode": "Sync" })), ("nameServers.replicas", json!(2))],
        &[("brokers.storage", json!({ "size": "20Gi" }))],
    ];
    for edit in edits {
        server.file("new.yaml", &document(edit));
        let json = |arguments: &[&str]| -> (Option<i32>, Value) {
            let output = server.gantry(&[&["plan", "new.yaml", "--output", "json"], arguments].concat());
            let json: Value = serde_json::from_slice(&output.stdout)
                .unwrap_or_else(|_| panic!("{}", combined_output(&output)));
            (output.status.code(), json)
        };
        let (offline, live) = (json(&["--from", "old.yaml"]), json(&["--live"]));
        assert_eq!(live.0, offline.0, "{edit:?}: {}", live.1);
        for part in ["fields", "objects", "restarts", "writePauses", "steps", "refused", "waits"] {
            // Objects that differ by the registry's name have other hashes in their names.
            assert_eq!(live.1[part], offline.1[part], "{edit:?} {part}");
        }
    }
    let requests = server.store.lock().requests.clone();
    assert!(requests.iter().all(|request| request.method == "GET"), "a plan only reads");
    let of_secrets = || requests.iter().filter(|request| request.path.contains("/secrets"));
    assert!(of_secrets().count() > 0);
    assert!(
        of_secrets().all(|request| request.accept.contains("PartialObjectMetadata")),
        "only the metadata of Secrets is read"
    );
}

#[test]
fn live_plan_rejects_what_the_api_server_would() {
    let server = server();
    server.file("new.yaml", &document(&[("brokers.storage", json!({ "size": "5Gi" }))]));
    let output = server.gantry(&["plan", "new.yaml", "--live"]);
    assert_eq!(output.status.code(), Some(1));
    let expected = "gantry: new.yaml is refused:\n  spec.brokers.storage.size: \"5Gi\": cannot shrink: volumes only grow; \
                    set it back to \"10Gi\"\n";
    assert_eq!(text(&output.stderr), expected);
}

#[test]
fn live_plan_needs_no_permission_for_daemon_sets() {
    for (kind, exit_code) in [("daemonsets", 2), ("statefulsets", 1)] {
        let server = server();
        server.store.lock().failures.insert(format!("GET /apis/apps/v1/namespaces/messaging/{kind}"), 403);
        server.file("new.yaml", &document(&[("brokers.groups", json!(3))]));

        let output = server.gantry(&["plan", "new.yaml", "--live"]);
        assert_eq!(output.status.code(), Some(exit_code), "{kind}: {}", combined_output(&output));
    }
}

#[test]
fn live_plan_rejects_a_name_conflict() {
    let server = server();
    let services = "/api/v1/namespaces/messaging/services/mq-broker-2-0";
    server
        .store
        .lock()
        .objects
        .insert(services.to_owned(), json!({ "metadata": { "name": "mq-broker-2-0" } }));
    server.file("new.yaml", &document(&[("brokers.groups", json!(3))]));
    let output = server.gantry(&["plan", "new.yaml", "--live"]);
    assert_eq!(output.status.code(), Some(1), "{}", combined_output(&output));
    assert!(
        combined_output(&output).contains("Service mq-broker-2-0 exists and belongs to someone else"),
        "{}",
        combined_output(&output)
    );
}

#[test]
fn live_plan_treats_a_missing_cluster_as_new() {
    let server = server();
    let mut new = document(&[]);
    new["metadata"]["name"] = json!("other");
    server.file("new.yaml", &new);
    let output = server.gantry(&["plan", "new.yaml", "--live"]);
    assert_eq!(output.status.code(), Some(2), "{}", combined_output(&output));
    assert!(text(&output.stdout).contains("there is no cluster other in namespace messaging yet"));
}

#[test]
fn status_shows_conditions_groups_and_members() {
    let server = server();
    let output = server.gantry(&["status", "mq"]);
    assert_eq!(output.status.code(), Some(0), "{}", combined_output(&output));
    let shown = text(&output.stdout);
    assert!(shown.starts_with("mq in messaging: AllInSync: everything is as the manifest says"), "{shown}");
    let lines: Vec<Vec<&str>> = shown.lines().map(|line| line.split_whitespace().collect()).collect();
    assert!(
        lines.contains(&vec!["0", "mq-broker-0", "Active", "mq-broker-0-1", "slave", "yes", "0", "B", "-"]),
        "{shown}"
    );
    let json = server.gantry(&["status", "mq", "-n", "messaging", "--output", "json"]);
    let json: Value = serde_json::from_slice(&json.stdout).unwrap();
    assert_eq!((json["ready"].clone(), json["status"]["brokers"]["groups"].clone()), (json!(true), json!(2)));
    let all = server.gantry(&["status", "-n", "messaging"]);
    assert_eq!(all.status.code(), Some(0));
    assert!(text(&all.stdout).lines().nth(1).unwrap().starts_with("mq"), "{}", combined_output(&all));
}

/// The chart names the lease after its release.
#[test]
fn explain_finds_a_down_operator_by_its_lease() {
    const EVERYWHERE: &str = "/apis/coordination.k8s.io/v1/leases";
    const HERE: &str = "/apis/coordination.k8s.io/v1/namespaces/messaging/leases";
    const OF_OPERATORS: &str = "/apis/coordination.k8s.io/v1/namespaces/operators/leases";
    let lease = |name: &str, labels: Value, renewed: &str| {
        json!({ "metadata": { "name": name, "namespace": "operators", "labels": labels }, "spec": {
            "holderIdentity": "x", "leaseDurationSeconds": 15, "renewTime": format!("{renewed}T00:00:00.000000Z"),
        } })
    };
    let operators = json!({ "app.kubernetes.io/name": "gantry-operator" });
    let of_others = lease("kube-scheduler", json!({}), "2001-01-01");
    let old = lease("rocketmq", operators.clone(), "2001-01-01");
    let new = lease("rocketmq-2", operators, "2999-01-01");
    let down = "Lease operators/rocketmq OperatorDown";
    let cases = [
        ("it is down", EVERYWHERE, vec![of_others.clone(), old.clone()], Some(down)),
        ("an old one is left, and another works", EVERYWHERE, vec![old.clone(), new], None),
        ("it is nowhere", EVERYWHERE, vec![of_others], None),
        ("the user may list only this namespace", HERE, vec![old], Some(down)),
    ];
    for (name, place, leases, expected) in cases {
        let server = server();
        let mut store = server.store.lock();
        store.objects.retain(|path, _| !path.contains("/leases/"));
        if place == HERE {
            store.failures.insert(format!("GET {EVERYWHERE}"), 403);
        }
        for lease in leases {
            let collection = if place == HERE { HERE } else { OF_OPERATORS };
            store
                .objects
                .insert(format!("{collection}/{}", lease["metadata"]["name"].as_str().unwrap()), lease);
        }
        drop(store);
        let output_text = combined_output(&server.gantry(&["explain", "mq"]));
        assert_eq!(output_text.contains("OperatorDown"), expected.is_some(), "{name}: {output_text}");
        assert!(output_text.contains(expected.unwrap_or_default()), "{name}: {output_text}");
    }
}

#[test]
fn unready_cluster_is_explained_and_exits_with_6() {
    let mut observed = complete();
    let why = "the master of broker group 0 is not ready: ImagePullBackOff";
    for condition in &mut observed.cluster.status.conditions {
        if ["Ready", "Available"].contains(&condition.kind.as_str()) {
            condition.status = "False".to_owned();
            condition.reason =
                if condition.kind == "Ready" { "Unavailable" } else { "GroupWithoutMaster" }.to_owned();
            condition.message = why.to_owned();
        }
    }
    let server = ApiServer::start(&document(&[]), &observed);
    let status = server.gantry(&["status", "mq"]);
    assert_eq!(status.status.code(), Some(6));
    let expected =
        format!("gantry: the cluster is degraded:\n  mq: Unavailable: {why} (gantry explain mq says more)\n");
    assert_eq!(text(&status.stderr), expected);
    let explained = server.gantry(&["explain", "mq"]);
    assert_eq!(explained.status.code(), Some(6));
    let output_text = text(&explained.stdout);
    assert!(
        output_text.starts_with(&format!(
            "mq: it is not ready (Unavailable): {why}\n\nAvailable=False GroupWithoutMaster\n"
        )),
        "{output_text}"
    );
    assert!(
        output_text.contains("\n  do:    Fix what keeps the master's pod from running."),
        "{output_text}"
    );
}

#[test]
fn ready_cluster_is_reported_as_ready() {
    // The name is optional, because it is the only cluster.
    for arguments in [&["explain", "mq"][..], &["explain"]] {
        let output = server().gantry(arguments);
        assert_eq!(output.status.code(), Some(0), "{}", combined_output(&output));
        assert_eq!(text(&output.stdout), "mq: it is ready: everything is as the manifest says and in sync\n");
    }
}

#[test]
fn omitted_cluster_name_lists_the_candidates() {
    let server = server();
    let of = |name: &str| json!({ "apiVersion": "gantry.rs/v1", "kind": "RocketMQCluster", "metadata": { "name": name } });
    let cases = [
        (vec![], "gantry: there is no cluster in namespace messaging (-n names another)\n"),
        (vec!["a", "b"], "gantry: name one of the clusters in namespace messaging: a, b\n"),
    ];
    for (clusters, expected) in cases {
        server.store.lock().objects =
            clusters.iter().map(|name| (format!("{CLUSTERS}/{name}"), of(name))).collect();
        let output = server.gantry(&["explain"]);
        assert_eq!((output.status.code(), text(&output.stderr).as_str()), (Some(1), expected));
    }
}

#[test]
fn not_found_errors_list_what_exists() {
    let server = server();
    // Context `other` stands for a Kubernetes without the CRD.
    server.store.lock().failures.insert(format!("GET {}/mq", CLUSTERS.replace("messaging", "other")), 404);
    let cases: [(&[&str], &str); 3] = [
        (
            &["explain", "other"],
            "gantry: there is no cluster other in namespace messaging; there: mq (-n names another)\n",
        ),
        (
            &["status", "mq", "--context", "other"],
            "gantry: read cluster mq in namespace other: this Kubernetes does not serve the API gantry.rs/v1; install \
             the operator, or upgrade it to the version of this gantry, or use the gantry of the operator's version: mq not found\n",
        ),
        (
            &["status", "mq", "--context", "none"],
            "gantry: there is no context none in the kubeconfig; there: usual, other\n",
        ),
    ];
    for (arguments, expected) in cases {
        let output = server.gantry(arguments);
        assert_eq!(output.status.code(), Some(1), "{arguments:?}");
        assert!(text(&output.stderr).starts_with(expected), "{arguments:?}: {}", combined_output(&output));
    }
}

#[test]
fn requests_are_annotations_of_the_cluster() {
    let server = server();
    let restart = server.gantry(&["restart", "mq"]);
    assert_eq!(restart.status.code(), Some(0), "{}", combined_output(&restart));
    let replace = server.gantry(&["replace-store", "mq", "mq-broker-0-1", "--yes"]);
    assert_eq!(replace.status.code(), Some(0), "{}", combined_output(&replace));
    assert_eq!(server.gantry(&["replace-store", "mq", "--clear"]).status.code(), Some(0));
    let approve = server.gantry(&["approve", "mq"]);
    assert_eq!(text(&approve.stderr), "gantry: mq has no rollout: nothing waits for approval\n");
    let requests = server.store.lock().requests.clone();
    let write = format!("PATCH {CLUSTERS}/mq");
    let patches: Vec<Value> = requests
        .iter()
        .filter(|request| request.to_string() == write)
        .map(|request| request.body.clone())
        .collect();
    assert_eq!(patches.len(), 3);
    let annotation = |patch: &Value, key: &str| patch["metadata"]["annotations"][key].clone();
    let time: planner::Timestamp =
        annotation(&patches[0], "gantry.rs/restart").as_str().unwrap().parse().unwrap();
    assert!(time.as_second() > 0);
    let given_up = annotation(&patches[1], "gantry.rs/replace-store");
    assert!(given_up.as_str().is_some_and(|text| text.starts_with("mq-broker-0-1=store-")), "{given_up}");
    assert_eq!(patches[2], json!({ "metadata": { "annotations": { "gantry.rs/replace-store": null } } }));
}

/// kubectl runs a file `kubectl-gantry` for `kubectl gantry`.
#[test]
fn status_defaults_to_kubernetes_as_a_kubectl_plugin() {
    let server = server();
    let plugin = server.dir().join("kubectl-gantry");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_gantry"), &plugin).unwrap();
    let output = server.command(plugin.clone(), &["status"]);
    assert_eq!(output.status.code(), Some(0), "{}", combined_output(&output));
    assert!(text(&output.stdout).starts_with("NAME"), "{}", combined_output(&output));
    let help = server.command(plugin, &["status", "--help"]);
    assert!(text(&help.stdout).contains("Usage: kubectl gantry status"), "{}", combined_output(&help));
}

#[test]
fn switchover_without_an_operator_is_withdrawn() {
    let fixed = server().gantry(&["switchover", "1", "-n", "messaging"]);
    assert!(
        combined_output(&fixed).starts_with("gantry: mq has no controllers, and its masters are fixed"),
        "{}",
        combined_output(&fixed)
    );
    let (server, observed) = server_with_controllers();
    let output = server.gantry(&["switchover", "1", "--to", "1", "--timeout", "1", "-n", "messaging"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(combined_output(&output).contains("the request is withdrawn"), "{}", combined_output(&output));
    let requests = server.store.lock().requests.clone();
    let patches = requests.iter().filter(|request| request.method == "PATCH");
    let written: Value = patches.map(|request| request.body["metadata"]["annotations"].clone()).collect();
    let request = format!("1@{}=1", observed.cluster.group(1).unwrap().epoch.unwrap());
    assert_eq!(written, json!([{ "gantry.rs/switchover": request }, { "gantry.rs/switchover": null }]));
}

#[test]
fn status_plan_and_explain_know_controllers() {
    let (server, _) = server_with_controllers();
    let cases: [(&[&str], &str); 4] = [
        (&["controllers", "-n", "messaging"], "mq-broker-1  mq-broker-1-0"),
        (&["status", "mq"], "mq-controller-0  leader"),
        (&["explain", "mq"], "it is ready"),
        (&["plan", "mq.yaml", "--live"], "nothing"),
    ];
    for (arguments, expected) in cases {
        let output = server.gantry(arguments);
        assert!(
            output.status.success() && combined_output(&output).contains(expected),
            "{arguments:?}: {}",
            combined_output(&output)
        );
    }
}

fn server_with_controllers() -> (ApiServer, Observed) {
    let document = document(&[("brokers.replication.mode", json!("Controller"))]);
    let manifest = manifest::load(&document.to_string()).unwrap();
    let observed = settled(&manifest, &OperatorSettings::default(), "2030-01-01T00:00:00Z".parse().unwrap());
    let server = ApiServer::start(&document, &observed);
    server.file("mq.yaml", &document);
    (server, observed)
}
