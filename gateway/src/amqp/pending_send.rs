//! A message between its transfer and the request that stores it.

use frontend::budget::Permit;
use frontend::throttle::Throttle;
use protocol::properties::{self, names};
use remoting::transfers::Claim;

use crate::message::Outgoing;

/// Upper bound on the size of a record's fixed part plus its topic.
const RECORD_OVERHEAD: usize = 256;

/// A validated message that waits to be stored.
pub struct PendingSend {
    pub topic: String,
    pub message: Outgoing,
    pub throttle: Throttle,
    pub _bytes: Permit,
    /// Set for a large message outside a transaction.
    pub claim: Option<Claim>,
}

impl PendingSend {
    pub fn size(&self) -> usize {
        self.message.size() + RECORD_OVERHEAD
    }

    /// Returns when a delayed message is due. Brokers reject delayed messages in a batch.
    pub fn due_ms(&self) -> Option<i64> {
        properties::get(&self.message.properties, names::TIMER_DELIVER_MS)?.parse().ok()
    }

    /// Returns the message group (`JMSXGroupID`).
    pub fn group(&self) -> Option<&str> {
        properties::get(&self.message.properties, names::SHARDING_KEY)
    }

    /// Returns what the messages of one queue have in common: the topic and the message group.
    pub fn sequence(&self) -> (String, Option<String>) {
        (self.topic.clone(), self.group().map(str::to_owned))
    }
}
