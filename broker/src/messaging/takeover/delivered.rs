//! Detects whether a Java master has already delivered a scheduled or half message. A delivered copy does not refer to
//! its source, so it is matched by fingerprint.

use std::collections::{HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;

use protocol::message::Record;
use protocol::properties::{self, names};
use store::Store;

use crate::log::cursor::each_record;
use crate::messaging::schedule::pending;

/// How long before its due time the search for a delivery starts. Java rounds due times down and records transaction
/// resolutions seconds late.
const SLACK_MS: i64 = 10_000;

/// The fields shared by all copies of one delivery attempt of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Fingerprint {
    born_ms: i64,
    hash: u64,
}

impl Fingerprint {
    /// Returns a record's fingerprint, or `None` if it has no unique key. Such a message cannot be identified, so it
    /// may be delivered again.
    pub fn of(record: &Record<'_>) -> Option<Fingerprint> {
        let get = |name| properties::get(record.properties, name);
        let mut hasher = DefaultHasher::new();
        (get(names::UNIQ_KEY)?, get(names::TIMER_OUT_MS), record.body_crc, record.reconsume_times)
            .hash(&mut hasher);
        Some(Fingerprint { born_ms: record.born_timestamp, hash: hasher.finish() })
    }

    /// Returns a fingerprint that includes the target queue, for comparing pending records: one message may be sent to
    /// two queues.
    pub fn with_target(pending: &Record<'_>) -> Option<Fingerprint> {
        let plain = Fingerprint::of(pending)?;
        let mut hasher = DefaultHasher::new();
        (plain.hash, pending::target(pending)).hash(&mut hasher);
        Some(Fingerprint { hash: hasher.finish(), ..plain })
    }
}

/// Looks up deliveries by reading queues backwards from their end as far as needed. Reads each record once.
pub struct Delivered<'s> {
    store: &'s Store,
    last_ms: i64,
    /// Per topic and queue: the lowest offset read so far, and the fingerprints from there on.
    tails: HashMap<(String, u32), (u64, HashSet<Fingerprint>)>,
}

impl<'s> Delivered<'s> {
    /// Creates a lookup with an empty cache.
    pub fn new(store: &'s Store) -> Delivered<'s> {
        Delivered { store, last_ms: store.last_store_time(), tails: HashMap::new() }
    }

    /// Returns whether a pending record that was due at `due_ms` has reached its target queue.
    pub fn has(&mut self, pending: &Record<'_>, due_ms: i64) -> io::Result<bool> {
        pending::target(pending).map_or(Ok(false), |(topic, id)| self.is_in(topic, id, pending, due_ms))
    }

    /// Returns whether a queue has received a copy of a record since `due_ms`.
    pub fn is_in(&mut self, topic: &str, id: u32, record: &Record<'_>, due_ms: i64) -> io::Result<bool> {
        let since_ms = due_ms.saturating_sub(SLACK_MS);
        if since_ms > self.last_ms {
            return Ok(false);
        }
        let Some((queue, wanted)) = self.store.queue(topic, id).zip(Fingerprint::of(record)) else {
            return Ok(false);
        };

        let (read_from, found) =
            self.tails.entry((topic.to_owned(), id)).or_insert_with(|| (queue.next(), HashSet::new()));
        let from = self.store.offset_at_or_after(&queue, since_ms).map_err(io::Error::other)?.min(*read_from);
        each_record(self.store, &queue, from..*read_from, |record| {
            found.extend(Fingerprint::of(record));
            Ok(())
        })?;
        *read_from = from;

        Ok(found.contains(&wanted))
    }
}
