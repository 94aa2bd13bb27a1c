//! Tests of what the operator does when a node is lost, and of API responses that are slow or refusals by design.

use std::net::SocketAddr;

use clap::Parser;
use daemon::signals::Shutdown;
use planner::labels::{CLUSTER, COMPONENT, FINALIZER, OPERATED_BY, POD_NAME};
use planner::observed::{Observed, ObservedFailover};
use tokio::time::sleep;
use tower::ServiceExt;

use super::*;
use crate::run::{OperatorContext, run};
use crate::settings::RunArguments;

const LEASE: &str = "/apis/coordination.k8s.io/v1/namespaces/gantry-system/leases/gantry-operator";
const ADMIN_PORT: u16 = 5558;

/// A settled cluster `c`, by default in mode `Controller`, whose member 0 is the master and whose controller 0 is the leader.
struct Running {
    fixture: Fixture,
    observed: Observed,
}

impl Running {
    fn start() -> Running {
        let storage = json!({ "size": "1Gi" });
        let brokers = json!({ "groups": 1, "replicasPerGroup": 3, "replication": { "mode": "Controller" }, "storage": storage });
        Running::with_brokers(&brokers)
    }

    fn with_brokers(brokers: &Value) -> Running {
        let mut cluster = manifest::crd::with_defaults(&json!({
            "apiVersion": manifest::API_VERSION, "kind": manifest::KIND,
            "metadata": { "name": "c", "namespace": "ns" },
            "spec": { "version": "0.3.0", "nameServers": { "replicas": 1 }, "brokers": brokers },
        }));
        let manifest = manifest::read(&cluster).unwrap();
        let observed =
            planner::dry_run::settled(&manifest, &OperatorSettings::default(), Timestamp::UNIX_EPOCH);

        let accepted = last_accepted::object(&observed.cluster, &cluster["spec"]);
        cluster["metadata"]["uid"] = json!(observed.cluster.uid);
        cluster["metadata"]["finalizers"] = json!([FINALIZER]);
        cluster["metadata"]["annotations"][OPERATED_BY] = json!("gantry-system/gantry-operator");
        cluster["status"] = json!(observed.cluster.status);

        let running = Running { fixture: new_fixture(), observed };
        let mut server = running.fixture.server.lock();
        server.put(&format!("{CLUSTERS}/c"), cluster);
        server.put(&path_of(&accepted.reference), accepted.json);
        for (reference, object) in &running.observed.objects {
            server.put(&path_of(reference), object.json.clone());
        }
        for pod in &running.observed.pods {
            let mut json = pod_at(&pod.name, json!(pod.labels), running.address(&pod.name));
            json["metadata"]["annotations"] = json!(pod.annotations);
            server.put(&pod_path(&pod.name), json);
        }
        drop(server);

        let mut responses = running.fixture.members.responses.lock();
        for (pod, response) in &running.observed.members {
            responses.status.insert(running.address(pod), response.known().unwrap().clone());
        }
        for (pod, response) in &running.observed.controllers {
            responses.controllers.insert(running.address(pod), response.known().unwrap().clone());
        }
        drop(responses);
        running
    }

    fn address(&self, pod: &str) -> SocketAddr {
        let index = self.observed.pods.iter().position(|known| known.name == pod).unwrap();
        ([127, 0, 0, 1 + u8::try_from(index).unwrap()], ADMIN_PORT).into()
    }

    /// Loses the node of the master and of the controllers' leader. Controller 1 elects member 2.
    fn lose_node(&self) {
        let mut responses = self.fixture.members.responses.lock();
        responses.silent.extend(["c-broker-0-0", "c-controller-0"].map(|pod| self.address(pod)));

        let leader = responses.controllers.get_mut(&self.address("c-controller-1")).unwrap();
        leader.is_leader = true;
        leader.revision += 1;
        let election = leader.groups.get_mut("c-broker-0").unwrap();
        election.epoch += 1;
        election.master = Some(2);
        election.alive = [1, 2].into();
        election.last_failover = Some(ObservedFailover {
            from: Some(0),
            to: 2,
            epoch: election.epoch,
            ..ObservedFailover::default()
        });
    }

    /// Starts two operator pods that do not get the lease.
    async fn start_standbys(&self) {
        let held = json!({ "holderIdentity": "on the lost node", "leaseDurationSeconds": 60 });
        self.fixture
            .server
            .lock()
            .put(LEASE, json!({ "metadata": { "name": "gantry-operator" }, "spec": held }));
        (0..2).for_each(|_| start_operator(&self.fixture));
        sleep(Duration::from_secs(5)).await;
    }

    /// Returns the pod that the first master's address leads to.
    fn selected(&self) -> Value {
        self.fixture.server.lock().objects[&first_service()]["spec"]["selector"][POD_NAME].clone()
    }

    fn edit_cluster(&self, edit: fn(&mut Value)) {
        let path = format!("{CLUSTERS}/c");
        let mut server = self.fixture.server.lock();
        let mut cluster = server.objects[&path].clone();
        edit(&mut cluster);
        server.put(&path, cluster);
    }

    /// Fills the caches of the fixture's own operator, which is the leader.
    fn sync_caches(&self) {
        self.fixture.sync_caches();
        for pod in self.fixture.server.lock().all("pods") {
            let entry = Entry::read(serde_json::from_value(pod.clone()).unwrap()).unwrap();
            self.fixture.caches.pods.put(&key(), pod["metadata"]["name"].as_str().unwrap(), entry);
        }
    }
}

fn key() -> ClusterKey {
    ClusterKey::new("ns", "c")
}

fn first_service() -> String {
    path_of(&ObjectRef::new(Kind::Service, "c-broker-0-0"))
}

fn pod_path(name: &str) -> String {
    format!("/api/v1/namespaces/ns/pods/{name}")
}

fn pod_at(name: &str, labels: Value, address: SocketAddr) -> Value {
    let port = if labels[COMPONENT] == "namesrv" { "mq-internal" } else { "admin" };
    let container = json!({ "name": "main", "ports": [{ "name": port, "containerPort": address.port() }] });
    json!({
        "metadata": { "name": name, "namespace": "ns", "labels": labels },
        "spec": { "containers": [container] },
        "status": { "podIP": address.ip(), "conditions": [{ "type": "Ready", "status": "True" }] },
    })
}

/// Runs a whole operator until the test ends.
fn start_operator(fixture: &Fixture) {
    #[derive(Parser)]
    struct Flags {
        #[command(flatten)]
        run: RunArguments,
    }

    let client = kube::Client::new(router(&fixture.server), "default");
    let context = OperatorContext {
        clients: api::Clients { retrying: client.clone(), evictions: client },
        members: fixture.members.clone(),
        health: daemon::health::Health::new(),
        metrics: daemon::metrics::Metrics::new(),
        counters: Counters::default(),
    };
    let flags = Flags::parse_from(["run", "--pod-namespace", "gantry-system"]);
    tokio::spawn(run(flags.run, context, Shutdown::new()));
}

#[tokio::test(start_paused = true)]
async fn standby_redirects_without_the_lease_and_without_waiting_for_the_lost_members() {
    let running = Running::start();
    running.start_standbys().await;
    assert_eq!(running.fixture.writes(), Vec::<String>::new());

    running.lose_node();
    // The fake controllers suspend no poll, so they are asked once a second.
    sleep(Duration::from_millis(1_100)).await;
    assert_eq!(running.selected(), "c-broker-0-2");

    let version =
        || running.fixture.server.lock().objects[&first_service()]["metadata"]["resourceVersion"].clone();
    let redirected = version();
    sleep(Duration::from_secs(30)).await;
    assert_eq!(version(), redirected);
    let writes = running.fixture.writes();
    assert!(writes.len() <= 2, "each of the two pods writes at most once: {writes:?}");
    assert_eq!(BTreeSet::from_iter(writes), [format!("PATCH {}", first_service())].into());
}

#[tokio::test(start_paused = true)]
async fn only_the_status_of_a_cluster_of_an_old_version_is_written() {
    let running = Running::start();
    running.edit_cluster(|cluster| cluster["status"]["version"] = json!("0.2.9"));
    // The last accepted manifest is not a fallback either.
    running.edit_cluster(|cluster| cluster["spec"]["nameServers"]["replicas"] = json!(2));
    running.fixture.server.lock().objects.remove(&first_service());
    running.sync_caches();

    running.fixture.settle(&ClusterKey::new("ns", "c")).await;

    assert_eq!(running.fixture.condition("c", "SpecAccepted").0, "UnsupportedVersionJump");
    let writes = running.fixture.writes();
    assert!(writes.iter().all(|write| write.ends_with("/c/status")), "{writes:?}");
}

#[tokio::test(start_paused = true)]
async fn standby_leaves_a_paused_cluster_and_that_of_another_operator_alone() {
    let edits: [fn(&mut Value); 2] = [
        |cluster| cluster["spec"]["paused"] = json!(true),
        |cluster| cluster["metadata"]["annotations"][OPERATED_BY] = json!("team-a/other"),
    ];
    for edit in edits {
        let running = Running::start();
        running.start_standbys().await;
        running.edit_cluster(edit);
        running.lose_node();
        sleep(Duration::from_secs(15)).await;
        assert_eq!(running.fixture.writes(), Vec::<String>::new());
    }
}

#[tokio::test(start_paused = true)]
async fn redirect_is_repeated_until_the_api_server_accepts_it() {
    let running = Running::start();
    running.start_standbys().await;
    running.fixture.server.lock().failures.insert(format!("PATCH {}", first_service()), 500);
    running.lose_node();
    sleep(Duration::from_secs(2)).await;
    assert_eq!(running.selected(), "c-broker-0-0");

    running.fixture.server.lock().failures.clear();
    sleep(Duration::from_secs(4)).await;
    assert_eq!(running.selected(), "c-broker-0-2");
}

#[tokio::test(start_paused = true)]
async fn reconcile_that_probed_before_the_election_does_not_undo_the_standbys_redirect() {
    for has_seen_redirect in [false, true] {
        let running = Running::start();
        // The reconcile has a reason of its own to write the Service.
        running.edit_cluster(|cluster| cluster["spec"]["commonMetadata"]["labels"]["team"] = json!("a"));
        running.sync_caches();
        let before = running.fixture.members.responses.lock().clone();

        running.start_standbys().await;
        running.lose_node();
        sleep(Duration::from_secs(2)).await;
        if has_seen_redirect {
            running.sync_caches();
        }
        *running.fixture.members.responses.lock() = before;
        running.fixture.run_once(&key()).await;

        assert_eq!(running.selected(), "c-broker-0-2");
        let labels = running.fixture.server.lock().objects[&first_service()]["metadata"]["labels"].clone();
        assert_eq!(labels["team"] == "a", has_seen_redirect);
    }
}

#[tokio::test(start_paused = true)]
async fn service_of_a_lost_fixed_master_is_closed_until_it_returns_or_the_cluster_is_paused() {
    let pauses: [Option<fn(&mut Value)>; 3] = [
        None,
        Some(|cluster| cluster["spec"]["paused"] = json!(true)),
        Some(|cluster| cluster["spec"] = json!({ "paused": true, "brokers": "invalid" })),
    ];
    for pause in pauses {
        let running = Running::with_brokers(&json!({ "groups": 2, "storage": { "size": "1Gi" } }));
        let responses = &running.fixture.members.responses;
        let before = responses.lock().clone();

        responses.lock().status.remove(&running.address("c-broker-0-0"));
        responses
            .lock()
            .listed_masters
            .insert(running.address("c-namesrv-0"), ["c-broker-1".to_owned()].into());
        running.sync_caches();
        running.fixture.run_once(&key()).await;
        assert_eq!(running.selected(), "c-namesrv-0");

        if let Some(pause) = pause {
            running.edit_cluster(pause);
        } else {
            *responses.lock() = before;
        }
        running.sync_caches();
        running.fixture.run_once(&key()).await;
        assert_eq!(running.selected(), "c-broker-0-0");
    }
}

#[tokio::test(start_paused = true)]
async fn new_cluster_is_created_while_more_clusters_than_workers_wait_for_an_unreachable_broker() {
    let fixture = new_fixture();
    let lost = SocketAddr::from(([127, 0, 0, 1], ADMIN_PORT));
    fixture.members.responses.lock().silent.insert(lost);
    for index in 0..20 {
        let name = format!("sick{index}");
        fixture.create_cluster(&name, small_spec());
        let pod = format!("{name}-broker-0-0");
        fixture
            .server
            .lock()
            .put(&pod_path(&pod), pod_at(&pod, json!({ CLUSTER: name, COMPONENT: "broker" }), lost));
    }
    start_operator(&fixture);
    sleep(Duration::from_secs(15)).await;

    fixture.create_cluster("healthy", small_spec());
    sleep(Duration::from_secs(1)).await;
    let name_servers = path_of(&ObjectRef::new(Kind::StatefulSet, "healthy-namesrv"));
    assert!(fixture.server.lock().objects.contains_key(&name_servers));
}

#[tokio::test(start_paused = true)]
async fn volume_of_a_deleted_node_is_reported_as_lost_only_if_the_operator_may_read_it() {
    for is_forbidden in [false, true] {
        let mut running = Running::start();
        running.fixture.reconciler.observer.nodes = true;
        running.fixture.reconciler.observer.storage = true;
        let volume = "/api/v1/persistentvolumes/local-1";
        {
            let mut server = running.fixture.server.lock();
            let host = json!({ "key": "kubernetes.io/hostname", "operator": "In", "values": ["node1"] });
            let affinity = json!({ "required": { "nodeSelectorTerms": [{ "matchExpressions": [host] }] } });
            server.put(
                volume,
                json!({ "metadata": { "name": "local-1" }, "spec": { "nodeAffinity": affinity } }),
            );
            server.failures.extend(is_forbidden.then(|| (format!("GET {volume}"), 403)));

            let mut pod = server.objects[&pod_path("c-broker-0-1")].clone();
            let unschedulable = json!({ "type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "no node" });
            pod["status"] = json!({ "conditions": [unschedulable] });
            server.put(&pod_path("c-broker-0-1"), pod);
        }
        running.sync_caches();
        let claim = running.observed.claims.iter().find(|claim| claim.name == "data-c-broker-0-1").unwrap();
        let value = planner::observed::ObservedPvc { volume: Some("local-1".to_owned()), ..claim.clone() };
        let entry = Entry { uid: claim.uid.clone(), resource_version: "1".to_owned(), value };
        running.fixture.caches.claims.put(&key(), &claim.name, entry);

        running.fixture.run_once(&key()).await;
        let lost = running.fixture.status("c")["storage"]["lost"].clone();
        assert_eq!(lost, if is_forbidden { json!([]) } else { json!(["data-c-broker-0-1"]) });
        assert_eq!(running.fixture.condition("c", "Stuck").1.contains("does not know"), is_forbidden);
    }
}

#[tokio::test(start_paused = true)]
async fn write_outlasts_an_unreachable_webhook_that_is_ignored() {
    let mut fixture = new_fixture();
    let server = router(&fixture.server);
    let delayed = ServiceExt::<http::Request<kube::client::Body>>::then(server, async |response| {
        sleep(Duration::from_secs(30)).await;
        response
    });
    fixture.reconciler.executor.client = kube::Client::new(delayed, "default");

    let key = fixture.create_cluster("c", small_spec());
    create_service(&fixture, &bare_view(&fixture, &key), "s", "None").await;
}

/// Uses the clients of the real process, whose layers the other tests lack.
#[tokio::test]
async fn eviction_that_a_budget_refuses_is_sent_once() {
    let mut fixture = new_fixture();
    let server = format!("http://{}", testkit::kubernetes::listen(&fixture.server));
    let kubeconfig = json!({
        "current-context": "test",
        "clusters": [{ "name": "test", "cluster": { "server": server } }],
        "contexts": [{ "name": "test", "context": { "cluster": "test" } }],
    });
    let _ = rustls::crypto::ring::default_provider().install_default();
    let server = kubeconfig::ApiServer::of_context(serde_json::from_value(kubeconfig).unwrap(), None).await;
    let clients = api::Clients::new(server.unwrap(), Counters::default()).unwrap();
    fixture.reconciler.executor.client = clients.retrying;
    fixture.reconciler.executor.evictions = clients.evictions;

    let key = fixture.create_cluster("c", small_spec());
    let write = "POST /api/v1/namespaces/ns/pods/p/eviction";
    fixture.server.lock().failures.insert(write.to_owned(), 429);
    let evict = Action::Evict { pod: "p".to_owned(), uid: "u".to_owned(), resource_version: "7".to_owned() };
    let outcome = fixture.reconciler.executor.execute(&bare_view(&fixture, &key), &evict).await;
    assert!(matches!(outcome, Ok(StepOutcome::RetryLater(_))), "{outcome:?}");
    assert_eq!(fixture.writes(), [write]);
}
