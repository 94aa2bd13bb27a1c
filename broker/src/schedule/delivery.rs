//! Delivers delayed messages when they are due. Each level's queue is delivered in order, in batches that interleave
//! with sends. A scheduler lasts for one role generation.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use protocol::message::{self, Decoded};
use protocol::names::SCHEDULE_TOPIC;
use store::{Batch, Queue, Store, Term};
use tracing::{info, warn};

use super::delays::RETRY;
use super::progress::{self, Delayed};
use super::{made, park};
use crate::broker::Broker;
use crate::reads::cursor::Cursor;
use crate::writes::append::append;

/// Maximum number of messages delivered in one batch.
pub(super) const MAX_BATCH: u64 = 1_000;
/// Maximum bytes in a batch, unless it has only one message.
pub(super) const MAX_BATCH_BYTES: u64 = 1 << 20;
/// Minimum interval between checkpoints of changed progress, in ms.
pub(super) const NOTE_AFTER: u64 = 1_000;
/// Log growth that forces a checkpoint while messages are pending. Bounds the log read during recovery.
const NOTE_EVERY: u64 = 256 << 20;
/// Assumed maximum lateness of a Java master, in ms. Errs towards duplicates rather than loss.
pub(super) const JAVA_LATE: i64 = 10_000;

/// The queue and delivery position of one delay level.
struct Line {
    queue: Arc<Queue>,
    delay_ms: i64,
    next: u64,
    /// When the message at `next` is due, in ms since the Unix epoch. `None` if there is none or it has not been read
    /// yet.
    due: Option<i64>,
    /// A queue offset and an upper bound on the store time of the messages before it. Corrects timestamps from a wrong
    /// clock.
    stored_by: (u64, i64),
}

/// Delivers the messages of all delay levels.
pub struct Maker {
    term: Term,
    lines: Vec<Line>,
    batch: Batch,
    /// The last checkpoint, when it was written, and the end of the log at that time.
    noted: Delayed,
    noted_at: i64,
    noted_end: u64,
    /// The time of the last round.
    last_ms: i64,
    /// Whether a failure was logged and delivery has not recovered since.
    is_stuck: bool,
}

/// When a scheduler must run next.
pub struct Next {
    /// In ms since the Unix epoch. `None` if nothing is pending.
    pub at: Option<i64>,
    /// Queues without pending messages. An append to one of them triggers an earlier run.
    pub idle: Vec<Cursor>,
}

impl Maker {
    /// Finds out from the log where to go on. Waits for the device, and reads 256 MiB of log at most while levels are in
    /// use.
    ///
    /// # Errors
    /// Those of the disk.
    pub fn go_on(broker: &Broker, term: Term) -> io::Result<Maker> {
        let (store, levels) = (&broker.store, &broker.config.delay_levels);
        let old = broker.queues_of(SCHEDULE_TOPIC);
        if old.iter().any(|queue| queue.next() > 0) {
            broker.delays.before_parking(broker, term)?;
        }
        let noted = progress::last::<Delayed>(store)?.unwrap_or_default();
        // Levels that were removed from the configuration may still have messages.
        let count = old.last().map_or(0, |queue| queue.id + 1).max(levels.last());
        let line = |queue: Arc<Queue>| {
            let next = noted.next(&queue)?;
            let stored_by = (queue.next(), store.now_ms());
            Ok(Line { delay_ms: levels.delay_ms(queue.id + 1), queue, next, due: None, stored_by })
        };
        let queues = (0..count).filter_map(|id| store.queue_or_create(SCHEDULE_TOPIC, id));
        let mut lines: Vec<Line> = queues.map(line).collect::<io::Result<_>>()?;
        let mut first = None;
        for line in &mut lines {
            first = [first, line.first(store)?.map(|entry| entry.physical)].into_iter().flatten().min();
        }
        // Deliveries that the checkpoint does not cover come after both the checkpoint and the first pending record.
        if let Some(first) = first {
            let named = progress::named_since(store, first.max(noted.at))?;
            for line in &mut lines {
                line.next = progress::behind_last_named(&line.queue, line.next, &named)?;
                // The cached due time may belong to a message that is already delivered.
                line.due = None;
            }
        }
        let mut batch = Batch::that_frees_space();
        batch.prepare_in(term);
        Ok(Maker {
            term,
            lines,
            batch,
            noted: noted.progress,
            noted_at: 0,
            noted_end: noted.end,
            last_ms: store.now_ms(),
            is_stuck: false,
        })
    }

    /// Delivers one batch of due messages per level. Returns when to run next, or `None` if the role generation has
    /// ended. Blocks on disk I/O.
    pub fn make(&mut self, broker: &Broker, now_ms: i64) -> Option<Next> {
        let (mut at, mut failure) = (None, None);
        let clock_ms = broker.store.now_ms();
        // Forward jumps count too: a bound from a clock that was behind would make every message due.
        let has_jumped = crate::clock::has_jumped(std::mem::replace(&mut self.last_ms, clock_ms), clock_ms);
        for line in &mut self.lines {
            if has_jumped {
                (line.due, line.stored_by) = (None, (line.queue.next(), broker.store.now_ms()));
            }
            match line.make(broker, &mut self.batch, now_ms) {
                Ok(due) => at = [at, due].into_iter().flatten().min(),
                Err(e) => failure = Some(e),
            }
        }
        let progress = self.progress();
        let is_old = progress != self.noted;
        let is_far = at.is_some() && broker.store.written() - self.noted_end >= NOTE_EVERY;
        // Also when the clock has gone back.
        let is_time = now_ms.abs_diff(self.noted_at) >= NOTE_AFTER;
        if is_old && is_time || is_far {
            self.noted_at = now_ms;
            failure = self.note(broker, progress).err().or(failure);
        }
        if broker.store.term() != self.term {
            return None;
        }
        let again = failure.is_some().then_some(RETRY.as_millis() as u64);
        let note = (self.progress() != self.noted).then_some(NOTE_AFTER);
        let later = [again, note].into_iter().flatten().min().map(|after| now_ms + after as i64);
        // After a failure nobody knows which queues are; all are looked at again soon.
        let idle = self.lines.iter().filter(|line| failure.is_none() && line.due.is_none());
        let idle = idle.map(|line| Cursor::new(SCHEDULE_TOPIC, line.queue.id, line.next)).collect();
        self.tell(failure);
        Some(Next { at: [at, later].into_iter().flatten().min(), idle })
    }

    /// Logs once when delivery starts failing and once when it recovers.
    fn tell(&mut self, failure: Option<io::Error>) {
        match (&failure, self.is_stuck) {
            (Some(e), false) => warn!("delayed messages are late, trying on: {e}"),
            (None, true) => info!("delayed messages come again"),
            _ => {}
        }
        self.is_stuck = failure.is_some();
    }

    /// Returns the next offset of each level.
    pub fn progress(&self) -> Delayed {
        let next = self.lines.iter().filter(|line| line.next > 0).map(|line| (line.queue.id, line.next));
        Delayed { next: next.collect() }
    }

    fn note(&mut self, broker: &Broker, progress: Delayed) -> io::Result<()> {
        progress::write(broker, self.term, &progress)?;
        self.noted = progress;
        self.noted_end = broker.store.written();
        Ok(())
    }

    /// Writes a final checkpoint, so that the next master need not scan the log.
    pub fn end(&mut self, broker: &Broker) {
        let progress = self.progress();
        if progress != self.noted
            && let Err(e) = self.note(broker, progress)
        {
            info!("not written down how far delayed messages are, the next start finds out: {e}");
        }
    }
}

impl Line {
    /// Reads the next entry and updates `due`.
    fn first(&mut self, store: &Store) -> io::Result<Option<store::Entry>> {
        let mut first = Vec::with_capacity(1);
        self.queue.entries(self.next, 1, true, &mut first)?;
        let first = first.pop();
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
    fn make(&mut self, broker: &Broker, batch: &mut Batch, now_ms: i64) -> io::Result<Option<i64>> {
        let store = &broker.store;
        if self.due.is_none() {
            self.first(store)?;
        }
        let Some(due) = self.due.filter(|due| *due <= now_ms) else { return Ok(self.due) };
        broker.delays.late.note(now_ms, now_ms - due);
        let mut entries = Vec::new();
        self.queue.entries(self.next, MAX_BATCH as usize, true, &mut entries)?;
        // Store times grow along a queue unless a clock was wrong, so `append` checks each message again.
        let is_due = |entry: &store::Entry| {
            !store
                .store_time(entry)
                .is_ok_and(|stored_ms| self.due_at(entry.queue_offset, stored_ms) > now_ms)
        };
        entries.truncate(entries.partition_point(is_due).max(1));
        let mut bytes = 0;
        let fits = |entry: &&store::Entry| {
            bytes += u64::from(entry.size);
            bytes <= MAX_BATCH_BYTES.max(u64::from(entry.size))
        };
        let count = entries.iter().take_while(fits).count();
        let mut records = Vec::new();
        store.read_entries(&entries[..count], true, &mut records).map_err(io::Error::other)?;
        let appended = self.append(broker, batch, &records, now_ms);
        self.first(store)?;
        appended.map(|()| self.due)
    }

    /// Appends the deliveries of due pending records, and advances past those that were delivered or dropped.
    fn append(
        &mut self,
        broker: &Broker,
        batch: &mut Batch,
        mut records: &[u8],
        now_ms: i64,
    ) -> io::Result<()> {
        batch.clear();
        // The queue offset of each record, and its index in the batch unless it is dropped.
        let (mut done, mut late_ms) = (Vec::new(), 0);
        while let Decoded::Record(record) = message::decode(records, records.len())
            && let due = self.due_at(record.queue_offset as u64, record.store_timestamp)
            && due <= now_ms
        {
            late_ms = late_ms.max(now_ms - due);
            done.push((record.queue_offset as u64, made::push(broker, batch, &record, 0)));
            records = &records[record.total_size..];
        }
        // After a wrong clock the first message is not always the latest.
        broker.delays.late.note(now_ms, late_ms);
        let failure = if batch.is_empty() { None } else { append(broker, batch, Instant::now()).failure };
        for (offset, number) in done {
            let counter = match number {
                Some(number) if batch.stored(number).is_some() => &broker.delays.made,
                // Of a topic that was deleted in between.
                Some(number) if batch.queue(number).is_removed() => &broker.delays.dropped,
                Some(_) => break,
                None => &broker.delays.dropped,
            };
            counter.fetch_add(1, Ordering::Relaxed);
            self.next = offset + 1;
        }
        failure.map_or(Ok(()), |e| Err(io::Error::other(e)))
    }
}

/// Returns how far the queues are made in a log without a progress record: a new one, a Java master's, or that of a slave
/// that joined when retention had taken the record.
pub fn first_progress(broker: &Broker) -> io::Result<Delayed> {
    let Some(first) = first_of_ours(broker)? else { return left_by_java(broker) };
    let named = progress::named_since(&broker.store, first)?;
    let next = |queue: Arc<Queue>| Ok((queue.id, progress::behind_last_named(&queue, 0, &named)?));
    Ok(Delayed { next: broker.queues_of(SCHEDULE_TOPIC).into_iter().map(next).collect::<io::Result<_>>()? })
}

/// Returns the physical offset of the oldest pending record, if a Gantry master wrote it.
pub fn first_of_ours(broker: &Broker) -> io::Result<Option<u64>> {
    let mut firsts = Vec::new();
    broker.queues_of(SCHEDULE_TOPIC).iter().try_for_each(|queue| queue.entries(0, 1, true, &mut firsts))?;
    let Some(first) = firsts.iter().map(|entry| entry.physical).min() else { return Ok(None) };
    let bytes = broker.store.read_record(first).map_err(io::Error::other)?;
    let is_ours =
        matches!(message::decode(&bytes, bytes.len()), Decoded::Record(record) if park::is_ours(&record));
    Ok(is_ours.then_some(first))
}

/// Estimates the progress of the Java master that wrote this log. Java does not record deliveries in the log, so
/// everything that was due shortly before the log's end counts as delivered. Empty without pending records.
fn left_by_java(broker: &Broker) -> io::Result<Delayed> {
    let (store, levels) = (&broker.store, &broker.config.delay_levels);
    let end = store.last_store_time() - JAVA_LATE;
    let mut next = std::collections::BTreeMap::new();
    for queue in broker.queues_of(SCHEDULE_TOPIC) {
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

    use crate::clock::now_ms;
    use crate::test_broker;
    use crate::writes::append;

    /// A time at which every level is due.
    const FAR: i64 = 1 << 50;

    fn open(dir: &Path) -> Arc<Broker> {
        let broker = test_broker::open(dir, Arc::new(MemoryDisk::new(64 << 20)), &[]);
        broker.topics.put(topic(), 1).unwrap();
        broker
    }

    fn topic() -> TopicConfig {
        TopicConfig { topic_name: "T".to_owned(), ..TopicConfig::default() }
    }

    fn park(broker: &Broker, level: u32, body: &str) {
        let term = broker.store.term();
        broker.delays.before_parking(broker, term).unwrap();
        let parked = park::by_level("T", 0, "", level, &broker.config.delay_levels);
        let queue = broker.store.queue_or_create(SCHEDULE_TOPIC, parked.queue_id).unwrap();
        let record = NewRecord::of(SCHEDULE_TOPIC, parked.queue_id as i32, body.as_bytes());
        let mut batch = Batch::default();
        batch.prepare_in(term);
        append::push(&mut batch, queue, &NewRecord { properties: &parked.properties, ..record });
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
    fn nothing_comes_early_and_each_level_keeps_its_order() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        let mut maker = Maker::go_on(&broker, broker.store.term()).unwrap();
        assert!(maker.make(&broker, now_ms()).unwrap().at.is_none(), "nothing waits");
        let before = now_ms();
        for (level, body) in [(2, "5s"), (1, "1s"), (1, "1s too"), (18, "2h")] {
            park(&broker, level, body);
        }
        let next = maker.make(&broker, before + 999).unwrap();
        assert_eq!((bodies(&broker, "T", 0).len(), next.idle.len()), (0, 15));
        assert!(next.at.unwrap() >= before + 1000, "not before a second has passed since it was stored");
        let after = now_ms();
        maker.make(&broker, after + 1000).unwrap();
        assert_eq!(bodies(&broker, "T", 0), ["1s", "1s too"]);
        maker.make(&broker, after + 5000).unwrap();
        maker.make(&broker, before + 7_199_999).unwrap();
        assert_eq!(bodies(&broker, "T", 0), ["1s", "1s too", "5s"]);
        maker.make(&broker, after + 7_200_000).unwrap();
        assert_eq!(bodies(&broker, "T", 0), ["1s", "1s too", "5s", "2h"]);
    }

    #[test]
    fn nothing_comes_early_after_a_restart_that_finds_others_made() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        let mut maker = Maker::go_on(&broker, broker.store.term()).unwrap();
        // The second delivery follows the first too soon to be checkpointed.
        for (body, after) in [("first", 1_100), ("second", 1_200)] {
            park(&broker, 1, body);
            maker.make(&broker, now_ms() + after).unwrap();
        }
        let before = now_ms();
        park(&broker, 1, "third");
        let mut maker = Maker::go_on(&broker, broker.store.term()).unwrap();
        maker.make(&broker, before + 999).unwrap();
        assert_eq!(bodies(&broker, "T", 0), ["first", "second"]);
        maker.make(&broker, now_ms() + 1_000).unwrap();
        assert_eq!(bodies(&broker, "T", 0), ["first", "second", "third"]);
    }

    #[test]
    fn whoever_leads_next_makes_each_message_once_wherever_its_log_ends() {
        let dir = tempfile::tempdir().unwrap();
        let first = open(dir.path());
        let mut maker = Maker::go_on(&first, first.store.term()).unwrap();
        for round in 0..4 {
            for number in 0..3 {
                park(&first, 1 + number % 2, &format!("{round}-{number}"));
            }
            // Level 2 stays pending. Every other round writes a checkpoint.
            maker.make(&first, now_ms() + if round == 2 { 0 } else { 1_500 }).unwrap();
            if round % 2 == 1 {
                maker.end(&first);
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
            let mut maker = Maker::go_on(&next, next.store.term()).unwrap();
            maker.make(&next, FAR).unwrap();
            let made = bodies(&next, "T", 0);
            for level in 0..2 {
                let parked = bodies(&next, SCHEDULE_TOPIC, level);
                let of_level: Vec<_> = made.iter().filter(|body| parked.contains(body)).cloned().collect();
                assert_eq!(of_level, parked, "level {} of a log cut at {end}", level + 1);
            }
        }
    }

    #[test]
    fn a_new_topic_gets_nothing_that_waited_for_the_old_one() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        let mut maker = Maker::go_on(&broker, broker.store.term()).unwrap();
        park(&broker, 1, "old");
        broker.store.delete_topic("T").unwrap();
        park(&broker, 1, "new");
        maker.make(&broker, FAR).unwrap();
        assert_eq!(bodies(&broker, "T", 0), ["new"]);
        assert_eq!(broker.delays.dropped.load(Ordering::Relaxed), 1);
    }

    /// Stores a pending record as a Java master does, without a preceding checkpoint.
    fn parked_elsewhere(broker: &Broker, level: u32, body: &str, at_ms: i64) {
        let parked = park::by_level("T", 0, "", level, &broker.config.delay_levels);
        let queue = broker.store.queue_or_create(SCHEDULE_TOPIC, parked.queue_id).unwrap();
        let record = NewRecord::of(SCHEDULE_TOPIC, parked.queue_id as i32, body.as_bytes());
        let mut batch = Batch::default();
        let properties = &properties::without(&parked.properties, names::TIMER_MARK);
        append::push(&mut batch, queue, &NewRecord { properties, ..record });
        broker.store.append(&mut batch, at_ms).unwrap();
    }

    #[test]
    fn it_is_told_how_late_a_message_comes() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        parked_elsewhere(&broker, 2, "x", 1_000);
        let mut maker = Maker::go_on(&broker, broker.store.term()).unwrap();
        let mut late_at = |now_ms| {
            maker.make(&broker, now_ms).unwrap();
            broker.delays.late.longest_ms(now_ms)
        };
        assert_eq!([5_999, 9_000].map(&mut late_at), [0, 3_000]);
        assert_eq!(bodies(&broker, "T", 0), ["x"]);
    }

    #[test]
    fn what_a_java_master_delivered_is_not_delivered_again() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        // Level 4 is 30 s. No record shows which of these were delivered.
        parked_elsewhere(&broker, 4, "delivered", 1_000);
        parked_elsewhere(&broker, 4, "waits", 60_000);
        for _ in 0..2 {
            let mut maker = Maker::go_on(&broker, broker.store.term()).unwrap();
            maker.make(&broker, FAR).unwrap();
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
            let broker = test_broker::open_with_clock(dir.path(), || CLOCK_MS.get());
            broker.topics.put(topic(), 1).unwrap();
            CLOCK_MS.set(NOW + ahead_ms);
            let mut maker = Maker::go_on(&broker, broker.store.term()).unwrap();
            let make_at = |maker: &mut Maker, now_ms| {
                CLOCK_MS.set(now_ms);
                // One call delivers one batch.
                (0..2).for_each(|_| _ = maker.make(&broker, now_ms).unwrap());
                bodies(&broker, "T", 0).len()
            };
            park(&broker, 1, "wrong");
            assert_eq!(make_at(&mut maker, NOW + ahead_ms), 0);
            CLOCK_MS.set(NOW);
            park(&broker, 1, "right");
            if is_restarted {
                maker = Maker::go_on(&broker, broker.store.term()).unwrap();
            }
            assert_eq!([300, 999, 1_300].map(|after| make_at(&mut maker, NOW + after)), [0, 0, 2]);
            if ahead_ms > 60_000 {
                assert_eq!(broker.delays.late.longest_ms(NOW + 1_300), 300);
            }
            park(&broker, 1, "later");
            assert_eq!([1_300, 2_299, 2_300].map(|after| make_at(&mut maker, NOW + after)), [2, 2, 3]);
        }
    }

    #[test]
    fn a_start_with_a_clock_that_is_behind_delivers_nothing_early() {
        const NOW: i64 = 1_800_000_000_000;
        let dir = tempfile::tempdir().unwrap();
        let broker = test_broker::open_with_clock(dir.path(), || CLOCK_MS.get());
        broker.topics.put(topic(), 1).unwrap();
        CLOCK_MS.set(NOW);
        park(&broker, 1, "x");
        CLOCK_MS.set(0);
        let mut maker = Maker::go_on(&broker, broker.store.term()).unwrap();
        let mut make_at = |now_ms| {
            CLOCK_MS.set(now_ms);
            maker.make(&broker, now_ms).unwrap();
            bodies(&broker, "T", 0).len()
        };
        assert_eq!([1, NOW + 999, NOW + 1_000].map(&mut make_at), [0, 0, 1]);
    }
}
