//! The offsets that consumers hold in memory: of one client (GET_CONSUMER_STATUS_FROM_CLIENT), of a group
//! (INVOKE_BROKER_TO_GET_CONSUMER_STATUS).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::message_queue::MessageQueue;
use crate::json::object_keys;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConsumerStatus {
    /// By client id, in the response to INVOKE_BROKER_TO_GET_CONSUMER_STATUS.
    pub consumer_table: BTreeMap<String, ClientOffsets>,
    /// In the response to GET_CONSUMER_STATUS_FROM_CLIENT.
    pub message_queue_table: ClientOffsets,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ClientOffsets(#[serde(deserialize_with = "object_keys")] pub BTreeMap<MessageQueue, i64>);
