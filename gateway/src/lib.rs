//! The gateway: serves MQTT and AMQP 1.0 clients by calling brokers. It holds no durable state.
//!
//! A module imports only from those below it in this table.
//!
//! | Module | Purpose |
//! |---|---|
//! | [`run`] | startup and shutdown |
//! | `server`, `metrics` | ports, PROXY header and TLS; the metrics of both protocols |
//! | `mqtt`, `amqp` | the protocols, which are independent of each other. `Mqtt` and `Amqp` hold their state |
//! | `login` | authentication and authorization |
//! | `send` | stores messages across a failover |
//! | `producer` | the queues of a JMS connection |
//! | `in_flight` | keeps a popped message invisible until it is settled |
//! | `peer` | an accepted connection |
//! | `state` | `Gateway`, the state that both protocols use |
//! | `outages` | the broker groups that are unavailable |
//! | `message` | the stored message format of both protocols |
//! | [`config`], `port`, `counters` | the settings, the listeners, and the counters per protocol |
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
mod producer;
mod run;
mod send;
mod server;
mod state;
mod upload;

pub use config::Config;
pub use port::{Listener, Protocol};
pub use run::{Listeners, RunError, run};
