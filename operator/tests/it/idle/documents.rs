//! Tests an operator for which only one of the three document kinds is available.

use serde_json::{Value, json};
use tokio::time::{Duration, Instant, sleep};

use crate::idle::{CREATION_TIMEOUT, NAMESPACE, Operator, path, start_kubernetes, tally, unready};

fn object(kind: &str, name: &str, spec: Value) -> Value {
    json!({ "apiVersion": manifest::API_VERSION, "kind": kind, "metadata": { "name": name, "namespace": NAMESPACE }, "spec": spec })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_kinds_are_ignored_and_document_without_a_cluster_is_written_once_and_released() {
    let (address, store) = start_kubernetes().await;
    store.lock().failures =
        [("rocketmqusers".to_owned(), 404), ("rocketmqconsumergroups".to_owned(), 403)].into();
    let cluster = json!({ "version": "0.3.0", "brokers": { "storage": { "size": "10Gi" } } });
    store.lock().put(&path("rocketmqclusters", "c"), object(manifest::KIND, "c", cluster));
    for name in ["stays", "goes"] {
        let spec = json!({ "clusterRef": { "name": "absent" }, "reclaimPolicy": "Delete" });
        store.lock().put(&path("rocketmqtopics", name), object("RocketMQTopic", name, spec));
    }
    let dir = tempfile::tempdir().unwrap();
    let operator = Operator::start(dir.path(), address).await;
    let until = async |condition: &dyn Fn() -> bool| {
        let deadline = Instant::now() + CREATION_TIMEOUT;
        while !condition() {
            assert!(Instant::now() < deadline, "{}", operator.log());
            sleep(Duration::from_millis(50)).await;
        }
    };
    let topic = || store.lock().objects[&path("rocketmqtopics", "goes")].clone();
    until(&|| unready(&store) == "0 not ready").await;
    until(&|| topic()["status"]["conditions"][0]["reason"] == "ClusterNotReady").await;

    let mut deleted = topic();
    assert_eq!(deleted["metadata"]["finalizers"], json!(["gantry.rs/reclaim"]));
    deleted["metadata"]["deletionTimestamp"] = json!("2030-01-01T00:00:00Z");
    store.lock().put(&path("rocketmqtopics", "goes"), deleted);
    until(&|| topic()["metadata"]["finalizers"] == json!([])).await;
    assert_eq!(tally(&store.lock().requests)["PUT rocketmqtopics"], 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_documents_of_a_cluster_of_an_old_version_are_not_written() {
    let (address, store) = start_kubernetes().await;
    let create_topic = |name: &str, cluster: &str| {
        let spec = json!({ "clusterRef": { "name": cluster }, "reclaimPolicy": "Delete" });
        store.lock().put(&path("rocketmqtopics", name), object("RocketMQTopic", name, spec));
    };
    let is_written = |name: &str| {
        let topic = store.lock().objects[&path("rocketmqtopics", name)].clone();
        !topic["status"].is_null() || !topic["metadata"]["finalizers"].is_null()
    };
    for (name, version) in [("old", "0.2.9"), ("current", "0.3.0")] {
        let spec = json!({ "version": version, "brokers": { "storage": { "size": "10Gi" } } });
        let mut cluster = object(manifest::KIND, name, spec);
        cluster["status"] = json!({ "version": version });
        store.lock().put(&path("rocketmqclusters", name), cluster);
    }
    create_topic("of-old", "old");
    let dir = tempfile::tempdir().unwrap();
    let operator = Operator::start(dir.path(), address).await;

    // The second reconcile of the current cluster begins after the first one of the old cluster was due.
    for name in ["first", "second"] {
        create_topic(name, "current");
        let deadline = Instant::now() + CREATION_TIMEOUT;
        while !is_written(name) {
            assert!(Instant::now() < deadline, "{}", operator.log());
            sleep(Duration::from_millis(50)).await;
        }
    }

    assert!(!is_written("of-old"));
}
