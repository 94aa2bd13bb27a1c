//! Cache of the queues that have passed the send checks since the topics last changed. It saves a send the topic checks
//! and two table lookups, which cost a dozen CPU cache misses when there are many topics.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::RwLock;
use store::Queue;

/// The broker-wide cache. Callers pass the topic table's `generation`, read before the topic was checked.
#[derive(Default)]
pub struct WritableQueues(RwLock<Table>);

#[derive(Default)]
struct Table {
    generation: u64,
    topics: HashMap<Box<str>, Queues>,
}

/// Per-connection cache for the last topic sent to. A hit needs no hashing and no shared lock.
#[derive(Default)]
pub struct Recent {
    generation: u64,
    topic: String,
    queues: Queues,
}

/// Queues by id. Weak references, because a queue keeps its index files open.
#[derive(Default)]
struct Queues(Vec<Weak<Queue>>);

impl WritableQueues {
    /// Returns a queue that was admitted in this generation and has not been removed.
    #[inline]
    pub fn get(&self, recent: &mut Recent, generation: u64, topic: &str, id: u32) -> Option<Arc<Queue>> {
        if recent.generation != generation || recent.topic != topic {
            let queue = self.look_up(generation, topic, id)?;
            recent.generation = generation;
            topic.clone_into(&mut recent.topic);
            recent.queues.0.clear();
            // Do not cache the queue yet: the next send may go to another topic again.
            return Some(queue);
        }

        let copied = recent.queues.get(id);
        copied.or_else(|| self.look_up(generation, topic, id).inspect(|queue| recent.queues.insert(queue)))
    }

    /// Records that a send to this queue has passed the topic checks.
    pub fn admit(&self, generation: u64, queue: &Arc<Queue>) {
        let mut table = self.0.write();
        let fresh = || Table { generation, topics: HashMap::new() };
        let outdated = (table.generation < generation).then(|| std::mem::replace(&mut *table, fresh()));
        if table.generation == generation {
            table.topics.entry((*queue.topic).into()).or_default().insert(queue);
        }

        // Free the old table outside the lock: a large one takes milliseconds.
        drop(table);
        drop(outdated);
    }

    fn look_up(&self, generation: u64, topic: &str, id: u32) -> Option<Arc<Queue>> {
        let table = self.0.read();
        table.topics.get(topic).filter(|_| table.generation == generation)?.get(id)
    }
}

impl Queues {
    fn get(&self, id: u32) -> Option<Arc<Queue>> {
        self.0.get(id as usize)?.upgrade().filter(|queue| !queue.is_removed())
    }

    fn insert(&mut self, queue: &Arc<Queue>) {
        let id = queue.id as usize;
        if self.0.len() <= id {
            self.0.resize(id + 1, Weak::new());
        }
        self.0[id] = Arc::downgrade(queue);
    }
}
