//! Tests of full reconciles against an in-memory API server.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::api::DynamicObject;
use planner::object::{Kind, ObjectRef};
use planner::observed::OperatorSettings;
use serde_json::{Value, json};
use testkit::kubernetes::{SharedServer, router};

use super::*;
use crate::api;
use crate::caches::{Caches, Entry};
use crate::leader;
use crate::members::fake::FakeMembers;
use crate::workers::Capacity;

mod admission;
mod lost_nodes;

const CLUSTERS: &str = "/apis/gantry.rs/v1/namespaces/ns/rocketmqclusters";

/// An operator that holds the leader lease, and its API server.
struct Fixture {
    server: SharedServer,
    reconciler: Reconciler,
    caches: Arc<Caches>,
    members: Arc<FakeMembers>,
    leadership: tokio::sync::watch::Sender<Option<Instant>>,
}

fn new_fixture() -> Fixture {
    let server = SharedServer::default();
    let client = kube::Client::new(router(&server), "default");
    let (caches, members) = (Arc::new(Caches::default()), Arc::new(FakeMembers::default()));
    let (leadership, leading) = leader::channel();
    leadership.send_replace(Some(Instant::now() + Duration::from_secs(3_600)));
    let reconciler = Reconciler {
        observer: Observer {
            client: client.clone(),
            caches: caches.clone(),
            members: members.clone(),
            settings: OperatorSettings::default(),
            nodes: false,
            storage: false,
        },
        executor: Executor {
            client: client.clone(),
            evictions: client.clone(),
            caches: caches.clone(),
            members: members.clone(),
            leadership: leading,
        },
        owner: Owner { client: client.clone(), identity: "gantry-system/gantry-operator".to_owned() },
        events: EventRecorder { client, instance: "operator-0".to_owned() },
        slots: RolloutSlots::new(1),
        queue: Arc::default(),
        counters: Counters::default(),
        states: Mutex::default(),
        planners: Workers::new(Capacity { working: 1, waiting: 1 }),
    };
    Fixture { server, reconciler, caches, members, leadership }
}

impl Fixture {
    /// Creates a cluster, as a user would.
    fn create_cluster(&self, name: &str, spec: Value) -> ClusterKey {
        let cluster = json!({
            "apiVersion": manifest::API_VERSION, "kind": manifest::KIND,
            "metadata": { "name": name, "namespace": "ns", "generation": 1 }, "spec": spec,
        });
        let path = format!("{CLUSTERS}/{name}");
        self.server.lock().put(&path, manifest::crd::with_defaults(&cluster));
        self.sync_caches();
        ClusterKey::new("ns", name)
    }

    /// Updates the caches, as the watches would.
    fn sync_caches(&self) {
        for (path, object) in &self.server.lock().objects {
            let object: DynamicObject = serde_json::from_value(object.clone()).unwrap();
            let name = object.metadata.name.clone().unwrap();
            let labelled = object.metadata.labels.as_ref().and_then(|all| all.get(planner::labels::CLUSTER));
            let kind = Kind::ALL
                .into_iter()
                .find(|kind| path.contains(&format!("/{}/", api::resource(*kind).plural)));
            match (kind, labelled) {
                (Some(kind), Some(of)) => {
                    let key = ClusterKey::new("ns", of);
                    self.caches.children_of(kind).put(&key, &name, Entry::read(object).unwrap());
                }
                (None, _) if path.starts_with(CLUSTERS) => {
                    let key = ClusterKey::new("ns", &name);
                    self.caches.clusters.put(&key, &name, Entry::read(object).unwrap());
                }
                _ => {}
            }
        }
    }

    async fn run_once(&self, key: &ClusterKey) -> ReconcileResult {
        let worker = Workers::new(Capacity { working: 1, waiting: 1 }).acquire().await;
        self.reconciler.run_once(key, worker).await
    }

    /// Reconciles until there are no more writes.
    async fn settle(&self, key: &ClusterKey) {
        for _ in 0..20 {
            let before = self.writes();
            self.run_once(key).await;
            tokio::time::advance(Duration::from_secs(2)).await;
            if self.writes() == before {
                return;
            }
        }
        panic!("still writing: {:?}", &self.writes()[self.writes().len() - 5..]);
    }

    /// Returns all writes except events.
    fn writes(&self) -> Vec<String> {
        let server = self.server.lock();
        let writes = server.requests.iter().filter(|request| request.is_write());
        writes.map(ToString::to_string).filter(|write| !write.contains("/events")).collect()
    }

    fn status(&self, name: &str) -> Value {
        self.server.lock().objects[&format!("{CLUSTERS}/{name}")]["status"].clone()
    }

    fn condition(&self, name: &str, kind: &str) -> (String, String) {
        let status = self.status(name);
        let conditions = status["conditions"].as_array().unwrap();
        let reported = conditions.iter().find(|reported| reported["type"] == kind).unwrap();
        (reported["reason"].as_str().unwrap().to_owned(), reported["message"].as_str().unwrap().to_owned())
    }
}

fn small_spec() -> Value {
    json!({
        "version": "0.3.0",
        "nameServers": { "replicas": 1 },
        "brokers": { "groups": 1, "replicasPerGroup": 1, "storage": { "size": "1Gi" } },
    })
}

fn path_of(reference: &ObjectRef) -> String {
    let resource = api::resource(reference.kind);
    let prefix = if resource.group.is_empty() { "/api" } else { "/apis" };
    format!("{prefix}/{}/namespaces/ns/{}/{}", resource.api_version, resource.plural, reference.name)
}

#[tokio::test(start_paused = true)]
async fn new_cluster_gets_its_child_resources_and_then_no_more_writes() {
    let fixture = new_fixture();
    let key = fixture.create_cluster("c", small_spec());
    fixture.settle(&key).await;
    let created: BTreeSet<String> = fixture
        .server
        .lock()
        .objects
        .keys()
        .map(|path| path.rsplit('/').take(2).collect::<Vec<_>>().join(" "))
        .collect();
    for child in
        ["c-namesrv statefulsets", "c-broker-0 statefulsets", "c-internal secrets", "c-accepted configmaps"]
    {
        assert!(created.contains(child), "no {child} in {created:?}");
    }
    assert_eq!(fixture.condition("c", "Ready").0, "Creating");
    // Neither watch events nor labels added by others cause a write.
    let accepted_path = path_of(&ObjectRef::new(Kind::ConfigMap, "c-accepted"));
    let mut labelled = fixture.server.lock().objects[&accepted_path].clone();
    labelled["metadata"]["labels"]["theirs"] = json!("stays");
    fixture.server.lock().put(&accepted_path, labelled);
    let before = fixture.writes();
    fixture.sync_caches();
    fixture.settle(&key).await;
    assert_eq!(fixture.writes(), before);
}

#[tokio::test(start_paused = true)]
async fn members_get_the_certificate_of_each_issuer_as_soon_as_it_exists() {
    let mut fixture = new_fixture();
    fixture.reconciler.observer.settings.certificate_kind = true;
    let object =
        |kind, name: &str| fixture.server.lock().objects[&path_of(&ObjectRef::new(kind, name))].clone();
    let make = async |name: &str, issuer: Value| {
        let mut spec = small_spec();
        spec["tls"] = json!({ "issuer": issuer });
        let key = fixture.create_cluster(name, spec);
        fixture.settle(&key).await;
        key
    };
    make("own", json!({ "type": "SelfSigned" })).await;
    let issued = object(Kind::Secret, "own-access")["data"].clone();
    let authority = planner::access::text(&object(Kind::Secret, "own-ca"), "tls.crt").unwrap();
    assert_eq!(object(Kind::ConfigMap, "own-client")["data"]["ca.crt"], authority);
    for (name, issuer, secret) in [
        ("given", json!({ "type": "Secret", "secretName": "mine" }), "mine"),
        ("managed", json!({ "type": "CertManager", "issuerRef": { "name": "ca" } }), "managed-tls"),
    ] {
        let key = make(name, issuer).await;
        assert_eq!(fixture.condition(name, "CertificatesValid").0, "SecretMissing");
        let filled = json!({ "metadata": { "name": secret, "namespace": "ns" }, "data": issued });
        fixture.server.lock().put(&path_of(&ObjectRef::new(Kind::Secret, secret)), filled);
        fixture.settle(&key).await;
        assert_eq!(object(Kind::Secret, &format!("{name}-access"))["data"]["tls.key"], issued["tls.key"]);
        assert_eq!(fixture.condition(name, "CertificatesValid").0, "Valid");
    }
    assert_eq!(object(Kind::Certificate, "managed-tls")["spec"]["secretName"], "managed-tls");
}

#[tokio::test(start_paused = true)]
async fn name_collision_is_reported_and_the_other_object_is_not_modified() {
    let fixture = new_fixture();
    let path = path_of(&ObjectRef::new(Kind::Service, "c-namesrv"));
    let unrelated =
        fixture.server.lock().put(&path, json!({ "metadata": { "name": "c-namesrv", "namespace": "ns" } }));
    let key = fixture.create_cluster("c", small_spec());
    for _ in 0..10 {
        fixture.run_once(&key).await;
        tokio::time::advance(Duration::from_secs(2)).await;
    }
    assert_eq!(fixture.server.lock().objects[&path], unrelated);
    let (reason, message) = fixture.condition("c", "SpecAccepted");
    assert_eq!(reason, "NameCollision");
    assert!(message.contains("Service c-namesrv exists and belongs to someone else"), "{message}");
    // Once the other object is deleted, the operator creates its own.
    fixture.server.lock().objects.remove(&path);
    fixture.settle(&key).await;
    assert_eq!(fixture.condition("c", "SpecAccepted").0, "Accepted");
    assert_ne!(fixture.server.lock().objects[&path]["metadata"]["ownerReferences"], Value::Null);
}

#[tokio::test(start_paused = true)]
async fn removed_label_is_restored() {
    let fixture = new_fixture();
    let key = fixture.create_cluster("c", small_spec());
    fixture.settle(&key).await;
    let path = path_of(&ObjectRef::new(Kind::Service, "c-broker-0-0"));
    let mut bare = fixture.server.lock().objects[&path].clone();
    bare["metadata"]["labels"] = json!({});
    let uid = bare["metadata"]["uid"].as_str().unwrap().to_owned();
    fixture.server.lock().put(&path, bare);
    fixture.caches.children_of(Kind::Service).remove("ns", "c-broker-0-0", &uid, None);
    fixture.settle(&key).await;
    let repaired = fixture.server.lock().objects[&path].clone();
    assert_eq!(repaired["metadata"]["labels"][planner::labels::CLUSTER], "c");
    assert_eq!(repaired["metadata"]["uid"], uid);
}

#[tokio::test(start_paused = true)]
async fn manually_changed_port_is_restored() {
    let fixture = new_fixture();
    let key = fixture.create_cluster("c", small_spec());
    fixture.settle(&key).await;
    let path = path_of(&ObjectRef::new(Kind::Service, "c-broker-0-0"));
    let before = fixture.server.lock().objects[&path]["spec"].clone();
    let mut edited = fixture.server.lock().objects[&path].clone();
    edited["spec"]["ports"][0]["port"] = json!(4711);
    edited["metadata"]["labels"]["theirs"] = json!("stays");
    fixture.server.lock().put(&path, edited);
    fixture.sync_caches();
    fixture.settle(&key).await;
    let repaired = fixture.server.lock().objects[&path].clone();
    assert_eq!(repaired["spec"], before);
    assert_eq!(repaired["metadata"]["labels"]["theirs"], "stays");
}

#[tokio::test(start_paused = true)]
async fn disruption_budget_that_cannot_be_patched_is_recreated() {
    let fixture = new_fixture();
    let key = fixture.create_cluster(
        "c",
        json!({ "version": "0.3.0", "brokers": { "groups": 1, "storage": { "size": "1Gi" } } }),
    );
    fixture.settle(&key).await;
    let path = path_of(&ObjectRef::new(Kind::PodDisruptionBudget, "c-broker"));
    let before = fixture.server.lock().objects[&path].clone();
    let mut edited = before.clone();
    edited["spec"] = json!({ "minAvailable": 1 });
    fixture.server.lock().put(&path, edited);
    fixture.server.lock().failures.insert(format!("PATCH {path}"), 422);
    fixture.sync_caches();
    fixture.settle(&key).await;
    let created = fixture.server.lock().objects[&path].clone();
    assert_eq!(created["spec"], before["spec"]);
    assert_ne!(created["metadata"]["uid"], before["metadata"]["uid"]);
}

#[tokio::test(start_paused = true)]
async fn second_operator_reports_the_owner_and_writes_nothing() {
    let fixture = new_fixture();
    let lease = "/apis/coordination.k8s.io/v1/namespaces/team-a/leases/other";
    let renewed = |seconds: i64| {
        let at = Timestamp::from_second(Timestamp::now().as_second() - seconds).unwrap();
        json!({ "metadata": { "name": "other" }, "spec": { "renewTime": format!("{}.000000Z", at.to_string().trim_end_matches('Z')) } })
    };
    fixture.server.lock().put(lease, renewed(1));
    let key = fixture.create_cluster("c", small_spec());
    let path = format!("{CLUSTERS}/c");
    let mut unrelated = fixture.server.lock().objects[&path].clone();
    unrelated["metadata"]["annotations"][planner::labels::OPERATED_BY] = json!("team-a/other");
    fixture.server.lock().put(&path, unrelated);
    fixture.sync_caches();
    for _ in 0..3 {
        assert_eq!(fixture.run_once(&key).await, ReconcileResult::RequeueAfter(OWNER_CHECK_INTERVAL));
        tokio::time::advance(OWNER_CHECK_INTERVAL).await;
    }
    assert_eq!(fixture.writes(), Vec::<String>::new());
    let reported: Vec<String> = {
        let server = fixture.server.lock();
        let events = server.objects.values().filter(|object| object["reason"] == "OtherOperator");
        events.map(|event| event["note"].as_str().unwrap().to_owned()).collect()
    };
    assert_eq!(reported.len(), 1, "{reported:?}");
    assert!(reported[0].contains("operated by team-a/other"), "{reported:?}");
    // The other operator is uninstalled, so its lease is not renewed.
    fixture.server.lock().put(lease, renewed(600));
    fixture.settle(&key).await;
    let owner = fixture.server.lock().objects[&path]["metadata"]["annotations"].clone();
    assert_eq!(owner[planner::labels::OPERATED_BY], "gantry-system/gantry-operator");
    assert_eq!(fixture.condition("c", "SpecAccepted").0, "Accepted");
}

/// The API server releases a cluster IP shortly after the Service is deleted.
#[tokio::test(start_paused = true)]
async fn service_retries_its_previous_cluster_ip_and_then_uses_a_new_one() {
    let fixture = new_fixture();
    let key = fixture.create_cluster("c", small_spec());
    let view = bare_view(&fixture, &key);
    for (tries, address) in [(0, "10.0.0.200"), (3, "10.0.0.200"), (99, "")] {
        let reference = ObjectRef::new(Kind::Service, format!("s-{tries}"));
        fixture.server.lock().allocated_ips.insert("10.0.0.200".to_owned(), tries);
        create_service(&fixture, &view, &reference.name, "10.0.0.200").await;
        let created = fixture.server.lock().objects[&path_of(&reference)].clone();
        assert_eq!(created["spec"]["clusterIP"] == "10.0.0.200", !address.is_empty(), "{tries}: {created}");
    }
}

/// A request that overlaps with the release of a cluster IP can make the API server leak that IP.
#[tokio::test(start_paused = true)]
async fn previous_cluster_ips_are_requested_after_one_shared_delay() {
    let fixture = new_fixture();
    let key = fixture.create_cluster("c", small_spec());
    let (view, started) = (bare_view(&fixture, &key), Instant::now());
    create_service(&fixture, &view, "headless", "None").await;
    assert_eq!(started.elapsed(), Duration::ZERO);
    tokio::join!(create_service(&fixture, &view, "first", "10.0.0.200"), async {
        tokio::time::sleep(Duration::from_millis(900)).await;
        assert_eq!(fixture.writes().len(), 1, "the IP was requested while it may still be allocated");
    });
    create_service(&fixture, &view, "second", "10.0.0.201").await;
    assert_eq!(started.elapsed().as_secs(), 1);
}

async fn create_service(fixture: &Fixture, view: &ClusterView, name: &str, cluster_ip: &str) {
    let reference = ObjectRef::new(Kind::Service, name);
    let json = json!({ "metadata": { "name": name, "namespace": "ns" },
                       "spec": { "type": "ClusterIP", "clusterIP": cluster_ip } });
    let create = Action::Create(planner::object::Object { reference, json });
    assert!(matches!(fixture.reconciler.executor.execute(view, &create).await, Ok(StepOutcome::Written(_))));
}

/// Returns the view of a cluster that has no child resources.
fn bare_view(fixture: &Fixture, key: &ClusterKey) -> ClusterView {
    fixture.reconciler.observer.cached(key).unwrap().unwrap()
}

#[tokio::test(start_paused = true)]
async fn eviction_sends_preconditions_and_may_be_blocked_by_a_disruption_budget() {
    let fixture = new_fixture();
    let key = fixture.create_cluster("c", small_spec());
    let view = bare_view(&fixture, &key);
    let evict = Action::Evict {
        pod: "c-broker-0-0".to_owned(),
        uid: "u".to_owned(),
        resource_version: "7".to_owned(),
    };
    assert_eq!(fixture.reconciler.executor.execute(&view, &evict).await.unwrap(), StepOutcome::Done);
    let sent = fixture
        .server
        .lock()
        .requests
        .iter()
        .find(|request| request.path.ends_with("/eviction"))
        .unwrap()
        .body
        .clone();
    assert_eq!(sent["deleteOptions"]["preconditions"], json!({ "uid": "u", "resourceVersion": "7" }));
    let write = "POST /api/v1/namespaces/ns/pods/c-broker-0-0/eviction";
    for (code, expected) in [(429, "not yet"), (409, "Conflict"), (403, "Forbidden"), (500, "Unanswered")] {
        fixture.server.lock().failures.insert(write.to_owned(), code);
        let outcome = match fixture.reconciler.executor.execute(&view, &evict).await {
            Ok(StepOutcome::RetryLater(_)) => "not yet",
            Ok(other) => panic!("{other:?}"),
            Err(failure) => failure.reason(),
        };
        assert_eq!(outcome, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn invalid_manifest_is_reported_and_does_not_block_other_clusters() {
    let fixture = new_fixture();
    let bad = fixture.create_cluster("bad", json!({ "version": 7, "brokers": "none" }));
    let good = fixture.create_cluster("good", small_spec());
    for key in [&bad, &good] {
        fixture.settle(key).await;
    }
    assert_eq!(fixture.condition("bad", "SpecAccepted").0, "InvalidSpec");
    assert_eq!(fixture.condition("good", "SpecAccepted").0, "Accepted");
    // If its status is also invalid, the reconcile fails and is retried.
    let path = format!("{CLUSTERS}/bad");
    let mut worse = fixture.server.lock().objects[&path].clone();
    worse["status"]["brokers"] = json!("none");
    fixture.server.lock().put(&path, worse);
    fixture.sync_caches();
    assert_eq!(fixture.run_once(&bad).await, ReconcileResult::Failed);
}

#[tokio::test(start_paused = true)]
async fn child_resources_are_recreated_while_an_edit_is_rejected() {
    let fixture = new_fixture();
    let key = fixture.create_cluster("c", small_spec());
    fixture.settle(&key).await;
    let path = format!("{CLUSTERS}/c");
    let mut edited = fixture.server.lock().objects[&path].clone();
    edited["spec"]["brokers"]["config"] = json!({ "brokerId": "3" });
    edited["metadata"]["generation"] = json!(2);
    fixture.server.lock().put(&path, edited);
    let child = path_of(&ObjectRef::new(Kind::Service, "c-broker-hl"));
    let gone = fixture.server.lock().objects.remove(&child).unwrap();
    fixture.caches.children_of(Kind::Service).remove(
        "ns",
        "c-broker-hl",
        gone["metadata"]["uid"].as_str().unwrap(),
        None,
    );
    fixture.sync_caches();
    fixture.settle(&key).await;
    assert_eq!(fixture.condition("c", "SpecAccepted").0, "ForbiddenConfigKey");
    assert_eq!(fixture.status("c")["observedGeneration"], 2);
    assert!(fixture.server.lock().objects.contains_key(&child));
}

#[tokio::test(start_paused = true)]
async fn each_rejected_edit_publishes_one_event() {
    let fixture = new_fixture();
    let key = fixture.create_cluster("c", small_spec());
    fixture.settle(&key).await;
    let good = fixture.server.lock().objects[&format!("{CLUSTERS}/c")]["spec"]["brokers"].clone();
    let edit = async |brokers: Value| {
        let path = format!("{CLUSTERS}/c");
        let mut edited = fixture.server.lock().objects[&path].clone();
        for (key, value) in good.as_object().into_iter().chain(brokers.as_object()).flatten() {
            edited["spec"]["brokers"][key] = value.clone();
        }
        fixture.server.lock().put(&path, edited);
        for _ in 0..3 {
            fixture.sync_caches();
            fixture.settle(&key).await;
        }
    };
    let reported = || -> Vec<String> {
        let server = fixture.server.lock();
        let events = server.objects.values().filter(|object| object["reason"] == "SpecIgnored");
        let warned = events.inspect(|event| assert_eq!(event["type"], "Warning"));
        warned.map(|event| event["note"].as_str().unwrap().to_owned()).collect()
    };
    assert_eq!(reported(), Vec::<String>::new());
    edit(json!({ "config": { "brokerId": "3" } })).await;
    assert_eq!(reported().len(), 1);
    assert!(reported()[0].contains("brokerId"), "{:?}", reported());
    edit(json!({ "config": {} })).await;
    // An edit that can be validated only against the observed state.
    edit(json!({ "remove": [7] })).await;
    assert_eq!(reported().len(), 2);
    assert!(reported()[1].contains("there is no broker group 7"), "{:?}", reported());
}

#[tokio::test(start_paused = true)]
async fn concurrently_changed_status_is_not_overwritten() {
    let fixture = new_fixture();
    let key = fixture.create_cluster("c", small_spec());
    fixture.settle(&key).await;
    let path = format!("{CLUSTERS}/c");
    let mut newer = fixture.server.lock().objects[&path].clone();
    newer["status"]["brokers"]["nextGroupIndex"] = json!(7);
    newer["metadata"]["generation"] = json!(2);
    // The cache has the new generation, but not the new status.
    let mut old = fixture.server.lock().objects[&path].clone();
    old["metadata"]["generation"] = json!(2);
    fixture.server.lock().put(&path, old);
    fixture.sync_caches();
    fixture.server.lock().put(&path, newer);
    assert_eq!(fixture.run_once(&key).await, ReconcileResult::Failed);
    assert_eq!(fixture.status("c")["brokers"]["nextGroupIndex"], 7);
    fixture.sync_caches();
    fixture.settle(&key).await;
    assert_eq!(fixture.status("c")["brokers"]["nextGroupIndex"], 7);
    assert_eq!(fixture.status("c")["observedGeneration"], 2);
}

#[tokio::test(start_paused = true)]
async fn cluster_managed_by_a_newer_operator_version_is_not_modified() {
    let fixture = new_fixture();
    let key = fixture.create_cluster("c", small_spec());
    fixture.settle(&key).await;
    fixture.sync_caches();
    let accepted_path = path_of(&last_accepted::reference("c"));
    let mut later = fixture.server.lock().objects[&accepted_path].clone();
    later["data"]["format"] = json!("2");
    fixture.server.lock().put(&accepted_path, later);
    let cluster = format!("{CLUSTERS}/c");
    let mut edited = fixture.server.lock().objects[&cluster].clone();
    edited["spec"]["brokers"]["groups"] = json!(2);
    fixture.server.lock().put(&cluster, edited);
    fixture.sync_caches();
    let before = fixture.writes();
    assert_eq!(fixture.run_once(&key).await, ReconcileResult::Failed);
    assert_eq!(fixture.writes(), before);
}

#[tokio::test(start_paused = true)]
async fn former_leader_writes_nothing() {
    let fixture = new_fixture();
    let key = fixture.create_cluster("c", small_spec());
    fixture.leadership.send_replace(None);
    fixture.run_once(&key).await;
    assert_eq!(fixture.writes(), Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn stale_view_does_not_recreate_a_removed_group() {
    let fixture = new_fixture();
    let key = fixture.create_cluster("c", small_spec());
    // The cluster is claimed, its status recorded and its child resources created. The broker's StatefulSet waits for
    // an address.
    for _ in 0..3 {
        fixture.run_once(&key).await;
    }
    let path = format!("{CLUSTERS}/c");
    let mut removed = fixture.server.lock().objects[&path].clone();
    assert_eq!(removed["status"]["brokers"]["groupStatuses"][0]["state"], "Active");
    removed["spec"]["brokers"]["groups"] = json!(0);
    removed["status"]["brokers"]["groupStatuses"] = json!([]);
    fixture.server.lock().put(&path, removed);
    for _ in 0..3 {
        fixture.run_once(&key).await;
    }
    let sets = fixture.writes().into_iter().filter(|write| write.contains("statefulsets"));
    let created = fixture
        .server
        .lock()
        .objects
        .contains_key(&path_of(&ObjectRef::new(Kind::StatefulSet, "c-broker-0")));
    assert!(!created, "{:?}", sets.collect::<Vec<_>>());
}

#[tokio::test(start_paused = true)]
async fn failed_write_blocks_a_restart_but_failed_member_request_does_not() {
    let fixture = new_fixture();
    let key = fixture.create_cluster("c", small_spec());
    fixture.settle(&key).await;
    let step = |action, disruption| Step { action, disruption, reason: String::new(), event: None };
    let copy = step(Action::CopyMetadata { from: vec![0], to: 0 }, Disruption::None);
    let patch = Action::PatchClaim { claim: "data".to_owned(), uid: "u".to_owned(), patch: json!({}) };
    let evict = Action::Evict { pod: "p".to_owned(), uid: "u".to_owned(), resource_version: "1".to_owned() };
    let restart = step(evict, Disruption::MemberLoss);
    let pod = json!({
        "metadata": { "name": "c-broker-0-0", "namespace": "ns", "uid": "p" },
        "spec": { "containers": [{ "name": "broker", "ports": [{ "name": "remoting", "containerPort": 1 }] }] },
        "status": { "podIP": "10.0.0.9" },
    });
    let pod = Entry::read(serde_json::from_value(pod).unwrap()).unwrap();
    fixture.caches.pods.put(&key, "c-broker-0-0", pod);
    let reaches = async |first: Step| {
        let view = fixture.reconciler.observer.cached(&key).unwrap().unwrap();
        let plan = Plan { steps: vec![first, restart.clone()], ..Plan::default() };
        let worker = &mut fixture.reconciler.planners.acquire().await;
        let execution = Execution { key: &key, view: &view, now: Timestamp::now(), worker, live: None };
        let outcome = fixture.reconciler.execute_steps(execution, &mut ClusterState::default(), &plan).await;
        assert!(outcome.failure.is_some() || outcome.member_failure.is_some());
        // Set if the restart step was reached: it is checked against the live state, whose plan does not contain it.
        outcome.retry_later
    };
    assert!(reaches(copy).await);
    assert!(!reaches(step(patch, Disruption::None)).await);
}
