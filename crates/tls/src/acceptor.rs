//! How a connection comes in: its first byte tells TLS from plain text, and the name it asks for a member from a client.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::configs::names_member;
use crate::session::{Budget, Session, read_hello};
use crate::{Kind, MEMBER_NAME, Mode, Policy, Port, Socket, Tls};

/// The first byte of a handshake. No frame, offset or HTTP request begins with it.
const HANDSHAKE: u8 = 0x16;
/// What a stranger can make a server hold. A hello and a chain of four RSA certificates take about 10 KiB.
const MAX_HANDSHAKE_BYTES: usize = 24 * 1024;

/// Why a connection is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum Reason {
    #[error("this port requires TLS; Apache's clients need -Dtls.enable=true")]
    Plain,
    #[error("TLS is disabled on this port; see tls.server.mode")]
    Disabled,
    #[error("a member calls with TLS, and tls.internal.mode is disabled here")]
    InternalDisabled,
    #[error(
        "the members' certificate is required (tls.internal.mode), which Java brokers and tools cannot present"
    )]
    NotMember,
    #[error("this server has no usable certificate or authority")]
    NoCertificate,
    #[error("the handshake failed")]
    Handshake,
    #[error("no handshake within tlsHandshakeTimeoutMillis")]
    Timeout,
}

impl Reason {
    /// Each with its label in metrics.
    pub const ALL: [(Reason, &str); 7] = [
        (Reason::Plain, "plain"),
        (Reason::Disabled, "disabled"),
        (Reason::InternalDisabled, "internal_disabled"),
        (Reason::NotMember, "not_member"),
        (Reason::NoCertificate, "no_certificate"),
        (Reason::Handshake, "handshake"),
        (Reason::Timeout, "timeout"),
    ];
}

/// A connection was refused, counted and closed.
#[derive(Debug, thiserror::Error)]
#[error("{reason}{detail}")]
pub struct Refused {
    /// Why.
    pub reason: Reason,
    detail: String,
}

impl From<Reason> for Refused {
    fn from(reason: Reason) -> Refused {
        Refused { reason, detail: String::new() }
    }
}

impl From<io::Error> for Refused {
    fn from(e: io::Error) -> Refused {
        Refused { reason: Reason::Handshake, detail: format!(": {e}") }
    }
}

/// Admits the connections of one port, by the policy of the moment. The default admits plain ones only.
#[derive(Clone, Default)]
pub struct Acceptor {
    pub(crate) tls: Tls,
    pub(crate) port: Port,
    pub(crate) alpn: Vec<Vec<u8>>,
}

impl Acceptor {
    /// Returns one that offers these application protocols.
    pub fn with_alpn(self, protocols: &[&[u8]]) -> Acceptor {
        Acceptor { alpn: protocols.iter().map(|protocol| protocol.to_vec()).collect(), ..self }
    }

    /// Admits a connection on which the peer speaks first. Waits for the peer, so call it in the connection's own task.
    ///
    /// # Errors
    /// [`io::ErrorKind::PermissionDenied`] for a refusal; others for a peer that said nothing.
    pub async fn accept(&self, tcp: TcpStream) -> io::Result<Socket> {
        let policy = self.tls.policy();
        let admits = |kind| policy.admit(&self.port, kind).is_ok();
        let mut first = [0];
        if (admits(Kind::Client) || admits(Kind::Member))
            && timeout(policy.handshake_timeout, tcp.peek(&mut first)).await?? == 0
        {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.admit(tcp, first[0]).await.map_err(|e| io::Error::new(io::ErrorKind::PermissionDenied, e))
    }

    /// As [`Acceptor::accept`], for a caller that has peeked at the first byte.
    ///
    /// # Errors
    /// Why the connection was closed.
    pub async fn admit(&self, tcp: TcpStream, first: u8) -> Result<Socket, Refused> {
        let (policy, shared) = (self.tls.policy(), &self.tls.0);
        let session = match first {
            HANDSHAKE => {
                match timeout(policy.handshake_timeout, Box::pin(self.shake_hands(&policy, &tcp))).await {
                    Ok(session) => session.map(Some),
                    Err(_) => Err(Reason::Timeout.into()),
                }
            }
            _ => policy.admit(&self.port, Kind::Plain).map(|()| None).map_err(Refused::from),
        };
        let session = session.inspect_err(|e| _ = shared.refused[e.reason as usize].fetch_add(1, Relaxed))?;
        let for_members = matches!(self.port, Port::Members | Port::Controller);
        let open = shared.open[usize::from(for_members)][usize::from(session.is_some())].clone();
        Ok(Socket::new(tcp, session, Some(open)))
    }

    async fn shake_hands(&self, policy: &Policy, tcp: &TcpStream) -> Result<Box<Session>, Refused> {
        // A port without any TLS does not even parse a hello.
        policy.admit(&self.port, Kind::Member).or_else(|_| policy.admit(&self.port, Kind::Client))?;
        tcp.set_nodelay(true)?;
        let mut budget = Budget(MAX_HANDSHAKE_BYTES);
        let hello = read_hello(tcp, &mut budget).await?;
        let (kind, side) = match hello.client_hello().server_name() {
            Some(MEMBER_NAME) => (Kind::Member, policy.member_sides().map(|sides| &sides.server)),
            _ => (Kind::Client, policy.server.as_ref()),
        };
        policy.admit(&self.port, kind)?;
        let mut config = side.ok_or(Reason::NoCertificate)?.0.clone();
        if !self.alpn.is_empty() {
            Arc::make_mut(&mut config).alpn_protocols.clone_from(&self.alpn);
        }
        let session = Session::accept(tcp, hello, config, kind, budget).await?;
        if kind == Kind::Member && !session.peer_certificate().is_some_and(names_member) {
            return Err(Reason::NotMember.into());
        }
        Ok(session)
    }

    /// Returns the port's mode for clients at the moment.
    pub fn mode(&self) -> Mode {
        self.tls.policy().mode_of(&self.port)
    }

    /// Says whether an open connection of this kind may stay.
    pub fn keeps(&self, kind: Kind) -> bool {
        self.tls.policy().keeps(&self.port, kind)
    }

    /// Resolves when it may not any more. Safe to cancel.
    pub async fn expels(&self, kind: Kind) {
        self.tls.until(|policy| !policy.keeps(&self.port, kind)).await;
    }

    /// Returns what handlers may ask about an admitted connection.
    pub fn admission(&self, socket: &Socket) -> Admission {
        Admission { kind: socket.kind(), tls: Some(self.tls.clone()) }
    }
}

/// As what a connection was admitted. The default is a plain one at a server without TLS.
#[derive(Clone, Default)]
pub struct Admission {
    kind: Kind,
    tls: Option<Tls>,
}

impl Admission {
    /// Says whether it uses TLS.
    pub fn is_encrypted(&self) -> bool {
        self.kind != Kind::Plain
    }

    /// Says whether the peer presented the members' certificate.
    pub fn is_member(&self) -> bool {
        self.kind == Kind::Member
    }

    /// Says whether it did, or need not at the moment.
    pub fn may_act_as_member(&self) -> bool {
        self.is_member() || self.tls.as_ref().is_none_or(|tls| !tls.0.enforces_internal.load(Relaxed))
    }
}
