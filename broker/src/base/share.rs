//! A user's share of the entries that outlive its connections: offsets, messages in flight, lite topics and their
//! subscriptions, timers and open transactions. The user is not stored with them. After a restart or a failover they
//! belong to their topic or group, and count against every user who adds to that. No I/O.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use remoting::shares::Shares;

/// The user, or else the topic or group, that an entry counts against. It is a hash, so that entries need no allocation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Holder(u64);

/// The share that a request uses when it adds to one topic or group.
#[derive(Debug, Clone, Copy)]
pub struct Share {
    /// The holder of the new entries.
    pub holder: Holder,
    name: Holder,
}

impl Holder {
    /// Returns the holder of the entries of a topic or group whose user is not known.
    pub fn of_name(name: &str) -> Holder {
        Holder::hash(false, name)
    }

    /// Maps all holders to `count` different ones.
    pub fn reduce(self, count: u64) -> Holder {
        Holder(self.0 % count)
    }

    fn hash(is_user: bool, name: &str) -> Holder {
        Holder(BuildHasherDefault::<DefaultHasher>::default().hash_one((is_user, name)))
    }
}

impl Share {
    /// Returns a user's share. Without a user, the topic or group `name` has its own.
    pub fn new(user: Option<&str>, name: &str) -> Share {
        let name = Holder::of_name(name);
        Share { holder: user.map_or(name, |user| Holder::hash(true, user)), name }
    }

    /// Returns how much of a table counts against this share.
    pub fn held(&self, shares: &Shares<Holder>) -> usize {
        shares.held(&self.holder) + if self.name == self.holder { 0 } else { shares.held(&self.name) }
    }

    /// Applies [`Holder::reduce`].
    pub fn reduce(self, count: u64) -> Share {
        Share { holder: self.holder.reduce(count), name: self.name.reduce(count) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_has_all_entries_of_its_user_and_the_loaded_ones_of_its_name() {
        let mut shares = Shares::default();
        shares.add(Share::new(Some("ann"), "a").holder, 1);
        shares.add(Share::new(Some("ann"), "b").holder, 2);
        shares.add(Holder::of_name("a"), 10);
        let held = [(Some("ann"), "a"), (Some("ann"), "c"), (Some("a"), "b"), (None, "a")];
        assert_eq!(held.map(|(user, name)| Share::new(user, name).held(&shares)), [13, 3, 0, 10]);
    }
}
