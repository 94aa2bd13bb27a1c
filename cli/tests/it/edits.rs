//! Tests of manifest edits on a running or stopped cluster: adding and removing groups, changing settings with and
//! without a restart, and rejecting invalid edits.

mod archive;
mod benchmarks;
mod documents;
mod generated_users;
mod mqtt_commands;
mod new_defaults;
mod secured;
mod shared_console;

use std::collections::BTreeSet;

use client::Connections;
use client::consumer::{Consumer, ConsumerOptions, Start};
use client::routes::Routes;
use rustix::process::{Signal, test_kill_process};
use serde_json::{Value, json};
use testkit::wait::{DEADLINE, until};

use crate::fixture::{ClusterDir, Up, gantry, outcome, pid};

/// Makes a read-only group reject sends immediately, without a grace period for producers with a stale route.
const NO_WRITE_GRACE: &str = ", config: { writeGraceMillis: \"0\" }";

fn manifest(groups: u32, replicas: u32, more: &str) -> String {
    format!(
        "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: dev }}\n\
         spec: {{ version: {}, nameServers: {{ replicas: 1 }}, brokers: {{ groups: {groups}, \
         replicasPerGroup: {replicas}, replication: {{ mode: Async }}, storage: {{ size: 1Gi }}, \
         scaleOut: {{ readOnlyTime: 1s }}, scaleIn: {{ minDrainTime: 1s }}{more} }} }}\n",
        env!("CARGO_PKG_VERSION")
    )
}

impl ClusterDir {
    fn gantry(&self, arguments: &[&str]) -> (Option<i32>, String) {
        outcome(gantry().args(arguments).env("NAMESRV_ADDR", self.name_server()).output().unwrap())
    }

    fn produce(&self, word: &str, count: u32) {
        let (body, count) = (format!("{word}{{n}}"), count.to_string());
        let done = self.gantry(&["produce", "orders", "--body", &body, "--count", &count]);
        assert_eq!(done.0, Some(0), "{}", done.1);
    }

    /// Waits until producers are routed to a group.
    fn wait_until_written_to(&self, group: &str) {
        let written_to = async || {
            let routes = Routes::new(Connections::default(), &self.name_server());
            let route = routes.refresh("orders").await.unwrap();
            route.write.iter().any(|queue| queue.broker_name == group)
        };
        until(&format!("producers to be routed to {group}"), || block_on(written_to()));
    }

    /// Consumes `count` messages as group `readers` and commits the offsets.
    fn read(&self, count: usize) -> BTreeSet<String> {
        let reading = async {
            let routes = Routes::new(Connections::default(), &self.name_server());
            let options =
                ConsumerOptions { start: Start::First, ..ConsumerOptions::new("readers", "orders") };
            let mut consumer = Consumer::start(routes, options).await.unwrap();
            let mut bodies = BTreeSet::new();
            while bodies.len() < count {
                let batch = consumer.next().await.unwrap();
                bodies.extend(batch.iter().map(|message| String::from_utf8(message.body.to_vec()).unwrap()));
            }
            consumer.commit().await.unwrap();
            bodies
        };
        block_on(async { tokio::time::timeout(DEADLINE, reading).await.unwrap() })
    }
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Runtime::new().unwrap().block_on(future)
}

fn bodies(word: &str, count: u32) -> impl Iterator<Item = String> {
    (1..=count).map(move |number| format!("{word}{number}"))
}

fn of_member<'a>(events: &'a [Value], kind: &str) -> Vec<&'a str> {
    let events = events.iter().filter(|event| event["event"] == kind);
    events.map(|event| event["member"].as_str().unwrap()).collect()
}

fn is_running(event: &Value) -> bool {
    test_kill_process(pid(event["pid"].as_u64().unwrap())).is_ok()
}

#[test]
fn added_group_inherits_topics_and_is_removed_once_drained() {
    let place = ClusterDir::new(&manifest(1, 1, NO_WRITE_GRACE));
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    assert_eq!(place.gantry(&["topic", "create", "orders", "--queues", "4", "--ordered=false"]).0, Some(0));
    place.produce("a", 20);
    place.edit(&manifest(2, 1, NO_WRITE_GRACE));
    let events = up.events_until("as_wanted");
    let joined = events.iter().find(|event| event["member"] == "dev-broker-1-0").unwrap();
    place.wait_until_written_to("dev-broker-1");
    place.produce("b", 40);
    assert_eq!(place.read(60), bodies("a", 20).chain(bodies("b", 40)).collect());

    place.produce("c", 40);
    place.edit(&manifest(1, 1, NO_WRITE_GRACE));
    let mut waiting = up.event("waiting");
    while waiting["reason"] != "IdleGroup" {
        waiting = up.event("waiting");
    }
    let expected = waiting["text"].as_str().unwrap();
    assert!(
        expected.starts_with("broker group 1: consumer group readers has 20 messages to read"),
        "{expected}"
    );
    assert!(is_running(joined), "stopped with 20 unread messages");
    assert_eq!(place.read(40), bodies("c", 40).collect());
    assert_eq!(of_member(&up.events_until("as_wanted"), "stopped"), ["dev-broker-1-0"]);
    assert!(!is_running(joined));
    place.produce("d", 8);
    assert_eq!(place.read(8), bodies("d", 8).collect());
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn topic_that_awaits_its_first_consumer_keeps_its_queues_in_a_scale_out() {
    let place = ClusterDir::new(&manifest(1, 1, ""));
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    assert_eq!(place.gantry(&["topic", "create", "orders", "--queues", "4"]).0, Some(0));
    place.produce("a", 4);

    place.edit(&manifest(2, 1, ""));
    up.event("as_wanted");

    let send_to =
        |group| place.gantry(&["produce", "orders", "--body", "b", "--queue", "0", "--broker", group]).0;
    assert_eq!(send_to("dev-broker-0"), Some(0));
    assert_ne!(send_to("dev-broker-1"), Some(0));
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn live_setting_applies_without_a_restart() {
    let place = ClusterDir::new(&manifest(1, 1, ""));
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    let produce = ["produce", "orders", "--body", "x"];
    let rejected = place.gantry(&produce);
    assert_ne!(rejected.0, Some(0), "{}", rejected.1);
    place.edit(&manifest(1, 1, ", autoCreateTopics: true"));
    let events = up.events_until("as_wanted");
    assert_eq!(of_member(&events, "stopped"), [""; 0]);
    let done = place.gantry(&produce);
    assert_eq!(done.0, Some(0), "{}", done.1);
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn static_setting_restarts_the_slave_first() {
    let place = ClusterDir::new(&manifest(1, 2, ""));
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    assert_eq!(place.gantry(&["topic", "create", "orders"]).0, Some(0));
    let produce = ["produce", "orders", "--size", "5000000"];
    assert_ne!(place.gantry(&produce).0, Some(0));
    place.edit(&manifest(1, 2, ", config: { maxMessageSize: 8MiB }"));
    let events = up.events_until("as_wanted");
    assert_eq!(of_member(&events, "stopped"), ["dev-broker-0-1", "dev-broker-0-0"]);
    assert_eq!(of_member(&events, "restarted"), ["dev-broker-0-1", "dev-broker-0-0"]);
    let done = place.gantry(&produce);
    assert_eq!(done.0, Some(0), "{}", done.1);
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn listed_group_is_replaced_and_its_index_is_not_used_again() {
    let listing = |index: u32| manifest(1, 1, &format!("{NO_WRITE_GRACE}, groupIndexes: [{index}]"));
    let place = ClusterDir::new(&listing(3));
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    assert_eq!(place.gantry(&["topic", "create", "orders", "--queues", "4"]).0, Some(0));
    place.produce("a", 8);
    assert_eq!(place.read(8), bodies("a", 8).collect());

    place.edit(&listing(700));
    assert_eq!(of_member(&up.events_until("as_wanted"), "stopped"), ["dev-broker-3-0"]);
    place.wait_until_written_to("dev-broker-700");
    place.produce("b", 8);
    assert_eq!(place.read(8), bodies("b", 8).collect());

    place.edit(&listing(3));
    assert_eq!(
        up.event("edit_refused")["problems"][0],
        "spec.brokers.groupIndexes: broker group 3 cannot be added, because an index that was removed or skipped is \
         never used again; list broker group 700, or new indexes from 701"
    );
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn invalid_edit_is_reported_and_the_cluster_keeps_running() {
    let place = ClusterDir::new(&manifest(1, 1, ""));
    let mut up = Up::start(place.command());
    let events = up.events_until("cluster_ready");
    let cases = [
        ("spec: [", "read YAML: "),
        (&manifest(65, 1, ""), "spec.brokers.groups: 65"),
        (&manifest(1, 1, "").replace("1Gi", "512Mi"), "spec.brokers.storage.size: \"512Mi\": cannot shrink"),
        (&manifest(1, 1, "").replace("name: dev", "name: other"), "metadata.name: \"other\": "),
        (&manifest(1, 1, "").replace("version: 1", "version: 7"), "spec.version: \"7."),
        (&manifest(1, 1, ", remove: [9]"), "spec.brokers.remove: there is no broker group 9"),
    ];
    for (text, expected) in cases {
        place.edit(text);
        let rejected = up.event("edit_refused");
        let message = rejected["problems"][0].as_str().unwrap();
        assert!(message.starts_with(expected), "{message}");
    }
    std::fs::remove_file(place.file()).unwrap();
    assert!(up.event("edit_refused")["problems"][0].as_str().unwrap().contains("No such file"));
    let members = events.iter().filter(|event| event["event"] == "ready");
    assert!(members.into_iter().all(is_running));
    place.edit(&manifest(1, 1, ", flush: { interval: 7ms }"));
    up.event("as_wanted");
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

#[test]
fn next_run_resumes_from_the_data_directory() {
    let place = ClusterDir::new(&manifest(2, 1, NO_WRITE_GRACE));
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    assert_eq!(place.gantry(&["topic", "create", "orders", "--queues", "4"]).0, Some(0));
    place.produce("a", 40);
    assert_eq!(place.read(40).len(), 40);
    place.produce("b", 40);
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));

    place.edit(&manifest(2, 1, NO_WRITE_GRACE).replace("1Gi", "512Mi"));
    let rejected = place.run_to_exit();
    assert_eq!(rejected.0, Some(3));
    assert!(rejected.1.contains("  spec.brokers.storage.size: \"512Mi\": cannot shrink"), "{}", rejected.1);

    place.edit(&manifest(1, 1, NO_WRITE_GRACE));
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0), "stopped while a group drains");
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    assert_eq!(place.read(40), bodies("b", 40).collect());
    assert_eq!(of_member(&up.events_until("as_wanted"), "stopped"), ["dev-broker-1-0"]);
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));

    let persisted: Value =
        serde_json::from_str(&std::fs::read_to_string(place.data().join("dev-cluster.json")).unwrap())
            .unwrap();
    assert_eq!(persisted["status"]["brokers"]["nextGroupIndex"], json!(2));
    assert!(place.data().join("dev-broker-1-0/store/commitlog").exists(), "whenScaled is Retain");
}
