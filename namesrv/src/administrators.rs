//! The users who may administer a name server. The name server persists none: masters send them with every
//! registration, and they are removed when the master's connection closes.

use std::collections::BTreeMap;

use access::{Sealed, StoredUsers};
use daemon::access::Access;
use parking_lot::Mutex;

/// The latest user list from each master, by connection id.
#[derive(Default)]
pub struct Administrators(Mutex<BTreeMap<u64, StoredUsers>>);

impl Administrators {
    /// Replaces the users from one connection. A list that was not encrypted with the inner user's key is treated as
    /// absent.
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
        access
            .authorizer
            .set_accounts(all.values().flat_map(|list| &list.users).map(|user| user.account(&keys)));
    }
}
