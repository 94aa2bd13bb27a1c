//! The admin port of a controller, in plain JSON.
//!
//! | Request | Body | Answer |
//! |---|---|---|
//! | `GET /admin/v1/status` | | [`ControllerStatus`] |
//! | `GET /admin/v1/groups?after=N` | | the same, when its `revision` is another than N, or after 8 s |
//! | `PUT /admin/v1/config` | live settings | as of a broker |
//! | `POST /admin/v1/orders` | [`Order`] | [`ControllerStatus`] when it is done; 409 with the reason in words |

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::failover::{GroupState, LogEnd, MemberId, Policy};

/// How a controller is, and what it knows.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ControllerStatus {
    pub version: String,
    /// Its id in the Raft group, which belongs to its disk: hexadecimal.
    pub node_id: String,
    /// The identity of the Raft group; none on an empty disk.
    pub identity: Option<String>,
    /// It leads, and a majority has answered it lately. Only then `groups` is up to date.
    pub leads: bool,
    pub peers: Vec<Peer>,
    pub config_revision: u64,
    /// Changes when `leads` does, or a group's state, or whether a member is alive or a master writable.
    pub revision: u64,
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
    /// It answers the leader and has its entries. Only the leader knows.
    pub caught_up: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct GroupStatus {
    pub state: GroupState,
    /// The elected master lives and says that it can acknowledge.
    pub writable: bool,
    /// Why nobody can be elected, in words.
    pub waiting_for: Option<String>,
    pub members: Vec<MemberStatus>,
    pub last_failover: Option<Failover>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct MemberStatus {
    pub member: MemberId,
    pub life: u64,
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
    /// `MasterEnded`, `MasterSilent`, `MasterUnfit`, `MasterIsolated`, `Switchover`, `Unclean` or `Rebuilt`.
    pub cause: String,
    pub possible_loss: bool,
    pub missed_ms: u64,
    pub elected_ms: u64,
    pub writable_ms: Option<u64>,
}

/// What the operator or a person asks of controllers. Each may be repeated. All but `Initialize` are for the leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "order", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Order {
    /// Has an empty controller begin a Raft group, of itself. Its leader brings in the others of `controllerPeers`.
    Initialize { identity: String },
    /// Has the master hand over. With `from`, nothing is done unless that member leads.
    Switchover { group: String, from: Option<MemberId>, to: Option<MemberId> },
    /// Elects a member that may lack acknowledged messages.
    ElectUnclean { group: String, member: MemberId },
    /// Takes a member with this store out of the set and forgets it: it is gone, or comes back with another store.
    Forget { group: String, member: MemberId, store_id: String },
    /// Forgets a group of which no member is alive.
    ForgetGroup { group: String },
}
