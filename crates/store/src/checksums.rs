//! Block checksums of a file, kept in a second file so that the format of the first stays RocketMQ's.
//!
//! `checksums/<base>.log` belongs to a segment and `checksums/<base>.idx` to its index file. Entry n describes block n:
//!
//! | Bytes | Content, big-endian |
//! |---|---|
//! | 4 | CRC-32C of the block's first `length` bytes |
//! | 2 | `length`, 1 to 4,096 |
//! | 2 | low half of the CRC-32C of the file's seed (8), n (8) and the six bytes before |
//!
//! An entry is written only after the bytes that it describes are durable. A mismatch is therefore damage, never a torn
//! write, and the last entry gives the length that the file once had. A missing or invalid entry means that the block
//! is unverified.
//!
//! The file of an index continues with the entries of `index/checked.rs`.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tracing::warn;

use crate::crc32c;
use crate::disk::{Create, Disk, File, is_bad_sector};

/// Bytes that the background scrub reads per step. Sends on the same CPU wait for a step, so it must take much less
/// time than a send.
pub(crate) const SCRUB_STEP: u64 = 64 << 10;

/// Bytes that one checksum covers.
pub(crate) const BLOCK: u64 = 4096;
const ENTRY_LEN: usize = 8;
/// Read size for processing long ranges.
pub(crate) const CHUNK: u64 = 256 << 10;

/// Returns the checksum directory, given the segment or index directory next to it.
pub(crate) fn dir(sibling: &Path) -> PathBuf {
    sibling.with_file_name("checksums")
}

/// Returns the path of the checksums of a segment, given the directory of the segments.
pub(crate) fn segment_path(log_dir: &Path, base: u64) -> PathBuf {
    dir(log_dir).join(format!("{base:020}.log"))
}

/// Returns the path of the checksums of an index file, given the directory of the index files.
pub(crate) fn index_path(index_dir: &Path, base: u64) -> PathBuf {
    dir(index_dir).join(format!("{base:020}.idx"))
}

/// The checksum of the first `len` bytes of a block; unknown if `len` is 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Checksum {
    crc: u32,
    pub len: u16,
}

impl Checksum {
    pub fn of(bytes: &[u8]) -> Checksum {
        Checksum { crc: crc32c::append(0, bytes), len: bytes.len() as u16 }
    }

    pub fn matches(self, block: &[u8]) -> bool {
        block.get(..self.len.into()).is_some_and(|bytes| crc32c::append(0, bytes) == self.crc)
    }

    fn encode(self, seed: u64, number: u64) -> [u8; ENTRY_LEN] {
        let fields = u64::from(self.crc) << 32 | u64::from(self.len) << 16;
        let words = [seed, number, fields].map(u64::to_be_bytes);
        (fields | u64::from(crc32c::append(0, &words.as_flattened()[..22]) as u16)).to_be_bytes()
    }

    fn decode(entry: [u8; ENTRY_LEN], seed: u64, number: u64) -> Checksum {
        let word = u64::from_be_bytes(entry);
        let sum = Checksum { crc: (word >> 32) as u32, len: (word >> 16) as u16 };
        let is_valid = (1..=BLOCK).contains(&sum.len.into()) && sum.encode(seed, number) == entry;
        if is_valid { sum } else { Checksum::default() }
    }
}

/// The checksums of one file. Positions are relative to that file.
pub(crate) struct Checksums {
    /// `None` if the file is missing and could not be created. New checksums then stay in memory.
    file: Option<Arc<dyn File>>,
    /// Binds the entries to one file, so that another file's entries decode as unknown instead of as mismatches.
    seed: u64,
    entries: AtomicU64,
    recent: Mutex<Recent>,
    /// Held while entries are written, so that an older one never replaces a newer one.
    writing: Mutex<()>,
}

/// Checksums from block `first` on, which may not be in the file yet. The last one is always retained, because appends
/// extend it.
#[derive(Clone, Default)]
struct Recent {
    first: u64,
    sums: Vec<Checksum>,
}

/// Result of [`Checksums::read`].
pub(crate) struct Span {
    /// Bytes that precede the requested range in the output, due to block alignment.
    pub skip: usize,
    /// Position after the last byte read. Less than requested if the file ends early.
    pub end: u64,
    /// The blocks that cannot be read or do not match their checksums, in order.
    pub damaged: Vec<Range<u64>>,
    /// Position up to which checksums cover the range without a gap.
    pub covered: u64,
}

impl Checksums {
    /// Opens the checksum file. Failing to create it is an error only with [`Create::Fresh`]; otherwise the blocks stay
    /// unverified.
    pub fn open(disk: &dyn Disk, path: &Path, seed: u64, create: Create) -> io::Result<Checksums> {
        // The directory is missing in a store of an older release, and cannot be created while the disk is full.
        let create_file =
            || disk.create_dir_all(path.parent().unwrap_or(path)).and_then(|()| disk.open(path, create));
        let file = match disk.open(path, Create::No) {
            Ok(file) if create != Create::Fresh => Some(file),
            _ if create == Create::No => None,
            _ if create == Create::Fresh => Some(create_file()?),
            _ => create_file().inspect_err(|e| warn!("create {}: {e}", path.display())).ok(),
        };

        let entries = file.as_ref().map_or(Ok(0), |file| file.len())? / ENTRY_LEN as u64;
        Ok(Checksums {
            file,
            seed,
            entries: entries.into(),
            recent: Mutex::default(),
            writing: Mutex::default(),
        })
    }

    /// Returns whether the checksums are backed by a file.
    pub fn has_file(&self) -> bool {
        self.file.is_some()
    }

    /// Returns the file, and the position after the entries for a data file that always has `len` bytes.
    pub fn space_after(&self, len: u64) -> Option<(Arc<dyn File>, u64)> {
        Some((self.file.clone()?, len.div_ceil(BLOCK) * ENTRY_LEN as u64))
    }

    /// Starts reading the checksums of a range of the data file from the disk.
    pub fn prefetch(&self, range: Range<u64>) {
        let first = range.start / BLOCK;
        if let Some(file) = &self.file {
            file.prefetch(first * ENTRY_LEN as u64, (range.end.div_ceil(BLOCK) - first) * ENTRY_LEN as u64);
        }
    }

    /// Returns the position up to which the data file is known to have been durable.
    pub fn durable_end(&self) -> io::Result<u64> {
        let mut end = self.entries.load(Ordering::Acquire);
        while end > 0 {
            let start = end.saturating_sub(CHUNK / BLOCK);
            let sums = self.stored(start..end, true)?;
            if let Some(last) = sums.iter().rposition(|sum| sum.len > 0) {
                return Ok((start + last as u64) * BLOCK + u64::from(sums[last].len));
            }
            end = start;
        }
        Ok(0)
    }

    /// Extends the checksums over bytes that were just appended to the data file.
    pub fn append(&self, mut bytes: &[u8]) {
        let sums = &mut self.recent.lock().sums;
        if let Some(last) = sums.last_mut() {
            let part;
            (part, bytes) = bytes.split_at(bytes.len().min(BLOCK as usize - usize::from(last.len)));
            *last = Checksum { crc: crc32c::append(last.crc, part), len: last.len + part.len() as u16 };
        }

        let (blocks, rest) = bytes.as_chunks();
        crc32c::checksum_blocks(blocks).for_each(|crc| sums.push(Checksum { crc, len: BLOCK as u16 }));
        sums.extend((!rest.is_empty()).then(|| Checksum::of(rest)));
    }

    /// Prepares for appends at the end of `trusted`. Computes missing checksums for that range from `data`.
    pub fn resume(&self, data: &dyn File, trusted: Range<u64>) -> io::Result<()> {
        let first = self.durable_end()?.clamp(trusted.start, trusted.end) / BLOCK;
        let mut sums = self.stored(first..first + 1, true)?;
        sums.retain(|sum| sum.len > 0 && first * BLOCK + u64::from(sum.len) <= trusted.end);
        let mut at = first * BLOCK + sums.first().map_or(0, |sum| u64::from(sum.len));
        *self.recent.lock() = Recent { first, sums };

        while at < trusted.end {
            let mut bytes = vec![0; (trusted.end - at).min(CHUNK) as usize];
            data.read_at(&mut bytes, at)?;
            self.append(&bytes);
            at += bytes.len() as u64;
        }
        Ok(())
    }

    /// Runs `sync`, which makes the data durable, then writes the checksums of what was appended before it.
    pub fn store_after(&self, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let _guard = self.writing.lock();
        let Recent { first, sums } = self.recent.lock().clone();
        sync()?;

        // After a failed write the checksums stay in memory, and the next sync writes them.
        if sums.is_empty() || self.write(first, &sums).is_err() {
            return Ok(());
        }

        let mut recent = self.recent.lock();
        recent.sums.drain(..sums.len() - 1);
        recent.first += sums.len() as u64 - 1;
        if recent.sums.capacity() > 1024 {
            recent.sums.shrink_to_fit();
        }
        Ok(())
    }

    /// Makes the entries that were written durable.
    pub fn sync(&self) -> io::Result<()> {
        self.file.as_ref().map_or(Ok(()), |file| file.sync())
    }

    /// Durably removes the checksums from position `to` on. Call before truncating `data`.
    pub fn truncate(&self, data: &dyn File, to: u64) -> io::Result<()> {
        let _guard = self.writing.lock();
        let number = to / BLOCK;
        let mut partial_block = vec![0; (to % BLOCK) as usize];
        data.read_at(&mut partial_block, number * BLOCK)?;

        if let Some(file) = self.file.as_ref().filter(|_| self.entries.load(Ordering::Acquire) > number) {
            self.entries.store(number, Ordering::Release);
            file.set_len(number * ENTRY_LEN as u64)?;
        }
        // Sync even if the file is already short: an earlier attempt may have failed at this point.
        self.sync()?;

        let mut recent = self.recent.lock();
        if !(recent.first..=recent.first + recent.sums.len() as u64).contains(&number) {
            *recent = Recent { first: number, sums: Vec::new() };
        }
        let whole = (number - recent.first) as usize;
        recent.sums.truncate(whole);
        recent.sums.push(Checksum::of(&partial_block));
        Ok(())
    }

    /// Replaces the checksums of durable blocks, starting at block `first`.
    pub fn replace(&self, first: u64, sums: &[Checksum]) -> io::Result<()> {
        let _guard = self.writing.lock();
        self.write(first, sums)?;

        let mut recent = self.recent.lock();
        for (number, sum) in (first..).zip(sums) {
            let known = number.checked_sub(recent.first).and_then(|at| recent.sums.get_mut(at as usize));
            if let Some(known) = known.filter(|known| known.len == sum.len) {
                *known = *sum;
            }
        }
        Ok(())
    }

    /// Returns the checksums of a range of blocks.
    pub fn sums(&self, blocks: Range<u64>, wait: bool) -> io::Result<Vec<Checksum>> {
        let recent = self.recent.lock();
        let first = if recent.sums.is_empty() { blocks.end } else { recent.first };
        let first = first.clamp(blocks.start, blocks.end);
        let sum = |number: u64| recent.sums.get((number - recent.first) as usize).copied();
        let newer: Vec<_> = (first..blocks.end).map(|n| sum(n).unwrap_or_default()).collect();
        drop(recent);

        let mut sums = self.stored(blocks.start..first, wait)?;
        sums.extend(newer);
        Ok(sums)
    }

    /// Appends the blocks of `data` that overlap `range` to `out` and verifies them. Bytes past the end of the file
    /// read as zeros.
    pub fn read(
        &self,
        data: &dyn File,
        range: Range<u64>,
        wait: bool,
        out: &mut Vec<u8>,
    ) -> io::Result<Span> {
        let blocks = range.start / BLOCK..range.end.div_ceil(BLOCK);
        // Load the checksums before the data, so that the data includes everything they cover.
        let sums = self.sums(blocks.clone(), wait)?;
        let start = blocks.start * BLOCK;
        let end = sums.last().map_or(0, |last| (blocks.end - 1) * BLOCK + u64::from(last.len)).max(range.end);

        let begin = out.len();
        out.resize(begin + (end - start) as usize, 0);
        let buffer = &mut out[begin..];
        let mut unreadable = Vec::new();
        let read = match data.read(buffer, start, wait) {
            Err(e) if is_bad_sector(&e) => {
                for (number, block) in blocks.clone().zip(buffer.chunks_mut(BLOCK as usize)) {
                    unreadable.extend(data.read_at(block, number * BLOCK).is_err().then_some(number));
                }
                buffer.len()
            }
            read => read?,
        };

        let skip = (range.start - start) as usize;
        let mut span = Span { skip, end: start + read as u64, damaged: Vec::new(), covered: start };
        let whole = sums.iter().take_while(|sum| u64::from(sum.len) == BLOCK).count();
        let mut crcs = crc32c::checksum_blocks(&buffer.as_chunks().0[..whole]);

        for ((number, sum), block) in blocks.zip(sums).zip(buffer.chunks(BLOCK as usize)) {
            let block_range = number * BLOCK..number * BLOCK + u64::from(sum.len);
            if span.covered == block_range.start {
                span.covered = block_range.end;
            }
            let matches = crcs.next().map_or_else(|| sum.matches(block), |crc| crc == sum.crc);
            if !matches || unreadable.contains(&number) {
                let block_range =
                    if sum.len > 0 { block_range } else { number * BLOCK..(number + 1) * BLOCK };
                match span.damaged.last_mut().filter(|last| last.end == block_range.start) {
                    Some(last) => last.end = block_range.end,
                    None => span.damaged.push(block_range),
                }
            }
        }
        Ok(span)
    }

    /// Computes missing or partial checksums for the blocks in `range`. The caller guarantees that `data` is durable
    /// and intact there.
    pub fn backfill(&self, data: &dyn File, range: Range<u64>) -> io::Result<()> {
        let first = range.start.div_ceil(BLOCK);
        let mut sums = self.sums(first..range.end.div_ceil(BLOCK).max(first), true)?;

        let mut changed = false;
        for (number, sum) in (first..).zip(&mut sums) {
            let len = (range.end - number * BLOCK).min(BLOCK);
            if u64::from(sum.len) < len {
                let mut block = vec![0; len as usize];
                data.read_at(&mut block, number * BLOCK)?;
                if sum.matches(&block) {
                    *sum = Checksum::of(&block);
                    changed = true;
                }
            }
        }

        if changed { self.replace(first, &sums) } else { Ok(()) }
    }

    fn stored(&self, blocks: Range<u64>, wait: bool) -> io::Result<Vec<Checksum>> {
        let mut entries = vec![[0; ENTRY_LEN]; (blocks.end - blocks.start) as usize];
        let present = self.entries.load(Ordering::Acquire).clamp(blocks.start, blocks.end) - blocks.start;
        if let Some(file) = self.file.as_ref().filter(|_| present > 0) {
            let buffer = entries[..present as usize].as_flattened_mut();
            let at = blocks.start * ENTRY_LEN as u64;
            match file.read(buffer, at, wait) {
                // The scrub rewrites unreadable entries.
                Err(e) if is_bad_sector(&e) => buffer.fill(0),
                read => _ = read?,
            }
        }

        Ok(blocks.zip(entries).map(|(number, entry)| Checksum::decode(entry, self.seed, number)).collect())
    }

    fn write(&self, first: u64, sums: &[Checksum]) -> io::Result<()> {
        let file = self.file.as_ref().ok_or(io::ErrorKind::NotFound)?;
        let entries: Vec<_> =
            (first..).zip(sums).map(|(number, sum)| sum.encode(self.seed, number)).collect();
        // Update the count first: a failed write may leave entries that a truncation must remove.
        self.entries.fetch_max(first + sums.len() as u64, Ordering::AcqRel);
        file.write_at(entries.as_flattened(), first * ENTRY_LEN as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_has_the_documented_layout_and_detects_bit_flips() {
        let sum = Checksum::of(b"123456789");
        let entry = sum.encode(7, 3);
        assert_eq!(entry[..6], [0xE3, 0x06, 0x92, 0x83, 0, 9]);
        assert_eq!(Checksum::decode(entry, 7, 3), sum);
        for bit in 0..64 {
            let flipped = (u64::from_be_bytes(entry) ^ 1 << bit).to_be_bytes();
            assert_eq!(Checksum::decode(flipped, 7, 3), Checksum::default(), "bit {bit}");
        }
        assert_eq!([Checksum::decode(entry, 8, 3), Checksum::decode(entry, 7, 4)], [Checksum::default(); 2]);
    }
}
