//! Finds the topics whose order matters, or may. Adding or removing queues would route a key to another queue while its
//! older messages are unread, so only `drain --ordered` changes where their producers send. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use client::topic_settings::list_state;
use protocol::names::{REPLY_SUFFIX, RETRY_PREFIX};
use queue_list::declared::needs_list;

use super::proxies::HEARTBEAT_TOPIC;
use super::queues;
use super::record::Order;
use super::snapshot::{Side, Snapshot, StageOptions, topics_of};

/// Why a topic counts as ordered.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reason {
    /// False if nothing shows whether the order matters.
    pub is_certain: bool,
    pub description: String,
}

impl Reason {
    pub fn certain(description: impl Into<String>) -> Reason {
        Reason { is_certain: true, description: description.into() }
    }

    fn unknown(description: impl Into<String>) -> Reason {
        Reason { is_certain: false, description: description.into() }
    }
}

/// Returns the topics that count as ordered. One of unknown order does, until the user decides.
pub fn topics<'a>(snapshot: &'a Snapshot, options: &StageOptions) -> BTreeMap<&'a str, Reason> {
    let survey = Survey::new(snapshot, options);
    let names: BTreeSet<&String> = snapshot.all().flat_map(|group| group.topics.keys()).collect();
    names.into_iter().filter_map(|name| Some((name.as_str(), survey.reason(name)?))).collect()
}

/// Returns the topics that count as ordered and that producers send to on both clusters.
pub fn on_both_sides<'a>(snapshot: &'a Snapshot, options: &StageOptions) -> BTreeMap<&'a str, Reason> {
    let mut found = topics(snapshot, options);
    found.retain(|topic, _| {
        snapshot.accepts_writes(Side::Old, topic) && snapshot.accepts_writes(Side::New, topic)
    });
    found
}

/// Returns the order configuration that ties a topic to its brokers, if a name server has one.
pub fn order_configuration<'a>(snapshot: &'a Snapshot, topic: &str) -> Option<&'a str> {
    let routes = snapshot.name_servers.iter().filter_map(|server| server.routes.get(topic));
    routes
        .filter(|route| route.queue_layout_revision.is_none())
        .find_map(|route| route.order_topic_conf.as_deref().filter(|conf| !conf.is_empty()))
}

/// Describes a name in `--ordered` that is no topic. The topic that was meant would move without its order.
pub fn describe_unknown_name(snapshot: &Snapshot, options: &StageOptions) -> Option<String> {
    let topic = options.ordered.iter().find(|topic| !snapshot.has_topic(topic))?;
    Some(format!("neither cluster has topic {topic}; check --ordered"))
}

/// The consumers of all topics.
struct Survey<'a> {
    snapshot: &'a Snapshot,
    options: &'a StageOptions,
    readers: BTreeMap<&'a str, BTreeSet<&'a str>>,
    /// By consumer group, the indexes of its members in the snapshot.
    members: BTreeMap<&'a str, Vec<usize>>,
    mqtt_topics: BTreeSet<&'a str>,
}

impl<'a> Survey<'a> {
    fn new(snapshot: &'a Snapshot, options: &'a StageOptions) -> Survey<'a> {
        let mut members: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (index, consumer) in snapshot.consumers.iter().enumerate() {
            members.entry(&consumer.group).or_default().push(index);
        }

        let mut mqtt_topics = topics_of(&snapshot.new);
        mqtt_topics.retain(|_, topic| members::is_mqtt_topic(topic));
        Survey {
            snapshot,
            options,
            readers: snapshot.readers(),
            members,
            mqtt_topics: mqtt_topics.into_keys().collect(),
        }
    }

    fn reason(&self, topic: &str) -> Option<Reason> {
        let Survey { snapshot, options, .. } = self;
        let copies = || snapshot.all().filter_map(|group| group.topics.get(topic));

        // `--unordered` cannot override these: a read-only Java broker rejects sends to a topic with `order=true`, and
        // producers ignore permissions when there is an order configuration. A queue list has no queues of the other cluster.
        if order_configuration(snapshot, topic).is_some() {
            return Some(Reason::certain("the name servers have an order configuration for it"));
        }
        if copies().any(|copy| copy.order) {
            return Some(Reason::certain("it has order=true"));
        }
        if snapshot
            .old
            .iter()
            .filter_map(|group| group.topics.get(topic))
            .any(|copy| list_state(copy).is_some_and(|state| !state.current.is_provisional()))
        {
            return Some(Reason::certain("it has a fixed queue list"));
        }

        if options.ordered.contains(topic) {
            return Some(Reason::certain("--ordered names it"));
        }
        let stored = snapshot.record.order(topic);
        if options.unordered.contains(topic)
            || stored == Some(Order::Unordered)
            || topic.starts_with(RETRY_PREFIX)
        {
            return None;
        }
        if copies().any(|copy| needs_list(&copy.attributes, copy.order)) {
            return Some(Reason::certain("its settings say so"));
        }

        let readers = self.readers.get(topic).into_iter().flatten();
        match readers.filter_map(|group| self.reason_of_group(topic, group)).max() {
            Some(reason) if reason.is_certain => Some(reason),
            _ if stored == Some(Order::Ordered) => {
                Some(Reason::certain("an earlier stage has recorded that"))
            }
            _ if stored.is_some() || !self.needs_decision(topic) => None,
            doubt => doubt.or_else(|| self.doubt_of_topic(topic)),
        }
    }

    /// Returns whether the user must decide for a topic of unknown order. Exported definitions show no consumers, so that
    /// is left to `join`.
    fn needs_decision(&self, topic: &str) -> bool {
        let Survey { snapshot, options, .. } = self;
        let has_producers =
            snapshot.accepts_writes(Side::Old, topic) || snapshot.accepts_writes(Side::New, topic);
        let is_internal =
            topic == HEARTBEAT_TOPIC || topic.ends_with(REPLY_SUFFIX) || self.mqtt_topics.contains(topic);
        has_producers && !is_internal && !options.assumes_unordered && !snapshot.is_exported()
    }

    fn reason_of_group(&self, topic: &str, group: &str) -> Option<Reason> {
        let Survey { snapshot, options, .. } = self;
        let indexes = self.members.get(group).into_iter().flatten();
        let members = Vec::from_iter(indexes.map(|index| &snapshot.consumers[*index]));

        let is_declared =
            snapshot.all().any(|at| at.groups.get(group).is_some_and(|group| group.consume_message_orderly));
        if is_declared || members.iter().any(|member| member.is_orderly() == Some(true)) {
            let is_reading = members.is_empty() || members.iter().any(|member| member.topics.contains(topic));
            return Some(if is_reading {
                Reason::certain(format!("consumer group {group} consumes it in order"))
            } else {
                Reason::unknown(format!("consumer group {group} consumes in order, and has offsets on it"))
            });
        }

        let doubt = if members.iter().any(|member| member.pulls) {
            "pulls, and only the application knows whether it needs the order"
        } else if snapshot.record.is_concurrent(group)
            || members.iter().any(|member| member.is_orderly().is_some())
        {
            return None;
        } else if members.is_empty() {
            "is not connected"
        } else {
            "does not say whether it consumes in order"
        };
        (!options.abandoned.contains(group))
            .then(|| Reason::unknown(format!("consumer group {group} {doubt}")))
    }

    fn doubt_of_topic(&self, topic: &str) -> Option<Reason> {
        if !self.readers.contains_key(topic) {
            return Some(Reason::unknown("no consumer group is known to read it"));
        }

        // A single consumer thread gets these in order without an orderly listener.
        let side = if self.snapshot.accepts_writes(Side::Old, topic) { Side::Old } else { Side::New };
        let has_one_queue = queues::total(&queues::in_use(self.snapshot.side(side), topic)) == 1;
        has_one_queue.then(|| Reason::unknown("it has one queue, which keeps all its messages in order"))
    }
}
