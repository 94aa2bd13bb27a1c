//! Queue locks for ordered consumption: one client per group holds a queue until it can no longer be processing it. See
//! "Locks" in docs/internals/protocol.md.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use access::Authorizer;
use parking_lot::Mutex;
use protocol::bodies::lock::LockBatch;
use protocol::bodies::message_queue::MessageQueue;

use crate::base::budget::{Reservation, shrink};

/// Time after which a lock expires unless it is renewed.
pub const EXPIRY: Duration = Duration::from_secs(60);
/// Likewise, if its holder is no longer connected. Clients begin no message 30 s after their last renewal.
pub const DEPARTED_EXPIRY: Duration = Duration::from_secs(35);
/// Approximate memory of a lock without its strings.
const LOCK_BYTES: usize = 384;

/// All queue locks.
pub struct QueueLocks {
    groups: Mutex<HashMap<String, HashMap<MessageQueue, Holder>>>,
    started_at: Instant,
}

impl Default for QueueLocks {
    fn default() -> QueueLocks {
        QueueLocks { groups: Mutex::default(), started_at: Instant::now() }
    }
}

struct Holder {
    client: String,
    since: Instant,
    reservation: Reservation,
}

impl QueueLocks {
    /// Records locks that a master has granted, even if another client seems to hold them.
    pub fn assign(
        &self,
        group: &str,
        client: &str,
        queues: impl Iterator<Item = MessageQueue>,
        now: Instant,
    ) {
        self.lock(group, client, queues, now, |_, _| true, |_, _| true);
    }

    /// Acquires or renews locks, and returns the requested queues that the client now holds. Skips a queue unless
    /// `resize` can set its reservation to the given bytes. `may_take` is asked about each lock of another client that
    /// has not expired, with its holder and last renewal.
    pub fn lock(
        &self,
        group: &str,
        client: &str,
        queues: impl Iterator<Item = MessageQueue>,
        now: Instant,
        mut may_take: impl FnMut(&str, Instant) -> bool,
        mut resize: impl FnMut(&mut Reservation, usize) -> bool,
    ) -> Vec<MessageQueue> {
        let mut groups = self.groups.lock();
        let held = groups.entry(group.to_owned()).or_default();

        let mut locked = Vec::new();
        for queue in queues {
            let reservation = match held.get_mut(&queue) {
                Some(h)
                    if h.client != client
                        && now.duration_since(h.since) <= EXPIRY
                        && !may_take(&h.client, h.since) =>
                {
                    continue;
                }
                Some(h) => &mut h.reservation,
                None => &mut Reservation::default(),
            };
            let names = group.len() + client.len() + queue.topic.len() + queue.broker_name.len();
            if resize(reservation, LOCK_BYTES + names) {
                let reservation = std::mem::take(reservation);
                held.insert(queue.clone(), Holder { client: client.to_owned(), since: now, reservation });
                locked.push(queue);
            }
        }

        if held.is_empty() {
            groups.remove(group);
        }
        locked
    }

    /// Returns the locks whose user may no longer renew them, by group and client.
    pub fn revoked(&self, authorizer: &Authorizer) -> Vec<LockBatch> {
        let groups = self.groups.lock();
        let mut batches = HashMap::new();

        for (group, held) in groups.iter() {
            for (queue, Holder { client, reservation, .. }) in held {
                if reservation
                    .tenant()
                    .is_some_and(|tenant| tenant.check(authorizer, Some(group), [&*queue.topic]).is_err())
                {
                    let empty = || LockBatch {
                        consumer_group: group.clone(),
                        client_id: client.clone(),
                        ..LockBatch::default()
                    };
                    batches.entry((group, client)).or_insert_with(empty).mq_set.insert(queue.clone());
                }
            }
        }

        batches.into_values().collect()
    }

    /// Returns whether any client of the group holds a lock.
    pub fn holds_any(&self, group: &str, now: Instant) -> bool {
        let groups = self.groups.lock();
        groups.get(group).is_some_and(|held| held.values().any(|h| now.duration_since(h.since) <= EXPIRY))
    }

    /// Returns whether a client of the group has locked a queue, which only orderly consumers do.
    pub fn is_held(&self, group: &str, queue: &MessageQueue) -> bool {
        self.groups.lock().get(group).is_some_and(|held| held.contains_key(queue))
    }

    /// Returns whether any client holds a lock on a queue of the topic.
    pub fn is_held_on(&self, topic: &str, now: Instant) -> bool {
        let groups = self.groups.lock();
        groups
            .values()
            .flatten()
            .any(|(queue, h)| queue.topic == topic && now.duration_since(h.since) <= EXPIRY)
    }

    /// Returns whether every consumer that had a lock before the broker started has had time to renew it.
    pub fn are_all_known(&self, now: Instant) -> bool {
        now.duration_since(self.started_at) >= EXPIRY
    }

    /// Removes expired locks.
    pub fn expire(&self, now: Instant) {
        self.groups.lock().retain(|_, held| {
            held.retain(|_, h| now.duration_since(h.since) <= EXPIRY);
            shrink(held);
            !held.is_empty()
        });
    }

    /// Releases the client's locks on these queues.
    pub fn unlock(&self, group: &str, client: &str, queues: impl Iterator<Item = MessageQueue>) {
        let mut groups = self.groups.lock();
        let Some(held) = groups.get_mut(group) else { return };
        for queue in queues {
            if held.get(&queue).is_some_and(|h| h.client == client) {
                held.remove(&queue);
            }
        }

        shrink(held);
        if held.is_empty() {
            groups.remove(group);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue() -> impl Iterator<Item = MessageQueue> {
        std::iter::once(MessageQueue { broker_name: "b".into(), queue_id: 0, topic: "T".into() })
    }

    fn lock(
        locks: &QueueLocks,
        group: &str,
        client: &str,
        queues: impl Iterator<Item = MessageQueue>,
        now: Instant,
    ) -> Vec<MessageQueue> {
        locks.lock(group, client, queues, now, |_, _| false, |_, _| true)
    }

    #[test]
    fn a_replica_follows_a_lock_that_the_master_has_moved_early() {
        let locks = QueueLocks::default();
        let start = Instant::now();

        locks.assign("G", "killed", queue(), start);
        locks.assign("G", "next", queue(), start + DEPARTED_EXPIRY);
        assert_eq!(lock(&locks, "G", "third", queue(), start + EXPIRY + Duration::from_secs(1)), []);
    }

    #[test]
    fn lock_is_exclusive_until_released_or_expired() {
        let locks = QueueLocks::default();
        let start = Instant::now();
        assert_eq!(lock(&locks, "G", "a", queue(), start).len(), 1);
        assert_eq!(lock(&locks, "G", "b", queue(), start).len(), 0);
        assert!(locks.holds_any("G", start + EXPIRY) && !locks.holds_any("G", start + EXPIRY * 2));
        assert_eq!(lock(&locks, "H", "b", queue(), start).len(), 1, "another group has locks of its own");
        assert_eq!(lock(&locks, "G", "a", queue(), start + EXPIRY).len(), 1, "renewed");
        assert_eq!(lock(&locks, "G", "b", queue(), start + EXPIRY * 2).len(), 0, "60 s from the renewal on");
        assert_eq!(lock(&locks, "G", "b", queue(), start + EXPIRY * 2 + Duration::from_millis(1)).len(), 1);
        locks.unlock("G", "a", queue());
        assert_eq!(lock(&locks, "G", "a", queue(), start + EXPIRY * 2).len(), 0, "only the holder unlocks");
        locks.unlock("G", "b", queue());
        assert_eq!(lock(&locks, "G", "a", queue(), start + EXPIRY * 2).len(), 1);
        locks.expire(start + EXPIRY * 4);
        assert!(locks.groups.lock().is_empty());
    }
}
