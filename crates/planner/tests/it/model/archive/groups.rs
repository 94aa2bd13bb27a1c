//! Scenarios in which the archive determines the broker groups.

use super::*;

const EARLY: &str = "2029-12-31T10:00:00Z";
const LATE: &str = "2029-12-31T12:00:00Z";

/// Returns a new cluster for an archive of three broker groups, of which the first has left.
fn restoring(spec: &Value) -> World {
    let mut world = World::new(load(spec), false);
    world.bucket.owners = (0..3).map(|group| (group, OTHER.to_owned())).collect();
    world.bucket.members = [(EARLY, vec![0]), (LATE, vec![0, 1, 2]), ("", vec![1, 2])].into();
    settle(&mut world);
    world
}

fn edit(world: &mut World, spec: &Value) {
    world.manifest = load(spec);
    settle(world);
}

fn accepted(world: &World) -> &str {
    &world
        .cluster
        .status
        .conditions
        .iter()
        .find(|condition| condition.kind == "SpecAccepted")
        .unwrap()
        .message
}

#[test]
fn broker_groups_follow_the_time_and_the_manifest_applies_after_the_promotion() {
    let mut spec = spec();
    spec["brokers"]["remove"] = json!([0]);
    let mut world = restoring(&spec);
    assert_eq!(world.groups(), [1, 2]);

    for (time, groups) in [(LATE, vec![0, 1, 2]), (EARLY, vec![0])] {
        spec["restore"] = json!({ "time": time });
        edit(&mut world, &spec);
        assert_eq!(world.groups(), groups);
        assert_eq!(values(&world, "restoreTime"), [time]);
        assert_eq!(conditions(&world)[0], "True Standby");
    }

    promote(&mut world);
    assert_eq!(conditions(&world), SERVING);
    assert_eq!(values(&world, "archiveGroups"), ["mq-broker-0,mq-broker-3"]);
    assert!(accepted(&world).contains("spec.restore: has no further effect"));
}

#[test]
fn status_is_pending_whenever_the_broker_groups_are_not_those_of_the_time() {
    Seeds::new(1..2, 100).run(|seed| {
        let mut random = Random::new(seed);
        let mut spec = spec();
        let mut world = restoring(&spec);

        for _ in 0..6 {
            let time = if random.below(2) == 0 { EARLY } else { LATE };
            spec["restore"] = json!({ "time": time });
            world.manifest = load(&spec);
            for _ in 0..random.below(20) {
                let status = world.live_plan().status.archive.unwrap();
                let groups = Vec::from_iter(status.groups.iter().map(|group| group.index.unsigned_abs()));
                assert!(
                    status.groups_pending || groups == world.bucket.members[time],
                    "seed {seed}: {status:?}"
                );
                world.tick(&mut random, true);
                reconcile(&mut world, &mut random, true)
                    .unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            }
        }

        settle(&mut world);
        assert_eq!(world.groups(), world.bucket.members[spec["restore"]["time"].as_str().unwrap()]);
        assert!(!archive(&world).groups_pending, "seed {seed}");
    });
}

#[test]
fn omitted_index_is_missing_and_is_later_restored_to_the_time_of_the_others() {
    let mut spec = spec();
    spec["brokers"]["groupIndexes"] = json!([0, 2]);
    spec["restore"] = json!({ "time": LATE });
    let mut world = restoring(&spec);
    assert_eq!(archive(&world).missing_groups, ["mq-broker-1"]);
    promote(&mut world);
    assert_eq!(conditions(&world)[3], "False GroupsMissing");
    assert_eq!(values(&world, "archiveGroups"), ["mq-broker-0,mq-broker-2,mq-broker-1:missing"]);

    spec["brokers"]["groups"] = json!(3);
    spec["brokers"]["groupIndexes"] = json!([0, 1, 2]);
    spec["restore"] = json!({ "time": EARLY });
    edit(&mut world, &spec);
    assert_eq!(values(&world, "restoreTime"), [LATE]);
    assert!(accepted(&world).contains("spec.restore.time: has no effect"));
    promote(&mut world);
    assert_eq!(conditions(&world), SERVING);
}

#[test]
fn listed_index_that_joined_later_is_reported_and_not_created() {
    let mut spec = spec();
    spec["brokers"]["groupIndexes"] = json!([0, 2]);
    spec["restore"] = json!({ "time": EARLY });
    let mut world = restoring(&spec);
    promote(&mut world);

    assert_eq!(world.groups(), [0]);
    assert_eq!(conditions(&world)[1], SERVING[1]);
    assert!(accepted(&world).contains("or new indexes from 3"), "{}", accepted(&world));
}

#[test]
fn restored_broker_group_is_not_removed_without_a_drain() {
    let mut spec = spec();
    spec["brokers"]["scaleIn"] = json!({ "policy": "Force" });
    spec["restore"] = json!({ "time": LATE });
    let mut world = restoring(&spec);
    promote(&mut world);
    assert_eq!(world.groups(), [0, 1, 2]);
    assert_eq!(Vec::from_iter(world.waiting.iter().map(|waiting| waiting.reason.as_str())), ["Refused"]);

    spec["brokers"]["scaleIn"] = json!({ "policy": "Drain" });
    edit(&mut world, &spec);
    assert_eq!(world.groups(), [0, 1]);
}

#[test]
fn displaced_cluster_keeps_a_broker_group_with_stranded_messages() {
    let mut spec = spec();
    spec["brokers"]["scaleIn"] = json!({ "policy": "Force" });
    let mut world = World::new(load(&spec), false);
    settle(&mut world);
    world.bucket.owners.values_mut().for_each(|owner| *owner = OTHER.to_owned());
    world.bucket.members = [("", vec![0])].into();
    world.bucket.diverged = Some("mq-broker-1-1");
    settle(&mut world);
    assert_eq!(world.groups(), [0, 1]);

    world.bucket.diverged = None;
    settle(&mut world);
    assert_eq!(world.groups(), [0]);
}

#[test]
fn new_broker_group_accepts_no_messages_until_the_archive_has_admitted_it() {
    let mut spec = spec();
    let mut world = World::new(load(&spec), false);
    settle(&mut world);
    world.bucket.admits_none = true;
    spec["brokers"]["groups"] = json!(3);
    spec["brokers"]["scaleOut"] = json!({ "readOnlyTime": "1s" });
    world.manifest = load(&spec);
    run(&mut world, 60);
    assert_eq!(world.setting("mq-broker-2-0", "brokerPermission"), Some("4"));

    world.bucket.admits_none = false;
    settle(&mut world);
    assert_eq!(values(&world, "brokerPermission"), ["6"]);
}
