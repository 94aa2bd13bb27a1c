//! Decides which consumer gets which message of a feed, and when messages go back to the brokers. No I/O.
//!
//! - Messages go round-robin to the consumers that have capacity.
//! - A message group stays with its consumer until all of its delivered messages are settled. None of its messages
//!   overtakes another.
//! - With one consumer, no message without a group overtakes a failed one that waits for its redelivery.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use frontend::now_ms;
use frontend::receipt::record_at;
use tokio::sync::Notify;

use super::{Demand, Message, hash};
use crate::amqp::message::Stored;
use crate::amqp::selector::Selector;
use crate::in_flight::Location;

/// How long buffered messages wait for a consumer before they are released to the broker.
const LINGER: Duration = Duration::from_secs(1);
/// The same for messages that the only consumer has rolled back, which it expects in order even if it works slowly.
const LINGER_AFTER_FAILURE: Duration = Duration::from_secs(30);
/// Fetching pauses while this many messages, or bytes, wait although a consumer has capacity.
pub const MAX_SKIPPED: usize = 1000;
const MAX_SKIPPED_BYTES: usize = 4 << 20;
/// How many messages a consumer can declare undeliverable to itself.
pub const MAX_REFUSED: usize = 1000;

#[derive(Default)]
pub struct State {
    pub demand: Demand,
    pub ready: BTreeMap<u64, Message>,
    pub inboxes: BTreeMap<u64, Inbox>,
    /// For each reader, the last probe after which it found nothing.
    pub empty_at: Vec<u64>,
    /// Whether fetching pauses although a consumer has capacity.
    pub is_stalled: bool,
    /// When the next failed message that a consumer waits for is due.
    pub next_retry: Option<Instant>,
    /// The message at which dispatch has stopped because its record must be read again.
    missing: Option<u64>,
    /// The free capacity of all inboxes.
    capacity: usize,
    /// Ids of the inboxes with free capacity, longest waiting first.
    waiting_inboxes: VecDeque<u64>,
    /// The claim on each message group; see [`Message::claim`].
    claims: HashMap<u64, Weak<Claim>>,
    /// Since when no consumer has taken a message from `ready`.
    idle_since: Option<Instant>,
    refused_released_at: Option<Instant>,
    last_number: u64,
}

/// The consumer that a message group stays with.
pub struct Claim {
    inbox: u64,
    /// The session's next consumer inherits the claim. `JmsTemplate` opens one for each receive of a transaction.
    session: Option<u64>,
}

pub struct Inbox {
    /// Identifies the consumer's AMQP session.
    pub session: Option<u64>,
    pub messages: BTreeMap<u64, Message>,
    /// How many more messages the consumer accepts.
    free_capacity: usize,
    selector: Selector,
    /// The ids of the messages that the consumer must not get again.
    refused: HashSet<u64>,
    wake: Arc<Notify>,
}

impl State {
    pub fn add_inbox(&mut self, wake: Arc<Notify>, selector: Selector) -> u64 {
        let (session, messages, refused) = Default::default();
        self.last_number += 1;
        self.inboxes
            .insert(self.last_number, Inbox { session, messages, free_capacity: 0, selector, refused, wake });
        self.last_number
    }

    pub fn add(&mut self, messages: Vec<Message>, epoch: u64) {
        for message in messages {
            if message.group.is_none() || epoch == self.demand.epoch {
                self.last_number += 1;
                self.requeue(Message { number: self.last_number, ..message });
            }
        }
    }

    pub fn requeue(&mut self, message: Message) {
        self.ready.insert(message.number, Message { claim: None, ..message });
    }

    pub fn refuse(&mut self, inbox: u64, message: u64) -> bool {
        let Some(Inbox { refused, .. }) = self.inboxes.get_mut(&inbox) else { return true };
        let has_room = refused.len() < MAX_REFUSED;
        refused.extend(has_room.then_some(message));
        has_room
    }

    pub fn set_capacity(&mut self, id: u64, messages: usize) {
        let Some(inbox) = self.inboxes.get_mut(&id) else { return };
        while inbox.messages.len() > messages
            && let Some((number, message)) = inbox.messages.pop_last()
        {
            self.ready.insert(number, Message { claim: None, ..message });
        }
        let before = std::mem::replace(&mut inbox.free_capacity, messages - inbox.messages.len());
        self.capacity = self.capacity + inbox.free_capacity - before;
        match (before, inbox.free_capacity) {
            (0, 1..) => self.waiting_inboxes.push_back(id),
            (1.., 0) => self.waiting_inboxes.retain(|other| *other != id),
            _ => {}
        }
    }

    pub fn missing_records(&self, max: usize) -> Vec<(u64, Location)> {
        let Some(first) = self.missing else { return Vec::new() };
        let missing = self.ready.range(first..).take(max).filter(|(_, message)| message.record.is_empty());
        missing
            .filter_map(|(number, message)| Some((*number, message.guard.as_ref()?.location.clone())))
            .collect()
    }

    pub fn wake_all(&self) {
        self.inboxes.values().for_each(|inbox| inbox.wake.notify_one());
    }

    /// Moves messages to inboxes, and updates the demand.
    pub fn dispatch(&mut self, now: Instant) {
        if self.demand.is_closed {
            self.ready.clear();
        }
        let before = (std::mem::take(&mut self.is_stalled), self.next_retry.take());
        let was_missing = self.missing.take().is_some();
        let (mut next, mut skipped, mut skipped_bytes, mut skipped_groups) = (0, 0, 0, HashSet::new());
        while !self.waiting_inboxes.is_empty()
            && let Some((&number, message)) = self.ready.range(next..).next()
        {
            next = number + 1;
            let (group, size) = (message.group, message.record.len());
            let retry_at = message.retry_at.filter(|at| now < *at);
            self.next_retry = self.next_retry.into_iter().chain(retry_at).min();
            if retry_at.is_some() && group.is_none() && self.inboxes.len() == 1 {
                self.is_stalled = true;
                break;
            }
            let must_wait = retry_at.is_some() || group.is_some_and(|group| skipped_groups.contains(&group));
            match if must_wait { None } else { self.choose(number) } {
                Some(_) if size == 0 => {
                    self.missing = Some(number);
                    break;
                }
                Some(position) => self.assign(number, position),
                None => {
                    // A selector may pick a later message of a message group.
                    let is_unselected = !self.ready[&number].unselected_by.is_empty();
                    skipped_groups.extend(group.filter(|_| must_wait || !is_unselected));
                    (skipped, skipped_bytes) = (skipped + 1, skipped_bytes + size);
                }
            }
        }
        self.is_stalled |=
            self.missing.is_none() && (skipped >= MAX_SKIPPED || skipped_bytes >= MAX_SKIPPED_BYTES);
        self.demand.messages = if self.is_stalled { 0 } else { self.capacity };
        self.demand.probe += u64::from(self.missing.is_some() && !was_missing);
        if (self.is_stalled, self.next_retry) != before && (self.is_stalled || self.next_retry.is_some()) {
            self.wake_all();
        }
    }

    pub fn release_idle(&mut self, now: Instant) {
        self.claims.retain(|_, claim| claim.strong_count() > 0);
        self.release_refused(now);
        let is_expired =
            |record: &[u8]| record_at(record, 0).is_ok_and(|record| Stored::new(record).is_expired(now_ms()));
        self.ready.retain(|_, message| message.unselected_by.is_empty() || !is_expired(&message.record));
        let is_awaited = self.inboxes.len() == 1 && self.ready.values().any(|message| message.failures > 0);
        let linger = if is_awaited { LINGER_AFTER_FAILURE } else { LINGER };
        if self.ready.is_empty() || self.ready.values().any(|message| message.retry_at > Some(now)) {
            self.idle_since = None;
        } else if now >= *self.idle_since.get_or_insert(now) + linger {
            // While a consumer here works on a message group, the brokers keep its queue from other gateways anyway.
            let keeps_groups = !self.claims.is_empty();
            let is_kept =
                |message: &Message| message.guard.is_none() || (keeps_groups && message.group.is_some());
            if self.ready.values().any(|message| message.group.is_some() && !is_kept(message)) {
                self.demand.epoch += 1;
                self.demand.probe += 1;
            }
            self.ready.retain(|_, message| is_kept(message));
            self.idle_since = None;
        }
    }

    /// Releases the messages that all consumers here have refused, even while those consumers take others.
    fn release_refused(&mut self, now: Instant) {
        if self.inboxes.is_empty() || self.refused_released_at.is_some_and(|at| now < at + LINGER) {
            return;
        }
        self.refused_released_at = Some(now);
        self.ready.retain(|_, message| {
            let is_refused = self.inboxes.values().all(|inbox| inbox.refused.contains(&message.id));
            !is_refused || message.guard.is_none() || message.group.is_some()
        });
    }

    /// Returns the position in `waiting_inboxes` of the inbox that gets a message.
    fn choose(&mut self, number: u64) -> Option<usize> {
        let (message, inboxes) = (self.ready.get_mut(&number)?, &self.inboxes);
        let group = message.group;
        let owner = group.and_then(|group| self.claims.get(&group)?.upgrade());
        let mut willing = self.waiting_inboxes.iter().enumerate().filter(|(_, id)| {
            let is_own = |claim: &Claim| {
                if inboxes.contains_key(&claim.inbox) {
                    claim.inbox == **id
                } else {
                    claim.session.is_some() && claim.session == inboxes[*id].session
                }
            };
            owner.as_deref().is_none_or(is_own) && accepts(inboxes, **id, message)
        });
        let chosen = match group {
            // Rendezvous hashing returns a group to the same consumer without remembering it.
            Some(group) => willing.max_by_key(|(_, id)| hash((group, **id))),
            None => willing.next(),
        };
        chosen.map(|(position, _)| position)
    }

    fn assign(&mut self, number: u64, position: usize) {
        let id = self.waiting_inboxes.remove(position).expect("the inbox was chosen from these");
        let inbox = self.inboxes.get_mut(&id).expect("an inbox has no capacity when it is removed");
        let mut message = self.ready.remove(&number).expect("the message was taken from these");
        message.claim = message.group.map(|group| {
            let known = self.claims.entry(group).or_default();
            let claim =
                known.upgrade().unwrap_or_else(|| Arc::new(Claim { inbox: id, session: inbox.session }));
            *known = Arc::downgrade(&claim);
            claim
        });
        inbox.messages.insert(number, message);
        inbox.free_capacity -= 1;
        inbox.wake.notify_one();
        self.waiting_inboxes.extend((inbox.free_capacity > 0).then_some(id));
        self.capacity -= 1;
        self.idle_since = None;
    }
}

/// Returns whether an inbox takes a message. A selector is evaluated once per message.
fn accepts(inboxes: &BTreeMap<u64, Inbox>, id: u64, message: &mut Message) -> bool {
    let Inbox { selector, refused, .. } = &inboxes[&id];
    if refused.contains(&message.id) || message.unselected_by.contains(&id) {
        return false;
    }
    // Any consumer discards an expired message, which would otherwise stay for ever.
    let is_selected = |stored: Stored<'_>| stored.is_expired(now_ms()) || stored.is_selected(selector);
    if selector.text().is_empty() || record_at(&message.record, 0).map(Stored::new).is_ok_and(is_selected) {
        return true;
    }
    message.unselected_by.retain(|other| inboxes.contains_key(other));
    message.unselected_by.push(id);
    false
}
