//! Buffer of one subscription between the brokers and this gateway's consumers. Readers fetch only while consumers have
//! capacity. A returned message keeps its position, so the next consumer gets it in order. [`dispatch`] decides which
//! consumer gets which message.

mod dispatch;
#[cfg(test)]
mod tests;

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::time::Instant;

use frontend::budget::Permit;
use frontend::receipt::record_at;
use parking_lot::Mutex;
use protocol::message::Record;
use protocol::properties::{self, names};
use tokio::sync::{Notify, watch};

use super::selector::Selector;
use super::terminus::Subscription;
use crate::in_flight::{InFlightGuard, Location};
use dispatch::{Claim, State};

/// Retry limit of a subscription without a consumer group. Equals a consumer group's default.
const DEFAULT_MAX_RETRIES: u32 = 18;

pub struct Feed {
    pub subscription: Subscription,
    pub demand: watch::Sender<Demand>,
    /// Serializes fetches; otherwise every reader would fetch the whole demand.
    pub fetch_lock: tokio::sync::Mutex<()>,
    /// How often a message is redelivered before it becomes a dead letter.
    pub max_retries: AtomicU32,
    state: Mutex<State>,
}

#[derive(Clone, Copy, Default, PartialEq)]
pub struct Demand {
    pub messages: usize,
    /// Incremented each time the readers must check for messages immediately.
    pub probe: u64,
    /// Incremented each time messages of message groups go back to the brokers. Those that were fetched for an earlier
    /// epoch would overtake them.
    pub epoch: u64,
    pub is_closed: bool,
}

pub struct Message {
    /// Empty if the copy was dropped to save memory. It is read again if the message is redelivered.
    pub record: Vec<u8>,
    pub bytes: Permit,
    /// `None` if the subscription has no consumer group.
    pub guard: Option<InFlightGuard>,
    /// The failed deliveries that the broker has counted.
    pub prior_failures: u32,
    /// The failed deliveries since the message was fetched.
    pub failures: u32,
    /// When a failed message may be redelivered.
    pub retry_at: Option<Instant>,
    /// The encoded message annotations that consumers have added.
    pub annotations: Option<(Vec<u8>, Permit)>,
    /// Hash of the message group.
    pub group: Option<u64>,
    /// Hash of the message id, which stays the same when the broker redelivers the message.
    pub id: u64,
    /// Sequence number in the feed.
    number: u64,
    /// The inbox that has the message. The message group stays with that inbox while any of its messages has a claim.
    claim: Option<Arc<Claim>>,
    /// The inboxes whose selectors do not match.
    unselected_by: Vec<u64>,
}

/// A consumer's registration with a feed. Dropping it unregisters the consumer.
pub struct FeedReceiver {
    pub feed: Arc<Feed>,
    pub id: u64,
}

impl Message {
    pub fn new(record: &Record<'_>, copy: Vec<u8>, bytes: Permit, guard: Option<InFlightGuard>) -> Message {
        Message {
            record: copy,
            bytes,
            guard,
            prior_failures: record.reconsume_times.max(0) as u32,
            failures: 0,
            retry_at: None,
            annotations: None,
            group: properties::get(record.properties, names::SHARDING_KEY).map(hash),
            id: id_of(record),
            number: 0,
            claim: None,
            unselected_by: Vec::new(),
        }
    }

    /// Orders a message without a message group with the other such messages of its queue.
    pub fn keep_queue_order(&mut self, broker: &str, queue_id: i32) {
        // No message group can have this separator of properties.
        self.group.get_or_insert_with(|| hash(format!("{broker}\u{2}{queue_id}")));
    }
}

impl Feed {
    pub fn new(subscription: Subscription) -> Arc<Feed> {
        let (demand, fetch_lock, state) = Default::default();
        Arc::new(Feed { subscription, demand, fetch_lock, max_retries: DEFAULT_MAX_RETRIES.into(), state })
    }

    pub fn add_receiver(self: &Arc<Self>, wake: Arc<Notify>) -> FeedReceiver {
        self.add_selective_receiver(wake, Selector::default())
    }

    /// Adds a consumer that leaves the messages that `selector` does not match to the others.
    pub fn add_selective_receiver(self: &Arc<Self>, wake: Arc<Notify>, selector: Selector) -> FeedReceiver {
        FeedReceiver { feed: self.clone(), id: self.state.lock().add_inbox(wake, selector) }
    }

    pub fn has_receivers(&self) -> bool {
        self.receivers() > 0
    }

    pub fn receivers(&self) -> usize {
        self.state.lock().inboxes.len()
    }

    /// Returns the number of a new reader.
    pub fn add_reader(&self) -> usize {
        let mut state = self.state.lock();
        state.empty_at.push(0);
        state.empty_at.len() - 1
    }

    /// Adds the messages of a fetch that began in `epoch`.
    pub fn on_fetched(&self, messages: Vec<Message>, epoch: u64) {
        self.change(|state| state.add(messages, epoch));
    }

    pub fn on_empty(&self, reader: usize, probe: u64) {
        let mut state = self.state.lock();
        if std::mem::replace(&mut state.empty_at[reader], probe) < probe {
            state.wake_all();
        }
    }

    /// Returns up to `max` messages whose records must be read again before dispatch can continue.
    pub fn missing_records(&self, max: usize) -> Vec<(u64, Location)> {
        self.state.lock().missing_records(max)
    }

    /// Restores the record of a message. Without one, the message goes back to the broker.
    pub fn on_reloaded(&self, number: u64, record: Option<(Vec<u8>, Permit)>) {
        self.change(|state| match (state.ready.get_mut(&number), record) {
            // After a master has lost the end of its log, another record can be at that offset.
            (Some(message), Some(record))
                if record_at(&record.0, 0).is_ok_and(|read| id_of(&read) == message.id) =>
            {
                (message.record, message.bytes) = record
            }
            (Some(message), _) if message.record.is_empty() => _ = state.ready.remove(&number),
            _ => {}
        });
    }

    pub fn requeue(&self, message: Message) {
        self.change(|state| state.requeue(message));
    }

    /// Lets other consumers take over the message groups whose delivered messages are all settled.
    pub fn on_group_settled(&self) {
        self.change(|_| ());
    }

    /// Keeps a message from the receiver with this id. Returns false if that receiver has refused too many.
    pub fn refuse(&self, receiver: u64, message: &Message) -> bool {
        self.state.lock().refuse(receiver, message.id)
    }

    /// Makes all readers poll immediately and returns the probe number; see [`FeedReceiver::is_drained`].
    pub fn probe(&self) -> u64 {
        self.change(|state| {
            state.demand.probe += 1;
            state.demand.probe
        })
    }

    /// Releases messages that no consumer here takes, so that other gateways' consumers can get them.
    pub fn release_idle(&self, now: Instant) {
        self.change(|state| state.release_idle(now));
    }

    pub fn end(&self) {
        self.change(|state| state.demand.is_closed = true);
    }

    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let result = change(&mut state);
        state.dispatch(Instant::now());
        self.demand.send_if_modified(|demand| std::mem::replace(demand, state.demand) != state.demand);
        result
    }
}

impl FeedReceiver {
    /// Names the consumer's session by any value that is unique in this gateway.
    pub fn set_session(&self, session: impl Hash) {
        self.feed.state.lock().inboxes.entry(self.id).and_modify(|inbox| inbox.session = Some(hash(session)));
    }

    /// Sets how many messages the consumer currently accepts. Any excess in its inbox goes to other consumers. Returns
    /// when to call this again, because a failed message is due.
    pub fn set_demand(&self, messages: usize) -> Option<Instant> {
        self.feed.change(|state| state.set_capacity(self.id, messages));
        self.feed.state.lock().next_retry
    }

    pub fn take(&self) -> Option<Message> {
        Some(self.feed.state.lock().inboxes.get_mut(&self.id)?.messages.pop_first()?.1)
    }

    /// Returns whether the inbox is empty, and every reader has found nothing since `probe` or none may fetch.
    pub fn is_drained(&self, probe: u64) -> bool {
        let state = self.feed.state.lock();
        state.inboxes[&self.id].messages.is_empty()
            && (state.is_stalled || state.empty_at.iter().all(|at| *at >= probe))
    }
}

impl Drop for FeedReceiver {
    fn drop(&mut self) {
        self.feed.change(|state| {
            state.set_capacity(self.id, 0);
            state.inboxes.remove(&self.id);
        });
    }
}

fn id_of(record: &Record<'_>) -> u64 {
    hash((properties::get(record.properties, names::UNIQ_KEY), record.born_timestamp, record.body_crc))
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}
