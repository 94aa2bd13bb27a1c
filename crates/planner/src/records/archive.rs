//! Decides what is recorded about the archive before any broker depends on it: the cluster's owner ID, and which broker
//! groups have served clients. Also decides how far `spec.restore` applies.

use std::collections::BTreeSet;

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::{ArchiveRole, ClusterStatus, GroupState};
use serde_json::json;

use super::archived_groups::{self, ArchivedGroups};
use super::groups::Records;
use crate::desired::Desired;
use crate::hash::hash;
use crate::records::groups::running_groups;
use crate::records::served::has_served;
use crate::running::stored_config;

/// Stands for the time of a restore without `time`.
const LATEST: &str = "latest";

/// The recorded state of the archive. It is empty without `spec.archive` and `spec.restore`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct ArchiveRecord {
    pub(crate) owner: String,
    /// The broker groups that ignore `spec.restore`.
    pub(crate) served: BTreeSet<u32>,
    pub(crate) groups: ArchivedGroups,
    /// While only some broker groups are restored, the time that they were restored to.
    pub(crate) restore_time: Option<String>,
}

impl ArchiveRecord {
    pub(crate) fn read(status: &ClusterStatus) -> ArchiveRecord {
        let Some(archive) = &status.archive else { return ArchiveRecord::default() };
        let served =
            archive.groups.iter().filter(|group| group.served).map(|group| group.index.unsigned_abs());
        ArchiveRecord {
            owner: archive.owner.clone(),
            served: served.collect(),
            groups: ArchivedGroups::read(archive),
            restore_time: archive.restore_time.clone(),
        }
    }
}

/// Returns the state to record next for these broker groups.
pub(crate) fn decide_record(desired: &Desired, records: &Records) -> ArchiveRecord {
    if !desired.uses_archive() {
        return ArchiveRecord::default();
    }

    let status = &desired.observed.cluster.status;
    let recorded = ArchiveRecord::read(status);
    let cluster_has_served = match status.archive {
        Some(_) => !recorded.served.is_empty(),
        None => status.version.is_some(),
    };

    let indexes = || records.groups.keys().copied();
    // The plan that first sees a restored cluster serve may also scale it out.
    let serves =
        cluster_has_served || (status.archive.is_some() && indexes().any(|it| has_served(desired, it)));
    let is_new_and_empty = |group| {
        serves && desired.recorded_archive(group).is_none() && !archived_groups::needs_restore(desired, group)
    };
    let served: BTreeSet<u32> =
        indexes().filter(|group| has_served(desired, *group) || is_new_and_empty(*group)).collect();

    // Once a broker group serves clients, an edit of the time would give the others another state.
    let groups = ArchivedGroups::decide(desired, records);
    let is_partial = !groups.missing.is_empty() || running_groups(records).any(|it| !served.contains(&it));
    let first = served.first().filter(|_| !cluster_has_served && desired.spec().restore.is_some());
    let applied = first.and_then(|group| stored_config::configured(desired, *group));
    let applied =
        applied.map(|mut settings| settings.remove("restoreTime").unwrap_or_else(|| LATEST.to_owned()));

    ArchiveRecord {
        owner: owner(desired, indexes(), recorded.owner),
        served,
        groups,
        restore_time: recorded.restore_time.or(applied).filter(|_| is_partial),
    }
}

/// Explains which part of `spec.restore` has no effect, if any.
pub(crate) fn ignored_restore(
    desired: &Desired,
    record: &ArchiveRecord,
    records: &Records,
) -> Option<String> {
    let restore = desired.spec().restore.as_ref()?;
    if let Some(applied) = &record.restore_time {
        let millis = |time: Option<Timestamp>| time.map(Timestamp::as_millisecond);
        return (millis(applied.parse().ok()) != millis(restore.time())).then(|| {
            format!(
                "spec.restore.time: has no effect: a broker group is already restored, so the others are restored to \
                 the same time, {applied}; for another time, delete the cluster and its volumes first"
            )
        });
    }

    if !record.served.is_empty() && running_groups(records).all(|group| record.served.contains(&group)) {
        let text = "spec.restore: has no further effect, because this cluster has served clients; remove it, or delete the \
                    cluster and its volumes to restore again";
        return Some(text.to_owned());
    }

    let text = "spec.restore: has no effect with from, because spec.archive already has this cluster's messages; remove \
                spec.restore, or set an empty spec.archive.url for a new copy";
    (restore.from.is_some() && is_standby(desired, records)).then(|| text.to_owned())
}

/// Whether every active broker group is a standby.
pub(crate) fn is_standby(desired: &Desired, records: &Records) -> bool {
    let mut active = records.in_state(GroupState::Active).peekable();
    active.peek().is_some() && active.all(|group| desired.archive_role(group) == ArchiveRole::Standby)
}

/// Returns the owner ID. One that a store has wins, so the ID lasts exactly as long as the volumes. It is never taken
/// from a ConfigMap, because a backup tool may have copied that to another site, and both would then write the archive.
fn owner(desired: &Desired, groups: impl Iterator<Item = u32>, recorded: String) -> String {
    let responses = groups.flat_map(|group| desired.responses_of(group));
    let reported: Vec<&String> =
        responses.filter_map(|(_, response)| response.archive.as_ref()?.owner.as_ref()).collect();
    match reported.first() {
        Some(first) if !reported.contains(&&recorded) => (*first).clone(),
        _ if recorded.is_empty() => hash(&json!([desired.observed.cluster.uid, desired.observed.entropy])),
        _ => recorded,
    }
}
