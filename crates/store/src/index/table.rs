//! Table of all queues of a store, by topic and queue id.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::RwLock;

use super::queue::Queue;
use crate::index::visibility::Confirmed;

type Topic = Vec<Option<Arc<Queue>>>;

/// Maximum number of queues per topic. A larger queue id on disk is treated as damage.
pub const MAX_QUEUES: u32 = 65_536;

#[derive(Default)]
pub(crate) struct QueueTable {
    topics: RwLock<HashMap<Arc<str>, Topic>>,
    next_uid: AtomicU64,
    pub confirmed: Arc<Confirmed>,
}

impl QueueTable {
    pub fn get(&self, topic: &str, id: u32) -> Option<Arc<Queue>> {
        self.topics.read().get(topic)?.get(id as usize)?.clone()
    }

    pub fn of_topic(&self, topic: &str) -> Vec<Arc<Queue>> {
        self.topics.read().get(topic).into_iter().flatten().flatten().cloned().collect()
    }

    pub fn get_or_create(&self, topic: &str, id: u32) -> Arc<Queue> {
        debug_assert!(id < MAX_QUEUES, "callers check queue ids");
        if let Some(queue) = self.get(topic, id) {
            return queue;
        }

        let mut topics = self.topics.write();
        let name = topics.get_key_value(topic).map_or_else(|| Arc::from(topic), |(k, _)| k.clone());
        let queues = topics.entry(name.clone()).or_default();
        if queues.len() <= id as usize {
            queues.resize(id as usize + 1, None);
        }

        let uid = || self.next_uid.fetch_add(1, Ordering::Relaxed);
        let new = || Arc::new(Queue::new(name, id, uid(), self.confirmed.clone()));
        queues[id as usize].get_or_insert_with(new).clone()
    }

    pub fn remove(&self, topic: &str) -> Vec<Arc<Queue>> {
        self.topics.write().remove(topic).unwrap_or_default().into_iter().flatten().collect()
    }

    /// Removes all queues.
    pub fn clear(&self) -> Vec<Arc<Queue>> {
        let topics = std::mem::take(&mut *self.topics.write());
        topics.into_values().flatten().flatten().collect()
    }

    /// Moves the entries of `found` into this table's queues, and empties the queues that `found` lacks. Returns the
    /// queues whose next offset changed.
    pub fn replace_with(&self, found: &QueueTable) -> Vec<Arc<Queue>> {
        found.sorted().iter().for_each(|queue| _ = self.get_or_create(&queue.topic, queue.id));
        let mut moved = self.sorted();
        moved.retain(|queue| queue.replace_with(found.get(&queue.topic, queue.id).as_deref()));
        moved
    }

    /// Returns all queues, sorted by topic and queue id.
    pub fn sorted(&self) -> Vec<Arc<Queue>> {
        let mut topics: Vec<_> =
            self.topics.read().iter().map(|(name, queues)| (name.clone(), queues.clone())).collect();
        topics.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
        topics.into_iter().flat_map(|(_, queues)| queues).flatten().collect()
    }

    /// Returns the topics that have queues, each with its highest queue id.
    pub fn topics(&self) -> Vec<(Arc<str>, u32)> {
        self.topics.read().iter().map(|(t, q)| (t.clone(), q.len().saturating_sub(1) as u32)).collect()
    }
}
