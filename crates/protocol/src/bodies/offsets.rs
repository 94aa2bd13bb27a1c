//! Bodies with all consumer offsets (GET_ALL_CONSUMER_OFFSET) and delay level offsets (GET_ALL_DELAY_OFFSET) of a
//! broker.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::data_version::DataVersion;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConsumerOffsetSerializeWrapper {
    pub data_version: Option<DataVersion>,
    /// `topic@group` -> queue id -> offset.
    pub offset_table: BTreeMap<String, BTreeMap<i32, i64>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DelayOffsetSerializeWrapper {
    pub data_version: Option<DataVersion>,
    /// Delay level -> offset.
    pub offset_table: BTreeMap<i32, i64>,
}

/// The response to QUERY_CORRECTION_OFFSET: an offset per queue.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CorrectionOffsets {
    pub correction_offsets: BTreeMap<i32, i64>,
}
