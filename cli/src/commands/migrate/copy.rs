//! The `copy` stage: creates what one side has and the other lacks, without overwriting anything. Later stages start
//! with the same decision, so they pick up what was created since. No I/O.

use std::collections::BTreeMap;

use layout::declared::{ORDERED, is_gantry_attribute};
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::names::RETRY_PREFIX;

use super::snapshot::{Group, Registration, Side, Snapshot, StageOptions};
use super::step::{Action, Change, Step, abbreviate_list};
use super::{acl, check, join, ordered};

pub fn decide(snapshot: &Snapshot, options: &StageOptions) -> Step {
    copy_missing(snapshot, options, Side::Old).unwrap_or_else(|| {
        let left = stranded(snapshot, options, Side::Old);
        let but = if left.is_empty() {
            String::new()
        } else {
            format!(", except {} (gantry migrate check says why)", abbreviate_list(left))
        };
        Step::Done(format!(
            "The new cluster has all topics and consumer groups{but}.\nNext: gantry migrate join"
        ))
    })
}

/// Returns the next step that gives the other side what `from` has; `None` when it has everything.
pub fn copy_missing(snapshot: &Snapshot, options: &StageOptions, from: Side) -> Option<Step> {
    let (ordered, unsupported) = (ordered::topics(snapshot, options), check::unsupported_topics(snapshot));
    let mut topics = topics_of(snapshot.side(from));
    topics.retain(|name, _| !ordered.contains_key(name) && !unsupported.contains_key(name));
    // Only Gantry's brokers serve MQTT.
    topics.retain(|_, topic| from == Side::Old || !members::is_mqtt_topic(topic));
    create(snapshot, from, &topics).or_else(|| open(snapshot, options, from.other(), &topics))
}

/// Returns the topics that would have no writable queue if `from` became read-only.
pub fn stranded<'a>(snapshot: &'a Snapshot, options: &StageOptions, from: Side) -> Vec<&'a str> {
    let only_there =
        |topic: &&str| snapshot.accepts_writes(from, topic) && !snapshot.accepts_writes(from.other(), topic);
    topics_of(snapshot.side(from))
        .into_keys()
        .filter(only_there)
        .filter(|topic| !options.abandoned.contains(*topic))
        .collect()
}

/// Returns the topics of these groups; where they differ, a writable one with the most queues.
pub fn topics_of(groups: &[Group]) -> BTreeMap<&str, &TopicConfig> {
    let mut all: Vec<&TopicConfig> = groups.iter().flat_map(|group| group.topics.values()).collect();
    all.sort_by_key(|topic| (perm::is_writeable(topic.perm), topic.write_queue_nums));
    all.into_iter().map(|topic| (topic.topic_name.as_str(), topic)).collect()
}

/// Returns the next step that creates all consumer groups, users and these topics on the other side.
pub fn create(snapshot: &Snapshot, from: Side, topics: &BTreeMap<&str, &TopicConfig>) -> Option<Step> {
    let to = from.other();
    let on_all = |changes: &dyn Fn(&Group) -> Vec<Change>| {
        let of_group = |group| changes(group).into_iter().map(move |change| change.on(to, group));
        Step::apply(snapshot.side(to).iter().flat_map(of_group).collect())
    };
    // Brokers reject offsets for topics and groups that do not exist yet.
    on_all(&|target| definitions(snapshot, from, topics, target))
        .or_else(|| on_all(&|target| positions(snapshot, from, target)))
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
        let perm = if waits { topic.perm & !perm::WRITE } else { topic.perm };
        // Apache's brokers reject these attributes, and all but one refer to the broker groups of their own cluster.
        let mut attributes = topic.attributes.clone();
        attributes.retain(|key, _| !is_gantry_attribute(key) || (key == ORDERED && from == Side::Old));
        Change::Topic(TopicConfig { perm, attributes, ..(*topic).clone() })
    });
    let groups: BTreeMap<_, _> = snapshot.side(from).iter().rev().flat_map(|group| &group.groups).collect();
    let groups =
        groups.into_iter().filter(|(name, _)| !target.groups.contains_key(*name)).map(|(_, group)| {
            let mut group = Box::new(group.clone());
            group.attributes =
                group.attributes.iter().map(|(key, value)| (format!("+{key}"), value.clone())).collect();
            Change::Group(group)
        });
    let users = if from == Side::Old { acl::missing_users(snapshot, target) } else { Vec::new() };
    topics.chain(groups).chain(users).collect()
}

/// Returns the missing offsets and request modes. Offset 0 makes an offline group start at the first message when it
/// reconnects.
fn positions(snapshot: &Snapshot, from: Side, target: &Group) -> Vec<Change> {
    let is_in_use = from == Side::New || snapshot.registration().1 == Registration::ReadWrite;
    let mut changes = Vec::new();
    let offsets: BTreeMap<_, _> = snapshot.side(from).iter().flat_map(|group| &group.offsets).collect();
    for key in offsets.into_keys() {
        let Some((topic, group)) = key.split_once('@') else { continue };
        let Some(config) = target.topics.get(topic) else { continue };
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
            target.topics.contains_key(*topic) && target.groups.contains_key(*group)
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
    let actions = set_writable(snapshot, to, true, |group, topic| {
        group.never_written.contains(topic) && is_wanted(topic)
    });
    let what = format!(
        "consumers find the new queues of {}",
        abbreviate_list(actions.iter().map(|action| action.change.subject().1))
    );
    let step = Step::apply(actions)?;
    if to == Side::New && snapshot.registration().1 == Registration::Unregistered {
        return Some(step);
    }
    Some(
        join::missing_consumer(snapshot, options, to)
            .map_or_else(|| Step::after(options.route_time, &what, step), Step::Wait),
    )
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
