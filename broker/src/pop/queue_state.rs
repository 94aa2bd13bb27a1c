//! The POP state of one group in one queue: how far it has popped, and which messages are still in flight. Every offset
//! below `next` that is not in flight is done. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use store::time::is_future;

/// One group's progress in one queue.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Share {
    next: u64,
    leases: BTreeMap<u64, Lease>,
    /// Expired messages that are delivered again from this queue, not from a retry topic.
    returned: BTreeSet<u64>,
    /// Attempt id of the orderly pop that got the last batch.
    attempt_id: Option<String>,
    /// `next` at the last [`QueueState::take_delta`], and the offsets below it that have changed since.
    saved_next: u64,
    touched: BTreeSet<u64>,
}

/// A message that was delivered and is not acknowledged yet.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Lease {
    /// Pop time in the only valid receipt handle, in ms since the Unix epoch.
    #[serde(rename = "p")]
    pub popped_ms: i64,
    /// When it becomes visible again; never at `popped_ms`, so the next handle differs.
    #[serde(rename = "u")]
    pub until_ms: i64,
    /// Start of the invisible time, if it differs from `popped_ms`.
    #[serde(rename = "f", skip_serializing_if = "is_default")]
    pub from_ms: Option<i64>,
    /// Number of earlier deliveries of this queue offset.
    #[serde(rename = "a", skip_serializing_if = "is_default")]
    pub attempts: i32,
    /// Whether an orderly pop got it.
    #[serde(rename = "o", skip_serializing_if = "is_default")]
    pub orderly: bool,
    /// Whether its consumer has changed the invisible time.
    #[serde(rename = "c", skip_serializing_if = "is_default")]
    pub changed: bool,
    /// Whether its consumer requested that this delivery not count as an attempt.
    #[serde(rename = "s", skip_serializing_if = "is_default")]
    pub suspended: bool,
    /// Acknowledged before an earlier message of an orderly batch. As in Java, it is done when that message is, and is
    /// otherwise redelivered after it. Never set on the first in-flight message.
    #[serde(rename = "k", skip_serializing_if = "is_default")]
    pub acked: bool,
}

/// The parameters of a pop that affect the POP state.
#[derive(Debug, Clone, Copy)]
pub struct Taker<'a> {
    /// The pop time.
    pub now_ms: i64,
    /// How long its messages stay invisible.
    pub invisible_ms: i64,
    /// Whether the pop is blocked while any message of the queue is invisible.
    pub orderly: bool,
    /// An orderly pop that repeats this id gets the same messages again, so a lost response does not block the queue.
    pub attempt_id: Option<&'a str>,
}

/// The messages that a pop may take.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Offer {
    /// Offsets to redeliver. They come first.
    pub again: Vec<u64>,
    /// Maximum number of new messages, starting at [`QueueState::next`].
    pub fresh: usize,
}

/// Why a receipt handle is not valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Void {
    /// The message was acknowledged, or has moved to the retry topic.
    Done,
    /// The message is in flight under another handle, or a reset or a crash has undone this delivery.
    Superseded,
}

/// An incremental change to a POP state, or a snapshot of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Delta {
    next: u64,
    /// `None` for a message that is done.
    #[serde(skip_serializing_if = "is_default")]
    leases: Vec<(u64, Option<Lease>)>,
    #[serde(skip_serializing_if = "is_default")]
    attempt_id: Option<String>,
}

impl Lease {
    /// Returns the number of earlier attempts that the next delivery will report.
    pub fn attempts_after(&self) -> i32 {
        self.attempts.saturating_add((!self.suspended).into())
    }
}

impl Share {
    /// Starts at an offset.
    pub fn new(next: u64) -> Share {
        Share { next, saved_next: next, ..Share::default() }
    }

    /// Starts with messages in flight, all below `next`.
    pub fn with_leases(next: u64, leases: BTreeMap<u64, Lease>) -> Share {
        Share { leases, ..Share::new(next) }
    }

    /// Returns the first offset that was never delivered.
    pub fn next(&self) -> u64 {
        self.next
    }

    /// Returns the ordinary consumer offset: everything below it is done.
    pub fn committed(&self) -> u64 {
        self.leases.keys().next().copied().unwrap_or(self.next)
    }

    /// Returns how many messages are in flight.
    pub fn in_flight(&self) -> usize {
        self.leases.len()
    }

    /// Returns the leases by offset, without those that were given back or acknowledged.
    pub fn leases(&self) -> impl Iterator<Item = (u64, Lease)> {
        let held =
            self.leases.iter().filter(|(offset, lease)| !lease.acked && !self.returned.contains(offset));
        held.map(|(offset, lease)| (*offset, *lease))
    }

    /// Returns whether a pop is a retry of the one whose batch is in flight.
    pub fn is_repeated_by(&self, taker: &Taker<'_>) -> bool {
        let is_same = taker.attempt_id.is_some() && taker.attempt_id == self.attempt_id.as_deref();
        taker.orderly && is_same && !self.leases.is_empty()
    }

    /// Decides what a pop of up to `most` messages may take.
    pub fn offer(&self, taker: &Taker<'_>, most: usize) -> Offer {
        let unfinished = || self.leases.keys().copied().take(most).collect();
        let again: Vec<u64> = match taker.orderly {
            false => self.returned.iter().copied().take(most).collect(),
            true if self.is_repeated_by(taker) => return Offer { again: unfinished(), fresh: 0 },
            true if self.leases.values().any(|lease| !lease.acked && lease.until_ms > taker.now_ms) => {
                return Offer::default();
            }
            true => unfinished(),
        };
        Offer { fresh: most - again.len(), again }
    }

    /// Marks `offsets` as in flight and advances to `next`. Messages that a filter skipped count as done. Returns the
    /// number of earlier attempts of each message.
    pub fn hand_out(&mut self, taker: &Taker<'_>, offsets: &[u64], next: u64) -> Vec<i32> {
        let is_repeated = self.is_repeated_by(taker);
        self.next = self.next.max(next);
        if !offsets.is_empty() {
            self.attempt_id = taker.attempt_id.filter(|_| taker.orderly).map(str::to_owned);
            if taker.orderly {
                self.undo_early_acks();
            }
        }
        let (popped_ms, orderly) = (taker.now_ms, taker.orderly);
        let until_ms = popped_ms.saturating_add(taker.invisible_ms.max(1));
        let lease = |offset: &u64| {
            let count = |old: &Lease| if is_repeated { old.attempts } else { old.attempts_after() };
            let attempts = self.leases.get(offset).map_or(0, count);
            self.set(*offset, Some(Lease { popped_ms, until_ms, attempts, orderly, ..Lease::default() }));
            attempts
        };
        offsets.iter().map(lease).collect()
    }

    /// Acknowledges the delivery with this pop time and returns its in-flight entry.
    pub fn ack(&mut self, offset: u64, popped_ms: i64) -> Result<Lease, Void> {
        let lease = self.find(offset, popped_ms)?;
        if lease.orderly && offset > self.committed() {
            self.set(offset, Some(Lease { acked: true, ..lease }));
        } else {
            self.settle(offset);
        }
        Ok(lease)
    }

    /// Sets the invisible time, counted from `now_ms`, and returns the updated entry. As in Java, this invalidates the
    /// old handle, except in an orderly batch.
    pub fn change(
        &mut self,
        offset: u64,
        popped_ms: i64,
        now_ms: i64,
        invisible_ms: i64,
        suspended: bool,
    ) -> Result<Lease, Void> {
        let old = self.find(offset, popped_ms)?;
        let popped_ms = if old.orderly { popped_ms } else { now_ms.max(popped_ms + 1) };
        let until_ms = now_ms.max(popped_ms).saturating_add(invisible_ms).max(popped_ms + 1);
        let from_ms = (now_ms > popped_ms).then_some(now_ms);
        let lease = Lease { popped_ms, until_ms, from_ms, changed: true, suspended, ..old };
        self.set(offset, Some(lease));
        Ok(lease)
    }

    /// Restarts invisible times that began in the future because of a wrong clock. The handles stay valid.
    pub fn correct_times(&mut self, now_ms: i64) {
        for (offset, lease) in &mut self.leases {
            let from_ms = lease.from_ms.unwrap_or(lease.popped_ms);
            if is_future(from_ms, now_ms) {
                (lease.until_ms, lease.from_ms) = (lease.until_ms - (from_ms - now_ms), Some(now_ms));
                self.touched.extend((*offset < self.saved_next).then_some(*offset));
            }
        }
    }

    /// Counts a message as done.
    pub fn settle(&mut self, offset: u64) {
        self.set(offset, None);
        while let Some((&first, Lease { acked: true, .. })) = self.leases.first_key_value() {
            self.set(first, None);
        }
    }

    /// Makes an expired message available again from this queue.
    pub fn give_back(&mut self, offset: u64) {
        if self.leases.get(&offset).is_some_and(|lease| !lease.acked) {
            self.returned.insert(offset);
        }
    }

    /// Counts everything below an offset as done. Returns how many of those messages were in flight.
    pub fn skip_to(&mut self, offset: u64) -> usize {
        let passed: Vec<u64> = self
            .leases
            .range(..offset)
            .filter(|(_, lease)| !lease.acked)
            .map(|(offset, _)| *offset)
            .collect();
        passed.iter().for_each(|offset| self.settle(*offset));
        self.next = self.next.max(offset);
        passed.len()
    }

    /// Returns what has changed since this or [`QueueState::take_snapshot`] was last called.
    pub fn take_delta(&mut self) -> Option<Delta> {
        (self.next != self.saved_next || !self.touched.is_empty()).then(|| self.take_from(self.saved_next))
    }

    /// Returns a delta that rebuilds this state from an empty one.
    pub fn take_whole(&mut self) -> Delta {
        self.touched.clear();
        self.take_from(0)
    }

    /// Replays a delta.
    pub fn apply(&mut self, delta: Delta) {
        delta.leases.into_iter().for_each(|(offset, lease)| self.set(offset, lease));
        (self.next, self.saved_next, self.attempt_id) = (delta.next, delta.next, delta.attempt_id);
        self.touched.clear();
    }

    /// Requeues messages that were acknowledged out of order, because an earlier message is redelivered and they must
    /// follow it.
    fn undo_early_acks(&mut self) {
        let early = self.leases.iter().filter(|(_, lease)| lease.acked);
        for (offset, lease) in Vec::from_iter(early.map(|(offset, lease)| (*offset, *lease))) {
            self.set(
                offset,
                Some(Lease { acked: false, until_ms: lease.popped_ms + 1, from_ms: None, ..lease }),
            );
            self.give_back(offset);
        }
    }

    fn take_from(&mut self, from: u64) -> Delta {
        self.saved_next = self.next;
        let new = self.leases.range(from..).map(|(offset, _)| *offset);
        let offsets = std::mem::take(&mut self.touched).into_iter().chain(new);
        let leases = offsets.map(|offset| (offset, self.leases.get(&offset).copied())).collect();
        Delta { next: self.next, leases, attempt_id: self.attempt_id.clone() }
    }

    fn find(&self, offset: u64, popped_ms: i64) -> Result<Lease, Void> {
        match self.leases.get(&offset) {
            Some(lease) if lease.acked => Err(Void::Done),
            Some(lease) if lease.popped_ms == popped_ms => Ok(*lease),
            None if offset < self.next => Err(Void::Done),
            _ => Err(Void::Superseded),
        }
    }

    fn set(&mut self, offset: u64, lease: Option<Lease>) {
        match lease {
            Some(lease) => self.leases.insert(offset, lease),
            None => self.leases.remove(&offset),
        };
        self.returned.remove(&offset);
        if offset < self.saved_next {
            self.touched.insert(offset);
        }
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
