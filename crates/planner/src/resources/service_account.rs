//! The ServiceAccount that pods run as. It has no permissions, and its token is not mounted.

use serde_json::json;

use crate::desired::Desired;
use crate::labels::Part;
use crate::object::{Kind, Object};
use crate::resources::child::object;

/// Returns the ServiceAccount. It is created even if the manifest names another one to use.
pub(super) fn build(desired: &Desired) -> Object {
    let body = json!({ "automountServiceAccountToken": false });
    object(desired, Part::Cluster, Kind::ServiceAccount, &desired.names.cluster, body)
}

/// Returns the name of the account that pods run as.
pub(super) fn name<'a>(desired: &'a Desired) -> &'a str {
    desired.spec().service_account_name.as_deref().unwrap_or(&desired.names.cluster)
}
