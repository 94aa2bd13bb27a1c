//! Manifest types for the controllers, which elect masters.
//!
//! A description ends with the effect of changing the field, such as `Live` (applied without a restart) or `Restart`
//! (rolling restart). `Staged` starts an operation with several steps. `Fixed` means immutable. See
//! [`crate::change_class::ChangeClass`].

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::kubernetes::{Object, Resources};
use super::scheduling::Scheduling;
use super::schema;

/// The controllers: a Raft group that elects the masters of all broker groups.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Controllers {
    /// The number of controllers: 1, 3 or 5. Default: 3. Staged.
    #[schemars(range(min = 1, max = 5))]
    pub replicas: i32,
    /// The volumes of the controllers.
    pub storage: ControllerStorage,
    /// Failover timing and policies.
    pub failover: Failover,
    /// CPU and memory of each controller. Restart.
    pub resources: Resources,
    /// Pod scheduling of the controllers. Restart.
    pub scheduling: Scheduling,
    /// A partial PodTemplateSpec, merged last; the controller's own container is called `controller`. Restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub pod_template: Option<Object>,
}

/// The volumes of controllers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ControllerStorage {
    /// The size of each volume, a quantity. Default: `2Gi`. Staged; volumes only grow.
    #[schemars(schema_with = "schema::quantity")]
    pub size: String,
    /// The storage class of the volumes. Default: that of the Kubernetes cluster. Fixed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub storage_class_name: Option<String>,
}

/// Failover timing and policies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Failover {
    /// The interval between a broker's heartbeats, a duration between 50ms and 10s. Default: `500ms`. Live.
    #[schemars(schema_with = "schema::duration")]
    pub heartbeat_interval: String,
    /// How long a master may acknowledge messages without a successful heartbeat, a duration up to 1m and longer than
    /// `heartbeatInterval`. Default: `2s`. Live.
    #[schemars(schema_with = "schema::duration")]
    pub lease_duration: String,
    /// The time without heartbeats after which a master is replaced, a duration up to 2m and more than 500ms longer
    /// than `leaseDuration`. Default: `3s`. Live.
    #[schemars(schema_with = "schema::duration")]
    pub election_timeout: String,
    /// Whether an administrator may promote a replica that may lack acknowledged messages. Default: `Never`. Live.
    pub unclean: UncleanElection,
    /// The behavior of masters while no controller is reachable. Default: `KeepServing`. Live.
    pub on_controller_loss: ControllerLoss,
}

/// Whether a replica that may lack acknowledged messages may become master.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum UncleanElection {
    #[default]
    Never,
    Manual,
}

/// The behavior of masters while no controller is reachable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum ControllerLoss {
    #[default]
    KeepServing,
    StopWrites,
}

impl Default for Controllers {
    fn default() -> Self {
        Controllers {
            replicas: 3,
            storage: ControllerStorage::default(),
            failover: Failover::default(),
            resources: Resources::default(),
            scheduling: Scheduling::default(),
            pod_template: None,
        }
    }
}

impl Default for ControllerStorage {
    fn default() -> Self {
        ControllerStorage { size: "2Gi".to_owned(), storage_class_name: None }
    }
}

impl Default for Failover {
    fn default() -> Self {
        Failover {
            heartbeat_interval: "500ms".to_owned(),
            lease_duration: "2s".to_owned(),
            election_timeout: "3s".to_owned(),
            unclean: UncleanElection::default(),
            on_controller_loss: ControllerLoss::default(),
        }
    }
}
