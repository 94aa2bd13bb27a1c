//! The broker's state other than messages.
//!
//! - Persisted by [`persist`]: [`topics`], [`groups`], [`offsets`], [`users`]; [`limits`] bounds the first three
//! - In memory only: [`clients`], [`locks`], [`requesters`], and pending offset [`resets`]
//!
//! [`catalog`] and [`cascade`] change them.

pub mod clients;
pub mod fit;
pub mod groups;
pub mod limits;
pub mod locks;
pub mod offsets;
pub mod persist;
pub mod requesters;
pub mod resets;
pub mod topics;
pub mod users;
