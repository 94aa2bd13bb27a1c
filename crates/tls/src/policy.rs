//! Which port admits which kind of connection, and the handle by which a process shares that.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use tokio::sync::watch;

use crate::{Acceptor, ClientSide, Connector, MemberSides, Reason, ServerSide};

/// Whether TLS is used.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Mode {
    /// Never.
    #[default]
    Disabled,
    /// Where the other end does.
    Permissive,
    /// Always.
    Enforcing,
}

/// What a listening socket is for.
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
    /// Members alone: replication and the admin port.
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

/// All that holds at one moment. A side that is `None` has no usable files: what needs it fails.
#[derive(Clone)]
pub struct Policy {
    /// For clients,
    pub mode: Mode,
    /// but for those of these listeners.
    pub listener_modes: BTreeMap<String, Mode>,
    /// What clients are shown.
    pub server: Option<ServerSide>,
    /// Between members.
    pub internal: Mode,
    /// What members show each other.
    pub members: Option<MemberSides>,
    /// Whether calls that are not made as a member use `client`.
    pub encrypts_calls: bool,
    /// How those are made.
    pub client: Option<ClientSide>,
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

    /// Decides whether a port takes a new connection of this kind.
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

    /// Says whether an open connection may stay. None is closed for being better protected than it need be.
    pub(crate) fn keeps(&self, port: &Port, kind: Kind) -> bool {
        !matches!(self.admit(port, kind), Err(Reason::Plain | Reason::NotMember))
    }

    pub(crate) fn member_sides(&self) -> Option<&MemberSides> {
        self.members.as_ref().filter(|_| self.internal != Mode::Disabled)
    }
}

/// The TLS of one process; clones share it. Off by default.
#[derive(Clone, Default)]
pub struct Tls(pub(crate) Arc<Shared>);

#[derive(Default)]
pub(crate) struct Shared {
    pub policy: watch::Sender<Arc<Policy>>,
    /// A copy from the policy that can be read for each request, without a lock.
    pub enforces_internal: AtomicBool,
    /// By whether the port is for members, and whether they are encrypted.
    pub open: [[Arc<AtomicU64>; 2]; 2],
    pub refused: [AtomicU64; Reason::ALL.len()],
}

impl Tls {
    /// Returns one that begins with this policy.
    pub fn new(policy: Policy) -> Tls {
        let tls = Tls::default();
        tls.set(policy);
        tls
    }

    /// Puts a policy in force, for all acceptors and connectors that were made from this.
    pub fn set(&self, policy: Policy) {
        self.0.enforces_internal.store(policy.internal == Mode::Enforcing, Relaxed);
        self.0.policy.send_replace(Arc::new(policy));
    }

    /// Returns the policy in force.
    pub fn policy(&self) -> Arc<Policy> {
        self.0.policy.borrow().clone()
    }

    /// Returns what admits the connections of a port.
    pub fn acceptor(&self, port: Port) -> Acceptor {
        Acceptor { tls: self.clone(), port, alpn: Vec::new() }
    }

    /// Returns what makes the connections to other members.
    pub fn connector(&self) -> Connector {
        Connector(Some(self.clone()))
    }

    /// Returns how many admitted connections are open.
    pub fn connections(&self, on_members_ports: bool, encrypted: bool) -> u64 {
        self.0.open[usize::from(on_members_ports)][usize::from(encrypted)].load(Relaxed)
    }

    /// Returns how many connections were refused for a reason.
    pub fn refused(&self, reason: Reason) -> u64 {
        self.0.refused[reason as usize].load(Relaxed)
    }

    /// Says whether there is another clone, an acceptor or a connector.
    pub fn is_shared(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }

    /// Resolves when the policy meets a condition.
    pub(crate) async fn until(&self, holds: impl Fn(&Policy) -> bool) {
        // Fails only without a sender, and this is one.
        let _ = self.0.policy.subscribe().wait_for(|policy| holds(policy)).await;
    }
}
