//! The status of the fields whose defaults follow the cluster's version. The stored spec does not show those defaults.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster::brokers::{FlushMode, ReplicationMode};
use crate::cluster::listeners::TlsMode;
use crate::cluster::security::InternalTls;
use crate::cluster::storage::WhenFull;

/// The accepted values of the fields whose defaults follow the cluster's version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EffectiveStatus {
    /// The value of `brokers.replicasPerGroup`.
    pub replicas_per_group: i32,
    /// The value of `brokers.replication.mode`.
    pub replication_mode: ReplicationMode,
    /// The value of `brokers.flush.mode`.
    pub flush_mode: FlushMode,
    /// The value of `brokers.storage.whenFull`.
    pub when_full: WhenFull,
    /// The value of `acl.enabled`.
    pub acl_enabled: bool,
    /// The value of `tls.internal`.
    pub internal_tls: InternalTls,
    /// The value of `tls.mode` of each listener.
    pub listener_tls: BTreeMap<String, TlsMode>,
}
