//! Stores the messages of one connection, in order per topic and in batches when several are pending.

use std::collections::BTreeMap;
use std::sync::Arc;

use frontend::budget::Permit;
use futures::future::join_all;
use protocol::properties;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};

use super::endpoint::Delivery;
use super::error::Error;
use super::links::Done;
use crate::Protocol;
use crate::message::Outgoing;
use crate::state::Gateway;

const MAX_BATCH_BYTES: usize = 256 << 10;
/// Upper bound on the size of a record's fixed part plus its topic.
const RECORD_OVERHEAD: usize = 256;

/// A validated message that waits to be stored.
pub struct Parcel {
    pub topic: String,
    pub message: Outgoing,
    pub _bytes: Permit,
}

impl Parcel {
    pub fn size(&self) -> usize {
        self.message.body.len() + self.message.properties.len() + RECORD_OVERHEAD
    }

    /// Returns whether the message is scheduled. Brokers reject scheduled messages in a batch.
    pub fn is_delayed(&self) -> bool {
        properties::reserved(&self.message.properties).delay.is_some()
    }
}

#[derive(Clone)]
pub struct Sender {
    pub gateway: Arc<Gateway>,
    /// Sharding key that selects the queue.
    key: String,
}

impl Sender {
    /// Creates a sender keyed by client id. The ids that Qpid JMS generates for one connection factory differ only
    /// after the last colon. Such connections share a queue, so messages stay in order even if each uses a new
    /// connection, as with a plain `JmsTemplate`.
    pub fn new(gateway: Arc<Gateway>, client_id: &str) -> Sender {
        let factory = client_id.strip_prefix("ID:").and_then(|id| id.rsplit_once(':'));
        Sender { gateway, key: factory.map_or(client_id, |(factory, _)| factory).to_owned() }
    }

    /// Goes on after the connection has ended, until all that came is stored.
    pub async fn run(self, mut parcels: UnboundedReceiver<(Delivery, Parcel)>, done: UnboundedSender<Done>) {
        let mut waiting = Vec::new();
        while parcels.recv_many(&mut waiting, usize::MAX).await > 0 {
            let mut topics: BTreeMap<String, Vec<_>> = BTreeMap::new();
            for (delivery, parcel) in std::mem::take(&mut waiting) {
                topics.entry(parcel.topic.clone()).or_default().push((delivery, parcel));
            }
            join_all(topics.into_values().map(|parcels| self.store_in_order(parcels, &done))).await;
        }
    }

    /// Stores messages of one topic with one request.
    pub async fn store(&self, parcels: &[Parcel]) -> Result<(), Error> {
        let Some(Parcel { topic, .. }) = parcels.first() else { return Ok(()) };
        let messages = Vec::from_iter(parcels.iter().map(|parcel| parcel.message.clone()));
        Ok(self.gateway.send(Protocol::Amqp, topic, Some(&self.key), &messages).await?)
    }

    async fn store_in_order(&self, mut rest: Vec<(Delivery, Parcel)>, done: &UnboundedSender<Done>) {
        while !rest.is_empty() {
            let mut room = MAX_BATCH_BYTES.min(self.gateway.config.max_message_size);
            let fitting = rest.iter().take_while(|(_, parcel)| {
                room = room.saturating_sub(parcel.size());
                room > 0 && !parcel.is_delayed()
            });
            let count = fitting.count().max(1);
            let (deliveries, batch): (Vec<_>, Vec<_>) = rest.drain(..count).unzip();
            let result = self.store(&batch).await;
            let _ = done.send(Done::Stored(deliveries, batch.iter().map(Parcel::size).sum(), result));
        }
    }
}
