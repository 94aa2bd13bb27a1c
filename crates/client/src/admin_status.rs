//! JSON schema of the response to `GET /admin/v1/status` on a broker's admin port.
//!
//! Times are Unix milliseconds, sizes are bytes, offsets are physical offsets. An unknown value is absent, never 0.

use protocol::bodies::archive::ArchiveStatus;
use protocol::reasons::Warning;
use serde::{Deserialize, Serialize};

/// The status that a broker reports about itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AdminStatus {
    pub version: String,
    pub role: Role,
    pub broker_name: String,
    /// 0 is the master.
    pub broker_id: i64,
    /// The current master epoch, if masters are elected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<u64>,
    /// The latest epoch that the store has seen, if masters are elected. Controllers that know only an earlier one
    /// reject the broker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promised_epoch: Option<u64>,
    /// Absent until the store has an id.
    pub store_id: Option<String>,
    pub state: StoreState,
    /// The result of `/readyz`.
    pub ready: bool,
    /// Why the broker is not ready, and why its latest live settings were rejected. Empty if neither applies.
    pub reason: String,
    /// First and last offset of the log; absent while the store is not open.
    pub log_begin: Option<u64>,
    pub log_end: Option<u64>,
    /// For a slave: the end of its master's log at their last contact.
    pub master_end: Option<u64>,
    /// For a slave: replication lag in bytes and in time. Both are 0 when it has caught up.
    pub lag_bytes: Option<u64>,
    pub lag_millis: Option<u64>,
    /// Always true for a master. For a slave, based on `haMaxTimeSlaveNotCatchup` or on membership in the sync state
    /// set.
    pub in_sync: bool,
    /// For a master: the connected slaves.
    #[serde(default)]
    pub followers: Vec<SlaveStatus>,
    /// The name servers that accepted its registration, as `host:port`.
    #[serde(default)]
    pub registered_at: Vec<String>,
    /// Revision of the live settings in effect, or 0 if there are none.
    pub config_revision: u64,
    /// A digest of all settings in effect, live and static.
    pub config_hash: String,
    /// The effective `brokerPermission`: 6 is read-write, 4 read-only, 0 not in any route. Stays 6 while a master that
    /// lost write permission still accepts messages (`writeGraceMillis`).
    pub permission: u8,
    pub disk_used_percent: Option<u32>,
    /// Warnings for an administrator.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Warning>,
    /// Absent without an archive, unless the broker is restoring a copy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveStatus>,
    /// Whether its log has an MQTT journal, which makes its broker group the MQTT home group.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_mqtt_journal: bool,
    /// Whether it has topics that are ordered or placed. If not, the operator skips its queries for them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub has_ordered_topics: Option<bool>,
    /// The names of the features that its store uses and some releases lack.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub features: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    Master,
    Slave,
}

/// Whether the store is the one that this member should have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoreState {
    Ok,
    /// The commit log is being recovered after a start.
    Recovering,
    /// The store is another member's; it is not opened and nothing is served.
    StoreIdentityMismatch,
    /// The store is empty where `expectedStoreId` names one; nothing is written to it and nothing is served.
    VolumeLost,
}

/// One connection of a slave to its master.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SlaveStatus {
    /// Remote address of the connection.
    pub address: String,
    pub lag_bytes: u64,
    pub in_sync: bool,
}
