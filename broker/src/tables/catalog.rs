//! Topics, groups and consumer offsets, and the changes to them that are persisted and replicated to slaves. Deletions
//! and offset resets also affect POP and lite topics, so they are in [`crate::broker::cascade`].

use std::io;
use std::ops::Deref;
use std::sync::Arc;

use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use protocol::names::{HIDDEN_TOPICS, SCHEDULE_TOPIC};
use tokio::sync::Notify;

use crate::clock::{blocking, now_ms};
use crate::connection::error::ResponseError;
use crate::metadata::Change as MetadataChange;
use crate::metadata::log::MetadataLog;
use crate::replica::Replica;
use crate::tables::groups::{self, Groups};
use crate::tables::limits;
use crate::tables::offsets::{self, Offsets, Queues};
use crate::tables::persist::LoadError;
use crate::tables::readers::Readers;
use crate::tables::subscriptions::Uninformed;
use crate::tables::topics::{self, Topics};

/// Maximum topics or groups per disk write. Bounds how long a large request blocks other changes.
const MAX_BATCH: usize = 256;

/// The topic, consumer group and consumer offset tables of a broker.
pub struct Catalog {
    /// The log that changes are written to. A catalog dereferences to this.
    replica: Replica,
    /// Topic configurations.
    pub topics: Topics,
    /// Subscription group configurations.
    pub groups: Groups,
    /// Consumer offsets.
    pub offsets: Offsets,
    /// How far pulls have delivered each queue.
    pub readers: Readers,
    /// Whether this master has yet to learn the start times of the other broker groups.
    pub uninformed: Uninformed,
    /// Replicates table changes to slaves through the commit log.
    pub metadata: MetadataLog,
    /// Notified when the broker must register with the name servers again.
    pub changed: Notify,
}

impl Deref for Catalog {
    type Target = Replica;

    #[inline]
    fn deref(&self) -> &Replica {
        &self.replica
    }
}

impl Catalog {
    /// Loads the tables from the replica's store directory.
    pub fn open(replica: Replica) -> Result<Catalog, LoadError> {
        let Replica { config, store, .. } = &replica;
        let dir = config.store_dir.join("config");

        let levels = config.delay_levels.last();
        let known = store.topics();
        // At least Java's 18 queues, plus any that may still hold messages of a removed delay level.
        let existing =
            known.iter().find(|(topic, _)| &**topic == SCHEDULE_TOPIC).map_or(0, |(_, last)| last + 1);
        let delay_queues = levels.max(existing).max(18) as i32;
        let system =
            topics::system_topics(&config.cluster, &config.name, config.default_queues, delay_queues);

        Ok(Catalog {
            topics: Topics::load(
                &dir,
                system,
                config.trace_topic.then(topics::trace_topic_config),
                now_ms(),
            )?,
            groups: Groups::load(&dir, now_ms())?,
            offsets: Offsets::load(&dir, now_ms())?,
            readers: Readers::default(),
            uninformed: Uninformed::default(),
            metadata: MetadataLog::new(store),
            changed: Notify::new(),
            replica,
        })
    }

    /// Returns whether a consumer group's members are notified of membership changes.
    pub fn notifies_consumers(&self, group: &str) -> bool {
        self.groups.get(group).is_none_or(|g| g.notify_consumer_ids_changed_enable)
    }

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
                topics::with_queue_list(topic.clone(), stored.as_ref().map(|stored| &stored.attributes))
            };
            let topics = Vec::from_iter(topics.iter().map(with_stored_list));

            let changed = self.topics.put_changed(topics.iter(), now_ms())?;
            changes.extend(changed.into_iter().map(MetadataChange::PutTopic));
            Ok(())
        };
        self.metadata.change(self, mutate).map_err(ResponseError::failed)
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

        let created = blocking(|| self.metadata.change(self, mutate)).map_err(ResponseError::failed)?;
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

        // If the disk is full, serve reads with the defaults. The group is created once there is space.
        Ok(Some(blocking(|| self.metadata.change(self, mutate)).unwrap_or_else(|e| {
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
        self.metadata.change(self, mutate).map_err(ResponseError::failed)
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
        blocking(|| self.metadata.change(self, mutate)).map_err(ResponseError::failed)
    }

    /// Wakes the suspended pulls on these queues, so that they see an offset reset. `key` is `topic@group`.
    pub fn wake_pulls(&self, key: &str, queues: &Queues) {
        let Some((topic, _)) = key.rsplit_once('@') else { return };
        let ids = queues.keys().filter_map(|id| u32::try_from(*id).ok());
        ids.filter_map(|id| self.store.queue(topic, id))
            .for_each(|queue| self.suspended_pulls.wake_all(&queue));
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

    /// Logs all offsets committed so far for slaves. Call it before responding to a request that waits for their
    /// replication. If the disk is full, they are logged later.
    pub fn replicate_offsets(&self) {
        if self.metadata.is_enabled()
            && let Err(e) = blocking(|| self.metadata.log_offsets(self))
        {
            tracing::debug!("cannot log consumer offsets for slaves yet: {e}");
        }
    }

    /// Writes the offsets that have changed. Durable on return.
    pub fn persist_offsets(&self) -> io::Result<()> {
        // Persist the record of offsets committed on this slave first, so that they cannot be mistaken for replicated
        // ones after a crash.
        self.role.link().local_offsets.persist()?;
        self.offsets.persist(now_ms())
    }
}

/// Returns how many entries to store at once: 1 near the table's limit, so that only the excess entries are rejected.
fn batch_size(entries_afterwards: usize, limit: usize) -> usize {
    if entries_afterwards <= limit { MAX_BATCH } else { 1 }
}
