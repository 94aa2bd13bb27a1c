//! The positions of non-durable JMS subscribers, which have no consumer group. They exist only while their gateway keeps
//! pulling, so they are kept only in memory.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use protocol::requests::SUBSCRIBER_EXPIRY;
use store::Queue;

use crate::base::offsets::Queues;

/// The subscribers of all topics.
#[derive(Default)]
pub struct Subscribers(Mutex<BTreeMap<Key, Position>>);

/// Topic, queue id and subscriber.
type Key = (Arc<str>, u32, i64);

struct Position {
    offset: i64,
    pulled_at: Instant,
}

impl Subscribers {
    /// Records that a subscriber has received a queue up to `offset`. Returns false if the table has `limit` other positions.
    pub fn on_pull(&self, queue: &Queue, subscriber: i64, offset: i64, limit: usize, now: Instant) -> bool {
        let mut table = self.0.lock();
        let key = (queue.topic.clone(), queue.id, subscriber);

        let has_room = table.len() < limit || table.contains_key(&key);
        if has_room {
            table.insert(key, Position { offset, pulled_at: now });
        }
        has_room
    }

    /// Returns the lowest position in each queue of a topic that has any.
    pub fn positions(&self, topic: &Arc<str>) -> Queues {
        let keys = (topic.clone(), 0, i64::MIN)..=(topic.clone(), u32::MAX, i64::MAX);
        let mut lowest = Queues::default();
        for ((_, queue_id, _), position) in self.0.lock().range(keys) {
            let offset = lowest.entry(*queue_id as i32).or_insert(position.offset);
            *offset = position.offset.min(*offset);
        }
        lowest
    }

    /// Returns whether no subscriber has a position.
    pub fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    /// Removes the positions of closed subscribers.
    pub fn expire(&self, now: Instant) {
        self.0
            .lock()
            .retain(|_, position| now.saturating_duration_since(position.pulled_at) < SUBSCRIBER_EXPIRY);
    }
}

#[cfg(test)]
mod tests {
    use store::disk::memory::MemoryDisk;

    use super::*;
    use crate::testing::broker;

    #[test]
    fn positions_are_bounded_and_expire() {
        let dir = tempfile::tempdir().unwrap();
        let broker = broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &[]);
        let queue = broker.store.queue_or_create("T", 0).unwrap();
        let subscribers = Subscribers::default();
        let began = Instant::now();
        let at = |periods| began + SUBSCRIBER_EXPIRY * periods;
        let lowest_at = |periods| {
            subscribers.expire(at(periods));
            subscribers.positions(&queue.topic).get(&0).copied()
        };

        let accepted = [(1, 5), (2, 7), (3, 0), (1, 6)]
            .map(|(id, offset)| subscribers.on_pull(&queue, id, offset, 2, began));
        assert_eq!(accepted, [true, true, false, true]);
        assert_eq!(lowest_at(0), Some(6));

        assert!(subscribers.on_pull(&queue, 2, 7, 2, at(1)));
        assert_eq!(lowest_at(1), Some(7));
        assert!(subscribers.on_pull(&queue, 3, 9, 2, at(1)), "the closed one has made room");
        assert_eq!(lowest_at(2), None);
    }
}
