//! Limits how many clusters do a rolling restart at the same time. Without it, an operator upgrade would restart them
//! all at once. A stalled cluster loses its slot, so that it cannot block the others.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use planner::step::{Plan, WaitReason};
use tokio::time::Instant;

use crate::caches::ClusterKey;

/// How long a cluster keeps its slot while a member is not ready and the rollout makes no progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(300);

/// The slots that clusters must hold to restart pods.
#[derive(Debug)]
pub struct RolloutSlots {
    limit: usize,
    taken: Mutex<HashMap<ClusterKey, Slot>>,
}

#[derive(Debug)]
struct Slot {
    /// The number of updated pods when progress was last recorded.
    done: Option<i32>,
    since: Instant,
}

impl Slot {
    fn is_stalled(&self) -> bool {
        self.since.elapsed() >= STALL_TIMEOUT
    }
}

impl RolloutSlots {
    pub fn new(limit: u32) -> RolloutSlots {
        RolloutSlots { limit: usize::try_from(limit).unwrap_or(usize::MAX), taken: Mutex::default() }
    }

    /// Returns the clusters (`namespace/name`) that occupy all slots. Empty if this cluster may proceed.
    pub fn blockers(&self, key: &ClusterKey) -> Vec<String> {
        self.others(&self.taken.lock(), key)
    }

    /// Acquires a slot for the cluster.
    ///
    /// # Errors
    /// All slots are occupied, by the returned clusters.
    pub fn acquire(&self, key: &ClusterKey) -> Result<(), Vec<String>> {
        let mut taken = self.taken.lock();
        let others = self.others(&taken, key);
        if !others.is_empty() {
            return Err(others);
        }

        if !taken.contains_key(key) {
            if taken.len() >= self.limit {
                taken.retain(|_, slot| !slot.is_stalled());
            }
            taken.insert(key.clone(), Slot { done: None, since: Instant::now() });
        }
        Ok(())
    }

    /// Resets the stall timer of a cluster that holds a slot, if it is making progress.
    pub fn record_progress(&self, key: &ClusterKey, plan: &Plan) {
        let mut taken = self.taken.lock();
        let Some(slot) = taken.get_mut(key) else { return };
        let done = plan.status.rollout.as_ref().map(|rollout| rollout.done);
        // A cluster whose members are all ready is not stalled. It may be waiting for a maintenance window or for
        // producers.
        if slot.done != done || all_are_ready(plan) {
            *slot = Slot { done, since: Instant::now() };
        }
    }

    /// Releases the cluster's slot, if it has one.
    pub fn release(&self, key: &ClusterKey) {
        self.taken.lock().remove(key);
    }

    fn others(&self, taken: &HashMap<ClusterKey, Slot>, key: &ClusterKey) -> Vec<String> {
        let active = taken.iter().filter(|(_, slot)| !slot.is_stalled());
        let mut others: Vec<String> = active.map(|(other, _)| other.to_string()).collect();
        if taken.contains_key(key) || others.len() < self.limit {
            return Vec::new();
        }
        others.sort();
        others
    }
}

/// Returns whether a cluster needs a slot: its rollout has started, and it is not waiting for approval or a maintenance
/// window with all members ready.
pub fn is_needed(plan: &Plan) -> bool {
    let waits_long = || {
        let long = plan.waiting.iter().any(|waiting| {
            [WaitReason::AwaitingApproval, WaitReason::WindowClosed].contains(&waiting.reason)
        });
        long && all_are_ready(plan)
    };
    plan.status
        .rollout
        .as_ref()
        .is_some_and(|rollout| rollout.current.is_some() || (rollout.done > 0 && !waits_long()))
}

/// Returns whether a cluster that does not need a slot may release it. The slot is retained until all members are
/// ready, because whatever broke the last restarted member could also break the next cluster. A paused, stopped or
/// deleted cluster always releases it.
pub fn can_release(plan: &Plan) -> bool {
    let is_suspended = plan.status.conditions.iter().any(|condition| match condition.kind.as_str() {
        "Paused" | "Stopped" => condition.status == "True",
        "Ready" => condition.reason == "Deleting",
        _ => false,
    });
    is_suspended || all_are_ready(plan)
}

fn all_are_ready(plan: &Plan) -> bool {
    let name_servers = &plan.status.name_servers;
    let mut members = plan.status.brokers.group_statuses.iter().flat_map(|group| &group.members);
    let controllers = plan.status.controllers.as_ref();
    name_servers.ready >= name_servers.replicas
        && controllers.is_none_or(|all| all.ready >= all.replicas)
        && members.all(|member| member.ready)
}

#[cfg(test)]
mod tests {
    use manifest::cluster::status::RolloutStatus;
    use planner::step::Waiting;

    use super::*;

    #[test]
    fn rollout_waiting_for_approval_or_a_window_needs_no_slot() {
        let plan = |done: i32, current: Option<&str>, reason: WaitReason, ready: bool| {
            let waiting = Waiting { reason, message: String::new(), blocked: false, field: None };
            let mut plan = Plan { waiting: vec![waiting], ..Plan::default() };
            let current = current.map(str::to_owned);
            plan.status.rollout = Some(RolloutStatus { done, total: 4, current, ..RolloutStatus::default() });
            let groups = serde_json::json!([{ "index": 0, "name": "g", "state": "Active", "members": [
                { "ordinal": 0, "pod": "g-0", "ready": ready },
            ] }]);
            plan.status.brokers.group_statuses = serde_json::from_value(groups).unwrap();
            plan
        };
        let cases = [
            ("not begun", plan(0, None, WaitReason::RollingOut, true), false),
            ("it restarts one", plan(0, Some("g-0"), WaitReason::RollingOut, true), true),
            ("the next one waits", plan(2, None, WaitReason::RollingOut, true), true),
            ("masters wait for approval", plan(2, None, WaitReason::AwaitingApproval, true), false),
            ("the rest waits for a window", plan(2, None, WaitReason::WindowClosed, true), false),
            ("one is down", plan(2, None, WaitReason::AwaitingApproval, false), true),
        ];
        for (name, plan, needed) in cases {
            assert_eq!(is_needed(&plan), needed, "{name}");
        }
        assert!(!is_needed(&Plan::default()));
    }

    #[test]
    fn slot_is_held_until_the_last_restarted_member_is_ready() {
        let plan = |ready: i32, member: bool, kind: &str, reason: &str| {
            let mut plan = Plan::default();
            let condition = serde_json::json!([{ "type": kind, "status": "True", "reason": reason, "message": "",
                "lastTransitionTime": "2030-01-01T00:00:00Z" }]);
            plan.status.conditions = serde_json::from_value(condition).unwrap();
            (plan.status.name_servers.replicas, plan.status.name_servers.ready) = (2, ready);
            let groups = serde_json::json!([{ "index": 0, "name": "g", "state": "Active", "members": [
                { "ordinal": 0, "pod": "g-0", "ready": member },
            ] }]);
            plan.status.brokers.group_statuses = serde_json::from_value(groups).unwrap();
            plan
        };
        assert!(can_release(&plan(2, true, "Degraded", "AsExpected")));
        assert!(!can_release(&plan(2, false, "Degraded", "MemberNotReady")));
        assert!(!can_release(&plan(1, true, "Degraded", "MemberNotReady")));
        for (kind, reason) in [("Paused", "Requested"), ("Stopped", "Requested"), ("Ready", "Deleting")] {
            assert!(can_release(&plan(0, false, kind, reason)), "{kind} {reason}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_rollouts_are_limited_and_blockers_are_reported() {
        let (slots, a, b) = (RolloutSlots::new(1), ClusterKey::new("ns", "a"), ClusterKey::new("ns", "b"));
        let none = Vec::<String>::new();
        assert_eq!((slots.blockers(&a), slots.blockers(&b)), (none.clone(), none.clone()));
        assert_eq!((slots.acquire(&a), slots.acquire(&a)), (Ok(()), Ok(())));
        assert_eq!((slots.blockers(&a), slots.blockers(&b)), (none, vec!["ns/a".to_owned()]));
        assert_eq!(slots.acquire(&b), Err(vec!["ns/a".to_owned()]));
        slots.release(&a);
        assert_eq!((slots.acquire(&b), slots.acquire(&a)), (Ok(()), Err(vec!["ns/b".to_owned()])));
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_cluster_loses_its_slot() {
        let (slots, stuck, other) =
            (RolloutSlots::new(1), ClusterKey::new("ns", "a"), ClusterKey::new("ns", "b"));
        let plan = |done: i32, ready: i32| {
            let mut plan = Plan::default();
            plan.status.rollout = Some(RolloutStatus { done, total: 4, ..RolloutStatus::default() });
            (plan.status.name_servers.replicas, plan.status.name_servers.ready) = (1, ready);
            plan
        };
        slots.acquire(&stuck).unwrap();
        // The cluster waits for hours between two groups. Then one pod is down briefly, and another permanently.
        for (done, ready, minutes) in [(1, 1, 60), (1, 1, 60), (1, 0, 4), (2, 0, 4), (2, 0, 0)] {
            slots.record_progress(&stuck, &plan(done, ready));
            tokio::time::advance(Duration::from_secs(60 * minutes)).await;
            slots.record_progress(&stuck, &plan(done, ready));
            assert!(slots.acquire(&other).is_err(), "{done} {ready}");
        }
        tokio::time::advance(Duration::from_secs(60)).await;
        slots.record_progress(&stuck, &plan(2, 0));
        assert_eq!(slots.acquire(&other), Ok(()));
        // After it recovers, it must wait for a slot again.
        assert_eq!(slots.acquire(&stuck), Err(vec!["ns/b".to_owned()]));
    }
}
