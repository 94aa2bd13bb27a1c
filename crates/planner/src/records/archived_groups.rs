//! Gives a standby or a restore the broker groups that its archive has at the restored time.
//!
//! The operator cannot read the archive, so a new cluster starts with the broker groups of its manifest, and their
//! brokers report which ones it needs. The manifest applies again when all broker groups serve clients.

use std::collections::BTreeSet;

use manifest::cluster::ScaleInPolicy;
use manifest::cluster::status::{ArchiveStatus, GroupState};

use super::groups::{MAX_GROUP_INDEX, Record, Records};
use crate::desired::Desired;
use crate::observed::{ArchiveReason, ObservedArchive, ObservedMembership};
use crate::records::groups::running_groups;
use crate::records::served::{has_served, restore_time};
use crate::step::{WaitReason, Waiting};

/// How the broker groups of the cluster relate to those of the archive.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct ArchivedGroups {
    /// Whether the archive determines the broker groups.
    pub(crate) is_followed: bool,
    /// The names of those that the cluster needs, and that only an edit of the manifest can add.
    pub(crate) missing: Vec<String>,
    /// The names of those that are restored although they may have been removed.
    pub(crate) uncertain: Vec<String>,
}

impl ArchivedGroups {
    pub(crate) fn read(status: &ArchiveStatus) -> ArchivedGroups {
        ArchivedGroups {
            is_followed: status.groups_from_archive,
            missing: status.missing_groups.clone(),
            uncertain: status.uncertain_groups.clone(),
        }
    }

    /// Returns the state to record with these broker groups.
    pub(crate) fn decide(desired: &Desired, records: &Records) -> ArchivedGroups {
        let mut next = recorded(desired);
        let is_running = |index| running_groups(records).any(|running| running == index);

        if let Some(report) = newest(desired) {
            let is_missing = |name: &&String| {
                report.index_of(name).is_none_or(|index| !is_running(index) && is_omitted(desired, index))
            };
            let is_restored = |name: &&String| report.index_of(name).is_some_and(is_running);
            next.missing = report.membership.members.iter().filter(is_missing).cloned().collect();
            next.uncertain = report.membership.uncertain.iter().filter(is_restored).cloned().collect();
        } else {
            // A broker that has not compared the broker groups reports only the names in the archive, including those of removed groups.
            let names = reports(desired).filter(|_| !next.is_followed).flat_map(|(_, report)| &report.groups);
            let mut names = BTreeSet::from_iter(names.cloned());
            if !names.is_empty() {
                let is_unused = |name: &String| index_of(desired, name).is_none_or(|it| it >= records.next);
                names.retain(is_unused);
                names.extend(next.missing.into_iter().filter(|name| !is_unused(name)));
                next.missing = names.into_iter().collect();
            }
            // Brokers stop reporting when they begin to serve clients, and the messages are still missing then.
            next.missing.retain(|name| !index_of(desired, name).is_some_and(is_running));
            next.uncertain.retain(|name| index_of(desired, name).is_some_and(is_running));
        }

        next.is_followed = is_followed(desired);
        next
    }
}

/// Whether the archive determines the broker groups. That lasts while brokers restart, or read it for another time.
pub(crate) fn is_followed(desired: &Desired) -> bool {
    let lacks_membership = |report: &ObservedArchive| {
        report.membership.is_none() && report.reason == Some(ArchiveReason::Standby)
    };

    newest(desired).is_some()
        || (recorded(desired).is_followed
            && (!all_serve(desired) || forced_removal(desired).is_some())
            && !reports(desired).any(|(_, report)| lacks_membership(report)))
}

/// Reports restored broker groups that the manifest would remove without a drain. Its policy may be left over from the
/// very scale-in that the restore undoes.
pub(crate) fn forced_removal(desired: &Desired) -> Option<Waiting> {
    let brokers = &desired.spec().brokers;
    if !recorded(desired).is_followed
        || brokers.scale_in.policy != ScaleInPolicy::Force
        || !all_serve(desired)
    {
        return None;
    }

    let groups = running(desired);
    let has_surplus = groups.len() > brokers.groups.unsigned_abs() as usize
        || groups.iter().any(|it| is_omitted(desired, *it));
    let text = "the archive gave this cluster broker groups that its manifest lacks, and spec.brokers.scaleIn.policy \
                Force would remove them with their messages; set Drain, or add them to the manifest";
    has_surplus.then(|| Waiting::blocked(WaitReason::Refused, text))
}

/// Whether the cluster may yet get other broker groups than those that its manifest would create.
pub(crate) fn is_undecided(desired: &Desired) -> bool {
    let is_new = desired.observed.cluster.status.version.is_none()
        && !running(desired).into_iter().any(|group| has_served(desired, group));
    desired.uses_archive() && (is_new || is_followed(desired))
}

/// Whether a promotion must wait, because the broker groups are not known to be those of the archive.
pub(crate) fn is_pending(desired: &Desired, records: &Records) -> bool {
    let Some(report) = newest(desired) else {
        let has_problem = reports(desired).any(|(_, it)| it.reason.is_some_and(ArchiveReason::is_problem));
        let is_outdated = reports(desired).any(|(group, report)| {
            report.membership.as_ref().is_some_and(|it| !is_current(desired, group, it))
        });
        return is_outdated || (is_followed(desired) && !all_serve(desired) && !has_problem);
    };

    let wanted = report.wanted(records);
    let is_surplus = |group: &u32| {
        !wanted.contains(group) && (!has_served(desired, *group) || is_expendable(desired, *group))
    };
    !wanted.is_empty()
        && (wanted.iter().any(|group| !records.groups.contains_key(group))
            || records.groups.keys().any(is_surplus)
            || records.in_state(GroupState::Removing).next().is_some())
}

/// Adds the broker groups that the archive has, and removes those that it does not. Returns whether that takes the
/// place of scaling by the manifest.
pub(crate) fn adjust(desired: &Desired, records: &mut Records) -> bool {
    let Some(report) = newest(desired) else {
        let mut addable = missing(desired);
        addable.retain(|index| records.is_retired(*index) && !is_omitted(desired, *index));
        addable.iter().for_each(|index| activate(desired, records, *index));
        return !addable.is_empty() || is_followed(desired);
    };

    let wanted = report.wanted(records);
    wanted.iter().for_each(|index| activate(desired, records, *index));
    // Under a used index, a new broker group would find the messages of the earlier one.
    records.next = records.next.max(report.next_index());

    // Otherwise no broker might be left to read the archive.
    if !wanted.iter().any(|group| desired.responses_of(*group).next().is_some()) {
        return true;
    }
    for (index, record) in &mut records.groups {
        if !wanted.contains(index) && record.state != GroupState::Removing && is_expendable(desired, *index) {
            *record = Record { state: GroupState::Removing, since: Some(desired.now) };
        }
    }
    true
}

/// Whether a broker group that is added now must get `spec.restore`, although others have served clients.
pub(crate) fn needs_restore(desired: &Desired, group: u32) -> bool {
    newest(desired).map_or_else(|| missing(desired).contains(&group), |it| !has_served(desired, it.reporter))
}

/// Returns the indexes of the broker groups that are recorded as missing.
pub(crate) fn missing(desired: &Desired) -> BTreeSet<u32> {
    recorded(desired).missing.iter().filter_map(|name| index_of(desired, name)).collect()
}

/// A broker's list of the broker groups at the time that the cluster restores.
struct Report<'d, 'a> {
    desired: &'d Desired<'a>,
    reporter: u32,
    membership: &'a ObservedMembership,
}

impl Report<'_, '_> {
    fn index_of(&self, name: &str) -> Option<u32> {
        if self.membership.is_copy { index_of(self.desired, name) } else { own_index(self.desired, name) }
    }

    fn next_index(&self) -> u32 {
        let ObservedMembership { members, uncertain, absent, next_index, .. } = self.membership;
        let used = members.iter().chain(uncertain).chain(absent).filter_map(|name| self.index_of(name));
        used.map(|index| index + 1).fold(*next_index, u32::max)
    }

    /// Returns the broker groups that the cluster should have.
    fn wanted(&self, records: &Records) -> BTreeSet<u32> {
        let desired = self.desired;
        let spec = desired.spec();
        let exists = |index: u32| running_groups(records).any(|running| running == index);

        // A standby keeps a broker group while the primary drains it, although both manifests omit it by then.
        let is_forced = spec.brokers.scale_in.policy == ScaleInPolicy::Force;
        let members = self.membership.members.iter().filter_map(|name| self.index_of(name));
        let mut wanted: BTreeSet<u32> =
            members.filter(|index| !is_omitted(desired, *index) || (exists(*index) && !is_forced)).collect();

        // Where the archive does not say, a broker group is restored unless the manifest shows its removal.
        let is_scaled_in = spec.archive.as_ref().is_some_and(|archive| !archive.is_primary_site())
            && wanted.len() >= spec.brokers.groups.unsigned_abs() as usize;
        let was_removed = |index: u32| {
            is_scaled_in
                || is_omitted(desired, index)
                || spec.brokers.remove.iter().any(|named| named.unsigned_abs() == index)
                || (records.is_retired(index) && self.membership.time.is_none())
        };
        let uncertain = self.membership.uncertain.iter().filter_map(|name| self.index_of(name));
        wanted.extend(uncertain.filter(|index| !was_removed(*index)));
        wanted
    }
}

fn newest<'d, 'a>(desired: &'d Desired<'a>) -> Option<Report<'d, 'a>> {
    let all = reports(desired).filter_map(|(reporter, report)| {
        Some(Report { desired, reporter, membership: report.membership.as_ref()? })
    });
    // Without members, the time is not in the archive. The brokers report that.
    all.filter(|it| is_current(desired, it.reporter, it.membership) && !it.membership.members.is_empty())
        .max_by_key(|it| (it.membership.entries, it.membership.uncertain.len()))
}

/// Whether a broker's report is for the time that the manifest asks for. With `from`, that is a time of the source.
fn is_current(desired: &Desired, group: u32, membership: &ObservedMembership) -> bool {
    let has_source = desired.spec().restore.as_ref().is_some_and(|restore| restore.from.is_some());
    membership.time == restore_time(desired, group).filter(|_| membership.is_copy || !has_source)
}

/// Returns what the brokers of the following broker groups report.
fn reports<'a>(desired: &Desired<'a>) -> impl Iterator<Item = (u32, &'a ObservedArchive)> {
    running(desired).into_iter().filter(|group| desired.follows(*group)).flat_map(|group| {
        let following = desired.responses_of(group).filter(|(_, response)| response.follows());
        following.filter_map(move |(_, response)| Some((group, response.archive.as_ref()?)))
    })
}

/// Whether a broker group is known to have no message that the archive lacks.
fn is_expendable(desired: &Desired, group: u32) -> bool {
    let own = || reports(desired).filter(|(reporter, _)| *reporter == group);
    let compared = own().filter(|(_, report)| report.membership.is_some()).count();
    let replicas = desired.pods_of(group).count().max(desired.replicas_per_group() as usize);
    // The policy may be left over from an earlier scale-in, so the manifest must also name the broker group.
    let is_forced =
        desired.spec().brokers.scale_in.policy == ScaleInPolicy::Force && is_omitted(desired, group);

    own().next().is_some() && (!has_served(desired, group) || compared >= replicas || is_forced)
}

/// A broker group that is being removed is added again when its objects are gone.
fn activate(desired: &Desired, records: &mut Records, index: u32) {
    let state = records.groups.get(&index).map(|record| record.state);
    if state.is_none_or(|state| state != GroupState::Removing && desired.follows(index)) {
        records.create(index, GroupState::Active);
    }
}

fn all_serve(desired: &Desired) -> bool {
    running(desired).into_iter().all(|group| !desired.follows(group) && has_served(desired, group))
}

fn is_omitted(desired: &Desired, index: u32) -> bool {
    desired.spec().brokers.listed_indexes().is_some_and(|listed| !listed.contains(&index))
}

fn recorded(desired: &Desired) -> ArchivedGroups {
    let status = desired.observed.cluster.status.archive.as_ref().filter(|_| desired.uses_archive());
    status.map(ArchivedGroups::read).unwrap_or_default()
}

fn running(desired: &Desired) -> Vec<u32> {
    running_groups(&Records::read(&desired.observed.cluster.status.brokers)).collect()
}

fn own_index(desired: &Desired, name: &str) -> Option<u32> {
    (0..=MAX_GROUP_INDEX).find(|index| manifest::group_name(desired.validated, *index) == name)
}

/// Returns the index in the name of a broker group. The source of a copy may have another cluster's names.
fn index_of(desired: &Desired, name: &str) -> Option<u32> {
    let number = || name.rsplit(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok();
    own_index(desired, name).or_else(number).filter(|index| *index <= MAX_GROUP_INDEX)
}
