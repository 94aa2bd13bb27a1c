//! Access control for gRPC calls. Users and their rights come from the brokers; `access` decides as it does there.

use std::sync::Arc;

use access::{Account, Actions, Mode, Need, Refused};
use daemon::access::Access;
use protocol::bodies::acl::{AclInfo, UserInfo, subject};
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::requests::Fields;
use tokio::time::Instant;

use crate::Config;
use crate::call::Call;
use crate::cluster::cache::Cache;
use crate::cluster::server::Request;
use crate::cluster::{Cluster, PATIENCE, first_success};
use crate::refusal::Refusal;
use crate::state::Proxy;
use crate::time::now_ms;
use crate::v2::Code;

const MAX_USER_NAME: usize = 256;

/// A user as the brokers have it; `None` if they have none of that name with a password.
type Stored = Option<(UserInfo, Option<AclInfo>)>;

pub struct Rights {
    access: Arc<Access>,
    users: Cache<Stored>,
}

impl Rights {
    pub fn new(config: &Config, access: Arc<Access>) -> Rights {
        Rights { access, users: Cache::new(config) }
    }

    pub fn are_on(&self) -> bool {
        self.access.gate.is_on()
    }

    pub fn are_enforced(&self) -> bool {
        self.access.gate.mode() == Mode::Enforce
    }
}

/// `MQv2-HMAC-SHA1 Credential=NAME, SignedHeaders=x-mq-date-time, Signature=HEX`, and what it signs.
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
            return self.judge(Err(Refused::unsigned()));
        };
        let rights = &self.proxy().rights;
        let fetched =
            rights.users.get(user, |old| Box::pin(fetch(self.proxy().clone(), user.clone(), old))).await;
        match fetched {
            Err(refusal) if rights.are_enforced() => Err(refusal),
            _ => self.judge(rights.access.gate.authenticate(user, date.as_bytes(), mac, now_ms())),
        }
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
            verdict => Ok(verdict.ok()),
        }
    }
}

/// Fetches a user and puts it in force.
async fn fetch(proxy: Arc<Proxy>, name: String, old: Option<Arc<Stored>>) -> Result<Stored, Refusal> {
    let (brokers, gate) = (proxy.cluster.broker_names(), &proxy.rights.access.gate);
    let stored =
        match first_success(brokers.iter().map(|broker| fetch_from(&proxy.cluster, broker, &name)).collect())
            .await
        {
            Err(refusal) if refusal.code == Code::NotFound => None,
            Err(refusal) => {
                return Err(Refusal {
                    message: format!("the proxy cannot read users: {}", refusal.message),
                    ..refusal
                });
            }
            Ok(found) => Some(found),
        };
    if old.as_deref() != Some(&stored) {
        match stored.as_ref().map(|(user, acl)| Account::from_wire(user, acl.as_ref())) {
            Some(Ok(account)) => gate.put_account(account),
            Some(Err(invalid)) => {
                tracing::warn!(
                    user = name,
                    "user is locked out, its rights cannot be read: {}",
                    invalid.remark
                );
                gate.remove_account(&name);
            }
            None => gate.remove_account(&name),
        }
    }
    Ok(stored)
}

/// A broker group that has just joined may lack users, so that counts as a failure and the next one is asked.
async fn fetch_from(
    cluster: &Cluster,
    broker: &str,
    name: &str,
) -> Result<(UserInfo, Option<AclInfo>), Refusal> {
    let user: Option<UserInfo> = ask(cluster, broker, RequestCode::GET_USER, ("username", name)).await?;
    let user =
        user.filter(|user| user.password.is_some()).ok_or_else(|| Refusal::new(Code::NotFound, name))?;
    Ok((user, ask(cluster, broker, RequestCode::GET_ACL, ("subject", &subject(name))).await?))
}

async fn ask<T: JsonBody>(
    cluster: &Cluster,
    broker: &str,
    code: RequestCode,
    field: (&str, &str),
) -> Result<Option<T>, Refusal> {
    let body =
        cluster.insist(broker, Request::new(code, &Fields(&[field])), Instant::now() + PATIENCE).await?.body;
    (!body.is_empty()).then(|| T::decode(&body).map_err(Refusal::internal)).transpose()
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
