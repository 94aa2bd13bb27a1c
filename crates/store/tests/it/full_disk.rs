//! Disks that are small, shared or full.

use std::path::Path;
use std::sync::Arc;

use protocol::bodies::disk_usage::Released;
use store::disk::memory::MemoryDisk;
use store::disk::{self, Disk};
use store::retention::{RetentionPolicy, Timing};
use store::{AppendError, Batch, Purpose, Store, StoreConfig};
use testkit::wait::until;

use crate::harness::{append, fill, keep_everything, numbers, push};

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

fn open(disk: &MemoryDisk, segment_bytes: u64) -> Arc<Store> {
    let retention = RetentionPolicy { deletes_unexpired: false, force_percent: 85, ..keep_everything() };
    let config = StoreConfig { segment_bytes, retention, prewrite_bytes: 0, ..StoreConfig::new("/s") };
    Store::open(config, Arc::new(disk.clone())).unwrap()
}

fn write(store: &Store, purpose: Purpose, bytes: usize) -> Result<u64, AppendError> {
    let mut batch = Batch::new(purpose);
    push(store, &mut batch, "U", 0, "key", &vec![7; bytes]);
    store.append(&mut batch, 1)
}

/// Writes without any measurement in between, and returns the error and the usage at the end.
fn write_until_rejected(store: &Store, purpose: Purpose) -> (String, u8) {
    let error = (0..).find_map(|_| write(store, purpose, 8_000).err()).unwrap();
    (error.to_string(), store.space().unwrap().used_percent())
}

#[test]
fn a_burst_of_sends_leaves_the_reserve_to_retries_and_those_to_acknowledgements() {
    let store = open(&MemoryDisk::new(4 * MIB), MIB);

    for (purpose, percent) in
        [(Purpose::Send, 90), (Purpose::Retry, 94), (Purpose::Delivery, 98), (Purpose::Bookkeeping, 99)]
    {
        let (error, used) = write_until_rejected(&store, purpose);
        assert!(error.contains("percent used"), "{purpose:?}: {error}");
        assert_eq!(used, percent, "{purpose:?}");
        store.enforce_retention(1);
    }
    store.promise_epoch(2).unwrap();
}

#[test]
fn consumed_segments_are_deleted_until_sends_resume() {
    let store = open(&MemoryDisk::new(4 * MIB), MIB / 8);
    write_until_rejected(&store, Purpose::Send);

    store.remove_released(1, Released::before(MIB / 8 - 1), Timing::WhenDue);
    assert_eq!((store.begin(), store.is_full()), (0, true), "the oldest segment has an unread message");

    store.remove_released(1, Released::before(store.written()), Timing::WhenDue);
    assert_eq!((store.begin(), store.is_full()), (MIB / 4, false), "no more than necessary");
    assert_eq!(store.removed_early_ms(), None, "nothing was lost");
}

#[test]
fn consumed_segments_are_deleted_if_sends_stop_below_the_thresholds() {
    let store = open(&MemoryDisk::new(4 * MIB), MIB / 8);
    let highest =
        RetentionPolicy { max_used_percent: 99, force_percent: 99, reject_percent: 100, ..keep_everything() };
    store.set_retention(RetentionPolicy { deletes_unexpired: false, ..highest });
    store.enforce_retention(1);
    assert_eq!(write_until_rejected(&store, Purpose::Send).1, 94);

    store.remove_released(1, Released::before(store.written()), Timing::WhenDue);
    assert!(!store.is_full());
}

#[test]
fn the_reserve_serves_a_store_whose_disk_another_program_has_filled() {
    for restarts in [false, true] {
        let disk = MemoryDisk::new(8 * MIB);
        let mut store = open(&disk, MIB);
        store.start().unwrap();
        fill(&store, 0..10);
        let free = || disk.space(Path::new("/s")).unwrap().free;
        until("the reserve", || (free() < 8 * MIB - MIB / 8).then_some(()));

        if restarts {
            store.close();
            drop(store);
            disk.set_foreign_bytes(free());
            store = open(&disk, MIB);
        } else {
            disk.set_foreign_bytes(free());
            until("a full disk", || store.is_full().then_some(()));
        }

        assert!(matches!(write(&store, Purpose::Send, 100), Err(AppendError::Full(_))));
        store.promise_epoch(2).unwrap();
        write(&store, Purpose::Retry, 100).unwrap();
        write(&store, Purpose::Bookkeeping, 100).unwrap();
        assert_eq!(numbers(&store, "T", 0), Vec::from_iter(0..10));
        store.close();
    }
}

#[test]
fn a_large_write_that_ran_out_of_space_does_not_block_small_ones() {
    let disk = MemoryDisk::new(8 * MIB);
    let store = open(&disk, 4 * MIB);
    disk.set_foreign_bytes(8 * MIB - 10_000);

    assert!(matches!(write(&store, Purpose::Send, 500_000), Err(AppendError::Full(_))));
    write(&store, Purpose::Bookkeeping, 100).unwrap();
}

#[test]
fn a_laptop_with_a_nearly_full_disk_accepts_sends() {
    let disk = MemoryDisk::new(199 * GIB);
    disk.set_foreign_bytes(182 * GIB);
    let store = open(&disk, MIB);
    append(&store, "T", 0, b"x", 1).unwrap();

    disk.set_foreign_bytes(199 * GIB - 300 * MIB);
    store.enforce_retention(1);
    assert!(store.is_full(), "300 MiB are left");
}

#[test]
fn a_new_store_fits_its_segments_to_the_disk_and_keeps_their_size() {
    let disk = MemoryDisk::new(1_000 * MIB);
    let store = open(&disk, 0);
    fill(&store, 0..3);
    assert_eq!(store.segment_bytes(), 16 * MIB);
    drop(store);

    disk.set_capacity(100 * GIB);
    let store = open(&disk, 0);
    store.adopt_segment_bytes(32 * MIB).unwrap();
    assert_eq!((store.segment_bytes(), numbers(&store, "T", 0)), (16 * MIB, vec![0, 1, 2]));
}

#[test]
fn an_empty_store_adopts_a_segment_size_unless_it_is_configured() {
    for (configured, expected) in [(0, 4096), (8192, 8192)] {
        let disk = MemoryDisk::new(GIB);
        let store = open(&disk, configured);
        store.adopt_segment_bytes(4096).unwrap();
        fill(&store, 0..30);
        drop(store);

        let store = open(&disk, configured);
        assert_eq!((store.segment_bytes(), numbers(&store, "T", 0)), (expected, Vec::from_iter(0..30)));
        assert_eq!(disk.list(Path::new("/s/commitlog")).unwrap()[1], format!("{expected:020}"));
    }
}

#[test]
fn a_released_record_of_the_segment_size_is_read() {
    let released = include_bytes!("../../../../tests/released/1.0.0-formats/segments.json");
    let disk = MemoryDisk::new(GIB);
    drop(open(&disk, MIB));
    disk::replace(&disk, Path::new("/s/segments.json"), released).unwrap();

    assert_eq!(open(&disk, 0).segment_bytes(), 32 * MIB);
}
