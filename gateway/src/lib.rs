//! The gateway: serves MQTT and AMQP 1.0 clients by calling brokers. It holds no durable state.
//!
//! - [`run`]: startup and shutdown; [`config`]: the settings; `metrics`; `state`: state shared by all connections
//! - `server`: ports, PROXY header and TLS; `login`: authentication and authorization
//! - `port`: listeners; `peer`: an accepted connection; `counters`: counters per protocol
//! - `message`: the stored message format of both protocols; `send`: storing messages across a failover
//! - `outages`: the broker groups that are unavailable; `in_flight`: keeps a popped message invisible until it is settled
//! - `mqtt`, `amqp`: the protocols, which are independent of each other
//!
//! Broker calls, users and resource limits are in the `frontend` crate.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod amqp;
pub mod config;
mod counters;
mod in_flight;
mod login;
mod message;
mod metrics;
mod mqtt;
mod outages;
mod peer;
mod port;
mod run;
mod send;
mod server;
mod state;

pub use config::Config;
pub use port::{Listener, Protocol};
pub use run::{Listeners, RunError, run};
