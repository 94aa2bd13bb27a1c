//! The `RocketMQCluster` custom resource (`gantry.rs/v1`): its types, defaults and validation.
//!
//! This crate does no I/O and reads no clock. `gantry up`, `gantry plan` and the operator share it. A *member* is one
//! server process of a cluster, which on Kubernetes is one pod.
//!
//! | Module | Contents |
//! |---|---|
//! | [`cluster`] | the types of a manifest; their doc comments become the field reference |
//! | [`documents`] | the custom resources for topics, consumer groups and users |
//! | [`crd`] | the CustomResourceDefinition, generated from the types, and its CEL rules |
//! | `api_versions` | the two names under which the API server serves each schema |
//! | `parse` | YAML parsing; [`load`] is the entry point |
//! | `normalize` | conversion of quantities and settings to their canonical form |
//! | `null_keys` | detection of typos that YAML reads as a key without a value |
//! | `spaces` | detection of no-break and ideographic spaces as the cause of an error |
//! | `defaults` | schema defaults, applied as the API server does |
//! | `safe_defaults` | the defaults that depend on the cluster's version |
//! | `validate` | schema checks, cross-field rules and update rules; returns [`Validated`] |
//! | [`config_keys`] | validation of the `config` maps against the tables in `settings` |
//! | `support`, `removed` | fields that are reserved or apply only on Kubernetes; fields that only earlier releases had |
//! | `problem`, `suggest` | validation errors, and suggestions for misspelt names |
//! | [`patch`] | `kubectl patch` commands, as remedies |
//! | `resolve` | defaults that depend on other fields: the [`Effective`] manifest |
//! | `members` | server roles, and the broker and controller settings that follow from a manifest |
//! | [`change_class`], `changes` | the effect of changing each field; the diff of two manifests |
//! | [`mod@reference`] | generation of the Markdown field reference |
//! | [`versions`], [`schedule`], [`units`] | versions and upgrade paths; cron expressions; durations and quantities |
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod api_versions;
pub mod change_class;
mod changes;
pub mod cluster;
pub mod config_keys;
pub mod crd;
mod defaults;
pub mod documents;
mod members;
mod normalize;
mod null_keys;
mod parse;
pub mod patch;
mod problem;
pub mod reference;
mod removed;
mod resolve;
mod safe_defaults;
pub mod schedule;
mod spaces;
mod suggest;
mod support;
pub mod units;
mod validate;
pub mod versions;

pub use api_versions::{API_VERSION, FORMER_API_VERSION};
pub use changes::{FieldChange, changes};
pub use cluster::RocketMQCluster;
pub use members::{
    BrokerRole, CLEAN_FORCIBLY, Role, WRITE_STOP_MARGIN_PERCENT, broker, controller, deletes_unexpired,
    used_features,
};
pub use null_keys::{LAST_APPLIED, has_null};
pub use parse::{
    Bundle, KIND, dropped_keys, load, load_all, read, read_common_metadata, read_existing, read_for_deletion,
    read_tenant_limits, to_yaml,
};
pub use problem::{Problem, Problems, Reason};
pub use resolve::{
    Effective, EffectiveBrokers, EffectiveControllers, EffectiveNameServers, group_name, resolve,
};
pub use safe_defaults::Existing;
pub use settings::{archive_url, encoding, features, may_have_credentials, relay_ports};
pub use validate::listeners::has_secure_port;
pub use validate::omissions::check_omissions;
pub use validate::update::{check_change, check_edit, check_memory_limits, volume_conflict};
pub use validate::{Times, Validated, validate};
