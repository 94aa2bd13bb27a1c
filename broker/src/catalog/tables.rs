//! The broker's state other than messages. No table knows the [`super::state::Catalog`] that holds it.
//!
//! - Persisted: [`topics`], [`groups`], [`offsets`], [`resets`], [`subscriptions`], [`request_modes`], [`users`]; [`usage`] counts what
//!   each tenant holds of them
//! - In memory only: [`clients`], [`callers`], [`due_topics`], [`holds`], [`inquiries`], [`locks`], [`open_starts`], [`readers`],
//!   [`replays`], [`requesters`], [`stalls`], [`subscribers`]

pub mod callers;
pub mod clients;
pub mod due_topics;
pub mod groups;
pub mod holds;
pub mod inquiries;
pub mod locks;
pub mod offsets;
pub mod open_starts;
pub mod readers;
pub mod replays;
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
