//! Checked entries: a copy of an index file's entries, each with the checksum of its record and a checksum of its own.
//! One small read therefore fetches and verifies the entries of a pull.
//!
//! They follow the block checksums in `checksums/<base>.idx`, in the order of the index file. Releases that do not know
//! them never read that far, so a rollback needs no scan. Entry n:
//!
//! | Bytes | Content, big-endian |
//! |---|---|
//! | 4 | position of the record in its segment |
//! | 4 | size of the record |
//! | 8 | tags code |
//! | 4 | [`RecordChecksum`], or 0 if it is unknown |
//! | 4 | CRC-32C of the 20 bytes before, continued from the low half of the file's seed plus n |
//!
//! They are not synced. Where they are missing or invalid, reads use the index file and the block checksums.

use std::io;
use std::sync::Arc;

use super::checksum::RecordChecksum;
use super::queue::Entry;
use crate::crc32c;
use crate::disk::{File, is_bad_sector};

const LEN: usize = 24;
const FIELDS_LEN: usize = LEN - 4;
/// Entries that a read holds on the stack: the default batch of every client.
const INLINE_ENTRIES: usize = 32;
const WRITE_BUFFER_ENTRIES: usize = (1 << 20) / LEN;

/// The checked entries of one index file.
pub(super) struct CheckedEntries {
    pub file: Arc<dyn File>,
    /// Position of the first entry.
    pub at: u64,
    /// Binds the entries to their index file.
    pub seed: u64,
    /// Base of the segment.
    pub base: u64,
}

impl CheckedEntries {
    /// Returns whether the file is long enough for `count` entries.
    pub fn has(&self, count: u64) -> bool {
        self.file.len().is_ok_and(|len| len >= self.position(count))
    }

    /// Appends `count` entries from entry `number` on, the first of which has the queue offset `first`. Returns false and
    /// appends nothing if any of them is invalid.
    pub fn read(
        &self,
        number: u64,
        first: u64,
        count: usize,
        wait: bool,
        out: &mut Vec<Entry>,
    ) -> io::Result<bool> {
        let mut inline = [[0; LEN]; INLINE_ENTRIES];
        let mut allocated = Vec::new();
        let encoded = inline.get_mut(..count).unwrap_or_else(|| {
            allocated.resize(count, [0; LEN]);
            &mut allocated
        });

        match self.file.read(encoded.as_flattened_mut(), self.position(number), wait) {
            Err(e) if !is_bad_sector(&e) => return Err(e),
            Ok(len) if len == count * LEN => {}
            _ => return Ok(false),
        }

        let begin = out.len();
        out.reserve(count);
        out.extend(encoded.iter().zip(0..).map_while(|(bytes, i)| self.decode(bytes, number + i, first + i)));
        let is_whole = out.len() == begin + count;
        if !is_whole {
            out.truncate(begin);
        }
        Ok(is_whole)
    }

    /// Starts reading `count` entries from the disk.
    pub fn prefetch(&self, number: u64, count: usize) {
        self.file.prefetch(self.position(number), (count * LEN) as u64);
    }

    /// Returns a writer for all entries.
    pub fn writer(&self) -> Writer<'_> {
        Writer { entries: self, written: 0, buffer: Vec::with_capacity(WRITE_BUFFER_ENTRIES) }
    }

    fn position(&self, number: u64) -> u64 {
        self.at + number * LEN as u64
    }

    fn encode(&self, entry: &Entry, number: u64) -> [u8; LEN] {
        let mut bytes = [0; LEN];
        bytes[..4].copy_from_slice(&((entry.physical - self.base) as u32).to_be_bytes());
        bytes[4..8].copy_from_slice(&entry.size.to_be_bytes());
        bytes[8..16].copy_from_slice(&entry.tags_code.to_be_bytes());
        bytes[16..FIELDS_LEN]
            .copy_from_slice(&entry.checksum.map_or(0, RecordChecksum::to_bits).to_be_bytes());

        let crc = self.crc(&bytes, number);
        bytes[FIELDS_LEN..].copy_from_slice(&crc.to_be_bytes());
        bytes
    }

    #[inline]
    fn decode(&self, bytes: &[u8; LEN], number: u64, queue_offset: u64) -> Option<Entry> {
        let word = |index: usize| u32::from_be_bytes(bytes.as_chunks().0[index]);
        let entry = Entry {
            queue_offset,
            physical: self.base + u64::from(word(0)),
            size: word(1),
            tags_code: i64::from_be_bytes(bytes.as_chunks().0[1]),
            checksum: RecordChecksum::from_bits(word(4)),
        };

        // A power loss leaves zeros, whose CRC is right for one entry number in 2³².
        (entry.size > 0 && word(5) == self.crc(bytes, number)).then_some(entry)
    }

    #[inline]
    fn crc(&self, bytes: &[u8; LEN], number: u64) -> u32 {
        crc32c::append((self.seed + number) as u32, &bytes.as_chunks::<FIELDS_LEN>().0[0])
    }
}

/// Writes checked entries in order.
pub(super) struct Writer<'e> {
    entries: &'e CheckedEntries,
    written: u64,
    buffer: Vec<[u8; LEN]>,
}

impl Writer<'_> {
    pub fn put(&mut self, entry: &Entry) -> io::Result<()> {
        let number = self.written + self.buffer.len() as u64;
        self.buffer.push(self.entries.encode(entry, number));
        if self.buffer.len() == WRITE_BUFFER_ENTRIES { self.flush() } else { Ok(()) }
    }

    pub fn flush(&mut self) -> io::Result<()> {
        if !self.buffer.is_empty() {
            self.entries.file.write_at(self.buffer.as_flattened(), self.entries.position(self.written))?;
        }
        self.written += self.buffer.len() as u64;
        self.buffer.clear();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::memory::MemoryDisk;
    use crate::disk::{Create, Disk};

    #[test]
    fn entry_has_the_documented_layout_and_is_valid_only_intact_and_in_its_place() {
        let file = MemoryDisk::new(1 << 20).open("/f".as_ref(), Create::Fresh).unwrap();
        let entries = CheckedEntries { file, at: 8, seed: 1000, base: 1 << 30 };
        let checksum = RecordChecksum::from_bits(4);
        let entry = Entry { queue_offset: 9, physical: (1 << 30) + 1, size: 2, tags_code: 3, checksum };

        let bytes = entries.encode(&entry, 5);
        assert_eq!(bytes[..20], [0, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 4]);
        assert_eq!(bytes[20..], ::crc32c::crc32c_append(1005, &bytes[..20]).to_be_bytes());
        assert_eq!(entries.decode(&bytes, 5, 9), Some(entry));

        for bit in 0..LEN * 8 {
            let mut flipped = bytes;
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(entries.decode(&flipped, 5, 9), None, "bit {bit}");
        }
        assert_eq!(entries.decode(&bytes, 6, 9), None);
        assert_eq!(CheckedEntries { seed: 1001, ..entries }.decode(&bytes, 5, 9), None);
    }
}
