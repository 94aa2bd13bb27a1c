//! Scenarios for a node that does not return, and for the local volumes on it.

use std::collections::BTreeMap;

use planner::in_memory::{Addresses, Kubernetes};
use planner::labels::REPLACE;
use planner::observed::{ObservedPod, ObservedVolume};

use super::*;

const SLAVE: &str = "mq-broker-0-1";
const CONTROLLER: &str = "mq-controller-2";

impl Scenario {
    pub(super) fn pod(&mut self, name: &str) -> &mut ObservedPod {
        self.observed.pods.iter_mut().find(|pod| pod.name == name).unwrap()
    }

    /// Deletes the node that has a pod's volume. The recreated pod cannot be scheduled.
    fn delete_node_of(&mut self, name: &str) {
        let pod = self.pod(name);
        pod.ready = false;
        pod.node = None;
        pod.failure_reason = Some("Unschedulable".to_owned());
        pod.scheduler_message = Some("0/2 nodes are available: 1 node(s) were unschedulable".to_owned());
        self.observed.members.remove(name);
        self.observed.controllers.remove(name);

        let claim =
            self.observed.claims.iter_mut().find(|claim| claim.name == format!("data-{name}")).unwrap();
        claim.volume = Some(name.to_owned());
        let volume = ObservedVolume { nodes: ["gone".to_owned()].into() };
        self.observed.volumes.insert(name.to_owned(), Observation::Known(volume));
    }

    /// Applies the plan's writes to Services, which come before any disruptive step, and returns the next disruptions.
    fn disruptions_after_redirects(&mut self) -> Vec<String> {
        let mut kubernetes = Kubernetes::new(self.observed.cluster.clone(), "usual", Addresses::ByName);
        kubernetes.objects = self.observed.objects.clone();
        kubernetes.pods = self.observed.pods.iter().map(|pod| (pod.name.clone(), pod.clone())).collect();
        for step in self.plan().steps.iter().filter(|step| step.disruption == Disruption::None) {
            kubernetes.execute(&step.action, self.now);
        }

        self.observed.objects = kubernetes.objects;
        self.observed.pods = kubernetes.pods.into_values().collect();
        self.next_disruptions()
    }

    pub(super) fn nodes(&mut self) -> &mut BTreeMap<String, ObservedNode> {
        known(Some(&mut self.observed.nodes))
    }
}

fn replacing(pod: &str) -> Scenario {
    let mut scenario = Scenario::settled();
    scenario.spec["brokers"]["storage"]["onLostVolume"] = json!("Replace");
    scenario.delete_node_of(pod);
    scenario
}

#[test]
fn node_that_stays_unreachable_is_reported_after_five_minutes() {
    let mut scenario = Scenario::settled();
    scenario.nodes().insert("n2".to_owned(), ObservedNode { not_ready: true, ..ObservedNode::default() });
    let now = scenario.now;
    for name in [SLAVE, "mq-namesrv-0"] {
        let pod = scenario.pod(name);
        pod.labels.insert(POD_NAME.to_owned(), name.to_owned());
        pod.node = Some("n2".to_owned());
        pod.ready = false;
        pod.ready_since = Some(now);
    }

    scenario.wait(299);
    assert_eq!(scenario.reason("Degraded"), "MemberNotReady");
    scenario.wait(1);
    assert_eq!(scenario.reason("Degraded"), "NodeLost");
    let events = Vec::from_iter(scenario.plan().waiting.into_iter().filter(|waiting| waiting.needs_event()));
    let expected = "node n2 is NotReady, and Kubernetes does not replace mq-broker-0-1, mq-namesrv-0; bring it back, or \
                    make sure that it is off and run kubectl delete node n2";
    assert_eq!(Vec::from_iter(events.iter().map(|event| event.message.as_str())), [expected]);
}

#[test]
fn volume_of_a_deleted_node_is_reported_and_kept_by_default() {
    for pod in [SLAVE, CONTROLLER] {
        let mut scenario = Scenario::settled();
        scenario.delete_node_of(pod);
        assert_eq!(scenario.disruptions_after_redirects(), NOTHING);
        assert_eq!(scenario.reason("Degraded"), "VolumeLost");

        let plan = scenario.plan();
        assert_eq!(plan.status.storage.lost, [format!("data-{pod}")]);
        let event = plan.waiting.iter().find(|waiting| waiting.needs_event()).unwrap();
        assert!(event.message.contains("is on node gone, which no longer exists"), "{event:?}");
    }
}

#[test]
fn replace_deletes_the_claim_and_then_the_pod_and_the_cluster_heals() {
    for pod in [SLAVE, CONTROLLER] {
        let mut scenario = replacing(pod);
        assert_eq!(scenario.disruptions_after_redirects(), [format!("delete data-{pod}")]);

        // Kubernetes removes the claim of a pod that was never scheduled at once.
        let mut removed = scenario.clone();
        removed.observed.claims.retain(|claim| claim.name != format!("data-{pod}"));
        assert_eq!(removed.disruptions_after_redirects(), NOTHING, "the claim may only lack its label");
        removed.pod(pod).scheduler_message = Some(format!("persistentvolumeclaim \"data-{pod}\" not found"));
        let recreate = format!("{pod} waits for a volume that is gone");
        assert_eq!(removed.disruptions_after_redirects(), std::slice::from_ref(&recreate));

        let run = simulate(&scenario.manifest(), &scenario.observed, scenario.now);
        assert_eq!(disruptions(steps(&run)), [format!("delete data-{pod}"), recreate]);
        scenario.observed = run.after;

        // Unlike a simulated broker, a real one creates no store until its settings stop expecting the former one.
        if pod == SLAVE {
            scenario.member(1).store = StoreState::VolumeLost;
            scenario.disruptions_after_redirects();
            scenario.member(1).store = StoreState::Ok;
            assert_eq!(scenario.converge_disruptions(), ["forget mq-broker-0-1"]);
        }
        assert_eq!(scenario.reason("Ready"), "AllInSync");
        assert_eq!(scenario.plan().status.storage.lost, NOTHING);
    }
}

#[test]
fn replace_keeps_a_volume_that_may_be_the_only_copy() {
    type Fault = fn(&mut Scenario);
    let faults: [(&str, &str, Fault); 7] = [
        ("no master", SLAVE, |it| it.election().master = None),
        ("it is the master", SLAVE, |it| it.election().master = Some(1)),
        ("the master does not respond", SLAVE, |it| _ = it.observed.members.remove("mq-broker-0-0")),
        ("the controllers do not respond", SLAVE, |it| it.observed.controllers.clear()),
        ("the master may lack messages", SLAVE, |it| {
            it.election().last_failover =
                Some(ObservedFailover { possible_loss: true, ..ObservedFailover::default() })
        }),
        ("no leader", CONTROLLER, |it| it.controller(0).is_leader = false),
        ("the third one lags", CONTROLLER, |it| {
            it.controller(0).peers.get_mut("mq-controller-1").unwrap().caught_up = false
        }),
    ];
    for (name, pod, fault) in faults {
        let mut scenario = replacing(pod);
        fault(&mut scenario);
        assert_eq!(scenario.disruptions_after_redirects(), NOTHING, "{name}");
        assert_eq!(scenario.reason("Degraded"), "VolumeLost", "{name}");
    }
}

#[test]
fn administrator_can_discard_the_volume_of_a_deleted_node() {
    let mut scenario = Scenario::settled();
    let store = scenario.member(1).store_id.clone().unwrap();
    scenario.delete_node_of(SLAVE);
    scenario.annotate(REPLACE, &format!("{SLAVE}={store}"));
    assert_eq!(scenario.disruptions_after_redirects(), [format!("delete data-{SLAVE}")]);
}

#[test]
fn volume_is_not_lost_unless_its_node_is_known_to_be_gone() {
    type Edit = fn(&mut Scenario);
    let cases: [(&str, Edit, bool); 6] = [
        ("the node exists", |it| _ = it.nodes().insert("gone".to_owned(), ObservedNode::default()), false),
        (
            "under another name",
            |it| it.nodes().values_mut().for_each(|node| node.aliases = ["gone".to_owned()].into()),
            false,
        ),
        ("a zonal volume", |it| known(it.observed.volumes.get_mut(SLAVE)).nodes.clear(), false),
        ("the scheduler found a node", |it| it.pod(SLAVE).node = Some("gone".to_owned()), false),
        ("nodes are not readable", |it| it.observed.nodes = Observation::Unknown, true),
        (
            "volumes are not readable",
            |it| _ = it.observed.volumes.insert(SLAVE.to_owned(), Observation::Unknown),
            true,
        ),
    ];
    for (name, edit, is_unknown) in cases {
        let mut scenario = replacing(SLAVE);
        edit(&mut scenario);
        assert_eq!(scenario.disruptions_after_redirects(), NOTHING, "{name}");

        let status = scenario.plan().status;
        assert_eq!(status.storage.lost, NOTHING, "{name}");
        let says_so =
            status.conditions.iter().any(|condition| condition.message.contains("does not know whether"));
        assert_eq!(says_so, is_unknown, "{name}");
    }
}

#[test]
fn explain_blames_the_deleted_node_or_admits_doubt_and_never_blames_a_cordoned_one() {
    let explained = |scenario: &mut Scenario| {
        let message = scenario.pod(SLAVE).scheduler_message.clone();
        let scheduled = json!({ "type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message });
        let pod = json!({ "metadata": { "name": SLAVE }, "status": { "conditions": [scheduled] } });
        let claim =
            json!({ "metadata": { "name": format!("data-{SLAVE}") }, "status": { "phase": "Bound" } });

        scenario.disruptions_after_redirects();
        let input = ExplainInput {
            cluster: &ObservedCluster { status: scenario.plan().status, ..scenario.observed.cluster.clone() },
            pods: &[serde_json::from_value(pod).unwrap()],
            claims: &[serde_json::from_value(claim).unwrap()],
            sets: &[],
            events: &[],
            classes: None,
            lease: None,
            others: &[],
        };
        let findings = explain(&input, scenario.now).findings;
        assert!(
            findings.iter().all(|finding| !finding.action.contains("a node is cordoned")),
            "{findings:?}"
        );
        format!("{}: {}", findings[0].reason, findings[0].action)
    };

    let mut scenario = Scenario::settled();
    scenario.delete_node_of(SLAVE);
    let lost = explained(&mut scenario);
    assert!(
        lost.starts_with("NodeDeleted: ") && lost.ends_with("replace-store NAME mq-broker-0-1 --yes"),
        "{lost}"
    );

    scenario.observed.nodes = Observation::Unknown;
    let unknown = explained(&mut scenario);
    assert!(unknown.starts_with("Unschedulable: check whether its volume is tied to a node"), "{unknown}");
}
