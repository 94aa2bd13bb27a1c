//! The address of the client whose requests another server passes on: a member that forwards (FORWARDED_FOR), or a
//! proxy that relays (RELAYED_FOR). Each later request is still authorized by its own signature.

use std::net::{IpAddr, SocketAddr};

use access::Mode;
use protocol::frame::FrameView;
use protocol::requests::{DecodeExt, RelayedFor};
use remoting::{Caller, Peer};

use crate::base::error::ResponseError;
use crate::server::broker::Broker;
use crate::server::request::auth;

/// Whether the peer has proved that it is a server of this cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Proof {
    /// ACLs are matched against the client's address.
    Signed,
    /// ACLs are matched against the peer's address.
    Missing,
}

/// Replaces the addresses of `peer` with those of its client, as far as it is trusted.
pub fn adopt(
    broker: &Broker,
    peer: &mut Peer,
    frame: &FrameView<'_>,
    client: &str,
    source: Option<&str>,
) -> Proof {
    let load_balancers = &broker.config.limits.proxy_protocol_from;
    if is_own_server(broker, peer, frame) {
        peer.addr = client.parse().unwrap_or(peer.addr);
        peer.socket_ip = source.and_then(|source| source.parse().ok()).unwrap_or(peer.socket_ip);

        // The sender does not trust the client's PROXY header, but this broker would.
        if source.is_some() && peer.source(load_balancers) != peer.socket_ip {
            peer.addr = SocketAddr::new(peer.socket_ip, peer.addr.port());
        }
        return Proof::Signed;
    }

    // A peer that is trusted to send a PROXY header may also set the address that is stored with messages.
    if peer.tls.may_act_as_member() && load_balancers.contains(peer.addr.ip()) {
        peer.addr = client.parse().unwrap_or(peer.addr);
    }
    Proof::Missing
}

/// Handles RELAYED_FOR.
///
/// # Errors
/// The request is malformed, or ACLs are enforced and the proxy lacks the members' certificate.
pub fn on_relayed_for(
    broker: &Broker,
    peer: &mut Peer,
    frame: &FrameView<'_>,
) -> Result<Proof, ResponseError> {
    let RelayedFor { client, source } = RelayedFor::decode(&frame.header.ext)?;
    let proof = adopt(broker, peer, frame, &client, Some(&source));

    if proof == Proof::Missing && broker.access.authorizer.mode() == Mode::Enforce {
        return Err(ResponseError::no_permission(daemon::tls::Reason::NotMember.to_string()));
    }
    Ok(proof)
}

/// Returns whose share of the connection limits a relayed connection uses until a request names a user. It is never
/// that of the members, although the inner user signs RELAYED_FOR.
pub fn relayed_caller(broker: &Broker, peer: &Peer, frame: &FrameView<'_>) -> Option<Caller> {
    let source: IpAddr = RelayedFor::decode(&frame.header.ext).ok()?.source.parse().ok()?;
    is_own_server(broker, peer, frame).then_some(Caller::Address(source))
}

fn is_own_server(broker: &Broker, peer: &Peer, frame: &FrameView<'_>) -> bool {
    peer.tls.may_act_as_member() && auth::is_inner(broker, peer, frame)
}
