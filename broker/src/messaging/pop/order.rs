//! How a pop keeps the order of a queue. A FIFO topic keeps it whatever the client asks for. No I/O.
//!
//! An SDK decides at its start whether it processes a batch in sequence, for all its topics. So for a client that has not
//! asked for order, a batch has only messages that may be processed at the same time.

use protocol::properties::{self, names};

use crate::messaging::reads::queue_reader::RawRecord;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    /// None, except that a holder reserves a queue with a message of a message group.
    Any,
    /// One batch per queue is in flight, and the client processes it in sequence.
    Requested,
    /// One batch per queue is in flight, and it has one message of each message group at most.
    Imposed,
    /// A holder reserves a queue with any message, and keeps the order among its own consumers.
    ByHolder,
}

impl Order {
    pub(super) fn decide(is_requested: bool, is_fifo: bool, has_holder: bool) -> Order {
        match (is_requested, is_fifo, has_holder) {
            (true, _, _) => Order::Requested,
            (false, true, false) => Order::Imposed,
            (false, true, true) => Order::ByHolder,
            (false, false, _) => Order::Any,
        }
    }

    /// Returns whether the pop is blocked while any message of the queue is invisible.
    pub(super) fn is_orderly(self) -> bool {
        matches!(self, Order::Requested | Order::Imposed)
    }

    /// Returns how many of a queue's next messages may be delivered together.
    pub(super) fn batch_length(self, found: &[RawRecord<'_>]) -> usize {
        if self != Order::Imposed {
            return found.len();
        }

        let mut earlier = Vec::with_capacity(found.len());
        for (record, _) in found {
            match properties::get(record.properties, names::SHARDING_KEY) {
                Some(message_group) if !earlier.contains(&message_group) => earlier.push(message_group),
                // A message without a message group is ordered with all others, so it is delivered alone.
                _ => return earlier.len().max(1),
            }
        }
        found.len()
    }
}
