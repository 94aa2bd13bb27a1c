//! Manifest types for the brokers' storage and retention.
//!
//! A description ends with the effect of changing the field, such as `Live` (applied without a restart) or `Restart`
//! (rolling restart). `Operator` affects only the operator's behavior. `Staged` starts an operation with several steps.
//! `Fixed` means immutable. See [`crate::change_class::ChangeClass`].

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::schema;

/// Message storage and retention.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Storage {
    /// The kind of volume: `PersistentVolumeClaim` is retained until deleted explicitly; `EmptyDir` is deleted with the
    /// pod, is meant for tests and requires `flush.mode: Async`. Default: `PersistentVolumeClaim`. Fixed.
    #[serde(rename = "type")]
    pub kind: StorageType,
    /// The size of each broker's volume, a quantity; required with a `PersistentVolumeClaim`. Staged; volumes only
    /// grow.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::quantity")]
    pub size: Option<String>,
    /// The storage class of the volumes. Default: that of the Kubernetes cluster. Fixed, as soon as there is a volume.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub storage_class_name: Option<String>,
    /// The volume attributes class of the volumes; Kubernetes before 1.34 ignores it unless the feature is enabled. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub volume_attributes_class_name: Option<String>,
    /// The access mode of the volumes. Default: `ReadWriteOnce`. Fixed.
    pub access_mode: AccessMode,
    /// Whether the volumes of replicas removed by a scale-in are retained. Default: `Retain`. Operator.
    pub when_scaled: WhenScaled,
    /// The reaction to a lost volume: `Block` waits for an administrator; `Replace` copies the data from other
    /// replicas, also for controllers. A volume whose node was deleted is lost. Default: `Block`. Operator.
    pub on_lost_volume: LostVolume,
    /// How long messages are retained, a duration of whole hours, at least 1h. Default: `72h`. Live.
    #[schemars(schema_with = "schema::duration")]
    pub file_reserved_time: String,
    /// The disk usage in percent, 50 to 94, above which `whenFull` applies; writes stop 5 points higher. Default: 85.
    /// Live.
    #[schemars(range(min = 50, max = 94))]
    pub disk_full_percent: i32,
    /// What a broker gives up at `diskFullPercent`: `DeleteOldest` deletes messages before they expire, read or not;
    /// `RejectSends` deletes only consumed ones, and rejects sends if that is not enough.
    /// Default: `RejectSends`. Live.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when_full: Option<WhenFull>,
}

/// What a broker does when its disk is nearly full.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum WhenFull {
    DeleteOldest,
    RejectSends,
}

/// The kind of volume that holds the messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum StorageType {
    #[default]
    PersistentVolumeClaim,
    EmptyDir,
}

/// The access mode of a PersistentVolumeClaim.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum AccessMode {
    #[default]
    ReadWriteOnce,
    ReadWriteOncePod,
}

/// Whether the volumes of replicas removed by a scale-in are retained.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum WhenScaled {
    #[default]
    Retain,
    Delete,
}

/// The reaction to a lost volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum LostVolume {
    #[default]
    Block,
    Replace,
}

impl Default for Storage {
    fn default() -> Self {
        Storage {
            kind: StorageType::PersistentVolumeClaim,
            size: None,
            storage_class_name: None,
            volume_attributes_class_name: None,
            access_mode: AccessMode::default(),
            when_scaled: WhenScaled::default(),
            on_lost_volume: LostVolume::default(),
            file_reserved_time: "72h".to_owned(),
            disk_full_percent: 85,
            when_full: None,
        }
    }
}
