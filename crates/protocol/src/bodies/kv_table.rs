//! A string map: a namespace of the name server's configuration (GET_KVLIST_BY_NAMESPACE, response to REGISTER_BROKER),
//! or a broker's runtime statistics (GET_BROKER_RUNTIME_INFO).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct KvTable {
    pub table: BTreeMap<String, String>,
}
