//! What an administrator makes a consumer group skip is counted, and the count outlasts its broker group.

use serde_json::Value;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::options::Options;

use super::wire::{TOPIC, Wire, quick_manifest, run};

fn skipped(cluster: &Cluster, group: &str) -> Option<u64> {
    let described = run(cluster, &["group", "describe", group, "--output", "json"]);
    let mut queues = described.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    queues.find(|queue| queue["topic"] == TOPIC)?["topic_skipped"].as_u64()
}

#[test]
fn messages_that_a_reset_skips_or_a_scale_in_abandons_stay_counted() {
    let options = Options { replicas: 2, config: &[("writeGraceMillis", "0")], ..Options::default() };
    let manifest = |groups| {
        let drop_idle = "minDrainTime: 1s, idleGroups: Drop, ignoreIdleGroupsAfter: 1s";
        quick_manifest(&Options { groups, ..options }).replace("minDrainTime: 1s", drop_idle)
    };
    let mut cluster = Cluster::from_manifest(&manifest(2));
    run(&cluster, &["topic", "create", TOPIC]);
    for group in ["G", "New"] {
        run(&cluster, &["group", "create", group]);
    }

    let mut leaving = Wire::to(&cluster.broker(1));
    ["read", "a", "b", "c"].iter().for_each(|body| _ = leaving.send(body, ""));
    leaving.commit("G", 1);
    for group in ["G", "G", "New"] {
        run(&cluster, &["group", "reset", group, "--topic", TOPIC, "--to", "latest"]);
    }
    assert_eq!(["G", "New"].map(|group| skipped(&cluster, group)), [Some(3), Some(0)]);

    ["d", "e"].iter().for_each(|body| _ = leaving.send(body, ""));
    let removed = [0, 1].map(|ordinal| cluster.process(&cluster.member(1, ordinal)).unwrap());
    cluster.edit(&manifest(1));
    until("the broker group to be removed", || removed.iter().all(|member| !member.is_running()));
    let event = "is being removed with 4 unread messages (G on Orders: 2, no consumers; New on Orders: 2";
    assert!(cluster.printed().iter().any(|line| line.contains(event)), "{:#?}", cluster.printed());

    assert!(cluster.stop());
    cluster.restart();
    until("a master", || cluster.routed_master(0));
    assert_eq!(["G", "New"].map(|group| skipped(&cluster, group)), [Some(5), Some(2)]);
    assert_eq!(
        cluster.metric(&cluster.broker_member(0), "gantry_broker_skipped_messages", "group=\"G\""),
        5.0
    );
    let described = run(&cluster, &["group", "describe", "G"]);
    assert!(described.contains("have skipped 5 unread messages of Orders"), "{described}");
}
