//! Finds the topics whose keys would move, unprotected, if producers no longer got the fixed queue list.

use std::collections::BTreeSet;

use layout::{Phase, QueueList};

use super::Input;
use super::topic::Topic;
use crate::observed::GroupState;

impl Input<'_> {
    /// Returns the topics for which a version without queue lists would route keys to other queues.
    ///
    /// The `recorded` ones stay until every master has responded, because only a silent master may have them.
    pub(crate) fn topics_that_depend_on_list(&self, recorded: &[String]) -> BTreeSet<String> {
        let observed = self.topics().filter(depends_on_list);
        let mut topics: BTreeSet<String> = observed.map(|topic| topic.name.to_owned()).collect();

        let mut joined = self.groups.iter().filter(|(_, group)| group.state != GroupState::Joining);
        if joined.any(|(index, _)| self.master(*index).is_none()) {
            topics.extend(recorded.iter().cloned());
        }
        topics
    }

    /// Returns whether the masters were asked for their topics, and none has responded.
    pub(crate) fn sees_no_master(&self) -> bool {
        !self.groups.is_empty() && self.groups.keys().all(|index| self.is_unknown(*index))
    }
}

fn depends_on_list(topic: &Topic) -> bool {
    let Some(current) = topic.newest() else { return false };
    let is_moving = topic.states().any(|(_, state)| state.phase != Phase::Stable);

    let known = topic.hosts.iter().filter(|host| host.group.has_producers);
    let known = known.map(|host| (host.list_name(), host.writable_queues()));
    // A broker group that does not respond and is not in the list may have queues, which would move keys.
    let unknown = topic.input.unknown_groups();
    let unknown = unknown.map(|(_, group)| (&*group.name, current.list.queues_on(&group.name).max(1)));
    let mut groups = Vec::from_iter(known.chain(unknown));
    groups.sort_unstable();

    let is_ordinary =
        QueueList::of_groups(groups).is_none_or(|list| list.positions().eq(current.list.positions()));
    is_moving || !is_ordinary
}
