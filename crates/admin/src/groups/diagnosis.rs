//! Diagnoses why a consumer group lags or fails. No I/O.

use std::fmt;

use protocol::bodies::group_lag::Stall;
use protocol::bodies::heartbeat::{ConsumeType, MessageModel};
use protocol::bodies::message_queue::MessageQueue;
use protocol::names::RETRY_PREFIX;

use super::members::Members;
use super::rates::Rates;
use super::{GroupDescription, Position};
use crate::format;

/// Maximum number of stuck queues that are listed as causes.
const MAX_STUCK_QUEUES: usize = 5;
/// Age from which an unconsumed message counts as late. Consumers commit every 5 s and rebalance within 20 s, so
/// shorter delays are normal.
pub(super) const LATE_MS: i64 = 30_000;
/// Percentages of failed attempts from which a consumer group needs attention, and above which it counts as failing.
const SOME_FAILURES_PERCENT: f64 = 5.0;
const MOST_FAILURES_PERCENT: f64 = 50.0;
/// Failed attempts within an hour that a consumer group needs to count as failing. With fewer, a single message that is
/// retried decides the percentage.
const MIN_FAILURES: i64 = 10;

#[derive(Clone, Debug, PartialEq)]
pub enum Cause {
    Disabled {
        broker: String,
    },
    SharedClientId(String),
    SubscriptionsDiffer {
        topic: String,
    },
    /// The group has offsets in a topic that none of its consumers reads.
    Abandoned {
        topic: String,
    },
    NoConsumer,
    Failing {
        percent: f64,
        is_severe: bool,
    },
    Retrying,
    /// The group has retries, and only pull consumers.
    RetriesNotRead,
    QueueNotHeld(MessageQueue),
    /// The offset stands still.
    Stuck {
        at: Stall,
        obstacle: Obstacle,
    },
    /// Only some queues are late, and their offsets are not known to stand still.
    SomeQueuesLate {
        worst: MessageQueue,
        consumer: Option<String>,
    },
    TooFewQueues {
        topic: String,
    },
    TooSlow {
        topic: String,
    },
}

/// Why an offset stands still.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// The consumer fails on the message again and again.
    PoisonMessage,
    /// The consumer has the message, and reports no failure for it.
    NotFinished,
    NotFetched,
    /// The consumer may still be busy with a message that was skipped, so this one is not to blame.
    EarlierMessage,
    /// The message waits for a consumer with another filter.
    OtherFilter,
    /// The key has moved, and its older messages come first.
    OldQueue,
    /// The broker rejects the consumer's filter.
    InvalidFilter,
}

impl Cause {
    /// Returns one word for scripts.
    pub fn reason(&self) -> &'static str {
        match self {
            Cause::Disabled { .. } => "Disabled",
            Cause::SharedClientId(_) => "SharedClientId",
            Cause::SubscriptionsDiffer { .. } => "SubscriptionsDiffer",
            Cause::Abandoned { .. } => "AbandonedTopic",
            Cause::NoConsumer => "NoConsumer",
            Cause::Failing { .. } => "Failing",
            Cause::Retrying => "Retrying",
            Cause::RetriesNotRead => "RetriesNotRead",
            Cause::QueueNotHeld(_) => "QueueNotHeld",
            Cause::Stuck { .. } | Cause::SomeQueuesLate { .. } => "QueueStuck",
            Cause::TooFewQueues { .. } => "TooFewQueues",
            Cause::TooSlow { .. } => "TooSlow",
        }
    }

    pub fn is_severe(&self) -> bool {
        matches!(self, Cause::Stuck { .. } | Cause::Failing { is_severe: true, .. })
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let label =
            |at: &MessageQueue| format!("queue {} of {} on {}", at.queue_id, at.topic, at.broker_name);
        match self {
            Cause::Disabled { broker } => write!(out, "Consumption is disabled on {broker}"),
            Cause::SharedClientId(id) => write!(out, "Several consumers have the client ID {id}"),
            Cause::SubscriptionsDiffer { topic } => {
                write!(out, "Consumers subscribe to {topic} in different ways")
            }
            Cause::Abandoned { topic } => {
                write!(out, "No consumer subscribes to {topic} any more, so its messages do not count as lag")
            }
            Cause::NoConsumer => write!(out, "No consumer is connected"),
            Cause::Failing { percent, .. } => write!(out, "{percent:.0} % of recent attempts failed"),
            Cause::Retrying => write!(out, "Failed messages are waiting for a retry"),
            Cause::RetriesNotRead => write!(out, "Retries are waiting, and pull consumers read none"),
            Cause::QueueNotHeld(queue) => write!(out, "No consumer is assigned {}", label(queue)),
            Cause::Stuck { at, obstacle } => {
                let consumer = at.client.as_deref().unwrap_or("the consumer");
                let why = match obstacle {
                    Obstacle::PoisonMessage => "fails on this message again and again",
                    Obstacle::NotFinished => "has this message, and has not finished it",
                    Obstacle::NotFetched => "does not fetch this message",
                    Obstacle::EarlierMessage => "has not continued since the last skip or reset",
                    Obstacle::OtherFilter => {
                        "does not select this message, but another consumer's filter does"
                    }
                    Obstacle::OldQueue => {
                        "gets it when the group has consumed the queues that keys have left"
                    }
                    Obstacle::InvalidFilter => "has a filter that the broker rejects",
                };
                let duration = format::time(at.duration_ms);
                write!(
                    out,
                    "Stuck for {duration} at offset {} in {}: {consumer} {why}",
                    at.offset,
                    label(&queue_of(at))
                )
            }
            Cause::SomeQueuesLate { worst, consumer } => {
                let consumer = consumer.as_ref().map(|id| format!(", which {id} reads")).unwrap_or_default();
                write!(out, "Only some queues have lag, most of all {}{consumer}", label(worst))
            }
            Cause::TooFewQueues { topic } => {
                write!(out, "Every queue of {topic} has a consumer, and they do not keep up")
            }
            Cause::TooSlow { topic } => write!(out, "The consumers do not keep up with {topic}"),
        }
    }
}

impl Obstacle {
    /// Returns why a queue is stuck, if it is.
    pub fn of(stall: &Stall, members: &Members) -> Option<Obstacle> {
        let mut reports = members.members.iter().filter_map(|member| member.running_info.as_ref());
        let is_failing =
            stall.failed > 0 || reports.any(|info| info.failing_queues.contains(&queue_of(stall)));

        let obstacle = if stall.awaits_old_queue {
            Obstacle::OldQueue
        } else if stall.is_reserved && !is_failing {
            Obstacle::OtherFilter
        } else if stall.filter_error.is_some() && !stall.is_in_flight {
            Obstacle::InvalidFilter
        } else if stall.is_reset_pending || (stall.follows_skip && !is_failing) {
            Obstacle::EarlierMessage
        } else if is_failing {
            Obstacle::PoisonMessage
        } else if stall.is_in_flight {
            Obstacle::NotFinished
        } else {
            Obstacle::NotFetched
        };
        is_stuck(stall).then_some(obstacle)
    }

    /// Returns the value in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Obstacle::PoisonMessage => "poison_message",
            Obstacle::NotFinished => "not_finished",
            Obstacle::NotFetched => "not_fetched",
            Obstacle::EarlierMessage => "not_continued",
            Obstacle::OtherFilter => "other_filter",
            Obstacle::OldQueue => "old_queue",
            Obstacle::InvalidFilter => "invalid_filter",
        }
    }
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
    if members.members.is_empty() && !group.summary.is_popping {
        causes.extend((group.lag() > 0).then_some(Cause::NoConsumer));
        return causes;
    }

    let is_unread = |topic: &str| {
        topic.starts_with(RETRY_PREFIX)
            && members.consume_type == ConsumeType::ConsumeActively
            && !group.summary.is_popping
    };
    let stalls = group.summary.stalls.iter().filter(|stall| stall.is_in_flight || !is_unread(&stall.topic));
    let stuck = stalls.filter_map(|stall| stuck(stall, members));
    causes.extend(stuck.take(MAX_STUCK_QUEUES));
    if let Some(rate) = failure_rate.filter(|rate| rate.level() != Failures::Few) {
        causes.push(Cause::Failing { percent: rate.percent, is_severe: rate.level() == Failures::Most });
    }

    let waiting = group.read_queues().filter(|(at, _)| at.lag() > 0);
    let (retries, others): (Vec<_>, Vec<_>) = waiting.partition(|(at, _)| at.topic.starts_with(RETRY_PREFIX));
    let cause_of = |at: &Position| if is_unread(&at.topic) { Cause::RetriesNotRead } else { Cause::Retrying };
    causes.extend(retries.first().map(|(at, _)| cause_of(at)));

    let is_explained = |at: &Position| group.summary.is_paused || group.stall(at).is_some_and(is_stuck);
    let late = others
        .iter()
        .filter(|(at, since)| !is_explained(at) && since.is_some_and(|since| now_ms - since > LATE_MS));
    causes.extend(lateness(group, members, &Vec::from_iter(late.map(|(at, _)| at))));
    causes
}

pub(super) fn is_stuck(stall: &Stall) -> bool {
    stall.duration_ms >= LATE_MS
}

/// Returns a stall's queue as clients identify it.
pub fn queue_of(stall: &Stall) -> MessageQueue {
    MessageQueue { topic: stall.topic.clone(), broker_name: stall.broker.clone(), queue_id: stall.queue }
}

fn stuck(stall: &Stall, members: &Members) -> Option<Cause> {
    let obstacle = Obstacle::of(stall, members)?;
    let queue = queue_of(stall);
    if obstacle == Obstacle::NotFetched && is_unassigned(members, &queue) {
        return Some(Cause::QueueNotHeld(queue));
    }
    Some(Cause::Stuck { at: stall.clone(), obstacle })
}

fn misconfigurations(group: &GroupDescription, members: &Members) -> Vec<Cause> {
    let disabled = group.settings.iter().filter(|(_, settings)| !settings.consume_enable);
    let inconsistent = members.inconsistent_subscriptions().into_keys();
    let abandoned = group.summary.abandoned_topics().into_iter();

    let mut causes = Vec::from_iter(disabled.map(|(broker, _)| Cause::Disabled { broker: broker.clone() }));
    causes.extend(members.shared_ids.iter().cloned().map(Cause::SharedClientId));
    causes.extend(inconsistent.map(|topic| Cause::SubscriptionsDiffer { topic: topic.to_owned() }));
    causes.extend(abandoned.map(|topic| Cause::Abandoned { topic: topic.to_owned() }));
    causes
}

/// Explains why the next messages of these queues have waited too long.
fn lateness(group: &GroupDescription, members: &Members, late: &[&Position]) -> Option<Cause> {
    let worst = late.iter().max_by_key(|at| at.lag())?.queue();
    if let Some(orphan) = late.iter().map(|at| at.queue()).find(|queue| is_unassigned(members, queue)) {
        return Some(Cause::QueueNotHeld(orphan));
    }

    let queues = group.queues.iter().filter(|(at, _)| at.topic == worst.topic).count();
    Some(if late.len() * 2 <= queues {
        Cause::SomeQueuesLate { consumer: members.assigned_consumer(&worst).map(str::to_owned), worst }
    } else if members.members.len() >= queues {
        Cause::TooFewQueues { topic: worst.topic }
    } else {
        Cause::TooSlow { topic: worst.topic }
    })
}

/// POP consumers share all queues, so only pulling consumers can leave one out.
fn is_unassigned(members: &Members, queue: &MessageQueue) -> bool {
    let all_reported =
        !members.members.is_empty() && members.members.iter().all(|member| member.running_info.is_some());
    all_reported
        && members.consume_type != ConsumeType::ConsumePop
        && members.assigned_consumer(queue).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::groups::members::{Member, RunningInfo};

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
                ..RunningInfo::default()
            }),
            ..Member::default()
        };
        let group = GroupDescription {
            queues: (0..).zip(lags).map(position).collect(),
            ..GroupDescription::default()
        };
        let members = Members { members: consumers.iter().map(member).collect(), ..Members::default() };
        diagnose(&group, &members, None, now_ms).iter().map(Cause::reason).collect()
    }

    #[test]
    fn message_after_a_skipped_one_is_not_blamed_without_failures_of_its_own() {
        let held = || Stall { duration_ms: LATE_MS, is_in_flight: true, ..Stall::default() };
        for (stall, expected) in [
            (Stall { duration_ms: LATE_MS - 1, ..held() }, None),
            (held(), Some(Obstacle::NotFinished)),
            (Stall { is_in_flight: false, ..held() }, Some(Obstacle::NotFetched)),
            (Stall { follows_skip: true, ..held() }, Some(Obstacle::EarlierMessage)),
            (Stall { follows_skip: true, failed: 3, ..held() }, Some(Obstacle::PoisonMessage)),
            (Stall { is_reset_pending: true, failed: 3, ..held() }, Some(Obstacle::EarlierMessage)),
        ] {
            assert_eq!(Obstacle::of(&stall, &Members::default()), expected, "{stall:?}");
        }
    }

    #[test]
    fn failures_are_a_cause_even_without_lag() {
        let members = Members { members: vec![Member::default()], ..Members::default() };
        let found = |(percent, count)| {
            let causes =
                diagnose(&GroupDescription::default(), &members, Some(FailureRate { percent, count }), 0);
            Vec::from_iter(causes.iter().map(|cause| (cause.reason(), cause.is_severe())))
        };
        assert_eq!(found((4.9, 1_000)), []);
        for mild in [(5.0, 1_000), (50.0, 1), (50.0, 1_000), (100.0, MIN_FAILURES - 1)] {
            assert_eq!(found(mild), [("Failing", false)], "{mild:?}");
        }
        assert_eq!(found((50.1, MIN_FAILURES)), [("Failing", true)]);
    }

    #[test]
    fn retries_of_pull_consumers_are_not_a_stuck_queue() {
        let topic = format!("{RETRY_PREFIX}G");
        let position = Position {
            topic: topic.clone(),
            broker_name: "b".into(),
            queue_id: 0,
            committed: Some(0),
            oldest_in_flight: None,
            in_flight: 0,
            min_offset: 0,
            max_offset: 1,
        };
        let mut group = GroupDescription { queues: vec![(position, Some(0))], ..GroupDescription::default() };
        group.summary.stalls.push(Stall { topic, duration_ms: LATE_MS, ..Stall::default() });

        let consume_type = ConsumeType::ConsumeActively;
        let members = Members { members: vec![Member::default()], consume_type, ..Members::default() };
        assert_eq!(diagnose(&group, &members, None, 0), [Cause::RetriesNotRead]);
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
