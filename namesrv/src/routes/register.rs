//! Applies broker registrations (REGISTER_BROKER) and heartbeats (QUERY_DATA_VERSION, BROKER_HEARTBEAT) to the route
//! table.

use std::time::{Duration, Instant};

use protocol::bodies::data_version::DataVersion;
use protocol::bodies::register_broker::Part;
use protocol::bodies::route::{BrokerData, MASTER_ID, QueueData};
use protocol::bodies::topic_config::{TopicConfig, TopicConfigAndMappingSerializeWrapper, perm};
use protocol::listeners::ListenerAddresses;

use super::queue_lists::{RegisteredLists, read_lists};
use super::{
    BrokerAddress, ConnectionId, DEFAULT_HEARTBEAT_TIMEOUT, HostedTopic, LiveBroker, MinBrokerIdChange,
    Routes, Rules, has_no_master,
};

/// The content of a broker's registration.
#[derive(Debug, Clone, PartialEq)]
pub struct Registration {
    /// The broker's cluster and address.
    pub address: BrokerAddress,
    /// The name of its broker group.
    pub broker_name: String,
    /// Its id in the group; 0 is the master.
    pub broker_id: i64,
    /// The address that its slaves replicate from.
    pub ha_addr: String,
    /// Its zone, if it has one.
    pub zone_name: Option<String>,
    /// Its heartbeat timeout. Defaults to [`DEFAULT_HEARTBEAT_TIMEOUT`].
    pub heartbeat_timeout: Option<Duration>,
    /// Whether it may be an acting master. `None` for brokers that predate the feature.
    pub enable_acting_master: Option<bool>,
    /// Whether its group elects its master, and it forwards requests to that master.
    pub forwards: bool,
    /// The connection it registered on. The broker is unregistered when that closes.
    pub connection: ConnectionId,
    /// Its topics.
    pub topics: TopicConfigAndMappingSerializeWrapper,
    /// Present if these are only some of its topics.
    pub part: Option<Part>,
    /// Its filter servers. `None` leaves them unchanged.
    pub filter_servers: Option<Vec<String>>,
    /// Its addresses for clients of additional listeners.
    pub listeners: ListenerAddresses,
}

/// The outcome of a valid registration.
#[derive(Debug, PartialEq, Eq)]
pub enum Registered {
    /// The registration was applied.
    Accepted {
        /// Whether the broker was not registered before.
        is_new: bool,
        /// For a slave: its master, if that is registered.
        master: Option<MasterAddress>,
        /// The notification to send to the members of the group.
        change: Option<MinBrokerIdChange>,
    },
    /// The id belongs to a broker with a later epoch. The sender was removed from the table, and nothing else changed.
    Superseded {
        /// The address that keeps the id.
        by: String,
    },
}

/// The addresses of a slave's master.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MasterAddress {
    /// The address for clients.
    pub addr: String,
    /// The address for replication.
    pub ha_addr: String,
}

/// The reason why a registration was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RegisterError {
    /// A single topic was sent by a broker that has not registered in full yet.
    #[error("register broker failed")]
    SingleTopicFirst,
    /// The table would exceed one of its bounds.
    #[error("the route table would have {count} {what}, allowed are {limit}; use fewer")]
    Limit {
        /// What is counted.
        what: &'static str,
        /// The number with this request.
        count: usize,
        /// The bound.
        limit: usize,
    },
}

impl Routes {
    /// Adds a broker and its topics to the table.
    ///
    /// Topics are taken only from the master, or from the member with the lowest id if the group has no master. In the
    /// latter case they lose write permission if that member is an acting master. If the data version is unchanged,
    /// known topics are not updated. During an election, any member adds missing topics and later queue lists, but the
    /// queues stay as the last master registered them.
    ///
    /// # Errors
    /// [`RegisterError`]. Nothing was changed.
    pub fn register(
        &mut self,
        registration: Registration,
        rules: &Rules,
        now: Instant,
    ) -> Result<Registered, RegisterError> {
        let Registration { address, broker_name, broker_id, .. } = &registration;
        let holder =
            self.brokers.get(broker_name).and_then(|group| group.broker_addrs.get(broker_id)).cloned();
        if let Some(by) = self.later_holder(holder.as_deref(), &registration) {
            self.remove_superseded(address, broker_name);
            return Ok(Registered::Superseded { by });
        }

        if holder.is_none() && registration.topics.topic_config_table.len() == 1 {
            return Err(RegisterError::SingleTopicFirst);
        }
        self.check_broker(&registration)?;
        let topics = &registration.topics;
        let routes =
            topics.topic_config_table.values().map(|topic| (&*topic.topic_name, broker_name.as_str()));
        let lists = read_lists(topics.topic_config_table.values());
        let added_runs = self.check_lists(broker_name, &lists)?;
        self.reserve_routes(routes, &topics.topic_queue_mapping_info_map, added_runs)?;

        self.clusters.entry(address.cluster.clone()).or_default().insert(broker_name.clone());
        let previous_min = self.join_group(&registration);
        let had_id = holder.as_ref() == Some(&address.addr);
        if registration.forwards && self.awaits_master(&self.brokers[broker_name]) {
            self.complete_topics(&registration, lists);
        } else {
            // A successor may have registered its data version as a slave, whose topics were ignored.
            self.apply_topics(&registration, lists, !had_id, rules);
        }
        let is_new = self.set_live(&registration, had_id, now);

        let group = &self.brokers[broker_name];
        let lower = previous_min.is_some_and(|min| *broker_id < min);
        Ok(Registered::Accepted {
            is_new,
            master: self.master_for(&registration, group),
            change: (lower && rules.notify_min_broker_id_changed)
                .then(|| min_id_change_on_join(group, &registration)),
        })
    }

    /// Returns whether it would change nothing if a broker that registers its changes registered all its topics again.
    #[must_use]
    pub fn is_complete(&self, address: &BrokerAddress, broker_name: &str, rules: &Rules) -> bool {
        // The topics of slaves were ignored, and count once the master is gone.
        let has_master = self.brokers.get(broker_name).is_some_and(|group| !has_no_master(group));
        let has_all_topics = self.live.get(address).is_some_and(|live| live.has_all_topics);

        // That rule finds the topics to remove only in a complete list.
        has_master && has_all_topics && !rules.delete_topic_with_broker_registration
    }

    /// Returns whether `version` differs from the data version that the broker registered with (QUERY_DATA_VERSION).
    #[must_use]
    pub fn is_changed(&self, address: &BrokerAddress, version: &DataVersion) -> bool {
        self.data_version(address) != Some(version)
    }

    /// Returns the data version a broker registered with.
    #[must_use]
    pub fn data_version(&self, address: &BrokerAddress) -> Option<&DataVersion> {
        self.live.get(address).map(|live| &live.data_version)
    }

    /// Records a heartbeat (QUERY_DATA_VERSION, BROKER_HEARTBEAT). Ignored for an unknown broker.
    pub fn touch(&mut self, address: &BrokerAddress, now: Instant) {
        if let Some(live) = self.live.get_mut(address) {
            live.last_seen = now;
        }
    }

    /// Returns the address of another broker that holds the id with a later epoch, if any.
    fn later_holder(&self, holder: Option<&str>, registration: &Registration) -> Option<String> {
        let holder = holder.filter(|holder| *holder != registration.address.addr)?;
        let live = self.live.get(&BrokerAddress::new(&registration.address.cluster, holder))?;
        let epoch = registration.topics.data_version.state_version;
        (live.data_version.state_version > epoch).then(|| holder.to_owned())
    }

    fn remove_superseded(&mut self, address: &BrokerAddress, broker_name: &str) {
        self.live.remove(address);
        self.filter_servers.remove(address);
        if let Some(group) = self.brokers.get_mut(broker_name) {
            group.broker_addrs.retain(|_, addr| *addr != address.addr);
        }
    }

    /// Adds the broker to its group and returns the previous lowest id. An address has only one id, so a slave that
    /// became master loses its old one.
    fn join_group(&mut self, registration: &Registration) -> Option<i64> {
        let Registration { address, broker_name, broker_id, .. } = registration;
        let group = self.brokers.entry(broker_name.clone()).or_insert_with(|| BrokerData {
            broker_name: broker_name.clone(),
            cluster: address.cluster.clone(),
            ..BrokerData::default()
        });
        let previous_min = group.broker_addrs.keys().next().copied();

        group.enable_acting_master = registration.enable_acting_master.unwrap_or(false);
        group.zone_name.clone_from(&registration.zone_name);
        group.broker_addrs.retain(|_, addr| *addr != address.addr);
        group.broker_addrs.insert(*broker_id, address.addr.clone());
        if *broker_id == MASTER_ID {
            self.elections.remove(broker_name);
        }
        previous_min
    }

    /// Adds what the table lacks. The member may be behind, or have another permission than the next master.
    fn complete_topics(&mut self, registration: &Registration, mut lists: RegisteredLists<'_>) {
        let Registration { broker_name, topics, .. } = registration;
        for topic in topics.topic_config_table.values() {
            let new = || HostedTopic { queues: queue_data(broker_name, topic, false), list: None };
            let hosts = self.topics.entry(topic.topic_name.clone()).or_default();
            let hosted = hosts.entry(broker_name.clone()).or_insert_with(new);
            hosted.list = hosted.list.take().max(lists.remove(&*topic.topic_name).map(Box::new));
        }
    }

    fn apply_topics(
        &mut self,
        registration: &Registration,
        mut lists: RegisteredLists<'_>,
        is_first: bool,
        rules: &Rules,
    ) {
        let Registration { address, broker_name, broker_id, topics, .. } = registration;
        let group = &self.brokers[broker_name];
        let replaces_master = registration.enable_acting_master.is_some()
            && *broker_id != MASTER_ID
            && group.broker_addrs.keys().next() == Some(broker_id);
        if *broker_id != MASTER_ID && !replaces_master {
            return;
        }

        let write_protected = replaces_master && group.enable_acting_master;
        let is_changed = is_first || self.is_changed(address, &topics.data_version);

        if rules.delete_topic_with_broker_registration && topics.topic_queue_mapping_info_map.is_empty() {
            self.remove_unlisted(registration);
        }
        for topic in topics.topic_config_table.values() {
            let queues = self.topics.entry(topic.topic_name.clone()).or_default();
            if is_changed || !queues.contains_key(broker_name) {
                let list = lists.remove(&*topic.topic_name).map(Box::new);
                let hosted = HostedTopic { queues: queue_data(broker_name, topic, write_protected), list };
                queues.insert(broker_name.clone(), hosted);
            }
        }
        if is_changed {
            for (topic, mapping) in &topics.topic_queue_mapping_info_map {
                let by_broker = self.static_queues.entry(topic.clone()).or_default();
                by_broker.insert(mapping.bname.clone(), mapping.clone());
            }
        }
    }

    /// Removes the group's topics that its registration no longer lists or marks as deleted.
    fn remove_unlisted(&mut self, registration: &Registration) {
        let Registration { broker_name, topics, part, .. } = registration;
        let whole = Part { from: Some(String::new()), ..Part::default() };
        let Part { deleted, from, to } = part.as_ref().unwrap_or(&whole);

        let covered = from.iter().flat_map(|from| self.topics.range(from.clone()..));
        let unlisted = covered.take_while(|(topic, _)| to.as_ref().is_none_or(|to| *topic < to)).filter(
            |(topic, queues)| {
                queues.contains_key(broker_name) && !topics.topic_config_table.contains_key(*topic)
            },
        );
        let unlisted: Vec<String> = unlisted.map(|(topic, _)| topic.clone()).collect();

        for topic in unlisted.iter().chain(deleted) {
            let Some(queues) = self.topics.get_mut(topic) else { continue };
            queues.remove(broker_name);
            if queues.is_empty() {
                self.topics.remove(topic);
            }
        }
    }

    fn set_live(&mut self, registration: &Registration, had_id: bool, now: Instant) -> bool {
        let address = &registration.address;
        match &registration.filter_servers {
            Some(servers) if servers.is_empty() => _ = self.filter_servers.remove(address),
            Some(servers) => _ = self.filter_servers.insert(address.clone(), servers.clone()),
            None => {}
        }

        let before = self.live.get(address);
        let superseded = before.and_then(|live| {
            if live.connection == registration.connection { live.superseded } else { Some(live.connection) }
        });

        // If a later frame fails, the broker begins again with the first.
        let lists_all = registration.part.as_ref().is_none_or(|part| part.from.as_deref() == Some(""));
        let had_all = had_id && before.is_some_and(|live| live.has_all_topics);
        let live = LiveBroker {
            has_all_topics: lists_all || had_all,
            registered_at: before.map_or(now, |live| live.registered_at),
            superseded,
            last_seen: now,
            timeout: registration.heartbeat_timeout.unwrap_or(DEFAULT_HEARTBEAT_TIMEOUT),
            data_version: registration.topics.data_version,
            connection: registration.connection,
            ha_addr: registration.ha_addr.clone(),
            forwards: registration.forwards,
            listeners: registration.listeners.clone(),
        };
        self.live.insert(address.clone(), live).is_none()
    }

    fn master_for(&self, registration: &Registration, group: &BrokerData) -> Option<MasterAddress> {
        if registration.broker_id == MASTER_ID {
            return None;
        }
        let addr = group.broker_addrs.get(&MASTER_ID)?;
        let live = self.live.get(&BrokerAddress::new(&registration.address.cluster, addr))?;
        Some(MasterAddress { addr: addr.clone(), ha_addr: live.ha_addr.clone() })
    }
}

fn queue_data(broker_name: &str, topic: &TopicConfig, write_protected: bool) -> QueueData {
    QueueData {
        broker_name: broker_name.to_owned(),
        perm: if write_protected { topic.perm & !perm::WRITE } else { topic.perm },
        read_queue_nums: topic.read_queue_nums,
        topic_sys_flag: topic.topic_sys_flag,
        write_queue_nums: topic.write_queue_nums,
    }
}

/// Builds the notification for a broker that joined with a new lowest id. It goes to the other members, or to the
/// broker itself if it is alone.
fn min_id_change_on_join(group: &BrokerData, registration: &Registration) -> MinBrokerIdChange {
    let alone = group.broker_addrs.len() == 1;
    let recipients = group.broker_addrs.iter().filter(|(id, _)| alone || **id != registration.broker_id);
    MinBrokerIdChange {
        broker_name: registration.broker_name.clone(),
        min_broker_id: registration.broker_id,
        min_broker_addr: registration.address.addr.clone(),
        offline_broker_addr: None,
        ha_broker_addr: Some(registration.ha_addr.clone()),
        notify: recipients.map(|(_, addr)| addr.clone()).collect(),
    }
}
