//! Queries for a broker's queues, pending messages and clients. Together with [`crate::replica`] they determine whether
//! a broker can be removed. Java brokers support all of them.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use protocol::bodies::connection::{ConsumerConnection, ProducerTableInfo};
use protocol::bodies::lite::LiteGroupInfo;
use protocol::bodies::offsets::DelayOffsetSerializeWrapper;
use protocol::bodies::stats::{ConsumeStats, TopicOffset, TopicStatsTable};
use protocol::bodies::timer::TimerMetrics;
use protocol::bodies::topic_list::TopicList;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::{ConsumerGroup, GetConsumeStats, GetLiteGroupInfo, NoFields, TopicName};
use remoting::Client;

use crate::broker::body;
use crate::error::{RequestError, none_on};

/// Returns the broker's system topics, including those named after the broker and its cluster.
pub async fn system_topics(client: &Client) -> Result<BTreeSet<String>, RequestError> {
    let list: TopicList = body(client, RequestCode::GET_SYSTEM_TOPIC_LIST_FROM_BROKER, &NoFields).await?;
    Ok(list.topic_list.into_iter().collect())
}

/// Returns the offset range of each queue of a topic. Empty if the broker does not have the topic.
pub async fn queues(client: &Client, topic: &str) -> Result<BTreeMap<i32, TopicOffset>, RequestError> {
    Ok(topic_stats(client, topic).await?.into_queues())
}

/// Returns a broker's statistics of a topic. Empty if it does not have the topic.
pub async fn topic_stats(client: &Client, topic: &str) -> Result<TopicStatsTable, RequestError> {
    let header = TopicName { topic: Cow::Borrowed(topic) };
    let response = body::<TopicStatsTable>(client, RequestCode::GET_TOPIC_STATS_INFO, &header);
    Ok(none_on(ResponseCode::TOPIC_NOT_EXIST, response.await)?.unwrap_or_default())
}

/// Returns a group's connected consumers and their subscriptions, or `None` if none is connected.
pub async fn consumers(client: &Client, group: &str) -> Result<Option<ConsumerConnection>, RequestError> {
    let header = ConsumerGroup { consumer_group: Cow::Borrowed(group) };
    let response = body::<ConsumerConnection>(client, RequestCode::GET_CONSUMER_CONNECTION_LIST, &header);
    let connected = none_on(ResponseCode::CONSUMER_NOT_ONLINE, response.await)?;
    Ok(connected.filter(|connected| !connected.connection_set.is_empty()))
}

/// Returns the producers that are connected, by group.
pub async fn producers(client: &Client) -> Result<ProducerTableInfo, RequestError> {
    body(client, RequestCode::GET_ALL_PRODUCER_INFO, &NoFields).await
}

/// Returns the number of pending timer messages. 0 on a broker without timers, such as RocketMQ 4.
pub async fn pending_timers(client: &Client) -> Result<u64, RequestError> {
    Ok(timer_metrics(client).await?.total())
}

/// Returns the number of pending timer messages by topic. Empty on a broker without timers.
pub async fn pending_timers_by_topic(client: &Client) -> Result<BTreeMap<String, u64>, RequestError> {
    let counts = timer_metrics(client).await?.timing_count.into_iter();
    Ok(counts.filter_map(|(topic, metric)| Some((topic, metric["count"].as_u64()?))).collect())
}

async fn timer_metrics(client: &Client) -> Result<TimerMetrics, RequestError> {
    match body(client, RequestCode::GET_TIMER_METRICS, &NoFields).await {
        Err(RequestError::Rejected { remark, .. }) if remark == "The timer message store is null" => {
            Ok(TimerMetrics::default())
        }
        response => Ok(none_on(ResponseCode::REQUEST_CODE_NOT_SUPPORTED, response)?.unwrap_or_default()),
    }
}

/// Returns the next offset of each delay level. Waits longer than a slave does in [`crate::replica::delay_offsets`].
pub async fn delay_offsets(client: &Client) -> Result<BTreeMap<i32, i64>, RequestError> {
    let all: DelayOffsetSerializeWrapper = body(client, RequestCode::GET_ALL_DELAY_OFFSET, &NoFields).await?;
    Ok(all.offset_table)
}

/// Returns how many messages a group has not acknowledged in the lite topics of its parent.
pub async fn unread_lite_messages(client: &Client, group: &str) -> Result<u64, RequestError> {
    let header = GetLiteGroupInfo { group: group.to_owned(), lite_topic: None, top_k: 1 };
    let info: LiteGroupInfo = body(client, RequestCode::GET_LITE_GROUP_INFO, &header).await?;
    Ok(info.unread_count.max(info.total_lag_count).max(0) as u64)
}

/// Returns the revision of a topic's first move of keys whose old queues on this broker a group has yet to consume.
pub async fn first_unread_move(
    client: &Client,
    group: &str,
    topic: &str,
) -> Result<Option<u32>, RequestError> {
    let header = GetConsumeStats {
        consumer_group: group.into(),
        topic: Some(topic.into()),
        topic_list: None,
        skip_timestamps: true,
    };
    let stats: ConsumeStats = body(client, RequestCode::GET_CONSUME_STATS, &header).await?;
    Ok(stats.unread_moves.get(topic).copied())
}

#[cfg(test)]
mod tests {
    use protocol::json::JsonBody;

    use super::*;
    use crate::Connections;
    use crate::mock_server::{self, MockResponse};

    async fn client(
        script: impl Fn(&mock_server::MockRequest) -> MockResponse + Clone + Send + Sync + 'static,
    ) -> Client {
        Connections::default().to(&mock_server::start(script).await).await.unwrap()
    }

    #[tokio::test]
    async fn unknown_topic_or_group_is_empty_and_other_rejections_are_errors() {
        let unknown = client(|request| match RequestCode(request.code) {
            RequestCode::GET_CONSUMER_CONNECTION_LIST => {
                MockResponse::error(ResponseCode::CONSUMER_NOT_ONLINE, "off")
            }
            _ => MockResponse::error(ResponseCode::TOPIC_NOT_EXIST, "no"),
        })
        .await;
        assert_eq!(queues(&unknown, "T").await.unwrap(), BTreeMap::new());
        assert_eq!(consumers(&unknown, "g").await.unwrap(), None);
        let busy = client(|_| MockResponse::error(ResponseCode::SYSTEM_BUSY, "later")).await;
        assert_eq!(queues(&busy, "T").await.unwrap_err().response_code(), Some(ResponseCode::SYSTEM_BUSY));
        assert_eq!(consumers(&busy, "g").await.unwrap_err().response_code(), Some(ResponseCode::SYSTEM_BUSY));
    }

    #[tokio::test]
    async fn group_without_connections_is_none() {
        let empty = client(|_| MockResponse::body(ConsumerConnection::default().encode())).await;
        assert_eq!(consumers(&empty, "g").await.unwrap(), None);
    }

    #[tokio::test]
    async fn queue_stats_are_keyed_by_queue_id() {
        let stats = br#"{"offsetTable":{
            {"brokerName":"b","queueId":0,"topic":"T"}:{"lastUpdateTimestamp":5,"maxOffset":9,"minOffset":2},
            {"brokerName":"b","queueId":3,"topic":"T"}:{"lastUpdateTimestamp":0,"maxOffset":0,"minOffset":0}}}"#;
        let broker = client(|request| {
            assert_eq!(request.field("topic"), Some("T"));
            MockResponse::body(stats.to_vec())
        })
        .await;
        let first = TopicOffset { last_update_timestamp: 5, max_offset: 9, min_offset: 2 };
        let expected = BTreeMap::from([(0, first), (3, TopicOffset::default())]);
        assert_eq!(queues(&broker, "T").await.unwrap(), expected);
    }
}
