//! A user in the form that the authorizer uses: signing keys, a privilege level and ACL entries.

use std::fmt;
use std::sync::Arc;

use protocol::bodies::acl::{AclInfo, DISABLE, ENABLE, NORMAL, Quotas, SUPER, UserInfo, subject};
use protocol::signature::{Key, Secret};

use crate::error::InvalidEdit;
use crate::permissions::{Permissions, parse_flag};
use crate::quota::Meter;

/// A user's privilege level, which applies regardless of ACL entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Privilege {
    /// Has only the permissions that ACL entries or the default decision grant.
    #[default]
    Normal,
    /// May send any request except those reserved for cluster members.
    Super,
    /// The inner user, which cluster members use among themselves. May send any request.
    Inner,
}

/// A user who can be authenticated.
#[derive(Clone, Default)]
pub struct Account {
    pub name: String,
    pub privilege: Privilege,
    /// Set by the authorizer if quotas apply to the user. Later versions of the account share it.
    pub meter: Option<Arc<Meter>>,
    /// The user's own quotas, without the defaults.
    pub(crate) quotas: Quotas,
    pub(crate) disabled: bool,
    pub(crate) permissions: Permissions,
    /// The accepted signing keys, each with an optional expiry in ms since the Unix epoch.
    keys: Vec<(Key, Option<i64>)>,
}

impl Account {
    /// Creates an account from a broker's response. An account without a password accepts no signature.
    ///
    /// # Errors
    /// The user type, the user status or an ACL entry is invalid.
    pub fn from_wire(user: &UserInfo, acl: Option<&AclInfo>) -> Result<Account, InvalidEdit> {
        let permissions = Permissions::parse(acl.map_or(&[], |acl| &acl.policies))?;
        Ok(Account::from_parts(
            user,
            is_super(user)? == Some(true),
            is_disabled(user)? == Some(true),
            permissions,
        ))
    }

    pub(crate) fn from_parts(
        user: &UserInfo,
        is_super: bool,
        disabled: bool,
        permissions: Permissions,
    ) -> Account {
        let privilege = if is_super { Privilege::Super } else { Privilege::Normal };
        let quotas = user.quotas.unwrap_or_default();
        let mut account =
            Account { quotas, disabled, permissions, ..Account::new(&user.username, privilege) };
        account.add_key(user.password.as_ref(), None);
        account.add_key(user.previous_password.as_ref(), Some(user.previous_until_ms.unwrap_or(0)));
        account
    }

    pub(crate) fn new(name: &str, privilege: Privilege) -> Account {
        Account { name: name.to_owned(), privilege, ..Account::default() }
    }

    /// Creates an account for a user from a credential file, where a normal user is an application's.
    pub(crate) fn configured(name: &str, privilege: Privilege) -> Account {
        let permissions = (privilege == Privilege::Normal).then(Permissions::of_application);
        Account { permissions: permissions.unwrap_or_default(), ..Account::new(name, privilege) }
    }

    /// Returns the entries whose resource contains `filter`, if there are any.
    pub fn acl(&self, filter: &str) -> Option<AclInfo> {
        let policies = self.permissions.policies(filter);
        (!policies.is_empty()).then(|| AclInfo { policies, subject: subject(&self.name) })
    }

    pub(crate) fn add_key(&mut self, secret: Option<&Secret>, until_ms: Option<i64>) {
        let secret = secret.filter(|secret| !secret.expose().is_empty());
        self.keys.extend(secret.map(|secret| (Key::new(secret), until_ms)));
    }

    /// Returns when the next key expires, in ms since the Unix epoch.
    pub(crate) fn next_expiry(&self, now_ms: i64) -> Option<i64> {
        self.keys.iter().filter_map(|(_, until_ms)| *until_ms).filter(|until_ms| now_ms < *until_ms).min()
    }

    /// Returns whether an unexpired key satisfies `verifies`. Reads the clock only for keys that have an expiry.
    pub(crate) fn has_key(&self, verifies: impl Fn(&Key) -> bool, now_ms: impl Fn() -> i64) -> bool {
        self.keys.iter().any(|(key, until_ms)| until_ms.is_none_or(|until| now_ms() < until) && verifies(key))
    }
}

impl fmt::Debug for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Account")
            .field("name", &self.name)
            .field("privilege", &self.privilege)
            .finish_non_exhaustive()
    }
}

pub(crate) fn is_super(user: &UserInfo) -> Result<Option<bool>, InvalidEdit> {
    parse_flag("userType", user.user_type.as_deref(), SUPER, NORMAL)
}

pub(crate) fn is_disabled(user: &UserInfo) -> Result<Option<bool>, InvalidEdit> {
    parse_flag("userStatus", user.user_status.as_deref(), DISABLE, ENABLE)
}
