//! Offset resets that a group's consumers have not picked up yet.
//!
//! A running consumer pulls from the offset in its memory and commits that, which would undo a reset within seconds. So
//! the next pull of the queue is redirected to the reset offset, and other commits are ignored until a consumer pulls
//! from there. Java brokers do the same with `useServerSideResetOffset`.

use std::collections::{BTreeMap, HashMap};

use crate::base::offsets::Queues;

/// Maximum redirects per queue. One usually suffices; if a consumer ignores them all, the reset is dropped.
const MAX_REDIRECTS: u32 = 3;

/// Pending resets, keyed by `topic@group`.
#[derive(Debug, Default)]
pub struct Resets {
    table: HashMap<String, BTreeMap<i32, Reset>>,
}

#[derive(Debug)]
struct Reset {
    offset: i64,
    redirects_left: u32,
    /// Whether a consumer may also continue before the offset.
    is_rewind: bool,
}

impl Reset {
    fn allows(&self, offset: i64) -> bool {
        offset == self.offset || (self.is_rewind && offset < self.offset)
    }
}

impl Resets {
    /// Returns whether no reset is pending.
    pub fn is_empty(&self) -> bool {
        self.table.is_empty()
    }

    /// Adds pending resets of these queues to the given offsets.
    pub fn add(&mut self, key: &str, queues: &Queues) {
        let reset = |offset: &i64| Reset { offset: *offset, redirects_left: MAX_REDIRECTS, is_rewind: false };
        let new = queues.iter().map(|(queue, offset)| (*queue, reset(offset)));
        self.table.entry(key.to_owned()).or_default().extend(new);
    }

    /// Like [`Resets::add`], but moves only the consumers that are past these offsets. Keeps pending resets.
    pub fn add_rewinds(&mut self, key: &str, queues: &Queues) {
        let pending = self.table.entry(key.to_owned()).or_default();
        for (queue, offset) in queues {
            pending.entry(*queue).or_insert(Reset {
                offset: *offset,
                redirects_left: MAX_REDIRECTS,
                is_rewind: true,
            });
        }
    }

    /// Returns the offset to which a pull must be redirected, if any. A pull from the reset offset completes the reset.
    pub fn on_pull(&mut self, key: &str, queue: i32, offset: i64) -> Option<i64> {
        let reset = self.table.get_mut(key)?.get_mut(&queue)?;
        if reset.allows(offset) || reset.redirects_left == 0 {
            self.end(key, |q, _| q == queue);
            return None;
        }

        reset.redirects_left -= 1;
        Some(reset.offset)
    }

    /// Returns the offset of an administrator's reset that no consumer has picked up.
    pub fn target(&self, key: &str, queue: i32) -> Option<i64> {
        self.table.get(key)?.get(&queue).filter(|reset| !reset.is_rewind).map(|reset| reset.offset)
    }

    /// Returns whether a commit is accepted. While a reset is pending, only the reset offset is.
    pub fn accepts(&self, key: &str, queue: i32, offset: i64) -> bool {
        let reset = self.table.get(key).and_then(|queues| queues.get(&queue));
        reset.is_none_or(|reset| reset.allows(offset))
    }

    /// Completes resets on a slave when the master replicates a different offset, which it accepts only after the reset
    /// has taken effect.
    pub fn on_master_offsets(&mut self, key: &str, queues: &Queues) {
        self.end(key, |queue, reset| queues.get(&queue).is_some_and(|offset| *offset != reset.offset));
    }

    /// Drops the pending resets of a key whose offsets were removed.
    pub fn forget(&mut self, key: &str) {
        self.table.remove(key);
    }

    fn end(&mut self, key: &str, is_over: impl Fn(i32, &Reset) -> bool) {
        let Some(queues) = self.table.get_mut(key) else { return };
        queues.retain(|queue, reset| !is_over(*queue, reset));
        if queues.is_empty() {
            self.table.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rewind_moves_no_consumer_forward() {
        for (offset, redirect) in [(9, None), (10, None), (11, Some(10))] {
            let mut resets = Resets::default();
            resets.add_rewinds("T@G", &Queues::from([(0, 10)]));
            assert_eq!(resets.accepts("T@G", 0, offset), redirect.is_none());
            assert_eq!(resets.on_pull("T@G", 0, offset), redirect);
        }
    }

    fn pending(queues: &[(i32, i64)]) -> Resets {
        let mut resets = Resets::default();
        resets.add("T@G", &queues.iter().copied().collect());
        resets
    }

    #[test]
    fn pull_is_redirected_and_stale_commits_are_ignored() {
        let mut resets = pending(&[(0, 5), (1, 9)]);
        assert!(
            resets.accepts("T@G", 2, 40) && resets.accepts("T@H", 0, 40),
            "other queues and groups are unaffected"
        );
        assert!(!resets.accepts("T@G", 0, 40));
        assert_eq!(resets.on_pull("T@G", 0, 40), Some(5));
        // Clients before 5.0 commit their old offsets for another 10 s.
        assert!(!resets.accepts("T@G", 0, 40) && resets.accepts("T@G", 0, 5));
        assert_eq!(resets.on_pull("T@G", 0, 5), None);
        assert!(resets.accepts("T@G", 0, 6), "the reset is complete");
        assert!(!resets.accepts("T@G", 1, 6), "the other queue waits for its consumer");
        assert_eq!(resets.on_pull("T@G", 1, 9), None);
        assert!(resets.is_empty());
    }

    #[test]
    fn reset_is_dropped_when_the_consumer_ignores_it() {
        let mut resets = pending(&[(0, 5)]);
        for _ in 0..MAX_REDIRECTS {
            assert_eq!(resets.on_pull("T@G", 0, 40), Some(5));
        }
        assert_eq!((resets.on_pull("T@G", 0, 40), resets.is_empty()), (None, true));
    }

    #[test]
    fn slave_drops_reset_when_master_reports_another_offset() {
        let mut resets = pending(&[(0, 5), (1, 5)]);
        resets.on_master_offsets("T@G", &Queues::from([(0, 5), (1, 7)]));
        assert_eq!((resets.on_pull("T@G", 1, 40), resets.on_pull("T@G", 0, 40)), (None, Some(5)));
        resets.forget("T@G");
        assert!(resets.is_empty());
    }
}
