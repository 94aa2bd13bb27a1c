//! The offsets that consumers hold in memory: of one client (221), of a group (223).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::message_queue::MessageQueue;
use crate::json::{JsonBody, object_keys};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConsumerStatus {
    /// By client id, in the answer to 223.
    pub consumer_table: BTreeMap<String, ClientOffsets>,
    /// In the answer to 221.
    pub message_queue_table: ClientOffsets,
}

impl JsonBody for ConsumerStatus {}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ClientOffsets(#[serde(deserialize_with = "object_keys")] pub BTreeMap<MessageQueue, i64>);
