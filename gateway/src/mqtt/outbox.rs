//! Queue of pending deliveries for one subscriber. A slow subscriber never blocks others. If it has a persistent
//! session, it falls behind in the log. Otherwise it is disconnected, so that it never misses messages silently.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use frontend::budget::Permit;
use parking_lot::Mutex;
use protocol::message::{Record, SYS_COMPRESSED};
use protocol::mqtt::Location;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::Mqtt;
use super::mapping::Content;
use super::popped::Popped;
use crate::Protocol;

/// A subscriber that lags by less than this is not considered slow, however large the burst.
pub const LAG_GRACE_PERIOD: Duration = Duration::from_secs(1);
/// A catch-up read fills an outbox up to this size, which is about that of its response.
const CATCH_UP_BYTES: usize = 1 << 20;
/// Capacity that an empty queue retains.
const IDLE_CAPACITY: usize = 16;

/// A message shared by all its subscribers.
pub struct Message {
    pub content: Content,
    /// Where it is stored.
    pub broker: Arc<str>,
    pub location: Location,
    pub read_at: Instant,
    pub _permit: Permit,
}

pub struct Delivery {
    pub message: Arc<Message>,
    pub qos: u8,
    pub retain: bool,
    pub subscription_ids: Vec<u32>,
    pub source: Source,
}

pub enum Source {
    /// The log of the broker group with this index in the hub.
    Log(usize),
    /// A retained message for a new subscription.
    Retained,
    /// A delivery of the session's previous connection.
    Repeated,
    Shared(Box<Popped>),
}

#[derive(Default)]
pub struct Outbox {
    pub client_id: Arc<str>,
    /// Notified when the queue becomes non-empty or has overflowed.
    pub changed: Notify,
    queue: Mutex<Queue>,
    was_truncated: AtomicBool,
}

#[derive(Default)]
struct Queue {
    deliveries: VecDeque<Delivery>,
    bytes: usize,
    /// Whether the subscriber falls behind instead of being disconnected.
    may_pause: bool,
    /// Whether a cursor waits for the queue to drain.
    is_paused: bool,
    has_overflowed: bool,
}

impl Message {
    /// Builds the message of a record, which is given with its bytes, for some number of deliveries. Reports a damaged one.
    pub fn read(
        mqtt: &Mqtt,
        broker: &Arc<str>,
        (record, bytes): (&Record<'_>, &[u8]),
        (name, is_repeat): (&str, bool),
        deliveries: usize,
    ) -> Option<Arc<Message>> {
        let location = Location { offset: record.physical_offset as u64, size: record.total_size as u32 };
        let Some(payload) = payload(record, bytes) else {
            let details =
                format_args!("to deliver the damaged message at offset {} of {broker}", location.offset);
            mqtt.gateway.counters(Protocol::Mqtt).record_rejection("unreadable", details);
            return None;
        };
        let content = Content::new(name, record.properties, payload, is_repeat);
        let _permit = mqtt.queued.force_acquire(content.size() + deliveries * size_of::<Delivery>());
        Some(Arc::new(Message {
            content,
            broker: broker.clone(),
            location,
            read_at: Instant::now(),
            _permit,
        }))
    }

    /// Returns the payload. It counts against the budget until it is written.
    pub fn payload(self: &Arc<Self>) -> Bytes {
        struct Owner(Arc<Message>);
        impl AsRef<[u8]> for Owner {
            fn as_ref(&self) -> &[u8] {
                &self.0.content.payload
            }
        }
        Bytes::from_owner(Owner(self.clone()))
    }
}

/// Returns a copy of the body, so that one queued message does not keep the broker's whole response in memory.
fn payload(record: &Record<'_>, bytes: &[u8]) -> Option<Bytes> {
    if record.sys_flag & SYS_COMPRESSED != 0 {
        let decoded = client::message::read_records(bytes, "").messages.pop()?;
        return decoded.damage.is_none().then_some(decoded.body);
    }
    // Java brokers store no checksum with the messages of a batch.
    (record.body_crc == 0 || record.intact()).then(|| Bytes::copy_from_slice(record.body))
}

impl Outbox {
    pub fn new(client_id: Arc<str>) -> Arc<Outbox> {
        Arc::new(Outbox { client_id, ..Outbox::default() })
    }

    /// Sets whether the subscriber falls behind instead of overflowing. Returns false if it has overflowed.
    pub fn set_may_pause(&self, may_pause: bool) -> bool {
        let mut queue = self.queue.lock();
        queue.may_pause = may_pause;
        !queue.has_overflowed
    }

    /// Adds a delivery from the log. Returns false if the subscriber must read it again when the queue has drained.
    pub fn offer(&self, delivery: Delivery, limit: usize, is_live: bool) -> bool {
        let mut queue = self.queue.lock();
        if queue.may_pause || !is_live {
            // Half, so that a queue which may no longer pause does not overflow at once.
            if queue.bytes > (limit / 2).min(if is_live { usize::MAX } else { CATCH_UP_BYTES }) {
                queue.is_paused = true;
                return false;
            }
        } else {
            queue.enforce_limit(limit, delivery.message.read_at);
        }
        self.add(&mut queue, delivery);
        true
    }

    /// Adds a delivery whose reader has a limit of its own.
    pub fn push(&self, delivery: Delivery) {
        self.add(&mut self.queue.lock(), delivery);
    }

    /// Returns the next delivery if it meets a condition.
    pub fn pop_if(&self, condition: impl FnOnce(&Delivery) -> bool) -> Option<Delivery> {
        let mut queue = self.queue.lock();
        let delivery = queue.deliveries.pop_front_if(|next| condition(next))?;
        queue.bytes -= delivery.message.content.size();
        if queue.deliveries.is_empty() {
            queue.deliveries.shrink_to(IDLE_CAPACITY);
        }
        Some(delivery)
    }

    /// Returns whether the queue has drained since a cursor began to wait for that.
    pub fn take_drained(&self) -> bool {
        let mut queue = self.queue.lock();
        queue.deliveries.is_empty() && std::mem::take(&mut queue.is_paused)
    }

    /// Returns the offset of the first delivery from a broker group's log.
    pub fn first_offset(&self, group: usize) -> Option<u64> {
        let queue = self.queue.lock();
        let first = queue
            .deliveries
            .iter()
            .find(|delivery| matches!(delivery.source, Source::Log(from) if from == group));
        first.map(|delivery| delivery.message.location.offset)
    }

    /// Discards the deliveries that a broker group's log has lost from an offset on.
    pub fn on_truncated(&self, group: usize, from: u64) {
        let is_lost = |delivery: &Delivery| {
            matches!(delivery.source, Source::Log(of) if of == group)
                && delivery.message.location.offset >= from
        };

        let mut queue = self.queue.lock();
        queue.deliveries.retain(|delivery| !is_lost(delivery));
        queue.bytes = queue.deliveries.iter().map(|delivery| delivery.message.content.size()).sum();
        self.was_truncated.store(true, Relaxed);
        self.changed.notify_one();
    }

    /// Returns whether a log was truncated since the last call.
    pub fn take_truncated(&self) -> bool {
        self.was_truncated.load(Relaxed) && self.was_truncated.swap(false, Relaxed)
    }

    /// Discards all deliveries. Those of shared subscriptions go to other subscribers.
    pub fn clear_and_pause(&self) {
        let mut queue = self.queue.lock();
        (queue.deliveries, queue.bytes, queue.is_paused) = (VecDeque::new(), 0, true);
    }

    /// Handles a queue that exceeds the limit and whose oldest message is older than `LAG_GRACE_PERIOD`. Returns true
    /// if the subscriber may pause, and must then be rewound. Otherwise the queue is discarded and marked as overflowed.
    pub fn enforce_limit(&self, limit: usize, now: Instant) -> bool {
        let mut queue = self.queue.lock();
        if !queue.may_pause {
            queue.enforce_limit(limit, now);
        }
        queue.is_over(limit, now)
    }

    pub fn is_empty(&self) -> bool {
        self.queue.lock().deliveries.is_empty()
    }

    fn add(&self, queue: &mut Queue, delivery: Delivery) {
        if queue.deliveries.is_empty() {
            self.changed.notify_one();
        }
        if !queue.has_overflowed {
            queue.bytes += delivery.message.content.size();
            queue.deliveries.push_back(delivery);
        }
    }
}

impl Queue {
    fn is_over(&self, limit: usize, now: Instant) -> bool {
        self.bytes > limit
            && self.deliveries.front().is_some_and(|oldest| now - oldest.message.read_at > LAG_GRACE_PERIOD)
    }

    fn enforce_limit(&mut self, limit: usize, now: Instant) {
        if self.is_over(limit, now) {
            *self = Queue { has_overflowed: true, ..Queue::default() };
        }
    }
}

#[cfg(test)]
mod tests {
    use frontend::budget::Budget;

    use super::*;

    #[test]
    fn only_a_large_and_old_backlog_overflows_and_later_messages_are_dropped() {
        let (outbox, budget, start) = (Outbox::new("a".into()), Budget::new("", 0), Instant::now());
        let steps = [(0, 0, 1), (1, 0, 2), (60, 1 << 20, 3), (60, 0, 0), (60, 1 << 20, 0)];
        for (seconds, limit, used) in steps {
            let (content, broker, location) = Default::default();
            let read_at = start + Duration::from_secs(seconds);
            let message =
                Arc::new(Message { content, broker, location, read_at, _permit: budget.force_acquire(1) });
            let delivery = Delivery {
                message,
                qos: 0,
                retain: false,
                subscription_ids: Vec::new(),
                source: Source::Log(0),
            };
            assert!(outbox.offer(delivery, limit, true));
            assert_eq!((budget.used(), outbox.set_may_pause(false)), (used, used > 0));
        }
    }
}
