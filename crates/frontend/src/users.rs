//! Fetches users and their ACLs from the brokers and applies them to this process's authorizer.

use std::sync::Arc;

use access::{Account, Mode};
use daemon::access::Access;
use protocol::bodies::acl::{AclInfo, UserInfo, subject};
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::requests::Fields;
use tokio::time::Instant;

use crate::cluster::cache::{Cache, CacheConfig};
use crate::cluster::server::Request;
use crate::cluster::{CALL_TIMEOUT, Cluster, first_success};
use crate::refusal::{Code, Refusal};

pub const MAX_USER_NAME: usize = 256;

/// A user and ACL as stored on the brokers; `None` if there is no such user with a password.
type Stored = Option<(UserInfo, Option<AclInfo>)>;

pub struct Permissions {
    pub access: Arc<Access>,
    users: Cache<Stored>,
}

impl Rights {
    pub fn new(caching: Caching, access: Arc<Access>) -> Rights {
        Rights { access, users: Cache::new(caching) }
    }

    /// Brings the gate up to date on a user. Fails only while rights are enforced.
    pub async fn load(&self, cluster: &Arc<Cluster>, user: &str) -> Result<(), Refusal> {
        let fetched = self
            .users
            .get(user, |old| Box::pin(fetch(cluster.clone(), self.access.clone(), user.to_owned(), old)))
            .await;
        match fetched {
            Err(refusal) if self.are_enforced() => Err(refusal),
            _ => Ok(()),
        }
    }

    pub fn are_enabled(&self) -> bool {
        self.access.authorizer.is_on()
    }

    pub fn are_enforced(&self) -> bool {
        self.access.authorizer.mode() == Mode::Enforce
    }

/// Fetches a user and puts it in force.
async fn fetch(
    cluster: Arc<Cluster>,
    access: Arc<Access>,
    name: String,
    old: Option<Arc<Stored>>,
) -> Result<Stored, Refusal> {
    let (brokers, gate) = (cluster.broker_names().await, &access.gate);
    let stored =
        match first_success(brokers.iter().map(|broker| fetch_from(&cluster, broker, &name)).collect()).await
        {
            Err(refusal) if refusal.code == Code::NotFound => None,
            Err(refusal) => {
                return Err(Refusal {
                    message: format!("users cannot be read from the brokers: {}", refusal.message),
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
    let body = cluster
        .insist(broker, Request::new(code, &Fields(&[field])), Instant::now() + CALL_TIMEOUT)
        .await?
        .body;
    (!body.is_empty()).then(|| T::decode(&body).map_err(Refusal::internal)).transpose()
}
