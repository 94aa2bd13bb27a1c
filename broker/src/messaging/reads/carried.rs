//! Reads the dead letters that were copied out of deleted segments; [`crate::messaging::dead_letters`] writes the copies.
//!
//! A copy is a record in queue 9 of [`PROGRESS_TOPIC`], where no client sees it. Readers get the original record from it,
//! with its offsets and store time, and only once the disk lacks that. So no dead letter appears twice, however many
//! copies a crash leaves. The store's key index finds the copies, and no replica needs other state for them.
//!
//! | Part of a copy | Content |
//! |---|---|
//! | body | the stored record of the dead letter |
//! | `TAGS` | its topic |
//! | `KEYS` | `TOPIC/QUEUE/OFFSET`, `@PHYSICAL`, and its own keys |
//!
//! The offset of the group [`KEEPER`] in a dead-letter queue is its *floor*. The dead letters before it are deleted.

use std::collections::HashSet;
use std::io;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use archive::pack::Records;
use protocol::message::{self, Decoded, Record};
use protocol::names::{DEAD_LETTER_KEEPER, DLQ_PREFIX, PROGRESS_TOPIC};
use protocol::properties::{self, names};
use store::index::keys;
use store::{Entry, KeySearch, Queue, Store};

use crate::catalog::state::Catalog;
use crate::log::cursor::{each_entry, with_record};

/// The queue of [`PROGRESS_TOPIC`] that has the copies.
pub const QUEUE: u32 = 9;
/// The group under which a master stores what was deleted or resent in a dead-letter topic.
pub const KEEPER: &str = DEAD_LETTER_KEEPER;
/// Maximum size of the keys of a copy. With them, the copy of the largest message is still a valid record.
const MAX_KEY_BYTES: usize = 8 << 10;
/// One read ends with the dead letter that takes it past this size or this number.
const MAX_READ_BYTES: usize = 256 << 10;
const MAX_READ_LETTERS: u64 = 32;

/// A dead letter, from its queue or from a copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Letter {
    /// The record as it was first stored.
    pub bytes: Vec<u8>,
    pub topic: String,
    pub queue_id: u32,
    pub queue_offset: u64,
    pub store_ms: i64,
    /// The physical offset at which it was first stored.
    first_physical: u64,
    /// The physical offset of the record that it was read from.
    pub source: u64,
}

impl Letter {
    /// Decodes a stored record.
    pub fn decode(bytes: &[u8]) -> Option<Letter> {
        let Decoded::Record(record) = message::decode(bytes, bytes.len()) else { return None };
        Some(Letter {
            bytes: bytes.to_vec(),
            topic: record.topic.to_owned(),
            queue_id: record.queue_id as u32,
            queue_offset: record.queue_offset as u64,
            store_ms: record.store_timestamp,
            first_physical: record.physical_offset as u64,
            source: record.physical_offset as u64,
        })
    }

    /// Returns the dead letter in a copy, unless its topic was deleted since.
    pub fn in_copy(store: &Store, copy: &Record<'_>) -> Option<Letter> {
        let source = copy.physical_offset as u64;
        let letter = Letter::decode(copy.body).filter(|letter| !store.is_dropped(&letter.topic, source))?;
        Some(Letter { source, ..letter })
    }

    /// Returns the properties of a copy.
    pub fn copy_properties(&self) -> String {
        let mut all_keys = offset_key(&self.topic, self.queue_id, self.queue_offset);
        all_keys = format!("{all_keys} {}", physical_key(self.first_physical));

        if let Decoded::Record(record) = message::decode(&self.bytes, self.bytes.len()) {
            let own = properties::reserved(record.properties);
            for key in keys::of_record(own.uniq_key, own.keys) {
                if all_keys.len() + key.len() < MAX_KEY_BYTES {
                    all_keys.push(' ');
                    all_keys.push_str(key);
                }
            }
        }

        let mut text = String::new();
        properties::push(&mut text, names::TAGS, &self.topic);
        properties::push(&mut text, names::KEYS, &all_keys);
        text
    }

    fn is_in(&self, queue: &Queue) -> bool {
        self.topic == *queue.topic && self.queue_id == queue.id
    }
}

/// Returns whether copies may have older messages of a topic than its queues.
pub fn covers(store: &Store, topic: &str) -> bool {
    topic.starts_with(DLQ_PREFIX) && copies(store).is_some()
}

/// Returns the queue of the copies, if it has any. With `cleanFileForciblyEnable`, they are ignored and expire.
pub fn copies(store: &Store) -> Option<Arc<Queue>> {
    store.queue(PROGRESS_TOPIC, QUEUE).filter(|queue| queue.bounds().0 < queue.next() && store.keeps_unread())
}

/// Returns the offset before which the messages of a queue were deleted by command. It is 0 for other topics than those of
/// dead letters.
pub fn floor(catalog: &Catalog, queue: &Queue) -> u64 {
    if !queue.topic.starts_with(DLQ_PREFIX) {
        return 0;
    }
    let stored = catalog.offsets.get(KEEPER, &queue.topic, queue.id as i32);
    (stored.unwrap_or(0).max(0) as u64).min(queue.next())
}

/// Returns the dead letter at an offset of a queue, from its newest copy. Blocks on disk I/O.
pub fn at_offset(store: &Store, queue: &Queue, offset: u64) -> io::Result<Option<Letter>> {
    let key = offset_key(&queue.topic, queue.id, offset);
    Ok(search(store, &key, 1, |letter| letter.is_in(queue) && letter.queue_offset == offset)?.pop())
}

/// Returns the first dead letter among these offsets of a queue that has a copy. Blocks on disk I/O.
pub fn first_in(store: &Store, queue: &Queue, offsets: Range<u64>) -> io::Result<Option<Letter>> {
    let Some(copies) = copies(store).filter(|_| !offsets.is_empty()) else { return Ok(None) };
    if let Some(letter) = at_offset(store, queue, offsets.start)? {
        return Ok(Some(letter));
    }

    // Offsets are missing only after a master has run with other settings, or with an earlier release.
    let tags_code = properties::tags_code(Some(&queue.topic));
    let mut first: Option<Letter> = None;
    each_entry(&copies, 0, u64::MAX, |entry| {
        if entry.tags_code == tags_code {
            let found = read_copy(store, &copies, entry)?;
            let found = found.filter(|letter| letter.is_in(queue) && offsets.contains(&letter.queue_offset));
            first = first.take().into_iter().chain(found).min_by_key(|letter| letter.queue_offset);
        }
        Ok(())
    })?;
    Ok(first)
}

/// Returns consecutive dead letters from the first of these offsets that has a copy. Blocks on disk I/O.
pub fn records(store: &Store, queue: &Queue, offsets: Range<u64>) -> io::Result<Option<Records>> {
    let Some((first, copies)) = first_in(store, queue, offsets.clone())?.zip(copies(store)) else {
        return Ok(None);
    };

    let start = first.queue_offset;
    let limit = offsets.end.min(start + MAX_READ_LETTERS);
    let mut next_copy = copies.offset_at(first.source) + 1;
    let mut end = start + 1;
    let mut bytes = first.bytes;

    // The dead letters of one segment were copied together.
    while end < limit && bytes.len() < MAX_READ_BYTES {
        let next = with_record(store, &copies, next_copy, |copy| Ok(Letter::in_copy(store, copy)))?.flatten();
        let Some(next) = next.filter(|letter| letter.is_in(queue) && letter.queue_offset == end) else {
            break;
        };
        bytes.extend(next.bytes);
        next_copy += 1;
        end += 1;
    }
    Ok(Some(Records { offsets: start..end, bytes: bytes.into(), begins_block: false }))
}

/// Returns the first of these offsets whose dead letter was stored at a time or later. Blocks on disk I/O.
pub fn offset_at_or_after(
    store: &Store,
    queue: &Queue,
    mut offsets: Range<u64>,
    time_ms: i64,
) -> io::Result<Option<u64>> {
    let mut found = None;
    while !offsets.is_empty() {
        let middle = offsets.start + (offsets.end - offsets.start) / 2;
        match first_in(store, queue, middle..offsets.end)? {
            Some(letter) if letter.store_ms < time_ms => offsets.start = letter.queue_offset + 1,
            later => {
                found = later.map(|letter| letter.queue_offset).or(found);
                offsets.end = middle;
            }
        }
    }
    Ok(found)
}

/// Returns the dead letter that was first stored at a physical offset. Blocks on disk I/O.
pub fn at_physical(catalog: &Catalog, physical: u64) -> io::Result<Option<Letter>> {
    let is_meant = |letter: &Letter| letter.first_physical == physical && is_only_in_copies(catalog, letter);
    Ok(search(&catalog.store, &physical_key(physical), 1, is_meant)?.pop())
}

/// Returns up to `max` dead letters of a topic that have a key, the newest first. Blocks on disk I/O.
pub fn find_by_key(
    catalog: &Catalog,
    topic: &str,
    key: &str,
    times: &RangeInclusive<i64>,
    max: usize,
) -> io::Result<Vec<Letter>> {
    let is_meant = |letter: &Letter| {
        letter.topic == topic && times.contains(&letter.store_ms) && is_only_in_copies(catalog, letter)
    };

    // A dead letter has two copies until the segment of the older one is deleted.
    let mut found = search(&catalog.store, key, 2 * max, is_meant)?;
    found.sort_by_key(|letter| std::cmp::Reverse(letter.first_physical));
    found.dedup_by_key(|letter| letter.first_physical);
    found.truncate(max);
    Ok(found)
}

/// Returns the dead letter in the copy that an index entry describes. Blocks on disk I/O.
pub fn read_copy(store: &Store, copies: &Queue, entry: &Entry) -> io::Result<Option<Letter>> {
    Ok(with_record(store, copies, entry.queue_offset, |copy| Ok(Letter::in_copy(store, copy)))?.flatten())
}

fn is_only_in_copies(catalog: &Catalog, letter: &Letter) -> bool {
    let queue = catalog.store.queue(&letter.topic, letter.queue_id);
    queue.is_some_and(|queue| (floor(catalog, &queue)..queue.bounds().0).contains(&letter.queue_offset))
}

/// Returns the dead letters of the newest copies that have a key. `accept` must confirm each, because a message can have
/// any key.
fn search(store: &Store, key: &str, max: usize, accept: impl Fn(&Letter) -> bool) -> io::Result<Vec<Letter>> {
    if copies(store).is_none() {
        return Ok(Vec::new());
    }

    let search = KeySearch {
        topics: &HashSet::from([PROGRESS_TOPIC]),
        key,
        segments_from: 0,
        before: u64::MAX,
        max_records: max,
        max_bytes: usize::MAX,
        deadline: None,
    };
    let found = store.search_key(&search, |copy| Letter::in_copy(store, copy).is_some_and(|it| accept(&it)));

    let decode = |bytes: &Vec<u8>| match message::decode(bytes, bytes.len()) {
        Decoded::Record(copy) => Letter::in_copy(store, &copy),
        _ => None,
    };
    Ok(found.map_err(io::Error::other)?.records.iter().filter_map(decode).collect())
}

fn offset_key(topic: &str, queue_id: u32, offset: u64) -> String {
    format!("{topic}/{queue_id}/{offset}")
}

fn physical_key(physical: u64) -> String {
    format!("@{physical}")
}
