//! The state machine of broker groups: `Joining`, `Active`, `Draining`, `Removing`. Group indexes are never reused.
//!
//! A state is recorded in the status before any step depends on it.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::{BrokersStatus, GroupState};
use manifest::cluster::{Brokers, ScaleInPolicy};

use crate::step::{WaitReason, Waiting};

pub(crate) const MAX_GROUP_INDEX: u32 = Brokers::MAX_GROUP_INDEX.unsigned_abs();

/// The recorded state of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) state: GroupState,
    /// When the drain started.
    pub(crate) since: Option<Timestamp>,
}

/// The recorded states of all groups, and the next unused index.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Records {
    pub(crate) groups: BTreeMap<u32, Record>,
    pub(crate) next: u32,
}

impl Records {
    pub(crate) fn read(status: &BrokersStatus) -> Records {
        let number = |value: i32| u32::try_from(value).unwrap_or(0);
        let groups = status.group_statuses.iter().map(|group| {
            let started = group.drain.as_ref().and_then(|drain| drain.started_at.as_ref());
            let since = started.and_then(|text| text.parse().ok());
            (number(group.index), Record { state: group.state, since })
        });
        Records { groups: groups.collect(), next: number(status.next_group_index) }
    }

    /// Returns the records of a new cluster. Its groups have no metadata to copy, so they start as active.
    pub(crate) fn initial(indexes: impl Iterator<Item = u32>) -> Records {
        let mut records = Records::default();
        for index in indexes {
            records.create(index, GroupState::Active);
        }
        records
    }

    /// Whether no group can have this index any more, because it was removed or skipped. Volumes, the archive, the
    /// controllers and clients may all have state under a removed group's name, and the MQTT home group is found by
    /// the order of indexes.
    pub(crate) fn is_retired(&self, index: u32) -> bool {
        self.groups.get(&index).map_or(index < self.next, |record| record.state == GroupState::Removing)
    }

    pub(crate) fn create(&mut self, index: u32, state: GroupState) {
        self.groups.insert(index, Record { state, since: None });
        self.next = self.next.max(index + 1);
    }

    /// Returns the indexes of the groups in `state`, in ascending order.
    pub(crate) fn in_state(&self, state: GroupState) -> impl Iterator<Item = u32> {
        self.groups.iter().filter(move |(_, record)| record.state == state).map(|(index, _)| *index)
    }
}

/// The input of the group state machine.
pub(crate) struct Input<'a> {
    /// Desired number of groups.
    pub(crate) wanted: u32,
    /// Their indexes, if the manifest determines them (`spec.brokers.groupIndexes`).
    pub(crate) listed: Option<BTreeSet<u32>>,
    /// Indexes to remove first (`spec.brokers.remove`).
    pub(crate) remove: &'a [i32],
    pub(crate) policy: ScaleInPolicy,
    pub(crate) recorded: Records,
    /// The MQTT home group, which is removed last unless `remove` names it.
    pub(crate) mqtt_home: Option<u32>,
    /// The MQTT home group, if gateways depend on it.
    pub(crate) protected: Option<u32>,
    /// Groups that have a StatefulSet.
    pub(crate) running: BTreeSet<u32>,
    /// Groups that have volumes.
    pub(crate) stored: BTreeSet<u32>,
    /// Active groups that are known to accept messages.
    pub(crate) writable: BTreeSet<u32>,
    /// Joining groups that are ready to become active.
    pub(crate) joined: BTreeSet<u32>,
    /// Draining groups that have nothing left to read, or whose removal is forced.
    pub(crate) drained: BTreeSet<u32>,
    /// Removing groups whose objects are all deleted.
    pub(crate) deleted: BTreeSet<u32>,
    pub(crate) now: Timestamp,
}

impl Input<'_> {
    fn lists(&self, index: u32) -> bool {
        self.listed.as_ref().is_some_and(|listed| listed.contains(&index))
    }

    fn omits(&self, index: u32) -> bool {
        self.listed.is_some() && !self.lists(index)
    }
}

/// Returns the edit of the manifest that keeps a group which it removes.
pub(crate) fn how_to_keep(has_list: bool, without_list: &'static str) -> &'static str {
    if has_list { "list it in spec.brokers.groupIndexes again" } else { without_list }
}

/// Returns the next records, and the reasons why a change cannot proceed.
pub(crate) fn decide(input: &Input) -> (Records, Vec<Waiting>) {
    let mut records = decide_without_scaling(input);
    let mut waiting = Vec::new();

    // Tools send 0 to stop a workload, and an object from before 1.0 may have it. It cannot be reached, so nothing drains.
    if input.wanted == 0 && running_groups(&records).next().is_some() {
        let draining = records.in_state(GroupState::Draining).count();
        add(input, u32::try_from(draining).unwrap_or(0), &mut records, &mut waiting);

        let text = "spec.brokers.groups is 0, so no broker group is removed; set it to 1 or more, and to stop the cluster set \
                    spec.stopped to true";
        waiting.push(Waiting::blocked(WaitReason::LastWritableGroup, text));
        return (records, waiting);
    }

    let staying = records.in_state(GroupState::Joining).chain(records.in_state(GroupState::Active));
    let surplus = if let Some(listed) = &input.listed {
        let unlisted = staying.filter(|index| !listed.contains(index)).count();
        add_listed(input, listed, &mut records);
        u32::try_from(unlisted).unwrap_or(u32::MAX)
    } else {
        let staying = u32::try_from(staying.count()).unwrap_or(u32::MAX);
        add(input, input.wanted.saturating_sub(staying), &mut records, &mut waiting);
        staying.saturating_sub(input.wanted)
    };
    remove_surplus(input, surplus, &mut records, &mut waiting);

    (records, waiting)
}

/// Returns the next records of the groups that exist, whatever number the manifest asks for.
pub(crate) fn decide_without_scaling(input: &Input) -> Records {
    let mut records = recover_records(input);
    advance(input, &mut records);
    records
}

/// Returns the records, plus running groups that are unrecorded because the status was lost. A group with an index
/// below `next` is not added: it was removed, and the observation is stale.
fn recover_records(input: &Input) -> Records {
    let mut records = input.recorded.clone();
    let lost = records.groups.is_empty() && records.next == 0;
    for index in input.running.iter().filter(|index| **index >= records.next) {
        records.groups.entry(*index).or_insert(Record { state: GroupState::Active, since: None });
    }

    if lost {
        // A new cluster adopts the volumes of its predecessor.
        let wanted = usize::try_from(input.wanted).unwrap_or(usize::MAX);
        for index in &input.stored {
            if input.listed.as_ref().map_or(records.groups.len() < wanted, |listed| listed.contains(index)) {
                records.groups.entry(*index).or_insert(Record { state: GroupState::Active, since: None });
            }
        }
    }

    let highest = records.groups.keys().chain(&input.stored).max();
    records.next = records.next.max(highest.map_or(0, |index| index + 1));
    records
}

fn advance(input: &Input, records: &mut Records) {
    records
        .groups
        .retain(|index, record| record.state != GroupState::Removing || !input.deleted.contains(index));
    for (index, record) in &mut records.groups {
        match record.state {
            GroupState::Joining if input.joined.contains(index) => record.state = GroupState::Active,
            // This precedes the end of the drain, after which the index could not be used again.
            GroupState::Draining if input.lists(*index) => {
                *record = Record { state: GroupState::Active, since: None };
            }
            GroupState::Draining if input.drained.contains(index) => record.state = GroupState::Removing,
            _ => {}
        }
    }
}

/// Adds the listed groups that do not exist. The manifest check reports those that cannot be added.
fn add_listed(input: &Input, listed: &BTreeSet<u32>, records: &mut Records) {
    let state = if records.groups.is_empty() { GroupState::Active } else { GroupState::Joining };
    for index in listed {
        let is_used = input.recorded.is_retired(*index) || input.stored.contains(index);
        if !is_used && !records.groups.contains_key(index) {
            records.create(*index, state);
        }
    }
}

/// Adds `missing` groups. Cancels drains before creating new groups.
fn add(input: &Input, mut missing: u32, records: &mut Records, waiting: &mut Vec<Waiting>) {
    let has_others = !records.groups.is_empty();
    for (_, record) in records.groups.iter_mut().filter(|(_, record)| record.state == GroupState::Draining) {
        if missing > 0 {
            *record = Record { state: GroupState::Active, since: None };
            missing -= 1;
        }
    }

    for _ in 0..missing {
        if records.next == 0 && !has_others {
            *records = Records::initial(0..input.wanted);
            return;
        }
        if records.next > MAX_GROUP_INDEX {
            waiting.push(Waiting::blocked(
                WaitReason::Blocked,
                format!(
                    "broker groups have numbers up to {MAX_GROUP_INDEX}, and all have been used; lower \
                     spec.brokers.groups"
                ),
            ));
            return;
        }

        let state = if has_others { GroupState::Joining } else { GroupState::Active };
        records.create(records.next, state);
    }
}

/// Removes `surplus` groups: first those in `remove`, then joining ones, then the highest indexes, and the MQTT home
/// group last. Listed groups and one writable group always remain.
fn remove_surplus(input: &Input, surplus: u32, records: &mut Records, waiting: &mut Vec<Waiting>) {
    if surplus == 0 {
        return;
    }
    if input.policy == ScaleInPolicy::Refuse {
        let remedy = how_to_keep(input.listed.is_some(), "raise spec.brokers.groups again");
        let text = format!(
            "spec.brokers.scaleIn.policy is Refuse: no broker group is removed; {remedy}, or set Drain"
        );
        waiting.push(Waiting::blocked(WaitReason::Refused, text));
        return;
    }

    let named = |index: u32| i32::try_from(index).is_ok_and(|index| input.remove.contains(&index));
    let mut candidates: Vec<(bool, bool, bool, u32)> = records
        .groups
        .iter()
        .filter(|(_, record)| matches!(record.state, GroupState::Joining | GroupState::Active))
        .filter(|(index, _)| !input.lists(**index))
        .map(|(index, record)| {
            (named(*index), input.mqtt_home != Some(*index), record.state == GroupState::Joining, *index)
        })
        .collect();
    candidates.sort();

    let was_active = |index: u32| input.recorded.in_state(GroupState::Active).any(|active| active == index);
    let replacement = input.listed.iter().flatten().find(|index| !was_active(**index));

    for (_, _, joining, index) in
        candidates.into_iter().rev().take(usize::try_from(surplus).unwrap_or(usize::MAX))
    {
        let active = records.in_state(GroupState::Active).count();
        if !joining && active <= 1 && replacement.is_none() {
            let text = "the last broker group that accepts messages stays; set spec.brokers.groups to 1, \
                        or spec.stopped to true";
            waiting.push(Waiting::blocked(WaitReason::LastWritableGroup, text));
            return;
        }

        if input.protected == Some(index) {
            let remedy = how_to_keep(input.listed.is_some(), "take it out of spec.brokers.remove");
            let why = mqtt_home_refusal(remedy);
            waiting.push(Waiting::blocked(WaitReason::MqttHomeGroup, format!("broker group {index}: {why}")));
            continue;
        }

        if !joining && let Some(replacement) = replacement {
            let message =
                format!("broker group {index} is removed once broker group {replacement} has joined");
            waiting.push(Waiting::pending(WaitReason::ScalingIn, message));
            continue;
        }

        let stays = |other: u32| other != index && !input.omits(other) && input.writable.contains(&other);
        if !joining && !records.in_state(GroupState::Active).any(stays) {
            let message =
                format!("broker group {index} is removed once another broker group accepts messages");
            waiting.push(Waiting::pending(WaitReason::ScalingIn, message));
            return;
        }

        // A joining group has never accepted a message, so it needs no drain.
        let state = if joining { GroupState::Removing } else { GroupState::Draining };
        records.groups.insert(index, Record { state, since: Some(input.now) });
    }
}

pub(crate) fn running_groups(records: &Records) -> impl Iterator<Item = u32> {
    records.groups.iter().filter(|(_, record)| record.state != GroupState::Removing).map(|(index, _)| *index)
}

/// Explains why the home group is not removed, and how to proceed.
pub(crate) fn mqtt_home_refusal(remedy: &str) -> String {
    format!(
        "it is the MQTT home group, and stays while the gateway is enabled; {remedy}, or set spec.gateway.enabled to \
         false and lose all MQTT sessions and retained messages"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use GroupState::{Active, Draining, Joining, Removing};

    fn now() -> Timestamp {
        "2030-01-01T00:00:00Z".parse().unwrap()
    }

    fn records(states: &[(u32, GroupState)], next: u32) -> Records {
        let since = |state| matches!(state, Draining | Removing).then(now);
        let groups =
            states.iter().map(|(index, state)| (*index, Record { state: *state, since: since(*state) }));
        Records { groups: groups.collect(), next }
    }

    fn input(wanted: u32, states: &[(u32, GroupState)], next: u32) -> Input<'static> {
        Input {
            wanted,
            listed: None,
            remove: &[],
            policy: ScaleInPolicy::Drain,
            recorded: records(states, next),
            mqtt_home: None,
            protected: None,
            running: BTreeSet::new(),
            stored: BTreeSet::new(),
            writable: (0..9).collect(),
            joined: BTreeSet::new(),
            drained: BTreeSet::new(),
            deleted: BTreeSet::new(),
            now: now(),
        }
    }

    fn states(input: &Input) -> (Vec<(u32, GroupState)>, u32, Vec<&'static str>) {
        let (records, waiting) = decide(input);
        let groups = records.groups.iter().map(|(index, record)| (*index, record.state)).collect();
        (groups, records.next, waiting.iter().map(|waiting| waiting.reason.as_str()).collect())
    }

    fn listing(listed: &[u32], states: &[(u32, GroupState)], next: u32) -> Input<'static> {
        let wanted = u32::try_from(listed.len()).unwrap();
        Input { listed: Some(listed.iter().copied().collect()), ..input(wanted, states, next) }
    }

    #[test]
    fn listed_indexes_determine_the_groups() {
        let one = [(0, Active)];
        let two = [(0, Active), (1, Active)];
        let three = [(0, Active), (1, Active), (5, Active)];
        let joining = [(0, Active), (1, Active), (5, Joining)];
        let draining = [(0, Active), (1, Draining)];
        let removing = [(0, Active), (1, Removing)];
        let cases = [
            ("a new cluster", listing(&[5, 0, 1], &[], 0), three.to_vec(), 6, vec![]),
            ("the existing groups are listed", listing(&[0, 1, 5], &three, 8), three.to_vec(), 8, vec![]),
            ("a replacement joins first", listing(&[0, 5], &two, 2), joining.to_vec(), 6, vec!["ScalingIn"]),
            (
                "then the unlisted group drains",
                listing(&[0, 5], &three, 6),
                vec![(0, Active), (1, Draining), (5, Active)],
                6,
                vec![],
            ),
            (
                "the only group is replaced",
                listing(&[1], &one, 1),
                vec![(0, Active), (1, Joining)],
                2,
                vec!["ScalingIn"],
            ),
            (
                "no drain while only unlisted groups are writable",
                Input { writable: BTreeSet::from([0, 1]), ..listing(&[5], &three, 6) },
                three.to_vec(),
                6,
                vec!["ScalingIn"],
            ),
            (
                "an unlisted joining group is removed at once",
                listing(&[0, 6], &joining, 6),
                vec![(0, Active), (1, Active), (5, Removing), (6, Joining)],
                7,
                vec!["ScalingIn"],
            ),
            (
                "listing cancels a drain, even a complete one",
                Input { drained: BTreeSet::from([1]), ..listing(&[0, 1], &draining, 2) },
                two.to_vec(),
                2,
                vec![],
            ),
            (
                "another index cancels no drain",
                listing(&[0, 2], &draining, 2),
                vec![(0, Active), (1, Draining), (2, Joining)],
                3,
                vec![],
            ),
            ("a removal is not cancelled", listing(&[0, 1], &removing, 2), removing.to_vec(), 2, vec![]),
            ("a removed group does not return", listing(&[0, 1], &one, 2), one.to_vec(), 2, vec![]),
            (
                "unrecorded volumes are not used",
                Input { stored: BTreeSet::from([4]), ..listing(&[0, 4], &one, 1) },
                one.to_vec(),
                5,
                vec![],
            ),
            (
                "policy Refuse blocks the drain",
                Input { policy: ScaleInPolicy::Refuse, ..listing(&[1], &two, 2) },
                two.to_vec(),
                2,
                vec!["Refused"],
            ),
            (
                "the MQTT home group stays",
                Input { protected: Some(0), ..listing(&[1], &two, 2) },
                two.to_vec(),
                2,
                vec!["MqttHomeGroup"],
            ),
            (
                "without a status, only listed volumes are adopted",
                Input {
                    running: BTreeSet::from([0]),
                    stored: BTreeSet::from([0, 1, 5]),
                    ..listing(&[0, 5], &[], 0)
                },
                vec![(0, Active), (5, Active)],
                6,
                vec![],
            ),
        ];
        for (name, input, groups, next, waiting) in cases {
            assert_eq!(states(&input), (groups, next, waiting), "{name}");
        }
    }

    #[test]
    fn groups_advance_one_state_at_a_time() {
        type Row = (&'static str, Input<'static>, Vec<(u32, GroupState)>, u32, Vec<&'static str>);
        let two = [(0, Active), (1, Active)];
        let cases: Vec<Row> = vec![
            ("a new cluster", input(2, &[], 0), vec![(0, Active), (1, Active)], 2, vec![]),
            ("as it should be", input(2, &two, 2), two.to_vec(), 2, vec![]),
            ("one more joins", input(3, &two, 2), vec![(0, Active), (1, Active), (2, Joining)], 3, vec![]),
            (
                "numbers are not used again",
                input(2, &[(0, Active)], 5),
                vec![(0, Active), (5, Joining)],
                6,
                vec![],
            ),
            ("the highest drains", input(1, &two, 2), vec![(0, Active), (1, Draining)], 2, vec![]),
            (
                "the named one drains",
                Input { remove: &[0, 7], ..input(1, &two, 2) },
                vec![(0, Draining), (1, Active)],
                2,
                vec![],
            ),
            (
                "the last one stays",
                input(0, &[(0, Active)], 1),
                vec![(0, Active)],
                1,
                vec!["LastWritableGroup"],
            ),
            (
                "0 starts no drain, and cancels one",
                input(0, &[(0, Active), (1, Active), (2, Draining)], 3),
                vec![(0, Active), (1, Active), (2, Active)],
                3,
                vec!["LastWritableGroup"],
            ),
            (
                "no drain while no other group is writable",
                Input { writable: BTreeSet::from([1]), ..input(1, &two, 2) },
                two.to_vec(),
                2,
                vec!["ScalingIn"],
            ),
            (
                "an unwritable group may drain",
                Input { writable: BTreeSet::from([0]), ..input(1, &two, 2) },
                vec![(0, Active), (1, Draining)],
                2,
                vec![],
            ),
            (
                "policy Refuse blocks the drain",
                Input { policy: ScaleInPolicy::Refuse, ..input(1, &two, 2) },
                two.to_vec(),
                2,
                vec!["Refused"],
            ),
            ("a drain is cancelled", input(2, &[(0, Active), (1, Draining)], 2), two.to_vec(), 2, vec![]),
            (
                "a removal is not cancelled",
                input(2, &[(0, Active), (1, Removing)], 2),
                vec![(0, Active), (1, Removing), (2, Joining)],
                3,
                vec![],
            ),
            (
                "a joining group is removed first, without a drain",
                input(1, &[(0, Active), (1, Joining), (2, Active)], 3),
                vec![(0, Active), (1, Removing), (2, Draining)],
                3,
                vec![],
            ),
            (
                "a joined group becomes active",
                Input { joined: BTreeSet::from([1]), ..input(2, &[(0, Active), (1, Joining)], 2) },
                two.to_vec(),
                2,
                vec![],
            ),
            (
                "a drained group is removed",
                Input { drained: BTreeSet::from([1]), ..input(1, &[(0, Active), (1, Draining)], 2) },
                vec![(0, Active), (1, Removing)],
                2,
                vec![],
            ),
            (
                "a deleted group is dropped, and its index stays used",
                Input { deleted: BTreeSet::from([1]), ..input(1, &[(0, Active), (1, Removing)], 2) },
                vec![(0, Active)],
                2,
                vec![],
            ),
            (
                "a lost status is found again",
                Input {
                    running: BTreeSet::from([1, 4]),
                    stored: BTreeSet::from([1, 4, 6]),
                    ..input(2, &[], 0)
                },
                vec![(1, Active), (4, Active)],
                7,
                vec![],
            ),
            (
                "a stale cache does not restore a removed group",
                Input { running: BTreeSet::from([0, 1]), ..input(1, &[(0, Active)], 2) },
                vec![(0, Active)],
                2,
                vec![],
            ),
            (
                "volumes of the predecessor are adopted",
                Input { stored: BTreeSet::from([3, 5]), ..input(3, &[], 0) },
                vec![(3, Active), (5, Active), (6, Joining)],
                7,
                vec![],
            ),
            (
                "indexes are exhausted",
                input(2, &[(0, Active)], 1000),
                vec![(0, Active)],
                1000,
                vec!["Blocked"],
            ),
        ];
        for (name, input, groups, next, waiting) in cases {
            assert_eq!(states(&input), (groups, next, waiting), "{name}");
        }
    }
}
