//! Decides whether an existing child resource must be written, or belongs to someone else.

use super::differences::differences;
use crate::decisions::admission;
use crate::desired::Desired;
use crate::labels::{DESIRED_STATE_HASH, annotation};
use crate::object::{Object, ObjectRef, is_empty};
use crate::observed::ObservedObject;
use crate::step::{WaitReason, Waiting};

/// Returns why a child resource must be updated, if it must.
pub(crate) fn difference(desired: &Desired, object: &Object, observed: &ObservedObject) -> Option<String> {
    let differences = differences(object, &observed.json);
    let location = &differences.first()?.path;
    if admission::is_accepted(desired, &object.reference, &differences) {
        return None;
    }

    if observed.orphan && !is_empty(&object.json["metadata"]["ownerReferences"]) {
        return Some(format!("{} has no owner: it is adopted", object.reference));
    }
    if annotation(&object.json, DESIRED_STATE_HASH) != annotation(&observed.json, DESIRED_STATE_HASH) {
        return Some(format!("{} needs an update", object.reference));
    }
    Some(format!("{}: another writer changed {location}", object.reference))
}

pub(crate) fn collision(reference: &ObjectRef) -> Waiting {
    let message =
        format!("{reference} exists and belongs to someone else; delete it, or name the cluster differently");
    Waiting::blocked(WaitReason::NameCollision, message)
}
