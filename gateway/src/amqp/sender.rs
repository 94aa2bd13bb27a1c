//! Stores the messages of one connection, in order per topic and message group, and in batches when several are pending.

use std::collections::BTreeMap;
use std::sync::Arc;

use frontend::error::{Code, ResponseError};
use futures::future::join_all;
use remoting::Caller;
use tokio::sync::mpsc::UnboundedReceiver;

use super::destination;
use super::endpoint::Delivery;
use super::error::Error;
use super::pending_send::PendingSend;
use crate::peer::Peer;
use crate::producer::Producer;
use crate::send::Key;

const MAX_BATCH_BYTES: usize = 256 << 10;

/// The result of storing one batch.
pub struct Stored {
    pub deliveries: Vec<Delivery>,
    /// The total of [`PendingSend::size`].
    pub bytes: usize,
    pub result: Result<(), Error>,
}

#[derive(Clone)]
pub struct Sender {
    pub peer: Peer,
    /// Selects the queue of messages without a message group.
    producer: Arc<Producer>,
}

impl Sender {
    /// Creates a sender keyed by client id. A plain `JmsTemplate` opens a connection for each message, and Qpid JMS
    /// generates an unrelated id for each connection. Such senders are keyed by user and source address instead.
    pub fn new(peer: Peer, client_id: &str) -> Sender {
        let key = match &peer.caller {
            _ if !is_generated(client_id) => client_id.to_owned(),
            Some(Caller::User(user)) => format!("{user}@{}", peer.source.to_canonical()),
            _ => peer.source.to_canonical().to_string(),
        };
        Sender { peer, producer: Arc::new(Producer::new(key)) }
    }

    /// Stores incoming messages. Continues after the connection has closed, until all are stored.
    pub async fn run(
        self,
        mut sends: UnboundedReceiver<(Delivery, PendingSend)>,
        on_stored: impl Fn(Stored),
    ) {
        let mut waiting = Vec::new();
        while sends.recv_many(&mut waiting, usize::MAX).await > 0 {
            let mut sequences: BTreeMap<_, Vec<_>> = BTreeMap::new();
            for (delivery, send) in std::mem::take(&mut waiting) {
                sequences.entry(send.sequence()).or_default().push((delivery, send));
            }
            join_all(sequences.into_values().map(|sends| self.store_in_order(sends, &on_stored))).await;
        }
    }

    /// Stores messages of one [`PendingSend::sequence`] atomically. Errors are those of [`Peer::send`].
    pub async fn store(&self, sends: &[PendingSend]) -> Result<(), ResponseError> {
        let (peer, Some(first)) = (&self.peer, sends.first()) else { return Ok(()) };
        let messages = Vec::from_iter(sends.iter().map(|send| send.message.clone()));
        let key = first.group().map_or(Key::Producer(&self.producer), Key::Message);
        let send = || peer.send(&first.topic, key, &messages);
        match send().await {
            Err(error) if error.code == Code::TopicNotFound => {
                destination::open(&peer.gateway, &first.topic, peer.caller.as_ref()).await?;
                Box::pin(send()).await
            }
            sent => sent,
        }
    }

    async fn store_in_order(&self, mut rest: Vec<(Delivery, PendingSend)>, on_stored: &impl Fn(Stored)) {
        while !rest.is_empty() {
            let mut remaining_bytes = MAX_BATCH_BYTES.min(self.peer.gateway.config.max_message_size);
            let fitting = rest.iter().take_while(|(_, send)| {
                remaining_bytes = remaining_bytes.saturating_sub(send.size());
                remaining_bytes > 0 && send.due_ms().is_none()
            });
            let (fitting, throttle) = (&rest[..fitting.count().max(1)], &rest[0].1.throttle);
            let (count, delay) = throttle.reserve_batch(fitting.iter().map(|(_, send)| send.message.size()));
            // A link gets new credit only as its messages are settled, so this also slows down asynchronous senders.
            throttle.wait_to_send(delay, &self.peer.gateway.stopping).await;
            let (deliveries, batch): (Vec<_>, Vec<_>) = rest.drain(..count).unzip();
            let result = self.store(&batch).await.map_err(Error::from);
            on_stored(Stored { deliveries, bytes: batch.iter().map(PendingSend::size).sum(), result });
        }
    }
}

/// Returns whether a client id has the form that Qpid JMS generates: any prefix, a UUID, a colon and a number.
pub fn is_generated(client_id: &str) -> bool {
    let Some((start, number)) = client_id.rsplit_once(':') else { return false };
    let is_uuid = |text: &[u8; 36]| {
        let is_valid = |(at, byte): (usize, &u8)| match at {
            8 | 13 | 18 | 23 => *byte == b'-',
            _ => byte.is_ascii_hexdigit(),
        };
        text.iter().enumerate().all(is_valid)
    };
    number.parse::<u64>().is_ok() && start.as_bytes().last_chunk().is_some_and(is_uuid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_client_ids_are_recognized_with_any_prefix() {
        let uuid = "0b6f7c1e-52d3-4a8e-9f10-3c2b1a0d9e8f";
        for prefix in ["ID:", "ID:host-1:", "größe-", ""] {
            assert!(is_generated(&format!("{prefix}{uuid}:12")), "{prefix}");
        }
        for id in ["", "shop", "ID:shop:1", uuid, &format!("ID:{uuid}:a"), &format!("{}:1", "a".repeat(36))] {
            assert!(!is_generated(id), "{id}");
        }
    }
}
