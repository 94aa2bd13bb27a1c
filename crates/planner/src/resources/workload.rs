//! What a proxy, gateway or console contributes to its Deployment.

use manifest::cluster::Stateless;
use serde_json::Value;

use crate::desired::Desired;
use crate::labels::Part;
use crate::object::{Kind, Object};
use crate::resources::child::object;

/// The role-specific parts of a Deployment.
pub(crate) struct Workload {
    pub(super) container: Value,
    pub(super) volumes: Vec<Value>,
    /// The objects that back `volumes`.
    pub(super) mounted: Vec<Object>,
    pub(super) grace_s: u64,
}

/// Returns a child resource that is named after its role.
pub(crate) fn of_role(desired: &Desired, role: Stateless, kind: Kind, body: Value) -> Object {
    object(desired, Part::Stateless(role), kind, &desired.names.stateless(role), body)
}
