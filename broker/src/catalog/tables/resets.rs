//! Offset resets that a group's consumers have not picked up yet.
//!
//! A running consumer pulls from the offset in its memory and commits that, which would undo a reset within seconds. So
//! the next pull of the queue is redirected to the stored offset, and other commits are ignored until a consumer pulls
//! from there. Java brokers do the same with `useServerSideResetOffset`, but forget it at a restart.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use protocol::bodies::subscriptions::PendingResets;

use super::topics::MAX_QUEUES;

/// Maximum redirects per queue. One usually suffices; if a consumer ignores them all, the reset is dropped.
const MAX_REDIRECTS: u32 = 3;
/// Maximum number of stored ranges, so that they fit in a metadata record. The last one then covers all further queues,
/// which can only cause repeats.
const MAX_RANGES: usize = 128;
/// After this time, a consumer that is not connected no longer has a position in its memory.
const MAX_AGE: Duration = Duration::from_secs(24 * 3600);

/// Pending resets, keyed by `topic@group`.
#[derive(Debug, Default)]
pub struct Resets {
    table: HashMap<String, BTreeMap<i32, Reset>>,
}

#[derive(Debug)]
struct Reset {
    redirects_left: u32,
    /// Whether a consumer may also continue before the offset.
    is_rewind: bool,
    /// Whether it comes from the stored subscription, which then also tells a replica when it is over.
    is_listed: bool,
    added: Instant,
}

/// A consumer's offset, and the stored one.
#[derive(Debug, Clone, Copy)]
pub struct Position {
    pub own: i64,
    pub stored: i64,
}

impl Reset {
    fn new(is_rewind: bool, is_listed: bool) -> Reset {
        Reset { redirects_left: MAX_REDIRECTS, is_rewind, is_listed, added: Instant::now() }
    }

    fn allows(&self, Position { own, stored }: Position) -> bool {
        own == stored || (self.is_rewind && own < stored)
    }
}

impl Resets {
    /// Returns whether no reset is pending.
    pub fn is_empty(&self) -> bool {
        self.table.is_empty()
    }

    /// Adds pending resets. A rewind moves only the consumers that are past the stored offset, and replaces no reset.
    pub fn add(&mut self, key: &str, queues: impl IntoIterator<Item = i32>, is_rewind: bool) {
        for queue in queues {
            let pending = self.table.entry(key.to_owned()).or_default();
            if !is_rewind || !pending.contains_key(&queue) {
                pending.insert(queue, Reset::new(is_rewind, false));
            }
        }
    }

    /// Replaces the resets that came from a key's stored subscription.
    pub fn follow(&mut self, key: &str, ranges: &[PendingResets]) {
        self.remove(key, |_, reset| reset.is_listed);
        for range in ranges {
            for queue in range.first.max(0)..=range.last.min(MAX_QUEUES) {
                self.table
                    .entry(key.to_owned())
                    .or_default()
                    .insert(queue, Reset::new(range.is_rewind, true));
            }
        }
    }

    pub fn keys(&self) -> Vec<String> {
        self.table.keys().cloned().collect()
    }

    /// Returns the keys that have only resets older than [`MAX_AGE`].
    pub fn old_keys(&self, now: Instant) -> Vec<String> {
        let old = self.table.iter().filter(|(_, queues)| queues.values().all(|it| it.added + MAX_AGE <= now));
        old.map(|(key, _)| key.clone()).collect()
    }

    /// Returns whether a pull must be redirected, or `None` without a pending reset. A pull that is not completes it.
    pub fn on_pull(&mut self, key: &str, queue: i32, position: Position) -> Option<bool> {
        let reset = self.table.get_mut(key)?.get_mut(&queue)?;
        if reset.allows(position) || reset.redirects_left == 0 {
            self.end(key, |id| id == queue);
            return Some(false);
        }

        reset.redirects_left -= 1;
        Some(true)
    }

    /// Returns whether a queue has an administrator's reset that no consumer has picked up.
    pub fn has_reset(&self, key: &str, queue: i32) -> bool {
        self.get(key, queue).is_some_and(|reset| !reset.is_rewind)
    }

    /// Returns whether a commit is accepted. While a reset is pending, only the stored offset is.
    pub fn accepts(&self, key: &str, queue: i32, position: Position) -> bool {
        self.get(key, queue).is_none_or(|reset| reset.allows(position))
    }

    /// Ends the matching resets of a key. Returns whether there were any.
    pub fn end(&mut self, key: &str, is_over: impl Fn(i32) -> bool) -> bool {
        self.remove(key, |queue, _| is_over(queue))
    }

    /// Like [`Resets::end`], but keeps those that come from the stored subscription.
    pub fn end_unlisted(&mut self, key: &str, is_over: impl Fn(i32) -> bool) -> bool {
        self.remove(key, |queue, reset| !reset.is_listed && is_over(queue))
    }

    fn remove(&mut self, key: &str, is_over: impl Fn(i32, &Reset) -> bool) -> bool {
        let Some(queues) = self.table.get_mut(key) else { return false };
        let ended = queues.extract_if(.., |queue, reset| is_over(*queue, reset)).count();
        if queues.is_empty() {
            self.table.remove(key);
        }
        ended > 0
    }

    /// Returns the resets of a key in their stored form.
    pub fn ranges(&self, key: &str) -> Vec<PendingResets> {
        let mut ranges: Vec<PendingResets> = Vec::new();
        for (&queue, &Reset { is_rewind, .. }) in self.table.get(key).into_iter().flatten() {
            let is_full = ranges.len() == MAX_RANGES;
            match ranges.last_mut() {
                Some(last) if is_full || (last.last + 1 == queue && last.is_rewind == is_rewind) => {
                    last.last = queue;
                    last.is_rewind &= is_rewind;
                }
                _ => ranges.push(PendingResets { first: queue, last: queue, is_rewind }),
            }
        }
        ranges
    }

    fn get(&self, key: &str, queue: i32) -> Option<&Reset> {
        self.table.get(key)?.get(&queue)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(own: i64) -> Position {
        Position { own, stored: 10 }
    }

    fn pending(queues: &[i32], is_rewind: bool) -> Resets {
        let mut resets = Resets::default();
        resets.add("T@G", queues.iter().copied(), is_rewind);
        resets
    }

    #[test]
    fn a_rewind_moves_no_consumer_forward() {
        for (offset, is_redirected) in [(9, false), (10, false), (11, true)] {
            let mut resets = pending(&[0], true);
            assert_eq!(resets.accepts("T@G", 0, at(offset)), !is_redirected);
            assert_eq!(resets.on_pull("T@G", 0, at(offset)), Some(is_redirected));
        }
    }

    #[test]
    fn pull_is_redirected_and_stale_commits_are_ignored() {
        let mut resets = pending(&[0, 1], false);
        assert!(
            resets.accepts("T@G", 2, at(40)) && resets.accepts("T@H", 0, at(40)),
            "other queues and groups are unaffected"
        );
        assert_eq!(resets.on_pull("T@G", 0, at(40)), Some(true));
        // Clients before 5.0 commit their old offsets for another 10 s.
        assert!(!resets.accepts("T@G", 0, at(40)) && resets.accepts("T@G", 0, at(10)));
        assert_eq!(resets.on_pull("T@G", 0, at(10)), Some(false));
        assert!(resets.accepts("T@G", 0, at(11)), "the reset is complete");
        assert!(!resets.accepts("T@G", 1, at(11)), "the other queue waits for its consumer");
        assert_eq!(resets.on_pull("T@G", 1, at(10)), Some(false));
        assert!(resets.is_empty());
    }

    #[test]
    fn reset_is_dropped_when_the_consumer_ignores_it() {
        let mut resets = pending(&[0], false);
        for _ in 0..MAX_REDIRECTS {
            assert_eq!(resets.on_pull("T@G", 0, at(40)), Some(true));
        }
        assert_eq!((resets.on_pull("T@G", 0, at(40)), resets.is_empty()), (Some(false), true));
    }

    #[test]
    fn stored_ranges_are_bounded_and_cover_every_queue() {
        let range = |first, last, is_rewind| PendingResets { first, last, is_rewind };
        let mut resets = pending(&[0, 1, 4], false);
        resets.add("T@G", [1, 2], true);
        assert_eq!(resets.ranges("T@G"), [range(0, 1, false), range(2, 2, true), range(4, 4, false)]);

        resets.add("T@G", (6..1000).step_by(2), true);
        let ranges = resets.ranges("T@G");
        assert_eq!((ranges.len(), ranges[MAX_RANGES - 1].last), (MAX_RANGES, 998));
    }
}
