//! Consumer group operations, which send requests to every broker that knows the group.
//!
//! - [`requests`]: one function per request
//! - [`members`]: connected consumers with their subscriptions and queues
//! - [`rates`]: consumed and failed messages per second
//! - [`reset`]: planning and applying offset resets and copies
//! - `settings`: creating and deleting a group, and its request modes

use std::collections::{BTreeMap, BTreeSet};

use client::RequestError;
use client::broker::{self, PullStatus, Queue};
use client::message::read_records;
use client::routes::Routes;
use client::{Client, replica, survey};
use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::message_queue::MessageQueue;
use protocol::bodies::stats::{OffsetWrapper, TopicOffset};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::subscriptions::LossCount;
use protocol::codes::ResponseCode;
pub use protocol::names::is_system_group;
use protocol::names::{LITE_TOPIC, RETRY_PREFIX};
use protocol::requests::PullMessage;

use crate::AdminError;
use crate::broker_groups::{BrokerGroup, broker_groups, without_master};

pub mod members;
pub mod rates;
pub mod requests;
pub mod reset;
mod settings;

/// What the brokers know to be wrong with a group's consumption.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GroupWarnings {
    /// The FIFO topics that it reads without keeping their order.
    pub unordered_topics: BTreeSet<String>,
    /// By topic, the messages that retention has deleted before the group consumed them.
    pub deleted_unread: BTreeMap<String, LossCount>,
    /// By topic, the unread messages that an offset reset or a scale-in has skipped.
    pub skipped: BTreeMap<String, LossCount>,
}

/// A group that exists on every broker by default. No offsets are committed for it.
pub const TOOLS_GROUP: &str = "TOOLS_CONSUMER";

/// Admin client for consumer groups. Cheap to clone.
#[derive(Clone)]
pub struct Groups {
    routes: Routes,
}

/// Summary of a consumer group for listings.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Summary {
    /// The topics it consumes, including its retry topic.
    pub topics: BTreeSet<String>,
    /// Client ids of the connected members.
    pub members: BTreeSet<String>,
    /// Clustering or broadcasting. `None` while no member is connected.
    pub message_model: Option<MessageModel>,
    /// Messages that it has not read yet.
    pub lag: i64,
    /// The settings on the first broker that has the group.
    pub settings: Option<SubscriptionGroupConfig>,
}

impl Summary {
    /// Returns the topics that the group consumes, without retry topics.
    pub fn user_topics(&self) -> Vec<String> {
        self.topics.iter().filter(|topic| !topic.starts_with(RETRY_PREFIX)).cloned().collect()
    }
}

/// A group's offset in one queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Position {
    pub topic: String,
    /// Broker group.
    pub broker_name: String,
    pub queue_id: i32,
    /// The next offset that the group consumes; `None` where it never committed one. For POP, the offset that it would
    /// have if it had acknowledged in order; see [`Position::resume_offset`].
    pub committed: Option<i64>,
    /// The first offset that a POP group has not acknowledged, if it has acknowledged later ones.
    pub oldest_in_flight: Option<i64>,
    /// Messages that are delivered and not acknowledged.
    pub in_flight: i64,
    /// The first available offset.
    pub min_offset: i64,
    /// One past the last.
    pub max_offset: i64,
}

impl Position {
    /// Returns the queue as clients identify it.
    pub fn queue(&self) -> MessageQueue {
        MessageQueue {
            topic: self.topic.clone(),
            broker_name: self.broker_name.clone(),
            queue_id: self.queue_id,
        }
    }

    /// Returns the offset the group consumes next. Without a commit, that is the queue's first offset.
    pub fn next(&self) -> i64 {
        self.committed.unwrap_or(self.min_offset).max(self.min_offset)
    }

    /// Returns the offset from which the group misses no message; `None` where it never committed one.
    pub fn resume_offset(&self) -> Option<i64> {
        self.oldest_in_flight.or(self.committed)
    }

    /// Returns the first available offset that the group has not consumed.
    pub fn oldest(&self) -> i64 {
        self.resume_offset().unwrap_or(self.min_offset).max(self.min_offset)
    }

    /// Returns how many messages are still to be read.
    pub fn lag(&self) -> i64 {
        (self.max_offset - self.next()).max(0)
    }
}

/// The state of a consumer group on all brokers.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GroupDescription {
    /// Its settings by broker group.
    pub settings: BTreeMap<String, SubscriptionGroupConfig>,
    /// The position in each queue, with the store time (Unix ms) of the oldest unconsumed message, if any.
    pub queues: Vec<(Position, Option<i64>)>,
    /// Messages that it has not acknowledged in lite topics.
    pub lite_lag: i64,
    /// Broker groups without a master, whose data comes from a slave.
    pub without_master: Vec<String>,
}

impl GroupDescription {
    /// Returns whether any broker has settings or offsets of the group.
    pub fn exists(&self) -> bool {
        !self.settings.is_empty() || !self.queues.is_empty()
    }

    /// Returns the number of messages that the group has not consumed.
    pub fn lag(&self) -> i64 {
        self.lite_lag + self.queues.iter().map(|(at, _)| at.lag()).sum::<i64>()
    }
}

impl Groups {
    /// Creates a client that uses the name servers and connections of `routes`.
    pub fn new(routes: Routes) -> Self {
        Self { routes }
    }

    /// Returns all groups by name, and the broker groups without a master.
    pub async fn list(&self) -> Result<(BTreeMap<String, Summary>, Vec<String>), AdminError> {
        let brokers = broker_groups(&self.routes).await?;
        let mut groups = BTreeMap::new();
        for broker in &brokers {
            let listed = broker.call(self.routes.connections(), "list the consumer groups", list_at).await?;
            for (name, partial) in listed {
                let group: &mut Summary = groups.entry(name).or_default();
                group.topics.extend(partial.topics);
                group.members.extend(partial.members);
                group.lag += partial.lag;
                group.message_model = group.message_model.or(partial.message_model);
                group.settings = group.settings.take().or(partial.settings);
            }
        }
        Ok((groups, owned(without_master(&brokers))))
    }

    /// Returns the names that [`Groups::list`] returns, with two requests per broker group.
    pub async fn names(&self) -> Result<BTreeSet<String>, AdminError> {
        let request = |client| async move {
            let configured = replica::groups(&client).await?.subscription_group_table.into_keys();
            let offsets = replica::offsets(&client).await?;
            let consuming = topics_and_groups(offsets.keys()).map(|(_, group)| group.to_owned());
            Ok(Vec::from_iter(configured.chain(consuming)))
        };
        let mut names = BTreeSet::new();
        for broker in broker_groups(&self.routes).await? {
            names.extend(broker.call(self.routes.connections(), "list the consumer groups", request).await?);
        }
        Ok(names)
    }

    /// Returns the state of a group on all brokers. Empty if no broker knows it.
    pub async fn describe(&self, group: &str) -> Result<GroupDescription, AdminError> {
        let brokers = broker_groups(&self.routes).await?;
        let mut description = GroupDescription {
            without_master: owned(without_master(&brokers)),
            ..GroupDescription::default()
        };
        for broker in &brokers {
            let operation = format!("query consumer group {group}");
            let call = |client| async move {
                let settings = requests::settings(&client, group).await?;
                let mut positions = positions(&client, group, &BTreeSet::new()).await?;
                let parent = settings.as_ref().and_then(SubscriptionGroupConfig::lite_parent);
                positions.retain(|at| Some(at.topic.as_str()) != parent);
                Ok((lite_lag(&client, settings.as_ref()).await?, settings, positions))
            };
            let (lite_lag, settings, positions) =
                broker.call(self.routes.connections(), &operation, call).await?;
            description.lite_lag += lite_lag;
            description.settings.extend(settings.map(|settings| (broker.name.clone(), settings)));
            for position in positions {
                let position = Position { broker_name: broker.name.clone(), ..position };
                let next_store_time = self.next_store_time(broker, &position).await;
                description.queues.push((position, next_store_time));
            }
        }
        description.queues.sort_by(|(a, _), (b, _)| sort_key(a).cmp(&sort_key(b)));
        Ok(description)
    }

    /// Returns what the brokers know to be wrong with a group's consumption. Java brokers report nothing.
    pub async fn warnings(&self, group: &str) -> Result<GroupWarnings, AdminError> {
        let operation = format!("query consumer group {group}");
        let mut warnings = GroupWarnings::default();
        for broker in broker_groups(&self.routes).await? {
            let call = |client| async move { requests::consume_stats(&client, group).await };
            let stats = broker.call(self.routes.connections(), &operation, call).await?;

            warnings.unordered_topics.extend(stats.unordered_topics);
            for (topic, deleted) in stats.deleted_unread {
                warnings.deleted_unread.entry(topic).or_default().add(deleted);
            }
            for (topic, skipped) in stats.skipped {
                warnings.skipped.entry(topic).or_default().add(skipped);
            }
        }
        Ok(warnings)
    }

    /// Returns the store time of the oldest unconsumed message, or `None` if there is none or it cannot be read.
    async fn next_store_time(&self, broker: &BrokerGroup, position: &Position) -> Option<i64> {
        if position.lag() == 0 {
            return None;
        }
        let request =
            &PullMessage::new(TOOLS_GROUP, &position.topic, position.queue_id, position.oldest(), 1);
        let pull = |client| async move { broker::pull(&client, request, broker::TIMEOUT).await };
        let pulled = broker.call(self.routes.connections(), "read the next message", pull).await.ok()?;
        let read = read_records(&pulled.records, &broker.name);
        read.messages
            .first()
            .filter(|_| pulled.status == PullStatus::Messages)
            .map(|next| next.store_timestamp)
    }
}

fn owned(names: Vec<&str>) -> Vec<String> {
    names.into_iter().map(str::to_owned).collect()
}

fn sort_key(position: &Position) -> (&str, &str, i32) {
    (&position.topic, &position.broker_name, position.queue_id)
}

/// Splits the keys of a broker's offset table, except those of lite topics.
fn topics_and_groups<'a>(keys: impl Iterator<Item = &'a String>) -> impl Iterator<Item = (&'a str, &'a str)> {
    keys.filter(|key| !key.starts_with(LITE_TOPIC)).filter_map(|key| key.rsplit_once('@'))
}

/// Lists the groups that one broker knows.
async fn list_at(client: Client) -> Result<BTreeMap<String, Summary>, RequestError> {
    let mut groups: BTreeMap<String, Summary> = BTreeMap::new();
    for (name, settings) in replica::groups(&client).await?.subscription_group_table {
        groups.insert(name, Summary { settings: Some(settings), ..Summary::default() });
    }
    let offsets = replica::offsets(&client).await?;
    for (topic, group) in topics_and_groups(offsets.keys()) {
        groups.entry(group.to_owned()).or_default().topics.insert(topic.to_owned());
    }
    let mut bounds: BTreeMap<String, BTreeMap<i32, TopicOffset>> = BTreeMap::new();
    for (name, group) in &mut groups {
        // The offset table lacks acknowledgements after an in-flight POP message, and retry topics that were never read.
        // It is only the fallback for a group whose progress cannot be read.
        let has_consumed = group.settings.is_some() && !group.topics.is_empty() && !is_system_group(name);
        let stats =
            if has_consumed { progress(&client, name).await.unwrap_or_default() } else { Progress::new() };
        group.topics.extend(stats.keys().cloned());
        if let Some(connected) = survey::consumers(&client, name).await? {
            group.message_model = Some(connected.message_model);
            group.members.extend(connected.connection_set.into_iter().map(|member| member.client_id));
            group.topics.extend(connected.subscription_table.into_keys());
        }
        let parent = group.settings.as_ref().and_then(SubscriptionGroupConfig::lite_parent);
        group.topics.extend(parent.map(str::to_owned));
        group.lag += lite_lag(&client, group.settings.as_ref()).await?;
        for topic in group.topics.iter().filter(|topic| Some(topic.as_str()) != parent) {
            if !bounds.contains_key(topic) {
                bounds.insert(topic.clone(), survey::queues(&client, topic).await?);
            }
            let committed = offsets.get(&format!("{topic}@{name}"));
            for (queue_id, bounds) in &bounds[topic] {
                let reported =
                    stats.get(topic).and_then(|queues| Some(queues.get(queue_id)?.consumer_offset));
                let committed = reported.or_else(|| committed?.get(queue_id).copied());
                group.lag += position(topic, *queue_id, committed, bounds).lag();
            }
        }
    }
    Ok(groups)
}

/// Returns the number of unacknowledged messages in lite topics. Only a master has it, so a slave yields 0.
async fn lite_lag(client: &Client, group: Option<&SubscriptionGroupConfig>) -> Result<i64, RequestError> {
    let Some(group) = group.filter(|group| group.lite_parent().is_some()) else { return Ok(0) };
    let no_master = [ResponseCode::SLAVE_NOT_AVAILABLE, ResponseCode::SERVICE_NOT_AVAILABLE].map(Some);
    match survey::unread_lite_messages(client, &group.group_name).await {
        Err(error) if no_master.contains(&error.response_code()) => Ok(0),
        unread => Ok(unread? as i64),
    }
}

fn position(topic: &str, queue_id: i32, committed: Option<i64>, bounds: &TopicOffset) -> Position {
    Position {
        topic: topic.to_owned(),
        broker_name: String::new(),
        queue_id,
        committed,
        oldest_in_flight: None,
        in_flight: 0,
        min_offset: bounds.min_offset,
        max_offset: bounds.max_offset,
    }
}

/// A group's progress on one broker, by topic and queue id.
type Progress = BTreeMap<String, BTreeMap<i32, OffsetWrapper>>;

async fn progress(client: &Client, group: &str) -> Result<Progress, RequestError> {
    let mut progress = Progress::new();
    for (queue, at) in requests::consume_stats(client, group).await?.offset_table {
        progress.entry(queue.topic).or_default().insert(queue.queue_id, at);
    }
    Ok(progress)
}

/// Returns a group's lag in these queues of a topic on one broker.
pub(crate) async fn topic_lag(
    client: &Client,
    group: &str,
    topic: &str,
    queues: &BTreeMap<i32, TopicOffset>,
) -> Result<i64, RequestError> {
    let offsets = progress(client, group).await?.remove(topic).unwrap_or_default();
    let committed = |id: &i32| offsets.get(id).map(|at| at.consumer_offset);
    Ok(queues.iter().map(|(id, bounds)| position(topic, *id, committed(id), bounds).lag()).sum())
}

/// Returns a group's positions on one broker, for the topics it has consumed, those its members subscribe to, and those
/// in `more`.
async fn positions(
    client: &Client,
    group: &str,
    more: &BTreeSet<String>,
) -> Result<Vec<Position>, RequestError> {
    let stats = progress(client, group).await?;
    let mut topics: BTreeSet<String> = stats.keys().cloned().collect();
    topics.extend(more.iter().cloned());
    if let Some(connected) = survey::consumers(client, group).await? {
        topics.extend(connected.subscription_table.into_keys());
    }
    let mut positions = Vec::new();
    for topic in &topics {
        for (id, bounds) in survey::queues(client, topic).await? {
            let at = stats.get(topic).and_then(|queues| queues.get(&id)).copied().unwrap_or_default();
            let committed = match at.consumer_offset {
                offset @ 1.. => Some(offset),
                // The stats report 0 for a missing offset too, so query it explicitly.
                _ => broker::consumer_offset(client, group, Queue { topic, id }).await?,
            };
            positions.push(Position {
                oldest_in_flight: at.oldest_offset,
                in_flight: (at.pull_offset - at.consumer_offset).max(0),
                ..position(topic, id, committed, &bounds)
            });
        }
    }
    Ok(positions)
}

#[cfg(test)]
mod tests {
    use protocol::bodies::stats::TopicStatsTable;
    use protocol::codes::RequestCode;
    use protocol::json::JsonBody;

    use super::*;
    use client::Connections;
    use client::mock_server::{self, MockResponse};

    #[tokio::test]
    async fn list_requests_no_timestamps_and_falls_back_to_the_offset_table() {
        let addr = mock_server::start(|request| match RequestCode(request.code) {
            RequestCode::GET_ALL_SUBSCRIPTIONGROUP_CONFIG => {
                MockResponse::body(r#"{"subscriptionGroupTable":{"G":{"groupName":"G"}}}"#.into())
            }
            RequestCode::GET_ALL_CONSUMER_OFFSET => {
                MockResponse::body(r#"{"offsetTable":{"T@G":{"0":7}}}"#.into())
            }
            RequestCode::GET_TOPIC_STATS_INFO => {
                let (mut stats, bounds) = (
                    TopicStatsTable::default(),
                    TopicOffset { min_offset: 0, max_offset: 10, last_update_timestamp: 0 },
                );
                stats.offset_table.insert(position("T", 0, None, &bounds).queue(), bounds);
                MockResponse::body(stats.encode())
            }
            RequestCode::GET_CONSUME_STATS => {
                assert_eq!(request.field("skipTimestamps"), Some("true"));
                MockResponse::error(ResponseCode::SYSTEM_ERROR, "cannot read the log")
            }
            _ => MockResponse::error(ResponseCode::CONSUMER_NOT_ONLINE, ""),
        })
        .await;
        let client = Connections::default().to(&addr).await.unwrap();
        assert_eq!(list_at(client).await.unwrap()["G"].lag, 3);
    }

    #[test]
    fn lag_is_counted_from_next_offset() {
        let bounds = TopicOffset { min_offset: 10, max_offset: 30, last_update_timestamp: 0 };
        let cases =
            [(None, 10, 20), (Some(0), 10, 20), (Some(25), 25, 5), (Some(30), 30, 0), (Some(99), 99, 0)];
        for (committed, next, lag) in cases {
            let position = position("T", 0, committed, &bounds);
            assert_eq!((position.next(), position.lag()), (next, lag), "{committed:?}");
        }
    }
}
