//! Decides what is recorded about the archive before any broker depends on it: the cluster's owner ID, and which broker
//! groups have served clients. Also decides when a standby removes a broker group.

use std::collections::BTreeSet;
use std::time::Duration;

use manifest::cluster::ScaleInPolicy;
use manifest::cluster::status::{ArchiveRole, ClusterStatus, GroupState};
use serde_json::json;

use super::groups::Records;
use super::scale_in::Progress;
use crate::desired::Desired;
use crate::hash::hash;
use crate::observed::{ArchiveReason, ObservedBroker};

/// A broker group whose archive is this much older than that of another one was removed from the primary. An idle
/// master writes to its archive at least every 5 minutes.
const ABANDONED_AFTER: Duration = Duration::from_secs(600);

/// The recorded state of the archive. It is empty without `spec.archive` and `spec.restore`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct ArchiveRecord {
    pub(crate) owner: String,
    /// The broker groups that ignore `spec.restore`.
    pub(crate) served: BTreeSet<u32>,
}

impl ArchiveRecord {
    pub(crate) fn read(status: &ClusterStatus) -> ArchiveRecord {
        let Some(archive) = &status.archive else { return ArchiveRecord::default() };
        let served =
            archive.groups.iter().filter(|group| group.served).map(|group| group.index.unsigned_abs());
        ArchiveRecord { owner: archive.owner.clone(), served: served.collect() }
    }
}

/// Returns the state to record next for these broker groups.
pub(crate) fn decide_record(desired: &Desired, groups: impl Iterator<Item = u32> + Clone) -> ArchiveRecord {
    if !desired.uses_archive() {
        return ArchiveRecord::default();
    }

    let status = &desired.observed.cluster.status;
    let recorded = ArchiveRecord::read(status);
    let cluster_has_served = match status.archive {
        Some(_) => !recorded.served.is_empty(),
        None => status.version.is_some(),
    };

    // A broker group that is added because the archive has it must still be restored.
    let missing = status.archive.iter().flat_map(|archive| &archive.missing_groups);
    let missing: BTreeSet<u32> = missing.filter_map(|name| index_of(name)).collect();
    let served = groups.clone().filter(|group| {
        let is_new_and_empty = cluster_has_served && !missing.contains(group);
        desired.recorded_archive(*group).map_or(is_new_and_empty, |recorded| recorded.served)
            || desired.responses_of(*group).any(|(_, response)| has_served(response))
    });

    ArchiveRecord { served: served.collect(), owner: owner(desired, groups, recorded.owner) }
}

/// Returns the index in the name of a broker group, whatever cluster it belongs to.
pub(crate) fn index_of(name: &str) -> Option<u32> {
    name.rsplit(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
}

/// Whether every active broker group is a standby.
pub(crate) fn is_standby(desired: &Desired, records: &Records) -> bool {
    let mut active = records.in_state(GroupState::Active).peekable();
    active.peek().is_some() && active.all(|group| desired.archive_role(group) == ArchiveRole::Standby)
}

/// Decides whether a standby can remove a broker group. It has no consumers to wait for, but must keep the broker group
/// while the primary drains it: after a promotion, consumers would miss its messages.
pub(super) fn drain_standby(desired: &Desired, records: &Records, group: u32) -> Progress {
    let reports = |group| desired.responses_of(group).filter_map(|(_, response)| response.archive.as_ref());
    let lag = |group| reports(group).filter_map(|report| report.lag).min();
    let waiting = |message: &str| Progress::Waiting {
        reason: "Draining",
        phase: "Draining",
        message: message.to_owned(),
    };

    if desired.spec().brokers.scale_in.policy == ScaleInPolicy::Force {
        return Progress::Drained;
    }
    if reports(group).any(|report| report.reason == Some(ArchiveReason::Diverged)) {
        return waiting("it has messages that the archive lacks; save them with gantry rejoin");
    }

    let newest = records.in_state(GroupState::Active).filter_map(lag).min();
    let is_abandoned =
        lag(group).zip(newest).is_some_and(|(own, newest)| own.saturating_sub(newest) >= ABANDONED_AFTER);
    let mut all = reports(group).peekable();
    let is_current = all.peek().is_some()
        && all.all(|report| match report.reason {
            // The archive lacks this broker group, and its brokers have never served.
            Some(ArchiveReason::ArchiveMismatch) => report.claim.is_none() && report.owner.is_none(),
            reason => reason == Some(ArchiveReason::Standby),
        });
    let never_existed = reports(group).all(|report| report.claim.is_none());

    if is_current && (is_abandoned || never_existed) {
        Progress::Drained
    } else {
        waiting("a standby removes it 10 minutes after the primary has; scaleIn.policy Force removes it now")
    }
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

/// Whether a broker shows that its broker group serves clients, or did before it became a standby.
fn has_served(response: &ObservedBroker) -> bool {
    match &response.archive {
        Some(archive) if response.follows() => {
            archive.role == ArchiveRole::Standby && archive.owner.is_some()
        }
        _ => response.master && response.ready,
    }
}
