//! Takes the messages of one queue for a pop, in three steps: plan, read, and mark them as in flight.
//!
//! If the records are in memory, all steps run under the subscription's lock. Otherwise the lock is released for the read,
//! so that acknowledgements continue, and the records are used only if the plan still holds afterwards.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use protocol::message::Record;
use protocol::properties::{self, names};
use remoting::transfers::Allowance;
use store::Queue;
use tokio::sync::Semaphore;

use super::giving_up::Verdict;
use super::order::Order;
use super::pass::{Pass, PopRequest};
use super::{PopContext, is_serving};
use crate::base::error::{Medium, ResponseError};
use crate::messaging::pop_state::PopState;
use crate::messaging::pop_state::queue_state::{Offer, PopParams};
use crate::messaging::pop_state::subscription::{Slot, Subscription};
use crate::messaging::reads::queue_reader::{Query, QueueReader, RawRecord, Read, Records, Room};
use crate::messaging::reads::reserved::Reserved;
use crate::messaging::reads::{cold, moved_keys, retry_owner};
use crate::messaging::subscriptions::deleted_unread;

/// Maximum bytes of records in a response, unless it has only one. Leaves room for their handles in a frame.
const MAX_BYTES: usize = 8 << 20;

/// One pass of a request over its queues.
pub(super) struct Visitor<'a> {
    pub request: &'a PopRequest,
    pub context: &'a PopContext,
    pub pop_state: &'a PopState,
    pub params: PopParams<'a>,
    pub reserved: Option<&'a Reserved>,
    pub memory: &'a Allowance,
    pub pass: Pass,
}

/// How the visit of a queue has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Visit {
    Done,
    /// Nothing was taken, because the queue's next messages have to be read from the disk.
    NeedsDisk,
}

/// What a pop may take from a queue.
struct Plan {
    /// Queue offsets of the messages to deliver again.
    redeliver: Vec<u64>,
    /// The first offset that was never delivered.
    next: u64,
    max_new: usize,
    /// The end of the queue.
    max: u64,
}

impl Plan {
    fn is_empty(&self) -> bool {
        self.redeliver.is_empty() && (self.max_new == 0 || self.next >= self.max)
    }

    /// Returns whether the records that were read for an earlier plan may be taken now.
    fn allows(&self, earlier: &Plan, records: &Records) -> bool {
        self.next == earlier.next
            && self.redeliver == earlier.redeliver
            && records.count <= self.redeliver.len() + self.max_new
    }
}

impl<'a> Visitor<'a> {
    /// Adds the messages of a queue, if that needs no wait for the disk.
    pub fn visit(&mut self, slot: &mut Slot) -> Result<Visit, ResponseError> {
        let queue = slot.queue.clone();
        let reader = self.reader(&queue, slot.queue_state.next());
        let begin = self.pass.response.body.len();

        loop {
            let plan = self.plan(slot, &reader);
            // Taking messages from a pop that is reading them could starve that pop.
            if self.request.is_pop && !plan.is_empty() && slot.disk_read.strong_count() > 0 {
                return Ok(Visit::NeedsDisk);
            }

            let read = self.read(&reader, &plan)?;
            match read {
                Read::Records(records) => self.take(slot, &plan, &records, begin)?,
                Read::End => {}
                Read::NoMemory(bytes) => self.on_no_memory(bytes),
                Read::Pending(Medium::Archive) => self.pass.is_waiting = true,
                Read::Pending(Medium::Disk) => {
                    if self.request.is_pop && self.params.orderly {
                        slot.disk_attempt_id = self.params.attempt_id.map(str::to_owned);
                    }
                    return Ok(Visit::NeedsDisk);
                }
                Read::Moved(to) => {
                    self.skip_expired(slot, &plan, to);
                    continue;
                }
            }

            if plan.max_new > 0 || read == Read::Pending(Medium::Archive) {
                self.pass.watch(queue);
            }
            return Ok(Visit::Done);
        }
    }

    /// Adds the messages of a queue to an empty response, and blocks on disk I/O. The subscription must not be locked.
    /// The caller has a permit of `held`. Returns `NeedsDisk` if another pop has the turn, or if the log or the group's state
    /// has changed during the read.
    #[cold]
    pub fn visit_blocking(
        &mut self,
        subscription: &Subscription,
        id: u32,
        held: &Arc<Semaphore>,
    ) -> Result<Visit, ResponseError> {
        let mut state = subscription.reconciled(self.context);
        let Some(slot) = state.slots.get_mut(&id).filter(|_| self.may_continue()) else {
            return Ok(Visit::NeedsDisk);
        };

        let readers = slot.disk_readers.clone();
        let needs_turn = self.request.is_pop && !Arc::ptr_eq(&readers, held);
        let Ok(_turn) = needs_turn.then(|| readers.try_acquire()).transpose() else {
            return Ok(Visit::NeedsDisk);
        };

        let queue = slot.queue.clone();
        let reader = self.reader(&queue, slot.queue_state.next()).waiting(true);
        let plan = self.plan(slot, &reader);
        let disk_read = Arc::new(());
        if self.request.is_pop {
            slot.disk_read = Arc::downgrade(&disk_read);
        }
        drop(state);

        // The wait must not shorten the invisible time.
        let started_at = Instant::now();
        let read = self.read(&reader, &plan);
        self.params.now_ms += started_at.elapsed().as_millis() as i64;
        self.pass.response.fields.pop_time = self.params.now_ms;

        if let Ok(Read::NoMemory(bytes)) = read {
            self.on_no_memory(bytes);
            return Ok(Visit::Done);
        }

        // A reset replaces the slot.
        let mut state = subscription.reconciled(self.context);
        if let Some(slot) = state.slots.get_mut(&id)
            && Arc::ptr_eq(&slot.disk_readers, &readers)
            && self.may_continue()
            && let Read::Records(records) = read?
            && (records.count > 0 || !records.is_cut)
            && self.plan(slot, &reader).allows(&plan, &records)
        {
            return self.take(slot, &plan, &records, 0).map(|()| Visit::Done);
        }

        self.pass.response.body.clear();
        Ok(Visit::NeedsDisk)
    }

    fn reader<'q>(&mut self, queue: &'q Arc<Queue>, next: u64) -> QueueReader<'q>
    where
        'a: 'q,
    {
        let mut reader =
            QueueReader::new(self.context, queue).within(self.memory).up_to(self.request.max_body_bytes);
        if self.request.order != Order::Any
            && let Some(limit) = moved_keys::limit(self.context, &self.request.group, queue, next)
        {
            reader.max = reader.max.min(limit);
            self.pass.is_held = true;
        }
        reader
    }

    #[cold]
    fn on_no_memory(&mut self, bytes: usize) {
        if bytes <= self.request.max_body_bytes {
            self.pass.is_waiting = true;
            return;
        }

        // Going on to queues with smaller messages could starve this one.
        self.pass.is_full = true;
        self.pass.needed_bytes = (self.pass.response.messages == 0).then_some(bytes);
    }

    /// Returns false if the final checkpoint may have been written during a wait.
    fn may_continue(&self) -> bool {
        !self.request.is_pop
            || (is_serving(self.context) && self.context.is_master_in(self.pop_state.generation))
    }

    fn plan(&self, slot: &mut Slot, reader: &QueueReader<'_>) -> Plan {
        let Visitor { request, context, .. } = *self;
        if slot.queue_state.committed() < reader.min && !cold::covers(context, &slot.queue.topic) {
            let dropped = slot.skip_deleted(context, &request.group, reader.min);
            context.pop.counters.dropped.fetch_add(dropped, Relaxed);
        }

        let limits = &context.config.pop;
        let wanted = request.max_messages - self.pass.response.messages;
        // An expired message may have reached the retry limit, so frequent pops must not take it before it is revived.
        let is_blocked = request.order == Order::Imposed
            && !slot.queue_state.is_repeated_by(&self.params)
            && slot.queue_state.invisible().next().is_some();
        let Offer { redeliver, max_new } =
            if is_blocked { Offer::default() } else { slot.queue_state.offer(&self.params, wanted) };
        let max_new = max_new.min(limits.in_flight_per_queue.saturating_sub(slot.queue_state.in_flight()));
        let max_new = self.pop_state.room(limits.in_flight, &request.group, max_new);
        Plan { redeliver, next: slot.queue_state.next(), max_new, max: reader.max }
    }

    /// Appends to the response's body the records to deliver again and, if none of those is left out, the new ones. `next`
    /// in the result is the first offset that is still new.
    fn read(&mut self, reader: &QueueReader<'_>, plan: &Plan) -> Result<Read, ResponseError> {
        let body = &mut self.pass.response.body;
        let max_bytes = self.context.config.max_pull_bytes.min(MAX_BYTES);
        let room = |body: &[u8]| Room { used_bytes: body.len(), max_bytes };
        let read_new = |body: &mut Vec<u8>| {
            if plan.max_new == 0 {
                return Ok(Read::End);
            }
            let selector = &self.request.selector;
            let query = Query {
                from: plan.next,
                selector,
                reserved: self.reserved,
                retries_of: None,
                max_messages: plan.max_new,
                room: room(body),
            };
            reader.read(&query, body)
        };

        let again = match reader.read_at(&plan.redeliver, room(body), body)? {
            Read::Records(again) => Records { next: plan.next, ..again },
            Read::End => return read_new(body),
            other => return Ok(other),
        };
        if !again.is_cut
            && let Ok(Read::Records(new)) = read_new(body)
        {
            return Ok(Read::Records(Records { count: again.count + new.count, ..new }));
        }
        // The next pop deals with whatever has withheld the new messages.
        Ok(Read::Records(again))
    }

    /// Moves past the first messages of a plan, which the archive no longer has. It continues at the offset `to`.
    #[cold]
    fn skip_expired(&self, slot: &mut Slot, plan: &Plan, to: u64) {
        if plan.redeliver.is_empty() {
            deleted_unread::on_skipped(self.context, &self.request.group, &slot.queue, plan.next..to);
            slot.queue_state.mark_in_flight(&self.params, &[], to);
        } else {
            self.context.pop.counters.dropped.fetch_add(slot.drop_expired(&plan.redeliver, to), Relaxed);
        }
    }

    /// Delivers the records that were read into the response's body from `begin` on.
    fn take(
        &mut self,
        slot: &mut Slot,
        plan: &Plan,
        records: &Records,
        begin: usize,
    ) -> Result<(), ResponseError> {
        let mut body = std::mem::take(&mut self.pass.response.body);
        let was_held = std::mem::replace(&mut self.pass.is_held, records.is_reserved);
        let taken = records.decode(&body[begin..]).map(|found| self.deliver(slot, records, found));
        match &taken {
            Ok(None) => {}
            Ok(Some(rewritten)) => {
                body.truncate(begin);
                body.extend_from_slice(rewritten);
            }
            Err(_) => body.truncate(begin),
        }

        let pass = &mut self.pass;
        let messages = pass.response.messages;
        pass.response.body = body;
        pass.is_partial |= !pass.is_held && (records.is_cut || (plan.max_new > 0 && records.next < plan.max));
        pass.is_held |= was_held;
        pass.is_full |= messages >= self.request.max_messages || (records.is_cut && messages > 0);
        taken.map(drop)
    }

    /// Returns the bytes to send in place of the stored records, if they differ.
    fn deliver(
        &mut self,
        slot: &mut Slot,
        records: &Records,
        mut found: Vec<RawRecord<'_>>,
    ) -> Option<Vec<u8>> {
        let PopRequest { topic, group, is_pop, order, .. } = self.request;
        if *slot.queue.topic != **topic {
            found.retain(|(record, _)| retry_owner::popped_topic(record, group).is_some());
        } else if retry_owner::is_ambiguous(topic) {
            found.retain(|(record, _)| retry_owner::is_visible_to(record, group));
        }

        // Messages that are delivered again have not passed this consumer's filter.
        let must_wait = |(record, _): &RawRecord<'_>| {
            self.reserved.is_some_and(|reserved| reserved.contains(record))
                || self.verdict(slot, record) == Verdict::Wait
        };
        let held = found.iter().position(must_wait);
        self.pass.is_held |= held.is_some();

        let length = order.batch_length(&found[..held.unwrap_or(found.len())]);
        let next = found.get(length).map_or(records.next, |(withheld, _)| withheld.queue_offset as u64);
        found.truncate(length);

        let attempts = if *is_pop {
            slot.disk_attempt_id = None;
            self.pop_state.on_delivered(group, found.len());
            self.withhold_exhausted(slot, &mut found);
            mark_in_flight(slot, &self.params, *order, &found, next)
        } else {
            vec![0; found.len()]
        };

        let rewritten = self.pass.response.add(&self.context.config.name, topic, &found, &attempts);
        let visible = || Vec::from_iter(found.iter().map(|(_, bytes)| *bytes)).concat();
        rewritten.or_else(|| (found.len() < records.count).then(visible))
    }

    fn verdict(&self, slot: &Slot, record: &Record<'_>) -> Verdict {
        let Some(giving_up) = &self.request.giving_up else { return Verdict::Deliver };
        let earlier = slot.queue_state.in_flight_at(record.queue_offset as u64);
        let failures = earlier.map_or(0, |earlier| earlier.attempts_after());
        giving_up.decide(record.reconsume_times.saturating_add(failures), record.born_timestamp)
    }

    /// Leaves the messages that the consumer would give up on to [`super::revive`], which makes dead letters of them.
    fn withhold_exhausted(&mut self, slot: &mut Slot, found: &mut Vec<RawRecord<'_>>) {
        let exhausted = found.extract_if(.., |(record, _)| self.verdict(slot, record) == Verdict::DeadLetter);
        for offset in Vec::from_iter(exhausted.map(|(record, _)| record.queue_offset as u64)) {
            slot.queue_state.mark_exhausted(offset, self.params.now_ms);
            slot.due_ms = 0;
            // More messages may follow that no append will announce.
            self.pass.is_held = true;
        }
    }
}

/// Marks the found messages as in flight, and returns the number of earlier attempts for each.
fn mark_in_flight(
    slot: &mut Slot,
    params: &PopParams<'_>,
    order: Order,
    found: &[RawRecord<'_>],
    next: u64,
) -> Vec<i32> {
    let offsets: Vec<u64> = found.iter().map(|(record, _)| record.queue_offset as u64).collect();
    let attempts = slot.queue_state.mark_in_flight(params, &offsets, next);
    if let Some(holder) = params.holder() {
        for (record, _) in found {
            if order == Order::ByHolder || properties::get(record.properties, names::SHARDING_KEY).is_some() {
                slot.queue_state.reserve_for(holder, record.queue_offset as u64);
            }
        }
    }

    if params.orderly {
        for (record, _) in found {
            if let Some(message_group) = properties::get(record.properties, names::SHARDING_KEY) {
                slot.queue_state.set_message_group(record.queue_offset as u64, message_group);
            }
        }
    }

    slot.due_ms = slot.due_ms.min(params.now_ms.saturating_add(params.invisible_ms));
    attempts
}
