//! Compares the live settings in the ConfigMaps with what members have applied.

use k8s_openapi::jiff::Timestamp;

use crate::desired::Desired;
use crate::labels::PERMISSION_CHANGED_AT;
use crate::records::groups::{Records, running_groups};
use crate::resources;
use crate::running::members::ObservedMembers;
use crate::running::stored_config::{self, configured};

/// Returns since when all members of a group have had a permission. They must also run the current revision, because a
/// member on an older one may still apply an intermediate revision with another permission.
pub(super) fn permission_since(
    desired: &Desired,
    members: &ObservedMembers,
    group: u32,
    permission: u8,
) -> Option<Timestamp> {
    let all_have_it = members.groups.get(&group).is_some_and(|group| group.has_permission(permission));
    let configured = configured_permission(desired, group) == Some(permission);
    let since =
        || stored_config::time_of(&stored_config::observed(desired, group)?.json, PERMISSION_CHANGED_AT);
    (all_have_it && configured && is_confirmed(desired, members, group)).then(since).flatten()
}

/// Returns the permission in a group's live settings.
pub(super) fn configured_permission(desired: &Desired, group: u32) -> Option<u8> {
    configured(desired, group)?.get("brokerPermission")?.parse().ok()
}

/// Whether the master and all ready members run with the group's live settings.
pub(super) fn is_confirmed(desired: &Desired, members: &ObservedMembers, group: u32) -> bool {
    match (configured_revision(desired, group), members.groups.get(&group)) {
        (Some(revision), Some(group)) => group.confirmed(revision),
        _ => false,
    }
}

/// Returns the first member that has not confirmed this permission at the current settings revision.
pub(super) fn unconfirmed(desired: &Desired, members: &ObservedMembers, group: u32, permission: u8) -> u32 {
    let revision = configured_revision(desired, group).unwrap_or(0);
    members.groups.get(&group).and_then(|group| group.first_without(permission, revision)).unwrap_or(0)
}

fn configured_revision(desired: &Desired, group: u32) -> Option<u64> {
    stored_config::revision_of(&configured(desired, group)?)
}

/// Returns since when all brokers have been configured with exactly the first `listed` name servers.
pub(super) fn name_servers_since(
    desired: &Desired,
    members: &ObservedMembers,
    records: &Records,
    listed: u32,
) -> Option<Timestamp> {
    let list = resources::endpoints::for_brokers(desired, listed);
    let mut latest = Timestamp::UNIX_EPOCH;
    for index in running_groups(records) {
        let observed = stored_config::observed(desired, index)?;
        if configured(desired, index)?.get("namesrvAddr") != Some(&list)
            || !is_confirmed(desired, members, index)
        {
            return None;
        }
        latest = latest.max(stored_config::time_of(&observed.json, crate::labels::NAME_SERVERS_CHANGED_AT)?);
    }

    Some(latest)
}
