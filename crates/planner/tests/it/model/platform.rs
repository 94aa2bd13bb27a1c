//! Scenarios with the other tools of a platform: restores, orphan deletion, admission, and waits that the user asked for.

use planner::labels::{CLUSTER_UID, INSTANCE, RESTART};
use planner::object::{Kind, ObjectRef};
use planner::observed::{ObservedCluster, ObservedObject, ObservedSecret};
use planner::step::Action;
use serde_json::{Value, json};

use crate::model::Random;
use crate::model::kubernetes::World;
use crate::model::operator::{reconcile, settle};
use crate::versions::{CURRENT, LATER};

const SECURED: &str = "tls: {}, acl: { enabled: true, superUserSecretRef: { name: admin } },";
const NONE: [&str; 0] = [];

fn text(spec: &str, brokers: &str) -> String {
    format!(
        "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: mq, namespace: default }}\n\
         spec: {{ {spec} brokers: {{ storage: {{ size: 10Gi }}, {brokers} }} }}\n"
    )
}

fn manifest(spec: &str, brokers: &str) -> manifest::Validated {
    manifest::load(&testkit::light::manifest(&text(spec, brokers))).unwrap()
}

fn running(spec: &str, brokers: &str) -> World {
    let mut world = World::new(manifest(spec, brokers), false);
    world.operator.version = CURRENT.to_owned();
    let admin = ObservedSecret { version: "1".to_owned(), certificate: Err(String::new()), user: Ok(()) };
    world.secrets.insert("admin".to_owned(), Some(admin));
    settle(&mut world);
    world.history.clear();
    world
}

fn run(world: &mut World, reconciles: usize) {
    let mut random = Random::with_state(5);
    for _ in 0..reconciles {
        world.tick(&mut random, false);
        reconcile(world, &mut random, false).unwrap();
    }
}

fn condition(world: &World, kind: &str) -> String {
    let found = world.live_plan().status.conditions.into_iter().find(|condition| condition.kind == kind);
    found.map(|found| format!("{} {}", found.status, found.reason)).unwrap_or_default()
}

fn object<'a>(world: &'a World, kind: Kind, name: &str) -> &'a Value {
    &world.objects[&ObjectRef::new(kind, name)].json
}

fn pod_uids(world: &World) -> Vec<(String, bool)> {
    world.pods.values().map(|pod| (pod.uid.clone(), pod.terminating)).collect()
}

/// Removes all owner references, as Velero and orphan deletion do.
fn orphan_all(world: &mut World) {
    let cluster = world.cluster.clone();
    for object in world.objects.values_mut() {
        object.json["metadata"]["ownerReferences"] = Value::Null;
        *object = ObservedObject::read(object.json.clone(), &cluster);
    }
}

/// Replaces the cluster's object by a new one without a status.
fn create_again(world: &mut World) {
    let ObservedCluster { name, namespace, .. } = world.cluster.clone();
    world.cluster =
        ObservedCluster { name, namespace, uid: "second".to_owned(), generation: 1, ..Default::default() };
}

#[test]
fn restored_objects_are_adopted_without_a_restart_or_a_new_secret() {
    let mut world = running(SECURED, "groups: 2");
    // A member that was scaled in has left its volume, so the topology alone does not identify the cluster.
    world.manifest = manifest(SECURED, "groups: 2, replicasPerGroup: 1");
    settle(&mut world);
    let (pods, authority) = (pod_uids(&world), object(&world, Kind::Secret, "mq-ca")["data"].clone());
    orphan_all(&mut world);
    create_again(&mut world);
    world.operator.version = LATER.to_owned();
    world.history.clear();
    settle(&mut world);
    assert_eq!((condition(&world, "Ready"), pod_uids(&world)), ("True AllInSync".to_owned(), pods));
    let orphans =
        world.objects.iter().filter(|(_, object)| object.orphan).map(|(reference, _)| &reference.name);
    assert_eq!(Vec::from_iter(orphans), ["mq-inner-user"]);
    assert_eq!(object(&world, Kind::Secret, "mq-ca")["data"], authority);
    assert_eq!(Vec::from_iter(world.history.iter().filter(|done| done.starts_with("Delete"))), NONE);
    // New members must not get claims with the predecessor's uid.
    world.manifest = manifest(SECURED, "groups: 2, replicasPerGroup: 3");
    settle(&mut world);
    assert!(world.claims.values().all(|claim| claim.annotations[CLUSTER_UID] == "second"));
    assert_eq!(condition(&world, "Ready"), "True AllInSync");
}

#[test]
fn restore_waits_for_all_stateful_sets_if_a_removed_group_has_left_its_volumes() {
    let mut world = running("", "groups: 3");
    world.manifest = manifest("", "groups: 2, remove: [1]");
    settle(&mut world);
    orphan_all(&mut world);
    create_again(&mut world);
    world.operator.version = LATER.to_owned();
    let late = ["mq-broker-2", "mq-namesrv"]
        .map(|name| world.objects.remove_entry(&ObjectRef::new(Kind::StatefulSet, name)).unwrap());
    run(&mut world, 5);
    assert_eq!(world.cluster.status.brokers.group_statuses, []);
    assert_eq!(world.live_plan().status.target_version.as_deref(), Some(CURRENT));
    world.objects.extend(late);
    settle(&mut world);
    assert_eq!((world.groups(), condition(&world, "Ready").as_str()), (vec![0, 2], "True AllInSync"));
}

#[test]
fn a_copy_of_a_child_resource_is_left_alone_and_an_unneeded_orphan_is_deleted() {
    let mut world = running("", "groups: 2");
    let mut copy = object(&world, Kind::Service, "mq-broker-0-0").clone();
    copy["metadata"]["name"] = json!("mine");
    world
        .objects
        .insert(ObjectRef::new(Kind::Service, "mine"), ObservedObject { json: copy, ..Default::default() });
    let mut sealed = object(&world, Kind::Secret, "mq-internal").clone();
    sealed["immutable"] = json!(true);
    world.objects.insert(
        ObjectRef::new(Kind::Secret, "mq-namesrv-12345678"),
        ObservedObject { json: sealed, ..Default::default() },
    );
    orphan_all(&mut world);
    world.manifest = manifest("", "groups: 2, rollout: { maxGroupsInParallel: 2 }");
    settle(&mut world);
    assert!(world.objects[&ObjectRef::new(Kind::Service, "mine")].orphan);
    assert!(world.objects[&ObjectRef::new(Kind::Secret, "mq-namesrv-12345678")].orphan);
    assert!(!world.objects.contains_key(&ObjectRef::new(Kind::PodDisruptionBudget, "mq-broker")));
}

#[test]
fn orphan_deletion_only_removes_the_finalizer() {
    for (has_finalizer, is_orphaned) in [(true, false), (true, true), (false, true)] {
        let mut world = running("deletion: { policy: Delete },", "");
        world.delete_cluster();
        world.cluster.finalizers.extend(has_finalizer.then(|| "orphan".to_owned()));
        if is_orphaned {
            orphan_all(&mut world);
        }
        let actions = Vec::from_iter(world.live_plan().steps.into_iter().map(|step| step.action));
        assert_eq!(actions, [Action::RemoveFinalizer], "{has_finalizer} {is_orphaned}");
    }
}

#[test]
fn what_clients_hold_is_owned_by_the_volumes_too() {
    let world = running("tls: {}, console: { enabled: true },", "groups: 2");
    for secret in ["mq-ca", "mq-console"] {
        let owners = object(&world, Kind::Secret, secret)["metadata"]["ownerReferences"].as_array().unwrap();
        let names = Vec::from_iter(owners.iter().map(|owner| owner["name"].as_str().unwrap()));
        assert_eq!(names, ["mq", "data-mq-broker-0-0", "data-mq-broker-1-0"], "{secret}");
    }
}

#[test]
fn inner_user_of_an_earlier_release_loses_the_label_that_argo_cd_prunes_by() {
    let mut world = running(SECURED, "");
    let reference = ObjectRef::new(Kind::Secret, "mq-inner-user");
    assert_eq!(world.objects[&reference].json["metadata"]["labels"][INSTANCE], Value::Null);
    let metadata = &mut world.objects.get_mut(&reference).unwrap().json["metadata"];
    (metadata["labels"][INSTANCE], metadata["annotations"]) = (json!("mq"), json!({}));
    let Action::WriteSecret(write) = &world.live_plan().steps[0].action else { panic!("it is not written") };
    assert_eq!((&write.object.reference, write.entries.len()), (&reference, 0));
}

#[test]
fn no_service_account_is_created_if_the_manifest_names_one() {
    let account = ObjectRef::new(Kind::ServiceAccount, "mq");
    assert!(!running("serviceAccountName: mq,", "").objects.contains_key(&account));
    let mut world = running("", "");
    world.manifest = manifest("serviceAccountName: mq,", "");
    settle(&mut world);
    assert!(world.objects.contains_key(&account), "its pods still use it");
}

#[test]
fn version_is_the_operators_at_creation_and_stays() {
    let existing = manifest::Existing { version: Some("0.3.0".to_owned()), has_controllers: false };
    let old = |spec| manifest::load(&text(spec, "")).unwrap().for_existing(&existing).unwrap();
    let mut world = World::new(old(""), false);
    world.operator.version = "0.3.0".to_owned();
    settle(&mut world);

    let images = |world: &World| Vec::from_iter(world.pods.values().map(|pod| pod.image.clone()));
    let before = images(&world);
    assert!(before.iter().all(|image| image.ends_with(":0.3.0")), "{before:?}");
    world.operator.version = "1.0.0".to_owned();
    settle(&mut world);
    assert_eq!(images(&world), before);
    for spec in ["version: 0.3.1+7,", ""] {
        world.manifest = old(spec);
        settle(&mut world);
        assert!(images(&world).iter().all(|image| image.ends_with(":0.3.1_7")), "{spec}");
        assert_eq!(world.cluster.status.version.as_deref(), Some("0.3.1+7"));
    }
}

#[test]
fn waiting_for_a_window_or_an_approval_keeps_the_cluster_ready() {
    let closed = "rollout: { window: [{ schedule: '0 2 1 7 *', duration: 1h }] }";
    for (rollout, reason) in
        [(closed, "WindowClosed"), ("rollout: { approval: Supervised }", "AwaitingApproval")]
    {
        let mut world = running("", &format!("groups: 2, {rollout}"));
        world.cluster.annotations.insert(RESTART.to_owned(), "now".to_owned());
        world.cluster.generation += 1;
        run(&mut world, 60);
        let expected = format!("True {reason}");
        assert_eq!([condition(&world, "Ready"), condition(&world, "ChangePending")], [expected.as_str(); 2]);
        assert_eq!(condition(&world, "Progressing"), "True RollingOut");
        assert_eq!(world.live_plan().status.observed_generation, Some(2));
        // A fault is not hidden behind the wait.
        world.pods.get_mut("mq-broker-1-1").unwrap().ready = false;
        assert!(condition(&world, "Ready").starts_with("False"), "{reason}");
    }
}

#[test]
fn drain_that_waits_for_consumers_keeps_the_cluster_ready_until_it_times_out() {
    let mut world = running("", "groups: 2");
    world.manifest = manifest("", "groups: 1, scaleIn: { drainTimeout: 1h }");
    for _ in 0..20 {
        world.unread.insert(1, 1_000);
        run(&mut world, 1);
    }
    assert_eq!([condition(&world, "Ready"), condition(&world, "ChangePending")], ["True Draining"; 2]);
    world.now += std::time::Duration::from_secs(3_600);
    assert_eq!([condition(&world, "Ready"), condition(&world, "ChangePending")], ["False ScalingIn", ""]);
}

#[test]
fn claim_that_is_being_deleted_degrades_the_cluster() {
    let mut world = running("", "");
    world.delete_volume("data-mq-broker-0-1");
    assert_eq!(
        [condition(&world, "Degraded"), condition(&world, "Ready")],
        ["True ClaimTerminating", "False Degraded"]
    );
}

#[test]
fn common_metadata_reaches_every_object_and_can_be_removed() {
    let with = "commonMetadata: { labels: { team: pay }, annotations: { cost: '7' } },";
    let mut world = running(SECURED, "");
    for (spec, expected) in [(with, Some("pay")), ("", None)] {
        world.manifest = manifest(&format!("{SECURED} {spec}"), "replicasPerGroup: 3");
        settle(&mut world);
        let current =
            world.objects.iter().filter(|(_, object)| object.json["immutable"] != true || spec.is_empty());
        for (reference, object) in current {
            assert_eq!(object.json["metadata"]["labels"]["team"].as_str(), expected, "{reference}");
        }
        let template = &object(&world, Kind::StatefulSet, "mq-broker-0")["spec"]["volumeClaimTemplates"][0];
        assert_eq!(template["metadata"]["labels"]["team"].as_str(), expected);
        let pods = world.pods.values().map(|pod| (&pod.labels, &pod.annotations));
        for (labels, annotations) in
            pods.chain(world.claims.values().map(|claim| (&claim.labels, &claim.annotations)))
        {
            assert_eq!(labels.get("team").map(String::as_str), expected);
            assert_eq!(annotations.contains_key("cost"), expected.is_some());
        }
    }
}

#[test]
fn storage_class_that_admission_sets_is_kept() {
    let mut world = running("", "");
    let set = world.objects.get_mut(&ObjectRef::new(Kind::StatefulSet, "mq-broker-0")).unwrap();
    set.json["spec"]["volumeClaimTemplates"][0]["spec"]["storageClassName"] = json!("fast");
    for claim in world.claims.values_mut() {
        claim.storage_class = Some("fast".to_owned());
    }
    let claim = world.kubernetes.claims.get_mut("data-mq-broker-0-1").unwrap();
    (claim.unbound, claim.created) = (true, Some(world.now));
    let plan = world.live_plan();
    assert!(
        !plan.rejected && plan.steps.iter().all(|step| matches!(step.action, Action::WriteSecret(_))),
        "{plan:?}"
    );
}

#[test]
fn certificate_has_the_alternative_names_until_they_are_removed() {
    let mut world = running("tls: { alternativeNames: [MQ.example.com, 203.0.113.7] },", "");
    let has = |world: &World, name: &str| world.access().unwrap().server.unwrap().names.contains(name);
    assert!(has(&world, "mq.example.com") && has(&world, "203.0.113.7"));
    world.manifest = manifest("tls: { alternativeNames: [203.0.113.7] },", "");
    settle(&mut world);
    assert!(!has(&world, "mq.example.com") && has(&world, "203.0.113.7"));
}

#[test]
fn cert_manager_is_asked_for_what_the_issuer_allows() {
    let spec =
        |more: &str| format!("tls: {{ issuer: {{ type: CertManager, issuerRef: {{ name: i }} }}, {more} }},");
    let mut world = World::new(manifest(&spec(""), ""), false);
    world.operator.certificate_kind = true;
    let mut request = |more: &str| {
        world.manifest = manifest(&spec(more), "");
        run(&mut world, 6);
        object(&world, Kind::Certificate, "mq-tls")["spec"].clone()
    };
    let all = request("");
    assert_eq!(all["commonName"], "mq-namesrv");
    assert!(all["dnsNames"].to_string().contains('*') && all["ipAddresses"] != json!([]));
    let qualified = request("certificate: { internalNames: Qualified }");
    let names = qualified["dnsNames"].as_array().unwrap();
    let is_qualified = |name: &str| name.ends_with(".default.svc.cluster.local") && !name.contains('*');
    assert!(!names.is_empty() && names.iter().all(|name| is_qualified(name.as_str().unwrap())), "{names:?}");
    let public = request(
        "alternativeNames: [mq.example.com], certificate: { internalNames: None, keyType: RSA3072, subject: { countries: [DE] } }",
    );
    let fields = ["dnsNames", "ipAddresses", "commonName", "subject"].map(|field| public[field].clone());
    assert_eq!(fields, [json!(["mq.example.com"]), json!([]), Value::Null, json!({ "countries": ["DE"] })]);
    assert_eq!(
        (&public["privateKey"]["algorithm"], &public["privateKey"]["size"]),
        (&json!("RSA"), &json!(3_072))
    );
}
