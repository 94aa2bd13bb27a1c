//! Finds messages in packs: by queue offset, by time, by physical offset and by key.
//!
//! A search sees the queues as they are at the end of the last pack. The caller must know that the queue has not been
//! deleted since, or pass that deletion in the [`Scope`].

use std::any::Any;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::try_join_all;
use protocol::message::Record;

use super::cache::Cache;
use super::index::{self, Block, Directory, PLACES_PER_PAGE, Place, Row, Span};
use super::{HOUR_MS, packs_of};
use crate::entry::Extent;
use crate::{Error, Group, Result, State, chunk};

/// Maximum packs that one query by key searches.
pub const MAX_KEY_PACKS: usize = 256;
/// Packs whose keys are searched at once.
const PARALLEL_PACKS: usize = 32;
/// Maximum blocks that are read ahead of a consumer.
const READ_AHEAD: usize = 8;

/// The packs of a broker group's current timeline. Cheap to clone.
#[derive(Clone)]
pub struct Reader {
    pub group: Group,
    pub state: Arc<State>,
    pub cache: Arc<Cache>,
    /// If false, a search never waits: it fails with [`Error::Unavailable`] unless the cache has all that it needs.
    pub may_fetch: bool,
}

/// The messages of a topic that consumers may read.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Scope {
    pub topic: Arc<str>,
    /// The earliest store time, from [`retained_from`].
    pub from_ms: i64,
    /// Messages before this physical offset belong to a deleted topic.
    pub deleted_at: u64,
}

/// Consecutive records of a queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Records {
    pub offsets: Range<u64>,
    pub bytes: Bytes,
    /// Whether the first record begins a block. A consumer that continues should then call [`Reader::read_ahead`].
    pub begins_block: bool,
}

/// The result of a query by key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KeyMatches {
    /// Newest first.
    pub records: Vec<Bytes>,
    /// Whether the time range has more than [`MAX_KEY_PACKS`] packs, of which the older ones were not searched.
    pub is_partial: bool,
}

/// Returns the earliest store time that a retention covers. It advances by the hour, so that a consumer that was sent to
/// the start of a queue still finds it there.
pub fn retained_from(now_ms: i64, hours: u32) -> i64 {
    (now_ms / HOUR_MS - i64::from(hours)) * HOUR_MS
}

/// A row, as its page and its index there.
struct RowRef(Arc<Vec<Row>>, usize);

impl std::ops::Deref for RowRef {
    type Target = Row;

    fn deref(&self) -> &Row {
        &self.0[self.1]
    }
}

impl Reader {
    /// Returns the records of a queue from an offset on, or from the next one that the archive has, up to the end of their
    /// block. Offsets are missing only if they have expired or were never archived.
    pub async fn records(&self, scope: &Scope, queue: u32, offset: u64) -> Result<Option<Records>> {
        let Some((pack, block)) = self.find(scope, queue, offset, scope.from_ms).await? else {
            return Ok(None);
        };
        let (first, content) = (offset.max(block.first), self.content_of(pack, scope, queue, &block).await?);
        let mut at = 0;
        for _ in block.first..first {
            at += content
                .get(at..)
                .and_then(<[u8]>::first_chunk)
                .map_or(0, |len| u32::from_be_bytes(*len) as usize);
        }
        let bytes = content.slice(at.min(content.len())..);
        Ok(Some(Records { offsets: first..block.end, bytes, begins_block: first == block.first }))
    }

    /// Downloads the blocks of a queue from an offset on into the cache.
    pub async fn read_ahead(&self, scope: &Scope, queue: u32, mut offset: u64) -> Result<()> {
        let mut blocks = Vec::new();
        while blocks.len() < READ_AHEAD
            && let Some((pack, block)) = self.find(scope, queue, offset, scope.from_ms).await?
        {
            blocks.push((
                index::data_name(&pack.name, block.place.class, block.place.object),
                block.place.span,
            ));
            offset = block.end;
        }
        let fetches: Vec<_> =
            blocks.iter().map(|(name, span)| self.cache.prefetch(&self.group, (name, *span))).collect();
        try_join_all(fetches).await.map(drop)
    }

    /// Returns the first offset of a queue. Reads only indexes.
    pub async fn first_offset(&self, scope: &Scope, queue: u32) -> Result<Option<u64>> {
        Ok(self.find(scope, queue, 0, scope.from_ms).await?.map(|(_, block)| block.first))
    }

    /// Returns the offset of a queue's first message that was stored at a time or later. Reads nothing and returns `None`
    /// if that cannot be before the physical offset `before`.
    pub async fn offset_at(
        &self,
        scope: &Scope,
        queue: u32,
        time_ms: i64,
        before: u64,
    ) -> Result<Option<u64>> {
        if self.packs_before(before).last().is_none_or(|pack| pack.last_ms < time_ms) {
            return Ok(None);
        }
        let Some((pack, block)) = self.find(scope, queue, 0, time_ms.max(scope.from_ms)).await? else {
            return Ok(None);
        };
        let content = self.content_of(pack, scope, queue, &block).await?;
        let earlier = records_in(&content).take_while(|(_, record)| record.store_timestamp < time_ms).count();
        Ok(Some(block.first + earlier as u64))
    }

    /// Returns the record that begins at a physical offset, if it was in a queue, possibly a deleted one.
    pub async fn record_at(&self, physical: u64) -> Result<Option<Bytes>> {
        let packs = self.packs();
        let pack = packs.get(packs.partition_point(|pack| pack.to <= physical));
        let Some(pack) = pack.filter(|pack| pack.from <= physical) else { return Ok(None) };
        let (directory, position) = (self.directory(pack).await?, (physical - pack.from) as u32);
        let Some(place) = self.places(pack, &directory.positions, position).await?.pop() else {
            return Ok(None);
        };
        let content = self.content(pack, place).await?;
        let found = records_in(&content).find(|(_, record)| record.physical_offset as u64 == physical);
        Ok(found.map(|(item, _)| Bytes::copy_from_slice(item)))
    }

    /// Finds the newest records with a key or unique key that were stored within a range of times. Searches before the
    /// physical offset `before`, where the queues have the offsets `ends`. Stops at a number of records or of bytes.
    pub async fn find_by_key(
        &self,
        (scope, ends, before): (&Scope, &[u64], u64),
        key: &str,
        times: RangeInclusive<i64>,
        (max_records, max_bytes): (usize, usize),
    ) -> Result<KeyMatches> {
        let from_ms = scope.from_ms.max(*times.start());
        let may_match = |pack: &&Arc<Extent>| {
            pack.last_ms >= from_ms && pack.first_ms <= *times.end() && pack.to > scope.deleted_at
        };
        let mut packs: Vec<&Arc<Extent>> = self.packs_before(before).iter().rev().filter(may_match).collect();
        let mut matches = KeyMatches { records: Vec::new(), is_partial: packs.len() > MAX_KEY_PACKS };
        let (hash, mut bytes) = (index::key_hash(&scope.topic, key), 0);
        packs.truncate(MAX_KEY_PACKS);
        for packs in packs.chunks(PARALLEL_PACKS) {
            let searches: Vec<_> = packs.iter().map(|pack| self.places_of_key(pack, hash)).collect();
            for (pack, places) in packs.iter().zip(try_join_all(searches).await?) {
                let mut found = Vec::new();
                for place in places.into_iter().rev() {
                    // The blocks of one part are sorted by queue, so these are only about the newest matches.
                    if found.len() >= max_records {
                        break;
                    }
                    let content = self.content(pack, place).await?;
                    let records: Vec<_> = records_in(&content).collect();
                    for (item, record) in records {
                        if record.topic == &*scope.topic
                            && (from_ms..=*times.end()).contains(&record.store_timestamp)
                            && ends
                                .get(record.queue_id as usize)
                                .is_some_and(|end| (record.queue_offset as u64) < *end)
                            && index::keys_of(&record).any(|own| own == key)
                            && self
                                .since(scope, record.queue_id as u32)
                                .await?
                                .is_some_and(|since| since <= record.physical_offset as u64)
                        {
                            found.push((record.physical_offset, content.slice_ref(item)));
                        }
                    }
                }
                found.sort_unstable_by_key(|(physical, _)| -physical);
                for (_, record) in found {
                    bytes += record.len();
                    matches.records.push(Bytes::copy_from_slice(&record));
                    if matches.records.len() >= max_records || bytes >= max_bytes {
                        return Ok(KeyMatches { is_partial: false, ..matches });
                    }
                }
            }
        }
        Ok(matches)
    }

    fn packs(&self) -> &[Arc<Extent>] {
        packs_of(&self.state.timeline)
    }

    fn packs_before(&self, physical: u64) -> &[Arc<Extent>] {
        &self.packs()[..self.packs().partition_point(|pack| pack.from < physical)]
    }

    /// Returns the physical offset of the first record of the queue that now has this name, if that is in a pack.
    pub async fn since(&self, scope: &Scope, queue: u32) -> Result<Option<u64>> {
        let Some(last) = self.packs().last() else { return Ok(None) };
        Ok(self
            .row(last, scope, queue)
            .await?
            .map(|row| row.since)
            .filter(|since| *since >= scope.deleted_at))
    }

    /// Returns the first block of a queue that still exists, ends after an offset, and has a record from a time or later.
    async fn find(
        &self,
        scope: &Scope,
        queue: u32,
        mut offset: u64,
        time_ms: i64,
    ) -> Result<Option<(&Extent, Block)>> {
        let Some(since) = self.since(scope, queue).await? else { return Ok(None) };
        let mut packs = self.packs();
        packs = &packs[packs.partition_point(|pack| pack.to <= since || pack.last_ms < time_ms)..];
        loop {
            packs = self.skip_while(packs, scope, queue, |row| row.next <= offset).await?;
            let Some(pack) = packs.first() else { return Ok(None) };
            let Some(row) = self.row(pack, scope, queue).await? else { return Ok(None) };
            if has_class(pack, row.class) {
                if let Some(block) =
                    row.blocks.iter().find(|block| block.end > offset && block.last_ms >= time_ms)
                {
                    return Ok(Some((pack, *block)));
                }
                (packs, offset) = (&packs[1..], row.next);
            } else {
                // The class has expired in these packs. Skip those in which the queue had it.
                let lacking = packs.iter().take_while(|pack| !has_class(pack, row.class)).count();
                let class_since = row.class_since;
                let rest = self
                    .skip_while(&packs[1..lacking], scope, queue, |row| row.class_since == class_since)
                    .await?;
                (packs, offset) = (&packs[lacking - rest.len()..], row.next);
            }
        }
    }

    /// Removes the first packs, in which a queue has no row or one that `is_before`. A binary search.
    async fn skip_while<'p>(
        &self,
        packs: &'p [Arc<Extent>],
        scope: &Scope,
        queue: u32,
        is_before: impl Fn(&Row) -> bool,
    ) -> Result<&'p [Arc<Extent>]> {
        let (mut low, mut high) = (0, packs.len());
        while low < high {
            let middle = (low + high) / 2;
            if self.row(&packs[middle], scope, queue).await?.is_none_or(|row| is_before(&row)) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        Ok(&packs[low..])
    }

    async fn row(&self, pack: &Extent, scope: &Scope, queue: u32) -> Result<Option<RowRef>> {
        let (directory, key) = (self.directory(pack).await?, (&*scope.topic, queue));
        let pages =
            &directory.rows[..directory.rows.partition_point(|((topic, id), _)| (&**topic, *id) <= key)];
        let Some((_, span)) = pages.last() else { return Ok(None) };
        let rows: Arc<Vec<Row>> = self.page(pack, *span).await?;
        let found = rows.binary_search_by(|row| (&*row.topic, row.queue).cmp(&key)).ok();
        Ok(found.map(|found| RowRef(rows, found)))
    }

    async fn places_of_key(&self, pack: &Extent, hash: u32) -> Result<Vec<Place>> {
        self.places(pack, &self.directory(pack).await?.keys, hash).await
    }

    /// Returns the blocks that pages of pairs have for a key, unless they have expired.
    async fn places(&self, pack: &Extent, pages: &[(u32, Span)], key: u32) -> Result<Vec<Place>> {
        let (name, directory, mut places) =
            (index::name(&pack.name), self.directory(pack).await?, Vec::new());
        let pages = &pages[..pages.partition_point(|(first, _)| *first <= key)];
        for (_, span) in &pages[pages.partition_point(|(first, _)| *first < key).saturating_sub(1)..] {
            for number in index::blocks_of(&self.load::<Vec<u8>>(&name, *span, Ok).await?, key) {
                let unknown = || Error::damaged(&self.group.path(&name), format!("lacks the block {number}"));
                let span = *directory.blocks.get(number as usize / PLACES_PER_PAGE).ok_or_else(unknown)?;
                let page: Arc<Vec<Place>> = self.page(pack, span).await?;
                places.push(*page.get(number as usize % PLACES_PER_PAGE).ok_or_else(unknown)?);
            }
        }
        places.retain(|place| has_class(pack, place.class));
        Ok(places)
    }

    /// Returns the records of a block, and checks that it is the one that the index names.
    async fn content_of(&self, pack: &Extent, scope: &Scope, queue: u32, block: &Block) -> Result<Bytes> {
        let (place, content) = (block.place, self.content(pack, block.place).await?);
        let begins_right = records_in(&content).next().is_some_and(|(_, first)| {
            (first.topic, first.queue_id as u32, first.queue_offset as u64)
                == (&*scope.topic, queue, block.first)
        });
        if !begins_right || content.len() != place.span.bytes as usize {
            let path = self.group.path(&index::data_name(&pack.name, place.class, place.object));
            return Err(Error::damaged(&path, "is not the object that the index names"));
        }
        Ok(content)
    }

    async fn content(&self, pack: &Extent, place: Place) -> Result<Bytes> {
        let name = index::data_name(&pack.name, place.class, place.object);
        Ok(Bytes::clone(&*self.load(&name, place.span, |content| Ok(Bytes::from(content))).await?))
    }

    async fn directory(&self, pack: &Extent) -> Result<Arc<Directory>> {
        let name = index::name(&pack.name);
        self.load(&name, Directory::span(pack), |page| Directory::parse(pack, &self.group.path(&name), &page))
            .await
    }

    async fn page<T: Any + Send + Sync + serde::de::DeserializeOwned>(
        &self,
        pack: &Extent,
        span: Span,
    ) -> Result<Arc<T>> {
        let name = index::name(&pack.name);
        self.load(&name, span, |page| index::parse(&self.group.path(&name), &page)).await
    }

    async fn load<T: Any + Send + Sync>(
        &self,
        name: &str,
        span: Span,
        parse: impl FnOnce(Vec<u8>) -> Result<T>,
    ) -> Result<Arc<T>> {
        match self.cache.get(name, span) {
            Some(cached) => Ok(cached),
            None if self.may_fetch => Box::pin(self.cache.fetch(&self.group, (name, span), parse)).await,
            None => Err(Error::Unavailable(format!("{name} is not in the cache"))),
        }
    }
}

fn has_class(pack: &Extent, class: u8) -> bool {
    pack.pack.iter().flat_map(|pack| &pack.classes).any(|kept| kept.class == class)
}

fn records_in(content: &[u8]) -> impl Iterator<Item = (&[u8], Record<'_>)> {
    chunk::items(content).filter_map(|(item, record)| Some((item, record?)))
}
