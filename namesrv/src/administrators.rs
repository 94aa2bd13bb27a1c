//! The users who may administer a name server. It stores none: masters name them in every registration, and they go with
//! the master's connection.

use std::collections::BTreeMap;

use access::{Sealed, StoredUsers};
use daemon::access::Access;
use parking_lot::Mutex;

/// What each master has said last, by the number of its connection.
#[derive(Default)]
pub struct Administrators(Mutex<BTreeMap<u64, StoredUsers>>);

impl Administrators {
    /// Replaces those of a connection. A list that the inner user has not sealed counts as none.
    pub fn set(&self, access: &Access, connection: u64, sealed: Option<&str>) {
        let keys = access.keys();
        let list = sealed.and_then(|text| StoredUsers::open(&Sealed(text.to_owned()), &keys));
        let mut all = self.0.lock();
        if all.get(&connection) == list.as_ref() {
            return;
        }
        match list {
            Some(list) => all.insert(connection, list),
            None => all.remove(&connection),
        };
        access.gate.set_accounts(all.values().flat_map(|list| &list.users).map(|user| user.account(&keys)));
    }
}
