//! What a cluster is: the `RocketMQCluster` manifest (`gantry.rs/v1alpha1`), pure.
//!
//! Nothing here opens a file, reads a clock or knows that processes, pods or sockets exist; the same
//! code answers `gantry up`, `gantry plan` and the operator.
//!
//! | File | Idea |
//! |---|---|
//! | `cluster/` | the types a manifest is read into, with the static defaults; their comments are the manual |
//! | `documents/` | topics, consumer groups and users as documents beside a cluster |
//! | `crd.rs`, `rules.rs` | the definition for Kubernetes, made from the types; the rules it evaluates |
//! | `spelling.rs` | amounts as people type them, in the one form that is read |
//! | `structure.rs` | unknown, missing and mistyped fields and values out of range, by that schema, all of them |
//! | `defaults.rs` | defaults by that schema, as the API server fills them in |
//! | `support.rs` | features still to come; fields that only matter on Kubernetes |
//! | `encoding.rs` | bytes to text, however they were saved |
//! | `parse.rs` | YAML text to one cluster; [`load`] is the front door |
//! | `validate.rs` | ranges and rules between fields; returns [`Validated`], the only usable form |
//! | `controller_rules.rs` | the rules of mode `Controller` |
//! | `listener_rules.rs` | rules between fields that only Kubernetes has |
//! | `security_rules.rs` | the rules of TLS and access control |
//! | `kubernetes_rules.rs`, `embedded.rs`, `pod_template.rs` | what Kubernetes would refuse in what is made from a manifest |
//! | `without_effect.rs` | settings that do nothing |
//! | `transition.rs` | what a change may not do to a cluster that runs |
//! | `marks.rs`, `changes.rs` | what a change of each field does; what differs between two manifests |
//! | `reference.rs` | every field as a page of the manual |
//! | `resolve.rs` | defaults that depend on other fields: the [`Effective`] manifest |
//! | `members.rs` | who runs, and the static properties of brokers |
//! | `config_keys.rs` | the keys of the `config` maps: live, restart, immutable, refused |
//! | `versions.rs`, `schedule.rs` | versions and their jumps; cron's five fields |
//! | `units.rs` | durations (`72h`) and quantities (`10Gi`) |
//! | `problem.rs` | what is wrong with a manifest, in the user's words |
//! | `nearest.rs` | "did you mean" |
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod changes;
pub mod cluster;
pub mod config_keys;
mod controller_rules;
pub mod crd;
mod defaults;
pub mod documents;
mod embedded;
pub mod encoding;
mod kubernetes_rules;
mod listener_rules;
pub mod marks;
mod members;
mod nearest;
mod null_keys;
mod parse;
mod pod_template;
mod problem;
pub mod reference;
mod resolve;
mod rules;
pub mod schedule;
mod security_rules;
mod spelling;
mod structure;
mod support;
mod transition;
pub mod units;
mod validate;
pub mod versions;
mod without_effect;

pub use changes::{FieldChange, changes};
pub use cluster::RocketMQCluster;
pub use listener_rules::has_secure_port;
pub use members::{BrokerRole, REFUSING_AFTER_FORCED, Role, broker, controller};
pub use null_keys::{LAST_APPLIED, has_null};
pub use parse::{API_VERSION, Bundle, KIND, dropped_keys, load, load_all, read, read_for_deletion, to_yaml};
pub use problem::{Problem, Problems, Reason};
pub use resolve::{
    Effective, EffectiveBrokers, EffectiveControllers, EffectiveNameServers, group_name, resolve,
};
pub use transition::{check_change, check_edit, held_by_volumes};
pub use validate::{Times, Validated, validate};
