//! Optionally encrypted connections, for servers and clients. This crate does not handle frames, files or the syntax of
//! settings. A *member* is one of the cluster's own servers; members can use mutual TLS with each other.
//!
//! | File | Contents |
//! |---|---|
//! | `pem.rs` | parsing of certificates, keys and CAs |
//! | `configs.rs` | the rustls configuration of each side of a handshake |
//! | `policy.rs` | the connections that each port admits, and the process-wide [`Tls`] handle |
//! | `acceptor.rs`, `connector.rs` | establishing incoming and outgoing connections |
//! | `socket.rs`, `session.rs` | reading and writing on an established connection |
//! | `dead_peers.rs` | ending the connections of peers whose host is gone |
//! | `buffers.rs` | bounding the kernel's memory for sockets |

mod acceptor;
pub mod buffers;
mod configs;
mod connector;
pub mod dead_peers;
mod pem;
mod policy;
mod session;
mod socket;
#[cfg(feature = "testing")]
pub mod testing;

pub use acceptor::{Acceptor, Admission, Reason, Rejected};
pub use configs::{ClientAuth, ClientTls, MemberTls, ServerTls, Trust};
pub use connector::{Connector, Remote};
pub use pem::{Authorities, Error, Identity};
pub use policy::{Kind, Mode, Policy, Port, Tls};
pub use socket::Socket;

/// The server name (SNI) that members use with each other, and that the member certificate contains.
pub const MEMBER_NAME: &str = "members.gantry.internal";
