//! How far this master has delivered each queue to each pulling consumer group. A pull or a commit beyond that point
//! shows that the group has passed messages without receiving them here. Kept only in memory.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use parking_lot::{Mutex, RwLock};
use protocol::bodies::read_history::FILTER_REFRESH_MS;
use store::{Queue, RoleGeneration};

/// Maximum size of `Table::unasked`. An entry normally lasts until the next pull.
const MAX_UNASKED: usize = 16_384;
/// A consumer that is still stopped pulls again within this time.
const STOP_REFRESH_MS: i64 = 35_000;

/// The readers of all consumer groups.
#[derive(Default)]
pub struct Readers(RwLock<Table>);

#[derive(Default)]
struct Table {
    /// By group and by the queue's uid.
    groups: HashMap<Box<str>, HashMap<u64, Arc<Reader>>>,
    len: usize,
    /// Each group and queue uid whose first offset a consumer has committed without asking where to start.
    unasked: HashSet<(Box<str>, u64)>,
}

/// One consumer group in one queue.
pub struct Reader {
    pub queue: Arc<Queue>,
    /// Another master may have replaced the end of the queue since.
    generation: RoleGeneration,
    /// Every offset below it was delivered, filtered out, or is in a recorded gap.
    delivered_to: AtomicU64,
    /// The end of the offsets that the history has as skipped.
    pub skipped_to: AtomicU64,
    /// Whether its consumer had unfinished messages at the last offset reset, and was not told to drop them.
    pub has_stale_buffer: AtomicBool,
    stop: Mutex<Option<Stop>>,
    /// The offset and the time of [`Reader::unmoved_ms`].
    unmoved: Mutex<Option<(u64, i64)>>,
    /// The connection of the latest pull.
    pub connection: AtomicU64,
    pub filter: Mutex<LastFilter>,
}

/// The filter that was last recorded for a reader. It keeps most requests away from the subscription table.
#[derive(Default)]
pub struct LastFilter {
    checksum: u32,
    pub recorded_ms: i64,
    /// The offsets after the last delivered message that it does not select.
    unselected: Range<u64>,
    /// The last result of [`LastFilter::skip_unselected`]. A consumer repeats that commit until it has processed a message.
    skipped: Range<u64>,
}

/// A filter as a request has it.
#[derive(Debug, Clone, Copy)]
pub struct FilterText<'a> {
    pub kind: &'a str,
    pub expression: &'a str,
}

impl FilterText<'_> {
    /// Returns a hash that identifies the filter.
    pub fn digest(&self) -> u64 {
        let kind = if self.kind.is_empty() { "TAG" } else { self.kind };
        BuildHasherDefault::<DefaultHasher>::new().hash_one((kind, self.expression))
    }
}

impl LastFilter {
    /// Returns whether the filter must be recorded now.
    pub fn renew(&mut self, filter: FilterText<'_>, now_ms: i64) -> bool {
        let checksum = crc32fast::hash(filter.expression.as_bytes()) ^ filter.kind.len() as u32;
        let is_due =
            checksum != self.checksum || !(0..FILTER_REFRESH_MS).contains(&(now_ms - self.recorded_ms));
        if checksum != self.checksum {
            *self = LastFilter { checksum, ..LastFilter::default() };
        }
        if is_due {
            self.recorded_ms = now_ms;
        }
        is_due
    }

    /// Records the offsets at the end of a read that it does not select.
    pub fn on_unselected(&mut self, offsets: Range<u64>) {
        let start = if self.unselected.end == offsets.start { self.unselected.start } else { offsets.start };
        self.unselected = start..offsets.end;
    }

    /// Returns the first offset from `offset` on that it may select.
    pub fn skip_unselected(&mut self, offset: u64) -> u64 {
        if self.unselected.contains(&offset) {
            self.skipped = offset..self.unselected.end;
        }
        if self.skipped.contains(&offset) { self.skipped.end } else { offset }
    }
}

/// A message that a consumer had to leave to one with another subscription.
struct Stop {
    offset: u64,
    time_ms: i64,
    /// Since when the consumer has kept stopping, at this message or at earlier ones.
    since_ms: i64,
    /// Where it may continue, because the messages before have become dead letters.
    next: Option<u64>,
}

impl Reader {
    /// Records that a pull has stopped before a message. Returns where it may continue instead.
    pub fn on_stop(&self, offset: u64, now_ms: i64) -> Option<u64> {
        let mut stop = self.stop.lock();
        let next = stop.as_ref().filter(|stop| stop.offset == offset).and_then(|stop| stop.next);
        let recent = stop.as_ref().filter(|stop| now_ms - stop.time_ms < STOP_REFRESH_MS);
        let since_ms = recent.map_or(now_ms, |stop| stop.since_ms);

        *stop = Some(Stop { offset, time_ms: now_ms, since_ms, next });
        next
    }

    /// Returns the offset of the message before which its consumer waits.
    pub fn stopped_at(&self, now_ms: i64) -> Option<u64> {
        let stop = self.stop.lock();
        let is_current = |stop: &&Stop| stop.next.is_none() && now_ms - stop.time_ms < STOP_REFRESH_MS;
        stop.as_ref().filter(is_current).map(|stop| stop.offset)
    }

    /// Returns since when its consumer has kept stopping.
    pub fn stopping_since_ms(&self) -> Option<i64> {
        self.stop.lock().as_ref().map(|stop| stop.since_ms)
    }

    /// Lets a consumer that has stopped at `offset` continue at `next`.
    pub fn release(&self, offset: u64, next: u64) {
        if let Some(stop) = self.stop.lock().as_mut().filter(|stop| stop.offset == offset) {
            stop.next = Some(next);
        }
    }

    /// Returns for how long every call has had this committed offset.
    pub fn unmoved_ms(&self, committed: u64, now_ms: i64) -> i64 {
        let mut unmoved = self.unmoved.lock();
        unmoved.take_if(|(offset, _)| *offset != committed);
        now_ms - unmoved.get_or_insert((committed, now_ms)).1
    }

    /// Returns the first offset that was never delivered.
    pub fn delivered_to(&self) -> u64 {
        self.delivered_to.load(Relaxed)
    }

    /// Records that the offsets below `next` are accounted for.
    pub fn advance(&self, next: u64) {
        self.delivered_to.fetch_max(next, Relaxed);
    }

    /// Forgets the deliveries from `offset` on, which the group will read again.
    pub fn rewind(&self, offset: u64) {
        self.delivered_to.fetch_min(offset, Relaxed);
        self.skipped_to.fetch_min(offset, Relaxed);
        *self.filter.lock() = LastFilter::default();
        *self.unmoved.lock() = None;
    }
}

impl Readers {
    /// Returns the reader of a queue, if the group has pulled it in this role generation.
    pub fn get(&self, group: &str, queue: &Queue, generation: RoleGeneration) -> Option<Arc<Reader>> {
        self.0
            .read()
            .groups
            .get(group)?
            .get(&queue.uid)
            .filter(|reader| reader.generation == generation)
            .cloned()
    }

    /// Creates a reader. Beyond `limit` it serves only one request, so its deliveries will count as unknown.
    pub fn create(
        &self,
        group: &str,
        queue: &Arc<Queue>,
        generation: RoleGeneration,
        limit: usize,
    ) -> Arc<Reader> {
        let reader = Arc::new(Reader {
            queue: queue.clone(),
            generation,
            delivered_to: AtomicU64::new(0),
            skipped_to: AtomicU64::new(0),
            has_stale_buffer: AtomicBool::new(false),
            stop: Mutex::default(),
            unmoved: Mutex::default(),
            connection: AtomicU64::new(0),
            filter: Mutex::default(),
        });

        let mut table = self.0.write();
        if table.len < limit
            && table.groups.entry(group.into()).or_default().insert(queue.uid, reader.clone()).is_none()
        {
            table.len += 1;
        }
        reader
    }

    /// Records that a consumer has committed a group's first offset in a queue that it has not read here.
    pub fn on_unasked_commit(&self, group: &str, queue: &Queue) {
        let unasked = &mut self.0.write().unasked;
        if unasked.len() >= MAX_UNASKED {
            unasked.clear();
        }
        unasked.insert((group.into(), queue.uid));
    }

    /// Forgets [`Readers::on_unasked_commit`], and returns whether it was called.
    pub fn take_unasked(&self, group: &str, queue: &Queue) -> bool {
        let is_empty = self.0.read().unasked.is_empty();
        !is_empty && self.0.write().unasked.remove(&(group.into(), queue.uid))
    }

    /// Returns whether a group has a reader in any queue of a topic.
    pub fn has_topic(&self, group: &str, topic: &str) -> bool {
        let table = self.0.read();
        table
            .groups
            .get(group)
            .is_some_and(|readers| readers.values().any(|reader| *reader.queue.topic == *topic))
    }

    /// Returns a group's readers that have [`Reader::has_stale_buffer`].
    pub fn with_stale_buffer(&self, group: &str) -> Vec<Arc<Reader>> {
        let table = self.0.read();
        let readers = table.groups.get(group).into_iter().flat_map(HashMap::values);
        readers.filter(|reader| reader.has_stale_buffer.load(Relaxed)).cloned().collect()
    }

    /// Returns the groups that have readers.
    pub fn groups(&self) -> Vec<Box<str>> {
        self.0.read().groups.keys().cloned().collect()
    }

    /// Keeps those readers of a group that pass `keep`.
    pub fn retain(&self, group: &str, keep: impl Fn(&Arc<Reader>) -> bool) {
        let Table { groups, len, .. } = &mut *self.0.write();
        let Some(readers) = groups.get_mut(group) else { return };

        *len -= readers.extract_if(|_, reader| !keep(reader)).count();
        if readers.is_empty() {
            groups.remove(group);
        }
    }
}
