//! Tests switching TLS and ACL while the Secret propagates to each pod with a different delay.

use std::collections::{BTreeMap, BTreeSet};

use manifest::Validated;
use manifest::cluster::{Enforcement, TlsMode};
use planner::Timestamp;
use planner::access::{INNER_USERS, Record, text};
use planner::labels::{REFRESHED, SECRET_CONTENTS};
use planner::object::{Kind, ObjectRef};
use planner::observed::{ObservedCertificate, ObservedSecret};
use planner::step::Action;
use serde_json::{Value, json};
use testkit::campaign::Seeds;

use crate::model::Random;
use crate::model::kubernetes::World;
use crate::model::operator::{reconcile, settle};
use crate::versions::CURRENT;

mod defaults;

const ACL: &str = "acl: { enabled: true, superUserSecretRef: { name: admin } },";
const USER_CERTIFICATE: &str = "tls: { issuer: { type: Secret, secretName: mine } },";
const INTERNAL: &str = "tls: { internal: Required },";

#[test]
fn members_stay_connected_during_any_switch_with_any_propagation_delay() {
    switch_randomly(CURRENT, Seeds::new(1..3, 204));
}

#[test]
fn members_of_version_0_3_stay_connected_during_any_switch() {
    switch_randomly("0.3.0", Seeds::new(1..2, 51));
}

fn switch_randomly(version: &str, seeds: Seeds) {
    let edits = [
        ("Disabled", ""),
        ("Permissive", "tls: {},"),
        ("Required", USER_CERTIFICATE),
        ("Disabled", INTERNAL),
        ("Required", INTERNAL),
    ];
    let edits = edits.map(|(mode, extra)| versioned(version, mode, extra));
    let mut first = World::new(edits[0].clone(), false);
    settle(&mut first);

    seeds.run(|seed| {
        let (mut world, mut random) = (first.clone(), Random::new(seed));
        let mut kubelets = Kubelets::new(&world);
        for round in 0..200 {
            if random.one_in(12) {
                world.manifest = random.one_of(&edits).unwrap().clone();
            }
            if random.one_in(25) {
                world.remove(&secret("mq-members-ca"));
            }
            kubelets.run_round(&mut world, &mut random, round % 3 == 0);
        }
        world.stale_revisions.clear();
        world.manifest = versioned(version, "Required", &format!("{INTERNAL} {ACL}"));
        settle(&mut world);
        let reported = ["Ready", "Secured", "CertificatesValid"].map(|kind| reason(&world, kind));
        assert_eq!(reported, ["AllInSync", "Protected", "Valid"], "seed {seed}");
        assert!(
            world.pods.values().all(|pod| first.pods[&pod.name].uid == pod.uid),
            "seed {seed}: a pod restarted"
        );
    });
}

#[test]
fn version_and_tls_change_in_one_edit_and_back_without_disconnecting_members() {
    let old = versioned("0.3.0", "Disabled", "acl: { enabled: false },");
    let new = versioned("1.0.0", "Permissive", &format!("acl: {{ enabled: false }}, {INTERNAL}"));
    let mut first = World::new(old.clone(), false);
    settle(&mut first);

    Seeds::new(1..4, 204).run(|seed| {
        let mut world = first.clone();
        let mut random = Random::new(seed);
        let mut kubelets = Kubelets::new(&world);

        for (manifest, version, internal) in
            [(&new, "1.0.0", TlsMode::Required), (&old, "0.3.0", TlsMode::Disabled)]
        {
            world.manifest = manifest.clone();
            let is_done = (0..2_000).any(|round| {
                kubelets.run_round(&mut world, &mut random, round % 3 == 0);
                assert_ne!(modes(&world).0, TlsMode::Required, "clients without TLS are locked out");

                let has_mode = kubelets.pods.values().all(|pod| pod.record.modes.internal == internal);
                has_mode && world.pods.values().all(|pod| pod.ready && pod.image.ends_with(version))
            });
            assert!(is_done, "seed {seed}, {version}: {:?}", world.waiting);
        }
    });
}

/// Delivers the Secret to each pod with a random delay.
struct Kubelets {
    newest: Mounted,
    pods: BTreeMap<String, Mounted>,
}

impl Kubelets {
    fn new(world: &World) -> Kubelets {
        let newest = Mounted { record: world.access().unwrap(), trusted: BTreeSet::new() };
        let pods = world.pods.keys().map(|pod| (pod.clone(), newest.clone())).collect();
        Kubelets { newest, pods }
    }

    /// Reconciles once, and checks that all members can still reach each other.
    fn run_round(&mut self, world: &mut World, random: &mut Random, faults: bool) {
        let Kubelets { newest, pods } = self;
        world.tick(random, false);
        world.stale_revisions =
            pods.iter().map(|(pod, mounted)| (pod.clone(), mounted.record.revision)).collect();
        reconcile(world, random, faults).unwrap();

        newest.follow(world.access().unwrap());
        pods.values_mut().filter(|_| random.one_in(3)).for_each(|mounted| *mounted = newest.clone());

        // The operator connects with the newest revision.
        for a in pods.values().chain([&*newest]) {
            pods.values().for_each(|b| assert!(a.reaches(b), "{a:#?} does not reach {b:#?}"));
        }
    }
}

/// The revision of the Secret that a pod has mounted.
#[derive(Debug, Clone)]
struct Mounted {
    record: Record,
    trusted: BTreeSet<String>,
}

impl Mounted {
    fn follow(&mut self, record: Record) {
        self.trusted.retain(|_| record.member.as_ref().is_some_and(|chain| chain.trusts_former));
        self.trusted.extend(record.member.iter().map(|chain| chain.trusted.clone()));
        self.record = record;
    }

    fn reaches(&self, other: &Mounted) -> bool {
        let trusts =
            |a: &Mounted, b: &Mounted| b.record.member.iter().any(|chain| a.trusted.contains(&chain.issuer));
        let (own, peer) = (&self.record.modes, &other.record.modes);
        ![own.internal, peer.internal, peer.mode("internal")].contains(&TlsMode::Required)
            || (trusts(self, other) && trusts(other, self))
    }
}

#[test]
fn certificates_and_their_authority_are_renewed_in_time_and_the_cluster_stays_ready() {
    let mut world = running("Required", "tls: { validity: 2m, renewBefore: 60s },");
    let authority = world.objects[&secret("mq-ca")].clone();
    let mut ends = BTreeSet::new();
    for _ in 0..130 {
        advance(&mut world, 10);
        let Record { server, member, .. } = world.access().unwrap();
        let end = server.unwrap().until.min(member.unwrap().until);
        assert!(end - world.now.as_second() >= 50);
        assert_eq!(reason(&world, "Ready"), "AllInSync");
        ends.insert(end);
    }
    assert!((20..50).contains(&ends.len()), "{ends:?}");
    let renewed = &world.objects[&secret("mq-ca")];
    let end = |json: &Value| json["metadata"]["annotations"][SECRET_CONTENTS].clone();
    assert!(renewed.uid == authority.uid && end(&renewed.json) != end(&authority.json));
}

#[test]
fn missing_secrets_leave_a_running_cluster_unchanged_and_a_new_one_locked() {
    let mut world = running("Disabled", "");
    let mut new = World::new(world.manifest.clone(), false);
    for world in [&mut world, &mut new] {
        world.secrets = ["mine", "admin"].map(|name| (name.to_owned(), None)).into();
        edit(world, "Required", &format!("{USER_CERTIFICATE} {ACL}"));
        assert_eq!(["Ready", "Secured"].map(|kind| reason(world, kind)), ["Degraded", "SecretMissing"]);
    }
    let (open, closed) = ((TlsMode::Disabled, None), (TlsMode::Required, Some(Enforcement::Enforce)));
    assert_eq!([modes(&world), modes(&new)], [open, closed]);
    assert_eq!([target_ports(&world), target_ports(&new)], [[10911, 10909], [10910, 10910]]);

    for (left_s, expected, reported) in
        [(-1, open.0, "SecretUnusable"), (86_400, closed.0, "Expiring"), (1 << 24, closed.0, "Valid")]
    {
        let certificate =
            Ok(ObservedCertificate { since: 0, until: world.now.as_second() + left_s, has_authority: false });
        let found = ObservedSecret { version: left_s.to_string(), certificate, user: Ok(()) };
        world.secrets.values_mut().for_each(|secret| *secret = Some(found.clone()));
        settle(&mut world);
        assert_eq!((modes(&world).0, reason(&world, "CertificatesValid").as_str()), (expected, reported));
    }
    let before = world.access();
    world.secrets = new.secrets;
    settle(&mut world);
    assert_eq!(
        (modes(&world), world.access()),
        (closed, before),
        "deleting a Secret must not disable security"
    );
}

#[test]
fn access_secret_is_recreated_with_the_same_modes_and_inner_user() {
    let mut world = running("Required", &format!("{INTERNAL} {ACL}"));
    let (access, modes) = (secret("mq-access"), world.access().unwrap().modes);
    assert!(world.objects[&secret("mq-inner-user")].orphan, "it has no owner, and so outlives the cluster");
    world.objects.get_mut(&access).unwrap().json["data"]["acl.properties"] = json!("");
    settle(&mut world);
    assert!(text(&world.objects[&access].json, "acl.properties").unwrap().contains("aclMode=enforce"));

    world.remove(&access);
    let Action::WriteSecret(issue) = &world.live_plan().steps[0].action else {
        panic!("the Secret must be issued first")
    };
    assert_eq!(Record::read(&issue.object.json).unwrap().modes, modes);
    let from = vec![("mq-inner-user".to_owned(), INNER_USERS)];
    assert_eq!(issue.entries[0], planner::access::Entry::Copy { key: INNER_USERS, from });
}

#[test]
fn outdated_pod_is_refreshed_then_reported() {
    let mut world = running("Disabled", "");
    world.stale_revisions.insert("mq-namesrv-0".to_owned(), 0);
    world.manifest = manifest("Disabled", ACL);
    (0..5).for_each(|_| advance(&mut world, 1));
    assert_eq!((modes(&world).1, reason(&world, "Ready").as_str()), (Some(Enforcement::Enforce), "Securing"));
    let touched = world.pods.values().filter(|pod| pod.annotations.contains_key(REFRESHED));
    assert_eq!(touched.map(|pod| &pod.name).collect::<Vec<_>>(), ["mq-namesrv-0"]);

    (0..2).for_each(|_| advance(&mut world, 200));
    assert_eq!(modes(&world).1, Some(Enforcement::Enforce));
    assert!(world.waiting[0].message.starts_with("mq-namesrv-0 has not loaded"), "{:?}", world.waiting);
}

#[test]
fn no_steps_are_planned_when_only_secret_metadata_is_visible() {
    let mut world = running("Required", &format!("{INTERNAL} {ACL}"));
    for (_, secret) in world.objects.iter_mut().filter(|(reference, _)| reference.kind == Kind::Secret) {
        secret.json = json!({ "metadata": secret.json["metadata"] });
    }
    assert_eq!(world.live_plan().steps, []);
}

fn manifest(mode: &str, extra: &str) -> Validated {
    versioned(CURRENT, mode, extra)
}

/// Returns a manifest without users and internal TLS, unless `extra` names them.
fn versioned(version: &str, mode: &str, extra: &str) -> Validated {
    let text = format!(
        "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: mq }}\n\
         spec: {{ version: {version}, {extra} nameServers: {{ replicas: 1 }}, \
         brokers: {{ groups: 1, replicasPerGroup: 2, replication: {{ mode: Async }}, storage: {{ size: 4Gi }} }}, \
         listeners: [{{ name: internal, type: PodService, port: 10911, tls: {{ mode: {mode} }} }}] }}"
    );
    manifest::load(&testkit::light::open_manifest(&text)).unwrap()
}

fn running(mode: &str, extra: &str) -> World {
    let mut world = World::new(manifest(mode, extra), false);
    settle(&mut world);
    world
}

fn edit(world: &mut World, mode: &str, extra: &str) {
    world.manifest = manifest(mode, extra);
    settle(world);
}

/// Advances the clock and reconciles once.
fn advance(world: &mut World, seconds: i64) {
    world.now = Timestamp::from_second(world.now.as_second() + seconds).unwrap();
    reconcile(world, &mut Random::with_state(1), false).unwrap();
}

fn secret(name: &str) -> ObjectRef {
    ObjectRef::new(Kind::Secret, name)
}

fn reason(world: &World, kind: &str) -> String {
    world.live_plan().status.conditions.into_iter().find(|condition| condition.kind == kind).unwrap().reason
}

fn modes(world: &World) -> (TlsMode, Option<Enforcement>) {
    let modes = world.access().unwrap().modes;
    (modes.mode("internal"), modes.acl)
}

/// Returns the two target ports of a broker's Service.
fn target_ports(world: &World) -> [u64; 2] {
    let ports = &world.objects[&ObjectRef::new(Kind::Service, "mq-broker-0-0")].json["spec"]["ports"];
    [0, 1].map(|index| ports[index]["targetPort"].as_u64().unwrap())
}
