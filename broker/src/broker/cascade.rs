//! Changes of the [catalog](crate::tables::catalog) that cascade to the state of POP and lite topics: deletions and offset
//! resets.

use std::io;

use crate::broker::Broker;
use crate::clock::{blocking, now_ms};
use crate::connection::error::ResponseError;
use crate::consumption::scan;
use crate::metadata::Change as MetadataChange;
use crate::pop::revive;
use crate::pop::state::Scope;
use crate::tables::limits;
use crate::tables::offsets::{self, Queues};

/// Selects whether deleting a group also deletes its offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeleteOffsets {
    /// Delete the offsets.
    Yes,
    /// Keep the offsets.
    No,
}

impl Broker {
    /// Deletes a topic with its messages, consumer offsets and POP retry topics. Durable on return.
    pub fn delete_topic(&self, topic: &str) -> Result<(), ResponseError> {
        // Retry topics go first, so that a recreated topic cannot inherit them.
        revive::retry_topics(self, |_, of| of == topic)
            .iter()
            .try_for_each(|retry| self.delete_topic(retry))?;

        let mut queues = Vec::new();
        let mutate = |changes: &mut Vec<MetadataChange>| {
            let old = self.topics.get(topic);
            let removed = self.topics.remove(topic, now_ms(), || {
                queues = self.store.queues_of(topic);
                self.store.delete_topic(topic)?;
                let end = self.store.dropped().get(topic).copied().unwrap_or_else(|| self.store.written());
                changes.push(MetadataChange::DeleteTopic { topic: topic.to_owned(), end });
                Ok(())
            });
            if removed.is_err() && !changes.is_empty() {
                // The messages were deleted but the topic was not.
                changes.extend(old.map(|old| MetadataChange::PutTopic((*old).clone())));
            }
            if removed.is_ok() || !changes.is_empty() {
                // Remove offsets before the deletion is logged, so that slaves see no offset of the old topic after it.
                self.offsets.remove_topic(topic);
            }
            removed
        };

        // A failed POP checkpoint is ignored: the POP state of a deleted topic is never used.
        let removed = blocking(|| {
            self.pop.reset_with(self, Scope::Topic(topic), |_| self.metadata.change(self, mutate))
        });
        queues.iter().for_each(|queue| self.suspended_pulls.wake_all(queue));
        removed.map_err(ResponseError::failed)?;

        // Again, for offset commits that raced with the deletion.
        self.offsets.remove_topic(topic);
        self.changed.notify_one();
        // A recreated topic starts at offset 0, so a stale offset would skip its first messages.
        blocking(|| self.offsets.persist(now_ms())).map_err(ResponseError::failed)
    }

    /// Deletes a group and, optionally, its offsets. Durable on return.
    pub fn delete_group(&self, group: &str, offsets: DeleteOffsets) -> Result<(), ResponseError> {
        // Offsets on lite topics are always deleted, as in Java.
        let is_lite = self.groups.get(group).is_some_and(|config| config.lite_parent().is_some());
        let clean_offset = offsets == DeleteOffsets::Yes || is_lite;
        let mutate = |changes: &mut Vec<MetadataChange>| {
            if self.groups.remove(group, now_ms())? || clean_offset {
                changes.push(MetadataChange::DeleteGroup { group: group.to_owned(), clean_offset });
            }
            if clean_offset {
                self.offsets.remove_group(group);
            }
            Ok(())
        };

        if !clean_offset {
            return blocking(|| self.metadata.change(self, mutate)).map_err(ResponseError::failed);
        }

        // Delete the retry topics too. Without offsets, a recreated group would receive every old retry again.
        revive::retry_topics(self, |of, _| of == group)
            .iter()
            .try_for_each(|retry| self.delete_topic(retry))?;
        self.change_offsets(Scope::Group(group), mutate)?;
        self.lite.forget_group(group);
        self.readers.retain(group, |_| false);
        blocking(|| self.offsets.persist(now_ms())).map_err(ResponseError::failed)
    }

    /// Deletes a group's offsets, start time and POP retries in one topic. Blocks on disk I/O.
    ///
    /// # Errors
    /// The change cannot be stored.
    pub fn delete_offsets(&self, group: &str, topic: &str) -> Result<(), ResponseError> {
        for retry in revive::retry_topics(self, |of, origin| of == group && origin == topic) {
            self.delete_topic(&retry)?;
        }

        let key = offsets::key(topic, group);
        let queues = self.store.queues_of(topic).iter().map(|queue| (queue.id as i32, 0)).collect();
        self.change_offsets(Scope::Queues(&key, &queues), |changes| {
            self.offsets.remove_key(&key);
            self.offsets.subscriptions.put(&key, None);
            changes.push(MetadataChange::Offsets { key: key.clone(), queues: None });
            changes.push(MetadataChange::Subscription { key: key.clone(), value: None });
            Ok(())
        })?;

        self.readers.retain(group, |reader| *reader.queue.topic != *topic);
        self.offsets.persist(now_ms()).map_err(ResponseError::failed)
    }

    /// Resets a group's offsets in a topic, even while its consumers are running. Durable on return.
    pub fn reset_offsets(&self, group: &str, topic: &str, queues: &Queues) -> Result<(), ResponseError> {
        limits::check_offsets(self, group, topic, queues.keys().copied())?;

        // The reset would hide what retention has deleted since the last scan.
        blocking(|| scan::count(self, group, topic));

        let key = offsets::key(topic, group);
        let mutate = |changes: &mut Vec<MetadataChange>| {
            self.offsets.reset(&key, queues);
            changes.push(MetadataChange::ResetOffsets { key: key.clone(), queues: queues.clone() });
            Ok(())
        };

        self.change_offsets(Scope::Queues(&key, queues), mutate)?;
        self.wake_pulls(&key, queues);
        blocking(|| self.offsets.persist(now_ms())).map_err(ResponseError::failed)
    }

    /// Changes consumer offsets after dropping the POP state that could restore the old ones.
    fn change_offsets(
        &self,
        scope: Scope<'_>,
        mutate: impl FnOnce(&mut Vec<MetadataChange>) -> io::Result<()>,
    ) -> Result<(), ResponseError> {
        let change = |saved: io::Result<()>| saved.and_then(|()| self.metadata.change(self, mutate));
        blocking(|| self.pop.reset_with(self, scope, change)).map_err(ResponseError::failed)
    }
}
