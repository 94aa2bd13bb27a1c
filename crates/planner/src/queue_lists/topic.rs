//! One topic on all broker groups.

use std::collections::BTreeSet;

use queue_list::{Layout, LayoutState, Phase};

use super::{BrokerGroup, Input, ListWrite};
use crate::observed::{GroupState, MasterTopics, NameServerLists, Observation, TopicCopy};

pub(super) struct Topic<'a> {
    pub(super) name: &'a str,
    pub(super) input: &'a Input<'a>,
    /// The broker groups whose master has responded, in the order of their names, which is that of a route.
    pub(super) hosts: Vec<Host<'a>>,
}

/// A broker group with its copy of the topic, if it has one.
pub(super) struct Host<'a> {
    pub(super) index: u32,
    pub(super) group: &'a BrokerGroup,
    pub(super) copy: Option<&'a TopicCopy>,
    /// Its name in the topic's lists, as long as it stores none.
    name: &'a str,
}

impl Input<'_> {
    pub(super) fn topics(&self) -> impl Iterator<Item = Topic<'_>> {
        let masters = self.groups.keys().filter_map(|index| self.master(*index));
        let names: BTreeSet<&String> = masters.flat_map(|master| master.topics.keys()).collect();
        names.into_iter().map(|name| self.topic(name))
    }

    pub(super) fn master(&self, index: u32) -> Option<&MasterTopics> {
        self.observed.masters.get(&index)?.known()
    }

    /// Returns whether a master may have topics that were not observed.
    pub(super) fn is_unknown(&self, index: u32) -> bool {
        !self.observed.masters.is_empty() && self.master(index).is_none()
    }

    /// Returns the broker groups that have had messages and whose master has not responded.
    pub(super) fn unknown_groups(&self) -> impl Iterator<Item = (u32, &BrokerGroup)> {
        let all = self.groups.iter().map(|(index, group)| (*index, group));
        all.filter(|(index, group)| group.state != GroupState::Joining && self.is_unknown(*index))
    }

    pub(super) fn topic<'a>(&'a self, name: &'a str) -> Topic<'a> {
        let host = |(index, group): (&u32, &'a BrokerGroup)| {
            let master = self.master(*index)?;
            // A joining group copies the settings of the others, so its own may be outdated.
            let copy = master
                .topics
                .get(name)
                .filter(|copy| group.state != GroupState::Joining || !copy.declines_list);
            Some(Host { index: *index, group, copy, name: &group.name })
        };

        let mut hosts = Vec::from_iter(self.groups.iter().filter_map(host));
        hosts.sort_by_key(|host| &host.group.name);
        let mut topic = Topic { name, input: self, hosts };

        let unclaimed = topic.unclaimed_names();
        for host in &mut topic.hosts {
            let has_index =
                |name: &&&str| name.rsplit('-').next().and_then(|end| end.parse().ok()) == Some(host.index);
            host.name = unclaimed.iter().find(has_index).unwrap_or(&host.name);
        }
        topic
    }
}

impl<'a> Topic<'a> {
    /// Returns the copies whose settings count.
    pub(super) fn copies(&self) -> impl Iterator<Item = &'a TopicCopy> {
        self.hosts.iter().filter(|host| host.group.state != GroupState::Joining).filter_map(|host| host.copy)
    }

    pub(super) fn states(&self) -> impl Iterator<Item = (&Host<'a>, &'a LayoutState)> {
        self.hosts.iter().filter_map(|host| Some((host, host.state()?)))
    }

    pub(super) fn newest(&self) -> Option<&'a Layout> {
        self.states().map(|(_, state)| &state.current).max()
    }

    /// Returns the names in the list that no broker group stores as its own. A copy of the cluster can have other broker
    /// names, and each group's archive can end before or after the list was stored.
    fn unclaimed_names(&self) -> BTreeSet<&'a str> {
        let mut names = self.newest().map(|layout| layout.list.groups()).unwrap_or_default();
        names.retain(|name| !self.states().any(|(_, state)| state.group == *name));
        names
    }

    pub(super) fn host(&self, index: u32) -> Option<&Host<'a>> {
        self.hosts.iter().find(|host| host.index == index)
    }

    /// Returns the broker group that a list names, if it has the topic.
    pub(super) fn host_named(&self, name: &str) -> Option<&Host<'a>> {
        self.hosts.iter().find(|host| host.copy.is_some() && host.list_name() == name)
    }

    /// The copies differ only while a change is being applied.
    pub(super) fn placement(&self) -> Option<&'a BTreeSet<u32>> {
        self.copies().filter_map(|copy| copy.placement.as_ref()).max()
    }

    pub(super) fn spread(&self) -> Option<&'a str> {
        self.copies().filter_map(|copy| copy.spread.as_deref()).max()
    }

    /// Returns whether the topic is or may be ordered, and producers would get its list.
    pub(super) fn needs_list(&self) -> bool {
        (self.is_ordered() || self.awaits_consumers()) && self.reason_against_list().is_none()
    }

    /// Returns whether its settings or its clients show that the order matters.
    pub(super) fn is_ordered(&self) -> bool {
        let has_orderly_consumer =
            || self.masters().any(|master| master.consumed_orderly.contains(self.name));
        self.copies().any(|copy| copy.needs_list) || (self.input.infers_order && has_orderly_consumer())
    }

    /// Returns whether a first consumer may still show that. A producer's queue selector leaves no trace, and that consumer
    /// reads from the first message.
    fn awaits_consumers(&self) -> bool {
        self.input.infers_order
            && self.masters().any(|master| master.awaiting_consumers.contains(self.name))
            && !self.masters().any(|master| master.consumed.contains(self.name))
    }

    /// Returns whether it has a provisional list that no consumer needs. Any master may be the only one to know better.
    pub(super) fn has_needless_list(&self) -> bool {
        self.newest().is_some_and(Layout::is_provisional)
            && !self.needs_list()
            && self.input.unknown_groups().next().is_none()
            && !self.masters().any(|master| master.omits_consumers)
    }

    fn masters(&self) -> impl Iterator<Item = &MasterTopics> {
        self.hosts.iter().filter_map(|host| self.input.master(host.index))
    }

    pub(super) fn reason_against_list(&self) -> Option<&'static str> {
        let name_servers = &self.input.observed.name_servers;
        let is_unsupported = |lists: &Observation<_>| lists.known() == Some(&NameServerLists::Unsupported);

        if self.copies().any(|copy| copy.declines_list) {
            Some("it is declared as not ordered")
        } else if self.is_overridden() {
            Some("its order configuration on the name servers takes precedence")
        } else if !name_servers.is_empty() && name_servers.iter().all(is_unsupported) {
            Some("the version of the name servers does not support it")
        } else {
            None
        }
    }

    fn is_overridden(&self) -> bool {
        self.name_servers().any(|lists| {
            matches!(lists, NameServerLists::Served { overridden, .. } if overridden.contains(self.name))
        })
    }

    /// Returns whether a name server has responded, and all that have route producers by this layout.
    pub(super) fn is_served(&self, layout: &Layout) -> bool {
        let serves = |lists: &NameServerLists| matches!(lists, NameServerLists::Served { revisions, .. } if revisions.get(self.name) == Some(&layout.revision));
        self.name_servers().next().is_some() && self.name_servers().all(serves)
    }

    pub(super) fn all_name_servers_respond(&self) -> bool {
        self.name_servers().count() == self.input.observed.name_servers.len()
    }

    pub(super) fn name_servers(&self) -> impl Iterator<Item = &NameServerLists> {
        self.input.observed.name_servers.iter().filter_map(Observation::known)
    }
}

impl<'a> Host<'a> {
    pub(super) fn state(&self) -> Option<&'a LayoutState> {
        self.copy?.state.as_ref()
    }

    /// Returns the name of the broker group in the topic's lists.
    pub(super) fn list_name(&self) -> &'a str {
        self.state().map_or(self.name, |state| &state.group)
    }

    /// Returns how many queues it would have in the route of an ordinary topic.
    pub(super) fn writable_queues(&self) -> u32 {
        self.copy.filter(|copy| copy.is_writable).map_or(0, |copy| copy.write_queues)
    }

    /// Returns the write that replaces the observed state.
    pub(super) fn write(&self, current: &Layout, phase: Phase) -> ListWrite {
        ListWrite {
            group: self.index,
            expected: self.state().cloned(),
            state: Some(LayoutState { group: self.list_name().to_owned(), current: current.clone(), phase }),
            creates: self.copy.is_none(),
        }
    }
}
