//! Tests the block cache for backlog reads: one read serves interleaved queues, and stale blocks are never returned.

use std::ops::Range;
use std::sync::Arc;

use store::disk::faulty::{Fault, FaultyDisk};
use store::disk::memory::MemoryDisk;
use store::{Store, StoreConfig};

use crate::harness::{append, numbered, numbers};

const QUEUES: u64 = 4;

/// Opens a store whose segment size is not a multiple of the block size. Records cross block boundaries.
fn open(disk: &FaultyDisk) -> Arc<Store> {
    let config = StoreConfig { segment_bytes: 100_000, cache_bytes: 1 << 20, ..StoreConfig::new("/s") };
    Store::open(config, Arc::new(disk.clone())).unwrap()
}

fn fill(store: &Store, numbers: Range<u64>) {
    numbers.for_each(|n| _ = append(store, "T", (n % QUEUES) as u32, &numbered(n, 300), 1).unwrap());
}

fn push_out_of_the_tail_cache(store: &Store) {
    (0..50).for_each(|_| _ = append(store, "Other", 0, &[b'x'; 50_000], 1).unwrap());
}

fn of_queue(queue: u64, numbers: Range<u64>) -> Vec<u64> {
    numbers.filter(|n| n % QUEUES == queue).collect()
}

fn backlog() -> (FaultyDisk, Arc<Store>) {
    let disk = FaultyDisk::new(Arc::new(MemoryDisk::new(1 << 30)));
    let store = open(&disk);
    fill(&store, 0..200);
    push_out_of_the_tail_cache(&store);
    assert_eq!(numbers(&store, "T", 0), of_queue(0, 0..200));
    (disk, store)
}

#[test]
fn cached_block_serves_other_queues_without_disk_reads() {
    let (disk, store) = backlog();
    let (mut entries, mut records) = (Vec::new(), Vec::new());
    store.queue("T", 1).unwrap().entries(0, 40, true, &mut entries).unwrap();
    disk.begin(Fault::FailedRead);
    store.read_entries(&entries, false, &mut records).unwrap();
    assert_eq!(records.len(), entries.iter().map(|entry| entry.size as usize).sum::<usize>());
}

#[test]
fn a_consumed_block_is_released_but_stays_once_a_second_group_needs_it() {
    let disk = FaultyDisk::new(Arc::new(MemoryDisk::new(1 << 30)));
    let store = open(&disk);
    fill(&store, 0..200);
    push_out_of_the_tail_cache(&store);
    let read_all = || {
        (0..QUEUES as u32).try_for_each(|queue| {
            let mut entries = Vec::new();
            store.queue("T", queue).unwrap().entries(0, 50, true, &mut entries).unwrap();
            store.read_entries(&entries, false, &mut Vec::new())
        })
    };
    for is_cached in [false, true] {
        read_all().unwrap();
        disk.begin(Fault::ColdReads);
        assert_eq!(read_all().is_ok(), is_cached);
        disk.heal();
    }
}

#[test]
fn cached_blocks_are_invalidated_by_truncation_and_reset() {
    let discard: [fn(&Store); 2] = [|store| _ = store.truncate(0).unwrap(), |store| store.reset(0).unwrap()];
    for discard in discard {
        let (_, store) = backlog();
        discard(&store);
        fill(&store, 1000..1600);
        push_out_of_the_tail_cache(&store);
        (0..QUEUES)
            .for_each(|queue| assert_eq!(numbers(&store, "T", queue as u32), of_queue(queue, 1000..1600)));
    }
}
