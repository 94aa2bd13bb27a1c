//! Queries and commands that the operator and `gantry up` send to a cluster's members, that is, to its server
//! processes. Callers supply the addresses, so this crate does not depend on where a member runs.
//!
//! | Module | Contents |
//! |---|---|
//! | [`remote`] | the [`Members`] implementation for real clusters, with timeouts and concurrency limits |
//! | `probe` | the queries that precede each plan, and their order |
//! | `admin_port` | the HTTP client for status, live settings and controller commands |
//! | `controllers` | conversion of controller status and commands between wire and planner types |
//! | `drain`, `idle` | the unconsumed messages of a draining broker group; idle times of consumer groups |
//! | `queue_lists` | the fixed queue lists of ordered topics, and the moves of their keys |
//! | [`backlog`], [`delayed`], `real_topics` | the backlog of a Gantry or Java master and its delayed messages, for `gantry migrate` |
//! | [`documents`] | reconciliation of topic, consumer group and user resources with the masters |
//! | [`quotas`] | a user's quotas on the wire, and a broker's quota settings |
//! | `copying`, `accounts` | copying of topics, consumer groups and users between broker groups |
//! | `secret`, [`issue`], `caller` | reading Secrets; generating certificates and passwords; client credentials |
//! | `fake` | members with preset responses, for tests |
//!
//! A query without a response returns [`Observation::Unknown`], never zero or an earlier result.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod accounts;
mod admin_port;
mod archive;
pub mod backlog;
mod caller;
mod controllers;
mod copying;
pub mod delayed;
pub mod documents;
mod drain;
#[cfg(feature = "testing")]
pub mod fake;
mod idle;
pub mod issue;
mod probe;
mod queue_lists;
pub mod quotas;
mod real_topics;
pub mod remote;
mod secret;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::SocketAddr;

use futures::future::BoxFuture;
use planner::observed::{
    ExclusiveMetadata, Observation, ObservedBroker, ObservedController, ObservedDrain, ObservedTopics,
};
use planner::queue_lists::ListChange;
use planner::step::ControllerCommand;

pub use caller::Caller;
pub use drain::mqtt::{is_mqtt_share, is_mqtt_topic};
pub use drain::{QueryError, route, try_join_limited};
pub use probe::{Group, Groups, ProbeResults, Probes};
pub use remote::RemoteMembers;
pub use secret::Secret;

/// The admin port of a broker or controller, with the credentials for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdminPort {
    /// The pod's address and its port `admin`.
    pub address: SocketAddr,
    /// `token` of the Secret `<cluster>-internal`.
    pub token: Token,
    pub caller: Caller,
}

/// The client port of a name server, with the credentials for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NameServer {
    pub address: SocketAddr,
    pub caller: Caller,
}

/// A bearer token for admin ports. `Debug` does not print it.
#[derive(Clone, PartialEq, Eq)]
pub struct Token(pub String);

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token(..)")
    }
}

/// The master of a broker group, addressed by its remoting port.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Master {
    /// The group's `brokerName`. It is verified on connect, because pod addresses are reused.
    pub name: String,
    /// The pod's address and its port `remoting`, `host:port`.
    pub address: String,
}

/// A draining broker group, with all servers that must be queried to find its remaining messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrainTarget {
    /// The cluster's namespace and name. Together with the group, this is the key of the state retained between checks.
    pub cluster: String,
    pub master: Master,
    /// The masters of all other running groups. A consumer group is active if it is connected to any of them, so
    /// omitting one can make consumer groups look idle.
    pub other_masters: Vec<Master>,
    /// The masters of the other groups that accept messages and are not being removed.
    pub successors: Vec<Master>,
    /// Every name server of the cluster as `host:port`, also those that are not ready.
    pub name_servers: Vec<String>,
    pub caller: Caller,
}

/// The source and target masters for copying topics, subscription groups and users.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetadataCopy {
    /// Entries of any source are copied. If several have the same entry, the first source wins.
    pub from: Vec<Master>,
    pub to: Master,
    /// Whether topics and subscription groups are left out.
    pub only_users: bool,
    pub caller: Caller,
}

/// The error for a change that a member did not confirm.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UpdateError {
    /// No response arrived in time. The change may have been applied, and it is safe to retry.
    #[error("{what}: {why}")]
    NoResponse { what: String, why: String },
    /// The member rejected the change; `why` is its message.
    #[error("{what}: rejected: {why}")]
    Rejected { what: String, why: String },
}

/// Access to the members of all clusters. Every call has a timeout and is safe to cancel. No call is retried.
pub trait Members: Send + Sync {
    /// Queries a broker's status.
    fn status(&self, at: &AdminPort) -> BoxFuture<'_, Observation<ObservedBroker>>;

    /// Queries the broker names for which a name server has a master.
    fn listed_masters(&self, at: &NameServer) -> BoxFuture<'_, Observation<BTreeSet<String>>>;

    /// Queries, at a server's health port, which revision of the Secret `<cluster>-access` it has loaded.
    fn secret_revision(&self, at: SocketAddr) -> BoxFuture<'_, Observation<i64>>;

    /// Queries a controller's status and its view of the groups. With `after`, this is a long poll that returns when
    /// the revision differs from `after`, or after a few seconds.
    fn controller(
        &self,
        at: &AdminPort,
        after: Option<u64>,
    ) -> BoxFuture<'_, Observation<ObservedController>>;

    /// Sends a command to a controller. Returns when it has been executed.
    fn order(&self, at: &AdminPort, command: &ControllerCommand) -> BoxFuture<'_, Result<(), UpdateError>>;

    /// Sends live settings to a broker or controller. Returns when they are in effect, or if the member has newer ones.
    fn push(
        &self,
        at: &AdminPort,
        properties: &BTreeMap<String, String>,
    ) -> BoxFuture<'_, Result<(), UpdateError>>;

    /// Queries the messages that remain on a draining group.
    fn drain(&self, draining: &DrainTarget) -> BoxFuture<'_, Observation<ObservedDrain>>;

    /// Queries the ordered and placed topics, and the readers that their moves wait for.
    fn topics(&self, groups: &Groups) -> BoxFuture<'_, ObservedTopics>;

    /// Changes queue lists. Returns the topics for which that failed, each with the reason. A move first pauses its keys,
    /// and waits some seconds for their consumers.
    fn change_queue_lists(
        &self,
        groups: &Groups,
        changes: &[ListChange],
    ) -> BoxFuture<'_, BTreeMap<String, String>>;

    /// Returns how many topics and subscription groups are missing or different on the target.
    fn count_missing_metadata(&self, copying: &MetadataCopy) -> BoxFuture<'_, Observation<u32>>;

    /// Copies the missing topics and subscription groups and returns their number. Idempotent; a failure leaves the
    /// entries that were already copied.
    fn copy_metadata(&self, copying: &MetadataCopy) -> BoxFuture<'_, Result<u32, UpdateError>>;

    /// Creates the entries that exist only on a draining group on all of its successors, moves its dead letters and its
    /// counts of lost messages to one of them, and returns how many there were. Idempotent; a failure leaves the entries
    /// that were already created.
    fn copy_exclusive_metadata(
        &self,
        draining: &DrainTarget,
        what: &ExclusiveMetadata,
    ) -> BoxFuture<'_, Result<u32, UpdateError>>;
}
