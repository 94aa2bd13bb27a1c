//! Consumer group operations, which send requests to every broker that knows the group.
//!
//! - [`requests`]: one function per request
//! - [`list`]: all groups with their lag; [`diagnosis`]: why one lags; [`remedies`]: skipping one message
//! - [`members`]: connected consumers with their subscriptions and queues
//! - [`rates`]: consumed and failed messages per second
//! - [`reset`]: planning and applying offset resets and copies
//! - [`settings`]: creating and deleting a group, and its request modes

use std::collections::{BTreeMap, BTreeSet};

use client::RequestError;
use client::broker::{self, PullStatus, Queue};
use client::message::{ReceivedMessage, read_records};
use client::routes::Routes;
use client::{Client, survey};
use protocol::bodies::group_lag::{GroupLag, Stall};
use protocol::bodies::message_queue::MessageQueue;
use protocol::bodies::stats::{OffsetWrapper, TopicOffset};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::subscriptions::LossCount;
use protocol::codes::ResponseCode;
use protocol::names::LITE_TOPIC;
pub use protocol::names::is_system_group;
use protocol::requests::PullMessage;

use self::list::Summary;
use crate::AdminError;
use crate::broker_groups::{broker_groups, without_master};
use crate::parallel::{pipelined, try_pipelined};

pub mod diagnosis;
pub mod list;
pub mod members;
pub mod rates;
pub mod remedies;
pub mod requests;
pub mod reset;
pub mod settings;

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
    /// What a list shows of it, with all stalled queues.
    pub summary: Summary,
    /// Broker groups without a master, whose data comes from a slave.
    pub without_master: Vec<String>,
}

impl GroupDescription {
    /// Returns whether any broker has settings or offsets of the group.
    pub fn exists(&self) -> bool {
        !self.settings.is_empty() || !self.queues.is_empty()
    }

    /// Returns the queues in which the brokers' offsets are those of the group's consumers.
    pub fn read_queues(&self) -> impl Iterator<Item = &(Position, Option<i64>)> {
        let is_abandoned = |topic| self.summary.topics.get(topic).is_some_and(|it| it.is_abandoned);
        self.queues.iter().filter(move |(at, _)| !self.summary.is_broadcasting && !is_abandoned(&at.topic))
    }

    /// Returns for how long the offset in a queue has not moved, if that is known.
    pub fn stall(&self, at: &Position) -> Option<&Stall> {
        self.summary
            .stalls
            .iter()
            .find(|it| (it.topic.as_str(), it.broker.as_str(), it.queue) == sort_key(at))
    }

    /// Returns the number of messages that the group has not consumed, without abandoned topics.
    pub fn lag(&self) -> i64 {
        self.lite_lag + self.read_queues().map(|(at, _)| at.lag()).sum::<i64>()
    }
}

impl Groups {
    /// Creates a client that uses the name servers and connections of `routes`.
    pub fn new(routes: Routes) -> Self {
        Self { routes }
    }

    /// Returns the state of a group on all brokers. Empty if no broker knows it.
    pub async fn describe(&self, group: &str) -> Result<GroupDescription, AdminError> {
        let brokers = broker_groups(&self.routes).await?;
        let mut description = GroupDescription {
            without_master: owned(without_master(&brokers)),
            ..GroupDescription::default()
        };

        let operation = format!("query consumer group {group}");
        let request = |client| async move { describe_at(&client, group).await };
        let parts = try_pipelined(&brokers, async |broker| {
            broker.call(self.routes.connections(), &operation, request).await
        });
        for (broker, part) in brokers.iter().zip(parts.await?) {
            description.lite_lag += part.lite_lag;
            description.settings.extend(part.settings.map(|settings| (broker.name.clone(), settings)));
            description.summary.lacks_stalls |= !part.has_stalls;
            description.summary.add(part.lag);

            let on_broker = |(at, since)| (Position { broker_name: broker.name.clone(), ..at }, since);
            description.queues.extend(part.queues.into_iter().map(on_broker));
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
}

/// One broker's part of a [`GroupDescription`].
struct DescribedPart {
    settings: Option<SubscriptionGroupConfig>,
    queues: Vec<(Position, Option<i64>)>,
    lite_lag: i64,
    lag: GroupLag,
    has_stalls: bool,
}

async fn describe_at(client: &Client, group: &str) -> Result<DescribedPart, RequestError> {
    let (lag, has_stalls) = list::one_group(client, group).await?;
    let settings = lag.settings();

    let mut positions = positions(client, group, &BTreeSet::new()).await?;
    let parent = settings.as_ref().and_then(SubscriptionGroupConfig::lite_parent);
    positions.retain(|at| Some(at.topic.as_str()) != parent);

    let times = pipelined(&positions, async |at| next_store_time(client, at).await).await;
    let queues = positions.into_iter().zip(times).collect();
    Ok(DescribedPart {
        lite_lag: lite_lag(client, settings.as_ref()).await?,
        settings,
        queues,
        lag,
        has_stalls,
    })
}

/// Returns the oldest unconsumed message, or `None` if there is none or it cannot be read.
async fn next_message(client: &Client, at: &Position) -> Option<ReceivedMessage> {
    if at.lag() == 0 {
        return None;
    }

    let request = PullMessage::new(TOOLS_GROUP, &at.topic, at.queue_id, at.oldest(), 1);
    let pulled = broker::pull(client, &request, broker::TIMEOUT).await.ok()?;
    let first = read_records(&pulled.records, &at.broker_name).messages.into_iter().next();
    first.filter(|_| pulled.status == PullStatus::Messages)
}

async fn next_store_time(client: &Client, at: &Position) -> Option<i64> {
    Some(next_message(client, at).await?.store_timestamp)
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
        assert_eq!(list::list_each(&client).await.unwrap().items[0].topics[0].lag, 3);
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
