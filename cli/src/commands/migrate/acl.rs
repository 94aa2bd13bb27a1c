//! Users and ACLs in a migration: which to copy, and where the clusters would authorize different clients. No I/O.

use std::collections::BTreeMap;

use protocol::bodies::acl::subject;

use super::snapshot::{Group, Snapshot};
use super::step::Change;

/// Returns whether an old group uses ACL 2.0, whose users can be listed with their passwords.
pub fn has_users(old: &Group) -> bool {
    old.setting("authenticationEnabled") == "true"
}

/// Returns whether an old group uses ACL 1.0, whose users are in a file.
pub fn has_file(old: &Group) -> bool {
    old.setting("aclEnable") == "true"
}

/// Returns the users and ACLs that a new group lacks. Users without a password belong to the new cluster and are left
/// unchanged.
pub fn missing_users(snapshot: &Snapshot, target: &Group) -> Vec<Change> {
    let old = || snapshot.old.iter().rev();
    let users: BTreeMap<_, _> =
        old().flat_map(|group| &group.users).map(|user| (&user.username, user)).collect();
    let acls: BTreeMap<_, _> = old().flat_map(|group| &group.acls).map(|acl| (&acl.subject, acl)).collect();
    let mut changes = Vec::new();
    for (name, user) in users {
        match target.users.iter().find(|known| known.username == *name) {
            None => changes.push(Change::User(user.clone())),
            Some(known) if known.password.is_none() => continue,
            Some(_) => {}
        }
        let acl = acls
            .get(&subject(name))
            .filter(|acl| acl.policies.iter().any(|policy| !policy.entries.is_empty()));
        let lacks = acl.filter(|acl| !target.acls.iter().any(|known| known.subject == acl.subject));
        changes.extend(lacks.map(|acl| Change::Acl((*acl).clone())));
    }
    changes
}

/// Describes why the new group would reject a client of the old one, or admit an unknown client.
pub fn problem(old: &Group, new: &Group) -> Option<String> {
    let differs = old.users.iter().find(|user| {
        new.users.iter().any(|known| {
            known.username == user.username && known.password.is_some() && known.password != user.password
        })
    });
    let allows_all = has_users(old) && old.setting("authorizationEnabled") != "true";
    let text = match (has_users(old) || has_file(old), new.setting("aclMode") == "enforce") {
        (true, false) => "only the old cluster enforces access control; set spec.acl.enabled",
        (false, true) => "only the new cluster enforces access control; turn that on after the migration",
        _ if has_file(old) && new.users.iter().all(|user| user.password.is_none()) => {
            "the users of plain_acl.yml are missing; convert the file with gantry access import and apply the result"
        }
        _ if allows_all && new.setting("aclDefaultPolicy") != "allow" => {
            "the old cluster lets every user do everything; set spec.acl.defaultPolicy to Allow"
        }
        _ => {
            return differs.map(|user| {
                format!("user {} has another password on the new cluster; make them equal", user.username)
            });
        }
    };
    Some(text.to_owned())
}
