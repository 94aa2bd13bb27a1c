//! Plans the super user and the inner user, which members read from files.
//!
//! The inner user is the account with which the cluster's servers call each other.

use serde_json::json;

use super::{Decision, generated, lacks, secret, source, unusable};
use crate::access::users::ADMINISTRATOR;
use crate::access::{Entry, INNER_USERS, Record, text};
use crate::desired::Desired;
use crate::labels::{DESIRED_STATE_HASH, INSTANCE, Part, VERSION};
use crate::object::Kind;
use crate::resources::child;

/// Copies the super user when its Secret changes. While that Secret is unusable, the previous user stays in effect.
pub(super) fn super_user(desired: &Desired, record: &mut Record, decision: &mut Decision) -> Option<Entry> {
    const FIELD: &str = "spec.acl.superUserSecretRef";
    let Some(name) = desired.spec().acl.super_user_secret_ref.as_ref().map(|secret| &secret.name) else {
        return generated::copy(desired, ADMINISTRATOR, &mut record.super_user, decision);
    };

    let found =
        source(desired, FIELD, name, "create it with the keys username and password").and_then(|found| {
            found.map_or(Ok(()), |found| found.user.clone()).map_err(|why| unusable(FIELD, name, &why))?;
            Ok(found)
        });
    let version = match found.map_err(|waiting| decision.waiting.push(waiting)).ok()? {
        Some(found) => format!("{name}/{}", found.version),
        None => record.super_user.clone().unwrap_or_default(),
    };

    (record.super_user.replace(version.clone()) != Some(version))
        .then(|| Entry::SuperUser { from: name.clone() })
}

/// Generates the inner user, or copies it from its own Secret.
///
/// Stores contain passwords that are encrypted with the inner user's secret. So a cluster with users saves it in a
/// Secret without an owner reference, which outlives the cluster as PVCs do.
pub(super) fn inner_user(desired: &Desired, record: &mut Record, decision: &mut Decision) -> Option<Entry> {
    let access = desired.names.access_secret();
    let name = desired.names.inner_user_secret();
    let is_missing = secret(desired, &access).is_none_or(|access| lacks(access, INNER_USERS));
    let copy = |from: String| Entry::Copy { key: INNER_USERS, from: vec![(from, INNER_USERS)] };

    let Some(saved) = secret(desired, &name) else {
        let acl = &desired.spec().acl;
        if (acl.enabled || acl.super_user_secret_ref.is_some()) && !is_missing {
            save(desired, vec![copy(access)], decision);
        }
        return is_missing.then_some(Entry::InnerUser);
    };

    if lacks(saved, INNER_USERS)
        || text(&saved.json, INNER_USERS).is_some_and(|text| !text.lines().all(is_user))
    {
        let why = format!("each line of {INNER_USERS} must be name:secret");
        decision.waiting.push(unusable("the inner user", &name, &why));
        return is_missing.then_some(Entry::InnerUser);
    }
    if saved.orphan {
        save(desired, Vec::new(), decision);
    }

    let version = format!("{}/{}", saved.uid, saved.resource_version);
    (record.inner_user.replace(version.clone()) != Some(version) || is_missing).then(|| copy(name))
}

/// Writes the Secret that saves the inner user. It lacks the label by which Argo CD recognizes an application's
/// objects, because Argo CD prunes such an object if it has no owner.
fn save(desired: &Desired, entries: Vec<Entry>, decision: &mut Decision) {
    let name = desired.names.inner_user_secret();
    let mut object = child::object(desired, Part::Cluster, Kind::Secret, &name, json!({ "type": "Opaque" }));
    let metadata = &mut object.json["metadata"];
    metadata["ownerReferences"] = json!([]);
    // Every write of this Secret causes a new revision of the access Secret, so it has no version label either.
    for label in [INSTANCE, VERSION] {
        metadata["labels"].as_object_mut().map(|labels| labels.remove(label));
    }
    metadata["annotations"].as_object_mut().map(|annotations| annotations.remove(DESIRED_STATE_HASH));

    let reason = format!("Secret {name} keeps the inner user");
    decision.write(desired, child::with_hash(object), entries, reason, None);
}

fn is_user(line: &str) -> bool {
    line.trim().split_once(':').is_some_and(|(name, secret)| !name.is_empty() && !secret.is_empty())
}
