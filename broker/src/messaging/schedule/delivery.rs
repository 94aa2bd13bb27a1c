//! Delivers delayed messages when they are due. Each level's queue is delivered in order, in batches that interleave
//! with sends. A scheduler lasts for one role generation.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use protocol::message::{self, Decoded};
use protocol::names::SCHEDULE_TOPIC;
use store::{Batch, Purpose, Queue, RoleGeneration, Store};
use tracing::{info, warn};

use super::checkpoint::{self, Delayed};
use super::counters::DeliveryCounters;
use super::{RETRY_DELAY, pending, restore};
use crate::base::clock;
use crate::catalog::state::Catalog;
use crate::log::cursor::{Cursor, count_fitting, first_entry};
use crate::log::replica::Replica;
use crate::log::writes::append::{append, internal_batch};

/// Maximum number of messages delivered in one batch.
pub(crate) const MAX_BATCH: u64 = 1_000;
/// Maximum bytes in a batch, unless it has only one message.
pub(crate) const MAX_BATCH_BYTES: usize = 1 << 20;
/// Minimum interval between checkpoints of changed progress, in ms.
pub(crate) const CHECKPOINT_INTERVAL_MS: u64 = 1_000;
/// Log growth that forces a checkpoint while messages are pending. Bounds the log read during recovery.
const CHECKPOINT_INTERVAL_BYTES: u64 = 256 << 20;
/// Assumed maximum lateness of a Java master, in ms. Errs towards duplicates rather than loss.
pub(crate) const JAVA_MAX_LATENESS_MS: i64 = 10_000;

/// The queue and delivery position of one delay level.
struct Level {
    queue: Arc<Queue>,
    delay_ms: i64,
    next: u64,
    /// When the message at `next` is due, in ms since the Unix epoch. `None` if there is none or it has not been read
    /// yet.
    due: Option<i64>,
    /// A queue offset and an upper bound on the store time of the messages before it. Corrects timestamps from a wrong
    /// clock.
    stored_by: (u64, i64),
    counters: Arc<DeliveryCounters>,
}

/// Delivers the messages of all delay levels.
pub struct DelayScheduler {
    generation: RoleGeneration,
    level_queues: Vec<Level>,
    batch: Batch,
    /// The last checkpoint, when it was written, and the end of the log at that time.
    checkpointed: Delayed,
    checkpointed_at: i64,
    checkpointed_end: u64,
    /// The time of the last round.
    last_ms: i64,
    /// Whether a failure was logged and delivery has not recovered since.
    is_failing: bool,
}

/// When a scheduler must run next.
pub struct NextRun {
    /// In ms since the Unix epoch. `None` if nothing is pending.
    pub at: Option<i64>,
    /// Queues without pending messages. An append to one of them triggers an earlier run.
    pub idle: Vec<Cursor>,
}

impl DelayScheduler {
    /// Recovers each delay level's offset from the commit log, reading at most 256 MiB of it. Blocks on disk I/O.
    ///
    /// # Errors
    /// A read or the initial checkpoint fails.
    pub fn recover(
        replica: &Replica,
        generation: RoleGeneration,
        counters: Arc<DeliveryCounters>,
    ) -> io::Result<DelayScheduler> {
        let store = &replica.store;
        let levels = &replica.config.delay_levels;
        let old = replica.store.queues_of(SCHEDULE_TOPIC);
        if old.iter().any(|queue| queue.next() > 0) {
            checkpoint::begin(replica, generation, || first_progress(replica))?;
        }
        let checkpointed = checkpoint::last::<Delayed>(store)?.unwrap_or_default();

        // Levels that were removed from the configuration may still have messages.
        let count = old.last().map_or(0, |queue| queue.id + 1).max(levels.last());
        let level = |queue: Arc<Queue>| {
            let next = checkpointed.next(&queue)?;
            let stored_by = (queue.next(), store.now_ms());
            let delay_ms = levels.delay_ms(queue.id + 1);
            let counters = counters.clone();
            Ok(Level { delay_ms, queue, next, due: None, stored_by, counters })
        };
        let queues = (0..count).filter_map(|id| store.queue_or_create(SCHEDULE_TOPIC, id));
        let mut level_queues: Vec<Level> = queues.map(level).collect::<io::Result<_>>()?;

        let mut first = None;
        for level in &mut level_queues {
            first = [first, level.first(store)?.map(|entry| entry.physical)].into_iter().flatten().min();
        }
        // Deliveries that the checkpoint does not cover come after both the checkpoint and the first pending record.
        if let Some(first) = first {
            let referenced = checkpoint::referenced_since(store, first.max(checkpointed.at))?;
            for level in &mut level_queues {
                level.next = checkpoint::after_last_referenced(&level.queue, level.next, &referenced)?;
                // The cached due time may belong to a message that is already delivered.
                level.due = None;
            }
        }

        Ok(DelayScheduler {
            generation,
            level_queues,
            batch: internal_batch(generation, Purpose::Delivery),
            checkpointed: checkpointed.progress,
            checkpointed_at: 0,
            checkpointed_end: checkpointed.end,
            last_ms: store.now_ms(),
            is_failing: false,
        })
    }

    /// Delivers one batch of due messages per level. Returns when to run next, or `None` if the role generation has
    /// ended. Blocks on disk I/O.
    pub fn deliver_due(&mut self, catalog: &Catalog, now_ms: i64) -> Option<NextRun> {
        let mut at = None;
        let mut failure = None;
        let clock_ms = catalog.store.now_ms();
        // Forward jumps count too: a bound from a clock that was behind would make every message due.
        let has_jumped = clock::has_jumped(std::mem::replace(&mut self.last_ms, clock_ms), clock_ms);

        for level in &mut self.level_queues {
            if has_jumped {
                level.due = None;
                level.stored_by = (level.queue.next(), catalog.store.now_ms());
            }
            match level.deliver_due(catalog, &mut self.batch, now_ms) {
                Ok(due) => at = [at, due].into_iter().flatten().min(),
                Err(e) => failure = Some(e),
            }
        }

        let progress = self.progress();
        let has_changed = progress != self.checkpointed;
        let log_has_grown =
            at.is_some() && catalog.store.written() - self.checkpointed_end >= CHECKPOINT_INTERVAL_BYTES;
        // `abs_diff` also handles a clock that went back.
        let interval_elapsed = now_ms.abs_diff(self.checkpointed_at) >= CHECKPOINT_INTERVAL_MS;
        if has_changed && interval_elapsed || log_has_grown {
            self.checkpointed_at = now_ms;
            failure = self.write_checkpoint(catalog, progress).err().or(failure);
        }

        if catalog.store.role_generation() != self.generation {
            return None;
        }

        let retry_in = failure.is_some().then_some(RETRY_DELAY.as_millis() as u64);
        let write_checkpoint = (self.progress() != self.checkpointed).then_some(CHECKPOINT_INTERVAL_MS);
        let later =
            [retry_in, write_checkpoint].into_iter().flatten().min().map(|after| now_ms + after as i64);
        // After a failure it is unknown which queues are idle. The retry checks all of them.
        let idle = self.level_queues.iter().filter(|level| failure.is_none() && level.due.is_none());
        let idle = idle.map(|level| Cursor::new(SCHEDULE_TOPIC, level.queue.id, level.next)).collect();

        self.log_state_change(failure);
        Some(NextRun { at: [at, later].into_iter().flatten().min(), idle })
    }

    /// Logs once when delivery starts failing and once when it recovers.
    fn log_state_change(&mut self, failure: Option<io::Error>) {
        match (&failure, self.is_failing) {
            (Some(e), false) => warn!("cannot deliver delayed messages, retrying: {e}"),
            (None, true) => info!("delivery of delayed messages resumed"),
            _ => {}
        }
        self.is_failing = failure.is_some();
    }

    /// Returns the next offset of each level.
    pub fn progress(&self) -> Delayed {
        let next =
            self.level_queues.iter().filter(|level| level.next > 0).map(|level| (level.queue.id, level.next));
        Delayed { next: next.collect() }
    }

    fn write_checkpoint(&mut self, replica: &Replica, progress: Delayed) -> io::Result<()> {
        checkpoint::write(replica, self.generation, &progress)?;
        self.checkpointed = progress;
        self.checkpointed_end = replica.store.written();
        Ok(())
    }

    /// Writes a final checkpoint, so that the next master need not scan the log.
    pub fn end(&mut self, replica: &Replica) {
        let progress = self.progress();
        if progress != self.checkpointed
            && let Err(e) = self.write_checkpoint(replica, progress)
        {
            info!(
                "final checkpoint of delayed messages not written, progress will be recovered from the log: {e}"
            );
        }
    }
}

impl Level {
    /// Reads the next entry and updates `due`.
    fn first(&mut self, store: &Store) -> io::Result<Option<store::Entry>> {
        let first = first_entry(&self.queue, self.next)?;
        self.due = None;
        if let Some(entry) = &first {
            // Skips ahead only if records were deleted despite the retention hold.
            self.next = entry.queue_offset;
            let stored_ms = store.store_time(entry).map_err(io::Error::other)?;
            if self.next >= self.stored_by.0 && stored_ms > store.now_ms() {
                self.stored_by = (self.queue.next(), store.now_ms());
            }
            self.due = Some(self.due_at(self.next, stored_ms));
        }
        Ok(first)
    }

    /// Returns when the message at an offset is due.
    fn due_at(&self, offset: u64, stored_ms: i64) -> i64 {
        let (end, latest_ms) = self.stored_by;
        self.delay_ms + if offset < end { stored_ms.min(latest_ms) } else { stored_ms }
    }

    /// Delivers one batch if messages are due. Returns when the next message is due.
    fn deliver_due(&mut self, catalog: &Catalog, batch: &mut Batch, now_ms: i64) -> io::Result<Option<i64>> {
        let store = &catalog.store;
        if self.due.is_none() {
            self.first(store)?;
        }
        let Some(due) = self.due.filter(|due| *due <= now_ms) else { return Ok(self.due) };
        self.counters.lateness.record(now_ms, now_ms - due);

        let mut entries = Vec::new();
        self.queue.entries(self.next, MAX_BATCH as usize, true, &mut entries)?;
        // Store times grow along a queue unless a clock was wrong, so `append` checks each message again.
        let is_due = |entry: &store::Entry| {
            !store
                .store_time(entry)
                .is_ok_and(|stored_ms| self.due_at(entry.queue_offset, stored_ms) > now_ms)
        };
        entries.truncate(entries.partition_point(is_due).max(1));
        let count = count_fitting(entries.iter().map(|entry| entry.size), 0, MAX_BATCH_BYTES);

        let mut records = Vec::new();
        store.read_entries(&entries[..count], true, &mut records).map_err(io::Error::other)?;

        let appended = self.append(catalog, batch, &records, now_ms);
        self.first(store)?;
        appended.map(|()| self.due)
    }

    /// Appends the deliveries of due pending records, and advances past those that were delivered or dropped.
    fn append(
        &mut self,
        catalog: &Catalog,
        batch: &mut Batch,
        mut records: &[u8],
        now_ms: i64,
    ) -> io::Result<()> {
        batch.clear();
        // The queue offset of each record, and its index in the batch unless it is dropped.
        let mut done = Vec::new();
        let mut late_ms = 0;
        while let Decoded::Record(record) = message::decode(records, records.len())
            && let due = self.due_at(record.queue_offset as u64, record.store_timestamp)
            && due <= now_ms
        {
            late_ms = late_ms.max(now_ms - due);
            done.push((record.queue_offset as u64, restore::push(catalog, batch, &record, 0)));
            records = &records[record.total_size..];
        }

        // After a wrong clock, the first message is not always the most overdue.
        self.counters.lateness.record(now_ms, late_ms);

        let failure = if batch.is_empty() { None } else { append(catalog, batch, Instant::now()).failure };
        for (offset, number) in done {
            let counter = match number {
                Some(number) if batch.stored(number).is_some() => &self.counters.delivered,
                // The topic was deleted concurrently.
                Some(number) if batch.queue(number).is_removed() => &self.counters.dropped,
                Some(_) => break,
                None => &self.counters.dropped,
            };
            counter.fetch_add(1, Ordering::Relaxed);
            self.next = offset + 1;
        }

        failure.map_or(Ok(()), |e| Err(io::Error::other(e)))
    }
}

/// Returns the initial progress for a log without a checkpoint: a new log, a Java master's, or that of a slave that
/// joined after retention deleted the checkpoint.
pub fn first_progress(replica: &Replica) -> io::Result<Delayed> {
    let Some(first) = oldest_gantry_record(replica)? else { return java_progress(replica) };
    let referenced = checkpoint::referenced_since(&replica.store, first)?;
    let next = |queue: Arc<Queue>| Ok((queue.id, checkpoint::after_last_referenced(&queue, 0, &referenced)?));
    Ok(Delayed {
        next: replica.store.queues_of(SCHEDULE_TOPIC).into_iter().map(next).collect::<io::Result<_>>()?,
    })
}

/// Returns the physical offset of the oldest pending record, if a Gantry master wrote it.
pub fn oldest_gantry_record(replica: &Replica) -> io::Result<Option<u64>> {
    let mut firsts = Vec::new();
    for queue in replica.store.queues_of(SCHEDULE_TOPIC) {
        firsts.extend(first_entry(&queue, 0)?);
    }
    let Some(first) = firsts.iter().map(|entry| entry.physical).min() else { return Ok(None) };

    let bytes = replica.store.read_record(first).map_err(io::Error::other)?;
    let is_ours = matches!(message::decode(&bytes, bytes.len()), Decoded::Record(record) if pending::is_from_gantry(&record));
    Ok(is_ours.then_some(first))
}

/// Estimates the progress of the Java master that wrote this log. Java does not record deliveries in the log, so
/// everything that was due shortly before the log's end counts as delivered. Empty without pending records.
fn java_progress(replica: &Replica) -> io::Result<Delayed> {
    let store = &replica.store;
    let levels = &replica.config.delay_levels;
    let end = store.last_store_time() - JAVA_MAX_LATENESS_MS;

    let mut next = std::collections::BTreeMap::new();
    for queue in replica.store.queues_of(SCHEDULE_TOPIC) {
        let stored_at = end - levels.delay_ms(queue.id + 1);
        next.insert(queue.id, store.offset_at_or_after(&queue, stored_at).map_err(io::Error::other)?);
    }

    next.retain(|_, next| *next > 0);
    Ok(Delayed { next })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    use protocol::bodies::topic_config::TopicConfig;
    use protocol::message::NewRecord;
    use protocol::properties::{self, names};
    use store::disk::memory::MemoryDisk;

    use crate::base::clock::now_ms;
    use crate::log::writes::append;
    use crate::server::broker::Broker;
    use crate::testing::broker;

    /// A time at which every level is due.
    const FAR: i64 = 1 << 50;

    fn open(dir: &Path) -> Arc<Broker> {
        let broker = broker::open(dir, Arc::new(MemoryDisk::new(64 << 20)), &[]);
        broker.topics.put(topic(), 1).unwrap();
        broker
    }

    fn resume(broker: &Broker) -> DelayScheduler {
        DelayScheduler::recover(broker, broker.store.role_generation(), broker.delays.counters.clone())
            .unwrap()
    }

    fn topic() -> TopicConfig {
        TopicConfig { topic_name: "T".to_owned(), ..TopicConfig::default() }
    }

    fn store_pending(broker: &Broker, level: u32, body: &str) {
        let generation = broker.store.role_generation();
        broker.delays.ensure_checkpoint(broker, generation).unwrap();
        let scheduled = pending::by_level("T", 0, "", level, &broker.config.delay_levels);
        let queue = broker.store.queue_or_create(SCHEDULE_TOPIC, scheduled.queue_id).unwrap();
        let record = NewRecord::of(SCHEDULE_TOPIC, scheduled.queue_id as i32, body.as_bytes());
        let mut batch = Batch::default();
        batch.set_role_generation(generation);
        append::push(&mut batch, queue, &NewRecord { properties: &scheduled.properties, ..record });
        assert_eq!(append(broker, &mut batch, Instant::now()).stored, 1);
    }

    /// Returns the bodies of all messages in a queue.
    fn bodies(broker: &Broker, topic: &str, queue: u32) -> Vec<String> {
        let Some(queue) = broker.store.queue(topic, queue) else { return Vec::new() };
        let mut entries = Vec::new();
        queue.entries(0, usize::MAX, true, &mut entries).unwrap();
        let body = |entry: &store::Entry| {
            let bytes = broker.store.read_record(entry.physical).unwrap();
            let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { panic!() };
            String::from_utf8(record.body.to_vec()).unwrap()
        };
        entries.iter().map(body).collect()
    }

    #[test]
    fn messages_are_delivered_in_order_and_never_early() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        let mut scheduler = resume(&broker);
        assert!(scheduler.deliver_due(&broker, now_ms()).unwrap().at.is_none(), "nothing waits");
        let before = now_ms();
        for (level, body) in [(2, "5s"), (1, "1s"), (1, "1s too"), (18, "2h")] {
            store_pending(&broker, level, body);
        }
        let next = scheduler.deliver_due(&broker, before + 999).unwrap();
        assert_eq!((bodies(&broker, "T", 0).len(), next.idle.len()), (0, 15));
        assert!(next.at.unwrap() >= before + 1000, "not before a second has passed since it was stored");
        let after = now_ms();
        scheduler.deliver_due(&broker, after + 1000).unwrap();
        assert_eq!(bodies(&broker, "T", 0), ["1s", "1s too"]);
        scheduler.deliver_due(&broker, after + 5000).unwrap();
        scheduler.deliver_due(&broker, before + 7_199_999).unwrap();
        assert_eq!(bodies(&broker, "T", 0), ["1s", "1s too", "5s"]);
        scheduler.deliver_due(&broker, after + 7_200_000).unwrap();
        assert_eq!(bodies(&broker, "T", 0), ["1s", "1s too", "5s", "2h"]);
    }

    #[test]
    fn recovery_after_uncheckpointed_delivery_delivers_nothing_early() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        let mut scheduler = resume(&broker);
        // The second delivery follows the first too soon to be checkpointed.
        for (body, after) in [("first", 1_100), ("second", 1_200)] {
            store_pending(&broker, 1, body);
            scheduler.deliver_due(&broker, now_ms() + after).unwrap();
        }
        let before = now_ms();
        store_pending(&broker, 1, "third");
        let mut scheduler = resume(&broker);
        scheduler.deliver_due(&broker, before + 999).unwrap();
        assert_eq!(bodies(&broker, "T", 0), ["first", "second"]);
        scheduler.deliver_due(&broker, now_ms() + 1_000).unwrap();
        assert_eq!(bodies(&broker, "T", 0), ["first", "second", "third"]);
    }

    #[test]
    fn new_master_delivers_each_message_once_for_any_log_prefix() {
        let dir = tempfile::tempdir().unwrap();
        let first = open(dir.path());
        let mut scheduler = resume(&first);
        for round in 0..4 {
            for number in 0..3 {
                store_pending(&first, 1 + number % 2, &format!("{round}-{number}"));
            }
            // Level 2 stays pending. Every other round writes a checkpoint.
            scheduler.deliver_due(&first, now_ms() + if round == 2 { 0 } else { 1_500 }).unwrap();
            if round % 2 == 1 {
                scheduler.end(&first);
            }
        }
        let (mut log, mut ends) = (Vec::new(), vec![0]);
        while (log.len() as u64) < first.store.written() {
            first.store.read_log(log.len() as u64, usize::MAX, true, &mut log).unwrap();
        }
        while let Decoded::Record(record) = message::decode(&log[ends[ends.len() - 1]..], log.len()) {
            ends.push(ends[ends.len() - 1] + record.total_size);
        }
        assert_eq!(ends.last(), Some(&log.len()));
        for end in ends {
            let next = open(dir.path());
            next.store.append_log(0, &log[..end], &mut |_, _| ()).unwrap();
            let mut scheduler = resume(&next);
            scheduler.deliver_due(&next, FAR).unwrap();
            let delivered = bodies(&next, "T", 0);
            for level in 0..2 {
                let scheduled = bodies(&next, SCHEDULE_TOPIC, level);
                let of_level: Vec<_> =
                    delivered.iter().filter(|body| scheduled.contains(body)).cloned().collect();
                assert_eq!(of_level, scheduled, "level {} of a log cut at {end}", level + 1);
            }
        }
    }

    #[test]
    fn recreated_topic_gets_no_messages_scheduled_for_the_old_one() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        let mut scheduler = resume(&broker);
        store_pending(&broker, 1, "old");
        broker.store.delete_topic("T").unwrap();
        store_pending(&broker, 1, "new");
        scheduler.deliver_due(&broker, FAR).unwrap();
        assert_eq!(bodies(&broker, "T", 0), ["new"]);
        assert_eq!(broker.delays.counters.dropped.load(Ordering::Relaxed), 1);
    }

    /// Stores a pending record as a Java master does, without a preceding checkpoint.
    fn store_java_pending(broker: &Broker, level: u32, body: &str, at_ms: i64) {
        let scheduled = pending::by_level("T", 0, "", level, &broker.config.delay_levels);
        let queue = broker.store.queue_or_create(SCHEDULE_TOPIC, scheduled.queue_id).unwrap();
        let record = NewRecord::of(SCHEDULE_TOPIC, scheduled.queue_id as i32, body.as_bytes());
        let mut batch = Batch::default();
        let properties = &properties::without(&scheduled.properties, names::TIMER_MARK);
        append::push(&mut batch, queue, &NewRecord { properties, ..record });
        broker.store.append(&mut batch, at_ms).unwrap();
    }

    #[test]
    fn lateness_is_recorded() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        store_java_pending(&broker, 2, "x", 1_000);
        let mut scheduler = resume(&broker);
        let mut late_at = |now_ms| {
            scheduler.deliver_due(&broker, now_ms).unwrap();
            broker.delays.counters.lateness.max_ms(now_ms)
        };
        assert_eq!([5_999, 9_000].map(&mut late_at), [0, 3_000]);
        assert_eq!(bodies(&broker, "T", 0), ["x"]);
    }

    #[test]
    fn messages_delivered_by_a_java_master_are_not_redelivered() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        // Level 4 is 30 s. No record shows which of these were delivered.
        store_java_pending(&broker, 4, "delivered", 1_000);
        store_java_pending(&broker, 4, "waits", 60_000);
        for _ in 0..2 {
            let mut scheduler = resume(&broker);
            scheduler.deliver_due(&broker, FAR).unwrap();
            assert_eq!(bodies(&broker, "T", 0), ["waits"]);
        }
    }

    thread_local!(static CLOCK_MS: std::cell::Cell<i64> = const { std::cell::Cell::new(0) });

    #[test]
    fn a_store_time_in_the_future_delays_by_the_level_and_no_longer() {
        const NOW: i64 = 1_800_000_000_000;
        // By a year, which the store corrects, and by half a minute, which it keeps.
        for (ahead_ms, is_restarted) in [(31_536_000_000, false), (31_536_000_000, true), (30_000, false)] {
            let dir = tempfile::tempdir().unwrap();
            let broker = broker::open_with_clock(dir.path(), || CLOCK_MS.get());
            broker.topics.put(topic(), 1).unwrap();
            CLOCK_MS.set(NOW + ahead_ms);
            let mut scheduler = resume(&broker);
            let deliver_at = |scheduler: &mut DelayScheduler, now_ms| {
                CLOCK_MS.set(now_ms);
                // One call delivers one batch.
                (0..2).for_each(|_| _ = scheduler.deliver_due(&broker, now_ms).unwrap());
                bodies(&broker, "T", 0).len()
            };
            store_pending(&broker, 1, "wrong");
            assert_eq!(deliver_at(&mut scheduler, NOW + ahead_ms), 0);
            CLOCK_MS.set(NOW);
            store_pending(&broker, 1, "right");
            if is_restarted {
                scheduler = resume(&broker);
            }
            assert_eq!([300, 999, 1_300].map(|after| deliver_at(&mut scheduler, NOW + after)), [0, 0, 2]);
            if ahead_ms > 60_000 {
                assert_eq!(broker.delays.counters.lateness.max_ms(NOW + 1_300), 300);
            }
            store_pending(&broker, 1, "later");
            assert_eq!([1_300, 2_299, 2_300].map(|after| deliver_at(&mut scheduler, NOW + after)), [2, 2, 3]);
        }
    }

    #[test]
    fn a_start_with_a_clock_that_is_behind_delivers_nothing_early() {
        const NOW: i64 = 1_800_000_000_000;
        let dir = tempfile::tempdir().unwrap();
        let broker = broker::open_with_clock(dir.path(), || CLOCK_MS.get());
        broker.topics.put(topic(), 1).unwrap();
        CLOCK_MS.set(NOW);
        store_pending(&broker, 1, "x");
        CLOCK_MS.set(0);
        let mut scheduler = resume(&broker);
        let mut deliver_at = |now_ms| {
            CLOCK_MS.set(now_ms);
            scheduler.deliver_due(&broker, now_ms).unwrap();
            bodies(&broker, "T", 0).len()
        };
        assert_eq!([1, NOW + 999, NOW + 1_000].map(&mut deliver_at), [0, 0, 1]);
    }
}
