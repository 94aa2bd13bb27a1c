//! Determines the consumption status of a message for each consumer group of its topic. A group's offset also passes
//! messages that it failed to consume, so retry and dead-letter records are checked too.

use std::borrow::Cow;

use client::RequestError;
use client::broker::{Queue, body, consumer_offset};
use client::message::ReceivedMessage;
use client::{Client, survey};
use protocol::bodies::connection::ConsumerConnection;
use protocol::bodies::group_list::GroupList;
use protocol::bodies::heartbeat::{MessageModel, SubscriptionData};
use protocol::codes::RequestCode;
use protocol::names::{DLQ_PREFIX, RETRY_PREFIX, SCHEDULE_TOPIC, dlq_topic, retry_topic};
use protocol::properties::names;
use protocol::requests::TopicName;

use crate::AdminError;
use crate::search::{Search, UnreachableGroup};

/// Consumption status of a message for one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// Consumed, with no retry pending.
    Consumed,
    /// Consumption failed and a retry is pending.
    Retrying,
    /// Moved to the group's dead-letter topic.
    DeadLetter,
    /// The group does not subscribe to its tag.
    Filtered,
    /// The group's committed offset has not passed it. Clients commit every 5 seconds.
    NotYet,
    /// Not consumed, and no consumer of the topic is connected.
    NotOnline,
    /// Every consumer gets all messages and keeps its offsets for itself.
    Broadcast,
}

/// Consumption details of a message for one group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Track {
    /// The consumer group.
    pub group: String,
    pub state: State,
    /// Number of failed consumption attempts.
    pub failed: i32,
    /// The group's committed offset in the message's queue, if any.
    pub next_offset: Option<i64>,
    /// Clients that are connected and subscribe to the topic.
    pub clients: usize,
}

/// Consumption details of a message for all groups of its topic.
#[derive(Debug)]
pub struct Tracks {
    /// Sorted by group name.
    pub groups: Vec<Track>,
    /// Broker groups that did not respond and may have more retry records.
    pub unreachable: Vec<UnreachableGroup>,
}

/// Returns the status of a message for all groups that consume its topic. Queries a slave if the master is unavailable.
/// Includes groups unknown to the broker if `records` contains one of their retries.
pub async fn tracks(
    search: &Search,
    message: &ReceivedMessage,
    records: &[ReceivedMessage],
) -> Result<Tracks, AdminError> {
    let tracker = Tracker { search, message };
    let topic = message.topic.as_str();
    let names = tracker.call(&message.broker_name, |client| async move { groups_of(&client, topic).await });
    let mut names = names.await?.group_list;
    let retries = records.iter().filter(|record| record.id == message.id);
    names.extend(retries.filter_map(group_of_retry).map(str::to_owned));
    let mut topics = vec![SCHEDULE_TOPIC.to_owned()];
    topics.extend(names.iter().flat_map(|name| [retry_topic(name), dlq_topic(name)]));
    let mut retries = search.by_unique_key(&message.id, topics).await;
    let mut groups = Vec::new();
    for name in names {
        // Adds POP retries. After a failure, every further query would wait for the same timeout.
        if retries.unreachable.is_empty() {
            let found = search.with_retries(&message.id, topic, &name).await;
            retries.messages.extend(found.messages);
            retries.unreachable = found.unreachable;
        }
        groups.push(tracker.track(name, &retries.messages).await?);
    }
    Ok(Tracks { groups, unreachable: retries.unreachable })
}

struct Tracker<'a> {
    search: &'a Search,
    message: &'a ReceivedMessage,
}

impl Tracker<'_> {
    async fn track(&self, name: String, retries: &[ReceivedMessage]) -> Result<Track, AdminError> {
        let ReceivedMessage { broker_name, topic, .. } = self.message;
        let group = name.as_str();
        let next_offset = self.next_offset(group, self.message).await?;
        let connected =
            self.call(broker_name, |client| async move { survey::consumers(&client, group).await });
        // Ignore consumers that subscribe only to other topics.
        let online = connected.await?.filter(|connected| connected.subscription_table.contains_key(topic));
        let last = last_retry(retries, group);
        let last_try = match last {
            None => None,
            Some(last) if last.topic == dlq_topic(group) => Some(RetryState::Dead),
            Some(last) if last.topic == SCHEDULE_TOPIC => Some(RetryState::Pending),
            Some(last) => match self.next_offset(group, last).await? {
                Some(next) if next > last.queue_offset => Some(RetryState::Consumed),
                _ => Some(RetryState::Pending),
            },
        };
        let is_past_offset = next_offset.is_some_and(|next| next > self.message.queue_offset);
        Ok(Track {
            state: decide(self.message, is_past_offset, online.as_ref(), last_try),
            failed: last.map_or(0, |last| last.reconsume_times),
            next_offset,
            clients: online.map_or(0, |online| online.connection_set.len()),
            group: name,
        })
    }

    /// Returns a group's committed offset in the queue of a message.
    async fn next_offset(&self, group: &str, message: &ReceivedMessage) -> Result<Option<i64>, AdminError> {
        let queue = Queue { topic: &message.topic, id: message.queue_id };
        let request = |client| async move { consumer_offset(&client, group, queue).await };
        self.call(&message.broker_name, request).await
    }

    async fn call<T, F>(&self, broker_name: &str, call: impl Fn(Client) -> F) -> Result<T, AdminError>
    where
        F: Future<Output = Result<T, RequestError>>,
    {
        let topic = &self.message.topic;
        let Some(response) = self.search.call_group(broker_name, call).await else {
            return Err(AdminError::NotReadable { topic: topic.clone() });
        };
        let operation = || format!("query {broker_name} for the consumers of topic {topic}");
        response.map_err(|source| AdminError::Server { operation: operation(), source })
    }
}

/// State of a group's latest retry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RetryState {
    /// Waiting for its delay or for a consumer.
    Pending,
    Consumed,
    Dead,
}

/// Returns the consumer group of a retry or dead-letter record. A scheduled retry names its retry topic in
/// `REAL_TOPIC`.
fn group_of_retry(record: &ReceivedMessage) -> Option<&str> {
    let topic = match record.topic.as_str() {
        SCHEDULE_TOPIC => record.property(names::REAL_TOPIC)?,
        topic => topic,
    };
    let popping =
        record.property(names::ORIGIN_GROUP).filter(|group| protocol::pop::origin(topic, group).is_some());
    popping.or(topic.strip_prefix(RETRY_PREFIX)).or_else(|| topic.strip_prefix(DLQ_PREFIX))
}

fn last_retry<'r>(retries: &'r [ReceivedMessage], group: &str) -> Option<&'r ReceivedMessage> {
    let retries = retries.iter().filter(|record| group_of_retry(record) == Some(group));
    retries.max_by_key(|record| (record.reconsume_times, record.store_timestamp, record.log_offset))
}

fn decide(
    message: &ReceivedMessage,
    is_past_offset: bool,
    online: Option<&ConsumerConnection>,
    last_retry: Option<RetryState>,
) -> State {
    if online.is_some_and(|online| online.message_model == MessageModel::Broadcasting) {
        return State::Broadcast;
    }
    let subscription = online.and_then(|online| online.subscription_table.get(&message.topic));
    match last_retry {
        Some(RetryState::Dead) => State::DeadLetter,
        Some(RetryState::Pending) => State::Retrying,
        Some(RetryState::Consumed) => State::Consumed,
        None if subscription.is_some_and(|subscription| !passes(message, subscription)) => State::Filtered,
        None if is_past_offset => State::Consumed,
        None if online.is_some() => State::NotYet,
        None => State::NotOnline,
    }
}

/// Returns whether a message passes a tag filter. SQL filters are not evaluated here.
fn passes(message: &ReceivedMessage, subscription: &SubscriptionData) -> bool {
    let tags = &subscription.tags_set;
    tags.is_empty() || tags.contains(message.tag().unwrap_or_default())
}

/// Returns the groups that consume a topic: those connected and those with offsets on it.
pub async fn groups_of(client: &Client, topic: &str) -> Result<GroupList, RequestError> {
    body(client, RequestCode::QUERY_TOPIC_CONSUME_BY_WHO, &TopicName { topic: Cow::Borrowed(topic) }).await
}

#[cfg(test)]
mod tests {
    use protocol::message::{NewRecord, assign};

    use super::*;
    use client::message::read_records;

    fn stored(topic: &str, reconsume_times: i32, properties: &str) -> ReceivedMessage {
        let mut bytes = Vec::new();
        NewRecord { reconsume_times, properties, ..NewRecord::of(topic, 0, b"x") }.encode(&mut bytes);
        assign(&mut bytes, 5, 0, i64::from(reconsume_times));
        read_records(&bytes, "b").messages.remove(0)
    }

    fn online(tags: &[&str], message_model: MessageModel) -> ConsumerConnection {
        let tags_set = tags.iter().map(|tag| (*tag).to_owned()).collect();
        let subscription = SubscriptionData { tags_set, ..SubscriptionData::default() };
        ConsumerConnection {
            message_model,
            subscription_table: [("T".to_owned(), subscription)].into(),
            ..ConsumerConnection::default()
        }
    }

    #[test]
    fn state_depends_on_offset_filter_and_retries() {
        let all = online(&[], MessageModel::Clustering);
        let others = online(&["b", "c"], MessageModel::Clustering);
        let with_ours = online(&["a", "b"], MessageModel::Clustering);
        let each = online(&[], MessageModel::Broadcasting);
        let cases = [
            (true, Some(&all), None, State::Consumed),
            (true, None, None, State::Consumed),
            (false, Some(&all), None, State::NotYet),
            (false, None, None, State::NotOnline),
            (true, Some(&others), None, State::Filtered),
            (false, Some(&others), None, State::Filtered),
            (false, Some(&with_ours), None, State::NotYet),
            (false, Some(&each), None, State::Broadcast),
            (true, Some(&all), Some(RetryState::Pending), State::Retrying),
            (true, None, Some(RetryState::Consumed), State::Consumed),
            (true, Some(&all), Some(RetryState::Dead), State::DeadLetter),
        ];
        let message = stored("T", 0, "TAGS\u{1}a");
        for (is_past_offset, online, last_retry, expected) in cases {
            let found = decide(&message, is_past_offset, online, last_retry);
            assert_eq!(found, expected, "{is_past_offset} {last_retry:?} {online:?}");
        }
    }

    #[test]
    fn last_retry_is_selected_per_group() {
        let retries = [
            stored("SCHEDULE_TOPIC_XXXX", 1, "REAL_TOPIC\u{1}%RETRY%g"),
            stored("%RETRY%g", 1, ""),
            stored("SCHEDULE_TOPIC_XXXX", 2, "REAL_TOPIC\u{1}%RETRY%g"),
            stored("%DLQ%other", 3, ""),
        ];
        assert_eq!(last_retry(&retries, "g"), Some(&retries[2]));
        assert_eq!(last_retry(&retries[..2], "g"), Some(&retries[1]));
        assert_eq!(last_retry(&retries, "other"), Some(&retries[3]));
        assert_eq!(last_retry(&retries, "nobody"), None);
    }
}
