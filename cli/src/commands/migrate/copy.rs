//! The `copy` stage: creates what one side has and the other lacks, without overwriting anything. Later stages start
//! with the same decision, so they pick up what was created since. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::names::RETRY_PREFIX;
use queue_list::declared::{self, ORDERED, is_gantry_attribute};

use super::held::Held;
use super::snapshot::{Group, Registration, Side, Snapshot, StageOptions, topics_of};
use super::step::{Action, Change, Step, abbreviate_list};
use super::{acl, discovery, ordered, preconditions, remember, unsupported};

pub fn decide(snapshot: &Snapshot, options: &StageOptions) -> Step {
    record_and_copy(snapshot, options).unwrap_or_else(|| {
        let held = Held::find(snapshot, options, Side::Old);
        let topics = if held.is_empty() { "all topics" } else { "all other topics" };
        Step::Done(format!(
            "{}The new cluster has {topics} and all consumer groups.\nNext: gantry migrate join",
            held.describe()
        ))
    })
}

/// Returns the next step of `copy`; `None` when it is complete.
pub fn record_and_copy(snapshot: &Snapshot, options: &StageOptions) -> Option<Step> {
    // An export need not have all topics.
    let unknown_name = ordered::describe_unknown_name(snapshot, options).filter(|_| !snapshot.is_exported());
    unknown_name
        .or_else(|| preconditions::describe_missing_group(snapshot, options))
        .map(Step::Fail)
        .or_else(|| remember::update(snapshot, options))
        .or_else(|| copy_missing(snapshot, options, Side::Old))
}

/// Returns the next step that gives the other side what `from` has; `None` when it has everything.
pub fn copy_missing(snapshot: &Snapshot, options: &StageOptions, from: Side) -> Option<Step> {
    let to = from.other();
    let ordered = ordered::topics(snapshot, options);
    let unsupported = unsupported::topics(snapshot);
    let mut topics = topics_of(snapshot.side(from));
    topics.retain(|name, _| !ordered.contains_key(name) && !unsupported.contains_key(name));
    // Only Gantry's brokers serve MQTT.
    topics.retain(|_, topic| from == Side::Old || !members::is_mqtt_topic(topic));

    // Brokers reject offsets for topics and groups that do not exist yet.
    on_all(snapshot, to, &|target| definitions(snapshot, from, &topics, target))
        .or_else(|| on_all(snapshot, to, &|target| positions(snapshot, from, target, &|_| true)))
        .or_else(|| open(snapshot, options, to, &topics))
}

/// Returns the step that makes these changes on each broker group of a side, if there are any.
pub fn on_all(snapshot: &Snapshot, side: Side, changes: &dyn Fn(&Group) -> Vec<Change>) -> Option<Step> {
    let of_group = |group| changes(group).into_iter().map(move |change| change.on(side, group));
    Step::apply(snapshot.side(side).iter().flat_map(of_group).collect())
}

/// Returns a topic's settings for another cluster. Apache's brokers reject Gantry's attributes, and most of them refer
/// to the broker groups of their own cluster.
pub fn portable(topic: &TopicConfig) -> TopicConfig {
    let mut copy = topic.clone();
    copy.attributes.retain(|key, _| !is_gantry_attribute(key));
    copy
}

fn definitions(
    snapshot: &Snapshot,
    from: Side,
    topics: &BTreeMap<&str, &TopicConfig>,
    target: &Group,
) -> Vec<Change> {
    let is_routed = from == Side::New || snapshot.registration().1 != Registration::Unregistered;
    let lacks = |topic: &str| match from {
        Side::Old => !target.topics.contains_key(topic),
        // The old cluster's layout stays as it is.
        Side::New => !snapshot.old.iter().any(|group| group.topics.contains_key(topic)),
    };
    let topics = topics.iter().filter(|(name, _)| lacks(name)).map(|(name, topic)| {
        // Consumers must discover a queue before its first message. Retry topics are exempt: they are read from the
        // beginning.
        let waits = is_routed && !name.starts_with(RETRY_PREFIX);
        let mut copy = portable(topic);
        if waits {
            copy.perm &= !perm::WRITE;
        }
        if from == Side::Old && declared::ordered(&topic.attributes) == Some(false) {
            copy.attributes.insert(ORDERED.to_owned(), false.to_string());
        }
        Change::Topic(copy)
    });

    let users = if from == Side::Old { acl::missing_users(snapshot, target) } else { Vec::new() };
    topics.chain(missing_groups(snapshot, from, target, &|_| true)).chain(users).collect()
}

/// Returns the selected consumer groups that a broker group lacks.
pub fn missing_groups(
    snapshot: &Snapshot,
    from: Side,
    target: &Group,
    selects: &dyn Fn(&str) -> bool,
) -> Vec<Change> {
    let groups: BTreeMap<_, _> = snapshot.side(from).iter().rev().flat_map(|group| &group.groups).collect();
    let missing = groups.into_iter().filter(|(name, _)| selects(name) && !target.groups.contains_key(*name));
    missing
        .map(|(_, group)| {
            let mut group = Box::new(group.clone());
            group.attributes =
                group.attributes.iter().map(|(key, value)| (format!("+{key}"), value.clone())).collect();
            Change::Group(group)
        })
        .collect()
}

/// Returns the missing offsets and request modes of the selected topics. Offset 0 makes an offline group start at the
/// first message when it reconnects.
pub fn positions(
    snapshot: &Snapshot,
    from: Side,
    target: &Group,
    selects: &dyn Fn(&str) -> bool,
) -> Vec<Change> {
    let is_in_use = from == Side::New || snapshot.registration().1 == Registration::ReadWrite;
    let mut changes = Vec::new();
    let offsets: BTreeMap<_, _> = snapshot.side(from).iter().flat_map(|group| &group.offsets).collect();
    for key in offsets.into_keys() {
        let Some((topic, group)) = key.split_once('@') else { continue };
        let Some(config) = target.topics.get(topic).filter(|_| selects(topic)) else { continue };
        // On a queue that is in use, offset 0 would replay its history.
        if !target.groups.contains_key(group) || (is_in_use && !target.never_written.contains(topic)) {
            continue;
        }
        let lacks = |queue: &i32| !target.offsets.get(key).is_some_and(|known| known.contains_key(queue));
        let queues = (0..config.read_queue_nums).filter(lacks);
        changes.extend(queues.map(|queue| Change::Offset {
            group: group.to_owned(),
            topic: topic.to_owned(),
            queue,
        }));
    }
    // RocketMQ 4 has no request modes.
    if !target.setting("defaultMessageRequestMode").is_empty() {
        let modes = snapshot.side(from).iter().rev().flat_map(|group| &group.modes);
        let mut modes: BTreeMap<_, _> =
            modes.map(|mode| ((&mode.topic, &mode.consumer_group), mode)).collect();
        target.modes.iter().for_each(|mode| _ = modes.remove(&(&mode.topic, &mode.consumer_group)));
        modes.retain(|(topic, group), _| {
            selects(topic) && target.topics.contains_key(*topic) && target.groups.contains_key(*group)
        });
        changes.extend(modes.into_values().cloned().map(Change::Mode));
    }
    changes
}

/// Makes topics that were created read-only writable, once consumers have discovered them.
fn open(
    snapshot: &Snapshot,
    options: &StageOptions,
    to: Side,
    topics: &BTreeMap<&str, &TopicConfig>,
) -> Option<Step> {
    let is_wanted = |topic: &str| topics.get(topic).is_some_and(|topic| perm::is_writeable(topic.perm));
    // With messages, a topic is read-only because of an administrator or an earlier move. Only the user may undo that.
    let is_released = |topic: &str| options.unordered.contains(topic) && !snapshot.accepts_writes(to, topic);
    let actions = set_writable(snapshot, to, true, |group, topic| {
        is_wanted(topic) && (group.never_written.contains(topic) || is_released(topic))
    });

    let names = BTreeSet::from_iter(actions.iter().map(|action| action.change.subject().1.to_owned()));
    let step = Step::apply(actions)?;
    if to == Side::New && snapshot.registration().1 == Registration::Unregistered {
        return Some(step);
    }

    let what = format!("consumers find the new queues of {}", abbreviate_list(&names));
    let missing = discovery::missing_consumer(snapshot, options, to, &|topic| names.contains(topic))
        .or_else(|| discovery::unknown_consumer(snapshot, options));
    Some(missing.map_or_else(|| Step::after(options.route_time, &what, step), Step::Wait))
}

/// Returns the actions that make the selected topics of a side writable, or read-only.
pub fn set_writable(
    snapshot: &Snapshot,
    side: Side,
    writable: bool,
    selects: impl Fn(&Group, &str) -> bool,
) -> Vec<Action> {
    let all =
        snapshot.side(side).iter().flat_map(|group| group.topics.values().map(move |topic| (group, topic)));
    all.filter(|(group, topic)| {
        perm::is_writeable(topic.perm) != writable && selects(group, &topic.topic_name)
    })
    .map(|(group, topic)| Change::permission(topic, topic.perm ^ perm::WRITE).on(side, group))
    .collect()
}
