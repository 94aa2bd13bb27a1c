//! The idle read or write buffers of a listener. A connection borrows one while it works, so an idle connection has
//! none, and a busy one does not allocate.

use std::ops::RangeInclusive;

use parking_lot::Mutex;

const MAX_READ_BUFFERS: usize = 64;
const MAX_WRITE_BUFFERS: usize = 16;
/// A write buffer grows by doubling, so responses to pulls of the default size stay within this range.
const WRITE_CAPACITY: RangeInclusive<usize> = 1..=1 << 20;

pub(crate) struct BufferPool {
    /// The last one is the most likely to be in the CPU's cache.
    idle: Mutex<Vec<Vec<u8>>>,
    max_buffers: usize,
    capacity: RangeInclusive<usize>,
}

impl BufferPool {
    pub fn for_reads(size: usize) -> BufferPool {
        BufferPool { idle: Mutex::default(), max_buffers: MAX_READ_BUFFERS, capacity: size..=size }
    }

    pub fn for_writes() -> BufferPool {
        BufferPool { idle: Mutex::default(), max_buffers: MAX_WRITE_BUFFERS, capacity: WRITE_CAPACITY }
    }

    /// Returns a buffer as it was put back, or an empty one.
    pub fn take(&self) -> Vec<u8> {
        self.idle.lock().pop().unwrap_or_default()
    }

    /// Keeps a buffer if it has a suitable capacity and the pool has room.
    pub fn put(&self, buffer: Vec<u8>) {
        if !self.capacity.contains(&buffer.capacity()) {
            return;
        }

        let mut idle = self.idle.lock();
        if idle.len() < self.max_buffers {
            idle.push(buffer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn number_and_size_of_idle_buffers_are_bounded() {
        let pool = BufferPool::for_writes();
        for capacity in [0, WRITE_CAPACITY.end() + 1].into_iter().chain([100; 2 * MAX_WRITE_BUFFERS]) {
            pool.put(Vec::with_capacity(capacity));
        }

        let kept = std::iter::repeat_with(|| pool.take().capacity()).take_while(|capacity| *capacity > 0);
        assert_eq!(Vec::from_iter(kept), [100; MAX_WRITE_BUFFERS]);
    }
}
