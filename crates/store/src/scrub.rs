//! Background scrub: verifies the log and its index files in small steps, newest segment first, so that damage is
//! repaired before a second replica is damaged too. Also computes the checksums that files of older releases lack.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tracing::debug;

use crate::checksums::{BLOCK, CHUNK, SCRUB_STEP};
use crate::disk::eviction::Eviction;
use crate::index::keys::Keys;
use crate::scan::{scan_until, skip_damage};
use crate::segment::Segment;
use crate::store::Store;

/// Progress of one scrub pass over the store.
#[derive(Debug, Default)]
pub struct Scrub {
    /// Base of the segment; `None` before the first step.
    base: Option<u64>,
    /// Physical offset of the next record.
    next: u64,
    /// Start of the intact records whose blocks may still lack checksums.
    intact_from: u64,
    /// Position in the segment's index file.
    index_at: u64,
    truncations: u64,
    log_eviction: Eviction,
    index_eviction: Eviction,
}

impl Store {
    /// Runs the next step of a pass and returns the number of bytes read, or `None` when the pass is complete. Damage
    /// is reported through [`Store::damaged`]. Blocks on disk I/O.
    ///
    /// # Errors
    /// Disk errors. The next step continues after the failed one.
    pub fn scrub(&self, pass: &mut Scrub) -> io::Result<Option<u64>> {
        if pass.base.is_none() {
            pass.begin(self.written(), self);
            self.restore_files()?;
        }

        // A truncation could change the bytes between reading them and writing their checksums.
        let _no_truncation = self.maintenance.lock();
        let found = self.segments.read().iter().rev().find(|s| Some(s.base) <= pass.base).cloned();
        let Some(segment) = found else { return Ok(None) };
        if Some(segment.base) != pass.base || pass.truncations != self.truncations.load(Ordering::Acquire) {
            pass.begin(segment.base, self);
        }

        let from = pass.next;
        let end = segment.end().min(self.flushed_offset());
        let bytes = if from < end {
            pass.log_eviction.before_read(&*segment.file, from - segment.base, end - segment.base);
            self.scrub_records(&segment, pass, end).inspect_err(|_| {
                self.record_damage(&segment.blocks_of(from..end.min(from + SCRUB_STEP)));
                pass.next = u64::MAX;
            })?;
            pass.log_eviction.after_read(&*segment.file, pass.next - segment.base);
            pass.next - from
        } else {
            pass.next = u64::MAX;
            let index = self.keys.read().get(&segment.base).cloned();
            let bytes = match index {
                Some(Keys::Sealed(file)) => {
                    file.scrub(&*self.disk, &self.index_dir, pass.index_at, &mut pass.index_eviction)
                }
                _ => 0,
            };

            pass.index_at += bytes;
            if bytes == 0 {
                let Some(older) = segment.base.checked_sub(1) else { return Ok(None) };
                pass.base = Some(older);
            }
            bytes
        };

        self.scrubbed_bytes.fetch_add(bytes, Ordering::Relaxed);
        Ok(Some(bytes))
    }

    /// Returns the bytes that the scrub has read since the store was opened.
    pub fn scrubbed_bytes(&self) -> u64 {
        self.scrubbed_bytes.load(Ordering::Relaxed)
    }

    /// Returns whether a read has found a damaged index file.
    pub(crate) fn has_damaged_index(&self) -> bool {
        self.keys.read().values().any(|keys| matches!(keys, Keys::Sealed(file) if file.is_damaged()))
    }

    /// Records the blocks of a range that do not match their checksums as damaged.
    pub(crate) fn verify(&self, segment: &Segment, range: Range<u64>) -> io::Result<()> {
        let mut bytes = Vec::new();
        for at in range.clone().step_by(CHUNK as usize) {
            bytes.clear();
            let span = segment.read_blocks(at..range.end.min(at + CHUNK), true, &mut bytes)?;
            span.damaged.iter().for_each(|blocks| self.record_damage(blocks));
        }
        Ok(())
    }

    fn scrub_records(&self, segment: &Arc<Segment>, pass: &mut Scrub, end: u64) -> io::Result<()> {
        let until = end.min(pass.next + SCRUB_STEP);
        let reached = scan_until(segment, pass.next, until, |_| ())?;
        pass.next = if reached.is_full { end } else { reached.end.min(end) };
        if reached.is_full {
            self.verify(segment, reached.end.min(end)..end)?;
        }

        // Only whole blocks: appends maintain the checksum of the log's last block.
        let whole = if pass.next == segment.end() {
            segment.size
        } else {
            (pass.next - segment.base) / BLOCK * BLOCK
        };
        // A failure, such as on a full disk, does not mean that the log is damaged. The next pass retries.
        if segment.checksums.has_file()
            && let Err(e) = segment.checksums.backfill(&*segment.file, pass.intact_from - segment.base..whole)
        {
            debug!(base = segment.base, "write missing checksums: {e}");
        }
        pass.intact_from = pass.intact_from.max(segment.base + whole);

        if pass.next < until {
            let (next, damaged) = skip_damage(segment, pass.next, end)?;
            damaged.iter().for_each(|blocks| self.record_damage(blocks));
            pass.next = next.unwrap_or(end);
            pass.intact_from = pass.next;
        }
        Ok(())
    }
}

impl Scrub {
    fn begin(&mut self, base: u64, store: &Store) {
        let truncations = store.truncations.load(Ordering::Acquire);
        *self = Scrub { base: Some(base), next: base, intact_from: base, truncations, ..Scrub::default() };
    }
}
