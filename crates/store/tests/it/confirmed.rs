//! Tests that clients read only up to the confirm offset, and that waiters are notified when it advances.

use std::sync::atomic::Ordering;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use store::disk::memory::MemoryDisk;
use store::{Store, StoreConfig};
use testkit::random::Random;

use crate::harness::sync_hook::SyncHookDisk;
use crate::harness::{TAGS_CODE, append, fill, follow, numbered};

const SEGMENT: u64 = 8192;

fn open(disk: &MemoryDisk) -> Arc<Store> {
    let config = StoreConfig { segment_bytes: SEGMENT, max_record_bytes: 4096, ..StoreConfig::new("/s") };
    Store::open(config, Arc::new(disk.clone())).unwrap()
}

/// Confirms up to `to` and returns the notifications as (queue id, tag hash).
fn confirm(store: &Store, to: u64) -> Vec<(u32, Option<i64>)> {
    let mut notified = Vec::new();
    store.confirm(to, &mut |queue, tags_code| notified.push((queue.id, tags_code)));
    notified
}

fn bounds(store: &Store, id: u32) -> (u64, u64) {
    store.queue("T", id).unwrap().bounds()
}

/// Appends messages alternately to two queues and returns the end offset of each record.
fn append_alternating(store: &Store, messages: u64) -> Vec<u64> {
    let one = |n| append(store, "T", n as u32 % 2, &numbered(n, 308), 1000 + n as i64).unwrap();
    (0..messages).map(one).map(|stored| stored.physical + stored.size as u64).collect()
}

#[test]
fn whole_log_is_readable_until_the_first_confirm() {
    let store = open(&MemoryDisk::new(1 << 24));
    append_alternating(&store, 10);
    assert_eq!((bounds(&store, 0), store.confirmed()), ((0, 5), store.written()));
    assert_eq!(confirm(&store, 0), []);
    assert_eq!((bounds(&store, 0), store.confirmed()), ((0, 0), 0));
    assert_eq!(store.queue("T", 0).unwrap().next(), 5, "the log still holds them");
}

#[test]
fn confirmed_message_becomes_visible_and_notifies_once() {
    let store = open(&MemoryDisk::new(1 << 24));
    confirm(&store, 0);
    let ends = append_alternating(&store, 100);
    let queue = store.queue("T", 0).unwrap();
    for (n, end) in (1u64..).zip(&ends) {
        assert_eq!(confirm(&store, end - 1), [], "{n}: a part of it is not enough");
        assert_eq!(confirm(&store, *end), [((n as u32 - 1) % 2, Some(TAGS_CODE))]);
        assert_eq!(confirm(&store, 0), [], "it never goes back");
        assert_eq!((bounds(&store, 0), bounds(&store, 1)), ((0, n.div_ceil(2)), (0, n / 2)));
        assert_eq!(store.offset_at_or_after(&queue, i64::MAX).unwrap(), n.div_ceil(2));
    }
    assert_eq!(confirm(&store, u64::MAX), [], "nothing is left");
    assert_eq!(store.confirmed(), store.written());
    fill(&store, 0..1);
    assert_eq!(bounds(&store, 0), (0, 50), "what comes later is not confirmed with it");
}

#[test]
fn bounds_end_in_the_middle_of_a_segment_that_is_sealed() {
    let disk = MemoryDisk::new(1 << 24);
    let store = open(&disk);
    let ends = append_alternating(&store, 100);
    store.close();
    drop(store);
    let store = open(&disk);
    let waiting = store.queue("T", 1).unwrap();
    waiting.waiters.fetch_add(1, Ordering::SeqCst);
    assert_eq!(confirm(&store, 0), []);
    for (n, end) in (1u64..).zip(&ends) {
        assert_eq!(confirm(&store, *end), [(1, None)], "untracked records notify the queues with waiters");
        assert_eq!((bounds(&store, 0), bounds(&store, 1)), ((0, n.div_ceil(2)), (0, n / 2)));
    }
}

#[test]
fn slave_exposes_only_replicated_and_confirmed_records() {
    let (master, slave) = (open(&MemoryDisk::new(1 << 24)), open(&MemoryDisk::new(1 << 24)));
    let ends = append_alternating(&master, 40);
    confirm(&slave, 0);
    assert_eq!((confirm(&slave, ends[39]), slave.confirmed()), (vec![], 0));
    follow(&master, &slave, &mut Random::new(1)).unwrap();
    assert_eq!(bounds(&slave, 0), (0, 0));
    assert_eq!(confirm(&slave, ends[9]).len(), 10);
    assert_eq!(bounds(&slave, 0), (0, 5));
}

#[test]
fn records_that_replace_truncated_ones_are_not_confirmed() {
    let store = open(&MemoryDisk::new(1 << 24));
    confirm(&store, 0);
    let ends = append_alternating(&store, 60);
    confirm(&store, ends[49]);
    for kept in [55, 45, 10] {
        store.truncate(ends[kept - 1]).unwrap();
        assert_eq!(store.confirmed(), ends[kept.min(50) - 1]);
        fill(&store, 0..1);
        assert_eq!(bounds(&store, 0), (0, kept.min(50).div_ceil(2) as u64));
    }
    let end = store.written();
    assert_eq!(confirm(&store, end), [(0, Some(TAGS_CODE))]);
    store.reset(0).unwrap();
    fill(&store, 0..1);
    assert_eq!((store.confirmed(), bounds(&store, 0)), (0, (0, 0)));
}

#[test]
fn confirming_does_not_wait_for_a_later_append() {
    let disk = SyncHookDisk::new(MemoryDisk::new(1 << 24));
    let config = StoreConfig { segment_bytes: SEGMENT, ..StoreConfig::new("/s") };
    let store = Store::open(config, Arc::new(disk.clone())).unwrap();
    confirm(&store, 0);
    let ends = append_alternating(&store, 2);

    // The append that creates the next segment syncs it under the tail lock.
    let confirming = store.clone();
    disk.on_next_sync(move || {
        let (done, is_done) = mpsc::channel();
        std::thread::spawn(move || done.send(confirm(&confirming, ends[1])));
        assert_eq!(is_done.recv_timeout(Duration::from_secs(30)).unwrap().len(), 2);
    });
    append(&store, "T", 0, &numbered(2, 7500), 1000).unwrap();
    assert_eq!(bounds(&store, 0), (0, 1));
}

#[test]
fn every_record_is_readable_and_notified_once_while_appends_race_with_confirmations() {
    const MESSAGES: u64 = 3000;
    let store = open(&MemoryDisk::new(1 << 24));
    confirm(&store, 0);

    let mut notified = 0;
    std::thread::scope(|scope| {
        let appender = scope.spawn(|| fill(&store, 0..MESSAGES));
        while !appender.is_finished() || store.confirmed() < store.written() {
            notified += confirm(&store, store.written()).len() as u64;
            assert_eq!(store.queue("T", 0).map_or(0, |queue| queue.bounds().1), notified);
        }
    });
    assert_eq!(notified, MESSAGES);
}
