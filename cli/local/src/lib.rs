//! The local runner behind `gantry up`: runs any manifest as a cluster of processes on this machine.
//!
//! A member is a process, a volume is a directory, and a Service is a port. This crate does not use the
//! terminal: the caller receives [`Event`]s and decides when to stop.
//!
//! The planner decides what runs, as on Kubernetes. It works on an in-memory model of Kubernetes, whose pods the runner
//! turns into processes.
//!
//! | File | Purpose |
//! |---|---|
//! | `cluster.rs` | handle to a running cluster: launch, wait, edit, stop |
//! | `model.rs` | the cluster in the planner's in-memory Kubernetes model (no I/O) |
//! | `runner.rs`, `runner/` | reconciles processes, directories and files with that model |
//! | `documents.rs` | reconciles the manifest's topics, groups and users |
//! | `member_queries.rs` | addresses for querying the members |
//! | `control.rs` | the socket through which commands read and annotate a cluster |
//! | `console.rs` | socket activation of the web console |
//! | `frontends.rs` | port allocation for proxies and gateways |
//! | `progress.rs` | turns plans into deduplicated events (no I/O) |
//! | `settings.rs`, `placement.rs` | a member's settings, directory and ports (no I/O) |
//! | `archive.rs` | the local paths of the archive and its Secrets (no I/O) |
//! | `ports.rs` | the port layout (no I/O) |
//! | `exposure.rs` | the listeners for clients outside this machine or container (no I/O) |
//! | `addresses.rs` | the addresses that clients connect to |
//! | `member_states.rs` | shared, watchable state of each member |
//! | `event.rs` | events reported to the caller |
//! | `options.rs` | options and timeouts |
//! | `start_error.rs` | startup errors with their remedies |
//! | `free_ports.rs`, `port_holder.rs` | checks whether a port is free, and finds the process that uses it |
//! | `files.rs`, `state_file.rs` | the data directory: lock, member directories, settings and persisted state |
//! | `secrets.rs` | Secrets as directories: those the user provides, and the one that members read |
//! | `credentials.rs` | the directories with the credentials of the generated users |
//! | `login.rs` | how a command finds the credentials of the cluster that it addresses |
//! | `child.rs` | spawning, signalling and logging of one process |
//! | `kept_ports.rs` | keeps a broker's client ports open across a crash and restart |
//! | `health.rs` | readiness probes |
//! | `restart.rs` | restart backoff and limit (no I/O) |
//! | `supervisor.rs` | supervises one member: start, wait for readiness, restart, stop |
//! | `member.rs` | the entry point of a member's process |
//! | `clock.rs`, `token.rs` | the time in whole seconds, and random tokens |
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod addresses;
mod archive;
mod child;
mod clock;
mod cluster;
pub mod console;
pub mod control;
mod credentials;
mod documents;
mod event;
pub mod exposure;
mod files;
mod free_ports;
mod frontends;
mod health;
mod kept_ports;
pub mod login;
pub mod member;
mod member_queries;
mod member_states;
mod model;
mod options;
pub mod placement;
mod port_holder;
pub mod ports;
mod progress;
pub mod restart;
mod runner;
mod secrets;
mod settings;
mod start_error;
mod state_file;
mod supervisor;
mod token;

pub use addresses::Addresses;
pub use broker::server::offline_restore::{Request as StoreRestore, restore as restore_store};
pub use cluster::Cluster;
pub use event::{ArchiveSummary, Event, Ready};
pub use member_states::MemberFailed;
pub use options::{LocalOptions, variables};
pub use port_holder::PortHolder;
pub use start_error::{PortInUse, StartError};
