//! Transport for RocketMQ's remoting protocol: reads and writes frames over TCP, without interpreting requests.
//!
//! - [`connection`]: the per-connection loop, with batched writes, limits, and timeouts for idle and slow peers
//! - [`server`]: accepting connections and shutdown; [`Handler`]: servers that respond synchronously
//! - [`containment`]: marks the tasks whose panic ends a connection instead of the server
//! - [`mailbox`]: lets other tasks send frames on a connection or wake its suspended requests
//! - [`client`]: sends requests and matches responses by opaque id
//! - [`link`]: an outgoing connection on which a session passes its peer's frames to another server
//! - [`resolver`]: the last known addresses of host names, so that no connection waits for DNS
//! - `read_buffer`: the input of a server connection; `buffer_pool`: the buffers that connections borrow
//! - `fairness`: when a busy connection yields; [`wake_chain`]: keeps small requests from waking more workers
//! - `incoming`: a client's in-place decoding of responses and of server-to-client requests
//! - `parts`: chunking of responses that are larger than a frame
//! - `slots`: connection admission by the [`PeerClass`] of the peer, when there are too many connections
//! - [`shares`]: divides a limit among callers; used by all servers
//! - [`holders`]: which [`Caller`] loses a connection when a limit is reached
//! - `memory`: the budgets for incomplete frames and unsent responses; [`transfers`]: the part that large ones wait for
//! - [`port_limit`]: the connection limit of HTTP and replication ports
//! - `open_files`: derives the connection limit from the limit on open files
//! - [`networks`]: the networks that are allowed to send a PROXY header
//! - `handshake`: the PROXY header and the TLS handshake, before the first frame
//! - [`ticks`]: lets the periodic checks of a process share their wake-ups
//! - [`pauses`]: keeps a pause of this process out of the timeouts for its peers
//! - `clock`: [`now_ms`], for the timestamps in requests
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod buffer_pool;
pub mod client;
mod clock;
pub mod connection;
pub mod containment;
mod fairness;
pub mod handler;
mod handshake;
pub mod holders;
mod incoming;
pub mod limits;
pub mod link;
mod log_limit;
pub mod mailbox;
mod memory;
pub mod networks;
mod open_files;
mod parts;
pub mod pauses;
pub mod port_limit;
mod read_buffer;
pub mod resolver;
pub mod server;
pub mod shares;
mod slots;
pub mod ticks;
pub mod transfers;
pub mod wake_chain;

pub use client::{CallError, Client, ClientOptions};
pub use clock::now_ms;
pub use connection::{Peer, Session};
pub use handler::{Handler, Reply, Request};
pub use holders::Caller;
pub use incoming::{OnRequest, Response, ServerRequest};
pub use limits::{Limits, Stats};
pub use log_limit::LogRateLimiter;
pub use mailbox::Mailbox;
pub use memory::Reservation;
pub use networks::Networks;
pub use protocol::signature::{Credentials, Secret, Signer};
pub use server::{Service, canonical, serve, serve_tls};
pub use slots::PeerClass;
pub use tls;

/// Becomes true when the server should stop.
pub type Shutdown = tokio::sync::watch::Receiver<bool>;
