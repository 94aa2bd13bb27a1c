//! Scenarios in which replicas share a node, or can run only on a node that has one.

use planner::labels::{MAY_SHARE_NODE, TEMPLATE_HASH};
use planner::object::ObjectRef;

use super::*;

const BLOCKED: &str = "0/3 nodes are available: 1 node(s) didn't match pod topology spread constraints, 2 node(s) \
                       didn't match PersistentVolume's node affinity.";

fn current() -> Scenario {
    static SETTLED: LazyLock<Scenario> = LazyLock::new(|| {
        let mut scenario = Scenario::not_created();
        scenario.spec["version"] = json!("1.0.0");
        scenario.spec["acl"] = json!({ "enabled": false });
        scenario.converge();
        scenario
    });
    SETTLED.clone()
}

impl Scenario {
    fn leave_pending(&mut self, name: &str, message: &str) {
        let now = self.now;
        let pod = self.pod(name);
        (pod.ready, pod.node, pod.created) = (false, None, Some(now));
        pod.failure_reason = Some("Unschedulable".to_owned());
        pod.scheduler_message = Some(message.to_owned());

        self.observed.members.remove(name);
        self.observed.controllers.remove(name);
    }

    /// Returns the pod template that the operator wants for a StatefulSet.
    fn template(&self, set: &str) -> Value {
        let objects = planner::objects(&self.manifest(), &self.observed, self.now);
        crate::world::find(&objects, Kind::StatefulSet, set).json["spec"]["template"].clone()
    }

    fn is_relaxed(&self, set: &str) -> bool {
        let template = self.template(set);
        let is_marked = template["metadata"]["annotations"].get(MAY_SHARE_NODE).is_some();

        assert_eq!(template.to_string().contains("DoNotSchedule"), !is_marked);
        is_marked
    }
}

#[test]
fn a_group_is_not_redundant_while_replicas_share_a_node_but_stays_ready() {
    for (nodes, reason) in [("aaa", "SharedNode"), ("aba", "SharedNode"), ("abc", "AllGroupsRedundant")] {
        let mut scenario = Scenario::settled();
        for (ordinal, node) in nodes.chars().enumerate() {
            scenario.pod(&format!("mq-broker-0-{ordinal}")).node = Some(node.to_string());
        }

        assert_eq!([scenario.reason("Redundant"), scenario.reason("Ready")], [reason, "AllInSync"]);
    }
}

#[test]
fn a_pod_that_the_spread_blocks_is_recreated_without_it_and_no_other_restarts() {
    for set in ["mq-broker-0", "mq-controller"] {
        let mut scenario = current();
        let before = scenario.template(set);
        let blocked = format!("{set}-2");
        scenario.leave_pending(&blocked, BLOCKED);

        assert!(scenario.is_relaxed(set));
        let hash = |template: &Value| template["metadata"]["annotations"][TEMPLATE_HASH].clone();
        assert_eq!(hash(&scenario.template(set)), hash(&before));

        let run = scenario.converge();
        let stopped = steps(&run).filter_map(|step| match &step.action {
            Action::DeletePod { pod, .. } | Action::Evict { pod, .. } => Some(pod),
            _ => None,
        });
        assert_eq!(Vec::from_iter(stopped), [&blocked]);
        assert!(scenario.pod(&blocked).annotations.contains_key(MAY_SHARE_NODE));
        assert_eq!(scenario.template(set), before, "the next pod is spread again");
    }
}

#[test]
fn the_spread_stays_relaxed_until_the_recreated_pod_has_a_node() {
    let mut scenario = current();
    scenario.leave_pending("mq-broker-0-2", BLOCKED);
    let relaxed = scenario.template("mq-broker-0");
    let set = scenario.observed.objects.get_mut(&ObjectRef::new(Kind::StatefulSet, "mq-broker-0")).unwrap();
    set.json["spec"]["template"] = relaxed;

    scenario.observed.pods.retain(|pod| pod.name != "mq-broker-0-2");

    assert!(scenario.is_relaxed("mq-broker-0"));
}

#[test]
fn a_new_replica_waits_three_minutes_for_a_node_of_its_own() {
    let mut scenario = current();
    scenario.leave_pending("mq-broker-0-2", BLOCKED);
    scenario.observed.claims.iter_mut().find(|claim| claim.name == "data-mq-broker-0-2").unwrap().unbound =
        true;
    let created = scenario.now.as_second();

    for (seconds, is_relaxed) in [(179, false), (180, true)] {
        scenario.now = Timestamp::from_second(created + seconds).unwrap();
        assert_eq!(scenario.is_relaxed("mq-broker-0"), is_relaxed);
    }
}

#[test]
fn a_pod_that_waits_for_its_drained_node_is_left_alone() {
    let mut scenario = current();

    scenario.leave_pending("mq-broker-0-2", "0/3 nodes are available: 1 node(s) were unschedulable");

    assert!(!scenario.is_relaxed("mq-broker-0"));
    assert_eq!(scenario.next_disruptions(), NOTHING);
}

#[test]
fn the_summary_counts_groups_and_replicas_and_shows_the_fullest_disk() {
    let mut scenario = Scenario::settled();
    scenario.member(0).disk_used_percent = Some(41);
    scenario.member(1).disk_used_percent = Some(42);
    scenario.leave_pending("mq-broker-0-2", BLOCKED);

    let summary = scenario.plan().status.summary;

    assert_eq!([summary.groups, summary.replicas, summary.disk], ["1/1", "2/3", "42%"]);
}
