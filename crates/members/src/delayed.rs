//! Finds the topics for which a Java master has delayed messages that are not due.

use std::collections::{BTreeMap, BTreeSet};

use client::broker::{self, Queue};
use client::{Client, RequestError, replica, survey};
use protocol::names::SCHEDULE_TOPIC;

use crate::real_topics;

/// A search for some topics on one master. Java counts timers by topic, but not the messages of its delay levels, so those
/// are read. Each is read once.
#[derive(Debug, Default)]
pub struct DelayedSearch {
    /// By queue id.
    levels: BTreeMap<i32, Level>,
}

#[derive(Debug, Default)]
struct Level {
    /// The first offset that was not read.
    next: i64,
    /// The offset of the last message of each topic.
    last: BTreeMap<String, i64>,
}

impl DelayedSearch {
    /// Returns those of `topics` that have delayed messages now. Every call must have the same topics.
    ///
    /// # Errors
    /// A request to the master failed.
    pub async fn pending(
        &mut self,
        master: &Client,
        topics: &BTreeSet<String>,
    ) -> Result<BTreeSet<String>, RequestError> {
        let timers = survey::pending_timers_by_topic(master).await?.into_iter();
        let timers = timers.filter(|(topic, count)| *count > 0 && topics.contains(topic));
        let mut pending = BTreeSet::from_iter(timers.map(|(topic, _)| topic));

        let delivered = survey::delay_offsets(master).await?;
        for id in 0..level_count(&replica::settings(master).await?) {
            let first_pending = delivered.get(&(id + 1)).copied().unwrap_or(0);
            let level = self.levels.entry(id).or_default();
            level.next = level.next.max(first_pending);
            level.read_to_end(master, id, topics).await?;

            level.last.retain(|_, offset| *offset >= first_pending);
            pending.extend(level.last.keys().cloned());
        }
        Ok(pending)
    }
}

impl Level {
    async fn read_to_end(
        &mut self,
        master: &Client,
        id: i32,
        topics: &BTreeSet<String>,
    ) -> Result<(), RequestError> {
        let queue = Queue { topic: SCHEDULE_TOPIC, id };
        let end = broker::max_offset(master, queue).await?;

        let found = |topic: &str, offset| {
            if topics.contains(topic) {
                self.last.insert(topic.to_owned(), offset);
            }
        };
        self.next = real_topics::read(master, queue, self.next, end, found).await?;
        Ok(())
    }
}

/// Returns the number of delay levels in a broker's settings.
pub(crate) fn level_count(settings: &BTreeMap<String, String>) -> i32 {
    settings.get("messageDelayLevel").map_or(0, |levels| levels.split_whitespace().count() as i32)
}
