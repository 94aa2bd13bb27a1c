//! A consumer link: flow control between the subscription's message buffer (its [`Feed`]) and the client, and handling
//! of delivery outcomes.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use frontend::budget::{Budget, Permit};
use frontend::now_ms;
use frontend::receipt::record_at;
use frontend::throttle::Throttle;
use protocol::message::SYS_COMPRESSED;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::Amqp;
use super::endpoint::{Endpoint, LinkId, Modification, Outcome};
use super::error::Condition;
use super::feed::{Feed, FeedReceiver, Message};
use super::message::{MAX_ADDED_ANNOTATIONS, Stored, merge_maps};
use crate::Protocol;

/// Initial window for slow start, because `JmsTemplate` requests 1,000 messages to read one. The window doubles after
/// it has been full for `GROW_AFTER`.
const INITIAL_WINDOW: usize = 4;
const GROW_AFTER: Duration = Duration::from_millis(100);
/// Delivery pauses while this many bytes wait to be written.
const MAX_OUTPUT: usize = 64 << 10;
const MAX_INBOX: usize = 64;
/// How long a consumer pauses while its user's share of memory is exhausted.
const MEMORY_PAUSE: Duration = Duration::from_millis(100);
/// Maximum unsettled bytes that a link keeps a copy of. A message without a copy is read again for its redelivery.
const MAX_COPIES: usize = 1 << 20;

pub struct Consumer {
    pub receiver: FeedReceiver,
    /// When the window grows.
    due: Option<Instant>,
    /// Maximum demand. It starts again at 1 after a pause, so that a fetch does not overdraw a quota by much.
    batch: usize,
    /// The connection's part of `maxBufferedBytes`.
    bytes: Arc<Budget>,
    amqp: Arc<Amqp>,
    window: usize,
    unsettled: Arc<Budget>,
    copies: Arc<Budget>,
    probe: u64,
    /// Whether the current drain has delivered nothing yet. It may exceed the window by one message, or `receiveNoWait`
    /// would miss it.
    may_exceed_window: bool,
}

/// A message that was delivered to a client and is not yet settled.
pub struct Unsettled {
    message: Message,
    feed: Arc<Feed>,
    /// The id of its [`FeedReceiver`].
    receiver: u64,
    _permits: [Permit; 2],
}

impl Consumer {
    pub fn new(amqp: Arc<Amqp>, bytes: Arc<Budget>, receiver: FeedReceiver) -> Consumer {
        amqp.gateway.counters(Protocol::Amqp).subscriptions.fetch_add(1, Relaxed);
        let unsettled = Budget::new("amqpMaxUnsettled", amqp.gateway.config.amqp_max_unsettled);
        let copies = Budget::new("amqpMaxUnsettledBytes", amqp.gateway.config.amqp_max_unsettled_bytes);
        let probe = receiver.feed.probe();
        Consumer {
            receiver,
            due: None,
            batch: MAX_INBOX,
            bytes,
            amqp,
            window: INITIAL_WINDOW,
            unsettled,
            copies,
            probe,
            may_exceed_window: false,
        }
    }

    pub fn on_drain(&mut self) {
        (self.probe, self.may_exceed_window) = (self.receiver.feed.probe(), true);
    }

    /// Delivers available messages and reports the remaining capacity to the feed. Returns when to call this again even
    /// without an event.
    pub fn pump(
        &mut self,
        endpoint: &mut Endpoint<Unsettled>,
        link: LinkId,
        throttle: &Throttle,
        now: Instant,
    ) -> Option<Instant> {
        if self.due.take_if(|due| *due <= now).is_some() {
            self.window = self.window.saturating_mul(2);
        }
        let wanted = |consumer: &Consumer, endpoint: &Endpoint<Unsettled>| match endpoint.output.len() {
            ..MAX_OUTPUT => consumer.free_capacity().min(endpoint.credit(link) as usize).min(MAX_INBOX),
            _ => 0,
        };
        let has_memory = !self.bytes.is_share_exhausted() && !endpoint.budget.is_share_exhausted();
        while has_memory
            && wanted(self, endpoint) > 0
            && let Some(message) = self.receiver.take()
        {
            throttle.on_delivered(message.record.len());
            self.deliver(endpoint, link, message);
            self.batch = MAX_INBOX.min(self.batch + 1);
        }
        // A quota withholds demand and not fetched messages, so the others stay available to the rest of the group.
        let paused_until =
            if has_memory { throttle.receive_paused_until() } else { Some(now + MEMORY_PAUSE) };
        self.batch = if paused_until.is_some() { 0 } else { self.batch.max(1) };
        let next_retry = self.receiver.set_demand(wanted(self, endpoint).min(self.batch));
        let is_full = self.free_capacity() == 0;
        if is_full && endpoint.credit(link) > 0 {
            self.due.get_or_insert(now + GROW_AFTER);
        }
        if endpoint.is_draining(link)
            && (is_full
                || paused_until.is_some()
                || (wanted(self, endpoint) > 0 && self.receiver.is_drained(self.probe)))
        {
            endpoint.drained(link);
            self.receiver.set_demand(0);
        }
        self.due.into_iter().chain(paused_until).chain(next_retry.map(Instant::from_std)).min()
    }

    fn free_capacity(&self) -> usize {
        let (config, used) = (&self.amqp.gateway.config, self.unsettled.used());
        let window = if self.is_memory_low() { INITIAL_WINDOW } else { self.window };
        let limit = window.max(used + usize::from(self.may_exceed_window)).min(config.amqp_max_unsettled);
        if self.copies.used() < config.amqp_max_unsettled_bytes { limit.saturating_sub(used) } else { 0 }
    }

    /// Returns whether memory is low. Consumers that retain unsettled messages then get no more, which leaves memory
    /// for active ones.
    fn is_memory_low(&self) -> bool {
        self.amqp.bytes.used() > self.amqp.gateway.config.max_buffered_bytes / 4
    }

    fn deliver(&mut self, endpoint: &mut Endpoint<Unsettled>, link: LinkId, mut message: Message) {
        let payload = match self.encode(&message) {
            Ok(payload) => payload,
            Err(outcome) => return drop(message.guard.map(|guard| guard.settle(outcome))),
        };
        if let Some(limit) = endpoint.max_message_size(link).filter(|limit| payload.len() > *limit) {
            let error = Condition::TooLarge.error(format_args!(
                "the next message has {} bytes, and the max-message-size of this link is {limit}",
                payload.len()
            ));
            self.amqp
                .gateway
                .counters(Protocol::Amqp)
                .record_rejection("message-size-exceeded", format_args!("{}", error.description));
            self.receiver.feed.requeue(message);
            return endpoint.detach(link, Some(&error));
        }
        // If reading a message again fails, it loses its position, which a message of a group must not.
        if message.guard.is_some()
            && message.group.is_none()
            && (self.copies.used() + message.record.len() > MAX_COPIES || self.is_memory_low())
        {
            (message.record, message.bytes) = (Vec::new(), self.amqp.bytes.force_acquire(0));
        }
        let permits = [self.unsettled.force_acquire(1), self.copies.force_acquire(message.record.len())];
        endpoint.transfer(
            link,
            payload,
            Unsettled {
                message,
                feed: self.receiver.feed.clone(),
                receiver: self.receiver.id,
                _permits: permits,
            },
        );
        self.amqp.gateway.counters(Protocol::Amqp).messages_out.fetch_add(1, Relaxed);
        self.may_exceed_window = false;
    }

    /// Encodes a message for delivery. For an expired or corrupt message, returns the outcome to settle it with.
    fn encode(&self, message: &Message) -> Result<Vec<u8>, Outcome> {
        let record = record_at(&message.record, 0).map_err(|_| Outcome::Rejected)?;
        let (stored, now_ms) = (Stored::new(record), now_ms());
        let annotations = message.annotations.as_ref().map(|(map, _)| &map[..]);
        let encode = |body: &[u8]| {
            stored.encode(body, message.prior_failures.saturating_add(message.failures), annotations, now_ms)
        };
        if stored.is_expired(now_ms) {
            self.amqp.expired.fetch_add(1, Relaxed);
            return Err(Outcome::Accepted);
        }
        // Java brokers store no checksum with the messages of a batch.
        if record.sys_flag & SYS_COMPRESSED == 0 && (record.body_crc == 0 || record.intact()) {
            return Ok(encode(record.body));
        }
        let decoded =
            client::message::read_records(&message.record, "").messages.pop().ok_or(Outcome::Rejected)?;
        let Some(damage) = decoded.damage else {
            return Ok(encode(&decoded.body));
        };
        let details = format_args!("to deliver message {} of {}: {damage}", decoded.id, decoded.topic);
        self.amqp.gateway.counters(Protocol::Amqp).record_rejection("damaged", details);
        Err(Outcome::Rejected)
    }
}

impl Drop for Consumer {
    fn drop(&mut self) {
        self.amqp.gateway.counters(Protocol::Amqp).subscriptions.fetch_sub(1, Relaxed);
    }
}

impl Unsettled {
    /// Applies a consumer's modification. Returns the outcome to settle the message with.
    pub fn modify(&mut self, modification: Modification, outcome: Outcome, bytes: &Arc<Budget>) -> Outcome {
        let Unsettled { message, feed, .. } = self;
        if let Some(added) = modification.annotations {
            let merged = message.annotations.as_ref().map(|(earlier, _)| merge_maps(earlier, &added));
            let map =
                merged.filter(|map| map.len() <= MAX_ADDED_ANNOTATIONS).unwrap_or_else(|| added.to_vec());
            let permit = bytes.force_acquire(map.len());
            message.annotations = Some((map, permit));
        }
        let has_no_other_consumer = || message.guard.is_none() && feed.receivers() <= 1;
        if modification.is_undeliverable_here
            && (has_no_other_consumer() || !feed.refuse(self.receiver, message))
        {
            return Outcome::Rejected;
        }
        outcome
    }

    /// Applies the outcome. Returns the task that reports it to the broker, if one is needed.
    pub fn settle(self, amqp: &Amqp, mut outcome: Outcome) -> Option<JoinHandle<()>> {
        let Unsettled { mut message, feed, .. } = self;
        amqp.settled[outcome as usize].fetch_add(1, Relaxed);
        if outcome == Outcome::Failed {
            message.failures += 1;
            let mut failures = message.failures;
            if let Some(guard) = &mut message.guard {
                let retry_at = std::time::Instant::now() + amqp.gateway.config.amqp_redelivery_delay;
                guard.on_failed(retry_at);
                (message.retry_at, failures) =
                    (Some(retry_at), failures.saturating_add(message.prior_failures));
            }
            // Several consumers get ungrouped messages in no order, so the broker can redeliver those.
            let stays_here = message.guard.is_none()
                || message.group.is_some()
                || message.annotations.is_some()
                || feed.receivers() <= 1;
            if stays_here && failures <= feed.max_retries.load(Relaxed) {
                outcome = Outcome::Released;
            } else if message.group.is_some() {
                // Brokers redeliver a grouped message without limit.
                outcome = Outcome::Rejected;
            }
        }
        if outcome == Outcome::Released {
            feed.requeue(message);
            return None;
        }
        let (task, is_grouped) =
            (message.guard.take().map(|guard| guard.settle(outcome)), message.group.is_some());
        drop(message);
        if is_grouped {
            feed.on_group_settled();
        }
        task
    }
}
