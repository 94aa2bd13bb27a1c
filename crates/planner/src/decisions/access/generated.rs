//! Plans the Secrets `<cluster>-admin` and `<cluster>-app`, and copies their passwords into the access Secret.
//!
//! The password in a user's own Secret decides, so an administrator changes it there. The access Secret has a copy, from
//! which a deleted Secret gets its password back.

use std::collections::BTreeMap;

use serde_json::json;

use super::{Decision, is_read, lacks, secret, unusable};
use crate::access::users::{GeneratedUser, PASSWORD, PREVIOUS_PASSWORD, credentials};
use crate::access::{Entry, text};
use crate::desired::Desired;
use crate::labels::Part;
use crate::object::Kind;
use crate::observed::ObservedObject;
use crate::resources::child::{kept_with_volumes, object};
use crate::resources::client_config;
use crate::topology::Topology;

/// Plans the Secrets of the cluster's generated users.
pub(super) fn secrets(desired: &Desired, topology: &Topology) -> Decision {
    let mut decision = Decision::default();

    for user in desired.generated_users() {
        let name = user.secret(&desired.names.cluster);
        let entries = entries(desired, user, client_config::data(desired, topology));
        let object = object(desired, Part::Cluster, Kind::Secret, &name, json!({ "type": "Opaque" }));

        let reason = format!("Secret {name} has the credentials of user {}", user.name);
        decision.write(desired, kept_with_volumes(desired, object), entries, reason, None);
    }
    decision
}

/// Returns the entry of the access Secret for a user whose passwords have changed. `copied` is the version of the Secret
/// that they were last copied from. While that Secret is missing or unusable, the previous passwords stay in effect.
pub(super) fn copy(
    desired: &Desired,
    user: GeneratedUser,
    copied: &mut Option<String>,
    decision: &mut Decision,
) -> Option<Entry> {
    if !desired.has_user(user) {
        return copied.take().map(|_| Entry::Text { key: user.key.to_owned(), text: String::new() });
    }

    let name = user.secret(&desired.names.cluster);
    let own = secret(desired, &name).filter(|own| !own.foreign && !lacks(own, PASSWORD))?;
    let previous = text(&own.json, PREVIOUS_PASSWORD);
    let lines =
        text(&own.json, PASSWORD).map(|password| user.lines(&password, previous.as_deref())).transpose();
    let lines = lines.map_err(|why| decision.waiting.push(unusable("spec.acl", &name, why))).ok()?;

    // The Secret also changes with the cluster's addresses and volumes, which do not concern the servers.
    let access = secret(desired, &desired.names.access_secret()).filter(|access| is_read(access));
    let has_changed =
        access.zip(lines).is_some_and(|(access, lines)| text(&access.json, user.key) != Some(lines));

    let version = format!("{name}/{}", own.resource_version);
    let is_due = copied.as_ref().is_none_or(|copied| has_changed && *copied != version);
    is_due.then(|| {
        *copied = Some(version);
        Entry::GeneratedUser { user, from: name }
    })
}

/// Returns what must be written to a user's own Secret.
fn entries(desired: &Desired, user: GeneratedUser, client_config: BTreeMap<String, String>) -> Vec<Entry> {
    let mut entries = Vec::new();

    if let Some(own) = secret(desired, &user.secret(&desired.names.cluster)) {
        if !is_read(own) {
            return entries;
        }

        let password = text(&own.json, PASSWORD).unwrap_or_default();
        let wanted = credentials(&client_config, user.name, password.trim());
        let found = data(own);
        if found == wanted {
            return entries;
        }

        let obsolete = found.into_keys().filter(|key| !wanted.contains_key(key));
        entries.extend(obsolete.map(|key| Entry::Text { key, text: String::new() }));
    }

    entries.push(Entry::Credentials { user, access: desired.names.access_secret(), client_config });
    entries
}

/// Returns the entries of a user's Secret that the operator writes.
fn data(own: &ObservedObject) -> BTreeMap<String, String> {
    let keys = own.json["data"].as_object().into_iter().flat_map(|data| data.keys());
    let keys = keys.filter(|key| *key != PREVIOUS_PASSWORD);
    keys.filter_map(|key| Some((key.clone(), text(&own.json, key)?))).collect()
}
