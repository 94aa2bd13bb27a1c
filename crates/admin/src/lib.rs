//! Administration of a whole cluster: everything that the CLI and the console both do.
//!
//! | Module | Contents |
//! |---|---|
//! | [`broker_groups`], [`parallel`] | the broker groups of a cluster; concurrent requests |
//! | [`health`] | broker health checks |
//! | [`queue_reader`] | reading a range of a queue |
//! | [`disks`], [`failovers`] | disk usage and its forecast; past changes of master |
//! | [`managed`] | names from the status of the operator or `gantry up` |
//! | [`topics`], [`system_topics`] | topics; detection of system topics |
//! | [`groups`] | consumer groups: members, lag, offset reset |
//! | [`guards`], [`owners`] | checks before destructive changes; what custom resources manage |
//! | [`search`], [`history`], [`trace`] | message lookup, and what happened to a message |
//! | [`resend`], [`dead_letters`] | resending of a stored message; counts of dead letters |
//! | [`transactions`] | open and discarded transactions |
//! | [`mqtt`] | MQTT sessions and retained messages |
//! | [`record`], [`format`] | the JSON form of a message; human-readable formatting |
//!
//! Results and reasons are typed data. Their `Display` is English, and the console translates them with a `match`.
//! No server depends on this crate, and it prints nothing.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod broker_groups;
pub mod dead_letters;
pub mod disks;
mod error;
mod extension;
pub mod failovers;
pub mod format;
pub mod groups;
pub mod guards;
pub mod health;
pub mod history;
pub mod managed;
pub mod mqtt;
pub mod owners;
pub mod parallel;
pub mod queue_reader;
pub mod record;
pub mod resend;
pub mod search;
pub mod system_topics;
pub mod topics;
pub mod trace;
pub mod transactions;

pub use error::AdminError;
