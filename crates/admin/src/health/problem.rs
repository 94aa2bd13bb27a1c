//! The findings of a health check. Each is displayed, and serialized, as one English sentence.

use std::fmt;

use protocol::reasons::Warning;
use serde::{Serialize, Serializer};

use crate::format;

/// Something that makes a cluster unhealthy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// This is the normal state of a standby.
    #[error("no broker is registered")]
    NoBrokers,
    #[error("{cluster} takes no messages: its masters are read-only")]
    ReadOnly { cluster: String },
    #[error("{group} has no master: only slaves are registered")]
    NoMaster { group: String },
    #[error("{group} has {count} of the {wanted} replicas that other broker groups have")]
    SmallerThanOthers { group: String, count: usize, wanted: usize },
    #[error("{group} has {count} of its {wanted} replicas")]
    MissingReplicas { group: String, count: usize, wanted: usize },
    #[error("{group} reaches no leading controller: a master that fails is not replaced")]
    NoController { group: String },
    #[error("{group} waits for replica {replica}, which is in its sync state set and unavailable")]
    WaitsForReplica { group: String, replica: u32 },
    #[error("{group} is missing: none of its brokers is registered")]
    MissingGroup { group: String },
    #[error("{group} was writable within the last hour and is no longer registered")]
    VanishedGroup { group: String },
    #[error(
        "StateLost: {group} is in epoch {seen} and the controllers know only {known}, so a master that fails is not \
         replaced; rebuild the controllers"
    )]
    StateLost { group: String, seen: u64, known: i32 },
    #[error("name server {address} does not answer: {error}")]
    NameServerUnreachable { address: String, error: String },
    /// `broker` is the replica number, or else the address.
    #[error("{} {broker} of {group} {problem}", if *is_master { "master" } else { "slave" })]
    Broker { group: String, broker: String, is_master: bool, problem: BrokerProblem },
    /// A condition that the operator or `gantry up` reports.
    #[error("{0}")]
    Condition(String),
}

/// Why one broker is unhealthy. The sentence lacks its subject.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BrokerProblem {
    #[error("denies access: {0}")]
    Denied(String),
    #[error("does not answer: {0}")]
    Unreachable(String),
    #[error("takes no messages: its disk is {}full", used_percent.map(|used| format!("{used} % ")).unwrap_or_default())]
    DiskFull { used_percent: Option<i64> },
    #[error(
        "has a disk that is {used_percent} % full: expand its volume, or let lagging consumer groups catch up"
    )]
    DiskNearlyFull { used_percent: i64 },
    #[error("is not in the sync state set")]
    NotInSyncStateSet,
    #[error("is not in sync: {} behind{}", format::bytes(*lag_bytes),
        lag_ms.map(|ms| format!(" for {}", format::time(ms))).unwrap_or_default())]
    Behind { lag_bytes: i64, lag_ms: Option<i64> },
    #[error("is not connected to its master")]
    Disconnected,
    #[error("reports {0}")]
    Reports(Warning),
}

/// Something about a broker group that needs attention, although the cluster is healthy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notice {
    pub group: String,
    pub cause: NoticeCause,
}

/// What a [`Notice`] is about.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoticeCause {
    #[error("{}", .0.text())]
    Reported(Warning),
    #[error("registered brokers fell from {peak} to {now} within the last hour")]
    FewerBrokers { peak: usize, now: usize },
}

impl Problem {
    /// Returns the broker group, if the problem is that some of its members are not registered.
    pub(super) fn incomplete_group(&self) -> Option<&str> {
        match self {
            Problem::NoMaster { group }
            | Problem::SmallerThanOthers { group, .. }
            | Problem::MissingReplicas { group, .. } => Some(group),
            _ => None,
        }
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}: {}", self.group, self.cause)
    }
}

impl Serialize for Problem {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(self)
    }
}

impl Serialize for BrokerProblem {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(self)
    }
}

impl Serialize for Notice {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(self)
    }
}
