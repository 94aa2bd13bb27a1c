//! Replication status (GET_BROKER_HA_STATUS): a master's view of its slaves, or a slave's view of its own connection.
//!
//! Java brokers neither send nor need the fields marked as Gantry extensions.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HaRuntimeInfo {
    /// A slave's own connection. A Java master sends an empty one.
    pub ha_client_runtime_info: Option<HaClientRuntimeInfo>,
    /// A master's slave connections.
    pub ha_connection_info: Vec<HaConnectionRuntimeInfo>,
    /// How many of them are in sync; the master is not counted.
    pub in_sync_slave_nums: i32,
    pub master: bool,
    pub master_commit_log_max_offset: i64,
}

/// A slave's connection, as seen by the master.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HaConnectionRuntimeInfo {
    /// The slave's address on this connection.
    pub addr: String,
    /// Gantry extension: whether the last data sent to it had to be read from disk.
    pub catching_up: Option<bool>,
    /// Bytes of the log that it has not acknowledged.
    pub diff: i64,
    pub in_sync: bool,
    /// Gantry extension: how long the slave has been lagging.
    pub lag_millis: Option<i64>,
    pub slave_ack_offset: i64,
    pub transfer_from_where: i64,
    pub transferred_byte_in_second: i64,
}

/// A slave's link to its master.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HaClientRuntimeInfo {
    pub activated: bool,
    /// When it last received data from its master, in Unix ms.
    pub last_read_timestamp: i64,
    /// When it last reported, in ms since 1970.
    pub last_write_timestamp: i64,
    /// Gantry extension: the local address of the connection, by which the master identifies it.
    pub local_addr: Option<String>,
    pub master_addr: Option<String>,
    /// The end of the master's flushed log as the slave knows it.
    pub master_flush_offset: i64,
    /// The end of its own log.
    pub max_offset: i64,
    pub transferred_byte_in_second: i64,
}
