//! Tests replicated appends: a slave's store must have the same bytes, queues and keys as its master's.

use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use protocol::message::{self, MAGIC_BLANK, NewRecord};
use store::disk::faulty::{Fault, FaultyDisk};
use store::disk::memory::MemoryDisk;
use store::disk::{Disk, read_all};
use store::retention::RetentionPolicy;
use store::{AppendError, AppendLogError, LogRead, Queue, ReadError, Store, StoreConfig};
use testkit::random::Random;

use crate::harness;
use crate::harness::{TAGS_CODE, append, assert_same, content, copy_of, fill, follow, numbered, numbers};

const SEGMENT: u64 = 8192;

fn config() -> StoreConfig {
    let retention = RetentionPolicy { delete_hours: (0..24).collect(), ..Default::default() };
    StoreConfig { segment_bytes: SEGMENT, max_record_bytes: 4096, retention, ..StoreConfig::new("/s") }
}

fn open(disk: &(impl Disk + Clone + 'static)) -> Arc<Store> {
    Store::open(config(), Arc::new(disk.clone())).unwrap()
}

fn empty() -> (MemoryDisk, Arc<Store>) {
    let disk = MemoryDisk::new(1 << 26);
    let store = open(&disk);
    (disk, store)
}

/// Encodes a record with its offsets assigned.
fn record(topic: &str, queue_offset: u64, physical: u64, sys_flag: i32) -> Vec<u8> {
    record_of(topic, queue_offset, physical, sys_flag, b"00000000")
}

fn record_of(topic: &str, queue_offset: u64, physical: u64, sys_flag: i32, body: &[u8]) -> Vec<u8> {
    let record =
        NewRecord { sys_flag, properties: "KEYS\u{1}k\u{2}TAGS\u{1}a", ..NewRecord::of(topic, 0, body) };
    let mut bytes = Vec::new();
    record.encode(&mut bytes);
    message::assign(&mut bytes, queue_offset as i64, physical as i64, 1000);
    bytes
}

/// Encodes an end-of-segment blank, filled with `padding` after its header.
fn blank(size: u64, padding: u8) -> Vec<u8> {
    let mut bytes = vec![padding; size as usize];
    bytes[..4].copy_from_slice(&(size as u32).to_be_bytes());
    bytes[4..8].copy_from_slice(&MAGIC_BLANK.to_be_bytes());
    bytes
}

fn none(_: &Arc<Queue>, _: i64) {}

fn log(disk: &MemoryDisk, base: u64) -> Vec<u8> {
    read_all(disk, &Path::new("/s/commitlog").join(format!("{base:020}"))).unwrap().unwrap()
}

#[test]
fn slave_has_the_masters_bytes_queues_and_keys_and_notifies_every_message() {
    let (master_disk, master) = empty();
    let (disk, slave) = empty();
    let mut random = Random::new(1);
    for n in 0..300 {
        let len = if random.percent(10) { 3000 } else { random.below(500) };
        append(&master, ["A", "B"][n as usize % 2], n as u32 % 3, &numbered(n, len as usize), 5000).unwrap();
    }
    let notified = follow(&master, &slave, &mut random).unwrap();
    assert_eq!(notified.len(), 300);
    assert_eq!(notified[1], ("B".to_owned(), 1, TAGS_CODE));
    assert!(master.written() > 5 * SEGMENT);
    assert_same((&master, &master_disk), (&slave, &disk));
    assert_eq!(slave.last_store_time(), 5000);
    assert_eq!(slave.last_record().unwrap(), master.last_record().unwrap());
    slave.close();
    drop(slave);
    let slave = open(&disk);
    assert_eq!(slave.opened().scanned, 0, "a slave seals when it is closed");
    assert_same((&master, &master_disk), (&slave, &disk));
    master.close();
    drop(master);
    assert_same((&open(&master_disk), &master_disk), (&slave, &disk));
}

#[test]
fn blank_rolls_the_slave_to_an_empty_next_segment() {
    let (master_disk, master) = empty();
    fill(&master, 0..20);
    let first = log(&master_disk, 0);
    let (_, slave) = empty();
    assert_eq!(store::whole_records(&first, 4096).unwrap().len, SEGMENT as usize);
    assert_eq!(slave.append_log(0, &first, &mut none).unwrap(), SEGMENT);
    assert_eq!((slave.written(), slave.is_empty_log()), (SEGMENT, false));
    assert_eq!(slave.read_log(SEGMENT, 10, false, &mut Vec::new()).unwrap().bytes, 0);
}

#[test]
fn promoted_slave_continues_the_queue_offsets() {
    let (_, master) = empty();
    fill(&master, 0..50);
    append(&master, "U", 2, &numbered(0, 10), 1).unwrap();
    let (disk, slave) = empty();
    // A waiting reader creates the queue before its first message.
    let early = slave.queue_or_create("T", 0).unwrap();
    follow(&master, &slave, &mut Random::new(2)).unwrap();
    assert_eq!(early.next(), 50);
    assert_eq!(append(&slave, "T", 0, &numbered(50, 10), 1).unwrap().queue_offset, 50);
    assert_eq!(append(&slave, "U", 2, &numbered(1, 10), 1).unwrap().queue_offset, 1);
    drop(slave);
    assert_eq!(numbers(&open(&disk), "T", 0), (0..51).collect::<Vec<_>>());
}

#[test]
fn log_that_starts_after_0_has_matching_min_offsets() {
    let (master_disk, master) = empty();
    fill(&master, 0..100);
    let (disk, slave) = empty();
    slave.reset(2 * SEGMENT).unwrap();
    assert!(slave.is_empty_log());
    follow(&master, &slave, &mut Random::new(3)).unwrap();
    assert_same((&master, &master_disk), (&slave, &disk));
    let (min, next) = slave.queue("T", 0).unwrap().bounds();
    assert!(min > 0 && next == 100, "{min} {next}");
    drop(slave);
    let slave = open(&disk);
    assert_eq!(slave.queue("T", 0).unwrap().bounds(), (min, next));
    assert_eq!(append(&slave, "T", 0, &numbered(100, 10), 1).unwrap().queue_offset, 100);
}

#[test]
fn blank_padding_is_preserved() {
    let (disk, slave) = empty();
    let first = record("T", 0, 0, 0);
    let ending = blank(SEGMENT - first.len() as u64, 7);
    let second = record("T", 1, SEGMENT, 0);
    let all = [first, ending, second].concat();
    let end = all.len() as u64;
    assert_eq!(slave.append_log(0, &all, &mut none).unwrap(), end);
    assert_eq!(log(&disk, 0), all[..SEGMENT as usize]);
    let mut read = Vec::new();
    while (read.len() as u64) < end {
        slave.read_log(read.len() as u64, 1000, true, &mut read).unwrap();
    }
    assert!(read == all);
    drop(slave);
    let slave = open(&disk);
    assert_eq!((slave.written(), numbers(&slave, "T", 0)), (end, vec![0, 0]));
}

#[test]
fn invalid_bytes_are_rejected_as_a_whole() {
    let (disk, slave) = empty();
    fill(&slave, 0..3);
    let end = slave.written();
    let before = log(&disk, 0);
    let good = record("T", 3, end, 0);
    let next_offset = end + good.len() as u64;
    let torn = {
        let mut r = record("T", 4, next_offset, 0);
        r[90] ^= 1;
        r
    };
    let zero_end = {
        let mut r = record("T", 4, next_offset, 0);
        let len = r.len();
        r[len - 1] = 0;
        r
    };
    let with = |second: Vec<u8>| [good.clone(), second].concat();
    let cases = [
        (with(record("T", 4, next_offset + 1, 0)), "record of another position"),
        (with(torn), "body checksum"),
        (with(zero_end), "properties cut short"),
        (with(vec![0; 50]), "zeros"),
        (with(vec![3; 50]), "magic"),
        (with(vec![3; 5]), "record cut short"),
        (with(record("T", 4, next_offset, 0)[..70].to_vec()), "record cut short"),
        (with(blank(SEGMENT - next_offset, 0)[..100].to_vec()), "blank cut short"),
    ];
    for (bytes, expected) in cases {
        let Err(AppendLogError::Malformed { at, why }) = slave.append_log(end, &bytes, &mut none) else {
            panic!("{expected} was accepted");
        };
        assert_eq!((at, why), (next_offset, expected));
    }
    for at in [end - 1, end + 1, 0, u64::MAX] {
        let Err(AppendLogError::Misplaced { at: reported, end: ours }) =
            slave.append_log(at, &good, &mut none)
        else {
            panic!("{at} was accepted");
        };
        assert_eq!((reported, ours), (at, end));
    }
    assert_eq!((slave.written(), log(&disk, 0) == before), (end, true));
    assert_eq!(slave.append_log(end, &[], &mut none).unwrap(), end);
    assert_eq!(slave.append_log(end, &good, &mut none).unwrap(), next_offset);
}

#[test]
fn segment_size_mismatch_is_reported_with_the_remedy() {
    let other = |segment_bytes| {
        let config = StoreConfig { segment_bytes, ..config() };
        let store = Store::open(config, Arc::new(MemoryDisk::new(1 << 26))).unwrap();
        fill(&store, 0..100);
        store
    };
    for size in [SEGMENT / 2, SEGMENT * 2] {
        let (_, slave) = empty();
        let Err(e) = follow(&other(size), &slave, &mut Random::new(4)) else { panic!("{size} was accepted") };
        assert!(matches!(e, AppendLogError::SegmentSize { at, local_size: SEGMENT } if at < SEGMENT), "{e}");
        assert!(e.to_string().contains("8192 bytes here; give both the same mappedFileSizeCommitLog"), "{e}");
        let (written, present) = (slave.written(), numbers(&slave, "T", 0));
        assert!(written < SEGMENT && present == (0..present.len() as u64).collect::<Vec<_>>());
    }
}

#[test]
fn record_that_leaves_no_room_for_a_blank_is_a_segment_size_mismatch() {
    for (left, fits) in [(8, true), (7, false), (0, false)] {
        let (_, slave) = empty();
        let head = record_of("T", 0, 0, 0, b"").len();
        let record = record_of("T", 0, 0, 0, &numbered(0, SEGMENT as usize - head - left));
        assert_eq!(record.len(), SEGMENT as usize - left);
        let appended = slave.append_log(0, &record, &mut none);
        if fits {
            assert_eq!(appended.unwrap(), SEGMENT - 8);
            assert_eq!(append(&slave, "T", 0, &numbered(1, 10), 1).unwrap().physical, SEGMENT);
        } else {
            assert!(matches!(appended, Err(AppendLogError::SegmentSize { at: 0, .. })), "{left}");
        }
    }
}

#[test]
fn deletion_before_the_log_start_is_ignored() {
    let (_, slave) = empty();
    fill(&slave, 0..60);
    slave.enforce_retention(i64::MAX / 2);
    assert!(slave.begin() > 0);
    assert!(!slave.drop_topic_at("T", slave.begin() - 1).unwrap());
    let queue = slave.queue("T", 0).unwrap();
    assert_eq!((queue.next(), queue.is_removed(), slave.dropped()), (60, false, [].into()));
    assert!(slave.drop_topic_at("T", slave.begin()).unwrap());
    assert!(queue.is_removed());
}

#[test]
fn prepared_and_rolled_back_records_are_in_no_queue() {
    let (disk, slave) = empty();
    let mut bytes = Vec::new();
    for (sys_flag, queue_offset) in [(12, 0), (4, 0), (0, 0), (8, 1), (0, 2)] {
        bytes.extend(record("T", queue_offset, bytes.len() as u64, sys_flag));
    }
    let mut notified = 0;
    slave.append_log(0, &bytes, &mut |_, _| notified += 1).unwrap();
    assert_eq!(notified, 3);
    for slave in [open(&copy_of(&disk)), slave] {
        let flags: Vec<i32> = content(&slave, "T", 0)
            .iter()
            .map(|(e, _)| {
                let bytes = slave.read_record(e.physical).unwrap();
                i32::from_be_bytes(bytes[36..40].try_into().unwrap())
            })
            .collect();
        assert_eq!(flags, [0, 8, 0]);
        assert_eq!(slave.find_by_key("T", "k", 0..=i64::MAX, 9).unwrap().len(), 4);
    }
}

#[test]
fn records_of_a_deleted_topic_are_kept_but_in_no_queue() {
    let (master_disk, master) = empty();
    fill(&master, 0..10);
    let begun = master.written();
    fill(&master, 10..40);
    master.delete_topic("T").unwrap();
    let end = master.written();
    fill(&master, 100..103);
    append(&master, "U", 0, &numbered(1, 10), 1).unwrap();
    for when in ["before", "between", "in time", "late"] {
        let (disk, slave) = empty();
        let drop_it = |now: &str| now == when && slave.drop_topic_at("T", end).unwrap();
        drop_it("before");
        for until in [begun, end, master.written()] {
            let mut bytes = Vec::new();
            while slave.written() + (bytes.len() as u64) < until {
                let at = slave.written() + bytes.len() as u64;
                let max = (until - at) as usize;
                master.read_log(at, max, true, &mut bytes).unwrap();
            }
            slave.append_log(slave.written(), &bytes, &mut none).unwrap();
            drop_it(if until == begun {
                "between"
            } else if until == end {
                "in time"
            } else {
                "late"
            });
        }
        assert_eq!(slave.dropped(), [("T".to_owned(), end)].into());
        assert!(!slave.drop_topic_at("T", end).unwrap() && !slave.drop_topic_at("T", end - 1).unwrap());
        assert_same((&master, &master_disk), (&slave, &disk));
        slave.enforce_retention(0);
        assert_same((&master, &master_disk), (&slave, &disk));
        drop(slave);
        let slave = open(&disk);
        assert_eq!(numbers(&slave, "T", 0), [100, 101, 102], "{when}");
        assert_same((&master, &master_disk), (&slave, &disk));
    }
}

#[test]
fn late_deletion_rebuilds_sealed_indexes() {
    let (master_disk, master) = empty();
    fill(&master, 0..30);
    master.delete_topic("T").unwrap();
    let end = master.written();
    fill(&master, 100..190);
    let (disk, slave) = empty();
    follow(&master, &slave, &mut Random::new(5)).unwrap();
    slave.enforce_retention(0);
    let old = slave.queue("T", 0).unwrap();
    slave.drop_topic_at("T", end).unwrap();
    assert!(old.is_removed());
    assert_same((&master, &master_disk), (&slave, &disk));
    for close in [false, true] {
        let copy = open(&copy_of(&disk));
        assert_same((&master, &master_disk), (&copy, &disk));
        if close {
            copy.close();
        }
    }
    slave.enforce_retention(0);
    drop(slave);
    let slave = open(&disk);
    assert!(slave.opened().scanned <= SEGMENT, "complete segments were sealed again");
    assert_same((&master, &master_disk), (&slave, &disk));
}

#[test]
fn deletion_preserves_the_next_offsets_of_idle_queues() {
    let (master_disk, master) = empty();
    append(&master, "idle", 0, &numbered(0, 10), 1).unwrap();
    fill(&master, 0..60);
    let (disk, slave) = empty();
    follow(&master, &slave, &mut Random::new(8)).unwrap();
    slave.enforce_retention(i64::MAX / 2);
    assert!(slave.begin() > SEGMENT && content(&slave, "idle", 0).is_empty());
    slave.close();
    drop(slave);
    let slave = open(&disk);
    append(&master, "U", 0, &numbered(0, 10), 1).unwrap();
    master.delete_topic("T").unwrap();
    let end = master.written();
    append(&master, "U", 0, &numbered(1, 10), 1).unwrap();
    follow(&master, &slave, &mut Random::new(8)).unwrap();
    assert!(slave.drop_topic_at("T", end).unwrap());
    // Killed.
    drop(slave);
    let slave = open(&disk);
    assert_eq!(slave.queue("idle", 0).map(|queue| queue.bounds()), Some((1, 1)));
    assert_same((&master, &master_disk), (&slave, &disk));
}

#[test]
fn read_log_stops_at_the_segment_end_log_end_and_limit() {
    let (_, store) = empty();
    fill(&store, 0..30);
    let end = store.written();
    let mut out = b"before".to_vec();
    assert_eq!(store.read_log(0, 100, false, &mut out).unwrap(), LogRead { bytes: 100, from_memory: true });
    assert_eq!(out.len(), 106);
    let last = store.read_log(end - 10, 100, false, &mut out).unwrap();
    assert_eq!(last, LogRead { bytes: 10, from_memory: true });
    assert_eq!(store.read_log(end, 100, false, &mut out).unwrap().bytes, 0);
    let mut at = 0;
    out.clear();
    while at < SEGMENT {
        at += store.read_log(at, usize::MAX, true, &mut out).unwrap().bytes as u64;
    }
    assert_eq!(at, SEGMENT);
    let blank = out.len() - store::whole_records(&out, 4096).unwrap().len;
    assert_eq!(blank, 0, "the blank is whole");
    let last = content(&store, "T", 0).into_iter().rfind(|(e, _)| e.physical < SEGMENT).unwrap().0;
    let blank = last.physical + last.size as u64;
    let read = store.read_log(blank, usize::MAX, true, &mut Vec::new()).unwrap();
    assert_eq!(read, LogRead { bytes: (SEGMENT - blank) as usize, from_memory: false });
}

#[test]
fn a_slave_caches_nothing_but_its_recent_records_are_no_backlog_after_a_failover() {
    let (master, disk) = (empty().1, FaultyDisk::new(Arc::new(MemoryDisk::new(1 << 26))));
    let slave = open(&disk);
    fill(&master, 0..10);
    follow(&master, &slave, &mut Random::new(1)).unwrap();
    assert_eq!(slave.cached_bytes(), 0);
    assert_eq!(content(&slave, "T", 0), content(&master, "T", 0));
    assert!(slave.read_log(0, 100, false, &mut Vec::new()).unwrap().from_memory);
}

#[test]
fn read_log_reports_out_of_range_and_uncached_reads() {
    let disk = FaultyDisk::new(Arc::new(MemoryDisk::new(1 << 26)));
    let store = open(&disk);
    fill(&store, 0..60);
    store.enforce_retention(i64::MAX / 2);
    let (begin, end) = (store.begin(), store.written());
    assert!(begin > 0);
    let mut out = b"before".to_vec();
    for at in [0, begin - 1, end + 1, u64::MAX] {
        let Err(ReadError::Outside { at: reported, begin: b, end: e }) =
            store.read_log(at, 10, true, &mut out)
        else {
            panic!("{at} was read");
        };
        assert_eq!((reported, b, e), (at, begin, end));
    }
    store.close();
    drop(store);
    let store = open(&disk);
    disk.begin(Fault::ColdReads);
    assert!(matches!(store.read_log(begin, 10, false, &mut out), Err(ReadError::WouldBlock)));
    assert_eq!(out, b"before");
    assert_eq!(store.read_log(begin, 10, true, &mut out).unwrap(), LogRead { bytes: 10, from_memory: false });
    disk.begin(Fault::FailedRead);
    assert!(matches!(store.read_log(begin, 10, true, &mut out), Err(ReadError::Io { .. })));
    assert_eq!(out.len(), 16);
}

#[test]
fn failed_replicated_append_leaves_no_trace_and_can_be_retried() {
    for fault in [Fault::ShortWrite, Fault::NoSpace] {
        let (master_disk, master) = empty();
        fill(&master, 0..60);
        let memory = MemoryDisk::new(1 << 26);
        let disk = FaultyDisk::new(Arc::new(memory.clone()));
        let slave = open(&disk);
        let mut random = Random::new(6);
        for part in 0..20 {
            disk.begin(fault);
            let _ = follow(&master, &slave, &mut random).unwrap_err();
            disk.end(fault);
            // Advance a little, so that the next failure hits another place: a record, a blank or a new segment.
            let mut bytes = Vec::new();
            let at = slave.written();
            master.read_log(at, 700 + 40 * part, true, &mut bytes).unwrap();
            let whole = store::whole_records(&bytes, 1 << 20).unwrap().len;
            slave.append_log(at, &bytes[..whole], &mut none).unwrap();
            if part % 5 == 4 {
                let copy = memory.clone();
                let end = slave.written();
                assert_eq!(
                    store::check::check(&copy, Path::new("/s")).unwrap().segments.last().unwrap().end,
                    end
                );
            }
        }
        follow(&master, &slave, &mut random).unwrap();
        assert_same((&master, &master_disk), (&slave, &memory));
    }
}

#[test]
fn remains_of_a_failed_blank_are_erased_after_promotion() {
    let memory = MemoryDisk::new(1 << 26);
    let disk = FaultyDisk::new(Arc::new(memory.clone()));
    let slave = open(&disk);
    let first = record("T", 0, 0, 0);
    let at = first.len() as u64;
    slave.append_log(0, &first, &mut none).unwrap();
    disk.begin(Fault::ShortWrite);
    assert!(slave.append_log(at, &blank(SEGMENT - at, 7), &mut none).is_err());
    disk.heal();
    assert!(log(&memory, 0)[at as usize..].contains(&7), "the fault has written something");
    append(&slave, "T", 0, &numbered(0, 10), 1).unwrap();
    assert_eq!(log(&memory, 0)[slave.written() as usize..].iter().max(), Some(&0));
}

#[test]
fn full_or_closed_slave_rejects_appends() {
    let (_, master) = empty();
    fill(&master, 0..30);
    let (disk, slave) = empty();
    disk.set_capacity(SEGMENT);
    slave.enforce_retention(0);
    let error = follow(&master, &slave, &mut Random::new(7)).unwrap_err();
    assert!(matches!(error, AppendLogError::Append(AppendError::Full(_))), "{error}");
    disk.set_capacity(1 << 26);
    slave.enforce_retention(0);
    follow(&master, &slave, &mut Random::new(7)).unwrap();
    fill(&master, 30..31);
    slave.close();
    let error = follow(&master, &slave, &mut Random::new(7)).unwrap_err();
    assert!(matches!(error, AppendLogError::Append(AppendError::Stopped(_))), "{error}");
}

#[test]
fn repeated_queue_offsets_are_stored_but_only_the_first_is_indexed() {
    let (_, slave) = empty();
    let mut bytes = Vec::new();
    for queue_offset in [0, 1, 1, 0, 2] {
        bytes.extend(record("T", queue_offset, bytes.len() as u64, 0));
    }
    let mut notified = 0;
    slave.append_log(0, &bytes, &mut |_, _| notified += 1).unwrap();
    let size = bytes.len() as u64 / 5;
    let physical: Vec<u64> = content(&slave, "T", 0).iter().map(|(e, _)| e.physical).collect();
    assert_eq!((notified, physical), (3, vec![0, size, 4 * size]));
}

#[test]
fn every_change_of_the_log_end_wakes_waiters() {
    type Act = fn(&Store);
    let acts: [(&str, Act); 4] = [
        ("append", |s| fill(s, 0..1)),
        ("append that stores a part", |s| {
            let mut batch = store::Batch::default();
            harness::push(s, &mut batch, "T", 0, "k", &numbered(0, 3000));
            harness::push(s, &mut batch, "T", 0, "k", &numbered(0, 9000));
            assert!(s.append(&mut batch, 1).is_err());
        }),
        ("append_log", |s| {
            let at = s.written();
            s.append_log(at, &record("X", 0, at, 0), &mut none).unwrap();
        }),
        ("start_over", |s| s.reset(5 * SEGMENT).unwrap()),
    ];
    for (what, act) in acts {
        let (_, store) = empty();
        fill(&store, 0..1);
        let mut waiting = pin!(store.appended().notified());
        let mut context = Context::from_waker(Waker::noop());
        assert_eq!(waiting.as_mut().poll(&mut context), Poll::Pending, "{what}");
        let before = store.written();
        act(&store);
        assert_ne!(store.written(), before);
        assert_eq!(waiting.as_mut().poll(&mut context), Poll::Ready(()), "{what}");
    }
}
