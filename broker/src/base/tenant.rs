//! The user for whom the broker is serving a request. Tables charge what they add to this tenant, and remove it when the
//! tenant loses its permissions. Without access control there are no tenants.
//!
//! The tenant is the context of a request instead of an argument, because almost any handler can create a group or a
//! topic. Ordinary sends, replication and background tasks have no tenant.

use std::net::IpAddr;
use std::sync::Arc;

use access::{AccessDenied, Actions, Authorizer, Meter, Mode, Requirement};
use remoting::Caller;

use crate::base::share::{Holder, Share};

tokio::task_local! {
    static CURRENT: Option<Tenant>;
}

/// The user whose shares and quotas a request uses.
#[derive(Debug, Clone)]
pub struct Tenant {
    /// An address for a client without a valid signature, which mode `Report` serves.
    pub holder: Caller,
    /// Set if quotas apply to the user.
    pub meter: Option<Arc<Meter>>,
    /// Whether the inner user signed the request. A proxy or a gateway checks its clients' permissions and rates itself.
    pub is_proxied: bool,
    /// The source address that ACL entries are matched against.
    pub(crate) from: IpAddr,
}

impl Tenant {
    /// Returns the share that the current request uses when it adds to the topic or group `name`.
    pub fn share(name: &str) -> Option<Share> {
        CURRENT.try_with(|tenant| Some(tenant.as_ref()?.share_in(name))).ok()?
    }

    /// Returns the share that this tenant uses in the topic or group `name`.
    pub fn share_in(&self, name: &str) -> Share {
        match &self.holder {
            Caller::User(user) => Share::new(Some(user), name),
            Caller::Address(_) | Caller::Member => Share::new(None, name),
        }
    }

    /// Returns the holder of an entry that is added to the topic or group `name` now, by a request or otherwise.
    pub fn holder_of_new(name: &str) -> Holder {
        Tenant::share(name).map_or_else(|| Holder::of_name(name), |share| share.holder)
    }

    /// Runs `serve` with `tenant` as the current one.
    pub fn scope<T>(tenant: Option<Tenant>, serve: impl FnOnce() -> T) -> T {
        match tenant {
            Some(tenant) => CURRENT.sync_scope(Some(tenant), serve),
            None => serve(),
        }
    }

    /// Runs `work` without a tenant, because the broker does it for itself.
    pub fn without<T>(work: impl FnOnce() -> T) -> T {
        CURRENT.sync_scope(None, work)
    }

    /// Returns the tenant of the request that is being served.
    pub fn current() -> Option<Tenant> {
        CURRENT.try_with(Clone::clone).ok()?
    }

    /// Checks that the tenant is still an enabled user, with `Sub` on a group and on topics.
    ///
    /// # Errors
    /// Permissions are enforced and the tenant lacks one.
    pub fn check<'a>(
        &self,
        authorizer: &Authorizer,
        group: Option<&'a str>,
        topics: impl IntoIterator<Item = &'a str>,
    ) -> Result<(), AccessDenied> {
        if authorizer.mode() != Mode::Enforce || self.is_proxied {
            return Ok(());
        }

        let Caller::User(name) = &self.holder else { return Err(authorizer.unsigned()) };
        let account = authorizer.enabled_account(name)?;
        let topics = topics.into_iter().map(|topic| Requirement::topic(topic, Actions::SUB));
        topics
            .chain(group.map(|group| Requirement::group(group, Actions::SUB)))
            .try_for_each(|requirement| authorizer.authorize(&account, &requirement, self.from))
    }
}
