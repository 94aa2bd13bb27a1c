//! Reads and writes users with their ACLs, to copy them to a broker group that is being added.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Client, RequestError, users};
use protocol::bodies::acl::{AclInfo, UserInfo, subject};
use protocol::codes::ResponseCode;

/// A broker responds to a change only after it is flushed and replicated.
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Account {
    pub(crate) user: UserInfo,
    rights: AclInfo,
}

impl Account {
    /// Creates or replaces this user and its ACL on a master. Idempotent.
    pub(crate) async fn put(&self, master: &Client) -> Result<(), RequestError> {
        users::put_user(master, &self.user, TIMEOUT).await?;
        users::set_acl(master, &self.rights, TIMEOUT).await
    }
}

/// Returns the users that a master stores. Users from its credential files are skipped: they are listed without a
/// password, and every broker has them.
pub(crate) async fn read(master: &Client) -> Result<Vec<Account>, RequestError> {
    let users = match users::list_users(master, TIMEOUT).await {
        // The broker's version has no access control.
        Err(error) if error.refusal() == Some(ResponseCode::REQUEST_CODE_NOT_SUPPORTED) => {
            return Ok(Vec::new());
        }
        listed => listed?,
    };
    let rights = users::list_acls(master, TIMEOUT).await?.into_iter();
    let mut rights: BTreeMap<String, AclInfo> = rights.map(|acl| (acl.subject.clone(), acl)).collect();
    let account = |user: UserInfo| {
        let subject = subject(&user.username);
        Account { user, rights: rights.remove(&subject).unwrap_or(AclInfo { subject, policies: Vec::new() }) }
    };
    Ok(users.into_iter().filter(|user| user.password.is_some()).map(account).collect())
}

/// Returns the wanted accounts that are missing or different on the target. If a name occurs twice, the first account
/// wins.
pub(crate) fn lacking<'a>(wanted: impl Iterator<Item = &'a Account>, there: &[Account]) -> Vec<Account> {
    let mut lacking = BTreeMap::new();
    for account in wanted {
        lacking.entry(account.user.username.as_str()).or_insert(account);
    }
    for account in there {
        if lacking.get(account.user.username.as_str()) == Some(&account) {
            lacking.remove(account.user.username.as_str());
        }
    }
    lacking.into_values().cloned().collect()
}
