//! In-memory index entries of one queue for the active segment. Stored in chunks, so that growth never copies much
//! while the tail lock is held.

use super::checksum::RecordChecksum;
use super::queue::Entry;

const CHUNK_LEN: usize = 1024;

/// Entries in the order of their queue offsets.
#[derive(Default)]
pub(super) struct ActiveEntries {
    full: Vec<Vec<CompactEntry>>,
    /// Separate from `full`, to save a pointer dereference per append.
    last: Vec<CompactEntry>,
}

/// A 20-byte entry that omits the queue offset and segment base, which its part holds.
#[derive(Clone, Copy)]
#[repr(Rust, packed(4))]
pub(super) struct CompactEntry {
    pub relative: u32,
    pub size: u32,
    tags_code: i64,
    checksum: Option<RecordChecksum>,
}

impl ActiveEntries {
    /// Adds an entry of the segment with this base.
    #[inline(always)]
    pub fn push(&mut self, segment: u64, entry: &Entry) {
        // The first chunk starts small, because most queues have few messages per segment.
        if self.last.len() == CHUNK_LEN {
            self.full.push(std::mem::replace(&mut self.last, Vec::with_capacity(CHUNK_LEN)));
        }

        let Entry { physical, size, tags_code, checksum, .. } = *entry;
        self.last.push(CompactEntry { relative: (physical - segment) as u32, size, tags_code, checksum });
    }

    fn chunk(&self, number: usize) -> &[CompactEntry] {
        self.full.get(number).unwrap_or(&self.last)
    }

    pub fn get(&self, i: usize) -> CompactEntry {
        self.chunk(i / CHUNK_LEN)[i % CHUNK_LEN]
    }

    /// Returns the number of leading entries that match `predicate`. The matching entries must form a prefix.
    pub fn count_while(&self, predicate: impl Fn(&CompactEntry) -> bool) -> usize {
        let whole = self.full.partition_point(|chunk| predicate(&chunk[CHUNK_LEN - 1]));
        whole * CHUNK_LEN + self.chunk(whole).partition_point(predicate)
    }

    pub fn truncate(&mut self, n: usize) {
        let whole = (n / CHUNK_LEN).min(self.full.len());
        if let Some(chunk) = self.full.drain(whole..).next() {
            self.last = chunk;
        }
        self.last.truncate(n - whole * CHUNK_LEN);
    }

    /// Appends `n` entries, starting at queue offset `from`, to `out`. `first` is the queue offset of entry 0.
    pub fn copy(&self, segment: u64, first: u64, from: u64, n: usize, out: &mut Vec<Entry>) {
        let mut at = (from - first) as usize;
        let end = at + n;

        while at < end {
            let count = (end - at).min(CHUNK_LEN - at % CHUNK_LEN);
            let compact = &self.chunk(at / CHUNK_LEN)[at % CHUNK_LEN..][..count];
            let first = first + at as u64;
            out.extend(compact.iter().enumerate().map(move |(i, c)| Entry {
                queue_offset: first + i as u64,
                physical: segment + c.relative as u64,
                size: c.size,
                tags_code: c.tags_code,
                checksum: c.checksum,
            }));
            at += count;
        }
    }
}
