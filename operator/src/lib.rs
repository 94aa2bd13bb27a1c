//! The Kubernetes operator. Observes each `RocketMQCluster` and its members, and executes the steps that the `planner`
//! crate returns. This crate decides only when to reconcile and in which order.
//!
//! | File | Purpose |
//! |---|---|
//! | `reconcile.rs` | one reconcile of one cluster: observe, validate, plan, execute, report |
//! | `observe.rs` | builds the observed state from the caches or the API server, and from members |
//! | `decide.rs` | plans with the current manifest, or with the last accepted one |
//! | `apply.rs`, `patch.rs` | executes one step; builds patches that also remove stale fields |
//! | `documents/` | the separate reconcile loop for topics, consumer groups and users |
//! | `owner.rs` | decides which operator installation manages a cluster |
//! | `watch.rs`, `caches.rs` | watches, and the caches that they fill |
//! | `elections.rs` | long polls to the controllers, which report an election at once |
//! | `redirects.rs` | turns Services away from a lost master, in every operator pod |
//! | `queue.rs`, `workers.rs` | work queue; the workers that serve it |
//! | `rollout_limit.rs`, `state.rs` | limit on concurrent rolling restarts; per-cluster state |
//! | `events.rs`, `metrics.rs` | Kubernetes events and Prometheus metrics |
//! | `leader.rs` | leader election among the operator's pods |
//! | `members` | the crate that queries and configures members |
//! | `api.rs`, `failure.rs` | API server client; error type |
//! | `settings.rs`, `run.rs` | command-line flags; startup |
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod api;
mod apply;
pub mod caches;
mod decide;
mod documents;
mod elections;
mod events;
mod failure;
pub mod leader;
pub mod metrics;
mod observe;
mod owner;
mod patch;
pub mod queue;
mod reconcile;
mod redirects;
mod rollout_limit;
pub mod run;
pub mod settings;
mod state;
mod watch;
mod workers;

pub use members;
