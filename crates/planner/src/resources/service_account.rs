//! The ServiceAccount that pods run as. It has no permissions, and its token is not mounted.

use serde_json::json;

use crate::desired::Desired;
use crate::labels::Part;
use crate::object::{Kind, Object};
use crate::resources::child::object;
use crate::running::members::child;

/// Returns the ServiceAccount, unless the manifest names its own. One that the cluster already has is kept, because
/// pods or the manifest may still refer to it.
pub(super) fn build(desired: &Desired) -> Option<Object> {
    let kind = Kind::ServiceAccount;
    let name = &desired.names.cluster;
    let is_needed = desired.spec().service_account_name.is_none() || child(desired, kind, name).is_some();
    is_needed
        .then(|| object(desired, Part::Cluster, kind, name, json!({ "automountServiceAccountToken": false })))
}

/// Returns the name of the account that pods run as.
pub(super) fn name<'a>(desired: &'a Desired) -> &'a str {
    desired.spec().service_account_name.as_deref().unwrap_or(&desired.names.cluster)
}
