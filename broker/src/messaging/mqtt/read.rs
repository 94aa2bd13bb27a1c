//! MQTT_READ (19061): the records of many topics in the order of the log, merged from the indexes of their queues.
//!
//! A gateway's subscribers can name 100,000 topics, most of which do not exist. So the master remembers each gateway's
//! list, and a request has only the additions.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use protocol::binary::Binary;
use protocol::bodies::topic_config::perm;
use protocol::mqtt::names::PUBLISHED_TOPICS;
use protocol::mqtt::{Read, ReadFields, ReadFrom, ReadResult};
use remoting::transfers::Allowance;
use store::{Entry, Queue, ReadError, Store};

use super::MqttContext;
use crate::base::error::{Medium, ResponseError};
use crate::base::tags::TagFilter;
use crate::base::wake::WakeHandle;
use crate::catalog::tables::topics::{MAX_QUEUES, queues_in_use};
use crate::log::cursor::{count_fitting, first_physical_since};
use crate::log::disk_pool::{DiskNeed, Lane};
use crate::messaging::response::{HandlerResult, LongPoll, SuspendedRequest};

const MAX_WAIT_MS: u32 = 10_000;
/// A response ends at this size, or at about this many records.
const MAX_BYTES: usize = 1 << 20;
const MAX_RECORDS: usize = 4096;
/// Minimum number of index entries to read from each queue that has new records.
const MIN_PER_QUEUE: usize = 32;
/// Limits on all lists together. Beyond them, the lists that were unused for longest are dropped.
const MAX_LISTS: usize = 4096;
const MAX_LIST_BYTES: usize = 256 << 20;
const LIST_EXPIRY: Duration = Duration::from_secs(30);

type Queues = Arc<[Arc<Queue>]>;

/// The gateways' lists of topics.
#[derive(Default)]
pub struct Lists(Mutex<HashMap<u64, Arc<Mutex<List>>>>);

struct List {
    topics: Vec<String>,
    bytes: usize,
    has_published_topics: bool,
    /// The queues of the first `resolved` topics, as of these versions of the topic table and of the published topics.
    queues: Queues,
    resolved: usize,
    versions: Versions,
    used_at: Instant,
    /// The number of the last request that may wait, and its handle.
    waiting: u64,
    waker: Option<WakeHandle>,
}

pub fn read(context: &Arc<MqttContext>, request: Read) -> Result<HandlerResult, ResponseError> {
    let Read { list, known_topics, topics, from, wait_ms } = request;
    let Some(list) = context.mqtt.lists.extend(list, known_topics as usize, topics) else {
        return Ok(HandlerResult::bytes(ReadResult::UnknownList.to_bytes()));
    };

    let number = {
        let mut list = list.lock();
        if wait_ms > 0 {
            list.waiting += 1;
            list.waker.take().inspect(|previous| previous.wake());
        }
        list.waiting
    };

    let timeout = Duration::from_millis(wait_ms.min(MAX_WAIT_MS).into());
    Ok(HandlerResult::suspend(Poll {
        context: context.clone(),
        list,
        number,
        from,
        timeout,
        queues: Queues::default(),
        watched: None,
        needs_disk: false,
    }))
}

impl Lists {
    /// Wakes the waiting requests, so that they see a new topic.
    pub fn wake_all(&self) {
        let lists: Vec<_> = self.0.lock().values().cloned().collect();
        lists.iter().filter_map(|list| list.lock().waker.take()).for_each(|waker| waker.wake());
    }

    pub fn drop_unused(&self) {
        self.0.lock().retain(|_, list| list.lock().used_at.elapsed() < LIST_EXPIRY);
    }

    /// Returns a list with the topics added, or `None` if it has fewer than `known` topics.
    fn extend(&self, id: u64, known: usize, topics: Vec<String>) -> Option<Arc<Mutex<List>>> {
        let mut lists = self.0.lock();
        let is_new = known == 0 && !lists.contains_key(&id);
        if is_new {
            lists.insert(id, Arc::new(Mutex::new(List::new())));
        }

        let shared = lists.get(&id)?.clone();
        let mut list = shared.lock();
        // Concurrent requests repeat each other's additions.
        let repeated = list.topics.len().checked_sub(known)?;

        let before = list.bytes;
        for topic in topics.into_iter().skip(repeated) {
            list.bytes += size_of::<String>() + topic.len();
            list.has_published_topics |= topic == PUBLISHED_TOPICS;
            list.topics.push(topic);
        }
        list.used_at = Instant::now();
        let has_grown = is_new || list.bytes > before;
        drop(list);

        while has_grown
            && (lists.len() > MAX_LISTS
                || lists.values().map(|list| list.lock().bytes).sum::<usize>() > MAX_LIST_BYTES)
        {
            let oldest = *lists.iter().min_by_key(|(_, list)| list.lock().used_at)?.0;
            lists.remove(&oldest);
        }
        Some(shared)
    }
}

/// The versions of the tables from which a list's queues were resolved.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Versions {
    /// Generation of the topic table.
    topics: u64,
    /// Version of the set of published topics, or 0 if the list does not include them.
    published: u64,
}

impl List {
    fn new() -> List {
        List {
            topics: Vec::new(),
            bytes: 0,
            has_published_topics: false,
            queues: Queues::default(),
            resolved: 0,
            versions: Versions::default(),
            used_at: Instant::now(),
            waiting: 0,
            waker: None,
        }
    }

    /// Brings the queues up to date. `published` are the topics to which MQTT clients have published.
    fn resolve(&mut self, context: &MqttContext, versions: Versions, published: &[String]) {
        let mut queues = BTreeMap::new();
        if std::mem::replace(&mut self.versions, versions) == versions {
            queues.extend(self.queues.iter().map(|queue| (queue.uid, queue.clone())));
        } else {
            self.resolved = 0;
        }

        let topics = self.topics[self.resolved..]
            .iter()
            .chain(published)
            .filter_map(|topic| context.topics.get(topic));
        for topic in topics.filter(|topic| perm::is_readable(topic.perm)) {
            let ids = 0..queues_in_use(&topic).clamp(0, MAX_QUEUES) as u32;
            let found = ids.filter_map(|id| context.store.queue_or_create(&topic.topic_name, id));
            queues.extend(found.map(|queue| (queue.uid, queue)));
        }

        self.queues = queues.into_values().collect();
        self.resolved = self.topics.len();
    }
}

struct Poll {
    context: Arc<MqttContext>,
    list: Arc<Mutex<List>>,
    number: u64,
    from: ReadFrom,
    timeout: Duration,
    /// The queues of the last attempt.
    queues: Queues,
    watched: Option<(WakeHandle, Queues)>,
    /// Whether the last attempt would have read beyond the tail cache.
    needs_disk: bool,
}

impl Poll {
    /// Returns `None` if the read has to be made in the disk pool.
    fn try_read(&mut self) -> Option<Result<ReadResult, ResponseError>> {
        let result = self.read(false);
        self.needs_disk = result.as_ref().is_err_and(|error| error.pending.is_some());
        if self.needs_disk {
            self.unwatch();
            return None;
        }
        Some(result)
    }

    fn read(&mut self, wait: bool) -> Result<ReadResult, ResponseError> {
        let store = &self.context.store;
        let generation = self.context.store.role_generation();
        // Fixed before the topics and their queues are looked at, so that every record before it is found.
        let end = store.readable_end();
        self.queues = self.current_queues()?;

        let from = match self.from {
            ReadFrom::End => end,
            ReadFrom::Offset { offset } if offset > store.written() => return Ok(ReadResult::Truncated),
            ReadFrom::Offset { offset } => offset,
            ReadFrom::Time { .. } if !wait => return Err(ResponseError::pending(Medium::Disk)),
            ReadFrom::Time { ms } => {
                first_physical_since(store, &self.queues, ms)?.map_or(end, |at| at.min(end))
            }
        };

        let (next, records) = match from {
            // A new master confirms what its predecessor had confirmed only when its slaves have reported.
            _ if from >= end => (from, Vec::new()),
            _ if wait || end - from <= store.cached_bytes() as u64 => merge(store, &self.queues, from, end)?,
            _ => return Err(ResponseError::pending(Medium::Disk)),
        };

        if !self.context.is_master_in(generation) {
            return Err(super::master_only_error());
        }
        // Checked last, because retention may have deleted a segment meanwhile.
        let first = from.max(store.begin());
        // The gateway reports a later start as a loss. What such a store has deleted was not for any session.
        let from = if store.keeps_unread() { from } else { first };
        Ok(ReadResult::Records { from, next: next.max(first), records: records.into() })
    }

    /// Takes the lock of the state before that of the list, as an append does.
    fn current_queues(&self) -> Result<Queues, ResponseError> {
        let refresh = |version, published: &mut dyn Iterator<Item = &String>| {
            let mut list = self.list.lock();
            let versions = Versions { topics: self.context.topics.generation(), published: version };
            if list.versions != versions || list.resolved < list.topics.len() {
                list.resolve(&self.context, versions, &published.cloned().collect::<Vec<_>>());
            }
            list.queues.clone()
        };

        let has_published_topics = self.list.lock().has_published_topics;
        if has_published_topics {
            self.context.mqtt.with_state(&self.context, |_, state| {
                refresh(state.topics_version + 1, &mut state.topics.iter())
            })
        } else {
            Ok(refresh(0, &mut std::iter::empty()))
        }
    }

    fn unwatch(&mut self) {
        if let Some((waker, queues)) = self.watched.take() {
            queues.iter().for_each(|queue| self.context.suspended_pulls.unregister(queue, &waker));
        }
    }
}

impl LongPoll for Poll {
    fn timeout(&self) -> Duration {
        self.timeout
    }

    fn poll(&mut self, _: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
        let result = self.try_read()?;
        let is_idle = |offset| matches!(&result, Ok(ReadResult::Records { from, records, .. }) if *from == offset && records.is_empty());
        // The queues can have changed since they were watched.
        let is_watched = self.watched.as_ref().is_none_or(|(_, queues)| Arc::ptr_eq(queues, &self.queues));
        if matches!(self.from, ReadFrom::Offset { offset } if is_idle(offset))
            && is_watched
            && self.list.lock().waiting == self.number
        {
            return None;
        }

        self.unwatch();
        Some(result.map(|result| respond(&self.context, &result)))
    }

    fn disk_need(&self) -> Option<DiskNeed> {
        self.needs_disk.then_some(DiskNeed { lane: Lane::Consumers, bytes: 0 })
    }

    /// Responds even without records, because that moves the gateway to the end of the log, where it needs no disk.
    fn poll_blocking(&mut self, _: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
        Some(self.read(true).map(|result| respond(&self.context, &result)))
    }

    fn register(&mut self, waker: WakeHandle) -> bool {
        self.unwatch();
        self.queues
            .iter()
            .for_each(|queue| self.context.suspended_pulls.watch(queue, waker.clone(), TagFilter::All));
        self.list.lock().waker = Some(waker.clone());
        self.watched = Some((waker, self.queues.clone()));
        true
    }

    fn unregister(&mut self, _: &WakeHandle) {
        self.unwatch();
    }

    fn on_timeout(mut self: Box<Self>, _: &Allowance) -> Result<HandlerResult, ResponseError> {
        self.unwatch();
        match self.try_read() {
            Some(result) => result.map(|result| respond(&self.context, &result)),
            None => Ok(HandlerResult::Suspended(SuspendedRequest::Other(self))),
        }
    }
}

fn respond(context: &MqttContext, result: &ReadResult) -> HandlerResult {
    let awaits_positions =
        context.mqtt.awaits_positions_until.lock().is_some_and(|until| Instant::now() < until);
    let fields = ReadFields { truncations: context.mqtt.truncations.get(), awaits_positions };
    HandlerResult::fields_and_bytes(fields, result.to_bytes())
}

/// Returns the offset up to which the records are complete, and the records from `from` up to it.
pub(super) fn merge(
    store: &Store,
    queues: &[Arc<Queue>],
    from: u64,
    end: u64,
) -> Result<(u64, Vec<u8>), ReadError> {
    let (mut entries, next) =
        merge_entries(queues, from, end).map_err(|source| ReadError::Io { at: from, source })?;

    let fitting = count_fitting(entries.iter().map(|entry| entry.size), 0, MAX_BYTES);
    let mut records = Vec::new();
    let count = store.read_until_damage(&entries[..fitting], &mut records)?;
    Ok((entries.drain(count..).next().map_or(next, |unread| unread.physical), records))
}

fn merge_entries(queues: &[Arc<Queue>], from: u64, mut end: u64) -> io::Result<(Vec<Entry>, u64)> {
    let starts = queues.iter().map(|queue| (queue, queue.offset_at(from)));
    let starts: Vec<_> = starts.filter(|(queue, first)| *first < queue.next()).collect();
    let per_queue = MIN_PER_QUEUE.max(MAX_RECORDS / starts.len().max(1));

    let mut entries = Vec::new();
    for (queue, first) in starts {
        let before = entries.len();
        queue.entries(first, per_queue + 1, true, &mut entries)?;
        // Other queues' records after this one could overtake the rest of this queue.
        end = entries.get(before + per_queue).map_or(end, |unread| unread.physical.min(end));
    }

    entries.retain(|entry| (from..end).contains(&entry.physical));
    entries.sort_unstable_by_key(|entry| entry.physical);
    Ok((entries, end))
}
