//! Tests of editing the manifest, during a run or between two runs, with stub members.

use std::path::PathBuf;
use std::time::Duration;

use local::Event;
use manifest::Validated;

use crate::fixture;
use crate::fixture::{Fixture, brokers, read};

/// Builds a manifest whose groups are removed immediately and inherit no topics, because stub members have none.
fn manifest(groups: u32, replicas: u32, more: &str) -> Validated {
    brokers(&format!(
        "groups: {groups}, replicasPerGroup: {replicas}, replication: {{ mode: Async }}, storage: {{ size: 1Gi }}, \
         topicInheritance: None, scaleOut: {{ readOnlyTime: 0s }}, scaleIn: {{ policy: Force }}{more}"
    ))
}

impl Fixture {
    async fn wait_until_converged(&mut self) -> Vec<String> {
        self.consume_until(|event| matches!(event, Event::Converged)).await
    }

    fn file(&self, member: &str, name: &str) -> PathBuf {
        self.dir.path().join("data").join(member).join(name)
    }
}

#[tokio::test]
async fn live_settings_are_written_to_live_files_without_a_restart() {
    let mut fixture = Fixture::new("");
    let before = manifest(1, 2, "");
    let cluster = fixture.launch_ready(&before).await;
    let brokers = ["dev-broker-0-0", "dev-broker-0-1"];
    let pids = brokers.map(|member| cluster.pid(member).unwrap());
    cluster.edit(manifest(1, 2, ", flush: { interval: 7ms }"));
    fixture.wait_until_converged().await;
    for member in brokers {
        assert_eq!(read(&fixture.file(member, "live.properties"))["flushIntervalCommitLog"], "7");
    }
    assert_eq!(pids, brokers.map(|member| cluster.pid(member).unwrap()));
    cluster.stop().await;
}

#[tokio::test]
async fn what_needs_a_restart_restarts_slaves_first() {
    let mut fixture = Fixture::new("");
    let before = manifest(1, 2, "");
    let cluster = fixture.launch_ready(&before).await;
    fixture
        .consume_until(|event| matches!(event, Event::Ready(ready) if ready.member == "dev-broker-0-1"))
        .await;
    cluster.edit(manifest(1, 2, ", config: { maxMessageSize: 8MiB }"));
    let events = fixture.wait_until_converged().await;
    let restart = |member: &str| [format!("{member} stopped"), format!("{member} restarted")];
    let expected = [restart("dev-broker-0-1"), restart("dev-broker-0-0")].concat();
    let last = events.len() - expected.len();
    assert_eq!(events[last..], expected);
    assert_eq!(read(&fixture.file("dev-broker-0-0", "broker.properties"))["maxMessageSize"], "8MiB");
    cluster.stop().await;
}

#[tokio::test]
async fn rejected_edit_changes_nothing_and_the_next_one_is_applied() {
    let mut fixture = Fixture::new("");
    let before = manifest(1, 1, "");
    let cluster = fixture.launch_ready(&before).await;
    let pid = cluster.pid("dev-broker-0-0");
    cluster.edit(fixture::brokers("groups: 1, replicasPerGroup: 1, storage: { size: 512Mi }"));
    fixture.consume_until(|event| matches!(event, Event::EditRejected { .. })).await;
    let Event::EditRejected { problems } =
        fixture.wait_for(|event| matches!(event, Event::EditRejected { .. })).await
    else {
        unreachable!("the wait matches only this event");
    };
    assert_eq!(
        problems,
        ["spec.brokers.storage.size: \"512Mi\": cannot shrink: volumes only grow; set it back to \"1Gi\""]
    );
    cluster.edit(manifest(1, 1, ", flush: { interval: 7ms }"));
    fixture.wait_until_converged().await;
    assert_eq!(cluster.pid("dev-broker-0-0"), pid);
    cluster.stop().await;
}

#[tokio::test]
async fn groups_are_added_and_removed_while_the_cluster_runs() {
    let mut fixture = Fixture::new("");
    let (one, two) = (manifest(1, 1, ""), manifest(2, 1, ""));
    let cluster = fixture.launch_ready(&one).await;
    cluster.edit(two.clone());
    fixture.wait_until_converged().await;
    assert!(cluster.pid("dev-broker-1-0").is_some());
    assert_eq!(read(&fixture.file("dev-broker-1-0", "live.properties"))["brokerPermission"], "6");
    cluster.edit(one);
    let events = fixture.wait_until_converged().await;
    assert_eq!(events, ["dev-broker-1-0 stopped"]);
    assert_eq!(cluster.pid("dev-broker-1-0"), None);
    cluster.stop().await;
}

#[tokio::test]
async fn second_run_is_planned_against_the_persisted_state() {
    let mut fixture = Fixture::new("");
    let (one, two) = (manifest(1, 1, ""), manifest(2, 1, ""));
    fixture.launch_ready(&two).await.stop().await;
    let cluster = fixture.launch_ready(&one).await;
    let events = fixture.wait_until_converged().await;
    // The surplus group must serve its messages first: it starts, drains and is then removed.
    assert!(events.contains(&"dev-broker-1-0 ready".to_owned()), "{events:?}");
    assert_eq!(events.last().unwrap(), "dev-broker-1-0 stopped");
    cluster.stop().await;
    let error = fixture.launch(&fixture::brokers("groups: 1, storage: { size: 512Mi }")).err().unwrap();
    assert!(error.to_string().contains("cannot shrink: volumes only grow"), "{error}");
}

#[tokio::test]
async fn member_broken_by_an_edit_does_not_stop_the_cluster_and_the_edit_can_be_reverted() {
    let mut fixture = Fixture::new("if grep -q ^maxMessageSize=8MiB $4; then echo too large; exit 2; fi");
    let before = manifest(1, 2, "");
    let cluster = fixture.launch_ready(&before).await;
    cluster.edit(manifest(1, 2, ", config: { maxMessageSize: 8MiB }"));
    fixture
        .consume_until(
            |event| matches!(event, Event::Note(note) if note.contains("last log line: too large")),
        )
        .await;
    assert!(cluster.pid("dev-broker-0-0").is_some());
    assert_eq!(cluster.pid("dev-broker-0-1"), None);
    assert!(
        tokio::time::timeout(Duration::ZERO, cluster.failed()).await.is_err(),
        "the cluster keeps running"
    );
    cluster.edit(before);
    fixture.wait_until_converged().await;
    assert!(cluster.pid("dev-broker-0-1").is_some());
    cluster.stop().await;
}
