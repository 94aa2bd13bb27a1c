//! POP_MESSAGE (200050), and the read-only PEEK_MESSAGE (200052) and NOTIFICATION (200054): validation and one pass
//! over the queues. Long polling is in [`super::polling`].

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::codes::ResponseCode;
use protocol::message::{self, Decoded, Record};
use protocol::pop::{MAX_MESSAGES, Source};
use protocol::properties::{self, names};
use protocol::requests::{POP_FROM_FIRST, PeekMessage, PopMessage};
use store::{Entry, Queue};

use super::choose::decide_order;
use super::haul::{Found, Haul};
use super::priority;
use super::share::{Offer, Taker};
use super::shares::Shares;
use super::subscription::{Slot, Subscription};
use crate::broker::Broker;
use crate::clock::blocking;
use crate::handlers::pull_message;
use crate::owed::Answer;
use crate::reads::selector::{self, Selector};
use crate::refusal::{FAQ, Refusal};

/// Maximum length of an attempt id, in bytes. It is stored in the POP state of each queue.
const MAX_ATTEMPT_ID: usize = 256;
/// Maximum bytes of records in a response, unless it has only one. Leaves room for their handles in a frame.
const MAX_BYTES: usize = 8 << 20;

/// A validated pop, peek or notification request.
pub struct Ask {
    pub(super) topic: String,
    pub(super) group: String,
    /// `None` means any queue.
    pub(super) queue_id: Option<u32>,
    pub(super) selector: Selector,
    pub(super) orderly: bool,
    /// False for a peek or a notification, which change no state.
    pub(super) takes: bool,
    most: usize,
    invisible_ms: i64,
    from_first: bool,
    attempt_id: Option<String>,
}

/// The result of one pass over the queues.
#[derive(Default)]
pub struct Pass {
    /// The messages found.
    pub haul: Haul,
    /// The queues from which this request could take a new message.
    pub(super) open: Vec<Arc<Queue>>,
    /// Whether the filter had to stop before the end of a queue.
    pub(super) is_cut_short: bool,
    is_full: bool,
}

/// A queue of a subscription.
type Place = (Arc<Subscription>, u32);

/// Answers with what a pop would get.
pub fn peek(broker: &Broker, r: &PeekMessage<'_>, now_ms: i64) -> Result<Answer, Refusal> {
    let pass = Ask::to_look(broker, r)?.pass(broker, now_ms)?;
    Ok(Answer::Now(pass.haul.into_reply(ResponseCode::PULL_NOT_FOUND)))
}

impl Ask {
    /// Reads a pop.
    pub fn to_take(broker: &Broker, r: &PopMessage<'_>) -> Result<Ask, Refusal> {
        if r.max_msg_nums > MAX_MESSAGES {
            let ip = broker.address().ip();
            return Err(invalid(format!(
                "the broker[{ip}] pop message's num is greater than {MAX_MESSAGES}"
            )));
        }
        if let Some(id) = r.attempt_id.as_ref().filter(|id| id.len() > MAX_ATTEMPT_ID) {
            return Err(invalid(format!("attemptId has {} bytes, the limit is {MAX_ATTEMPT_ID}", id.len())));
        }
        Ok(Ask {
            topic: r.topic.to_string(),
            group: r.consumer_group.to_string(),
            queue_id: u32::try_from(r.queue_id).ok(),
            selector: selector::read(broker, r.exp_type.as_deref(), r.exp.as_deref().unwrap_or(""))?,
            orderly: r.order,
            takes: true,
            most: r.max_msg_nums.max(1) as usize,
            invisible_ms: r.invisible_time.max(0),
            from_first: r.init_mode == POP_FROM_FIRST || Source::of(&r.topic) != Source::Topic,
            attempt_id: r.attempt_id.as_deref().filter(|id| !id.is_empty()).map(str::to_owned),
        })
    }

    /// Reads a peek or a notification.
    pub fn to_look(broker: &Broker, r: &PeekMessage<'_>) -> Result<Ask, Refusal> {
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
        Ok(Ask { takes: false, ..Ask::to_take(broker, &pop)? })
    }

    /// Goes over the queues once. Everything is checked each time: it may have changed while the request waited.
    pub fn pass(&self, broker: &Broker, now_ms: i64) -> Result<Pass, Refusal> {
        let shares = broker.pop.shares(broker)?;
        let (topic, group) = (self.check_topic(broker)?, self.check_group(broker)?);
        let attempt_id = self.attempt_id.as_deref();
        let taker = Taker { now_ms, invisible_ms: self.invisible_ms, orderly: self.orderly, attempt_id };
        let own = self.subscription(broker, &shares, &topic)?;
        let mut pass = Pass { haul: Haul::new(&taker), ..Pass::default() };
        let mut failure = None;
        for (subscription, id) in self.places(broker, &shares, &own, (&topic, &group), &taker)? {
            let mut state = subscription.lock();
            let Some(slot) = state.slots.get_mut(&id) else { continue };
            if !pass.is_full {
                // An unreadable queue must not block the messages of the others.
                failure = self.visit(broker, &shares, &group, slot, &taker, &mut pass).err().or(failure);
            }
            pass.haul.fields.rest_num += slot.queue.bounds().1.saturating_sub(slot.share.next()) as i64;
        }
        if pass.haul.messages == 0 {
            return failure.map_or(Ok(pass), Err);
        }
        if self.takes {
            own.lock().turn += 1;
            broker.rates.found.fetch_add(1, Relaxed);
            broker.rates.got.fetch_add(pass.haul.messages as u64, Relaxed);
        }
        Ok(pass)
    }

    pub(super) fn check_topic(&self, broker: &Broker) -> Result<Arc<TopicConfig>, Refusal> {
        if !broker.live.may_read() {
            return Err(forbidden(format!("the broker[{}] pop message is forbidden", broker.address().ip())));
        }
        let (name, topic) = (&self.topic, find_topic(broker, &self.topic)?);
        if !perm::is_readable(topic.perm) {
            return Err(forbidden(format!("the topic[{name}] peeking message is forbidden")));
        }
        match self.queue_id.filter(|id| *id as i32 >= topic.read_queue_nums) {
            Some(id) => Err(invalid(illegal_queue(&topic, id as i32))),
            None => Ok(topic),
        }
    }

    fn check_group(&self, broker: &Broker) -> Result<Arc<SubscriptionGroupConfig>, Refusal> {
        let group = find_group(broker, &self.group)?;
        if !group.consume_enable {
            return Err(forbidden(format!("subscription group no permission, {}", self.group)));
        }
        if group.forbidden_topics.contains(&self.topic) {
            return Err(Refusal::forbidden_topic(&self.group, &self.topic));
        }
        Ok(group)
    }

    /// Returns the group's subscription to a topic, with state for every queue. A peek or a notification gets a
    /// temporary one if none exists.
    fn subscription(
        &self,
        broker: &Broker,
        shares: &Shares,
        topic: &TopicConfig,
    ) -> Result<Arc<Subscription>, Refusal> {
        let (name, group) = (&topic.topic_name, &self.group);
        let subscription = match self.takes {
            true => shares.get_or_create(name, group),
            false => shares.get(name, group).unwrap_or_else(|| Arc::new(Subscription::new(name, group))),
        };
        let from_first = self.from_first || *name != self.topic;
        if subscription.fill(broker, topic.read_queue_nums as u32, from_first).map_err(Refusal::failed)? {
            // Deciding again after a crash would start later, and skip what came in between.
            blocking(|| shares.save_early(broker, &subscription));
        }
        Ok(subscription)
    }

    /// Returns the queues to visit, in order.
    fn places(
        &self,
        broker: &Broker,
        shares: &Shares,
        own: &Arc<Subscription>,
        (topic, group): (&TopicConfig, &SubscriptionGroupConfig),
        taker: &Taker<'_>,
    ) -> Result<Vec<Place>, Refusal> {
        let ids = self.queue_id.map_or(0..topic.read_queue_nums as u32, |id| id..id + 1);
        let queues = ids.map(|id| (own.clone(), id)).collect();
        if self.orderly {
            let state = own.lock();
            let mut places: Vec<Place> = decide_order(queues, Vec::new(), state.turn, 0);
            places.sort_by_key(|(_, id)| {
                !state.slots.get(id).is_some_and(|slot| slot.share.is_repeated_by(taker))
            });
            return Ok(places);
        }
        let mut retries = Vec::new();
        for name in Source::RETRIES.map(|source| source.topic(&self.topic, &self.group)) {
            if let Some(retry) =
                broker.topics.get(&name).filter(|t| name != self.topic && perm::is_readable(t.perm))
            {
                let subscription = self.subscription(broker, shares, &retry)?;
                retries.extend((0..retry.read_queue_nums as u32).map(|id| (subscription.clone(), id)));
            }
        }
        Ok(decide_order(queues, retries, own.lock().turn, priority::percent(topic, group)))
    }

    /// Adds the messages of one queue. They are marked in flight only after their records are read.
    fn visit(
        &self,
        broker: &Broker,
        shares: &Shares,
        group: &Arc<SubscriptionGroupConfig>,
        slot: &mut Slot,
        taker: &Taker<'_>,
        pass: &mut Pass,
    ) -> Result<(), Refusal> {
        let (limits, (min, max)) = (&broker.config.pop, slot.queue.bounds());
        broker.pop.counters.dropped.fetch_add(slot.share.skip_to(min) as u64, Relaxed);
        let Offer { again, fresh } = slot.share.offer(taker, self.most - pass.haul.messages);
        let fresh = fresh
            .min(limits.in_flight_per_queue.saturating_sub(slot.share.in_flight()))
            .min(limits.in_flight.saturating_sub(shares.in_flight()));
        let (mut entries, mut next) = (entries_at(&slot.queue, again)?, slot.share.next());
        if fresh > 0 {
            pass.open.push(slot.queue.clone());
        }
        if fresh > 0 && next < max {
            let chosen = pull_message::choose(broker, group, &slot.queue, &self.selector, next..max, fresh);
            let (chosen, behind) = chosen.map_err(Refusal::failed)?;
            entries.extend(chosen);
            next = behind;
            pass.is_cut_short |= next < max;
        }
        let fitting = fitting(&entries, pass.haul.body.len(), broker.config.max_pull_bytes.min(MAX_BYTES));
        let mut bytes = Vec::new();
        let mut found = read(broker, &entries[..fitting], &mut bytes)?;
        if let Some(left) = entries.get(found.len()) {
            (next, pass.is_full, pass.is_cut_short) = (left.queue_offset, true, true);
        }
        found.retain(|(record, _)| record.topic == self.topic || is_retry_of(record, &self.group));
        let mut attempts = vec![0; found.len()];
        if self.takes {
            let offsets: Vec<u64> = found.iter().map(|(record, _)| record.queue_offset as u64).collect();
            attempts = slot.share.hand_out(taker, &offsets, next);
            slot.due_ms = slot.due_ms.min(taker.now_ms.saturating_add(taker.invisible_ms));
            shares.on_handed_out(offsets.len());
        }
        pass.haul.add(&broker.config.name, &self.topic, &found, &attempts);
        pass.is_full |= pass.haul.messages >= self.most;
        Ok(())
    }
}

/// Returns whether a record is a POP retry of this group. Topic names are ambiguous: `%RETRY%a_b_c` is the retry topic
/// of group `a_b` on topic `c`, of `a` on `b_c`, and of `a_b_c` when it pulls.
fn is_retry_of(record: &Record<'_>, group: &str) -> bool {
    let get = |name| properties::get(record.properties, name);
    match get(names::ORIGIN_GROUP) {
        Some(origin) => origin == group,
        None => get(names::FIRST_POP_TIME).is_some() || get(names::RETRY_TOPIC).is_none(),
    }
}

/// Returns how many entries fit on top of `used` bytes. The very first always does.
pub(super) fn fitting(entries: &[Entry], mut used: usize, limit: usize) -> usize {
    let fits = |entry: &&Entry| {
        let is_first = used == 0;
        used += entry.size as usize;
        is_first || used <= limit
    };
    entries.iter().take_while(fits).count()
}

/// Returns the index entries at these offsets.
pub(super) fn entries_at(
    queue: &Queue,
    offsets: impl IntoIterator<Item = u64>,
) -> Result<Vec<Entry>, Refusal> {
    let entry = |offset| {
        let mut one = Vec::new();
        pull_message::fetch(queue, offset..offset + 1, 1, &mut one).map_err(Refusal::failed)?;
        let missing =
            || Refusal::failed(format!("queue {} of {} has no offset {offset}", queue.id, queue.topic));
        one.pop().filter(|entry| entry.queue_offset == offset).ok_or_else(missing)
    };
    offsets.into_iter().map(entry).collect()
}

/// Reads the records of these entries into an empty buffer, up to the first damaged one.
pub(super) fn read<'b>(
    broker: &Broker,
    entries: &[Entry],
    bytes: &'b mut Vec<u8>,
) -> Result<Vec<Found<'b>>, Refusal> {
    if entries.is_empty() {
        return Ok(Vec::new());
    }
    let entries = &entries[..pull_message::read_records(broker, entries, bytes)?];
    let mut rest = &bytes[..];
    let decode = |entry: &Entry| {
        let one = rest.split_off(..entry.size as usize).unwrap_or_default();
        match message::decode(one, one.len()) {
            Decoded::Record(record) => Ok((record, one)),
            _ => Err(Refusal::failed(format!("the record at {} is damaged", entry.physical))),
        }
    };
    entries.iter().map(decode).collect()
}

pub(super) fn find_topic(broker: &Broker, name: &str) -> Result<Arc<TopicConfig>, Refusal> {
    let remark = || format!("topic[{name}] not exist, apply first please! {FAQ}");
    broker.topics.get(name).ok_or_else(|| Refusal::new(ResponseCode::TOPIC_NOT_EXIST, remark()))
}

fn find_group(broker: &Broker, name: &str) -> Result<Arc<SubscriptionGroupConfig>, Refusal> {
    let remark = || format!("subscription group [{name}] does not exist, {FAQ}");
    broker
        .group_or_create(name)?
        .ok_or_else(|| Refusal::new(ResponseCode::SUBSCRIPTION_GROUP_NOT_EXIST, remark()))
}

pub(super) fn illegal_queue(topic: &TopicConfig, id: i32) -> String {
    let (name, queues) = (&topic.topic_name, topic.read_queue_nums);
    format!("queueId[{id}] is illegal, topic:[{name}] topicConfig.readQueueNums:[{queues}]")
}

fn invalid(remark: String) -> Refusal {
    Refusal::new(ResponseCode::INVALID_PARAMETER, remark)
}

fn forbidden(remark: String) -> Refusal {
    Refusal::new(ResponseCode::NO_PERMISSION, remark)
}
