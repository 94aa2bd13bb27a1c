//! Tests recovery from crashes and faults at critical moments.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use store::disk::faulty::{Fault, FaultyDisk};
use store::disk::memory::MemoryDisk;
use store::disk::{Create, Disk, read_all};
use store::retention::RetentionPolicy;
use store::{AppendError, Batch, Entry, OpenError, ReadError, Store, StoreConfig};
use testkit::campaign::Seeds;

use crate::harness::{append, content, fill, numbered, numbers, push};

const SEGMENT: u64 = 8192;

fn config() -> StoreConfig {
    let retention = RetentionPolicy { delete_hours: (0..24).collect(), ..Default::default() };
    StoreConfig { segment_bytes: SEGMENT, max_record_bytes: 4096, retention, ..StoreConfig::new("/s") }
}

fn open(disk: &(impl Disk + Clone + 'static)) -> Arc<Store> {
    Store::open(config(), Arc::new(disk.clone())).unwrap()
}

fn disks() -> (MemoryDisk, FaultyDisk) {
    let memory = MemoryDisk::new(1 << 24);
    (memory.clone(), FaultyDisk::new(Arc::new(memory)))
}

fn log(base: u64) -> PathBuf {
    format!("/s/commitlog/{base:020}").into()
}

fn index(base: u64) -> PathBuf {
    format!("/s/index/{base:020}.idx").into()
}

fn overwrite(disk: &MemoryDisk, path: &Path, bytes: &[u8], at: u64) {
    disk.open(path, Create::No).unwrap().write_at(bytes, at).unwrap();
}

#[test]
fn lowering_the_record_limit_after_a_kill_truncates_nothing() {
    let (disk, _) = disks();
    let store = open(&disk);
    append(&store, "T", 0, &numbered(0, 3000), 1).unwrap();
    append(&store, "T", 0, &numbered(1, 10), 1).unwrap();
    drop(store);
    let smaller = StoreConfig { max_record_bytes: 1024, ..config() };
    let store = Store::open(smaller, Arc::new(disk)).unwrap();
    assert_eq!(numbers(&store, "T", 0), [0, 1]);
}

#[test]
fn topic_keeps_its_messages_if_deletion_fails_on_a_full_disk() {
    let (memory, disk) = disks();
    let store = open(&disk);
    fill(&store, 0..5);
    disk.begin(Fault::NoSpace);
    assert!(store.delete_topic("T").is_err());
    disk.heal();
    fill(&store, 5..8);
    assert_eq!(numbers(&store, "T", 0), (0..8).collect::<Vec<_>>());
    drop(store);
    assert_eq!(numbers(&open(&memory), "T", 0), (0..8).collect::<Vec<_>>());
}

#[test]
fn deletion_that_survives_power_loss_does_not_cover_later_appends() {
    Seeds::new(0..20, 2_000).run(|seed| {
        let (disk, _) = disks();
        let store = open(&disk);
        fill(&store, 0..40);
        store.delete_topic("T").unwrap();
        drop(store);
        disk.lose_power(seed);
        let store = open(&disk);
        fill(&store, 100..103);
        assert_eq!(append(&store, "T", 0, &numbered(103, 10), 1).unwrap().queue_offset, 3);
        drop(store);
        assert_eq!(numbers(&open(&disk), "T", 0), (100..104).collect::<Vec<_>>(), "seed {seed}");
    });
}

#[test]
fn store_opens_after_a_kill_at_any_step_of_recovery() {
    for changes in 0..60 {
        let (memory, disk) = disks();
        let store = open(&disk);
        fill(&store, 0..30);
        drop(store);
        let spare = memory.open(&log(2 * SEGMENT), Create::IfMissing).unwrap();
        spare.allocate(SEGMENT).unwrap();
        disk.die_after(changes);
        let _ = Store::open(config(), Arc::new(disk.clone()));
        assert_eq!(
            numbers(&open(&memory), "T", 0),
            (0..30).collect::<Vec<_>>(),
            "killed after {changes} changes"
        );
    }
}

#[test]
fn damaged_segment_before_sealed_ones_is_reported_and_nothing_is_removed() {
    let (disk, _) = disks();
    let store = open(&disk);
    fill(&store, 0..100);
    store.enforce_retention(0);
    drop(store);
    let before = disk.list(Path::new("/s/commitlog")).unwrap();
    disk.remove(&index(SEGMENT)).unwrap();
    overwrite(&disk, &log(SEGMENT), b"#", 600);
    let store = open(&disk);
    assert_eq!(store.damaged().pop(), Some(SEGMENT..SEGMENT + 4096));
    assert_eq!(store.first_hole(), Some(SEGMENT));
    assert_eq!(store.queue("T", 0).unwrap().next(), 100);
    assert_eq!(disk.list(Path::new("/s/commitlog")).unwrap(), before);
}

#[test]
fn records_after_a_lost_page_never_reappear() {
    let (disk, _) = disks();
    let store = open(&disk);
    fill(&store, 0..1);
    store.close();
    drop(store);
    let store = open(&disk);
    let lost = append(&store, "T", 0, &numbered(1, 308), 1).unwrap();
    append(&store, "T", 0, &numbered(2, 308), 1).unwrap();
    drop(store);
    overwrite(&disk, &log(0), &vec![0; lost.size as usize], lost.physical);
    let store = open(&disk);
    append(&store, "T", 0, &numbered(3, 308), 1).unwrap();
    drop(store);
    assert_eq!(numbers(&open(&disk), "T", 0), [0, 3]);
}

#[test]
fn record_torn_after_its_body_is_discarded() {
    let (disk, _) = disks();
    let store = open(&disk);
    fill(&store, 0..1);
    let torn = append(&store, "T", 0, &numbered(1, 308), 1).unwrap();
    drop(store);
    for zeros in 1..20 {
        let at = torn.physical + torn.size as u64 - zeros;
        overwrite(&disk, &log(0), &vec![0; zeros as usize], at);
        let copy = open(&disk);
        assert_eq!(numbers(&copy, "T", 0), [0], "{zeros} bytes are missing");
    }
}

#[test]
fn retried_seal_writes_a_complete_index() {
    let (memory, disk) = disks();
    let store = open(&disk);
    fill(&store, 0..30);
    store.enforce_retention(i64::MAX / 2);
    assert!(store.begin() > 0, "an index file without a segment is left over");
    fill(&store, 30..60);
    disk.begin(Fault::FailedRemove);
    store.enforce_retention(0);
    disk.heal();
    store.enforce_retention(0);
    let present = numbers(&store, "T", 0);
    let active = store.written() % SEGMENT;
    drop(store);
    let store = open(&memory);
    assert_eq!(store.opened().scanned, active, "only the last segment is scanned");
    assert_eq!(numbers(&store, "T", 0), present);
}

#[test]
fn stale_index_file_of_a_restored_log_is_ignored() {
    let (disk, _) = disks();
    let store = open(&disk);
    fill(&store, 0..100);
    store.enforce_retention(0);
    drop(store);
    for base in
        disk.list(Path::new("/s/commitlog")).unwrap().iter().filter_map(|n| n.parse().ok()).filter(|b| *b > 0)
    {
        disk.remove(&log(base)).unwrap();
        // With their checksums the segments would count as lost, and be repaired.
        disk.remove(Path::new(&format!("/s/checksums/{base:020}.log"))).unwrap();
    }
    let kept = numbers(&open(&disk), "T", 0).len() as u64;
    let store = open(&disk);
    (kept..kept + 100).for_each(|n| _ = append(&store, "T", 0, &numbered(n, 200), 1).unwrap());
    drop(store);
    assert_eq!(numbers(&open(&disk), "T", 0), (0..kept + 100).collect::<Vec<_>>());
}

#[test]
fn old_index_restored_by_power_loss_does_not_affect_a_recreated_topic() {
    let (disk, _) = disks();
    let store = open(&disk);
    fill(&store, 0..30);
    store.enforce_retention(0);
    let old = read_all(&disk, &index(0)).unwrap().unwrap();
    store.delete_topic("T").unwrap();
    let later = 1000 + config().retention.reserved_ms + 1;
    for n in 60..140 {
        let time = if n < 100 { 1000 } else { later };
        append(&store, if n < 130 { "V" } else { "T" }, 0, &numbered(n, 308), time).unwrap();
    }
    store.enforce_retention(later + 1);
    assert!(store.begin() > 0 && disk.open(&index(0), Create::No).is_err());
    // This prunes the deletion of T, whose old records have all expired.
    store.delete_topic("U").unwrap();
    drop(store);
    disk.open(&index(0), Create::Fresh).unwrap().write_at(&old, 0).unwrap();
    let store = open(&disk);
    assert_eq!(numbers(&store, "T", 0), (130..140).collect::<Vec<_>>());
    assert_eq!(append(&store, "T", 0, &numbered(140, 10), later).unwrap().queue_offset, 10);
}

#[test]
fn store_opens_and_serves_reads_on_a_full_disk() {
    let (_, disk) = disks();
    let store = open(&disk);
    fill(&store, 0..30);
    drop(store);
    disk.begin(Fault::NoSpace);
    let store = open(&disk);
    assert_eq!(numbers(&store, "T", 0), (0..30).collect::<Vec<_>>());
    assert!(matches!(append(&store, "T", 0, b"refused!", 1), Err(AppendError::Full(_))));
    disk.heal();
    fill(&store, 30..60);
    assert_eq!(numbers(&store, "T", 0), (0..60).collect::<Vec<_>>());
}

#[test]
fn a_failed_sync_anywhere_stops_the_store() {
    type Act = fn(&Store);
    let acts: [(&str, Act); 4] = [
        ("flush", |s| s.flush_now()),
        ("seal", |s| s.enforce_retention(0)),
        ("close", |s| s.close()),
        ("delete", |s| _ = s.delete_topic("T")),
    ];
    for (what, act) in acts {
        let (_, disk) = disks();
        let store = open(&disk);
        fill(&store, 0..30);
        let flushed = store.flushed_offset();
        // A deletion first seals (12 operations), then writes `dropped.json` and its copy. Those file syncs may fail
        // without stopping the store; the directory sync may not.
        if what == "delete" {
            disk.die_after(20);
        } else {
            disk.begin(Fault::FailedSync);
        }
        act(&store);
        disk.heal();
        assert!(store.stopped().borrow().is_some(), "{what}");
        store.flush_now();
        store.enforce_retention(0);
        store.close();
        assert_eq!(store.flushed_offset(), flushed, "{what}: no second try");
    }
}

#[test]
fn failed_directory_sync_during_a_roll_stops_the_store() {
    let (_, disk) = disks();
    let store = open(&disk);
    fill(&store, 0..18);
    // Let the segment's open, allocate and sync and the checksum file's open succeed, so that the directory sync fails.
    disk.die_after(4);
    while append(&store, "T", 0, &numbered(0, 308), 1).is_ok() {
        disk.die_after(4);
    }
    assert!(store.stopped().borrow().is_some());
}

#[test]
fn corrupt_index_entry_is_an_error_not_a_huge_allocation() {
    let (disk, _) = disks();
    let store = open(&disk);
    fill(&store, 0..30);
    store.enforce_retention(0);
    drop(store);
    // Older releases have no checksum files.
    disk.remove(Path::new("/s/checksums/00000000000000000000.idx")).unwrap();
    let store = open(&disk);
    let mut at = [0; 8];
    disk.open(&index(0), Create::No).unwrap().read_at(&mut at, 48).unwrap();
    let entries_at = u64::from_be_bytes(at);
    for (field, bytes) in [(8, &[0xFF; 4][..]), (0, &[0xFF; 8][..]), (7, &[1][..])] {
        let mut good = vec![0; bytes.len()];
        disk.open(&index(0), Create::No).unwrap().read_at(&mut good, entries_at + field).unwrap();
        overwrite(&disk, &index(0), bytes, entries_at + field);
        let mut entries: Vec<Entry> = Vec::new();
        store.queue("T", 0).unwrap().entries(0, 2, true, &mut entries).unwrap();
        for wait in [true, false] {
            let mut out = Vec::new();
            let read = store.read_entries(&entries, wait, &mut out);
            assert!(matches!(read, Err(ReadError::Io { .. } | ReadError::Outside { .. })), "{read:?}");
            assert!(out.is_empty());
        }
        overwrite(&disk, &index(0), &good, entries_at + field);
    }
    assert_eq!(content(&store, "T", 0).len(), 30);
}

#[test]
fn segment_size_above_32_bits_is_rejected() {
    let (disk, _) = disks();
    let too_large = StoreConfig { segment_bytes: 1 << 32, ..config() };
    let Err(OpenError::Io(e)) = Store::open(too_large, Arc::new(disk)) else { panic!() };
    assert_eq!(e.kind(), std::io::ErrorKind::InvalidInput);
}

#[test]
fn rejected_messages_of_a_deleted_topic_do_not_reappear_in_the_new_one() {
    // Another append overwrites them, but only a sync makes that durable.
    for (is_overwritten, power_loss) in [false, true].into_iter().flat_map(|o| (0..20).map(move |p| (o, p))) {
        let (memory, faulty) = disks();
        let store = open(&faulty);
        fill(&store, 0..2);
        let mut batch = Batch::default();
        (2..12).for_each(|n| push(&store, &mut batch, "T", 0, "key", &numbered(n, 308)));
        faulty.begin(Fault::ShortWrite);
        store.append(&mut batch, 1000).unwrap_err();
        faulty.heal();
        store.flush_now();
        if is_overwritten {
            append(&store, "other", 0, &numbered(0, 10), 1000).unwrap();
        }
        store.delete_topic("T").unwrap();
        drop(store);
        if power_loss > 0 {
            memory.lose_power(power_loss);
        }
        let stored = append(&open(&memory), "T", 0, &numbered(0, 10), 1000).unwrap();
        assert_eq!(stored.queue_offset, 0, "overwritten: {is_overwritten}, power loss {power_loss}");
    }
}
