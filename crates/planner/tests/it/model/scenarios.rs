//! Scenario tests on the Kubernetes model. Each injects only the fault that it is about.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::ClusterStatus;
use manifest::cluster::status::{Condition, GroupState};
use planner::labels::{ADOPT, CLUSTER_UID, REPLACE, RESTART, ROLE};
use planner::object::{Kind, ObjectRef};
use planner::observed::{Observation, ObservedNode, ObservedObject, ObservedPvc};
use planner::step::{Action, Plan, Step, Waiting};
use serde_json::json;

use crate::model::Random;
use crate::model::kubernetes::World;
use crate::model::operator::{reconcile, settle};
use crate::versions::{BAD_VERSION, CURRENT, LATER};

const TWO_BY_TWO: &str = concat!(
    "
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: mq, namespace: default }
spec:
  version: ",
    env!("CARGO_PKG_VERSION"),
    "
  nameServers: { replicas: 3 }
  brokers:
    groups: 2
    replicasPerGroup: 2
    storage: { size: 10Gi }
"
);

#[test]
fn new_cluster_records_its_groups_first_and_creates_services_before_pods() {
    let world = settled(TWO_BY_TWO);
    assert_eq!(world.history[..2], ["AddFinalizer", "Record [\"0:Active\", \"1:Active\"]"]);
    let position_of = |what: &str| world.history.iter().position(|done| done == what).unwrap();
    for group in 0..2 {
        for ordinal in 0..2 {
            let service = position_of(&format!("Create Service mq-broker-{group}-{ordinal}"));
            assert!(service < position_of(&format!("Create StatefulSet mq-broker-{group}")));
        }
        let live = &world.objects[&ObjectRef::new(Kind::ConfigMap, format!("mq-broker-{group}-live"))];
        let text = live.json["data"][format!("mq-broker-{group}-1.properties")].as_str().unwrap();
        assert!(text.contains("brokerIP1=10.96."), "{text}");
    }
    assert_eq!(restarts(&world), Vec::<String>::new());
}

#[test]
fn deleted_service_is_recreated_with_the_same_cluster_ip() {
    let mut world = settled(TWO_BY_TWO);
    let lost = ObjectRef::new(Kind::Service, "mq-broker-1-0");
    let before = world.objects.remove(&lost).unwrap();
    let applied = world.objects[&ObjectRef::new(Kind::ConfigMap, "mq-broker-1-live")].json.clone();
    world.history.clear();
    settle(&mut world);
    assert!(world.history.iter().all(|done| done.contains("Service mq-broker-1-0")), "{:?}", world.history);
    assert_eq!(world.objects[&lost].json["spec"]["clusterIP"], before.json["spec"]["clusterIP"]);
    assert_eq!(world.objects[&ObjectRef::new(Kind::ConfigMap, "mq-broker-1-live")].json, applied);
}

#[test]
fn secret_without_a_token_is_recreated_and_other_drift_preserves_the_token() {
    let mut world = settled(TWO_BY_TWO);
    let secret = ObjectRef::new(Kind::Secret, "mq-internal");
    for broken in [json!({ "token": "" }), json!({ "other": "dA==" }), json!(null)] {
        let before = world.objects[&secret].uid.clone();
        world.objects.get_mut(&secret).unwrap().json["data"] = broken.clone();
        world.history.clear();
        settle(&mut world);
        assert_eq!(world.history, ["Delete Secret mq-internal", "Create Secret mq-internal"], "{broken}");
        assert_ne!(world.objects[&secret].uid, before);
    }
    let token = world.objects[&secret].json["data"].clone();
    world.objects.get_mut(&secret).unwrap().json["metadata"]["labels"] = json!({ "theirs": "stays" });
    world.objects.get_mut(&secret).unwrap().json["data"]["theirs"] = json!("dA==");
    world.history.clear();
    settle(&mut world);
    assert_eq!(world.history, ["Apply Secret mq-internal null"]);
    let repaired = &world.objects[&secret].json;
    assert_eq!(repaired["metadata"]["labels"]["gantry.rs/cluster"], "mq");
    assert_eq!((&repaired["data"]["token"], &repaired["data"]["theirs"]), (&token["token"], &json!("dA==")));
    // A caller that cannot read the Secret's data, such as `gantry plan`, plans no step for it.
    let known = world.objects.get_mut(&secret).unwrap();
    known.json = json!({ "metadata": known.json["metadata"] });
    assert_eq!(world.live_plan().steps, []);
}

#[test]
fn converged_cluster_needs_no_writes_including_status() {
    let mut world = settled(TWO_BY_TWO);
    for _ in 0..3 {
        let plan = world.live_plan();
        assert_eq!((plan.steps, plan.waiting), (Vec::new(), Vec::new()));
        assert_eq!(plan.status, world.cluster.status);
        world.tick(&mut Random::with_state(7), false);
    }
    let status = world.live_plan().status;
    let brokers = &status.brokers;
    assert_eq!((brokers.groups, brokers.ready_groups, brokers.writable_groups), (2, 2, 2));
    assert_eq!((brokers.members, brokers.in_sync_members, brokers.next_group_index), (4, 4, 2));
    assert_eq!(
        brokers.selector.as_deref(),
        Some("gantry.rs/cluster=mq,gantry.rs/component=broker,gantry.rs/role=master")
    );
    // An autoscaler multiplies the load by the number of selected pods, so that number must equal the number of groups.
    let selected =
        world.pods.values().filter(|pod| pod.labels.get(ROLE).is_some_and(|role| role == "master"));
    assert_eq!(selected.count(), 2);
    let conditions: Vec<String> = status
        .conditions
        .iter()
        .map(|Condition { kind, status, reason, .. }| format!("{kind}={status} {reason}"))
        .collect();
    assert_eq!(
        conditions,
        [
            "SpecAccepted=True Accepted",
            "Ready=True AllInSync",
            "Available=True AllGroupsWritable",
            "Progressing=False Idle",
            "Degraded=False AsExpected",
            "Redundant=False AsyncReplication",
            "Durable=False MayLoseMessages",
            "Secured=False PartlyOpen",
            "StorageResized=True Matches",
            "ZoneRedundant=False SharedZone",
            "CertificatesValid=True Valid",
        ]
    );
}

#[test]
fn upgrade_restarts_slaves_first_and_masters_only_when_read_only() {
    let mut world = settled(TWO_BY_TWO);
    change(&mut world, &TWO_BY_TWO.replace(CURRENT, LATER));
    assert_eq!(
        restarts(&world),
        [
            "mq-namesrv-0",
            "mq-namesrv-1",
            "mq-namesrv-2",
            "mq-broker-0-1",
            "mq-broker-0-0",
            "mq-broker-1-1",
            "mq-broker-1-0"
        ]
    );
    // Each group is made read-only for its restart.
    for group in 0..2 {
        let pushes = |permission: &str| {
            let wanted = format!("permission Some(\"{permission}\")");
            // The kubelet may deliver the setting to one of the two members before the push.
            let start = format!("Push mq-broker-{group}-");
            world.history.iter().any(|done| done.starts_with(&start) && done.ends_with(&wanted))
        };
        assert!(pushes("4"), "{:#?}", world.history);
    }
    assert_eq!(world.cluster.status.version.as_deref(), Some(LATER));
}

#[test]
fn restart_annotation_applies_once_and_removing_it_restarts_nothing() {
    let mut world = settled(TWO_BY_TWO);
    let restarts_with = |world: &mut World, request: Option<&str>, manifest: &str| {
        world.cluster.annotations.remove(RESTART);
        world.cluster.annotations.extend(request.map(|request| (RESTART.to_owned(), request.to_owned())));
        change(world, manifest);
        restarts(world).len()
    };
    assert_eq!(restarts_with(&mut world, Some("monday"), TWO_BY_TWO), 7);
    assert_eq!(restarts_with(&mut world, None, TWO_BY_TWO), 0);
    // A StatefulSet that is recreated for larger volumes retains the last restart request. New groups start without
    // one.
    let more = TWO_BY_TWO.replace("10Gi", "20Gi").replace("groups: 2", "groups: 3");
    assert_eq!(restarts_with(&mut world, None, &more), 0);
    assert_eq!(restarts_with(&mut world, Some("monday"), &more), 2);
    assert_eq!(restarts_with(&mut world, Some("tuesday"), &more), 9);
}

#[test]
fn live_setting_restarts_nothing() {
    let mut world = settled(TWO_BY_TWO);
    let changed =
        TWO_BY_TWO.replace("groups: 2", "groups: 2\n    flush: { mode: Sync }\n    autoCreateTopics: true");
    change(&mut world, &changed);
    assert_eq!(restarts(&world), Vec::<String>::new());
    assert!(world.members["mq-broker-1-1"].settings["flushDiskType"] == "SYNC_FLUSH");
}

#[test]
fn advertised_address_follows_the_node_without_a_restart() {
    let node_port = TWO_BY_TWO.replace(
        "  brokers:",
        "  listeners:
  - { name: internal, type: PodService, port: 10911 }
  - { name: out, type: NodePort, port: 20911, nodePort: { base: 30100, addressType: InternalIP } }
  brokers:",
    );
    let mut world = settled(&node_port);
    let applied = |world: &World| {
        let listeners = &world.members["mq-broker-1-1"].settings["listeners"];
        let out = listeners.split(',').find_map(|listener| listener.strip_prefix("out="));
        out.map(str::to_owned)
    };
    for node in ["1", "2", "3"] {
        let observed = world.pods.get_mut("mq-broker-1-1").unwrap();
        observed.node = Some(format!("node-{node}"));
        observed.host_ip = Some(format!("192.168.0.{node}"));
        world.history.clear();
        settle(&mut world);
        assert_eq!(applied(&world), Some(format!("192.168.0.{node}:30111")));
        assert_eq!(restarts(&world), Vec::<String>::new());
    }
}

#[test]
fn scaling_name_servers_restarts_no_broker() {
    let mut world = settled(TWO_BY_TWO);
    change(&mut world, &TWO_BY_TWO.replace("replicas: 3", "replicas: 1"));
    assert_eq!(restarts(&world), Vec::<String>::new());
    assert!(!world.objects.contains_key(&ObjectRef::new(Kind::Service, "mq-namesrv-1")));
    change(&mut world, TWO_BY_TWO);
    assert_eq!(restarts(&world), Vec::<String>::new());
    assert_eq!(world.members["mq-broker-0-0"].settings["namesrvAddr"].split(';').count(), 3);
}

#[test]
fn a_name_server_restarts_only_while_clients_reach_another_one() {
    // The model checks each restart.
    let two = TWO_BY_TWO.replace("replicas: 3", "replicas: 2");
    let mut world = settled(&two);
    for warm_up in ["11s", "12s", "13s", "14s"] {
        change(&mut world, &two.replace("replicas: 2 }", &format!("replicas: 2, warmUp: {warm_up} }}")));
        assert_eq!(restarts(&world), ["mq-namesrv-0", "mq-namesrv-1"], "{warm_up}");
    }
}

#[test]
fn name_servers_restart_only_while_running_brokers_are_registered_at_the_others() {
    let mut world = settled(TWO_BY_TWO);
    world.unregistered.insert(("mq-broker-1-0".to_owned(), "mq-namesrv-1".to_owned()));
    world.manifest = load(&TWO_BY_TWO.replace("replicas: 3", "replicas: 3, warmUp: 11s")).unwrap();
    world.history.clear();

    run(&mut world, 80);
    assert_eq!(restarts(&world), ["mq-namesrv-1"], "no client loses a route by this restart");
    let awaited = "mq-namesrv-0 restarts when mq-broker-1-0 has registered at mq-namesrv-1";
    assert!(world.waiting.iter().any(|waiting| waiting.message == awaited), "{:?}", world.waiting);

    world.unregistered.clear();
    settle(&mut world);
    assert_eq!(restarts(&world), ["mq-namesrv-1", "mq-namesrv-0", "mq-namesrv-2"]);
}

/// Producers learn from the name server that a group is read-only. Without it, they would find out only through failed
/// sends.
#[test]
fn single_name_server_is_available_while_a_group_becomes_read_only() {
    let one = TWO_BY_TWO.replace("replicas: 3", "replicas: 1");
    let mut world = settled(&one);
    world.manifest = load(&one.replace(CURRENT, LATER)).unwrap();
    world.history.clear();
    let mut random = Random::with_state(11);
    let mut read_only = 0;
    while world.cluster.status.version.as_deref() != Some(LATER) {
        world.tick(&mut random, false);
        let before: Vec<bool> = [0, 1].map(|group| is_configured_read_only(&world, group)).to_vec();
        reconcile(&mut world, &mut random, false).unwrap();
        for group in
            (0..2).filter(|group| !before[*group as usize] && is_configured_read_only(&world, *group))
        {
            let server = &world.pods["mq-namesrv-0"];
            let served = server.ready_since.map(|since| world.now.as_second() - since.as_second());
            assert!(
                server.ready && !server.terminating && served >= Some(35),
                "group {group} after {served:?} s"
            );
            read_only += 1;
        }
    }
    assert_eq!((read_only, restarts(&world)[0].as_str()), (2, "mq-namesrv-0"));
}

fn is_configured_read_only(world: &World, group: u32) -> bool {
    let live = &world.objects[&ObjectRef::new(Kind::ConfigMap, format!("mq-broker-{group}-live"))];
    live.json["data"][format!("mq-broker-{group}-0.properties")]
        .as_str()
        .unwrap()
        .contains("brokerPermission=4")
}

#[test]
fn single_name_server_restarts_only_when_no_group_is_read_only() {
    let one = TWO_BY_TWO.replace("replicas: 3", "replicas: 1");
    let mut world = settled(&one);
    // The name server's settings change after a broker's restart has started.
    let broker = one.replace("groups: 2", "groups: 2\n    config: { maxMessageSize: 8MiB }");
    world.manifest = load(&broker).unwrap();
    while !is_configured_read_only(&world, 0) {
        run(&mut world, 1);
    }
    world.history.clear();
    change(&mut world, &broker.replace("replicas: 1 }", "replicas: 1, warmUp: 11s }"));
    let applied =
        world.history.iter().position(|done| done.starts_with("Push mq-broker-0-") && done.contains("\"6\""));
    let restarted = world.history.iter().position(|done| done == "Evict mq-namesrv-0");
    assert!(applied.is_some() && applied < restarted, "{:#?}", world.history);
    world.check_converged().unwrap();
}

#[test]
fn name_server_rollout_starts_only_in_a_window_and_continues_after_it() {
    let weekly = "groups: 2\n    rollout: { window: [{ schedule: \"0 3 * * 6\", duration: 1h }] }";
    let weekly = TWO_BY_TWO.replace("groups: 2", weekly);
    let mut world = settled(&weekly);
    world.manifest = load(&weekly.replace(CURRENT, LATER)).unwrap();
    world.history.clear();
    run(&mut world, 20);
    assert_eq!(restarts(&world), Vec::<String>::new());
    let (status, waiting) = (world.live_plan().status, world.live_plan().waiting);
    assert!(waiting.iter().any(|waiting| waiting.reason.as_str() == "WindowClosed"), "{waiting:?}");
    assert_eq!(status.rollout.and_then(|rollout| rollout.current), None);
    // A crashing pod is restarted outside the window, because the new version may fix it.
    let broken = world.pods.get_mut("mq-namesrv-2").unwrap();
    let before = broken.clone();
    (broken.ready, broken.failure_reason) = (false, Some("CrashLoopBackOff".to_owned()));
    let restarts_broken_pod =
        |step: &Step| matches!(&step.action, Action::DeletePod { pod, .. } if pod == "mq-namesrv-2");
    assert!(world.live_plan().steps.iter().any(restarts_broken_pod));
    world.pods.insert(before.name.clone(), before);
    world.now = "2030-01-05T03:30:00Z".parse().unwrap();
    run(&mut world, 1);
    assert_eq!(restarts(&world), ["mq-namesrv-0"]);
    world.now = "2030-01-05T05:00:00Z".parse().unwrap();
    run(&mut world, 40);
    assert_eq!(restarts(&world), ["mq-namesrv-0", "mq-namesrv-1", "mq-namesrv-2"]);
}

#[test]
fn name_server_rollout_waits_for_other_clusters_and_takes_a_slot() {
    let mut world = settled(TWO_BY_TWO);
    let warmer = TWO_BY_TWO.replace("replicas: 3", "replicas: 3, warmUp: 11s");
    world.manifest = load(&warmer).unwrap();
    run(&mut world, 1);
    world.tick(&mut Random::with_state(11), false);
    let plan = |world: &World, may_roll: bool| {
        let mut observed = world.observed(&mut Random::with_state(1), false);
        observed.operator.blocking_clusters = if may_roll { vec![] } else { vec!["habits/a".to_owned()] };
        planner::plan(&world.manifest, &observed, world.now)
    };
    let restarts_now = |plan: &Plan| plan.status.rollout.as_ref().and_then(|rollout| rollout.current.clone());
    let evicts = |plan: &Plan| plan.steps.iter().any(|step| matches!(step.action, Action::Evict { .. }));
    let blocked_plan = plan(&world, false);
    let waits = "other clusters restart first: habits/a";
    assert!(blocked_plan.waiting.iter().any(|waiting| waiting.message == waits && waiting.needs_event()));
    assert_eq!(blocked_plan.status.rollout.as_ref().unwrap().waiting_for.as_deref(), Some(waits));
    let progress =
        blocked_plan.status.conditions.iter().find(|condition| condition.kind == "Progressing").unwrap();
    assert!(progress.message.ends_with(waits), "{}", progress.message);
    assert_eq!((evicts(&blocked_plan), restarts_now(&blocked_plan)), (false, None));
    let begins = plan(&world, true);
    assert_eq!((evicts(&begins), restarts_now(&begins).as_deref()), (true, Some("mq-namesrv-0")));
    // A rollout that has started continues.
    run(&mut world, 1);
    assert_eq!(restarts_now(&plan(&world, false)).as_deref(), Some("mq-namesrv-0"));
    for _ in 0..10 {
        world.tick(&mut Random::with_state(11), false);
    }
    assert_eq!(restarts_now(&plan(&world, false)).as_deref(), Some("mq-namesrv-1"));
}

#[test]
fn new_groups_get_topics_and_removed_groups_are_drained() {
    let mut world = settled(TWO_BY_TWO);
    let three = TWO_BY_TWO.replace("groups: 2", "groups: 3");
    change(&mut world, &three);
    assert!(world.history.contains(&"CopyMetadata [0, 1] 2".to_owned()));
    change(
        &mut world,
        &TWO_BY_TWO.replace("groups: 2", "groups: 1").replace("10Gi", "10Gi, whenScaled: Delete"),
    );
    assert_eq!(world.groups(), [0]);
    assert_eq!(world.claims.keys().collect::<Vec<_>>(), ["data-mq-broker-0-0", "data-mq-broker-0-1"]);
    let left = world.objects.keys().filter(|reference| reference.name.starts_with("mq-broker-2"));
    assert_eq!(left.count(), 0);
    change(&mut world, &three);
    assert_eq!(world.groups(), [0, 3, 4]);
}

fn listing(indexes: &[u32]) -> String {
    TWO_BY_TWO.replace("groups: 2", &format!("groups: {}\n    groupIndexes: {indexes:?}", indexes.len()))
}

#[test]
fn listed_indexes_give_an_old_and_a_new_cluster_the_same_groups() {
    let mut world = settled(TWO_BY_TWO);
    change(&mut world, &listing(&[1, 0]));
    assert_eq!(world.history, [""; 0]);

    change(&mut world, &listing(&[1, 4]));
    let first = |what: &str| world.history.iter().position(|done| done.contains(what)).unwrap();
    assert!(first("4:Active") < first("0:Draining"), "{:?}", world.history);
    assert_eq!((world.groups(), restarts(&world)), (vec![1, 4], vec![]));
    let fresh = settled(&listing(&[1, 4]));
    assert_eq!(Vec::from_iter(fresh.pods.keys()), Vec::from_iter(world.pods.keys()));

    change(&mut world, TWO_BY_TWO);
    assert_eq!((world.groups(), world.history), (vec![1, 4], vec![]));
}

#[test]
fn group_is_replaced_under_random_faults() {
    for seed in 1..4 {
        let mut random = Random::new(seed);
        let mut world = settled(TWO_BY_TWO);
        world.manifest = load(&listing(&[1, 4])).unwrap();
        for _ in 0..60 {
            world.tick(&mut random, true);
            reconcile(&mut world, &mut random, true).unwrap();
        }
        settle(&mut world);
        assert_eq!((world.groups(), world.check_converged()), (vec![1, 4], Ok(())), "seed {seed}");
    }
}

#[test]
fn removed_index_is_rejected_even_after_the_status_is_lost() {
    let mut world = settled(TWO_BY_TWO);
    change(&mut world, &listing(&[1]));
    world.manifest = load(&listing(&[0, 1])).unwrap();
    for status in [world.cluster.status.clone(), ClusterStatus::default()] {
        world.cluster.status = status;
        let plan = world.live_plan();
        assert_eq!((plan.steps.len(), reason(&plan, "SpecAccepted").as_str()), (0, "InvalidSpec"));
    }
}

#[test]
fn recreated_cluster_must_list_the_groups_of_its_volumes() {
    let earlier = settled(&listing(&[1, 4]));
    let mut world = recreated(&earlier, &listing(&[1, 5]));
    world.cluster.annotations.insert(ADOPT.to_owned(), "earlier".to_owned());
    assert_eq!(reason(&world.live_plan(), "SpecAccepted"), "NameCollision");

    let mut world = recreated(&earlier, &listing(&[1, 4]));
    settle(&mut world);
    assert_eq!(world.stores, earlier.stores);
}

#[test]
fn group_is_removed_only_when_its_members_have_the_latest_settings() {
    let mut world = settled(TWO_BY_TWO);
    world.manifest = load(&TWO_BY_TWO.replace("groups: 2", "groups: 1")).unwrap();
    let is_being_removed = |world: &World| {
        world.live_plan().steps.iter().any(|step| match &step.action {
            Action::RecordStatus(status) => status.brokers.group_statuses[1].state == GroupState::Removing,
            _ => false,
        })
    };
    let mut random = Random::with_state(17);
    while !is_being_removed(&world) {
        reconcile(&mut world, &mut random, false).unwrap();
        world.tick(&mut random, false);
    }
    // The broker is read-only because of an old revision, and could still apply a later one that makes it writable.
    let settings = &mut world.members.get_mut("mq-broker-1-0").unwrap().settings;
    settings.insert("configRevision".to_owned(), "1".to_owned());
    assert_eq!(settings["brokerPermission"], "4");
    assert!(!is_being_removed(&world));
}

#[test]
fn drain_of_a_group_without_a_master_times_out_and_can_be_forced() {
    let mut world = settled(TWO_BY_TWO);
    world.pods.get_mut("mq-broker-1-0").unwrap().ready = false;
    world.members.get_mut("mq-broker-1-0").unwrap().starts_in = u64::MAX;
    let one = TWO_BY_TWO.replace("groups: 2", "groups: 1\n    scaleIn: { drainTimeout: 10m }");
    world.manifest = load(&one).unwrap();
    run(&mut world, 10);
    assert_eq!(condition_of(&world.live_plan().status, "ScaleIn"), "False Draining");
    world.now = Timestamp::from_second(world.now.as_second() + 600).unwrap();
    let plan = world.live_plan();
    assert_eq!(condition_of(&plan.status, "ScaleIn"), "False TimedOut");
    let timed_out = plan.waiting.iter().find(|waiting| waiting.reason.as_str() == "TimedOut").unwrap();
    assert!(timed_out.blocked && timed_out.message.contains("mq-broker-1-0"), "{timed_out:?}");
    world.manifest = load(&one.replace("scaleIn: {", "scaleIn: { policy: Force,")).unwrap();
    settle(&mut world);
    assert_eq!(world.groups(), [0]);
}

/// After the API server is restored from a backup, the members have a newer settings revision than it does.
#[test]
fn members_apply_settings_restored_from_a_backup() {
    let mut world = settled(TWO_BY_TWO);
    let backup = world.objects.clone();
    let applied = world.members["mq-broker-1-0"].settings.clone();
    world.now = Timestamp::from_second(world.now.as_second() + 60).unwrap();
    change(&mut world, &TWO_BY_TWO.replace("10Gi", "10Gi, fileReservedTime: 71h"));
    assert_eq!(world.members["mq-broker-1-0"].settings["fileReservedTime"], "71");
    world.objects = backup;
    change(&mut world, TWO_BY_TWO);
    let mut settings = world.members["mq-broker-1-0"].settings.clone();
    settings.insert("configRevision".to_owned(), applied["configRevision"].clone());
    assert_eq!(settings, applied);
    assert_eq!(restarts(&world), Vec::<String>::new());
}

#[test]
fn unknown_key_in_live_settings_is_ignored() {
    let live = ObjectRef::new(Kind::ConfigMap, "mq-broker-0-live");
    for (key, text) in [("theirs", ""), ("theirs", "a=b"), ("mq-broker-0-7.properties", "a=b")] {
        let mut world = settled(TWO_BY_TWO);
        world.objects.get_mut(&live).unwrap().json["data"][key] = json!(text);
        world.now = Timestamp::from_second(world.now.as_second() + 60).unwrap();
        assert_eq!(world.live_plan().steps, [], "{key}: {text}");
    }
}

#[test]
fn observed_generation_advances_only_when_the_manifest_is_fully_applied() {
    let mut world = settled(TWO_BY_TWO);
    let before = world.cluster.generation;
    assert_eq!(world.cluster.status.observed_generation, Some(before));
    world.manifest = load(&TWO_BY_TWO.replace("10Gi", "10Gi, fileReservedTime: 71h")).unwrap();
    world.cluster.generation += 1;
    let observed = |world: &World| {
        let status = world.live_plan().status;
        let conditions = status.conditions.iter();
        let ready = conditions.filter(|condition| condition.kind == "Ready");
        (status.observed_generation, ready.map(|condition| condition.observed_generation).next().unwrap())
    };
    assert_eq!(observed(&world), (Some(before), Some(before)));
    settle(&mut world);
    assert_eq!(observed(&world), (Some(before + 1), Some(before + 1)));
}

#[test]
fn running_member_that_does_not_apply_settings_is_reported() {
    let mut world = settled(TWO_BY_TWO);
    let settings = &mut world.members.get_mut("mq-broker-1-0").unwrap().settings;
    settings.insert("configRevision".to_owned(), "1".to_owned());
    world.now = Timestamp::from_second(world.now.as_second() + 61).unwrap();
    let plan = world.live_plan();
    assert_eq!(condition_of(&plan.status, "Ready"), "False Degraded");
    assert!(plan.waiting.iter().any(|waiting| waiting.blocked && waiting.message.contains("mq-broker-1-0")));
    // A member that has just started gets a grace period.
    world.pods.get_mut("mq-broker-1-0").unwrap().ready_since = Some(world.now);
    assert_eq!(world.live_plan().waiting, []);
}

#[test]
fn rollout_continues_when_max_groups_in_parallel_is_lowered() {
    let with = |version: &str, max_parallel: u32| {
        let groups = format!("groups: 4\n    rollout: {{ maxGroupsInParallel: {max_parallel} }}");
        TWO_BY_TWO.replace("groups: 2", &groups).replace(CURRENT, version)
    };
    let mut world = settled(&with(CURRENT, 2));
    world.manifest = load(&with(LATER, 2)).unwrap();
    let read_only = |world: &World| {
        let masters = (0..4).map(|group| format!("mq-broker-{group}-0"));
        let is_read_only = |master: &String| {
            world.pods[master].ready && world.members[master].settings["brokerPermission"] == "4"
        };
        masters.filter(is_read_only).count()
    };
    let mut random = Random::with_state(13);
    for _ in 0..200 {
        if (0..4).all(|group| world.pods.contains_key(&format!("mq-broker-{group}-0")))
            && read_only(&world) == 2
        {
            break;
        }
        world.tick(&mut random, false);
        reconcile(&mut world, &mut random, false).unwrap();
    }
    assert_eq!(read_only(&world), 2);
    change(&mut world, &with(LATER, 1));
    assert_eq!(world.cluster.status.version.as_deref(), Some(LATER));
}

/// The model fails if a volume is deleted while no other member has its messages.
#[test]
fn volumes_of_members_removed_during_a_stop_are_retained_until_the_master_runs() {
    let two = TWO_BY_TWO.replace("10Gi", "10Gi, whenScaled: Delete");
    let mut world = settled(&two);
    change(&mut world, &two.replace("version:", "stopped: true\n  version:"));
    assert_eq!((world.pods.len(), world.claims.len()), (0, 4));
    // No other step is possible while the empty StatefulSet is being deleted.
    world.objects.get_mut(&ObjectRef::new(Kind::StatefulSet, "mq-broker-0")).unwrap().deleting = true;
    world.manifest = load(&two.replace("replicasPerGroup: 2", "replicasPerGroup: 1")).unwrap();
    for _ in 0..5 {
        reconcile(&mut world, &mut Random::with_state(13), false).unwrap();
    }
    assert_eq!(world.claims.len(), 4);
    run(&mut world, 40);
    assert_eq!(world.claims.keys().collect::<Vec<_>>(), ["data-mq-broker-0-0", "data-mq-broker-1-0"]);
}

#[test]
fn stateful_set_is_deleted_only_after_a_live_check() {
    let mut world = settled(TWO_BY_TWO);
    world.manifest = load(&TWO_BY_TWO.replace("groups: 2", "groups: 1")).unwrap();
    let set = ObjectRef::new(Kind::StatefulSet, "mq-broker-1");
    let deletes = |step: &Step| matches!(&step.action, Action::Delete { object, .. } if *object == set);
    let mut seen = 0;
    for _ in 0..60 {
        world.tick(&mut Random::with_state(13), false);
        let steps = world.live_plan().steps;
        reconcile(&mut world, &mut Random::with_state(13), false).unwrap();
        let found: Vec<&Step> = steps.iter().filter(|step| deletes(step)).collect();
        assert!(found.iter().all(|step| step.needs_fresh_read()));
        seen += found.len();
    }
    assert_eq!((seen > 0, world.groups()), (true, vec![0]));
}

#[test]
fn volumes_are_expanded_without_restarting_pods() {
    let mut world = settled(TWO_BY_TWO);
    let pods: Vec<String> = world.pods.values().map(|pod| pod.uid.clone()).collect();
    change(&mut world, &TWO_BY_TWO.replace("10Gi", "20Gi"));
    assert_eq!(pods, world.pods.values().map(|pod| pod.uid.clone()).collect::<Vec<_>>());
    let of_first: Vec<&String> = world
        .history
        .iter()
        .filter(|done| done.contains("mq-broker-0") && !done.starts_with("Apply"))
        .collect();
    let expected_steps = [
        "PatchClaim data-mq-broker-0-0",
        "PatchClaim data-mq-broker-0-1",
        "Orphan mq-broker-0",
        "Create StatefulSet",
    ];
    for (done, start) in of_first.iter().zip(expected_steps) {
        assert!(done.starts_with(start), "{of_first:#?}");
    }
}

#[test]
fn pending_file_system_resize_causes_one_restart() {
    let mut world = settled(TWO_BY_TWO);
    let created = world.now;
    let at = |seconds: i64| Timestamp::from_second(created.as_second() + seconds).unwrap();
    let claim = world.claims.get_mut("data-mq-broker-0-1").unwrap();
    claim.file_system_resize_pending = Some(at(10));
    let restarts_at = |world: &mut World, made: i64, now: i64| {
        world.pods.get_mut("mq-broker-0-1").unwrap().created = Some(at(made));
        world.now = at(now);
        let plan = world.live_plan();
        assert_eq!(reason(&plan, "StorageResized"), "FileSystemResizePending");
        plan.steps
            .iter()
            .any(|step| matches!(&step.action, Action::Evict { pod, .. } if pod == "mq-broker-0-1"))
    };
    assert!(!restarts_at(&mut world, 0, 100), "most drivers need none");
    assert!(restarts_at(&mut world, 0, 190));
    assert!(!restarts_at(&mut world, 200, 1_000), "it did not help");
}

#[test]
fn a_cluster_stops_without_losing_messages_and_starts_again() {
    let mut world = settled(TWO_BY_TWO);
    let stopped = TWO_BY_TWO.replace("version:", "stopped: true\n  version:");
    world.manifest = load(&stopped).unwrap();
    assert_eq!(world.live_plan().status.ready().unwrap().status, "False");
    assert_eq!(reason(&world.live_plan(), "Ready"), "Stopping");

    change(&mut world, &stopped);
    assert_eq!((world.pods.len(), world.claims.len()), (0, 4));
    assert_is_current(&world, "Stopped");
    assert_eq!(reason(&world.live_plan(), "Available"), "Stopped");

    change(&mut world, TWO_BY_TWO);
    world.check_converged().unwrap();
}

#[test]
fn nothing_is_written_while_a_cluster_is_paused() {
    let mut world = settled(TWO_BY_TWO);
    world.manifest = load(&TWO_BY_TWO.replace("version:", "paused: true\n  version:")).unwrap();
    world.objects.remove(&ObjectRef::new(Kind::Service, "mq-namesrv"));
    let plan = world.live_plan();
    assert_eq!((plan.steps.len(), reason(&plan, "Ready")), (0, "Paused".to_owned()));
    assert_eq!(reason(&plan, "Paused"), "Requested");
}

#[test]
fn a_requested_pause_is_current() {
    let mut world = settled(TWO_BY_TWO);
    world.manifest = load(&TWO_BY_TWO.replace("version:", "paused: true\n  version:")).unwrap();
    world.cluster.generation += 1;
    assert_is_current(&world, "Paused");
}

/// Asserts what Helm and Flux wait for, and that `gantry status` still does not call the cluster healthy.
fn assert_is_current(world: &World, expected_reason: &str) {
    let status = world.live_plan().status;
    let ready = status.ready().unwrap();

    assert_eq!((&*ready.status, &*ready.reason), ("True", expected_reason));
    assert_eq!([status.observed_generation, ready.observed_generation], [Some(world.cluster.generation); 2]);
    assert!(!status.is_in_sync());
}

#[test]
fn rejected_edit_changes_nothing() {
    let mut world = settled(TWO_BY_TWO);
    for (edit, expected) in [
        (TWO_BY_TWO.replace(CURRENT, "9.0.0"), "UnsupportedVersionJump"),
        (TWO_BY_TWO.replace("groups: 2", "groups: 1\n    remove: [7]"), "UnknownGroupIndex"),
    ] {
        world.manifest = load(&edit).unwrap();
        let plan = world.live_plan();
        assert_eq!((plan.steps.len(), reason(&plan, "SpecAccepted").as_str()), (0, expected));
        assert_eq!(reason(&plan, "Ready"), "InvalidSpec");
    }
}

#[test]
fn object_of_another_owner_is_not_modified() {
    let mut world = new(TWO_BY_TWO);
    let service = ObjectRef::new(Kind::Service, "mq-broker-0-0");
    let json = json!({ "spec": { "clusterIP": "10.96.9.9" } });
    world.objects.insert(
        service.clone(),
        ObservedObject { json: json.clone(), foreign: true, ..ObservedObject::default() },
    );
    for _ in 0..20 {
        world.tick(&mut Random::with_state(3), false);
        reconcile(&mut world, &mut Random::with_state(3), false).unwrap();
    }
    assert_eq!(world.objects[&service].json, json);
    assert_eq!(reason(&world.live_plan(), "SpecAccepted"), "NameCollision");
    // The other Service's IP is not used as the broker's address.
    assert!(!world.objects.contains_key(&ObjectRef::new(Kind::StatefulSet, "mq-broker-0")));
}

#[test]
fn lost_volume_blocks_the_member_until_replacement_is_requested() {
    let mut world = settled(TWO_BY_TWO);
    lose_volume(&mut world, "mq-broker-1-1");
    run(&mut world, 20);
    assert_eq!(reason(&world.live_plan(), "Degraded"), "VolumeLost");
    assert_eq!(world.live_plan().status.storage.lost, ["data-mq-broker-1-1"]);
    assert!(!world.history.iter().any(|done| done.starts_with("DeleteClaim")));
    request_replacement(&mut world, "mq-broker-1-1");
    settle(&mut world);
    assert_eq!(reason(&world.live_plan(), "Ready"), "AllInSync");
    // The annotation applies to one store id only.
    lose_volume(&mut world, "mq-broker-1-1");
    run(&mut world, 20);
    assert_eq!(reason(&world.live_plan(), "Degraded"), "VolumeLost");
}

#[test]
fn a_fixed_master_with_a_replaced_store_expects_its_slave_from_version_1() {
    for (version, slaves) in [("0.3.0", None), (CURRENT, Some("1"))] {
        let mut world = settled(&TWO_BY_TWO.replace(CURRENT, version));
        lose_volume(&mut world, "mq-broker-0-0");
        run(&mut world, 20);
        request_replacement(&mut world, "mq-broker-0-0");
        settle(&mut world);

        let expected = |pod: &str| world.members[pod].settings.get("expectedSlaves").map(String::as_str);
        assert_eq!(["mq-broker-0-0", "mq-broker-0-1"].map(expected), [slaves, None], "{version}");
    }
}

#[test]
fn brokers_of_version_1_are_told_the_other_broker_groups() {
    for (version, groups, expected) in
        [(CURRENT, 3, Some("mq-broker-1;mq-broker-2")), (CURRENT, 1, None), ("0.3.0", 2, None)]
    {
        let manifest =
            TWO_BY_TWO.replace(CURRENT, version).replace("groups: 2", &format!("groups: {groups}"));
        let world = settled(&manifest);

        let told = world.members["mq-broker-0-1"].settings.get("otherBrokerGroups");
        assert_eq!(told.map(String::as_str), expected, "{groups} groups of {version}");
    }
}

#[test]
fn a_cluster_with_fixed_masters_of_version_1_stops() {
    let mut world = settled(TWO_BY_TWO);

    change(&mut world, &TWO_BY_TWO.replace("version:", "stopped: true\n  version:"));

    assert_eq!(world.pods.len(), 0);
}

/// Sets the replace annotation that the blocked step's message suggests.
fn request_replacement(world: &mut World, pod: &str) {
    let plan = world.live_plan();
    let entry = |text: &str| {
        let from = text.find(&format!("{REPLACE}={pod}="))? + REPLACE.len() + 1;
        Some(text[from..].to_owned())
    };
    let entry = plan.waiting.iter().find_map(|waiting| entry(&waiting.message)).unwrap();
    world.cluster.annotations.insert(REPLACE.to_owned(), entry);
}

#[test]
fn replace_policy_applies_to_slaves_but_not_masters() {
    let replace = TWO_BY_TWO.replace("10Gi", "10Gi, onLostVolume: Replace");
    let mut world = settled(&replace);
    lose_volume(&mut world, "mq-broker-1-1");
    settle(&mut world);
    assert_eq!(reason(&world.live_plan(), "Ready"), "AllInSync");
    lose_volume(&mut world, "mq-broker-0-0");
    run(&mut world, 20);
    assert_eq!(reason(&world.live_plan(), "Degraded"), "VolumeLost");
}

#[test]
fn a_pod_whose_volume_claim_is_being_deleted_is_not_restarted() {
    let mut world = settled(TWO_BY_TWO);
    world.claims.get_mut("data-mq-broker-0-1").unwrap().deleting = true;
    world.manifest = load(&TWO_BY_TWO.replace(CURRENT, LATER)).unwrap();
    world.history.clear();
    run(&mut world, 40);
    assert_eq!(restarts(&world), ["mq-namesrv-0", "mq-namesrv-1", "mq-namesrv-2"]);
    let plan = world.live_plan();
    assert!(
        plan.waiting.iter().any(|waiting| waiting.blocked && waiting.message.contains("data-mq-broker-0-1"))
    );
}

#[test]
fn lost_pvc_is_deleted_only_when_replacement_is_requested() {
    let mut world = settled(TWO_BY_TWO);
    world.claims.get_mut("data-mq-broker-0-1").unwrap().lost = true;
    world.pods.get_mut("mq-broker-0-1").unwrap().ready = false;
    world.members.get_mut("mq-broker-0-1").unwrap().starts_in = u64::MAX;
    world.history.clear();
    run(&mut world, 5);
    assert_eq!(reason(&world.live_plan(), "Degraded"), "VolumeLost");
    assert_eq!(world.history, Vec::<String>::new());
    request_replacement(&mut world, "mq-broker-0-1");
    let plan = world.live_plan();
    let reasons: Vec<&str> = plan.steps.iter().map(|step| step.reason.as_str()).collect();
    assert_eq!(reasons, ["the volume of claim data-mq-broker-0-1 is gone; its data is discarded"]);
}

#[test]
fn swapped_volumes_are_both_rejected() {
    let mut world = settled(TWO_BY_TWO);
    let claims = ["data-mq-broker-0-0", "data-mq-broker-1-0"];
    let stores = claims.map(|claim| world.stores[claim].clone());
    world.stores.insert(claims[0].to_owned(), stores[1].clone());
    world.stores.insert(claims[1].to_owned(), stores[0].clone());
    run(&mut world, 20);
    let plan = world.live_plan();
    assert_eq!(reason(&plan, "Degraded"), "StoreIdentityMismatch");
    assert_eq!(plan.steps.len(), 0, "{:?}", plan.steps);
    assert!(world.claims.values().all(|claim| !claim.deleting));
}

/// Returns a new cluster with the retained volumes of an earlier one of the same name.
fn recreated(earlier: &World, manifest: &str) -> World {
    let mut world = new(manifest);
    let left = |claim: &ObservedPvc| {
        let mut claim = claim.clone();
        claim.annotations.insert(CLUSTER_UID.to_owned(), "earlier".to_owned());
        (claim.name.clone(), claim)
    };
    world.claims = earlier.claims.values().map(left).collect();
    world.stores = earlier.stores.clone();
    world
}

#[test]
fn recreated_cluster_reuses_its_volumes() {
    let earlier = settled(TWO_BY_TWO);
    let mut world = recreated(&earlier, TWO_BY_TWO);
    settle(&mut world);
    assert_eq!(world.stores, earlier.stores);
    let owners = world.claims.values().map(|claim| &claim.annotations[CLUSTER_UID]);
    assert_eq!(owners.collect::<Vec<_>>(), [&world.cluster.uid; 4]);
}

#[test]
fn unbound_pvcs_of_an_earlier_cluster_do_not_block_a_new_one() {
    let mut world = recreated(&settled(TWO_BY_TWO), &TWO_BY_TWO.replace("groups: 2", "groups: 1"));
    world.stores.clear();
    for claim in world.claims.values_mut() {
        claim.unbound = true;
        claim.annotations.retain(|key, _| key == CLUSTER_UID);
    }
    settle(&mut world);
    assert_eq!((world.groups(), reason(&world.live_plan(), "Ready").as_str()), (vec![0], "AllInSync"));
}

#[test]
fn volumes_of_a_different_topology_are_adopted_only_on_request() {
    let earlier = settled(TWO_BY_TWO);
    let fewer = TWO_BY_TWO.replace("groups: 2", "groups: 1");
    let more = TWO_BY_TWO.replace("groups: 2", "groups: 3");
    let without_slaves = TWO_BY_TWO.replace("replicasPerGroup: 2", "replicasPerGroup: 1");
    for other in [&fewer, &more, &without_slaves] {
        let mut world = recreated(&earlier, other);
        run(&mut world, 5);
        assert_eq!(reason(&world.live_plan(), "SpecAccepted"), "NameCollision");
        assert_eq!(world.objects.len(), 0);
    }
    // Also rejected if a master's volume is missing, because its slave's data would be erased.
    let mut world = recreated(&earlier, TWO_BY_TWO);
    let master = world.claims.remove("data-mq-broker-1-0").unwrap();
    run(&mut world, 5);
    assert_eq!(reason(&world.live_plan(), "SpecAccepted"), "NameCollision");
    world.claims.insert(master.name.clone(), master);
    world.cluster.annotations.insert(ADOPT.to_owned(), "earlier".to_owned());
    // With fewer groups the messages of one would be left behind.
    world.manifest = load(&fewer).unwrap();
    run(&mut world, 5);
    assert_eq!(reason(&world.live_plan(), "SpecAccepted"), "NameCollision");
    assert_eq!(world.objects.len(), 0);
    world.manifest = load(&more).unwrap();
    settle(&mut world);
    assert!(earlier.stores.iter().all(|(claim, store)| world.stores.get(claim) == Some(store)));
}

#[test]
fn unavailable_size_or_storage_class_can_be_corrected_in_the_manifest() {
    let misspelt = "20Gi, storageClassName: fsat";
    for (wrong, right) in
        [("10Gi", "20Gi"), ("30Gi", "20Gi"), (misspelt, "20Gi, storageClassName: fast"), (misspelt, "20Gi")]
    {
        let mut world = new(&TWO_BY_TWO.replace("10Gi", wrong));
        world.can_provision = |claim| {
            claim.requested == "20Gi" && claim.storage_class.as_ref().is_none_or(|class| class != "fsat")
        };
        run(&mut world, 20);
        assert!(world.claims.len() == 4 && world.claims.values().all(|claim| claim.unbound), "{wrong}");
        change(&mut world, &TWO_BY_TWO.replace("10Gi", right));
        world.check_converged().unwrap_or_else(|why| panic!("{wrong} to {right}: {why}"));
    }
}

#[test]
fn failed_expansion_can_be_reduced_but_volumes_cannot_shrink() {
    let mut world = settled(TWO_BY_TWO);
    change(&mut world, &TWO_BY_TWO.replace("10Gi", "1Pi"));
    // Kubernetes accepted the request, but the storage never provides that capacity.
    world.claims.values_mut().for_each(|claim| claim.capacity = Some("10Gi".to_owned()));
    let twenty = TWO_BY_TWO.replace("10Gi", "20Gi");
    change(&mut world, &twenty);
    world.check_converged().unwrap();
    world.manifest = load(TWO_BY_TWO).unwrap();
    let plan = world.live_plan();
    assert_eq!((plan.steps.len(), reason(&plan, "SpecAccepted").as_str()), (0, "ShrinkRefused"));
}

/// The reason appears in `kubectl get`, so that a user can see whether waiting will help.
#[test]
fn stuck_cluster_reports_the_root_cause_after_a_minute() {
    let mut world = new(&TWO_BY_TWO.replace("10Gi", "10Gi, storageClassName: fsat"));
    world.can_provision = |claim| claim.storage_class.as_deref() != Some("fsat");
    let condition = |world: &World, kind: &str| {
        let conditions = world.live_plan().status.conditions;
        let found = conditions.into_iter().find(|condition| condition.kind == kind);
        found.map(|found| format!("{} {}", found.status, found.reason)).unwrap_or_default()
    };
    while world.claims.is_empty() {
        run(&mut world, 1);
    }
    run(&mut world, 1);
    let first = ["Stuck", "Ready", "Progressing"].map(|kind| condition(&world, kind));
    assert_eq!(first, ["False NoVolume", "False Creating", "True Creating"]);
    assert!(!world.waiting.iter().any(|waiting| waiting.reason.as_str() == "Stuck"));
    run(&mut world, 20);
    let then = ["Stuck", "Ready", "Progressing"].map(|kind| condition(&world, kind));
    assert_eq!(then, ["True NoVolume", "False Stuck:NoStorageClass", "True Stuck:NoStorageClass"]);
    let applied = world.waiting.iter().find(|waiting| waiting.reason.as_str() == "Stuck").unwrap();
    assert!(
        applied.blocked && applied.message.contains("storage class fsat, which does not exist"),
        "{applied:?}"
    );
    change(&mut world, &TWO_BY_TWO.replace("10Gi", "10Gi, storageClassName: fast"));
    assert_eq!(condition(&world, "Stuck"), "");
}

#[test]
fn stalled_rollout_names_the_blocking_pod() {
    let mut world = settled(TWO_BY_TWO);
    world.manifest = load(&TWO_BY_TWO.replace(CURRENT, BAD_VERSION)).unwrap();
    run(&mut world, 30);
    let ready =
        world.live_plan().status.conditions.into_iter().find(|condition| condition.kind == "Ready").unwrap();
    assert_eq!(
        (ready.reason.as_str(), ready.message.as_str()),
        ("Stuck:ImagePullBackOff", "mq-namesrv-0 does not run: ImagePullBackOff",)
    );
    // A pod that cannot be created has no status that could give a reason.
    world.manifest = load(TWO_BY_TWO).unwrap();
    settle(&mut world);
    let mut observed = world.observed(&mut Random::with_state(1), false);
    observed.pods.retain(|pod| pod.name != "mq-broker-1-1");
    let status = planner::plan(&world.manifest, &observed, world.now).status;
    assert_eq!(condition_of(&status, "Stuck"), "False NoPod");
}

#[test]
fn cluster_is_deleted_in_order_and_its_volumes_only_with_the_delete_policy() {
    for (policy, left) in [("Retain", 4), ("Delete", 0)] {
        let mut world = settled(
            &TWO_BY_TWO.replace("version:", &format!("deletion: {{ policy: {policy} }}\n  version:")),
        );
        world.cluster.deleting = true;
        world.history.clear();
        run(&mut world, 20);
        assert_eq!((world.pods.len(), world.claims.len()), (0, left), "{policy}");
        assert_eq!(world.history.last().map(String::as_str), Some("RemoveFinalizer"));
        assert_eq!(world.history[2], "Delete StatefulSet mq-namesrv");
    }
}

/// A deletion cannot be undone, so a protected cluster may remain in this state for years.
#[test]
fn protected_cluster_is_still_reconciled_after_deletion() {
    let protected = TWO_BY_TWO.replace("version:", "deletion: { protection: true }\n  version:");
    let mut world = settled(&protected);
    world.cluster.deleting = true;
    let service = ObjectRef::new(Kind::Service, "mq-broker-1-0");
    world.objects.remove(&service);
    run(&mut world, 20);
    assert!(world.objects.contains_key(&service));
    change(&mut world, &protected.replace("replicas: 3", "replicas: 2"));
    assert_eq!(world.pods.len(), 6);
    let plan = world.live_plan();
    assert_eq!(reason(&plan, "Ready"), "Deleting");
    assert!(plan.waiting.iter().any(|waiting| waiting.blocked && waiting.reason.as_str() == "Deleting"));
    let paused = protected.replace("version:", "paused: true\n  version:");
    world.objects.remove(&service);
    world.manifest = load(&paused).unwrap();
    assert_eq!(
        (world.live_plan().steps, reason(&world.live_plan(), "Paused")),
        (vec![], "Requested".to_owned())
    );
    // With foreground deletion, Kubernetes deletes the child resources and would delete recreated ones too.
    world.manifest = load(&protected).unwrap();
    assert_ne!(world.live_plan().steps, []);
    world.cluster.finalizers.insert("foregroundDeletion".to_owned());
    assert_eq!(world.live_plan().steps, []);
    world.cluster.finalizers.remove("foregroundDeletion");
    world.manifest = load(TWO_BY_TWO).unwrap();
    run(&mut world, 20);
    assert_eq!(world.history.last().map(String::as_str), Some("RemoveFinalizer"));
}

#[test]
fn paused_cluster_can_be_deleted() {
    let paused = TWO_BY_TWO.replace("version:", "paused: true\n  version:");
    let mut world = settled(TWO_BY_TWO);
    world.manifest = load(&paused).unwrap();
    world.cluster.deleting = true;
    let plan = world.live_plan();
    assert_eq!((reason(&plan, "Ready"), reason(&plan, "Paused")), ("Deleting".to_owned(), String::new()));
    run(&mut world, 20);
    assert_eq!((world.pods.len(), world.claims.len()), (0, 4));
    assert_eq!(world.history.last().map(String::as_str), Some("RemoveFinalizer"));
}

#[test]
fn orphaned_pods_are_deleted_with_their_cluster() {
    let mut world = settled(TWO_BY_TWO);
    for set in ["mq-broker-1", "mq-namesrv"] {
        world.objects.remove(&ObjectRef::new(Kind::StatefulSet, set));
    }
    world.cluster.deleting = true;
    run(&mut world, 20);
    assert_eq!(world.pods.len(), 0);
    assert_eq!(world.history.last().map(String::as_str), Some("RemoveFinalizer"));
}

#[test]
fn finalizer_is_removed_only_after_a_live_check() {
    let mut world = settled(TWO_BY_TWO);
    world.cluster.deleting = true;
    let mut early = world.observed(&mut Random::with_state(1), false);
    (early.objects, early.pods, early.claims) = (BTreeMap::new(), Vec::new(), Vec::new());
    let steps = planner::plan(&world.manifest, &early, world.now).steps;
    assert!(
        steps.iter().all(|step| step.action == Action::RemoveFinalizer && step.needs_fresh_read()),
        "{steps:?}"
    );
}

/// Reads a manifest with fixed masters, because this model has no controllers.
fn load(text: &str) -> Result<manifest::Validated, manifest::Problems> {
    manifest::load(&testkit::light::manifest(text))
}

fn new(manifest: &str) -> World {
    World::new(load(manifest).unwrap(), false)
}

#[test]
fn full_disk_is_reported_as_the_root_cause() {
    let world = settled(TWO_BY_TWO);
    let with_disk = |percent: u32| {
        let mut observed = world.observed(&mut Random::with_state(1), false);
        let Some(Observation::Known(master)) = observed.members.get_mut("mq-broker-1-0") else {
            panic!("no answer")
        };
        master.disk_used_percent = Some(percent);
        planner::plan(&world.manifest, &observed, world.now).status
    };
    assert_eq!(condition_of(&with_disk(84), "Ready"), "True AllInSync");
    for percent in [85, 89] {
        let filling = with_disk(percent);
        let conditions = ["Available", "Degraded", "Ready"].map(|kind| condition_of(&filling, kind));
        assert_eq!(conditions, ["True AllGroupsWritable", "True StoragePressure", "False Degraded"]);

        let message = &filling.ready().unwrap().message;
        assert!(message.starts_with(&format!("the disk of mq-broker-1-0 is {percent}% full")), "{message}");
        assert!(message.contains("spec.brokers.storage.size"), "{message}");
    }

    let full = with_disk(90);
    assert_eq!(condition_of(&full, "Available"), "False StoragePressure");
    assert_eq!(condition_of(&full, "Ready"), "False Unavailable");
    assert_eq!(full.brokers.writable_groups, 1);
}

#[test]
fn a_cluster_with_full_disks_is_upgraded_and_its_volumes_grow() {
    let mut world = settled(TWO_BY_TWO);
    world.disk_used_percent = Some(92);

    change(&mut world, &TWO_BY_TWO.replace(CURRENT, LATER).replace("10Gi", "20Gi"));
    assert_eq!((restarts(&world).len(), world.cluster.status.version.as_deref()), (7, Some(LATER)));
    assert!(world.claims.values().all(|claim| claim.requested == "20Gi"));

    world.disk_used_percent = Some(46);
    world.check_converged().unwrap();
}

#[test]
fn unresponsive_member_is_unknown_and_not_out_of_sync() {
    let sync = TWO_BY_TWO.replace("groups: 2", "groups: 2\n    replication: { mode: Sync }");
    let mut world = settled(&sync);
    let cut_off_from = |world: &World, pods: &[&str], drains: bool| {
        let mut observed = world.observed(&mut Random::with_state(1), false);
        for (pod, response) in &mut observed.members {
            if pods.iter().any(|end| pod.ends_with(end)) {
                *response = Observation::Unknown;
            }
        }
        if drains {
            observed.drains.values_mut().for_each(|response| *response = Observation::Unknown);
        }
        planner::plan(&world.manifest, &observed, world.now).status
    };
    let slave = cut_off_from(&world, &["broker-1-1"], false);
    for kind in ["Ready", "Degraded", "Redundant"] {
        assert_eq!(condition_of(&slave, kind), "Unknown ObservationFailed", "{kind}");
    }
    assert_eq!(condition_of(&slave, "Available"), "True AllGroupsWritable");
    let all = cut_off_from(&world, &["-0", "-1"], false);
    assert_eq!(condition_of(&all, "Redundant"), "Unknown ObservationFailed");
    // A member that is known to be down is still reported.
    world.pods.get_mut("mq-broker-0-1").unwrap().ready = false;
    assert_eq!(
        condition_of(&cut_off_from(&world, &["broker-1-1"], false), "Redundant"),
        "False ReplicaOutOfSync"
    );
    world.pods.get_mut("mq-broker-0-1").unwrap().ready = true;
    world.manifest = load(&sync.replace("groups: 2", "groups: 1")).unwrap();
    run(&mut world, 1);
    assert_eq!(
        condition_of(&cut_off_from(&world, &["broker-1-0"], false), "ScaleIn"),
        "Unknown ObservationFailed"
    );
    assert_eq!(condition_of(&world.live_plan().status, "ScaleIn"), "False Draining");
    while world.members["mq-broker-1-1"].settings["brokerPermission"] != "4" {
        run(&mut world, 1);
    }
    assert_eq!(condition_of(&cut_off_from(&world, &[], true), "ScaleIn"), "Unknown ObservationFailed");
}

#[test]
fn ignored_fields_are_reported_and_the_rest_is_applied() {
    let ignored = TWO_BY_TWO.replace(
        "  brokers:",
        "  monitoring: { podMonitor: { enabled: true } }\n  brokers:\n    flush: { mode: Sync, interval: 1s }",
    );
    let world = settled(&ignored);
    let status = &world.cluster.status;
    assert_eq!(condition_of(status, "SpecAccepted"), "True FieldIgnored");
    assert_eq!(condition_of(status, "Ready"), "True AllInSync");
    let message = &status.conditions[0].message;
    for path in ["spec.brokers.flush.interval: has no effect", "spec.monitoring.podMonitor: has no effect"] {
        assert!(message.contains(path), "{message}");
    }
}

#[test]
fn rejected_manifest_changes_only_the_conditions() {
    let mut world = settled(TWO_BY_TWO);
    let before = world.cluster.status.clone();
    let bad = TWO_BY_TWO.replace("storage:", "config: { brokerID: \"7\", listenPort: \"1\" }\n    storage:");
    let problems = load(&bad).unwrap_err();
    world.cluster.generation += 1;
    let status =
        planner::rejected_status(&problems, &world.observed(&mut Random::with_state(1), false), world.now);
    // With several kinds of errors, the generic reason is used.
    assert_eq!(condition_of(&status, "SpecAccepted"), "False InvalidSpec");
    assert_eq!(condition_of(&status, "Ready"), "False InvalidSpec");
    assert_eq!(condition_of(&status, "Available"), "True AllGroupsWritable");
    assert_eq!((status.observed_generation, &status.brokers), (Some(2), &before.brokers));
    let unknown = load(&bad.replace(", listenPort: \"1\"", "")).unwrap_err();
    let again =
        planner::rejected_status(&unknown, &world.observed(&mut Random::with_state(1), false), world.now);
    assert_eq!(condition_of(&again, "SpecAccepted"), "False UnknownConfigKey");
    let forbidden = load(&bad.replace("brokerID: \"7\", ", "")).unwrap_err();
    let again =
        planner::rejected_status(&forbidden, &world.observed(&mut Random::with_state(1), false), world.now);
    assert_eq!(condition_of(&again, "SpecAccepted"), "False ForbiddenConfigKey");
    // Fixing the manifest restores the previous state.
    change(&mut world, TWO_BY_TWO);
    assert_eq!(condition_of(&world.cluster.status, "SpecAccepted"), "True Accepted");
    assert_eq!(restarts(&world), Vec::<String>::new());
}

#[test]
fn invalid_manifest_does_not_block_deletion() {
    let mut world = settled(TWO_BY_TWO);
    world.cluster.deleting = true;
    let object =
        json!({ "metadata": { "name": "mq" }, "spec": { "brokers": 7, "deletion": { "policy": "Delete" } } });
    assert!(manifest::read(&object).is_err());
    world.manifest = manifest::read_for_deletion(&object).unwrap();
    let steps =
        planner::plan(&world.manifest, &world.observed(&mut Random::with_state(1), false), world.now).steps;
    assert!(steps[0].reason.contains("mq-broker-0 stops"), "{steps:?}");
}

fn condition_of(status: &ClusterStatus, kind: &str) -> String {
    let found = status.conditions.iter().find(|condition| condition.kind == kind);
    found.map(|condition| format!("{} {}", condition.status, condition.reason)).unwrap()
}

fn settled(manifest: &str) -> World {
    let mut world = new(manifest);
    settle(&mut world);
    world
}

fn change(world: &mut World, manifest: &str) {
    world.manifest = load(manifest).unwrap();
    world.cluster.generation += 1;
    world.history.clear();
    settle(world);
}

fn run(world: &mut World, ticks: usize) {
    let mut random = Random::with_state(13);
    for _ in 0..ticks {
        world.tick(&mut random, false);
        reconcile(world, &mut random, false).unwrap();
    }
}

/// Replaces a member's volume with an empty one.
fn lose_volume(world: &mut World, pod: &str) {
    let claim = format!("data-{pod}");
    world.stores.remove(&claim);
    let claim = world.claims.get_mut(&claim).unwrap();
    claim.uid += "-new";
    claim.annotations.retain(|key, _| key == CLUSTER_UID);
    world.pods.get_mut(pod).unwrap().terminating = true;
}

fn restarts(world: &World) -> Vec<String> {
    world.history.iter().filter_map(|done| done.strip_prefix("Evict ")).map(str::to_owned).collect()
}

fn reason(plan: &Plan, kind: &str) -> String {
    let found = plan.status.conditions.iter().find(|condition| condition.kind == kind);
    found.map(|condition| condition.reason.clone()).unwrap_or_default()
}

#[test]
fn draining_group_is_upgraded_with_the_others() {
    let mut world = settled(TWO_BY_TWO);
    let edited = TWO_BY_TWO.replace("groups: 2", "groups: 1\n    remove: [0]").replace(CURRENT, LATER);
    world.manifest = load(&edited).unwrap();
    world.history.clear();
    let mut random = Random::with_state(13);
    for _ in 0..80 {
        world.unread.insert(0, 1_000);
        world.tick(&mut random, false);
        reconcile(&mut world, &mut random, false).unwrap();
    }
    let brokers = world.pods.values().filter(|pod| pod.name.contains("-broker-"));
    let images: Vec<&str> = brokers.map(|pod| pod.image.as_str()).collect();
    assert_eq!((images.len(), images.iter().all(|image| image.ends_with(LATER))), (4, true), "{images:?}");
    assert_eq!(world.cluster.status.brokers.group_statuses[0].state, GroupState::Draining);
}

#[test]
fn slave_required_for_acks_restarts_only_while_its_group_is_read_only() {
    let sync = TWO_BY_TWO.replace("groups: 2", "groups: 2\n    replication: { mode: Sync }");
    let restarts_of = |before: &str| {
        let mut world = settled(before);
        world.manifest = load(&before.replace(CURRENT, LATER)).unwrap();
        world.history.clear();
        let mut random = Random::with_state(11);
        let mut sent_to = Vec::new();
        while world.cluster.status.version.as_deref() != Some(LATER) {
            world.tick(&mut random, false);
            let before = restarts(&world).len();
            reconcile(&mut world, &mut random, false).unwrap();
            let slaves = restarts(&world).split_off(before);
            for slave in slaves.into_iter().filter(|pod| pod.ends_with("-1") && pod.contains("-broker-")) {
                let master = format!("{}0", slave.strip_suffix('1').unwrap());
                if world.members[&master].settings["brokerPermission"] == "6" {
                    sent_to.push(slave);
                }
            }
        }
        (restarts(&world).split_off(3), sent_to)
    };
    let order =
        ["mq-broker-0-1", "mq-broker-0-0", "mq-broker-1-1", "mq-broker-1-0"].map(str::to_owned).to_vec();
    assert_eq!(restarts_of(&sync), (order.clone(), vec![]));
    // With asynchronous replication, slaves restart while the group is writable.
    let slaves = ["mq-broker-0-1", "mq-broker-1-1"].map(str::to_owned).to_vec();
    assert_eq!(restarts_of(TWO_BY_TWO), (order, slaves));
    let (order, sent_to) = restarts_of(&sync.replace("replicasPerGroup: 2", "replicasPerGroup: 3"));
    assert_eq!((order.len(), sent_to.len()), (6, 2));
}

#[test]
fn listener_without_an_address_is_reported_with_a_remedy() {
    let with = |listener: &str| {
        let internal = "{ name: internal, type: PodService, port: 10911 }";
        TWO_BY_TWO.replace("  brokers:", &format!("  listeners: [{internal}, {listener}]\n  brokers:"))
    };
    let node = |external: Option<&str>| ObservedNode {
        aliases: [].into(),
        cordoned: false,
        not_ready: false,
        external_ip: external.map(str::to_owned),
        internal_ip: Some("192.168.0.7".to_owned()),
        zone: None,
    };
    let nodes = |external| Observation::Known(BTreeMap::from([("n1".to_owned(), node(external))]));
    let status_of = |manifest: &str, nodes: Observation<BTreeMap<String, ObservedNode>>| {
        let world = settled(manifest);
        let mut observed = world.observed(&mut Random::with_state(1), false);
        observed.nodes = nodes;
        observed.pods.iter_mut().for_each(|pod| pod.node = Some("n1".to_owned()));
        for (reference, service) in &mut observed.objects {
            if reference.kind == Kind::Service && service.json["spec"]["type"] == "NodePort" {
                service.json["spec"]["ports"][0]["nodePort"] = json!(30_000);
            }
        }
        planner::plan(&world.manifest, &observed, world.now)
    };
    let node_port = with("{ name: out, type: NodePort, port: 20911 }");
    let zoned =
        with("{ name: out, type: Template, port: 20911, advertised: { hostTemplate: \"{zone}.x.org\" } }");
    let balanced = with("{ name: out, type: LoadBalancer, port: 20911 }");
    let service =
        "services mq-broker-0-0-out, mq-broker-0-1-out, mq-broker-1-0-out and 4 more have no load balancer";
    for (manifest, nodes, expected) in [
        (
            &node_port,
            nodes(None),
            "listener out: node n1 has no ExternalIP; set its nodePort.addressType: InternalIP",
        ),
        (&node_port, Observation::Unknown, "set rbac.nodes=true in the chart of the operator"),
        (&zoned, nodes(None), "listener out: node n1 has no zone"),
        (&balanced, nodes(None), service),
    ] {
        let plan = status_of(manifest, nodes);
        assert_eq!(condition_of(&plan.status, "Degraded"), "True ListenerWithoutAddress", "{expected}");
        assert_eq!(condition_of(&plan.status, "Ready"), "False Degraded");
        assert_eq!(condition_of(&plan.status, "Available"), "True AllGroupsWritable");
        let waits: Vec<&Waiting> =
            plan.waiting.iter().filter(|waiting| waiting.message.contains(expected)).collect();
        assert_eq!((waits.len(), waits[0].blocked), (1, true), "{:?}", plan.waiting);
    }
    let plan = status_of(&node_port, nodes(Some("198.51.100.7")));
    assert!(
        !plan.waiting.iter().any(|waiting| waiting.reason.as_str() == "ListenerWithoutAddress"),
        "{:?}",
        plan.waiting
    );
}

#[test]
fn pending_load_balancer_is_reported_as_blocked_only_after_a_grace_period() {
    let mut world = settled(TWO_BY_TWO);
    let balanced = "  listeners:\n    - { name: internal, type: PodService, port: 10911 }\n    - { name: out, type: LoadBalancer, \
                    port: 20911 }\n  brokers:";
    world.manifest = load(&TWO_BY_TWO.replace("  brokers:", balanced)).unwrap();
    run(&mut world, 15);
    let waits = |world: &World| {
        let waits = world.live_plan().waiting.into_iter();
        let of_listener = waits.filter(|waiting| waiting.reason.as_str() == "ListenerWithoutAddress");
        of_listener.map(|waiting| waiting.blocked).collect::<Vec<_>>()
    };
    assert_eq!(waits(&world), [false]);
    assert_eq!(condition_of(&world.live_plan().status, "Ready"), "False Degraded");
    world.now = Timestamp::from_second(world.now.as_second() + 300).unwrap();
    assert_eq!(waits(&world), [true]);
    for (reference, service) in &mut world.objects {
        if reference.kind == Kind::Service && service.json["spec"]["type"] == "LoadBalancer" {
            service.json["status"]["loadBalancer"]["ingress"] = json!([{ "hostname": "lb.example.com" }]);
        }
    }
    settle(&mut world);
    assert_eq!(condition_of(&world.cluster.status, "Ready"), "True AllInSync");
}

/// Otherwise the topic would silently disappear from all routes.
#[test]
fn topic_that_exists_only_on_a_removed_group_is_created_on_the_others_first() {
    let mut world = settled(TWO_BY_TWO);
    change(&mut world, &TWO_BY_TWO.replace("groups: 2", "groups: 1"));
    let position_of = |what: &str| world.history.iter().position(|done| done == what).unwrap();
    let made = world.history.iter().position(|done| done == "HandOver 1");
    assert!(
        made.is_some_and(|made| made < position_of("Record [\"0:Active\", \"1:Removing\"]")),
        "{:?}",
        world.history
    );
}

/// Otherwise the brokers' port would be open to all clients, with no sign of it outside the NetworkPolicy.
#[test]
fn listener_peers_that_restrict_only_name_servers_are_reported() {
    let world = new(TWO_BY_TWO);
    let observed = world.observed(&mut Random::with_state(1), false);
    let listeners = |peers: &str| {
        let two = format!(
            "  listeners:\n    - {{ name: internal, type: PodService, port: 10911{peers} }}\n    - {{ name: out, type: NodePort, \
             port: 20911, networkPolicyPeers: [{{ ipBlock: {{ cidr: 203.0.113.0/24 }} }}] }}\n  brokers:"
        );
        let manifest = TWO_BY_TWO.replace("  brokers:", &two);
        planner::plan(&load(&manifest).unwrap(), &observed, world.now)
    };
    let plan = listeners("");
    assert_eq!(condition_of(&plan.status, "SpecAccepted"), "True FieldIgnored");
    let message = &plan.status.conditions[0].message;
    assert!(
        message.contains("spec.listeners[out].networkPolicyPeers: limits name servers only"),
        "{message}"
    );
    assert!(message.contains("listener internal leads to the same port of brokers"), "{message}");
    let both = listeners(", networkPolicyPeers: [{ namespaceSelector: {} }]");
    assert_eq!(condition_of(&both.status, "SpecAccepted"), "True Accepted");
}
