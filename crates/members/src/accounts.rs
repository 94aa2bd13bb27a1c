//! Reads and writes users with their ACLs, to copy them to a broker group that is being added.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Client, RequestError, users};
use planner::documents::QuotaSupport;
use protocol::bodies::acl::{AclInfo, UserInfo, subject};
use protocol::codes::ResponseCode;

use crate::quotas::Settings;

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
    let users = match users::list_users(master, TIMEOUT).await {
        // The broker's version has no access control.
        Err(error) if error.response_code() == Some(ResponseCode::REQUEST_CODE_NOT_SUPPORTED) => {
            return Ok(Vec::new());
        }
        listed => listed?,
    };
    let acls = users::list_acls(master, TIMEOUT).await?.into_iter();
    let mut acls: BTreeMap<String, AclInfo> = acls.map(|acl| (acl.subject.clone(), acl)).collect();
    let account = |user: UserInfo| {
        let subject = subject(&user.username);
        Account { user, acl: acls.remove(&subject).unwrap_or(AclInfo { subject, policies: Vec::new() }) }
    };
    Ok(users.into_iter().filter(|user| user.password.is_some()).map(account).collect())
}

/// Removes the quotas if the target's version discards them, as during a rollback. The copy would otherwise never be
/// complete.
pub(crate) async fn drop_unsupported_quotas(
    mut accounts: Vec<&mut Account>,
    target: &Client,
) -> Result<(), RequestError> {
    accounts.retain(|account| account.user.quotas.is_some());
    if !accounts.is_empty() && Settings::read(target).await?.support == QuotaSupport::Unsupported {
        accounts.iter_mut().for_each(|account| account.user.quotas = None);
    }
    Ok(())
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

#[cfg(test)]
mod tests {
    use protocol::bodies::acl::Quotas;
    use protocol::frame::{self, CommandHead, Decoded};
    use protocol::requests::NoFields;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    /// Connects to a broker that responds to one request with these settings.
    async fn broker(settings: &'static str) -> Client {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            let (mut socket, mut input, mut out) =
                (listener.accept().await.unwrap().0, Vec::new(), Vec::new());
            while socket.read_buf(&mut input).await.is_ok_and(|read| read > 0) {
                if let Decoded::Frame(request, _) = frame::decode(&input) {
                    let head = CommandHead::response(&request.header, ResponseCode::SUCCESS.0, None);
                    frame::encode(&mut out, &head, &NoFields, settings.as_bytes());
                    socket.write_all(&out).await.unwrap();
                }
            }
        });
        Client::connect(&address, Default::default()).await.unwrap()
    }

    #[tokio::test]
    async fn a_user_without_its_quotas_is_complete_only_on_a_broker_that_discards_them() {
        for (settings, expected) in [("aclMode=enforce", 0), ("aclMode=enforce\nquotaMode=enforce", 1)] {
            let copied = Account { user: UserInfo::default(), acl: AclInfo::default() };
            let mut wanted = copied.clone();
            wanted.user.quotas = Some(Quotas { connections: Some(1), ..Quotas::default() });
            drop_unsupported_quotas(vec![&mut wanted], &broker(settings).await).await.unwrap();
            assert_eq!(missing([&wanted].into_iter(), &[copied]).len(), expected, "{settings}");
        }
    }
}
