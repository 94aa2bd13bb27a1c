//! The broker's state other than messages.
//!
//! - Persisted by [`persist`]: [`topics`], [`groups`], [`offsets`], [`subscriptions`], [`users`]; [`limits`] bounds
//!   the first four
//! - In memory only: [`clients`], [`inquiries`], [`locks`], [`requesters`], pending offset [`resets`], and the pauses of
//!   the [`fence`]
//!
//! [`catalog`] changes them. [`usage`], [`budget`] and [`share`] count what each [`tenant`] holds of a limit.

pub mod budget;
pub mod catalog;
pub mod clients;
pub mod fence;
pub mod groups;
pub mod inquiries;
pub mod limits;
pub mod locks;
pub mod offsets;
pub mod persist;
pub mod readers;
pub mod requesters;
pub mod resets;
pub mod share;
pub mod stalls;
pub mod subscriptions;
pub mod tenant;
pub mod topics;
pub mod usage;
pub mod users;
