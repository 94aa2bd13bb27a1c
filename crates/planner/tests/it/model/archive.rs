//! The model of an archive, and scenarios for a standby, a promotion and a restore.

mod groups;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::Validated;
use manifest::cluster::status::{ArchiveRole, ArchiveStatus, ClusterStatus};
use planner::archive::format_claims;
use planner::dry_run::{settled, simulate};
use planner::labels::{PROMOTE, REJOIN};
use planner::observed::{ArchiveReason, ObservedArchive, ObservedMembership, OperatorSettings};
use serde_json::{Value, json};
use testkit::campaign::Seeds;

use super::kubernetes::World;
use super::operator::{reconcile, settle};
use super::random::Random;
use crate::versions::{CURRENT, LATER};

/// The owner ID of the cluster at the other site.
const OTHER: &str = "other";

/// The state of the archives that brokers read and write.
#[derive(Clone, Default)]
pub struct Bucket {
    /// The owner of each broker group's archive.
    owners: BTreeMap<u32, String>,
    /// The owner ID that each store has recorded, by pod.
    store_owners: BTreeMap<String, String>,
    /// When the owner last wrote the archive of a broker group, if it has stopped.
    stopped: BTreeMap<u32, Timestamp>,
    /// Where the restorable times of a broker group begin after damage.
    restorable_from: BTreeMap<u32, Timestamp>,
    /// Broker groups whose copy is not complete.
    copying: BTreeSet<u32>,
    problem: Option<ArchiveReason>,
    /// The broker groups by `restoreTime`. Without an entry, brokers report none.
    members: BTreeMap<&'static str, Vec<u32>>,
    /// A broker that has messages which the archive lacks.
    diverged: Option<&'static str>,
    admits_none: bool,
}

impl Bucket {
    /// Whether the archive of a broker group belongs to the other site. The owner of the first one begins the others.
    pub fn is_foreign(&self, group: u32) -> bool {
        self.owners.get(&group).or(self.owners.get(&0)).is_some_and(|owner| owner == OTHER)
    }
}

impl World {
    fn setting(&self, pod: &str, key: &str) -> Option<&str> {
        self.members[pod].settings.get(key).map(String::as_str)
    }

    fn own_id(&self, pod: &str) -> Option<String> {
        self.bucket
            .store_owners
            .get(pod)
            .cloned()
            .or_else(|| self.setting(pod, "archiveOwner").map(str::to_owned))
    }

    /// Lets a broker claim an empty archive, or one whose claim it may displace.
    pub(super) fn claim_archive(&mut self, pod: &str) {
        let (Some(group), Some(own)) = (self.group_of(pod), self.own_id(pod)) else { return };
        let may_claim = match self.bucket.owners.get(&group) {
            Some(owner) => self.setting(pod, "archiveDisplace") == Some(&claim(group, owner)),
            None => !self.bucket.is_foreign(group),
        };
        if may_claim && self.setting(pod, "archiveSite") == self.setting(pod, "archivePrimary") {
            self.bucket.owners.insert(group, own.clone());
        }
        if !self.follows(pod) {
            self.bucket.store_owners.insert(pod.to_owned(), own);
        }
    }

    /// Whether a broker group's first replica copies an archive, which the others wait for.
    pub(super) fn is_restoring(&self, pod: &str) -> bool {
        self.setting(pod, "restoreUrl").is_some()
            && self.bucket.copying.contains(&self.group_of(pod).unwrap())
    }

    /// Whether a broker is not ready because of what it finds in its archive.
    pub(super) fn awaits_archive(&self) -> bool {
        use ArchiveReason::*;
        matches!(self.bucket.problem, Some(ArchiveEmpty | ArchiveIncomplete | AwaitingJournal))
    }

    pub(super) fn follows(&self, pod: &str) -> bool {
        self.archive_state(pod).is_some_and(|archive| archive.role != ArchiveRole::Primary)
    }

    /// Whether another cluster's archive has a broker group at the manifest's time, if it records that.
    pub(super) fn is_in_followed_archive(&self, group: u32) -> Option<bool> {
        let time = self.manifest.cluster().spec.restore.as_ref().and_then(|restore| restore.time.as_deref());
        let members = self.bucket.members.get(time.unwrap_or_default())?;
        self.bucket.is_foreign(group).then(|| members.contains(&group))
    }

    fn membership(&self, pod: &str) -> Option<ObservedMembership> {
        let time = self.setting(pod, "restoreTime").unwrap_or_default();
        Some(ObservedMembership {
            time: time.parse().ok(),
            members: self
                .bucket
                .members
                .get(time)?
                .iter()
                .map(|index| format!("mq-broker-{index}"))
                .collect(),
            next_index: self.bucket.owners.keys().max()? + 1,
            ..ObservedMembership::default()
        })
    }

    pub(super) fn archive_state(&self, pod: &str) -> Option<ObservedArchive> {
        let (group, bucket) = (self.group_of(pod)?, &self.bucket);
        if (self.is_restoring(pod) && pod.ends_with("-0"))
            || bucket.problem == Some(ArchiveReason::AwaitingJournal)
        {
            let reason = bucket.problem.or(Some(ArchiveReason::Restoring));
            return Some(ObservedArchive {
                role: ArchiveRole::Restoring,
                reason,
                ..ObservedArchive::default()
            });
        }
        self.setting(pod, "archiveUrl")?;
        let owner = bucket.owners.get(&group);
        let is_standby = owner.cloned() != self.own_id(pod);
        let problem = bucket.problem.or((bucket.diverged == Some(pod)).then_some(ArchiveReason::Diverged));
        let written = bucket.stopped.get(&group).copied().unwrap_or(self.now);
        Some(ObservedArchive {
            role: if is_standby { ArchiveRole::Standby } else { ArchiveRole::Primary },
            reason: problem.or(is_standby.then_some(ArchiveReason::Standby)),
            membership: self.membership(pod).filter(|_| is_standby && problem.is_none()),
            awaits_admission: bucket.admits_none,
            owner: bucket.store_owners.get(pod).cloned(),
            claim: owner.map(|owner| claim(group, owner)),
            restorable_from: bucket.restorable_from.get(&group).copied().or(Some(Timestamp::UNIX_EPOCH)),
            restorable_to: Some(written),
            lag: Some(Duration::from_secs((self.now.as_second() - written.as_second()).unsigned_abs())),
            groups: bucket.owners.keys().map(|index| format!("mq-broker-{index}")).collect(),
            ..ObservedArchive::default()
        })
    }
}

#[test]
fn standby_is_ready_and_serves_after_a_forced_promotion() {
    let mut spec = spec();
    spec["restore"] = json!({ "time": "2029-12-31T20:00:00+08:00" });
    let mut world = standby(&spec, 2);
    assert_eq!(conditions(&world), ["True Standby", "False Standby", "False AsExpected", "True Standby"]);
    assert_eq!(planner::faults::of_status(&world.cluster.status), [""; 0]);
    assert_eq!(world.cluster.master(0).ordinal(), None);
    assert_eq!(values(&world, "restoreTime"), ["2029-12-31T12:00:00Z"]);
    promote(&mut world);
    assert_eq!(conditions(&world), SERVING);
    assert_eq!(values(&world, "archiveDisplace"), ["0-other", "1-other"]);
    assert_eq!(values(&world, "restoreTime"), [""; 0]);

    // The other site takes over again. Neither the old annotation nor the old time applies.
    world.cluster.annotations.clear();
    settle(&mut world);
    world.bucket.owners.values_mut().for_each(|owner| *owner = OTHER.to_owned());
    world.bucket.problem = Some(ArchiveReason::Diverged);
    world.cluster.annotations.insert(REJOIN.to_owned(), " 1 = 1-other ,".to_owned());
    settle(&mut world);
    assert_eq!(conditions(&world), ["False Degraded", "False Standby", "True Diverged", "False Diverged"]);
    assert_eq!((values(&world, "archiveRejoin"), values(&world, "restoreTime")), (vec!["1-other"], vec![]));
}

#[test]
fn standby_is_edited_under_faults_without_becoming_a_primary() {
    Seeds::new(1..2, 100).run(|seed| {
        let (mut random, mut spec) = (Random::new(seed), spec());
        let mut world = standby(&spec, 2);
        let owner = archive(&world).owner.clone();
        for _ in 0..100 {
            match random.below(40) {
                0 => spec["version"] = json!(format!("0.3.{}", random.below(9))),
                1 => spec["brokers"]["replicasPerGroup"] = json!(1 + random.below(3)),
                2 => spec["nameServers"]["replicas"] = json!(1 + random.below(2)),
                3 => spec["brokers"]["groups"] = json!(2 + random.below(2)),
                4 => {
                    spec["archive"]["encryption"] =
                        json!({ "secretRef": { "name": format!("k{}", random.below(9)) } })
                }
                _ => {}
            }
            world.manifest = load(&spec);
            world.tick(&mut random, true);
            reconcile(&mut world, &mut random, true).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            let mut brokers = world.members.iter().filter(|(_, member)| !member.settings.is_empty());
            assert_eq!(archive(&world).role, ArchiveRole::Standby, "seed {seed}");
            assert!(brokers.all(|(pod, _)| world.follows(pod)), "seed {seed}");
        }
        settle(&mut world);
        assert_eq!(world.check_converged(), Ok(()), "seed {seed}");
        assert_eq!(values(&world, "archiveOwner"), [owner], "seed {seed}");
    });
}

#[test]
fn standby_keeps_a_broker_group_until_the_primary_has_removed_it() {
    let mut spec = spec();
    let mut world = standby(&spec, 2);
    spec["brokers"]["groups"] = json!(1);
    world.manifest = load(&spec);
    run(&mut world, 100);
    assert_eq!((world.groups(), conditions(&world)[0].as_str()), (vec![0, 1], "True Draining"));
    world.bucket.stopped.insert(1, world.now);
    settle(&mut world);
    assert_eq!((world.groups(), conditions(&world)[3].as_str()), (vec![0], "True Standby"));
}

#[test]
fn broker_groups_that_only_the_archive_has_are_reported_after_the_promotion_too() {
    let mut world = standby(&spec(), 3);
    assert_eq!(archive(&world).missing_groups, ["mq-broker-2"]);
    promote(&mut world);
    assert_eq!(conditions(&world), [SERVING[0], SERVING[1], SERVING[2], "False GroupsMissing"]);
}

#[test]
fn broker_group_that_is_added_for_the_archive_is_restored_to_the_same_time() {
    let mut spec = spec();
    spec["restore"] = json!({ "time": "2029-12-31T12:00:00Z" });
    let mut world = standby(&spec, 3);
    promote(&mut world);
    spec["brokers"]["groups"] = json!(3);
    world.manifest = load(&spec);
    settle(&mut world);
    let times = ["mq-broker-1-0", "mq-broker-2-0"].map(|pod| world.setting(pod, "restoreTime"));
    assert_eq!(times, [None, Some("2029-12-31T12:00:00Z")]);
    assert_eq!(archive(&world).missing_groups, [""; 0]);
}

#[test]
fn standby_follows_only_the_listed_broker_groups() {
    let mut spec = spec();
    spec["brokers"]["groupIndexes"] = json!([0, 2]);
    let world = standby(&spec, 4);
    assert_eq!(world.groups(), [0, 2]);
    assert_eq!(archive(&world).missing_groups, ["mq-broker-3"]);
}

#[test]
fn broker_groups_of_an_archive_with_another_name_are_matched_by_number() {
    let world = standby(&spec(), 2);
    let mut observed = world.observed(&mut Random::with_state(1), false);
    observed.members.clear();
    observed.cluster.status.archive.as_mut().unwrap().missing_groups =
        ["old-broker-1", "old-broker-10"].map(String::from).into();
    let status = planner::plan(&world.manifest, &observed, world.now).status;
    assert_eq!(status.archive.unwrap().missing_groups, ["old-broker-10"]);
}

#[test]
fn promotion_is_reported_as_refused_while_another_site_is_the_primary() {
    let mut spec = spec();
    (spec["archive"]["site"], spec["archive"]["primary"]) = (json!("b"), json!("a"));
    let mut world = standby(&spec, 2);
    promote(&mut world);
    let warns = |message: &String| message.contains("the next switchover would become a forced promotion");
    assert_eq!(world.waiting.iter().filter(|waiting| warns(&waiting.message)).count(), 2);
    assert_eq!(archive(&world).role, ArchiveRole::Standby);
}

#[test]
fn corrections_and_requests_reach_brokers_that_wait_for_their_archive() {
    for reason in
        [ArchiveReason::ArchiveEmpty, ArchiveReason::ArchiveIncomplete, ArchiveReason::AwaitingJournal]
    {
        let mut spec = spec();
        spec["archive"] = json!({ "url": "s3://backups/typo", "site": "a", "primary": "a" });
        let mut world = standby(&spec, if reason == ArchiveReason::AwaitingJournal { 0 } else { 2 });
        spec["archive"]["primary"] = json!("b");
        world.manifest = load(&spec);
        world.bucket.problem = Some(reason);
        run(&mut world, 20);
        let found = conditions(&world);
        assert_eq!(found[0], "False Degraded", "{reason:?}");
        assert_eq!(found[2..], [format!("True {reason:?}"), format!("False {reason:?}")]);

        spec["archive"] = json!({ "url": "s3://backups/mq", "site": "a", "primary": "a" });
        world.manifest = load(&spec);
        world.cluster.annotations.insert(PROMOTE.to_owned(), "0=0-other@7250".to_owned());
        run(&mut world, 20);
        let found = ["archiveUrl", "archivePrimary", "archiveDisplace"].map(|key| values(&world, key));
        assert_eq!(found, [["s3://backups/mq"], ["a"], ["0-other@7250"]], "{reason:?}");
    }
}

#[test]
fn long_copy_is_progress_and_its_settings_reach_only_new_broker_groups() {
    let mut spec = spec();
    spec["restore"] = json!({ "from": { "url": "s3://backups/source", "encryption": { "secretRef": { "name": "typo" } } } });
    let mut world = World::new(load(&spec), false);
    (world.bucket.copying, world.bucket.problem) = ([0, 1].into(), Some(ArchiveReason::ArchiveKeyMissing));
    run(&mut world, 20);
    assert_eq!(conditions(&world)[..3], ["False Degraded", "False Restoring", "True ArchiveKeyMissing"]);
    // No replica is ready, and the corrected Secret must still reach those that copy.
    spec["restore"]["from"]["encryption"]["secretRef"]["name"] = json!("key");
    world.manifest = load(&spec);
    run(&mut world, 20);
    let restarted = world.history.iter().filter_map(|step| step.strip_prefix("DeletePod "));
    assert_eq!(Vec::from_iter(restarted), ["mq-broker-0-0", "mq-broker-1-0"]);
    world.bucket.problem = None;
    run(&mut world, 40);
    assert_eq!(
        conditions(&world),
        ["False Restoring", "False Restoring", "False AsExpected", "False Restoring"]
    );
    assert!(world.waiting.iter().all(|waiting| !waiting.blocked), "{:?}", world.waiting);
    assert_eq!(values(&world, "restoreKeyFile"), ["/etc/gantry/restore-keys/keys"]);
    world.bucket.copying = [2].into();
    settle(&mut world);
    spec["brokers"]["groups"] = json!(3);
    world.manifest = load(&spec);
    settle(&mut world);
    assert_eq!(
        (conditions(&world), values(&world, "restoreUrl")),
        (SERVING.map(String::from).into(), vec![])
    );
}

#[test]
fn no_broker_group_of_a_copy_serves_clients_until_all_are_restored() {
    let mut spec = spec();
    spec["restore"] = json!({ "from": { "url": "s3://backups/source" } });
    let mut world = World::new(load(&spec), false);

    world.bucket.copying = [1].into();
    run(&mut world, 40);
    assert!(archive(&world).groups[0].served);
    assert_eq!(values(&world, "brokerPermission"), ["0"]);

    world.bucket.copying.clear();
    settle(&mut world);
    assert_eq!(values(&world, "brokerPermission"), ["6"]);
}

#[test]
fn a_master_of_one_of_two_sites_needs_a_lease_unless_the_manifest_declines_it() {
    let cases = [
        (json!({}), &[][..]),
        (json!({ "site": "a", "primary": "a" }), &["60000"]),
        (json!({ "site": "a", "primary": "a", "interval": "1m" }), &["180000"]),
        (json!({ "site": "a", "primary": "a", "maxLag": "0s" }), &[]),
    ];

    for (mut fields, expected) in cases {
        fields["url"] = json!("s3://backups/mq");
        let mut spec = spec();
        spec["archive"] = fields;
        let mut world = World::new(load(&spec), false);

        settle(&mut world);
        assert_eq!(values(&world, "archiveMaxLagMillis"), expected, "{spec}");
    }
}

#[test]
fn running_cluster_archives_once_its_pods_have_the_secrets_and_never_restores() {
    let mut spec = spec();
    let mut wanted = spec["archive"].take();
    let mut world = World::new(load(&spec), false);
    settle(&mut world);
    wanted["credentials"] = json!({ "secretRef": { "name": "bucket" } });
    (spec["archive"], spec["restore"]) = (wanted, json!({ "time": "2029-01-01T00:00:00Z" }));
    spec["brokers"]["rollout"] = json!({ "window": [{ "schedule": "0 0 1 6 *", "duration": "1h" }] });
    let closed = spec["brokers"]["rollout"].clone();
    for (url, before) in [("s3://backups/a", vec![]), ("s3://backups/b", vec!["s3://backups/a"])] {
        spec["archive"]["url"] = json!(url);
        spec["archive"]["credentials"]["secretRef"]["name"] = json!(url.replace("s3://backups/", ""));
        spec["brokers"]["rollout"] = closed.clone();
        world.manifest = load(&spec);
        run(&mut world, 10);
        assert_eq!((values(&world, "archiveUrl"), values(&world, "restoreTime")), (before, vec![]));
        assert_eq!(conditions(&world)[3], "False AwaitingRestart");
        spec["brokers"]["rollout"] = json!({});
        world.manifest = load(&spec);
        settle(&mut world);
        assert_eq!(
            (values(&world, "archiveUrl"), conditions(&world)),
            (vec![url], SERVING.map(String::from).into())
        );
    }
}

#[test]
fn owner_id_follows_the_volumes_and_not_the_kubernetes_objects() {
    let mut world = World::new(load(&spec()), false);
    settle(&mut world);
    let owner = archive(&world).owner.clone();
    let mut observed = world.observed(&mut Random::with_state(1), false);
    (observed.cluster.status.archive, observed.entropy) = (None, "another cluster".to_owned());
    let planned =
        |observed: &_| planner::plan(&world.manifest, observed, world.now).status.archive.unwrap().owner;
    assert_eq!(planned(&observed), owner);
    observed.members.clear();
    assert_ne!(planned(&observed), owner);
}

#[test]
fn archive_problem_of_a_primary_changes_only_its_own_condition() {
    let mut world = World::new(load(&spec()), false);
    world.bucket.problem = Some(ArchiveReason::ArchiveBehind);
    settle(&mut world);
    assert_eq!(conditions(&world), [SERVING[0], SERVING[1], SERVING[2], "False ArchiveBehind"]);
}

#[test]
fn status_changes_every_five_minutes_and_is_exact_once_the_primary_is_gone() {
    let mut world = standby(&spec(), 2);
    let (start, mut writes) = (world.now, 0);
    while world.now.as_second() - start.as_second() < 900 {
        let before = world.cluster.status.clone();
        run(&mut world, 1);
        writes += usize::from(world.cluster.status != before);
    }
    assert!((2..=6).contains(&writes), "{writes}");
    let last = world.now;
    world.bucket.stopped = [(0, last), (1, last)].into();
    world.now = last + Duration::from_secs(130);
    run(&mut world, 1);
    assert_eq!(
        (archive(&world).restorable_to.clone(), archive(&world).groups[0].lag_seconds),
        (Some(last.to_string()), Some(120))
    );
}

#[test]
fn status_names_only_times_that_every_broker_group_can_restore() {
    let mut world = standby(&spec(), 2);
    let times =
        |world: &World| (archive(world).restorable_from.clone(), archive(world).restorable_to.clone());
    let early = world.now;
    for _ in 0..2 {
        world.now += Duration::from_secs(10);
        let time = world.now;
        world.bucket.restorable_from = [(1, time)].into();
        world.bucket.stopped = [(0, time), (1, time)].into();
        run(&mut world, 1);
        assert_eq!(times(&world), (Some(time.to_string()), Some(time.to_string())));
    }

    world.bucket.stopped.insert(0, early);
    run(&mut world, 1);
    assert_eq!(times(&world), (None, None));
}

#[test]
fn malformed_promotion_is_reported() {
    let mut world = standby(&spec(), 2);
    world.cluster.annotations.insert(PROMOTE.to_owned(), "yes,7=x,0=a\nb".to_owned());
    settle(&mut world);
    let reasons: Vec<&str> = world.waiting.iter().map(|waiting| waiting.reason.as_str()).collect();
    assert_eq!((reasons, values(&world, "archiveDisplace")), (vec!["RequestRefused"; 3], vec![]));
}

#[test]
fn archive_without_a_url_is_rejected_on_kubernetes() {
    let mut spec = spec();
    spec["archive"] = json!({});
    let mut world = World::new(load(&spec), false);
    assert!(world.live_plan().rejected);
    world.manifest = world.manifest.outside_kubernetes().unwrap();
    settle(&mut world);
    assert_eq!(values(&world, "archiveUrl"), [planner::archive::DEFAULT_URL]);
}

/// The controllers of a former primary still know its masters and sync state sets.
#[test]
fn former_primary_with_controllers_is_upgraded_and_scaled_as_a_standby() {
    let mut spec = spec();
    spec["brokers"] = json!({ "groups": 1, "replicasPerGroup": 3, "replication": { "mode": "Controller" }, "storage": { "size": "1Gi" } });
    (spec["archive"]["site"], spec["archive"]["primary"]) = (json!("a"), json!("a"));
    let now = crate::world::now();
    let primary = settled(&load(&spec), &OperatorSettings::default(), now);
    spec["archive"]["primary"] = json!("b");
    let demoted = simulate(&load(&spec), &primary, now).after;
    spec["version"] = json!(LATER);
    (spec["brokers"]["groups"], spec["brokers"]["replicasPerGroup"]) = (json!(2), json!(2));
    let run = simulate(&load(&spec), &demoted, now + Duration::from_secs(3_600));
    let status = &run.after.cluster.status;
    assert_eq!((&run.waiting, &run.pauses), (&vec![], &vec![]));
    assert_eq!(summary(status), ["True Standby", "False Standby", "False AsExpected", "True Standby"]);
    assert_eq!((status.version.as_deref(), status.brokers.members), (Some(LATER), 4));
}

const SERVING: [&str; 4] = ["True AllInSync", "True AllGroupsWritable", "False AsExpected", "True UpToDate"];

fn claim(group: u32, owner: &str) -> String {
    format!("{group}-{owner}")
}

fn spec() -> Value {
    json!({
        "version": CURRENT,
        "nameServers": { "replicas": 1 },
        "brokers": { "groups": 2, "replicasPerGroup": 2, "storage": { "size": "1Gi" } },
        "archive": { "url": "s3://backups/mq" },
    })
}

fn load(spec: &Value) -> Validated {
    let mut spec = spec.clone();
    testkit::light::complete(&mut spec);

    manifest::read(&json!({ "metadata": { "name": "mq" }, "spec": spec })).unwrap()
}

/// Returns a new cluster that has caught up with another one's archive of `groups` broker groups.
fn standby(spec: &Value, groups: u32) -> World {
    let mut world = World::new(load(spec), false);
    world.bucket.owners = (0..groups).map(|group| (group, OTHER.to_owned())).collect();
    settle(&mut world);
    world
}

fn promote(world: &mut World) {
    let claims = archive(world)
        .groups
        .iter()
        .map(|group| (group.index.unsigned_abs(), group.claim.as_deref().unwrap()));
    let claims = format_claims(claims);
    world.cluster.annotations.insert(PROMOTE.to_owned(), claims);
    settle(world);
}

/// Reconciles a cluster that need not settle, and writes its status.
fn run(world: &mut World, reconciles: usize) {
    let mut random = Random::with_state(11);
    for _ in 0..reconciles {
        world.tick(&mut random, false);
        reconcile(world, &mut random, false).unwrap();
    }
    world.cluster.status = world.live_plan().status;
}

fn archive(world: &World) -> &ArchiveStatus {
    world.cluster.status.archive.as_ref().unwrap()
}

/// Returns the distinct values that brokers have for a setting.
fn values<'a>(world: &'a World, key: &str) -> Vec<&'a str> {
    BTreeSet::from_iter(world.members.keys().filter_map(|pod| world.setting(pod, key))).into_iter().collect()
}

fn conditions(world: &World) -> Vec<String> {
    summary(&world.cluster.status)
}

fn summary(status: &ClusterStatus) -> Vec<String> {
    let of = |kind: &str| status.conditions.iter().find(|condition| condition.kind == kind).unwrap();
    ["Ready", "Available", "Degraded", "Archived"]
        .map(|kind| format!("{} {}", of(kind).status, of(kind).reason))
        .into()
}
