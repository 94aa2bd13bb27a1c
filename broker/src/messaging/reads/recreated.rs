//! Detects pulls of a connection that continue after their topic was deleted and recreated. Their offsets belong to the
//! old queue, so without a correction the client would wait past the new messages or skip the first ones.

use std::collections::HashMap;
use std::sync::Arc;

use store::Queue;

/// Maximum number of tracked pairs of a queue and a group per connection.
const MAX_TRACKED: usize = 16_384;

/// Tracks the queues that a connection pulls from.
#[derive(Default)]
pub struct RecreationDetector {
    /// By the queue's process-wide uid.
    pulled: HashMap<u64, Pulled>,
    tracked: usize,
}

struct Pulled {
    topic: Arc<str>,
    id: u32,
    groups: Vec<String>,
}

impl RecreationDetector {
    /// Records a pull. Returns whether it is the group's first from this queue and the previous one was from an older
    /// queue of the same name. `was_deleted` returns whether the topic was ever deleted; if not, the queue was only
    /// rebuilt and offsets remain valid.
    pub fn is_stale_pull(&mut self, queue: &Queue, group: &str, was_deleted: impl FnOnce() -> bool) -> bool {
        if self.pulled.get(&queue.uid).is_some_and(|pulled| pulled.groups.iter().any(|g| g == group)) {
            return false;
        }

        let is_stale_pull = was_deleted() && self.forget_old(queue, group);
        if self.tracked >= MAX_TRACKED {
            *self = RecreationDetector::default();
        }

        self.tracked += 1;
        let new = || Pulled { topic: queue.topic.clone(), id: queue.id, groups: Vec::new() };
        self.pulled.entry(queue.uid).or_insert_with(new).groups.push(group.to_owned());
        is_stale_pull
    }

    /// Returns the number of tracked pairs of a queue and a group.
    pub fn tracked(&self) -> usize {
        self.tracked
    }

    /// Removes the group from earlier queues of this name. Returns whether there were any.
    fn forget_old(&mut self, queue: &Queue, group: &str) -> bool {
        let mut found = false;
        self.pulled.retain(|uid, pulled| {
            if *uid != queue.uid && pulled.id == queue.id && pulled.topic == queue.topic {
                let before = pulled.groups.len();
                pulled.groups.retain(|g| g != group);
                self.tracked -= before - pulled.groups.len();
                found |= pulled.groups.len() < before;
            }
            !pulled.groups.is_empty()
        });
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use store::disk::memory::MemoryDisk;
    use store::{Store, StoreConfig};

    #[test]
    fn recreation_is_reported_once_per_group() {
        let config = StoreConfig { segment_bytes: 8 << 20, ..StoreConfig::new("/store") };
        let store = Store::open(config, Arc::new(MemoryDisk::new(64 << 20))).unwrap();
        let queue = |topic, id| store.queue_or_create(topic, id).unwrap();
        let mut detector = RecreationDetector::default();
        for (topic, id, group) in [("T", 0, "G"), ("T", 1, "G"), ("T", 0, "H"), ("U", 0, "G")] {
            assert!(!detector.is_stale_pull(&queue(topic, id), group, || true));
        }
        store.delete_topic("T").unwrap();
        let mut is_stale_pull =
            |topic, id, group, deleted| detector.is_stale_pull(&queue(topic, id), group, || deleted);
        assert!(is_stale_pull("T", 0, "G", true) && !is_stale_pull("T", 0, "G", true));
        assert!(is_stale_pull("T", 0, "H", true), "the other group too");
        assert!(!is_stale_pull("T", 0, "New", true) && !is_stale_pull("U", 0, "G", true));
        assert!(!is_stale_pull("T", 1, "G", false), "rebuilt without deletion, as on a slave");
    }
}
