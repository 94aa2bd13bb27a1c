//! Shared helpers for the store tests: appending records, reading queues and comparing stores.

pub mod cached;
pub mod sync_hook;

use std::collections::BTreeSet;
use std::path::Path;

use protocol::message::{Decoded, NewRecord, decode};
use store::disk::memory::MemoryDisk;
use store::disk::real::RealDisk;
use store::disk::{Create, Disk, read_all};
use store::index::keys;
use store::retention::RetentionPolicy;
use store::{AppendError, AppendLogError, Batch, Entry, ReadError, Store, Stored, whole_records};
use testkit::random::Random;

/// Retention for a store whose threads run. With the default, the tests' old records would expire at 04:00 UTC.
pub fn keep_everything() -> RetentionPolicy {
    RetentionPolicy { reserved_ms: i64::MAX, force_percent: 101, ..RetentionPolicy::default() }
}

/// The tag of all records, and its hash.
const TAG: &str = "a";
pub const TAGS_CODE: i64 = 97;

/// Puts a record with a key into a batch.
pub fn push(store: &Store, batch: &mut Batch, topic: &str, queue: u32, key: &str, body: &[u8]) {
    let properties = format!("KEYS\u{1}{key}\u{2}TAGS\u{1}{TAG}\u{2}");
    let record = NewRecord { properties: &properties, ..NewRecord::of(topic, queue as i32, body) };
    let hash = keys::hash(topic, key);
    batch.push(store.queue_or_create(topic, queue).unwrap(), &record, TAGS_CODE, [hash].into_iter());
}

/// Appends one record whose key is the first eight bytes of its body.
pub fn append(store: &Store, topic: &str, queue: u32, body: &[u8], time: i64) -> Result<Stored, AppendError> {
    let mut batch = Batch::default();
    push(store, &mut batch, topic, queue, &String::from_utf8_lossy(&body[..body.len().min(8)]), body);
    store.append(&mut batch, time)?;
    Ok(batch.stored(0).unwrap())
}

/// Returns a body that starts with `n` as eight digits.
pub fn numbered(n: u64, len: usize) -> Vec<u8> {
    let mut body = format!("{n:08}").into_bytes();
    body.resize(len.max(8), b'a' + (n % 26) as u8);
    body
}

/// Appends numbered bodies of 308 bytes to queue 0 of topic T.
pub fn fill(store: &Store, range: std::ops::Range<u64>) {
    for n in range {
        append(store, "T", 0, &numbered(n, 308), 1000).unwrap();
    }
}

/// Returns whether temporary files are on a file system without `RWF_NOWAIT`, such as the overlay of a container.
fn reads_always_wait() -> bool {
    let dir = tempfile::tempdir().unwrap();
    let file = RealDisk.open(&dir.path().join("probe"), Create::Fresh).unwrap();
    file.write_at(&[1], 0).unwrap();
    file.try_read_at(&mut [0], 0).is_err()
}

/// Returns all entries of a queue with their bodies. Asserts that the offsets are contiguous and that each record
/// matches its entry.
pub fn content(store: &Store, topic: &str, queue: u32) -> Vec<(Entry, Vec<u8>)> {
    let Some(q) = store.queue(topic, queue) else { return Vec::new() };
    let (min, max) = q.bounds();
    let mut entries: Vec<Entry> = Vec::new();
    q.entries(min, usize::MAX, true, &mut entries).unwrap();
    let offsets: Vec<_> = entries.iter().map(|e| e.queue_offset).collect();
    assert_eq!(offsets, (min..max).collect::<Vec<_>>(), "offsets of {topic}/{queue} are dense");
    let mut together = Vec::new();
    store.read_entries(&entries, true, &mut together).unwrap();
    let mut each = Vec::new();
    match store.read_entries(&entries, false, &mut each) {
        Ok(()) => assert_eq!(together, each, "waiting or not, the bytes are the same"),
        Err(error) => {
            assert!(matches!(error, ReadError::WouldBlock) && reads_always_wait(), "{error}")
        }
    }
    let mut at = 0;
    let mut out = Vec::new();
    for e in entries {
        let Decoded::Record(r) = decode(&together[at..], 1 << 20) else {
            panic!("no record at {}", e.physical)
        };
        assert_eq!((r.topic, r.queue_id as u32), (topic, queue));
        assert_eq!((r.queue_offset as u64, r.physical_offset as u64), (e.queue_offset, e.physical));
        assert!(r.intact());
        // The read has verified the checksum. Whether an entry has one depends on when its store last flushed.
        out.push((Entry { checksum: None, ..e }, r.body.to_vec()));
        at += r.total_size;
    }
    out
}

/// Returns the numbers of a queue's bodies, in order.
pub fn numbers(store: &Store, topic: &str, queue: u32) -> Vec<u64> {
    content(store, topic, queue).iter().map(|(_, b)| number(b)).collect()
}

/// Parses the number at the start of a body.
pub fn number(body: &[u8]) -> u64 {
    std::str::from_utf8(&body[..8]).unwrap().parse().unwrap()
}

/// Replicates the master's log to a slave in randomly sized chunks, until the slave is caught up or returns an error.
/// Returns the notifications as (topic, queue id, tag hash).
pub fn follow(
    master: &Store,
    slave: &Store,
    random: &mut Random,
) -> Result<Vec<(String, u32, i64)>, AppendLogError> {
    let mut notified = Vec::new();
    let mut buffer = Vec::new();
    let mut read_offset = slave.written();
    while slave.written() < master.written() {
        let max_chunk = if random.percent(50) { 300 } else { 20_000 };
        let max = 1 + random.below(max_chunk) as usize;
        let wait = random.percent(50);
        match master.read_log(read_offset, max, wait, &mut buffer) {
            Ok(read) => {
                assert!((1..=max).contains(&read.bytes));
                read_offset += read.bytes as u64;
            }
            Err(ReadError::WouldBlock) if !wait => continue,
            Err(e) => panic!("read the master's log at {read_offset}: {e}"),
        }
        let whole = whole_records(&buffer, 1 << 20).unwrap();
        assert_eq!(whole.next.is_none(), whole.len == buffer.len());
        let (at, end) = (slave.written(), slave.written() + whole.len as u64);
        let rest = buffer.split_off(whole.len);
        let appended = slave.append_log(at, &buffer, &mut |queue, tags_code| {
            assert_ne!(queue.next(), 0, "the entry is visible");
            notified.push((queue.topic.to_string(), queue.id, tags_code));
        });
        assert_eq!(appended?, end);
        buffer = rest;
    }
    Ok(notified)
}

/// Copies the store's current files to a new disk.
pub fn copy_of(disk: &MemoryDisk) -> MemoryDisk {
    let copy = MemoryDisk::new(1 << 30);
    for dir in ["/s", "/s/commitlog", "/s/index", "/s/checksums"] {
        for name in disk.list(Path::new(dir)).unwrap() {
            let path = Path::new(dir).join(name);
            let content = read_all(disk, &path).unwrap().unwrap();
            copy.open(&path, Create::Fresh).unwrap().write_at(&content, 0).unwrap();
        }
    }
    copy
}

/// Asserts that two stores have the same bytes, queue entries and keys, from the later of their starts on.
pub fn assert_same(master: (&Store, &MemoryDisk), slave: (&Store, &MemoryDisk)) {
    assert_eq!(master.0.written(), slave.0.written());
    let begin = master.0.begin().max(slave.0.begin());
    let files = |disk: &MemoryDisk| {
        let names = disk.list(Path::new("/s/commitlog")).unwrap();
        let bases: BTreeSet<u64> = names.iter().map(|n| n.parse().unwrap()).collect();
        let path = |base: u64| Path::new("/s/commitlog").join(format!("{base:020}"));
        let content = |base| (base, read_all(disk, &path(base)).unwrap().unwrap());
        bases
            .into_iter()
            .filter(|b| (begin..=master.0.written()).contains(b))
            .map(content)
            .collect::<Vec<_>>()
    };
    let (on_master, on_slave) = (files(master.1), files(slave.1));
    let bases = |files: &[(u64, Vec<u8>)]| files.iter().map(|f| f.0).collect::<Vec<_>>();
    assert_eq!(bases(&on_master), bases(&on_slave));
    for ((base, a), (_, b)) in on_master.iter().zip(&on_slave) {
        assert!(a == b, "segment {base} differs at {:?}", a.iter().zip(b).position(|(a, b)| a != b));
    }
    let topics: BTreeSet<_> =
        master.0.topics().into_iter().chain(slave.0.topics()).map(|(topic, _)| topic).collect();
    for topic in topics {
        for queue in 0..4 {
            let records = |store: &Store| {
                let all = content(store, &topic, queue).into_iter();
                all.filter(|(e, _)| e.physical >= begin).collect::<Vec<_>>()
            };
            let (on_master, on_slave) = (records(master.0), records(slave.0));
            let entries = |records: &[(Entry, Vec<u8>)]| records.iter().map(|(e, _)| *e).collect::<Vec<_>>();
            assert_eq!(entries(&on_master), entries(&on_slave), "{topic}/{queue}");
            assert!(on_master == on_slave, "{topic}/{queue}");
            let Some((last, _)) = on_master.last() else { continue };
            let next = |store: &Store| store.queue(&topic, queue).unwrap().next();
            assert_eq!((next(master.0), next(slave.0)), (last.queue_offset + 1, last.queue_offset + 1));
            for (_, body) in [&on_master[0], &on_master[on_master.len() / 2], &on_master[on_master.len() - 1]]
            {
                let key = String::from_utf8_lossy(&body[..8]).into_owned();
                let found = |store: &Store| store.find_by_key(&topic, &key, 0..=i64::MAX, 9).unwrap();
                assert!(!found(master.0).is_empty());
                assert_eq!(found(master.0), found(slave.0), "{topic} by key {key}");
            }
        }
    }
}
