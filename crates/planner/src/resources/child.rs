//! The metadata that every child resource of a cluster carries: labels, owner reference and a hash of its content.

use serde_json::{Value, json};

use crate::desired::Desired;
use crate::hash::hash;
use crate::labels::{DESIRED_STATE_HASH, Part};
use crate::object::{Kind, Object, ObjectRef};

/// Adds the metadata that all child resources share to `body`.
pub(super) fn object(desired: &Desired, part: Part, kind: Kind, name: &str, body: Value) -> Object {
    annotated(desired, part, kind, name, json!({}), body)
}

/// Version of the way child resources are written. It is part of their hash, so increasing it rewrites all of them
/// once. Objects written with version 1 can contain stale fields.
const WRITE_FORMAT_VERSION: u32 = 2;

pub(crate) fn annotated(
    desired: &Desired,
    part: Part,
    kind: Kind,
    name: &str,
    annotations: Value,
    mut body: Value,
) -> Object {
    body["apiVersion"] = json!(kind.api_version());
    body["kind"] = json!(kind.as_str());
    body["metadata"] = json!({
        "name": name,
        "namespace": desired.names.namespace,
        "labels": desired.labels(part),
        "annotations": annotations,
        "ownerReferences": [owner_reference(&desired.names.cluster, &desired.observed.cluster.uid)],
    });
    body["metadata"]["annotations"][DESIRED_STATE_HASH] = json!(hash(&json!([WRITE_FORMAT_VERSION, body])));
    Object { reference: ObjectRef::new(kind, name), json: body }
}

/// Returns the owner reference that makes an object a child resource of a cluster.
pub(crate) fn owner_reference(cluster: &str, uid: &str) -> Value {
    json!({
        "apiVersion": manifest::API_VERSION,
        "kind": manifest::KIND,
        "name": cluster,
        "uid": uid,
        "controller": true,
        "blockOwnerDeletion": true,
    })
}
