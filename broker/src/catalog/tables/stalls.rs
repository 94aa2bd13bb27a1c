//! Since when the offsets of connected consumer groups have stood still in queues that have unread messages.
//! No I/O.

use std::collections::HashMap;
use std::time::Instant;

use parking_lot::Mutex;

/// The offset in each waiting queue and since when the group has had it, by group and by the queue's uid.
#[derive(Default)]
pub struct Stalls(Mutex<HashMap<String, HashMap<u64, Unmoved>>>);

/// An offset that a group has had since some time.
#[derive(Clone, Copy)]
pub struct Unmoved {
    offset: u64,
    pub since: Instant,
    /// Whether it had another offset before, while the queue was waiting.
    pub has_moved: bool,
}

impl Stalls {
    /// Replaces a group's waiting queues, each given by its uid and offset. Returns since when each has not moved.
    pub fn observe(&self, group: &str, waiting: &[(u64, u64)], now: Instant) -> Vec<Unmoved> {
        let mut groups = self.0.lock();
        let before = groups.remove(group).unwrap_or_default();

        let mut after = HashMap::new();
        let mut observed = Vec::new();
        for &(uid, offset) in waiting {
            let unmoved = match before.get(&uid) {
                Some(old) if old.offset == offset => *old,
                old => Unmoved { offset, since: now, has_moved: old.is_some() },
            };
            after.insert(uid, unmoved);
            observed.push(unmoved);
        }

        if !after.is_empty() {
            groups.insert(group.to_owned(), after);
        }
        observed
    }

    /// Forgets the groups that do not pass `keep`.
    pub fn retain(&self, keep: impl Fn(&str) -> bool) {
        self.0.lock().retain(|group, _| keep(group));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn stall_restarts_when_the_offset_moves_or_the_queue_stops_waiting() {
        let stalls = Stalls::default();
        let start = Instant::now();
        let at = |second, waiting: &[(u64, u64)]| {
            let observed = stalls.observe("G", waiting, start + Duration::from_secs(second));
            Vec::from_iter(observed.iter().map(|it| second - (it.since - start).as_secs()))
        };

        assert_eq!(at(0, &[(1, 5), (2, 5), (3, 5)]), [0, 0, 0]);
        assert_eq!(at(10, &[(1, 5), (2, 6)]), [10, 0]);
        assert_eq!(at(40, &[(1, 5), (2, 6), (3, 5)]), [40, 30, 0]);
    }
}
