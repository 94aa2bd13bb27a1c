//! Every broker a name server knows, by name and by cluster (GET_BROKER_CLUSTER_INFO).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::route::BrokerData;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClusterInfo {
    /// Broker name -> its members.
    pub broker_addr_table: BTreeMap<String, BrokerData>,
    /// Cluster -> broker names.
    pub cluster_addr_table: BTreeMap<String, BTreeSet<String>>,
}
