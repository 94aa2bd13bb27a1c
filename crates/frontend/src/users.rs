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
use crate::error::{Code, ResponseError, Result};

pub const MAX_USER_NAME: usize = 256;

/// A user and ACL as stored on the brokers; `None` if there is no such user with a password.
type Stored = Option<(UserInfo, Option<AclInfo>)>;

pub struct Permissions {
    pub access: Arc<Access>,
    cluster: Arc<Cluster>,
    users: Cache<Stored>,
}

impl Permissions {
    pub fn new(caching: CacheConfig, access: Arc<Access>, cluster: Arc<Cluster>) -> Permissions {
        Permissions { access, cluster, users: Cache::new(caching, Option::is_some) }
    }

    /// Refreshes a user in the authorizer. Fails only while ACLs are enforced.
    pub async fn load(self: &Arc<Self>, user: &str) -> Result<()> {
        // Its password is in this server's files, so it can log in while a broker group is down.
        if self.access.authorizer.is_configured(user) {
            return Ok(());
        }
        match self.users.get(user, |old| Box::pin(self.clone().fetch(user.to_owned(), old))).await {
            Err(error) if self.are_enforced() => Err(error),
            _ => Ok(()),
        }
    }

    pub fn are_enabled(&self) -> bool {
        self.access.authorizer.is_on()
    }

    pub fn are_enforced(&self) -> bool {
        self.access.authorizer.mode() == Mode::Enforce
    }

    /// Fetches a user and applies it to the authorizer.
    async fn fetch(self: Arc<Self>, name: String, old: Option<Arc<Stored>>) -> Result<Stored> {
        let (brokers, authorizer) = (self.cluster.broker_names().await, &self.access.authorizer);
        let attempts = brokers.iter().map(|broker| self.fetch_from(broker, &name)).collect();
        let stored = match first_success(attempts).await {
            Err(error) if error.code == Code::NotFound => None,
            Err(error) => {
                return Err(ResponseError {
                    message: format!("users cannot be read from the brokers: {}", error.message),
                    ..error
                });
            }
            Ok(found) => Some(found),
        };
        if old.as_deref() != Some(&stored) {
            match stored.as_ref().map(|(user, acl)| Account::from_wire(user, acl.as_ref())) {
                Some(Ok(account)) => authorizer.put_account(account),
                Some(Err(invalid)) => {
                    tracing::warn!(user = name, "user is locked out, its ACL is invalid: {}", invalid.remark);
                    authorizer.remove_account(&name);
                }
                None => authorizer.remove_account(&name),
            }
        }
        Ok(stored)
    }

    /// Fetches a user from one broker group. A new group may lack users, so a missing user is an error and the next group
    /// is tried.
    async fn fetch_from(&self, broker: &str, name: &str) -> Result<(UserInfo, Option<AclInfo>)> {
        let user: Option<UserInfo> = self.query(broker, RequestCode::GET_USER, ("username", name)).await?;
        let user = user
            .filter(|user| user.password.is_some())
            .ok_or_else(|| ResponseError::new(Code::NotFound, name))?;
        Ok((user, self.query(broker, RequestCode::GET_ACL, ("subject", &subject(name))).await?))
    }

    async fn query<T: JsonBody>(
        &self,
        broker: &str,
        code: RequestCode,
        field: (&str, &str),
    ) -> Result<Option<T>> {
        let body = self
            .cluster
            .call_with_retry(broker, Request::new(code, &Fields(&[field])), Instant::now() + CALL_TIMEOUT)
            .await?
            .body;
        (!body.is_empty()).then(|| T::decode(&body).map_err(ResponseError::internal)).transpose()
    }
}
