//! The seeded generator. A test takes all its choices from one seed, so that a failure can be replayed.

/// A stream of numbers that depends only on its seed (xorshift64*). Recorded seeds depend on the exact stream.
#[derive(Clone, Debug)]
pub struct Random(u64);

impl Random {
    /// Starts the stream of `seed`.
    pub fn new(seed: u64) -> Random {
        Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    /// Starts from the generator's raw state, which must not be 0.
    pub fn with_state(state: u64) -> Random {
        Random(state)
    }

    /// Starts a separate stream for case number `index` of `seed`, so that the case can be replayed alone.
    pub fn nth(seed: u64, index: u64) -> Random {
        Random::new(Random::new(seed).bits().wrapping_add(index))
    }

    /// Returns 64 random bits.
    pub fn bits(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0.wrapping_mul(0x2545_f491_4f6c_dd1d)
    }

    /// Returns a number below `end` and below 2^31; 0 when `end` is 0.
    pub fn below<N: TryFrom<u64> + TryInto<u64>>(&mut self, end: N) -> N {
        let end = end.try_into().ok().expect("the end is not negative");
        N::try_from((self.bits() >> 33) % end.max(1)).ok().expect("a number below the end fits its type")
    }

    /// Returns true once in `n` times.
    pub fn one_in(&mut self, n: usize) -> bool {
        self.below(n) == 0
    }

    /// Returns true in `percent` of 100 times.
    pub fn percent(&mut self, percent: u64) -> bool {
        self.below(100_u64) < percent
    }

    /// Returns one of `items`, which must not be empty.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        &items[self.below(items.len())]
    }

    /// Returns a copy of one of `items`, `None` when there is none.
    pub fn one_of<T: Clone>(&mut self, items: &[T]) -> Option<T> {
        items.get(self.below(items.len())).cloned()
    }

    /// Returns `length` random bytes.
    pub fn bytes(&mut self, length: usize) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(length + 8);
        while bytes.len() < length {
            bytes.extend_from_slice(&self.bits().to_le_bytes());
        }
        bytes.truncate(length);
        bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_seed_gives_the_same_stream() {
        let generate = |seed| (0..10).map(|i| Random::nth(seed, i).bits()).collect::<Vec<_>>();
        assert_eq!(generate(7), generate(7));
        assert_ne!(generate(7), generate(8));
        assert_eq!(Random::new(1).bytes(13).len(), 13);
    }
}
