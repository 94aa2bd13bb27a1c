//! Tests the cluster lifecycle: scaling name servers, pause, stop, start and deletion.

use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use tests::connection::Connection;

use crate::cluster::{Cluster, LONG, Manifest, condition, pod_name};
use crate::kube::{Kube, during, until};
use crate::load::Options;
use crate::say;
use crate::tools::{combined_output as words_of, gantry};

/// How long to check that nothing changes.
const OBSERVATION_TIME: Duration = Duration::from_secs(10);

/// From apply to the end, with messages that outlive a stop.
pub fn lifecycle(kube: &Kube, namespace: &str) -> String {
    let manifest = Manifest { more: "  deletion: { protection: true }\n", ..Manifest::named("life") };
    let (cluster, load) = Cluster::under_load(kube, namespace, &manifest, &Options::light());

    let created = create_topic_as_documented(namespace);
    assert!(created.contains("by-hand"), "a topic is created from outside: {created}");

    kv_request(&cluster, 0, RequestCode::PUT_KV_CONFIG);
    let before = cluster.identities("life-broker");
    for replicas in [3, 2] {
        cluster.patch(&format!("{{\"nameServers\": {{\"replicas\": {replicas}}}}}"));
        cluster.until_settled(LONG);
        until("the name servers are as many", LONG, || match cluster.pods("life-namesrv").len() {
            pods if pods == replicas => Ok(()),
            pods => Err(format!("{pods} pods")),
        });
    }
    assert_eq!(cluster.identities("life-broker"), before, "no broker restarts for name servers");
    assert_eq!(load.status().failed, 0, "no send fails for name servers");
    say!("lifecycle", "name servers 1, 3, 2: no broker restarted");

    cluster.patch(r#"{"paused": true}"#);
    cluster.until_paused();
    cluster.patch(r#"{"nameServers": {"replicas": 3}}"#);
    kube.ctl(&format!("delete pdb -n {namespace} life-broker"));
    let nothing = || match (cluster.pods("life-namesrv").len(), budget(&cluster).is_some()) {
        (2, false) => Ok(()),
        other => Err(format!("{other:?}")),
    };
    during("nothing is written while the cluster is paused", OBSERVATION_TIME, nothing);
    cluster.patch(r#"{"paused": false, "nameServers": {"replicas": 2}}"#);
    until("what was deleted is back", LONG, || budget(&cluster).map(|_| ()).ok_or("it is not".to_owned()));
    cluster.until_settled(LONG);
    say!("lifecycle", "paused and resumed");

    load.pause_consumer();
    load.until("messages wait for their consumer", LONG, |ledger| ledger.missing > 80);
    cluster.stop();
    cluster.until_condition("Stopped", "True", "Requested", LONG);
    assert_eq!(claims(&cluster).len(), 2, "volumes stay");
    cluster.patch(r#"{"stopped": false}"#);
    cluster.until_settled(LONG);
    (0..2).for_each(|ordinal| kv_request(&cluster, ordinal, RequestCode::GET_KV_CONFIG));
    load.resume_consumer();
    let ledger = load.verify();
    say!("lifecycle", "stopped and started: {}", ledger.summary());

    let rejected = kube.ctl_with(&format!("delete rktmq -n {namespace} life --wait=false"), "");
    let stderr = String::from_utf8_lossy(&rejected.stderr).into_owned();
    let remedy = r#"--type merge -p '{"spec":{"deletion":{"protection":false}}}'"#;
    let words = format!(
        "spec.deletion.protection is true: set it to false first: kubectl patch rktmq life -n {namespace} {remedy}"
    );
    assert!(!rejected.status.success() && stderr.contains(&words), "deleting a protected cluster: {stderr}");
    let marked = cluster.get().map(|cluster| cluster["metadata"]["deletionTimestamp"].clone());
    assert_eq!(marked, Some(serde_json::Value::Null), "the deletion has not begun");
    cluster.patch(r#"{"deletion": {"protection": false, "policy": "Retain"}}"#);
    kube.ctl(&format!("delete rktmq -n {namespace} life --wait=false"));
    wait_until_deleted(&cluster, "secret/life-ca");
    assert_eq!(claims(&cluster).len(), 2, "policy Retain keeps the volumes");

    let again = Manifest { more: "  deletion: { policy: Delete }\n", ..Manifest::named("brief") };
    let brief = Cluster::ready(kube, namespace, &again);
    kube.ctl(&format!("delete rktmq -n {namespace} brief --wait=false"));
    wait_until_deleted(&brief, "");
    assert_eq!(claims(&brief).len(), 0, "policy Delete removes the volumes");
    format!(
        "name servers 1, 3, 2 without a broker restart; paused; stopped and started; protected, retained, deleted; {}",
        ledger.summary()
    )
}

/// Creates a topic with the command from the manual, run outside the cluster where name server DNS names do not
/// resolve.
fn create_topic_as_documented(namespace: &str) -> String {
    let manual = include_str!("../../docs/deploy/kubernetes.md");
    let (_, rest) = manual.split_once("\nkubectl gantry topic create ").expect("the manual creates a topic");
    let words = rest.lines().next().unwrap_or_default();
    let command = format!("topic create {words}").replace("orders", "by-hand").replace("shop", "life");
    let created = gantry(namespace, &command.split_whitespace().collect::<Vec<_>>());
    assert!(created.status.success(), "{}", words_of(&created));
    words_of(&created)
}

impl Cluster<'_> {
    /// Waits for the `Paused` condition. The other conditions keep their previous values.
    pub fn until_paused(&self) {
        until("the cluster is paused", LONG, || match condition(&self.status(), "Paused") {
            Some((status, ..)) if status == "True" => Ok(()),
            other => Err(format!("{other:?}")),
        });
    }
}

/// Waits until a cluster and its child resources are deleted, except for what is `kept` with its volumes.
fn wait_until_deleted(cluster: &Cluster<'_>, kept: &str) {
    let Cluster { kube, namespace, name, .. } = cluster;
    until(&format!("{name} is gone"), LONG, || {
        cluster.get().map_or(Ok(()), |left| Err(left["status"].to_string()))
    });
    let kinds = "statefulsets,pods,services,configmaps,secrets,serviceaccounts,pdb,networkpolicies";
    until(&format!("the children of {name} are gone"), LONG, || {
        let left = kube.ctl(&format!("get {kinds} -n {namespace} -l gantry.rs/cluster={name} -o name"));
        if left.trim() == kept { Ok(()) } else { Err(left) }
    });
}

fn budget(cluster: &Cluster<'_>) -> Option<serde_json::Value> {
    let Cluster { kube, namespace, .. } = cluster;
    kube.get(&format!("/apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets/life-broker"))
}

fn claims(cluster: &Cluster<'_>) -> Vec<serde_json::Value> {
    let Cluster { kube, namespace, name, .. } = cluster;
    let claims = kube.list(&format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims"));
    claims.into_iter().filter(|claim| pod_name(claim).starts_with(&format!("data-{name}-"))).collect()
}

/// Puts or gets one entry of the KV configuration at a name server, until that succeeds.
fn kv_request(cluster: &Cluster<'_>, ordinal: u32, code: RequestCode) {
    let entry = [("namespace", "life"), ("key", "k"), ("value", "v")];
    until(&format!("{code} succeeds at name server {ordinal}"), LONG, || {
        let pod = cluster.pod(&format!("life-namesrv-{ordinal}")).ok_or("no pod")?;
        let address = format!("{}:9876", pod["status"]["podIP"].as_str().ok_or("no address")?);
        let mut connection = Connection::connect(&address).map_err(|e| format!("{address}: {e}"))?;
        let response = connection.call(code, &Fields(&entry), b"").map_err(|e| e.to_string())?;
        if response.code == ResponseCode::SUCCESS { Ok(()) } else { Err(response.remark) }
    });
}
