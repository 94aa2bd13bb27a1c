//! Appends the MQTT journal to the log, and replays it.
//!
//! One append has the changes in queue 0 of [`MQTT_JOURNAL_TOPIC`], followed directly by the records that they expect:
//! messages, and copies of retained messages in queue 1. Changes that exceed a record continue in the next one.
//!
//! | Bytes of a body in queue 0 | Field |
//! |---|---|
//! | 1 | format, 1 |
//! | 1 | 1 if this record begins an append |
//! | 1 | 1 if it ends the changes of an append |
//! | 1 | 1 if the previous append is known to be complete |
//! | 8 | base: the queue offset at which a replay must begin |
//! | the rest | a part of the [`Change`]s |

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use protocol::binary::Binary;
use protocol::binary_types;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::message::{self, Decoded, NewRecord, Record};
use protocol::mqtt::Message;
use protocol::mqtt::names::{DEFAULT_TOPIC, topic_of};
use protocol::names::MQTT_JOURNAL_TOPIC;
use protocol::properties::java_hash;
use queue_list::LayoutState;
use store::{Batch, Entry, Purpose, Queue, ReadError, RoleGeneration, Store};
use tracing::{error, info, warn};

use super::MqttContext;
use super::change::Change;
use super::decide::{Decision, Output, Router, Target, key_of};
use super::places::Place;
use super::state::State;
use crate::base::clock::now_ms;
use crate::base::error::{ResponseError, append_error};
use crate::catalog::tables::topics::{MAX_QUEUES, read_write_topic};
use crate::log::cursor::first_entry;
use crate::log::writes::append::{append, internal_batch, push};

const FORMAT: u8 = 1;
const CHANGES: u32 = 0;
const COPIES: u32 = 1;
/// Bytes of changes per record. A record of this size is allowed with any `maxMessageSize`.
const PART_BYTES: usize = 60 << 10;
/// Index entries per read during a replay.
const BLOCK: usize = 256;

binary_types! {
    struct Header {
        format: u8,
        is_first: bool,
        is_last: bool,
        follows_complete: bool,
        base: u64,
    }
}

/// Makes a decision and appends its result. Returns the role generation whose log has it.
///
/// # Errors
/// This broker is not the master, or cannot write. A part of the decision may have been stored.
pub(super) fn commit<T>(
    context: &MqttContext,
    decide: impl FnOnce(&mut Decision<'_>) -> T,
) -> Result<(RoleGeneration, T), ResponseError> {
    // Checked first, because a failed append costs a replay.
    if context.archive.lease.has_expired() {
        return Err(append_error(Some(&store::AppendError::ArchiveBehind)));
    }
    context.store.check_room(Purpose::Bookkeeping).map_err(|e| append_error(Some(&e)))?;

    context.mqtt.try_with_state(context, |generation, state| {
        let queue = |id| {
            context.store.queue_or_create(MQTT_JOURNAL_TOPIC, id).ok_or("the store has no room for a queue")
        };
        let changes = queue(CHANGES)?;
        let copies = queue(COPIES)?;

        state.place.offset = changes.next();
        let base = state.base().offset;
        let topics_version = state.topics_version;

        let now_ms = now_ms();
        let mut decision = Decision {
            state,
            router: &mut Topics { context, last: None },
            broker_name: &context.config.name,
            now_ms,
            max_body: context.config.max_message_size,
            accepts_messages: !context.store.is_full(),
            next_copy: copies.next(),
            output: Output::default(),
        };
        let result = decide(&mut decision);
        let output = decision.output;

        if !output.changes.is_empty() {
            let mut batch = internal_batch(generation, Purpose::Bookkeeping);
            push_changes(&mut batch, &changes, &output.changes, base, state.has_appended);
            state.place.bytes += batch.bytes() as u64;

            for (target, message) in &output.records {
                let (queue, born_timestamp) = match target {
                    Target::Queue(queue) => (queue, now_ms),
                    Target::Copy { published_ms } => (&copies, *published_ms),
                };
                push_message(context, &mut batch, queue, message, born_timestamp);
            }

            if let Some(e) = append(context, &mut batch, Instant::now()).failure {
                return Err(e.to_string());
            }
            state.place.offset = changes.next();
            state.has_appended = true;
        }

        report_wills(context, &output);
        let with_news = state.gateways.values_mut().filter(|gateway| gateway.has_news);
        with_news.filter_map(|gateway| gateway.waker.take()).for_each(|waker| waker.wake());
        if state.topics_version != topics_version {
            context.mqtt.lists.wake_all();
        }
        Ok((generation, result))
    })
}

fn report_wills(context: &MqttContext, output: &Output) {
    context.mqtt.wills.fetch_add(output.wills, Relaxed);
    if let Some(name) = output.lost_wills.first() {
        error!(
            name,
            count = output.lost_wills.len(),
            "MQTT wills are lost, because the topic {DEFAULT_TOPIC} has no queue"
        );
    }
}

fn push_message(
    context: &MqttContext,
    batch: &mut Batch,
    queue: &Arc<Queue>,
    message: &Message,
    born_timestamp: i64,
) {
    let record = NewRecord {
        born_timestamp,
        born_host: context.address(),
        store_host: context.address(),
        properties: &message.properties,
        more_properties: &context.batch_properties,
        ..NewRecord::of(&queue.topic, queue.id as i32, &message.body)
    };
    push(batch, queue.clone(), &record);
}

fn push_changes(batch: &mut Batch, queue: &Arc<Queue>, changes: &[u8], base: u64, follows_complete: bool) {
    let count = changes.len().div_ceil(PART_BYTES);
    for (index, part) in changes.chunks(PART_BYTES).enumerate() {
        let header = Header {
            format: FORMAT,
            is_first: index == 0,
            is_last: index + 1 == count,
            follows_complete,
            base,
        };
        let body = [&header.to_bytes(), part].concat();
        push(batch, queue.clone(), &NewRecord::of(MQTT_JOURNAL_TOPIC, CHANGES as i32, &body));
    }
}

/// Routes names to the topics of this broker.
struct Topics<'a> {
    context: &'a MqttContext,
    /// Consecutive messages usually go to the same topic.
    last: Option<Destination>,
}

/// A topic, and the number of queues over which its names are spread.
#[derive(Clone)]
struct Destination {
    topic: Arc<TopicConfig>,
    queues: u32,
}

impl Destination {
    fn of(topic: Arc<TopicConfig>) -> Destination {
        let declared = topic.write_queue_nums.clamp(0, MAX_QUEUES) as u32;
        // With a queue list, a new count applies only when the keys have moved.
        let state = LayoutState::read(&topic.attributes).ok().flatten();
        let listed = state.and_then(|state| state.current.declared.get(&state.group).copied());
        let is_usable =
            |count: &u32| declared > 0 && (1..=topic.read_queue_nums).contains(&count.cast_signed());

        Destination { queues: listed.filter(is_usable).unwrap_or(declared), topic }
    }
}

impl Topics<'_> {
    fn find(&mut self, topic: &str) -> Option<Destination> {
        if self.last.as_ref().is_none_or(|last| last.topic.topic_name != topic) {
            self.last = Some(Destination::of(self.context.topics.get(topic)?));
        }
        self.last.clone()
    }

    fn choose(&self, Destination { topic, queues }: &Destination, name: &str) -> Option<Arc<Queue>> {
        let id = (java_hash(name) as u32).checked_rem(*queues).filter(|_| !topic.is_lite())?;
        self.context.store.queue_or_create(&topic.topic_name, id)
    }
}

impl Router for Topics<'_> {
    fn queue(&mut self, name: &str) -> Option<Arc<Queue>> {
        match topic_of(name).filter(|topic| topic != DEFAULT_TOPIC).and_then(|topic| self.find(&topic)) {
            // This broker group only stores the topic's queue list. The gateway sends a copy to the listed queues.
            Some(Destination { topic, .. })
                if queue_list::only_stores_list(
                    &topic.attributes,
                    topic.read_queue_nums,
                    topic.write_queue_nums,
                ) =>
            {
                self.default_queue(name)
            }
            Some(target) => self.choose(&target, name).filter(|_| perm::is_writeable(target.topic.perm)),
            None => self.default_queue(name),
        }
    }

    fn default_queue(&mut self, name: &str) -> Option<Arc<Queue>> {
        let target = self.find(DEFAULT_TOPIC).or_else(|| {
            let topic = read_write_topic(DEFAULT_TOPIC, self.context.config.default_queues);
            self.context
                .put_topic_if_absent(TopicConfig { perm: perm::READ, ..topic })
                .ok()
                .map(Destination::of)
        })?;
        self.choose(&target, name)
    }
}

/// Returns the physical offset from which retention must keep the log. Works on slaves too. May block on disk I/O.
///
/// # Errors
/// The journal cannot be read.
pub fn first_needed(store: &Store) -> io::Result<Option<u64>> {
    let Some(queue) = store.queue(MQTT_JOURNAL_TOPIC, CHANGES) else { return Ok(None) };
    // A later base can rely on records that a power loss or a failover still removes. The same holds for the last
    // durable append, whose copies may not be durable, but its own base does not rely on it.
    let durable = queue.offset_at(store.flushed_offset().min(store.confirmed()));
    let base = last_header(store, &queue, durable)?.map_or(0, |header| header.base);
    Ok(first_entry(&queue, base)?.map(|entry| entry.physical))
}

/// Returns the index entry of a copy of a retained message. May block on disk I/O.
pub(super) fn find_copy(store: &Store, offset: u64) -> io::Result<Option<Entry>> {
    let Some(queue) = store.queue(MQTT_JOURNAL_TOPIC, COPIES) else { return Ok(None) };
    Ok(first_entry(&queue, offset)?.filter(|entry| entry.queue_offset == offset))
}

/// Returns a record, or `None` if it is damaged beyond repair. May block on disk I/O.
pub(super) fn read_intact(store: &Store, entry: &Entry) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = Vec::new();
    match store.read_entries(&[*entry], true, &mut bytes) {
        Err(ReadError::Damaged { .. }) => Ok(None),
        read => read.map(|()| Some(bytes)).map_err(io::Error::other),
    }
}

/// Returns the queue offset of the first record that retention will not delete soon. May block on disk I/O.
pub(super) fn expiring_end(store: &Store, now_ms: i64) -> u64 {
    store.queue(MQTT_JOURNAL_TOPIC, CHANGES).map_or(0, |queue| queue.offset_at(store.expiring_end(now_ms)))
}

/// Returns whether this broker group has a journal.
pub fn exists(store: &Store) -> bool {
    store.queue(MQTT_JOURNAL_TOPIC, CHANGES).is_some_and(|queue| queue.next() > 0)
}

/// Returns the base that the last record states. May block on disk I/O.
pub(super) fn recorded_base(store: &Store) -> io::Result<Option<u64>> {
    let Some(queue) = store.queue(MQTT_JOURNAL_TOPIC, CHANGES) else { return Ok(None) };
    Ok(last_header(store, &queue, queue.next())?.map(|header| header.base))
}

/// Rebuilds the state. Blocks on disk I/O.
pub(super) fn replay(store: &Store) -> io::Result<State> {
    let mut replay = Replay { store, state: State::default(), last: None, partial: None };
    let Some(queue) = store.queue(MQTT_JOURNAL_TOPIC, CHANGES) else { return Ok(replay.state) };
    let Some(base) = recorded_base(store)? else { return Ok(replay.state) };

    let started = Instant::now();
    let first = queue.bounds().0;
    let end = queue.next();
    if base < first {
        error!(
            base,
            first,
            "this replica lacks the start of the MQTT journal; older sessions and retained messages are lost"
        );
    }

    let mut next = base;
    let mut entries = Vec::new();
    let mut bytes = Vec::new();
    while next < end {
        entries.clear();
        bytes.clear();
        queue.entries(next, BLOCK, true, &mut entries)?;
        let Some(first) = entries.first() else { break };

        let count = match store.read_until_damage(&entries, &mut bytes) {
            Err(e @ ReadError::Damaged { .. }) => {
                error!(
                    offset = first.queue_offset,
                    "a record of the MQTT journal is skipped, and its changes are lost: {e}"
                );
                next = first.queue_offset + 1;
                replay.partial = None;
                continue;
            }
            read => read.map_err(io::Error::other)?,
        };

        let mut rest = &bytes[..];
        while let Decoded::Record(record) = message::decode(rest, rest.len()) {
            replay.on_record(&record)?;
            rest = &rest[record.total_size..];
        }
        next = entries[count - 1].queue_offset + 1;
    }

    replay.apply_last(false)?;
    let mut state = replay.state;
    state.place.offset = end;

    let sessions = state.session_ids.len();
    let retained = state.retained.len();
    info!(sessions, retained, records = end - base, elapsed = ?started.elapsed(), "replayed the MQTT journal");
    Ok(state)
}

struct Replay<'a> {
    store: &'a Store,
    state: State,
    /// The last whole list of changes. The next record tells whether its messages must be checked.
    last: Option<Append>,
    partial: Option<Append>,
}

struct Append {
    place: Place,
    changes: Vec<u8>,
    /// The physical offset after its last record in queue 0.
    end: u64,
}

impl Replay<'_> {
    fn on_record(&mut self, record: &Record<'_>) -> io::Result<()> {
        let (header, part) = split_body(record.body)?;
        if header.is_first {
            self.apply_last(header.follows_complete)?;
            let place = Place { offset: record.queue_offset as u64, ..self.state.place };
            self.partial = Some(Append { place, changes: Vec::new(), end: 0 });
        }

        self.state.place.bytes += record.total_size as u64;
        if let Some(append) = &mut self.partial {
            append.changes.extend_from_slice(part);
            append.end = record.physical_offset as u64 + record.total_size as u64;
        }

        if let Some(whole) = self.partial.take_if(|_| header.is_last) {
            self.last = Some(whole);
        }
        Ok(())
    }

    fn apply_last(&mut self, is_complete: bool) -> io::Result<()> {
        let Some(Append { place, changes, mut end }) = self.last.take() else { return Ok(()) };
        let next_place = std::mem::replace(&mut self.state.place, place);

        let mut rest = &changes[..];
        while !rest.is_empty() {
            match Change::take(&mut rest).map_err(io::Error::other)? {
                Change::Expect { key } if !is_complete && !self.skip_expected(&mut end, key)? => {
                    warn!(
                        offset = place.offset,
                        "an append to the MQTT journal was torn; its gateway repeats the rest"
                    );
                    break;
                }
                change => self.state.apply(change),
            }
        }

        self.state.place = next_place;
        Ok(())
    }

    /// Returns whether the record at `at` is the expected one, and moves `at` past it.
    fn skip_expected(&self, at: &mut u64, key: u32) -> io::Result<bool> {
        let bytes = match self.store.next_record(*at) {
            Ok(Some(bytes)) => bytes,
            Ok(None) | Err(ReadError::Damaged { .. }) => return Ok(false),
            Err(e) => return Err(io::Error::other(e)),
        };

        let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { return Ok(false) };
        *at = record.physical_offset as u64 + record.total_size as u64;
        Ok(!record.properties.is_empty() && key_of(record.properties) == key)
    }
}

/// Returns the header of the last intact record before a queue offset.
fn last_header(store: &Store, queue: &Queue, before: u64) -> io::Result<Option<Header>> {
    for offset in (queue.bounds().0..before).rev() {
        let Some(entry) = first_entry(queue, offset)? else { continue };
        let Some(bytes) = read_intact(store, &entry)? else { continue };
        if let Decoded::Record(record) = message::decode(&bytes, bytes.len()) {
            return split_body(record.body).map(|(header, _)| Some(header));
        }
    }
    Ok(None)
}

fn split_body(mut body: &[u8]) -> io::Result<(Header, &[u8])> {
    match body.first() {
        Some(&format) if format != FORMAT => Err(io::Error::other(format!(
            "it has format {format}, and this release reads format {FORMAT}; run the release that wrote it"
        ))),
        _ => Ok((Header::take(&mut body).map_err(io::Error::other)?, body)),
    }
}
