//! Decides which queue list a topic should have, from its settings and the states of the broker groups.

use std::collections::BTreeMap;

use queue_list::declared::{REBUILD_PREFIX, SPREAD_ALWAYS};
use queue_list::{Layout, MAX_GO_ENTRIES, QueueList};

use super::topic::{Host, Topic};
use crate::observed::GroupState;

/// Returns the list that producers build today, or `None` if they have no queue.
pub(super) fn first(topic: &Topic) -> Option<Layout> {
    let hosts = topic.hosts.iter().filter(|host| host.group.has_producers);
    let layout =
        Layout::first(hosts.map(|host| (host.list_name().to_owned(), host.writable_queues())).collect())?;
    Some(Layout {
        revision: if topic.is_ordered() { Layout::FIRST } else { Layout::PROVISIONAL },
        placement: topic.placement().cloned(),
        spread: topic.spread().map(str::to_owned),
        ..layout
    })
}

/// Returns the next layout, or `None` if the current one can stay. Every master must have responded.
pub(super) fn next(topic: &Topic, current: &Layout) -> Option<Layout> {
    let active = Vec::from_iter(topic.hosts.iter().filter(|host| host.group.state == GroupState::Active));
    let declared = Vec::from_iter(active.iter().map(|host| (host.list_name(), declared_queues(topic, host))));
    let has_queues = declared.iter().any(|(_, queues)| *queues > 0);

    let list = if has_queues {
        let list = decide_list(topic, current, &declared)?;
        if list == current.list || suits_go(&list) {
            list
        } else {
            QueueList::of_groups(declared.iter().copied()).filter(suits_go).unwrap_or(list)
        }
    } else if topic.placement().is_none() && !active.is_empty() {
        // The topic was only on broker groups that are leaving.
        current.list.confined_to(&Vec::from_iter(active.iter().map(|host| host.list_name())))
    } else {
        return None;
    };

    let placement = topic.placement().cloned();
    let spread = due_spread(topic, current).map(str::to_owned);
    let has_new_count =
        declared.iter().any(|(group, queues)| is_new_count(current.declared.get(*group), *queues));
    if list == current.list && placement == current.placement && spread == current.spread && !has_new_count {
        return None;
    }

    // A new broker group gets the topic a moment after it has joined. That must not look like added queues.
    let mut recorded = BTreeMap::new();
    for (group, queues) in declared {
        let queues = if has_queues { queues } else { list.queues_on(group) };
        if queues > 0 || current.declared.contains_key(group) {
            recorded.insert(group.to_owned(), queues);
        }
    }
    Some(Layout { revision: current.next_revision()?, list, declared: recorded, placement, spread })
}

fn decide_list(topic: &Topic, current: &Layout, declared: &[(&str, u32)]) -> Option<QueueList> {
    let groups = Vec::from_iter(declared.iter().filter(|(_, queues)| *queues > 0).map(|(group, _)| *group));
    let changed =
        declared.iter().filter(|(group, queues)| is_new_count(current.declared.get(*group), *queues));
    let former_counts = Vec::from_iter(changed.map(|(group, _)| current.declared[*group]));

    let request = due_spread(topic, current).filter(|request| current.spread.as_deref() != Some(request));
    let is_rebuild = request.is_some_and(|request| request.starts_with(REBUILD_PREFIX));
    let is_placed = topic.placement().is_some() || current.placement.is_some();
    let has_other_groups = current.list.groups().iter().any(|group| !groups.contains(group));

    // A placement can replace all broker groups, so that none has a former count.
    let is_known_count =
        |queues: &u32| *queues == 0 || current.declared.values().any(|former| former == queues);
    let is_resized = is_placed && !declared.iter().all(|(_, queues)| is_known_count(queues));

    if is_rebuild || is_resized || former_counts.iter().any(|queues| *queues > 0) {
        QueueList::of_groups(declared.iter().copied())
    } else if request.is_some() || is_placed || topic.spread() == Some(SPREAD_ALWAYS) {
        Some(current.list.spread_over(&groups))
    } else if has_other_groups || former_counts.is_empty() {
        Some(current.list.confined_to(&groups))
    } else {
        // An administrator has created the topic on one more broker group.
        QueueList::of_groups(declared.iter().copied())
    }
}

/// Returns whether Go producers would follow a list. Otherwise they could move any key, also one whose queue has not paused.
fn suits_go(list: &QueueList) -> bool {
    list.runs().count() <= MAX_GO_ENTRIES
}

/// A request that follows a scale-out is meant to include the broker groups that are still joining.
fn due_spread<'a>(topic: &Topic<'a>, current: &'a Layout) -> Option<&'a str> {
    let is_joining = topic.input.groups.values().any(|group| group.state == GroupState::Joining);
    if is_joining { current.spread.as_deref() } else { topic.spread() }
}

fn is_new_count(former: Option<&u32>, queues: u32) -> bool {
    queues > 0 && former.is_some_and(|former| *former != queues)
}

/// Returns the write queues in a broker group's settings. A topic that is read-only everywhere keeps them.
fn declared_queues(topic: &Topic, host: &Host) -> u32 {
    let Some(copy) = host.copy else { return 0 };
    let is_placed = copy.placement.as_ref().is_none_or(|groups| groups.contains(&host.index));
    let is_read_only = !topic.copies().any(|copy| copy.is_writable && copy.write_queues > 0);
    if is_placed && (copy.is_writable || is_read_only) { copy.write_queues } else { 0 }
}
