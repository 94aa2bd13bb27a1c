//! Compares a `RocketMQTopic` resource (the document) with the topic on every master. Unconsumed messages never become
//! unreachable unless the document sets `force`.

use std::collections::BTreeSet;
use std::time::Duration;

use manifest::documents::{MessageType, Permission, PlacementType, Queues, TopicSpec};
use manifest::units::{format_duration, parse_duration};
use queue_list::declared::format_placement;

use super::{Change, Cluster, Comparison, Master, Reason, Topic, age, difference, missing};
use crate::observed::GroupState;

/// How long messages may still arrive in a queue after it was removed from the producers' routes. The longest delay
/// level is 2 h. Timer messages and transactions can take days, so queues are also retained while the `Backlog` has
/// any.
const MAX_ARRIVAL_DELAY: Duration = Duration::from_secs(3 * 3600);

pub(super) fn compare(comparison: &mut Comparison<'_>, spec: &TopicSpec) {
    let input = comparison.input;
    let name = comparison.entity.name.clone();
    let message_type = format!("{:?}", spec.message_type).to_uppercase();
    let mut types =
        input.reachable_masters().filter_map(|(_, tables)| tables.topics.get(&name)?.message_type.as_ref());
    if let Some(other) = types.find(|observed| **observed != message_type) {
        let why = format!(
            "topic {name} exists with message type {other}, not {message_type}; declare it with that type"
        );
        return comparison.outcome.set_reason(Reason::Conflict, why);
    }

    if comparison.document.deleting {
        return delete(comparison, spec);
    }
    if !input.masters.iter().any(|master| is_placed(spec, master) && can_host(master, &name)) {
        let why = "spec.placement selects no broker group that is active; select an active one";
        return comparison.outcome.set_reason(Reason::Blocked, why.to_owned());
    }

    let is_managed = comparison.document.is_managed();
    if is_managed && spec.ordered == Some(true) && moves_keys_without_list(comparison, spec) {
        return request_list(comparison);
    }

    let shrinks = may_shrink(comparison, spec);
    let placement = (spec.placement.kind == PlacementType::Groups)
        .then(|| spec.placement.groups.iter().map(|index| index.unsigned_abs()).collect::<BTreeSet<_>>());
    let has_ordered_type = matches!(spec.message_type, MessageType::Fifo | MessageType::Lite);

    comparison.outcome.status.groups.clear();
    // Skip joining groups: they copy the topics of the other groups and wait until the copies match.
    for (master, tables) in
        input.reachable_masters().filter(|(master, _)| master.state != GroupState::Joining)
    {
        let observed = tables.topics.get(&name);
        let placed = is_placed(spec, master);
        if observed.is_none() && !(placed && master.state == GroupState::Active) {
            continue;
        }

        let untyped = spec.message_type == MessageType::Normal
            && observed.is_some_and(|observed| observed.message_type.is_none());
        let listed_queues = observed.and_then(|topic| topic.listed_queues);
        // A broker group that only stores the queue list needs no queues.
        let read_queues = if !placed && observed.map(queues) == Some(0) { 0 } else { spec.read_queues };
        let ordered = spec.ordered.unwrap_or_else(|| match observed {
            // The topic gets its type with this update.
            Some(observed) if observed.message_type.is_none() => observed.ordered || has_ordered_type,
            Some(observed) => observed.ordered,
            None => has_ordered_type,
        });
        let has_declined = observed.is_some_and(|topic| topic.declines_list);
        let desired = Topic {
            listed_queues,
            read_queues: observed
                .filter(|_| !shrinks)
                .map_or(0, queues)
                .max(read_queues)
                .max(listed_queues.unwrap_or(0)),
            write_queues: if placed { spec.write_queues } else { 0 },
            readable: spec.permission != Permission::Write,
            writable: spec.permission != Permission::Read,
            message_type: (!untyped).then(|| message_type.clone()),
            retention_hours: spec
                .retention
                .as_deref()
                .and_then(parse_duration)
                .map(|period| period.as_secs() / 3_600),
            ordered,
            declines_list: !ordered && (spec.ordered.is_some() || has_declined),
            // A topic that is only observed matches its placement if its write queues do.
            placement: if is_managed {
                placement.clone()
            } else {
                observed.and_then(|topic| topic.placement.clone())
            },
            spread: spec.placement.spread,
        };

        let reported = if is_managed { Some(&desired) } else { observed };
        if let Some(topic) = reported {
            comparison.outcome.status.ordered = Some(topic.ordered);
        }
        comparison.outcome.status.groups.extend(reported.map(|topic| Queues {
            index: master.index.into(),
            read_queues: topic.read_queues,
            write_queues: topic.write_queues,
        }));
        comparison.plan_update(
            master,
            observed.map_or_else(missing, |observed| differences(observed, &desired, &input.cluster)),
            Change::Topic(desired),
        );
    }
}

/// Returns whether the document changes the write queues of a topic that has producers but no queue list yet.
fn moves_keys_without_list(comparison: &Comparison<'_>, spec: &TopicSpec) -> bool {
    let active =
        comparison.input.reachable_masters().filter(|(master, _)| master.state == GroupState::Active);
    let copies =
        Vec::from_iter(active.map(|(master, tables)| (master, tables.topics.get(&comparison.entity.name))));
    let existing = || copies.iter().filter_map(|(_, topic)| *topic);

    let differs = |(master, topic): &(&Master, Option<&Topic>)| {
        let wanted = if is_placed(spec, master) { spec.write_queues } else { 0 };
        topic.map_or(0, |topic| topic.write_queues) != wanted
    };
    existing().any(|topic| topic.writable && topic.write_queues > 0)
        && existing().all(|topic| topic.listed_queues.is_none())
        && copies.iter().any(differs)
}

/// Marks the topic as ordered, and changes nothing else.
fn request_list(comparison: &mut Comparison<'_>) {
    let input = comparison.input;
    for (master, tables) in
        input.reachable_masters().filter(|(master, _)| master.state != GroupState::Joining)
    {
        if let Some(observed) = tables.topics.get(&comparison.entity.name) {
            let desired = Topic { ordered: true, declines_list: false, ..observed.clone() };
            comparison.plan_update(
                master,
                differences(observed, &desired, &input.cluster),
                Change::Topic(desired),
            );
        }
    }

    let why = "its write queues change when it has a fixed queue list, usually within a minute; otherwise \
               delete the topic's order configuration on the name servers";
    comparison.outcome.set_reason(Reason::Blocked, why.to_owned());
}

/// A draining broker group accepts messages for as long as the placement of one of its topics needs it.
fn can_host(master: &Master, topic: &str) -> bool {
    let has_topic = master.tables.as_ref().is_ok_and(|tables| tables.topics.contains_key(topic));
    master.state == GroupState::Active || (master.state == GroupState::Draining && has_topic)
}

fn is_placed(spec: &TopicSpec, master: &Master) -> bool {
    spec.placement.kind == PlacementType::All
        || spec.placement.groups.iter().any(|index| i64::from(*index) == i64::from(master.index))
}

fn queues(topic: &Topic) -> i32 {
    topic.read_queues.max(topic.write_queues)
}

fn differences(observed: &Topic, desired: &Topic, cluster: &Cluster) -> Vec<String> {
    let kind = |topic: &Topic| topic.message_type.clone().unwrap_or_else(|| "unspecified".to_owned());
    let retention =
        |topic: &Topic| topic.retention_hours.map_or("unspecified".to_owned(), |hours| format!("{hours}h"));
    let placement =
        |topic: &Topic| topic.placement.as_ref().map_or("unspecified".to_owned(), format_placement);
    // Before 1.0 only its settings give a topic a list, so there is nothing to decline.
    let ordered = |topic: &Topic| {
        let is_decided = topic.ordered || topic.declines_list || cluster.is_before_1;
        if is_decided { topic.ordered.to_string() } else { "unspecified".to_owned() }
    };

    let all = [
        difference("readQueues", observed.read_queues, desired.read_queues),
        difference("writeQueues", observed.write_queues, desired.write_queues),
        difference("readable", observed.readable, desired.readable),
        difference("writable", observed.writable, desired.writable),
        difference("messageType", kind(observed), kind(desired)),
        difference("retention", retention(observed), retention(desired)),
        difference("ordered", ordered(observed), ordered(desired)),
        difference("placement", placement(observed), placement(desired)),
        difference("spread", observed.spread, desired.spread),
    ];
    all.into_iter().flatten().collect()
}

/// Returns whether surplus queues can be removed. If not, reports the drain in the outcome.
fn may_shrink(comparison: &mut Comparison<'_>, spec: &TopicSpec) -> bool {
    let input = comparison.input;
    let retained = spec.read_queues;
    let observed: Vec<&Topic> = input
        .reachable_masters()
        .filter_map(|(_, tables)| tables.topics.get(&comparison.entity.name))
        .collect();
    let recorded = comparison.outcome.status.draining_since.take().and_then(|since| since.parse().ok());

    if spec.force
        || !comparison.document.is_managed()
        || observed.iter().all(|topic| queues(topic) <= retained)
    {
        return true;
    }

    // Producers use the listed queues whatever the write queues are, so the wait below cannot begin yet.
    if observed.iter().any(|topic| topic.listed_queues.is_some_and(|listed| listed > retained)) {
        let why = format!(
            "queues from {retained} on accept messages until the keys of the topic's queue list have moved"
        );
        comparison.outcome.set_reason(Reason::Draining, why);
        return false;
    }

    let has_surplus_write_queues = observed.iter().any(|topic| topic.write_queues > retained);
    let since = recorded.filter(|_| !has_surplus_write_queues).unwrap_or(comparison.now);
    let arrival_delay_elapsed = age(since, comparison.now) >= MAX_ARRIVAL_DELAY;
    if arrival_delay_elapsed && backlog_reason(comparison, retained).is_none() {
        return true;
    }

    comparison.outcome.status.draining_since = Some(format!("{since:.0}"));
    let waits_for = if arrival_delay_elapsed {
        "consumers have read them".to_owned()
    } else {
        format!(
            "delayed messages can no longer arrive, {} after the change",
            format_duration(MAX_ARRIVAL_DELAY)
        )
    };
    let why = format!(
        "queues from {retained} on accept no new messages and stay readable until {waits_for}; force: true removes them now"
    );
    comparison.outcome.set_reason(Reason::Draining, why);
    false
}

fn delete(comparison: &mut Comparison<'_>, spec: &TopicSpec) {
    match backlog_reason(comparison, 0).filter(|_| !spec.force) {
        None => comparison.delete(),
        Some(why) => comparison.outcome.set_reason(
            Reason::Blocked,
            format!(
                "{} is not deleted: {why}; wait, or set force: true or reclaimPolicy: Retain",
                comparison.entity
            ),
        ),
    }
}

/// Returns why the queues from `first` upwards may contain unread messages, or `None` if they are drained.
fn backlog_reason(comparison: &Comparison<'_>, first: i32) -> Option<String> {
    let name = &comparison.entity.name;
    let mut backlogs = Vec::new();
    for (master, tables) in comparison.input.reachable_masters() {
        match tables.backlogs.get(name) {
            Some(backlog) => backlogs.push(backlog),
            None if tables.topics.get(name).is_none_or(|topic| queues(topic) <= first) => {}
            None => return Some(format!("the backlog on {} is unknown", master.name)),
        }
    }

    let consumer_groups: BTreeSet<&String> =
        backlogs.iter().flat_map(|backlog| backlog.offsets.keys()).collect();
    for backlog in backlogs {
        if backlog.timers > 0 {
            return Some("scheduled messages are pending".to_owned());
        }
        if backlog.has_open_transactions {
            return Some("it has open transactions (gantry transaction list)".to_owned());
        }
        for (queue, stored) in backlog.queues.range(first..).filter(|(_, stored)| !stored.is_empty()) {
            if consumer_groups.is_empty() {
                return Some("it holds messages that no consumer group has read".to_owned());
            }
            let offset = |group: &str| backlog.offsets.get(group)?.get(queue).copied();
            if let Some(group) = consumer_groups.iter().find(|group| offset(group) < Some(stored.end)) {
                return Some(format!("consumer group {group} has unread messages"));
            }
        }
    }

    comparison.input.unreachable_reason()
}
