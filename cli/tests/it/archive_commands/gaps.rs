//! A topic restore on a cluster that ran without its archive for longer than its disk kept the log.

use std::sync::Arc;

use store::disk::real::RealDisk;
use store::{Store, StoreConfig};

use super::*;

const ARCHIVE: &str = "archive: { interval: 1s },";
const SEGMENT_BYTES: u64 = 8 << 20;

fn manifest(archive: &str) -> String {
    format!(
        "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: dev }}\n\
         spec: {{ version: {}, nameServers: {{ replicas: 1 }}, {archive} \
         brokers: {{ groups: 1, replicasPerGroup: 1, replication: {{ mode: Async }}, storage: {{ size: 1Gi }}, \
         config: {{ mappedFileSizeCommitLog: \"{SEGMENT_BYTES}\" }} }} }}\n",
        env!("CARGO_PKG_VERSION")
    )
}

fn with_cluster(place: &Place, archive: &str, work: impl FnOnce()) {
    place.0.edit(&manifest(archive));
    let mut up = Up::start(place.0.command());
    up.event("cluster_ready");
    work();
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
}

fn await_archived(place: &Place) {
    let now_ms = client::now_ms();
    until("an upload", || {
        place.ok("produce other --body tick");
        let status: Value = serde_json::from_str(&place.run("archive status -o json").1).unwrap_or_default();
        status["groups"][0]["restorableToMs"].as_i64() > Some(now_ms)
    });
}

#[test]
fn a_restore_names_a_gap_only_for_a_topic_that_was_written_then() {
    let place = Place(ClusterDir::new(&manifest(ARCHIVE)));
    with_cluster(&place, ARCHIVE, || {
        for topic in ["written", "idle", "other"] {
            place.ok(&format!("topic create {topic} --queues 1"));
            place.ok(&format!("produce {topic} --body before"));
        }
        await_archived(&place);
    });
    with_cluster(&place, "", || {
        place.ok("produce written --body unarchived");
        place.ok(&format!("produce other --count 90 --body {}", ".".repeat(100_000)));
    });

    let defaults = StoreConfig::new(place.path("data/dev-broker-0-0/store"));
    let config = StoreConfig { segment_bytes: SEGMENT_BYTES, ..defaults };
    let store = Store::open(config, Arc::new(RealDisk)).unwrap();
    store.remove_expired(client::now_ms() + 100 * 3_600_000);
    assert_eq!(store.begin(), SEGMENT_BYTES);
    store.close();
    drop(store);

    with_cluster(&place, ARCHIVE, || {
        await_archived(&place);
        place.ok("produce written --body after");
        await_archived(&place);

        let restore = "restore topic idle --time now --as whole";
        until("the pack before the gap", || place.run(restore).0 == Some(0));
        assert_eq!(place.ok("consume whole -o raw"), "before\n");

        place.fails(
            "restore topic written --time now --as partial",
            "dev-broker-0: the archive has a gap from",
        );
        assert_eq!(place.ok("consume partial -o raw"), "before\nafter\n");
    });
}
