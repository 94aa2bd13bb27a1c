//! The top floor: builds a [`broker::Broker`], routes requests to its parts and starts their tasks. No other floor names
//! the broker. From the top:
//!
//! | Module | Purpose |
//! |---|---|
//! | `run`, [`offline_restore`] | startup, background tasks and shutdown; a restore without a running broker |
//! | [`lifecycle`] | the phase of the process and its live settings, on the admin port |
//! | [`connection`] | client connections: routing, forwarding, pending responses, and how a connection ends |
//! | [`handlers`] | one file per data request, and one per resource for admin requests |
//! | [`metrics`] | Prometheus metrics, and warnings for administrators |
//! | [`request`] | the class, the user and the permissions of a request |
//! | [`broker`] | the state of the whole broker |
//! | [`accepted`], [`client_calls`] | the open connections, and the requests that the broker sends to clients |

pub mod accepted;
pub mod broker;
pub mod client_calls;
pub mod connection;
pub mod handlers;
pub mod lifecycle;
pub mod metrics;
pub mod offline_restore;
pub mod request;
pub(crate) mod run;
