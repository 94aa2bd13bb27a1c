//! Stores one client's messages in rounds, with one batch per topic name. A round starts only after the previous one
//! has ended, so a retried send is never stored after a newer message.

use std::collections::{BTreeMap, VecDeque};

use frontend::budget::Permit;
use futures::future::{BoxFuture, join_all};
use mqtt_proto::TopicName;

use super::mapping::topic_of;
use super::reason::Rejection;
use crate::Protocol;
use crate::message::Outgoing;
use crate::state::Gateway;

/// Maximum size of a round, unless a single message is larger. Reading from the client pauses while this many bytes are
/// pending.
const ROUND_BYTES: usize = 128 << 10;
/// Per-message overhead besides body and properties, in memory and in the commit log.
const OVERHEAD: usize = 512;

/// The packet id, if the client expects a PUBACK, and the result of storing the message.
pub type Outcome = (Option<u16>, Result<(), Rejection>);

pub struct Accepted {
    pub name: TopicName,
    pub message: Outgoing,
    pub permit: Permit,
}

/// A message that waits for the next round. Rejected messages wait too, because PUBACKs must be sent in order.
struct PendingPublish {
    id: Option<u16>,
    validated: Result<Accepted, Rejection>,
    size: usize,
}

pub struct Publisher<'a> {
    gateway: &'a Gateway,
    waiting: VecDeque<PendingPublish>,
    waiting_bytes: usize,
    round: Option<BoxFuture<'a, Vec<Outcome>>>,
}

pub fn size_of(message: &Outgoing) -> usize {
    message.body.len() + message.properties.len() + OVERHEAD
}

impl<'a> Publisher<'a> {
    pub fn new(gateway: &'a Gateway) -> Publisher<'a> {
        Publisher { gateway, waiting: VecDeque::new(), waiting_bytes: 0, round: None }
    }

    pub fn push(&mut self, id: Option<u16>, validated: Result<Accepted, Rejection>) {
        let size = validated.as_ref().map_or(OVERHEAD, |accepted| size_of(&accepted.message));
        self.waiting_bytes += size;
        self.waiting.push_back(PendingPublish { id, validated, size });
    }

    pub fn is_full(&self) -> bool {
        self.waiting_bytes >= ROUND_BYTES
    }

    /// Returns the outcomes of the next round in arrival order, or `None` if nothing is pending. Cancel safe.
    pub async fn next(&mut self) -> Option<Vec<Outcome>> {
        self.begin();
        let outcomes = self.round.as_mut()?.await;
        self.round = None;
        Some(outcomes)
    }

    /// Starts a round if none is running and messages are pending, which frees capacity for more.
    pub fn begin(&mut self) {
        if self.round.is_some() || self.waiting.is_empty() {
            return;
        }
        let (limit, mut bytes, mut round) =
            (ROUND_BYTES.min(self.gateway.config.max_message_size), 0, Vec::new());
        while let Some(next) = self.waiting.pop_front_if(|next| bytes == 0 || bytes + next.size <= limit) {
            bytes += next.size;
            round.push(next);
        }
        self.waiting_bytes -= bytes;
        self.waiting.shrink_to_fit();
        self.round = Some(Box::pin(store(self.gateway, round)));
    }
}

async fn store(gateway: &Gateway, round: Vec<PendingPublish>) -> Vec<Outcome> {
    let (mut outcomes, mut permits) = (Vec::with_capacity(round.len()), Vec::with_capacity(round.len()));
    let mut batches: BTreeMap<TopicName, (Vec<usize>, Vec<Outgoing>)> = BTreeMap::new();
    for (index, PendingPublish { id, validated, .. }) in round.into_iter().enumerate() {
        let joined = validated.map(|Accepted { name, message, permit }| {
            let (indexes, messages) = batches.entry(name).or_default();
            indexes.push(index);
            messages.push(message);
            permits.push(permit);
        });
        outcomes.push((id, joined));
    }
    let sends = batches.into_iter().map(|(name, (indexes, messages))| async move {
        let sent = gateway.send(Protocol::Mqtt, topic_of(&name), Some(&name), &messages).await;
        (indexes, sent.map_err(|error| Rejection::for_topic(topic_of(&name), error)))
    });
    for (indexes, sent) in join_all(sends).await {
        indexes.into_iter().for_each(|index| outcomes[index].1 = sent.clone());
    }
    outcomes
}
