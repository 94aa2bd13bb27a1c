//! The operator's planner: a pure function from the manifest, the observed state and the time to Kubernetes objects and
//! the next steps.
//!
//! This crate does not call the API server, open sockets, read the clock or generate random numbers. The operator and
//! `gantry plan` share it.
//!
//! | Module | Purpose |
//! |---|---|
//! | `observed` | input: the observed state of Kubernetes objects and members |
//! | `desired` | input: the manifest, checks against the running cluster, the current topology |
//! | `object`, `step` | output: objects, steps and wait reasons |
//! | `plan` | decides the next steps, one file per decision |
//! | `resources` | builds the Kubernetes objects of a cluster |
//! | `status` | builds the status and its conditions |
//! | `access` | the Secret with security modes, certificates and users |
//! | `archive` | the brokers' archive settings and the Secrets that they name |
//! | `faults` | faults that leave every pod ready |
//! | `old_version` | clusters that are too old for this operator |
//! | `documents` | plans topics, consumer groups and users |
//! | `queue_lists` | plans the fixed queue lists of ordered topics, and the moves of their keys |
//! | `in_memory` | an in-memory Kubernetes that executes steps |
//! | `dry_run` | simulates a change to completion, for `gantry plan` |
//! | `explain` | diagnoses a cluster that is not ready, for `gantry explain` |
//! | `names`, `labels`, `hash` | object names, labels and annotations, content hashes |
//! | `properties` | the format of members' settings files |
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod access;
pub mod archive;
pub mod desired;
pub mod documents;
pub mod dry_run;
pub mod explain;
pub mod faults;
mod hash;
pub mod in_memory;
pub mod labels;
pub mod names;
pub mod object;
pub mod observed;
pub mod old_version;
mod plan;
pub mod properties;
pub mod queue_lists;
mod resources;
pub mod status;
pub mod step;

pub use k8s_openapi::jiff::Timestamp;
pub use plan::{
    Redirect, closed_window, difference_hash, failover_redirects, objects, open_closed_services, plan,
    same_quantity,
};
pub use resources::child::add_common_metadata;
pub use status::invalid::rejected_status;
