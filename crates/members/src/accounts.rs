//! Reads and writes users with their ACLs, to copy them to a broker group that is being added.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Client, RequestError, users};
use protocol::bodies::acl::{AclInfo, UserInfo, subject};

/// A broker responds to a change only after it is flushed and replicated.
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Account {
    pub(crate) user: UserInfo,
    acl: AclInfo,
}

impl Account {
    /// Creates or replaces this user and its ACL on a master. Idempotent.
    pub(crate) async fn put(&self, master: &Client) -> Result<(), RequestError> {
        // Without the field, the master would keep quotas that the source no longer has.
        let user = UserInfo { quotas: Some(self.user.quotas.unwrap_or_default()), ..self.user.clone() };
        users::put_user(master, &user, TIMEOUT).await?;
        users::set_acl(master, &self.acl, TIMEOUT).await
    }
}

/// Returns the users that a master stores. Users from its credential files are skipped: they are listed without a
/// password, and every broker has them.
pub(crate) async fn read(master: &Client) -> Result<Vec<Account>, RequestError> {
    let users = users::list_users(master, TIMEOUT).await?;
    let acls = users::list_acls(master, TIMEOUT).await?.into_iter();
    let mut acls: BTreeMap<String, AclInfo> = acls.map(|acl| (acl.subject.clone(), acl)).collect();
    let account = |user: UserInfo| {
        let subject = subject(&user.username);
        Account { user, acl: acls.remove(&subject).unwrap_or(AclInfo { subject, policies: Vec::new() }) }
    };
    Ok(users.into_iter().filter(|user| user.password.is_some()).map(account).collect())
}

/// Returns the wanted accounts that are missing or different on the target. If a name occurs twice, the first account
/// wins.
pub(crate) fn missing<'a>(wanted: impl Iterator<Item = &'a Account>, existing: &[Account]) -> Vec<Account> {
    let mut missing = BTreeMap::new();
    for account in wanted {
        missing.entry(account.user.username.as_str()).or_insert(account);
    }
    for account in existing {
        if missing.get(account.user.username.as_str()) == Some(&account) {
            missing.remove(account.user.username.as_str());
        }
    }
    missing.into_values().cloned().collect()
}
