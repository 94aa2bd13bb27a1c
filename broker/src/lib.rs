//! The broker: accepts, stores, delivers.
//!
//! - [`run`]: start to stop; [`broker`]: what all connections share; [`metrics`]; [`rates`]: messages per second,
//!   [`stats`]: by topic and group; [`attention`]: what needs a person
//! - [`settings`]: what it is told; [`member`]: how whoever looks after it sees it, also before there is a broker
//! - [`session`]: one connection: every frame comes in there, and sends are gathered into batches
//! - [`admission`]: what access control must know of the log
//! - [`router`]: the one match from request code to handler; [`owed`]: what a handler may say, now or later;
//!   [`refusal`]: what it says instead; [`owing`]: how answers wait; [`caller`]: who asked
//! - [`handlers`]: a file per data request; `handlers/admin`: a file per noun
//! - [`relay`]: what a client is asked on behalf of somebody else; `forward`: what an elected master is asked on behalf of a client
//! - [`tables`]: topics, groups, offsets, users, clients, locks
//! - [`writes`]: what an answer waits for; [`reads`]: how messages are found
//! - [`metadata`]: changes of topics, groups and offsets as records of the log, for slaves
//! - [`later`]: messages that wait for their time, retries and dead letters
//! - [`transactions`]: half messages and their verdicts
//! - [`pop`]: consumers that share queues and acknowledge each message
//! - [`lite`]: lite topics and their consumers
//! - [`repair`]: what is damaged on its disk is fetched from other replicas; [`disk_health`]: I/O that hangs or fails
//! - [`role`]: master and slave; [`name_servers`]: keeps them informed
//!
//! Handlers speak the wire's words, tables ours, the store bytes.
#![cfg_attr(test, allow(clippy::unwrap_used))]
#![warn(missing_docs)]

pub mod admission;
pub mod attention;
pub mod broker;
pub mod caller;
pub mod clock;
pub mod disk_health;
mod forward;
pub mod handlers;
pub mod later;
pub mod lite;
pub mod member;
pub mod metadata;
pub mod metrics;
pub mod name_servers;
pub mod owed;
pub mod owing;
pub mod pop;
pub mod rates;
pub mod reads;
pub mod refusal;
pub mod relay;
pub mod repair;
pub mod role;
pub mod router;
mod run;
pub mod session;
pub mod settings;
pub mod stats;
pub mod tables;
mod takeover;
#[cfg(test)]
mod test_broker;
#[cfg(test)]
mod test_slave;
pub mod transactions;
pub mod writes;

pub use broker::Broker;
pub use run::{Doors, Listeners, RunError, Sockets, run, run_with_live};
pub use settings::config::Config;
