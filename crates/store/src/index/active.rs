//! In-memory index entries of one queue for the active segment. Stored in chunks, so that growth never copies much
//! while the tail lock is held.

use super::queue::Entry;

const PIECE: usize = 1024;

/// Entries in the order of their queue offsets.
#[derive(Default)]
pub(super) struct Active {
    full: Vec<Vec<Compact>>,
    /// Separate from `full`, to save a pointer dereference per append.
    last: Vec<Compact>,
}

/// A 16-byte entry that omits the queue offset and segment base, which its part holds.
#[derive(Clone, Copy)]
pub(super) struct Compact {
    pub relative: u32,
    pub size: u32,
    tags_code: i64,
}

impl Active {
    #[inline]
    pub fn push(&mut self, relative: u32, size: u32, tags_code: i64) {
        // The first chunk starts small, because most queues have few messages per segment.
        if self.last.len() == PIECE {
            self.full.push(std::mem::replace(&mut self.last, Vec::with_capacity(PIECE)));
        }
        self.last.push(Compact { relative, size, tags_code });
    }

    fn piece(&self, number: usize) -> &[Compact] {
        self.full.get(number).unwrap_or(&self.last)
    }

    pub fn get(&self, i: usize) -> Compact {
        self.piece(i / PIECE)[i % PIECE]
    }

    /// Returns the number of leading entries that match `predicate`. The matching entries must form a prefix.
    pub fn count_while(&self, is_so: impl Fn(&Compact) -> bool) -> usize {
        let whole = self.full.partition_point(|piece| is_so(&piece[PIECE - 1]));
        whole * PIECE + self.piece(whole).partition_point(is_so)
    }

    pub fn truncate(&mut self, n: usize) {
        let whole = (n / PIECE).min(self.full.len());
        if let Some(piece) = self.full.drain(whole..).next() {
            self.last = piece;
        }
        self.last.truncate(n - whole * PIECE);
    }

    /// Appends `n` entries, starting at queue offset `from`, to `out`. `first` is the queue offset of entry 0.
    pub fn copy(&self, segment: u64, first: u64, from: u64, n: usize, out: &mut Vec<Entry>) {
        let start = (from - first) as usize;
        let entry = |i: usize| {
            let c = self.get(i);
            Entry {
                queue_offset: first + i as u64,
                physical: segment + c.relative as u64,
                size: c.size,
                tags_code: c.tags_code,
            }
        };
        out.extend((start..start + n).map(entry));
    }
}
