//! Body of a consumer offset reset. The keys of its map are JSON objects, as fastjson writes them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::message_queue::MessageQueue;
use crate::json::object_keys;

/// The response to INVOKE_BROKER_TO_RESET_OFFSET and the body of RESET_CONSUMER_CLIENT_OFFSET.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ResetOffset {
    #[serde(deserialize_with = "object_keys")]
    pub offset_table: BTreeMap<MessageQueue, i64>,
}
