//! Indexes a record that is already in the log, during a scan or replication.

use std::fmt;
use std::sync::Arc;

use protocol::message::{Record, SYS_TRANSACTION};
use protocol::properties;

use super::checksum::RecordChecksum;
use super::keys::{self, KeyEntry};
use super::queue::{Entry, Queue};
use super::table::{MAX_QUEUES, QueueTable};
use crate::dropped::DeletedTopics;
use crate::segment::Segment;

/// Transaction states in a record's flags; see "sysFlag" in docs/internals/protocol.md.
const PREPARED: i32 = 4;
const ROLLBACK: i32 = 12;

/// Outcome of indexing a record.
pub(crate) enum Indexed {
    /// The record was added to this queue, with this tag hash.
    Entry(Arc<Queue>, i64),
    /// The record does not belong in any queue.
    None,
    /// The queue is already past the record's queue offset.
    DuplicateOffset(DuplicateOffset),
}

/// A record whose queue offset was already used.
pub(crate) struct DuplicateOffset {
    topic: Arc<str>,
    queue: u32,
    queue_offset: u64,
    next: u64,
}

impl fmt::Display for DuplicateOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let DuplicateOffset { topic, queue, queue_offset, next } = self;
        write!(f, "record repeats offset {queue_offset} of {topic}/{queue}, where {next} comes next")
    }
}

/// Adds the queue entry and the keys of a record, with the same result as an append.
pub(crate) fn index_record(
    record: &Record<'_>,
    checksum: Option<RecordChecksum>,
    segment: &Segment,
    dropped: &DeletedTopics,
    queues: &QueueTable,
    mut add_key: impl FnMut(KeyEntry),
) -> Indexed {
    let physical = record.physical_offset as u64;
    let transaction = record.sys_flag & SYS_TRANSACTION;
    if dropped.covers(record.topic, physical)
        || !(0..MAX_QUEUES as i32).contains(&record.queue_id)
        || record.queue_offset < 0
        || transaction == ROLLBACK
    {
        return Indexed::None;
    }

    let reserved = properties::reserved(record.properties);
    let mut indexed = Indexed::None;
    // A prepared message can be found by key, but must not be visible to consumers yet.
    if transaction != PREPARED {
        let queue = queues.get_or_create(record.topic, record.queue_id as u32);
        let queue_offset = record.queue_offset as u64;
        let next = queue.next();
        if queue_offset < next {
            let topic = queue.topic.clone();
            return Indexed::DuplicateOffset(DuplicateOffset { topic, queue: queue.id, queue_offset, next });
        }

        let tags_code = match record.topic {
            protocol::names::TIMER_TOPIC => protocol::timer::index_code(record.properties),
            _ => properties::tags_code(reserved.tags),
        };
        let entry = Entry { queue_offset, physical, size: record.total_size as u32, tags_code, checksum };
        queue.push_found(segment.base, &entry, record.store_timestamp);
        indexed = Indexed::Entry(queue, tags_code);
    }

    let relative = (physical - segment.base) as u32;
    let hashes = keys::of_record(reserved.uniq_key, reserved.keys).map(|k| keys::hash(record.topic, k));
    hashes.for_each(|hash| add_key(KeyEntry { hash, relative }));
    indexed
}
