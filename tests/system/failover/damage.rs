//! Simulates power cuts and disk corruption on the files of a stopped broker.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use serde_json::Value;
use testkit::wait::until;
use tests::server::Server;

/// `doubt.json` of a store that was running when its machine went down.
pub const OTHER_BOOT: &str = r#"{"bootId":"another boot","safe":false,"doubtful":false}"#;

const STORE_ACCESS: &str = "the test's store files are accessible";

/// Kills brokers as a power cut would: they restart with a new boot id and without their unflushed data.
///
/// With `sync_flush` the logs are left intact, because the flushed offset advances between reading it and the kill, and
/// a power cut never loses flushed data.
pub fn cut_power(brokers: &[&Server], sync_flush: bool) {
    let flushed = |broker: &&Server| {
        until("the flushed offset", || broker.metric("gantry_broker_log_flushed_bytes", "")) as u64
    };
    let flushed: Vec<u64> = brokers.iter().map(flushed).collect();
    brokers.iter().for_each(|broker| broker.suspend());
    for (broker, flushed) in brokers.iter().zip(flushed) {
        broker.kill();
        if !sync_flush {
            lose_end(&broker.store(), flushed);
        }
        let path = broker.store().join("doubt.json");
        let mut marker: Value = serde_json::from_slice(&fs::read(&path).expect(STORE_ACCESS)).expect("JSON");
        marker["bootId"] = "an-earlier-boot".into();
        fs::write(path, marker.to_string()).expect(STORE_ACCESS);
    }
}

/// Truncates the log at an offset, as if nothing after it had reached the disk.
pub fn lose_end(store: &Path, physical: u64) {
    unseal(store, physical);
    truncate(store, physical);
    // These files are written only after the flush.
    let (first, _) = segment(store, physical);
    let checksums = files(&store.join("checksums")).filter(|(base, _)| *base >= first).map(|(_, path)| path);
    checksums.chain([store.join("confirmed")]).for_each(|path| fs::remove_file(path).expect(STORE_ACCESS));
    let later = files(&store.join("commitlog")).filter(|(base, _)| *base > physical);
    later.for_each(|(_, path)| fs::remove_file(path).expect(STORE_ACCESS));
}

/// Truncates the segment that holds an offset, and touches nothing else.
pub fn truncate(store: &Path, physical: u64) {
    let (base, file) = segment(store, physical);
    file.set_len(physical - base).expect(STORE_ACCESS);
}

/// Inverts one sector of bytes from an offset, up to the end of its segment.
pub fn corrupt(store: &Path, physical: u64) {
    let (base, file) = segment(store, physical);
    let mut bytes = [0; 512];
    let length = file.read_at(&mut bytes, physical - base).expect(STORE_ACCESS);
    file.write_all_at(&bytes.map(|byte| !byte)[..length], physical - base).expect(STORE_ACCESS);
}

/// Removes the index files from an offset's segment on, so that the next start reads that part of the log.
pub fn unseal(store: &Path, physical: u64) {
    let (first, _) = segment(store, physical);
    let indexes = files(&store.join("index")).filter(|(base, _)| *base >= first);
    indexes.for_each(|(_, path)| fs::remove_file(path).expect(STORE_ACCESS));
}

/// Returns the base and the file of the segment that holds an offset.
pub fn segment(store: &Path, physical: u64) -> (u64, File) {
    let before = files(&store.join("commitlog")).filter(|(base, _)| *base <= physical);
    let (base, path) = before.max().expect("a segment that holds the offset");
    (base, File::options().read(true).write(true).open(path).expect(STORE_ACCESS))
}

/// Returns the files that are named after an offset.
fn files(dir: &Path) -> impl Iterator<Item = (u64, PathBuf)> + use<> {
    let paths = fs::read_dir(dir).expect(STORE_ACCESS).map(|entry| entry.expect(STORE_ACCESS).path());
    paths.filter_map(|path| Some((path.file_stem()?.to_str()?.parse().ok()?, path)))
}
