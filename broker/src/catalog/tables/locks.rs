//! Queue locks for ordered consumption: one client per group holds a queue until 60 s after its last renewal. See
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
    /// Acquires or renews locks regardless of any limit, and returns the requested queues that the client now holds.
    pub fn lock(
        &self,
        group: &str,
        client: &str,
        queues: impl Iterator<Item = MessageQueue>,
        now: Instant,
    ) -> Vec<MessageQueue> {
        self.lock_within(group, client, queues, now, |_, _| true)
    }

    /// Like [`QueueLocks::lock`], but skips a queue unless `resize` can set its reservation to the given bytes.
    pub fn lock_within(
        &self,
        group: &str,
        client: &str,
        queues: impl Iterator<Item = MessageQueue>,
        now: Instant,
        mut resize: impl FnMut(&mut Reservation, usize) -> bool,
    ) -> Vec<MessageQueue> {
        let mut groups = self.groups.lock();
        let held = groups.entry(group.to_owned()).or_default();

        let mut locked = Vec::new();
        for queue in queues {
            let reservation = match held.get_mut(&queue) {
                Some(h) if h.client != client && now.duration_since(h.since) <= EXPIRY => continue,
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

    #[test]
    fn lock_is_exclusive_until_released_or_expired() {
        let locks = QueueLocks::default();
        let queue =
            || std::iter::once(MessageQueue { broker_name: "b".into(), queue_id: 0, topic: "T".into() });
        let start = Instant::now();
        assert_eq!(locks.lock("G", "a", queue(), start).len(), 1);
        assert_eq!(locks.lock("G", "b", queue(), start).len(), 0);
        assert!(locks.holds_any("G", start + EXPIRY) && !locks.holds_any("G", start + EXPIRY * 2));
        assert_eq!(locks.lock("H", "b", queue(), start).len(), 1, "another group has locks of its own");
        assert_eq!(locks.lock("G", "a", queue(), start + EXPIRY).len(), 1, "renewed");
        assert_eq!(locks.lock("G", "b", queue(), start + EXPIRY * 2).len(), 0, "60 s from the renewal on");
        assert_eq!(locks.lock("G", "b", queue(), start + EXPIRY * 2 + Duration::from_millis(1)).len(), 1);
        locks.unlock("G", "a", queue());
        assert_eq!(locks.lock("G", "a", queue(), start + EXPIRY * 2).len(), 0, "only the holder unlocks");
        locks.unlock("G", "b", queue());
        assert_eq!(locks.lock("G", "a", queue(), start + EXPIRY * 2).len(), 1);
        locks.expire(start + EXPIRY * 4);
        assert!(locks.groups.lock().is_empty());
    }
}
