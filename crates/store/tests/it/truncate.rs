//! Tests log truncation: the result must equal a log that never had the removed records, even after a crash midway.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use store::disk::faulty::{Fault, FaultyDisk};
use store::disk::memory::MemoryDisk;
use store::disk::real::RealDisk;
use store::disk::{Create, Disk, read_all};
use store::retention::RetentionPolicy;
use store::{Batch, ReadError, Store, StoreConfig, TruncateError};
use testkit::random::Random;

use crate::harness;
use crate::harness::{append, assert_same, copy_of, fill, numbered, numbers, push};

const SEGMENT: u64 = 8192;
/// Number of messages in a full test log.
const ALL: u64 = 120;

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

fn empty() -> (MemoryDisk, Arc<Store>) {
    let disk = MemoryDisk::new(1 << 26);
    let store = open(&disk);
    (disk, store)
}

/// Appends messages alternately to two queues, leaving sealed segments, complete unsealed ones and a partial one.
fn populate(store: &Store, messages: u64) {
    for n in 0..messages {
        append(store, "T", n as u32 % 2, &numbered(n, 308), 1000 + n as i64).unwrap();
        if n == 70 {
            store.enforce_retention(0);
        }
    }
}

/// Returns the end of a log that [`populate`] has filled with `messages` messages.
fn end_of(messages: u64) -> u64 {
    let (_, store) = empty();
    populate(&store, messages);
    store.written()
}

fn all_numbers(store: &Store) -> Vec<u64> {
    let mut all = [numbers(store, "T", 0), numbers(store, "T", 1)].concat();
    all.sort_unstable();
    all
}

#[test]
fn truncated_log_equals_one_that_never_had_the_rest() {
    for kept in (0..ALL).step_by(7).chain([1, 17, 18, 19, 20, ALL - 1]) {
        let (disk, store) = empty();
        let (other_disk, other) = empty();
        populate(&store, ALL);
        populate(&other, kept);
        store.flush_now();
        let changed = store.truncate(other.written()).unwrap();
        assert_eq!(changed.len(), if kept == ALL - 1 { 1 } else { 2 }, "changed queues must be returned");
        let check = |store: &Store, other: &Store| {
            assert_same((other, &other_disk), (store, &disk));
            assert_eq!(store.last_store_time(), other.last_store_time());
            assert_eq!(store.last_record().unwrap(), other.last_record().unwrap());
            let late = |store: &Store| store.offset_at_or_after(&store.queue("T", 0).unwrap(), i64::MAX);
            assert!(kept == 0 || late(store).unwrap() == late(other).unwrap());
            let gone = store.find_by_key("T", &format!("{:08}", ALL - 1), 0..=i64::MAX, 9).unwrap();
            assert!(gone.is_empty(), "{kept}: found the key of a truncated record");
        };
        check(&store, &other);
        assert!(store.flushed_offset() <= store.written());
        drop(store);
        let store = open(&disk);
        check(&store, &other);
        for store in [&store, &other] {
            fill(store, 1000..1060);
        }
        check(&store, &other);
        store.close();
        drop(store);
        check(&open(&disk), &other);
    }
}

#[test]
fn appends_continue_after_truncation_without_a_restart() {
    for kept in [10, 40, ALL - 5] {
        let (disk, store) = empty();
        let (other_disk, other) = empty();
        populate(&store, ALL);
        populate(&other, kept);
        // A batch prepared before the truncation gets its offsets after it.
        let mut batch = Batch::default();
        push(&store, &mut batch, "T", 0, "00005000", &numbered(5000, 100));
        let old_end = store.written();
        store.truncate(other.written()).unwrap();
        let end = store.append(&mut batch, 9000).unwrap();
        append(&other, "T", 0, &numbered(5000, 100), 9000).unwrap();
        assert!(end < old_end && batch.stored(0).is_some());
        for store in [&store, &other] {
            fill(store, 1000..1060);
            store.enforce_retention(0);
        }
        assert_same((&other, &other_disk), (&store, &disk));
        store.flush_now();
        assert_eq!(store.flushed_offset(), store.written());
        drop(store);
        disk.lose_power(kept);
        assert_same((&other, &other_disk), (&open(&disk), &disk));
    }
}

#[test]
fn crash_during_truncation_leaves_a_longer_log_and_a_retry_succeeds() {
    for kept in [ALL - 2, 30] {
        let to = end_of(kept);
        for changes in 0.. {
            let mut done = false;
            for power in 0..6 {
                let what = format!("{kept} kept, dead after {changes} changes, power {power}");
                let (memory, disk) = disks();
                let store = open(&disk);
                populate(&store, ALL);
                store.flush_now();
                disk.die_after(changes);
                done = store.truncate(to).is_ok();
                drop(store);
                if power > 0 {
                    memory.lose_power(changes * 31 + power);
                }
                let store = open(&memory);
                let present = all_numbers(&store);
                assert!(present.len() as u64 >= kept && store.written() >= to, "{what}");
                assert_eq!(present, (0..present.len() as u64).collect::<Vec<_>>(), "{what}");
                store.truncate(to).unwrap_or_else(|e| panic!("{what}: {e}"));
                // Same size as the removed record, so that the old record after it would line up.
                append(&store, "T", 0, &numbered(1000, 308), 1000).unwrap();
                drop(store);
                let expected: Vec<_> = (0..kept).chain([1000]).collect();
                assert_eq!(all_numbers(&open(&memory)), expected, "{what}: truncated records reappeared");
            }
            if done {
                assert!(changes >= 3, "{changes}");
                break;
            }
        }
    }
}

#[test]
fn early_truncation_failure_changes_nothing_and_a_late_one_stops_the_store() {
    let to = end_of(30);
    let (_, disk) = disks();
    let store = open(&disk);
    populate(&store, ALL);
    disk.begin(Fault::NoSpace);
    // The segment's index file covers more than `to`, and its replacement cannot be written.
    assert!(matches!(store.truncate(to), Err(TruncateError::Io(_))));
    disk.heal();
    assert_eq!(*store.stopped().borrow(), None);
    assert_eq!(all_numbers(&store), (0..ALL).collect::<Vec<_>>());
    disk.begin(Fault::FailedRemove);
    assert!(store.truncate(to).is_err());
    assert!(store.stopped().borrow().is_some());
    assert!(append(&store, "T", 0, &numbered(0, 10), 1).is_err());
}

#[test]
fn offset_inside_a_record_or_outside_the_log_is_rejected() {
    let (disk, store) = empty();
    populate(&store, ALL);
    let (first, last) = (end_of(30), end_of(ALL - 1));
    for before in [first, last] {
        for to in [before + 1, before + 7, before + 8, before + 300] {
            let result = store.truncate(to);
            assert!(
                matches!(result, Err(TruncateError::InRecord { before: b, .. }) if b == before),
                "{result:?}"
            );
        }
    }
    // The blank that ends a segment.
    let blank = (1..).map(end_of).take_while(|end| *end < SEGMENT).last().unwrap();
    assert!(
        matches!(store.truncate(SEGMENT - 1), Err(TruncateError::InRecord { before, .. }) if before == blank)
    );
    let end = store.written();
    assert!(matches!(store.truncate(end + 1), Err(TruncateError::Outside { .. })));
    assert_eq!(store.truncate(end).unwrap().len(), 0);
    assert_eq!(all_numbers(&store), (0..ALL).collect::<Vec<_>>());
    store.close();
    assert!(store.truncate(first).is_err());
    drop(store);
    let store = open(&disk);
    store.reset(10 * SEGMENT).unwrap();
    assert!(matches!(store.truncate(first), Err(TruncateError::Outside { .. })));
}

#[test]
fn idle_queue_keeps_its_offset_when_its_only_index_file_is_shortened() {
    let (disk, store) = empty();
    append(&store, "idle", 0, &numbered(0, 10), 1000).unwrap();
    populate(&store, ALL);
    store.enforce_retention(config().retention.reserved_ms + 5000 + 4 * 3_600_000);
    assert!(store.begin() > 0 && store.queue("idle", 0).unwrap().bounds() == (1, 1));
    store.close();
    drop(store);
    // Older releases kept only the last segment's index file, written at close.
    let store = open(&disk);
    disk.remove(Path::new(&format!("/s/index/{:020}.idx", store.begin() - SEGMENT))).unwrap();
    let names = disk.list(Path::new("/s/index")).unwrap();
    assert_eq!(names, [format!("{:020}.idx", store.begin())]);
    store.truncate(store.begin()).unwrap();
    drop(store);
    let store = open(&disk);
    assert_eq!((store.is_empty_log(), store.queue("idle", 0).unwrap().bounds()), (true, (1, 1)));
    let next = store.queue("T", 0).unwrap().next();
    assert_eq!(append(&store, "T", 0, &numbered(0, 10), 1).unwrap().queue_offset, next);
}

#[test]
fn truncation_undoes_only_later_deletions() {
    for restarts in [false, true] {
        let (disk, store) = empty();
        append(&store, "gone", 0, &numbered(0, 10), 1000).unwrap();
        store.delete_topic("gone").unwrap();
        let gone = store.dropped();
        populate(&store, 60);
        let to = store.written();
        fill(&store, 60..100);
        // These segments are complete but unsealed, so their index is only in memory.
        store.delete_topic("T").unwrap();
        fill(&store, 200..230);
        store.enforce_retention(0);
        let store = if restarts { open(&copy_of(&disk)) } else { store };
        assert_eq!(all_numbers(&store), (200..230).collect::<Vec<_>>());
        store.truncate(to).unwrap();
        assert_eq!(all_numbers(&store), (0..60).collect::<Vec<_>>());
        assert_eq!(store.dropped(), gone);
        assert!(store.queue("gone", 0).is_none_or(|queue| queue.next() == 0));
        // A deletion announced for an offset that the log never reaches.
        store.drop_topic_at("T", to + 5000).unwrap();
        assert_eq!(all_numbers(&store), [0; 0]);
        store.truncate(to).unwrap();
        assert_eq!((all_numbers(&store), store.dropped()), ((0..60).collect(), gone));
    }
}

#[test]
fn deletion_at_the_truncation_offset_can_be_undone() {
    let (_, store) = empty();
    fill(&store, 0..10);
    let to = store.written();
    store.delete_topic("T").unwrap();
    append(&store, "changes", 0, &numbered(0, 10), 5000).unwrap();
    store.truncate_undoing(to, to).unwrap();
    assert_eq!(all_numbers(&store), (0..10).collect::<Vec<_>>());
}

#[test]
fn deletion_ahead_of_the_log_does_not_cover_appends_after_a_promotion() {
    let (disk, store) = empty();
    fill(&store, 0..10);
    store.drop_topic_at("T", store.written() + 5000).unwrap();
    store.clamp_deletions().unwrap();
    fill(&store, 10..20);
    assert_eq!(all_numbers(&open(&copy_of(&disk))), (10..20).collect::<Vec<_>>());
}

#[test]
fn reads_during_truncation_return_whole_records_or_outside() {
    let dir = tempfile::tempdir().unwrap();
    let config = StoreConfig { segment_bytes: 64 << 10, cache_bytes: 0, ..StoreConfig::new(dir.path()) };
    let store = Store::open(config, Arc::new(RealDisk)).unwrap();
    store.set_retention(crate::harness::keep_everything());
    store.start().unwrap();
    let done = AtomicBool::new(false);
    thread::scope(|scope| {
        for wait in [true, false] {
            let (store, done) = (&store, &done);
            scope.spawn(move || {
                while !done.load(Ordering::Acquire) {
                    let Some(queue) = store.queue("T", 0) else { continue };
                    let (mut entries, mut out) = (Vec::new(), Vec::new());
                    let (_, end) = queue.bounds();
                    queue.entries(end.saturating_sub(40), 40, true, &mut entries).unwrap();
                    match store.read_entries(&entries, wait, &mut out) {
                        Ok(()) | Err(ReadError::Outside { .. } | ReadError::WouldBlock) => {}
                        Err(e) => panic!("{e}"),
                    }
                    out.clear();
                    match store.read_log(store.written() / 2, 30_000, true, &mut out) {
                        Ok(_) | Err(ReadError::Outside { .. }) => {}
                        Err(e) => panic!("{e}"),
                    }
                }
            });
        }
        let mut random = Random::new(3);
        let mut ends = vec![0];
        for _ in 0..100 {
            for _ in 0..random.below(120) {
                let stored = append(&store, "T", 0, &numbered(ends.len() as u64, 1000), 1).unwrap();
                assert_eq!(stored.queue_offset, ends.len() as u64 - 1);
                ends.push(stored.physical + stored.size as u64);
            }
            let kept = ends.len() - (random.below(ends.len().min(100) as u64) as usize);
            ends.truncate(kept);
            store.truncate(ends[kept - 1]).unwrap();
        }
        done.store(true, Ordering::Release);
        assert_eq!(numbers(&store, "T", 0), (1..ends.len() as u64).collect::<Vec<_>>());
    });
    store.close();
    assert_eq!(*store.stopped().borrow(), None);
}

#[test]
fn spare_segment_leaves_no_gap_after_truncation() {
    let (disk, store) = empty();
    populate(&store, ALL);
    let ahead = Path::new("/s/commitlog").join(format!("{:020}", (store.written() / SEGMENT + 1) * SEGMENT));
    disk.open(&ahead, Create::Fresh).unwrap().allocate(SEGMENT).unwrap();
    store.truncate(end_of(30)).unwrap();
    fill(&store, 1000..1100);
    drop(store);
    assert_eq!(all_numbers(&open(&disk)).len(), 130);
}

#[test]
fn undone_deletion_restores_messages_whose_index_was_rewritten() {
    let (disk, store) = empty();
    fill(&store, 0..1);
    let early = store.written();
    fill(&store, 1..40);
    let to = store.written();
    fill(&store, 40..41);
    store.delete_topic("T").unwrap();
    store.drop_topic_at("Other", early).unwrap();
    store.close();
    drop(store);
    let store = open(&disk);
    assert_eq!(store.opened().scanned, 0, "while the deletion is in effect, the index files are used");
    store.truncate(to).unwrap();
    assert_eq!(numbers(&store, "T", 0), Vec::from_iter(0..40));
    assert_eq!(numbers(&open(&copy_of(&disk)), "T", 0), Vec::from_iter(0..40), "after a kill");
    store.close();
    drop(store);
    let store = open(&disk);
    assert_eq!((store.opened().scanned, numbers(&store, "T", 0)), (0, Vec::from_iter(0..40)));
}

#[test]
fn undone_deletion_restores_messages_replicated_after_it() {
    let (_, master) = empty();
    populate(&master, ALL);
    let (_, store) = empty();
    store.drop_topic_at("T", master.written() + 1).unwrap();
    harness::follow(&master, &store, &mut Random::new(1)).unwrap();
    store.enforce_retention(0);
    assert_eq!(all_numbers(&store), [0; 0]);
    store.truncate(master.written()).unwrap();
    assert_eq!(all_numbers(&store), Vec::from_iter(0..ALL));
}

/// Creates a store in which the only message of topic `idle` has expired with the first segment, and the second segment
/// is sealed.
fn with_an_idle_queue(disk: &MemoryDisk, before_the_second: impl FnOnce(&Store)) -> Arc<Store> {
    let retention =
        RetentionPolicy { reserved_ms: 1000, delete_hours: (0..24).collect(), ..Default::default() };
    let store = Store::open(StoreConfig { retention, ..config() }, Arc::new(disk.clone())).unwrap();
    let fill_to = |end, time| {
        while store.written() < end {
            append(&store, "filler", 0, &numbered(0, 308), time).unwrap();
        }
        store.enforce_retention(5000);
    };
    append(&store, "idle", 0, b"", 0).unwrap();
    fill_to(SEGMENT, 0);
    before_the_second(&store);
    fill_to(2 * SEGMENT, 5000);
    assert_eq!(store.begin(), SEGMENT);
    store
}

#[test]
fn an_idle_queue_keeps_its_next_offset_when_a_deletion_is_undone() {
    // Older releases removed the index file of an expired segment.
    for (deleted, has_expired_index) in [("idle", true), ("other", false)] {
        let disk = MemoryDisk::new(1 << 26);
        let store =
            with_an_idle_queue(&disk, |store| _ = store.drop_topic_at(deleted, 10 * SEGMENT).unwrap());
        if !has_expired_index {
            disk.remove(Path::new(&format!("/s/index/{:020}.idx", 0))).unwrap();
        }
        store.truncate(store.written()).unwrap();
        assert_eq!(store.queue("idle", 0).map(|queue| queue.next()), Some(1), "{deleted} was deleted");
    }
}

#[test]
fn an_idle_queue_keeps_its_next_offset_after_a_kill_while_the_oldest_index_file_is_rewritten() {
    let disk = MemoryDisk::new(1 << 26);
    let store = with_an_idle_queue(&disk, |_| ());
    store.drop_topic_at("other", SEGMENT).unwrap();
    assert_eq!(open(&copy_of(&disk)).queue("idle", 0).map(|queue| queue.next()), Some(1));
}

/// The deletion is removed before the log is truncated. A restart in between attributes the messages of both topics to
/// one.
#[test]
fn kill_while_undoing_the_deletion_of_a_recreated_topic_leaves_no_trace_of_it() {
    // The truncation point is in the segment with the old topic's messages, or in one without any.
    for (fillers, changes) in
        [0, 30].into_iter().flat_map(|fillers| (0..40).map(move |changes| (fillers, changes)))
    {
        let (_, disk) = disks();
        let store = open(&disk);
        let send = |topic, n: u64, len| _ = append(&store, topic, 0, &numbered(n, len), 1).unwrap();
        (0..2).for_each(|n| send("T", n, 10));
        (0..fillers).for_each(|n| send("filler", n, 308));
        let to = store.written();
        (0..25).for_each(|n| send("filler", n, 308));
        store.delete_topic("T").unwrap();
        (100..140).for_each(|n| send("T", n, 308));
        store.close();
        drop(store);
        let store = open(&disk);
        disk.die_after(changes);
        let _ = store.truncate(to);
        drop(store);
        disk.heal();
        let store = open(&disk);
        store.enforce_retention(0);
        store.truncate(to).unwrap();
        let found = (numbers(&store, "T", 0), store.queue("T", 0).unwrap().next());
        assert_eq!(found, (vec![0, 1], 2), "{fillers} fillers, after {changes} changes");
    }
}

/// Retention relies on the index files. With one that was shortened, idle queues would lose their next offsets.
#[test]
fn truncation_failure_after_shortening_an_index_file_stops_the_store() {
    for changes in 0..12 {
        let (memory, disk) = disks();
        let store = open(&disk);
        populate(&store, ALL);
        store.delete_topic("Other").unwrap();
        let index = || read_all(&memory, Path::new(&format!("/s/index/{:020}.idx", 0))).unwrap().unwrap();
        let before = index();
        disk.die_after(changes);
        store.truncate(end_of(3)).unwrap_err();
        assert!(index() == before || store.stopped().borrow().is_some(), "after {changes} changes");
    }
}

#[test]
fn kill_during_truncation_leaves_no_gap_before_the_spare() {
    for changes in 0..8 {
        let disk = FaultyDisk::new(Arc::new(MemoryDisk::new(1 << 30)));
        let store = open(&disk);
        fill(&store, 0..2);
        let to = store.written();
        fill(&store, 2..4);
        let spare = format!("/s/commitlog/{SEGMENT:020}");
        disk.open(Path::new(&spare), Create::Fresh).unwrap().allocate(SEGMENT).unwrap();
        disk.die_after(changes);
        let _ = store.truncate(to);
        drop(store);
        disk.heal();
        assert!(numbers(&open(&disk), "T", 0).starts_with(&[0, 1]), "after {changes} changes");
    }
}
