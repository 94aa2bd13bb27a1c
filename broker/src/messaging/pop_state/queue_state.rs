//! The POP state of one group in one queue: how far it has popped, and which messages are still in flight. Every offset
//! below `next` that is not in flight is done. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use protocol::pop::{HOLDER_PREFIX, MAX_MESSAGES};
use protocol::requests::ChangeInvisibleTime;
use serde::{Deserialize, Serialize};
use store::time::is_future;

/// One group's progress in one queue.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct QueueState {
    next: u64,
    unacked: BTreeMap<u64, InFlight>,
    /// Expired messages that are delivered again from this queue, not from a retry topic.
    requeued: BTreeSet<u64>,
    /// Attempt id of the orderly pop that got the last batch. Also set while a holder may have grouped messages, so
    /// that pops can skip the search for them when it is unset.
    attempt_id: Option<String>,
    /// `next` at the last [`QueueState::take_delta`], and the offsets below it that have changed since.
    saved_next: u64,
    dirty: BTreeSet<u64>,
}

/// A message that was delivered and is not acknowledged yet.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct InFlight {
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
    /// The holder that has it, if it has a message group or was released. `orderly` is then set too, so it is redelivered
    /// in place.
    #[serde(rename = "h", skip_serializing_if = "is_default")]
    pub holder: Option<u32>,
    /// Whether its consumer has changed the invisible time.
    #[serde(rename = "c", skip_serializing_if = "is_default")]
    pub changed: bool,
    /// Whether its consumer requested that this delivery not count as an attempt.
    #[serde(rename = "s", skip_serializing_if = "is_default")]
    pub suspended: bool,
    /// Acknowledged before an earlier message of an orderly batch that it must follow. It is done when that message is,
    /// and is otherwise redelivered after it. Never set on the first in-flight message.
    #[serde(rename = "k", skip_serializing_if = "is_default")]
    pub acked: bool,
    /// The hash of its message group, if an orderly pop got it. Without one, it is ordered with all messages of its queue.
    #[serde(rename = "g", skip_serializing_if = "is_default")]
    pub message_group: Option<u32>,
    /// Whether it was withheld to become a dead letter. Not saved, because the next pop would withhold it again.
    #[serde(skip)]
    pub is_exhausted: bool,
}

/// The parameters of a pop that affect the POP state.
#[derive(Debug, Clone, Copy)]
pub struct PopParams<'a> {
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
    pub redeliver: Vec<u64>,
    /// Maximum number of new messages, starting at [`QueueState::next`].
    pub max_new: usize,
}

/// Why a receipt handle is not valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InvalidHandle {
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
    leases: Vec<(u64, Option<InFlight>)>,
    #[serde(skip_serializing_if = "is_default")]
    attempt_id: Option<String>,
}

impl PopParams<'_> {
    /// Returns the holder of a pop that is orderly only for messages with a message group. While such a message is
    /// invisible, other holders get nothing from its queue. Its own holder continues to get messages.
    pub fn holder(&self) -> Option<u32> {
        parse_holder(self.attempt_id.filter(|_| !self.orderly)?)
    }
}

/// Returns the holder that an attempt id names.
pub fn parse_holder(attempt_id: &str) -> Option<u32> {
    attempt_id.strip_prefix(HOLDER_PREFIX)?.parse().ok()
}

impl InFlight {
    /// Returns the number of earlier attempts that the next delivery will report.
    pub fn attempts_after(&self) -> i32 {
        self.attempts.saturating_add((!self.suspended).into())
    }
}

impl QueueState {
    /// Starts at an offset.
    pub fn new(next: u64) -> QueueState {
        QueueState { next, saved_next: next, ..QueueState::default() }
    }

    /// Starts with messages in flight, all below `next`.
    pub fn with_unacked(next: u64, unacked: BTreeMap<u64, InFlight>) -> QueueState {
        QueueState { unacked, ..QueueState::new(next) }
    }

    /// Returns the first offset that was never delivered.
    pub fn next(&self) -> u64 {
        self.next
    }

    /// Returns the ordinary consumer offset: everything below it is done.
    pub fn committed(&self) -> u64 {
        self.unacked.keys().next().copied().unwrap_or(self.next)
    }

    /// Returns how many messages are in flight.
    pub fn in_flight(&self) -> usize {
        self.unacked.len()
    }

    /// Returns the message at an offset, if it is in flight.
    pub fn in_flight_at(&self, offset: u64) -> Option<InFlight> {
        self.unacked.get(&offset).copied()
    }

    /// Returns the in-flight messages by offset, except those that were requeued or acknowledged.
    pub fn invisible(&self) -> impl Iterator<Item = (u64, InFlight)> {
        let active = self
            .unacked
            .iter()
            .filter(|(offset, inflight)| !inflight.acked && !self.requeued.contains(offset));
        active.map(|(offset, inflight)| (*offset, *inflight))
    }

    /// Returns whether a message that [`QueueState::invisible`] has returned is still in that state.
    pub fn is_unchanged(&self, offset: u64, inflight: &InFlight) -> bool {
        self.unacked.get(&offset) == Some(inflight) && !self.requeued.contains(&offset)
    }

    /// Returns whether a pop is a retry of the one whose batch is in flight.
    pub fn is_repeated_by(&self, params: &PopParams<'_>) -> bool {
        let is_same = params.attempt_id.is_some() && params.attempt_id == self.attempt_id.as_deref();
        params.orderly && is_same && !self.unacked.is_empty()
    }

    /// Returns what a pop of up to `max_messages` may take.
    pub fn offer(&self, params: &PopParams<'_>, max_messages: usize) -> Offer {
        let holder = params.holder();
        let redeliver: Vec<u64> = if params.orderly {
            let unfinished = || self.unacked.keys().copied().take(max_messages).collect();
            if self.is_repeated_by(params) {
                return Offer { redeliver: unfinished(), max_new: 0 };
            }
            if self.unacked.values().any(|inflight| !inflight.acked && inflight.until_ms > params.now_ms) {
                return Offer::default();
            }
            unfinished()
        } else if holder.is_some() && self.attempt_id.is_some() {
            if self.is_held_by_another(holder, params.now_ms) {
                return Offer::default();
            }
            // A grouped message that has expired must not be overtaken before it is requeued.
            let due = self.unacked.iter().filter(|(offset, inflight)| {
                (inflight.holder.is_some() && inflight.until_ms <= params.now_ms)
                    || self.requeued.contains(offset)
            });
            due.map(|(offset, _)| *offset).take(max_messages).collect()
        } else {
            self.requeued.iter().copied().take(max_messages).collect()
        };

        Offer { max_new: max_messages - redeliver.len(), redeliver }
    }

    fn is_held_by_another(&self, holder: Option<u32>, now_ms: i64) -> bool {
        self.unacked
            .values()
            .any(|other| other.holder.is_some() && other.holder != holder && other.until_ms > now_ms)
    }

    /// Marks `offsets` as in flight and advances to `next`. Messages that a filter skipped count as done. Returns the
    /// number of earlier attempts of each message.
    pub fn mark_in_flight(&mut self, params: &PopParams<'_>, offsets: &[u64], next: u64) -> Vec<i32> {
        let is_repeated = self.is_repeated_by(params);
        self.next = self.next.max(next);
        if !offsets.is_empty() && (params.holder().is_none() || self.unacked.is_empty()) {
            self.attempt_id = params.attempt_id.filter(|_| params.orderly).map(str::to_owned);
            if params.orderly {
                self.undo_early_acks();
            }
        }

        let popped_ms = params.now_ms;
        let orderly = params.orderly;
        let until_ms = popped_ms.saturating_add(params.invisible_ms.max(1));
        let inflight = |offset: &u64| {
            // An orderly consumer must not try a message before the earlier ones have succeeded. Counting an attempt for
            // the whole batch would make dead letters of all messages behind one that fails.
            let was_tried = !is_repeated && (!orderly || *offset == self.committed());
            let count = |old: &InFlight| if was_tried { old.attempts_after() } else { old.attempts };
            let attempts = self.unacked.get(offset).map_or(0, count);
            self.set(
                *offset,
                Some(InFlight { popped_ms, until_ms, attempts, orderly, ..InFlight::default() }),
            );
            attempts
        };
        offsets.iter().map(inflight).collect()
    }

    /// Marks a message as in flight and expired, without a delivery.
    pub fn mark_exhausted(&mut self, offset: u64, now_ms: i64) {
        let attempts = self.unacked.get(&offset).map_or(0, InFlight::attempts_after);
        let expired = InFlight { popped_ms: now_ms - 1, until_ms: now_ms, attempts, ..InFlight::default() };
        self.set(offset, Some(InFlight { suspended: true, is_exhausted: true, ..expired }));
    }

    /// Reserves the queue for `holder` while the message at `offset`, which it has just popped or released, is invisible.
    pub fn reserve_for(&mut self, holder: u32, offset: u64) {
        if let Some(inflight) = self.unacked.get(&offset).copied() {
            self.set(offset, Some(InFlight { orderly: true, holder: Some(holder), ..inflight }));
            self.attempt_id.get_or_insert_with(|| HOLDER_PREFIX.to_owned());
        }
    }

    /// Records the message group of a message that an orderly pop has just got.
    pub fn set_message_group(&mut self, offset: u64, name: &str) {
        if let Some(inflight) = self.unacked.get_mut(&offset) {
            inflight.message_group = Some(crc32fast::hash(name.as_bytes()));
        }
    }

    /// Gives a grouped message to another holder. Returns whether that changed anything.
    pub fn transfer(&mut self, offset: u64, popped_ms: i64, holder: u32) -> bool {
        let found =
            self.find(offset, popped_ms).ok().filter(|old| old.holder.is_some_and(|old| old != holder));
        found.map(|old| self.set(offset, Some(InFlight { holder: Some(holder), ..old }))).is_some()
    }

    /// Counts failed deliveries that a gateway has repeated by itself.
    pub fn add_attempts(&mut self, offset: u64, popped_ms: i64, attempts: i32) {
        if let Ok(old) = self.find(offset, popped_ms) {
            self.set(offset, Some(InFlight { attempts: old.attempts.saturating_add(attempts), ..old }));
        }
    }

    /// Acknowledges the delivery with this pop time and returns its in-flight entry.
    pub fn ack(&mut self, offset: u64, popped_ms: i64) -> Result<InFlight, InvalidHandle> {
        let inflight = self.find(offset, popped_ms)?;
        if inflight.orderly && inflight.holder.is_none() && self.must_wait(offset, &inflight) {
            self.set(offset, Some(InFlight { acked: true, ..inflight }));
        } else {
            self.complete(offset);
        }
        Ok(inflight)
    }

    /// Sets the invisible time, counted from `now_ms`, and returns the updated entry. As in Java, this invalidates the
    /// old handle, except in an orderly batch or a renewal.
    pub fn change(
        &mut self,
        offset: u64,
        popped_ms: i64,
        now_ms: i64,
        to: &ChangeInvisibleTime,
    ) -> Result<InFlight, InvalidHandle> {
        let old = self.find(offset, popped_ms)?;
        let invisible_ms = to.invisible_time;
        let suspended = to.suspend;
        if to.renew && old.orderly && old.changed {
            // The consumer has chosen its own time through another proxy, which must not be overwritten.
            return Err(InvalidHandle::Superseded);
        }
        if to.renew
            && old.holder.is_some()
            && old.until_ms <= now_ms
            && self.is_held_by_another(old.holder, now_ms)
        {
            // Otherwise two holders could keep the queue from each other indefinitely.
            return Err(InvalidHandle::Superseded);
        }
        if to.renew && (invisible_ms <= 0 || now_ms.saturating_add(invisible_ms) <= old.until_ms) {
            return Ok(old);
        }

        let popped_ms = if old.orderly || to.renew { popped_ms } else { now_ms.max(popped_ms + 1) };
        let until_ms = now_ms.max(popped_ms).saturating_add(invisible_ms).max(popped_ms + 1);
        let from_ms = (now_ms > popped_ms).then_some(now_ms);
        let inflight = InFlight { popped_ms, until_ms, from_ms, changed: !to.renew, suspended, ..old };

        self.set(offset, Some(inflight));
        Ok(inflight)
    }

    /// Restarts invisible times that began in the future because of a wrong clock. The handles stay valid.
    pub fn correct_times(&mut self, now_ms: i64) {
        for (offset, inflight) in &mut self.unacked {
            let from_ms = inflight.from_ms.unwrap_or(inflight.popped_ms);
            if is_future(from_ms, now_ms) {
                inflight.until_ms -= from_ms - now_ms;
                inflight.from_ms = Some(now_ms);
                self.dirty.extend((*offset < self.saved_next).then_some(*offset));
            }
        }
    }

    /// Counts a message as done.
    pub fn complete(&mut self, offset: u64) {
        let was_orderly = self.unacked.get(&offset).is_some_and(|inflight| inflight.orderly);
        self.set(offset, None);
        while let Some((&first, InFlight { acked: true, .. })) = self.unacked.first_key_value() {
            self.set(first, None);
        }

        if was_orderly {
            let later = self.unacked.range(offset..).take(MAX_MESSAGES as usize);
            let released = later.filter(|(offset, later)| later.acked && !self.must_wait(**offset, later));
            for offset in Vec::from_iter(released.map(|(offset, _)| *offset)) {
                self.set(offset, None);
            }
        }
    }

    /// Returns whether a message must follow an earlier one that is not acknowledged.
    fn must_wait(&self, offset: u64, message: &InFlight) -> bool {
        self.unacked.range(..offset).any(|(_, earlier)| {
            let groups = earlier.message_group.zip(message.message_group);
            !earlier.acked && groups.is_none_or(|(earlier, own)| earlier == own)
        })
    }

    /// Makes an expired message available again from this queue.
    pub fn requeue(&mut self, offset: u64) {
        if self.unacked.get(&offset).is_some_and(|inflight| !inflight.acked) {
            self.requeued.insert(offset);
        }
    }

    /// Counts everything below an offset as done. Returns how many of those messages were in flight.
    pub fn skip_to(&mut self, offset: u64) -> usize {
        let passed: Vec<u64> = self
            .unacked
            .range(..offset)
            .filter(|(_, inflight)| !inflight.acked)
            .map(|(offset, _)| *offset)
            .collect();

        passed.iter().for_each(|offset| self.complete(*offset));
        self.next = self.next.max(offset);
        passed.len()
    }

    /// Returns what has changed since this or [`QueueState::take_snapshot`] was last called.
    pub fn take_delta(&mut self) -> Option<Delta> {
        (self.next != self.saved_next || !self.dirty.is_empty()).then(|| self.take_from(self.saved_next))
    }

    /// Returns a delta that rebuilds this state from an empty one.
    pub fn take_snapshot(&mut self) -> Delta {
        self.dirty.clear();
        self.take_from(0)
    }

    /// Replays a delta.
    pub fn apply(&mut self, delta: Delta) {
        delta.leases.into_iter().for_each(|(offset, inflight)| self.set(offset, inflight));
        self.next = delta.next;
        self.saved_next = delta.next;
        self.attempt_id = delta.attempt_id;
        self.dirty.clear();
    }

    /// Requeues messages that were acknowledged out of order, because an earlier message is redelivered and they must
    /// follow it.
    fn undo_early_acks(&mut self) {
        let early = self.unacked.iter().filter(|(_, inflight)| inflight.acked);
        for (offset, inflight) in Vec::from_iter(early.map(|(offset, inflight)| (*offset, *inflight))) {
            self.set(
                offset,
                Some(InFlight { acked: false, until_ms: inflight.popped_ms + 1, from_ms: None, ..inflight }),
            );
            self.requeue(offset);
        }
    }

    fn take_from(&mut self, from: u64) -> Delta {
        self.saved_next = self.next;
        let new = self.unacked.range(from..).map(|(offset, _)| *offset);
        let offsets = std::mem::take(&mut self.dirty).into_iter().chain(new);
        let leases = offsets.map(|offset| (offset, self.unacked.get(&offset).copied())).collect();
        Delta { next: self.next, leases, attempt_id: self.attempt_id.clone() }
    }

    fn find(&self, offset: u64, popped_ms: i64) -> Result<InFlight, InvalidHandle> {
        match self.unacked.get(&offset) {
            Some(inflight) if inflight.acked => Err(InvalidHandle::Done),
            Some(inflight) if inflight.popped_ms == popped_ms => Ok(*inflight),
            None if offset < self.next => Err(InvalidHandle::Done),
            _ => Err(InvalidHandle::Superseded),
        }
    }

    fn set(&mut self, offset: u64, inflight: Option<InFlight>) {
        match inflight {
            Some(inflight) => self.unacked.insert(offset, inflight),
            None => self.unacked.remove(&offset),
        };
        self.requeued.remove(&offset);
        if offset < self.saved_next {
            self.dirty.insert(offset);
        }
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn params(holder: &str, now_ms: i64) -> PopParams<'_> {
        PopParams { now_ms, invisible_ms: 10, orderly: false, attempt_id: Some(holder) }
    }

    #[test]
    fn a_queue_stays_with_its_holder_while_a_grouped_message_is_invisible() {
        let (mut state, open) = (QueueState::new(0), |redeliver: &[u64]| Offer {
            redeliver: redeliver.to_vec(),
            max_new: 9 - redeliver.len(),
        });
        state.mark_in_flight(&params("holder:1", 0), &[0], 1);
        assert_eq!(state.offer(&params("holder:2", 1), 9), open(&[]));
        for offset in [1, 2] {
            state.mark_in_flight(&params("holder:1", offset as i64), &[offset], offset + 1);
            state.reserve_for(1, offset);
        }
        state.mark_in_flight(&params("holder:1", 3), &[3], 4);
        assert_eq!(state.offer(&params("holder:1", 4), 9), open(&[]));
        assert_eq!(state.offer(&params("holder:2", 11), 9), Offer::default());
        assert_eq!(state.offer(&params("holder:2", 12), 9), open(&[1, 2]));
        [1, 2].into_iter().for_each(|offset| _ = state.ack(offset, offset as i64).unwrap());
        assert_eq!((state.offer(&params("holder:2", 4), 9), state.in_flight()), (open(&[]), 2));
    }

    #[test]
    fn a_new_holder_waits_for_the_messages_that_were_not_transferred_to_it() {
        let mut state = QueueState::new(0);
        for offset in [0, 1] {
            state.mark_in_flight(&params("holder:1", 0), &[offset], offset + 1);
            state.reserve_for(1, offset);
        }
        // The response with the second message was lost, so only the first is renewed.
        let renewal = ChangeInvisibleTime { invisible_time: 20, suspend: false, renew: true };
        state.change(0, 0, 5, &renewal).unwrap();
        assert_eq!(state.offer(&params("holder:2", 10), 9), Offer::default());
        assert_eq!([7, 0, 0].map(|popped_ms| state.transfer(0, popped_ms, 2)), [false, true, false]);
        for holder in ["holder:1", "holder:2"] {
            assert_eq!(state.offer(&params(holder, 9), 9), Offer::default());
        }
        assert_eq!(state.offer(&params("holder:1", 10), 9), Offer::default());
        assert_eq!(state.offer(&params("holder:2", 10), 9), Offer { redeliver: vec![1], max_new: 8 });
    }

    #[test]
    fn an_expired_message_is_not_renewed_after_another_holder_has_taken_its_queue() {
        let mut state = QueueState::new(0);
        state.mark_in_flight(&params("holder:1", 0), &[0, 1], 2);
        [0, 1].into_iter().for_each(|offset| state.reserve_for(1, offset));
        let renewal = ChangeInvisibleTime { invisible_time: 20, suspend: false, renew: true };
        assert!(state.clone().change(1, 0, 11, &renewal).is_ok());
        state.mark_in_flight(&params("holder:2", 10), &[0], 2);
        state.reserve_for(2, 0);
        assert_eq!(state.change(1, 0, 11, &renewal), Err(InvalidHandle::Superseded));
        assert_eq!(state.offer(&params("holder:2", 12), 1).redeliver, [1]);
    }

    #[test]
    fn a_released_checkpoint_keeps_its_holders_and_message_groups() {
        use crate::messaging::pop_state::checkpoint::{Change, Row};

        let mut held = QueueState::new(0);
        let pop = PopParams { invisible_ms: 86_400_000, ..params("holder:7", 1_798_754_692_331) };
        held.mark_in_flight(&pop, &[0, 1, 2], 3);
        held.reserve_for(7, 1);
        held.reserve_for(7, 2);

        let mut ordered = QueueState::new(0);
        let pop = PopParams { now_ms: 1_798_754_692_329, orderly: true, attempt_id: None, ..pop };
        ordered.mark_in_flight(&pop, &[0, 1, 2], 3);
        ordered.set_message_group(1, "a");
        ordered.set_message_group(2, "b");

        let key = |group: &str| ("Orders".to_owned(), group.to_owned(), 0_u32);
        let expected = [(key("holder1"), held.take_snapshot()), (key("orderly1"), ordered.take_snapshot())];
        let written = expected.clone().map(|(key, delta)| (key, Change::Whole(delta)));
        let written = serde_json::to_string(&written).unwrap();

        let released = include_str!("../../../../tests/released/0.3.0-formats/pop-checkpoint.json");
        for text in [released, written.as_str()] {
            let rows: Vec<Row> = serde_json::from_str(text).unwrap();
            let snapshots = rows.into_iter().map(|(key, change)| match change {
                Change::Whole(delta) => (key, delta),
                other => panic!("{other:?} is no snapshot"),
            });
            assert_eq!(Vec::from_iter(snapshots), expected);
        }
    }
}
