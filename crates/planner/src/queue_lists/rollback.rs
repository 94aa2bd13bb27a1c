//! Finds the topics whose keys would move, unprotected, if producers no longer got the fixed queue list.

use std::collections::BTreeSet;

use layout::{Phase, QueueList};

use super::Input;
use super::topic::{Host, Topic};
use crate::observed::GroupState;

/// What to assume about a broker group that does not respond, and that a topic's list omits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SilentGroup {
    HasQueues,
    HasNoQueues,
}

impl Input<'_> {
    /// Returns the topics of the responding masters for which a version without queue lists would route keys to other queues.
    pub(crate) fn topics_that_depend_on_list(&self, silent: SilentGroup) -> BTreeSet<String> {
        let dependent = self.topics().filter(|topic| depends_on_list(topic, silent));
        dependent.map(|topic| topic.name.to_owned()).collect()
    }

    /// Returns whether every broker group that has had messages has reported its topics.
    pub(crate) fn sees_every_master(&self) -> bool {
        let mut joined = self.groups.iter().filter(|(_, group)| group.state != GroupState::Joining);
        joined.all(|(index, _)| self.master(*index).is_some())
    }

    /// Returns whether the masters were asked for their topics, and none has responded.
    pub(crate) fn sees_no_master(&self) -> bool {
        !self.groups.is_empty() && self.groups.keys().all(|index| self.is_unknown(*index))
    }
}

fn depends_on_list(topic: &Topic, silent: SilentGroup) -> bool {
    let Some(current) = topic.newest() else { return false };
    let is_moving = topic.states().any(|(_, state)| state.phase != Phase::Stable);

    // A read-only topic is judged by the queues that it will have when it is writable again.
    let is_read_only = topic.hosts.iter().all(|host| host.writable_queues() == 0);
    let queues_of = |host: &Host| {
        if is_read_only { host.copy.map_or(0, |copy| copy.write_queues) } else { host.writable_queues() }
    };
    let known = topic.hosts.iter().filter(|host| host.group.has_producers);
    let known = known.map(|host| (host.list_name(), queues_of(host)));

    let least = u32::from(silent == SilentGroup::HasQueues);
    let unknown = topic.input.unknown_groups();
    let unknown = unknown.map(|(_, group)| (&*group.name, current.list.queues_on(&group.name).max(least)));
    let mut groups = Vec::from_iter(known.chain(unknown));
    groups.sort_unstable();

    let is_ordinary =
        QueueList::of_groups(groups).is_none_or(|list| list.positions().eq(current.list.positions()));
    is_moving || !is_ordinary
}
