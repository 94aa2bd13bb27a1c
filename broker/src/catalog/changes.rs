//! Changes of topics, groups, request modes and consumer offsets: checked, persisted and replicated to slaves.
//! Deletions and offset resets also affect POP and lite topics, so they are in
//! [`crate::messaging::consumption::cascade`].

use std::sync::Arc;

use protocol::bodies::assignment::SetMessageRequestMode;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use protocol::names::{HIDDEN_TOPICS, RETRY_PREFIX};

use super::state::Catalog;
use crate::base::clock::{blocking, now_ms};
use crate::base::error::ResponseError;
use crate::base::offsets;
use crate::catalog::limits;
use crate::catalog::metadata::Change as MetadataChange;
use crate::catalog::tables::{groups, topics};

/// Maximum topics or groups per disk write. Bounds how long a large request blocks other changes.
pub(crate) const MAX_BATCH: usize = 256;

impl Catalog {
    /// Creates or updates a topic, keeping its queue list, and notifies name servers and slaves. Durable on return.
    pub fn put_topic(&self, topic: TopicConfig) -> Result<(), ResponseError> {
        self.put_topics(vec![topic])
    }

    /// Calls [`Catalog::put_topic`] for each topic and stops at the first error. Notifies the name servers once.
    pub fn put_topics(&self, topics: Vec<TopicConfig>) -> Result<(), ResponseError> {
        let size = batch_size(self.topics.len() + topics.len(), self.config.max_topics);
        let stored = blocking(|| topics.chunks(size).try_for_each(|batch| self.store_topics(batch)));
        self.changed.notify_one();
        stored
    }

    fn store_topics(&self, topics: &[TopicConfig]) -> Result<(), ResponseError> {
        limits::check_topics(self, topics)?;
        let mutate = |changes: &mut Vec<MetadataChange>| {
            // Under the lock, so that an update cannot undo a concurrent step of a move.
            let with_stored_list = |topic: &TopicConfig| {
                let stored = self.topics.get(&topic.topic_name);
                // Consumers would not see what is written to the other queues.
                let read_queue_nums = topic.read_queue_nums.max(topic.write_queue_nums);
                let topic = TopicConfig { read_queue_nums, ..topic.clone() };
                topics::with_queue_list(topic, stored.as_ref().map(|stored| &stored.attributes))
            };
            let topics = Vec::from_iter(topics.iter().map(with_stored_list));

            let changed = self.topics.put_changed(topics.iter(), now_ms())?;
            changes.extend(changed.into_iter().map(MetadataChange::PutTopic));
            Ok(())
        };
        self.change(mutate).map_err(ResponseError::failed)
    }

    /// Creates a topic for a client unless it exists, and returns it. Durable on return.
    pub fn put_topic_if_absent(&self, topic: TopicConfig) -> Result<Arc<TopicConfig>, ResponseError> {
        let name = &topic.topic_name;
        if !self.role.is_master() {
            return Err(ResponseError::read_only_on_slave());
        }
        if HIDDEN_TOPICS.contains(&name.as_str()) {
            let remark = format!("Sending message to topic[{name}] is forbidden.");
            return Err(ResponseError::no_permission(remark));
        }
        if self.topics.get(name).is_none() {
            limits::check_topics(self, std::slice::from_ref(&topic))?;
        }

        let mutate = |changes: &mut Vec<MetadataChange>| {
            let (topic, created) = self.topics.put_if_absent(topic, now_ms())?;
            if created {
                changes.push(MetadataChange::PutTopic((*topic).clone()));
            }
            Ok(topic)
        };

        let created = blocking(|| self.change(mutate)).map_err(ResponseError::failed)?;
        self.changed.notify_one();
        Ok(created)
    }

    /// Returns a consumer group, creating it with the defaults if allowed. `None` if it does not exist and cannot be
    /// auto-created.
    pub fn group_or_create(
        &self,
        group: &str,
    ) -> Result<Option<Arc<SubscriptionGroupConfig>>, ResponseError> {
        if let Some(known) = self.groups.get(group) {
            return Ok(Some(known));
        }
        if !self.live.load().auto_create_groups || groups::check_name(group).is_err() {
            return Ok(None);
        }
        if !self.role.is_master() {
            // Only the master creates groups. Serve reads with the defaults until the group is replicated.
            return Ok(Some(Arc::new(groups::new_group(group))));
        }

        limits::check_groups(self, &[groups::new_group(group)])?;
        let mutate = |changes: &mut Vec<MetadataChange>| {
            let (group, created) = self.groups.get_or_create(group, now_ms())?;
            if created {
                changes.push(MetadataChange::PutGroup((*group).clone()));
            }
            Ok(group)
        };

        // If the disk has no space at all, serve reads with the defaults. The group is created later.
        Ok(Some(blocking(|| self.change(mutate)).unwrap_or_else(|e| {
            tracing::debug!(group, "cannot create the consumer group yet: {e}");
            Arc::new(groups::new_group(group))
        })))
    }

    /// Creates or updates a group, keeping its forbidden topics. Durable on return.
    pub fn put_group(&self, group: SubscriptionGroupConfig) -> Result<(), ResponseError> {
        self.put_groups(vec![group])
    }

    /// Calls [`Catalog::put_group`] for each group and stops at the first error.
    pub fn put_groups(&self, mut groups: Vec<SubscriptionGroupConfig>) -> Result<(), ResponseError> {
        let size = batch_size(self.groups.len() + groups.len(), self.config.max_groups);
        blocking(|| groups.chunks_mut(size).try_for_each(|batch| self.store_groups(batch)))
    }

    fn store_groups(&self, groups: &mut [SubscriptionGroupConfig]) -> Result<(), ResponseError> {
        limits::check_groups(self, groups)?;
        let mutate = |changes: &mut Vec<MetadataChange>| {
            for group in groups.iter_mut() {
                let old = self.groups.get(&group.group_name);
                group.forbidden_topics = old.map(|old| old.forbidden_topics.clone()).unwrap_or_default();
            }
            let changed = self.groups.put_changed(groups.iter(), now_ms())?;
            changes.extend(changed.into_iter().map(MetadataChange::PutGroup));
            Ok(())
        };
        self.change(mutate).map_err(ResponseError::failed)
    }

    /// Atomically edits a group, creating it with the defaults if necessary. Durable on return.
    pub fn edit_group(
        &self,
        name: &str,
        edit: impl Fn(&mut SubscriptionGroupConfig),
    ) -> Result<(), ResponseError> {
        let edited = || {
            let mut group =
                self.groups.get(name).map_or_else(|| groups::new_group(name), Arc::unwrap_or_clone);
            edit(&mut group);
            group
        };
        limits::check_groups(self, &[edited()])?;

        let mutate = |changes: &mut Vec<MetadataChange>| {
            let group = edited();
            if self.groups.put(group.clone(), now_ms())? {
                changes.push(MetadataChange::PutGroup(group));
            }
            Ok(())
        };
        blocking(|| self.change(mutate)).map_err(ResponseError::failed)
    }

    /// Sets a request mode and replicates it to slaves. Durable on return.
    pub fn put_request_mode(&self, mode: SetMessageRequestMode) -> Result<(), ResponseError> {
        if mode.topic.starts_with(RETRY_PREFIX) {
            return Err(ResponseError::no_permission("retry topic is not allowed to set mode"));
        }
        // The topic and the group need not exist here: consumers query any broker, so tools configure all of them.
        let named = topics::check_name(&mode.topic).and_then(|()| groups::check_name(&mode.consumer_group));
        named.map_err(ResponseError::invalid)?;

        self.request_modes.check_capacity(&mode)?;

        let apply = |changes: &mut Vec<MetadataChange>| {
            self.request_modes.put(mode.clone())?;
            changes.push(MetadataChange::PutRequestMode(mode));
            Ok(())
        };
        blocking(|| self.change(apply)).map_err(ResponseError::failed)
    }

    /// Applies an offset that a client commits. It is persisted and replicated later; see
    /// [`Catalog::replicate_offsets`]. After an offset reset, a commit is accepted only if the client has resumed from
    /// the reset offset.
    pub fn commit_offset(
        &self,
        group: &str,
        topic: &str,
        queue: i32,
        offset: i64,
    ) -> Result<(), ResponseError> {
        limits::check_offsets(self, group, topic, std::iter::once(queue))?;
        let commit = || self.offsets.commit(group, topic, queue, offset);
        if self.role.is_master() || !self.offsets.accepts(group, topic, queue, offset) {
            commit();
        } else if !self.role.link().local_offsets.set(offsets::key(topic, group), queue, offset, commit) {
            return Err(ResponseError::failed(
                "this slave has too many offset commits that are not yet sent to its master",
            ));
        }
        Ok(())
    }
}

/// Returns how many entries to store at once: 1 near the table's limit, so that only the excess entries are rejected.
fn batch_size(entries_afterwards: usize, limit: usize) -> usize {
    if entries_afterwards <= limit { MAX_BATCH } else { 1 }
}
