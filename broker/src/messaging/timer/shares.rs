//! Estimates the bytes of pending timers per user, from the sends that this master has accepted. The timer index does not
//! know users, and reading all pending records would delay a failover. No I/O.

use std::collections::BTreeMap;

use remoting::shares::Shares;

use crate::base::share::{Holder, Share};

/// Holders are hashed to this many keys, which bounds the memory.
const KEYS: u64 = 4096;
/// Delivery times are rounded up by about this fraction of the delay, so that each key has few of them.
const STEPS_PER_DELAY: u64 = 16;

#[derive(Default)]
pub struct TimerShares {
    bytes: Shares<Holder>,
    /// Bytes by rounded delivery time and key.
    due: BTreeMap<(u64, Holder), usize>,
}

impl TimerShares {
    /// Returns the bytes of a share's timers that are not due yet.
    pub fn held(&mut self, share: Share, now_ms: u64) -> usize {
        while let Some(first) = self.due.first_entry().filter(|first| first.key().0 <= now_ms) {
            let ((_, key), bytes) = first.remove_entry();
            self.bytes.remove(&key, bytes);
        }
        share.reduce(KEYS).held(&self.bytes)
    }

    pub fn add(&mut self, holder: Holder, bytes: usize, due_ms: u64, now_ms: u64) {
        let key = holder.reduce(KEYS);
        let step_ms = (due_ms.saturating_sub(now_ms) / STEPS_PER_DELAY).next_power_of_two();
        *self.due.entry((due_ms.next_multiple_of(step_ms), key)).or_default() += bytes;
        self.bytes.add(key, bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_count_until_they_are_due_and_take_few_entries() {
        let mut shares = TimerShares::default();
        let [a, b] = ["a", "b"].map(|user| Share::new(Some(user), "t"));
        (1..=10_000).for_each(|n| shares.add(a.holder, 1, n * 1000, 0));
        assert!(shares.due.len() < 200);
        assert_eq!((shares.held(a, 999), shares.held(b, 999)), (10_000, 0));
        assert!((5000..5700).contains(&shares.held(a, 5_000_000)));
        assert_eq!((shares.held(a, 11_250_000), shares.due.len()), (0, 0));
    }
}
