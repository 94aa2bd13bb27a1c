//! The metadata that every child resource of a cluster carries: labels, owner reference and a hash of its content.

use std::collections::BTreeMap;

use manifest::cluster::CommonMetadata;
use manifest::versions::is_before_1;
use serde_json::{Value, json};

use crate::desired::Desired;
use crate::hash::hash;
use crate::labels::{DESIRED_STATE_HASH, GROUP, Part};
use crate::object::{Kind, Object, ObjectRef};

/// Adds the metadata that all child resources share to `body`.
pub(crate) fn object(desired: &Desired, part: Part, kind: Kind, name: &str, body: Value) -> Object {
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
        "ownerReferences": [owner_reference(&desired.names.cluster, &desired.observed.cluster.uid, &desired.effective.version)],
    });
    add_common_metadata(&mut body, desired.spec().common_metadata.as_ref());
    with_hash(Object { reference: ObjectRef::new(kind, name), json: body })
}

/// Adds the hash of the object's content. Call it again after a change that removes something.
pub(crate) fn with_hash(mut object: Object) -> Object {
    let hash = hash(&json!([WRITE_FORMAT_VERSION, object.json]));
    object.json["metadata"]["annotations"][DESIRED_STATE_HASH] = json!(hash);
    object
}

/// Adds the labels and annotations of `spec.commonMetadata` that an object or template does not have yet.
pub fn add_common_metadata(json: &mut Value, common: Option<&CommonMetadata>) {
    let Some(common) = common else { return };
    for (map, entries) in [("labels", &common.labels), ("annotations", &common.annotations)] {
        for (key, value) in entries {
            if json["metadata"][map][key].is_null() {
                json["metadata"][map][key] = json!(value);
            }
        }
    }
}

/// Makes an object that clients depend on last as long as the messages do, by adding one PVC of each group as an
/// owner. Kubernetes collects an object only when all its owners are gone.
pub(crate) fn kept_with_volumes(desired: &Desired, mut object: Object) -> Object {
    let mut first = BTreeMap::new();
    for claim in desired.observed.claims.iter().filter(|claim| !claim.deleting && !claim.unbound) {
        let Some(group) = claim.labels.get(GROUP) else { continue };
        let known = first.entry(group).or_insert(claim);
        if claim.name < known.name {
            *known = claim;
        }
    }

    let Some(owners) =
        object.json["metadata"]["ownerReferences"].as_array_mut().filter(|_| !first.is_empty())
    else {
        return object;
    };
    owners.extend(first.into_values().map(
        |claim| json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim", "name": claim.name, "uid": claim.uid }),
    ));
    with_hash(object)
}

/// Returns the owner reference that makes an object a child resource of a cluster of this version. A cluster before 1.0
/// keeps the former API version, so that an upgrade of the operator rewrites none of its objects.
pub(crate) fn owner_reference(cluster: &str, uid: &str, version: &str) -> Value {
    let api_version = if is_before_1(version) { manifest::FORMER_API_VERSION } else { manifest::API_VERSION };
    json!({
        "apiVersion": api_version,
        "kind": manifest::KIND,
        "name": cluster,
        "uid": uid,
        "controller": true,
        "blockOwnerDeletion": true,
    })
}
