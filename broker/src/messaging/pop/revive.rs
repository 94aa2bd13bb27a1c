//! Revives messages whose invisible time has expired. A message is copied to the group's retry or dead-letter topic and
//! only then counts as done. One from an orderly pop or a FIFO topic, or one that cannot be copied, is redelivered from
//! its original queue. In a FIFO topic, the retry limit still applies unless the group or a holder keeps the order.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::message::{NewRecord, Record, SYS_TRANSACTION};
use protocol::names::{MAX_RETRY_TOPIC, RETRY_PREFIX, dlq_topic};
use protocol::pop::{Source, possible_origins};
use protocol::properties::{self, MAX_PROPERTIES, names};
use store::{Batch, Purpose, Queue};

use super::response::after_attempts;
use super::{PopContext, is_serving};
use crate::base::error::Medium;
use crate::catalog::state::Catalog;
use crate::catalog::tables::topics::read_write_topic;
use crate::log::writes::append;
use crate::messaging::pop_state::queue_state::InFlight;
use crate::messaging::pop_state::subscription::{Slot, Subscription};
use crate::messaging::pop_state::{PopState, copied};
use crate::messaging::reads::cold;
use crate::messaging::reads::queue_reader::{QueueReader, RawRecord, Read, Room};
use crate::messaging::schedule::retry;

/// Maximum number of messages copied per queue and round.
const MAX_MESSAGES: usize = 256;
/// Maximum bytes copied per queue and round.
const MAX_BYTES: usize = 1 << 20;
/// Retries beyond the group's `retryMaxTimes`, so that clients and proxies can dead-letter a message first.
const GRACE_RETRIES: i32 = 2;
/// When a queue is above half its in-flight limit, a message that its consumer postponed for longer than this becomes a
/// timer message.
const POSTPONE_THRESHOLD_MS: i64 = 60_000;
/// Interval between checks of all in-flight messages for future timestamps. A clock jump also triggers one.
const CHECK_TIMES_MS: i64 = 10_000;

/// Revives a batch of expired messages per queue. Returns whether more remain. Blocks on disk I/O.
pub fn round(context: &PopContext, pop_state: &PopState, now_ms: i64) -> bool {
    let mut has_more = false;
    let period = now_ms / CHECK_TIMES_MS;
    let checks_times = pop_state.times_checked.swap(period, Relaxed) != period;

    for subscription in pop_state.all() {
        let reviver = Reviver { context, pop_state, subscription: &subscription, now_ms };
        let mut moved = 0;
        let mut on_disk = Vec::new();
        for slot in subscription.lock().slots.values_mut() {
            if checks_times {
                slot.queue_state.correct_times(now_ms);
                slot.due_ms = 0;
            }
            let Some(due) = reviver.find_due(slot) else { continue };

            let mut bytes = Vec::new();
            match reviver.read(&due, false, &mut bytes) {
                Some(Read::Pending(Medium::Disk)) => on_disk.push(due),
                read => {
                    moved += reviver.revive(slot, &due, read, &bytes);
                    has_more |= slot.due_ms <= now_ms;
                }
            }
        }

        // The lock is free during these reads, so that the group's pops and acknowledgements continue.
        for due in on_disk {
            let mut bytes = Vec::new();
            let read = reviver.read(&due, true, &mut bytes);
            if let Some(slot) = subscription.lock().slots.get_mut(&due.queue.id)
                && Arc::ptr_eq(&slot.queue, &due.queue)
                && is_serving(context)
            {
                moved += reviver.revive(slot, &due, read, &bytes);
                has_more |= slot.due_ms <= now_ms;
            }
        }

        if moved > 0 {
            // Keeps short what the next master must search for copies.
            pop_state.save_early(context, &subscription);
            context.pop.polling.wake(subscription.origin(), &subscription.group);
        }
    }

    let before = pop_state.recount();
    let may_have_limited =
        remoting::shares::decide(context.config.pop.in_flight, before, || Some(before), 1).is_err();
    if may_have_limited && pop_state.in_flight() < before {
        context.pop.polling.wake_all();
    }
    has_more
}

/// Returns the topic in which new retries of a group that pops `topic` are stored. With access control, its name
/// identifies the group by default. Otherwise Java's default name is kept, which Apache's proxies before 5.2 need.
pub fn retry_topic(context: &PopContext, topic: &str, group: &str) -> String {
    let [v1, v2] = Source::RETRIES.map(|source| source.topic(topic, group));
    let config = &context.config.pop;
    let is_v2 = config.retry_topic_v2 || (context.access.authorizer.is_on() && !config.keeps_retry_topic_v1);
    if is_v2 || is_for_pulls(context, &v1) { v2 } else { v1 }
}

/// Returns the POP retry topics to delete with a group or a topic, except those whose name another group also uses.
pub fn retry_topics(catalog: &Catalog, is_deleted: impl Fn(&str, &str) -> bool) -> Vec<String> {
    let is_exclusive = |name: &&str| {
        owners(catalog, name).map(|(group, topic)| is_deleted(group, topic)).eq([true])
            && !is_for_pulls(catalog, name)
    };
    catalog.store.topics().iter().map(|(name, _)| &**name).filter(is_exclusive).map(str::to_owned).collect()
}

/// Returns each existing group and topic whose pop retry topic has this name.
pub fn owners<'n>(catalog: &Catalog, name: &'n str) -> impl Iterator<Item = (&'n str, &'n str)> {
    possible_origins(name)
        .filter(|(group, topic)| catalog.groups.get(group).is_some() && catalog.topics.get(topic).is_some())
}

/// Returns whether a POP retry topic has the name of another group's ordinary retry topic.
fn is_for_pulls(catalog: &Catalog, topic: &str) -> bool {
    topic.strip_prefix(RETRY_PREFIX).is_some_and(|group| catalog.groups.get(group).is_some())
}

struct Reviver<'a> {
    context: &'a PopContext,
    pop_state: &'a PopState,
    subscription: &'a Subscription,
    now_ms: i64,
}

/// The next messages to revive in a queue.
struct Due {
    queue: Arc<Queue>,
    messages: Vec<(u64, InFlight)>,
}

impl Due {
    fn offsets(&self) -> Vec<u64> {
        self.messages.iter().map(|(offset, _)| *offset).collect()
    }
}

impl Reviver<'_> {
    /// Returns `None` if it is too early to look at the queue.
    fn find_due(&self, slot: &mut Slot) -> Option<Due> {
        let counters = &self.context.pop.counters;
        let now_ms = self.now_ms;
        let is_near_limit = slot.queue_state.in_flight() > self.context.config.pop.in_flight_per_queue / 2;
        if slot.due_ms > now_ms && !is_near_limit {
            return None;
        }

        let min = slot.queue.bounds().0;
        if slot.queue_state.committed() < min && !cold::covers(self.context, &slot.queue.topic) {
            counters
                .dropped
                .fetch_add(slot.skip_deleted(self.context, &self.subscription.group, min), Relaxed);
        }

        // Failing consumers back off for hours, and their messages would use up the in-flight limit. `changed` means
        // that the consumer has changed the invisible time.
        let is_postponed = |inflight: &InFlight| {
            is_near_limit
                && inflight.changed
                && !inflight.orderly
                && inflight.until_ms > now_ms + POSTPONE_THRESHOLD_MS
        };
        let expired = slot.queue_state.invisible().filter(|(_, inflight)| inflight.until_ms <= now_ms);
        let postponed = slot.queue_state.invisible().filter(|(_, inflight)| is_postponed(inflight));
        let mut messages: Vec<(u64, InFlight)> = expired.chain(postponed).take(MAX_MESSAGES).collect();

        // One read covers either the archive or the disk.
        if messages.iter().any(|(offset, _)| *offset < min) {
            messages.retain(|(offset, _)| *offset < min);
        }
        Some(Due { queue: slot.queue.clone(), messages })
    }

    /// Reads the records that fit one batch. Returns `None` if no message can be copied. They then return to their queue,
    /// where a pop reports any damage.
    fn read(&self, due: &Due, wait: bool, bytes: &mut Vec<u8>) -> Option<Read> {
        let group = self.context.groups.get(&self.subscription.group)?;
        let is_fifo = self.is_fifo();
        if due.queue.is_removed()
            || self.context.store.check_room(Purpose::Retry).is_err()
            || !due.messages.iter().any(|(_, inflight)| may_leave_queue(&group, is_fifo, inflight))
        {
            return None;
        }

        let reader = QueueReader::new(self.context, &due.queue).waiting(wait);
        reader.read_at(&due.offsets(), Room::of(MAX_BYTES), bytes).ok()
    }

    fn is_fifo(&self) -> bool {
        self.context.topics.get(self.subscription.origin()).is_some_and(|topic| topic.is_fifo())
    }

    /// Revives the messages that have not changed since they were found. Returns how many were copied or requeued.
    fn revive(&self, slot: &mut Slot, due: &Due, read: Option<Read>, bytes: &[u8]) -> usize {
        let counters = &self.context.pop.counters;
        let now_ms = self.now_ms;
        let copied = match read {
            Some(Read::Records(records)) if records.count > 0 => {
                records.decode(bytes).ok().and_then(|records| self.copy(slot, due, &records))
            }
            // Without an archive, `find_due` counts the loss in the next round.
            Some(Read::Moved(to)) if cold::covers(self.context, &due.queue.topic) => {
                counters.dropped.fetch_add(slot.drop_expired(&due.offsets(), to), Relaxed);
                return 0;
            }
            Some(_) => {
                slot.due_ms = now_ms + 1;
                return 0;
            }
            None => None,
        };

        let copied = copied.unwrap_or_else(|| vec![false; due.messages.len()]);
        let mut moved = 0;
        for ((offset, inflight), is_copied) in due.messages.iter().zip(copied) {
            if is_copied {
                slot.queue_state.complete(*offset);
            } else if inflight.until_ms <= now_ms && slot.queue_state.is_unchanged(*offset, inflight) {
                slot.queue_state.requeue(*offset);
            } else {
                continue;
            }
            moved += 1;
            self.context.stats.on_failed(&self.subscription.group);
        }

        counters.revived.fetch_add(moved as u64, Relaxed);
        slot.due_ms =
            slot.queue_state.invisible().map(|(_, inflight)| inflight.until_ms).min().unwrap_or(i64::MAX);
        moved
    }

    /// Appends copies of the records of the leading messages and returns, for each, whether it was stored. `None` if none
    /// can be copied.
    fn copy(&self, slot: &Slot, due: &Due, records: &[RawRecord<'_>]) -> Option<Vec<bool>> {
        let context = self.context;
        let group = context.groups.get(&self.subscription.group)?;
        let is_fifo = self.is_fifo();
        let mut batch = Batch::new(Purpose::Retry);
        batch.set_role_generation(self.pop_state.generation);

        let pushed = records.iter().zip(&due.messages).map(|((record, _), (offset, inflight))| {
            let is_unchanged = slot.queue_state.is_unchanged(*offset, inflight);
            let leaves = is_unchanged && may_leave_queue(&group, is_fifo, inflight);
            leaves.then(|| self.push(&group, record, inflight, &mut batch))?
        });
        let numbers: Vec<Option<usize>> = pushed.collect();

        if !batch.is_empty() {
            append::append(context, &mut batch, Instant::now());
        }
        Some(numbers.into_iter().map(|number| number.is_some_and(|n| batch.stored(n).is_some())).collect())
    }

    /// Adds the copy of one message to the batch, and returns its number there.
    fn push(
        &self,
        group: &SubscriptionGroupConfig,
        record: &Record<'_>,
        inflight: &InFlight,
        batch: &mut Batch,
    ) -> Option<usize> {
        let copy = after_attempts(record, inflight.attempts_after());
        let (topic, properties) = if inflight.is_exhausted || is_exhausted(group, copy.reconsume_times) {
            let tried = retry::retry_properties(record, &group.group_name);
            (dlq_topic(&group.group_name), retry::dead_letter_properties(&tried))
        } else {
            (
                retry_topic(self.context, &self.subscription.topic, &group.group_name),
                retry_properties(record, inflight, &group.group_name),
            )
        };
        if properties.len() > MAX_PROPERTIES || !self.ensure_topic(&topic) {
            return None;
        }

        let copy = NewRecord {
            topic: &topic,
            queue_id: 0,
            sys_flag: record.sys_flag & !SYS_TRANSACTION,
            store_host: self.context.address(),
            properties: &properties,
            prepared_transaction_offset: copied::reference_to(record.physical_offset as u64),
            ..copy
        };

        if inflight.until_ms > self.now_ms {
            return self.context.timers.schedule(self.context, batch, &copy, inflight.until_ms).ok();
        }
        Some(append::push(batch, self.context.store.queue_or_create(&topic, 0)?, &copy))
    }

    /// Creates the topic if it is missing. Returns whether it accepts copies.
    fn ensure_topic(&self, name: &str) -> bool {
        let create = || self.context.put_topic_if_absent(read_write_topic(name, 1)).ok();
        let is_usable = |topic: &TopicConfig| perm::is_writeable(topic.perm) && topic.read_queue_nums > 0;
        name.len() <= MAX_RETRY_TOPIC
            && self.context.topics.get(name).or_else(create).is_some_and(|topic| is_usable(&topic))
    }
}

/// Returns whether a message may be copied out of its queue. One of a FIFO topic leaves only as a dead letter. A remoting
/// POP consumer never makes one itself, so the queue would otherwise stay blocked.
fn may_leave_queue(group: &SubscriptionGroupConfig, is_fifo: bool, inflight: &InFlight) -> bool {
    if !is_fifo || inflight.is_exhausted {
        return !inflight.orderly;
    }

    let has_own_limit = group.consume_message_orderly || inflight.holder.is_some();
    !has_own_limit && is_exhausted(group, inflight.attempts_after())
}

fn is_exhausted(group: &SubscriptionGroupConfig, retries: i32) -> bool {
    retries > group.retry_max_times.saturating_add(GRACE_RETRIES)
}

fn retry_properties(record: &Record<'_>, inflight: &InFlight, group: &str) -> String {
    let mut text = properties::with(record.properties, names::ORIGIN_GROUP, group);
    if properties::get(&text, names::FIRST_POP_TIME).is_none() {
        properties::push(&mut text, names::FIRST_POP_TIME, &inflight.popped_ms.to_string());
    }
    text
}
