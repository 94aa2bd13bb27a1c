//! Scenarios for `Controller` mode. Each edits the observed state, then checks the next plan or runs a dry run to
//! completion.

use std::sync::LazyLock;

use manifest::Validated;
use planner::Timestamp;
use planner::explain::{Explanation, Seen, explain};
use planner::facts::{
    Answer, ClusterFacts, ControllerFacts, ElectionFacts, Facts, FailoverFacts, MemberFacts, NodeFacts,
    OperatorSettings, StoreState,
};
use planner::labels::{ELECT_UNCLEAN, POD_NAME, REBUILD_CONTROLLERS, ROLE, SWITCHOVER};
use planner::object::Kind;
use planner::rehearse::{Moment, Rehearsal, new_cluster, rehearse};
use planner::step::{Action, Class, Order, Plan, Step};
use serde_json::{Value, json};

const NOTHING: [&str; 0] = [];

#[test]
fn controllers_begin_once_and_only_after_their_identity_is_recorded() {
    let mut story = Story::unborn();
    let rehearsal = story.rehearse();
    let place = |is: fn(&Action) -> bool| steps(&rehearsal).position(|step| is(&step.action)).unwrap();
    let recorded = place(
        |action| matches!(action, Action::RecordStatus(status) if status.controllers.as_ref().is_some_and(|it| it.identity.is_some())),
    );
    assert!(recorded < place(|action| matches!(action, Action::Order { .. })));
    assert_eq!(disruptions(steps(&rehearsal)), ["initialize"]);
    assert_eq!((story.plan().steps, story.reason("Redundant").as_str()), (vec![], "AllGroupsRedundant"));
}

#[test]
fn who_leads_a_group_is_observed_and_nothing_is_made_up_where_it_is_not_known() {
    let mut story = Story::settled();
    let seen = |story: &Story| {
        let labels = story.plan().steps.into_iter().filter_map(|step| match step.action {
            Action::PatchPod { pod, patch, .. } => {
                Some(format!("{pod} {}; ", patch["metadata"]["labels"][ROLE].as_str()?))
            }
            _ => None,
        });
        labels.collect::<String>() + &story.reason("Available")
    };
    assert_eq!(seen(&story), "AllGroupsWritable");
    story.election().master = Some(1);
    assert_eq!(seen(&story), "mq-broker-0-0 slave; mq-broker-0-1 master; AllGroupsWritable");
    story.election().master = None;
    assert_eq!(seen(&story), "mq-broker-0-0 slave; GroupWithoutMaster");
    // Without controllers, the brokers' own reports are used, except for a master of an outdated epoch.
    story.facts.controllers.clear();
    assert_eq!(
        (seen(&story).as_str(), story.reason("Degraded").as_str()),
        ("AllGroupsWritable", "NoControllerLeader")
    );
    story.member(2).epoch = 2;
    assert_eq!(seen(&story), "GroupWithoutMaster");
    story.member(2).master = true;
    assert_eq!(seen(&story), "mq-broker-0-0 slave; mq-broker-0-2 master; AllGroupsWritable");
}

#[test]
fn the_address_of_a_master_on_a_lost_node_is_turned_while_kubernetes_still_calls_it_ready() {
    let mut story = Story::settled();
    story.facts.members.remove("mq-broker-0-0");
    let election = story.election();
    (election.master, election.epoch, election.alive) = (Some(2), 2, [1, 2].into());
    election.last_failover = Some(FailoverFacts {
        from: Some(0),
        to: 2,
        epoch: 2,
        missed_ms: 1_000,
        elected_ms: 1_020,
        writable_ms: Some(1_150),
        ..FailoverFacts::default()
    });
    let plan = story.plan();
    assert_eq!(
        plan.steps.iter().filter_map(turn).collect::<Vec<_>>(),
        ["mq-broker-0-0 to mq-broker-0-2", "mq-broker-0-master to mq-broker-0-2"]
    );
    let last = plan.status.last_failover.unwrap();
    assert_eq!(
        [last.from, last.at, last.elected, last.writable],
        ["mq-broker-0-0", "1970-01-01T00:00:01Z", "20ms", "150ms"]
    );
    assert_eq!(
        [story.reason("Available"), story.reason("Degraded")],
        ["AllGroupsWritable", "MemberNotReady"]
    );
}

#[test]
fn a_new_leader_of_the_controllers_that_has_heard_from_nobody_changes_nothing() {
    let mut story = Story::settled();
    story.election().alive.clear();
    assert_eq!((story.plan().steps, story.reason("Ready").as_str()), (vec![], "AllInSync"));
}

#[test]
fn an_upgrade_takes_leaders_last_turns_addresses_first_and_stops_no_writes() {
    let mut story = Story::settled();
    story.spec["version"] = json!("0.1.1");
    let rehearsal = story.rehearse();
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
    assert_eq!(disruptions(steps(&rehearsal)), expected);
    let all: Vec<String> =
        steps(&rehearsal).filter_map(|step| turn(step).or_else(|| disruption(step))).collect();
    let last: Vec<&String> = all
        .iter()
        .skip_while(|step| *step != expected[6])
        .filter(|step| step.contains("mq-broker-0-0"))
        .collect();
    assert_eq!(
        last,
        ["mq-broker-0-0 to mq-broker-0-1", "evict mq-broker-0-0", "mq-broker-0-0 to mq-broker-0-0"]
    );
    assert_eq!(rehearsal.pauses, []);
}

#[test]
fn nobody_restarts_while_another_is_behind_or_controllers_are_silent() {
    type Fault = fn(&mut Story);
    let faults: [(&str, Fault); 4] = [
        ("brokers", |story| story.facts.controllers.clear()),
        ("brokers", |story| story.election().set = [0].into()),
        ("controllers", |story| story.facts.controllers.clear()),
        ("controllers", |story| {
            story.controller(0).peers.values_mut().skip(1).for_each(|peer| peer.caught_up = false)
        }),
    ];
    for (role, fault) in faults {
        let mut story = Story::settled();
        story.spec[role]["resources"] = json!({ "requests": { "cpu": "1" } });
        for step in story.plan().steps {
            if let Action::Apply { object, .. } = step.action {
                story.facts.objects.get_mut(&object.reference).unwrap().json["spec"]["template"] =
                    object.json["spec"]["template"].clone();
            }
        }
        assert!(story.plan().status.rollout.unwrap().current.is_some(), "{role}");
        fault(&mut story);
        assert_eq!(story.plan().status.rollout.unwrap().current, None, "{role}");
    }
}

#[test]
fn a_switchover_by_annotation_is_done_once_or_refused_in_words() {
    let mut story = Story::settled();
    for (entry, why) in [
        ("now", "must be GROUP@EPOCH"),
        ("4@1", "no group 4"),
        ("0@9", "in epoch 1"),
        ("0@1=3", "no member in sync"),
    ] {
        story.annotate(SWITCHOVER, entry);
        story.is_refused(why);
    }
    story.annotate(SWITCHOVER, "0@1");
    assert_eq!(story.play(), ["mq-broker-0 from 0 to 1"]);
}

#[test]
fn an_unclean_election_needs_the_setting_and_a_group_without_a_master() {
    let mut story = Story::settled();
    story.annotate(ELECT_UNCLEAN, "0@1=2");
    story.is_refused("unclean Manual");
    story.spec["controllers"]["failover"]["unclean"] = json!("Manual");
    story.facts = rehearse(&story.manifest(), &story.facts, story.now).after;
    story.is_refused("has a master");
    story.election().set = [0].into();
    let pod = story.facts.pods.iter_mut().find(|pod| pod.name == "mq-broker-0-0").unwrap();
    (pod.ready, pod.trouble) = (false, Some("Unschedulable".to_owned()));
    story.facts.members.remove("mq-broker-0-0");
    assert_eq!(
        disruptions(steps(&rehearse(&story.manifest(), &story.facts, story.now))),
        ["elect mq-broker-0-2"]
    );
}

#[test]
fn a_master_leaves_a_cordoned_node_if_there_is_a_better_one() {
    for (on_it, expected) in [(2, vec!["mq-broker-0 from 0 to 2"]), (3, vec![])] {
        let mut story = Story::settled();
        story.facts.nodes =
            Answer::Known([("old".to_owned(), NodeFacts { cordoned: true, ..NodeFacts::default() })].into());
        story.facts.pods.iter_mut().take(on_it).for_each(|pod| pod.node = Some("old".to_owned()));
        assert_eq!(story.play(), expected);
    }
}

#[test]
fn members_go_after_their_master_has_moved_and_the_floor_never_stops_writes() {
    let mut story = Story::settled();
    story.election().master = Some(2);
    story.spec["brokers"]["replicasPerGroup"] = json!(1);
    let fewer = story.rehearse();
    let expected = [
        "mq-broker-0 from 2 to 0",
        "mq-broker-0 has 2",
        "forget mq-broker-0-2",
        "mq-broker-0 has 1",
        "forget mq-broker-0-1",
    ];
    assert_eq!(disruptions(steps(&fewer)), expected);
    story.spec["brokers"]["replicasPerGroup"] = json!(3);
    assert_eq!((fewer.pauses, story.rehearse().pauses, story.controller(0).floor), (vec![], vec![], 2));
}

#[test]
fn a_group_that_has_gone_is_forgotten() {
    let mut story = Story::settled();
    story.spec["brokers"]["groups"] = json!(2);
    assert_eq!(story.play(), NOTHING);
    story.spec["brokers"]["groups"] = json!(1);
    assert_eq!(story.play(), ["mq-broker-1 has 0", "forget mq-broker-1"]);
}

#[test]
fn a_store_is_forgotten_only_when_its_member_may_run_with_another() {
    let mut story = Story::settled();
    story.election().stores.insert(1, "former".to_owned());
    story.election().alive.remove(&1);
    assert_eq!(story.next(), ["forget mq-broker-0-1"]);
    story.member(1).store = StoreState::VolumeLost;
    assert_eq!((story.next(), story.reason("Degraded").as_str()), (vec![], "VolumeLost"));
    let member = story.member(1);
    (member.store, member.store_id) = (StoreState::Ok, Some("unexpected".to_owned()));
    assert_eq!(story.next(), NOTHING);
}

#[test]
fn controllers_go_when_they_have_left_the_raft_group_and_no_broker_restarts() {
    let mut story = Story::settled();
    story.spec["controllers"] = json!({ "replicas": 5, "storage": { "size": "4Gi" } });
    assert_eq!((story.play(), story.controller(0).peers.len()), (vec![], 5));
    assert_eq!(story.facts.claims.iter().filter(|claim| claim.requested == "4Gi").count(), 5);
    story.spec["controllers"]["replicas"] = json!(3);
    assert_eq!(story.reason("Ready"), "ScalingIn");
    assert_eq!(
        story.play(),
        ["mq-controller has 3", "delete data-mq-controller-3", "delete data-mq-controller-4"]
    );
}

#[test]
fn empty_controllers_begin_anew_only_on_a_persons_word_which_holds_for_one_loss() {
    let mut story = Story::settled();
    let lose = |story: &mut Story, count| {
        (0..count).for_each(|ordinal| *story.controller(ordinal) = ControllerFacts::default());
        assert_eq!(story.next(), NOTHING);
        story.reason("Degraded")
    };
    assert_eq!(
        [1, 2, 3].map(|count| lose(&mut story, count)),
        ["NoControllerLeader", "StateLost", "StateLost"]
    );
    let identity = story.plan().status.controllers.unwrap().identity.unwrap();
    story.annotate(REBUILD_CONTROLLERS, &identity);
    let mut one_is_silent = story.clone();
    one_is_silent.facts.controllers.remove("mq-controller-2");
    assert_eq!(one_is_silent.plan().status.controllers.unwrap().identity, Some(identity));
    assert_eq!(story.play(), ["initialize"]);
    assert_eq!(lose(&mut story, 3), "StateLost");
}

#[test]
fn controllers_behind_the_brokers_have_lost_their_state() {
    let mut story = Story::settled();
    story.member(1).epoch += 1;
    assert_eq!([story.reason("Degraded"), story.reason("Ready")], ["StateLost", "Degraded"]);
    let mut rolling = Story::settled();
    let pods = rolling.facts.pods.clone();
    rolling.spec["brokers"]["resources"] = json!({ "requests": { "cpu": "3" } });
    rolling.rehearse();
    let is_broker = |name: &str| name.contains("-broker-");
    rolling.facts.pods.retain(|pod| !is_broker(&pod.name));
    rolling.facts.pods.extend(pods.into_iter().filter(|pod| is_broker(&pod.name)));
    let restarts = |story: &Story| story.plan().status.rollout.unwrap().current.is_some();
    assert!(restarts(&rolling));
    rolling.member(1).epoch = rolling.election().epoch + 1;
    assert!(!restarts(&rolling));
    // After a rebuild, the controllers start at epoch 0.
    story.election().epoch = 0;
    assert_ne!(story.reason("Degraded"), "StateLost");
}

#[test]
fn every_fault_of_a_broker_is_a_condition_an_event_and_a_finding_and_a_repair_only_an_event() {
    let faults = "LogDamaged LogIncomplete TableDamaged DiskFailing ClockSkew PossibleLoss TableNearLimit ConnectionLimit";
    let cases = faults.split(' ').map(|reason| (reason, reason, Some((reason, true)))).chain([
        ("OfANewerBroker", "BrokerFault", Some(("BrokerFault", true))),
        ("LogRepaired", "AsExpected", Some(("LogRepaired", false))),
        ("DeadLetters", "AsExpected", None),
    ]);
    for (reported, condition, event) in cases {
        let mut story = Story::settled();
        story.member(2).attention = vec![format!("{reported}: this; {}", "long ".repeat(300))];
        let plan = story.plan();
        let events = plan.waiting.iter().filter(|waiting| waiting.is_news());
        assert_eq!(Vec::from_iter(events.map(|event| (event.reason, event.blocked))), Vec::from_iter(event));
        assert_eq!(story.reason("Degraded"), condition);
        // The API server rejects a status with a longer text.
        assert_eq!(plan.status.brokers.group_statuses[0].members[2].message.as_ref().unwrap().len(), 1_024);
        story.member(2).attention = vec![format!("{reported}: this; that")];
        let explanation = story.explain();
        assert_eq!(explanation.ready, condition == "AsExpected");
        let found = explanation.findings.iter().filter(|finding| finding.reason == reported);
        assert_eq!(Vec::from_iter(found.map(|finding| finding.message.ends_with("this; that"))), [true]);
    }
}

#[test]
fn a_lossy_failover_is_reported_for_an_hour_after_its_election_whatever_follows_it() {
    let mut story = Story::settled();
    let elected_ms = story.now.as_millisecond().unsigned_abs();
    let missed_ms = elected_ms - 7_200_000;
    let lossy = FailoverFacts { possible_loss: true, missed_ms, elected_ms, ..FailoverFacts::default() };
    story.election().last_failover = Some(lossy.clone());
    story.facts.cluster.status = story.plan().status;
    story.election().last_failover = Some(FailoverFacts { possible_loss: false, epoch: 1, ..lossy });
    story.now = Timestamp::from_second(story.now.as_second() + 3_599).unwrap();
    let explanation = story.explain();
    let reasons = Vec::from_iter(explanation.findings.iter().map(|finding| finding.reason.as_str()));
    assert_eq!((explanation.ready, reasons), (false, vec!["PossibleLoss"]));
    story.now = Timestamp::from_second(story.now.as_second() + 1).unwrap();
    assert_eq!((story.explain().ready, story.plan().status.lossy_failover), (true, None));
}

#[test]
fn a_lost_status_takes_the_identity_that_controllers_have() {
    let mut story = Story::settled();
    let before = std::mem::take(&mut story.facts.cluster.status).controllers;
    assert_eq!((story.play(), story.plan().status.controllers), (vec![], before));
}

#[test]
fn controllers_stop_after_brokers_and_start_with_what_they_knew() {
    let mut story = Story::settled();
    let play = |story: &mut Story| {
        let rehearsal = rehearse(&story.manifest(), &story.facts, story.now);
        story.facts = rehearsal.after.clone();
        disruptions(steps(&rehearsal))
    };
    story.spec["stopped"] = json!(true);
    assert_eq!(play(&mut story), ["mq-broker-0 has 0", "mq-namesrv has 0", "mq-controller has 0"]);
    story.spec["stopped"] = json!(false);
    assert_eq!(story.play(), NOTHING);
    story.spec["deletion"]["policy"] = json!("Delete");
    story.facts.cluster.deleting = true;
    assert_eq!(play(&mut story)[..3], ["delete mq-broker-0", "delete mq-controller", "delete mq-namesrv"]);
    assert_eq!((story.facts.claims.len(), story.facts.cluster.finalizers.len()), (0, 0));
}

#[test]
fn a_fixed_cluster_migrates_group_by_group_and_keeps_its_promise_until_then() {
    let mut story = Story::unborn();
    story.spec["brokers"]["groups"] = json!(2);
    story.spec["brokers"]["replication"] = json!({ "mode": "Sync", "requiredAcks": 3 });
    story.rehearse();
    story.spec["brokers"]["replication"] = json!({ "mode": "Controller" });
    let steps_now = story.plan().steps;
    assert!(steps_now.iter().all(|step| matches!(step.action, Action::Create(_))), "{steps_now:?}");
    assert_eq!(story.reason("Ready"), "Migrating");
    let rehearsal = story.rehearse();
    assert_eq!(disruptions(steps(&rehearsal)), ["initialize", "mq-broker-0 has 0", "mq-broker-1 has 0"]);
    let pauses: Vec<_> =
        rehearsal.pauses.iter().map(|pause| (pause.group, pause.others_take, pause.ends)).collect();
    assert_eq!(pauses, [(0, true, true), (1, true, true)]);
    assert!(story.plan().status.brokers.group_statuses.iter().all(|group| group.epoch == Some(1)));
}

/// A cluster with one group of three. Initially member 0 is the master and controller 0 is the leader.
#[derive(Clone)]
struct Story {
    spec: Value,
    facts: Facts,
    now: Timestamp,
}

impl Story {
    fn unborn() -> Story {
        let brokers = json!({
            "groups": 1, "replicasPerGroup": 3, "replication": { "mode": "Controller" }, "storage": { "size": "10Gi" },
        });
        let spec = json!({
            "version": "0.1.0", "nameServers": { "replicas": 1 }, "masterService": { "enabled": true }, "brokers": brokers,
        });
        let story = Story { spec, facts: Facts::default(), now: "2030-01-01T00:00:00Z".parse().unwrap() };
        Story { facts: new_cluster(&story.manifest(), &OperatorSettings::default()), ..story }
    }

    fn settled() -> Story {
        static SETTLED: LazyLock<Story> = LazyLock::new(|| {
            let mut story = Story::unborn();
            story.rehearse();
            story
        });
        SETTLED.clone()
    }

    fn manifest(&self) -> Validated {
        manifest::read(&json!({ "metadata": { "name": "mq" }, "spec": self.spec })).unwrap()
    }

    fn plan(&self) -> Plan {
        planner::plan(&self.manifest(), &self.facts, self.now)
    }

    /// Runs a dry run until the cluster is ready, and continues from its final state.
    fn rehearse(&mut self) -> Rehearsal {
        let rehearsal = rehearse(&self.manifest(), &self.facts, self.now);
        self.facts = rehearsal.after.clone();
        self.now = Timestamp::from_second(self.now.as_second() + 86_400).unwrap();
        assert_eq!(self.reason("Ready"), "AllInSync", "{:?}", self.plan().status.conditions);
        rehearsal
    }

    fn play(&mut self) -> Vec<String> {
        disruptions(steps(&self.rehearse()))
    }

    fn next(&self) -> Vec<String> {
        disruptions(self.plan().steps.iter())
    }

    fn reason(&self, kind: &str) -> String {
        self.plan().status.conditions.into_iter().find(|condition| condition.kind == kind).unwrap().reason
    }

    fn explain(&self) -> Explanation {
        let cluster = &ClusterFacts { status: self.plan().status, ..self.facts.cluster.clone() };
        let seen = Seen {
            cluster,
            pods: &[],
            claims: &[],
            sets: &[],
            events: &[],
            classes: None,
            lease: None,
            others: &[],
        };
        explain(&seen, self.now)
    }

    fn is_refused(&self, why: &str) {
        assert_eq!((self.next(), self.reason("Degraded").as_str()), (vec![], "RequestRefused"));
        assert!(self.plan().waiting.iter().any(|waiting| waiting.message.contains(why)), "{why}");
    }

    fn annotate(&mut self, name: &str, text: &str) {
        self.facts.cluster.annotations.insert(name.to_owned(), text.to_owned());
    }

    fn controller(&mut self, ordinal: u32) -> &mut ControllerFacts {
        known(self.facts.controllers.get_mut(&format!("mq-controller-{ordinal}")))
    }

    fn member(&mut self, ordinal: u32) -> &mut MemberFacts {
        known(self.facts.members.get_mut(&format!("mq-broker-0-{ordinal}")))
    }

    fn election(&mut self) -> &mut ElectionFacts {
        self.controller(0).groups.get_mut("mq-broker-0").unwrap()
    }
}

fn known<T>(answer: Option<&mut Answer<T>>) -> &mut T {
    let Some(Answer::Known(known)) = answer else { panic!("it does not answer") };
    known
}

fn steps(rehearsal: &Rehearsal) -> impl Iterator<Item = &Step> {
    rehearsal.moments.iter().filter_map(|moment| match moment {
        Moment::Step(step) => Some(step),
        Moment::Waits(_) => None,
    })
}

fn disruptions<'a>(steps: impl Iterator<Item = &'a Step>) -> Vec<String> {
    steps.filter_map(disruption).collect()
}

/// Summarizes a controller command or a disruptive step. Returns `None` for other steps.
fn disruption(step: &Step) -> Option<String> {
    Some(match &step.action {
        Action::Order { order, .. } => match order {
            Order::Initialize { .. } => "initialize".to_owned(),
            Order::Switchover { group, from, to } => format!("{group} from {from} to {to}"),
            Order::ElectUnclean { group, member } => format!("elect {group}-{member}"),
            Order::Forget { group, member, .. } => format!("forget {group}-{member}"),
            Order::ForgetGroup { group } => format!("forget {group}"),
        },
        _ if step.class == Class::None => return None,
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
fn turn(step: &Step) -> Option<String> {
    let Action::Apply { object, .. } = &step.action else { return None };
    let pod = object.json["spec"]["selector"][POD_NAME]
        .as_str()
        .filter(|_| object.reference.kind == Kind::Service)?;
    Some(format!("{} to {pod}", object.reference.name))
}
