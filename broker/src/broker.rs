//! State shared by all connections of a broker, and the operations that change its tables and live settings.
//!
//! The state has three layers, and each dereferences to the one below it: [`Broker`], [`Catalog`], [`Replica`]. Request
//! handlers get the broker. A subsystem takes the lowest layer that it needs, so it cannot reach other subsystems and
//! its tests need no broker.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use daemon::access::Access;
use daemon::metrics::RequestMetrics;
use daemon::tls::Tls;
use parking_lot::Mutex;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::ResponseCode;
use protocol::frame::Prepared;
use protocol::names::{HIDDEN_TOPICS, SCHEDULE_TOPIC};
use protocol::properties::{self, names};
use remoting::ClientOptions;
use replication::Leader;
use store::{Queue, Store, Term};
use tokio::sync::Notify;
use tracing::info;

use crate::admission::Callers;
use crate::attention::Attention;
use crate::clock::{blocking, now_ms};
use crate::later::delays::Delays;
use crate::later::timers::Timers;
use crate::lite::Lite;
use crate::member::identity::Identity;
use crate::metadata::Change as MetadataChange;
use crate::metadata::log::MetadataLog;
use crate::name_servers::Known;
use crate::pop::modes::RequestModes;
use crate::pop::shares::Scope;
use crate::pop::{Pop, revive};
use crate::rates::Rates;
use crate::reads::selector::Expressions;
use crate::reads::waiting::Waiting;
use crate::refusal::Refusal;
use crate::relay::Relay;
use crate::repair::Repairs;
use crate::role::elected::{self, Failover, decide::slave_id};
use crate::role::joins::Joins;
use crate::role::slave::SlaveLink;
use crate::role::slave::taken::Taken;
use crate::role::terms::{Duty, Terms};
use crate::settings::config::Config;
use crate::settings::live::{Change, ChangeError, Live, LiveSettings};
use crate::stats::Stats;
use crate::tables::clients::Clients;
use crate::tables::groups::{self, Groups};
use crate::tables::limits::{self, Table};
use crate::tables::locks::QueueLocks;
use crate::tables::offsets::{self, Offsets, Queues};
use crate::tables::persist::LoadError;
use crate::tables::requesters::Requesters;
use crate::tables::topics::{self, Topics};
use crate::tables::users::Users;
use crate::transactions::verdicts::Transactions;
use crate::writes::sendable::Sendable;

/// Topics or groups of one request that share a write to the disk. Other changes wait for no more than that.
const MAX_BATCH: usize = 256;

/// State shared by all connections and background tasks of a broker.
pub struct Broker {
    /// Its settings.
    pub config: Config,
    /// Those of them that change while it runs, as they are now.
    pub live: Live,
    /// TLS configuration. Plaintext by default; replaced with that of the process at startup.
    pub tls: Tls,
    /// Identifies the owner of the store directory.
    pub identity: Identity,
    /// Its messages.
    pub store: Arc<Store>,
    /// Which role it has now.
    pub terms: Terms,
    /// How it stands in its group, where masters are elected.
    pub failover: Option<Arc<Failover>>,
    /// Slaves that this broker, as the master, has rejected.
    pub joins: Joins,
    /// Authentication and authorization.
    pub access: Arc<Access>,
    /// Identities established by earlier signed requests.
    pub callers: Callers,
    /// Users created through admin requests.
    pub users: Users,
    /// Its topics.
    pub topics: Topics,
    /// Its subscription groups.
    pub groups: Groups,
    /// How far groups have consumed.
    pub offsets: Offsets,
    /// Tells slaves of changes of these tables, in the log.
    pub metadata: MetadataLog,
    /// Messages scheduled with a delay level.
    pub delays: Delays,
    /// Messages scheduled for a specific time.
    pub timers: Timers,
    /// Half messages that await commit or rollback.
    pub transactions: Transactions,
    /// Held by whoever writes the first progress record of one of them.
    pub(crate) first_progress: Mutex<()>,
    /// POP state of all queues, including in-flight messages.
    pub pop: Pop,
    /// Request mode (pull or POP) assigned to each consumer group.
    pub request_modes: RequestModes,
    /// Filter expressions that consumers use.
    pub expressions: Expressions,
    /// Lite topics and their consumers.
    pub lite: Lite,
    /// Connected producers and consumers.
    pub clients: Clients,
    /// Connection statistics across all client ports.
    pub connections: Arc<remoting::Stats>,
    /// Queue locks for ordered consumption.
    pub locks: QueueLocks,
    /// Queues that sends have been admitted to.
    pub sendable: Sendable,
    /// Pulls that wait for messages.
    pub waiting: Waiting,
    /// Requests relayed to clients that await a response.
    pub relay: Arc<Relay>,
    /// Connections that receive the replies of request-reply messaging.
    pub requesters: Requesters,
    /// The address it began with; see [`Broker::address`].
    own_address: SocketAddr,
    /// The name servers that know it, and which topics they know.
    pub known: Known,
    /// Entries added to the properties of every message that is sent alone,
    pub more_properties: String,
    /// Properties added to every message of a batch, as in Java.
    pub batch_properties: String,
    /// Pre-encoded header fields common to all send responses.
    pub send_reply: Prepared,
    /// Request metrics.
    pub requests: RequestMetrics,
    /// Notified when the name servers must hear of a change.
    pub changed: Notify,
    /// Number of stored sends whose response awaits replication.
    pub waiting_for_slaves: AtomicUsize,
    /// How many messages come and go,
    pub rates: Rates,
    /// Traffic statistics per topic and consumer group.
    pub stats: Stats,
    /// What needs a person.
    pub attention: Attention,
    /// Current and recently repaired damage in the store.
    pub repairs: Repairs,
    /// Start time, in ms since the Unix epoch.
    pub boot_ms: i64,
    stopping: AtomicBool,
}

impl Broker {
    /// Returns the TLS and signing options for requests to other members.
    pub fn client_options(&self) -> ClientOptions {
        ClientOptions { tls: self.tls.connector(), signer: self.access.signer(), ..ClientOptions::default() }
    }

    /// Creates a broker from an open store and loads the tables from its directory. `address` is advertised to clients
    /// unless `brokerIP1` overrides it.
    pub fn new(
        config: Config,
        store: Arc<Store>,
        address: SocketAddr,
        requests: RequestMetrics,
    ) -> Result<Broker, LoadError> {
        let folder = config.store_dir.join("config");
        let repairs = Repairs::open(&config, &store, &folder)
            .map_err(|source| LoadError::Io { path: folder.clone(), source })?;
        let failover = config.live.elected.then(|| Arc::new(Failover::new(config.id as u32)));
        let duty = match &failover {
            // Without waiting for controllers: its master may need it, and they may be away.
            Some(failover) => Duty::Follow { id: slave_id(failover.member) },
            None if config.live.is_slave() => Duty::Follow { id: config.id },
            None => Duty::Lead,
        };
        let (leader, link) =
            (Leader::new(store.clone(), config.leader()), SlaveLink::new(Taken::load(&folder)?));
        let (levels, known) = (config.delay_levels.last(), store.topics());
        // As many as Java has, and any that may still hold messages of a level that is no more.
        let held = known.iter().find(|(topic, _)| &**topic == SCHEDULE_TOPIC).map_or(0, |(_, last)| last + 1);
        let delay_queues = levels.max(held).max(18) as i32;
        let system =
            topics::system_topics(&config.cluster, &config.name, config.default_queues, delay_queues);
        let server = access::Server::Broker { cluster: config.cluster.clone() };
        let access = Access::open(&config.access, server).map_err(LoadError::Access)?;
        Ok(Broker {
            users: Users::load(&folder, &config.cluster, access.clone())?,
            access,
            callers: Callers::default(),
            topics: Topics::load(
                &folder,
                system,
                config.trace_topic.then(topics::trace_topic_config),
                now_ms(),
            )?,
            groups: Groups::load(&folder, now_ms())?,
            offsets: Offsets::load(&folder, now_ms())?,
            metadata: MetadataLog::new(&store),
            tls: Tls::default(),
            delays: Delays::default(),
            timers: Timers::default(),
            transactions: Transactions::default(),
            first_progress: Mutex::default(),
            pop: Pop::default(),
            request_modes: RequestModes::load(&folder)?,
            expressions: Expressions::default(),
            lite: Lite::default(),
            clients: Clients::default(),
            connections: Arc::default(),
            locks: QueueLocks::default(),
            sendable: Sendable::default(),
            waiting: Waiting::new(config.max_parked_pulls),
            relay: Arc::new(Relay::new(config.max_relayed)),
            requesters: Requesters::default(),
            extra_properties: encode_properties(&[
                (names::MSG_REGION, &config.region),
                (names::TRACE_ON, "true"),
                (names::CLUSTER, &config.cluster),
            ]),
            batch_properties: encode_properties(&[(names::CLUSTER, &config.cluster)]),
            send_reply: Prepared::new(&[("MSG_REGION", &config.region), ("TRACE_ON", "true")]),
            live: Live::new(config.live.clone(), config.write_grace, now_ms()),
            terms: Terms::new(duty, leader, link),
            failover,
            joins: Joins::default(),
            identity: Identity::open(&config)?,
            store,
            own_address: address,
            known: Known::default(),
            requests,
            changed: Notify::new(),
            waiting_for_slaves: AtomicUsize::new(0),
            rates: Rates::default(),
            stats: Stats::default(),
            warnings: Mutex::default(),
            repairs,
            boot_ms: now_ms(),
            stopping: AtomicBool::new(false),
            config,
        })
    }

    /// Gives the broker another role while it runs, and returns when it has it, or a later one. Clients stay connected. A
    /// master takes nothing more from the first moment on, and becomes something else when slaves in sync have all of its
    /// log, or after `drainTimeoutMillis`. Who leads instead, and that only one does, is the caller's business.
    pub async fn switch(&self, duty: Duty) {
        self.terms.switch(duty).await;
    }

    /// Says whether a consumer group tells its members of changes.
    pub fn notifies(&self, group: &str) -> bool {
        self.groups.get(group).is_none_or(|g| g.notify_consumer_ids_changed_enable)
    }

    /// Makes or changes a topic and lets the name servers and slaves know. Durable on return.
    pub fn put_topic(&self, topic: TopicConfig) -> Result<(), Refusal> {
        self.put_topics(vec![topic])
    }

    /// As [`Broker::put_topic`] for each, up to the first error. Name servers are told once.
    pub fn put_topics(&self, topics: Vec<TopicConfig>) -> Result<(), Refusal> {
        let size = batch_size(self.topics.len() + topics.len(), self.config.max_topics);
        let stored = blocking(|| topics.chunks(size).try_for_each(|batch| self.store_topics(batch)));
        self.changed.notify_one();
        stored
    }

    fn check_room_for_topic(&self, name: &str) -> Result<(), Refusal> {
        Table::Topics.check_room(self, &format!("topic[{name}]"), self.topics.get(name).is_none().into())
    }

    fn check_room_for_group(&self, name: &str) -> Result<(), Refusal> {
        Table::Groups.check_room(self, &format!("group[{name}]"), self.groups.get(name).is_none().into())
    }

    fn store_topics(&self, topics: &[TopicConfig]) -> Result<(), Refusal> {
        topics.iter().try_for_each(|topic| self.check_room_for_topic(&topic.topic_name))?;
        let make = |changes: &mut Vec<MetadataChange>| {
            let changed = self.topics.put_changed(topics.iter(), now_ms())?;
            changes.extend(changed.into_iter().map(MetadataChange::PutTopic));
            Ok(())
        };
        self.metadata.change(self, make).map_err(Refusal::failed)
    }

    /// Makes a topic that a client needs unless it exists. Durable on return.
    pub fn put_topic_if_absent(&self, topic: TopicConfig) -> Result<Arc<TopicConfig>, Refusal> {
        let name = &topic.topic_name;
        if !self.terms.leads() {
            return Err(Refusal::tables_of_a_slave());
        }
        if HIDDEN_TOPICS.contains(&name.as_str()) {
            let remark = format!("Sending message to topic[{name}] is forbidden.");
            return Err(Refusal::new(ResponseCode::NO_PERMISSION, remark));
        }
        self.check_room_for_topic(name)?;
        let make = |changes: &mut Vec<MetadataChange>| {
            let (topic, made) = self.topics.put_if_absent(topic, now_ms())?;
            if made {
                changes.push(MetadataChange::PutTopic((*topic).clone()));
            }
            Ok(topic)
        };
        let made = blocking(|| self.metadata.change(self, make)).map_err(Refusal::failed)?;
        self.changed.notify_one();
        Ok(made)
    }

    /// Deletes a topic with its messages, the offsets on it and its pop retry topics. Durable on return.
    pub fn delete_topic(&self, topic: &str) -> Result<(), Refusal> {
        // First, for a new topic of the name must not inherit them.
        revive::retry_topics(self, |_, of| of == topic)
            .iter()
            .try_for_each(|retry| self.delete_topic(retry))?;
        let mut queues = Vec::new();
        let make = |changes: &mut Vec<MetadataChange>| {
            let old = self.topics.get(topic);
            let removed = self.topics.remove(topic, now_ms(), || {
                queues = self.queues_of(topic);
                self.store.delete_topic(topic)?;
                let end = self.store.dropped().get(topic).copied().unwrap_or_else(|| self.store.written());
                changes.push(MetadataChange::DeleteTopic { topic: topic.to_owned(), end });
                Ok(())
            });
            if removed.is_err() && !changes.is_empty() {
                // Its messages are gone, the topic is not.
                changes.extend(old.map(|old| MetadataChange::PutTopic((*old).clone())));
            }
            if removed.is_ok() || !changes.is_empty() {
                // Before slaves are told, so that no offset of the old topic comes behind its end.
                self.offsets.remove_topic(topic);
            }
            removed
        };
        // It works without a checkpoint too: those of a deleted topic do not count.
        let removed =
            blocking(|| self.pop.forgetting(self, Scope::Topic(topic), |_| self.metadata.change(self, make)));
        queues.iter().for_each(|queue| self.waiting.wake_all(queue));
        removed.map_err(Refusal::failed)?;
        // A commit that was under way when the topic went.
        self.offsets.remove_topic(topic);
        self.changed.notify_one();
        // A new topic of the name begins at 0; an old offset would skip what it gets first.
        blocking(|| self.offsets.persist(now_ms())).map_err(Refusal::failed)
    }

    /// Returns the queues of a topic that have, or had, messages.
    pub fn queues_of(&self, topic: &str) -> Vec<Arc<Queue>> {
        self.store.queues_of(topic)
    }

    /// Returns a consumer group, made with the defaults if that is allowed; `None` if there is none and may be none.
    pub fn group_or_create(&self, group: &str) -> Result<Option<Arc<SubscriptionGroupConfig>>, Refusal> {
        if let Some(known) = self.groups.get(group) {
            return Ok(Some(known));
        }
        if !self.live.load().auto_create_groups || groups::check_name(group).is_err() {
            return Ok(None);
        }
        if !self.terms.leads() {
            // Its master makes it, and has a slave take it over; reads go on meanwhile.
            return Ok(Some(Arc::new(groups::new_group(group))));
        }
        self.check_room_for_group(group)?;
        let make = |changes: &mut Vec<MetadataChange>| {
            let (group, made) = self.groups.get_or_create(group, now_ms())?;
            if made {
                changes.push(MetadataChange::PutGroup((*group).clone()));
            }
            Ok(group)
        };
        // On a full disk reads go on: the group has the defaults and is made when there is space.
        Ok(Some(blocking(|| self.metadata.change(self, make)).unwrap_or_else(|e| {
            tracing::debug!(group, "group not made yet: {e}");
            Arc::new(groups::new_group(group))
        })))
    }

    /// Makes or changes a group; its forbidden topics stay as they are. Durable on return.
    pub fn put_group(&self, group: SubscriptionGroupConfig) -> Result<(), Refusal> {
        self.put_groups(vec![group])
    }

    /// As [`Broker::put_group`] for each, up to the first error.
    pub fn put_groups(&self, mut groups: Vec<SubscriptionGroupConfig>) -> Result<(), Refusal> {
        let size = batch_size(self.groups.len() + groups.len(), self.config.max_groups);
        blocking(|| groups.chunks_mut(size).try_for_each(|batch| self.store_groups(batch)))
    }

    fn store_groups(&self, groups: &mut [SubscriptionGroupConfig]) -> Result<(), Refusal> {
        groups.iter().try_for_each(|group| self.check_room_for_group(&group.group_name))?;
        let make = |changes: &mut Vec<MetadataChange>| {
            for group in groups.iter_mut() {
                let old = self.groups.get(&group.group_name);
                group.forbidden_topics = old.map(|old| old.forbidden_topics.clone()).unwrap_or_default();
            }
            let changed = self.groups.put_changed(groups.iter(), now_ms())?;
            changes.extend(changed.into_iter().map(MetadataChange::PutGroup));
            Ok(())
        };
        self.metadata.change(self, make).map_err(Refusal::failed)
    }

    /// Edits a group, or a new one with the defaults; no other change comes in between. Durable on return.
    pub fn edit_group(
        &self,
        name: &str,
        edit: impl FnOnce(&mut SubscriptionGroupConfig),
    ) -> Result<(), Refusal> {
        self.check_room_for_group(name)?;
        let make = |changes: &mut Vec<MetadataChange>| {
            let mut group =
                self.groups.get(name).map_or_else(|| groups::new_group(name), Arc::unwrap_or_clone);
            edit(&mut group);
            if self.groups.put(group.clone(), now_ms())? {
                changes.push(MetadataChange::PutGroup(group));
            }
            Ok(())
        };
        blocking(|| self.metadata.change(self, make)).map_err(Refusal::failed)
    }

    /// Deletes a group, with its offsets if that is asked for. Durable on return.
    pub fn delete_group(&self, group: &str, offsets: OffsetsToo) -> Result<(), Refusal> {
        // Those on lite topics always go, as in Java.
        let is_lite = self.groups.get(group).is_some_and(|config| config.lite_parent().is_some());
        let clean_offset = offsets == OffsetsToo::Yes || is_lite;
        let make = |changes: &mut Vec<MetadataChange>| {
            if self.groups.remove(group, now_ms())? || clean_offset {
                changes.push(MetadataChange::DeleteGroup { group: group.to_owned(), clean_offset });
            }
            if clean_offset {
                self.offsets.remove_group(group);
            }
            Ok(())
        };
        if !clean_offset {
            return blocking(|| self.metadata.change(self, make)).map_err(Refusal::failed);
        }
        // Without their offsets, a new group of the name would get every old retry again.
        revive::retry_topics(self, |of, _| of == group)
            .iter()
            .try_for_each(|retry| self.delete_topic(retry))?;
        self.change_offsets(Scope::Group(group), make)?;
        self.lite.forget_group(group);
        blocking(|| self.offsets.persist(now_ms())).map_err(Refusal::failed)
    }

    /// Has a group go on elsewhere in a topic, also while its consumers run. Durable on return.
    pub fn reset_offsets(&self, group: &str, topic: &str, queues: &Queues) -> Result<(), Refusal> {
        limits::check_offsets(self, group, topic, queues.keys().copied())?;
        let key = offsets::key(topic, group);
        let make = |changes: &mut Vec<MetadataChange>| {
            self.offsets.reset(&key, queues);
            changes.push(MetadataChange::ResetOffsets { key: key.clone(), queues: queues.clone() });
            Ok(())
        };
        self.change_offsets(Scope::Queues(&key, queues), make)?;
        self.wake_pulls(&key, queues);
        blocking(|| self.offsets.persist(now_ms())).map_err(Refusal::failed)
    }

    /// Moves or removes consumer offsets, once nothing that was popped can bring the old ones back.
    fn change_offsets(
        &self,
        scope: Scope<'_>,
        make: impl FnOnce(&mut Vec<MetadataChange>) -> io::Result<()>,
    ) -> Result<(), Refusal> {
        let change = |forgotten: io::Result<()>| forgotten.and_then(|()| self.metadata.change(self, make));
        blocking(|| self.pop.forgetting(self, scope, change)).map_err(Refusal::failed)
    }

    /// Has pulls that wait looked at again: their group may have to go on elsewhere.
    pub fn wake_pulls(&self, key: &str, queues: &Queues) {
        let Some((topic, _)) = key.rsplit_once('@') else { return };
        let ids = queues.keys().filter_map(|id| u32::try_from(*id).ok());
        ids.filter_map(|id| self.store.queue(topic, id)).for_each(|queue| self.waiting.wake_all(&queue));
    }

    /// Takes over what a client commits. Durable and known to slaves a little later; see [`Broker::tell_offsets`]. Of a group
    /// that was reset it counts only when the client goes on from there.
    pub fn commit_offset(&self, group: &str, topic: &str, queue: i32, offset: i64) -> Result<(), Refusal> {
        limits::check_offsets(self, group, topic, std::iter::once(queue))?;
        let commit = || self.offsets.commit(group, topic, queue, offset);
        if self.terms.leads() || !self.offsets.accepts(group, topic, queue, offset) {
            commit();
        } else if !self.terms.link().taken.set(offsets::key(topic, group), queue, offset, commit) {
            return Err(Refusal::failed("this slave keeps too many offsets for its master already"));
        }
        Ok(())
    }

    /// Tells slaves of all offsets committed so far, before whoever waits for it is answered. On a full disk they are
    /// told later.
    pub fn tell_offsets(&self) {
        if self.metadata.is_on()
            && let Err(e) = blocking(|| self.metadata.tell_offsets(self))
        {
            tracing::debug!("slaves not told of offsets yet: {e}");
        }
    }

    /// Writes the offsets that have changed. Durable on return.
    pub fn persist_offsets(&self) -> io::Result<()> {
        // First, so that what a client has moved further here is never forgotten before it is known to be its doing.
        self.terms.link().taken.persist()?;
        self.offsets.persist(now_ms())
    }

    /// Returns its permission as it is in effect.
    pub fn permission(&self) -> i32 {
        // Only a master has messages to take, and a time of grace for them.
        if self.terms.leads() {
            self.live.permission_in_effect(now_ms())
        } else {
            self.live.load().permission
        }
    }

    /// Returns the address clients know it by, part of every offset id. It changes with `brokerIP1`.
    pub fn address(&self) -> SocketAddr {
        let ip = self.live.load().advertised_ip.unwrap_or(self.own_address.ip());
        SocketAddr::new(ip, self.own_address.port())
    }

    /// Returns where other members reach this very process; the address that clients know may be turned to another.
    pub fn member_address(&self) -> String {
        self.config.ha.member_address.clone().unwrap_or_else(|| self.own_address.to_string())
    }

    /// Returns where slaves find its log, or would if it were a master.
    pub fn ha_address(&self) -> String {
        let ip = if self.failover.is_some() { self.own_address.ip() } else { self.address().ip() };
        let own = || SocketAddr::new(ip, self.config.ha.listen_port).to_string();
        self.config.ha.address.clone().unwrap_or_else(own)
    }

    /// Changes live settings, all that are wanted or none, and returns what is different now. The change ends with the
    /// process.
    pub fn change_settings(&self, wanted: &[(String, String)]) -> Result<Vec<Change>, ChangeError> {
        let apply = |settings: &LiveSettings| self.apply(settings);
        let changes = self.live.change(&self.config, updates, now_ms(), apply)?;
        self.on_changes(&changes);
        Ok(changes)
    }

    /// Replaces all live settings and returns the changes.
    pub fn replace_settings(&self, settings: LiveSettings) -> Result<Vec<Change>, ChangeError> {
        let changes = self.live.replace(settings, now_ms(), |settings| self.apply(settings))?;
        self.on_changes(&changes);
        Ok(changes)
    }

    /// Pushes live settings to the components that keep their own copy.
    fn apply(&self, settings: &LiveSettings) {
        let leader = self.terms.leader();
        leader.set_required_acks(settings.required_acks());
        leader.set_catch_up_bytes_per_second(settings.catch_up_bytes_per_second);
        leader.set_max_lag(settings.max_slave_lag);
        if let Err(e) = elected::note_flush_mode(self, settings.flush) {
            tracing::error!("flushDiskType is not noted in the store, restart this broker: {e}");
        }
        self.store.set_flush_interval(settings.flush_interval);
        self.store.set_retention(settings.retention(&self.config.delete_when));
        if let Err(e) = daemon::logs::set_level(&settings.log_level) {
            tracing::warn!("cannot change the log level: {e}");
        }
    }

    fn on_changes(&self, changes: &[Change]) {
        const REGISTRATION_KEYS: [&str; 7] = [
            "brokerPermission",
            "namesrvAddr",
            "externalNamesrvAddr",
            "externalListener",
            "externalPermission",
            "brokerIP1",
            "listeners",
        ];
        for change in changes {
            info!(key = change.key, before = change.before, now = change.now, "setting changed");
        }
        if changes.iter().any(|change| REGISTRATION_KEYS.contains(&change.key)) {
            self.changed.notify_one();
        }
    }

    /// From now on sends and pulls are refused, with a code that sends clients elsewhere.
    pub fn stop(&self) {
        self.stopping.store(true, Ordering::Relaxed);
    }

    /// Says whether this broker is the master and `term` is still the current term.
    pub fn leads_in(&self, term: Term) -> bool {
        self.terms.leads() && self.store.term() == term
    }

    /// Says whether [`Broker::stop`] was called.
    pub fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Relaxed)
    }
}

/// Near a limit entries are stored one by one, so that exactly the one that is too many is refused.
fn batch_size(entries_afterwards: usize, limit: usize) -> usize {
    if entries_afterwards <= limit { MAX_BATCH } else { 1 }
}

/// Writes entries as messages have them.
fn entries(entries: &[(&str, &str)]) -> String {
    let mut text = String::new();
    entries.iter().for_each(|(name, value)| properties::push(&mut text, name, value));
    text
}

/// Whether a group's offsets go with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OffsetsToo {
    /// They do.
    Yes,
    /// They stay.
    No,
}
