//! Connections that may be encrypted, for servers and clients alike. Knows no frames, files or settings' syntax.
//!
//! | File | Answers |
//! |---|---|
//! | `pem.rs` | which certificate, key and authorities a text holds |
//! | `configs.rs` | what each side of a handshake presents and verifies |
//! | `policy.rs` | which port admits what; the [`Tls`] of a process, replaced as a whole |
//! | `acceptor.rs`, `connector.rs` | how a connection begins, coming in and going out |
//! | `socket.rs`, `session.rs` | its bytes from then on |
#![warn(missing_docs)]

mod acceptor;
mod configs;
mod connector;
mod pem;
mod policy;
mod session;
mod socket;
#[cfg(feature = "testing")]
pub mod testing;

pub use acceptor::{Acceptor, Admission, Reason, Refused};
pub use configs::{ClientAuth, ClientSide, MemberSides, ServerSide, Trust};
pub use connector::Connector;
pub use pem::{Authorities, Error, Identity};
pub use policy::{Kind, Mode, Policy, Port, Tls};
pub use socket::Socket;

/// The name that members ask each other for, and that their certificate carries.
pub const MEMBER_NAME: &str = "members.gantry.internal";
