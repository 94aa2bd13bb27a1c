//! The readers without a consumer group: non-durable JMS subscribers and MQTT clients. They exist only while their gateway
//! keeps reading, so they are kept only in memory.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use protocol::requests::SUBSCRIBER_EXPIRY;
use store::Queue;

use crate::base::offsets::Queues;

/// The subscribers of all topics.
#[derive(Default)]
pub struct Subscribers(Mutex<Table>);

#[derive(Default)]
struct Table {
    topics: HashMap<Arc<str>, Topic>,
    positions: usize,
}

struct Topic {
    read_at: Instant,
    /// By queue id and subscriber.
    positions: HashMap<(u32, i64), Position>,
}

struct Position {
    offset: i64,
    pulled_at: Instant,
}

impl Subscribers {
    /// Records that a topic has subscribers.
    pub fn on_read(&self, topic: &Arc<str>, now: Instant) {
        renew(&mut self.0.lock().topics, topic, now);
    }

    /// Records that a subscriber has received a queue up to `offset`. Returns false if the table has `limit` other positions.
    pub fn on_pull(&self, queue: &Queue, subscriber: i64, offset: i64, limit: usize, now: Instant) -> bool {
        let Table { topics, positions } = &mut *self.0.lock();
        let topic = renew(topics, &queue.topic, now);
        let key = (queue.id, subscriber);

        let is_new = !topic.positions.contains_key(&key);
        if is_new && *positions >= limit {
            return false;
        }

        topic.positions.insert(key, Position { offset, pulled_at: now });
        *positions += usize::from(is_new);
        true
    }

    /// Returns the lowest position in each queue that has any, or `None` if the topic has had no subscribers recently.
    pub fn positions(&self, topic: &str) -> Option<Queues> {
        let table = self.0.lock();
        let mut lowest = Queues::default();
        for ((queue_id, _), position) in &table.topics.get(topic)?.positions {
            let offset = lowest.entry(*queue_id as i32).or_insert(position.offset);
            *offset = position.offset.min(*offset);
        }
        Some(lowest)
    }

    /// Removes the positions of closed subscribers, and the topics that have had none for `retention`.
    pub fn expire(&self, now: Instant, retention: Duration, exists: impl Fn(&str) -> bool) {
        let Table { topics, positions } = &mut *self.0.lock();
        topics.retain(|name, topic| {
            topic.positions.retain(|_, at| now.saturating_duration_since(at.pulled_at) < SUBSCRIBER_EXPIRY);
            now.saturating_duration_since(topic.read_at) < retention && exists(name)
        });
        *positions = topics.values().map(|topic| topic.positions.len()).sum();
    }
}

fn renew<'t>(topics: &'t mut HashMap<Arc<str>, Topic>, name: &Arc<str>, now: Instant) -> &'t mut Topic {
    let topic =
        topics.entry(name.clone()).or_insert_with(|| Topic { read_at: now, positions: HashMap::new() });
    topic.read_at = now;
    topic
}

#[cfg(test)]
mod tests {
    use store::disk::memory::MemoryDisk;

    use super::*;
    use crate::testing::broker;

    #[test]
    fn positions_are_bounded_and_expire_before_their_topic() {
        let dir = tempfile::tempdir().unwrap();
        let broker = broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &[]);
        let queue = broker.store.queue_or_create("T", 0).unwrap();
        let subscribers = Subscribers::default();
        let began = Instant::now();
        let at = |periods| began + SUBSCRIBER_EXPIRY * periods;
        let lowest_at = |periods| {
            subscribers.expire(at(periods), 3 * SUBSCRIBER_EXPIRY, |_| true);
            subscribers.positions("T").map(|queues| queues.get(&0).copied())
        };

        let accepted = [(1, 5), (2, 7), (3, 0), (1, 6)]
            .map(|(id, offset)| subscribers.on_pull(&queue, id, offset, 2, began));
        assert_eq!(accepted, [true, true, false, true]);
        assert_eq!(lowest_at(0), Some(Some(6)));

        assert!(subscribers.on_pull(&queue, 2, 7, 2, at(1)));
        assert_eq!(lowest_at(1), Some(Some(7)));
        assert!(subscribers.on_pull(&queue, 3, 9, 2, at(1)), "the closed one has made room");
        assert_eq!([2, 4].map(lowest_at), [Some(None), None]);
    }
}
