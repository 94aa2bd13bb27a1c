//! Access control for gRPC calls. Users and ACLs come from the brokers, and the `access` crate applies the same rules
//! as on a broker.

use std::sync::Arc;

use access::{AccessDenied, Account, Actions, Requirement};
use frontend::users::MAX_USER_NAME;

use crate::call::Call;
use crate::refusal::{Code, Refusal};
use crate::time::now_ms;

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
        let hex = field("Signature=")?;
        let mac = (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok());
        Some(Signature { user: user.to_owned(), date: date.to_owned(), mac: mac.collect::<Option<_>>()? })
    }
}

impl Call {
    /// Returns who has signed the call; `None` if that fails and rights are not enforced.
    pub async fn authenticate(&self) -> Result<Option<Arc<Account>>, Refusal> {
        let Some(Signature { user, date, mac }) = self.signature.as_deref() else {
            return self.apply_acl_mode(Err(AccessDenied::unsigned()));
        };
        let rights = &self.proxy().rights;
        rights.load(self.cluster(), user).await?;
        self.judge(rights.access.gate.authenticate(user, date.as_bytes(), mac, now_ms()))
    }

    pub fn may(&self, need: Need<'_>) -> Result<(), Refusal> {
        self.may_as(self.account.as_deref(), need)
    }

    pub fn may_as(&self, account: Option<&Account>, need: Need<'_>) -> Result<(), Refusal> {
        let Some(account) = account else { return Ok(()) };
        self.judge(self.proxy().rights.access.gate.authorize(account, &need, self.connection.source))
            .map(drop)
    }

    pub fn may_publish(&self, topic: &str) -> Result<(), Refusal> {
        self.may(Need::topic(topic, Actions::PUB))
    }

    pub fn may_consume(&self, topic: &str, group: &str) -> Result<(), Refusal> {
        self.may(Need::topic(topic, Actions::SUB))?;
        self.may(Need::group(group, Actions::SUB))
    }

    fn judge<T>(&self, verdict: Result<T, Refused>) -> Result<Option<T>, Refusal> {
        match verdict {
            Err(refused) if self.proxy().rights.access.refuses(&refused, self.connection.source, "gRPC") => {
                Err(Refusal::new(Code::Unauthorized, refused))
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
