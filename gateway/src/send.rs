//! Stores messages at least once. Unlike RocketMQ clients, MQTT and JMS clients do not resend, so a send that gets no
//! response from a failing master is retried here with the same message id.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use frontend::cluster::metadata::Topic;
use frontend::cluster::server::numeric_field;
use frontend::error::{Code, ResponseError, Result};
use frontend::now_ms;
use frontend::send::{Batch, Choice, store, store_listed};
use protocol::message::BatchItem;
use tokio::time::Instant;

use crate::message::Outgoing;
use crate::peer::Peer;
use crate::producer::{self, MAX_TOPICS, Producer};
use crate::state::Gateway;

/// How long a broker's rejection is attributed to an outdated route and retried.
const ROUTE_LAG: Duration = Duration::from_secs(2);

/// What selects the queue of a send. It waits for that queue, because in another one it would overtake earlier messages.
#[derive(Clone, Copy)]
pub enum Key<'a> {
    /// A message group or an MQTT topic name. It has the queue that RocketMQ's proxy would choose.
    Message(&'a str),
    /// A JMS producer whose messages have no message group.
    Producer(&'a Producer),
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
        let text = match key {
            Key::Message(text) => text,
            Key::Producer(producer) => &producer.key,
        };
        let batch =
            Batch { topic, key: Some(text), affinity: None, sys_flag: 0, born_ms, items: &items, bytes };
        let sent = self.gateway.send_with_retry(&batch, key).await;
        if let (Key::Producer(producer), Err(ResponseError { code: Code::TopicNotFound, .. })) = (key, &sent)
        {
            producer.on_deleted(topic);
        }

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
        if let Key::Producer(producer) = key
            && producer.lacks_room_for(batch.topic)
        {
            Box::pin(self.make_room(producer, batch.topic)).await?;
        }

        let deadline = Instant::now() + self.config.send_timeout;
        let (mut backoff, mut first_rejected_at) = (self.cluster.backoff(deadline), None);
        let mut may_be_stored = false;
        let error = loop {
            let error = match self.cluster.topic(batch.topic).await {
                Ok(topic) => {
                    let stored = match key {
                        Key::Message(_) => store(&self.cluster, topic, batch, deadline).await.map(drop),
                        Key::Producer(producer) => {
                            Box::pin(self.store_for_producer(producer, &topic, batch, deadline)).await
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

    /// Fails if a producer would have to remember the queue of one topic too many.
    async fn make_room(&self, producer: &Producer, name: &str) -> Result<()> {
        let topic = self.cluster.topic(name).await?;
        if topic.list.is_some() || !producer::keeps_order(name, &topic) {
            return Ok(());
        }

        for other in producer.topics() {
            match self.cluster.topic(&other).await {
                Ok(topic) => producer.review(&other, &topic),
                Err(error) if error.code == Code::TopicNotFound => producer.on_deleted(&other),
                Err(_) => break,
            }
        }

        if !producer.lacks_room_for(name) {
            return Ok(());
        }
        let message = format_args!(
            "this connection has sent to {MAX_TOPICS} topics that have no fixed queue list yet, so it cannot keep the order \
             in topic {name}; retry when they have their lists, use another connection, or run gantry topic create {name} --ordered, or --ordered=false"
        );
        Err(ResponseError::new(Code::TooManyRequests, message))
    }

    async fn store_for_producer(
        &self,
        producer: &Producer,
        topic: &Topic,
        batch: &Batch<'_>,
        deadline: Instant,
    ) -> Result<()> {
        let earlier = producer.earlier_queue(batch.topic);
        let choice = Choice {
            queue_of: producer::queue_of,
            earlier: earlier.as_ref().map(|(broker, id)| (&**broker, *id)),
        };
        let (broker, response) = store_listed(&self.cluster, batch, choice, deadline).await?;

        producer.on_stored(batch.topic, topic, (&broker, numeric_field(&response, "queueId")? as i32));
        Ok(())
    }
}
