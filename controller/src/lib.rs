//! The controller: elects the master of each broker group and maintains its sync state set. One, three or five
//! controllers replicate this state with Raft.
//!
//! Pure modules, which the simulation in `tests/sim` also drives:
//! - [`state`]: the replicated state and the commands that change it
//! - [`liveness`]: per-group state that only the leader has: heartbeats, the lease, a requested switchover
//! - [`election`]: decides when to replace a master and picks the successor
//!
//! Modules that do I/O:
//! - [`run()`]: startup and shutdown; [`config`]: the settings and their documentation; `settings`: live settings
//! - `router`: dispatch by request code; `handlers`: one function per request; `error`: response codes and remarks
//! - `controller`: shared state; `leader`: the election loop; `admin_commands`: commands from the operator
//! - `status`, `admin`, `metrics`: observability
//! - `raft`: consensus; the only module that uses openraft and redb
//!
//! The controller never handles messages and never opens a connection to a broker.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod admin;
mod admin_commands;
pub mod config;
mod controller;
pub mod election;
mod error;
mod handlers;
mod leader;
pub mod liveness;
mod metrics;
mod raft;
mod router;
mod run;
mod settings;
pub mod state;
mod status;

pub use config::Config;
pub use run::{Listeners, RunError, run};

/// The worker threads of a controller's runtime. Its requests are small and its disk I/O has other threads, so a second
/// worker would only be woken for nothing.
pub const WORKER_THREADS: usize = 1;
