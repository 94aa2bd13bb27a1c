//! Sockets for the wire: frames in and out over TCP, nothing about what a request means.
//!
//! - [`connection`]: all complete frames of a read, one write for their answers; limits, idle and slow peers
//! - [`server`]: accepting, counting, shutting down; [`Handler`]: servers whose answers are ready at once
//! - [`mailbox`]: what other tasks give a connection to send or to look at again
//! - [`client`]: requests to a server, matched to answers by opaque id
//! - `incoming`: answers, and what servers ask of their clients, decoded where they lie
//! - `parts`: responses that are larger than a frame
//! - `slots`: which connections are kept when there are too many
//! - `open_files`: how many connections the system's limit on open files leaves room for
//! - [`networks`]: who may say by a PROXY header for whom a connection is
//! - `opening`: the PROXY header and the TLS handshake, before the first frame
#![cfg_attr(test, allow(clippy::unwrap_used))]
#![warn(missing_docs)]

pub mod client;
pub mod connection;
pub mod handler;
mod incoming;
mod input;
pub mod limits;
pub mod mailbox;
pub mod networks;
mod open_files;
mod opening;
mod parts;
mod rarely;
pub mod server;
mod slots;

pub use client::{CallError, Client, ClientOptions};
pub use connection::{Peer, Session};
pub use handler::{Handler, Reply, Request};
pub use incoming::{OnRequest, Response, ServerRequest};
pub use limits::{Limits, Stats};
pub use mailbox::Mailbox;
pub use networks::Networks;
pub use protocol::signature::{Credentials, Secret, Signer};
pub use server::{Service, serve, serve_tls};
pub use slots::Class;
pub use tls;

/// Becomes true when the server is to stop.
pub type Shutdown = tokio::sync::watch::Receiver<bool>;
