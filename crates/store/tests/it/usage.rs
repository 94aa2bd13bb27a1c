//! Tests what the store reports about its disk and the sizes of its topics.

use std::sync::Arc;
use std::time::Instant;

use protocol::bodies::disk_usage::{LogMark, TopicSize};
use store::disk::memory::MemoryDisk;
use store::{Store, StoreConfig};
use testkit::wait::DEADLINE;

use crate::harness::{append, content, numbered};

fn open(disk: &MemoryDisk, segment_bytes: u64) -> Arc<Store> {
    let config = StoreConfig { segment_bytes, space_bytes: Some(128 << 20), ..StoreConfig::new("/s") };
    Store::open(config, Arc::new(disk.clone())).unwrap()
}

fn counted(store: &Store, topic: &str) -> TopicSize {
    let records =
        Vec::from_iter(store.queues_of(topic).iter().flat_map(|queue| content(store, topic, queue.id)));
    let bytes = records.iter().map(|(entry, _)| u64::from(entry.size)).sum();
    TopicSize { topic: topic.into(), messages: records.len() as u64, bytes: Some(bytes), estimated: false }
}

#[test]
fn small_topics_are_measured_exactly_also_after_a_restart_and_retention() {
    let disk = MemoryDisk::new(256 << 20);
    let store = open(&disk, 64 << 10);
    for n in 0..1000 {
        let (topic, len) = if n % 50 == 49 { ("few", 9000) } else { ("many", 8 + n % 7) };
        append(&store, topic, n as u32 % 2, &numbered(n as u64, len), 1).unwrap();
    }
    append(&store, "deleted", 0, &numbered(0, 8), 1).unwrap();
    store.delete_topic("deleted").unwrap();
    store.queue_or_create("empty", 0);
    let expected = [counted(&store, "few"), counted(&store, "many")];
    assert_eq!(store.topic_sizes(Instant::now() + DEADLINE), expected);

    store.close();
    drop(store);
    let store = open(&disk, 64 << 10);
    assert_eq!(store.topic_sizes(Instant::now() + DEADLINE), expected);

    store.remove_expired(i64::MAX / 2);
    let few = counted(&store, "few");
    assert!(few.messages < 20 && store.topic_sizes(Instant::now() + DEADLINE).contains(&few));
}

#[test]
fn large_topic_among_ten_thousand_is_estimated_although_its_messages_grow() {
    let store = open(&MemoryDisk::new(256 << 20), 1 << 20);
    for n in 0..10_000 {
        append(&store, "large", n as u32 % 256, &numbered(n as u64, 8 + n / 10), 1).unwrap();
    }
    for n in 1..10_000 {
        append(&store, &format!("t{n}"), 0, &numbered(n, 8), 1).unwrap();
    }
    store.enforce_retention(1);

    let sizes = store.topic_sizes(Instant::now() + DEADLINE);
    let exact = counted(&store, "large").bytes.unwrap();
    assert_eq!(
        (sizes.len(), &*sizes[0].topic, sizes[0].messages, sizes[0].estimated),
        (10_000, "large", 10_000, true)
    );
    assert!(sizes[0].bytes.unwrap().abs_diff(exact) < exact / 20, "{:?} of {exact}", sizes[0]);
    assert!(sizes.contains(&counted(&store, "t1")));
}

#[test]
fn usage_has_the_quota_and_the_times_of_the_log() {
    let store = open(&MemoryDisk::new(256 << 20), 4096);
    store.enforce_retention(5);
    for time in [10, 20, 30] {
        append(&store, "T", 0, &numbered(0, 3000), time).unwrap();
    }
    store.enforce_retention(40);

    let usage = store.disk_usage(50).unwrap();
    let mark = |time_ms, physical| LogMark { time_ms, physical };
    assert_eq!(Vec::from_iter(usage.volumes.iter().map(|volume| volume.total_bytes)), [128 << 20]);
    assert_eq!(usage.segments, [mark(10, 4096), mark(20, 8192)]);
    assert_eq!(usage.recent_ends, [mark(5, 0), mark(30, store.written())]);
    assert_eq!((usage.oldest_ms, usage.archived_end), (Some(10), None));
    assert!(usage.index_bytes > 0);
}
