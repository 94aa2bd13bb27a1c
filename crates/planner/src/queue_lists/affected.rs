//! Names the topics that a change of broker groups affects. The status lists them, so that `gantry plan` needs no access
//! to the brokers.

use std::collections::BTreeSet;

use manifest::cluster::ClusterStatus;
use manifest::cluster::status::{MAX_LISTED_TOPICS, TopicGroups, TopicsStatus};
use manifest::documents::{Document, MessageType, PlacementType, Spec};
use queue_list::declared::SPREAD_ALWAYS;

use super::Input;
use crate::observed::GroupState;

impl Input<'_> {
    /// Returns the topics for the status, without their moves. `None` unless every master has responded.
    pub(crate) fn summary(&self) -> Option<TopicsStatus> {
        if self.unknown_groups().next().is_some() {
            return None;
        }

        let mut status = TopicsStatus::default();
        for topic in self.topics() {
            let entry = |groups: &BTreeSet<u32>| TopicGroups {
                topic: topic.name.to_owned(),
                groups: groups.iter().map(|index| index.cast_signed()).collect(),
                spread: false,
            };
            status.placed.extend(topic.placement().map(entry));

            if let Some(layout) = topic.newest().filter(|layout| !layout.is_provisional()) {
                let hosts = layout.list.groups().into_iter().filter_map(|name| topic.host_named(name));
                let spread = topic.spread() == Some(SPREAD_ALWAYS);
                status.ordered.push(TopicGroups { spread, ..entry(&hosts.map(|host| host.index).collect()) });
            }
        }

        let omitted = truncate(&mut status.ordered) + truncate(&mut status.placed);
        Some(TopicsStatus { omitted: i32::try_from(omitted).unwrap_or(i32::MAX), ..status })
    }
}

fn truncate<T>(entries: &mut Vec<T>) -> usize {
    entries.drain(entries.len().min(MAX_LISTED_TOPICS)..).count()
}

/// Returns the topics that a cluster with this status would have, if it was created with these documents.
pub fn of_documents(documents: &[Document], cluster: &ClusterStatus) -> TopicsStatus {
    let mut status = TopicsStatus::default();
    for document in documents {
        let Spec::Topic(spec) = &document.spec else { continue };
        let is_placed = spec.placement.kind == PlacementType::Groups;
        let groups = if is_placed { spec.placement.groups.clone() } else { Vec::from_iter(staying(cluster)) };
        let entry = TopicGroups { topic: document.entity().name, groups, spread: false };

        if spec.ordered.unwrap_or(matches!(spec.message_type, MessageType::Fifo | MessageType::Lite)) {
            status.ordered.push(TopicGroups { spread: spec.placement.spread, ..entry.clone() });
        }
        status.placed.extend(is_placed.then_some(entry));
    }
    status
}

/// Says what happens to `topics` when the broker groups change from one status to the other. Obstacles come first.
pub fn describe(topics: &TopicsStatus, before: &ClusterStatus, after: &ClusterStatus) -> Vec<String> {
    let remaining = staying(after);
    let added = &remaining - &staying(before);
    let removed = &staying(before) - &remaining;
    if added.is_empty() && removed.is_empty() {
        return Vec::new();
    }

    let is_on =
        |entry: &TopicGroups, groups: &BTreeSet<i32>| entry.groups.iter().any(|index| groups.contains(index));
    let is_placed = |entry: &TopicGroups| topics.placed.iter().any(|placed| placed.topic == entry.topic);
    let select = |entries: &[TopicGroups], is_wanted: &dyn Fn(&TopicGroups) -> bool| {
        Vec::from_iter(entries.iter().filter(|entry| is_wanted(entry)).map(|entry| entry.topic.clone()))
    };
    let grows = !added.is_empty();

    let effects = [
        (
            "placed topics with no other broker group block the drain until their placement changes",
            select(&topics.placed, &|entry| is_on(entry, &removed) && !is_on(entry, &remaining)),
        ),
        (
            "the keys of ordered topics move first, and each moving key pauses briefly",
            select(&topics.ordered, &|entry| is_on(entry, &removed)),
        ),
        (
            "placed topics lose a broker group",
            select(&topics.placed, &|entry| is_on(entry, &removed) && is_on(entry, &remaining)),
        ),
        ("placed topics gain a broker group", select(&topics.placed, &|entry| is_on(entry, &added))),
        (
            "ordered topics are spread over the new broker groups, and each moving key pauses briefly",
            select(&topics.ordered, &|entry| grows && entry.spread && !is_placed(entry)),
        ),
        (
            "ordered topics keep their queues until you run gantry topic spread",
            select(&topics.ordered, &|entry| {
                grows && !entry.spread && !is_placed(entry) && !is_on(entry, &removed)
            }),
        ),
        (
            "placed topics get no write queues on the new broker groups",
            select(&topics.placed, &|entry| grows && !is_on(entry, &added)),
        ),
    ];

    let named = effects.into_iter().filter(|(_, names)| !names.is_empty());
    let more = (topics.omitted > 0)
        .then(|| format!("{} more topics may be affected, which the status omits", topics.omitted));
    named.map(|(effect, names)| format!("{effect}: {}", names.join(", "))).chain(more).collect()
}

/// Returns whether broker groups are added or removed.
pub fn groups_change(before: &ClusterStatus, after: &ClusterStatus) -> bool {
    staying(before) != staying(after)
}

fn staying(status: &ClusterStatus) -> BTreeSet<i32> {
    let groups = status.brokers.group_statuses.iter();
    groups
        .filter(|group| matches!(group.state, GroupState::Joining | GroupState::Active))
        .map(|group| group.index)
        .collect()
}
