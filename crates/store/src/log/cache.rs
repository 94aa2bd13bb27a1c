//! In-memory cache of the log's tail, for consumers and slaves that are caught up. A run (the records of one write) is
//! never split across chunks, so every record is a contiguous slice.

use std::collections::VecDeque;

/// Size of a chunk, unless a run is larger.
const CHUNK_BYTES: usize = 1 << 20;

/// Minimum size at which a run's buffer becomes a chunk instead of being copied.
const MIN_OWNED_BYTES: usize = 16 << 10;

/// The most recently appended bytes, within a memory budget.
pub(crate) struct TailCache {
    chunks: VecDeque<Chunk>,
    bytes: usize,
    budget: usize,
}

struct Chunk {
    base: u64,
    data: Vec<u8>,
}

impl TailCache {
    pub fn new(budget: usize) -> TailCache {
        TailCache { chunks: VecDeque::new(), bytes: 0, budget }
    }

    /// Adds a run that was written at a physical offset.
    pub fn append(&mut self, at: u64, run: &[u8]) {
        self.append_within(self.budget, at, run);
    }

    /// Adds a run that a slave has received. Few read from a slave, so it keeps only what a new master needs first.
    pub fn append_replicated(&mut self, at: u64, run: &[u8]) {
        self.append_within(self.budget / 4, at, run);
    }

    fn append_within(&mut self, budget: usize, at: u64, run: &[u8]) {
        if let Some(last) = self.chunks.back_mut()
            && last.base + last.data.len() as u64 == at
            && last.data.capacity() - last.data.len() >= run.len()
        {
            last.data.extend_from_slice(run);
            return;
        }

        let size = CHUNK_BYTES.max(run.len());
        let mut data = self.evict(budget, size);
        data.clear();
        data.reserve_exact(size);
        self.bytes += data.capacity();
        data.extend_from_slice(run);
        self.chunks.push_back(Chunk { base: at, data });
    }

    /// Adds a run by taking its buffer instead of copying it, and returns an empty replacement buffer. Copies runs that
    /// would waste memory as their own chunk.
    pub fn append_owned(&mut self, at: u64, mut run: Vec<u8>) -> Vec<u8> {
        if run.len() < MIN_OWNED_BYTES || run.len() < run.capacity() / 4 {
            self.append(at, &run);
            run.clear();
            return run;
        }

        let size = run.capacity();
        let mut reuse = self.evict(self.budget, size);
        reuse.clear();
        // Match the size of the taken buffer, so that the next batch need not grow it.
        reuse.reserve_exact(size);

        self.bytes += size;
        self.chunks.push_back(Chunk { base: at, data: run });
        reuse
    }

    /// Evicts the oldest chunks until `size` more bytes fit in `budget`. Returns an evicted buffer for reuse.
    fn evict(&mut self, budget: usize, size: usize) -> Vec<u8> {
        let mut reuse = Vec::new();
        while self.bytes + size > budget {
            let Some(chunk) = self.chunks.pop_front() else { break };
            self.bytes -= chunk.data.capacity();
            if chunk.data.capacity() <= CHUNK_BYTES {
                reuse = chunk.data;
            }
        }
        reuse
    }

    /// Returns a range of the log if a single chunk holds all of it.
    pub fn get(&self, at: u64, len: usize) -> Option<&[u8]> {
        let i = self.chunks.partition_point(|p| p.base <= at).checked_sub(1)?;
        let chunk = &self.chunks[i];
        let start = (at - chunk.base) as usize;
        chunk.data.get(start..start.checked_add(len)?)
    }

    /// Returns the cached bytes from the physical offset `at` to the end of their chunk.
    pub fn rest(&self, at: u64) -> Option<&[u8]> {
        let i = self.chunks.partition_point(|p| p.base <= at).checked_sub(1)?;
        let chunk = &self.chunks[i];
        chunk.data.get((at - chunk.base) as usize..).filter(|rest| !rest.is_empty())
    }

    /// Discards the bytes at or after the physical offset `to`.
    pub fn truncate(&mut self, to: u64) {
        while let Some(mut last) = self.chunks.pop_back() {
            if last.base < to {
                last.data.truncate((to - last.base) as usize);
                self.chunks.push_back(last);
                return;
            }
            self.bytes -= last.data.capacity();
        }
    }

    pub fn clear(&mut self) {
        self.chunks.clear();
        self.bytes = 0;
    }

    /// Returns the allocated size of all chunks.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_runs_are_moved_and_small_ones_copied() {
        let mut c = TailCache::new(3 * CHUNK_BYTES);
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
        assert_eq!(c.bytes(), c.chunks.iter().map(|p| p.data.capacity()).sum::<usize>());
    }

    #[test]
    fn next_run_replaces_truncated_data() {
        for to in [0, 1, 999, 1000, 2500, CHUNK_BYTES as u64, 3 * CHUNK_BYTES as u64 - 1000] {
            let mut c = TailCache::new(8 * CHUNK_BYTES);
            (0..3 * CHUNK_BYTES as u64 / 1000).for_each(|i| c.append(i * 1000, &[1; 1000]));
            c.truncate(to);
            assert_eq!(c.get(to, 1), None, "{to}");
            assert!(to == 0 || c.get(to - 1, 1).is_some(), "{to}");
            assert_eq!(c.bytes(), c.chunks.iter().map(|p| p.data.capacity()).sum::<usize>());
            c.append(to, &[2; 1000]);
            assert_eq!(c.get(to, 1000), Some(&[2; 1000][..]), "{to}");
        }
    }

    #[test]
    fn a_slave_uses_a_quarter_of_the_budget() {
        let (mut c, run) = (TailCache::new(8 * CHUNK_BYTES), vec![1; CHUNK_BYTES]);
        (0..8).for_each(|i| c.append(i * CHUNK_BYTES as u64, &run));
        c.append_replicated(8 * CHUNK_BYTES as u64, &run);
        assert_eq!(c.bytes(), 2 * CHUNK_BYTES);
    }

    #[test]
    fn tail_is_cached_within_the_budget() {
        let mut c = TailCache::new(3 * CHUNK_BYTES);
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
        assert_eq!(c.get(at - 1, 1), Some(&[(4999u32 as u8)][..]));
        c.append(at + 500, &[7; 3]);
        assert_eq!(c.get(at, 1), None, "a gap is not readable");
        assert_eq!(c.get(at + 500, 3), Some(&[7; 3][..]));
        c.append(at + 503, &vec![8; 4 * CHUNK_BYTES]);
        assert_eq!(
            c.get(at + 503, 4 * CHUNK_BYTES).unwrap().len(),
            4 * CHUNK_BYTES,
            "an oversized run evicts all other chunks"
        );
        assert_eq!(c.chunks.len(), 1);
    }
}
