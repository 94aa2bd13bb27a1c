//! Authentication and authorization of requests (RocketMQ's ACL 2.0). This crate does no I/O: files, the clock, logging
//! and metrics are in `daemon::access`.
//!
//! | File | Contents |
//! |---|---|
//! | `authorizer.rs` | checks each request once, before its handler runs |
//! | `requirements.rs` | the permissions that each request requires, per kind of server |
//! | `permissions.rs`, `resource.rs` | a user's ACL entries and their precedence |
//! | `mqtt.rs` | how those entries decide on MQTT topic names and filters |
//! | `account.rs` | a user in the form that the authorizer uses |
//! | `quota.rs` | a user's quotas and what it has used of them |
//! | `user.rs` | a user as brokers store it, and the requests that change it |
//! | `sealed.rs` | encryption of passwords in the commit log and in files |
//! | `audit.rs` | which requests are audited, and with which values |
//! | `error.rs` | the errors, with Java RocketMQ's remarks |
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod account;
pub mod audit;
mod authorizer;
mod error;
mod mqtt;
mod permissions;
mod quota;
mod requirements;
mod resource;
mod sealed;
#[cfg(test)]
mod tests;
mod user;

pub use account::{Account, Privilege};
pub use authorizer::{AuthCache, Authorizer, Mode, Policy, Principal, Verified};
pub use error::{AccessDenied, InvalidEdit, Reason};
pub use mqtt::MqttAction;
pub use permissions::{Decision, Permissions};
pub use quota::{ConnectionPermit, MAX_THROTTLE_DELAY, Meter, QuotaExceeded, QuotaPolicy, Rate, Usage};
pub use requirements::{JMS_CLIENT_PREFIX, JMS_REPLY_TOPIC, Requirement, Server, changes_users};
pub use resource::{Actions, Kind};
pub use sealed::{Keyring, Sealed};
pub use user::{Edit, StoredUser, StoredUsers};
