//! Scenarios for `Controller` mode. Each edits the observed state, then checks the next plan or runs a dry run to
//! completion.

use std::sync::LazyLock;

use crate::versions::{CURRENT, LATER};
use manifest::Validated;
use planner::Timestamp;
use planner::dry_run::{DryRun, TimelineEntry, new_cluster, simulate};
use planner::explain::{ExplainInput, Explanation, explain};
use planner::labels::{ELECT_UNCLEAN, POD_NAME, REBUILD_CONTROLLERS, ROLE, SWITCHOVER};
use planner::object::Kind;
use planner::observed::{
    Observation, Observed, ObservedBroker, ObservedCluster, ObservedController, ObservedElection,
    ObservedFailover, ObservedNode, OperatorSettings, StoreState,
};
use planner::step::{Action, ControllerCommand, Disruption, Plan, Step};
use protocol::reasons::Warning;
use serde_json::{Value, json};

mod closed_services;
mod lost_nodes;
mod nodes;
mod redirects;
mod zones;

const NOTHING: [&str; 0] = [];

#[test]
fn controllers_are_initialized_once_after_their_identity_is_recorded() {
    let mut scenario = Scenario::not_created();
    let run = scenario.converge();
    let position = |is: fn(&Action) -> bool| steps(&run).position(|step| is(&step.action)).unwrap();
    let recorded = position(
        |action| matches!(action, Action::RecordStatus(status) if status.controllers.as_ref().is_some_and(|it| it.identity.is_some())),
    );
    assert!(recorded < position(|action| matches!(action, Action::Command { .. })));
    assert_eq!(disruptions(steps(&run)), ["initialize"]);
    assert_eq!(scenario.plan().steps, []);
}

#[test]
fn master_is_taken_from_observations_and_never_guessed() {
    let mut scenario = Scenario::settled();
    let observed = |scenario: &Scenario| {
        let labels = scenario.plan().steps.into_iter().filter_map(|step| match step.action {
            Action::PatchPod { pod, patch, .. } => {
                Some(format!("{pod} {}; ", patch["metadata"]["labels"][ROLE].as_str()?))
            }
            _ => None,
        });
        labels.collect::<String>() + &scenario.reason("Available")
    };
    assert_eq!(observed(&scenario), "AllGroupsWritable");
    scenario.election().master = Some(1);
    assert_eq!(observed(&scenario), "mq-broker-0-0 slave; mq-broker-0-1 master; AllGroupsWritable");
    scenario.election().master = None;
    assert_eq!(observed(&scenario), "mq-broker-0-0 slave; GroupWithoutMaster");
    // Without controllers, the brokers' own reports are used, except for a master of an outdated epoch.
    scenario.observed.controllers.clear();
    assert_eq!(
        (observed(&scenario).as_str(), scenario.reason("Degraded").as_str()),
        ("AllGroupsWritable", "NoControllerLeader")
    );
    scenario.member(2).epoch = 2;
    assert_eq!(observed(&scenario), "GroupWithoutMaster");
    scenario.member(2).master = true;
    assert_eq!(observed(&scenario), "mq-broker-0-0 slave; mq-broker-0-2 master; AllGroupsWritable");
}

#[test]
fn failover_gets_an_event_with_its_cause_and_a_switchover_does_not() {
    for (cause, event) in [("MasterSilent", "Failover"), ("Switchover", "MasterElected")] {
        let mut scenario = Scenario::settled();
        let election = scenario.election();
        (election.master, election.epoch) = (Some(2), 2);
        let (cause, elected_ms) = (cause.to_owned(), u64::MAX / 2);
        election.last_failover = Some(ObservedFailover {
            from: Some(0),
            to: 2,
            epoch: 2,
            cause,
            elected_ms,
            ..Default::default()
        });
        let step = scenario.plan().steps.into_iter().find(|step| step.event == Some(event)).unwrap();
        assert_eq!(
            step.reason.ends_with("from mq-broker-0-0 to mq-broker-0-2: MasterSilent"),
            event == "Failover"
        );
    }
}

#[test]
fn service_of_a_master_on_a_lost_node_is_redirected_while_its_pod_is_still_ready() {
    let mut scenario = Scenario::settled();
    scenario.observed.members.remove("mq-broker-0-0");
    let election = scenario.election();
    (election.master, election.epoch, election.alive) = (Some(2), 2, [1, 2].into());
    election.last_failover = Some(ObservedFailover {
        from: Some(0),
        to: 2,
        epoch: 2,
        missed_ms: 1_000,
        elected_ms: 1_020,
        writable_ms: Some(1_150),
        ..ObservedFailover::default()
    });
    let plan = scenario.plan();
    assert_eq!(
        plan.steps.iter().filter_map(redirect).collect::<Vec<_>>(),
        ["mq-broker-0-0 to mq-broker-0-2", "mq-broker-0-master to mq-broker-0-2"]
    );
    let last = plan.status.last_failover.unwrap();
    assert_eq!(
        [last.from, last.at, last.elected, last.writable],
        ["mq-broker-0-0", "1970-01-01T00:00:01Z", "20ms", "150ms"]
    );
    assert_eq!(
        [scenario.reason("Available"), scenario.reason("Degraded")],
        ["AllGroupsWritable", "MemberNotReady"]
    );
}

#[test]
fn new_controller_leader_without_heartbeats_changes_nothing() {
    let mut scenario = Scenario::settled();
    scenario.election().alive.clear();
    assert_eq!((scenario.plan().steps, scenario.reason("Ready").as_str()), (vec![], "AllInSync"));
}

#[test]
fn upgrade_restarts_leader_and_master_last_and_redirects_services_without_stopping_writes() {
    let mut scenario = Scenario::settled();
    scenario.spec["version"] = json!(LATER);
    let run = scenario.converge();
    let expected = [
        "evict mq-namesrv-0",
        "evict mq-controller-1",
        "evict mq-controller-2",
        "evict mq-controller-0",
        "evict mq-broker-0-1",
        "evict mq-broker-0-2",
        "mq-broker-0 from 0 to 1",
        "evict mq-broker-0-0",
    ];
    assert_eq!(disruptions(steps(&run)), expected);
    let all: Vec<String> =
        steps(&run).filter_map(|step| redirect(step).or_else(|| disruption(step))).collect();
    let last: Vec<&String> = all
        .iter()
        .skip_while(|step| *step != expected[6])
        .filter(|step| step.contains("mq-broker-0-0"))
        .collect();
    assert_eq!(
        last,
        ["mq-broker-0-0 to mq-broker-0-1", "evict mq-broker-0-0", "mq-broker-0-0 to mq-broker-0-0"]
    );
    assert_eq!(run.pauses, []);
}

#[test]
fn no_restart_while_a_member_lags_or_controllers_are_unresponsive() {
    type Fault = fn(&mut Scenario);
    let faults: [(&str, Fault); 4] = [
        ("brokers", |scenario| scenario.observed.controllers.clear()),
        ("brokers", |scenario| scenario.election().sync_state_set = [0].into()),
        ("controllers", |scenario| scenario.observed.controllers.clear()),
        ("controllers", |scenario| {
            scenario.controller(0).peers.values_mut().skip(1).for_each(|peer| peer.caught_up = false)
        }),
    ];
    for (role, fault) in faults {
        let mut scenario = Scenario::settled();
        scenario.spec[role]["resources"] = json!({ "requests": { "cpu": "1" } });
        for step in scenario.plan().steps {
            if let Action::Apply { object, .. } = step.action {
                scenario.observed.objects.get_mut(&object.reference).unwrap().json["spec"]["template"] =
                    object.json["spec"]["template"].clone();
            }
        }
        assert!(scenario.plan().status.rollout.unwrap().current.is_some(), "{role}");
        fault(&mut scenario);
        assert_eq!(scenario.plan().status.rollout.unwrap().current, None, "{role}");
    }
}

#[test]
fn switchover_annotation_is_applied_once_or_rejected_with_a_reason() {
    let mut scenario = Scenario::settled();
    for (entry, message) in [
        ("now", "must be GROUP@EPOCH"),
        ("4@1", "no broker group 4"),
        ("0@9", "in epoch 1"),
        ("0@1=3", "not an in-sync replica"),
    ] {
        scenario.annotate(SWITCHOVER, entry);
        scenario.assert_rejected(message);
    }
    scenario.annotate(SWITCHOVER, "0@1");
    assert_eq!(scenario.converge_disruptions(), ["mq-broker-0 from 0 to 1"]);
}

#[test]
fn an_unclean_election_needs_the_setting_and_a_group_without_a_master() {
    let mut scenario = Scenario::settled();
    scenario.annotate(ELECT_UNCLEAN, "0@1=2");
    scenario.assert_rejected("unclean Manual");
    scenario.spec["controllers"]["failover"]["unclean"] = json!("Manual");
    scenario.observed = simulate(&scenario.manifest(), &scenario.observed, scenario.now).after;
    scenario.assert_rejected("has a master");
    scenario.election().sync_state_set = [0].into();
    let pod = scenario.observed.pods.iter_mut().find(|pod| pod.name == "mq-broker-0-0").unwrap();
    (pod.ready, pod.failure_reason) = (false, Some("Unschedulable".to_owned()));
    scenario.observed.members.remove("mq-broker-0-0");
    assert_eq!(
        disruptions(steps(&simulate(&scenario.manifest(), &scenario.observed, scenario.now))),
        ["elect mq-broker-0-2"]
    );
}

#[test]
fn a_master_leaves_a_cordoned_node_if_there_is_a_better_one() {
    for (pods_on_node, expected) in [(2, vec!["mq-broker-0 from 0 to 2"]), (3, vec![])] {
        let mut scenario = Scenario::settled();
        scenario.observed.nodes = Observation::Known(
            [("old".to_owned(), ObservedNode { cordoned: true, ..ObservedNode::default() })].into(),
        );
        scenario
            .observed
            .pods
            .iter_mut()
            .take(pods_on_node)
            .for_each(|pod| pod.node = Some("old".to_owned()));
        assert_eq!(scenario.converge_disruptions(), expected);
    }
}

#[test]
fn a_full_replica_becomes_the_master_only_if_no_replica_has_room() {
    let cases: [([u32; 3], &[&str]); 3] = [
        ([10, 92, 10], &["mq-broker-0 from 0 to 2"]),
        ([10, 92, 92], &[]),
        ([92, 92, 92], &["mq-broker-0 from 0 to 1"]),
    ];
    for (percents, expected) in cases {
        let mut scenario = Scenario::settled();
        let cordoned = ObservedNode { cordoned: true, ..ObservedNode::default() };
        scenario.observed.nodes = Observation::Known([("old".to_owned(), cordoned)].into());
        let master = scenario.observed.pods.iter_mut().find(|pod| pod.name == "mq-broker-0-0").unwrap();
        master.node = Some("old".to_owned());
        for (ordinal, percent) in (0..).zip(percents) {
            scenario.member(ordinal).disk_used_percent = Some(percent);
        }

        assert_eq!(scenario.next_disruptions(), expected, "{percents:?}");
    }
}

#[test]
fn scale_in_moves_the_master_first_and_min_in_sync_replicas_never_stops_writes() {
    let mut scenario = Scenario::settled();
    scenario.election().master = Some(2);
    scenario.spec["brokers"]["replicasPerGroup"] = json!(1);
    let fewer = scenario.converge();
    let expected = [
        "mq-broker-0 from 2 to 0",
        "mq-broker-0 has 2",
        "forget mq-broker-0-2",
        "mq-broker-0 has 1",
        "forget mq-broker-0-1",
    ];
    assert_eq!(disruptions(steps(&fewer)), expected);
    scenario.spec["brokers"]["replicasPerGroup"] = json!(3);
    assert_eq!(
        (fewer.pauses, scenario.converge().pauses, scenario.controller(0).min_in_sync_replicas),
        (vec![], vec![], 2)
    );
}

#[test]
fn removed_group_is_unregistered_from_the_controllers() {
    let mut scenario = Scenario::settled();
    scenario.spec["brokers"]["groups"] = json!(2);
    assert_eq!(scenario.converge_disruptions(), NOTHING);
    scenario.spec["brokers"]["groups"] = json!(1);
    assert_eq!(scenario.converge_disruptions(), ["mq-broker-1 has 0", "forget mq-broker-1"]);
}

#[test]
fn store_id_is_unregistered_only_when_its_member_may_use_another_store() {
    let mut scenario = Scenario::settled();
    scenario.election().stores.insert(1, "former".to_owned());
    scenario.election().alive.remove(&1);
    assert_eq!(scenario.next_disruptions(), ["forget mq-broker-0-1"]);
    scenario.member(1).store = StoreState::VolumeLost;
    assert_eq!((scenario.next_disruptions(), scenario.reason("Degraded").as_str()), (vec![], "VolumeLost"));
    let member = scenario.member(1);
    (member.store, member.store_id) = (StoreState::Ok, Some("unexpected".to_owned()));
    assert_eq!(scenario.next_disruptions(), NOTHING);
}

#[test]
fn controllers_are_removed_after_leaving_the_raft_group_and_no_broker_restarts() {
    let mut scenario = Scenario::settled();
    scenario.spec["controllers"] = json!({ "replicas": 5, "storage": { "size": "4Gi" } });
    assert_eq!((scenario.converge_disruptions(), scenario.controller(0).peers.len()), (vec![], 5));
    assert_eq!(scenario.observed.claims.iter().filter(|claim| claim.requested == "4Gi").count(), 5);
    scenario.spec["controllers"]["replicas"] = json!(3);
    assert_eq!(scenario.reason("Ready"), "ScalingIn");
    assert_eq!(
        scenario.converge_disruptions(),
        ["mq-controller has 3", "delete data-mq-controller-3", "delete data-mq-controller-4"]
    );
}

#[test]
fn empty_controllers_are_reinitialized_only_by_an_annotation_valid_for_one_loss() {
    let mut scenario = Scenario::settled();
    let lose = |scenario: &mut Scenario, count| {
        (0..count).for_each(|ordinal| *scenario.controller(ordinal) = ObservedController::default());
        assert_eq!(scenario.next_disruptions(), NOTHING);
        scenario.reason("Degraded")
    };
    assert_eq!(
        [1, 2, 3].map(|count| lose(&mut scenario, count)),
        ["NoControllerLeader", "StateLost", "StateLost"]
    );
    let identity = scenario.plan().status.controllers.unwrap().identity.unwrap();
    scenario.annotate(REBUILD_CONTROLLERS, &identity);
    let mut one_unresponsive = scenario.clone();
    one_unresponsive.observed.controllers.remove("mq-controller-2");
    assert_eq!(one_unresponsive.plan().status.controllers.unwrap().identity, Some(identity));
    assert_eq!(scenario.converge_disruptions(), ["initialize"]);
    assert_eq!(lose(&mut scenario, 3), "StateLost");
}

#[test]
fn controllers_behind_the_brokers_have_lost_their_state() {
    let mut scenario = Scenario::settled();
    scenario.member(1).epoch += 1;
    assert_eq!([scenario.reason("Degraded"), scenario.reason("Ready")], ["StateLost", "Degraded"]);
    let mut rolling = Scenario::settled();
    let pods = rolling.observed.pods.clone();
    rolling.spec["brokers"]["resources"] = json!({ "requests": { "cpu": "3" } });
    rolling.converge();
    let is_broker = |name: &str| name.contains("-broker-");
    rolling.observed.pods.retain(|pod| !is_broker(&pod.name));
    rolling.observed.pods.extend(pods.into_iter().filter(|pod| is_broker(&pod.name)));
    let restarts = |scenario: &Scenario| scenario.plan().status.rollout.unwrap().current.is_some();
    assert!(restarts(&rolling));
    rolling.member(1).epoch = rolling.election().epoch + 1;
    assert!(!restarts(&rolling));
    // After a rebuild, the controllers start at epoch 0.
    scenario.election().epoch = 0;
    assert_ne!(scenario.reason("Degraded"), "StateLost");
}

#[test]
fn a_rejected_broker_shows_lost_state_by_its_promised_epoch() {
    for (ahead, is_lost) in [(Some(1), true), (Some(0), false), (None, false)] {
        let mut scenario = Scenario::settled();
        let known = scenario.election().epoch;
        let member = scenario.member(1);
        member.epoch = 0;
        member.promised_epoch = ahead.map(|ahead| known + ahead);

        assert_eq!(scenario.reason("Degraded") == "StateLost", is_lost, "{ahead:?}");
    }
}

#[test]
fn every_fault_of_a_broker_is_a_condition_an_event_and_a_finding_and_a_repair_only_an_event() {
    let faults = "LogDamaged LogIncomplete TableDamaged DiskFailing ClockSkew PossibleLoss TableNearLimit ConnectionLimit";
    let cases = faults.split(' ').map(|reason| (reason, reason, Some((reason, true)))).chain([
        ("OfANewerBroker", "BrokerFault", Some(("BrokerFault", true))),
        ("LogRepaired", "AsExpected", Some(("LogRepaired", false))),
        ("DeadLetters", "AsExpected", None),
        ("DeletedUnread", "AsExpected", None),
        ("LogHeld", "AsExpected", None),
    ]);
    for (reported, condition, event) in cases {
        let mut scenario = Scenario::settled();
        let warnings = |text: String| vec![Warning::Other { reason: reported.to_owned(), text }];
        scenario.member(2).warnings = warnings(format!("this; {}", "long ".repeat(300)));
        let plan = scenario.plan();
        let events = plan.waiting.iter().filter(|waiting| waiting.needs_event());
        assert_eq!(
            Vec::from_iter(events.map(|event| (event.reason.as_str(), event.blocked))),
            Vec::from_iter(event)
        );
        assert_eq!(scenario.reason("Degraded"), condition);
        assert_eq!(plan.status.conditions.iter().any(|it| it.kind == "LogHeld"), reported == "LogHeld");
        // The API server rejects a status with a longer text.
        assert_eq!(plan.status.brokers.group_statuses[0].members[2].message.as_ref().unwrap().len(), 1_024);
        assert_eq!(plan.status.brokers.group_statuses[0].members[2].warnings[0].message.len(), 1_024);
        scenario.member(2).warnings = warnings("this; that".to_owned());
        let explanation = scenario.explain();
        assert_eq!(explanation.ready, condition == "AsExpected");
        let found = explanation.findings.iter().filter(|finding| finding.reason == reported);
        assert_eq!(Vec::from_iter(found.map(|finding| finding.message.ends_with("this; that"))), [true]);
    }
}

#[test]
fn a_lossy_failover_is_reported_for_an_hour_after_its_election_whatever_follows_it() {
    let mut scenario = Scenario::settled();
    let elected_ms = scenario.now.as_millisecond().unsigned_abs();
    let missed_ms = elected_ms - 7_200_000;
    let lossy =
        ObservedFailover { possible_loss: true, missed_ms, elected_ms, ..ObservedFailover::default() };
    scenario.election().last_failover = Some(lossy.clone());
    scenario.observed.cluster.status = scenario.plan().status;
    scenario.election().last_failover = Some(ObservedFailover { possible_loss: false, epoch: 1, ..lossy });
    scenario.now = Timestamp::from_second(scenario.now.as_second() + 3_599).unwrap();
    let explanation = scenario.explain();
    let reasons = Vec::from_iter(explanation.findings.iter().map(|finding| finding.reason.as_str()));
    assert_eq!((explanation.ready, reasons), (false, vec!["PossibleLoss"]));
    scenario.now = Timestamp::from_second(scenario.now.as_second() + 1).unwrap();
    assert_eq!((scenario.explain().ready, scenario.plan().status.lossy_failover), (true, None));
}

#[test]
fn lost_status_recovers_the_identity_from_the_controllers() {
    let mut scenario = Scenario::settled();
    let before = std::mem::take(&mut scenario.observed.cluster.status).controllers;
    assert_eq!((scenario.converge_disruptions(), scenario.plan().status.controllers), (vec![], before));
}

#[test]
fn controllers_stop_after_brokers_and_restart_with_their_state() {
    let mut scenario = Scenario::settled();
    let play = |scenario: &mut Scenario| {
        let run = simulate(&scenario.manifest(), &scenario.observed, scenario.now);
        scenario.observed = run.after.clone();
        disruptions(steps(&run))
    };
    scenario.spec["stopped"] = json!(true);
    assert_eq!(play(&mut scenario), ["mq-broker-0 has 0", "mq-namesrv has 0", "mq-controller has 0"]);
    scenario.spec["stopped"] = json!(false);
    assert_eq!(scenario.converge_disruptions(), NOTHING);
    scenario.spec["deletion"]["policy"] = json!("Delete");
    scenario.observed.cluster.deleting = true;
    assert_eq!(play(&mut scenario)[..3], ["delete mq-broker-0", "delete mq-controller", "delete mq-namesrv"]);
    assert_eq!((scenario.observed.claims.len(), scenario.observed.cluster.finalizers.len()), (0, 0));
}

#[test]
fn fixed_master_cluster_migrates_one_group_at_a_time_and_keeps_its_ack_settings_until_then() {
    let mut scenario = Scenario::not_created();
    scenario.spec["brokers"]["groups"] = json!(2);
    scenario.spec["brokers"]["replication"] = json!({ "mode": "Sync", "requiredAcks": 3 });
    scenario.converge();
    scenario.spec["brokers"]["replication"] = json!({ "mode": "Controller" });
    let steps_now = scenario.plan().steps;
    assert!(steps_now.iter().all(|step| matches!(step.action, Action::Create(_))), "{steps_now:?}");
    assert_eq!(scenario.reason("Ready"), "Migrating");
    let run = scenario.converge();
    assert_eq!(disruptions(steps(&run)), ["initialize", "mq-broker-0 has 0", "mq-broker-1 has 0"]);
    let pauses: Vec<_> =
        run.pauses.iter().map(|pause| (pause.group, pause.others_writable, pause.ends)).collect();
    assert_eq!(pauses, [(0, true, true), (1, true, true)]);
    assert!(scenario.plan().status.brokers.group_statuses.iter().all(|group| group.epoch == Some(1)));
}

/// A cluster with one group of three. Initially member 0 is the master and controller 0 is the leader.
#[derive(Clone)]
struct Scenario {
    spec: Value,
    observed: Observed,
    now: Timestamp,
}

impl Scenario {
    fn not_created() -> Scenario {
        let brokers = json!({
            "groups": 1, "replicasPerGroup": 3, "replication": { "mode": "Controller" }, "storage": { "size": "10Gi" },
        });
        let spec = json!({
            "version": CURRENT, "nameServers": { "replicas": 1 }, "masterService": { "enabled": true }, "brokers": brokers,
        });
        let scenario =
            Scenario { spec, observed: Observed::default(), now: "2030-01-01T00:00:00Z".parse().unwrap() };
        Scenario { observed: new_cluster(&scenario.manifest(), &OperatorSettings::default()), ..scenario }
    }

    fn settled() -> Scenario {
        static SETTLED: LazyLock<Scenario> = LazyLock::new(|| {
            let mut scenario = Scenario::not_created();
            scenario.converge();
            scenario
        });
        SETTLED.clone()
    }

    fn manifest(&self) -> Validated {
        manifest::read(&json!({ "metadata": { "name": "mq" }, "spec": self.spec })).unwrap()
    }

    fn plan(&self) -> Plan {
        planner::plan(&self.manifest(), &self.observed, self.now)
    }

    /// Runs a dry run until the cluster is ready, and continues from its final state.
    fn converge(&mut self) -> DryRun {
        let run = simulate(&self.manifest(), &self.observed, self.now);
        self.observed = run.after.clone();
        self.now = Timestamp::from_second(self.now.as_second() + 86_400).unwrap();
        assert_eq!(self.reason("Ready"), "AllInSync", "{:?}", self.plan().status.conditions);
        run
    }

    fn converge_disruptions(&mut self) -> Vec<String> {
        disruptions(steps(&self.converge()))
    }

    fn next_disruptions(&self) -> Vec<String> {
        disruptions(self.plan().steps.iter())
    }

    fn reason(&self, kind: &str) -> String {
        self.plan().status.conditions.into_iter().find(|condition| condition.kind == kind).unwrap().reason
    }

    fn explain(&self) -> Explanation {
        let cluster = &ObservedCluster { status: self.plan().status, ..self.observed.cluster.clone() };
        let observed = ExplainInput {
            cluster,
            pods: &[],
            claims: &[],
            sets: &[],
            events: &[],
            classes: None,
            lease: None,
            others: &[],
        };
        explain(&observed, self.now)
    }

    fn assert_rejected(&self, message: &str) {
        assert_eq!((self.next_disruptions(), self.reason("Degraded").as_str()), (vec![], "RequestRefused"));
        assert!(self.plan().waiting.iter().any(|waiting| waiting.message.contains(message)), "{message}");
    }

    fn annotate(&mut self, name: &str, text: &str) {
        self.observed.cluster.annotations.insert(name.to_owned(), text.to_owned());
    }

    fn controller(&mut self, ordinal: u32) -> &mut ObservedController {
        known(self.observed.controllers.get_mut(&format!("mq-controller-{ordinal}")))
    }

    fn member(&mut self, ordinal: u32) -> &mut ObservedBroker {
        known(self.observed.members.get_mut(&format!("mq-broker-0-{ordinal}")))
    }

    fn election(&mut self) -> &mut ObservedElection {
        self.controller(0).groups.get_mut("mq-broker-0").unwrap()
    }
}

fn known<T>(response: Option<&mut Observation<T>>) -> &mut T {
    let Some(Observation::Known(known)) = response else { panic!("no response from the member") };
    known
}

fn steps(run: &DryRun) -> impl Iterator<Item = &Step> {
    run.timeline.iter().filter_map(|moment| match moment {
        TimelineEntry::Step(step) => Some(step),
        TimelineEntry::Wait(_) => None,
    })
}

fn disruptions<'a>(steps: impl Iterator<Item = &'a Step>) -> Vec<String> {
    steps.filter_map(disruption).collect()
}

/// Summarizes a controller command or a disruptive step. Returns `None` for other steps.
fn disruption(step: &Step) -> Option<String> {
    Some(match &step.action {
        Action::Command { command, .. } => match command {
            ControllerCommand::Initialize { .. } => "initialize".to_owned(),
            ControllerCommand::Switchover { group, from, to } => {
                format!("{group} from {} to {}", from.unwrap(), to.unwrap())
            }
            ControllerCommand::ElectUnclean { group, member } => format!("elect {group}-{member}"),
            ControllerCommand::Forget { group, member, .. } => format!("forget {group}-{member}"),
            ControllerCommand::ForgetGroup { group } => format!("forget {group}"),
        },
        _ if step.disruption == Disruption::None => return None,
        Action::Evict { pod, .. } => format!("evict {pod}"),
        Action::Apply { object, .. } => {
            format!("{} has {}", object.reference.name, object.json["spec"]["replicas"])
        }
        Action::Delete { object, .. } => format!("delete {}", object.name),
        Action::DeleteClaim { claim, .. } => format!("delete {claim}"),
        _ => step.reason.clone(),
    })
}

/// Describes which pod a step points a Service at.
fn redirect(step: &Step) -> Option<String> {
    let Action::Apply { object, .. } = &step.action else { return None };
    let pod = object.json["spec"]["selector"][POD_NAME]
        .as_str()
        .filter(|_| object.reference.kind == Kind::Service)?;
    Some(format!("{} to {pod}", object.reference.name))
}
