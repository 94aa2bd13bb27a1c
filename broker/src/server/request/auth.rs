//! Identifies the sender of a request, and the client that a reply is for. [`super::ownership`] checks the resources that a
//! request does not name. The authorizer checks everything else when a frame enters [`crate::server::connection::session`].
//!
//! The inner user is the account with which the cluster's servers call each other.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use access::{Mode, Privilege};
use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::names::RETRY_PREFIX;
use protocol::properties;
use protocol::properties::names;
use protocol::requests::SendMessage;
use remoting::Peer;

use crate::base::caller::is_reply;
use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::catalog::tables::requesters::{Claim, Proof};
use crate::server::broker::Broker;

/// Retry interval for persisting resealed passwords.
const RESEAL_RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// Returns the source address that ACLs are evaluated against.
pub fn source(broker: &Broker, peer: &Peer) -> IpAddr {
    peer.source(&broker.config.limits.proxy_protocol_from)
}

/// Returns whether the inner user signed the request, regardless of the access control mode.
pub fn is_inner(broker: &Broker, peer: &Peer, frame: &FrameView<'_>) -> bool {
    broker
        .access
        .identify(peer.socket_ip, frame)
        .is_ok_and(|identity| identity.account.privilege == Privilege::Inner)
}

/// Returns the name of the user who signed the request, regardless of the access control mode.
pub fn user(broker: &Broker, peer: &Peer, frame: &FrameView<'_>) -> Option<String> {
    broker.access.identify(peer.socket_ip, frame).ok().map(|identity| identity.account.name.clone())
}

/// Records the sender's connection if its message expects a reply.
#[cold]
pub fn record_requester(broker: &Broker, peer: &Peer, frame: &FrameView<'_>, send: &SendMessage<'_>) {
    // Replies and retries name the requester too, but come from its consumers.
    if !is_reply(RequestCode(frame.header.code))
        && !send.topic.starts_with(RETRY_PREFIX)
        && let Some(client) = properties::get(&send.properties, names::REPLY_TO_CLIENT)
    {
        broker.requesters.record(peer, client, Proof::Request, user(broker, peer, frame));
    }
}

/// Fails if several users claim the client id. Clients choose their own ids, so the owner cannot be determined, and
/// preferring the first claim would let an attacker take the id while the owner reconnects.
pub fn requester(broker: &Broker, client: &str) -> Result<Option<Claim>, ResponseError> {
    let authorizer = &broker.access.authorizer;
    let mut claims = broker.requesters.claims(client);
    if authorizer.mode() == Mode::Enforce {
        claims
            .retain(|claim| claim.user.as_ref().is_some_and(|user| authorizer.enabled_account(user).is_ok()));
        let users = BTreeSet::from_iter(claims.iter().flat_map(|claim| &claim.user));
        if users.len() > 1 {
            return Err(ResponseError::failed(format!(
                "the users {users:?} all claim the client id <{client}>; give each client its own"
            )));
        }
    }

    Ok(claims.pop())
}

/// Reseals stored passwords with the inner user's first secret whenever the secrets change.
pub async fn reseal_on_key_change(broker: Arc<Broker>) {
    let mut keys = broker.access.key_changes();
    loop {
        while !blocking(|| broker.users.reseal()) {
            tokio::time::sleep(RESEAL_RETRY_INTERVAL).await;
        }
        let Ok(()) = keys.changed().await else { return };
        broker.changed.notify_one();
    }
}
