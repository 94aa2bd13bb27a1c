//! The queues of a JMS connection's messages that have no message group. No I/O.
//!
//! A hash chooses the queue, so that all gateways agree. Its result changes with the route until the topic has its fixed
//! queue list, which follows the first message. So a connection stays with the queue that has its earlier messages.

use std::collections::HashMap;

use access::JMS_REPLY_TOPIC;
use frontend::cluster::metadata::Topic;
use parking_lot::Mutex;
use protocol::properties::java_hash;

/// For how many topics a connection remembers its queue. It needs that only until the hash gives the same one in a list.
pub const MAX_TOPICS: usize = 1024;

/// A broker group and a queue id.
pub type Queue = (String, i32);

pub struct Producer {
    /// The input of the hash.
    pub key: String,
    /// By topic.
    queues: Mutex<HashMap<String, Queue>>,
}

impl Producer {
    pub fn new(key: String) -> Producer {
        Producer { key, queues: Mutex::default() }
    }

    /// Returns the queue that has the earlier messages of a topic, if the hash may no longer give it.
    pub fn earlier_queue(&self, topic: &str) -> Option<Queue> {
        self.queues.lock().get(topic).cloned()
    }

    /// Forgets the queue of a topic that no longer exists. A new one of that name may be on other broker groups.
    pub fn on_deleted(&self, topic: &str) {
        self.queues.lock().remove(topic);
    }

    /// Returns whether the queue of one more topic would exceed [`MAX_TOPICS`].
    pub fn lacks_room_for(&self, topic: &str) -> bool {
        let queues = self.queues.lock();
        queues.len() >= MAX_TOPICS && !queues.contains_key(topic)
    }

    /// Returns the topics whose queue it remembers.
    pub fn topics(&self) -> Vec<String> {
        self.queues.lock().keys().cloned().collect()
    }

    /// Records the queue that has stored a message.
    pub fn on_stored(&self, name: &str, topic: &Topic, queue: (&str, i32)) {
        let mut queues = self.queues.lock();
        if !self.needs_record(name, topic, queue) {
            queues.remove(name);
        } else if queues.get(name).is_none_or(|(broker, id)| (&**broker, *id) != queue) {
            queues.insert(name.to_owned(), (queue.0.to_owned(), queue.1));
        }
    }

    /// Forgets the queue of a topic if its list now gives the same one.
    pub fn review(&self, name: &str, topic: &Topic) {
        let mut queues = self.queues.lock();
        if queues.get(name).is_some_and(|(broker, id)| !self.needs_record(name, topic, (broker, *id))) {
            queues.remove(name);
        }
    }

    fn needs_record(&self, name: &str, topic: &Topic, queue: (&str, i32)) -> bool {
        let is_fixed = topic.list.is_some() && queue_of(topic, &self.key) == Some(queue);
        !is_fixed && keeps_order(name, topic)
    }
}

/// Returns whether a connection's messages to a topic must stay in order.
pub fn keeps_order(name: &str, topic: &Topic) -> bool {
    !topic.declines_order() && name != JMS_REPLY_TOPIC
}

/// Returns the queue of a producer's key.
pub fn queue_of<'t>(topic: &'t Topic, key: &str) -> Option<(&'t str, i32)> {
    topic.queue_by_weight(key, |broker| weight(key, broker))
}

/// Rendezvous hashing. It must never change, or an upgrade would move producers past their unconsumed messages. The
/// constants are those of SplitMix64.
fn weight(key: &str, broker: &str) -> u64 {
    let hash = u64::from(java_hash(key) as u32) << 32 | u64::from(java_hash(broker) as u32);
    let hash = (hash ^ hash >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let hash = (hash ^ hash >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ hash >> 31
}
