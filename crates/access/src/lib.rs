//! Authentication and authorization of requests (RocketMQ's ACL 2.0). This crate does no I/O: files, the clock, logging
//! and metrics are in `daemon::access`.
//!
//! | File | Contents |
//! |---|---|
//! | `authorizer.rs` | checks each request once, before its handler runs |
//! | `requirements.rs` | the permissions that each request requires, per kind of server |
//! | `permissions.rs`, `resource.rs` | a user's ACL entries and their precedence |
//! | `account.rs` | a user in the form that the authorizer uses |
//! | `user.rs` | a user as brokers store it, and the requests that change it |
//! | `sealed.rs` | encryption of passwords in the commit log and in files |
//! | `error.rs` | the errors, with Java RocketMQ's remarks |
#![cfg_attr(test, allow(clippy::unwrap_used))]
#![warn(missing_docs)]

mod account;
mod gate;
mod needs;
mod refused;
mod resource;
mod rights;
mod sealed;
#[cfg(test)]
mod tests;
mod user;

pub use account::{Account, Rank};
pub use gate::{Gate, Mode, Policy, Visitor, Who};
pub use needs::{Need, Server, changes_users};
pub use refused::{Invalid, Reason, Refused};
pub use resource::{Actions, Kind};
pub use rights::{Decision, Rights};
pub use sealed::{Keyring, Sealed};
pub use user::{Edit, StoredUser, StoredUsers};
