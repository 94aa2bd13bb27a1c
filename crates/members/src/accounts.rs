//! Users with their rights, as they are copied to a group that joins.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Client, RequestError, users};
use protocol::bodies::acl::{AclInfo, UserInfo, subject};
use protocol::codes::ResponseCode;

/// A change is answered when the broker's disk and its slaves have it.
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Account {
    pub(crate) user: UserInfo,
    rights: AclInfo,
}

impl Account {
    /// Makes a master have just this; repeatable.
    pub(crate) async fn put(&self, master: &Client) -> Result<(), RequestError> {
        users::put_user(master, &self.user, TIMEOUT).await?;
        users::set_acl(master, &self.rights, TIMEOUT).await
    }
}

/// Returns those that a master stores. Users from its files come without a password, and every broker has them.
pub(crate) async fn read(master: &Client) -> Result<Vec<Account>, RequestError> {
    let users = match users::list_users(master, TIMEOUT).await {
        // A broker from before access control.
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

/// Returns those that are not there as they should be; of several with one name the first counts.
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
