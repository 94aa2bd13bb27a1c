//! Access control for gRPC calls. Users and ACLs come from the brokers, and the `access` crate applies the same rules
//! as on a broker.

use std::sync::Arc;

use access::{AccessDenied, Account, Actions, Requirement};
use data_encoding::HEXUPPER_PERMISSIVE;
use frontend::users::MAX_USER_NAME;
use futures::FutureExt;
use remoting::Caller;

use crate::call::Call;
use crate::error::{Code, ResponseError, Result};
use crate::time::now_ms;

/// Maximum size in bytes of the date and of the signature, which every open call retains.
const MAX_SIGNATURE_FIELD: usize = 256;

/// The parsed header `MQv2-HMAC-SHA1 Credential=NAME, SignedHeaders=x-mq-date-time, Signature=HEX`, and the date that
/// it signs.
#[derive(Debug, PartialEq)]
pub struct Signature {
    user: String,
    date: String,
    mac: Vec<u8>,
}

impl Signature {
    pub fn read(authorization: &str, date: &str) -> Option<Signature> {
        let (_, fields) = authorization.split_once(' ')?;
        let field = |name| fields.split(',').find_map(|field| field.trim().strip_prefix(name));
        // Some SDKs append a region and a service.
        let user = field("Credential=")?
            .split('/')
            .next()
            .filter(|user| (1..=MAX_USER_NAME).contains(&user.len()))?;
        let hex = field("Signature=").filter(|hex| hex.len().max(date.len()) <= MAX_SIGNATURE_FIELD)?;
        let mac = HEXUPPER_PERMISSIVE.decode(hex.as_bytes()).ok()?;
        Some(Signature { user: user.to_owned(), date: date.to_owned(), mac })
    }
}

impl Call {
    /// Authenticates a new call. While it waits for the brokers, it counts against its address, or against the user that
    /// it names if that one is known. So unknown names do not lock out the users behind the same load balancer.
    pub async fn authenticate_new(&self) -> Result<Option<Arc<Account>>> {
        let mut authenticating = std::pin::pin!(self.authenticate());
        if let Some(account) = authenticating.as_mut().now_or_never() {
            return account;
        }
        let authorizer = &self.proxy().permissions.access.authorizer;
        let caller = match self.signature.as_ref().and_then(|signature| authorizer.account(&signature.user)) {
            Some(account) => Caller::User(account.name.as_str().into()),
            None => Caller::Address(self.connection.origin.source),
        };
        let _waiting = self.proxy().logins.share(Some(&caller)).try_acquire(1)?;
        authenticating.await
    }

    /// Returns the user that signed the call, or `None` if authentication fails and ACLs are not enforced.
    pub async fn authenticate(&self) -> Result<Option<Arc<Account>>> {
        let Some(Signature { user, date, mac }) = self.signature.as_deref() else {
            return self.apply_acl_mode(Err(self.proxy().permissions.access.authorizer.unsigned()));
        };
        let permissions = &self.proxy().permissions;
        permissions.load(user).await?;
        self.apply_acl_mode(permissions.access.authorizer.authenticate(user, date.as_bytes(), mac, now_ms()))
    }

    pub fn authorize(&self, requirement: Requirement<'_>) -> Result<()> {
        self.authorize_as(self.account.as_deref(), requirement)
    }

    pub fn authorize_as(&self, account: Option<&Account>, requirement: Requirement<'_>) -> Result<()> {
        let Some(account) = account else { return Ok(()) };
        let authorizer = &self.proxy().permissions.access.authorizer;
        self.apply_acl_mode(authorizer.authorize(account, &requirement, self.connection.origin.source))
            .map(drop)
    }

    pub fn authorize_publish(&self, topic: &str) -> Result<()> {
        self.authorize(Requirement::topic(topic, Actions::PUB))
    }

    pub fn authorize_consume(&self, topic: &str, group: &str) -> Result<()> {
        self.authorize(Requirement::topic(topic, Actions::SUB))?;
        self.authorize(Requirement::group(group, Actions::SUB))
    }

    fn apply_acl_mode<T>(&self, decision: Result<T, AccessDenied>) -> Result<Option<T>> {
        match decision {
            Err(denial)
                if self.proxy().permissions.access.on_denied(
                    &denial,
                    self.connection.origin.source,
                    "gRPC",
                ) =>
            {
                Err(ResponseError::new(Code::Unauthorized, denial))
            }
            decision => Ok(decision.ok()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signatures_are_read_as_each_sdk_writes_them() {
        let read = |user, hex| {
            Signature::read(
                &format!("MQv2-HMAC-SHA1 Credential={user}, SignedHeaders=x, Signature={hex}"),
                "d",
            )
        };
        for (user, hex) in [("u", "0AFF"), ("u//Rocketmq", "0aff")] {
            assert_eq!(
                read(user, hex),
                Some(Signature { user: "u".into(), date: "d".into(), mac: vec![10, 255] })
            );
        }
        assert_eq!([read("", "0A"), read("u", "0AF"), read("u", "0é0")], [None, None, None]);
    }
}
