//! Tests stores that were written under a wrong clock.

use std::sync::Arc;

use store::disk::memory::MemoryDisk;
use store::{Store, StoreConfig};

use crate::harness::{append, content, numbered};

const NOW: i64 = 1_800_000_000_000;
const YEAR: i64 = 365 * 86_400_000;

fn open(disk: &MemoryDisk) -> Arc<Store> {
    let config =
        StoreConfig { segment_bytes: 8192, max_record_bytes: 4096, clock: || NOW, ..StoreConfig::new("/s") };
    Store::open(config, Arc::new(disk.clone())).unwrap()
}

/// Appends one message at each time, as an offset from [`NOW`].
fn store_with(disk: &MemoryDisk, body_bytes: usize, times: &[i64]) -> Arc<Store> {
    let store = open(disk);
    times.iter().for_each(|at| _ = append(&store, "T", 0, &numbered(0, body_bytes), NOW + at).unwrap());
    store
}

#[test]
fn store_times_return_to_the_clock_when_they_are_more_than_a_minute_ahead() {
    let disk = MemoryDisk::new(1 << 24);
    let store = store_with(&disk, 3000, &[60_000, 0, YEAR, 5, 4]);
    let times = content(&store, "T", 0).into_iter().map(|(entry, _)| store.store_time(&entry).unwrap() - NOW);
    assert_eq!(times.collect::<Vec<_>>(), [60_000, 60_000, YEAR, 5, 5]);
    let (slave, mut log) = (open(&MemoryDisk::new(1 << 24)), Vec::new());
    while (log.len() as u64) < store.written() {
        store.read_log(log.len() as u64, usize::MAX, true, &mut log).unwrap();
    }
    slave.append_log(0, &log, &mut |_, _| ()).unwrap();
    drop(store);
    assert_eq!([slave.last_store_time(), open(&disk).last_store_time()], [NOW + 5; 2]);
}

#[test]
fn a_lookup_by_time_is_not_misled_by_store_times_in_the_future() {
    let times = [-90, YEAR, YEAR, YEAR, YEAR, YEAR, -60, -50, -45, -44, -43, -42, YEAR, -30, -20];
    // With all records in one segment, and with two per segment.
    for body_bytes in [10, 3000] {
        let store = store_with(&MemoryDisk::new(1 << 24), body_bytes, &times);
        let queue = store.queue("T", 0).unwrap();
        let found =
            [-90, -70, -50, -40, -20, 0].map(|at| store.offset_at_or_after(&queue, NOW + at).unwrap());
        // Messages whose true time is unknown are included whenever they might match.
        assert_eq!(found, [0, 1, 7, 12, 14, 15]);
    }
}

#[test]
fn a_wrong_store_time_neither_blocks_retention_nor_expires_a_segment_early() {
    let reserved_ms = StoreConfig::new("/s").retention.reserved_ms;
    for wrong in [YEAR, -YEAR] {
        let disk = MemoryDisk::new(1 << 24);
        drop(store_with(&disk, 3000, &[0, wrong, 0, 0, 0]));
        let store = open(&disk);
        let begin_at = |now_ms| {
            store.remove_expired(now_ms);
            store.begin()
        };
        assert_eq!([NOW + reserved_ms, NOW + reserved_ms + 1].map(begin_at), [0, 2 * 8192], "{wrong}");
    }
}
