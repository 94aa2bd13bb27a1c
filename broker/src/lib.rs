//! The broker: accepts messages from producers, stores and replicates them, and delivers them to consumers.
//!
//! It has six floors. Each imports only from those below it, and the modules of a folder form no cycle.
//!
//! | Floor | Knows about | State |
//! |---|---|---|
//! | [`server`] | everything: it builds the parts, routes requests to them and starts their tasks | [`Broker`] |
//! | [`cluster`] | other servers, the archive, and what a change of role does | a context, or a lower state |
//! | [`messaging`] | one kind of message or delivery in each subsystem | a context, or a lower state |
//! | [`catalog`] | topics, groups, offsets, clients and users | [`catalog::state::Catalog`] |
//! | [`log`] | appending and reading records, and the current role | [`log::replica::Replica`] |
//! | [`base`] | settings, errors, limits and the clock | |
//!
//! A *context* lists all that its subsystem may use. A *member* is one broker of a broker group. A *role generation* is
//! the period between two role changes of a broker. Handlers use wire types, tables use domain types, and the store uses
//! bytes.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod base;
pub mod catalog;
pub mod cluster;
pub mod log;
pub mod messaging;
pub mod server;
#[cfg(test)]
mod testing;

pub use base::settings::config::Config;
pub use server::broker::Broker;
pub use server::run::{AdminListeners, Listeners, OpenSockets, RunError, Sockets, run, run_with_live_config};
