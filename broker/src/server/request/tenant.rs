//! Determines the [`Tenant`] of a request from its signature.

use std::sync::Arc;

use access::{Account, Privilege};
use protocol::frame::FrameView;
use protocol::signature::{ACCESS_KEY, CHARGED_TO, ON_BEHALF_OF};
use remoting::{Caller, Peer};

use crate::base::share::Share;
use crate::base::tenant::Tenant;
use crate::server::broker::Broker;
use crate::server::request::auth;
use crate::server::request::classes::{self, Purpose};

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
                return Some(Tenant { holder: Caller::Address(from), meter: None, is_proxied: false, from });
            }
        },
    };

    let is_proxied = account.privilege == Privilege::Inner;
    let account = charged_account(broker, frame, account);
    // Administrators and the operator create the topics and groups of all tenants, so no share applies to them.
    if account.privilege >= Privilege::Super && classes::purpose(frame.code()) == Purpose::Provisioning {
        return None;
    }

    let holder = match account.privilege {
        Privilege::Inner => Caller::Member,
        _ => Caller::User(account.name.as_str().into()),
    };
    Some(Tenant { holder, meter: account.meter.clone(), is_proxied, from })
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

/// Returns the user that the inner user names, or else the signer.
fn charged_account(broker: &Broker, frame: &FrameView<'_>, signer: Arc<Account>) -> Arc<Account> {
    let named = (signer.privilege == Privilege::Inner).then(|| frame.header.ext.get(CHARGED_TO)).flatten();
    named.and_then(|name| broker.access.authorizer.account(&name)).unwrap_or(signer)
}
