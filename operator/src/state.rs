//! Per-cluster state that is retained between reconciles. It is safe to lose, because a new leader starts without it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{DefaultHasher, Hasher};
use std::time::Duration;

use manifest::cluster::ClusterStatus;
use manifest::cluster::status::Condition;
use planner::Timestamp;
use planner::access::SecretWrite;
use planner::object::ObjectRef;
use planner::observed::Admitted;
use planner::step::{Action, Waiting};
use serde_json::Value;
use tokio::time::Instant;

use crate::failure::Failure;
use crate::owner::OtherOwnerState;

/// Minimum time between status writes, unless a condition changes.
const MIN_STATUS_INTERVAL: Duration = Duration::from_secs(1);
/// How long members may be unresponsive before conditions become `Unknown`.
const UNKNOWN_GRACE_PERIOD: Duration = Duration::from_secs(30);
/// Number of consecutive repeats after which the same steps are considered to have no effect.
const MAX_REPEATS: u32 = 5;
/// Number of consecutive reconciles with a failed write after which the status reports it.
const MIN_REPORTED_FAILURES: u32 = 3;

/// The retained state of one cluster.
#[derive(Debug, Default)]
pub struct ClusterState {
    /// Objects that have the name of a child resource but are not cached: they belong to another owner or have lost
    /// their label.
    pub uncached_objects: BTreeMap<ObjectRef, Option<Value>>,
    /// Used while another operator manages the cluster.
    pub other_owner: OtherOwnerState,
    /// The child resources that the API server stored differently from how they were last written.
    pub admitted: BTreeMap<ObjectRef, Admitted>,
    /// The last failure to write that needs an administrator, and how many reconciles in a row have had one.
    write_failure: Option<(String, u32)>,
    status_written: Option<Instant>,
    unresponsive_since: Option<Instant>,
    reported: BTreeSet<String>,
    /// A hash of the last executed steps. The steps themselves are too large to retain.
    last_digest: u64,
    repeats: u32,
}

impl ClusterState {
    /// Returns the entries of `waiting` that need an event and have not been reported yet, without duplicates.
    pub fn unreported<'a>(&mut self, waiting: &'a [Waiting]) -> Vec<&'a Waiting> {
        let mut known = std::mem::take(&mut self.reported);
        let all = || waiting.iter().filter(|waiting| waiting.needs_event());
        self.reported = all().map(dedup_key).collect();
        all().filter(|waiting| known.insert(dedup_key(waiting))).collect()
    }

    /// Returns how long to wait before writing `status`, or `None` if it is unchanged.
    pub fn status_write_delay(
        &mut self,
        before: &ClusterStatus,
        status: &ClusterStatus,
        now: Instant,
    ) -> Option<Duration> {
        let epochs = |status: &ClusterStatus| -> Vec<i64> {
            status.brokers.group_statuses.iter().filter_map(|group| group.epoch).collect()
        };

        // Other components rely on the master named in the status, so a new epoch is written without the grace period.
        if becomes_unknown(before, status) && epochs(before) == epochs(status) {
            let since = *self.unresponsive_since.get_or_insert(now);
            let remaining = UNKNOWN_GRACE_PERIOD.saturating_sub(now.duration_since(since));
            if !remaining.is_zero() {
                return Some(remaining);
            }
        } else {
            self.unresponsive_since = None;
        }

        if before == status {
            return None;
        }

        let conditions = |status: &ClusterStatus| -> Vec<(String, String, String)> {
            let key = |condition: &Condition| {
                (condition.kind.clone(), condition.status.clone(), condition.reason.clone())
            };
            status.conditions.iter().map(key).collect()
        };
        let remaining =
            self.status_written.map(|at| MIN_STATUS_INTERVAL.saturating_sub(now.duration_since(at)));
        match remaining {
            Some(remaining) if conditions(before) == conditions(status) => Some(remaining),
            _ => Some(Duration::ZERO),
        }
    }

    /// Records the API server's response to a write of a child resource, as the baseline for later comparisons.
    pub fn child_was_written(&mut self, action: &Action, stored: &Value, now: Timestamp) {
        let (Action::Create(object)
        | Action::CreateSecret { object, .. }
        | Action::Apply { object, .. }
        | Action::WriteSecret(SecretWrite { object, .. })) = action
        else {
            return;
        };

        match planner::difference_hash(object, stored) {
            Some(hash) => self.admitted.insert(object.reference.clone(), Admitted { hash, at: now }),
            None => self.admitted.remove(&object.reference),
        };
    }

    /// Records how a reconcile ended.
    pub fn reconcile_ended(&mut self, failure: Option<&Failure>) {
        match failure {
            Some(
                failure @ (Failure::Rejected { .. }
                | Failure::Forbidden { .. }
                | Failure::NoEffect { .. }
                | Failure::Unavailable { .. }),
            ) => {
                let count = self.write_failure.as_ref().map_or(0, |(_, count)| *count);
                self.write_failure = Some((failure.to_string(), count.saturating_add(1)));
            }
            Some(_) => {}
            None => self.write_failure = None,
        }
    }

    /// Returns why writes keep failing, if they do.
    pub fn write_failure(&self) -> Option<String> {
        let persistent = self.write_failure.as_ref().filter(|(_, count)| *count >= MIN_REPORTED_FAILURES);
        persistent.map(|(text, _)| text.clone())
    }

    /// Records the time of a status write.
    pub fn status_was_written(&mut self, now: Instant) {
        self.status_written = Some(now);
    }

    /// Records the executed steps. Returns how many times in a row they have run, once that exceeds the limit.
    pub fn repeated(&mut self, done: Vec<Action>) -> Option<u32> {
        let done: Vec<Action> = done.into_iter().map(without_version).collect();
        let digest = digest(&done);
        let same = !done.is_empty() && digest == self.last_digest && !done.iter().all(Action::is_member_call);
        self.repeats = if same { self.repeats + 1 } else { 0 };
        self.last_digest = digest;
        (self.repeats >= MAX_REPEATS).then_some(self.repeats + 1)
    }
}

/// Hashes a list of steps.
fn digest(done: &[Action]) -> u64 {
    struct Digest(DefaultHasher);
    impl fmt::Write for Digest {
        fn write_str(&mut self, text: &str) -> fmt::Result {
            self.0.write(text.as_bytes());
            Ok(())
        }
    }

    let mut digest = Digest(DefaultHasher::new());
    // Writing to a hasher cannot fail.
    let _ = fmt::Write::write_fmt(&mut digest, format_args!("{done:?}"));
    digest.0.finish()
}

/// Clears the resource version, which differs after every write, even one without effect.
fn without_version(mut action: Action) -> Action {
    if let Action::Apply { resource_version, .. } = &mut action {
        *resource_version = None;
    }
    action
}

/// Returns whether any existing condition changes to `Unknown`.
fn becomes_unknown(before: &ClusterStatus, status: &ClusterStatus) -> bool {
    let is_unknown = |status: &ClusterStatus, kind: &str| {
        status.conditions.iter().any(|condition| condition.kind == kind && condition.status == "Unknown")
    };
    status.conditions.iter().any(|condition| {
        condition.status == "Unknown"
            && !is_unknown(before, &condition.kind)
            && before.conditions.iter().any(|known| known.kind == condition.kind)
    })
}

/// Returns the reason and message without digits, because the numbers change during the wait.
fn dedup_key(waiting: &Waiting) -> String {
    let words: String = waiting.message.chars().filter(|letter| !letter.is_ascii_digit()).collect();
    format!("{} {words}", waiting.reason)
}

#[cfg(test)]
mod tests {
    use planner::step::{Action, WaitReason};

    use super::*;

    fn status(ready: &str, reason: &str, generation: i64) -> ClusterStatus {
        ClusterStatus {
            observed_generation: Some(generation),
            conditions: vec![Condition {
                kind: "Ready".to_owned(),
                status: ready.to_owned(),
                reason: reason.to_owned(),
                message: String::new(),
                last_transition_time: String::new(),
                observed_generation: None,
            }],
            ..ClusterStatus::default()
        }
    }

    #[test]
    fn a_status_is_written_once_a_second_and_at_once_when_a_condition_changes() {
        let (mut state, now) = (ClusterState::default(), Instant::now());
        let (before, after) = (status("True", "AllInSync", 1), status("True", "AllInSync", 2));
        assert_eq!(state.status_write_delay(&before, &before, now), None);
        assert_eq!(state.status_write_delay(&before, &after, now), Some(Duration::ZERO));
        state.status_was_written(now);
        assert_eq!(state.status_write_delay(&before, &after, now), Some(MIN_STATUS_INTERVAL));
        assert_eq!(
            state.status_write_delay(&before, &after, now + MIN_STATUS_INTERVAL),
            Some(Duration::ZERO)
        );
        assert_eq!(
            state.status_write_delay(&before, &status("False", "Degraded", 2), now),
            Some(Duration::ZERO)
        );
    }

    #[test]
    fn unknown_conditions_are_written_only_after_a_grace_period() {
        let (mut state, now) = (ClusterState::default(), Instant::now());
        let (known, unknown) = (status("True", "AllInSync", 1), status("Unknown", "ObservationFailed", 1));
        assert_eq!(state.status_write_delay(&known, &unknown, now), Some(UNKNOWN_GRACE_PERIOD));
        let later = now + Duration::from_secs(20);
        assert_eq!(state.status_write_delay(&known, &unknown, later), Some(Duration::from_secs(10)));
        // One response resets the grace period.
        assert_eq!(state.status_write_delay(&known, &known, later), None);
        assert_eq!(
            state.status_write_delay(&known, &unknown, now + UNKNOWN_GRACE_PERIOD),
            Some(UNKNOWN_GRACE_PERIOD)
        );
        assert_eq!(
            state.status_write_delay(&known, &unknown, now + 2 * UNKNOWN_GRACE_PERIOD),
            Some(Duration::ZERO)
        );
        assert_eq!(state.status_write_delay(&unknown, &unknown, now + 2 * UNKNOWN_GRACE_PERIOD), None);
    }

    #[test]
    fn blocked_step_is_reported_once_even_if_its_numbers_change() {
        let mut state = ClusterState::default();
        let blocked = |message: &str| Waiting::blocked(WaitReason::TimedOut, message);
        let first = [blocked("group 1 drains for 10 s")];
        assert_eq!(state.unreported(&first).len(), 1);
        assert_eq!(state.unreported(&[blocked("group 1 drains for 12 s")]).len(), 0);
        assert_eq!(state.unreported(&[]).len(), 0);
        assert_eq!(state.unreported(&first).len(), 1);
        assert_eq!(state.unreported(&[Waiting { blocked: false, ..blocked("other") }]).len(), 0);
        // Three groups, two of them blocked with the same message.
        let three = ["a", "b", "b"].map(blocked);
        assert_eq!(state.unreported(&three).len(), 2);
    }

    #[test]
    fn repeated_steps_are_detected_except_for_member_updates() {
        let mut state = ClusterState::default();
        let taken: Vec<Option<u32>> = (0..7).map(|_| state.repeated(vec![Action::AddFinalizer])).collect();
        assert_eq!(taken, [None, None, None, None, None, Some(6), Some(7)]);
        assert_eq!(state.repeated(Vec::new()), None);
        assert_eq!(state.repeated(vec![Action::AddFinalizer]), None);
        // A StatefulSet whose change is reverted immediately has a new resource version each time.
        let set = |version: u32| Action::Apply {
            object: planner::object::Object {
                reference: ObjectRef::new(planner::object::Kind::StatefulSet, "s"),
                json: Value::Null,
            },
            uid: "u".to_owned(),
            resource_version: Some(version.to_string()),
        };
        let taken: Vec<Option<u32>> = (0..6).map(|version| state.repeated(vec![set(version)])).collect();
        assert_eq!(taken, [None, None, None, None, None, Some(6)]);
        let push = || vec![Action::CopyMetadata { from: vec![0], to: 1 }];
        assert!((0..20).all(|_| state.repeated(push()).is_none()));
    }
}
