//! Tests resetting a store to an empty log at another offset, including crashes midway.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use store::disk::faulty::{Fault, FaultyDisk};
use store::disk::memory::MemoryDisk;
use store::disk::real::RealDisk;
use store::disk::{Create, Disk};
use store::{ReadError, Store, StoreConfig};
use testkit::random::Random;

use crate::harness;
use crate::harness::sync_hook::SyncHookDisk;
use crate::harness::{append, assert_same, fill, follow, numbered, numbers};

const SEGMENT: u64 = 8192;

fn config() -> StoreConfig {
    StoreConfig { segment_bytes: SEGMENT, max_record_bytes: 4096, ..StoreConfig::new("/s") }
}

fn open(disk: &(impl Disk + Clone + 'static)) -> Arc<Store> {
    Store::open(config(), Arc::new(disk.clone())).unwrap()
}

fn disks() -> (MemoryDisk, FaultyDisk) {
    let memory = MemoryDisk::new(1 << 26);
    (memory.clone(), FaultyDisk::new(Arc::new(memory)))
}

/// Creates sealed segments, complete unsealed ones, a deleted topic, an index file without a segment, a half-full
/// segment and a spare. Returns the number of messages in topic T.
fn populate(store: &Store, disk: &MemoryDisk) -> u64 {
    append(store, "idle", 0, &numbered(0, 10), 1).unwrap();
    append(store, "gone", 0, &numbered(0, 10), 1).unwrap();
    store.delete_topic("gone").unwrap();
    fill(store, 0..70);
    store.enforce_retention(0);
    fill(store, 70..120);
    let ahead = Path::new("/s/commitlog").join(format!("{:020}", (store.written() / SEGMENT + 1) * SEGMENT));
    disk.open(&ahead, Create::Fresh).unwrap().allocate(SEGMENT).unwrap();
    120
}

fn names(disk: &MemoryDisk, dir: &str) -> Vec<String> {
    disk.list(Path::new(dir)).unwrap()
}

#[test]
fn reset_leaves_nothing_of_the_old_log() {
    for begin in [0, SEGMENT, 3 * SEGMENT, 100 * SEGMENT, 12_345] {
        let (disk, _) = disks();
        let store = open(&disk);
        populate(&store, &disk);
        let old_queue = store.queue("T", 0).unwrap();
        store.reset(begin).unwrap();
        assert!(old_queue.is_removed(), "waiters see the queue as removed");
        for store in [store.clone(), open(&harness::copy_of(&disk))] {
            assert_eq!((store.begin(), store.written(), store.flushed_offset()), (begin, begin, begin));
            assert!(store.is_empty_log());
            assert_eq!(store.topics(), []);
            assert_eq!(store.dropped(), [].into());
            assert_eq!((store.last_record().unwrap(), store.last_store_time()), (None, 0));
            assert!(store.find_by_key("T", "00000003", 0..=i64::MAX, 9).unwrap().is_empty());
            assert_eq!(store.read_log(begin, 9, true, &mut Vec::new()).unwrap().bytes, 0);
            for at in [begin.wrapping_sub(1), begin + 1] {
                let read = store.read_log(at, 9, true, &mut Vec::new());
                assert!(matches!(read, Err(ReadError::Outside { .. })), "{at}");
            }
        }
        assert_eq!(names(&disk, "/s/commitlog"), [format!("{begin:020}")]);
        assert_eq!(names(&disk, "/s/index"), [""; 0]);
        fill(&store, 0..60);
        store.flush_now();
        assert_eq!(store.flushed_offset(), store.written());
        assert_eq!(numbers(&store, "T", 0), (0..60).collect::<Vec<_>>());
        store.close();
        drop(store);
        let store = open(&disk);
        assert_eq!((store.begin(), store.opened().scanned), (begin, 0));
        assert_eq!(numbers(&store, "T", 0), (0..60).collect::<Vec<_>>());
    }
}

#[test]
fn reset_keeps_deletions_after_the_old_end() {
    let (disk, _) = disks();
    let store = open(&disk);
    fill(&store, 0..30);
    store.delete_topic("T").unwrap();
    store.drop_topic_at("A", 50 * SEGMENT).unwrap();
    store.reset(40 * SEGMENT).unwrap();
    assert_eq!(store.dropped(), [("A".to_owned(), 50 * SEGMENT)].into());
}

/// Asserts that a crash left a prefix of the log from [`populate`] or an empty log, and that the store can then replicate
/// from a master.
fn assert_prefix_or_empty(disk: &MemoryDisk, messages: u64, master: (&Store, &MemoryDisk), what: &str) {
    let store = match Store::open(config(), Arc::new(disk.clone())) {
        Ok(store) => store,
        Err(e) => panic!("{what}: {e}"),
    };
    let present = numbers(&store, "T", 0);
    if store.is_empty_log() {
        // A master's log may start at this offset, and leftover queue offsets would make its records look repeated.
        assert_eq!(store.topics(), [], "{what}: next offsets of the old log are left");
    } else {
        assert_eq!(store.begin(), 0, "{what}");
        assert_eq!(present, (0..present.len() as u64).collect::<Vec<_>>(), "{what}");
        assert!(present.len() as u64 <= messages && store.queue("gone", 0).is_none(), "{what}");
    }
    store.reset(master.0.begin()).unwrap();
    follow(master.0, &store, &mut Random::new(1)).unwrap();
    assert_same(master, (&store, disk));
}

#[test]
fn crash_during_reset_leaves_a_prefix_of_the_old_log_or_nothing() {
    let master_disk = MemoryDisk::new(1 << 26);
    let master = open(&master_disk);
    master.reset(2 * SEGMENT).unwrap();
    fill(&master, 0..40);
    let mut outcomes = [0; 2];
    for changes in 0.. {
        let mut done = false;
        for power in 0..6 {
            let (memory, disk) = disks();
            let store = open(&disk);
            let messages = populate(&store, &memory);
            let log = || (memory.list(std::path::Path::new("/s/commitlog")).unwrap(), store.written());
            let before = log();
            disk.die_after(changes);
            done = store.reset(2 * SEGMENT).is_ok();
            assert!(done || log() == before || store.stopped().borrow().is_some(), "{changes}");
            drop(store);
            if power > 0 {
                memory.lose_power(changes * 31 + power);
            }
            outcomes[open(&harness::copy_of(&memory)).is_empty_log() as usize] += 1;
            let what = format!("dead after {changes} changes, power {power}");
            assert_prefix_or_empty(&memory, messages, (&master, &master_disk), &what);
        }
        if done {
            assert!(changes > 15 && outcomes[0] > 10 && outcomes[1] > 10, "{changes} {outcomes:?}");
            return;
        }
    }
}

#[test]
fn early_reset_failure_changes_nothing_and_a_late_one_stops_the_store() {
    let (memory, disk) = disks();
    let store = open(&disk);
    let messages = populate(&store, &memory);
    disk.begin(Fault::FailedRemove);
    assert!(store.reset(0).is_err());
    disk.heal();
    assert_eq!(*store.stopped().borrow(), None);
    assert_eq!(numbers(&store, "T", 0), (0..messages).collect::<Vec<_>>());
    fill(&store, messages..messages + 30);
    for fault in [Fault::FailedSync, Fault::NoSpace] {
        let (memory, disk) = disks();
        let store = open(&disk);
        populate(&store, &memory);
        disk.begin(fault);
        assert!(store.reset(0).is_err());
        assert!(store.stopped().borrow().is_some(), "{fault:?}");
        assert!(append(&store, "T", 0, &numbered(0, 10), 1).is_err());
        assert!(store.reset(0).is_err());
    }
}

#[test]
fn flush_in_progress_does_not_advance_the_new_logs_flushed_offset() {
    let disk = SyncHookDisk::new(MemoryDisk::new(1 << 26));
    let store = &Store::open(config(), Arc::new(disk.clone())).unwrap();
    fill(store, 0..30);
    let (began, begun) = mpsc::channel();
    let (done_tx, done_rx) = mpsc::channel();
    thread::scope(|scope| {
        scope.spawn(move || {
            begun.recv().unwrap();
            store.reset(0).unwrap();
            let _ = done_tx.send(());
        });
        disk.on_next_sync(move || {
            began.send(()).unwrap();
            // The reset must wait for this flush. If it does not, it finishes within the timeout.
            let _ = done_rx.recv_timeout(Duration::from_millis(200));
        });
        store.flush_now();
    });
    assert_eq!((store.written(), store.flushed_offset()), (0, 0));
}

#[test]
fn reset_is_rejected_near_the_maximum_offset_and_on_a_closed_store() {
    let (disk, _) = disks();
    let store = open(&disk);
    fill(&store, 0..3);
    for begin in [u64::MAX, i64::MAX as u64, i64::MAX as u64 - SEGMENT + 1] {
        assert_eq!(store.reset(begin).unwrap_err().kind(), std::io::ErrorKind::InvalidInput);
    }
    store.close();
    assert!(store.reset(0).is_err());
    drop(store);
    assert_eq!(numbers(&open(&disk), "T", 0), [0, 1, 2]);
}

#[test]
fn reset_is_safe_during_flushes_seals_reads_and_preallocation() {
    let dir = tempfile::tempdir().unwrap();
    let config = || StoreConfig {
        segment_bytes: 64 << 10,
        flush_interval: Duration::from_millis(1),
        writeback_bytes: 4096,
        cache_bytes: 0,
        ..StoreConfig::new(dir.path())
    };
    let store = Store::open(config(), Arc::new(RealDisk)).unwrap();
    store.set_retention(crate::harness::keep_everything());
    store.start().unwrap();
    let done = AtomicBool::new(false);
    thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                let (mut at, mut out) = (0, Vec::new());
                while !done.load(Ordering::Acquire) {
                    out.clear();
                    match store.read_log(at, 30_000, true, &mut out) {
                        Ok(read) if read.bytes > 0 => at += read.bytes as u64,
                        Ok(_) => thread::yield_now(),
                        Err(ReadError::Outside { begin, .. }) => at = begin,
                        Err(e) => panic!("{e}"),
                    }
                    store.flush_now();
                }
            });
        }
        let mut random = Random::new(9);
        for round in 0..60 {
            for n in 0..random.below(200) {
                append(&store, "T", 0, &numbered(n, 1500), 1).unwrap();
            }
            let end = store.written();
            store.request_flush(end);
            if round % 2 == 0 {
                let begun = Instant::now();
                while store.flushed_offset() < end {
                    assert!(begun.elapsed() < testkit::wait::DEADLINE, "a flush never came");
                    thread::yield_now();
                }
            }
            let begin = random.below(100) * 10_000;
            store.reset(begin).unwrap();
            assert_eq!(store.flushed_offset(), begin, "an earlier flush must not apply to the new log");
        }
        for n in 0..100 {
            append(&store, "T", 0, &numbered(n, 1500), 1).unwrap();
        }
        done.store(true, Ordering::Release);
    });
    store.close();
    assert_eq!(store.flushed_offset(), store.written());
    assert_eq!(*store.stopped().borrow(), None);
    let begin = store.begin();
    drop(store);
    let store = Store::open(config(), Arc::new(RealDisk)).unwrap();
    assert_eq!((store.begin(), store.opened().scanned), (begin, 0));
    assert_eq!(numbers(&store, "T", 0), (0..100).collect::<Vec<_>>());
}
