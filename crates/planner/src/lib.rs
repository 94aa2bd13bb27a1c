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
//! | `faults` | faults that leave every pod ready |
//! | `documents` | plans topics, consumer groups and users |
//! | `in_memory` | an in-memory Kubernetes that executes steps |
//! | `dry_run` | simulates a change to completion, for `gantry plan` |
//! | `explain` | diagnoses a cluster that is not ready, for `gantry explain` |
//! | `names`, `labels`, `hash` | object names, labels and annotations, content hashes |
//! | `properties` | the format of members' settings files |
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod accepted;
pub mod access;
mod build;
mod check;
pub mod conditions;
mod desired;
pub mod documents;
mod elected;
pub mod explain;
pub mod facts;
pub mod faults;
mod hash;
pub mod labels;
pub mod manual;
pub mod names;
pub mod object;
mod plan;
pub mod properties;
mod read;
mod refused;
pub mod rehearse;
pub mod report;
pub mod request;
mod seen;
mod shape;
mod stateless;
mod status;
pub mod step;
mod stuck;
pub mod world;

pub use build::objects;
pub use k8s_openapi::jiff::Timestamp;
pub use plan::{closed_window, drift, plan, same_amount};
pub use refused::refused;
