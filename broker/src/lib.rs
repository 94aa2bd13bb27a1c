//! The broker: accepts messages from producers, stores and replicates them, and delivers them to consumers.
//!
//! | Module | Purpose |
//! |---|---|
//! | [`run`], [`runtime`], [`lifecycle`], [`settings`] | startup and shutdown, threads, status on the admin port, configuration |
//! | [`broker`], [`tables::catalog`], [`replica`] | the three layers of shared state |
//! | [`connection`] | client connections: authorization, routing, forwarding and pending responses |
//! | [`handlers`] | one file per data request, and one per resource for admin requests |
//! | [`writes`], [`reads`], [`filter`] | appends and acknowledgements, message lookup, SQL92 filters |
//! | [`tables`], [`metadata`] | topics, groups, offsets, users, clients and locks, and their replication |
//! | [`schedule`], [`timer`] | delay levels, retries, dead letters and timer messages |
//! | [`transactions`] | half messages, their commit or rollback, and transaction checks |
//! | [`pop`], [`lite`] | POP consumption and lite topics |
//! | [`consumption`] | start times, retries after a change of SDK, and messages that were deleted unread |
//! | `peers` | connections to the masters of the other broker groups |
//! | [`mqtt`] | sessions, retained messages and wills of the gateways' clients |
//! | [`role`], [`name_servers`] | the master and slave roles, registration with name servers |
//! | [`mod@archive`] | backup to object storage, restores, long retention and standby sites |
//! | `takeover` | import of a Java master's state |
//! | [`repair`], [`disk_health`], [`clock`] | handling of damaged data, failing disks and wrong clocks |
//! | [`lag`] | consumer lag, for admin requests and metrics |
//! | [`metrics`] | Prometheus metrics, traffic statistics and warnings for administrators |
//!
//! A *member* is one broker of a broker group. A *role generation* is the period between two role changes of a broker.
//! Handlers use wire types, tables use domain types, and the store uses bytes.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod archive;
pub mod broker;
pub mod clock;
pub mod connection;
pub mod consumption;
pub mod disk_health;
pub mod filter;
pub mod handlers;
pub mod lag;
pub mod lifecycle;
pub mod lite;
pub mod metadata;
pub mod metrics;
pub mod mqtt;
pub mod name_servers;
mod peers;
pub mod pop;
pub mod reads;
pub mod repair;
pub mod replica;
pub mod role;
mod run;
pub mod runtime;
pub mod schedule;
pub mod settings;
pub mod tables;
mod takeover;
#[cfg(test)]
mod testing;
pub mod timer;
pub mod transactions;
pub mod writes;

pub use broker::Broker;
pub use run::{AdminListeners, Listeners, OpenSockets, RunError, Sockets, run, run_with_live_config};
pub use settings::config::Config;
