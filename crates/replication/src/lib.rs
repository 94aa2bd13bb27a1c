//! Commit log replication from a master to its slaves. Uses RocketMQ's HA protocol (see "Stream" in docs/internals/protocol.md),
//! so either side can be a Java broker. Request handling, topics and master discovery are outside this crate.
//!
//! - [`master`]: accepts slaves and tracks the replicated offset; `connection` serves one slave
//! - [`slave`]: appends the master's stream to a [`FollowedLog`]; `progress` exposes its status
//! - Without I/O: [`wire`] (encoding), `outgoing` and `reports` (write buffers), `assembly` (frames to records),
//!   [`sync_state`] (lag), `members` and `confirm` (replicated offset), `throttle` and `rate` (bandwidth), [`join`]
//!   (log compatibility)
//! - Controller mode: [`sync_set`] (sync state set), [`epochs`] (log divergence), `confirmer` (confirm offset) and
//!   `suspension` (lease expiry after a machine suspend)
#![cfg_attr(test, allow(clippy::unwrap_used))]

#[cfg(test)]
extern crate self as replication;
#[cfg(test)]
#[allow(dead_code)]
#[path = "../tests/it/support.rs"]
mod support;

mod assembly;
mod clock;
mod confirm;
mod confirmer;
mod connection;
pub mod epochs;
pub mod join;
pub mod master;
mod members;
mod outgoing;
mod progress;
mod rate;
mod reports;
pub mod slave;
mod suspension;
pub mod sync_set;
pub mod sync_state;
mod throttle;
pub mod wire;

pub use confirmer::Confirmer;
pub use join::{Join, LocalLog, MasterLog, decide_join};
pub use master::{Master, MasterConfig, SlaveStatus};
pub use progress::{ProgressSnapshot, SlaveProgress};
pub use slave::{FollowError, FollowedLog, SlaveConfig, follow};
