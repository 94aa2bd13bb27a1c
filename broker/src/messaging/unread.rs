//! Finds the oldest message that somebody has yet to read. A full disk that may not delete unread messages can delete
//! everything before it.
//!
//! A topic without a consumer group is unread, because its consumers may not be deployed yet. So is a topic with connected
//! broadcasting consumers, which keep their offsets themselves.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;

use access::JMS_REPLY_TOPIC;
use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::subscriptions::StartTime;
use protocol::mqtt::names::DEFAULT_TOPIC;
use protocol::names::{self, CHECK_MAX_TIME_TOPIC, NOT_SENDABLE, REPLY_SUFFIX, RETRY_PREFIX, TRACE_TOPIC};
use store::Queue;

use super::lite;
use super::pop::revive;
use super::subscriptions::start_time;
use super::subsystems::Subsystems;
use crate::catalog::state::Catalog;
use crate::log::cursor::first_entry;

/// The oldest unread message.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unread {
    pub physical: u64,
    pub holder: Holder,
}

/// Who has not read it. Displays as an explanation with the remedy.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    Group {
        group: String,
        topic: String,
    },
    Broadcast {
        group: String,
        topic: String,
    },
    NoGroup {
        topic: String,
    },
    MqttSession,
    /// The other broker groups have not said what their MQTT sessions have read.
    Unknown,
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Holder::Group { group, topic } => write!(
                f,
                "consumer group {group} has not read the oldest messages of {topic}: run its consumers, delete the \
                 group with its offsets, or expand the volume"
            ),
            Holder::Broadcast { group, topic } => write!(
                f,
                "consumer group {group} broadcasts, so the messages of {topic} stay until they expire: lower \
                 fileReservedTime, or expand the volume"
            ),
            Holder::NoGroup { topic } => write!(
                f,
                "no consumer group has read the oldest messages of {topic}: consume them, delete the topic, or \
                 expand the volume"
            ),
            Holder::MqttSession => f.write_str(
                "a persistent MQTT session has not read the oldest messages: connect its client, delete the \
                 session, or expand the volume",
            ),
            Holder::Unknown => f.write_str(
                "consumed messages are deleted once all other broker groups respond: check them with gantry status",
            ),
        }
    }
}

/// Returns the oldest unread message of a master, or `None` if there is none. MQTT sessions that another broker group
/// stores are not considered. Blocks on disk I/O.
pub fn first(subsystems: &Subsystems) -> io::Result<Option<Unread>> {
    let catalog = &*subsystems.catalog;
    let mut connected = connected_groups(catalog);
    let mut found = Vec::new();

    for (topic, _) in catalog.store.topics() {
        let is_lite = catalog.topics.get(&topic).is_some_and(|config| config.is_lite());
        let lite_groups = if is_lite { lite_groups(catalog, &topic) } else { Vec::new() };
        for group in &lite_groups {
            let first = lite::first_unread(&subsystems.lite_context, group);
            let physical = first.map_err(|e| io::Error::other(e.remark))?;
            let holder = Holder::Group { group: group.clone(), topic: topic.to_string() };
            found.extend(physical.map(|physical| Unread { physical, holder }));
        }

        let mut groups = recorded_groups(catalog, &topic);
        groups.extend(connected.remove(&*topic).unwrap_or_default());
        groups.retain(|group| !names::is_system_group(group) && !lite_groups.contains(group));
        if lite_groups.is_empty() || !groups.is_empty() {
            found.extend(first_in_topic(catalog, &topic, &groups)?);
        }
    }

    let local = subsystems.mqtt.first_unread(catalog).map_err(|e| io::Error::other(e.remark))?;
    found.extend(local.map(|physical| Unread { physical, holder: Holder::MqttSession }));

    Ok(found.into_iter().min())
}

fn lite_groups(catalog: &Catalog, parent: &str) -> Vec<String> {
    let groups = catalog.groups.snapshot().0.into_iter();
    groups
        .filter(|config| config.lite_parent() == Some(parent))
        .map(|config| config.group_name.clone())
        .collect()
}

/// Looks at the groups that read a topic by queue offset.
fn first_in_topic(catalog: &Catalog, topic: &str, groups: &BTreeSet<String>) -> io::Result<Option<Unread>> {
    // Pending records have a hold of their own.
    if NOT_SENDABLE.contains(&topic) && topic != CHECK_MAX_TIME_TOPIC {
        return Ok(None);
    }

    let has_no_group = groups.is_empty() && expects_readers(catalog, topic);

    let mut found = Vec::new();
    for queue in catalog.store.queues_of(topic) {
        let mut positions = Vec::from_iter(has_no_group.then_some((0, None)));
        for group in groups {
            positions.push((position(catalog, group, &queue)?, Some(&**group)));
        }

        let Some((offset, group)) = positions.into_iter().min() else { continue };
        found.extend(first_entry(&queue, offset)?.map(|entry| (entry.physical, group)));
    }

    let unread = |(physical, group): (u64, Option<&str>)| {
        let topic = topic.to_owned();
        let holder = match group {
            Some(group) if is_broadcasting(catalog, group) => {
                Holder::Broadcast { group: group.to_owned(), topic }
            }
            Some(group) => Holder::Group { group: group.to_owned(), topic },
            None => Holder::NoGroup { topic },
        };
        Unread { physical, holder }
    };
    Ok(found.into_iter().min().map(unread))
}

/// Returns the groups that have a running consumer, by topic.
fn connected_groups(catalog: &Catalog) -> BTreeMap<String, Vec<String>> {
    let mut by_topic = BTreeMap::<_, Vec<_>>::new();
    for group in catalog.clients.consumer_groups() {
        let connected = catalog.clients.consumer_connection(&group).into_iter();
        for topic in connected.flat_map(|connected| connected.subscription_table.into_keys()) {
            by_topic.entry(topic).or_default().push(group.clone());
        }
    }
    by_topic
}

/// Returns the groups that read a topic according to the tables.
fn recorded_groups(catalog: &Catalog, topic: &str) -> BTreeSet<String> {
    let mut groups = BTreeSet::from_iter(catalog.offsets.groups_of(topic));
    groups.extend(catalog.offsets.subscriptions.started_groups(topic));

    let owner = topic.strip_prefix(RETRY_PREFIX).filter(|group| catalog.groups.get(group).is_some());
    let pop_owners = revive::owners(catalog, topic).map(|(group, _)| group);
    groups.extend(pop_owners.chain(owner).map(str::to_owned));
    groups
}

fn is_broadcasting(catalog: &Catalog, group: &str) -> bool {
    let connected = catalog.clients.consumer_connection(group);
    connected.is_some_and(|connected| connected.message_model == MessageModel::Broadcasting)
}

/// Returns false for the topics whose messages reach their readers without a consumer group, or need none.
fn expects_readers(catalog: &Catalog, topic: &str) -> bool {
    let is_for_replies = topic.strip_suffix(REPLY_SUFFIX) == Some(&catalog.config.cluster);
    !is_for_replies && ![DEFAULT_TOPIC, TRACE_TOPIC, JMS_REPLY_TOPIC].contains(&topic)
}

/// Returns the first offset of a queue that a group will get. For POP, the stored offset is that of the first message
/// without an acknowledgement.
fn position(catalog: &Catalog, group: &str, queue: &Queue) -> io::Result<u64> {
    if let Some(committed) = catalog.offsets.get(group, &queue.topic, queue.id as i32) {
        return Ok(committed.max(0) as u64);
    }

    match start_time::find(catalog, group, &queue.topic) {
        Some(start @ StartTime { reads_older: false, time_ms: 1.., .. }) => {
            start_time::offset(catalog, queue, start).map_err(|e| io::Error::other(e.remark))
        }
        _ => Ok(0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::time::Instant;

    use protocol::message::NewRecord;
    use store::Batch;
    use store::disk::memory::MemoryDisk;

    use crate::log::writes::append::append;
    use crate::server::broker::Broker;
    use crate::testing::broker;

    fn put(broker: &Broker, topic: &'static str, queue_id: u32) -> u64 {
        let mut batch = Batch::default();
        let queue = broker.store.queue_or_create(topic, queue_id).unwrap();
        batch.push(queue, &NewRecord::of(topic, queue_id as i32, b"x"), 0, std::iter::empty());
        append(broker, &mut batch, Instant::now());
        batch.stored(0).unwrap().physical
    }

    #[test]
    fn a_message_is_unread_until_every_group_has_passed_it() {
        let dir = tempfile::tempdir().unwrap();
        let broker = broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &[]);
        let found = |topic| {
            let first = first_in_topic(&broker, topic, &recorded_groups(&broker, topic));
            first.unwrap().map(|it| (it.physical, it.holder))
        };
        let of = |group: &str| Holder::Group { group: group.to_owned(), topic: "T".to_owned() };
        let [first, second, other_queue] = [0, 0, 1].map(|id| put(&broker, "T", id));
        assert_eq!(found("T"), Some((first, Holder::NoGroup { topic: "T".to_owned() })));

        broker.offsets.set("fast", "T", 0, 2);
        assert_eq!(found("T"), Some((other_queue, of("fast"))), "a queue without an offset");
        broker.offsets.set("fast", "T", 1, 1);
        assert_eq!(found("T"), None);

        broker.offsets.subscriptions.start_at("slow", "T", StartTime::FIRST, Default::default());
        assert_eq!(found("T"), Some((first, of("slow"))), "a group that has only subscribed");
        broker.offsets.set("slow", "T", 0, 1);
        assert_eq!(found("T"), Some((second, of("slow"))));
        broker.offsets.remove_group("slow");
        assert_eq!(found("T"), None);

        for topic in ["%DLQ%fast", "PAYMENT_REPLY_TOPIC", CHECK_MAX_TIME_TOPIC] {
            let physical = put(&broker, topic, 0);
            assert_eq!(found(topic).map(|(at, _)| at), Some(physical), "{topic}");
        }
        broker.put_group(crate::catalog::tables::groups::new_group("fast")).unwrap();
        let retry = put(&broker, "%RETRY%fast", 0);
        broker.offsets.set("monitor", "%RETRY%fast", 0, 1);
        assert_eq!(found("%RETRY%fast").map(|(at, _)| at), Some(retry), "its owner has not read it");

        for topic in [TRACE_TOPIC, DEFAULT_TOPIC, names::OP_HALF_TOPIC] {
            put(&broker, topic, 0);
            assert_eq!(found(topic), None, "{topic}");
        }
    }
}
