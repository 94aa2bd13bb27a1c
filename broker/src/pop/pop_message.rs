//! POP_MESSAGE (200050), and the read-only PEEK_MESSAGE (200052) and NOTIFICATION (200054): validation and one pass
//! over the queues. Long polling is in [`super::polling`].

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use archive::pack::Records;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::codes::ResponseCode;
use protocol::message::{self, Decoded};
use protocol::pop::{MAX_MESSAGES, Source};
use protocol::properties::{self, names};
use protocol::requests::{POP_AFTER_START, POP_FROM_FIRST, PeekMessage, PopMessage};
use store::{Entry, Queue};

use super::choose::decide_order;
use super::queue_state::{Offer, PopParams};
use super::response::{PopResponse, RawRecord};
use super::state::PopState;
use super::subscription::{Slot, Start, Subscription};
use super::{PopContext, archived, priority, retry_owner};
use crate::archive::cold::{self, Miss};
use crate::connection::error::ResponseError;
use crate::connection::response::HandlerResult;
use crate::consumption::deleted_unread;
use crate::handlers::pull_message;
use crate::reads::checks::{find_consumer_group, find_topic, illegal_queue};
use crate::reads::cursor::count_fitting;
use crate::reads::selector::{self, Selector};
use crate::replica::Replica;
use crate::tables::catalog::Catalog;

/// Maximum length of an attempt id, in bytes. It is stored in the POP state of each queue.
const MAX_ATTEMPT_ID: usize = 256;
/// Maximum bytes of records in a response, unless it has only one. Leaves room for their handles in a frame.
const MAX_BYTES: usize = 8 << 20;

/// A validated pop, peek or notification request.
pub struct PopRequest {
    pub(super) topic: String,
    pub(super) group: String,
    /// `None` means any queue.
    pub(super) queue_id: Option<u32>,
    pub(super) selector: Selector,
    pub(super) orderly: bool,
    /// False for a peek or a notification, which change no state.
    pub(super) is_pop: bool,
    max_messages: usize,
    invisible_ms: i64,
    start: Start,
    attempt_id: Option<String>,
}

/// The result of one pass over the queues.
#[derive(Default)]
pub struct Pass {
    /// The messages found.
    pub response: PopResponse,
    /// The queues from which this request could take a new message.
    pub(super) open: Vec<Arc<Queue>>,
    /// Whether the filter had to stop before the end of a queue.
    pub(super) is_partial: bool,
    /// Whether a queue has messages that are still being read from the archive.
    pub(super) is_waiting: bool,
    is_full: bool,
}

/// The archived messages of one queue that a pop may take.
struct ArchivedOffer<'a> {
    /// Queue offsets of the messages to deliver again.
    redeliver: &'a [u64],
    /// The next new messages, if they are in the archive.
    upcoming: Option<Result<Records, Miss>>,
    /// Maximum number of messages to take from `upcoming`.
    max_new: usize,
    /// The queue's local minimum offset.
    min: u64,
}

/// A queue of a subscription.
type QueueRef = (Arc<Subscription>, u32);

/// Returns the messages that a pop would get, without changing any state.
pub fn peek(
    context: &PopContext<'_>,
    r: &PeekMessage<'_>,
    now_ms: i64,
) -> Result<HandlerResult, ResponseError> {
    let pass = PopRequest::from_peek(context, r)?.pass(context, now_ms)?;
    if pass.is_waiting && pass.response.messages == 0 {
        return Err(Miss::Pending.into());
    }
    Ok(HandlerResult::Ready(pass.response.into_reply(ResponseCode::PULL_NOT_FOUND)))
}

impl PopRequest {
    /// Validates a pop request.
    pub fn from_pop(context: &PopContext<'_>, r: &PopMessage<'_>) -> Result<PopRequest, ResponseError> {
        if r.max_msg_nums > MAX_MESSAGES {
            let ip = context.address().ip();
            let remark = format!("the broker[{ip}] pop message's num is greater than {MAX_MESSAGES}");
            return Err(ResponseError::invalid(remark));
        }
        if let Some(id) = r.attempt_id.as_ref().filter(|id| id.len() > MAX_ATTEMPT_ID) {
            let remark = format!("attemptId has {} bytes, the limit is {MAX_ATTEMPT_ID}", id.len());
            return Err(ResponseError::invalid(remark));
        }

        Ok(PopRequest {
            topic: r.topic.to_string(),
            group: r.consumer_group.to_string(),
            queue_id: u32::try_from(r.queue_id).ok(),
            selector: selector::read(
                context.expressions,
                r.exp_type.as_deref(),
                r.exp.as_deref().unwrap_or(""),
            )?,
            orderly: r.order,
            is_pop: true,
            max_messages: r.max_msg_nums.max(1) as usize,
            invisible_ms: r.invisible_time.max(0),
            start: match r.init_mode {
                _ if Source::of(&r.topic) != Source::Topic => Start::First,
                POP_FROM_FIRST => Start::First,
                POP_AFTER_START => Start::Deferred,
                _ => Start::NearEnd,
            },
            attempt_id: r.attempt_id.as_deref().filter(|id| !id.is_empty()).map(str::to_owned),
        })
    }

    /// Validates a peek or a notification request.
    pub fn from_peek(context: &PopContext<'_>, r: &PeekMessage<'_>) -> Result<PopRequest, ResponseError> {
        let r = r.clone();
        let pop = PopMessage {
            consumer_group: r.consumer_group,
            topic: r.topic,
            queue_id: r.queue_id,
            max_msg_nums: r.max_msg_nums.min(MAX_MESSAGES),
            invisible_time: 0,
            poll_time: r.poll_time,
            born_time: 0,
            init_mode: POP_FROM_FIRST,
            exp_type: r.exp_type,
            exp: r.exp,
            order: r.order,
            attempt_id: r.attempt_id,
        };
        Ok(PopRequest { is_pop: false, ..PopRequest::from_pop(context, &pop)? })
    }

    /// Returns [`PopParams::holder`].
    pub(super) fn holder(&self) -> Option<u32> {
        let attempt_id = self.attempt_id.as_deref();
        PopParams { now_ms: 0, invisible_ms: 0, orderly: self.orderly, attempt_id }.holder()
    }

    /// Visits the queues once. Repeats all checks, because the configuration may have changed while the request was
    /// suspended.
    pub fn pass(&self, context: &PopContext<'_>, now_ms: i64) -> Result<Pass, ResponseError> {
        let pop_state = context.pop.state(context)?;
        let topic = self.check_topic(context)?;
        let group = find_consumer_group(context, &self.group, &self.topic)?;

        let attempt_id = self.attempt_id.as_deref();
        let params = PopParams { now_ms, invisible_ms: self.invisible_ms, orderly: self.orderly, attempt_id };
        let own = self.subscription(context, &pop_state, &topic)?;

        let mut pass = Pass { response: PopResponse::new(&params), ..Pass::default() };
        let mut failure = None;
        for (subscription, id) in self.queue_refs(context, &pop_state, &own, &topic, &group, &params)? {
            let mut state = subscription.lock();
            let Some(slot) = state.slots.get_mut(&id) else { continue };
            if !pass.is_full {
                // An unreadable queue must not block the messages of the others.
                failure = self.visit(context, &pop_state, &group, slot, &params, &mut pass).err().or(failure);
            }
            pass.response.fields.rest_num +=
                slot.queue.bounds().1.saturating_sub(slot.queue_state.next()) as i64;
        }

        if pass.response.messages == 0 {
            return failure.map_or(Ok(pass), Err);
        }

        if self.is_pop {
            own.lock().turn += 1;
            context.rates.found.fetch_add(1, Relaxed);
            context.rates.got.fetch_add(pass.response.messages as u64, Relaxed);
        }
        Ok(pass)
    }

    pub(super) fn check_topic(&self, catalog: &Catalog) -> Result<Arc<TopicConfig>, ResponseError> {
        if !catalog.live.may_read() {
            let remark = format!("the broker[{}] pop message is forbidden", catalog.address().ip());
            return Err(ResponseError::no_permission(remark));
        }

        let name = &self.topic;
        let topic = find_topic(catalog, &self.topic)?;
        if !perm::is_readable(topic.perm) {
            let remark = format!("the topic[{name}] peeking message is forbidden");
            return Err(ResponseError::no_permission(remark));
        }
        match self.queue_id.filter(|id| *id as i32 >= topic.read_queue_nums) {
            Some(id) => Err(ResponseError::invalid(illegal_queue(&topic, id as i32))),
            None => Ok(topic),
        }
    }

    /// Returns the group's subscription to a topic, with state for every queue. A peek or a notification gets a
    /// temporary one if none exists.
    fn subscription(
        &self,
        catalog: &Catalog,
        pop_state: &PopState,
        topic: &TopicConfig,
    ) -> Result<Arc<Subscription>, ResponseError> {
        let name = &topic.topic_name;
        let group = &self.group;
        let subscription = if self.is_pop {
            pop_state.get_or_create(name, group)
        } else {
            pop_state.get(name, group).unwrap_or_else(|| Arc::new(Subscription::new(name, group)))
        };

        let start = if *name == self.topic { self.start } else { Start::First };
        let started = subscription.fill(catalog, topic.read_queue_nums as u32, start)?;
        if let Some(started) = started.filter(|_| self.is_pop) {
            pop_state.on_started(catalog, &subscription, started);
        }
        Ok(subscription)
    }

    /// Returns the queues to visit, in order.
    fn queue_refs(
        &self,
        catalog: &Catalog,
        pop_state: &PopState,
        own: &Arc<Subscription>,
        topic: &TopicConfig,
        group: &SubscriptionGroupConfig,
        params: &PopParams<'_>,
    ) -> Result<Vec<QueueRef>, ResponseError> {
        let ids = self.queue_id.map_or(0..topic.read_queue_nums as u32, |id| id..id + 1);
        let queues = ids.map(|id| (own.clone(), id)).collect();

        let mut retries = Vec::new();
        for name in Source::RETRIES.map(|source| source.topic(&self.topic, &self.group)) {
            if let Some(retry) =
                catalog.topics.get(&name).filter(|t| name != self.topic && perm::is_readable(t.perm))
            {
                let subscription = self.subscription(catalog, pop_state, &retry)?;
                retries.extend((0..retry.read_queue_nums as u32).map(|id| (subscription.clone(), id)));
            }
        }

        if self.orderly {
            // Orderly pops create no retries, but the retry queues also hold resent dead letters.
            let mut queue_refs: Vec<QueueRef> = decide_order(queues, retries, own.lock().turn, 0);
            queue_refs.sort_by_cached_key(|(subscription, id)| {
                !subscription.lock().slots.get(id).is_some_and(|slot| slot.queue_state.is_repeated_by(params))
            });
            return Ok(queue_refs);
        }
        Ok(decide_order(queues, retries, own.lock().turn, priority::percent(topic, group)))
    }

    /// Adds the messages of one queue. They are marked in flight only after their records are read.
    fn visit(
        &self,
        context: &PopContext<'_>,
        pop_state: &PopState,
        group: &Arc<SubscriptionGroupConfig>,
        slot: &mut Slot,
        params: &PopParams<'_>,
        pass: &mut Pass,
    ) -> Result<(), ResponseError> {
        let limits = &context.config.pop;
        let (min, max) = slot.queue.bounds();
        let mut upcoming = None;
        if slot.queue_state.committed() >= min || !cold::covers(context, &slot.queue.topic) {
            context.pop.counters.dropped.fetch_add(slot.skip_deleted(context, &self.group, min), Relaxed);
        } else {
            upcoming = cold::records(context, &slot.queue, slot.queue_state.next(), min).transpose();
            let next = slot.queue_state.next();
            let continues_at =
                upcoming.as_ref().map_or(min, |found| found.as_ref().map_or(next, |r| r.offsets.start));
            if next < continues_at {
                deleted_unread::on_skipped(context, &self.group, &slot.queue, next..continues_at);
            }
            if upcoming.is_none() {
                slot.queue_state.mark_in_flight(params, &[], min);
            }
        }

        let Offer { mut redeliver, max_new } =
            slot.queue_state.offer(params, self.max_messages - pass.response.messages);
        let max_new = max_new.min(limits.in_flight_per_queue.saturating_sub(slot.queue_state.in_flight()));
        let max_new = pop_state.room(limits.in_flight, &self.group, max_new);
        let upcoming = upcoming.filter(|_| max_new > 0);
        let is_archived = upcoming.is_some() || redeliver.first().is_some_and(|first| *first < min);
        if max_new > 0 || is_archived {
            pass.open.push(slot.queue.clone());
        }

        let mut bytes = Vec::new();
        let (mut found, next) = if is_archived {
            redeliver.retain(|offset| *offset < min);
            let offer = ArchivedOffer { redeliver: &redeliver, upcoming, max_new, min };
            let next = self.read_archived(context, slot, offer, pass, &mut bytes)?;
            (cold::decode_all(&bytes).collect(), next)
        } else {
            let offer = Offer { redeliver, max_new };
            let Some((entries, mut next)) = self.choose_local(context, group, slot, offer, max, pass)? else {
                return Ok(());
            };
            let sizes = entries.iter().map(|entry| entry.size);
            let fitting = count_fitting(sizes, pass.response.body.len(), max_bytes(context));
            let found = read(context, &entries[..fitting], &mut bytes)?;
            if let Some(left) = entries.get(found.len()) {
                next = left.queue_offset;
                pass.is_full = true;
                pass.is_partial = true;
            }
            (found, next)
        };

        found.retain(|(record, _)| {
            if record.topic == self.topic {
                retry_owner::is_visible_to(record, &self.group)
            } else {
                retry_owner::popped_topic(record, &self.group).is_some()
            }
        });

        let mut attempts = vec![0; found.len()];
        if self.is_pop {
            attempts = mark_in_flight(slot, params, &found, next);
            pop_state.on_delivered(&self.group, found.len());
        }

        pass.response.add(&context.config.name, &self.topic, &found, &attempts);
        pass.is_full |= pass.response.messages >= self.max_messages;
        Ok(())
    }

    /// Returns the index entries of the offered messages below `max`, and the first offset that is still new. Returns
    /// `None` if the queue must be visited again.
    fn choose_local(
        &self,
        context: &PopContext<'_>,
        group: &Arc<SubscriptionGroupConfig>,
        slot: &Slot,
        offer: Offer,
        max: u64,
        pass: &mut Pass,
    ) -> Result<Option<(Vec<Entry>, u64)>, ResponseError> {
        let Offer { redeliver, max_new } = offer;
        let mut entries = entries_at(&slot.queue, redeliver)?;
        let mut next = slot.queue_state.next();

        if max_new > 0 && next < max {
            let chosen =
                pull_message::choose(context, group, &slot.queue, &self.selector, next..max, max_new);
            let (chosen, scanned_end) = chosen.map_err(ResponseError::failed)?;
            if slot.queue.bounds().0 > next {
                // Retention ran during the selection, which may have skipped messages. The next visit finds them in the
                // archive, or counts them as deleted.
                pass.is_partial = true;
                return Ok(None);
            }
            entries.extend(chosen);
            next = scanned_end;
            pass.is_partial |= next < max;
        }
        Ok(Some((entries, next)))
    }

    /// Appends to `bytes` the archived messages to redeliver, and then the new ones. Returns the first offset that is
    /// still new.
    fn read_archived(
        &self,
        context: &PopContext<'_>,
        slot: &mut Slot,
        offer: ArchivedOffer<'_>,
        pass: &mut Pass,
        bytes: &mut Vec<u8>,
    ) -> Result<u64, ResponseError> {
        let ArchivedOffer { redeliver, upcoming, max_new, min } = offer;
        let used = pass.response.body.len();
        let mut next = slot.queue_state.next();
        let room = max_bytes(context).saturating_sub(used);

        let has_room = archived::read_in_flight(context, slot, redeliver, min, room, bytes);
        match has_room.and_then(|has_room| upcoming.filter(|_| has_room).transpose()) {
            Ok(upcoming) => {
                if let Some(records) = upcoming {
                    let limits = cold::Limits { messages: max_new, bytes: room };
                    next = cold::select(&records, |record| self.selector.matches(record), limits, bytes).1;
                    cold::read_ahead(context, &slot.queue, &records);
                }
                pass.is_partial = true;
            }
            Err(Miss::Pending) => pass.is_waiting = true,
            Err(failed) if bytes.is_empty() => return Err(failed.into()),
            Err(_) => {}
        }

        // Only the first message of a response may exceed the limit.
        if used > 0 && bytes.len() > room {
            bytes.clear();
            next = slot.queue_state.next();
            pass.is_full = true;
        }
        Ok(next)
    }
}

/// Marks the found messages as in flight, and returns the number of earlier attempts for each.
fn mark_in_flight(slot: &mut Slot, params: &PopParams<'_>, found: &[RawRecord<'_>], next: u64) -> Vec<i32> {
    let offsets: Vec<u64> = found.iter().map(|(record, _)| record.queue_offset as u64).collect();
    let attempts = slot.queue_state.mark_in_flight(params, &offsets, next);
    if let Some(holder) = params.holder() {
        for (record, _) in found {
            if properties::get(record.properties, names::SHARDING_KEY).is_some() {
                slot.queue_state.mark_grouped(holder, record.queue_offset as u64);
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

fn max_bytes(replica: &Replica) -> usize {
    replica.config.max_pull_bytes.min(MAX_BYTES)
}

/// Returns the index entries at these offsets.
pub(super) fn entries_at(
    queue: &Queue,
    offsets: impl IntoIterator<Item = u64>,
) -> Result<Vec<Entry>, ResponseError> {
    let entry = |offset| {
        let mut one = Vec::new();
        pull_message::fetch(queue, offset..offset + 1, 1, &mut one).map_err(ResponseError::failed)?;
        let missing =
            || ResponseError::failed(format!("queue {} of {} has no offset {offset}", queue.id, queue.topic));
        one.pop().filter(|entry| entry.queue_offset == offset).ok_or_else(missing)
    };
    offsets.into_iter().map(entry).collect()
}

/// Reads the records of these entries into an empty buffer, up to the first damaged one.
pub(crate) fn read<'b>(
    replica: &Replica,
    entries: &[Entry],
    bytes: &'b mut Vec<u8>,
) -> Result<Vec<RawRecord<'b>>, ResponseError> {
    if entries.is_empty() {
        return Ok(Vec::new());
    }

    let entries = &entries[..pull_message::read_records(replica, entries, bytes)?];
    let mut rest = &bytes[..];
    let decode = |entry: &Entry| {
        let one = rest.split_off(..entry.size as usize).unwrap_or_default();
        match message::decode(one, one.len()) {
            Decoded::Record(record) => Ok((record, one)),
            _ => Err(ResponseError::failed(format!("the record at {} is damaged", entry.physical))),
        }
    };
    entries.iter().map(decode).collect()
}
