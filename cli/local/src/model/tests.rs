//! Tests of the in-memory model, with simulated members that apply every step immediately.

use planner::observed::{ObservedBroker, ObservedDrain};

use manifest::cluster::status::GroupState::{self, Active, Draining, Joining};

use super::*;

const CLUSTER: &str = "
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: dev }
spec:
  version: 0.3.0
  nameServers: { replicas: 2 }
  brokers:
    groups: 1
    replicasPerGroup: 2
    replication: { mode: Async }
    storage: { size: 1Gi }
    scaleOut: { readOnlyTime: 20s }
    scaleIn: { minDrainTime: 1s }
";

fn manifest(change: &[(&str, &str)]) -> Validated {
    let text = change.iter().fold(CLUSTER.to_owned(), |text, (from, to)| {
        assert!(text.contains(from), "{from}");
        text.replace(from, to)
    });
    manifest::load(&text).unwrap().outside_kubernetes().unwrap()
}

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_900_000_000 + second).unwrap()
}

/// A model with simulated members and a clock.
struct Fixture {
    model: ClusterModel,
    second: i64,
    /// Number of unconsumed messages in every group.
    unread: u64,
    /// Event reasons of the completed steps.
    done: Vec<&'static str>,
}

impl Fixture {
    fn new(manifest: Validated) -> Fixture {
        Fixture::of(manifest, PersistedState::default()).unwrap()
    }

    fn of(manifest: Validated, persisted: PersistedState) -> Result<Fixture, Rejected> {
        let model = ClusterModel::new(manifest, persisted, at(0))?;
        Ok(Fixture { model, second: 0, unread: 0, done: Vec::new() })
    }

    /// Returns the state as the next runner would load it.
    fn persisted(&self) -> PersistedState {
        PersistedState::decode(&self.model.persisted.encode()).unwrap()
    }

    fn apply_manifest(&mut self, manifest: Validated) -> Result<(), Rejected> {
        self.model.apply_manifest(manifest, &self.statuses(), at(self.second))
    }

    /// Removes terminating pods, marks all others ready, and plans until nothing changes.
    fn reconcile(&mut self) {
        self.second += 1;
        let terminated: Vec<String> =
            self.model.pods().values().filter(|pod| pod.terminating).map(|pod| pod.name.clone()).collect();
        terminated.iter().for_each(|pod| self.model.on_pod_exit(pod));
        for pod in self.model.pods_mut().values_mut().filter(|pod| !pod.ready) {
            pod.ready = true;
            pod.ready_since = Some(at(self.second));
        }
        let converged = self.model.converge(&self.statuses(), at(self.second));
        self.done.extend(converged.done.iter().map(|(event, _)| event));
    }

    fn reconcile_until_ready(&mut self) {
        for _ in 0..200 {
            self.reconcile();
            let ready = self
                .model
                .persisted
                .kubernetes
                .cluster
                .status
                .conditions
                .iter()
                .find(|condition| condition.kind == "Ready");
            let terminating = self.model.pods().values().any(|pod| pod.terminating);
            if ready.is_some_and(|ready| ready.status == "True") && !terminating {
                return;
            }
        }
        panic!("{:#?}", self.model.persisted.kubernetes.cluster.status.conditions);
    }

    fn statuses(&self) -> ProbeResults {
        let brokers = self.model.pods().values().filter(|pod| is_broker(pod) && pod.ready);
        let mut statuses = ProbeResults {
            members: brokers
                .map(|pod| (pod.name.clone(), Observation::Known(self.member_status(pod))))
                .collect(),
            ..ProbeResults::default()
        };
        for group in 0..9 {
            let drain = ObservedDrain {
                routes_are_read_only: true,
                remaining: self.unread,
                ..ObservedDrain::default()
            };
            statuses.drains.insert(group, Observation::Known(drain));
            statuses.copies.insert(group, Observation::Known(0));
        }
        statuses
    }

    fn member_status(&self, pod: &ObservedPod) -> ObservedBroker {
        let live = self.model.live_settings(pod).unwrap();
        let number = |key: &str| {
            let line = live.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('=')).unwrap();
            line.parse::<u64>().unwrap()
        };
        ObservedBroker {
            version: "0.3.0".to_owned(),
            master: self.model.role_of(pod) == Some(BrokerRole::Master),
            store_id: Some(format!("store of {}", pod.name)),
            ready: true,
            lag_bytes: Some(0),
            in_sync: true,
            config_revision: number("configRevision"),
            permission: u8::try_from(number("brokerPermission")).unwrap(),
            ..ObservedBroker::default()
        }
    }

    fn pods(&self) -> Vec<&str> {
        self.model.pods_in_order().into_iter().map(|pod| pod.name.as_str()).collect()
    }

    fn states(&self) -> Vec<GroupState> {
        let groups = &self.model.persisted.kubernetes.cluster.status.brokers.group_statuses;
        groups.iter().map(|group| group.state).collect()
    }

    fn live(&self, pod: &str) -> String {
        self.model.live_settings(&self.model.pods()[pod]).unwrap()
    }
}

#[test]
fn new_cluster_creates_all_pods_before_any_responds() {
    let mut fixture = Fixture::new(manifest(&[("groups: 1", "groups: 2")]));
    fixture.model.converge(&ProbeResults::default(), at(0));
    let brokers = ["dev-broker-0-0", "dev-broker-0-1", "dev-broker-1-0", "dev-broker-1-1"];
    assert_eq!(fixture.pods(), [&["dev-namesrv-0", "dev-namesrv-1"], &brokers[..]].concat());
    assert_eq!(brokers.map(|broker| fixture.model.persisted.port_slots[broker]), [0, 1, 2, 3]);
    assert!(fixture.live("dev-broker-1-0").contains("brokerPermission=6\n"));
    fixture.reconcile_until_ready();
    assert_eq!(fixture.model.persisted.kubernetes.claims["data-dev-broker-0-1"].requested, "1Gi");
    assert!(fixture.live("dev-broker-0-1").contains("expectedStoreId=store of dev-broker-0-1\n"));
}

#[test]
fn group_is_added_and_removed_and_its_ports_are_reused() {
    let mut fixture = Fixture::new(manifest(&[]));
    fixture.reconcile_until_ready();
    fixture.apply_manifest(manifest(&[("groups: 1", "groups: 2")])).unwrap();
    fixture.reconcile();
    assert_eq!(fixture.states(), [Active, Joining]);
    assert!(fixture.live("dev-broker-1-0").contains("brokerPermission=0\n"));
    let mut read_only_s = 0;
    for _ in 0..60 {
        fixture.reconcile();
        read_only_s += u32::from(fixture.live("dev-broker-1-0").contains("brokerPermission=4\n"));
    }
    assert_eq!(read_only_s, 20, "consumers find its queues before the first message comes");
    fixture.reconcile_until_ready();
    assert_eq!(fixture.states(), [Active, Active]);
    assert_eq!(fixture.model.persisted.port_slots["dev-broker-1-0"], 2);

    fixture.unread = 5;
    fixture.apply_manifest(manifest(&[])).unwrap();
    for _ in 0..90 {
        fixture.reconcile();
    }
    assert_eq!(fixture.states(), [Active, Draining]);
    fixture.unread = 0;
    fixture.reconcile_until_ready();
    assert_eq!(fixture.states(), [Active]);
    assert_eq!(fixture.pods().len(), 4);
    assert!(!fixture.model.persisted.port_slots.contains_key("dev-broker-1-0"));

    fixture.apply_manifest(manifest(&[("groups: 1", "groups: 2")])).unwrap();
    fixture.reconcile_until_ready();
    assert_eq!(fixture.pods()[4..], ["dev-broker-2-0", "dev-broker-2-1"]);
    assert_eq!(fixture.model.persisted.port_slots["dev-broker-2-0"], 2);
}

#[test]
fn live_settings_restart_nothing_and_static_ones_restart_slaves_first() {
    let mut fixture = Fixture::new(manifest(&[]));
    fixture.reconcile_until_ready();
    let before: Vec<String> = fixture.model.pods().values().map(|pod| pod.uid.clone()).collect();
    fixture.apply_manifest(manifest(&[("size: 1Gi", "size: 1Gi, fileReservedTime: 9h")])).unwrap();
    fixture.reconcile_until_ready();
    assert_eq!(before, fixture.model.pods().values().map(|pod| pod.uid.clone()).collect::<Vec<_>>());
    assert!(fixture.live("dev-broker-0-0").contains("fileReservedTime=9\n"));

    let change = ("groups: 1", "groups: 1\n    config: { maxMessageSize: 8MiB }");
    fixture.apply_manifest(manifest(&[change])).unwrap();
    fixture.reconcile();
    let terminating = |fixture: &Fixture| {
        let pods = fixture.model.pods().values().filter(|pod| pod.terminating);
        pods.map(|pod| pod.name.clone()).collect::<Vec<_>>()
    };
    assert_eq!(terminating(&fixture), ["dev-broker-0-1"]);
    fixture.reconcile();
    assert_eq!(terminating(&fixture), [""; 0]);
    fixture.reconcile();
    assert_eq!(terminating(&fixture), ["dev-broker-0-0"]);
    fixture.reconcile_until_ready();
    let settings = fixture.model.static_settings(&fixture.model.pods()["dev-broker-0-0"]).unwrap();
    assert!(settings.contains("maxMessageSize=8MiB\n"), "{settings}");
}

#[test]
fn invalid_change_is_rejected_and_changes_nothing() {
    let mut fixture = Fixture::new(manifest(&[]));
    fixture.reconcile_until_ready();
    let before = fixture.model.persisted.encode();
    let Rejected(problems) = fixture.apply_manifest(manifest(&[("1Gi", "512Mi")])).unwrap_err();
    assert!(problems[0].starts_with("spec.brokers.storage.size: \"512Mi\": cannot shrink"), "{problems:?}");
    let Rejected(problems) =
        fixture.apply_manifest(manifest(&[("groups: 1", "groups: 1\n    remove: [7]")])).unwrap_err();
    assert_eq!(problems, ["spec.brokers.remove: there is no broker group 7; remove it from the list"]);
    assert_eq!(fixture.model.persisted.encode(), before);
    assert!(Fixture::of(manifest(&[("1Gi", "512Mi")]), fixture.persisted()).is_err());
}

#[test]
fn next_runner_resumes_from_persisted_state_with_the_new_settings() {
    let mut fixture = Fixture::new(manifest(&[("groups: 1", "groups: 2")]));
    fixture.reconcile_until_ready();
    let change = ("replicasPerGroup: 2", "replicasPerGroup: 2\n    config: { maxMessageSize: 8MiB }");
    let mut next = Fixture::of(manifest(&[change]), fixture.persisted()).unwrap();
    next.model.converge(&ProbeResults::default(), at(0));
    // No group is removed before another one accepts messages.
    assert_eq!(next.states(), [Active, Active]);
    assert_eq!(next.pods(), fixture.pods());
    for pod in next.model.pods().values().filter(|pod| is_broker(pod)) {
        assert!(next.model.static_settings(pod).unwrap().contains("maxMessageSize=8MiB\n"));
    }
    next.reconcile_until_ready();
    assert_eq!(next.done, ["DrainStarted", "DrainCompleted"], "nothing restarts");
    assert_eq!(next.pods().len(), 4);
}

#[test]
fn stores_without_a_state_file_are_adopted() {
    let wanted = manifest(&[("groups: 1", "groups: 2")]);
    let mut persisted = PersistedState::default();
    for (pod, group) in [("dev-broker-1-0", 1), ("dev-broker-3-0", 3)] {
        persisted.adopt(wanted.cluster(), pod, group);
    }
    let mut fixture = Fixture::of(wanted, persisted).unwrap();
    fixture.reconcile_until_ready();
    assert_eq!(fixture.pods()[2..], ["dev-broker-1-0", "dev-broker-1-1", "dev-broker-3-0", "dev-broker-3-1"]);
}

#[test]
fn a_status_field_that_later_plans_read_is_written_without_a_step() {
    let mut fixture = Fixture::new(manifest(&[]));
    fixture.reconcile_until_ready();
    let (mut statuses, now) = (fixture.statuses(), at(fixture.second));
    fixture.model.converge(&statuses, now);
    assert!(!fixture.model.converge(&statuses, now).wrote);

    for response in statuses.members.values_mut() {
        let Observation::Known(broker) = response else { continue };
        broker.has_mqtt_journal = true;
    }
    assert!(fixture.model.converge(&statuses, now).wrote, "the MQTT home group");
    fixture.model.persisted.kubernetes.cluster.status.version = None;
    assert!(fixture.model.converge(&statuses, now).wrote, "the version");
    assert!(!fixture.model.converge(&statuses, now).wrote);
}

#[test]
fn newer_state_format_is_rejected() {
    let error = PersistedState::decode("{\"format\": 3, \"other\": true}").unwrap_err();
    assert_eq!(error.to_string(), "has format 3, this gantry supports format 2");
    assert!(PersistedState::decode("{").is_err());
}
