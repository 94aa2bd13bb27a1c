//! Selects a network proxy as kubectl does, and opens a tunnel through it, for the Kubernetes API server and for object
//! storage. What runs inside the tunnel does not belong here, nor does Gantry's own proxy.
//!
//! | Module | Subject |
//! |---|---|
//! | `proxy` | which network proxy applies |
//! | `no_proxy` | the hosts that are reached directly |
//! | `tunnel` | the connection through an HTTP, HTTPS or SOCKS proxy |
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod no_proxy;
mod proxy;
mod tunnel;

pub use proxy::{InvalidProxy, Proxy};
pub use tunnel::{Connector, Stream, TunnelError};
