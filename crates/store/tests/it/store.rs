//! Tests the store's basic guarantees on the in-memory disk: appended records remain readable and ordered after a
//! shutdown, kill or power loss.

use std::path::Path;
use std::sync::Arc;

use protocol::message::{Decoded, NewRecord, decode};
use store::disk::faulty::{Fault, FaultyDisk};
use store::disk::memory::MemoryDisk;
use store::disk::{Create, Disk};
use store::index::keys;
use store::{AppendError, Batch, Entry, OpenError, Store, StoreConfig};
use testkit::campaign::Seeds;

const SEGMENT: u64 = 8192;

fn config() -> StoreConfig {
    StoreConfig { segment_bytes: SEGMENT, max_record_bytes: 4096, ..StoreConfig::new("/s") }
}

fn open(disk: &(impl Disk + Clone + 'static)) -> Arc<Store> {
    Store::open(config(), Arc::new(disk.clone())).unwrap()
}

/// Appends one record and returns its queue offset.
fn append(store: &Store, topic: &str, queue: u32, body: &[u8], time: i64) -> Result<u64, AppendError> {
    append_all(store, topic, queue, &[body], time).map(|o| o[0])
}

fn append_all(
    store: &Store,
    topic: &str,
    queue: u32,
    bodies: &[&[u8]],
    time: i64,
) -> Result<Vec<u64>, AppendError> {
    let mut batch = Batch::default();
    for body in bodies {
        let properties = format!("UNIQ_KEY\u{1}{}\u{2}", String::from_utf8_lossy(&body[..body.len().min(8)]));
        let key = keys::hash(topic, &String::from_utf8_lossy(&body[..body.len().min(8)]));
        let record = NewRecord { properties: &properties, ..NewRecord::of(topic, queue as i32, body) };
        batch.push(store.queue_or_create(topic, queue).unwrap(), &record, 7, [key].into_iter());
    }
    store.append(&mut batch, time)?;
    Ok((0..bodies.len()).map(|i| batch.stored(i).unwrap().queue_offset).collect())
}

/// Returns all bodies of a queue, and asserts that its offsets are contiguous.
fn bodies(store: &Store, topic: &str, queue: u32) -> Vec<Vec<u8>> {
    let Some(q) = store.queue(topic, queue) else { return Vec::new() };
    let (min, max) = q.bounds();
    let mut entries: Vec<Entry> = Vec::new();
    q.entries(min, usize::MAX, true, &mut entries).unwrap();
    assert_eq!(entries.iter().map(|e| e.queue_offset).collect::<Vec<_>>(), (min..max).collect::<Vec<_>>());
    entries
        .iter()
        .map(|e| {
            for wait in [true, false] {
                let mut bytes = Vec::new();
                store.read_entries(&[*e], wait, &mut bytes).unwrap();
                let Decoded::Record(r) = decode(&bytes, 1 << 20) else { panic!("not a record") };
                assert_eq!((r.queue_offset as u64, r.physical_offset as u64), (e.queue_offset, e.physical));
                assert!(r.intact());
                if wait {
                    continue;
                }
                return r.body.to_vec();
            }
            unreachable!()
        })
        .collect()
}

fn numbered(range: std::ops::Range<usize>) -> Vec<Vec<u8>> {
    range.map(|i| format!("{i:08}{}", "x".repeat(300)).into_bytes()).collect()
}

fn fill(store: &Store, range: std::ops::Range<usize>) {
    for body in numbered(range) {
        append(store, "T", 0, &body, 1000).unwrap();
    }
}

#[test]
fn records_are_read_from_cache_file_and_sealed_index() {
    let disk = MemoryDisk::new(1 << 24);
    let store = open(&disk);
    fill(&store, 0..100);
    assert_eq!(bodies(&store, "T", 0), numbered(0..100));
    store.enforce_retention(0);
    assert_eq!(bodies(&store, "T", 0), numbered(0..100), "after sealing");
    assert!(disk.list(Path::new("/s/index")).unwrap().len() >= 4);
}

#[test]
fn batch_of_an_earlier_role_generation_is_rejected() {
    let store = open(&MemoryDisk::new(1 << 24));
    append(&store, "T", 0, b"in time", 1).unwrap();
    store.end_role_generation();
    assert!(matches!(append(&store, "T", 0, b"late", 1), Err(AppendError::RoleChanged)));
    store.reset(0).unwrap();
    assert!(
        matches!(append(&store, "T", 0, b"late", 1), Err(AppendError::RoleChanged)),
        "a reset keeps the role generation"
    );
    assert_eq!(store.written(), 0);
}

#[test]
fn a_batch_may_span_segments_and_keeps_its_order() {
    let store = open(&MemoryDisk::new(1 << 24));
    let all = numbered(0..60);
    let slices: Vec<&[u8]> = all.iter().map(|b| b.as_slice()).collect();
    assert_eq!(append_all(&store, "T", 3, &slices, 5).unwrap(), (0..60).collect::<Vec<_>>());
    assert_eq!(bodies(&store, "T", 3), all);
}

#[test]
fn a_killed_process_loses_nothing_and_only_the_last_segment_is_scanned() {
    let disk = MemoryDisk::new(1 << 24);
    let store = open(&disk);
    fill(&store, 0..100);
    store.enforce_retention(0);
    append(&store, "U", 5, b"other", 1).unwrap();
    drop(store);
    let store = open(&disk);
    assert!(store.opened().scanned <= SEGMENT, "scanned {}", store.opened().scanned);
    assert_eq!(bodies(&store, "T", 0), numbered(0..100));
    assert_eq!(append(&store, "T", 0, b"next", 1).unwrap(), 100);
    assert_eq!(append(&store, "U", 5, b"next", 1).unwrap(), 1);
}

#[test]
fn a_closed_store_is_opened_without_a_scan() {
    let disk = MemoryDisk::new(1 << 24);
    for round in 0..5 {
        let store = open(&disk);
        assert_eq!(store.opened().scanned, 0);
        fill(&store, round * 7..round * 7 + 7);
        store.close();
        assert!(matches!(append(&store, "T", 0, b"late", 1), Err(AppendError::Stopped(_))));
    }
    let store = open(&disk);
    assert_eq!(bodies(&store, "T", 0), numbered(0..35));
    assert_eq!(store.find_by_key("T", "00000003", 0..=i64::MAX, 10).unwrap().len(), 1);
}

#[test]
fn power_loss_discards_only_unflushed_data() {
    Seeds::new(0..200, 5_000).run(|seed| {
        let disk = MemoryDisk::new(1 << 24);
        let store = open(&disk);
        fill(&store, 0..30 + seed as usize % 20);
        store.flush_now();
        let flushed_count = 30 + seed as usize % 20;
        fill(&store, flushed_count..flushed_count + 40);
        if seed % 3 == 0 {
            store.enforce_retention(0);
        }
        drop(store);
        disk.lose_power(seed.wrapping_mul(7919).wrapping_add(1));
        let store = open(&disk);
        let present = bodies(&store, "T", 0);
        assert!(present.len() >= flushed_count, "seed {seed}: {} of {flushed_count}", present.len());
        assert_eq!(present, numbered(0..present.len()), "seed {seed}");
        assert_eq!(append(&store, "T", 0, b"next", 1).unwrap(), present.len() as u64);
        drop(store);
        let store = open(&disk);
        assert_eq!(bodies(&store, "T", 0).len(), present.len() + 1, "seed {seed}: nothing stale came back");
    });
}

#[test]
fn torn_tail_is_truncated_at_the_first_damaged_record() {
    let disk = MemoryDisk::new(1 << 24);
    let store = open(&disk);
    fill(&store, 0..10);
    let mut entries = Vec::new();
    store.queue("T", 0).unwrap().entries(6, 1, false, &mut entries).unwrap();
    drop(store);
    let file = disk.open(Path::new("/s/commitlog/00000000000000000000"), Create::No).unwrap();
    file.write_at(b"!", entries[0].physical + 100).unwrap();
    let store = open(&disk);
    assert_eq!(bodies(&store, "T", 0), numbered(0..6));
    fill(&store, 6..8);
    drop(store);
    assert_eq!(bodies(&open(&disk), "T", 0), numbered(0..8), "truncated records must not reappear");
}

#[test]
fn a_damaged_or_missing_index_file_is_rebuilt_from_the_log() {
    let disk = MemoryDisk::new(1 << 24);
    let store = open(&disk);
    fill(&store, 0..100);
    store.close();
    drop(store);
    let names = disk.list(Path::new("/s/index")).unwrap();
    disk.remove(&Path::new("/s/index").join(&names[0])).unwrap();
    disk.open(&Path::new("/s/index").join(&names[2]), Create::No).unwrap().write_at(b"#", 20).unwrap();
    let store = open(&disk);
    assert_eq!(bodies(&store, "T", 0), numbered(0..100));
    drop(store);
    assert_eq!(open(&disk).opened().scanned, 0, "rebuilt indexes are sealed again");
}

#[test]
fn retention_never_moves_the_next_offset_of_a_queue_back() {
    let disk = MemoryDisk::new(1 << 24);
    let store = open(&disk);
    append(&store, "idle", 2, b"only one", 1000).unwrap();
    fill(&store, 0..100);
    let day = 86_400_000 * 30 + 4 * 3_600_000;
    store.enforce_retention(day);
    store.enforce_retention(day);
    assert_eq!(store.queue("idle", 2).unwrap().bounds(), (1, 1));
    let (min, max) = store.queue("T", 0).unwrap().bounds();
    assert!(min > 0 && max == 100, "{min} {max}");
    assert!(store.read_record(0).is_err());
    drop(store);
    let store = open(&disk);
    assert_eq!(append(&store, "idle", 2, b"second", 1).unwrap(), 1);
    assert_eq!(bodies(&store, "T", 0), numbered(min as usize..100));
}

#[test]
fn held_segments_do_not_expire_and_can_be_scanned_from_an_offset() {
    let disk = MemoryDisk::new(1 << 24);
    let store = open(&disk);
    fill(&store, 0..60);
    let all = |from: u64| {
        let mut seen = Vec::new();
        store.records_from(from, &mut |r| seen.push((r.physical_offset as u64, r.queue_offset))).unwrap();
        seen
    };
    let every = all(0);
    assert_eq!(every.iter().map(|(_, offset)| *offset).collect::<Vec<_>>(), (0..60).collect::<Vec<_>>());
    let (held, offset) = every[40];
    assert_eq!(all(held), every[40..]);
    let day = 86_400_000 * 30 + 4 * 3_600_000;
    store.hold_from(held);
    store.enforce_retention(day);
    assert!(store.begin() > 0 && store.begin() <= held, "{} is held", store.begin());
    assert_eq!(all(held)[0], (held, offset));
    store.hold_from(u64::MAX);
    store.enforce_retention(day);
    assert!(store.begin() > held);
}

#[test]
fn a_deleted_topic_stays_deleted_and_a_new_one_of_its_name_begins_empty() {
    for (seal_before, seal_after) in [(false, false), (true, false), (false, true), (true, true)] {
        let disk = MemoryDisk::new(1 << 24);
        let store = open(&disk);
        fill(&store, 0..30);
        if seal_before {
            store.enforce_retention(0);
        }
        let old = store.queue("T", 0).unwrap();
        store.delete_topic("T").unwrap();
        assert!(store.queue("T", 0).is_none());
        assert!(old.is_removed());
        assert_eq!(append(&store, "T", 0, b"new", 1).unwrap(), 0);
        append(&store, "other", 0, b"x", 1).unwrap();
        if seal_after {
            store.close();
        }
        drop(store);
        let store = open(&disk);
        assert_eq!(bodies(&store, "T", 0), [b"new"], "{seal_before} {seal_after}");
        assert!(store.find_by_key("T", "00000003", 0..=i64::MAX, 10).unwrap().is_empty());
    }
}

#[test]
fn full_disk_rejects_writes_serves_reads_and_recovers() {
    let disk = MemoryDisk::new(3 * SEGMENT);
    let store = open(&disk);
    let mut n = 0;
    let error = loop {
        match append(&store, "T", 0, &numbered(n..n + 1)[0], 1) {
            Ok(offset) => assert_eq!(offset, n as u64),
            Err(e) => break e,
        }
        n += 1;
    };
    assert!(matches!(error, AppendError::Full(_)), "{error}");
    assert_eq!(bodies(&store, "T", 0), numbered(0..n));
    disk.set_capacity(1 << 24);
    store.enforce_retention(0);
    fill(&store, n..n + 50);
    assert_eq!(bodies(&store, "T", 0), numbered(0..n + 50));
}

#[test]
fn watermark_rejects_writes_before_the_disk_is_full() {
    let disk = MemoryDisk::new(20 * SEGMENT);
    let store = open(&disk);
    fill(&store, 0..20);
    disk.set_capacity(SEGMENT);
    store.enforce_retention(0);
    assert!(matches!(append(&store, "T", 0, b"x", 1), Err(AppendError::Full(_))));
    disk.set_capacity(1 << 24);
    store.enforce_retention(0);
    let next = store.queue("T", 0).unwrap().next();
    assert_eq!(append(&store, "T", 0, b"x", 1).unwrap(), next);
}

#[test]
fn only_removal_of_an_unexpired_segment_is_recorded_as_early() {
    for (now_ms, removed_at) in [(2_000, Some(2_000)), (365 * 86_400_000, None)] {
        let config = StoreConfig { space_bytes: Some(4 * SEGMENT), ..config() };
        let store = Store::open(config, Arc::new(MemoryDisk::new(1 << 26))).unwrap();
        for n in 0..200 {
            fill(&store, n..n + 1);
            store.enforce_retention(now_ms);
        }
        assert_eq!((store.begin() > 0, store.removed_early_ms()), (true, removed_at));
    }
}

#[test]
fn retention_enforces_the_space_quota() {
    let disk = MemoryDisk::new(1 << 26);
    let config = StoreConfig { space_bytes: Some(4 * SEGMENT), ..config() };
    let store = Store::open(config, Arc::new(disk.clone())).unwrap();
    for n in 0..200 {
        fill(&store, n..n + 1);
        store.enforce_retention(0);
        let names = disk.list(Path::new("/s/commitlog")).unwrap();
        assert!(names.len() <= 4, "{names:?}");
    }
    assert!(store.begin() > 0, "the oldest segment is still there");
}

#[test]
fn a_failed_write_leaves_no_trace_and_the_offsets_stay_dense() {
    for fault in [Fault::ShortWrite, Fault::NoSpace] {
        let memory = MemoryDisk::new(1 << 24);
        let disk = FaultyDisk::new(Arc::new(memory.clone()));
        let store = open(&disk);
        fill(&store, 0..3);
        disk.begin(fault);
        let all = numbered(3..6);
        let slices: Vec<&[u8]> = all.iter().map(|b| b.as_slice()).collect();
        assert!(append_all(&store, "T", 0, &slices, 1).is_err());
        assert!(append(&store, "T", 0, b"also refused", 1).is_err());
        disk.end(fault);
        assert_eq!(append(&store, "T", 0, &numbered(3..4)[0], 1).unwrap(), 3);
        drop(store);
        let store = open(&memory);
        assert_eq!(bodies(&store, "T", 0), numbered(0..4), "{fault:?}");
    }
}

#[test]
fn failed_sync_stops_the_store_and_keeps_the_flushed_offset() {
    let disk = FaultyDisk::new(Arc::new(MemoryDisk::new(1 << 24)));
    let store = open(&disk);
    fill(&store, 0..3);
    let before = store.flushed_offset();
    disk.begin(Fault::FailedSync);
    store.flush_now();
    disk.end(Fault::FailedSync);
    store.flush_now();
    assert_eq!(store.flushed_offset(), before);
    assert!(store.stopped().borrow().is_some());
    assert!(matches!(append(&store, "T", 0, b"x", 1), Err(AppendError::Stopped(_))));
}

#[test]
fn failed_index_rename_is_retried() {
    let disk = FaultyDisk::new(Arc::new(MemoryDisk::new(1 << 24)));
    let store = open(&disk);
    disk.begin(Fault::FailedRename);
    fill(&store, 0..60);
    store.enforce_retention(0);
    assert_eq!(bodies(&store, "T", 0), numbered(0..60));
    disk.end(Fault::FailedRename);
    store.enforce_retention(0);
    drop(store);
    assert_eq!(bodies(&open(&disk), "T", 0), numbered(0..60));
}

#[test]
fn uncached_reads_return_would_block_unless_waiting_is_allowed() {
    let disk = FaultyDisk::new(Arc::new(MemoryDisk::new(1 << 24)));
    let store = open(&disk);
    fill(&store, 0..5);
    store.close();
    drop(store);
    let store = open(&disk);
    disk.begin(Fault::ColdReads);
    let mut entries = Vec::new();
    store.queue("T", 0).unwrap().entries(0, 5, false, &mut entries).unwrap();
    let mut out = b"before".to_vec();
    assert!(matches!(store.read_entries(&entries, false, &mut out), Err(store::ReadError::WouldBlock)));
    assert_eq!(out, b"before");
    store.read_entries(&entries, true, &mut out).unwrap();
    assert!(out.len() > 5 * 300);
}

#[test]
fn two_stores_cannot_use_one_directory() {
    let disk = MemoryDisk::new(1 << 24);
    let store = open(&disk);
    assert!(matches!(Store::open(config(), Arc::new(disk.clone())), Err(OpenError::Locked(_))));
    drop(store);
    open(&disk);
}

#[test]
fn missing_segment_in_the_middle_is_reported() {
    let disk = MemoryDisk::new(1 << 24);
    let store = open(&disk);
    fill(&store, 0..100);
    drop(store);
    disk.remove(Path::new("/s/commitlog/00000000000000008192")).unwrap();
    let Err(OpenError::Gap { end, next }) = Store::open(config(), Arc::new(disk.clone())) else { panic!() };
    assert_eq!((end, next), (8192, 16384));
}

#[test]
fn offsets_are_found_by_store_time() {
    let store = open(&MemoryDisk::new(1 << 24));
    for i in 0..100 {
        append(&store, "T", 0, &numbered(i..i + 1)[0], 1000 + 10 * i as i64).unwrap();
    }
    store.enforce_retention(0);
    let queue = store.queue("T", 0).unwrap();
    for (ms, want) in [(0, 0), (1000, 0), (1001, 1), (1500, 50), (1495, 50), (1990, 99), (1991, 100)] {
        assert_eq!(store.offset_at_or_after(&queue, ms).unwrap(), want, "at {ms}");
    }
}

#[test]
fn store_times_do_not_decrease_with_the_clock() {
    let store = open(&MemoryDisk::new(1 << 24));
    append(&store, "T", 0, b"a", 500).unwrap();
    append(&store, "T", 0, b"b", 400).unwrap();
    assert_eq!(store.last_store_time(), 500);
}

#[test]
fn check_detects_damage() {
    let disk = MemoryDisk::new(1 << 24);
    let store = open(&disk);
    fill(&store, 0..100);
    store.close();
    drop(store);
    let healthy = store::check::check(&disk, Path::new("/s")).unwrap();
    assert_eq!(healthy.problems, Vec::<String>::new());
    assert_eq!(healthy.segments.iter().map(|s| s.records).sum::<u64>(), 100);
    let file = disk.open(Path::new("/s/commitlog/00000000000000000000"), Create::No).unwrap();
    file.write_at(b"!", 120).unwrap();
    assert_eq!(store::check::check(&disk, Path::new("/s")).unwrap().problems.len(), 1);
}

#[test]
fn recovery_reports_progress() {
    let disk = MemoryDisk::new(1 << 24);
    let steps = |disk: &MemoryDisk| {
        let steps = std::cell::Cell::new(0);
        let count = || steps.set(steps.get() + 1);
        Store::open_with_progress(config(), Arc::new(disk.clone()), &count).unwrap();
        steps.get()
    };
    let when_empty = steps(&disk);
    let store = open(&disk);
    fill(&store, 0..10);
    // Dropped without `close`, like a killed process, so recovery scans every record.
    drop(store);
    assert!(steps(&disk) >= when_empty + 10, "each record is a step");
}

#[test]
fn a_write_that_needs_new_pages_is_padded_to_a_folio_unless_that_is_switched_off() {
    for (prewrite_bytes, expected) in [(1 << 20, [0, 1]), (0, [1, 1])] {
        let disk = MemoryDisk::new(1 << 30);
        let config = StoreConfig { segment_bytes: 2 << 20, prewrite_bytes, ..StoreConfig::new("/s") };
        let store = Store::open(config, Arc::new(disk.clone())).unwrap();
        // Put markers on both sides of the folio's end, because zeros written over zeros are undetectable.
        let file = disk.open(Path::new("/s/commitlog/00000000000000000000"), Create::No).unwrap();
        let folio_end = (1 << 20) + (128 << 10);
        file.write_at(&[1, 1], folio_end - 1).unwrap();
        while store.written() <= folio_end - (64 << 10) {
            append(&store, "T", 0, &[b'x'; 5000], 1).unwrap();
        }
        let mut around = [9; 2];
        file.read_at(&mut around, folio_end - 1).unwrap();
        assert_eq!(around, expected, "flushPrewriteBytes={prewrite_bytes}");
    }
}

#[test]
fn zeros_are_written_ahead_only_while_small_flushes_are_waited_for() {
    const MIB: u64 = 1 << 20;
    // (stride, 50 kB records per flush, whether the flush is requested, whether zeros are expected)
    for case in [(MIB, 1, true, true), (MIB, 1, false, false), (MIB, 6, true, false), (0, 1, true, false)] {
        let (prewrite_bytes, group, is_awaited, expected) = case;
        let (disk, segment_bytes) = (MemoryDisk::new(1 << 30), MIB + MIB / 2);
        let config = StoreConfig { segment_bytes, prewrite_bytes, ..StoreConfig::new("/s") };
        let store = Store::open(config, Arc::new(disk.clone())).unwrap();
        // Put a marker, because zeros written over zeros are undetectable.
        let file = disk.open(Path::new("/s/commitlog/00000000000000000000"), Create::No).unwrap();
        file.write_at(&[1], segment_bytes - 1).unwrap();
        while store.written() < MIB {
            append_all(&store, "T", 0, &vec![&[b'x'; 50_000][..]; group], 1).unwrap();
            if is_awaited {
                store.request_flush(store.written());
            }
            store.flush_now();
        }
        let mut last = [9];
        file.read_at(&mut last, segment_bytes - 1).unwrap();
        assert_eq!((last == [0], file.len().unwrap()), (expected, segment_bytes), "{case:?}");
    }
}
