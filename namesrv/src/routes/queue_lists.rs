//! Serves the fixed queue list of an ordered topic. Every broker group registers it in the topic's attributes, so the
//! route has the whole list as long as one of them is registered.

use std::collections::BTreeMap;

use protocol::bodies::route::{QueueData, TopicRouteData};
use protocol::bodies::topic_config::{TopicConfig, perm};
use queue_list::{Layout, LayoutState, QueueList};

use super::{HostedTopic, Routes};

/// The queue list that applies to a topic, with the names under which its broker groups are registered.
#[derive(Debug, PartialEq, Eq)]
pub struct ServedList {
    /// The revision of the list.
    pub revision: u32,
    /// The queues from which producers choose.
    pub list: QueueList,
}

/// The part of one broker group's [`LayoutState`] that routes need. Ordered like [`Layout`].
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RegisteredList {
    revision: u32,
    pub(super) list: QueueList,
    /// The name of this broker group in the list.
    pub(super) group: String,
    /// For a provisional list, the broker groups of its cluster. One that was down does not have the list yet.
    known_groups: Vec<String>,
}

/// The lists of a registration, by topic.
pub(super) type RegisteredLists<'a> = BTreeMap<&'a str, RegisteredList>;

impl Routes {
    /// Returns the latest list that a broker group has registered for a topic.
    #[must_use]
    pub fn queue_list(&self, topic: &str) -> Option<ServedList> {
        let hosts = self.topics.get(topic)?.iter();
        let registered =
            hosts.clone().filter_map(|(name, hosted)| Some((name.as_str(), hosted.list.as_deref()?)));
        let latest = registered.clone().map(|(_, list)| list).max()?;

        // Another cluster shares the routes during a migration. A list that nobody has asked for must not exclude it.
        let is_foreign = |(name, hosted): (&String, &HostedTopic)| {
            let has_it = hosted.list.as_ref().is_some_and(|own| own.list == latest.list);
            accepts_messages(&hosted.queues) && !has_it && !latest.known_groups.contains(name)
        };
        if latest.revision == Layout::PROVISIONAL && hosts.into_iter().any(is_foreign) {
            return None;
        }

        // If a group and its renamed copy are both registered, the keys stay on the original.
        let mut names = BTreeMap::new();
        for (name, RegisteredList { group, .. }) in registered {
            if name == group || !names.contains_key(group.as_str()) {
                names.insert(group.as_str(), name);
            }
        }
        let list = latest.list.renamed(|group| names.get(group).copied());
        Some(ServedList { revision: latest.revision, list })
    }
}

impl ServedList {
    /// Puts the list into a route, and makes the write queues match it for clients that ignore `orderTopicConf`.
    ///
    /// Those clients would move the keys of a read-only group. It therefore stays writable in the route, and its broker
    /// rejects the sends. If no listed group is writable, the keys have nowhere to go, and the route shows that.
    pub fn apply_to(&self, route: &mut TopicRouteData) {
        route.order_topic_conf = Some(self.list.order_conf());
        route.queue_layout_revision = Some(self.revision);

        for queues in &mut route.queue_datas {
            queues.write_queue_nums = self.list.queues_on(&queues.broker_name) as i32;
        }
        if is_writable(route) {
            let listed = route.queue_datas.iter_mut().filter(|queues| queues.write_queue_nums > 0);
            listed.for_each(|queues| queues.perm |= perm::WRITE);
        }
    }
}

/// Returns whether a route has a writable queue.
pub(super) fn is_writable(route: &TopicRouteData) -> bool {
    route.queue_datas.iter().any(accepts_messages)
}

fn accepts_messages(queues: &QueueData) -> bool {
    queues.write_queue_nums > 0 && perm::is_writeable(queues.perm)
}

/// Parses the lists of a registration. A malformed one counts as missing, so that it cannot keep a broker unregistered.
pub(super) fn read_lists<'a>(topics: impl Iterator<Item = &'a TopicConfig>) -> RegisteredLists<'a> {
    let read = |topic: &'a TopicConfig| {
        let LayoutState { group, current, .. } = LayoutState::read(&topic.attributes).ok()??;
        let known_groups =
            if current.is_provisional() { current.declared.into_keys().collect() } else { Vec::new() };
        Some((
            &*topic.topic_name,
            RegisteredList { revision: current.revision, list: current.list, group, known_groups },
        ))
    };
    topics.filter_map(read).collect()
}
