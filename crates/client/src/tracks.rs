//! Determines the consumption status of a message for each consumer group of its topic. A group's offset also passes
//! messages that it failed to consume, so retry and dead-letter records are checked too.

use std::borrow::Cow;

use protocol::bodies::connection::ConsumerConnection;
use protocol::bodies::group_list::GroupList;
use protocol::bodies::heartbeat::{MessageModel, SubscriptionData};
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::names::{DLQ_PREFIX, RETRY_PREFIX, SCHEDULE_TOPIC, dlq_topic, retry_topic};
use protocol::properties::names;
use protocol::requests::TopicName;

use crate::admin::AdminError;
use crate::broker::{Queue, TIMEOUT, consumer_offset};
use crate::error::{Asked, RequestError};
use crate::message::Received;
use crate::search::{KeyOf, Search, Silent, Wanted};
use crate::{Client, survey};

/// Consumption status of a message for one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// Consumed, with no retry pending.
    Consumed,
    /// Consumption failed and a retry is pending.
    TriedAgain,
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
    pub silent: Vec<Silent>,
}

/// Asks the broker group of a message, or while its master is away a slave, for all groups that consume its topic. Groups that
/// brokers have forgotten are found too, if `records` has one of their tries.
pub async fn tracks(search: &Search, message: &Received, records: &[Received]) -> Result<Tracks, AdminError> {
    let place = Place { search, message };
    let topic = message.topic.as_str();
    let names = place.ask(&message.broker_name, |client| async move { groups_of(&client, topic).await });
    let mut names = names.await?.group_list;
    let tries = records.iter().filter(|record| record.id == message.id);
    names.extend(tries.filter_map(group_of_try).map(str::to_owned));
    let mut topics = vec![SCHEDULE_TOPIC.to_owned()];
    topics.extend(names.iter().flat_map(|name| [retry_topic(name), dlq_topic(name)]));
    let wanted = Wanted { topics, key: KeyOf::Message(message.id.clone()), times: 0..=i64::MAX };
    let tries = search.by_key(&wanted).await;
    let mut groups = Vec::new();
    for name in names {
        groups.push(place.track(name, &tries.messages).await?);
    }
    Ok(Tracks { groups, silent: tries.silent })
}

struct Place<'a> {
    search: &'a Search,
    message: &'a Received,
}

impl Place<'_> {
    async fn track(&self, name: String, tries: &[Received]) -> Result<Track, AdminError> {
        let Received { broker_name, topic, .. } = self.message;
        let group = name.as_str();
        let next_offset = self.next_offset(group, self.message).await?;
        let connected =
            self.ask(broker_name, |client| async move { survey::consumers(&client, group).await });
        // Ignore consumers that subscribe only to other topics.
        let online = connected.await?.filter(|connected| connected.subscription_table.contains_key(topic));
        let last = last_try(tries, group);
        let last_try = match last {
            None => None,
            Some(last) if last.topic == dlq_topic(group) => Some(Try::Dead),
            Some(last) if last.topic == SCHEDULE_TOPIC => Some(Try::Waits),
            Some(last) => match self.next_offset(group, last).await? {
                Some(next) if next > last.queue_offset => Some(Try::Taken),
                _ => Some(Try::Waits),
            },
        };
        let is_taken = next_offset.is_some_and(|next| next > self.message.queue_offset);
        Ok(Track {
            state: decide(self.message, is_taken, online.as_ref(), last_try),
            failed: last.map_or(0, |last| last.reconsume_times),
            next_offset,
            clients: online.map_or(0, |online| online.connection_set.len()),
            group: name,
        })
    }

    /// Returns a group's committed offset in the queue of a message.
    async fn next_offset(&self, group: &str, message: &Received) -> Result<Option<i64>, AdminError> {
        let queue = Queue { topic: &message.topic, id: message.queue_id };
        let asked = |client| async move { consumer_offset(&client, group, queue).await };
        self.ask(&message.broker_name, asked).await
    }

    async fn ask<T, F>(&self, broker_name: &str, ask: impl Fn(Client) -> F) -> Result<T, AdminError>
    where
        F: Future<Output = Result<T, RequestError>>,
    {
        let topic = &self.message.topic;
        let Some(answer) = self.search.ask_group(broker_name, ask).await else {
            return Err(AdminError::NotReadable { topic: topic.clone() });
        };
        let doing = || format!("ask {broker_name} who consumes topic {topic}");
        answer.map_err(|source| AdminError::Server { doing: doing(), source })
    }
}

/// State of a group's latest retry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Try {
    /// Waiting for its delay or for a consumer.
    Waits,
    Taken,
    Dead,
}

/// Returns the consumer group of a retry or dead-letter record. A scheduled retry names its retry topic in
/// `REAL_TOPIC`.
fn group_of_try(record: &Received) -> Option<&str> {
    let topic = match record.topic.as_str() {
        SCHEDULE_TOPIC => record.property(names::REAL_TOPIC)?,
        topic => topic,
    };
    let popping =
        record.property(names::ORIGIN_GROUP).filter(|group| protocol::pop::origin(topic, group).is_some());
    popping.or(topic.strip_prefix(RETRY_PREFIX)).or_else(|| topic.strip_prefix(DLQ_PREFIX))
}

fn last_try<'r>(tries: &'r [Received], group: &str) -> Option<&'r Received> {
    let tries = tries.iter().filter(|record| group_of_try(record) == Some(group));
    tries.max_by_key(|record| (record.reconsume_times, record.store_timestamp, record.log_offset))
}

fn decide(
    message: &Received,
    is_taken: bool,
    online: Option<&ConsumerConnection>,
    last_try: Option<Try>,
) -> State {
    if online.is_some_and(|online| online.message_model == MessageModel::Broadcasting) {
        return State::Broadcast;
    }
    let subscription = online.and_then(|online| online.subscription_table.get(&message.topic));
    match last_try {
        Some(Try::Dead) => State::DeadLetter,
        Some(Try::Waits) => State::TriedAgain,
        Some(Try::Taken) => State::Consumed,
        None if subscription.is_some_and(|subscription| !passes(message, subscription)) => State::Filtered,
        None if is_taken => State::Consumed,
        None if online.is_some() => State::NotYet,
        None => State::NotOnline,
    }
}

/// Returns whether a message passes a tag filter. SQL filters are not evaluated here.
fn passes(message: &Received, subscription: &SubscriptionData) -> bool {
    let tags = &subscription.tags_set;
    tags.is_empty() || tags.contains(message.tag().unwrap_or_default())
}

/// Returns the groups that consume a topic: those connected and those with offsets on it.
pub async fn groups_of(client: &Client, topic: &str) -> Result<GroupList, RequestError> {
    let asked = Asked { client, code: RequestCode::QUERY_TOPIC_CONSUME_BY_WHO, timeout: TIMEOUT };
    let response = asked.success(&TopicName { topic: Cow::Borrowed(topic) }, &[]).await?;
    GroupList::decode(&response.body).map_err(|error| asked.unreadable(error))
}

#[cfg(test)]
mod tests {
    use protocol::message::{NewRecord, assign};

    use super::*;
    use crate::message::read_records;

    fn stored(topic: &str, reconsume_times: i32, properties: &str) -> Received {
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
    fn what_became_of_a_message_is_more_than_the_groups_offset() {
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
            (true, Some(&all), Some(Try::Waits), State::TriedAgain),
            (true, None, Some(Try::Taken), State::Consumed),
            (true, Some(&all), Some(Try::Dead), State::DeadLetter),
        ];
        let message = stored("T", 0, "TAGS\u{1}a");
        for (is_taken, online, last_try, expected) in cases {
            let found = decide(&message, is_taken, online, last_try);
            assert_eq!(found, expected, "{is_taken} {last_try:?} {online:?}");
        }
    }

    #[test]
    fn the_last_try_of_a_group_is_found_among_those_of_all() {
        let tries = [
            stored("SCHEDULE_TOPIC_XXXX", 1, "REAL_TOPIC\u{1}%RETRY%g"),
            stored("%RETRY%g", 1, ""),
            stored("SCHEDULE_TOPIC_XXXX", 2, "REAL_TOPIC\u{1}%RETRY%g"),
            stored("%DLQ%other", 3, ""),
        ];
        assert_eq!(last_try(&tries, "g"), Some(&tries[2]));
        assert_eq!(last_try(&tries[..2], "g"), Some(&tries[1]));
        assert_eq!(last_try(&tries, "other"), Some(&tries[3]));
        assert_eq!(last_try(&tries, "nobody"), None);
    }
}
