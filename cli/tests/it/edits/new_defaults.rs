//! A data directory from before 1.0, whose manifest omits the fields with new defaults.

use rustix::process::Signal;

use crate::fixture::{ClusterDir, Up, gantry};

fn manifest(version: &str) -> String {
    format!(
        "apiVersion: gantry.rs/v1alpha1\nkind: RocketMQCluster\nmetadata: {{ name: dev }}\n\
         spec: {{ {version} nameServers: {{ replicas: 1 }}, \
         brokers: {{ groups: 1, storage: {{ size: 1Gi }} }} }}\n"
    )
}

fn notes(up: &mut Up) -> String {
    let events = up.events_until("cluster_ready");
    let notes = events.iter().filter(|event| event["event"] == "note");
    Vec::from_iter(notes.filter_map(|note| note["text"].as_str())).join("\n")
}

#[test]
fn an_old_directory_gets_the_new_defaults_as_an_edit_and_keeps_its_messages() {
    let place = ClusterDir::with_defaults(&manifest("version: 0.3.0,"));
    let mut up = Up::start(place.command());
    let weaker = notes(&mut up);
    assert!(
        weaker.contains("spec.brokers.flush.mode is Async") && weaker.contains("spec.acl.enabled is false")
    );
    assert_eq!(place.gantry(&["topic", "create", "orders"]).0, Some(0));
    place.produce("old", 10);
    assert!(up.stop(Signal::TERM).0.success());

    place.edit(&manifest(""));
    let mut up = Up::start(place.command());
    let changes = notes(&mut up);
    for change in [
        "replicasPerGroup: 2 -> 3",
        "replication.mode: \"Async\" -> \"Controller\"",
        "enabled: false -> true",
    ] {
        assert!(changes.contains(change), "{changes}");
    }
    assert!(!changes.contains(" is Async"), "{changes}");

    place.produce("new", 10);
    let read = gantry()
        .args(["consume", "orders", "--count", "20"])
        .env("NAMESRV_ADDR", place.name_server())
        .output();
    let read = String::from_utf8(read.unwrap().stdout).unwrap();
    assert_eq!(["old", "new"].map(|word| read.matches(&format!(" {word}")).count()), [10, 10], "{read}");
    assert!(up.stop(Signal::TERM).0.success());
}
