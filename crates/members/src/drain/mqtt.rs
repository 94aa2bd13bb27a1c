//! What MQTT adds to a drain: the messages that persistent sessions have yet to read. Also identifies the topic and the
//! consumer groups that belong to MQTT.

use client::message::each_record;
use client::{Client, mqtt};
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::mqtt::names::{DEFAULT_TOPIC, SHARE_GROUP_PREFIX};
use protocol::mqtt::{Backlog, Read, ReadFrom, ReadResult};

use super::remaining::{Idle, Snapshot};
use super::{QueryError, try_join_limited};

/// Returns whether this is the topic that the master of the home group creates for MQTT. A writable topic of that name
/// is a user's.
pub fn is_mqtt_topic(topic: &TopicConfig) -> bool {
    topic.topic_name == DEFAULT_TOPIC && !perm::is_writeable(topic.perm)
}

/// Returns whether a consumer group is that of a shared subscription, which gateways create and delete.
pub fn is_mqtt_share(group: &str) -> bool {
    group.starts_with(SHARE_GROUP_PREFIX)
}

/// Adds MQTT's readers to the snapshot of the draining master of the broker group `name`. The home group is among
/// `others`, unless it is the one that drains.
pub(crate) async fn add_readers(
    snapshot: &mut Snapshot,
    (name, master): (&str, &Client),
    others: &[Client],
) -> Result<(), QueryError> {
    // Only the home group knows which shared subscriptions read another broker group. Its own are removed with it.
    snapshot.groups.retain(|group| !is_mqtt_share(group));
    snapshot.readers.values_mut().for_each(|groups| groups.retain(|group| !is_mqtt_share(group)));

    // What MQTT clients publish is for the subscribers of that moment.
    if let Some(status) = mqtt::status(master).await?.filter(|status| status.is_home) {
        snapshot.without_readers.retain(|topic| topic != DEFAULT_TOPIC && !status.topics.contains(topic));
    }

    let mut positions = Vec::new();
    for (topic, from) in backlog(name, master, others).await? {
        snapshot.without_readers.remove(topic.split_once('@').map_or(&*topic, |(topic, _)| topic));
        match topic.split_once('@') {
            Some((topic, share)) => {
                snapshot.groups.insert(share.to_owned());
                snapshot.add_reader(topic, share);
            }
            // A read for any other topic would scan the whole log and find nothing.
            None if snapshot.topics.contains_key(&topic) => positions.push((topic, from)),
            None => {}
        }
    }
    let unread = try_join_limited(positions.iter().map(|(topic, from)| unread(master, topic, *from))).await?;
    let counts = unread.iter().map(|records| each_record(records, "").count() as u64);
    for ((topic, from), remaining) in positions.into_iter().zip(counts).filter(|(_, unread)| *unread > 0) {
        let consumed = match from {
            ReadFrom::Offset { offset } => offset.cast_signed(),
            ReadFrom::Time { ms } => ms,
            ReadFrom::End => 0,
        };
        snapshot.unread_mqtt.push((topic, Idle { remaining, consumed }));
    }
    Ok(())
}

/// Where the oldest message of a topic is that a persistent session has yet to read. The default precedes all others.
#[derive(Default)]
pub(crate) struct FirstUnread {
    pub(crate) stored_ms: i64,
    pub(crate) physical: i64,
}

/// Returns those of `topics` that a persistent session has yet to read on the broker group `name`. The home group is among
/// `masters`.
pub(crate) async fn oldest_unread(
    (name, master): (&str, &Client),
    masters: &[Client],
    topics: &[&String],
) -> Result<Vec<(String, FirstUnread)>, QueryError> {
    let mut oldest = Vec::new();
    for (topic, from) in backlog(name, master, masters).await? {
        if topics.contains(&&topic) {
            let records = unread(master, &topic, from).await?;
            // A message that cannot be decoded counts as the oldest.
            let first = each_record(&records, "").next().map(|first| {
                first
                    .map(|it| FirstUnread { stored_ms: it.store_timestamp, physical: it.log_offset })
                    .unwrap_or_default()
            });
            oldest.extend(first.map(|first| (topic, first)));
        }
    }
    Ok(oldest)
}

/// Returns where the sessions that any of `homes` stores will read in the broker group `name`.
async fn backlog(name: &str, master: &Client, homes: &[Client]) -> Result<Backlog, QueryError> {
    let truncations = mqtt::truncations(master).await?;
    Ok(try_join_limited(homes.iter().map(|home| mqtt::backlog(home, name, &truncations))).await?.concat())
}

/// Returns the first of a topic's records from a position on. It is empty only if there is none.
async fn unread(master: &Client, topic: &str, mut from: ReadFrom) -> Result<Vec<u8>, QueryError> {
    loop {
        let read =
            Read { list: rand::random(), known_topics: 0, topics: vec![topic.to_owned()], from, wait_ms: 0 };
        match mqtt::read(master, &read).await? {
            // A response need not reach the end of the log.
            ReadResult::Records { from: begin, next, records } if records.is_empty() && next > begin => {
                from = ReadFrom::Offset { offset: next };
            }
            ReadResult::Records { records, .. } => return Ok(records.to_vec()),
            // Like a consumer offset past the end of its queue.
            ReadResult::Truncated => return Ok(Vec::new()),
            ReadResult::UnknownList => return Err(QueryError::TopicListRejected),
        }
    }
}
