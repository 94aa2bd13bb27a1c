//! Half messages without a verdict (19001, a request of Gantry's own).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::json::JsonBody;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OpenTransactions {
    /// Times a producer is asked about one before it is given up.
    pub check_max: i64,
    /// By producer group.
    pub groups: BTreeMap<String, OpenTransactionsOfGroup>,
    /// The oldest of those that were asked for, in the order in which they were stored.
    pub halves: Vec<OpenTransaction>,
}

impl JsonBody for OpenTransactions {}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OpenTransactionsOfGroup {
    /// How often a producer was asked about the oldest.
    pub asked: i64,
    /// Milliseconds since 1970 when it is asked about next, if one is connected.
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
