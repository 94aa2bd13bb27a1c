//! The TLS policy, which decides the kinds of connection that each port admits, and the handle through which a process
//! shares it. A *member* is one of the cluster's own servers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use tokio::sync::watch;

use crate::{Acceptor, ClientTls, Connector, MemberTls, Reason, ServerTls};

/// Whether TLS is used.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Mode {
    /// Never.
    #[default]
    Disabled,
    /// If the peer uses it.
    Permissive,
    /// Always.
    Enforcing,
}

/// The purpose of a listening port.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Port {
    /// Clients and members.
    #[default]
    Main,
    /// Clients of the listener of this name.
    Listener(String),
    /// Clients that must use TLS, whatever the mode.
    Secure,
    /// Members, and tools unless TLS between members is enforced.
    Controller,
    /// Members only: replication and the admin port.
    Members,
}

/// How a connection is protected.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Kind {
    /// Not at all.
    #[default]
    Plain,
    /// By TLS, with the certificate that clients see.
    Client,
    /// By TLS, with the members' certificate at both ends.
    Member,
}

/// The TLS configuration in effect. A configuration that is `None` has no usable files, and connections that need it
/// fail.
#[derive(Clone)]
pub struct Policy {
    /// The mode for clients.
    pub mode: Mode,
    /// Overrides `mode` for the clients of these listeners.
    pub listener_modes: BTreeMap<String, Mode>,
    /// The server configuration for clients.
    pub server: Option<ServerTls>,
    /// The mode between members.
    pub internal: Mode,
    /// The configurations for mutual TLS between members.
    pub members: Option<MemberTls>,
    /// Whether outgoing connections that do not use member TLS use `client`.
    pub encrypts_calls: bool,
    /// The client configuration for outgoing connections that do not use member TLS.
    pub client: Option<ClientTls>,
    /// How long a handshake may take.
    pub handshake_timeout: Duration,
}

impl Default for Policy {
    fn default() -> Policy {
        Policy {
            mode: Mode::Disabled,
            listener_modes: BTreeMap::new(),
            server: None,
            internal: Mode::Disabled,
            members: None,
            encrypts_calls: false,
            client: None,
            handshake_timeout: Duration::from_secs(10),
        }
    }
}

impl Policy {
    pub(crate) fn mode_of(&self, port: &Port) -> Mode {
        match port {
            Port::Members => Mode::Disabled,
            Port::Main | Port::Controller => self.mode,
            Port::Listener(name) => *self.listener_modes.get(name).unwrap_or(&self.mode),
            Port::Secure => Mode::Enforcing,
        }
    }

    /// Decides whether a port accepts a new connection of this kind.
    pub(crate) fn admit(&self, port: &Port, kind: Kind) -> Result<(), Reason> {
        let mode = match port {
            _ if kind == Kind::Member => self.internal,
            Port::Controller | Port::Members if self.internal == Mode::Enforcing => {
                return Err(Reason::NotMember);
            }
            _ => self.mode_of(port),
        };
        match (mode, kind) {
            (Mode::Enforcing, Kind::Plain) => Err(Reason::Plain),
            (Mode::Disabled, Kind::Client) => Err(Reason::Disabled),
            (Mode::Disabled, Kind::Member) => Err(Reason::InternalDisabled),
            _ => Ok(()),
        }
    }

    /// Returns whether an open connection may stay open. A connection is never closed for being better protected than
    /// required.
    pub(crate) fn keeps(&self, port: &Port, kind: Kind) -> bool {
        !matches!(self.admit(port, kind), Err(Reason::Plain | Reason::NotMember))
    }

    pub(crate) fn member_sides(&self) -> Option<&MemberTls> {
        self.members.as_ref().filter(|_| self.internal != Mode::Disabled)
    }
}

/// The process-wide TLS state; clones share it. TLS is off by default.
#[derive(Clone, Default)]
pub struct Tls(pub(crate) Arc<Shared>);

#[derive(Default)]
pub(crate) struct Shared {
    pub policy: watch::Sender<Arc<Policy>>,
    /// Cached from the policy, so that each request can read it without a lock.
    pub enforces_internal: AtomicBool,
    /// Gauges of open connections, indexed by `[is_member_port][is_encrypted]`.
    pub open: [[Arc<AtomicU64>; 2]; 2],
    pub rejected: [AtomicU64; Reason::ALL.len()],
}

impl Tls {
    /// Creates the state with an initial policy.
    pub fn new(policy: Policy) -> Tls {
        let tls = Tls::default();
        tls.set(policy);
        tls
    }

    /// Applies a policy to all acceptors and connectors that were created from this handle.
    pub fn set(&self, policy: Policy) {
        self.0.enforces_internal.store(policy.internal == Mode::Enforcing, Relaxed);
        self.0.policy.send_replace(Arc::new(policy));
    }

    /// Returns the current policy.
    pub fn policy(&self) -> Arc<Policy> {
        self.0.policy.borrow().clone()
    }

    /// Returns an acceptor for a port.
    pub fn acceptor(&self, port: Port) -> Acceptor {
        Acceptor { tls: self.clone(), port, alpn: Vec::new() }
    }

    /// Returns a connector for outgoing connections to other members.
    pub fn connector(&self) -> Connector {
        Connector(Some(self.clone()))
    }

    /// Returns how many admitted connections are open.
    pub fn connections(&self, on_members_ports: bool, encrypted: bool) -> u64 {
        self.0.open[usize::from(on_members_ports)][usize::from(encrypted)].load(Relaxed)
    }

    /// Returns the number of connections that were rejected for a reason.
    pub fn rejected(&self, reason: Reason) -> u64 {
        self.0.rejected[reason as usize].load(Relaxed)
    }

    /// Returns whether another clone, an acceptor or a connector exists.
    pub fn is_shared(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }

    /// Resolves when the policy meets a condition.
    pub(crate) async fn until(&self, condition: impl Fn(&Policy) -> bool) {
        // This fails only if the sender is dropped, and `self` holds it.
        let _ = self.0.policy.subscribe().wait_for(|policy| condition(policy)).await;
    }
}
