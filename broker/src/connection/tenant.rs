//! The user for whom the broker is serving a request. Tables charge what they add to this tenant, and remove it when the
//! tenant loses its permissions. Without access control there are no tenants.
//!
//! The tenant is the context of a request instead of an argument, because almost any handler can create a group or a
//! topic. Ordinary sends, replication and background tasks have no tenant.

use std::net::IpAddr;
use std::sync::Arc;

use access::{AccessDenied, Account, Actions, Authorizer, Meter, Mode, Privilege, Requirement};
use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::signature::{ACCESS_KEY, CHARGED_TO, ON_BEHALF_OF};
use remoting::{Caller, Peer};

use crate::broker::Broker;
use crate::connection::auth;
use crate::tables::share::{Holder, Share};

tokio::task_local! {
    static CURRENT: Tenant;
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
    from: IpAddr,
}

impl Tenant {
    /// Returns the tenant of a request. Passing its verified `signer` saves a second check of the signature.
    pub fn of(
        broker: &Broker,
        peer: &Peer,
        frame: &FrameView<'_>,
        signer: Option<&Arc<Account>>,
    ) -> Option<Tenant> {
        if !broker.access.authorizer.is_on() {
            return None;
        }
        let from = auth::source(broker, peer);
        let (account, from) = match signer {
            Some(signer)
                if signer.privilege != Privilege::Inner || frame.header.ext.get(ON_BEHALF_OF).is_none() =>
            {
                (signer.clone(), from)
            }
            _ => match broker.access.identify(from, frame) {
                Ok(principal) => (principal.account, principal.from),
                Err(_) => {
                    return Some(Tenant {
                        holder: Caller::Address(from),
                        meter: None,
                        is_proxied: false,
                        from,
                    });
                }
            },
        };
        let is_proxied = account.privilege == Privilege::Inner;
        let account = charged_account(broker, frame, account);
        // Administrators and the operator create the topics and groups of all tenants, so no share applies to them.
        if account.privilege >= Privilege::Super && is_provisioning(RequestCode(frame.header.code)) {
            return None;
        }
        let holder = match account.privilege {
            Privilege::Inner => Caller::Member,
            _ => Caller::User(account.name.as_str().into()),
        };
        Some(Tenant { holder, meter: account.meter.clone(), is_proxied, from })
    }

    /// Returns the share that the current request uses when it adds to the topic or group `name`.
    pub fn share(name: &str) -> Option<Share> {
        CURRENT.try_with(|tenant| tenant.share_in(name)).ok()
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

    /// Returns the share that a send to `topic` uses. The authorizer has checked its signature, and a second check would
    /// double the cost of the send. In mode `Report` the user may therefore be forged, like everything else.
    pub fn share_of_send(broker: &Broker, frame: &FrameView<'_>, topic: &str) -> Option<Share> {
        broker.access.authorizer.is_on().then(|| {
            let signer =
                frame.header.ext.get(ACCESS_KEY).and_then(|name| broker.access.authorizer.account(&name));
            let account = signer.map(|signer| charged_account(broker, frame, signer));
            let user = account.as_ref().filter(|account| account.privilege != Privilege::Inner);
            Share::new(user.map(|user| user.name.as_str()), topic)
        })
    }

    /// Runs `serve` with `tenant` as the current one.
    pub fn scope<T>(tenant: Option<Tenant>, serve: impl FnOnce() -> T) -> T {
        match tenant {
            Some(tenant) => CURRENT.sync_scope(tenant, serve),
            None => serve(),
        }
    }

    /// Returns the tenant of the request that is being served.
    pub fn current() -> Option<Tenant> {
        CURRENT.try_with(Tenant::clone).ok()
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
        let Caller::User(name) = &self.holder else { return Err(AccessDenied::unsigned()) };
        let account = authorizer.enabled_account(name)?;
        let topics = topics.into_iter().map(|topic| Requirement::topic(topic, Actions::SUB));
        topics
            .chain(group.map(|group| Requirement::group(group, Actions::SUB)))
            .try_for_each(|requirement| authorizer.authorize(&account, &requirement, self.from))
    }
}

/// Returns the user that the inner user names, or else the signer.
fn charged_account(broker: &Broker, frame: &FrameView<'_>, signer: Arc<Account>) -> Arc<Account> {
    let named = (signer.privilege == Privilege::Inner).then(|| frame.header.ext.get(CHARGED_TO)).flatten();
    named.and_then(|name| broker.access.authorizer.account(&name)).unwrap_or(signer)
}

fn is_provisioning(code: RequestCode) -> bool {
    matches!(
        code,
        RequestCode::UPDATE_AND_CREATE_TOPIC
            | RequestCode::UPDATE_AND_CREATE_TOPIC_LIST
            | RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP
            | RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST
            | RequestCode::SET_MESSAGE_REQUEST_MODE
    )
}
