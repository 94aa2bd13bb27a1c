//! The operator's planner: a pure function from the manifest, the observed state and the time to Kubernetes objects and
//! the next steps.
//!
//! This crate does not call the API server, open sockets, read the clock or generate random numbers. The operator and
//! `gantry plan` share it.
//!
//! A module imports only from the rows below its own.
//!
//! | Modules | Purpose |
//! |---|---|
//! | `dry_run`, `explain` | simulate a change for `gantry plan`; diagnose a cluster for `gantry explain` |
//! | `in_memory` | an in-memory Kubernetes that executes steps |
//! | `plan` | runs the decisions in order, and chooses the next steps |
//! | `status` | builds the status and its conditions |
//! | `decisions` | the checks of the manifest and the decisions, one per file |
//! | `last_accepted` | the ConfigMap with the last accepted manifest |
//! | `resources` | builds the Kubernetes objects of a cluster |
//! | `archive`, `faults` | the brokers' archive settings; faults that leave every pod ready |
//! | `topology` | what the cluster should consist of at this moment |
//! | `records` | what the status records before any step depends on it |
//! | `running` | the observed state, looked up by broker group and member |
//! | `desired`, `reasons`, `weaknesses` | the input of every decision; the meaning and remedy of each reason; values below the safe defaults |
//! | `step` | the output: steps and waits |
//! | `access`, `documents`, `queue_lists`, `old_version` | the access Secret; topics, consumer groups and users; fixed queue lists; unsupported versions |
//! | `observed` | what Kubernetes and the members report |
//! | `object`, `names`, `labels`, `hash`, `properties`, `time` | objects, their names and labels, content hashes, settings files, elapsed time |
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod access;
pub mod archive;
mod decisions;
pub mod desired;
pub mod documents;
pub mod dry_run;
pub mod explain;
pub mod faults;
mod hash;
pub mod in_memory;
pub mod labels;
pub mod last_accepted;
pub mod names;
pub mod object;
pub mod observed;
pub mod old_version;
mod plan;
pub mod properties;
pub mod queue_lists;
pub mod reasons;
mod records;
mod resources;
mod running;
pub mod status;
pub mod step;
mod time;
mod topology;
pub mod weaknesses;

pub use decisions::closed_services::open_closed_services;
pub use decisions::differences::{difference_hash, same_quantity};
pub use decisions::service_redirect::{Redirect, failover_redirects};
pub use decisions::window::closed_window;
pub use desired::existing;
pub use k8s_openapi::jiff::Timestamp;
pub use plan::{objects, plan};
pub use resources::child::add_common_metadata;
pub use status::invalid::rejected_status;
