//! Decides when a write is acknowledged, and with which code, from offsets and time alone.
//!
//! | Flush | Replication | Code |
//! |---|---|---|
//! | in time, or not required | in time, or not required | SUCCESS |
//! | late | in time, or not required | FLUSH_DISK_TIMEOUT |
//! | any | late | FLUSH_SLAVE_TIMEOUT |
//! | any, after the broker stopped being the master | not both in time | SERVICE_NOT_AVAILABLE |
//!
//! All codes but the last mean that the message is stored. As in Java, the response is sent once both have completed or
//! timed out, and a replication timeout takes precedence. With the last code, the next master may lack the message, so
//! clients resend it to another broker.

use std::time::{Duration, Instant};

use protocol::codes::ResponseCode;
use store::Term;

use crate::settings::live::{FlushMode, LiveSettings};

/// What a stored batch must reach before it is acknowledged. Fixed when the batch is stored, so later setting changes
/// do not affect it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Promise {
    /// Role generation in which the batch was stored.
    pub term: Term,
    /// The required flush, if any.
    pub flush: Option<Due>,
    /// The required replication, if any.
    pub copies: Option<Copies>,
}

/// A log offset that must be reached by a deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Due {
    /// Physical offset of the end of the batch.
    pub to: u64,
    /// Time after which the wait has timed out.
    pub deadline: Instant,
}

/// A number of members that must have the log up to an offset by a deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Copies {
    /// Number of members, including the master.
    pub members: usize,
    /// The offset that they must have, and the deadline.
    pub due: Due,
}

/// Flush and replication progress of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reached {
    /// Offset up to which the log survives a power loss.
    pub flushed: u64,
    /// Offset up to which the required number of members have the log.
    pub replicated: u64,
    /// The condition's role generation has ended, so these offsets are final.
    pub over: bool,
}

/// Result of checking an acknowledgement condition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    /// Keep waiting, at most until this deadline.
    Wait(Instant),
    /// Respond now with this code.
    Answer(ResponseCode),
}

/// The properties of a stored batch that determine its acknowledgement condition.
#[derive(Debug, Clone, Copy)]
pub struct StoredBatch {
    /// Role generation in which the batch was prepared.
    pub term: Term,
    /// Physical offset of the end of the batch.
    pub end: u64,
    /// Arrival time of its first message.
    pub begun: Instant,
    /// Since when fewer slaves are connected than acknowledgements require.
    pub slaves_missing_since: Option<Instant>,
}

impl Promise {
    /// Creates the condition that the settings require, or returns `None` if the batch can be acknowledged immediately.
    pub fn new(settings: &LiveSettings, batch: StoredBatch) -> Option<Promise> {
        let due = |deadline| Due { to: batch.end, deadline };
        let flush = settings.flush == FlushMode::Sync;
        let members = settings.required_acks();
        let promise = Promise {
            term: batch.term,
            flush: flush.then(|| due(batch.begun + settings.sync_flush_timeout)),
            copies: (members > 1)
                .then(|| Copies { members, due: due(slave_deadline(settings.slave_timeout, batch)) }),
        };
        (promise.flush.is_some() || promise.copies.is_some()).then_some(promise)
    }

    /// Decides what to do with the answer now.
    pub fn decide(&self, reached: Reached, now: Instant) -> Decision {
        let flush = self.flush.map_or(Progress::InTime, |due| due.progress(reached.flushed, now));
        let copies = self.copies.map_or(Progress::InTime, |c| c.due.progress(reached.replicated, now));
        match (flush, copies) {
            (Progress::InTime, Progress::InTime) => Decision::Answer(ResponseCode::SUCCESS),
            _ if reached.over => Decision::Answer(ResponseCode::SERVICE_NOT_AVAILABLE),
            (Progress::Pending(a), Progress::Pending(b)) => Decision::Wait(a.max(b)),
            (Progress::Pending(a), _) | (_, Progress::Pending(a)) => Decision::Wait(a),
            (_, Progress::Late) => Decision::Answer(ResponseCode::FLUSH_SLAVE_TIMEOUT),
            (Progress::Late, Progress::InTime) => Decision::Answer(ResponseCode::FLUSH_DISK_TIMEOUT),
        }
    }

    /// Limits all deadlines to `latest`.
    pub fn hurry(&mut self, latest: Instant) {
        let copies = self.copies.as_mut().map(|copies| &mut copies.due);
        for due in self.flush.as_mut().into_iter().chain(copies) {
            due.deadline = due.deadline.min(latest);
        }
    }

    /// Returns whether the condition requires exactly `members` replicas, or no replication.
    pub fn is_of(&self, members: usize) -> bool {
        self.copies.is_none_or(|copies| copies.members == members)
    }

    /// Returns whether this condition, of a later batch, can never be due before `earlier`.
    pub fn follows(&self, earlier: &Promise) -> bool {
        let later = |this: Option<Due>, that: Option<Due>| match (this, that) {
            (Some(this), Some(that)) => this.to >= that.to && this.deadline >= that.deadline,
            (this, that) => this.is_none() && that.is_none(),
        };
        let members = |p: &Promise| p.copies.map(|c| c.members);
        self.term == earlier.term
            && later(self.flush, earlier.flush)
            && later(self.copies.map(|c| c.due), earlier.copies.map(|c| c.due))
            && members(self) == members(earlier)
    }
}

/// Returns the replication deadline. If slaves have been missing for the whole timeout already, it is immediate:
/// waiting for each message would only make clients time out and send duplicates.
fn slave_deadline(timeout: Duration, batch: StoredBatch) -> Instant {
    let missing = batch
        .slaves_missing_since
        .is_some_and(|since| batch.begun.saturating_duration_since(since) >= timeout);
    if missing { batch.begun } else { batch.begun + timeout }
}

enum Progress {
    InTime,
    Late,
    Pending(Instant),
}

impl Due {
    fn progress(&self, reached: u64, now: Instant) -> Progress {
        if reached >= self.to {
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
    use crate::settings::live::BrokerRole;

    const SUCCESS: Decision = Decision::Answer(ResponseCode::SUCCESS);
    const FLUSH_LATE: Decision = Decision::Answer(ResponseCode::FLUSH_DISK_TIMEOUT);
    const SLAVE_LATE: Decision = Decision::Answer(ResponseCode::FLUSH_SLAVE_TIMEOUT);

    fn promise(begun: Instant, flush_secs: Option<u64>, slave_secs: Option<u64>) -> Promise {
        let due = |secs| Due { to: 100, deadline: begun + Duration::from_secs(secs) };
        Promise {
            term: Term::default(),
            flush: flush_secs.map(due),
            copies: slave_secs.map(|secs| Copies { members: 2, due: due(secs) }),
        }
    }

    /// Flushed offset, replicated offset, seconds since the batch arrived, and the expected decision.
    type Case = (u64, u64, u64, Decision);

    fn check(begun: Instant, promise: Promise, cases: &[Case]) {
        for (flushed, replicated, secs, want) in cases {
            let reached = Reached { flushed: *flushed, replicated: *replicated, over: false };
            let got = promise.decide(reached, begun + Duration::from_secs(*secs));
            assert_eq!(got, *want, "flushed {flushed}, replicated {replicated}, after {secs} s");
        }
    }

    #[test]
    fn an_answer_leaves_when_the_flush_covers_it_or_its_time_is_over() {
        let t = Instant::now();
        let until = |secs| Decision::Wait(t + Duration::from_secs(secs));
        let cases =
            [(99, 0, 0, until(5)), (100, 0, 0, SUCCESS), (99, 0, 5, FLUSH_LATE), (100, 0, 5, SUCCESS)];
        check(t, promise(t, Some(5), None), &cases);
    }

    #[test]
    fn an_answer_leaves_when_the_slaves_have_it_or_their_time_is_over() {
        let t = Instant::now();
        let until = |secs| Decision::Wait(t + Duration::from_secs(secs));
        let cases =
            [(0, 99, 0, until(3)), (0, 100, 0, SUCCESS), (0, 99, 3, SLAVE_LATE), (0, 100, 9, SUCCESS)];
        check(t, promise(t, None, Some(3)), &cases);
    }

    #[test]
    fn with_both_asked_for_the_answer_waits_for_both_and_tells_of_the_slaves_last() {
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
            (99, 99, 5, SLAVE_LATE),
            (100, 100, 9, SUCCESS),
        ];
        check(t, promise(t, Some(5), Some(3)), &slaves_first);
        let flush_first = [
            (99, 99, 0, until(3)),
            (99, 99, 1, until(3)),
            (99, 100, 1, FLUSH_LATE),
            (100, 99, 1, until(3)),
            (100, 99, 3, SLAVE_LATE),
            (99, 99, 3, SLAVE_LATE),
        ];
        check(t, promise(t, Some(1), Some(3)), &flush_first);
    }

    #[test]
    fn what_was_not_kept_when_its_term_ended_is_to_be_sent_again() {
        let t = Instant::now();
        let again = Decision::Answer(ResponseCode::SERVICE_NOT_AVAILABLE);
        for (flushed, replicated, secs, want) in [
            (100, 100, 0, SUCCESS),
            (99, 100, 0, again),
            (100, 99, 0, again),
            (100, 99, 9, again),
            (0, 0, 9, again),
        ] {
            let reached = Reached { flushed, replicated, over: true };
            let got = promise(t, Some(5), Some(3)).decide(reached, t + Duration::from_secs(secs));
            assert_eq!(got, want, "flushed {flushed}, replicated {replicated}, after {secs} s");
        }
    }

    fn settings(role: BrokerRole, in_sync_replicas: usize, flush: FlushMode) -> LiveSettings {
        let config = crate::Config::from_properties(&[]).unwrap();
        LiveSettings { role, in_sync_replicas, flush, slave_timeout: Duration::from_secs(3), ..config.live }
    }

    #[test]
    fn a_promise_is_what_role_replicas_and_flush_mode_say() {
        use BrokerRole::{AsyncMaster, SyncMaster};
        let t = Instant::now();
        let term = Term::default();
        let batch = StoredBatch { term, end: 100, begun: t, slaves_missing_since: None };
        for (role, replicas, flush, want) in [
            (AsyncMaster, 1, FlushMode::Async, None),
            (AsyncMaster, 3, FlushMode::Async, None),
            (SyncMaster, 1, FlushMode::Async, None),
            (AsyncMaster, 2, FlushMode::Sync, Some(promise(t, Some(5), None))),
            (SyncMaster, 1, FlushMode::Sync, Some(promise(t, Some(5), None))),
            (SyncMaster, 2, FlushMode::Async, Some(promise(t, None, Some(3)))),
            (SyncMaster, 2, FlushMode::Sync, Some(promise(t, Some(5), Some(3)))),
        ] {
            let settings = settings(role, replicas, flush);
            assert_eq!(Promise::new(&settings, batch), want, "{settings:?}");
        }
    }

    #[test]
    fn slaves_that_have_been_missing_for_long_are_not_waited_for() {
        let t = Instant::now();
        let settings = settings(BrokerRole::SyncMaster, 2, FlushMode::Async);
        let nothing = Reached { flushed: 0, replicated: 0, over: false };
        let term = Term::default();
        let wait = Decision::Wait(t + Duration::from_secs(3));
        let ago = |ms| t.checked_sub(Duration::from_millis(ms));
        for (slaves_missing_since, want) in [
            (None, wait),
            (ago(0), wait),
            (ago(2_999), wait),
            (ago(3_000), SLAVE_LATE),
            (Some(t + Duration::from_secs(1)), wait),
        ] {
            let promise =
                Promise::new(&settings, StoredBatch { term, end: 100, begun: t, slaves_missing_since });
            assert_eq!(promise.unwrap().decide(nothing, t), want, "{slaves_missing_since:?}");
        }
    }

    #[test]
    fn promises_of_one_kind_follow_each_other() {
        let t = Instant::now();
        let later = t + Duration::from_secs(1);
        for (flush, slaves) in [(Some(5), None), (None, Some(3)), (Some(5), Some(3))] {
            assert!(promise(later, flush, slaves).follows(&promise(t, flush, slaves)));
            assert!(
                !promise(t, flush, slaves).follows(&promise(later, flush, slaves)),
                "its time is over first"
            );
        }
        let both = promise(t, Some(5), Some(3));
        assert!(!promise(later, None, Some(3)).follows(&both) && !both.follows(&promise(t, Some(5), None)));
        let three = Promise { copies: both.copies.map(|c| Copies { members: 3, ..c }), ..both };
        assert!(!both.follows(&three) && !three.follows(&both));
    }
}
