//! Finds the consumers that do not read the queues of one side. They would miss the messages sent there. No I/O.

use protocol::bodies::message_queue::MessageQueue;
use protocol::bodies::topic_config::perm;
use protocol::names::RETRY_PREFIX;

use super::snapshot::{Consumer, Group, Side, Snapshot, StageOptions};

/// Describes a route or a consumer of the selected topics that does not reach a side yet.
pub fn missing_consumer(
    snapshot: &Snapshot,
    options: &StageOptions,
    side: Side,
    selects: &dyn Fn(&str) -> bool,
) -> Option<String> {
    snapshot.missing_route(side, perm::READ, selects).or_else(|| {
        let mut consumers = snapshot.consumers.iter().filter(|one| !options.accepted.contains(&one.group));
        consumers.find_map(|consumer| {
            let why =
                snapshot.side(side).iter().find_map(|at| describe_gap(snapshot, consumer, at, selects))?;
            Some(format!("{why} (--accept {} continues without it)", consumer.group))
        })
    })
}

/// Describes a consumer group that may read any topic, because it has no subscription, no offsets and reports no queues.
pub fn unknown_consumer(snapshot: &Snapshot, options: &StageOptions) -> Option<String> {
    let names_topic = |group: &str| snapshot.members(group).any(|member| !member.topics.is_empty());
    let mut groups = snapshot.consumers.iter().filter(|one| one.pulls).map(|one| &one.group);
    let group = groups.find(|group| !options.accepted.contains(*group) && !names_topic(group))?;
    Some(format!(
        "consumer group {group} does not report which topics it pulls; make sure that it fetches their queues again (--accept {group} continues without it)"
    ))
}

/// Describes a consumer of any topic that may not read a side.
pub fn any_missing_consumer(snapshot: &Snapshot, options: &StageOptions, side: Side) -> Option<String> {
    missing_consumer(snapshot, options, side, &|_| true).or_else(|| unknown_consumer(snapshot, options))
}

fn describe_gap(
    snapshot: &Snapshot,
    consumer: &Consumer,
    at: &Group,
    selects: &dyn Fn(&str) -> bool,
) -> Option<String> {
    let Consumer { group, id, .. } = consumer;
    let name = &at.name;
    let topics = consumer.topics.iter().filter(|topic| selects(topic) && !topic.starts_with(RETRY_PREFIX));
    let readable =
        topics.filter_map(|topic| at.topics.get(topic)).filter(|topic| perm::is_readable(topic.perm));
    let queues = Vec::from_iter(readable.flat_map(|topic| {
        (0..topic.read_queue_nums).map(|queue_id| MessageQueue {
            topic: topic.topic_name.clone(),
            broker_name: name.clone(),
            queue_id,
        })
    }));

    if consumer.may_assign_queues() {
        let is_read = |queue| {
            consumer.reports(queue)
                || (!consumer.broadcasts && snapshot.members(group).any(|one| one.reports(queue)))
        };
        let topic = &queues.iter().find(|queue| !is_read(*queue))?.topic;
        let doubt = if consumer.report.is_some() { "assigns" } else { "may assign" };
        return Some(format!(
            "consumer group {group} {doubt} its own queues, and does not report those of topic {topic} on {name}; restart it, or make it fetch them again"
        ));
    }

    let is_connected = consumer.connected_to.contains(name);
    if queues.iter().all(|queue| is_connected && (!consumer.broadcasts || consumer.reports(queue))) {
        return None;
    }
    let address = at.external_address().unwrap_or_else(|| at.master.clone());
    let gap = if is_connected { "does not report the queues of" } else { "does not read" };
    Some(format!("consumer {id} of consumer group {group} {gap} {name} at {address} yet"))
}
