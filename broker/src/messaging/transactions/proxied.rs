//! Index of the open transactions of gRPC clients. Proxies share no state, so the broker provides what only one of them
//! has seen: the half message of a transaction id, and the client that sent it. No I/O.

use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

/// Half messages by topic and message id. It is rebuilt from the log with the open transactions.
#[derive(Debug, Default)]
pub struct ProxiedHalves {
    hasher: RandomState,
    /// The hash of topic and message id, and the physical offset. A hash, because clients choose the length of an id.
    by_id: BTreeSet<(u64, u64)>,
    by_physical: HashMap<u64, (u64, Sender)>,
    /// Number of half messages of each sender.
    senders: HashMap<Sender, usize>,
}

/// A topic and a client id.
pub type Sender = Arc<(String, String)>;

impl ProxiedHalves {
    /// Adds an unresolved half message.
    pub fn insert(&mut self, physical: u64, topic: &str, message_id: &str, client_id: &str) {
        let hash = self.hasher.hash_one((topic, message_id));
        let sender = self.senders.entry(Arc::new((topic.to_owned(), client_id.to_owned())));
        self.by_id.insert((hash, physical));
        self.by_physical.insert(physical, (hash, sender.key().clone()));
        *sender.or_default() += 1;
    }

    /// Removes a half message, if it is in the index.
    pub fn remove(&mut self, physical: u64) {
        let Some((hash, sender)) = self.by_physical.remove(&physical) else { return };
        self.by_id.remove(&(hash, physical));
        match self.senders.get_mut(&sender) {
            Some(count) if *count > 1 => *count -= 1,
            _ => _ = self.senders.remove(&sender),
        }
    }

    /// Returns the physical offsets for a message id, newest first. There are several if the client retried its send.
    /// Hashes can collide, so the caller must compare the record's id.
    pub fn find(&self, topic: &str, message_id: &str) -> impl Iterator<Item = u64> {
        let hash = self.hasher.hash_one((topic, message_id));
        self.by_id.range((hash, 0)..=(hash, u64::MAX)).rev().map(|(_, physical)| *physical)
    }

    /// Returns the senders that have open transactions.
    pub fn senders(&self) -> Vec<Sender> {
        self.senders.keys().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sender_is_listed_until_its_last_half_message_is_removed() {
        let mut index = ProxiedHalves::default();
        for (physical, topic) in [(10, "T"), (20, "T"), (30, "Other")] {
            index.insert(physical, topic, "ID", "client");
        }
        assert_eq!(Vec::from_iter(index.find("T", "ID")), [20, 10]);
        [20, 20, 30].into_iter().for_each(|physical| index.remove(physical));
        assert_eq!(index.senders(), [Arc::new(("T".into(), "client".into()))]);
        index.remove(10);
        assert_eq!((index.senders.len(), index.by_id.len(), index.by_physical.len()), (0, 0, 0));
    }
}
