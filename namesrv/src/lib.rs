//! The name server: tracks which brokers are alive and which topics they host, and serves routes to clients. Name
//! servers share nothing except the KV configuration; brokers register with each of them.
//!
//! - [`run`]: startup and shutdown; [`config`]: the settings and their documentation; [`metrics`]
//! - [`router`]: dispatch by request code; [`error`]: response codes and remarks
//! - [`handlers`]: one function per request
//! - [`name_server`]: shared state; [`routes`]: the route table (no I/O); [`kv_config`]: the persisted KV configuration
//! - [`peers`]: fetches the KV configuration from the other name servers at startup
//! - [`notify`]: notifies brokers of a new minimum broker id; [`persist`]: file replacement; [`warm_up`]: readiness
//! - `known_brokers`: the brokers that the other name servers list, for the warm-up
//! - [`standby`]: sends clients to another name server while no broker is registered
//!
//! The name server never handles messages and never queries a broker. It relies only on what brokers report.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod administrators;
pub mod config;
pub mod error;
pub mod handlers;
mod known_brokers;
pub mod kv_config;
pub mod metrics;
pub mod name_server;
pub mod notify;
pub mod peers;
pub mod persist;
pub mod router;
pub mod routes;
mod run;
pub mod standby;
pub mod warm_up;

pub use config::Config;
pub use run::{Listeners, RunError, run};
