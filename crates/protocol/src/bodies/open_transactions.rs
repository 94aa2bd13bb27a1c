//! Lists of unresolved half messages (GET_OPEN_TRANSACTIONS, a Gantry extension).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OpenTransactions {
    /// Number of checks after which a transaction is discarded, or 0 if none is.
    pub check_max: i64,
    /// By producer group.
    pub groups: BTreeMap<String, OpenTransactionsOfGroup>,
    /// The oldest matching transactions, in store order.
    pub halves: Vec<OpenTransaction>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OpenTransactionsOfGroup {
    /// Number of checks sent for the oldest transaction.
    pub asked: i64,
    /// Time of its next check in Unix ms, provided that a producer is connected.
    pub next_check: i64,
    pub open: i64,
    /// Producers of the group that are connected.
    pub producers: i64,
    /// Milliseconds since 1970 when the oldest was stored.
    pub stored_at: i64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OpenTransaction {
    /// Number of checks sent to its producer.
    pub asked: i64,
    /// The unique key, which is the transaction's id as well; empty where the producer gave none.
    pub msg_id: String,
    pub next_check: i64,
    pub offset_msg_id: String,
    pub physical_offset: i64,
    pub producer_group: String,
    pub stored_at: i64,
    /// The topic that the message is for.
    pub topic: String,
}
