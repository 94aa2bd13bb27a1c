//! Users and rights: who may do what. Pure: files, clock, log and metrics are in `daemon::access`.
//!
//! | File | Holds |
//! |---|---|
//! | `gate.rs` | judges each request once, before anything else looks at it |
//! | `needs.rs` | what each request needs, at each kind of server |
//! | `rights.rs`, `resource.rs` | a user's entries, and which of them decides |
//! | `account.rs` | a user as the gate knows it |
//! | `user.rs` | a user as brokers store it, and the changes that requests make |
//! | `sealed.rs` | passwords as they stand in logs and files |
//! | `refused.rs` | the remarks of refusals, which are Java's |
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
