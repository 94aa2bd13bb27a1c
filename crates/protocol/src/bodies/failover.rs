//! What brokers and controllers tell each other. The request codes are RocketMQ's (P§2.7); the bodies are ours, and
//! the field `token` of each request carries the cluster's token.
//!
//! | Code | Body | Answer |
//! |---|---|---|
//! | 1003 | [`Register`] | [`Assignment`] |
//! | 904 | [`Heartbeat`] | [`Assignment`] |
//! | 1001 | [`AlterSet`] | [`Assignment`], whether or not the set was changed |
//! | 1002 | [`HandOver`] | [`Assignment`], whether or not the other one was elected |
//! | 1008, one-way, to a broker | none | something has changed, or its log end is wanted: it sends a heartbeat at once |
//!
//! A controller that does not lead answers `CONTROLLER_NOT_LEADER`. A life that is not the member's latest is answered
//! `CONTROLLER_BROKER_NEED_TO_BE_REGISTERED`.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::json::JsonBody;

/// A member's number in its group: the ordinal of its pod, its `brokerId`.
pub type MemberId = u32;

/// Where a log ends. The larger one has more: later epochs first, then more bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LogEnd {
    /// The last epoch that has begun in the log; 0 for a log that no elected master has written to.
    pub epoch: u64,
    pub physical: u64,
}

/// One process of a member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Sender {
    pub group: String,
    pub member: MemberId,
    /// Given at its registration; each is larger than the one before.
    pub life: u64,
}

/// A broker has opened its store, and asks for a life. Asking again gives another one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Register {
    pub cluster: String,
    pub group: String,
    pub member: MemberId,
    pub store_id: String,
    /// Where other members reach its port for clients: the process itself, never an address that may be turned.
    pub address: String,
    /// Whether its log may have lost its end.
    pub doubtful: bool,
    pub log: LogEnd,
    /// The latest epoch that it has led or followed in. Every later master's must be larger.
    pub promised: u64,
}

/// A broker lives. Sent every `heartbeat_interval_ms`, and at once when one of the fields but the offsets changes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Heartbeat {
    pub from: Sender,
    pub log: LogEnd,
    pub confirmed: u64,
    /// The epoch whose master it should follow and has no stream from.
    pub master_lost: Option<u64>,
    /// The epoch in which it leads and can acknowledge.
    pub writable: Option<u64>,
    /// For how many ms it had heard nothing of that master.
    pub master_silent_ms: u64,
    /// It is about to stop, or cannot store: it is not to be elected.
    pub unfit: bool,
    /// It is unfit only because its disk is full, and can be elected when nobody else can.
    pub full: bool,
    /// It is unfit because its disk hangs or fails, and cannot hand over either.
    pub failing: bool,
    /// Its process has neither led nor caught up with a master yet. Nothing proves that its disk has kept everything.
    pub restarted: bool,
    /// How far its log has ever been confirmed, also before its process started.
    pub ever_confirmed: LogEnd,
    /// Physical offset of its log's first byte; `None` from a release that reports neither this nor `restarted`.
    pub begin: Option<u64>,
    /// A range of its log is damaged.
    pub damaged: bool,
    /// Its queues or tables lack entries because of damage.
    pub has_gaps: bool,
    /// Its disk is below every threshold of retention.
    pub has_room: bool,
    /// Its wall clock, ms since 1970; 0 from a release that does not report it.
    pub wall_ms: u64,
}

/// A master asks for another sync state set. If it is granted the version grows, also for the same set.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AlterSet {
    pub from: Sender,
    pub epoch: u64,
    /// The version that it was decided on.
    pub version: u64,
    pub set: BTreeSet<MemberId>,
    /// Members that are level, each with the life that it is so in: they are doubtful no more. Whoever is added to the
    /// set is among them, and nothing is changed if it has another life by now.
    pub level: Vec<(MemberId, u64)>,
}

/// A master has stopped writing, and asks that a member of the set which has all of its log be elected.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HandOver {
    pub from: Sender,
    pub epoch: u64,
    pub to: MemberId,
}

/// What the controllers' leader answers a broker.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Assignment {
    /// The life of the one that asked.
    pub life: u64,
    pub group: GroupState,
    pub policy: Policy,
    /// Whether a master has a lease, for `lease_ms` from when it sent its request.
    pub lease: bool,
    /// For a master: to whom somebody wants it to hand over.
    pub switchover: Option<MemberId>,
    /// Members that say they are [`Heartbeat::unfit`]: the master has them leave the set.
    pub unfit: BTreeSet<MemberId>,
    /// For a master: the members that could take over, the best first.
    pub successors: Vec<MemberId>,
    /// For a master: one of them has room on its disk, so the master deletes nothing before it expires.
    pub successor_has_room: bool,
    /// The addresses of the other members that are alive.
    pub peers: BTreeMap<MemberId, String>,
    /// The time on which most clocks of the group and its controller agree, ms since 1970.
    pub group_time_ms: Option<u64>,
}

/// What controllers have agreed on about a group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct GroupState {
    /// 0 before the first election.
    pub epoch: u64,
    /// Who was elected for the epoch, whether or not it still runs.
    pub master: Option<Master>,
    /// The sync state set: who must have a message before it is acknowledged, and who may be elected.
    pub set: BTreeSet<MemberId>,
    /// Grows with every change of this state.
    pub version: u64,
    /// Members whose logs may have lost their ends, and were not level since.
    pub doubtful: BTreeSet<MemberId>,
}

/// The process that was elected.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Master {
    pub member: MemberId,
    pub life: u64,
    /// As in [`Register::address`].
    pub address: String,
}

/// The controllers' live settings, as far as brokers act on them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Policy {
    /// `minInSyncReplicas`: no set is made smaller, and with a smaller one nothing is acknowledged.
    pub floor: usize,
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
            floor: 1,
            heartbeat_interval_ms: 500,
            lease_ms: 2_000,
            election_timeout_ms: 3_000,
            stop_without_lease: false,
            replicas: 2,
        }
    }
}

impl JsonBody for Register {}
impl JsonBody for Heartbeat {}
impl JsonBody for AlterSet {}
impl JsonBody for HandOver {}
impl JsonBody for Assignment {}
