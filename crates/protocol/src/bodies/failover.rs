//! Messages between brokers and controllers. The request codes are RocketMQ's (see "To controllers" in
//! docs/internals/protocol.md) and the bodies are Gantry's. The `token` field of each request carries the cluster token.
//!
//! | Code | Body | Response |
//! |---|---|---|
//! | 1003 | [`Register`] | [`Assignment`] |
//! | 904 | [`Heartbeat`] | [`Assignment`] |
//! | 1001 | [`AlterSyncStateSet`] | [`Assignment`], whether or not the set was changed |
//! | 1002 | [`HandOver`] | [`Assignment`], whether or not the successor was elected |
//! | 1008, one-way, to a broker | none | none; the broker sends a heartbeat at once, to get new state or report its log end |
//!
//! A controller that is not the leader responds with `CONTROLLER_NOT_LEADER`. A stale incarnation gets
//! `CONTROLLER_BROKER_NEED_TO_BE_REGISTERED`.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// A member's number in its group: the ordinal of its pod, its `brokerId`.
pub type MemberId = u32;

/// The end of a commit log, ordered by epoch and then by physical offset.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LogEnd {
    /// The last epoch that has begun in the log; 0 for a log that no elected master has written to.
    pub epoch: u64,
    pub physical: u64,
}

/// Identifies the broker process that sends a request.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Sender {
    pub group: String,
    pub member: MemberId,
    /// The incarnation: a number that is assigned at registration, and is larger for each new registration.
    #[serde(rename = "life")]
    pub incarnation: u64,
}

/// Registers a broker after it has opened its store. Each registration gets a new incarnation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Register {
    pub cluster: String,
    pub group: String,
    pub member: MemberId,
    /// The random id of the member's data directory.
    pub store_id: String,
    /// The client port address for other members. It must reach this process directly, not through a Service that may
    /// be redirected.
    pub address: String,
    /// Whether the end of its log may have been lost in an unclean shutdown.
    #[serde(rename = "doubtful")]
    pub unclean: bool,
    pub log: LogEnd,
    /// The latest epoch in which it was master or slave. Every later master must have a larger epoch.
    pub promised: u64,
}

/// A broker's heartbeat. Sent every `heartbeat_interval_ms`, and immediately when a field other than the offsets
/// changes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Heartbeat {
    pub from: Sender,
    pub log: LogEnd,
    pub confirmed: u64,
    /// The current epoch, if the broker has no replication connection to that epoch's master.
    pub master_lost: Option<u64>,
    /// The epoch in which it is master and can acknowledge writes.
    pub writable: Option<u64>,
    /// Time since the last data from the master in `master_lost`.
    pub master_silent_ms: u64,
    /// The broker is stopping or its disk fails, so it must not be elected.
    pub unfit: bool,
    /// It rejects sends for lack of space, but replicates and can be elected. Never set by an unfit broker: 0.3 sets
    /// both fields to mean only this.
    pub full: bool,
    /// It is unfit because its disk hangs or fails, and cannot hand over either.
    pub failing: bool,
    /// This process has not yet been master or caught up with one, so its disk may have lost data.
    pub restarted: bool,
    /// How far its log has ever been confirmed, also before its process started.
    pub ever_confirmed: LogEnd,
    /// Physical offset of its log's first byte.
    pub begin: u64,
    /// A range of its log is damaged.
    pub damaged: bool,
    /// Its queues or tables lack entries because of corruption.
    pub has_gaps: bool,
    /// Its disk is below every threshold of retention.
    pub has_room: bool,
    /// Its wall clock, ms since 1970; 0 if it shows an earlier time.
    pub wall_ms: u64,
    /// Its `haAddress`, if that is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ha_address: Option<String>,
}

/// A master's request to change the sync state set. If it is granted, the version increases even if the set is
/// unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AlterSyncStateSet {
    pub from: Sender,
    pub epoch: u64,
    /// The group state version that the request is based on.
    pub version: u64,
    pub set: BTreeSet<MemberId>,
    /// Members that have caught up, each with its incarnation. Clears their unclean shutdown mark. Must include every
    /// member added to the set, and nothing changes if such a member's incarnation is stale.
    pub level: Vec<(MemberId, u64)>,
}

/// Request from a master that has stopped writing, to elect a member of the sync state set that has its whole log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HandOver {
    pub from: Sender,
    pub epoch: u64,
    pub to: MemberId,
}

/// The controller leader's response to a broker.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Assignment {
    /// The incarnation of the requesting broker.
    #[serde(rename = "life")]
    pub incarnation: u64,
    pub group: GroupState,
    pub policy: Policy,
    /// Whether a master has a lease, for `lease_ms` from when it sent its request.
    pub lease: bool,
    /// For a master: the target of a requested switchover.
    pub switchover: Option<MemberId>,
    /// Members that report [`Heartbeat::unfit`]. The master removes them from the sync state set.
    pub unfit: BTreeSet<MemberId>,
    /// For a master: the members that could take over, the best first.
    pub successors: Vec<MemberId>,
    /// For a master: a successor has free disk space, so the master does not delete unread messages before they expire.
    pub successor_has_room: bool,
    /// For a master: it may lack messages that an earlier master has delivered.
    pub possible_loss: bool,
    /// The addresses of the other members that are alive.
    pub peers: BTreeMap<MemberId, String>,
    /// Their [`Heartbeat::ha_address`], so that a slave can resolve the name before one of them is elected.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub peer_ha_addresses: Vec<String>,
    /// The time on which most clocks of the group and its controller agree, ms since 1970.
    pub group_time_ms: Option<u64>,
    /// How much longer than usual a broker should wait for responses, because the controllers are slow.
    pub delay_ms: u64,
}

/// The state of a broker group that the controllers replicate through Raft.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct GroupState {
    /// 0 before the first election.
    pub epoch: u64,
    /// The master elected for this epoch, even if it has since stopped.
    pub master: Option<Master>,
    /// The sync state set: the members that must have a message before it is acknowledged, and that may be elected.
    pub set: BTreeSet<MemberId>,
    /// Grows with every change of this state.
    pub version: u64,
    /// Members that may have lost the end of their log in an unclean shutdown and have not caught up since.
    #[serde(rename = "doubtful")]
    pub unclean: BTreeSet<MemberId>,
}

/// The process that was elected.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Master {
    pub member: MemberId,
    /// The incarnation, as in [`Sender::incarnation`].
    #[serde(rename = "life")]
    pub incarnation: u64,
    /// As in [`Register::address`].
    pub address: String,
}

/// The controllers' live settings that affect brokers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Policy {
    /// `minInSyncReplicas`: the sync state set is never shrunk below this size, and a smaller set acknowledges no
    /// writes.
    #[serde(rename = "floor")]
    pub min_in_sync: usize,
    pub heartbeat_interval_ms: u64,
    pub lease_ms: u64,
    pub election_timeout_ms: u64,
    /// `onControllerLoss: StopWrites`: nothing is acknowledged without a lease.
    pub stop_without_lease: bool,
    /// `replicasPerGroup`. The only member of a group needs no lease.
    pub replicas: usize,
}

impl Default for Policy {
    fn default() -> Self {
        Policy {
            min_in_sync: 1,
            heartbeat_interval_ms: 500,
            lease_ms: 2_000,
            election_timeout_ms: 3_000,
            stop_without_lease: false,
            replicas: 2,
        }
    }
}
