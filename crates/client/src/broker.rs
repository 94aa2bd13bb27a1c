//! Requests to a broker, one function each.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use protocol::bodies::assignment::SetMessageRequestMode;
use protocol::bodies::ha_runtime_info::HaRuntimeInfo;
use protocol::bodies::kv_table::KvTable;
use protocol::bodies::queue_layout::REVISION_FIELD;
use protocol::bodies::subscription_group::{SubscriptionGroupConfig, SubscriptionGroupList};
use protocol::bodies::topic_config::{CreateTopicList, TopicConfig};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::ExtWriter;
use protocol::json::JsonBody;
use protocol::reasons::NotDurable;
use protocol::requests::{
    CreateTopic, CreateTopics, EncodeExt, NoFields, OffsetReply, PullMessage, PullMessageReply,
    QueryConsumerOffset, QueueBound, SearchOffset, SendMessage, SendMessageReply, StoreDeadLetters,
    TopicName, UpdateConsumerOffset,
};
use remoting::Client;

use crate::error::{Call, RequestError, none_on};

/// Timeout of all broker requests except sends and pulls.
pub const TIMEOUT: Duration = Duration::from_secs(5);

/// Result of a send. For a batch it describes the first message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SendResult {
    /// Offset message id (broker address and physical offset). Comma-separated for a batch.
    pub offset_id: String,
    /// The queue that stores the message.
    pub queue_id: i32,
    /// Offset in that queue.
    pub queue_offset: i64,
}

/// Outcome of a pull.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PullStatus {
    /// Messages were found.
    Messages,
    /// The queue has no message at the offset yet.
    NothingNew,
    /// No message matched the filter. Continue at the next offset.
    NothingMatches,
    /// The offset is out of range. Continue at the offset in the response.
    OffsetMoved,
}

/// The response to a pull.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PullResult {
    pub status: PullStatus,
    /// Offset for the next pull.
    pub next_offset: i64,
    /// First offset of the queue.
    pub min_offset: i64,
    /// One past the last offset of the queue.
    pub max_offset: i64,
    /// Whole records, one after the other.
    pub records: Bytes,
}

impl PullResult {
    /// Returns where a scan continues after a pull at `requested`, or `None` at the end of the queue. Unlike a consumer,
    /// a scan does not wait for the master when a slave lacks the oldest messages.
    pub fn next_scan_offset(&self, requested: i64) -> Option<i64> {
        Some(self.next_offset.max(self.min_offset)).filter(|next| *next > requested)
    }
}

/// One queue of a topic on a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Queue<'a> {
    pub topic: &'a str,
    pub id: i32,
}

/// Sends a message, or a batch if `header.batch` is set. The message may have been stored even if the call fails.
///
/// # Errors
/// Any response code but `SUCCESS`; see also [`RequestError::is_not_durable`].
pub async fn send(
    client: &Client,
    header: &SendMessage<'_>,
    body: &[u8],
    timeout: Duration,
) -> Result<SendResult, RequestError> {
    send_with_revision(client, header, None, body, timeout).await
}

/// Like [`send`], with the revision of the fixed queue list from which the queue was chosen.
pub async fn send_with_revision(
    client: &Client,
    header: &SendMessage<'_>,
    revision: Option<u32>,
    body: &[u8],
    timeout: Duration,
) -> Result<SendResult, RequestError> {
    let code = if header.batch { RequestCode::SEND_BATCH_MESSAGE } else { RequestCode::SEND_MESSAGE_V2 };
    let call = Call { client, code, timeout };
    let mut response = call.send(&SendFields { header, revision }, body).await?.with_precise_code();
    if response.code != ResponseCode::SUCCESS {
        // Apache RocketMQ and Gantry 0.3 give these codes no remark.
        if let Some(cause) = NotDurable::of_code(response.code) {
            response.remark = Some(cause.remark().to_owned());
        }
        return Err(call.rejected(response));
    }

    let reply = SendMessageReply::read(&response.fields()).map_err(|error| call.unreadable(error))?;
    Ok(SendResult {
        offset_id: reply.msg_id.into_owned(),
        queue_id: reply.queue_id,
        queue_offset: reply.queue_offset,
    })
}

struct SendFields<'a> {
    header: &'a SendMessage<'a>,
    revision: Option<u32>,
}

impl EncodeExt for SendFields<'_> {
    fn encode(&self, w: &mut ExtWriter<'_>) {
        self.header.encode(w);
        if let Some(revision) = self.revision {
            w.text(REVISION_FIELD, &revision.to_string());
        }
    }
}

/// Stores the records of a pull from a dead-letter queue, or of discarded transactions, on another broker group.
/// `resent` has the queue offsets of those that were resent.
pub async fn store_dead_letters(client: &Client, records: &[u8], resent: &[u64]) -> Result<(), RequestError> {
    let header =
        StoreDeadLetters { resent: Vec::from_iter(resent.iter().map(u64::to_string)).join(",").into() };
    let call = Call { client, code: RequestCode::STORE_DEAD_LETTERS, timeout: crate::replica::TABLE_TIMEOUT };
    call.send_checked(&header, records).await.map(drop)
}

/// Pulls messages from a queue. With `PULL_SUSPEND` the broker may suspend the request for the time in the header, so
/// `timeout` must be longer.
///
/// # Errors
/// Any response code that does not map to a [`PullStatus`].
pub async fn pull(
    client: &Client,
    header: &PullMessage<'_>,
    timeout: Duration,
) -> Result<PullResult, RequestError> {
    let call = Call { client, code: RequestCode::PULL_MESSAGE, timeout };
    let response = call.send(header, &[]).await?;
    let status = match response.code {
        ResponseCode::SUCCESS => PullStatus::Messages,
        ResponseCode::PULL_NOT_FOUND => PullStatus::NothingNew,
        ResponseCode::PULL_RETRY_IMMEDIATELY => PullStatus::NothingMatches,
        ResponseCode::PULL_OFFSET_MOVED => PullStatus::OffsetMoved,
        _ => return Err(call.rejected(response)),
    };
    let reply: PullMessageReply = call.reply(&response)?;
    Ok(PullResult {
        status,
        next_offset: reply.next_begin_offset,
        min_offset: reply.min_offset,
        max_offset: reply.max_offset,
        records: response.body,
    })
}

/// Returns a group's committed offset in a queue, or `None` if it has none.
pub async fn consumer_offset(
    client: &Client,
    group: &str,
    queue: Queue<'_>,
) -> Result<Option<i64>, RequestError> {
    let header = QueryConsumerOffset {
        consumer_group: Cow::Borrowed(group),
        topic: Cow::Borrowed(queue.topic),
        queue_id: queue.id,
        set_zero_if_not_found: Some(false),
    };
    none_on(ResponseCode::QUERY_NOT_FOUND, offset(client, RequestCode::QUERY_CONSUMER_OFFSET, &header).await)
}

/// Commits a group's offset in a queue and waits for the response.
pub async fn commit_offset(
    client: &Client,
    group: &str,
    queue: Queue<'_>,
    offset: i64,
) -> Result<(), RequestError> {
    call_ok(client, RequestCode::UPDATE_CONSUMER_OFFSET, &commit(group, queue, offset), &[]).await
}

/// Builds the header of an offset commit.
pub(crate) fn commit<'a>(group: &'a str, queue: Queue<'a>, offset: i64) -> UpdateConsumerOffset<'a> {
    UpdateConsumerOffset {
        consumer_group: Cow::Borrowed(group),
        topic: Cow::Borrowed(queue.topic),
        queue_id: queue.id,
        commit_offset: offset,
    }
}

/// Returns one past the last offset of a queue.
pub async fn max_offset(client: &Client, queue: Queue<'_>) -> Result<i64, RequestError> {
    offset(client, RequestCode::GET_MAX_OFFSET, &bound(queue)).await
}

/// Returns the first offset that a queue still has.
pub async fn min_offset(client: &Client, queue: Queue<'_>) -> Result<i64, RequestError> {
    offset(client, RequestCode::GET_MIN_OFFSET, &bound(queue)).await
}

/// Returns the first offset that was stored at or after a time, in milliseconds since 1970.
pub async fn search_offset(
    client: &Client,
    queue: Queue<'_>,
    timestamp_ms: i64,
) -> Result<i64, RequestError> {
    let header = SearchOffset {
        topic: Cow::Borrowed(queue.topic),
        queue_id: queue.id,
        timestamp: timestamp_ms,
        boundary_type: None,
    };
    offset(client, RequestCode::SEARCH_OFFSET_BY_TIMESTAMP, &header).await
}

/// Creates a topic or changes its settings. The state of a fixed queue list is not sent.
pub async fn create_topic(client: &Client, topic: &TopicConfig) -> Result<(), RequestError> {
    let declared = topic.attributes.iter().filter(|(key, _)| !queue_list::is_state_attribute(key));
    let attributes = declared.map(|(key, value)| format!("+{key}={value}")).collect::<Vec<_>>().join(",");
    let header = CreateTopic {
        topic: Cow::Borrowed(&topic.topic_name),
        default_topic: Some(Cow::Borrowed(protocol::names::AUTO_CREATE_TOPIC)),
        read_queue_nums: topic.read_queue_nums,
        write_queue_nums: topic.write_queue_nums,
        perm: topic.perm,
        topic_filter_type: Some(Cow::Borrowed(topic.topic_filter_type.name())),
        topic_sys_flag: Some(topic.topic_sys_flag),
        order: topic.order,
        attributes: (!attributes.is_empty()).then_some(Cow::Owned(attributes)),
    };
    call_ok(client, RequestCode::UPDATE_AND_CREATE_TOPIC, &header, &[]).await
}

/// Creates a subscription group or changes its settings.
pub async fn create_group(client: &Client, group: &SubscriptionGroupConfig) -> Result<(), RequestError> {
    call_ok(client, RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &NoFields, &group.encode()).await
}

/// What a lower queue count does to queues that still store messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UsedQueues {
    Keep,
    /// The caller knows that they are consumed, or has been told to give them up.
    Remove,
}

/// Creates or changes several topics; their attributes are changes, `+key` or `-key`.
pub async fn create_topics(
    client: &Client,
    topics: Vec<TopicConfig>,
    used_queues: UsedQueues,
    timeout: Duration,
) -> Result<(), RequestError> {
    let call = Call { client, code: RequestCode::UPDATE_AND_CREATE_TOPIC_LIST, timeout };
    let fields = CreateTopics { removes_used_queues: used_queues == UsedQueues::Remove };
    call.send_checked(&fields, &CreateTopicList { topic_config_list: topics }.encode()).await.map(drop)
}

/// Creates or changes several consumer groups.
pub async fn create_groups(
    client: &Client,
    groups: Vec<SubscriptionGroupConfig>,
    timeout: Duration,
) -> Result<(), RequestError> {
    let call = Call { client, code: RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, timeout };
    call.send_checked(&NoFields, &SubscriptionGroupList { group_config_list: groups }.encode())
        .await
        .map(drop)
}

/// Sets whether a group pulls or pops a topic.
pub async fn set_request_mode(client: &Client, mode: &SetMessageRequestMode) -> Result<(), RequestError> {
    call_ok(client, RequestCode::SET_MESSAGE_REQUEST_MODE, &NoFields, &mode.encode()).await
}

/// Deletes a topic and its messages.
pub async fn delete_topic(client: &Client, topic: &str) -> Result<(), RequestError> {
    let header = TopicName { topic: Cow::Borrowed(topic) };
    call_ok(client, RequestCode::DELETE_TOPIC_IN_BROKER, &header, &[]).await
}

/// Returns a topic's settings.
pub async fn topic_config(client: &Client, topic: &str) -> Result<TopicConfig, RequestError> {
    let header = TopicName { topic: Cow::Borrowed(topic) };
    body(client, RequestCode::GET_TOPIC_CONFIG, &header).await
}

/// Returns a broker's runtime statistics, including the commit log's offset range.
pub async fn runtime_info(client: &Client) -> Result<BTreeMap<String, String>, RequestError> {
    let info: KvTable = body(client, RequestCode::GET_BROKER_RUNTIME_INFO, &NoFields).await?;
    Ok(info.table)
}

/// Changes one setting of a running broker. A Java broker also writes it to its configuration file.
pub async fn set_config(client: &Client, key: &str, value: &str) -> Result<(), RequestError> {
    call_ok(client, RequestCode::UPDATE_BROKER_CONFIG, &NoFields, format!("{key}={value}\n").as_bytes()).await
}

/// Returns the replication status: of the slaves on a master, or of its own connection on a slave.
///
/// # Errors
/// Brokers before 5.0 do not support the request.
pub async fn ha_status(client: &Client) -> Result<HaRuntimeInfo, RequestError> {
    body(client, RequestCode::GET_BROKER_HA_STATUS, &NoFields).await
}

/// Sends a request to a broker and decodes the JSON body of its response.
pub async fn body<T: JsonBody>(
    client: &Client,
    code: RequestCode,
    header: &(dyn EncodeExt + Sync),
) -> Result<T, RequestError> {
    Call { client, code, timeout: TIMEOUT }.json(header).await
}

fn bound<'a>(queue: Queue<'a>) -> QueueBound<'a> {
    QueueBound { topic: Cow::Borrowed(queue.topic), queue_id: queue.id }
}

/// Sends a request to a broker and checks that it succeeds.
pub async fn call_ok(
    client: &Client,
    code: RequestCode,
    header: &(dyn EncodeExt + Sync),
    body: &[u8],
) -> Result<(), RequestError> {
    Call { client, code, timeout: TIMEOUT }.send_checked(header, body).await.map(drop)
}

async fn offset(
    client: &Client,
    code: RequestCode,
    header: &(dyn EncodeExt + Sync),
) -> Result<i64, RequestError> {
    let call = Call { client, code, timeout: TIMEOUT };
    let response = call.send_checked(header, &[]).await?;
    Ok(call.reply::<OffsetReply>(&response)?.offset)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scan_continues_at_the_first_message_of_a_slave_and_stops_at_the_end() {
        for (status, requested, next_offset, expected) in [
            (PullStatus::Messages, 10, 15, Some(15)),
            (PullStatus::NothingNew, 3, 3, Some(10)),
            (PullStatus::NothingNew, 20, 20, None),
            (PullStatus::OffsetMoved, 25, 20, None),
        ] {
            let pulled =
                PullResult { status, next_offset, min_offset: 10, max_offset: 20, records: Bytes::new() };
            assert_eq!(pulled.next_scan_offset(requested), expected, "{pulled:?}");
        }
    }
}
