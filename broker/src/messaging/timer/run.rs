//! Sorted runs. A run is a fixed range of offsets of the timer queue, sorted by time, in the file
//! `timers/<first>-<end>.run`. Runs are derived from the queue and never synced: one that is missing, damaged or from
//! another log is rewritten.
//!
//! | Bytes of a block | Content, big-endian |
//! |---|---|
//! | 4 | CRC-32 of the range's last record, the block's number and the rest of the block |
//! | 4 | timers in the file |
//! | 146 × 28 | index code (8), physical offset (8), queue offset (8), size (4); zeros after the last |

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::path::PathBuf;

use bytes::{Buf, BufMut};
use store::Store;
use store::disk::Create;

use super::queue::{Timer, TimerQueue};

const BLOCK: usize = 4096;
const PER_BLOCK: usize = 146;

/// A sorted run. Its file is open only while a block is read, because there may be thousands.
pub struct Run {
    path: PathBuf,
    /// CRC-32 of the range's last record. After a truncation the record differs, which invalidates every block.
    fingerprint: u32,
    /// Physical offset of the range's last record.
    pub last_physical: u64,
    len: usize,
}

impl Run {
    /// Opens and validates the run of a range that the queue has filled.
    pub fn open(queue: &TimerQueue, offsets: &Range<u64>) -> io::Result<Run> {
        let mut run = Run::of(queue, offsets)?;
        run.len = (&run.read_checked(&queue.store, 0)?[4..]).get_u32() as usize;
        // After a reset, the log may start earlier than when the run was written.
        let expected = offsets.end.saturating_sub(offsets.start.max(queue.offsets().start));
        if (run.len as u64) < expected { Err(run.damaged()) } else { Ok(run) }
    }

    /// Sorts a range of the queue and writes its run file.
    pub fn write(queue: &TimerQueue, offsets: &Range<u64>) -> io::Result<Run> {
        // Take the fingerprint first, so that a concurrent truncation invalidates the file.
        let mut run = Run::of(queue, offsets)?;
        let mut timers = queue.read(offsets.clone())?;
        timers.sort_unstable();
        run.len = timers.len();

        let disk = queue.store.disk();
        disk.create_dir_all(&queue.store.timers_dir())?;
        let file = disk.open(&run.path, Create::Fresh)?;
        for (number, timers) in timers.chunks(PER_BLOCK).enumerate() {
            let written = file.write_at(&run.encode(number, timers), (number * BLOCK) as u64);
            written.inspect_err(|_| run.discard(&queue.store))?;
        }
        Ok(run)
    }

    fn of(queue: &TimerQueue, offsets: &Range<u64>) -> io::Result<Run> {
        let last = queue.read(offsets.end - 1..offsets.end)?.pop();
        let last = last.ok_or_else(|| io::Error::other(format!("no timer at offset {}", offsets.end - 1)))?;
        let mut bytes = Vec::new();
        queue.records(&[last], &mut bytes)?;
        let path = queue.store.timers_dir().join(name(offsets));
        Ok(Run { path, fingerprint: crc32fast::hash(&bytes), last_physical: last.physical, len: 0 })
    }

    pub fn blocks(&self) -> usize {
        self.len.div_ceil(PER_BLOCK)
    }

    /// Returns the timers of a block. Deletes the file on error, so that the next attempt rewrites it.
    pub fn block(&self, store: &Store, number: usize) -> io::Result<Vec<Timer>> {
        let block = self.read_checked(store, number).inspect_err(|_| self.discard(store))?;
        let mut rest = &block[8..];
        let decode = |_| Timer {
            code: rest.get_i64(),
            physical: rest.get_u64(),
            queue_offset: rest.get_u64(),
            size: rest.get_u32(),
        };
        Ok((0..PER_BLOCK.min(self.len - number * PER_BLOCK)).map(decode).collect())
    }

    /// Returns the first block with a timer that is not `is_before`.
    pub fn seek(&self, store: &Store, is_before: impl Fn(&Timer) -> bool) -> io::Result<usize> {
        let mut low = 0;
        let mut high = self.blocks();
        while low < high {
            let middle = low.midpoint(high);
            if self.block(store, middle)?.last().is_some_and(&is_before) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        Ok(low)
    }

    fn encode(&self, number: usize, timers: &[Timer]) -> [u8; BLOCK] {
        let mut block = [0; BLOCK];
        let mut rest = &mut block[4..];
        rest.put_u32(self.len as u32);
        for timer in timers {
            rest.put_i64(timer.code);
            rest.put_u64(timer.physical);
            rest.put_u64(timer.queue_offset);
            rest.put_u32(timer.size);
        }

        let checksum = self.checksum(number, &block);
        block[..4].copy_from_slice(&checksum);
        block
    }

    fn read_checked(&self, store: &Store, number: usize) -> io::Result<[u8; BLOCK]> {
        let mut block = [0; BLOCK];
        store.disk().open(&self.path, Create::No)?.read_at(&mut block, (number * BLOCK) as u64)?;
        if block[..4] == self.checksum(number, &block) { Ok(block) } else { Err(self.damaged()) }
    }

    fn checksum(&self, number: usize, block: &[u8; BLOCK]) -> [u8; 4] {
        let mut crc = crc32fast::Hasher::new_with_initial(self.fingerprint);
        crc.update(&(number as u32).to_be_bytes());
        crc.update(&block[4..]);
        crc.finalize().to_be_bytes()
    }

    fn damaged(&self) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, format!("{} does not match the log", self.path.display()))
    }

    fn discard(&self, store: &Store) {
        // If the removal fails, the file is detected as invalid again.
        let _ = store.disk().remove(&self.path);
    }
}

/// Removes the files that are not runs of `span` offsets of the queue, and writes one that is missing. Returns whether
/// it wrote one.
pub fn maintain(queue: &TimerQueue, span: u64) -> io::Result<bool> {
    let disk = queue.store.disk();
    let dir = queue.store.timers_dir();
    let offsets = queue.offsets();

    let mut others: BTreeSet<String> = store::disk::list_if_exists(disk, &dir)?.into_iter().collect();
    let wanted = (offsets.start / span..offsets.end / span).map(|number| number * span..(number + 1) * span);
    let missing: Vec<_> = wanted.filter(|offsets| !others.remove(&name(offsets))).collect();

    others.iter().try_for_each(|name| disk.remove(&dir.join(name)))?;
    missing.last().map_or(Ok(false), |offsets| Run::write(queue, offsets).map(|_| true))
}

fn name(offsets: &Range<u64>) -> String {
    format!("{:020}-{:020}.run", offsets.start, offsets.end)
}
