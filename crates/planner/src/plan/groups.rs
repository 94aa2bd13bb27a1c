//! The state machine of broker groups: `Joining`, `Active`, `Draining`, `Removing`. Group indexes are never reused.
//!
//! A state is recorded in the status before any step depends on it.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::ScaleInPolicy;
use manifest::cluster::status::{BrokersStatus, GroupState};

use super::mqtt_home;
use crate::step::Waiting;

const MAX_GROUP_INDEX: u32 = 999;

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
    pub(crate) fn initial(count: u32) -> Records {
        let all = (0..count).map(|index| (index, Record { state: GroupState::Active, since: None }));
        Records { groups: all.collect(), next: count }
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

/// Returns the next records, and the reasons why a change cannot proceed.
pub(crate) fn decide(input: &Input) -> (Records, Vec<Waiting>) {
    let mut records = recover_records(input);
    let mut waiting = Vec::new();
    advance(input, &mut records);

    let staying = records.in_state(GroupState::Joining).chain(records.in_state(GroupState::Active)).count();
    let staying = u32::try_from(staying).unwrap_or(u32::MAX);
    let missing = input.wanted.saturating_sub(staying);
    let surplus = staying.saturating_sub(input.wanted);
    add(input, missing, &mut records, &mut waiting);
    remove_surplus(input, surplus, &mut records, &mut waiting);

    (records, waiting)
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
            if records.groups.len() < wanted {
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
            GroupState::Draining if input.drained.contains(index) => record.state = GroupState::Removing,
            _ => {}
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
            *records = Records::initial(input.wanted);
            return;
        }
        if records.next > MAX_GROUP_INDEX {
            waiting.push(Waiting::blocked(
                "Blocked",
                format!(
                    "broker groups have numbers up to {MAX_GROUP_INDEX}, and all have been used; lower \
                     spec.brokers.groups"
                ),
            ));
            return;
        }

        let state = if has_others { GroupState::Joining } else { GroupState::Active };
        records.groups.insert(records.next, Record { state, since: None });
        records.next += 1;
    }
}

/// Removes `surplus` groups: first those in `remove`, then joining ones, then the highest indexes, and the MQTT home
/// group last. One writable group always remains.
fn remove_surplus(input: &Input, surplus: u32, records: &mut Records, waiting: &mut Vec<Waiting>) {
    if surplus == 0 {
        return;
    }
    if input.policy == ScaleInPolicy::Refuse {
        let text = "spec.brokers.scaleIn.policy is Refuse: no broker group is removed; raise \
                    spec.brokers.groups again, or set Drain";
        waiting.push(Waiting::blocked("Refused", text));
        return;
    }

    let named = |index: u32| i32::try_from(index).is_ok_and(|index| input.remove.contains(&index));
    let mut candidates: Vec<(bool, bool, bool, u32)> = records
        .groups
        .iter()
        .filter(|(_, record)| matches!(record.state, GroupState::Joining | GroupState::Active))
        .map(|(index, record)| {
            (named(*index), input.mqtt_home != Some(*index), record.state == GroupState::Joining, *index)
        })
        .collect();
    candidates.sort();

    for (_, _, joining, index) in
        candidates.into_iter().rev().take(usize::try_from(surplus).unwrap_or(usize::MAX))
    {
        let active = records.in_state(GroupState::Active).count();
        if !joining && active <= 1 {
            let text = "the last broker group that accepts messages stays; set spec.brokers.groups to 1, \
                        or spec.stopped to true";
            waiting.push(Waiting::blocked("LastWritableGroup", text));
            return;
        }

        if input.protected == Some(index) {
            let why = mqtt_home::refusal("take it out of spec.brokers.remove");
            waiting.push(Waiting::blocked(mqtt_home::REASON, format!("broker group {index}: {why}")));
            continue;
        }

        let stays = |other: u32| other != index && input.writable.contains(&other);
        if !joining && !records.in_state(GroupState::Active).any(stays) {
            let message =
                format!("broker group {index} is removed once another broker group accepts messages");
            waiting.push(Waiting::pending("ScalingIn", message));
            return;
        }

        // A joining group has never accepted a message, so it needs no drain.
        let state = if joining { GroupState::Removing } else { GroupState::Draining };
        records.groups.insert(index, Record { state, since: Some(input.now) });
    }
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
        (groups, records.next, waiting.iter().map(|waiting| waiting.reason).collect())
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
