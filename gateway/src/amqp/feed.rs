//! Buffer of one subscription between the brokers and this gateway's consumers, which get messages round-robin. Readers
//! fetch only as many messages as consumers have capacity for. A released message returns to its original position, so
//! the next consumer gets it immediately and in order.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use frontend::budget::Permit;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::in_flight::InFlightGuard;
use super::terminus::Subscription;

/// How long buffered messages wait for a consumer before they are released to the broker.
const LINGER: Duration = Duration::from_secs(1);

pub struct Feed {
    pub subscription: Subscription,
    pub demand: watch::Sender<Demand>,
    /// Serializes fetches; otherwise every reader would fetch the whole demand.
    pub fetch_lock: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

#[derive(Clone, Copy, Default, PartialEq)]
pub struct Demand {
    pub messages: usize,
    /// Incremented each time a consumer requests an immediate check for messages.
    pub probe: u64,
    pub is_closed: bool,
}

pub struct Message {
    /// Sequence number in the feed.
    pub number: u64,
    pub record: Vec<u8>,
    pub _bytes: Permit,
    /// `None` for a non-durable, unshared subscription. Brokers do not track its deliveries, so `failures` counts the
    /// failed ones.
    pub guard: Option<InFlightGuard>,
    pub failures: u32,
}

/// A consumer's registration with a feed. Dropping it unregisters the consumer.
pub struct FeedReceiver {
    pub feed: Arc<Feed>,
    id: u64,
}

#[derive(Default)]
struct State {
    demand: Demand,
    ready: BTreeMap<u64, Message>,
    /// Since when no consumer has taken a message from `ready`.
    idle_since: Option<Instant>,
    inboxes: BTreeMap<u64, Inbox>,
    /// Ids of the inboxes with free capacity, longest waiting first.
    waiting_inboxes: VecDeque<u64>,
    /// For each reader, the last probe after which it found nothing.
    empty_at: Vec<u64>,
    last_number: u64,
}

struct Inbox {
    messages: BTreeMap<u64, Message>,
    /// How many more messages the consumer accepts.
    free_capacity: usize,
    wake: Arc<Notify>,
}

impl Feed {
    pub fn new(subscription: Subscription) -> Arc<Feed> {
        let (demand, fetch_lock, state) = Default::default();
        Arc::new(Feed { subscription, demand, fetch_lock, state })
    }

    pub fn add_receiver(self: &Arc<Self>, wake: Arc<Notify>) -> FeedReceiver {
        let mut state = self.state.lock();
        let id = state.next_number();
        state.inboxes.insert(id, Inbox { messages: BTreeMap::new(), free_capacity: 0, wake });
        FeedReceiver { feed: self.clone(), id }
    }

    pub fn has_receivers(&self) -> bool {
        !self.state.lock().inboxes.is_empty()
    }

    /// Returns the number of a new reader.
    pub fn add_reader(&self) -> usize {
        let mut state = self.state.lock();
        state.empty_at.push(0);
        state.empty_at.len() - 1
    }

    pub fn on_fetched(&self, messages: Vec<Message>) {
        self.change(|state| {
            for message in messages {
                let number = state.next_number();
                state.ready.insert(number, Message { number, ..message });
            }
        });
    }

    pub fn on_empty(&self, reader: usize, probe: u64) {
        let mut state = self.state.lock();
        if std::mem::replace(&mut state.empty_at[reader], probe) < probe {
            state.inboxes.values().for_each(|inbox| inbox.wake.notify_one());
        }
    }

    pub fn requeue(&self, message: Message) {
        self.change(|state| state.ready.insert(message.number, message));
    }

    /// Makes all readers poll immediately and returns the probe number; see [`FeedReceiver::is_drained`].
    pub fn probe(&self) -> u64 {
        self.change(|state| {
            state.demand.probe += 1;
            state.demand.probe
        })
    }

    /// Releases messages that have waited for `LINGER`, so that other gateways' consumers can get them.
    pub fn release_idle(&self, now: Instant) {
        let mut state = self.state.lock();
        if !state.ready.is_empty() && now >= *state.idle_since.get_or_insert(now) + LINGER {
            state.ready.retain(|_, message| message.guard.is_none());
            state.idle_since = None;
        }
    }

    pub fn end(&self) {
        self.change(|state| state.demand.is_closed = true);
    }

    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let result = change(&mut state);
        state.dispatch();
        self.demand.send_if_modified(|demand| std::mem::replace(demand, state.demand) != state.demand);
        result
    }
}

impl State {
    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    fn dispatch(&mut self) {
        if self.demand.is_closed {
            self.ready.clear();
        }
        while !self.ready.is_empty()
            && let Some(id) = self.waiting_inboxes.pop_front()
            && let Some(inbox) = self.inboxes.get_mut(&id)
        {
            inbox.messages.extend(self.ready.pop_first());
            inbox.free_capacity -= 1;
            inbox.wake.notify_one();
            self.waiting_inboxes.extend((inbox.free_capacity > 0).then_some(id));
            self.demand.messages -= 1;
            self.idle_since = None;
        }
    }
}

impl FeedReceiver {
    /// Sets how many messages the consumer currently accepts. Any excess in its inbox goes to other consumers.
    pub fn set_demand(&self, messages: usize) {
        self.feed.change(|state| {
            let Some(inbox) = state.inboxes.get_mut(&self.id) else { return };
            while inbox.messages.len() > messages {
                state.ready.extend(inbox.messages.pop_last());
            }
            let before = std::mem::replace(&mut inbox.free_capacity, messages - inbox.messages.len());
            state.demand.messages = state.demand.messages + inbox.free_capacity - before;
            match (before, inbox.free_capacity) {
                (0, 1..) => state.waiting_inboxes.push_back(self.id),
                (1.., 0) => state.waiting_inboxes.retain(|id| *id != self.id),
                _ => {}
            }
        });
    }

    pub fn take(&self) -> Option<Message> {
        Some(self.feed.state.lock().inboxes.get_mut(&self.id)?.messages.pop_first()?.1)
    }

    /// Returns whether the inbox is empty and every reader has found nothing since `probe`.
    pub fn is_drained(&self, probe: u64) -> bool {
        let state = self.feed.state.lock();
        state.inboxes[&self.id].messages.is_empty() && state.empty_at.iter().all(|at| *at >= probe)
    }
}

impl Drop for FeedReceiver {
    fn drop(&mut self) {
        self.set_demand(0);
        self.feed.state.lock().inboxes.remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use frontend::budget::Budget;

    use super::*;
    use crate::amqp::terminus::Kind;

    #[test]
    fn dispatch_is_round_robin_and_released_messages_keep_their_position() {
        let (topic, group, selector) = Default::default();
        let feed = Feed::new(Subscription { kind: Kind::Queue, topic, group, selector });
        let [one, other] = [(); 2].map(|()| feed.add_receiver(Arc::default()));
        one.set_demand(3);
        other.set_demand(3);
        let message = |name| Message {
            number: 0,
            record: vec![name],
            _bytes: Budget::new("", 1).force_acquire(0),
            guard: None,
            failures: 0,
        };
        feed.on_fetched(b"abcd".map(message).into());
        let taken = other.take().unwrap();
        assert_eq!((&taken.record[..], feed.demand.borrow().messages), (&b"b"[..], 2));
        drop(other);
        feed.requeue(taken);
        one.set_demand(4);
        assert_eq!(Vec::from_iter(std::iter::from_fn(|| Some(one.take()?.record[0]))), b"abcd");
    }
}
