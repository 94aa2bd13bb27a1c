//! Diagnoses why a consumer group lags or fails, and suggests a remedy. Does no I/O.

use admin::groups::members::Members;
use admin::groups::rates::Rates;
use admin::groups::{GroupDescription, Position};
use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::message_queue::MessageQueue;
use protocol::names::RETRY_PREFIX;
use serde::Serialize;

use crate::text::{Text, t};

/// Age from which an unconsumed message counts as late. Consumers commit every 5 s and rebalance within 20 s, so
/// shorter delays are normal.
const LATE_MS: i64 = 30_000;
/// Percentages of failed attempts from which a consumer group needs attention, and above which it counts as failing.
const SOME_FAILURES_PERCENT: f64 = 5.0;
const MOST_FAILURES_PERCENT: f64 = 50.0;
/// Failed attempts within an hour that a consumer group needs to count as failing. With fewer, a single message that is
/// retried decides the percentage.
const MIN_FAILURES: i64 = 10;

#[derive(Debug, Serialize)]
pub struct Cause {
    /// One word, for scripts.
    pub reason: &'static str,
    pub message: Text,
    pub action: Text,
    #[serde(skip)]
    pub is_severe: bool,
}

/// The recent failures of a consumer group.
#[derive(Clone, Copy, Default)]
pub struct FailureRate {
    pub percent: f64,
    pub count: i64,
}

/// How many of a consumer group's attempts fail.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Failures {
    Few,
    Some,
    Most,
}

impl FailureRate {
    pub fn of(rates: &Rates) -> FailureRate {
        FailureRate { percent: rates.failed_percent().unwrap_or_default(), count: rates.recent_failures() }
    }

    pub fn level(self) -> Failures {
        if self.percent > MOST_FAILURES_PERCENT && self.count >= MIN_FAILURES {
            Failures::Most
        } else if self.percent >= SOME_FAILURES_PERCENT {
            Failures::Some
        } else {
            Failures::Few
        }
    }
}

/// Returns the likely causes of a consumer group's lag and failures, or none if it keeps up.
pub fn diagnose(
    group: &GroupDescription,
    members: &Members,
    failure_rate: Option<FailureRate>,
    now_ms: i64,
) -> Vec<Cause> {
    let mut causes = misconfigurations(group, members);
    if members.message_model == MessageModel::Broadcasting {
        return causes;
    }
    let waiting = || group.queues.iter().filter(|(at, _)| at.lag() > 0);
    if members.members.is_empty() {
        if group.lite_lag > 0 || waiting().next().is_some() {
            causes.push(cause(
                "NoConsumer",
                t!("No consumer is connected", "没有在线的消费者"),
                t!(
                    "Start the application, or check that it reaches the brokers and uses this consumer group.",
                    "请启动应用，或检查它能否连接 Broker、是否使用了该消费者组。"
                ),
            ));
        }
        return causes;
    }
    causes.extend(failure_rate.and_then(failing));
    let is_retry = |at: &Position| at.topic.starts_with(RETRY_PREFIX);
    if waiting().any(|(at, _)| is_retry(at)) {
        causes.push(cause(
            "Retrying",
            t!("Failed messages are waiting for a retry", "消费失败的消息正在等待重试"),
            t!("The consumers' logs say why they failed.", "失败原因请查看消费者的日志。"),
        ));
    }
    let late =
        waiting().filter(|(at, since)| !is_retry(at) && since.is_some_and(|since| now_ms - since > LATE_MS));
    causes.extend(lateness(group, members, &Vec::from_iter(late.map(|(at, _)| at))));
    causes
}

fn cause(reason: &'static str, message: Text, action: Text) -> Cause {
    Cause { reason, message, action, is_severe: false }
}

fn misconfigurations(group: &GroupDescription, members: &Members) -> Vec<Cause> {
    let disabled =
        group.settings.iter().filter(|(_, settings)| !settings.consume_enable).map(|(broker, _)| {
            cause(
                "Disabled",
                t!("Consumption is disabled on {broker}", "{broker} 上已禁止消费"),
                t!("Enable it in the consumer group's settings.", "请在消费者组的配置中允许消费。"),
            )
        });
    let shared_ids = members.shared_ids.iter().map(|id| {
        cause(
            "SharedClientId",
            t!("Several consumers have the client ID {id}", "多个消费者使用了相同的客户端 ID {id}"),
            t!(
                "They consume the same queues and leave others unread. Give each its own instance name.",
                "它们会消费相同的队列，导致其他队列无人消费。请为每个消费者设置不同的实例名。"
            ),
        )
    });
    let subscriptions = members.inconsistent_subscriptions().into_keys().map(|topic| {
        cause(
            "SubscriptionsDiffer",
            t!("Consumers subscribe to {topic} in different ways", "各消费者对 {topic} 的订阅关系不一致"),
            t!(
                "Messages can be skipped. Give all consumers of a consumer group the same subscriptions.",
                "消息可能被跳过。请让同一消费者组内的订阅关系保持一致。"
            ),
        )
    });
    disabled.chain(shared_ids).chain(subscriptions).collect()
}

fn failing(rate: FailureRate) -> Option<Cause> {
    let (percent, failures) = (rate.percent, rate.level());
    let found = cause(
        "Failing",
        t!("{percent:.0} % of recent attempts failed", "近期有 {percent:.0} % 的消费失败"),
        t!(
            "Failed messages are retried, and then move to the dead-letter queue. The consumers' logs say why they fail.",
            "消费失败的消息会先重试，之后进入死信队列。失败原因请查看消费者的日志。"
        ),
    );
    (failures != Failures::Few).then_some(Cause { is_severe: failures == Failures::Most, ..found })
}

/// Explains why the next messages of these queues have waited too long.
fn lateness(group: &GroupDescription, members: &Members, late: &[&Position]) -> Option<Cause> {
    let worst = late.iter().max_by_key(|at| at.lag())?;
    let label = |Position { queue_id, topic, broker_name, .. }: &Position| {
        t!("queue {queue_id} of {topic} on {broker_name}", "{broker_name} 上 {topic} 的队列 {queue_id}")
    };
    let all_reported = members.members.iter().all(|member| member.running_info.is_some());
    let (topic, queues) =
        (&worst.topic, group.queues.iter().filter(|(at, _)| at.topic == worst.topic).count());
    Some(
        if let Some(orphan) = late.iter().find(|at| all_reported && assigned_consumer(members, at).is_none())
        {
            cause(
                "QueueNotHeld",
                t!("No consumer is assigned {queue}", "{queue} 没有分配给任何消费者", queue = label(orphan)),
                t!(
                    "Check that the consumers still subscribe to this topic.",
                    "请检查消费者是否仍在订阅该主题。"
                ),
            )
        } else if late.len() * 2 <= queues {
            cause(
                "QueueStuck",
                t!(
                    "Only some queues have lag, most of all {queue}",
                    "只有部分队列有堆积，最严重的是 {queue}",
                    queue = label(worst)
                ),
                t!(
                    "Look at its next message and at the consumer that it is assigned to.",
                    "请查看该队列的下一条消息及其所属的消费者。"
                ),
            )
        } else if members.members.len() >= queues {
            cause(
                "TooFewQueues",
                t!(
                    "Every queue of {topic} has a consumer, and they do not keep up",
                    "{topic} 的每个队列都已有消费者，但消费速度仍跟不上"
                ),
                t!(
                    "Make the consumers faster, or add queues and then consumers.",
                    "请提高消费速度，或先增加队列再增加消费者。"
                ),
            )
        } else {
            cause(
                "TooSlow",
                t!("The consumers do not keep up with {topic}", "消费速度跟不上 {topic} 的生产速度"),
                t!("Add consumers, or make them faster.", "请增加消费者，或提高消费速度。"),
            )
        },
    )
}

/// Returns the consumer that a queue is assigned to. A POP consumer has queue -1, which means all queues of a broker.
pub fn assigned_consumer<'a>(members: &'a Members, at: &Position) -> Option<&'a str> {
    members
        .assigned_consumer(&at.queue())
        .or_else(|| members.assigned_consumer(&MessageQueue { queue_id: -1, ..at.queue() }))
}

#[cfg(test)]
mod tests {
    use admin::groups::members::{Member, RunningInfo};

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
        diagnose(&group, &members, None, now_ms).iter().map(|cause| cause.reason).collect()
    }

    #[test]
    fn failures_are_a_cause_even_without_lag() {
        let members = Members { members: vec![Member::default()], ..Members::default() };
        let found = |(percent, count)| {
            let causes =
                diagnose(&GroupDescription::default(), &members, Some(FailureRate { percent, count }), 0);
            Vec::from_iter(causes.iter().map(|cause| (cause.reason, cause.is_severe)))
        };
        assert_eq!(found((4.9, 1_000)), []);
        for mild in [(5.0, 1_000), (50.0, 1), (50.0, 1_000), (100.0, MIN_FAILURES - 1)] {
            assert_eq!(found(mild), [("Failing", false)], "{mild:?}");
        }
        assert_eq!(found((50.1, MIN_FAILURES)), [("Failing", true)]);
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
