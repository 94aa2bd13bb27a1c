//! Scenarios for a lost master that nothing replaces.

use planner::object::ObjectRef;

use super::*;

const MASTER: &str = "mq-broker-0-0";
const CLOSES: [&str; 1] = ["mq-broker-0-0 to mq-namesrv-1"];
const OPENS: [&str; 1] = ["mq-broker-0-0 to mq-broker-0-0"];

type Edit = fn(&mut Scenario);

impl Scenario {
    fn list_masters(&mut self, name_server: u32, masters: &[&str]) {
        let masters = masters.iter().map(|name| (*name).to_owned()).collect();
        self.observed.listed_masters.insert(format!("mq-namesrv-{name_server}"), Observation::Known(masters));
    }

    fn master_responds(&mut self) {
        self.pod(MASTER).ready = true;
        self.observed.members.insert(MASTER.to_owned(), Observation::Known(ObservedBroker::default()));
    }
}

/// Two groups in mode `Async`. The node of the first master and the first name server is lost.
fn lost() -> Scenario {
    static LOST: LazyLock<Scenario> = LazyLock::new(|| {
        let mut scenario = Scenario::not_created();
        scenario.spec["nameServers"]["replicas"] = json!(2);
        scenario.spec["brokers"] = json!({ "groups": 2, "replicasPerGroup": 2, "replication": { "mode": "Async" }, "storage": { "size": "10Gi" } });
        scenario.spec["networkPolicy"] = json!({ "enabled": true });
        scenario.spec["listeners"] = json!([
            { "name": "internal", "type": "PodService", "port": 10911 },
            { "name": "outside", "type": "LoadBalancer", "port": 10921 },
        ]);
        scenario.converge();

        scenario.observed.members.insert(MASTER.to_owned(), Observation::Unknown);
        scenario.observed.listed_masters.insert("mq-namesrv-0".to_owned(), Observation::Unknown);
        scenario.list_masters(1, &["mq-broker-1"]);
        scenario
    });
    LOST.clone()
}

fn closed() -> Scenario {
    let mut scenario = lost();
    assert_eq!(scenario.reconcile_services(), CLOSES);
    scenario
}

#[test]
fn closing_has_one_event_and_lets_clients_through_the_name_servers_policy() {
    let events = |scenario: &Scenario| {
        let steps = scenario.plan().steps.into_iter();
        Vec::from_iter(steps.filter_map(|step| step.event))
    };
    assert_eq!(events(&lost()), ["ServiceClosed"]);
    assert_eq!(events(&closed()), NOTHING);

    let policy = ObjectRef::new(Kind::NetworkPolicy, "mq-namesrv");
    let added = lost().plan().steps.into_iter().find_map(|step| match step.action {
        Action::Apply { object, .. } if object.reference == policy => {
            object.json["spec"]["ingress"].as_array()?.last().cloned()
        }
        _ => None,
    });
    let ports = [10911, 10909, 10910].map(|port| json!({ "port": port, "protocol": "TCP" }));
    assert_eq!(added, Some(json!({ "ports": ports })));
}

#[test]
fn service_is_open_unless_all_evidence_agrees() {
    let doubts: [(&str, Edit); 8] = [
        ("the master responds", Scenario::master_responds),
        ("one name server lists it", |it| it.list_masters(0, &["mq-broker-0"])),
        ("no name server responds", |it| it.observed.listed_masters.clear()),
        ("there is no other master", |it| it.list_masters(1, &[])),
        ("its pod stops", |it| it.pod(MASTER).terminating = true),
        ("the cluster is paused", |it| it.spec["paused"] = json!(true)),
        ("the manifest is rejected", |it| {
            it.spec["brokers"]["storage"]["size"] = json!("5Gi");
            assert!(it.plan().rejected);
        }),
        ("the cluster is deleted without its pods", |it| {
            it.observed.cluster.deleting = true;
            it.observed.cluster.finalizers.insert("orphan".to_owned());
        }),
    ];
    for (name, doubt) in doubts {
        let mut scenario = lost();
        doubt(&mut scenario);
        assert_eq!(scenario.reconcile_services(), NOTHING, "{name}");

        let mut scenario = closed();
        doubt(&mut scenario);
        assert_eq!(scenario.reconcile_services(), OPENS, "{name}");
    }
}

/// The pod stays ready if only the pod network is partitioned, and the master may then serve clients on its side.
#[test]
fn service_is_closed_for_one_period_per_loss() {
    for is_ready in [true, false] {
        let mut scenario = closed();
        scenario.pod(MASTER).ready = is_ready;
        scenario.wait(74);
        assert_eq!(scenario.reconcile_services(), NOTHING);

        scenario.wait(1);
        assert_eq!(scenario.reconcile_services(), OPENS);
        assert_eq!(scenario.reconcile_services(), NOTHING);

        scenario.master_responds();
        scenario.reconcile_services();
        scenario.observed.members.remove(MASTER);
        assert_eq!(scenario.reconcile_services(), CLOSES);
    }
}

#[test]
fn master_that_is_unready_loses_its_service_only_if_its_node_is_unready_too() {
    let mut scenario = lost();
    scenario.pod(MASTER).ready = false;
    assert_eq!(scenario.reconcile_services(), NOTHING);

    scenario.pod(MASTER).node = Some("lost".to_owned());
    scenario.nodes().insert("lost".to_owned(), ObservedNode { not_ready: true, ..ObservedNode::default() });
    assert_eq!(scenario.reconcile_services(), CLOSES);
}

#[test]
fn pause_changes_only_the_selector() {
    let mut scenario = closed();
    scenario.spec["paused"] = json!(true);
    scenario.spec["commonMetadata"] = json!({ "labels": { "team": "a" } });

    let mut expected = scenario.service(MASTER).clone();
    expected["spec"]["selector"][POD_NAME] = json!(MASTER);
    let steps = scenario.plan().steps;
    assert!(
        matches!(&steps[..], [Step { action: Action::Apply { object, .. }, .. }] if object.json == expected),
        "{steps:?}"
    );

    scenario.reconcile_services();
    assert_eq!(scenario.plan().steps, []);
}

#[test]
fn service_of_an_elected_master_is_never_closed() {
    let mut scenario = Scenario::settled();
    scenario.observed.members.remove(MASTER);
    scenario.list_masters(0, &["mq-broker-1"]);
    assert_eq!(scenario.reconcile_services(), NOTHING);
}
