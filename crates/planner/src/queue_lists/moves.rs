//! Decides the next step of one topic's queue list.
//!
//! A move is a two-phase commit among its *participants*, the broker groups in the current or the next list. It is
//! committed when all of them have sealed it.

use std::collections::BTreeSet;
use std::time::Duration;

use queue_list::{Layout, LayoutState, Phase};

use super::topic::{Host, Topic};
use super::{ChangeKind, Decision, ListChange, ListWrite, ROUTE_TIME, Wait, target};
use crate::observed::{GroupState, LateReader, NameServerLists, Obstacle, ReaderId};

pub(super) fn decide(topic: &Topic) -> Option<Decision> {
    decide_change(topic).transpose().map(|result| result.map_or_else(Decision::Wait, Decision::Change))
}

fn decide_change(topic: &Topic) -> Result<Option<ListChange>, Wait> {
    if let Some(obstacle) = topic.copies().find_map(|copy| copy.obstacle) {
        // An administrator may keep a topic closed for long. That matters only to a drain.
        let is_draining = topic.hosts.iter().any(|host| host.group.state == GroupState::Draining);
        return if topic.needs_list() && (is_draining || obstacle != Obstacle::Closed) {
            Err(Wait::Obstacle(obstacle))
        } else {
            Ok(None)
        };
    }
    if let Some(why) = topic.reason_against_list() {
        return Ok(remove(topic, why));
    }
    if topic.has_needless_list() {
        return Ok(remove(topic, "no consumer needs the order of its messages"));
    }

    let Some(current) = topic.newest() else { return fix(topic) };
    if let Some(change) = copy_newest(topic, current) {
        return Ok(Some(change));
    }
    if topic.states().any(|(_, state)| is_settling(state)) {
        return settle(topic, current).map(Some);
    }
    if let Some((host, state)) = topic.states().find(|(_, state)| state.is_sealed()) {
        return recover(topic, host, state).map(Some);
    }

    let prepared =
        Vec::from_iter(topic.states().filter(|(_, state)| state.next().is_some()).map(|(host, _)| host));
    if let Some((index, _)) = topic.input.unknown_groups().next() {
        return if prepared.is_empty() { Ok(None) } else { Err(Wait::Master(index)) };
    }

    match target::next(topic, current) {
        Some(next) => advance(topic, current, &next).map(Some),
        None if prepared.is_empty() => Ok(confirm(topic, current)),
        None => {
            let writes = prepared.iter().map(|host| host.write(current, Phase::Stable)).collect();
            Ok(Some(change(topic, ChangeKind::Cancel, writes, "its keys no longer need to move")))
        }
    }
}

fn remove(topic: &Topic, why: &str) -> Option<ListChange> {
    let removal = |(host, state): (&Host, &LayoutState)| ListWrite {
        state: None,
        ..host.write(&state.current, Phase::Stable)
    };
    let writes = Vec::from_iter(topic.states().map(removal));
    (!writes.is_empty())
        .then(|| change(topic, ChangeKind::Remove, writes, &format!("its queue list is removed: {why}")))
}

fn fix(topic: &Topic) -> Result<Option<ListChange>, Wait> {
    let Some(first) = target::first(topic).filter(|_| topic.needs_list()) else { return Ok(None) };
    if let Some(wait) = wait_for_first_list(topic) {
        // Nobody has asked for a provisional list, so its wait would only hide the outage in the status.
        return if first.is_provisional() { Ok(None) } else { Err(wait) };
    }

    let until = if first.is_provisional() { ", at least until its first consumer group" } else { "" };
    let reason = format!("its queue list is fixed as {}{until}", first.list.order_conf());
    Ok(Some(change(topic, ChangeKind::Fix, first_writes(topic, &first), &reason)))
}

fn wait_for_first_list(topic: &Topic) -> Option<Wait> {
    if let Some((index, _)) = topic.input.unknown_groups().find(|(_, group)| group.has_producers) {
        return Some(Wait::Master(index));
    }
    topic.name_servers().all(|lists| *lists == NameServerLists::Unsupported).then_some(Wait::NameServers)
}

/// With a lasting list, the other broker groups get the topic without queues. They keep its route while the listed ones are
/// down, when a new producer would otherwise create the topic elsewhere. Such copies would outlive a provisional list.
fn first_writes(topic: &Topic, first: &Layout) -> Vec<ListWrite> {
    let gets_list =
        |host: &&Host| host.copy.is_some() || (host.group.has_producers && !first.is_provisional());
    let mut writes =
        Vec::from_iter(topic.hosts.iter().filter(gets_list).map(|host| host.write(first, Phase::Stable)));
    writes.sort_by_key(|write| write.creates);
    writes
}

/// Makes a provisional list last, so that it no longer depends on the one master that has seen an orderly consumer. No move
/// may be pending.
fn confirm(topic: &Topic, current: &Layout) -> Option<ListChange> {
    if !current.is_provisional() || !topic.is_ordered() {
        return None;
    }

    let lasting = Layout { revision: Layout::FIRST, ..current.clone() };
    let writes = first_writes(topic, &lasting);
    Some(change(
        topic,
        ChangeKind::Copy,
        writes,
        "its queue list stays, because the order of its messages matters",
    ))
}

fn copy_newest(topic: &Topic, newest: &Layout) -> Option<ListChange> {
    let has_newest = |host: &Host| host.state().is_some_and(|state| state.current == *newest);
    let has_settled = topic.states().any(|(host, state)| has_newest(host) && !is_settling(state));
    let phase = if has_settled { Phase::Stable } else { Phase::Settling { since: None } };

    let outdated = topic.hosts.iter().filter(|host| host.copy.is_some() && !has_newest(host));
    let writes = Vec::from_iter(outdated.map(|host| host.write(newest, phase.clone())));
    (!writes.is_empty())
        .then(|| change(topic, ChangeKind::Copy, writes, "its queue list is copied to all broker groups"))
}

/// Opens the queues when every producer must have the new list. Brokers cannot tell an old list of another length from
/// the queue of a send.
fn settle(topic: &Topic, current: &Layout) -> Result<ListChange, Wait> {
    let set_phase = |phase: Phase, reason| {
        let settling = topic.states().filter(|(_, state)| is_settling(state));
        let writes = settling.map(|(host, _)| host.write(current, phase.clone())).collect();
        change(topic, ChangeKind::Settle, writes, reason)
    };
    let started = topic.states().filter_map(|(_, state)| match state.phase {
        Phase::Settling { since } => since,
        _ => None,
    });

    if topic.states().all(|(_, state)| is_settling(state)) {
        if !topic.is_served(current) {
            return Err(Wait::NameServers);
        }

        let since = started.max();
        if let Some(index) = closed_among_open(topic, current) {
            let restart = set_phase(Phase::Settling { since: None }, "its routes lack some of its queues");
            return since.map(|_| restart).ok_or(Wait::Migration(index));
        }
        let Some(since) = since else {
            return Ok(set_phase(
                Phase::Settling { since: Some(topic.input.now) },
                "its routes have the new queue list",
            ));
        };

        // A client that polls a lost name server gets its route one period later.
        let polls = if topic.all_name_servers_respond() { 1 } else { 2 };
        if let Some(left) = time_left(topic, since, ROUTE_TIME * polls) {
            return Err(Wait::Producers { left });
        }
    }
    Ok(set_phase(Phase::Stable, "all producers have its new queue list"))
}

/// Returns a listed broker group on which the topic is read-only, if it is writable on another. An interrupted migration
/// leaves a first list so, and Apache's name servers then give producers a part of the list.
fn closed_among_open(topic: &Topic, current: &Layout) -> Option<u32> {
    let listed =
        topic.hosts.iter().filter(|host| current.is_first() && current.list.queues_on(host.list_name()) > 0);
    let copies = listed.filter_map(|host| Some((host.index, host.copy?)));

    let (open, closed): (Vec<_>, Vec<_>) = copies.partition(|(_, copy)| copy.is_writable);
    closed.first().filter(|_| !open.is_empty()).map(|(index, _)| *index)
}

/// Finishes or withdraws a move that was interrupted after `sealed` had sealed it. Each observed seal is written again
/// first, because a failover can still lose one that was never acknowledged.
fn recover(topic: &Topic, sealed: &Host, state: &LayoutState) -> Result<ListChange, Wait> {
    let current = &state.current;
    let next = state.next().expect("a sealed state has a next layout");
    let is_complete = names(current, next).iter().all(|name| topic.host_named(name).is_some());
    if let Some((index, _)) = topic.input.unknown_groups().next().filter(|_| !is_complete) {
        return Err(Wait::Master(index));
    }

    let is_unsealed = |host: &&Host| host.state().is_some_and(|other| other.phase != state.phase);
    let Some(unsealed) = participants(topic, current, next).into_iter().find(is_unsealed) else {
        return Ok(commit(topic, current, next));
    };

    // No queue opens before one participant can no longer seal. The higher revision lets a later plan finish this.
    let withdrawn = Layout { revision: next.revision.saturating_add(1), ..current.clone() };
    let mut writes =
        vec![sealed.write(current, state.phase.clone()), unsealed.write(&withdrawn, Phase::Stable)];
    let others = topic.states().filter(|(host, _)| host.index != unsealed.index);
    writes.extend(others.map(|(host, _)| host.write(&withdrawn, Phase::Stable)));
    Ok(change(topic, ChangeKind::Cancel, writes, "the move of its keys was interrupted, and starts again"))
}

fn advance(topic: &Topic, current: &Layout, next: &Layout) -> Result<ListChange, Wait> {
    if !topic.is_served(current) || !topic.all_name_servers_respond() {
        return Err(Wait::NameServers);
    }

    let participants = participants(topic, current, next);
    let prepared_since = |host: &Host| match &host.state()?.phase {
        Phase::Prepared { next: prepared, since } if prepared == next => Some(*since),
        _ => None,
    };
    let unprepared = participants.iter().filter(|host| prepared_since(host).is_none());
    let phase = Phase::Prepared { next: next.clone(), since: topic.input.now };
    let writes = Vec::from_iter(unprepared.map(|host| host.write(current, phase.clone())));
    if !writes.is_empty() {
        return Ok(change(topic, ChangeKind::Prepare, writes, &describe(current, next, "will move")));
    }

    let since = participants.iter().filter_map(|host| prepared_since(host)).max().unwrap_or(topic.input.now);
    if let Some(left) = time_left(topic, since, preparation_time(topic, current, next)) {
        return Err(Wait::Routes { left });
    }

    let is_unavailable = |host: &&&Host| next.list.queues_on(host.list_name()) > 0 && !host.group.is_writable;
    if let Some(host) = participants.iter().find(is_unavailable) {
        return Err(Wait::Writable(host.index));
    }

    let mut change = commit(topic, current, next);
    if change.closing_queues().next().is_some() {
        change.ignored_readers = check_readers(topic)?;
    }
    Ok(change)
}

/// Consumers must find a queue before its first message. A queue that an earlier move has closed must not open while a
/// producer still has the list from before that move.
fn preparation_time(topic: &Topic, current: &Layout, next: &Layout) -> Duration {
    let opens_queues = next.list.runs().any(|run| run.queues > current.list.queues_on(&run.group));
    if !opens_queues {
        Duration::ZERO
    } else if current.is_first() {
        topic.input.discovery_time
    } else {
        topic.input.discovery_time.max(ROUTE_TIME)
    }
}

/// Returns the readers that a move may leave behind, if all others are nearly current.
fn check_readers(topic: &Topic) -> Result<BTreeSet<ReaderId>, Wait> {
    let late = topic.input.observed.late_readers.get(topic.name).ok_or(Wait::UnknownReaders)?;
    let is_ignored = |reader: &LateReader| {
        reader.offline_for.zip(topic.input.ignore_idle_after).is_some_and(|(offline, limit)| offline >= limit)
    };

    let (ignored, awaited): (Vec<_>, Vec<_>) = late.iter().cloned().partition(is_ignored);
    if !awaited.is_empty() {
        return Err(Wait::Readers(awaited));
    }
    Ok(ignored.into_iter().map(|late| late.reader).collect())
}

/// Seals the move on every participant, and then publishes the next list on all broker groups.
fn commit(topic: &Topic, current: &Layout, next: &Layout) -> ListChange {
    // A seal of queues fails if a message has just arrived. It comes first, so that there is then nothing to withdraw.
    let mut participants = participants(topic, current, next);
    participants.retain(|host| host.copy.is_some());
    participants.sort_by_key(|host| host.state().and_then(LayoutState::queues_to_seal).is_none());
    let seals = Vec::from_iter(
        participants.iter().map(|host| host.write(current, Phase::Sealed { next: next.clone() })),
    );

    let phase = if current.list.moves_whole_queues(&next.list) {
        Phase::Stable
    } else {
        Phase::Settling { since: None }
    };
    let mut hosts = Vec::from_iter(topic.states().map(|(host, _)| host));
    // The routes change with the first write, so the queues that keys move to open first.
    hosts.sort_by_key(|host| {
        next.list.queues_on(host.list_name()) <= current.list.queues_on(host.list_name())
    });
    let publish = |host: &Host| match seals.iter().find(|seal| seal.group == host.index) {
        Some(seal) => ListWrite { expected: seal.state.clone(), ..host.write(next, phase.clone()) },
        None => host.write(next, phase.clone()),
    };

    let writes = seals.iter().cloned().chain(hosts.into_iter().map(publish)).collect();
    ListChange {
        abandons_group: current.list.groups().iter().any(|name| topic.host_named(name).is_none()),
        ..change(topic, ChangeKind::Move, writes, &describe(current, next, "move"))
    }
}

fn names<'a>(current: &'a Layout, next: &'a Layout) -> BTreeSet<&'a str> {
    &current.list.groups() | &next.list.groups()
}

/// A broker group from which the topic was deleted takes part only if it gets keys again.
fn participants<'t, 'a>(topic: &'t Topic<'a>, current: &Layout, next: &Layout) -> Vec<&'t Host<'a>> {
    let is_in = |layout: &Layout, host: &Host| layout.list.queues_on(host.list_name()) > 0;
    topic
        .hosts
        .iter()
        .filter(|host| is_in(next, host) || (host.copy.is_some() && is_in(current, host)))
        .collect()
}

pub(super) fn is_settling(state: &LayoutState) -> bool {
    matches!(state.phase, Phase::Settling { .. })
}

fn time_left(topic: &Topic, since: i64, wait: Duration) -> Option<Duration> {
    let passed = Duration::from_secs(u64::try_from(topic.input.now.saturating_sub(since)).unwrap_or(0));
    Some(wait.saturating_sub(passed)).filter(|left| !left.is_zero())
}

fn describe(current: &Layout, next: &Layout, verb: &str) -> String {
    let length = current.list.length();
    let list = next.list.order_conf();
    if !current.list.moves_whole_queues(&next.list) {
        return format!("all its keys {verb} to the queue list {list}");
    }

    match current.list.positions().zip(next.list.positions()).filter(|(old, new)| old != new).count() {
        0 => format!(
            "none of its keys {verb}: the queue list {list} fits its settings as well as whole queues allow"
        ),
        moved => format!("{moved}/{length} of its keys {verb}, for the queue list {list}"),
    }
}

fn change(topic: &Topic, kind: ChangeKind, writes: Vec<ListWrite>, reason: &str) -> ListChange {
    ListChange {
        topic: topic.name.to_owned(),
        kind,
        writes,
        ignored_readers: BTreeSet::new(),
        abandons_group: false,
        reason: format!("topic {}: {reason}", topic.name),
    }
}
