//! Decides whether topics keep a broker group from joining, leaving or restarting. Each would change the queues of a
//! topic that has no list yet.

use super::topic::Topic;
use super::{Input, moves, target};
use crate::observed::GroupState;

/// Why a broker group must stay as it is.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hold {
    /// The placement of this topic names no other active broker group.
    Placement(String),
    /// The queue list of this topic must be stored or changed first.
    QueueList(String),
    /// Its master has not reported its topics.
    Unknown,
}

impl Input<'_> {
    /// Returns why a joining broker group cannot accept messages yet.
    pub fn hold_on_joining(&self, index: u32) -> Option<Hold> {
        if self.is_unknown(index) {
            return Some(Hold::Unknown);
        }

        let lacks_list = |topic: &Topic| match (topic.newest(), topic.host(index).and_then(|host| host.copy))
        {
            (Some(_), copy) => copy.is_some_and(|copy| copy.state.is_none()),
            (None, _) => target::first(topic).is_some(),
        };
        let is_changeable = |topic: &Topic| topic.copies().all(|copy| copy.obstacle.is_none());
        let topic =
            self.topics().find(|topic| topic.needs_list() && is_changeable(topic) && lacks_list(topic))?;
        Some(Hold::QueueList(topic.name.to_owned()))
    }

    /// Returns why a draining broker group must still accept messages.
    pub fn hold_on_leaving(&self, index: u32) -> Option<Hold> {
        if self.is_unknown(index) {
            return Some(Hold::Unknown);
        }
        self.topics().filter_map(|topic| self.hold_by(&topic, index)).min()
    }

    /// Returns a topic whose first list must be stored before a member restarts. One that waits for a member holds nothing
    /// back, because a restart may be what that member needs.
    pub(crate) fn hold_on_restart(&self) -> Option<&str> {
        let is_due =
            |topic: &Topic| moves::decide(topic).is_some_and(|decision| decision.stores_current_list());
        self.topics().filter(|topic| topic.newest().is_none()).find(is_due).map(|topic| topic.name)
    }

    fn hold_by(&self, topic: &Topic, index: u32) -> Option<Hold> {
        let host = topic.host(index)?;
        let copy = host.copy?;

        let is_active =
            |other: &u32| self.groups.get(other).is_some_and(|group| group.state == GroupState::Active);
        if copy
            .placement
            .as_ref()
            .is_some_and(|groups| groups.contains(&index) && !groups.iter().any(is_active))
        {
            return Some(Hold::Placement(topic.name.to_owned()));
        }

        let has_keys = match &copy.state {
            Some(state) => state.needed_queues() > 0,
            None => host.group.has_producers && host.writable_queues() > 0,
        };
        (has_keys && topic.needs_list()).then(|| Hold::QueueList(topic.name.to_owned()))
    }
}
