//! JSON types of a controller's admin API.
//!
//! | Request | Body | Response |
//! |---|---|---|
//! | `GET /admin/v1/status` | | [`ControllerStatus`] |
//! | `GET /admin/v1/groups?after=N` | | [`ControllerStatus`], once its `revision` differs from N, or after 8 s |
//! | `PUT /admin/v1/config` | settings that apply without a restart | `{"revision": N}`, the revision in effect |
//! | `POST /admin/v1/orders` | [`ControllerCommand`] | [`ControllerStatus`] when it is done; 409 with the reason as text |

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::failover::{GroupState, LogEnd, MemberId, Policy};

/// The status of a controller and of the broker groups it manages.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ControllerStatus {
    pub version: String,
    /// Its Raft node id in hex, which is tied to its disk.
    pub node_id: String,
    /// The identity of the Raft group; none on an empty disk.
    pub identity: Option<String>,
    /// Whether it is the leader and has recently heard from a majority. Only then is `groups` up to date.
    pub leads: bool,
    pub peers: Vec<Peer>,
    pub config_revision: u64,
    /// Changes with `leads`, a group's state, a member's liveness or a master's writability.
    pub revision: u64,
    /// The failover settings in effect.
    pub policy: Policy,
    pub groups: BTreeMap<String, GroupStatus>,
}

/// A member of the Raft group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Peer {
    pub node_id: String,
    pub address: String,
    pub voter: bool,
    /// Whether it responds to the leader and has replicated its log. Only set by the leader.
    pub caught_up: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct GroupStatus {
    pub state: GroupState,
    /// Whether the elected master is alive and reports that it can acknowledge writes.
    pub writable: bool,
    /// Why no master can be elected, as text.
    pub waiting_for: Option<String>,
    pub members: Vec<MemberStatus>,
    pub last_failover: Option<Failover>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct MemberStatus {
    pub member: MemberId,
    /// The incarnation: a number that increases each time the member registers.
    #[serde(rename = "life")]
    pub incarnation: u64,
    /// The random id of the member's data directory.
    pub store_id: String,
    pub address: String,
    pub alive: bool,
    pub log: LogEnd,
}

/// A change of master. Times are ms since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Failover {
    pub from: Option<MemberId>,
    pub to: MemberId,
    pub epoch: u64,
    /// Why the master changed:
    /// - `MasterEnded`: it disconnected or restarted
    /// - `MasterSilent`: its heartbeats timed out
    /// - `MasterUnfit`: it is stopping, or its disk is full, failing or damaged
    /// - `MasterIsolated`: it reaches the controllers, but not enough of its slaves
    /// - `Switchover`: it transferred its role to a slave
    /// - `Unclean`: an administrator elected a member that may lack messages
    /// - `Rebuilt`: the controllers lost their state and compared the logs of all members
    pub cause: String,
    /// Whether the new master may lack acknowledged messages.
    pub possible_loss: bool,
    /// When the old master's fault was detected; after a timeout, when its last heartbeat arrived.
    pub missed_ms: u64,
    /// When the new master was elected.
    pub elected_ms: u64,
    /// When the new master could first acknowledge writes.
    pub writable_ms: Option<u64>,
}

/// A command from the operator or an administrator to the controllers. All are idempotent. All except `Initialize` must
/// go to the leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "order", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum ControllerCommand {
    /// Makes an empty controller start a single-node Raft group. As leader it then adds the other `controllerPeers`.
    Initialize { identity: String },
    /// Makes the master hand over its role. With `from`, does nothing unless that member is the master.
    Switchover { group: String, from: Option<MemberId>, to: Option<MemberId> },
    /// Elects a member that may lack acknowledged messages.
    ElectUnclean { group: String, member: MemberId },
    /// Removes a member with this store id from the sync state set and the group, because it was deleted or will return
    /// with another store.
    Forget { group: String, member: MemberId, store_id: String },
    /// Removes a group that has no live member.
    ForgetGroup { group: String },
}
