//! Tests that clients read only up to the confirm offset, and that waiters are notified when it advances.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use store::disk::memory::MemoryDisk;
use store::{Store, StoreConfig};
use testkit::random::Random;

use crate::harness::{TAGS_CODE, append, fill, follow, numbered};

const SEGMENT: u64 = 8192;

fn open(disk: &MemoryDisk) -> Arc<Store> {
    let config = StoreConfig { segment_bytes: SEGMENT, max_record_bytes: 4096, ..StoreConfig::new("/s") };
    Store::open(config, Arc::new(disk.clone())).unwrap()
}

/// Confirms up to `to` and returns the notifications as (queue id, tag hash).
fn confirm(store: &Store, to: u64) -> Vec<(u32, Option<i64>)> {
    let mut told = Vec::new();
    store.confirm(to, &mut |queue, tags_code| told.push((queue.id, tags_code)));
    told
}

fn bounds(store: &Store, id: u32) -> (u64, u64) {
    store.queue("T", id).unwrap().bounds()
}

/// Appends messages alternately to two queues and returns the end offset of each record.
fn in_turn(store: &Store, messages: u64) -> Vec<u64> {
    let one = |n| append(store, "T", n as u32 % 2, &numbered(n, 308), 1000 + n as i64).unwrap();
    (0..messages).map(one).map(|stored| stored.physical + stored.size as u64).collect()
}

#[test]
fn clients_read_everything_until_somebody_confirms() {
    let store = open(&MemoryDisk::new(1 << 24));
    in_turn(&store, 10);
    assert_eq!((bounds(&store, 0), store.confirmed()), ((0, 5), store.written()));
    assert_eq!(confirm(&store, 0), []);
    assert_eq!((bounds(&store, 0), store.confirmed()), ((0, 0), 0));
    assert_eq!(store.queue("T", 0).unwrap().next(), 5, "the log has them all the same");
}

#[test]
fn every_message_shows_when_it_is_confirmed_and_its_queue_is_told_once() {
    let store = open(&MemoryDisk::new(1 << 24));
    confirm(&store, 0);
    let ends = in_turn(&store, 100);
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
    let ends = in_turn(&store, 100);
    store.close();
    drop(store);
    let store = open(&disk);
    let waiting = store.queue("T", 1).unwrap();
    waiting.waiters.fetch_add(1, Ordering::SeqCst);
    assert_eq!(confirm(&store, 0), []);
    for (n, end) in (1u64..).zip(&ends) {
        assert_eq!(confirm(&store, *end), [(1, None)], "of what was there before, who waits is told");
        assert_eq!((bounds(&store, 0), bounds(&store, 1)), ((0, n.div_ceil(2)), (0, n / 2)));
    }
}

#[test]
fn a_follower_shows_what_it_has_of_what_is_confirmed() {
    let (master, follower) = (open(&MemoryDisk::new(1 << 24)), open(&MemoryDisk::new(1 << 24)));
    let ends = in_turn(&master, 40);
    confirm(&follower, 0);
    assert_eq!((confirm(&follower, ends[39]), follower.confirmed()), (vec![], 0));
    follow(&master, &follower, &mut Random::new(1)).unwrap();
    assert_eq!(bounds(&follower, 0), (0, 0));
    assert_eq!(confirm(&follower, ends[9]).len(), 10);
    assert_eq!(bounds(&follower, 0), (0, 5));
}

#[test]
fn what_was_cut_is_not_confirmed_when_something_else_stands_there() {
    let store = open(&MemoryDisk::new(1 << 24));
    confirm(&store, 0);
    let ends = in_turn(&store, 60);
    confirm(&store, ends[49]);
    for kept in [55, 45, 10] {
        store.cut(ends[kept - 1]).unwrap();
        assert_eq!(store.confirmed(), ends[kept.min(50) - 1]);
        fill(&store, 0..1);
        assert_eq!(bounds(&store, 0), (0, kept.min(50).div_ceil(2) as u64));
    }
    let end = store.written();
    assert_eq!(confirm(&store, end), [(0, Some(TAGS_CODE))]);
    store.start_over(0).unwrap();
    fill(&store, 0..1);
    assert_eq!((store.confirmed(), bounds(&store, 0)), (0, (0, 0)));
}
