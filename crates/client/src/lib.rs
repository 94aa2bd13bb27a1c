//! Client library for Gantry servers: typed requests to one server, routes, a producer and a consumer.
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
//! | [`resend`] | resending of a stored message |
//! | [`topic_settings`] | message type, permission and queues of a topic |
//! | [`mqtt`] | the MQTT state of one master |
//! | [`controllers`] | roles and state of the controllers |
//! | [`admin_status`] | JSON status from a broker's admin port |
//! | [`message`] | application-level message types |
//!
//! This crate does not depend on any server crate. Operations on a whole cluster are in `admin`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod admin_status;
pub mod archive;
pub mod broker;
pub mod connections;
pub mod consumer;
pub mod controllers;
mod error;
pub mod message;
pub mod mqtt;
pub mod namesrv;
pub mod producer;
pub mod queue_layouts;
pub mod read_endpoints;
pub mod replica;
pub mod resend;
pub mod routes;
pub mod survey;
pub mod topic_settings;
pub mod users;

#[cfg(any(test, feature = "mock-server"))]
#[allow(clippy::unwrap_used)]
pub mod mock_server;

pub use connections::Connections;
pub use error::{Call, RequestError, none_on};
pub use protocol::signature::{Credentials, Secret, Signer};
pub use remoting::{CallError, Client, ClientOptions, now_ms};
pub use remoting::{resolver, tls};
