//! Moves unread retries to the retry topic that a group's consumers read. Consumers that pull read `%RETRY%GROUP`, and
//! those that pop read one retry topic per topic, so a change of SDK would otherwise strand the pending retries.
//!
//! | The group | Its retries move |
//! |---|---|
//! | has a consumer that subscribes to `%RETRY%GROUP` | there, from the topics that it subscribes to and does not pop |
//! | has none, and pops a topic | from there to the POP retry topics |
//! | has only pull or broadcasting consumers, which read no retries | to its dead-letter topic |
//! | has push consumers, but none for a retry's topic | likewise, one by one |
//!
//! The source's offset advances only when the copies are durable, so a crash can repeat a retry but not lose it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::message::{NewRecord, Record};
use protocol::names::{MAX_RETRY_TOPIC, RETRY_PREFIX, retry_topic};
use protocol::pop::{Source, possible_origins};
use protocol::properties::{self, MAX_PROPERTIES, names};
use remoting::ticks;
use store::{Batch, Purpose, Queue, RoleGeneration};
use tokio::time::sleep;
use tracing::{debug, info};

use super::ConsumptionContext;
use crate::base::clock::{blocking, now_ms};
use crate::base::error::{ResponseError, append_error};
use crate::catalog::tables::topics::{dlq_topic_config, read_write_topic, retry_topic_config};
use crate::log::writes::append;
use crate::log::writes::copy::copy_to;
use crate::messaging::pop::revive;
use crate::messaging::pop_state::safe_offset;
use crate::messaging::reads::queue_reader::{Query, QueueReader, Read, Room};
use crate::messaging::reads::retry_owner;
use crate::messaging::reads::selector::Selector;
use crate::messaging::schedule::{pending, retry};
use crate::messaging::subscriptions::{deleted_unread, read_history};

/// Time between two looks at the groups, while there is nothing to move.
const INTERVAL: Duration = Duration::from_secs(2);
/// How long retries wait for a consumer that can read them. Until then, a deploy may still be rolled back.
const UNREADABLE_TIME: Duration = Duration::from_secs(300);
/// How often the task looks whether its copies are durable.
const DURABILITY_POLL: Duration = Duration::from_millis(20);
/// Maximum number of messages that are moved per queue and round.
const MAX_MESSAGES: usize = 256;
/// Maximum bytes that are moved per queue and round, unless one message is larger.
const MAX_BYTES: usize = 1 << 20;

/// The kind of consumer that gets the copies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reader {
    Pull,
    Pop,
    /// An administrator, as dead letters.
    Nobody,
}

/// Retries that were copied from one queue.
pub struct Moved {
    group: String,
    queue: Arc<Queue>,
    from: Start,
    to: u64,
}

/// Where a move began.
enum Start {
    /// At the group's offset, which it advances.
    Committed(Option<i64>),
    /// Where a running consumer has stopped. That consumer commits the offset itself.
    Stopped(u64),
}

/// Moves retries until it is cancelled.
pub async fn run(context: &ConsumptionContext, generation: RoleGeneration) {
    loop {
        // Nothing may be appended during a switchover.
        let mut moved = Vec::new();
        if context.failover.as_ref().is_none_or(|failover| failover.enter()) {
            moved = blocking(|| copy_all(context, generation, Instant::now()));
            context.failover.iter().for_each(|failover| failover.leave());
        }
        if moved.is_empty() {
            ticks::next(INTERVAL).await;
            continue;
        }

        let end = context.store.written();
        context.store.request_flush(end);
        while safe_offset(context) < end {
            sleep(DURABILITY_POLL).await;
        }
        if context.is_master_in(generation) {
            moved.iter().for_each(|moved| moved.commit(context));
        }
    }
}

/// Copies the next unread retries of every group that does not read their topic. Blocks on disk I/O.
pub fn copy_all(context: &ConsumptionContext, generation: RoleGeneration, now: Instant) -> Vec<Moved> {
    let mut sources = BTreeSet::new();
    let reads_pull_retries =
        |group: &str| context.clients.subscription(group, &retry_topic(group)).flatten().is_some();

    let reads_no_retries = |group: &str| {
        context.clients.without_retries_since(group).is_some_and(|since| since + UNREADABLE_TIME <= now)
            && !reads_pull_retries(group)
            && !context.readers.has_topic(group, &retry_topic(group))
    };

    let mut moved = Vec::new();
    // There are far fewer POP retry topics than subscriptions.
    for (name, _) in context.store.topics() {
        match name.strip_prefix(RETRY_PREFIX) {
            Some(group) if reads_no_retries(group) => {
                sources.insert((group.to_owned(), name.to_string(), Reader::Nobody));
            }
            Some(group) if reads_pull_retries(group) => {
                let mover = Mover { context, generation, group, reader: Reader::Nobody };
                moved.extend(mover.each_queue(&name, |queue| mover.copy_unsubscribed(queue, now)));
            }
            _ => {}
        }

        // A retry topic has no POP retry topics.
        for (group, topic) in possible_origins(&name).filter(|(_, topic)| Source::of(topic) == Source::Topic)
        {
            // A remoting consumer in POP mode reads both kinds.
            if context.clients.has_push_subscription(group, topic)
                && context.topics.get(&name).is_some()
                && reads_pull_retries(group)
                && context.pop.is_abandoned(topic, group)
            {
                sources.insert((group.to_owned(), name.to_string(), Reader::Pull));
            } else if reads_no_retries(group) && context.pop.is_abandoned(topic, group) {
                sources.insert((group.to_owned(), name.to_string(), Reader::Nobody));
            }
        }
    }
    for (group, topic) in context.pop.subscriptions() {
        let name = retry_topic(&group);
        let is_read = reads_pull_retries(&group) || context.pop.has_consumers(&name, &group);
        if context.pop.has_consumers(&topic, &group) && !is_read {
            sources.remove(&(group.clone(), name.clone(), Reader::Nobody));
            sources.insert((group, name, Reader::Pop));
        }
    }

    for (group, source, reader) in sources {
        let is_target = reader == Reader::Pull && source == retry_topic(&group);
        assert!(!is_target, "the retries of group {group} would be moved out of the topic that it reads");

        let mover = Mover { context, generation, group: &group, reader };
        moved.extend(mover.each_queue(&source, |queue| mover.copy_queue(queue)));
    }
    moved
}

impl Moved {
    /// Advances the group's offset, unless a consumer or an administrator has changed it meanwhile.
    pub fn commit(&self, context: &ConsumptionContext) {
        let Moved { group, queue, from, to } = self;
        let id = queue.id.cast_signed();
        match *from {
            Start::Committed(from) => {
                if !queue.is_removed() && context.offsets.get(group, &queue.topic, id) == from {
                    context.offsets.set(group, &queue.topic, id, to.cast_signed());
                }
            }
            Start::Stopped(from) => {
                read_history::reader(context, group, queue).inspect(|reader| reader.release(from, *to));
            }
        }
    }
}

struct Mover<'a> {
    context: &'a ConsumptionContext,
    generation: RoleGeneration,
    group: &'a str,
    reader: Reader,
}

impl Mover<'_> {
    fn each_queue(
        &self,
        source: &str,
        copy: impl Fn(Arc<Queue>) -> Result<Option<Moved>, ResponseError>,
    ) -> Vec<Moved> {
        let log =
            |error: &ResponseError| debug!(self.group, source, "retries not moved yet: {}", error.remark);
        let queues = self.context.store.queues_of(source).into_iter();
        queues.filter_map(|queue| copy(queue).inspect_err(log).ok().flatten()).collect()
    }

    /// Copies the retries before which a push consumer has stopped, if the group no longer subscribes to their topics.
    fn copy_unsubscribed(&self, queue: Arc<Queue>, now: Instant) -> Result<Option<Moved>, ResponseError> {
        let Mover { context, group, .. } = *self;
        let Some(reader) = read_history::reader(context, group, &queue) else { return Ok(None) };
        let wait = (Instant::now() + UNREADABLE_TIME).saturating_duration_since(now);
        let is_old = |time_ms: i64| time_ms + wait.as_millis() as i64 <= now_ms();

        // An old retry may only just have met a consumer that lacks its topic.
        let stopped_at =
            reader.stopped_at(now_ms()).filter(|_| reader.stopping_since_ms().is_some_and(is_old));
        let Some(first) = stopped_at else { return Ok(None) };

        let mut bytes = Vec::new();
        let Read::Records(read) = self.read(&queue, first, &mut bytes)? else { return Ok(None) };
        let records = read.decode(&bytes)?;

        let is_unsubscribed = |record: &&Record<'_>| {
            is_old(record.store_timestamp)
                && !context.clients.has_subscriber(group, retry::original_topic(record, group))
        };
        let dead = Vec::from_iter(records.iter().map(|(record, _)| record).take_while(is_unsubscribed));
        let Some(to) = dead.last().map(|last| last.queue_offset as u64 + 1) else { return Ok(None) };

        self.append(&queue, dead.into_iter())?;
        Ok(Some(Moved { group: group.to_owned(), queue, from: Start::Stopped(first), to }))
    }

    fn read(&self, queue: &Arc<Queue>, from: u64, bytes: &mut Vec<u8>) -> Result<Read, ResponseError> {
        let query = Query {
            from,
            selector: &Selector::ALL,
            reserved: None,
            retries_of: None,
            max_messages: MAX_MESSAGES,
            room: Room::of(MAX_BYTES),
        };
        QueueReader::new(self.context, queue).waiting(true).read(&query, bytes)
    }

    /// Copies the next unread retries of a queue. Returns `None` if it has none.
    fn copy_queue(&self, queue: Arc<Queue>) -> Result<Option<Moved>, ResponseError> {
        let Mover { context, group, .. } = *self;
        let from = context.offsets.get(group, &queue.topic, queue.id as i32);
        let popped =
            context.pop.positions(context, &queue.topic, group).get(&queue.id).map(|at| at.committed);
        let first = popped.unwrap_or(from.unwrap_or(0).max(0) as u64);

        let mut bytes = Vec::new();
        let (records, to) = match self.read(&queue, first, &mut bytes)? {
            Read::Records(records) if records.count > 0 => (records.decode(&bytes)?, records.next),
            Read::Records(_) | Read::End => return Ok(None),
            Read::Moved(to) => {
                deleted_unread::on_skipped(context, group, &queue, first..to);
                (Vec::new(), to)
            }
            Read::Pending(medium) => return Err(ResponseError::pending(medium)),
            Read::NoMemory(_) => unreachable!("this reader has no allowance"),
        };

        self.append(&queue, records.iter().map(|(record, _)| record))?;
        Ok(Some(Moved { group: group.to_owned(), queue, from: Start::Committed(from), to }))
    }

    fn append<'r>(
        &self,
        source: &Queue,
        records: impl Iterator<Item = &'r Record<'r>>,
    ) -> Result<(), ResponseError> {
        let Mover { context, group, .. } = *self;
        let mut batch = Batch::new(Purpose::Retry);
        batch.set_role_generation(self.generation);

        let mut topics = BTreeSet::new();
        for record in records.filter(|record| self.is_own(record)) {
            let topic = retry::original_topic(record, group);
            let (target, properties) = self.target(record, topic)?;
            let queue = context.store.queue_or_create(&target, 0).ok_or_else(|| append_error(None))?;
            let copy = NewRecord {
                store_host: context.address(),
                properties: &properties,
                ..copy_to(record, &target, 0)
            };
            append::push(&mut batch, queue, &copy);
            topics.insert(topic);
        }
        if batch.is_empty() {
            return Ok(());
        }

        let appended = append::append(context, &mut batch, Instant::now());
        if appended.stored < batch.len() {
            return Err(append_error(appended.failure.as_ref()));
        }

        info!(
            group,
            source = &*source.topic,
            messages = appended.stored,
            reader = ?self.reader,
            "retries moved out of a topic that the consumers do not read"
        );
        // Suspended pops do not watch a retry topic that was created after them.
        topics.into_iter().for_each(|topic| context.pop.polling.wake(topic, group));
        Ok(())
    }

    /// Returns whether a record is this group's retry. The name of a retry topic can fit several groups.
    fn is_own(&self, record: &Record<'_>) -> bool {
        if record.topic.strip_prefix(RETRY_PREFIX) == Some(self.group) {
            retry_owner::is_visible_to(record, self.group)
        } else {
            retry_owner::popped_topic(record, self.group).is_some()
        }
    }

    /// Returns the topic and the properties of a retry's copy. A retry that the consumers could not get there becomes a
    /// dead letter, so that it does not block the later ones.
    fn target(&self, record: &Record<'_>, topic: &str) -> Result<(String, String), ResponseError> {
        let Mover { context, group, .. } = *self;
        let tried = pending::without_delay(&retry::retry_properties(record, group));
        let readable = match self.reader {
            Reader::Pull => {
                let queues = context.groups.get(group).map_or(1, |config| config.retry_queue_nums.max(1));
                Some((retry_topic_config(group, queues), retry_owner::mark_pull_retry(tried.clone(), group)))
            }
            // A pop reaches its retries only through the original topic.
            Reader::Pop if topic != record.topic && context.topics.get(topic).is_some() => {
                let name = revive::retry_topic(&context.pop_context, topic, group);
                Some((read_write_topic(name, 1), properties::with(&tried, names::ORIGIN_GROUP, group)))
            }
            Reader::Pop | Reader::Nobody => None,
        };
        if let Some((config, properties)) = readable
            && config.topic_name.len() <= MAX_RETRY_TOPIC
            && properties.len() <= MAX_PROPERTIES
        {
            return Ok((self.ensure_topic(config)?, properties));
        }

        let dead = retry::dead_letter_properties(&tried);
        let properties = if dead.len() <= MAX_PROPERTIES { dead } else { record.properties.to_owned() };
        Ok((self.ensure_topic(dlq_topic_config(group))?, properties))
    }

    /// Creates a topic if it is missing, and returns its name.
    fn ensure_topic(&self, new: TopicConfig) -> Result<String, ResponseError> {
        let topic = match self.context.topics.get(&new.topic_name) {
            Some(existing) => existing,
            None => self.context.put_topic_if_absent(new)?,
        };

        let name = &topic.topic_name;
        if perm::is_writeable(topic.perm) && topic.read_queue_nums > 0 {
            Ok(name.clone())
        } else {
            Err(ResponseError::no_permission(format!("topic {name} has no writable queue")))
        }
    }
}
