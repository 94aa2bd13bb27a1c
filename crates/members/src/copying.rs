//! Compares topics, subscription groups, request modes and users between brokers, and copies the missing ones with
//! ordinary admin requests. Only user-created entries are copied: brokers create their system, retry and dead-letter
//! topics themselves, and so do the owners of MQTT's topic and consumer groups.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, Connections, broker, replica, survey};
use planner::observed::ExclusiveMetadata;
use protocol::bodies::assignment::{MessageRequestModes, SetMessageRequestMode};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use protocol::names::is_system_group;
use queue_list::{declared, is_state_attribute};

use crate::accounts::{self, Account};
use crate::drain::remaining::{Kind, is_retry, kind};
use crate::drain::{QueryError, open, open_all, try_join_limited};
use crate::{DrainTarget, Master, MetadataCopy, is_mqtt_share, is_mqtt_topic};

/// The entries that are missing or different on the target broker.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Missing {
    pub(crate) topics: Vec<TopicConfig>,
    pub(crate) groups: Vec<SubscriptionGroupConfig>,
    /// Consumers query any broker for their request mode (pull or POP), so all brokers must agree.
    modes: Vec<SetMessageRequestMode>,
    accounts: Vec<Account>,
}

impl Missing {
    pub(crate) fn count(&self) -> u32 {
        u32::try_from(self.topics.len() + self.groups.len() + self.modes.len() + self.accounts.len())
            .unwrap_or(u32::MAX)
    }

    /// Creates or replaces the entries on a master.
    async fn create_on(&self, master: &Client) -> Result<(), QueryError> {
        try_join_limited(self.topics.iter().map(|topic| broker::create_topic(master, topic))).await?;
        try_join_limited(self.groups.iter().map(|group| broker::create_group(master, group))).await?;
        try_join_limited(self.modes.iter().map(|mode| broker::set_request_mode(master, mode))).await?;
        try_join_limited(self.accounts.iter().map(|account| account.put(master))).await.map(drop)
    }

    /// Returns the first few names, for error messages.
    fn names(&self) -> String {
        let topics = self.topics.iter().map(|topic| format!("topic {}", topic.topic_name));
        let groups = self.groups.iter().map(|group| format!("group {}", group.group_name));
        let modes = self.modes.iter().map(|mode| format!("request mode of {}", mode.consumer_group));
        let users = self.accounts.iter().map(|account| format!("user {}", account.user.username));
        topics.chain(groups).chain(modes).chain(users).take(3).collect::<Vec<_>>().join(", ")
    }
}

/// The reason why a copy is incomplete.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CopyError {
    #[error(transparent)]
    Query(#[from] QueryError),
    #[error("created, but the broker reports different settings: {0}")]
    NotApplied(String),
}

/// The metadata of one broker.
#[derive(Debug, Clone, Default)]
struct BrokerMetadata {
    topics: BTreeMap<String, TopicConfig>,
    groups: BTreeMap<String, SubscriptionGroupConfig>,
    modes: MessageRequestModes,
    accounts: Vec<Account>,
    /// The system topics that the broker created for itself.
    system_topics: BTreeSet<String>,
}

/// Reads the metadata of the sources and the target, and returns what the target lacks.
pub(crate) async fn missing(
    connections: &Connections,
    copying: &MetadataCopy,
) -> Result<Missing, QueryError> {
    let to = open(connections, &copying.to).await?;
    let from = read_sources(connections, copying).await?;
    Ok(compare(&from, &read_inherited(&to, copying).await?))
}

/// Creates the missing entries, verifies them by reading back, and returns their number.
pub(crate) async fn copy(connections: &Connections, copying: &MetadataCopy) -> Result<u32, CopyError> {
    let to = open(connections, &copying.to).await?;
    let from = read_sources(connections, copying).await?;
    let wanted = compare(&from, &read_inherited(&to, copying).await?);
    wanted.create_on(&to).await?;
    let left = compare(&from, &read_inherited(&to, copying).await?);
    match left.count() {
        0 => Ok(wanted.count()),
        _ => Err(CopyError::NotApplied(left.names())),
    }
}

/// Returns the entries that exist on a draining group but on none of its successors. Empty if there is no successor.
pub(crate) async fn exclusive_metadata(
    connections: &Connections,
    draining: &DrainTarget,
) -> Result<Missing, QueryError> {
    let from = read_all(connections, std::slice::from_ref(&draining.master)).await?;
    let successors = read_all(connections, &draining.successors).await?;
    Ok(if successors.is_empty() { Missing::default() } else { missing_on_all(&from, &successors) })
}

/// Creates those exclusive entries of a draining group that `what` names on all successors, and returns their number.
pub(crate) async fn copy_exclusive_metadata(
    connections: &Connections,
    draining: &DrainTarget,
    what: &ExclusiveMetadata,
) -> Result<u32, QueryError> {
    let mut wanted = exclusive_metadata(connections, draining).await?;
    wanted.topics.retain(|topic| what.topics.contains(&topic.topic_name));
    wanted.groups.retain(|group| what.groups.contains(&group.group_name));
    wanted.modes.retain(|mode| what.topics.contains(&mode.topic));
    for successor in &open_all(connections, &draining.successors).await? {
        wanted.create_on(successor).await?;
    }
    Ok(wanted.count())
}

async fn read_all(connections: &Connections, masters: &[Master]) -> Result<Vec<BrokerMetadata>, QueryError> {
    let clients = open_all(connections, masters).await?;
    try_join_limited(clients.iter().map(read)).await
}

async fn read_sources(
    connections: &Connections,
    copying: &MetadataCopy,
) -> Result<Vec<BrokerMetadata>, QueryError> {
    let clients = open_all(connections, &copying.from).await?;
    try_join_limited(clients.iter().map(|client| read_inherited(client, copying))).await
}

/// Reads the metadata that a joining (newly added) broker group inherits.
async fn read_inherited(client: &Client, copying: &MetadataCopy) -> Result<BrokerMetadata, QueryError> {
    let mut metadata = if copying.only_users { BrokerMetadata::default() } else { read(client).await? };
    if copying.caller.user().is_some() {
        metadata.accounts = accounts::read(client).await?;
    }
    Ok(metadata)
}

async fn read(client: &Client) -> Result<BrokerMetadata, QueryError> {
    Ok(BrokerMetadata {
        system_topics: survey::system_topics(client).await?.into_iter().collect(),
        topics: replica::topics(client).await?.topic_config_table.into_iter().collect(),
        groups: replica::groups(client).await?.subscription_group_table.into_iter().collect(),
        modes: replica::request_modes(client).await?,
        accounts: Vec::new(),
    })
}

/// Returns the entries of any source that are missing or different on the target. The first source that has an entry
/// defines it.
fn compare(from: &[BrokerMetadata], to: &BrokerMetadata) -> Missing {
    let is_system =
        |name: &str| from.iter().chain([to]).any(|metadata| metadata.system_topics.contains(name));
    let mut topics = BTreeMap::new();
    let mut groups = BTreeMap::new();
    let mut modes = BTreeMap::new();
    for metadata in from {
        for (name, topic) in &metadata.topics {
            if kind(name) == Kind::Consumable && !is_retry(name) && !is_system(name) && !is_mqtt_topic(topic)
            {
                // A broker group outside an ordered topic's list may have the topic without queues.
                let chosen = topics.entry(name).or_insert(topic);
                if chosen.read_queue_nums == 0 && chosen.write_queue_nums == 0 {
                    *chosen = topic;
                }
            }
        }
        for (name, group) in
            metadata.groups.iter().filter(|(name, _)| !is_system_group(name) && !is_mqtt_share(name))
        {
            groups.entry(name).or_insert(group);
        }
        for mode in metadata.modes.message_request_mode_map.values().flat_map(BTreeMap::values) {
            modes.entry((&mode.topic, &mode.consumer_group)).or_insert(mode);
        }
    }
    modes.retain(|(topic, group), mode| {
        let existing = to.modes.message_request_mode_map.get(*topic).and_then(|modes| modes.get(*group));
        topics.contains_key(topic) && groups.contains_key(group) && existing != Some(*mode)
    });
    let mut topics = BTreeMap::from_iter(topics.into_iter().map(|(name, topic)| (name, inherited(topic))));
    topics.retain(|name, topic| !to.topics.get(*name).is_some_and(|existing| topic_matches(topic, existing)));
    groups.retain(|name, group| to.groups.get(*name) != Some(*group));
    Missing {
        topics: topics.into_values().collect(),
        groups: groups.into_values().cloned().collect(),
        modes: modes.into_values().cloned().collect(),
        accounts: accounts::missing(from.iter().flat_map(|metadata| &metadata.accounts), &to.accounts),
    }
}

/// Returns the settings that another broker group gets. The operator copies the queue list itself, and only the resource
/// of a placed topic gives it write queues.
fn inherited(topic: &TopicConfig) -> TopicConfig {
    let mut copy = topic.clone();
    copy.attributes.retain(|key, _| !is_state_attribute(key));
    if copy.attributes.contains_key(declared::PLACEMENT) {
        copy.write_queue_nums = 0;
    }
    copy
}

/// Returns the user-created entries of `from` that no successor has, regardless of their settings there.
fn missing_on_all(from: &[BrokerMetadata], successors: &[BrokerMetadata]) -> Missing {
    let system_topics = successors.iter().flat_map(|successor| &successor.system_topics).cloned().collect();
    let mut missing = compare(from, &BrokerMetadata { system_topics, ..BrokerMetadata::default() });
    for successor in successors {
        missing.topics.retain(|topic| {
            !successor.topics.get(&topic.topic_name).is_some_and(|copy| can_replace(copy, topic))
        });
        missing.groups.retain(|group| !successor.groups.contains_key(&group.group_name));
    }
    missing.modes.retain(|mode| missing.topics.iter().any(|topic| topic.topic_name == mode.topic));
    missing
}

/// A copy without write queues is left over from a queue list or a placement. Only a list can give it some.
fn can_replace(copy: &TopicConfig, topic: &TopicConfig) -> bool {
    copy.write_queue_nums > 0 || topic.write_queue_nums == 0 || queue_list::has_list(&copy.attributes)
}

/// Returns whether an existing topic matches the wanted one. Attributes that the broker added are ignored.
fn topic_matches(wanted: &TopicConfig, existing: &TopicConfig) -> bool {
    let has = |(key, value): (&String, &String)| existing.attributes.get(key) == Some(value);
    let with_same_attributes = TopicConfig { attributes: wanted.attributes.clone(), ..existing.clone() };
    wanted.attributes.iter().all(has) && *wanted == with_same_attributes
}

#[cfg(test)]
mod tests {
    use protocol::names;

    use super::*;

    /// Builds metadata from topics with their queue counts and subscription groups with their retry limits.
    fn metadata(topics: &[(&str, i32)], groups: &[(&str, i32)]) -> BrokerMetadata {
        let topic = |(name, queues): &(&str, i32)| {
            let config = TopicConfig {
                topic_name: (*name).to_owned(),
                read_queue_nums: *queues,
                ..TopicConfig::default()
            };
            ((*name).to_owned(), config)
        };
        let group = |(name, retries): &(&str, i32)| {
            let config = SubscriptionGroupConfig {
                group_name: (*name).to_owned(),
                retry_max_times: *retries,
                ..SubscriptionGroupConfig::default()
            };
            ((*name).to_owned(), config)
        };
        BrokerMetadata {
            accounts: Vec::new(),
            topics: topics.iter().map(topic).collect(),
            groups: groups.iter().map(group).collect(),
            modes: MessageRequestModes::default(),
            system_topics: BTreeSet::from(["broker-0".to_owned()]),
        }
    }

    /// An entry that exists on only one of two groups must also reach a third.
    #[test]
    fn copies_the_union_of_sources_and_the_first_source_wins() {
        let first = metadata(&[("A", 8), ("Both", 8), ("broker-0", 1)], &[("both", 16)]);
        let second = metadata(
            &[("B", 4), ("Both", 4), ("%RETRY%b", 1)],
            &[("both", 3), ("b", 3), ("TOOLS_CONSUMER", 1)],
        );
        let to = |topics, groups| {
            let missing = compare(&[first.clone(), second.clone()], &metadata(topics, groups));
            let topics = missing.topics.into_iter().map(|topic| (topic.topic_name, topic.read_queue_nums));
            let groups = missing.groups.into_iter().map(|group| (group.group_name, group.retry_max_times));
            topics.chain(groups).map(|(name, number)| format!("{name} {number}")).collect::<Vec<_>>()
        };
        assert!(names::SYSTEM_GROUPS.contains(&"TOOLS_CONSUMER"));
        assert_eq!(to(&[], &[]), ["A 8", "B 4", "Both 8", "b 3", "both 16"]);
        assert_eq!(to(&[("A", 8), ("Both", 4)], &[("both", 16)]), ["B 4", "Both 8", "b 3"]);
        assert_eq!(to(&[("A", 8), ("B", 4), ("Both", 8), ("C", 1)], &[("both", 16), ("b", 3)]), [""; 0]);
    }

    #[test]
    fn topic_and_consumer_groups_of_mqtt_are_not_copied() {
        let mut from = [metadata(&[("MQTT", 8)], &[("mqtt-share-workers-1f", 16)])];
        for (perm, copied) in [(4, 0), (6, 1)] {
            from[0].topics.values_mut().for_each(|topic| topic.perm = perm);
            assert_eq!(compare(&from, &metadata(&[], &[])).count(), copied, "perm {perm}");
            assert_eq!(missing_on_all(&from, &[metadata(&[], &[])]).count(), copied, "perm {perm}");
        }
    }

    #[test]
    fn request_modes_of_deleted_topics_are_not_copied() {
        let mode = |topic: &str| SetMessageRequestMode {
            topic: topic.to_owned(),
            consumer_group: "g".to_owned(),
            ..Default::default()
        };
        let mut from = [metadata(&[("A", 8)], &[("g", 16)])];
        let without = from[0].clone();
        let table = ["A", "Gone"].map(|topic| (topic.to_owned(), [("g".to_owned(), mode(topic))].into()));
        from[0].modes.message_request_mode_map = table.into();
        assert_eq!(compare(&from, &without), Missing { modes: vec![mode("A")], ..Missing::default() });
        assert_eq!(compare(&from, &from[0]), Missing::default());
    }

    /// Without a handover, these entries would silently disappear from all routes when the group is removed.
    #[test]
    fn exclusive_entries_are_those_that_no_successor_has() {
        let draining = metadata(
            &[("Alone", 8), ("Both", 8), ("broker-0", 1), ("%DLQ%a", 1)],
            &[("alone", 16), ("both", 16)],
        );
        let successors = [metadata(&[("Other", 8)], &[("both", 3)]), metadata(&[("Both", 1)], &[])];
        let missing = missing_on_all(&[draining], &successors);
        let topics = missing.topics.iter().map(|topic| topic.topic_name.as_str());
        let groups = missing.groups.iter().map(|group| group.group_name.as_str());
        assert_eq!(topics.chain(groups).collect::<Vec<_>>(), ["Alone", "alone"]);
    }

    #[test]
    fn topic_comparison_ignores_added_attributes() {
        let topic = |queues: i32, attributes: &[(&str, &str)]| TopicConfig {
            topic_name: "T".to_owned(),
            read_queue_nums: queues,
            attributes: attributes.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect(),
            ..TopicConfig::default()
        };
        let wanted = topic(8, &[("message.type", "FIFO")]);
        let cases = [
            ("the same", topic(8, &[("message.type", "FIFO")]), true),
            ("more attributes", topic(8, &[("message.type", "FIFO"), ("x", "y")]), true),
            ("other queues", topic(4, &[("message.type", "FIFO")]), false),
            ("another attribute", topic(8, &[("message.type", "NORMAL")]), false),
            ("no attribute", topic(8, &[]), false),
        ];
        for (name, existing, expected) in cases {
            assert_eq!(topic_matches(&wanted, &existing), expected, "{name}");
        }
    }
}
