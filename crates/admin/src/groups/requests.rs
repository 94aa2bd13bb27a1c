//! Requests about one consumer group, one function each. Java brokers support all of them.

use std::collections::BTreeMap;

use client::Client;
use client::RequestError;
use client::broker::{body, call_ok};
use protocol::bodies::group_list::GroupList;
use protocol::bodies::reset_offset::ResetOffset;
use protocol::bodies::running_info::ConsumerRunningInfo;
use protocol::bodies::stats::ConsumeStats;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::{
    CloneGroupOffset, DeleteSubscriptionGroup, GetConsumeStats, GetConsumerRunningInfo, GroupName,
    InvokeResetOffset, TopicName,
};

use crate::extension::if_permitted;

/// The position in a topic to reset a group to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// In all queues, the first message stored at or after this time (Unix ms).
    Time(i64),
    /// In all queues, after the last message.
    End,
    /// In one queue, at this offset.
    Offset {
        /// The queue.
        queue_id: i32,
        /// The new offset.
        offset: i64,
    },
}

/// Returns a group's settings; `None` when the broker does not know the group.
pub async fn settings(client: &Client, group: &str) -> Result<Option<SubscriptionGroupConfig>, RequestError> {
    match body(client, RequestCode::GET_SUBSCRIPTIONGROUP_CONFIG, &GroupName { group: group.into() }).await {
        Err(error) if error.response_code() == Some(ResponseCode::SUBSCRIPTION_GROUP_NOT_EXIST) => Ok(None),
        // RocketMQ 4 only lists all of them.
        Err(error) if error.response_code() == Some(ResponseCode::REQUEST_CODE_NOT_SUPPORTED) => {
            Ok(client::replica::groups(client).await?.subscription_group_table.remove(group))
        }
        other => other.map(Some),
    }
}

/// Like [`settings`], but lists all groups if the user may. Apache's broker creates a group that it is asked for by name.
pub async fn existing_settings(
    client: &Client,
    group: &str,
) -> Result<Option<SubscriptionGroupConfig>, RequestError> {
    match if_permitted(client::replica::groups(client).await)? {
        Some(mut all) => Ok(all.subscription_group_table.remove(group)),
        None => settings(client, group).await,
    }
}

/// Returns the groups that consume a topic: those connected and those with offsets on it.
pub async fn groups_of(client: &Client, topic: &str) -> Result<GroupList, RequestError> {
    body(client, RequestCode::QUERY_TOPIC_CONSUME_BY_WHO, &TopicName { topic: topic.into() }).await
}

/// Fails on a RocketMQ 4 broker, which would treat [`Target::Offset`] as a reset of all queues to the beginning. Such a
/// broker is detected by its lack of `GET_SUBSCRIPTIONGROUP_CONFIG`.
pub async fn check_resets_by_offset(client: &Client, group: &str) -> Result<(), RequestError> {
    call_ok(client, RequestCode::GET_SUBSCRIPTIONGROUP_CONFIG, &GroupName { group: group.into() }, &[]).await
}

/// Deletes a group with its offsets.
pub async fn delete(client: &Client, group: &str) -> Result<(), RequestError> {
    let header = DeleteSubscriptionGroup { group_name: group.into(), clean_offset: true };
    call_ok(client, RequestCode::DELETE_SUBSCRIPTIONGROUP, &header, &[]).await
}

/// Returns a group's offsets in the topics it has consumed. Gantry brokers omit the timestamps.
pub async fn consume_stats(client: &Client, group: &str) -> Result<ConsumeStats, RequestError> {
    let header = GetConsumeStats {
        consumer_group: group.into(),
        topic: None,
        topic_list: None,
        skip_timestamps: true,
    };
    body(client, RequestCode::GET_CONSUME_STATS, &header).await
}

/// Resets a group's offsets in a topic, even while its consumers run. Returns the new offsets by queue.
pub async fn reset(
    client: &Client,
    group: &str,
    topic: &str,
    target: Target,
) -> Result<BTreeMap<i32, i64>, RequestError> {
    let (queue_id, offset, timestamp) = match target {
        Target::Time(ms) => (-1, None, ms.max(0)),
        Target::End => (-1, None, -1),
        Target::Offset { queue_id, offset } => (queue_id, Some(offset), 0),
    };
    let header = InvokeResetOffset {
        group: group.into(),
        topic: topic.into(),
        queue_id,
        offset,
        timestamp,
        is_force: true,
    };
    let reset: ResetOffset = body(client, RequestCode::INVOKE_BROKER_TO_RESET_OFFSET, &header).await?;
    Ok(reset.offset_table.into_iter().map(|(queue, offset)| (queue.queue_id, offset)).collect())
}

/// Copies one group's offsets in a topic to another group.
pub async fn copy(client: &Client, from: &str, to: &str, topic: &str) -> Result<(), RequestError> {
    let header = CloneGroupOffset {
        src_group: from.into(),
        dest_group: to.into(),
        topic: Some(topic.into()),
        offline: true,
    };
    call_ok(client, RequestCode::CLONE_GROUP_OFFSET, &header, &[]).await
}

/// Fetches a consumer's running info through its broker.
pub async fn running_info(
    client: &Client,
    group: &str,
    client_id: &str,
) -> Result<ConsumerRunningInfo, RequestError> {
    let header = GetConsumerRunningInfo {
        consumer_group: group.into(),
        client_id: client_id.into(),
        jstack_enable: false,
    };
    body(client, RequestCode::GET_CONSUMER_RUNNING_INFO, &header).await
}
