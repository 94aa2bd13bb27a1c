//! Tracks ranges of the commit log that do not match their checksums, and repairs them with another replica's bytes.
//! The caller fetches those bytes.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use protocol::names;
use tokio::sync::Notify;
use tracing::warn;

use crate::checksums::{BLOCK, Checksum};
use crate::index::queue::{Entry, Queue};
use crate::log::error::ReadError;
use crate::segment::Segment;
use crate::store::Store;

/// Maximum number of tracked damaged ranges. Further ranges are detected again after these are repaired.
const MAX_RANGES: usize = 4096;
/// How long a read of damaged data waits for the first repair attempt.
const MAX_REPAIR_WAIT: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct Damage {
    state: Mutex<State>,
    changed: Condvar,
    found: Notify,
    has_repairer: AtomicBool,
    repaired_bytes: AtomicU64,
    /// The end of the last range that was read without checksums.
    pub unverified_end: AtomicU64,
}

#[derive(Default)]
struct State {
    damaged: Ranges,
    /// Damaged ranges for which a repair attempt found no intact copy.
    failed: Ranges,
}

/// Messages of one queue that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unreadable {
    /// Topic name.
    pub topic: Arc<str>,
    /// Queue id.
    pub queue: u32,
    /// Queue offsets.
    pub offsets: Range<u64>,
}

impl Store {
    /// Returns the known damaged ranges, in order. Each starts at a block boundary and lies within one segment.
    pub fn damaged(&self) -> Vec<Range<u64>> {
        let log = self.begin()..self.written();
        let mut state = self.damage.state.lock();
        for outside in [0..log.start, log.end..u64::MAX] {
            state.damaged.remove(&outside);
            state.failed.remove(&outside);
        }
        let ranges: Vec<_> = state.damaged.iter().collect();
        drop(state);

        let by_segment = |range: Range<u64>| {
            let segments = self.segments_of(&range).into_iter();
            segments.map(move |segment| range.start.max(segment.base)..range.end.min(segment.end()))
        };
        ranges.into_iter().flat_map(by_segment).collect()
    }

    /// Returns the damaged ranges for which a repair attempt has failed.
    pub fn damaged_without_copy(&self) -> Vec<Range<u64>> {
        let mut damaged = self.damaged();
        let state = self.damage.state.lock();
        damaged.retain(|range| state.failed.overlaps(range));
        damaged
    }

    /// Returns whether any range is known to be damaged.
    pub fn is_damaged(&self) -> bool {
        !self.damaged().is_empty()
    }

    /// Resolves when damage was found since the last call. From the first call on, reads wait for a repair.
    pub async fn damage_found(&self) {
        self.damage.has_repairer.store(true, Ordering::Relaxed);
        self.damage.found.notified().await;
    }

    /// Returns the bytes that were repaired since the store was opened.
    pub fn repaired_bytes(&self) -> u64 {
        self.damage.repaired_bytes.load(Ordering::Relaxed)
    }

    /// Reads the longest prefix of `range` that checksums prove intact, for the repair of another replica. Blocks on
    /// disk I/O.
    ///
    /// # Errors
    /// Disk errors.
    pub fn read_verified(&self, range: Range<u64>) -> io::Result<Vec<u8>> {
        self.retry_if_truncated(|| {
            let Ok(segment) = self.segment_of(range.start) else { return Ok(Vec::new()) };
            let end = range.end.min(segment.end()).min(self.written()).max(range.start);
            let mut bytes = Vec::new();
            let span = segment.read_blocks(range.start..end, true, &mut bytes)?;
            span.damaged.iter().for_each(|blocks| self.record_damage(blocks));

            let intact = span.damaged.first().map_or(end, |blocks| blocks.start).min(span.covered);
            bytes.drain(..span.skip);
            bytes.truncate((intact.clamp(range.start, end) - range.start) as usize);
            Ok(bytes)
        })
    }

    /// Repairs a range returned by [`Store::damaged`]. `copy` holds another replica's verified bytes from the start of
    /// the range. Blocks that it does not restore stay damaged. An empty `copy` only verifies the range again. Durable
    /// on return.
    ///
    /// # Errors
    /// Disk errors.
    pub fn repair(&self, range: Range<u64>, copy: &[u8]) -> io::Result<()> {
        let _no_truncation = self.maintenance.lock();
        let Ok(segment) = self.segment_of(range.start) else { return Ok(()) };
        let end = range.end.min(segment.end()).min(self.written());

        let mut intact = Vec::new();
        let mut rewritten = 0;
        let mut sums = Vec::new();
        for at in (range.start..end).step_by(BLOCK as usize) {
            let copy = copy.get((at - range.start) as usize..).unwrap_or_default();
            let Some(block) = self.decide_block(&segment, at, copy)? else { continue };
            if block.differs {
                segment.file.write_at(&block.bytes, at - segment.base)?;
                rewritten += block.bytes.len() as u64;
            }
            sums.extend(block.is_new_sum.then(|| ((at - segment.base) / BLOCK, Checksum::of(&block.bytes))));
            intact.push(at..(at + BLOCK).min(segment.end()));
        }

        if rewritten > 0 || !sums.is_empty() {
            if segment.file.len()? < segment.size {
                segment.file.set_len(segment.size)?;
            }
            let stop = |e: &io::Error| self.fail(format!("sync segment {:020}: {e}", segment.base));
            segment.file.sync().inspect_err(stop)?;
            sums.into_iter().try_for_each(|(number, sum)| segment.checksums.replace(number, &[sum]))?;
            // A read in progress may have damaged bytes that had no checksum.
            self.truncations.fetch_add(1, Ordering::AcqRel);
            self.damage.repaired_bytes.fetch_add(rewritten, Ordering::Relaxed);
        }

        let mut state = self.damage.state.lock();
        for block in &intact {
            state.damaged.remove(block);
            state.failed.remove(block);
        }
        self.damage.changed.notify_all();
        Ok(())
    }

    /// Records that no intact copy of `ranges` was found, so that reads fail immediately instead of waiting.
    pub fn record_failed_repair(&self, ranges: &[Range<u64>]) {
        let mut state = self.damage.state.lock();
        ranges.iter().for_each(|range| state.failed.insert(range));
        self.damage.changed.notify_all();
    }

    /// Returns at most `max` ranges of messages that cannot be read. Blocks on disk I/O.
    pub fn unreadable(&self, max: usize) -> Vec<Unreadable> {
        let damaged = self.damaged();
        let has_holes = self.first_hole().is_some();

        let mut found = Vec::new();
        for queue in self.queues.sorted() {
            let mut offsets = Ranges::default();
            damaged.iter().for_each(|range| offsets.insert(&self.unreadable_in(&queue, range)));
            queue.gaps().iter().filter(|_| has_holes).for_each(|gap| offsets.insert(gap));
            let run = |offsets| Unreadable { topic: queue.topic.clone(), queue: queue.id, offsets };
            found.extend(offsets.iter().map(run).take(max - found.len()));
            if found.len() == max {
                break;
            }
        }
        found
    }

    /// Returns the offsets from a queue's first to its last record that a damaged range makes unreadable. The first and the
    /// last block of the range can also hold intact records.
    fn unreadable_in(&self, queue: &Queue, range: &Range<u64>) -> Range<u64> {
        let mut offsets = queue.offsets_in(range);
        // The broker's index of timers has no record checksums.
        if &*queue.topic == names::TIMER_TOPIC {
            return offsets;
        }

        let is_intact = |offset| {
            let mut found = Vec::new();
            queue.entries(offset, 1, true, &mut found).is_ok()
                && found
                    .iter()
                    .any(|entry| entry.queue_offset == offset && self.intact_record(entry).is_some())
        };
        while !offsets.is_empty() && is_intact(offsets.start) {
            offsets.start += 1;
        }
        while !offsets.is_empty() && is_intact(offsets.end - 1) {
            offsets.end -= 1;
        }
        offsets
    }

    /// Discards the checksums of a record's blocks if the record's own checksum shows that they were computed over damage,
    /// as the scrub does after their file was lost. A repair would otherwise keep those bytes. Returns whether it did.
    pub(crate) fn discard_refuted_checksums(&self, entry: &Entry, record: &[u8]) -> Result<bool, ReadError> {
        if entry.checksum.is_none() {
            return Ok(false);
        }
        let _no_truncation = self.maintenance.lock();
        if self.entry_of(record) != Some(*entry) || self.intact_record(entry).is_some() {
            return Ok(false);
        }

        let segment = self.segment_of(entry.physical)?;
        let first = (entry.physical - segment.base) / BLOCK;
        let count = (entry.end() - segment.base).div_ceil(BLOCK) - first;
        if let Err(e) = segment.checksums.replace(first, &vec![Checksum::default(); count as usize]) {
            warn!(at = entry.physical, "discard the block checksums of a damaged record: {e}");
        }
        Ok(true)
    }

    pub(crate) fn record_damage(&self, range: &Range<u64>) {
        let mut state = self.damage.state.lock();
        if state.damaged.0.len() < MAX_RANGES && !state.damaged.contains(range) {
            warn!(from = range.start, to = range.end, "a range of the commit log is damaged");
            state.damaged.insert(range);
            self.damage.found.notify_one();
        }
    }

    /// Runs `read`, and retries if the log was truncated meanwhile or if the damage that it hit has been repaired.
    pub(crate) fn read_repaired<T>(
        &self,
        wait: bool,
        mut read: impl FnMut() -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let mut deadline = None;
        loop {
            let range = match self.retry_if_truncated(&mut read) {
                Err(ReadError::Damaged { range }) => range,
                other => return other,
            };
            if !wait {
                return Err(ReadError::WouldBlock);
            }

            self.record_damage(&range);
            if !self
                .wait_for_repair(&range, *deadline.get_or_insert_with(|| Instant::now() + MAX_REPAIR_WAIT))
            {
                return Err(ReadError::Damaged { range });
            }
        }
    }

    fn wait_for_repair(&self, range: &Range<u64>, deadline: Instant) -> bool {
        let mut state = self.damage.state.lock();
        while self.damage.has_repairer.load(Ordering::Relaxed) && !state.failed.overlaps(range) {
            if Instant::now() >= deadline {
                return false;
            }
            if !state.damaged.overlaps(range) {
                return true;
            }
            self.damage.changed.wait_until(&mut state, deadline);
        }
        false
    }

    /// Determines the correct content of the block at physical offset `at`; `None` if it is unknown.
    fn decide_block(&self, segment: &Segment, at: u64, copy: &[u8]) -> io::Result<Option<Block>> {
        let number = (at - segment.base) / BLOCK;
        let sum = segment.checksums.sums(number..number + 1, true)?[0];
        let len = match sum.len {
            0 => (segment.end().min(self.written()) - at).min(BLOCK) as usize,
            len => len.into(),
        };

        let mut own = vec![0; len];
        // Rewriting a sector that cannot be read lets the device replace it.
        let is_readable = segment.file.read_at(&mut own, at - segment.base).is_ok_and(|read| read == len);

        // The last block may have grown since the copy was requested.
        let mut bytes = own.clone();
        bytes[..copy.len().min(len)].copy_from_slice(&copy[..copy.len().min(len)]);
        let differs = !is_readable || bytes != own;

        Ok(if sum.len > 0 && is_readable && sum.matches(&own) {
            Some(Block { bytes: own, differs: false, is_new_sum: false })
        } else if sum.len > 0 && sum.matches(&bytes) {
            Some(Block { bytes, differs, is_new_sum: false })
        } else {
            // If both replicas agree, the checksum is stale: a release without checksums rewrote the block.
            (copy.len() >= len && (sum.len == 0 || !differs)).then_some(Block {
                bytes,
                differs,
                is_new_sum: true,
            })
        })
    }
}

struct Block {
    bytes: Vec<u8>,
    /// The file's content differs from `bytes` or is unreadable.
    differs: bool,
    is_new_sum: bool,
}

/// Disjoint, non-adjacent ranges, stored as a map from start to end.
#[derive(Default)]
struct Ranges(BTreeMap<u64, u64>);

impl Ranges {
    fn iter(&self) -> impl Iterator<Item = Range<u64>> {
        self.0.iter().map(|(start, end)| *start..*end)
    }

    fn contains(&self, range: &Range<u64>) -> bool {
        self.0.range(..=range.start).next_back().is_some_and(|(_, end)| *end >= range.end)
    }

    fn overlaps(&self, range: &Range<u64>) -> bool {
        self.0.range(..range.end).next_back().is_some_and(|(_, end)| *end > range.start)
    }

    fn insert(&mut self, range: &Range<u64>) {
        if range.is_empty() {
            return;
        }

        let mut merged = range.clone();
        while let Some((&start, &end)) = self.0.range(..=merged.end).next_back()
            && end >= merged.start
        {
            self.0.remove(&start);
            merged = start.min(merged.start)..end.max(merged.end);
        }
        self.0.insert(merged.start, merged.end);
    }

    fn remove(&mut self, range: &Range<u64>) {
        while let Some((&start, &end)) = self.0.range(..range.end).next_back()
            && end > range.start
        {
            self.0.remove(&start);
            self.0.extend(
                [(start, range.start), (range.end, end)].into_iter().filter(|(start, end)| start < end),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_merge_and_split() {
        let mut ranges = Ranges::default();
        [10..20, 30..40, 20..25, 50..60, 35..55, 7..7].iter().for_each(|range| ranges.insert(range));
        assert_eq!(ranges.iter().collect::<Vec<_>>(), [10..25, 30..60]);
        [20..35, 40..45].iter().for_each(|range| ranges.remove(range));
        assert_eq!(ranges.iter().collect::<Vec<_>>(), [10..20, 35..40, 45..60]);
        assert!(ranges.contains(&(45..60)) && !ranges.contains(&(35..46)));
        assert!(ranges.overlaps(&(19..30)) && !ranges.overlaps(&(20..35)));
    }
}
