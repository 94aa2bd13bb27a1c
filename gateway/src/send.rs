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
use tokio::time::Instant;

use crate::message::Outgoing;
use crate::outages::weight;
use crate::peer::Peer;
use crate::state::Gateway;

/// How long a broker's rejection is attributed to an outdated route and retried.
const ROUTE_LAG: Duration = Duration::from_secs(2);

/// What a send with a key does while the broker group of its queue is unavailable.
#[derive(Clone, Copy, PartialEq)]
enum OnOutage {
    Wait,
    Move,
}

impl Peer {
    /// Stores messages atomically in one queue; equal keys select the same queue. The caller must have checked the
    /// permission.
    ///
    /// # Errors
    /// With a code of `InternalError` or higher, the messages may still have been stored. With any other, they are not.
    pub async fn send(&self, topic: &str, key: Option<&str>, messages: &[Outgoing]) -> Result<()> {
        self.send_and_count(topic, key, OnOutage::Wait, messages).await
    }

    /// Like [`Peer::send`], but the key moves to another broker group while its own is unavailable, unless the topic
    /// has a fixed queue list.
    pub async fn send_to_available(&self, topic: &str, key: &str, messages: &[Outgoing]) -> Result<()> {
        self.send_and_count(topic, Some(key), OnOutage::Move, messages).await
    }

    async fn send_and_count(
        &self,
        topic: &str,
        key: Option<&str>,
        on_outage: OnOutage,
        messages: &[Outgoing],
    ) -> Result<()> {
        let items: Vec<_> = messages
            .iter()
            .map(|Outgoing { body, properties }| BatchItem { flag: 0, body, properties })
            .collect();
        let (born_ms, bytes) = (now_ms(), &*self.bytes);
        let batch = Batch { topic, key, affinity: None, sys_flag: 0, born_ms, items: &items, bytes };
        let sent = self.gateway.send_with_retry(&batch, on_outage).await;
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
    async fn send_with_retry(&self, batch: &Batch<'_>, on_outage: OnOutage) -> Result<()> {
        let deadline = Instant::now() + self.config.send_timeout;
        let (mut backoff, mut first_rejected_at) = (self.cluster.backoff(deadline), None);
        let (mut awaited, mut may_be_stored) = (None, false);
        let error = loop {
            let error = match self.cluster.topic(batch.topic).await {
                Ok(topic) => {
                    let key = batch.key.filter(|_| on_outage == OnOutage::Move);
                    let stored = if key.is_some() && topic.list.is_some() {
                        Box::pin(store_listed(&self.cluster, batch, queue_of_producer, deadline)).await
                    } else {
                        let part = key.and_then(|key| self.available_part(&topic, key, &mut awaited));
                        let (topic, until) = part.unwrap_or((topic, deadline));
                        store(&self.cluster, topic, batch, until.min(deadline)).await
                    };
                    let Err(error) = stored else { return Ok(()) };
                    may_be_stored |= error.code >= Code::InternalError;
                    error
                }
                Err(error) if error.code == Code::TopicNotFound => break error,
                Err(error) => error,
            };
            awaited.take_if(|_| error.code != Code::ProxyTimeout);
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

    /// Returns the queues of `topic` in the broker group to try next, and until when to try it; `None` if there is no
    /// choice. `awaited` is the broker group that this send waits for, and since when.
    fn available_part(
        &self,
        topic: &Topic,
        key: &str,
        awaited: &mut Option<(String, Instant)>,
    ) -> Option<(Arc<Topic>, Instant)> {
        topic.writable_groups().nth(1)?;
        let max_wait = self.outages.max_wait;
        if let Some((broker, since)) = awaited.take_if(|(_, since)| since.elapsed() >= max_wait) {
            self.outages.on_send_timeout(&broker, since);
        }
        let broker = self.outages.choose(topic.writable_groups(), key)?;
        awaited.take_if(|(previous, _)| previous != broker);
        let (_, since) = awaited.get_or_insert_with(|| (broker.to_owned(), Instant::now()));
        Some((Arc::new(topic.only(broker)), *since + max_wait))
    }
}

/// Returns the queue at the position that [`OnOutage::Move`] gives a key while all broker groups are available.
fn queue_of_producer<'t>(topic: &'t Topic, key: &str) -> Option<(&'t str, i32)> {
    topic.queue_by_weight(key, |broker| weight(key, broker))
}
