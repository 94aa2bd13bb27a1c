//! In-memory cache of the log's tail, for consumers and slaves that are caught up. A run (the records of one write) is
//! never split across chunks, so every record is a contiguous slice.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::RwLock;

/// Size of a chunk, unless a run is larger.
const CHUNK_BYTES: usize = 1 << 20;

/// Minimum size at which a run's buffer becomes a chunk instead of being copied.
const MIN_OWNED_BYTES: usize = 16 << 10;

/// The most recently appended bytes, within a memory budget.
pub(crate) struct TailCache {
    content: RwLock<Content>,
    budget: usize,
}

#[derive(Default)]
struct Content {
    chunks: VecDeque<Chunk>,
    bytes: usize,
    /// The newest part of what was received as a slave.
    replicated: Range<u64>,
}

struct Chunk {
    base: u64,
    /// Shared with the readers that are copying from it.
    data: Arc<Vec<u8>>,
}

impl TailCache {
    pub fn new(budget: usize) -> TailCache {
        TailCache { content: RwLock::default(), budget }
    }

    /// Adds a run that was written at a physical offset.
    pub fn append(&self, at: u64, run: &[u8]) {
        let mut content = self.content.write();
        if content.try_extend(at, run) {
            return;
        }

        let mut data = content.make_room(self.budget, CHUNK_BYTES.max(run.len()));
        data.extend_from_slice(run);
        content.push(at, data);
    }

    /// Adds a run by taking its buffer instead of copying it, and returns an empty replacement buffer. Copies runs that
    /// would waste memory as their own chunk.
    pub fn append_owned(&self, at: u64, mut run: Vec<u8>) -> Vec<u8> {
        if run.len() < MIN_OWNED_BYTES || run.len() < run.capacity() / 4 {
            self.append(at, &run);
            run.clear();
            return run;
        }

        let mut content = self.content.write();
        // A new chunk would leave the rest of the last one unused, which is nearly all of it after a small run.
        if content.try_extend(at, &run) {
            run.clear();
            return run;
        }

        // Match the size of the taken buffer, so that the next batch need not grow it.
        let replacement = content.make_room(self.budget, run.capacity());
        content.push(at, run);
        replacement
    }

    /// Records that a slave's log has grown to `end`. Few read from a slave, so it leaves its bytes to the page cache.
    pub fn on_replicated(&self, end: u64) {
        let replicated = end.saturating_sub(self.budget as u64 / 4)..end;
        *self.content.write() = Content { replicated, ..Content::default() };
    }

    /// Returns whether a physical offset is among the last that were received as a slave. After a failover, a slave that
    /// reads there is not catching up with a backlog.
    pub fn is_recently_replicated(&self, at: u64) -> bool {
        self.content.read().replicated.contains(&at)
    }

    /// Calls `read` with the bytes from the physical offset `at` to the end of their chunk, if they are cached. Appends
    /// wait for it only if that is the chunk which they extend.
    #[inline]
    pub fn with_bytes_from<T>(&self, at: u64, read: impl FnOnce(&[u8]) -> T) -> Option<T> {
        let content = self.content.read();
        let index = content.chunks.partition_point(|chunk| chunk.base <= at).checked_sub(1)?;
        let chunk = &content.chunks[index];
        let start = (at - chunk.base) as usize;
        if start >= chunk.data.len() {
            return None;
        }
        if index + 1 == content.chunks.len() {
            return Some(read(&chunk.data[start..]));
        }

        let data = chunk.data.clone();
        drop(content);
        Some(read(&data[start..]))
    }

    /// Returns the physical offset of the first cached byte.
    pub fn begin(&self) -> Option<u64> {
        self.content.read().chunks.front().map(|chunk| chunk.base)
    }

    /// Discards the bytes at or after the physical offset `to`.
    pub fn truncate(&self, to: u64) {
        let mut content = self.content.write();
        while let Some(last) = content.chunks.pop_back() {
            content.bytes -= last.data.capacity();
            if last.base < to {
                let mut data = Arc::unwrap_or_clone(last.data);
                data.truncate((to - last.base) as usize);
                return content.push(last.base, data);
            }
        }
    }

    pub fn clear(&self) {
        *self.content.write() = Content::default();
    }

    /// Returns the allocated size of all chunks.
    pub fn bytes(&self) -> usize {
        self.content.read().bytes
    }
}

impl Content {
    /// Copies a run to the end of the last chunk, if it continues that chunk and fits.
    #[inline]
    fn try_extend(&mut self, at: u64, run: &[u8]) -> bool {
        if let Some(last) = self.chunks.back_mut()
            && let Some(data) = Arc::get_mut(&mut last.data)
            && last.base + data.len() as u64 == at
            && data.capacity() - data.len() >= run.len()
        {
            data.extend_from_slice(run);
            return true;
        }
        false
    }

    fn push(&mut self, base: u64, data: Vec<u8>) {
        self.bytes += data.capacity();
        self.chunks.push_back(Chunk { base, data: Arc::new(data) });
    }

    /// Evicts the oldest chunks until `size` more bytes fit in `budget`. Returns an empty buffer for that many bytes, if
    /// possible an evicted one.
    fn make_room(&mut self, budget: usize, size: usize) -> Vec<u8> {
        let mut buffer = Vec::new();
        while self.bytes + size > budget {
            let Some(chunk) = self.chunks.pop_front() else { break };
            self.bytes -= chunk.data.capacity();
            if let Some(data) = Arc::into_inner(chunk.data).filter(|data| data.capacity() <= CHUNK_BYTES) {
                buffer = data;
            }
        }

        buffer.clear();
        buffer.reserve_exact(size);
        buffer
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl TailCache {
        fn get(&self, at: u64, len: usize) -> Option<Vec<u8>> {
            self.with_bytes_from(at, |bytes| bytes.get(..len).map(<[u8]>::to_vec))?
        }
    }

    #[test]
    fn large_and_small_runs_are_readable_and_stay_within_the_budget() {
        let c = TailCache::new(3 * CHUNK_BYTES);
        let mut at = 0;
        for i in 0..500u32 {
            let len = if i % 3 == 0 { 100 } else { 20_000 };
            let mut run = Vec::with_capacity(30_000);
            run.resize(len, i as u8);
            assert!(c.append_owned(at, run).is_empty());
            assert_eq!(c.get(at, len).unwrap(), vec![i as u8; len]);
            assert!(c.bytes() <= 3 * CHUNK_BYTES);
            at += len as u64;
        }
        assert_eq!(c.bytes(), c.content.read().chunks.iter().map(|p| p.data.capacity()).sum::<usize>());
    }

    #[test]
    fn small_runs_between_large_ones_waste_little_of_the_budget() {
        const BUDGET: usize = 8 * CHUNK_BYTES;

        for large in [MIN_OWNED_BYTES, 100_000, CHUNK_BYTES / 3] {
            let cache = TailCache::new(BUDGET);
            let mut end = 0;
            while end < 3 * BUDGET as u64 {
                for len in [100, large] {
                    cache.append_owned(end, vec![1; len]);
                    end += len as u64;
                }
            }

            let cached = (end - cache.begin().unwrap()) as usize;
            assert!(cached >= BUDGET / 3 * 2, "{cached} bytes are cached with runs of {large}");
        }
    }

    #[test]
    fn consecutive_large_runs_are_not_copied() {
        let cache = TailCache::new(8 * CHUNK_BYTES);
        cache.append(0, &vec![0; CHUNK_BYTES - 100]);

        for at in (CHUNK_BYTES as u64 - 100..).step_by(20_000).take(10) {
            let mut run = Vec::with_capacity(30_000);
            run.resize(20_000, 1);
            let address = run.as_ptr();

            cache.append_owned(at, run);
            assert_eq!(cache.with_bytes_from(at, <[u8]>::as_ptr), Some(address));
        }
    }

    #[test]
    fn next_run_replaces_truncated_data() {
        for to in [0, 1, 999, 1000, 2500, CHUNK_BYTES as u64, 3 * CHUNK_BYTES as u64 - 1000] {
            let c = TailCache::new(8 * CHUNK_BYTES);
            (0..3 * CHUNK_BYTES as u64 / 1000).for_each(|i| c.append(i * 1000, &[1; 1000]));
            c.truncate(to);
            assert_eq!(c.get(to, 1), None, "{to}");
            assert!(to == 0 || c.get(to - 1, 1).is_some(), "{to}");
            assert_eq!(c.bytes(), c.content.read().chunks.iter().map(|p| p.data.capacity()).sum::<usize>());
            c.append(to, &[2; 1000]);
            assert_eq!(c.get(to, 1000), Some(vec![2; 1000]), "{to}");
        }
    }

    #[test]
    fn a_master_that_becomes_a_slave_frees_the_cache() {
        let cache = TailCache::new(4000);
        cache.append(0, &[1; 100]);
        cache.on_replicated(5000);
        assert_eq!(cache.bytes(), 0);
        assert_eq!([3999, 4000, 5000].map(|at| cache.is_recently_replicated(at)), [false, true, false]);
    }

    #[test]
    fn a_reader_of_a_full_chunk_blocks_no_append_and_keeps_its_bytes() {
        let cache = TailCache::new(2 * CHUNK_BYTES);
        let append =
            |number: u8| cache.append(number as u64 * CHUNK_BYTES as u64, &vec![number; CHUNK_BYTES]);
        (0..2).for_each(append);

        let read = cache.with_bytes_from(0, |bytes| {
            assert!(!cache.content.is_locked());
            cache.truncate(10);
            cache.append(10, &[9; 10]);
            (1..4).for_each(append);
            bytes.to_vec()
        });
        assert!(read == Some(vec![0; CHUNK_BYTES]));
    }

    #[test]
    fn tail_is_cached_within_the_budget() {
        let c = TailCache::new(3 * CHUNK_BYTES);
        let mut at = 0;
        for i in 0..5000u32 {
            let run = vec![i as u8; 1000];
            c.append(at, &run);
            assert_eq!(c.get(at, 1000).unwrap(), run);
            at += 1000;
            assert!(c.bytes() <= 3 * CHUNK_BYTES);
        }
        assert_eq!(c.get(0, 10), None);
        assert_eq!(c.get(at, 1), None);
        assert_eq!(c.get(at - 1, 1), Some(vec![4999u32 as u8]));
        c.append(at + 500, &[7; 3]);
        assert_eq!(c.get(at, 1), None, "a gap is not readable");
        assert_eq!(c.get(at + 500, 3), Some(vec![7; 3]));
        c.append(at + 503, &vec![8; 4 * CHUNK_BYTES]);
        assert_eq!(
            c.get(at + 503, 4 * CHUNK_BYTES).unwrap().len(),
            4 * CHUNK_BYTES,
            "an oversized run evicts all other chunks"
        );
        assert_eq!(c.content.read().chunks.len(), 1);
    }
}
