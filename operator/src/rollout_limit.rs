//! Limits how many clusters do a rolling restart at the same time. Without it, an operator upgrade would restart them
//! all at once. A stalled cluster loses its slot, so that it cannot block the others.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use planner::step::Plan;
use tokio::time::Instant;

use crate::caches::ClusterKey;

/// How long a cluster keeps its slot while a member is not ready and the rollout makes no progress.
const PATIENCE: Duration = Duration::from_secs(300);

/// The slots that clusters must hold to restart pods.
#[derive(Debug)]
pub struct Slots {
    most: usize,
    taken: Mutex<HashMap<ClusterKey, Place>>,
}

#[derive(Debug)]
struct Place {
    /// The number of updated pods when progress was last recorded.
    done: Option<i32>,
    since: Instant,
}

impl Place {
    fn stands_still(&self) -> bool {
        self.since.elapsed() >= PATIENCE
    }
}

impl Slots {
    pub fn new(most: u32) -> Slots {
        Slots { most: usize::try_from(most).unwrap_or(usize::MAX), taken: Mutex::default() }
    }

    /// Returns the clusters (`namespace/name`) that occupy all slots. Empty if this cluster may proceed.
    pub fn others_first(&self, key: &ClusterKey) -> Vec<String> {
        self.others(&self.taken.lock(), key)
    }

    /// Acquires a slot for the cluster.
    ///
    /// # Errors
    /// All slots are occupied, by the returned clusters.
    pub fn take(&self, key: &ClusterKey) -> Result<(), Vec<String>> {
        let mut taken = self.taken.lock();
        let others = self.others(&taken, key);
        if !others.is_empty() {
            return Err(others);
        }
        if !taken.contains_key(key) {
            if taken.len() >= self.most {
                taken.retain(|_, place| !place.stands_still());
            }
            taken.insert(key.clone(), Place { done: None, since: Instant::now() });
        }
        Ok(())
    }

    /// Resets the stall timer of a cluster that holds a slot, if it is making progress.
    pub fn look_at(&self, key: &ClusterKey, plan: &Plan) {
        let mut taken = self.taken.lock();
        let Some(place) = taken.get_mut(key) else { return };
        let done = plan.status.rollout.as_ref().map(|rollout| rollout.done);
        // A cluster whose members are all ready is not stalled. It may be waiting for a maintenance window or for
        // producers.
        if place.done != done || all_are_ready(plan) {
            *place = Place { done, since: Instant::now() };
        }
    }

    /// Releases the cluster's slot, if it has one.
    pub fn free(&self, key: &ClusterKey) {
        self.taken.lock().remove(key);
    }

    fn others(&self, taken: &HashMap<ClusterKey, Place>, key: &ClusterKey) -> Vec<String> {
        let go_on = taken.iter().filter(|(_, place)| !place.stands_still());
        let mut others: Vec<String> = go_on.map(|(other, _)| other.to_string()).collect();
        if taken.contains_key(key) || others.len() < self.most {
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
        let long =
            plan.waiting.iter().any(|waiting| ["AwaitingApproval", "WindowClosed"].contains(&waiting.reason));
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
pub fn is_over(plan: &Plan) -> bool {
    let taken_out = plan.status.conditions.iter().any(|said| match said.kind.as_str() {
        "Paused" | "Stopped" => said.status == "True",
        "Ready" => said.reason == "Deleting",
        _ => false,
    });
    taken_out || all_are_ready(plan)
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
    fn a_rollout_that_waits_for_a_person_or_a_window_lets_others_restart() {
        let plan = |done: i32, current: Option<&str>, reason: &'static str, ready: bool| {
            let waiting = Waiting { reason, message: String::new(), blocked: false };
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
            ("not begun", plan(0, None, "RollingOut", true), false),
            ("it restarts one", plan(0, Some("g-0"), "RollingOut", true), true),
            ("the next one waits", plan(2, None, "RollingOut", true), true),
            ("masters wait for approval", plan(2, None, "AwaitingApproval", true), false),
            ("the rest waits for a window", plan(2, None, "WindowClosed", true), false),
            ("one is down", plan(2, None, "AwaitingApproval", false), true),
        ];
        for (name, plan, needed) in cases {
            assert_eq!(is_needed(&plan), needed, "{name}");
        }
        assert!(!is_needed(&Plan::default()));
    }

    #[test]
    fn a_place_is_kept_until_what_restarted_last_is_ready() {
        let plan = |ready: i32, member: bool, kind: &str, reason: &str| {
            let mut plan = Plan::default();
            let said = serde_json::json!([{ "type": kind, "status": "True", "reason": reason, "message": "",
                "lastTransitionTime": "2030-01-01T00:00:00Z" }]);
            plan.status.conditions = serde_json::from_value(said).unwrap();
            (plan.status.name_servers.replicas, plan.status.name_servers.ready) = (2, ready);
            let groups = serde_json::json!([{ "index": 0, "name": "g", "state": "Active", "members": [
                { "ordinal": 0, "pod": "g-0", "ready": member },
            ] }]);
            plan.status.brokers.group_statuses = serde_json::from_value(groups).unwrap();
            plan
        };
        assert!(is_over(&plan(2, true, "Degraded", "AsExpected")));
        assert!(!is_over(&plan(2, false, "Degraded", "MemberNotReady")));
        assert!(!is_over(&plan(1, true, "Degraded", "MemberNotReady")));
        for (kind, reason) in [("Paused", "Requested"), ("Stopped", "Requested"), ("Ready", "Deleting")] {
            assert!(is_over(&plan(0, false, kind, reason)), "{kind} {reason}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn no_more_clusters_than_allowed_restart_at_a_time_and_who_waits_knows_for_whom() {
        let (slots, a, b) = (Slots::new(1), ClusterKey::new("ns", "a"), ClusterKey::new("ns", "b"));
        let nobody = Vec::<String>::new();
        assert_eq!((slots.others_first(&a), slots.others_first(&b)), (nobody.clone(), nobody.clone()));
        assert_eq!((slots.take(&a), slots.take(&a)), (Ok(()), Ok(())));
        assert_eq!((slots.others_first(&a), slots.others_first(&b)), (nobody, vec!["ns/a".to_owned()]));
        assert_eq!(slots.take(&b), Err(vec!["ns/a".to_owned()]));
        slots.free(&a);
        assert_eq!((slots.take(&b), slots.take(&a)), (Ok(()), Err(vec!["ns/b".to_owned()])));
    }

    #[tokio::test(start_paused = true)]
    async fn a_cluster_that_stands_still_for_minutes_gives_up_its_place() {
        let (slots, stuck, other) = (Slots::new(1), ClusterKey::new("ns", "a"), ClusterKey::new("ns", "b"));
        let plan = |done: i32, ready: i32| {
            let mut plan = Plan::default();
            plan.status.rollout = Some(RolloutStatus { done, total: 4, ..RolloutStatus::default() });
            (plan.status.name_servers.replicas, plan.status.name_servers.ready) = (1, ready);
            plan
        };
        slots.take(&stuck).unwrap();
        // The cluster waits for hours between two groups. Then one pod is down briefly, and another permanently.
        for (done, ready, minutes) in [(1, 1, 60), (1, 1, 60), (1, 0, 4), (2, 0, 4), (2, 0, 0)] {
            slots.look_at(&stuck, &plan(done, ready));
            tokio::time::advance(Duration::from_secs(60 * minutes)).await;
            slots.look_at(&stuck, &plan(done, ready));
            assert!(slots.take(&other).is_err(), "{done} {ready}");
        }
        tokio::time::advance(Duration::from_secs(60)).await;
        slots.look_at(&stuck, &plan(2, 0));
        assert_eq!(slots.take(&other), Ok(()));
        // After it recovers, it must wait for a slot again.
        assert_eq!(slots.take(&stuck), Err(vec!["ns/b".to_owned()]));
    }
}
