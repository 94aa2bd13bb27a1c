//! The official Java clients, unmodified, read a topic that only the archive has: by pull, POP, time, key and ID. The
//! checks are `Archived.java` in `clients/` and `archived` in `grpc/`.

use std::sync::Arc;

use store::disk::real::RealDisk;
use store::{Store, StoreConfig};
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::command::script;
use tests::options::Options;

const SEGMENT_BYTES: u64 = 128 << 10;
/// Of the 20 segments that the topic fills.
const REMOVED_SEGMENTS: u64 = 19;

#[test]
fn clients_read_what_only_the_archive_has() {
    let config = [("mappedFileSizeCommitLog", "128KiB"), ("maxMessageSize", "16KiB")];
    let manifest = Options { config: &config, ..Options::default() }.manifest("archived")
        + "  archive: { interval: 1s }\n  proxy: { enabled: true, replicas: 1 }\n";
    let mut cluster = Cluster::from_manifest(&manifest);
    let namesrv = cluster.name_server(0);
    let check = |suite: &str, arguments: &[&str]| {
        let status =
            script(&format!("compat/{suite}/run")).args(["--namesrv", &namesrv]).args(arguments).status();
        assert!(status.unwrap().success(), "{suite} {arguments:?}");
    };
    let remoting =
        |client, group| check("clients", &["--patience", "30000", "--client", client, "--group", group]);
    remoting("4.9.8", "archive-fill");
    let member = cluster.member(0, 0);
    until("the archive to hold back less than a segment", || {
        let end = cluster.metric(&member, "gantry_broker_archive_held_bytes", "");
        (end < SEGMENT_BYTES as f64).then_some(())
    });

    assert!(cluster.stop());
    let config = StoreConfig {
        segment_bytes: SEGMENT_BYTES,
        ..StoreConfig::new(cluster.data().join(member).join("store"))
    };
    let store = Store::open(config, Arc::new(RealDisk)).unwrap();
    store.hold_from(u64::MAX);
    while store.begin() < REMOVED_SEGMENTS * SEGMENT_BYTES {
        let begin = store.begin();
        store.remove_expired(store.now_ms() + 365 * 86_400_000);
        assert!(store.begin() > begin, "the log has only {} bytes", store.written());
    }
    store.close();
    drop(store);
    cluster.restart();

    remoting("4.9.8", "archive");
    remoting("5.5.0", "archive");
    check("grpc", &["--endpoints", &cluster.proxy(), "--only", "archived"]);
    assert!(cluster.stop());
}
