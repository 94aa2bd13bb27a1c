//! The topics that may need their first queue list now.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// How many topics can wait. The operator stores the lists of the others.
pub const MAX_DUE_LISTS: usize = 16_384;

/// The names of these topics.
#[derive(Default)]
pub struct DueLists {
    topics: Mutex<BTreeSet<String>>,
    added: Notify,
}

impl DueLists {
    /// Adds a topic, if there is room.
    pub fn add(&self, topic: &str) {
        let mut topics = self.topics.lock();
        if topics.len() < MAX_DUE_LISTS {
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
