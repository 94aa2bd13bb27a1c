//! What a cluster's Kubernetes objects should be and what to do next, pure: manifest, facts and time in, objects and
//! steps out.
//!
//! Nothing here knows that an API server exists, opens a socket, reads a clock or draws a random number. The same code
//! answers the operator and `gantry plan`.
//!
//! | File | Idea |
//! |---|---|
//! | `facts.rs`, `read.rs` | what was observed; how it stands in Kubernetes' own objects |
//! | `object.rs`, `step.rs` | what comes out: objects, steps, what is waited for |
//! | `desired.rs`, `shape.rs` | what is wanted, and what of it holds for now |
//! | `access.rs` | the Secret with modes, certificates and users that members mount |
//! | `build/` | every object of a cluster, one file each |
//! | `seen.rs`, `check.rs` | facts by group and member; what of a manifest this cluster cannot be |
//! | `elected.rs`, `request.rs` | who leads where controllers elect; what a person asks of them |
//! | `plan/` | what to do next, one file per decision |
//! | `status.rs`, `conditions.rs`, `refused.rs` | what is reported, also of a manifest that is refused |
//! | `stateless.rs` | how the Deployments of proxy, gateway and console are doing |
//! | `faults.rs` | what is wrong although every pod is ready |
//! | `stuck.rs` | what does not mend by waiting |
//! | `accepted.rs` | the last manifest that was accepted, as it is kept |
//! | `manual.rs` | every reason of a condition in words, and what to do |
//! | `documents/` | topics, groups and users: from documents and what masters have, to calls and status |
//! | `world.rs`, `world/` | a Kubernetes in memory that carries out steps |
//! | `rehearse.rs`, `rehearse/` | all that a plan comes to when everything goes well |
//! | `report.rs`, `report/objects.rs` | what a rehearsal tells people and scripts, as `gantry plan` shows it |
//! | `explain.rs`, `explain/objects.rs` | why a cluster is not ready and what to do, as `gantry explain` says it |
//! | `names.rs`, `labels.rs`, `hash.rs` | what everything is called, how it is found again, how versions are told apart |
//! | `properties.rs` | settings as they stand in files of members |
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
