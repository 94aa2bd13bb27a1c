//! Opens outgoing connections: with member TLS where it works or is enforced, otherwise with client TLS if configured,
//! otherwise in plain text. Member TLS is mutual TLS between the cluster's own servers.

use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use crate::session::Session;
use crate::{Authorities, ClientTls, Error, Identity, Kind, MemberTls, Mode, Policy, Socket, Tls, Trust};

/// The interval between member handshake attempts with a peer that did not accept one.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// The interval for a peer that presented another certificate. It is probably a Java server, which logs each attempt.
const UNKNOWN_PEER_PROBE_INTERVAL: Duration = Duration::from_secs(30);

/// A server to connect to. The implementation resolves its name.
pub trait Remote: Sync {
    /// Returns `host:port`. The host is the name that a server's certificate must have.
    fn address(&self) -> &str;

    /// Opens a TCP connection.
    fn open(&self) -> impl Future<Output = io::Result<TcpStream>> + Send;
}

/// Opens connections; the default opens plain ones. Two connectors are equal if they share the same policy handle.
#[derive(Clone, Default)]
pub struct Connector(pub(crate) Option<Tls>);

impl Connector {
    /// Creates a connector that presents the member certificate. With `fall_back`, it uses plain text if the handshake
    /// fails.
    ///
    /// # Errors
    /// One of the PEM texts is invalid.
    pub fn member(
        certificate: &[u8],
        key: &[u8],
        authorities: &[u8],
        fall_back: bool,
    ) -> Result<Connector, Error> {
        let sides =
            MemberTls::new(&Identity::from_pem(certificate, key)?, &Authorities::from_pem(authorities)?);
        let internal = if fall_back { Mode::Permissive } else { Mode::Enforcing };
        Ok(Tls::new(Policy { internal, members: Some(sides), ..Policy::default() }).connector())
    }

    /// Creates a connector for a client, with an optional certificate and key. See [`ClientTls::new`] for
    /// `server_name`.
    ///
    /// # Errors
    /// The name or one of the PEM texts is invalid.
    pub fn client(
        authorities: &[u8],
        identity: Option<(&[u8], &[u8])>,
        server_name: Option<&str>,
    ) -> Result<Connector, Error> {
        let identity = identity.map(|(certificate, key)| Identity::from_pem(certificate, key)).transpose()?;
        let trust = Trust::Only(Authorities::from_pem(authorities)?);
        Ok(ClientTls::new(trust, identity.as_ref(), server_name)?.into())
    }

    /// Connects to a server. The caller applies the timeout.
    ///
    /// # Errors
    /// The connection failed, or cannot be protected as the policy requires.
    pub async fn connect(&self, remote: &impl Remote) -> io::Result<Socket> {
        let mut tcp = dial(remote).await?;
        let policy = self.policy();

        if policy.internal == Mode::Enforcing || policy.member_sides().is_some() {
            match handshake(&policy, Kind::Member, tcp, remote).await {
                Err(_) if policy.internal == Mode::Permissive => tcp = dial(remote).await?,
                outcome => return outcome,
            }
        }
        handshake(&policy, if policy.encrypts_calls { Kind::Client } else { Kind::Plain }, tcp, remote).await
    }

    /// Connects to a members-only port of a peer whose main port accepted a connection of kind `known`. Never attempts
    /// a speculative handshake, because a Java master would read its first bytes as an acknowledged offset.
    ///
    /// # Errors
    /// The connection failed, or cannot be protected as the policy requires.
    pub async fn connect_like(&self, remote: &impl Remote, known: Kind) -> io::Result<Socket> {
        let policy = self.policy();
        let kind = match known {
            Kind::Member if policy.member_sides().is_some() => Kind::Member,
            _ if policy.internal == Mode::Enforcing => {
                return Err(io::Error::other(crate::Reason::NotMember));
            }
            _ => Kind::Plain,
        };
        handshake(&policy, kind, dial(remote).await?, remote).await
    }

    /// Returns whether a member handshake with the server succeeds.
    pub async fn reaches(&self, remote: &impl Remote) -> bool {
        self.probe(remote).await.is_ok()
    }

    /// Resolves when a connection of this kind to the server should be replaced by a better protected one. Cancel
    /// safe.
    pub async fn until_upgradable(&self, remote: &impl Remote, kind: Kind) {
        let Some(tls) = self.0.as_ref().filter(|_| kind != Kind::Member) else {
            return std::future::pending().await;
        };
        let is_required = |policy: &Policy| {
            policy.internal == Mode::Enforcing || (policy.encrypts_calls && kind == Kind::Plain)
        };
        tls.until(|policy| is_required(policy) || policy.member_sides().is_some()).await;
        let is_possible = async {
            while let Err(e) = self.probe(remote).await {
                sleep(if e.kind() == io::ErrorKind::InvalidData {
                    UNKNOWN_PEER_PROBE_INTERVAL
                } else {
                    PROBE_INTERVAL
                })
                .await;
                tls.until(|policy| policy.member_sides().is_some()).await;
            }
        };
        tokio::select! {
            biased;
            () = tls.until(is_required) => {}
            () = Box::pin(is_possible) => {}
        }
    }

    async fn probe(&self, remote: &impl Remote) -> io::Result<Socket> {
        let policy = self.policy();
        let attempt = async { handshake(&policy, Kind::Member, dial(remote).await?, remote).await };
        timeout(policy.handshake_timeout, attempt).await?
    }

    fn policy(&self) -> Arc<Policy> {
        self.0.as_ref().map(Tls::policy).unwrap_or_default()
    }
}

async fn dial(remote: &impl Remote) -> io::Result<TcpStream> {
    let tcp = remote.open().await?;
    tcp.set_nodelay(true)?;
    Ok(tcp)
}

async fn handshake(policy: &Policy, kind: Kind, tcp: TcpStream, remote: &impl Remote) -> io::Result<Socket> {
    let addr = remote.address();
    let (side, settings, hint) = match kind {
        Kind::Plain => return Ok(tcp.into()),
        Kind::Client => (
            policy.client.as_ref(),
            "tls.client",
            "check that the server has TLS, and who issued its certificate",
        ),
        Kind::Member => (
            policy.member_sides().map(|sides| &sides.client),
            "tls.internal",
            "the peer needs tls.internal.mode and the members' certificate, which Java servers cannot use",
        ),
    };
    let side = side.ok_or_else(|| io::Error::other(format!("the files of {settings}.* are not usable")))?;
    match Box::pin(Session::connect(&tcp, side, addr, kind)).await {
        Ok(session) => Ok(Socket::new(tcp, Some(session), None)),
        Err(e) => Err(io::Error::new(e.kind(), format!("TLS handshake: {e}; {hint}"))),
    }
}

impl From<ClientTls> for Connector {
    fn from(side: ClientTls) -> Connector {
        Tls::new(Policy { encrypts_calls: true, client: Some(side), ..Policy::default() }).connector()
    }
}

impl PartialEq for Connector {
    fn eq(&self, other: &Connector) -> bool {
        let shared = |connector: &Connector| connector.0.as_ref().map(|tls| Arc::as_ptr(&tls.0));
        shared(self) == shared(other)
    }
}

impl Eq for Connector {}

impl fmt::Debug for Connector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Policy { internal, encrypts_calls, .. } = &*self.policy();
        f.debug_struct("Connector")
            .field("internal", internal)
            .field("encrypts_calls", encrypts_calls)
            .finish()
    }
}
