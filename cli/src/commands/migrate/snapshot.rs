//! A snapshot of both clusters, and the user's options. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::topic_settings::list_state;
use members::backlog::Backlog;
use protocol::bodies::acl::{AclInfo, UserInfo};
use protocol::bodies::assignment::SetMessageRequestMode;
use protocol::bodies::message_queue::MessageQueue;
use protocol::bodies::route::{BrokerData, MASTER_ID, TopicRouteData};
use protocol::bodies::running_info::ConsumerRunningInfo;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::listeners::ListenerAddresses;

use super::record::Record;

/// A broker's settings by key.
pub type Settings = BTreeMap<String, String>;

pub const PERMISSION: &str = "brokerPermission";
pub const EXTERNAL: &str = "externalNamesrvAddr";

/// A property in the running info of Java's lite pull consumer, and of no other.
const LITE_PULL_PROPERTY: &str = "pullThreadNums";
const ORDERLY_PROPERTY: &str = "PROP_CONSUMEORDERLY";

/// One of the two clusters: the old one is the source of the migration, the new one its target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    Old,
    New,
}

/// How a new broker is registered with the old name servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Registration {
    Unregistered,
    ReadOnly,
    ReadWrite,
}

/// The options that decisions depend on.
#[derive(Debug, Clone, Default)]
pub struct StageOptions {
    pub ordered: BTreeSet<String>,
    pub unordered: BTreeSet<String>,
    /// Whether topics of unknown order count as unordered.
    pub assumes_unordered: bool,
    /// The side from which `drain --ordered` moves its topics, if that is the stage.
    pub moves_from: Option<Side>,
    /// Whether a move ends before producers must pause.
    pub only_prepares: bool,
    /// Problems and consumer groups that `--accept` ignores.
    pub accepted: BTreeSet<String>,
    /// Consumer groups, topics and missing broker groups whose unread messages are left behind.
    pub abandoned: BTreeSet<String>,
    /// Time that clients need to fetch a new route and rebalance.
    pub route_time: Duration,
    /// The topics whose queues an old name server has not taken all at once during this command.
    pub partly_routed: BTreeSet<String>,
}

impl StageOptions {
    /// Returns the names in `abandoned` that can mean a topic. In a move, a name that a topic and a consumer group share
    /// means only the group, because the topic's other readers still need their order.
    pub fn abandoned_topics(&self, snapshot: &Snapshot) -> BTreeSet<String> {
        let names_a_group = |name: &String| {
            self.moves_from.is_some() && snapshot.all().any(|at| at.groups.contains_key(name))
        };
        self.abandoned.iter().filter(|name| !names_a_group(name)).cloned().collect()
    }
}

/// Observed state of both clusters.
#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    pub old: Vec<Group>,
    pub new: Vec<Group>,
    /// The old cluster's name servers.
    pub name_servers: Vec<NameServer>,
    pub consumers: Vec<Consumer>,
    /// The last state of broadcasting consumers whose group has disconnected during this command.
    pub departed: Vec<Consumer>,
    pub record: Record,
    /// Only read for the stages that need it.
    pub proxy_clients: ProxyClients,
}

/// A broker group, with its master's metadata. System topics and system consumer groups are excluded.
#[derive(Debug, Clone, Default)]
pub struct Group {
    pub name: String,
    /// The master's address.
    pub master: String,
    /// Settings of each member by address, including the master.
    pub members: BTreeMap<String, Settings>,
    pub topics: BTreeMap<String, TopicConfig>,
    pub static_topics: BTreeSet<String>,
    /// Read-only topics that have never had a message here.
    pub never_written: BTreeSet<String>,
    pub groups: BTreeMap<String, SubscriptionGroupConfig>,
    pub modes: Vec<SetMessageRequestMode>,
    /// By `topic@group` and queue.
    pub offsets: BTreeMap<String, BTreeMap<i32, i64>>,
    /// Only read if the old cluster has access control.
    pub users: Vec<UserInfo>,
    pub acls: Vec<AclInfo>,
    /// Only counted for stages that need it.
    pub backlog: Option<Backlog>,
    /// The topics that may have an open transaction. Only read while a move waits for that.
    pub topics_in_transactions: BTreeSet<String>,
    /// The topics of a move that have delayed messages on the side that they leave.
    pub topics_with_delays: BTreeSet<String>,
}

/// The brokers and routes that a name server returns to clients.
#[derive(Debug, Clone, Default)]
pub struct NameServer {
    pub address: String,
    pub groups: BTreeMap<String, BrokerData>,
    pub routes: BTreeMap<String, TopicRouteData>,
}

/// One connected member of a consumer group.
#[derive(Debug, Clone, Default)]
pub struct Consumer {
    pub group: String,
    pub id: String,
    /// Its group's subscriptions. Without any: the topics that it reports, and those on which its group has offsets.
    pub topics: BTreeSet<String>,
    pub broadcasts: bool,
    /// Whether the application pulls, instead of registering a listener.
    pub pulls: bool,
    /// The broker groups whose masters it is connected to.
    pub connected_to: BTreeSet<String>,
    /// Its running info, if it responded. For listeners in clustering mode, one member's response is used for all.
    pub report: Option<ConsumerRunningInfo>,
}

/// What the heartbeats show about the clients of Apache's proxies.
#[derive(Clone, Debug, Default)]
pub struct ProxyClients {
    /// The consumer groups that use the remoting port.
    pub remoting_groups: BTreeSet<String>,
    /// A description of each failure to read heartbeats. A migration does not need that permission, so it continues.
    pub failures: Vec<String>,
}

impl Side {
    pub fn other(self) -> Side {
        if self == Side::Old { Side::New } else { Side::Old }
    }

    pub fn as_str(self) -> &'static str {
        if self == Side::Old { "old" } else { "new" }
    }
}

impl Snapshot {
    pub fn side(&self, side: Side) -> &[Group] {
        if side == Side::Old { &self.old } else { &self.new }
    }

    pub fn all(&self) -> impl Iterator<Item = &Group> {
        self.old.iter().chain(&self.new)
    }

    /// Returns the lowest and highest registration mode among the new brokers, according to their settings.
    pub fn registration(&self) -> (Registration, Registration) {
        let of = |settings: &Settings| match (
            setting(settings, EXTERNAL),
            setting(settings, "externalPermission"),
        ) {
            ("", _) => Registration::Unregistered,
            (_, "6") => Registration::ReadWrite,
            _ => Registration::ReadOnly,
        };
        let all = || self.new.iter().flat_map(|group| group.members.values()).map(of);
        (all().min().unwrap_or(Registration::Unregistered), all().max().unwrap_or(Registration::Unregistered))
    }

    /// Returns whether the old side is a file of exported definitions.
    pub fn is_exported(&self) -> bool {
        self.name_servers.is_empty()
    }

    pub fn has_topic(&self, topic: &str) -> bool {
        self.all().any(|group| group.topics.contains_key(topic))
    }

    /// Returns whether the old name servers route producers to any broker of a side.
    pub fn has_producers(&self, side: Side) -> bool {
        match side {
            Side::Old => self.old.iter().any(Group::is_writable),
            Side::New => self.registration().1 == Registration::ReadWrite,
        }
    }

    /// Returns whether a topic's own settings give it a writable queue on any group of a side.
    pub fn accepts_writes(&self, side: Side, topic: &str) -> bool {
        let mut copies = self.side(side).iter().filter_map(|group| group.topics.get(topic));
        copies.any(|copy| perm::is_writeable(copy.perm) && copy.write_queue_nums > 0)
    }

    /// Returns whether a topic's own settings give it a read-only write queue on any group of a side.
    pub fn has_closed_queues(&self, side: Side, topic: &str) -> bool {
        let mut copies = self.side(side).iter().filter_map(|group| group.topics.get(topic));
        copies.any(|copy| !perm::is_writeable(copy.perm) && copy.write_queue_nums > 0)
    }

    /// Returns the connected members of a consumer group.
    pub fn members(&self, group: &str) -> impl Iterator<Item = &Consumer> {
        self.consumers.iter().filter(move |consumer| consumer.group == group)
    }

    /// Returns, by topic, the consumer groups that read it or have offsets on it.
    pub fn readers(&self) -> BTreeMap<&str, BTreeSet<&str>> {
        let keys = self.all().flat_map(|at| at.offsets.keys()).filter_map(|key| key.split_once('@'));
        let with_offsets = keys.filter(|(_, group)| self.all().any(|at| at.groups.contains_key(*group)));
        let connected = self
            .consumers
            .iter()
            .flat_map(|one| one.topics.iter().map(|topic| (topic.as_str(), one.group.as_str())));

        let mut readers: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for (topic, group) in with_offsets.chain(connected) {
            readers.entry(topic).or_default().insert(group);
        }
        readers
    }

    /// Describes a route to a side that lacks some of the `wanted` permissions although a selected topic has them.
    pub fn missing_route(&self, side: Side, wanted: i32, selects: &dyn Fn(&str) -> bool) -> Option<String> {
        self.pairs(side).find_map(|(server, group)| {
            let is_known = server
                .groups
                .get(&group.name)
                .is_some_and(|known| known.broker_addrs.contains_key(&MASTER_ID));
            if !is_known {
                return Some(format!("{} is not registered with name server {}", group.name, server.address));
            }
            let lacks = |topic: &&TopicConfig| {
                selects(&topic.topic_name)
                    && routed_permission(topic) & wanted & !server.permission(group, &topic.topic_name) != 0
            };
            let topic = &group.topics.values().find(lacks)?.topic_name;
            Some(format!("name server {} does not route topic {topic} to {} yet", server.address, group.name))
        })
    }

    /// Describes a route that sends producers of the selected topics to a side.
    pub fn writable_route(&self, side: Side, selects: impl Fn(&str) -> bool) -> Option<String> {
        self.pairs(side).find_map(|(server, group)| {
            let leads =
                |topic: &&String| selects(topic) && perm::is_writeable(server.permission(group, topic));
            let topic = group.topics.keys().find(leads)?;
            Some(format!(
                "name server {} still routes producers of topic {topic} to {}",
                server.address, group.name
            ))
        })
    }

    fn pairs(&self, side: Side) -> impl Iterator<Item = (&NameServer, &Group)> {
        self.name_servers
            .iter()
            .flat_map(move |server| self.side(side).iter().map(move |group| (server, group)))
    }
}

impl Group {
    /// Returns a setting of the master; empty if it has none of that name.
    pub fn setting(&self, key: &str) -> &str {
        self.members.get(&self.master).map_or("", |settings| setting(settings, key))
    }

    /// Returns whether the master's `brokerPermission` allows writes.
    pub fn is_writable(&self) -> bool {
        self.members.get(&self.master).is_some_and(is_writable)
    }

    /// Returns the address that a new master gives to the old name servers.
    pub fn external_address(&self) -> Option<String> {
        external_address(&self.master, self.members.get(&self.master)?)
    }

    /// Returns whether a name server's entry refers to this new group, and not to another group with the same name.
    pub fn is_registered_as(&self, known: &BrokerData) -> bool {
        let mut own =
            self.members.iter().filter_map(|(address, settings)| external_address(address, settings));
        own.any(|own| known.broker_addrs.values().any(|address| *address == own))
    }
}

impl NameServer {
    fn permission(&self, group: &Group, topic: &str) -> i32 {
        let mut queues = self.routes.get(topic).into_iter().flat_map(|route| &route.queue_datas);
        queues.find(|queues| queues.broker_name == group.name).map_or(0, |queues| queues.perm)
    }
}

impl Consumer {
    /// Returns whether it consumes each queue in order; `None` if it does not say.
    pub fn is_orderly(&self) -> Option<bool> {
        let report =
            self.report.as_ref().filter(|report| report.properties.contains_key(ORDERLY_PROPERTY))?;
        Some(report.is_orderly()).filter(|is_orderly| *is_orderly || !self.pulls)
    }

    /// Returns whether it may keep its queues when the route changes. Of the consumers that pull, only a lite pull consumer
    /// with a subscription is known to rebalance.
    pub fn may_assign_queues(&self) -> bool {
        let rebalances = |report: &ConsumerRunningInfo| {
            report.properties.contains_key(LITE_PULL_PROPERTY) && !report.subscription_set.is_empty()
        };
        self.pulls && !self.report.as_ref().is_some_and(rebalances)
    }

    /// Returns whether its running info lists a queue.
    pub fn reports(&self, queue: &MessageQueue) -> bool {
        self.report.as_ref().is_some_and(|report| report.mq_table.contains_key(queue))
    }

    /// Returns its own offsets on a broker group by topic and queue; `None` if it does not report any.
    pub fn offsets(&self, group: &str) -> Option<BTreeMap<(String, i32), i64>> {
        let table = &self.report.as_ref().filter(|report| !report.mq_table.is_empty())?.mq_table;
        let here = table.iter().filter(|(queue, _)| queue.broker_name == group);
        Some(here.map(|(queue, info)| ((queue.topic.clone(), queue.queue_id), info.commit_offset)).collect())
    }
}

/// Returns the topics of these groups; where they differ, a writable one with the most queues.
pub fn topics_of(groups: &[Group]) -> BTreeMap<&str, &TopicConfig> {
    let mut all: Vec<&TopicConfig> = groups.iter().flat_map(|group| group.topics.values()).collect();
    all.sort_by_key(|topic| (perm::is_writeable(topic.perm), topic.write_queue_nums));
    all.into_iter().map(|topic| (topic.topic_name.as_str(), topic)).collect()
}

/// Returns a setting; empty if there is none of that name.
pub fn setting<'a>(settings: &'a Settings, key: &str) -> &'a str {
    settings.get(key).map_or("", |value| value.trim())
}

/// Returns whether a broker's `brokerPermission` allows writes.
pub fn is_writable(settings: &Settings) -> bool {
    setting(settings, PERMISSION).parse().map_or(true, perm::is_writeable)
}

/// Returns the permissions that a route must have for a topic. It may lack those that a fixed queue list does not use.
fn routed_permission(topic: &TopicConfig) -> i32 {
    let is_unlisted = list_state(topic).is_some_and(|state| state.listed_queues() == 0);
    match (is_unlisted, topic.read_queue_nums) {
        (false, _) => topic.perm,
        (true, 0) => 0,
        (true, _) => topic.perm & !perm::WRITE,
    }
}

fn external_address(own: &str, settings: &Settings) -> Option<String> {
    let (listeners, name) = (setting(settings, "listeners"), setting(settings, "externalListener"));
    let listeners = ListenerAddresses::parse(listeners).ok()?;
    listeners.get(name).or((name == protocol::listeners::INTERNAL).then_some(own)).map(str::to_owned)
}
