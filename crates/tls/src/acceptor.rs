//! Accepts incoming connections. The first byte distinguishes TLS from plain text, and the server name (SNI)
//! distinguishes members (the cluster's own servers) from clients.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::configs::is_member_certificate;
use crate::session::{Budget, Session, read_hello};
use crate::{Kind, MEMBER_NAME, Mode, Policy, Port, Socket, Tls};

/// The first byte of a TLS handshake. No frame, offset or HTTP request begins with it.
const HANDSHAKE: u8 = 0x16;
/// Limits the memory that an unauthenticated peer can use. A ClientHello and a chain of four RSA certificates take
/// about 10 KiB.
const MAX_HANDSHAKE_BYTES: usize = 24 * 1024;

/// The reason why a connection is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Reason {
    #[error("this port requires TLS; Apache's clients need -Dtls.enable=true")]
    Plain,
    #[error("TLS is disabled on this port; see tls.server.mode")]
    Disabled,
    #[error("a member connected with TLS, but tls.internal.mode is disabled here")]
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
    /// All reasons, each with its metric label.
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

/// The error for a connection that was rejected. It has been counted and closed.
#[derive(Debug, thiserror::Error)]
#[error("{reason}{detail}")]
pub struct Rejected {
    /// The category, as counted in metrics.
    pub reason: Reason,
    detail: String,
}

impl From<Reason> for Rejected {
    fn from(reason: Reason) -> Rejected {
        Rejected { reason, detail: String::new() }
    }
}

impl From<io::Error> for Rejected {
    fn from(e: io::Error) -> Rejected {
        Rejected { reason: Reason::Handshake, detail: format!(": {e}") }
    }
}

/// Accepts the connections of one port according to the current policy. The default accepts only plain text.
#[derive(Clone, Default)]
pub struct Acceptor {
    pub(crate) tls: Tls,
    pub(crate) port: Port,
    pub(crate) alpn: Vec<Vec<u8>>,
}

impl Acceptor {
    /// Returns an acceptor that offers these application protocols (ALPN).
    pub fn with_alpn(self, protocols: &[&[u8]]) -> Acceptor {
        Acceptor { alpn: protocols.iter().map(|protocol| protocol.to_vec()).collect(), ..self }
    }

    /// Accepts a connection of a protocol in which the peer sends first. This waits for the peer, so call it in the
    /// connection's own task.
    ///
    /// # Errors
    /// [`io::ErrorKind::PermissionDenied`] if the connection is rejected, and other kinds if the peer sent nothing.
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

    /// Accepts a connection whose first byte the caller has already peeked at.
    ///
    /// # Errors
    /// The connection was rejected and closed.
    pub async fn admit(&self, tcp: TcpStream, first: u8) -> Result<Socket, Rejected> {
        let (policy, shared) = (self.tls.policy(), &self.tls.0);
        let session = match first {
            HANDSHAKE => {
                match timeout(policy.handshake_timeout, Box::pin(self.handshake(&policy, &tcp))).await {
                    Ok(session) => session.map(Some),
                    Err(_) => Err(Reason::Timeout.into()),
                }
            }
            _ => policy.admit(&self.port, Kind::Plain).map(|()| None).map_err(Rejected::from),
        };
        let session =
            session.inspect_err(|e| _ = shared.rejected[e.reason as usize].fetch_add(1, Relaxed))?;
        let for_members = matches!(self.port, Port::Members | Port::Controller);
        let open = shared.open[usize::from(for_members)][usize::from(session.is_some())].clone();
        Ok(Socket::new(tcp, session, Some(open)))
    }

    async fn handshake(&self, policy: &Policy, tcp: &TcpStream) -> Result<Box<Session>, Rejected> {
        // If the port allows no TLS at all, reject before parsing the ClientHello.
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
        if kind == Kind::Member && !session.peer_certificate().is_some_and(is_member_certificate) {
            return Err(Reason::NotMember.into());
        }
        Ok(session)
    }

    /// Returns the port's current TLS mode for clients.
    pub fn mode(&self) -> Mode {
        self.tls.policy().mode_of(&self.port)
    }

    /// Returns whether the current policy allows an open connection of this kind to stay open.
    pub fn keeps(&self, kind: Kind) -> bool {
        self.tls.policy().keeps(&self.port, kind)
    }

    /// Resolves when the policy requires closing connections of this kind. Cancel safe.
    pub async fn until_disallowed(&self, kind: Kind) {
        self.tls.until(|policy| !policy.keeps(&self.port, kind)).await;
    }

    /// Returns the TLS state of an accepted connection, for request handlers.
    pub fn admission(&self, socket: &Socket) -> Admission {
        Admission { kind: socket.kind(), tls: Some(self.tls.clone()) }
    }
}

/// The TLS state of an accepted connection. The default is a plain connection to a server without TLS.
#[derive(Clone, Default)]
pub struct Admission {
    kind: Kind,
    tls: Option<Tls>,
}

impl Admission {
    /// Returns whether the peer presented the member certificate.
    pub fn is_member(&self) -> bool {
        self.kind == Kind::Member
    }

    /// Returns whether the peer presented the member certificate, or the current policy does not require it.
    pub fn may_act_as_member(&self) -> bool {
        self.is_member() || self.tls.as_ref().is_none_or(|tls| !tls.0.enforces_internal.load(Relaxed))
    }
}
