//! Topics that wait for a background task of the master.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// How many topics can wait.
pub const MAX_DUE_TOPICS: usize = 16_384;

/// The names of these topics.
#[derive(Default)]
pub struct DueTopics {
    topics: Mutex<BTreeSet<String>>,
    added: Notify,
}

impl DueTopics {
    /// Adds a topic, if there is room.
    pub fn add(&self, topic: &str) {
        let mut topics = self.topics.lock();
        if topics.len() < MAX_DUE_TOPICS {
            topics.insert(topic.to_owned());
            self.added.notify_one();
        }
    }

    /// Waits for some topics, and removes them. Safe to cancel.
    pub async fn take(&self) -> BTreeSet<String> {
        self.added.notified().await;
        std::mem::take(&mut self.topics.lock())
    }
}
