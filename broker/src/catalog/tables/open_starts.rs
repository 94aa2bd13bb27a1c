//! The queues in which a new pull consumer is choosing its start. Java's do not report where they want to start. If one
//! wants the end of a queue, it asks for the maximum offset next, and must get the end as of its group's start time.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use store::Queue;

/// A consumer that has not asked by then has chosen another offset.
const MAX_WAIT: Duration = Duration::from_secs(5);
const MAX_ENTRIES: usize = 65_536;

/// Offsets and when they were recorded, by connection and by the queue's uid.
#[derive(Default)]
pub struct OpenStarts(Mutex<HashMap<(u64, u64), (u64, Instant)>>);

impl OpenStarts {
    /// Records the offset for a connection's next request for the end of a queue. Returns false if the table is full.
    pub fn insert(&self, connection: u64, queue: &Queue, offset: u64, now: Instant) -> bool {
        let mut table = self.0.lock();
        let has_room = table.len() < MAX_ENTRIES;
        if has_room {
            table.insert((connection, queue.uid), (offset, now));
        }
        has_room
    }

    /// Returns a recorded offset, once.
    pub fn take(&self, connection: u64, queue: &Queue, now: Instant) -> Option<u64> {
        let (offset, recorded_at) = self.0.lock().remove(&(connection, queue.uid))?;
        (now < recorded_at + MAX_WAIT).then_some(offset)
    }

    /// Removes the offsets that no consumer has asked for.
    pub fn expire(&self, now: Instant) {
        self.0.lock().retain(|_, (_, recorded_at)| now < *recorded_at + MAX_WAIT);
    }
}
