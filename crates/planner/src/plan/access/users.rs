//! Plans the super user and the inner user, which members read from files.
//!
//! The inner user is the account with which the cluster's servers call each other.

use serde_json::json;

use super::{Decision, lacks, secret, source, unusable};
use crate::access::{Entry, INNER_USERS, Record, SUPER_USERS, text};
use crate::desired::Desired;

/// Copies the super user when its Secret changes. While that Secret is unusable, the previous user stays in effect.
pub(super) fn super_user(desired: &Desired, record: &mut Record, decision: &mut Decision) -> Option<Entry> {
    const FIELD: &str = "spec.acl.superUserSecretRef";
    let Some(name) = desired.spec().acl.super_user_secret_ref.as_ref().map(|secret| &secret.name) else {
        return record
            .super_user
            .take()
            .map(|_| Entry::Text { key: SUPER_USERS.to_owned(), text: String::new() });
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
    let (access, name) = (desired.names.access_secret(), desired.names.inner_user_secret());
    let is_missing = secret(desired, &access).is_none_or(|access| lacks(access, INNER_USERS));
    let copy = |from: String| Entry::Copy { key: INNER_USERS, from: vec![(from, INNER_USERS)] };
    let Some(saved) = secret(desired, &name) else {
        if desired.spec().acl.super_user_secret_ref.is_some() && !is_missing {
            let mut object = super::object(desired, &name, &json!(null));
            object.json["metadata"]["ownerReferences"] = json!([]);
            object.json["metadata"]["annotations"] = json!({});
            decision.write(
                desired,
                object,
                vec![copy(access)],
                format!("Secret {name} keeps the inner user"),
                None,
            );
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
    let version = format!("{}/{}", saved.uid, saved.resource_version);
    (record.inner_user.replace(version.clone()) != Some(version) || is_missing).then(|| copy(name))
}

fn is_user(line: &str) -> bool {
    line.trim().split_once(':').is_some_and(|(name, secret)| !name.is_empty() && !secret.is_empty())
}
