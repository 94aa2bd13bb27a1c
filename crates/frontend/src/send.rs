//! Stores messages. Retries a send that a broker did not accept; a send without a response is left to the caller.

mod listed;

use std::sync::Arc;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::header::FieldValue;
use protocol::message::{BatchItem, push_batch_item};
use protocol::requests::SendMessage;
use remoting::Response;
use tokio::time::Instant;

use crate::budget::Budget;
use crate::cluster::Cluster;
use crate::cluster::metadata::Topic;
use crate::cluster::server::{Failure, Request};
use crate::error::{Code, ResponseError, Result};
pub use listed::{Choice, store_listed};

/// A user that buffers fewer bytes cannot fill the queue to a broker, so its sends skip the lookup of its share.
const MIN_SHARED_BYTES: usize = 1 << 20;

/// One or more messages for one queue; all are stored or none.
pub struct Batch<'a> {
    pub topic: &'a str,
    /// Selects the queue. Without a key, any healthy queue is used.
    pub key: Option<&'a str>,
    /// Without a key, selects the queue as long as that queue is healthy.
    pub affinity: Option<&'a str>,
    pub sys_flag: i32,
    pub born_ms: i64,
    pub items: &'a [BatchItem<'a>],
    /// The budget that the messages count against.
    pub bytes: &'a Budget,
}

/// Stores a batch. Returns the name of the broker group that stored it, and its response.
pub async fn store(
    cluster: &Arc<Cluster>,
    mut topic: Arc<Topic>,
    batch: &Batch<'_>,
    deadline: Instant,
) -> Result<(String, Response)> {
    let (name, key) = (batch.topic, batch.key);
    let mut backoff = cluster.backoff(deadline);
    let mut rejections: Vec<(String, ResponseError)> = Vec::new();
    loop {
        if topic.list.is_some() {
            // Boxed, so that the sends of other topics stay small.
            return Box::pin(store_listed(
                cluster,
                batch,
                Choice { queue_of: Topic::queue_of, earlier: None },
                deadline,
            ))
            .await;
        }
        let Some((broker, queue_id)) = choose(cluster, &topic, batch, &rejections) else {
            cluster.topics.mark_stale(name);
            let closed =
                || ResponseError::new(Code::Forbidden, format_args!("topic {name} has no writable queue"));
            return Err(rejections.pop().map_or_else(closed, |(_, error)| error));
        };
        match attempt(cluster, (broker, queue_id), &[], batch, deadline).await {
            Ok(response) => match response.code {
                ResponseCode::SUCCESS => return Ok((broker.to_owned(), response)),
                ResponseCode::SYSTEM_BUSY => {
                    rejections.push((broker.to_owned(), ResponseError::from_response(&response)))
                }
                // The route is out of date.
                ResponseCode::NO_PERMISSION
                | ResponseCode::TOPIC_NOT_EXIST
                | ResponseCode::INVALID_PARAMETER => {
                    cluster.topics.mark_stale(name);
                    let mut error = ResponseError::from_response(&response);
                    // The invalid parameter is the queue, which the client did not choose.
                    if error.code == Code::BadRequest {
                        error.code = Code::InternalServerError;
                    }
                    rejections.push((broker.to_owned(), error));
                }
                _ => return Err(ResponseError::from_response(&response)),
            },
            Err(failure @ Failure::Unavailable(_)) => {
                backoff.after(failure).await?;
                // A message with a key waits for its own queue.
                if key.is_none() {
                    topic = cluster.topic(name).await.unwrap_or(topic);
                }
            }
            Err(failure) => return Err(failure.into()),
        }
    }
}

fn choose<'t>(
    cluster: &Cluster,
    topic: &'t Topic,
    batch: &Batch<'_>,
    rejections: &[(String, ResponseError)],
) -> Option<(&'t str, i32)> {
    let has_not_rejected = |(broker, _): &(&str, i32)| rejections.iter().all(|(name, _)| name != broker);
    if let Some(key) = batch.key {
        return topic.queue_of(key).filter(has_not_rejected);
    }
    // A client's retry has the same affinity, and would fail at the same degraded group.
    let is_usable = |(broker, _): &(&str, i32)| {
        cluster.master(broker).is_some_and(|master| !master.is_degraded() && !master.is_avoided())
    };
    let preferred = batch.affinity.and_then(|key| {
        topic.queue_of(key).filter(is_usable).or_else(|| topic.queues_round_robin().find(is_usable))
    });
    let mut queues = preferred.into_iter().chain(topic.queues_round_robin()).filter(has_not_rejected);
    queues.clone().find(|(broker, _)| cluster.is_healthy(broker)).or_else(|| queues.next())
}

async fn attempt(
    cluster: &Cluster,
    (broker, queue_id): (&str, i32),
    extra_fields: &[(&str, &str)],
    batch: &Batch<'_>,
    deadline: Instant,
) -> Result<Response, Failure> {
    let (topic, mut joined) = (batch.topic, Vec::new());
    let (code, properties, body) = match batch.items {
        [one] => (RequestCode::SEND_MESSAGE_V2, one.properties, one.body),
        _ => {
            batch.items.iter().for_each(|item| push_batch_item(&mut joined, item));
            (RequestCode::SEND_BATCH_MESSAGE, "WAIT\u{1}true\u{2}", &*joined)
        }
    };
    let holder = batch.bytes.holder().filter(|(_, held)| *held >= MIN_SHARED_BYTES);
    let share = holder.and_then(|(user, _)| Some(cluster.master(broker)?.send_bytes.share(Some(user))));
    let queued = share.map(|share| share.try_acquire(body.len() + properties.len()));
    // The share becomes free as the broker responds, so the send is retried instead of rejected.
    let _queued = queued.transpose().map_err(|error| Failure::Unavailable(error.message))?;
    let fields = SendMessage {
        producer_group: FieldValue::of(topic),
        topic: topic.into(),
        // No template, or a cached route would create a deleted topic again.
        default_topic: FieldValue::of(topic),
        default_topic_queue_nums: 1,
        queue_id,
        sys_flag: batch.sys_flag,
        born_timestamp: batch.born_ms,
        flag: 0,
        properties: properties.into(),
        reconsume_times: 0,
        unit_mode: false,
        max_reconsume_times: None,
        batch: batch.items.len() > 1,
    };
    cluster
        .attempt(
            broker,
            Request { extra_fields, body, caller: batch.bytes.caller(), ..Request::new(code, &fields) },
            deadline,
        )
        .await
}
