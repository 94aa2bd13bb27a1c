//! Index of one queue, with one part per segment. A part is in memory while its segment is active, and in the segment's
//! index file afterwards.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::{fmt, io};

use parking_lot::RwLock;
use tracing::warn;

use super::active::ActiveEntries;
use super::checksum::RecordChecksum;
use super::parts::{Body, Part, Parts};
use super::sealed::{ENTRY_LEN, IndexFile};
use crate::index::visibility::Confirmed;

/// Location of one message in its queue and in the commit log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry {
    /// Position in the queue.
    pub queue_offset: u64,
    /// Physical offset of the record.
    pub physical: u64,
    /// Size of the record in bytes.
    pub size: u32,
    /// Hash of the message's tags, or [`protocol::timer::index_code`] for a timer message.
    pub tags_code: i64,
    /// Verifies the record. Without it, as for the records of older releases, a read verifies whole blocks.
    pub checksum: Option<RecordChecksum>,
}

impl Entry {
    /// Returns the physical offset after the record.
    pub fn end(&self) -> u64 {
        // An index file without checksums may be damaged.
        self.physical.saturating_add(self.size.into())
    }
}

/// A queue of a topic.
pub struct Queue {
    /// Topic name.
    pub topic: Arc<str>,
    /// Queue id within the topic.
    pub id: u32,
    /// Id that is unique within this process and never reused.
    pub uid: u64,
    /// Next offset to assign. Accessed only under the tail lock. Runs ahead of `inner.next` while a batch is being
    /// written.
    assigned: AtomicU64,
    removed: AtomicBool,
    /// Number of long polls suspended on this queue. Maintained by the broker and read after every append.
    pub waiters: AtomicUsize,
    confirmed: Arc<Confirmed>,
    inner: RwLock<Inner>,
}

impl fmt::Debug for Queue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.topic, self.id)
    }
}

#[derive(Default)]
struct Inner {
    parts: Parts,
    next: u64,
}

impl Inner {
    /// Returns the queue offset after the last record that ends at or before the physical offset `at`.
    fn end_at(&self, at: u64) -> u64 {
        let end = |part: &Part| Some(part.count_up_to(at)).filter(|n| *n > 0).map(|n| part.first + n);
        let first = || self.parts.front().map(|part| part.first);
        self.parts.iter().rev().find_map(end).or_else(first).unwrap_or(self.next)
    }
}

/// A queue's row in the directory of an index file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Row {
    /// First queue offset in the segment, or the queue's next offset if `count` is 0.
    pub first: u64,
    /// Messages of the queue in the segment.
    pub count: u32,
    /// Store time of the first message, in ms since the Unix epoch.
    pub min_time: i64,
    /// Store time of the last message.
    pub max_time: i64,
    /// Position of its entries in the file.
    pub at: u64,
}

impl Queue {
    pub(crate) fn new(topic: Arc<str>, id: u32, uid: u64, confirmed: Arc<Confirmed>) -> Queue {
        Queue {
            topic,
            id,
            uid,
            assigned: AtomicU64::new(0),
            removed: AtomicBool::new(false),
            waiters: AtomicUsize::new(0),
            confirmed,
            inner: RwLock::default(),
        }
    }

    /// Returns the min offset and the max offset visible to clients. The latter excludes unconfirmed messages; see
    /// [`crate::Store::confirm`].
    pub fn bounds(&self) -> (u64, u64) {
        let inner = self.inner.read();
        let end = self.confirmed.get().map_or(inner.next, |at| inner.end_at(at));
        (inner.parts.front().map_or(inner.next, |p| p.first), end)
    }

    /// Returns the offset after the last written message, whether or not it is confirmed.
    pub fn next(&self) -> u64 {
        self.inner.read().next
    }

    /// Returns the offset of the first message that ends after a physical offset. May block on disk I/O.
    pub fn offset_at(&self, physical: u64) -> u64 {
        self.inner.read().end_at(physical)
    }

    /// Returns whether the message before a queue offset is in a later segment than a physical offset. Never blocks.
    pub fn is_segment_after(&self, offset: u64, physical: u64) -> bool {
        let inner = self.inner.read();
        inner.parts.iter().rev().find(|part| part.first < offset).is_some_and(|part| part.segment > physical)
    }

    /// Returns the newest entry.
    pub fn last_entry(&self, wait: bool) -> io::Result<Option<Entry>> {
        let mut one = Vec::new();
        let next = self.next();
        if next > 0 {
            self.entries(next - 1, 1, wait, &mut one)?;
        }
        Ok(one.pop())
    }

    /// Appends up to `max` entries, starting at queue offset `from`, to `out`. Skips missing offsets and includes
    /// unconfirmed entries.
    ///
    /// # Errors
    /// `WouldBlock` when they are not in memory and `wait` is false.
    pub fn entries(&self, from: u64, max: usize, wait: bool, out: &mut Vec<Entry>) -> io::Result<()> {
        let mut from = from;
        let mut left = max;
        while left > 0 {
            let inner = self.inner.read();
            let at = inner.parts.partition_point(|p| p.first + p.count as u64 <= from);
            let Some(part) = inner.parts.get(at) else { return Ok(()) };
            from = from.max(part.first);
            let n = ((part.first + part.count as u64 - from) as usize).min(left);

            match &part.body {
                Body::Active(active) => active.copy(part.segment, part.first, from, n, out),
                Body::Sealed { file, at } => {
                    let file = file.clone();
                    let at = at + (from - part.first) * ENTRY_LEN as u64;
                    // The lock blocks appends, which must not wait for the disk.
                    drop(inner);
                    if wait && left == max && n < left {
                        self.prefetch(from + n as u64, left - n);
                    }
                    file.entries(at, from, n, wait, out)?;
                }
            }

            from += n as u64;
            left -= n;
        }
        Ok(())
    }

    /// Starts reading `count` entries of the parts that begin at `from` or later. The messages of a quiet queue are in many
    /// index files, and a read would otherwise wait for each in turn.
    #[cold]
    fn prefetch(&self, from: u64, mut count: usize) {
        let mut wanted = Vec::new();
        for part in self.inner.read().parts.iter().skip_while(|part| part.first < from) {
            let Body::Sealed { file, at } = &part.body else { break };
            let of_part = count.min(part.count as usize);
            wanted.push((file.clone(), *at, of_part));
            count -= of_part;
            if count == 0 {
                break;
            }
        }

        wanted.into_iter().for_each(|(file, at, count)| file.prefetch_entries(at, count));
    }

    /// Returns the queue offsets of the records that overlap a range of the log. May block on disk I/O.
    pub(crate) fn offsets_in(&self, range: &Range<u64>) -> Range<u64> {
        let inner = self.inner.read();
        let first = inner.end_at(range.start);
        let end = inner.end_at(range.end);
        drop(inner);

        let mut next = Vec::new();
        let is_read = self.entries(end, 1, true, &mut next).is_ok();
        first..next.first().filter(|e| is_read && e.physical < range.end).map_or(end, |e| e.queue_offset + 1)
    }

    /// Returns the number of offsets from its first to its last record.
    pub(crate) fn offset_span(&self) -> u64 {
        let inner = self.inner.read();
        inner.parts.front().map_or(0, |part| inner.next - part.first)
    }

    /// Returns the offsets of each part, and whether its entries are in an index file.
    pub(crate) fn part_offsets(&self) -> Vec<(Range<u64>, bool)> {
        let offsets = |part: &Part| part.first..part.first + u64::from(part.count);
        let inner = self.inner.read();
        inner.parts.iter().map(|part| (offsets(part), matches!(part.body, Body::Sealed { .. }))).collect()
    }

    /// Returns the offsets that are missing between its first and its last record.
    pub(crate) fn gaps(&self) -> Vec<Range<u64>> {
        let inner = self.inner.read();
        let pairs = inner.parts.iter().zip(inner.parts.iter().skip(1));
        pairs.map(|(a, b)| a.first + u64::from(a.count)..b.first).filter(|gap| !gap.is_empty()).collect()
    }

    /// Returns the offsets, from `from` on, of the first part that has a store time of `ms` or later. No binary search: after
    /// a wrong clock the parts are not in order of time.
    pub(crate) fn time_range(&self, from: u64, ms: i64) -> Option<(u64, u64)> {
        let inner = self.inner.read();
        let part = inner.parts.iter().find(|p| p.max_time >= ms && p.first + p.count as u64 > from)?;
        Some((part.first.max(from), part.first + part.count as u64))
    }

    // ---- Appends, under the tail lock ----

    pub(crate) fn assign(&self) -> u64 {
        let offset = self.assigned.load(Ordering::Relaxed);
        self.assigned.store(offset + 1, Ordering::Relaxed);
        offset
    }

    /// Releases the offsets assigned to a batch that was not written.
    pub(crate) fn unassign(&self) {
        self.assigned.store(self.next(), Ordering::Relaxed);
    }

    /// Adds the entry of a record whose offset came from [`Queue::assign`]. Returns true when it is the queue's first in
    /// its segment.
    pub(crate) fn push(&self, segment: u64, entry: &Entry, time: i64) -> bool {
        let mut inner = self.inner.write();
        assert!(
            entry.queue_offset == inner.next,
            "offsets of {:?} are not contiguous: {} is appended where {} comes next",
            *self,
            entry.queue_offset,
            inner.next
        );
        self.add_entry(&mut inner, segment, entry, time)
    }

    /// Adds the entry of a scanned or replicated record. Offsets before it may be missing, because their records are
    /// damaged or expired. The caller skips a record whose offset is already used.
    pub(crate) fn push_found(&self, segment: u64, entry: &Entry, time: i64) {
        let mut inner = self.inner.write();
        assert!(
            entry.queue_offset >= inner.next,
            "offsets of {:?} repeat: {} is indexed where {} comes next",
            *self,
            entry.queue_offset,
            inner.next
        );
        self.add_entry(&mut inner, segment, entry, time);
    }

    #[inline(always)]
    fn add_entry(&self, inner: &mut Inner, segment: u64, entry: &Entry, time: i64) -> bool {
        inner.next = entry.queue_offset + 1;
        self.assigned.store(inner.next.max(self.assigned.load(Ordering::Relaxed)), Ordering::Relaxed);

        if let Some(part) = inner.parts.back_mut()
            && part.segment == segment
            && part.first + part.count as u64 == entry.queue_offset
            && let Body::Active(active) = &mut part.body
        {
            active.push(segment, entry);
            part.count += 1;
            part.max_time = part.max_time.max(time);
            return false;
        }

        let mut active = ActiveEntries::default();
        active.push(segment, entry);
        let first = entry.queue_offset;
        inner.parts.push_back(Part {
            segment,
            first,
            count: 1,
            min_time: time,
            max_time: time,
            body: Body::Active(active),
        });
        true
    }

    // ---- Truncation ----

    /// Returns the physical offset of the queue's last record in `segment` that starts before `to`. Searches only
    /// in-memory entries.
    pub(crate) fn last_before(&self, segment: u64, to: u64) -> Option<u64> {
        let inner = self.inner.read();
        inner.parts.iter().rev().take_while(|p| p.segment == segment).find_map(|part| match &part.body {
            Body::Active(active) => {
                let before = active.count_while(|entry| segment + (entry.relative as u64) < to);
                before.checked_sub(1).map(|last| segment + active.get(last).relative as u64)
            }
            Body::Sealed { .. } => None,
        })
    }

    /// Removes the entries at or after `to` in the active segment. `last_time` is the store time of the preceding
    /// record. Returns whether any were removed.
    pub(crate) fn truncate(&self, segment: u64, to: u64, last_time: i64) -> bool {
        let mut inner = self.inner.write();
        let before = inner.next;

        while let Some(mut part) = inner.parts.pop_back_if(|part| part.segment == segment) {
            let Body::Active(active) = &mut part.body else {
                unreachable!("the active segment is indexed in memory")
            };
            let kept = active.count_while(|entry| segment + (entry.relative as u64) < to);
            active.truncate(kept);
            part.count = kept as u32;
            // Later records cannot be older than `last_time`, so times stay ordered.
            part.max_time = part.max_time.min(last_time);
            inner.next = part.first + kept as u64;
            if kept > 0 {
                inner.parts.push_back(part);
                break;
            }
        }

        self.assigned.store(inner.next, Ordering::Relaxed);
        inner.next != before
    }

    /// Moves the entries of `found` into this queue, or empties this queue for `None`. Returns whether the next offset
    /// changed.
    pub(crate) fn replace_with(&self, found: Option<&Queue>) -> bool {
        let found = found.map(|queue| std::mem::take(&mut *queue.inner.write())).unwrap_or_default();
        let before = std::mem::replace(&mut *self.inner.write(), found).next;
        self.assigned.store(self.next(), Ordering::Relaxed);
        self.next() != before
    }

    // ---- sealing, loading, retention ----

    /// Loads a row of an index file when the store is opened. Pass `active` entries to hold them in memory, if their
    /// segment is still being written.
    pub(crate) fn load(&self, segment: u64, row: &Row, file: &Arc<IndexFile>, active: Option<Vec<Entry>>) {
        let mut inner = self.inner.write();
        if row.count > 0 && row.first < inner.next {
            // These offsets belong to an earlier topic with the same name, whose deletion is not known yet. Skip the
            // row, as `index_record` skips such records.
            let topic = &self.topic;
            let id = self.id;
            let next = inner.next;
            return warn!(
                "not loaded: offsets of {topic}/{id} from {} on, where {next} comes next",
                row.first
            );
        }

        inner.next = inner.next.max(row.first + row.count as u64);
        self.assigned.store(inner.next, Ordering::Relaxed);
        if row.count == 0 {
            return;
        }

        let body = match active {
            None => Body::Sealed { file: file.clone(), at: row.at },
            Some(entries) => {
                let mut active = ActiveEntries::default();
                for e in entries {
                    active.push(segment, &e);
                }
                Body::Active(active)
            }
        };
        let Row { first, count, min_time, max_time, .. } = *row;
        inner.parts.push_back(Part { segment, first, count, min_time, max_time, body });
    }

    /// Sets the next offset of a queue that has no entries.
    pub(crate) fn begin_at(&self, offset: u64) {
        let mut inner = self.inner.write();
        inner.next = offset;
        self.assigned.store(offset, Ordering::Relaxed);
    }

    /// Returns this queue's directory row for a segment, with `at` unset. `None` if the queue had no message up to the
    /// segment's end.
    pub(crate) fn seal_row(&self, segment: u64) -> Option<Row> {
        let inner = self.inner.read();
        let mut row: Option<Row> = None;
        let parts = inner.parts.of_segment(segment);
        for part in parts.clone().filter_map(|at| inner.parts.get(at)) {
            row = Some(match row {
                Some(r) if r.first + r.count as u64 == part.first => {
                    Row { count: r.count + part.count, max_time: r.max_time.max(part.max_time), ..r }
                }
                // Only damage leaves a gap between two parts of a segment. The row describes the later part.
                _ => Row {
                    first: part.first,
                    count: part.count,
                    min_time: part.min_time,
                    max_time: part.max_time,
                    at: 0,
                },
            });
        }

        // Offsets may be missing before a later part. A truncation that removes that part must leave no gap.
        let next = || match (
            parts.start.checked_sub(1).and_then(|at| inner.parts.get(at)),
            inner.parts.get(parts.end),
        ) {
            (_, None) => inner.next,
            (Some(earlier), Some(_)) => earlier.first + earlier.count as u64,
            (None, Some(later)) => later.first,
        };
        row.or_else(|| Some(next()).filter(|n| *n > 0).map(|first| Row { first, ..Row::default() }))
    }

    /// Replaces a segment's in-memory entries with a reference to its index file.
    pub(crate) fn on_sealed(&self, segment: u64, row: &Row, file: &Arc<IndexFile>) {
        let mut inner = self.inner.write();
        let parts = inner.parts.of_segment(segment);
        if parts.is_empty() {
            return;
        }

        let body = Body::Sealed { file: file.clone(), at: row.at };
        let Row { first, count, min_time, max_time, .. } = *row;
        inner.parts.replace(parts, Part { segment, first, count, min_time, max_time, body });
    }

    /// Removes the parts of segments that start before `base`.
    pub(crate) fn remove_before(&self, base: u64) {
        let mut inner = self.inner.write();
        while inner.parts.front().is_some_and(|p| p.segment < base) {
            inner.parts.pop_front();
        }
    }

    /// Marks the queue as belonging to a deleted topic, which rejects further appends.
    pub(crate) fn remove(&self) {
        self.removed.store(true, Ordering::Release);
    }

    /// Returns whether the queue's topic was deleted.
    pub fn is_removed(&self) -> bool {
        self.removed.load(Ordering::Acquire)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue(n: u64) -> Queue {
        let q = Queue::new("T".into(), 0, 1, Arc::default());
        for i in 0..n {
            assert_eq!(q.assign(), i);
            let e = Entry {
                queue_offset: i,
                physical: 1000 + i * 10,
                size: 10,
                tags_code: i as i64,
                checksum: None,
            };
            assert_eq!(q.push(1000, &e, i as i64), i == 0);
        }
        q
    }

    #[test]
    fn entries_are_ordered_across_chunks() {
        let q = queue(2500);
        let mut out = Vec::new();
        q.entries(1020, 10, false, &mut out).unwrap();
        let offsets: Vec<_> = out.iter().map(|e| (e.queue_offset, e.physical, e.tags_code)).collect();
        assert_eq!(offsets, (1020..1030).map(|i| (i, 1000 + i * 10, i as i64)).collect::<Vec<_>>());
        out.clear();
        q.entries(2495, 10, false, &mut out).unwrap();
        assert_eq!(out.len(), 5);
        assert_eq!(q.bounds(), (0, 2500));
    }

    #[test]
    fn offsets_of_a_failed_batch_are_reused() {
        let q = queue(3);
        assert_eq!((q.assign(), q.assign()), (3, 4));
        q.unassign();
        assert_eq!(q.assign(), 3);
    }

    #[test]
    fn truncated_queue_continues_at_its_new_end() {
        for kept in [0, 1, 1023, 1024, 1025, 2048, 2499, 2500] {
            let q = queue(2500);
            let to = 1000 + kept * 10;
            assert_eq!(q.last_before(1000, to), kept.checked_sub(1).map(|last| 1000 + last * 10));
            assert_eq!(q.truncate(1000, to, kept as i64 - 1), kept < 2500);
            assert_eq!((q.bounds(), q.assign()), ((0, kept), kept));
            let e = Entry { queue_offset: kept, physical: to, size: 10, tags_code: -1, checksum: None };
            q.push(1000, &e, 2500);
            let mut out = Vec::new();
            q.entries(0, usize::MAX, false, &mut out).unwrap();
            assert_eq!(out.len() as u64, kept + 1);
            assert_eq!(out.last(), Some(&e));
        }
    }

    #[test]
    fn removing_segments_advances_only_the_min_offset() {
        let q = queue(3);
        let e = Entry { queue_offset: 3, physical: 2000, size: 10, tags_code: 0, checksum: None };
        assert!(q.push(2000, &e, 9));
        q.remove_before(2000);
        assert_eq!(q.bounds(), (3, 4));
        q.remove_before(3000);
        assert_eq!(q.bounds(), (4, 4));
    }

    #[test]
    fn seal_row_of_an_idle_queue_has_its_next_offset() {
        let q = queue(3);
        let e = Entry { queue_offset: 3, physical: 3000, size: 10, tags_code: 0, checksum: None };
        q.push(3000, &e, 9);
        let row = q.seal_row(1000).unwrap();
        assert_eq!(row, Row { first: 0, count: 3, min_time: 0, max_time: 2, at: 0 });
        assert_eq!(q.seal_row(2000).unwrap(), Row { first: 3, count: 0, min_time: 0, max_time: 0, at: 0 });
    }

    #[test]
    #[should_panic(expected = "offsets of T/0 are not contiguous: 4 is appended where 3 comes next")]
    fn append_that_skips_an_offset_panics() {
        queue(3).push(
            1000,
            &Entry { queue_offset: 4, physical: 1030, size: 10, tags_code: 0, checksum: None },
            3,
        );
    }

    #[test]
    #[should_panic(expected = "offsets of T/0 repeat: 2 is indexed where 3 comes next")]
    fn indexing_an_offset_twice_panics() {
        queue(3).push_found(
            1000,
            &Entry { queue_offset: 2, physical: 1030, size: 10, tags_code: 0, checksum: None },
            3,
        );
    }

    #[test]
    fn appends_continue_after_a_found_record_that_skips_offsets() {
        let q = queue(3);
        q.push_found(
            1000,
            &Entry { queue_offset: 7, physical: 1030, size: 10, tags_code: 0, checksum: None },
            3,
        );
        assert_eq!((q.gaps().pop(), q.assign()), (Some(3..7), 8));
    }
}
