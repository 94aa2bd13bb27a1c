//! Stores messages at least once. Unlike RocketMQ clients, MQTT and JMS clients do not resend, so a send that gets no
//! response from a failing master is retried here with the same message id.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use frontend::cluster::metadata::Topic;
use frontend::error::{Code, ResponseError, Result};
use frontend::now_ms;
use frontend::send::{Batch, store, store_listed};
use protocol::message::BatchItem;
use protocol::properties::java_hash;
use tokio::time::Instant;

use crate::message::Outgoing;
use crate::peer::Peer;
use crate::state::Gateway;

/// How long a broker's rejection is attributed to an outdated route and retried.
const ROUTE_LAG: Duration = Duration::from_secs(2);

/// What selects the queue of a send. It waits for that queue, because in another one it would overtake earlier messages.
#[derive(Clone, Copy)]
pub enum Key<'a> {
    /// A message group or an MQTT topic name. It has the queue that RocketMQ's proxy would choose.
    Message(&'a str),
    /// A JMS producer whose messages have no message group.
    Producer(&'a str),
}

impl Peer {
    /// Stores messages atomically in one queue; equal keys select the same queue. The caller must have checked the
    /// permission.
    ///
    /// # Errors
    /// With a code of `InternalError` or higher, the messages may still have been stored. With any other, they are not.
    pub async fn send(&self, topic: &str, key: Key<'_>, messages: &[Outgoing]) -> Result<()> {
        let items: Vec<_> = messages
            .iter()
            .map(|Outgoing { body, properties }| BatchItem { flag: 0, body, properties })
            .collect();
        let (born_ms, bytes) = (now_ms(), &*self.bytes);
        let (Key::Message(text) | Key::Producer(text)) = key;
        let batch =
            Batch { topic, key: Some(text), affinity: None, sys_flag: 0, born_ms, items: &items, bytes };
        let sent = self.gateway.send_with_retry(&batch, key).await;
        let counter = match &sent {
            Ok(()) => &self.counters().messages_in,
            Err(error) if error.code == Code::TopicNotFound => return sent,
            Err(_) => &self.counters().send_failures,
        };
        counter.fetch_add(messages.len() as u64, Relaxed);
        sent
    }
}

impl Gateway {
    async fn send_with_retry(&self, batch: &Batch<'_>, key: Key<'_>) -> Result<()> {
        let deadline = Instant::now() + self.config.send_timeout;
        let (mut backoff, mut first_rejected_at) = (self.cluster.backoff(deadline), None);
        let mut may_be_stored = false;
        let error = loop {
            let error = match self.cluster.topic(batch.topic).await {
                Ok(topic) => {
                    let stored = match key {
                        Key::Message(_) => store(&self.cluster, topic, batch, deadline).await,
                        Key::Producer(_) if topic.list.is_some() => {
                            Box::pin(store_listed(&self.cluster, batch, queue_of_producer, deadline)).await
                        }
                        Key::Producer(key) => {
                            let part = queue_of_producer(&topic, key).map(|(broker, _)| topic.only(broker));
                            store(&self.cluster, part.map_or(topic, Arc::new), batch, deadline).await
                        }
                    };
                    let Err(error) = stored else { return Ok(()) };
                    may_be_stored |= error.code >= Code::InternalError;
                    error
                }
                Err(error) if error.code == Code::TopicNotFound => break error,
                Err(error) => error,
            };
            let is_transient = match error.code {
                Code::ProxyTimeout | Code::TooManyRequests => true,
                Code::Forbidden | Code::TopicNotFound => {
                    first_rejected_at.get_or_insert_with(Instant::now).elapsed() < ROUTE_LAG
                }
                _ => false,
            };
            if !is_transient || !backoff.pause().await {
                break error;
            }
            self.cluster.retries.fetch_add(1, Relaxed);
        };
        if may_be_stored && error.code < Code::InternalError {
            let message = format_args!("an earlier attempt may have been stored; then: {}", error.message);
            return Err(ResponseError::internal(message));
        }
        Err(error)
    }
}

fn queue_of_producer<'t>(topic: &'t Topic, key: &str) -> Option<(&'t str, i32)> {
    topic.queue_by_weight(key, |broker| weight(key, broker))
}

/// Rendezvous hashing. It must never change, or an upgrade would move producers past their unconsumed messages. The
/// constants are those of SplitMix64.
fn weight(key: &str, broker: &str) -> u64 {
    let hash = u64::from(java_hash(key) as u32) << 32 | u64::from(java_hash(broker) as u32);
    let hash = (hash ^ hash >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let hash = (hash ^ hash >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ hash >> 31
}
