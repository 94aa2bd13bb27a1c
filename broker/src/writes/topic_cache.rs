//! Queues that sends have been admitted to since the topics last changed. A cache: it spares a send the checks of its topic
//! and two tables, which with many topics are a dozen misses of the processor's cache. Knows nothing of the checks.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::RwLock;
use store::Queue;

/// The cache of a broker. `generation` is always that of its topics, read before the topic was looked at.
#[derive(Default)]
pub struct Sendable(RwLock<Table>);

#[derive(Default)]
struct Table {
    generation: u64,
    topics: HashMap<Box<str>, Queues>,
}

/// One connection's copy for the topic it sent to last: no hash and no shared lock.
#[derive(Default)]
pub struct Recent {
    generation: u64,
    topic: String,
    queues: Queues,
}

/// By number. Weak, because a queue keeps its index files open.
#[derive(Default)]
struct Queues(Vec<Weak<Queue>>);

impl Sendable {
    /// Returns a queue that was admitted in this generation and is still there.
    #[inline]
    pub fn get(&self, recent: &mut Recent, generation: u64, topic: &str, id: u32) -> Option<Arc<Queue>> {
        if recent.generation != generation || recent.topic != topic {
            let queue = self.look_up(generation, topic, id)?;
            recent.generation = generation;
            topic.clone_into(&mut recent.topic);
            recent.queues.0.clear();
            // Not copied yet: the next send may go to yet another topic.
            return Some(queue);
        }
        let copied = recent.queues.get(id);
        copied.or_else(|| self.look_up(generation, topic, id).inspect(|queue| recent.queues.insert(queue)))
    }

    /// Notes that a send to this queue has passed the checks of its topic.
    pub fn admit(&self, generation: u64, queue: &Arc<Queue>) {
        let mut table = self.0.write();
        let fresh = || Table { generation, topics: HashMap::new() };
        let outdated = (table.generation < generation).then(|| std::mem::replace(&mut *table, fresh()));
        if table.generation == generation {
            table.topics.entry((*queue.topic).into()).or_default().insert(queue);
        }
        // Freeing a large table takes milliseconds, for which other sends need not wait.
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
