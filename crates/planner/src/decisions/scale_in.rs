//! Decides whether a draining group can be removed: its consumers have read everything, no long retention depends on it,
//! clients have had time to refresh their routes, and its archive is complete.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::{IdleGroups, RetainedMessages, ScaleInPolicy};

use crate::observed::{IdleGroup, Observation, ObservedDrain, ReaderId};
use crate::step::WaitReason;
use crate::time::elapsed;

/// With policy `Force`: how long members have to confirm that they are read-only.
const FORCED_DRAIN_TIMEOUT: Duration = Duration::from_secs(60);
/// With policy `Force`: how long after the change to read-only the counts of lost messages may take to move. It includes
/// the master's `writeGraceMillis`.
const FORCED_COUNTS_TIMEOUT: Duration = Duration::from_secs(180);

/// Maximum number of topics and groups listed in a message.
pub(super) const MAX_LISTED_NAMES: usize = 3;

/// The input of the drain decision.
pub(crate) struct Drain<'a> {
    pub(crate) policy: ScaleInPolicy,
    pub(crate) idle_groups: IdleGroups,
    /// Zero disables it.
    pub(crate) ignore_idle_after: Duration,
    pub(crate) retained_messages: RetainedMessages,
    pub(crate) min_time: Duration,
    pub(crate) timeout: Duration,
    pub(crate) started: Timestamp,
    /// Since when all members have been read-only. `None` until all have confirmed it.
    pub(crate) read_only_since: Option<Timestamp>,
    /// Pod name of the first member that has not confirmed it.
    pub(crate) unconfirmed: String,
    /// Whether the `unconfirmed` member is ready but does not respond.
    pub(crate) is_unresponsive: bool,
    /// Whether the master's pod is ready.
    pub(crate) master_runs: bool,
    pub(crate) observed: Observation<&'a ObservedDrain>,
    pub(crate) now: Timestamp,
}

/// The progress of a drain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Progress {
    /// Not drained yet. `reason` is for the `ScaleIn` condition, and `phase` for the group's status.
    Waiting {
        reason: WaitReason,
        phase: DrainPhase,
        message: String,
    },
    /// Only the counts of lost messages have yet to move. They move last, because they include what the removal abandons.
    MovingLossCounts,
    Drained,
}

/// How far the removal of a group has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DrainPhase {
    MovingKeys,
    Requested,
    WriteDisabled,
    Draining,
    Removing,
}

impl DrainPhase {
    /// Returns the value of `drain.phase` in the status.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            DrainPhase::MovingKeys => "MovingKeys",
            DrainPhase::Requested => "Requested",
            DrainPhase::WriteDisabled => "WriteDisabled",
            DrainPhase::Draining => "Draining",
            DrainPhase::Removing => "Removing",
        }
    }
}

/// Decides whether the group can be removed.
pub(crate) fn decide(drain: &Drain) -> Progress {
    let Some(since) = drain.read_only_since else { return decide_unconfirmed(drain) };
    if drain.is_forced() {
        let has_counts = drain.observed.known().is_some_and(|observed| observed.exclusive.has_loss_counts);
        let may_wait = elapsed(since, drain.now) <= FORCED_COUNTS_TIMEOUT;
        return if has_counts && may_wait { Progress::MovingLossCounts } else { Progress::Drained };
    }

    let Observation::Known(observed) = drain.observed else {
        let remedy = "start the master of every broker group, and let the operator reach their ports for clients; \
                      scaleIn.policy Force skips the whole drain: unread messages stay behind or are deleted";
        let text = "what its consumers have read is not known yet";
        return drain.until_timeout(WaitReason::ObservationFailed, DrainPhase::WriteDisabled, text, remedy);
    };

    if let Some(topic) = observed.order_configured.first() {
        let text = format!(
            "the order configuration of topic {topic} names it, so producers of {topic} send to it; take it out with mqadmin \
             updateOrderConf"
        );
        return waiting(WaitReason::OrderedTopic, DrainPhase::WriteDisabled, text);
    }
    if !observed.routes_are_read_only {
        let text = "a name server still routes producers to it, or does not respond";
        let remedy = "start name servers that are not ready, and let the operator reach their ports";
        return drain.until_timeout(WaitReason::Draining, DrainPhase::WriteDisabled, text, remedy);
    }
    if observed.has_open_transactions {
        let text = "it has open transactions (gantry transaction list); start their producers, or end them with gantry \
                    transaction commit or rollback, because the rollback of a restarted producer does not count here";
        let remedy = "they stay until somebody decides";
        return drain.until_timeout(WaitReason::Draining, DrainPhase::Draining, text, remedy);
    }
    if observed.remaining > 0 {
        let text = format!("consumers have {} messages to read", observed.remaining);
        return match observed.unread_ordered.first().filter(|_| !drain.is_late()) {
            Some(topic) => {
                waiting(WaitReason::OrderedTopic, DrainPhase::Draining, unread_ordered(topic, observed))
            }
            None => drain.until_timeout(WaitReason::Draining, DrainPhase::Draining, &text, "start them"),
        };
    }
    if let Some(idle) = observed.idle.iter().find(|idle| !is_ignored(drain, idle.idle_for)) {
        return waiting(WaitReason::IdleGroup, DrainPhase::Draining, unread_idle(idle));
    }

    let exclusive = &observed.exclusive;
    let topics = exclusive.topics.iter().map(|topic| format!("topic {topic}"));
    let names: Vec<String> =
        topics.chain(exclusive.groups.iter().map(|group| format!("subscription group {group}"))).collect();
    if !names.is_empty() {
        let text = format!(
            "{} topics and subscription groups are on no broker group that stays ({})",
            names.len(),
            names.iter().take(MAX_LISTED_NAMES).map(String::as_str).collect::<Vec<_>>().join(", ")
        );
        let remedy = "the operator's log says why they cannot be created there; create them with mqadmin, or delete them here";
        return drain.until_timeout(WaitReason::Draining, DrainPhase::Draining, &text, remedy);
    }

    if is_held_by_retention(observed, drain.retained_messages) {
        let text = format!(
            "it has messages with a long retention ({}), which consumers could no longer read; wait until they expire, \
             or set scaleIn.retainedMessages to Drop",
            retained_topics(observed)
        );
        return waiting(WaitReason::RetainedMessages, DrainPhase::Draining, text);
    }

    if exclusive.dead_letters > 0 {
        let text = format!(
            "{} dead letters and discarded transactions are on no broker group that stays",
            exclusive.dead_letters
        );
        let remedy = "the operator's log says why they cannot be moved; correct that, or resend them and delete their topic";
        return drain.until_timeout(WaitReason::Draining, DrainPhase::Draining, &text, remedy);
    }

    let passed = elapsed(since, drain.now);
    if passed < drain.min_time {
        let left = (drain.min_time - passed).as_secs() + 1;
        return waiting(
            WaitReason::Draining,
            DrainPhase::Draining,
            format!("everything is read; {left}s more for clients to refresh their routes"),
        );
    }

    if exclusive.has_loss_counts {
        return Progress::MovingLossCounts;
    }
    // Last, because the steps above write to the log.
    if let Some(text) = &observed.unarchived {
        let remedy = "see gantry archive status; scaleIn.policy Force removes it, and restores then lack those messages";
        return drain.until_timeout(WaitReason::Draining, DrainPhase::Draining, text, remedy);
    }
    Progress::Drained
}

/// Returns whether a removal would end a long retention without approval.
pub(super) fn is_held_by_retention(observed: &ObservedDrain, policy: RetainedMessages) -> bool {
    policy == RetainedMessages::Block && !observed.retained.is_empty()
}

/// Names the first topics with a long retention.
pub(super) fn retained_topics(observed: &ObservedDrain) -> String {
    match observed.retained.split_at_checked(MAX_LISTED_NAMES) {
        Some((first, rest)) if !rest.is_empty() => format!("{} and {} more", first.join(", "), rest.len()),
        _ => observed.retained.join(", "),
    }
}

/// Decides for a group whose members have not all confirmed that they are read-only.
fn decide_unconfirmed(drain: &Drain) -> Progress {
    // A master that is down cannot be made read-only, and `Force` accepts the loss of its data. A ready master may
    // still be accepting messages, and would acknowledge messages that are then deleted.
    if drain.is_forced() && drain.is_late() && !drain.master_runs {
        return Progress::Drained;
    }

    let remedy = format!(
        "{} has not confirmed that it is read-only: start it, and let the operator reach port 5558 of its pod; scaleIn.policy Force discards \
         the data of a master that does not run",
        drain.unconfirmed
    );
    if drain.is_unresponsive {
        drain.until_timeout(
            WaitReason::ObservationFailed,
            DrainPhase::Requested,
            "a broker does not respond to the operator",
            &remedy,
        )
    } else {
        drain.until_timeout(
            WaitReason::Draining,
            DrainPhase::Requested,
            "its brokers are being made read-only",
            &remedy,
        )
    }
}

impl Drain<'_> {
    fn is_forced(&self) -> bool {
        self.policy == ScaleInPolicy::Force
    }

    fn effective_timeout(&self) -> Duration {
        if self.is_forced() { self.timeout.min(FORCED_DRAIN_TIMEOUT) } else { self.timeout }
    }

    fn is_late(&self) -> bool {
        elapsed(self.started, self.now) > self.effective_timeout()
    }

    /// Returns a wait for `reason`. After the timeout, its reason is `TimedOut` and its message includes the remedy.
    fn until_timeout(&self, reason: WaitReason, phase: DrainPhase, text: &str, remedy: &str) -> Progress {
        if self.is_late() {
            let timeout = self.effective_timeout();
            waiting(WaitReason::TimedOut, phase, format!("{text}, after {}s: {remedy}", timeout.as_secs()))
        } else {
            waiting(reason, phase, text.to_owned())
        }
    }
}

fn waiting(reason: WaitReason, phase: DrainPhase, message: String) -> Progress {
    Progress::Waiting { reason, phase, message }
}

/// Explains how to preserve ordering. Messages with one key are ordered within one queue. Without this group, new ones
/// go to another queue and may be read before those that remain here.
fn unread_ordered(topic: &str, observed: &ObservedDrain) -> String {
    let unread = observed.unread();
    format!(
        "topic {topic} is ordered and has messages to read: stop its producers until they are read, and \
         the broker group is removed automatically; scaleIn.policy Force skips the whole drain: {unread} \
         unread messages of all topics stay behind or are deleted"
    )
}

fn unread_idle(IdleGroup { reader, remaining, .. }: &IdleGroup) -> String {
    match reader {
        ReaderId::MqttSessions => format!(
            "persistent MQTT sessions have not yet passed at least {remaining} messages; connected clients do so \
             within a minute. Connect the others, delete their sessions with gantry mqtt, let them expire, or set \
             scaleIn.idleGroups to Drop"
        ),
        ReaderId::FirstOfTopic(topic) => format!(
            "topic {topic} has {remaining} messages and no consumer group; consume them from the first offset, delete the \
             topic, give it a retention, or set scaleIn.idleGroups to Drop and scaleIn.ignoreIdleGroupsAfter"
        ),
        ReaderId::MqttShare { .. } => format!(
            "the shared MQTT subscription {reader} has {remaining} messages to read and no clients; connect one, delete \
             its sessions with gantry mqtt, let them expire, or set scaleIn.idleGroups to Drop"
        ),
        ReaderId::Group { .. }
        | ReaderId::OpenTransactions
        | ReaderId::DelayedMessages
        | ReaderId::JmsSubscribers => format!(
            "consumer group {reader} has {remaining} messages to read and no consumers; start one, delete the consumer \
             group, or set scaleIn.idleGroups to Drop"
        ),
    }
}

fn is_ignored(drain: &Drain, idle_for: Observation<Duration>) -> bool {
    let long_enough = matches!(idle_for, Observation::Known(time) if time >= drain.ignore_idle_after);
    drain.idle_groups == IdleGroups::Drop && !drain.ignore_idle_after.is_zero() && long_enough
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observed::ExclusiveMetadata;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(1_900_000_000 + second).unwrap()
    }

    #[test]
    fn an_open_transaction_holds_a_drain_that_names_the_command() {
        let observed = ObservedDrain {
            routes_are_read_only: true,
            remaining: 1,
            has_open_transactions: true,
            ..ObservedDrain::default()
        };
        for now in [100, 1_000_000] {
            let Progress::Waiting { message, .. } = decide(&drain(Observation::Known(&observed), now)) else {
                panic!("drained after {now} s")
            };
            assert!(message.contains("gantry transaction commit or rollback"), "{message}");
        }
    }

    fn drain(observed: Observation<&ObservedDrain>, now: i64) -> Drain<'_> {
        Drain {
            policy: ScaleInPolicy::Drain,
            idle_groups: IdleGroups::Block,
            ignore_idle_after: Duration::ZERO,
            retained_messages: RetainedMessages::Block,
            min_time: Duration::from_secs(60),
            timeout: Duration::from_secs(1_000),
            started: at(0),
            read_only_since: Some(at(0)),
            unconfirmed: "b-0".to_owned(),
            is_unresponsive: false,
            master_runs: true,
            observed,
            now: at(now),
        }
    }

    fn summary(progress: &Progress) -> (&'static str, &'static str) {
        match progress {
            Progress::Waiting { reason, phase, .. } => (reason.as_str(), phase.as_str()),
            Progress::MovingLossCounts => ("MovingLossCounts", ""),
            Progress::Drained => ("Done", ""),
        }
    }

    #[test]
    fn long_retention_needs_an_approval_and_the_archive_needs_the_whole_log() {
        use RetainedMessages::{Block, Drop};
        let retained = ObservedDrain {
            routes_are_read_only: true,
            retained: vec!["t".to_owned()],
            ..Default::default()
        };
        let behind = ObservedDrain { unarchived: Some("behind".to_owned()), ..retained.clone() };

        for (observed, retained_messages, now, expected) in [
            (&retained, Block, 90, "RetainedMessages"),
            (&retained, Block, 2_000, "RetainedMessages"),
            (&retained, Drop, 90, "Done"),
            (&behind, Drop, 90, "Draining"),
            (&behind, Drop, 2_000, "TimedOut"),
        ] {
            let progress = decide(&Drain { retained_messages, ..drain(Observation::Known(observed), now) });
            assert_eq!(summary(&progress).0, expected, "{observed:?} {retained_messages:?} {now}");
        }
    }

    #[test]
    fn group_is_removed_only_when_nothing_is_left_to_read() {
        let empty = ObservedDrain { routes_are_read_only: true, ..ObservedDrain::default() };
        let routed = ObservedDrain::default();
        let topics = vec!["t".to_owned()];
        let exclusive = ObservedDrain {
            exclusive: ExclusiveMetadata { topics, ..ExclusiveMetadata::default() },
            ..empty.clone()
        };
        let counted = ObservedDrain {
            exclusive: ExclusiveMetadata { has_loss_counts: true, ..ExclusiveMetadata::default() },
            ..empty.clone()
        };
        let full = ObservedDrain { remaining: 5, ..empty.clone() };
        let ordered = ObservedDrain { unread_ordered: vec!["t".to_owned()], ..full.clone() };
        let configured = ObservedDrain { order_configured: vec!["t".to_owned()], ..empty.clone() };
        let idle = |idle_for| ObservedDrain {
            idle: vec![IdleGroup { reader: ReaderId::group("g"), remaining: 3, idle_for }],
            ..empty.clone()
        };
        let (unknown, hour) =
            (idle(Observation::Unknown), idle(Observation::Known(Duration::from_secs(3_600))));
        let drop = |observed, after| Drain {
            idle_groups: IdleGroups::Drop,
            ignore_idle_after: Duration::from_secs(after),
            ..drain(Observation::Known(observed), 90)
        };
        let forced = |now| Drain {
            policy: ScaleInPolicy::Force,
            read_only_since: None,
            ..drain(Observation::Unknown, now)
        };
        let cases = [
            (
                "writes are on",
                Drain { read_only_since: None, ..drain(Observation::Known(&empty), 90) },
                "Draining",
            ),
            ("nothing is known", drain(Observation::Unknown, 90), "ObservationFailed"),
            ("routes lead to it", drain(Observation::Known(&routed), 90), "Draining"),
            ("messages are left", drain(Observation::Known(&full), 90), "Draining"),
            ("for too long", drain(Observation::Known(&full), 2_000), "TimedOut"),
            ("order would break", drain(Observation::Known(&ordered), 90), "OrderedTopic"),
            ("order would break for too long", drain(Observation::Known(&ordered), 2_000), "TimedOut"),
            ("an order names it", drain(Observation::Known(&configured), 90), "OrderedTopic"),
            ("an idle group", drain(Observation::Known(&hour), 90), "IdleGroup"),
            ("an idle group, too short", drop(&hour, 7_200), "IdleGroup"),
            ("an idle group, for an unknown time", drop(&unknown, 60), "IdleGroup"),
            ("an idle group, 0s is never", drop(&hour, 0), "IdleGroup"),
            ("an idle group, long enough", drop(&hour, 60), "Done"),
            ("nothing is known for too long", drain(Observation::Unknown, 2_000), "TimedOut"),
            ("routes lead to it for too long", drain(Observation::Known(&routed), 2_000), "TimedOut"),
            (
                "writes are on for too long",
                Drain { read_only_since: None, ..drain(Observation::Known(&empty), 2_000) },
                "TimedOut",
            ),
            ("a topic that no other group has", drain(Observation::Known(&exclusive), 90), "Draining"),
            ("for too long", drain(Observation::Known(&exclusive), 2_000), "TimedOut"),
            ("too early", drain(Observation::Known(&empty), 59), "Draining"),
            ("counts of losses, too early", drain(Observation::Known(&counted), 59), "Draining"),
            ("counts of losses", drain(Observation::Known(&counted), 60), "MovingLossCounts"),
            ("empty", drain(Observation::Known(&empty), 60), "Done"),
            ("forced", Drain { policy: ScaleInPolicy::Force, ..drain(Observation::Unknown, 0) }, "Done"),
            (
                "forced, with counts of losses",
                Drain { policy: ScaleInPolicy::Force, ..drain(Observation::Known(&counted), 90) },
                "MovingLossCounts",
            ),
            (
                "forced, and the counts do not move",
                Drain { policy: ScaleInPolicy::Force, ..drain(Observation::Known(&counted), 181) },
                "Done",
            ),
            ("forced, but writes are on", forced(59), "Draining"),
            ("forced, and its master is silent", forced(61), "TimedOut"),
            ("forced, and its master does not run", Drain { master_runs: false, ..forced(59) }, "Draining"),
            (
                "forced, and its master has not run for a while",
                Drain { master_runs: false, ..forced(61) },
                "Done",
            ),
        ];
        for (name, drain, expected) in cases {
            assert_eq!(summary(&decide(&drain)).0, expected, "{name}");
        }
    }

    #[test]
    fn mqtt_sessions_block_a_drain_like_an_idle_consumer_group() {
        let idle_for = Observation::Known(Duration::from_secs(90));
        let idle = vec![IdleGroup { reader: ReaderId::MqttSessions, remaining: 3, idle_for }];
        let observed = ObservedDrain { routes_are_read_only: true, idle, ..ObservedDrain::default() };
        let blocked = drain(Observation::Known(&observed), 90);
        let Progress::Waiting { reason: WaitReason::IdleGroup, message, .. } = decide(&blocked) else {
            panic!("it waits")
        };
        assert!(
            message.starts_with("persistent MQTT sessions have not yet passed at least 3 messages"),
            "{message}"
        );
        let ignore_idle_after = Duration::from_secs(60);
        assert_eq!(
            decide(&Drain { idle_groups: IdleGroups::Drop, ignore_idle_after, ..blocked }),
            Progress::Drained
        );
    }

    #[test]
    fn unread_topic_is_not_presented_as_a_consumer_group() {
        let reader = ReaderId::FirstOfTopic("Orders".to_owned());
        let message = unread_idle(&IdleGroup { reader, remaining: 3, idle_for: Observation::Unknown });
        assert!(message.starts_with("topic Orders has 3 messages and no consumer group;"), "{message}");
    }

    #[test]
    fn idle_shared_subscription_is_not_presented_as_a_consumer_group() {
        let reader = ReaderId::group("mqtt-share-workers-1f");
        let message = unread_idle(&IdleGroup { reader, remaining: 3, idle_for: Observation::Unknown });
        assert!(message.contains("gantry mqtt") && !message.contains("consumer group"), "{message}");
    }

    #[test]
    fn ordered_topic_message_names_topic_remedy_and_cost_of_force() {
        let idle = IdleGroup { reader: ReaderId::group("g"), remaining: 3, idle_for: Observation::Unknown };
        let unread = ObservedDrain {
            routes_are_read_only: true,
            remaining: 5,
            idle: vec![idle],
            unread_ordered: vec!["orders".to_owned()],
            ..ObservedDrain::default()
        };
        let configured = ObservedDrain { order_configured: vec!["orders".to_owned()], ..unread.clone() };
        let message_for = |observed| match decide(&drain(Observation::Known(observed), 90)) {
            Progress::Waiting { message, .. } => message,
            Progress::MovingLossCounts | Progress::Drained => panic!("it waits"),
        };
        assert_eq!(
            message_for(&unread),
            "topic orders is ordered and has messages to read: stop its producers until they are read, and \
             the broker group is removed automatically; scaleIn.policy Force skips the whole drain: 8 \
             unread messages of all topics stay behind or are deleted"
        );
        assert_eq!(
            message_for(&configured),
            "the order configuration of topic orders names it, so producers of orders send to it; take it out with mqadmin \
             updateOrderConf"
        );
    }
}
