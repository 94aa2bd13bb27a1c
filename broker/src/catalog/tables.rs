//! The broker's state other than messages. No table knows the [`super::state::Catalog`] that holds it.
//!
//! - Persisted: [`topics`], [`groups`], [`offsets`], [`subscriptions`], [`request_modes`], [`users`]; [`usage`] counts what
//!   each tenant holds of them
//! - In memory only: [`clients`], [`callers`], [`due_lists`], [`holds`], [`inquiries`], [`locks`], [`open_starts`], [`readers`],
//!   [`requesters`], [`stalls`], [`subscribers`], and pending offset [`resets`]

pub mod callers;
pub mod clients;
pub mod due_lists;
pub mod groups;
pub mod holds;
pub mod inquiries;
pub mod locks;
pub mod offsets;
pub mod open_starts;
pub mod readers;
pub mod request_modes;
pub mod requesters;
pub mod resets;
pub mod stalls;
pub mod subscribers;
pub mod subscriptions;
pub mod topics;
mod unlogged;
pub mod usage;
pub mod users;

/// Maximum size of an encoded topic or group, so that it fits in a record.
pub const MAX_CONFIG: usize = 32 << 10;
