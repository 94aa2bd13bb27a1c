//! Scaling with an ordered topic under the whole planner: permissions, conditions, status and events.

use manifest::versions::CURRENT;
use planner::observed::{GroupState, NameServerLists, Observation};
use planner::queue_lists::ChangeKind;
use planner::step::Action;
use queue_list::{Layout, LayoutState, Phase};
use serde_json::json;

use super::brokers::{Cluster, TOPIC, name};
use super::operator::Execution;
use crate::model::Random;
use crate::model::kubernetes::World;
use crate::model::operator::{reconcile, settle};

struct Scenario {
    world: World,
    cluster: Cluster,
    /// Whether the masters accept changes of the list.
    accepts_changes: bool,
    /// Whether the masters report an orderly consumer of the topic, as those of version 0.3 do.
    reports_locks: bool,
    /// The masters on which the topic has messages but no consumer group. On the others it has one.
    awaits_consumers_on: &'static [u32],
}

fn manifest(brokers: &str) -> manifest::Validated {
    manifest_of(CURRENT, brokers)
}

fn manifest_of(version: &str, brokers: &str) -> manifest::Validated {
    let head = "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: { name: mq, namespace: default }";
    let text = format!(
        "{head}\nspec: {{ version: {version}, brokers: {{ {brokers}, replicasPerGroup: 1, storage: {{ size: 10Gi }} }} }}"
    );
    manifest::load(&testkit::light::manifest(&text)).unwrap()
}

impl Scenario {
    /// Two broker groups with a topic that has no list yet.
    fn new() -> Scenario {
        let mut world = World::new(manifest("groups: 2"), false);
        settle(&mut world);
        let cluster = Cluster::new(2, None);
        world.ordered_topics = cluster.observed();
        Scenario { world, cluster, accepts_changes: true, reports_locks: false, awaits_consumers_on: &[] }
    }

    /// Two broker groups of version 0.3, with an orderly consumer of an ordinary topic.
    fn with_locks() -> Scenario {
        let mut world = World::new(manifest_of("0.3.0", "groups: 2"), false);
        settle(&mut world);
        let mut cluster = Cluster::new(2, None);
        cluster.brokers.values_mut().for_each(|broker| broker.topic.needs_list = false);
        Scenario { world, cluster, accepts_changes: true, reports_locks: true, awaits_consumers_on: &[] }
    }

    /// Two broker groups with an ordinary topic that no consumer group has read.
    fn without_consumers() -> Scenario {
        let mut scenario = Scenario { awaits_consumers_on: &[0, 1, 2], ..Scenario::new() };
        scenario.cluster.brokers.values_mut().for_each(|broker| broker.topic.needs_list = false);
        scenario
    }

    fn with_list() -> Scenario {
        let mut scenario = Scenario::new();
        scenario.run();
        scenario
    }

    /// Edits `spec.brokers`, and returns the message of the first event.
    fn edit(&mut self, brokers: &str) -> String {
        self.world.manifest = manifest(brokers);
        self.world.cluster.generation += 1;
        let event = self.world.live_plan().steps.into_iter().find(|step| step.event.is_some());
        self.run();
        event.map(|step| step.reason).unwrap_or_default()
    }

    fn run(&mut self) {
        let random = &mut Random::with_state(11);
        for _ in 0..50 {
            self.world.tick(random, false);
            self.observe();
            reconcile(&mut self.world, random, false).unwrap();

            for change in
                std::mem::take(&mut self.world.list_changes).into_iter().filter(|_| self.accepts_changes)
            {
                Execution::new(change, 0).advance(&mut self.cluster, random, false);
            }
            self.cluster.register();
        }
    }

    fn observe(&mut self) {
        self.world.ordered_topics = self.cluster.observed();
        for (index, master) in &mut self.world.ordered_topics.masters {
            if let Observation::Known(master) = master {
                master.topics.values_mut().for_each(|copy| {
                    copy.needs_list |=
                        copy.state.as_ref().is_some_and(|state| !state.current.is_provisional())
                });
                master.consumed_orderly.extend(self.reports_locks.then(|| TOPIC.to_owned()));

                if self.awaits_consumers_on.contains(index) {
                    master.awaiting_consumers.insert(TOPIC.to_owned());
                } else {
                    master.consumed.insert(TOPIC.to_owned());
                }
            }
        }
    }

    fn has_list(&self) -> bool {
        self.cluster.route().1.is_some()
    }

    fn revisions(&self) -> Vec<Option<u32>> {
        self.cluster
            .brokers
            .values()
            .map(|broker| Some(broker.topic.state.as_ref()?.current.revision))
            .collect()
    }

    fn list(&self) -> String {
        self.cluster.route().0.to_string().replace("mq-broker-", "g")
    }

    fn permission(&self, group: u32) -> &str {
        &self.world.members[&format!("{}-0", name(group))].settings["brokerPermission"]
    }

    fn condition(&self, kind: &str) -> String {
        let found = self
            .world
            .live_plan()
            .status
            .conditions
            .into_iter()
            .find(|condition| condition.kind == kind)
            .unwrap();
        format!("{} {}: {}", found.status, found.reason, found.message)
    }

    fn place(&mut self, group: u32) {
        for (index, broker) in &mut self.cluster.brokers {
            broker.topic.placement = Some([group].into());
            broker.topic.write_queues = if *index == group { 4 } else { 0 };
        }
        self.run();
    }
}

#[test]
fn a_new_group_is_read_only_until_the_list_is_fixed_and_then_moves_no_key() {
    let mut scenario = Scenario::new();
    scenario.accepts_changes = false;
    scenario.cluster.add_group(GroupState::Joining);
    scenario.edit("groups: 3");
    assert_eq!(scenario.permission(2), "4");

    scenario.accepts_changes = true;
    scenario.run();
    assert_eq!((scenario.permission(2), &*scenario.list()), ("6", "g0:4;g1:4"));
}

#[test]
fn a_topic_with_locks_gets_its_list_when_its_cluster_is_upgraded_and_before_a_member_restarts() {
    let mut scenario = Scenario::with_locks();
    scenario.run();
    assert!(!scenario.has_list(), "a cluster of version 0.3 stays as it is");

    let pods =
        |scenario: &Scenario| Vec::from_iter(scenario.world.state().pods.into_iter().map(|pod| pod.uid));
    let before = pods(&scenario);
    scenario.accepts_changes = false;
    scenario.edit("groups: 2");
    assert_eq!(pods(&scenario), before);
    assert_eq!([0, 1].map(|group| scenario.permission(group)), ["6", "6"]);

    scenario.accepts_changes = true;
    scenario.run();
    assert!(scenario.has_list());
    assert_ne!(pods(&scenario), before);
}

#[test]
fn a_topic_with_locks_keeps_its_keys_in_a_scale_out_that_comes_with_the_upgrade() {
    let mut scenario = Scenario::with_locks();
    scenario.cluster.add_group(GroupState::Joining);
    scenario.cluster.broker(2).topic.needs_list = false;
    scenario.edit("groups: 3");
    assert_eq!((scenario.has_list(), &*scenario.list()), (true, "g0:4;g1:4"));
}

#[test]
fn a_topic_without_consumers_gets_its_list_before_a_group_joins() {
    let mut scenario = Scenario::without_consumers();
    scenario.accepts_changes = false;
    scenario.cluster.add_group(GroupState::Joining);
    scenario.edit("groups: 3");
    assert_eq!(scenario.permission(2), "4");

    scenario.accepts_changes = true;
    scenario.run();
    assert_eq!((scenario.permission(2), scenario.has_list(), &*scenario.list()), ("6", true, "g0:4;g1:4"));
}

#[test]
fn a_topic_without_consumers_gets_its_list_before_a_group_drains() {
    let mut scenario = Scenario::without_consumers();
    scenario.cluster.consumer_is_offline = true;

    scenario.edit("groups: 1");

    assert_eq!((scenario.has_list(), &*scenario.list()), (true, "g0:4;g1:4"));
    assert_eq!(scenario.permission(1), "6");
}

#[test]
fn a_topic_without_consumers_gets_its_list_before_a_fixed_master_restarts() {
    let mut scenario = Scenario::without_consumers();
    let masters = |scenario: &Scenario| {
        [0, 1].map(|group| scenario.world.pods[&format!("{}-0", name(group))].uid.clone())
    };
    let before = masters(&scenario);

    scenario.accepts_changes = false;
    scenario.edit("groups: 2, config: { maxMessageSize: 8MiB }");
    assert_eq!(masters(&scenario), before);
    assert_eq!([0, 1].map(|group| scenario.permission(group)), ["6", "6"]);

    scenario.accepts_changes = true;
    scenario.run();
    assert!(scenario.has_list());
    assert_ne!(masters(&scenario), before);
}

#[test]
fn a_cluster_stops_only_when_a_topic_without_consumers_has_its_list() {
    let mut scenario = Scenario { accepts_changes: false, ..Scenario::without_consumers() };
    let mut stopped = scenario.world.manifest.cluster().clone();
    stopped.spec.stopped = true;
    scenario.world.manifest = manifest::load(&serde_json::to_string(&stopped).unwrap()).unwrap();
    scenario.world.cluster.generation += 1;
    let has_brokers = |scenario: &Scenario| scenario.world.pods.keys().any(|pod| pod.contains("-broker-"));

    scenario.run();
    assert!(has_brokers(&scenario));

    // Only the first of its writes succeeds.
    scenario.observe();
    let first = scenario.world.live_plan().steps.into_iter().find_map(|step| match step.action {
        Action::ChangeQueueLists(changes) => Some(changes[0].writes[0].clone()),
        _ => None,
    });
    let first = first.unwrap();
    scenario.cluster.broker(first.group).topic.state = first.state;
    scenario.run();
    assert!(has_brokers(&scenario));

    scenario.accepts_changes = true;
    scenario.run();
    assert!(scenario.cluster.brokers.values().all(|broker| broker.topic.state.is_some()));
    assert!(!has_brokers(&scenario));
}

#[test]
fn a_topic_that_is_consumed_on_any_master_or_declines_gets_no_list_in_a_scale_out() {
    let consumed = Scenario { awaits_consumers_on: &[1], ..Scenario::without_consumers() };
    let mut declining = Scenario::without_consumers();
    declining.cluster.brokers.values_mut().for_each(|broker| broker.topic.declines_list = true);

    for mut scenario in [consumed, declining] {
        scenario.cluster.add_group(GroupState::Joining);
        scenario.edit("groups: 3");
        assert_eq!((scenario.permission(2), scenario.has_list()), ("6", false));
    }
}

#[test]
fn a_topic_without_consumers_gets_a_provisional_list_at_once_except_in_version_0_3() {
    let mut scenario = Scenario::without_consumers();
    scenario.run();
    assert_eq!(scenario.revisions(), [Some(0); 2]);
    assert_eq!(scenario.world.live_plan().status.topics.ordered, []);

    let mut old = Scenario { reports_locks: false, awaits_consumers_on: &[0, 1], ..Scenario::with_locks() };
    old.run();
    assert!(!old.has_list());
}

#[test]
fn a_provisional_list_ends_with_a_concurrent_consumer_when_every_master_has_responded() {
    let mut scenario = Scenario::without_consumers();
    scenario.run();

    scenario.awaits_consumers_on = &[1];
    scenario.observe();
    scenario.world.ordered_topics.masters.insert(1, Observation::Unknown);
    let steps = scenario.world.live_plan().steps;
    assert!(!steps.iter().any(|step| matches!(step.action, Action::ChangeQueueLists(_))), "{steps:?}");

    scenario.run();
    assert_eq!(scenario.revisions(), [None; 2]);
}

#[test]
fn a_provisional_list_lasts_when_any_master_has_seen_an_orderly_consumer() {
    let mut scenario = Scenario::without_consumers();
    scenario.run();

    scenario.awaits_consumers_on = &[];
    scenario.cluster.broker(1).topic.needs_list = true;
    scenario.run();
    assert_eq!((scenario.revisions(), &*scenario.list()), (vec![Some(1); 2], "g0:4;g1:4"));

    scenario.cluster.broker(1).topic.needs_list = false;
    scenario.run();
    assert!(scenario.has_list());
}

#[test]
fn a_move_that_waits_for_the_first_consumer_ends_or_completes_with_it() {
    for is_orderly in [false, true] {
        let mut scenario = Scenario::without_consumers();
        scenario.cluster.consumer_is_offline = true;
        scenario.edit("groups: 1");

        scenario.awaits_consumers_on = &[];
        scenario.cluster.consumer_is_offline = false;
        scenario.cluster.broker(1).topic.needs_list = is_orderly;
        scenario.run();

        assert_eq!(scenario.world.groups(), [0]);
        assert_eq!(scenario.revisions()[0], is_orderly.then_some(2));
    }
}

#[test]
fn a_provisional_list_stays_while_a_master_has_not_said_which_topics_have_consumers() {
    let mut scenario = Scenario::without_consumers();
    scenario.run();

    scenario.world.ordered_topics = scenario.cluster.observed();
    if let Some(Observation::Known(master)) = scenario.world.ordered_topics.masters.get_mut(&1) {
        master.omits_consumers = true;
    }

    let steps = scenario.world.live_plan().steps;
    assert!(!steps.iter().any(|step| matches!(step.action, Action::ChangeQueueLists(_))), "{steps:?}");
}

#[test]
fn a_restored_copy_with_another_name_completes_a_list_that_only_one_archive_had() {
    let mut scenario = Scenario::new();
    let current: Layout = "1/old-broker-0:4;old-broker-1:4/old-broker-0:4;old-broker-1:4//".parse().unwrap();
    let state =
        |group: &str| LayoutState { group: group.to_owned(), current: current.clone(), phase: Phase::Stable };
    scenario.cluster.broker(0).topic.state = Some(state("old-broker-0"));

    scenario.run();

    assert_eq!(scenario.cluster.broker(1).topic.state, Some(state("old-broker-1")));
}

#[test]
fn an_offline_consumer_group_is_named_and_the_draining_group_stays_writable() {
    let mut scenario = Scenario::with_list();
    scenario.cluster.consumer_is_offline = true;
    let event = scenario.edit("groups: 1");
    assert!(
        event.ends_with("the keys of ordered topics move first, and each moving key pauses briefly: orders"),
        "{event}"
    );

    assert_eq!((scenario.permission(1), &*scenario.list()), ("6", "g0:4;g1:4"));
    assert_eq!(
        scenario.condition("ScaleIn"),
        "False MovingKeys: topic orders: its keys have not moved yet, and producers continue: consumer group billing has \
         unread messages and no consumers (start one, or delete the consumer group)"
    );
    assert!(scenario.condition("Ready").starts_with("True MovingKeys"));
    assert_eq!(scenario.world.live_plan().status.topics.moves[0].phase, "WaitingForConsumers");

    scenario.edit("groups: 1, scaleIn: { idleGroups: Drop, ignoreIdleGroupsAfter: 2m }");
    assert_eq!(scenario.list(), "g0:4;g1:4");
    scenario.edit("groups: 1, scaleIn: { idleGroups: Drop, ignoreIdleGroupsAfter: 1m }");
    assert_eq!((scenario.world.groups(), &*scenario.list()), (vec![0], "g0:4;g0:4"));
}

#[test]
fn a_canceled_scale_in_moves_nothing_and_a_forced_one_does_not_wait() {
    let mut scenario = Scenario::with_list();
    scenario.cluster.consumer_is_offline = true;
    scenario.edit("groups: 1");
    scenario.edit("groups: 2");
    assert!(scenario.condition("Ready").starts_with("True AllInSync"));
    assert_eq!(scenario.list(), "g0:4;g1:4");

    scenario.edit("groups: 1, scaleIn: { policy: Force }");
    assert_eq!((scenario.world.groups(), &*scenario.list()), (vec![0], "g0:4;g0:4"));
}

#[test]
fn a_scale_in_waits_while_a_placement_needs_the_group() {
    let mut scenario = Scenario::new();
    scenario.place(1);
    let event = scenario.edit("groups: 1");
    assert!(event.contains("block the drain until their placement changes: orders"), "{event}");
    assert_eq!((scenario.permission(1), &*scenario.list()), ("6", "g1:4"));
    assert!(
        scenario
            .condition("ScaleIn")
            .starts_with("False PlacedTopic: broker group 1: the placement of topic orders")
    );

    scenario.place(0);
    assert_eq!((scenario.world.groups(), &*scenario.list()), (vec![0], "g0:4"));
}

#[test]
fn a_copy_of_the_cluster_with_other_broker_names_keeps_its_keys() {
    let mut scenario = Scenario::new();
    for (index, broker) in &mut scenario.cluster.brokers {
        let current = "1/old-0:4;old-1:4/old-0:4;old-1:4//".parse().unwrap();
        broker.topic.state = Some(queue_list::LayoutState {
            group: format!("old-{index}"),
            current,
            phase: queue_list::Phase::Stable,
        });
    }
    scenario.run();
    assert_eq!(scenario.list(), "old-0:4;old-1:4");

    scenario.edit("groups: 1");
    assert_eq!(scenario.list(), "old-0:4;old-0:4");
}

#[test]
fn a_list_is_rebuilt_instead_of_getting_more_entries_than_go_producers_follow() {
    let mut scenario = Scenario::new();
    let list = ["mq-broker-0:1;mq-broker-1:1"; 30].join(";");
    for (index, broker) in &mut scenario.cluster.brokers {
        let current = format!("2/{list}/mq-broker-0:4;mq-broker-1:4//").parse().unwrap();
        broker.topic.state = Some(LayoutState { group: name(*index), current, phase: Phase::Stable });
    }
    scenario.run();
    assert_eq!(scenario.cluster.route().0.runs().count(), 60);

    scenario.edit("groups: 1");
    assert_eq!(scenario.list(), "g0:4");
}

#[test]
fn a_list_that_an_interrupted_migration_has_opened_in_part_does_not_settle() {
    let mut scenario = Scenario::with_list();
    for (index, broker) in &mut scenario.cluster.brokers {
        broker.topic.is_writable = *index == 0;
        broker.topic.state.as_mut().unwrap().phase = Phase::Settling { since: Some(0) };
    }
    scenario.run();

    for broker in scenario.cluster.brokers.values() {
        assert_eq!(broker.topic.state.as_ref().unwrap().phase, Phase::Settling { since: None });
    }
}

#[test]
fn a_list_that_routes_do_not_have_is_removed() {
    let mut scenario = Scenario::with_list();
    let overridden =
        NameServerLists::Served { revisions: [].into(), overridden: ["orders".to_owned()].into() };
    let cases = [
        (vec![Observation::Known(overridden)], true),
        (vec![Observation::Known(NameServerLists::Unsupported)], true),
        (vec![Observation::Known(NameServerLists::Unsupported), Observation::Unknown], false),
        (vec![], false),
    ];

    for (name_servers, is_removed) in cases {
        scenario.world.ordered_topics.name_servers = name_servers;
        let removes = |action: &Action| matches!(action, Action::ChangeQueueLists(all) if all[0].kind == ChangeKind::Remove);
        assert_eq!(scenario.world.live_plan().steps.iter().any(|step| removes(&step.action)), is_removed);
    }
}

#[test]
fn a_paused_cluster_starts_no_move_but_opens_the_queues_of_one_that_is_settling() {
    let mut scenario = Scenario::with_list();
    let mut paused = json!(scenario.world.manifest.cluster());
    paused["spec"]["paused"] = true.into();
    scenario.world.manifest = manifest::read(&paused).unwrap();

    for (phase, steps) in
        [(queue_list::Phase::Stable, 0), (queue_list::Phase::Settling { since: Some(0) }, 1)]
    {
        for broker in scenario.cluster.brokers.values_mut() {
            broker.topic.write_queues = 8;
            broker.topic.state.as_mut().unwrap().phase = phase.clone();
        }
        scenario.world.ordered_topics = scenario.cluster.observed();
        assert_eq!(scenario.world.live_plan().steps.len(), steps, "{phase:?}");
    }
}

#[test]
fn a_spread_that_is_requested_during_a_scale_out_includes_the_new_group() {
    let mut scenario = Scenario::with_list();
    scenario.cluster.add_group(GroupState::Joining);
    scenario.cluster.brokers.values_mut().for_each(|broker| broker.topic.spread = Some("1".to_owned()));
    scenario.edit("groups: 3");
    assert_eq!(scenario.list(), "g0:3+g2:1;g1:3+g2:1");
}
