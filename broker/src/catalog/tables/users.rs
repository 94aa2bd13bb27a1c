//! The table of users with their ACLs and sealed passwords, in `users.jsonl`. A change is persisted first, then applied
//! to the authorizer, and only then acknowledged.
//!
//! The inner user is the account with which the cluster's servers call each other.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use access::{Keyring, Sealed, StoredUser, StoredUsers};
use daemon::access::Access;
use parking_lot::{Mutex, RwLock};
use tracing::{error, warn};

use crate::base::journal::{Journal, LoadError};
use crate::base::wake::WakeHandle;
use crate::catalog::tables::MAX_CONFIG;

/// Maximum total size of all users in bytes, so that they fit in a list response.
const MAX_TABLE: usize = 8 << 20;
/// Maximum total size of all administrators in bytes, so that they fit, sealed, in the header of a registration.
const MAX_ADMINISTRATORS: usize = 512 << 10;
/// Maximum requests that wait on a slave for a change to be replicated.
const MAX_WAITING: usize = 1024;

/// The users of a broker.
pub struct Users {
    access: Arc<Access>,
    cluster: String,
    table: RwLock<BTreeMap<String, StoredUser>>,
    /// Its lock also serializes changes.
    journal: Mutex<Journal>,
    bytes: AtomicUsize,
    locked: AtomicUsize,
    waiting: Mutex<Vec<WakeHandle>>,
}

impl Users {
    /// Loads the table from a directory and passes the users to the authorizer.
    pub fn load(dir: &Path, cluster: &str, access: Arc<Access>) -> Result<Users, LoadError> {
        let (journal, table) = Journal::open(&dir.join("users.jsonl"))?;
        let users = Users {
            access,
            cluster: cluster.to_owned(),
            table: RwLock::new(table),
            journal: Mutex::new(journal),
            bytes: AtomicUsize::new(0),
            locked: AtomicUsize::new(0),
            waiting: Mutex::default(),
        };

        users.publish();
        Ok(users)
    }

    /// Returns a user by name.
    pub fn get(&self, name: &str) -> Option<StoredUser> {
        self.table.read().get(name).cloned()
    }

    /// Returns all users, sorted by name.
    pub fn all(&self) -> Vec<StoredUser> {
        self.table.read().values().cloned().collect()
    }

    /// Returns whether any user has quotas.
    pub fn has_quotas(&self) -> bool {
        self.table.read().values().any(StoredUser::has_quotas)
    }

    /// Returns the number of users whose password cannot be unsealed with any of the inner user's secrets.
    pub fn locked(&self) -> usize {
        self.locked.load(Ordering::Relaxed)
    }

    /// Returns the sealed list of users who may administer name servers, if there are any.
    pub fn administrators(&self) -> Option<Sealed> {
        let users: Vec<_> =
            self.table.read().values().filter_map(|u| u.as_administrator(&self.cluster)).collect();
        if users.is_empty() { None } else { StoredUsers { users }.seal(&self.access.keys()) }
    }

    /// Checks that there is room for a new or changed user.
    ///
    /// # Errors
    /// A size limit would be exceeded. The message includes the remedy.
    pub fn check_capacity(&self, user: &StoredUser) -> Result<(), String> {
        let table = self.table.read();
        let name = &user.name;
        let bytes = size(user);
        if bytes > MAX_CONFIG {
            return Err(format!(
                "the ACL of {name} takes more than {MAX_CONFIG} bytes; use prefixes, as in Topic:orders-*"
            ));
        }
        if self.bytes.load(Ordering::Relaxed) + bytes > MAX_TABLE + table.get(name).map_or(0, size) {
            return Err(format!(
                "all users and ACLs would take more than {MAX_TABLE} bytes; delete some first"
            ));
        }

        let administrator = |user: &StoredUser| user.as_administrator(&self.cluster).as_ref().map(size);
        let others =
            || table.values().filter(|other| other.name != *name).filter_map(administrator).sum::<usize>();
        if administrator(user).is_some_and(|own| own + others() > MAX_ADMINISTRATORS) {
            return Err(format!(
                "users with permissions on the cluster would take more than {MAX_ADMINISTRATORS} bytes; give Topic:* and Group:* instead of *"
            ));
        }
        Ok(())
    }

    /// Stores or deletes a user, and returns whether name servers must be updated. Durable on return.
    pub fn set(&self, name: &str, user: Option<StoredUser>) -> io::Result<bool> {
        let mut journal = self.journal.lock();
        let keys = self.access.keys();
        let old = self.get(name);
        let new = user.map(|user| user.resealed(&keys));
        if old == new {
            return Ok(false);
        }

        if journal.is_stale(self.table.read().len()) {
            journal.rewrite(&self.table.read())?;
        }
        journal.append([(name, new.as_ref())].into_iter())?;

        if let Some(user) = &new {
            self.access.authorizer.put_account(user.account(&keys));
            self.table.write().insert(name.to_owned(), user.clone());
        } else {
            self.access.authorizer.remove_account(name);
            self.table.write().remove(name);
        }

        self.bytes.fetch_add(new.as_ref().map_or(0, size), Ordering::Relaxed);
        self.bytes.fetch_sub(old.as_ref().map_or(0, size), Ordering::Relaxed);
        if old.iter().chain(&new).any(|user| is_locked(user, &keys)) {
            self.count_locked(&keys);
        }

        self.wake();
        Ok(old.iter().chain(&new).any(|user| user.as_administrator(&self.cluster).is_some()))
    }

    /// Replaces all users with the master's. Durable on return.
    pub fn replace(&self, users: Vec<StoredUser>) -> io::Result<()> {
        let mut journal = self.journal.lock();
        if self.rewrite(&mut journal, users)? {
            self.publish();
        }
        Ok(())
    }

    /// Seals all passwords with the inner user's first secret, and returns whether that was persisted.
    pub fn reseal(&self) -> bool {
        let mut journal = self.journal.lock();
        let written = self.rewrite(&mut journal, self.all());
        // A new key may unseal passwords that were locked.
        self.publish();
        written
            .inspect_err(|e| warn!("passwords are not resealed yet, keep the inner user's old secret: {e}"))
            .is_ok()
    }

    /// Registers a handle to wake at the next change. Returns false if too many are waiting.
    pub fn register(&self, waker: WakeHandle) -> bool {
        let mut waiting = self.waiting.lock();
        let has_room = waiting.len() < MAX_WAITING;
        waiting.extend(has_room.then_some(waker));
        has_room
    }

    /// Removes a wake handle.
    pub fn unregister(&self, waker: &WakeHandle) {
        self.waiting.lock().retain(|other| other.key() != waker.key());
    }

    fn rewrite(&self, journal: &mut Journal, users: Vec<StoredUser>) -> io::Result<bool> {
        let keys = self.access.keys();
        let table = users.into_iter().map(|user| (user.name.clone(), user.resealed(&keys))).collect();
        let differs = *self.table.read() != table;
        if differs {
            journal.rewrite(&table)?;
            *self.table.write() = table;
        }
        Ok(differs)
    }

    fn publish(&self) {
        let keys = self.access.keys();
        self.access.authorizer.set_accounts(self.table.read().values().map(|user| user.account(&keys)));
        self.bytes.store(self.table.read().values().map(size).sum(), Ordering::Relaxed);
        self.count_locked(&keys);
        self.wake();
    }

    fn count_locked(&self, keys: &Keyring) {
        let users = self.table.read().values().filter(|user| is_locked(user, keys)).count();
        if self.locked.swap(users, Ordering::Relaxed) == 0 && users > 0 {
            error!(
                users,
                "passwords are sealed with a secret that innerUserFile lacks; put it back, or set new passwords"
            );
        }
    }

    fn wake(&self) {
        std::mem::take(&mut *self.waiting.lock()).iter().for_each(WakeHandle::wake);
    }
}

fn is_locked(user: &StoredUser, keys: &Keyring) -> bool {
    user.info(keys).password.is_none()
}

fn size(user: &StoredUser) -> usize {
    serde_json::to_vec(user).map_or(0, |text| text.len())
}
