//! Decides when a write is acknowledged, and with which code, from offsets and time alone.
//!
//! | Flush | Replication | Code |
//! |---|---|---|
//! | in time, or not required | in time, or not required | SUCCESS |
//! | late | any | FLUSH_DISK_TIMEOUT |
//! | in time, or not required | late | FLUSH_SLAVE_TIMEOUT |
//! | any, after the broker stopped being the master | not both in time | SERVICE_NOT_AVAILABLE |
//!
//! The response is sent once both have completed or timed out. A late flush takes precedence, because some requests
//! succeed without their slaves. A send gets neither timeout code: see [`protocol::reasons::NotDurable`]. With the last
//! code, the next master may lack the message, so clients resend it to another broker.

use std::time::{Duration, Instant};

use protocol::codes::ResponseCode;
use store::RoleGeneration;

use crate::base::settings::live_values::{FlushMode, LiveSettings};

/// What a stored batch must reach before it is acknowledged. Fixed when the batch is stored, so later setting changes
/// do not affect it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AckCondition {
    /// Role generation in which the batch was stored.
    pub generation: RoleGeneration,
    /// The required flush, if any.
    pub flush: Option<OffsetDeadline>,
    /// The required replication, if any.
    pub replication: Option<ReplicationCondition>,
}

/// A log offset that must be reached by a deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OffsetDeadline {
    /// Physical offset of the end of the batch.
    pub offset: u64,
    /// Time after which the wait has timed out.
    pub deadline: Instant,
}

/// A number of members that must have the log up to an offset by a deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicationCondition {
    /// Number of members, including the master.
    pub members: usize,
    /// The offset that they must have, and the deadline.
    pub due: OffsetDeadline,
}

/// Flush and replication progress of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Watermarks {
    /// Offset up to which the log survives a power loss.
    pub flushed: u64,
    /// Offset up to which the required number of members have the log.
    pub replicated: u64,
    /// The condition's role generation has ended, so these offsets are final.
    pub is_final: bool,
}

/// Result of checking an acknowledgement condition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    /// Keep waiting, at most until this deadline.
    Wait(Instant),
    /// Respond now with this code.
    Respond(ResponseCode),
}

/// The properties of a stored batch that determine its acknowledgement condition.
#[derive(Debug, Clone, Copy)]
pub struct StoredBatch {
    /// Role generation in which the batch was prepared.
    pub generation: RoleGeneration,
    /// Physical offset of the end of the batch.
    pub end: u64,
    /// Arrival time of its first message.
    pub received_at: Instant,
    /// Since when fewer slaves are connected than acknowledgements require.
    pub slaves_missing_since: Option<Instant>,
}

impl AckCondition {
    /// Creates the condition that the settings require, or returns `None` if the batch can be acknowledged immediately.
    pub fn new(settings: &LiveSettings, batch: StoredBatch) -> Option<AckCondition> {
        let due = |deadline| OffsetDeadline { offset: batch.end, deadline };
        let flush = settings.flush == FlushMode::Sync;
        let members = settings.required_acks();
        let condition = AckCondition {
            generation: batch.generation,
            flush: flush.then(|| due(batch.received_at + settings.sync_flush_timeout)),
            replication: (members > 1).then(|| ReplicationCondition {
                members,
                due: due(slave_deadline(settings.slave_timeout, batch)),
            }),
        };
        (condition.flush.is_some() || condition.replication.is_some()).then_some(condition)
    }

    /// Checks the condition against the watermarks and the current time.
    pub fn decide(&self, watermarks: Watermarks, now: Instant) -> Decision {
        let flush = self.flush.map_or(Progress::InTime, |due| due.progress(watermarks.flushed, now));
        let replication =
            self.replication.map_or(Progress::InTime, |c| c.due.progress(watermarks.replicated, now));
        match (flush, replication) {
            (Progress::InTime, Progress::InTime) => Decision::Respond(ResponseCode::SUCCESS),
            _ if watermarks.is_final => Decision::Respond(ResponseCode::SERVICE_NOT_AVAILABLE),
            (Progress::Pending(a), Progress::Pending(b)) => Decision::Wait(a.max(b)),
            (Progress::Pending(a), _) | (_, Progress::Pending(a)) => Decision::Wait(a),
            (Progress::Late, _) => Decision::Respond(ResponseCode::FLUSH_DISK_TIMEOUT),
            (Progress::InTime, Progress::Late) => Decision::Respond(ResponseCode::FLUSH_SLAVE_TIMEOUT),
        }
    }

    /// Limits all deadlines to `latest`.
    pub fn cap_deadline(&mut self, latest: Instant) {
        let replication = self.replication.as_mut().map(|replication| &mut replication.due);
        for due in self.flush.as_mut().into_iter().chain(replication) {
            due.deadline = due.deadline.min(latest);
        }
    }

    /// Returns whether the condition requires exactly `members` replicas, or no replication.
    pub fn matches_replicas(&self, members: usize) -> bool {
        self.replication.is_none_or(|replication| replication.members == members)
    }

    /// Returns whether this condition, of a later batch, can never be due before `earlier`.
    pub fn follows(&self, earlier: &AckCondition) -> bool {
        let later = |this: Option<OffsetDeadline>, that: Option<OffsetDeadline>| match (this, that) {
            (Some(this), Some(that)) => this.offset >= that.offset && this.deadline >= that.deadline,
            (this, that) => this.is_none() && that.is_none(),
        };
        let members = |p: &AckCondition| p.replication.map(|c| c.members);
        self.generation == earlier.generation
            && later(self.flush, earlier.flush)
            && later(self.replication.map(|c| c.due), earlier.replication.map(|c| c.due))
            && members(self) == members(earlier)
    }
}

/// Returns the replication deadline. If slaves have been missing for the whole timeout already, it is immediate:
/// waiting for each message would only make clients time out and send duplicates.
fn slave_deadline(timeout: Duration, batch: StoredBatch) -> Instant {
    let missing = batch
        .slaves_missing_since
        .is_some_and(|since| batch.received_at.saturating_duration_since(since) >= timeout);
    if missing { batch.received_at } else { batch.received_at + timeout }
}

enum Progress {
    InTime,
    Late,
    Pending(Instant),
}

impl OffsetDeadline {
    fn progress(&self, offset: u64, now: Instant) -> Progress {
        if offset >= self.offset {
            Progress::InTime
        } else if now >= self.deadline {
            Progress::Late
        } else {
            Progress::Pending(self.deadline)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::settings::live_values::BrokerRole;

    const SUCCESS: Decision = Decision::Respond(ResponseCode::SUCCESS);
    const FLUSH_LATE: Decision = Decision::Respond(ResponseCode::FLUSH_DISK_TIMEOUT);
    const SLAVE_LATE: Decision = Decision::Respond(ResponseCode::FLUSH_SLAVE_TIMEOUT);

    fn condition(received_at: Instant, flush_secs: Option<u64>, slave_secs: Option<u64>) -> AckCondition {
        let due = |secs| OffsetDeadline { offset: 100, deadline: received_at + Duration::from_secs(secs) };
        AckCondition {
            generation: RoleGeneration::default(),
            flush: flush_secs.map(due),
            replication: slave_secs.map(|secs| ReplicationCondition { members: 2, due: due(secs) }),
        }
    }

    /// Flushed offset, replicated offset, seconds since the batch arrived, and the expected decision.
    type Case = (u64, u64, u64, Decision);

    fn check(received_at: Instant, condition: AckCondition, cases: &[Case]) {
        for (flushed, replicated, secs, want) in cases {
            let reached = Watermarks { flushed: *flushed, replicated: *replicated, is_final: false };
            let got = condition.decide(reached, received_at + Duration::from_secs(*secs));
            assert_eq!(got, *want, "flushed {flushed}, replicated {replicated}, after {secs} s");
        }
    }

    #[test]
    fn responds_when_flushed_or_timed_out() {
        let t = Instant::now();
        let until = |secs| Decision::Wait(t + Duration::from_secs(secs));
        let cases =
            [(99, 0, 0, until(5)), (100, 0, 0, SUCCESS), (99, 0, 5, FLUSH_LATE), (100, 0, 5, SUCCESS)];
        check(t, condition(t, Some(5), None), &cases);
    }

    #[test]
    fn responds_when_replicated_or_timed_out() {
        let t = Instant::now();
        let until = |secs| Decision::Wait(t + Duration::from_secs(secs));
        let cases =
            [(0, 99, 0, until(3)), (0, 100, 0, SUCCESS), (0, 99, 3, SLAVE_LATE), (0, 100, 9, SUCCESS)];
        check(t, condition(t, None, Some(3)), &cases);
    }

    #[test]
    fn waits_for_both_and_flush_timeout_takes_precedence() {
        let t = Instant::now();
        let until = |secs| Decision::Wait(t + Duration::from_secs(secs));
        let slaves_first = [
            (99, 99, 0, until(5)),
            (100, 99, 0, until(3)),
            (99, 100, 0, until(5)),
            (100, 100, 0, SUCCESS),
            (100, 99, 3, SLAVE_LATE),
            // The slaves are late, the flush is still awaited.
            (99, 99, 3, until(5)),
            (100, 99, 4, SLAVE_LATE),
            (99, 100, 4, until(5)),
            (99, 100, 5, FLUSH_LATE),
            (99, 99, 5, FLUSH_LATE),
            (100, 100, 9, SUCCESS),
        ];
        check(t, condition(t, Some(5), Some(3)), &slaves_first);
        let flush_first = [
            (99, 99, 0, until(3)),
            (99, 99, 1, until(3)),
            (99, 100, 1, FLUSH_LATE),
            (100, 99, 1, until(3)),
            (100, 99, 3, SLAVE_LATE),
            (99, 99, 3, FLUSH_LATE),
        ];
        check(t, condition(t, Some(1), Some(3)), &flush_first);
    }

    #[test]
    fn unmet_condition_is_unavailable_after_its_generation_ends() {
        let t = Instant::now();
        let again = Decision::Respond(ResponseCode::SERVICE_NOT_AVAILABLE);
        for (flushed, replicated, secs, want) in [
            (100, 100, 0, SUCCESS),
            (99, 100, 0, again),
            (100, 99, 0, again),
            (100, 99, 9, again),
            (0, 0, 9, again),
        ] {
            let reached = Watermarks { flushed, replicated, is_final: true };
            let got = condition(t, Some(5), Some(3)).decide(reached, t + Duration::from_secs(secs));
            assert_eq!(got, want, "flushed {flushed}, replicated {replicated}, after {secs} s");
        }
    }

    fn settings(role: BrokerRole, in_sync_replicas: usize, flush: FlushMode) -> LiveSettings {
        let config = crate::Config::from_properties(&[]).unwrap();
        LiveSettings { role, in_sync_replicas, flush, slave_timeout: Duration::from_secs(3), ..config.live }
    }

    #[test]
    fn condition_follows_from_role_replicas_and_flush_mode() {
        use BrokerRole::{AsyncMaster, SyncMaster};
        let t = Instant::now();
        let generation = RoleGeneration::default();
        let batch = StoredBatch { generation, end: 100, received_at: t, slaves_missing_since: None };
        for (role, replicas, flush, want) in [
            (AsyncMaster, 1, FlushMode::Async, None),
            (AsyncMaster, 3, FlushMode::Async, None),
            (SyncMaster, 1, FlushMode::Async, None),
            (AsyncMaster, 2, FlushMode::Sync, Some(condition(t, Some(5), None))),
            (SyncMaster, 1, FlushMode::Sync, Some(condition(t, Some(5), None))),
            (SyncMaster, 2, FlushMode::Async, Some(condition(t, None, Some(3)))),
            (SyncMaster, 2, FlushMode::Sync, Some(condition(t, Some(5), Some(3)))),
        ] {
            let settings = settings(role, replicas, flush);
            assert_eq!(AckCondition::new(&settings, batch), want, "{settings:?}");
        }
    }

    #[test]
    fn slaves_that_have_been_missing_for_long_are_not_waited_for() {
        let t = Instant::now();
        let settings = settings(BrokerRole::SyncMaster, 2, FlushMode::Async);
        let nothing = Watermarks { flushed: 0, replicated: 0, is_final: false };
        let generation = RoleGeneration::default();
        let wait = Decision::Wait(t + Duration::from_secs(3));
        let ago = |ms| t.checked_sub(Duration::from_millis(ms));
        for (slaves_missing_since, want) in [
            (None, wait),
            (ago(0), wait),
            (ago(2_999), wait),
            (ago(3_000), SLAVE_LATE),
            (Some(t + Duration::from_secs(1)), wait),
        ] {
            let ack = AckCondition::new(
                &settings,
                StoredBatch { generation, end: 100, received_at: t, slaves_missing_since },
            );
            assert_eq!(ack.unwrap().decide(nothing, t), want, "{slaves_missing_since:?}");
        }
    }

    #[test]
    fn conditions_of_the_same_kind_are_ordered() {
        let t = Instant::now();
        let later = t + Duration::from_secs(1);
        for (flush, slaves) in [(Some(5), None), (None, Some(3)), (Some(5), Some(3))] {
            assert!(condition(later, flush, slaves).follows(&condition(t, flush, slaves)));
            assert!(
                !condition(t, flush, slaves).follows(&condition(later, flush, slaves)),
                "its deadline is earlier"
            );
        }
        let both = condition(t, Some(5), Some(3));
        assert!(
            !condition(later, None, Some(3)).follows(&both) && !both.follows(&condition(t, Some(5), None))
        );
        let three = AckCondition {
            replication: both.replication.map(|c| ReplicationCondition { members: 3, ..c }),
            ..both
        };
        assert!(!both.follows(&three) && !three.follows(&both));
    }
}
