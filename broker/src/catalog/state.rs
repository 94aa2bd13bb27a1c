//! The state of this floor: a broker's tables, on top of its log.

use std::io;
use std::ops::Deref;

use protocol::names::SCHEDULE_TOPIC;
use tokio::sync::Notify;

use crate::base::clock::{blocking, now_ms};
use crate::base::journal::LoadError;
use crate::base::offsets::Queues;
use crate::base::settings::live_values::FlushMode;
use crate::catalog::metadata::Change as MetadataChange;
use crate::catalog::metadata::log::MetadataLog;
use crate::catalog::tables::callers::Callers;
use crate::catalog::tables::clients::Clients;
use crate::catalog::tables::due_topics::DueTopics;
use crate::catalog::tables::groups::Groups;
use crate::catalog::tables::holds::Holds;
use crate::catalog::tables::locks::QueueLocks;
use crate::catalog::tables::offsets::Offsets;
use crate::catalog::tables::open_starts::OpenStarts;
use crate::catalog::tables::readers::Readers;
use crate::catalog::tables::replays::Replays;
use crate::catalog::tables::request_modes::RequestModes;
use crate::catalog::tables::stalls::Stalls;
use crate::catalog::tables::subscribers::Subscribers;
use crate::catalog::tables::subscriptions::Uninformed;
use crate::catalog::tables::topics::{self, Topics};
use crate::catalog::tables::users::Users;
use crate::log::replica::Replica;

/// The tables of a broker.
pub struct Catalog {
    /// The log that changes are written to. A catalog dereferences to this.
    replica: Replica,
    /// Topic configurations.
    pub topics: Topics,
    /// Subscription group configurations.
    pub groups: Groups,
    /// Consumer offsets.
    pub offsets: Offsets,
    /// Request mode (pull or POP) assigned to each consumer group.
    pub request_modes: RequestModes,
    /// Users created through admin requests.
    pub users: Users,
    /// Connected producers and consumers.
    pub clients: Clients,
    /// Identities established by earlier signed requests.
    pub callers: Callers,
    /// Queue locks for ordered consumption.
    pub locks: QueueLocks,
    /// Queues in which connected groups stand still.
    pub stalls: Stalls,
    /// How far pulls have delivered each queue.
    pub readers: Readers,
    /// Where new pull consumers start if they choose the end of a queue.
    pub open_starts: OpenStarts,
    /// The readers that have no consumer group.
    pub subscribers: Subscribers,
    /// How much of the log its readers still need.
    pub holds: Holds,
    /// Whether this master has yet to learn the start times of the other broker groups.
    pub uninformed: Uninformed,
    /// The topics that may need their first queue list.
    pub due_lists: DueTopics,
    /// The topics that a send has created, and that other broker groups may lack.
    pub due_copies: DueTopics,
    /// The orderly groups that read from before a move of keys.
    pub replays: Replays,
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
            users: Users::load(&dir, &config.cluster, replica.access.clone())?,
            topics: Topics::load(
                &dir,
                system,
                config.trace_topic.then(topics::trace_topic_config),
                now_ms(),
            )?,
            groups: Groups::load(&dir, now_ms())?,
            offsets: Offsets::load(&dir, now_ms())?,
            request_modes: RequestModes::load(&dir)?,
            clients: Clients::new(replica.budgets.memory.clone()),
            callers: Callers::default(),
            locks: QueueLocks::default(),
            stalls: Stalls::default(),
            readers: Readers::default(),
            open_starts: OpenStarts::default(),
            subscribers: Subscribers::default(),
            holds: Holds::default(),
            uninformed: Uninformed::default(),
            due_lists: DueTopics::default(),
            due_copies: DueTopics::default(),
            replays: Replays::default(),
            metadata: MetadataLog::new(store),
            changed: Notify::new(),
            replica,
        })
    }

    /// Returns whether a consumer group's members are notified of membership changes.
    pub fn notifies_consumers(&self, group: &str) -> bool {
        self.groups.get(group).is_none_or(|g| g.notify_consumer_ids_changed_enable)
    }

    /// Runs `mutate`, which modifies the tables and lists its changes, and replicates them; see [`MetadataLog::change`].
    pub fn change<T>(&self, mutate: impl FnOnce(&mut Vec<MetadataChange>) -> io::Result<T>) -> io::Result<T> {
        self.metadata.change(self, &self.offsets, mutate)
    }

    /// Wakes the suspended pulls on these queues, so that they see an offset reset. `key` is `topic@group`.
    pub fn wake_pulls(&self, key: &str, queues: &Queues) {
        let Some((topic, _)) = key.rsplit_once('@') else { return };
        let ids = queues.keys().filter_map(|id| u32::try_from(*id).ok());
        ids.filter_map(|id| self.store.queue(topic, id))
            .for_each(|queue| self.suspended_pulls.wake_all(&queue));
    }

    /// Logs all offsets committed so far for slaves. Call it before responding to a request that waits for their
    /// replication. After a failure, they are logged later.
    pub fn replicate_offsets(&self) {
        if self.metadata.is_enabled()
            && let Err(e) = blocking(|| self.metadata.log_offsets(self, &self.offsets))
        {
            tracing::debug!("cannot log consumer offsets for slaves yet: {e}");
        }
    }

    /// With synchronous flush, makes the offsets of a fixed master survive a power cut. Concurrent calls share a write. An
    /// elected master needs none, because it restores its offsets from the log.
    pub fn flush_offsets(&self) -> io::Result<()> {
        let is_fixed_master = self.failover.is_none() && self.role.is_master();
        if is_fixed_master && self.live.load().flush == FlushMode::Sync {
            blocking(|| self.persist_offsets())?;
        }
        Ok(())
    }

    /// Writes the offsets that have changed. Durable on return.
    pub fn persist_offsets(&self) -> io::Result<()> {
        // Persist the record of offsets committed on this slave first, so that they cannot be mistaken for replicated
        // ones after a crash.
        self.role.link().local_offsets.persist()?;
        self.offsets.persist(now_ms())
    }
}
