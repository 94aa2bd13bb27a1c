//! Tests reads of a backlog: how many reads, bytes and waits for the disk they take, and that stale entries read nothing.

use std::path::Path;
use std::sync::{Arc, Mutex};

use store::disk::memory::MemoryDisk;
use store::disk::{Create, Disk};
use store::{Entry, Store, StoreConfig};

use crate::harness::cached::{CachedDisk, Counts, PAGE, PageCache};
use crate::harness::{append, numbered, numbers};

const PULL: usize = 32;
const SEGMENT: u64 = 2 << 20;

/// One pull's messages in sealed segments, none of them in the tail cache.
struct Backlog {
    disk: MemoryDisk,
    cache: Arc<Mutex<PageCache>>,
    segment_bytes: u64,
}

impl Backlog {
    /// Puts `gap` bytes of another topic after each message.
    fn new(segment_bytes: u64, gap: usize) -> Backlog {
        let backlog = Backlog { disk: MemoryDisk::new(1 << 30), cache: Arc::default(), segment_bytes };
        let store = backlog.open();
        for n in 0..PULL as u64 {
            append(&store, "T", 0, &numbered(n, 1024), 1).unwrap();
            if gap > 0 {
                append(&store, "Other", 0, &vec![b'x'; gap], 1).unwrap();
            }
        }

        append(&store, "Other", 0, &vec![b'x'; segment_bytes as usize - 500], 1).unwrap();
        store.close();
        backlog
    }

    /// Opens the store with an empty page cache.
    fn open(&self) -> Arc<Store> {
        let config =
            StoreConfig { segment_bytes: self.segment_bytes, cache_bytes: 0, ..StoreConfig::new("/s") };
        let store = Store::open(config, Arc::new(CachedDisk(self.disk.clone(), self.cache.clone()))).unwrap();
        *self.cache.lock().unwrap() = PageCache::default();
        store
    }

    /// Reads the messages, and returns the cost and their size.
    fn pull(&self, store: &Store) -> (Counts, usize) {
        let mut records = Vec::new();
        store.read_entries(&entries(store), true, &mut records).unwrap();
        (std::mem::take(&mut self.cache.lock().unwrap().counts), records.len())
    }

    /// Leaves only the block checksums of each index file, as older releases write them.
    fn remove_record_checksums(&self) {
        for name in self.disk.list(Path::new("/s/index")).unwrap() {
            let open = |directory| self.disk.open(&Path::new(directory).join(&name), Create::No).unwrap();
            open("/s/checksums").set_len(open("/s/index").len().unwrap().div_ceil(PAGE) * 8).unwrap();
        }
    }
}

fn entries(store: &Store) -> Vec<Entry> {
    let mut entries = Vec::new();
    store.queue("T", 0).unwrap().entries(0, PULL, true, &mut entries).unwrap();
    assert_eq!(entries.len(), PULL);
    entries
}

#[test]
fn a_cached_pull_reads_its_entries_and_each_run_of_records_and_nothing_else() {
    for (gap, runs) in [(0, 1), (8000, PULL), (40_000, PULL)] {
        let backlog = Backlog::new(SEGMENT, gap);
        let store = backlog.open();
        backlog.pull(&store);

        let (counts, delivered) = backlog.pull(&store);
        assert_eq!((counts.reads, counts.prefetches, counts.waits), (1 + runs, 0, 0), "gap {gap}");
        assert_eq!(counts.bytes, delivered + PULL * 24, "gap {gap}");
    }
}

#[test]
fn a_cold_pull_waits_once_for_its_entries_and_once_for_its_records() {
    // Hints for dense records would defeat the kernel's readahead. In the last case, each message has its own segment.
    let cases =
        [(SEGMENT, 0, 0), (SEGMENT, 8000, 0), (SEGMENT, 40_000, PULL), (42_000, 40_000, 2 * PULL - 1)];
    for (segment_bytes, gap, prefetches) in cases {
        let backlog = Backlog::new(segment_bytes, gap);
        let store = backlog.open();
        let (counts, _) = backlog.pull(&store);
        assert_eq!((counts.waits, counts.prefetches, store.disk_waits()), (2, prefetches, 1), "gap {gap}");
    }
}

#[test]
fn a_cold_pull_without_record_checksums_waits_at_most_four_times() {
    for (segment_bytes, gap) in [(SEGMENT, 0), (SEGMENT, 8000), (SEGMENT, 40_000), (42_000, 40_000)] {
        let backlog = Backlog::new(segment_bytes, gap);
        backlog.remove_record_checksums();
        let store = backlog.open();

        let (counts, _) = backlog.pull(&store);
        assert!(counts.waits <= 4, "gap {gap}: {counts:?}");
        assert_eq!(store.opened().scanned, 0);
        assert!(entries(&store).iter().all(|entry| entry.checksum.is_none()));
        assert_eq!(numbers(&store, "T", 0), Vec::from_iter(0..PULL as u64));
    }
}

#[test]
fn entries_from_before_a_truncation_or_reset_read_nothing_and_report_no_damage() {
    let discard: [fn(&Store); 2] = [|store| _ = store.truncate(0).unwrap(), |store| store.reset(0).unwrap()];
    for discard in discard {
        let store = Backlog::new(SEGMENT, 0).open();
        let stale = entries(&store);
        discard(&store);

        // The new records have the same sizes and offsets. The last one displaces them from the tail cache.
        (100..200).for_each(|n| _ = append(&store, "T", 0, &numbered(n, 1024), 1).unwrap());
        append(&store, "Other", 0, &vec![b'x'; 1 << 20], 1).unwrap();

        assert!(store.read_entries(&stale, true, &mut Vec::new()).is_err());
        assert_eq!(store.damaged(), []);
        assert_eq!(numbers(&store, "T", 0), Vec::from_iter(100..200));
    }
}
