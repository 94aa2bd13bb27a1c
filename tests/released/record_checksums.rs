//! The record checksums in `0.2.0-record-checksums`. Reads fall back to the block checksums where these are invalid, so
//! reading the messages would not reveal a change of their format.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use store::disk::real::RealDisk;
use store::{Store, StoreConfig};

#[test]
fn released_record_checksums_are_found_and_match_their_records() {
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("released/0.2.0-record-checksums/clean.tgz");
    let dir = tempfile::tempdir().unwrap();
    assert!(
        Command::new("tar").arg("xzf").arg(archive).arg("-C").arg(dir.path()).status().unwrap().success()
    );

    let defaults = StoreConfig::new(dir.path().join("data/released-broker-0-0/store"));
    let store = Store::open(StoreConfig { segment_bytes: 1 << 20, ..defaults }, Arc::new(RealDisk)).unwrap();
    assert_eq!((store.opened().segments, store.opened().scanned), (2, 0));

    let mut entries = Vec::new();
    for queue in store.queues_of("orders") {
        queue.entries(0, usize::MAX, true, &mut entries).unwrap();
    }
    assert_eq!(entries.iter().filter(|entry| entry.checksum.is_some()).count(), 400);
    store.read_entries(&entries, true, &mut Vec::new()).unwrap();
}
