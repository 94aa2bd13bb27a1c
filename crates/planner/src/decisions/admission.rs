//! Accepts what admission webhooks and policies change in child resources. The API server's response to the operator's
//! own write is the baseline: while an object differs from the desired one in exactly that way, writing it again would
//! have no effect.

use std::time::Duration;

use manifest::cluster::status::{AdmissionChange, MAX_ADMISSION_CHANGES};

use super::differences::{Difference, differences, hash_of};
use super::outcome::Outcome;
use crate::desired::Desired;
use crate::object::{Kind, Object, ObjectRef};
use crate::reasons::MAX_MESSAGE_CHARS;
use crate::running::members::child;
use crate::step::{WaitReason, Waiting};
use crate::time::elapsed;

/// Interval for writing an essential field again, in case the webhook has been corrected.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// Whether these differences are what admission made of the last write, and no retry is due.
pub(super) fn is_accepted(desired: &Desired, reference: &ObjectRef, differences: &[Difference]) -> bool {
    let is_recent = || {
        let admitted = desired.observed.admitted.get(reference);
        admitted.is_some_and(|admitted| elapsed(admitted.at, desired.now) < RETRY_INTERVAL)
    };
    is_baseline(desired, reference, &hash_of(differences))
        && (essential(reference, differences).is_none() || is_recent())
}

/// Lists the accepted changes for the status, and reports those with which the cluster cannot work.
pub(crate) fn report<'a>(
    desired: &Desired,
    objects: impl Iterator<Item = &'a Object>,
    outcome: &mut Outcome,
) {
    let changes = outcome.admission_changes.insert(Vec::new());
    if desired.observed.admitted.is_empty() && desired.observed.cluster.status.admission_changes.is_empty() {
        return;
    }

    for object in objects {
        let reference = &object.reference;
        let Some(observed) = child(desired, reference.kind, &reference.name) else { continue };
        let differences = differences(object, &observed.json);
        let hash = hash_of(&differences);
        if !is_baseline(desired, reference, &hash) {
            continue;
        }

        if let Some(field) = essential(reference, &differences) {
            let message = format!(
                "{reference}: an admission webhook or policy changes {field}, which the operator must control; exclude \
                 this field from it"
            );
            outcome.waiting.push(Waiting::blocked(WaitReason::WriteFailed, message));
        } else if changes.len() < MAX_ADMISSION_CHANGES {
            let fields = Vec::from_iter(differences.into_iter().map(|difference| difference.path)).join(", ");
            let fields = fields.chars().take(MAX_MESSAGE_CHARS).collect();
            changes.push(AdmissionChange { object: reference.to_string(), fields, hash });
        }
    }
}

/// The status is consulted too, for `gantry plan` and for an operator that has just started.
fn is_baseline(desired: &Desired, reference: &ObjectRef, hash: &str) -> bool {
    let mut recorded = desired.observed.cluster.status.admission_changes.iter();
    desired.observed.admitted.get(reference).is_some_and(|admitted| admitted.hash == hash)
        || recorded.any(|change| change.hash == hash && change.object == reference.to_string())
}

/// Returns the first field that the operator reads back or scales with, or that selects a member.
fn essential<'a>(reference: &ObjectRef, differences: &'a [Difference]) -> Option<&'a str> {
    let prefixes: &[&str] = match reference.kind {
        Kind::StatefulSet => &["spec.replicas", "spec.updateStrategy.type"],
        Kind::Service => &["spec.selector"],
        Kind::ConfigMap => &["data"],
        _ => &[],
    };

    let is_essential = |path: &&str| {
        path.contains(".gantry.rs/")
            || path.starts_with("metadata.ownerReferences")
            || prefixes.iter().any(|prefix| path.starts_with(prefix))
    };
    differences.iter().map(|difference| difference.path.as_str()).find(is_essential)
}
