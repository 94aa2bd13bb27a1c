//! Block cache for backlog reads. A queue's records are interleaved with those of other queues, whose consumers are
//! usually nearby, so one large read replaces a system call per record.

use std::ops::Range;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;

use crate::index::queue::Entry;
use crate::log::error::ReadError;
use crate::store::Store;

/// Maximum block size.
const MAX_BLOCK_BYTES: usize = 128 << 10;
/// Maximum record size and average record distance for block reads. Copying this much costs about two single-record
/// reads, which is the loss if no other consumer needs the block.
const MAX_SPACING: u64 = 20 << 10;
/// Maximum number of buffers of consumed blocks that wait for reuse.
const MAX_SPARES: usize = 8;

/// A direct-mapped cache: each block has exactly one possible slot, so no search or eviction order is needed.
pub(crate) struct BlockCache {
    slots: Box<[Mutex<Block>]>,
    block_bytes: u64,
    /// Buffers of blocks that have just been consumed. Unlike the one in a block's own slot, they are likely to be in the
    /// CPU's cache when the next block is read into them.
    spares: Mutex<Vec<Vec<u8>>>,
}

#[derive(Default)]
struct Block {
    /// Physical offset.
    at: u64,
    /// The store's truncation count when the block was read.
    truncations: u64,
    data: Vec<u8>,
    /// Bytes that it still has to serve before it is released. `None` if it stays until another block takes its slot.
    unserved: Option<usize>,
}

impl BlockCache {
    /// Creates an empty cache. Memory is allocated only when blocks are read.
    pub fn new(budget: usize) -> BlockCache {
        let block_bytes = (budget / 16).clamp(512, MAX_BLOCK_BYTES);
        let slots =
            (0..(budget / block_bytes).saturating_sub(MAX_SPARES).max(1)).map(|_| Mutex::default()).collect();
        BlockCache { slots, block_bytes: block_bytes as u64, spares: Mutex::default() }
    }

    /// Appends the prefix of `range` that a block holds to `out`, and returns its length. Releases the block once it has
    /// served as many bytes as it has.
    fn consume(&self, block: &mut Block, range: &Range<u64>, out: &mut Vec<u8>) -> u64 {
        let rest = range.start.checked_sub(block.at).and_then(|start| block.data.get(start as usize..));
        let rest = rest.unwrap_or_default();
        let len = rest.len().min((range.end - range.start) as usize);
        out.extend_from_slice(&rest[..len]);

        block.unserved = block.unserved.map(|unserved| unserved.saturating_sub(len));
        if len > 0 && block.unserved == Some(0) {
            let mut spares = self.spares.lock();
            if spares.len() < MAX_SPARES {
                spares.push(std::mem::take(&mut block.data));
            }
        }
        len as u64
    }

    /// Returns whether block reads pay off: the records are small, close together, and span much of a block.
    pub fn is_worthwhile(&self, entries: &[Entry]) -> bool {
        let [first, .., last] = entries else { return false };
        let spread = last.physical.saturating_sub(first.physical);
        (self.block_bytes / 2..entries.len() as u64 * MAX_SPACING).contains(&spread)
            && entries.iter().all(|entry| u64::from(entry.size) <= MAX_SPACING)
    }
}

impl Store {
    /// Appends the bytes of an entry to `out`.
    pub(super) fn read_from_blocks(
        &self,
        entry: &Entry,
        wait: bool,
        out: &mut Vec<u8>,
    ) -> Result<(), ReadError> {
        let begin = out.len();
        self.read_repaired(wait, || {
            out.truncate(begin);
            let mut left = entry.physical..entry.physical.saturating_add(entry.size.into());
            while !left.is_empty() {
                left.start += self.copy_from_block(&left, wait, out)?;
            }
            Ok(())
        })
    }

    /// Appends the prefix of `range` that lies within one block to `out`, and returns its length.
    fn copy_from_block(&self, range: &Range<u64>, wait: bool, out: &mut Vec<u8>) -> Result<u64, ReadError> {
        let BlockCache { slots, block_bytes, spares } = &self.blocks;
        let number = range.start / block_bytes;
        let slot = &slots[number as usize % slots.len()];
        // Load before the segment lookup, so that a block read during a truncation is invalid afterwards.
        let truncations = self.truncations.load(Ordering::Acquire);

        let mut block = slot.lock();
        if block.truncations == truncations
            && let copied @ 1.. = self.blocks.consume(&mut block, range, out)
        {
            return Ok(copied);
        }

        // A block that is needed again after its release has several readers.
        let is_shared = block.unserved == Some(0) && block.at / block_bytes == number;
        let mut data = spares.lock().pop().unwrap_or_else(|| std::mem::take(&mut block.data));
        // Release the slot, so that other readers do not wait for this disk read.
        drop(block);

        let segment = self.segment_of(range.start)?;
        let at = (number * block_bytes).max(segment.base);
        let end = ((number + 1) * block_bytes).min(segment.end()).min(self.written());
        if end <= range.start {
            return Err(ReadError::Outside { at: range.start, begin: self.begin(), end });
        }

        data.clear();
        match self.read_segment(&segment, at, (end - at) as usize, wait, &mut data) {
            // The damage may be in another record of the block, so read only this one.
            Err(ReadError::Damaged { .. }) => {
                let len = range.end.min(end) - range.start;
                return self.read_segment(&segment, range.start, len as usize, wait, out).map(|()| len);
            }
            read => read?,
        }

        let mut block = Block { at, truncations, unserved: (!is_shared).then_some(data.len()), data };
        let copied = self.blocks.consume(&mut block, range, out);
        *slot.lock() = block;
        Ok(copied)
    }
}
