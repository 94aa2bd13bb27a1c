//! Tests the metadata files of controller mode: epochs, unclean shutdown and queue starts.

use std::path::Path;
use std::sync::Arc;

use store::disk::faulty::{Fault, FaultyDisk};
use store::disk::memory::MemoryDisk;
use store::disk::{Create, Disk, read_all, real};
use store::{Epoch, EpochError, Epochs, QueueStarts, Store, StoreConfig};

use crate::harness;
use crate::harness::{append, fill, numbered};

fn open(disk: &(impl Disk + Clone + 'static)) -> Arc<Store> {
    let config = StoreConfig { segment_bytes: 8192, max_record_bytes: 4096, ..StoreConfig::new("/s") };
    Store::open(config, Arc::new(disk.clone())).unwrap()
}

fn disks() -> (MemoryDisk, FaultyDisk) {
    let memory = MemoryDisk::new(1 << 24);
    (memory.clone(), FaultyDisk::new(Arc::new(memory)))
}

/// Records an epoch, appends messages in it, and returns its start offset.
fn write_epoch(store: &Store, epoch: u64, messages: std::ops::Range<u64>) -> u64 {
    let begin = store.written();
    store.record_epoch(Epoch { epoch, begin }).unwrap();
    fill(store, messages);
    begin
}

fn known(store: &Store) -> (u64, Vec<(u64, u64)>) {
    let Epochs { promised, epochs } = store.epochs();
    (promised, epochs.iter().map(|e| (e.epoch, e.begin)).collect())
}

#[test]
fn epochs_are_persisted_before_their_first_record_and_removed_with_their_last() {
    let (disk, _) = disks();
    let store = open(&disk);
    fill(&store, 0..5);
    assert_eq!(known(&store), (0, vec![]));
    assert_eq!(disk.list(Path::new("/s")).unwrap(), ["confirmed"], "no file of epochs without elections");
    let [first, second, third] =
        [(1, 5..15), (4, 15..30), (6, 30..60)].map(|(e, n)| write_epoch(&store, e, n));
    store.promise_epoch(9).unwrap();
    let text = read_all(&disk, Path::new("/s/epochs.json")).unwrap().unwrap();
    let expected = format!(
        r#"{{"promised":9,"epochs":[{{"epoch":1,"begin":{first}}},{{"epoch":4,"begin":{second}}},{{"epoch":6,"begin":{third}}}]}}"#
    );
    assert_eq!(String::from_utf8(text).unwrap(), expected + "\n");
    drop(store);
    // Only the metadata files were synced, not the log.
    disk.lose_power(1);
    let store = open(&disk);
    let all = [(1, first), (4, second), (6, third)];
    let left: Vec<_> = all.into_iter().filter(|(_, begin)| *begin < store.written()).collect();
    assert_eq!(known(&store), (9, left.clone()));
    assert!(left.len() < 3, "the log lost enough to show it");
    write_epoch(&store, 10, 60..90);
    store.truncate(first).unwrap();
    assert_eq!(known(&store), (10, vec![]), "an epoch that starts at the new end is removed");
    assert_eq!(known(&open(&harness::copy_of(&disk))), (10, vec![]));
    write_epoch(&store, 11, 0..3);
    store.reset(8192).unwrap();
    assert_eq!(known(&store), (10 + 1, vec![]));
    assert!(matches!(store.promise_epoch(10), Err(EpochError::Stale { epoch: 10, newest: 11 })));
}

#[test]
fn failed_epoch_write_changes_nothing_and_failed_directory_sync_stops_the_store() {
    let (_, disk) = disks();
    let store = open(&disk);
    disk.begin(Fault::NoSpace);
    assert!(matches!(store.promise_epoch(3), Err(EpochError::Io(_))));
    assert!(store.record_run("a", false).is_err());
    disk.heal();
    assert_eq!((known(&store), store.stopped().borrow().clone()), ((0, vec![]), None));
    // Allow removing the failed write's leftover, then creating, writing, syncing and renaming the file and its copy.
    disk.die_after(9);
    assert!(store.promise_epoch(3).is_err());
    assert!(store.stopped().borrow().is_some());
}

#[test]
fn store_is_unclean_from_a_machine_crash_until_cleared() {
    let (disk, _) = disks();
    let run = |boot_id: &str, flushes: bool| {
        let store = open(&disk);
        let unclean = store.record_run(boot_id, flushes).unwrap();
        assert_eq!(store.is_unclean(), unclean);
        append(&store, "T", 0, &numbered(0, 10), 1).unwrap();
        (store, unclean)
    };
    // A kill, a clean shutdown, and a kill with synchronous flush.
    assert!(!run("a", false).1);
    let (store, unclean) = run("a", false);
    assert!(!unclean, "a killed process loses nothing");
    store.close();
    drop(store);
    assert!(!run("b", true).1, "a reboot after a clean shutdown loses nothing");
    assert!(!run("c", true).1, "a crash with synchronous flush loses nothing");
    assert!(!run("d", false).1);
    let (store, unclean) = run("e", false);
    assert!(unclean);
    store.close();
    drop(store);
    let (store, unclean) = run("e", false);
    assert!(unclean, "a clean shutdown does not clear the state");
    store.clear_unclean().unwrap();
    assert!(!store.is_unclean());
    drop(store);
    assert!(!run("e", false).1);
    // This process recorded no run, so closing it records no clean shutdown.
    open(&disk).close();
    assert!(run("f", false).1);
}

#[test]
fn segment_truncated_without_checksums_shortens_the_log_and_is_unclean() {
    for is_closed in [false, true] {
        let (disk, _) = disks();
        let store = open(&disk);
        store.record_run("a", true).unwrap();
        append(&store, "T", 0, &numbered(0, 10), 1).unwrap();
        let intact = store.written();
        append(&store, "T", 0, &numbered(1, 10), 1).unwrap();
        if is_closed {
            store.close();
        }
        drop(store);
        let file = disk.open(Path::new("/s/commitlog/00000000000000000000"), Create::No).unwrap();
        file.set_len(intact + 20).unwrap();
        disk.remove(Path::new("/s/checksums/00000000000000000000.log")).unwrap();
        // The second start finds a file of the full length.
        for _ in 0..2 {
            let store = open(&disk);
            assert_eq!(
                (store.written(), store.record_run("a", true).unwrap()),
                (intact, true),
                "{is_closed}"
            );
        }
    }
}

#[test]
fn boot_id_is_stable() {
    let boot_id = real::boot_id().unwrap();
    assert!(boot_id.len() > 8 && boot_id.trim() == boot_id);
    assert_eq!(real::boot_id().unwrap(), boot_id);
}

#[test]
fn idle_queue_resumes_at_the_masters_offset_unless_its_topic_was_deleted() {
    let (disk, _) = disks();
    let store = open(&disk);
    store.reset(8192).unwrap();
    let starts =
        QueueStarts { physical: 8192, queues: vec![("deleted".into(), 0, 5), ("idle".into(), 1, 70)] };
    store.record_starts(starts.clone()).unwrap();
    assert_eq!(store.starts(), starts);
    fill(&store, 0..1);
    store.delete_topic("deleted").unwrap();
    let store = open(&harness::copy_of(&disk));
    let next = |topic, queue| append(&store, topic, queue, &numbered(0, 10), 5000).unwrap().queue_offset;
    assert_eq!((next("idle", 1), next("deleted", 0)), (70, 0));
}
