//! Checks that precede a destructive change, shared by the CLI and the console. They reject a change that is certainly
//! a mistake, and otherwise report what it would lose. They change nothing, and the caller asks for confirmation.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use client::RequestError;
use client::routes::Routes;
use client::topic_settings::{message_type, retention_hours};
use client::{Client, survey};
use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::stats::TopicOffset;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::mqtt::names::DEFAULT_TOPIC;

use crate::AdminError;
use crate::broker_groups::broker_groups_with_masters;
use crate::format;
use crate::groups::{Groups, is_system_group, requests, topic_lag};

/// Why a consumer group cannot be changed or deleted.
#[derive(Debug, thiserror::Error)]
pub enum GuardError {
    /// A query failed.
    #[error(transparent)]
    Admin(#[from] AdminError),
    /// The brokers use the group themselves.
    #[error("consumer group {0} belongs to the brokers and cannot be changed")]
    SystemGroup(String),
    /// No broker knows the group.
    #[error("consumer group {0} does not exist")]
    NoGroup(String),
    /// Without offsets, a consumer that takes over a queue may skip its backlog.
    #[error("consumer group {group} has {}; stop them first", format::count(*count as i64, "connected consumer"))]
    HasConsumers { group: String, count: usize },
}

/// The time of an offset reset is in the future, so the reset would skip every message. The usual cause is a local time
/// east of UTC that was read as UTC.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{} is {} in the future, so every unread message would be skipped",
    format::utc(*time_ms), format::time(*ahead_ms))]
pub struct FutureTime {
    /// The requested time, in Unix ms.
    pub time_ms: i64,
    pub ahead_ms: i64,
}

/// Rejects an offset reset to a time after `now_ms`.
pub fn check_reset_time(time_ms: i64, now_ms: i64) -> Result<(), FutureTime> {
    if time_ms > now_ms { Err(FutureTime { time_ms, ahead_ms: time_ms - now_ms }) } else { Ok(()) }
}

/// Rejects a change to a system consumer group.
pub fn check_group_name(group: &str) -> Result<(), GuardError> {
    if is_system_group(group) { Err(GuardError::SystemGroup(group.to_owned())) } else { Ok(()) }
}

/// What is lost with a consumer group.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct GroupDeletion {
    /// The topics in which it has offsets.
    pub topics: BTreeSet<String>,
    /// Messages that it has not consumed.
    pub lag: i64,
}

/// Returns what deleting a consumer group would lose.
///
/// # Errors
/// Also fails for a system group, an unknown group, and a group with connected consumers.
pub async fn group_deletion(routes: &Routes, group: &str) -> Result<GroupDeletion, GuardError> {
    check_group_name(group)?;
    broker_groups_with_masters(routes, &format!("delete consumer group {group}")).await?;
    let groups = Groups::new(routes.clone());
    let described = groups.describe(group).await?;
    if !described.exists() {
        return Err(GuardError::NoGroup(group.to_owned()));
    }
    if let count @ 1.. = groups.members(group).await?.members.len() {
        return Err(GuardError::HasConsumers { group: group.to_owned(), count });
    }
    let topics = described.queues.iter().map(|(at, _)| at.topic.clone()).collect();
    Ok(GroupDeletion { topics, lag: described.lag() })
}

/// What is lost with a topic.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct TopicDeletion {
    /// Stored messages, by the broker groups that have the topic.
    pub messages: BTreeMap<String, i64>,
    /// The consumer groups that have offsets in the topic or subscribe to it.
    pub groups: BTreeMap<String, TopicReader>,
}

/// A consumer group of a topic. Both fields are empty if the user may not query the group.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct TopicReader {
    /// Messages of the topic that it has not consumed. `None` also for broadcasting, where consumers keep the offsets.
    pub lag: Option<i64>,
    /// Client ids of its connected consumers.
    pub consumers: BTreeSet<String>,
}

/// Returns what deleting a topic would lose.
///
/// # Errors
/// [`AdminError::MasterUnavailable`] if the deletion itself would fail.
pub async fn topic_deletion(routes: &Routes, topic: &str) -> Result<TopicDeletion, AdminError> {
    let (operation, mut deletion) = (format!("query topic {topic}"), TopicDeletion::default());
    for broker in broker_groups_with_masters(routes, &format!("delete topic {topic}")).await? {
        let query = |client| async move {
            let queues = survey::queues(&client, topic).await?;
            let readers =
                if queues.is_empty() { Vec::new() } else { readers(&client, topic, &queues).await? };
            Ok((queues, readers))
        };
        let (queues, readers) = broker.call_master(routes.connections(), &operation, query).await?;
        if !queues.is_empty() {
            let messages = queues.values().map(|queue| queue.max_offset - queue.min_offset).sum();
            deletion.messages.insert(broker.name, messages);
        }
        for (group, here) in readers {
            let reader = deletion.groups.entry(group).or_default();
            reader.lag = reader.lag.into_iter().chain(here.lag).reduce(|sum, lag| sum + lag);
            reader.consumers.extend(here.consumers);
        }
    }
    Ok(deletion)
}

async fn readers(
    client: &Client,
    topic: &str,
    queues: &BTreeMap<i32, TopicOffset>,
) -> Result<Vec<(String, TopicReader)>, RequestError> {
    let mut readers = Vec::new();
    for group in requests::groups_of(client, topic).await?.group_list {
        let reader = match reader(client, &group, topic, queues).await {
            Err(RequestError::Rejected { .. }) => TopicReader::default(),
            reader => reader?,
        };
        readers.push((group, reader));
    }
    Ok(readers)
}

async fn reader(
    client: &Client,
    group: &str,
    topic: &str,
    queues: &BTreeMap<i32, TopicOffset>,
) -> Result<TopicReader, RequestError> {
    let connected = survey::consumers(client, group).await?.unwrap_or_default();
    let lag = match connected.message_model {
        MessageModel::Clustering => Some(topic_lag(client, group, topic, queues).await?),
        MessageModel::Broadcasting => None,
    };
    let consumers = connected.connection_set.into_iter().map(|consumer| consumer.client_id).collect();
    Ok(TopicReader { lag, consumers })
}

/// How a change of an existing topic can harm its clients.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TopicRisk {
    /// Ordered producers map a key to a queue by the number of queues.
    QueueCount { from: i32, to: i32 },
    /// The topic is no longer the parent of lite topics.
    LiteTopicsLost,
    /// The proxy rejects messages of the former type.
    MessageType { from: String, to: String },
    /// The topic loses its write permission.
    NotWritable,
    /// The topic `MQTT` becomes writable, although gateways trust the MQTT topic names in it.
    MqttWritable,
    /// The topic loses its read permission.
    NotReadable,
    /// The retention is, or may be, shorter than before. In hours; `None` is the cluster's default.
    Retention { from: Option<i64>, to: Option<i64> },
}

impl fmt::Display for TopicRisk {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TopicRisk::QueueCount { from, to } => write!(
                out,
                "with {to} instead of {from} queues, ordered messages with the same key may go to another queue"
            ),
            TopicRisk::LiteTopicsLost => {
                out.write_str("consumers no longer receive the unread messages of its lite topics")
            }
            TopicRisk::MessageType { from, to } => {
                write!(out, "gRPC producers can send only {to} messages, and no longer {from} messages")
            }
            TopicRisk::NotWritable => out.write_str("brokers reject every message that is sent to it"),
            TopicRisk::MqttWritable => out.write_str(
                "if it is writable, its producers can publish to any MQTT topic name, whatever their MQTT permissions",
            ),
            TopicRisk::NotReadable => out.write_str("consumers receive no messages from it"),
            TopicRisk::Retention { from, to } => {
                let [from, to] = [from, to]
                    .map(|hours| hours.map_or("the default".to_owned(), |hours| format!("{hours} h")));
                write!(
                    out,
                    "its retention changes from {from} to {to}; if that is shorter, consumers can no longer read the older messages"
                )
            }
        }
    }
}

/// Returns the risks of changing a topic's config.
pub fn topic_change(before: &TopicConfig, after: &TopicConfig) -> Vec<TopicRisk> {
    let (from, to) = (before.write_queue_nums, after.write_queue_nums);
    let queues = (from != to).then_some(TopicRisk::QueueCount { from, to });
    let kind = match (message_type(before), message_type(after)) {
        (from, to) if from == to => None,
        ("LITE", _) => Some(TopicRisk::LiteTopicsLost),
        (_, "MIXED") => None,
        (from, to) => Some(TopicRisk::MessageType { from: from.to_owned(), to: to.to_owned() }),
    };
    let removed = before.perm & !after.perm;
    let write = perm::is_writeable(removed).then_some(TopicRisk::NotWritable);
    let is_opened = before.topic_name == DEFAULT_TOPIC && perm::is_writeable(after.perm & !before.perm);
    let write = write.or(is_opened.then_some(TopicRisk::MqttWritable));
    let read = perm::is_readable(removed).then_some(TopicRisk::NotReadable);
    let (from, to) = (retention_hours(before), retention_hours(after));
    let is_longer = from.zip(to).is_some_and(|(from, to)| from < to);
    let retention = (from != to && !is_longer).then_some(TopicRisk::Retention { from, to });
    [queues, kind, write, read, retention].into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use protocol::bodies::topic_config::MESSAGE_TYPE;

    use super::*;

    #[test]
    fn reset_to_a_future_time_is_rejected() {
        assert_eq!((check_reset_time(999, 1_000), check_reset_time(1_000, 1_000)), (Ok(()), Ok(())));
        assert_eq!(
            check_reset_time(28_800_000, 600_000).unwrap_err().to_string(),
            "1970-01-01T08:00:00.000Z is 7 h 50 m in the future, so every unread message would be skipped"
        );
    }

    #[test]
    fn topic_change_reports_each_risk_and_none_for_a_wider_type_or_permission() {
        let config = |write_queue_nums, kind: Option<&str>, perm| TopicConfig {
            write_queue_nums,
            perm,
            attributes: kind.map(|kind| (MESSAGE_TYPE.to_owned(), kind.to_owned())).into_iter().collect(),
            ..TopicConfig::default()
        };
        let to_fifo = TopicRisk::MessageType { from: "NORMAL".to_owned(), to: "FIFO".to_owned() };
        let retained = |hours: &str| TopicConfig {
            attributes: [("reserve.time".to_owned(), hours.to_owned())].into(),
            ..config(8, None, 6)
        };
        let mqtt = |perm| TopicConfig { topic_name: DEFAULT_TOPIC.to_owned(), ..config(8, None, perm) };
        let cases = [
            (mqtt(4), mqtt(6), vec![TopicRisk::MqttWritable]),
            (mqtt(6), mqtt(6), vec![]),
            (retained("100"), retained("200"), vec![]),
            (config(8, None, 6), retained("-1"), vec![]),
            (retained("200"), retained("100"), vec![TopicRisk::Retention { from: Some(200), to: Some(100) }]),
            (retained("200"), retained("-1"), vec![TopicRisk::Retention { from: Some(200), to: None }]),
            (config(8, None, 4), config(8, Some("NORMAL"), 6), vec![]),
            (config(8, Some("FIFO"), 6), config(8, Some("MIXED"), 6), vec![]),
            (config(8, Some("LITE"), 6), config(8, Some("MIXED"), 6), vec![TopicRisk::LiteTopicsLost]),
            (config(8, None, 6), config(8, Some("FIFO"), 4), vec![to_fifo, TopicRisk::NotWritable]),
            (
                config(8, None, 6),
                config(2, None, 2),
                vec![TopicRisk::QueueCount { from: 8, to: 2 }, TopicRisk::NotReadable],
            ),
        ];
        for (before, after, expected) in cases {
            assert_eq!(topic_change(&before, &after), expected, "{before:?} to {after:?}");
        }
    }
}
