//! Compares a `RocketMQTopic` resource (the document) with the topic on every master. Unconsumed messages never become
//! unreachable unless the document sets `force`.

use std::collections::BTreeSet;
use std::time::Duration;

use manifest::documents::{MessageType, Permission, PlacementType, Queues, TopicSpec};
use manifest::units::format_duration;

use super::{Change, Look, Master, Reason, Topic, age, difference, missing};
use crate::facts::GroupState;

/// How long messages may still arrive in a queue after it was removed from the producers' routes. The longest delay
/// level is 2 h, and open transactions are discarded before that. Timer messages can take days, so queues are also
/// retained while `Backlog::timers` is above zero.
const LAST_ARRIVAL: Duration = Duration::from_secs(3 * 3600);

pub(super) fn compare(look: &mut Look<'_>, spec: &TopicSpec) {
    let (facts, name) = (look.facts, look.entity.name.clone());
    let message_type = format!("{:?}", spec.message_type).to_uppercase();
    let mut types = facts.reached().filter_map(|(_, tables)| tables.topics.get(&name)?.message_type.as_ref());
    if let Some(other) = types.find(|found| **found != message_type) {
        let why = format!(
            "topic {name} exists with message type {other}, not {message_type}; declare it with that type"
        );
        return look.outcome.say(Reason::Conflict, why);
    }
    if look.document.deleting {
        return delete(look, spec);
    }
    if !facts.masters.iter().any(|master| master.state == GroupState::Active && is_placed(spec, master)) {
        let why = "spec.placement selects no broker group that takes messages; name one that does";
        return look.outcome.say(Reason::Blocked, why.to_owned());
    }
    let shrinks = may_shrink(look, spec);
    look.outcome.status.groups.clear();
    // A group that joins gets copies of the others' topics, and waits until they are equal.
    for (master, tables) in facts.reached().filter(|(master, _)| master.state != GroupState::Joining) {
        let (found, placed) = (tables.topics.get(&name), is_placed(spec, master));
        if found.is_none() && !(placed && master.state == GroupState::Active) {
            continue;
        }
        let untyped = spec.message_type == MessageType::Normal
            && found.is_some_and(|found| found.message_type.is_none());
        let wanted = Topic {
            read_queues: found.filter(|_| !shrinks).map_or(0, queues).max(spec.read_queues),
            write_queues: if placed { spec.write_queues } else { 0 },
            readable: spec.permission != Permission::Write,
            writable: spec.permission != Permission::Read,
            message_type: (!untyped).then(|| message_type.clone()),
        };
        let shown = if look.document.is_managed() { Some(&wanted) } else { found };
        look.outcome.status.groups.extend(shown.map(|topic| Queues {
            index: master.index.into(),
            read_queues: topic.read_queues,
            write_queues: topic.write_queues,
        }));
        look.correct(
            master,
            found.map_or_else(missing, |found| differences(found, &wanted)),
            Change::Topic(wanted),
        );
    }
}

fn is_placed(spec: &TopicSpec, master: &Master) -> bool {
    spec.placement.kind == PlacementType::All
        || spec.placement.groups.iter().any(|index| i64::from(*index) == i64::from(master.index))
}

fn queues(topic: &Topic) -> i32 {
    topic.read_queues.max(topic.write_queues)
}

fn differences(found: &Topic, wanted: &Topic) -> Vec<String> {
    let kind = |topic: &Topic| topic.message_type.clone().unwrap_or_else(|| "unspecified".to_owned());
    let all = [
        difference("readQueues", found.read_queues, wanted.read_queues),
        difference("writeQueues", found.write_queues, wanted.write_queues),
        difference("readable", found.readable, wanted.readable),
        difference("writable", found.writable, wanted.writable),
        difference("messageType", kind(found), kind(wanted)),
    ];
    all.into_iter().flatten().collect()
}

/// Decides whether surplus queues may go now, and reports the drain if not.
fn may_shrink(look: &mut Look<'_>, spec: &TopicSpec) -> bool {
    let (facts, kept) = (look.facts, spec.read_queues);
    let found: Vec<&Topic> =
        facts.reached().filter_map(|(_, tables)| tables.topics.get(&look.entity.name)).collect();
    let recorded = look.outcome.status.draining_since.take().and_then(|since| since.parse().ok());
    if spec.force || !look.document.is_managed() || found.iter().all(|topic| queues(topic) <= kept) {
        return true;
    }
    let is_written = found.iter().any(|topic| topic.write_queues > kept);
    let since = recorded.filter(|_| !is_written).unwrap_or(look.now);
    let is_late_enough = age(since, look.now) >= LAST_ARRIVAL;
    if is_late_enough && unread(look, kept).is_none() {
        return true;
    }
    look.outcome.status.draining_since = Some(format!("{since:.0}"));
    let waits_for = match is_late_enough {
        true => "consumers have read them".to_owned(),
        false => format!(
            "delayed messages can no longer arrive, {} after the change",
            format_duration(LAST_ARRIVAL)
        ),
    };
    let why = format!(
        "queues from {kept} on take no new messages and stay readable until {waits_for}; force: true removes them now"
    );
    look.outcome.say(Reason::Draining, why);
    false
}

fn delete(look: &mut Look<'_>, spec: &TopicSpec) {
    match unread(look, 0).filter(|_| !spec.force) {
        None => look.delete(),
        Some(why) => look.outcome.say(
            Reason::Blocked,
            format!(
                "{} is not deleted: {why}; wait, or set force: true or reclaimPolicy: Retain",
                look.entity
            ),
        ),
    }
}

/// Returns why the queues from `first` upwards may contain unread messages, or `None` if they are drained.
fn unread(look: &Look<'_>, first: i32) -> Option<String> {
    let name = &look.entity.name;
    let mut backlogs = Vec::new();
    for (master, tables) in look.facts.reached() {
        match tables.backlogs.get(name) {
            Some(backlog) => backlogs.push(backlog),
            None if tables.topics.get(name).is_none_or(|topic| queues(topic) <= first) => {}
            None => return Some(format!("what {} holds is not known", master.name)),
        }
    }
    let readers: BTreeSet<&String> = backlogs.iter().flat_map(|backlog| backlog.offsets.keys()).collect();
    for backlog in backlogs {
        if backlog.timers > 0 {
            return Some("scheduled messages wait for their time".to_owned());
        }
        for (queue, stored) in backlog.queues.range(first..).filter(|(_, stored)| !stored.is_empty()) {
            if readers.is_empty() {
                return Some("it holds messages that no group has read".to_owned());
            }
            let offset = |group: &str| backlog.offsets.get(group)?.get(queue).copied();
            if let Some(group) = readers.iter().find(|group| offset(group) < Some(stored.end)) {
                return Some(format!("group {group} has unread messages"));
            }
        }
    }
    look.facts.unreached()
}
