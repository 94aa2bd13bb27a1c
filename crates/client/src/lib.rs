//! Client library for Gantry servers: typed requests, and higher-level operations built on them.
//!
//! | Module | Contents |
//! |---|---|
//! | [`namesrv`], [`broker`] | one function per request |
//! | [`replica`] | requests from a slave to its master |
//! | [`users`] | user and ACL requests |
//! | [`archive`] | the status of a broker's archive, and restores from it |
//! | [`survey`] | queries for a broker's topics, groups and clients |
//! | [`connections`] | connection pool with one connection per address |
//! | [`routes`] | topic routes, cached for 30 seconds |
//! | [`read_endpoints`] | read failover to slaves |
//! | [`producer`], [`consumer`] | minimal clients for the CLI, the console and tests |
//! | [`search`], [`tracks`] | message lookup, and consumption status per group |
//! | [`trace`] | the trace records of a message |
//! | [`resend`] | resending of a stored message |
//! | [`resend_source`] | verification of the topic that a retry or a dead letter names |
//! | [`resend_to_group`] | resending of a dead letter to its consumer group only |
//! | [`system_topics`] | detection of system topics |
//! | [`parallel`] | concurrent requests |
//! | [`admin`] | cluster-wide operations |
//! | [`topic_settings`] | message type, permission and queues of a topic |
//! | [`guards`], [`owners`] | checks before destructive changes; what custom resources manage |
//! | [`groups`] | consumer groups: members, lag, offset reset |
//! | [`transactions`] | open and discarded transactions |
//! | [`mqtt`] | MQTT sessions and retained messages |
//! | [`broker_groups`] | the broker groups of a cluster |
//! | [`controllers`] | roles and state of the controllers |
//! | [`health`], [`format`] | broker health checks; human-readable formatting |
//! | [`admin_status`] | JSON status from a broker's admin port |
//! | [`message`] | application-level message types |
//! | [`record`] | the JSON form of a message, for export and import |
//!
//! This crate does not depend on any server crate.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod admin;
pub mod admin_status;
pub mod archive;
pub mod broker;
pub mod broker_groups;
pub mod connections;
pub mod consumer;
pub mod controllers;
mod error;
pub mod format;
pub mod groups;
pub mod guards;
pub mod health;
pub mod message;
pub mod mqtt;
pub mod namesrv;
pub mod owners;
pub mod parallel;
pub mod producer;
pub mod queue_layouts;
pub mod read_endpoints;
pub mod record;
pub mod replica;
pub mod resend;
pub mod resend_source;
pub mod resend_to_group;
pub mod routes;
pub mod search;
pub mod survey;
pub mod system_topics;
pub mod topic_settings;
pub mod trace;
pub mod tracks;
pub mod transactions;
pub mod users;

#[cfg(test)]
mod mock_server;

pub use connections::Connections;
pub use error::RequestError;
pub use protocol::signature::{Credentials, Secret, Signer};
pub use remoting::{CallError, Client, ClientOptions, now_ms};
pub use remoting::{resolver, tls};
