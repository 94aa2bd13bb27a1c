//! The `copy` stage: creates what one side has and the other lacks, without overwriting anything. Later stages start
//! with the same decision, so they pick up what was created since. No I/O.

use std::collections::BTreeMap;

use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::names::RETRY_PREFIX;

use super::facts::{Choices, Facts, Group, Membership, Side};
use super::step::{Action, Change, Step, some_of};
use super::{check, join, ordered, rights};

pub fn decide(facts: &Facts, choices: &Choices) -> Step {
    catch_up(facts, choices, Side::Old).unwrap_or_else(|| {
        let left = stranded(facts, choices, Side::Old);
        let but = match left.is_empty() {
            true => String::new(),
            false => format!(", except {} (gantry migrate check says why)", some_of(left)),
        };
        Step::Done(format!(
            "The new cluster has all topics and consumer groups{but}.\nNext: gantry migrate join"
        ))
    })
}

/// Returns the next step that gives the other side what `from` has; `None` when it has everything.
pub fn catch_up(facts: &Facts, choices: &Choices, from: Side) -> Option<Step> {
    let (ordered, unsupported) = (ordered::topics(facts, choices), check::unsupported_topics(facts));
    let mut topics = topics_of(facts.side(from));
    topics.retain(|name, _| !ordered.contains_key(name) && !unsupported.contains_key(name));
    create(facts, from, &topics).or_else(|| open(facts, choices, from.other(), &topics))
}

/// Returns the topics whose producers would have nowhere to send if `from` took no more messages.
pub fn stranded<'a>(facts: &'a Facts, choices: &Choices, from: Side) -> Vec<&'a str> {
    let only_there = |topic: &&str| facts.is_open(from, topic) && !facts.is_open(from.other(), topic);
    topics_of(facts.side(from))
        .into_keys()
        .filter(only_there)
        .filter(|topic| !choices.abandoned.contains(*topic))
        .collect()
}

/// Returns the topics of these groups; where they differ, a writable one with the most queues.
pub fn topics_of(groups: &[Group]) -> BTreeMap<&str, &TopicConfig> {
    let mut all: Vec<&TopicConfig> = groups.iter().flat_map(|group| group.topics.values()).collect();
    all.sort_by_key(|topic| (perm::is_writeable(topic.perm), topic.write_queue_nums));
    all.into_iter().map(|topic| (topic.topic_name.as_str(), topic)).collect()
}

/// Returns the next step that creates all consumer groups, users and these topics on the other side.
pub fn create(facts: &Facts, from: Side, topics: &BTreeMap<&str, &TopicConfig>) -> Option<Step> {
    let to = from.other();
    let on_all = |changes: &dyn Fn(&Group) -> Vec<Change>| {
        let of_group = |group| changes(group).into_iter().map(move |change| change.on(to, group));
        Step::apply(facts.side(to).iter().flat_map(of_group).collect())
    };
    // Brokers reject offsets for topics and groups that do not exist yet.
    on_all(&|target| definitions(facts, from, topics, target))
        .or_else(|| on_all(&|target| positions(facts, from, target)))
}

fn definitions(
    facts: &Facts,
    from: Side,
    topics: &BTreeMap<&str, &TopicConfig>,
    target: &Group,
) -> Vec<Change> {
    let is_routed = from == Side::New || facts.membership().1 != Membership::Outside;
    let lacks = |topic: &str| match from {
        Side::Old => !target.topics.contains_key(topic),
        // The old cluster's layout stays as it is.
        Side::New => !facts.old.iter().any(|group| group.topics.contains_key(topic)),
    };
    let topics = topics.iter().filter(|(name, _)| lacks(name)).map(|(name, topic)| {
        // Consumers must discover a queue before its first message. Retry topics are exempt: they are read from the
        // beginning.
        let waits = is_routed && !name.starts_with(RETRY_PREFIX);
        let perm = if waits { topic.perm & !perm::WRITE } else { topic.perm };
        Change::Topic(TopicConfig { perm, ..(*topic).clone() })
    });
    let groups: BTreeMap<_, _> = facts.side(from).iter().rev().flat_map(|group| &group.groups).collect();
    let groups =
        groups.into_iter().filter(|(name, _)| !target.groups.contains_key(*name)).map(|(_, group)| {
            let mut group = Box::new(group.clone());
            group.attributes =
                group.attributes.iter().map(|(key, value)| (format!("+{key}"), value.clone())).collect();
            Change::Group(group)
        });
    let users = if from == Side::Old { rights::lacking(facts, target) } else { Vec::new() };
    topics.chain(groups).chain(users).collect()
}

/// Returns the missing offsets and request modes. Offset 0 makes an offline group start at the first message when it
/// reconnects.
fn positions(facts: &Facts, from: Side, target: &Group) -> Vec<Change> {
    let takes_messages = from == Side::New || facts.membership().1 == Membership::ReadWrite;
    let mut changes = Vec::new();
    let offsets: BTreeMap<_, _> = facts.side(from).iter().flat_map(|group| &group.offsets).collect();
    for key in offsets.into_keys() {
        let Some((topic, group)) = key.split_once('@') else { continue };
        let Some(config) = target.topics.get(topic) else { continue };
        // On a queue that is in use, offset 0 would replay its history.
        if !target.groups.contains_key(group) || (takes_messages && !target.unopened.contains(topic)) {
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
        let modes = facts.side(from).iter().rev().flat_map(|group| &group.modes);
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

/// Opens topics that were created read-only, once consumers have found them.
fn open(facts: &Facts, choices: &Choices, to: Side, topics: &BTreeMap<&str, &TopicConfig>) -> Option<Step> {
    let is_wanted = |topic: &str| topics.get(topic).is_some_and(|topic| perm::is_writeable(topic.perm));
    let actions =
        set_writable(facts, to, true, |group, topic| group.unopened.contains(topic) && is_wanted(topic));
    let what = format!(
        "consumers find the new queues of {}",
        some_of(actions.iter().map(|action| action.change.subject().1))
    );
    let step = Step::apply(actions)?;
    if to == Side::New && facts.membership().1 == Membership::Outside {
        return Some(step);
    }
    Some(
        join::missing_reader(facts, choices, to)
            .map_or_else(|| Step::after(choices.route_time, &what, step), Step::Wait),
    )
}

/// Returns the actions that make the selected topics of a side writable, or read-only.
pub fn set_writable(
    facts: &Facts,
    side: Side,
    writable: bool,
    selects: impl Fn(&Group, &str) -> bool,
) -> Vec<Action> {
    let all =
        facts.side(side).iter().flat_map(|group| group.topics.values().map(move |topic| (group, topic)));
    all.filter(|(group, topic)| {
        perm::is_writeable(topic.perm) != writable && selects(group, &topic.topic_name)
    })
    .map(|(group, topic)| Change::permission(topic, topic.perm ^ perm::WRITE).on(side, group))
    .collect()
}
