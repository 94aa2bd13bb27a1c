//! Diagnoses why a consumer group lags and suggests a remedy. Does no I/O.

use client::groups::members::Members;
use client::groups::{GroupDescription, Position};
use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::message_queue::MessageQueue;
use protocol::names::RETRY_PREFIX;
use serde::Serialize;

/// Age from which an unconsumed message counts as late. Consumers commit every 5 s and rebalance within 20 s, so
/// shorter delays are normal.
const LATE_MS: i64 = 30_000;

#[derive(Debug, Serialize)]
pub struct Cause {
    /// One word, for scripts.
    pub reason: &'static str,
    pub message: String,
    pub action: &'static str,
}

/// Returns the likely causes of a group's lag, or none if it keeps up.
pub fn diagnose(group: &GroupDescription, members: &Members, now_ms: i64) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut found = |reason, message: String, action| causes.push(Cause { reason, message, action });
    for (broker, _) in group.settings.iter().filter(|(_, settings)| !settings.consume_enable) {
        found(
            "Disabled",
            format!("Consuming is switched off on {broker}"),
            "Set consumeEnable for the group again.",
        );
    }
    for id in &members.shared_ids {
        found(
            "SharedClientId",
            format!("Several consumers have the id {id}"),
            "They take the same queues and leave others unread. Give each its own instance name.",
        );
    }
    for topic in members.inconsistent_subscriptions().keys() {
        found(
            "SubscriptionsDiffer",
            format!("Consumers subscribe to {topic} in different ways"),
            "Messages can be skipped. Give all consumers of a group the same subscriptions.",
        );
    }
    if members.message_model == MessageModel::Broadcasting {
        return causes;
    }
    let waiting = || group.queues.iter().filter(|(at, _)| at.lag() > 0);
    if members.members.is_empty() {
        if group.lite_lag > 0 || waiting().next().is_some() {
            found(
                "NoConsumer",
                "No consumer is connected".to_owned(),
                "Start the application, or check that it reaches the brokers and uses this group name.",
            );
        }
        return causes;
    }
    let is_retry = |at: &Position| at.topic.starts_with(RETRY_PREFIX);
    if waiting().any(|(at, _)| is_retry(at)) {
        found(
            "Retrying",
            "Failed messages are waiting for another try".to_owned(),
            "The consumers' logs say why they failed.",
        );
    }
    let late =
        waiting().filter(|(at, since)| !is_retry(at) && since.is_some_and(|since| now_ms - since > LATE_MS));
    let late: Vec<&Position> = late.map(|(at, _)| at).collect();
    let Some(worst) = late.iter().max_by_key(|at| at.lag()) else { return causes };
    let queue_label = |at: &Position| format!("queue {} of {} on {}", at.queue_id, at.topic, at.broker_name);
    let all_reported = members.members.iter().all(|member| member.running_info.is_some());
    let queues = group.queues.iter().filter(|(at, _)| at.topic == worst.topic).count();
    if let Some(orphan) = late.iter().find(|at| all_reported && assigned_consumer(members, at).is_none()) {
        found(
            "QueueNotHeld",
            format!("No consumer holds {}", queue_label(orphan)),
            "Check that the consumers still subscribe to this topic.",
        );
    } else if late.len() * 2 <= queues {
        found(
            "QueueStuck",
            format!("Only some queues are behind, most of all {}", queue_label(worst)),
            "Look at its next message and at the consumer that holds it.",
        );
    } else if members.members.len() >= queues {
        found(
            "TooFewQueues",
            format!("Every queue of {} has a consumer, and they do not keep up", worst.topic),
            "Make the consumers faster, or add queues and then consumers.",
        );
    } else {
        found(
            "TooSlow",
            format!("The consumers do not keep up with {}", worst.topic),
            "Add consumers, or make them faster.",
        );
    }
    causes
}

/// Returns the consumer that a queue is assigned to. A POP consumer has queue -1, which means all queues of a broker.
pub fn assigned_consumer<'a>(members: &'a Members, at: &Position) -> Option<&'a str> {
    members
        .assigned_consumer(&at.queue())
        .or_else(|| members.assigned_consumer(&MessageQueue { queue_id: -1, ..at.queue() }))
}

#[cfg(test)]
mod tests {
    use client::groups::members::{Member, RunningInfo};

    use super::*;

    /// Two queues whose next messages were stored at time 0; each consumer with its tag and its queues.
    fn reasons(lags: [i64; 2], consumers: &[(&str, &[i32])], now_ms: i64) -> Vec<&'static str> {
        let position = |(queue_id, max_offset)| {
            (
                Position {
                    topic: "T".into(),
                    broker_name: "b".into(),
                    queue_id,
                    committed: Some(0),
                    oldest_in_flight: None,
                    in_flight: 0,
                    min_offset: 0,
                    max_offset,
                },
                Some(0),
            )
        };
        let queue = |id: &i32| MessageQueue { topic: "T".into(), broker_name: "b".into(), queue_id: *id };
        let member = |(tag, queues): &(&str, &[i32])| Member {
            running_info: Some(RunningInfo {
                subscriptions: [("T".into(), (*tag).into())].into(),
                queues: queues.iter().map(queue).collect(),
            }),
            ..Member::default()
        };
        let group = GroupDescription {
            queues: (0..).zip(lags).map(position).collect(),
            ..GroupDescription::default()
        };
        let members = Members { members: consumers.iter().map(member).collect(), ..Members::default() };
        diagnose(&group, &members, now_ms).iter().map(|cause| cause.reason).collect()
    }

    #[test]
    fn each_cause_of_lag_has_its_reason() {
        let late = LATE_MS + 1;
        assert_eq!(reasons([0, 0], &[], late), [""; 0]);
        assert_eq!(reasons([9, 9], &[("*", &[0, 1])], LATE_MS), [""; 0]);
        assert_eq!(reasons([9, 0], &[], 0), ["NoConsumer"]);
        assert_eq!(reasons([0, 9], &[("*", &[0])], late), ["QueueNotHeld"]);
        assert_eq!(reasons([0, 9], &[("*", &[0, 1])], late), ["QueueStuck"]);
        assert_eq!(reasons([9, 9], &[("*", &[-1])], late), ["TooSlow"]);
        assert_eq!(reasons([9, 9], &[("*", &[0]), ("*", &[1])], late), ["TooFewQueues"]);
        assert_eq!(reasons([0, 0], &[("a", &[0]), ("b", &[1])], late), ["SubscriptionsDiffer"]);
    }
}
