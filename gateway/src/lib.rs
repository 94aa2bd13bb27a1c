//! The gateway: serves MQTT and AMQP 1.0 clients by calling brokers. It keeps nothing that may not be lost.
//!
//! - [`run`]: start to stop; [`config`]: the settings; `metrics`; `state`: what all connections share
//! - `server`: ports, PROXY header and TLS; `login`: users and rights
//! - `message`: how both protocols store a message; `send`: storing it across a failover
//! - `mqtt`, `amqp`: the protocols, which know nothing of each other
//!
//! Calls to brokers, users and bounds are in the crate `frontend`.
#![cfg_attr(test, allow(clippy::unwrap_used))]
#![warn(missing_docs)]

mod amqp;
pub mod config;
mod login;
mod message;
mod metrics;
mod mqtt;
mod run;
mod send;
mod server;
mod state;

pub use config::Config;
pub use run::{Listeners, RunError, run};
pub use server::{Listener, Protocol};
