//! Dry runs of routine operations. Checks which pods restart and in which order, which groups stop accepting writes,
//! and what the operator waits for.

mod mqtt_home;
mod old_versions;
mod relays;
mod rollbacks;
mod safe_defaults;
mod stateless;

use manifest::Validated;
use planner::dry_run::{DryRun, Pause, TimelineEntry, settled, simulate};
use planner::observed::{Observed, OperatorSettings};
use planner::step::Action;
use serde_json::{Value, json};

use crate::versions::{CURRENT, LATER};

fn now() -> k8s_openapi::jiff::Timestamp {
    "2030-01-01T00:00:00Z".parse().unwrap()
}

fn manifest(fields: &[(&str, Value)]) -> Validated {
    let mut document = json!({
        "apiVersion": "gantry.rs/v1", "kind": "RocketMQCluster", "metadata": { "name": "mq" },
        "spec": {
            "version": CURRENT,
            "nameServers": { "replicas": 1 },
            "brokers": { "groups": 2, "replicasPerGroup": 2, "storage": { "size": "10Gi" } },
        },
    });
    for (path, value) in fields {
        *path.split('.').fold(&mut document["spec"], |node, name| &mut node[name]) = value.clone();
    }
    manifest::load(&testkit::light::manifest(&document.to_string()))
        .unwrap_or_else(|problems| panic!("{problems}"))
}

/// Runs a dry run of changing the `after` fields on a converged cluster.
fn change(before: &[(&str, Value)], after: &[(&str, Value)]) -> DryRun {
    let operator = OperatorSettings::default();
    let observed = settled(&manifest(before), &operator, now());
    let all: Vec<_> = before.iter().chain(after).cloned().collect();
    simulate(&manifest(&all), &observed, now())
}

fn restarts(run: &DryRun) -> Vec<&str> {
    let steps = run.timeline.iter().filter_map(|moment| match moment {
        TimelineEntry::Step(step) => Some(&step.action),
        TimelineEntry::Wait(_) => None,
    });
    steps
        .filter_map(|action| match action {
            Action::Evict { pod, .. } | Action::DeletePod { pod, .. } => Some(pod.as_str()),
            _ => None,
        })
        .collect()
}

fn waits(run: &DryRun) -> Vec<&str> {
    let waits = run.timeline.iter().filter_map(|moment| match moment {
        TimelineEntry::Wait(waiting) => Some(waiting.message.as_str()),
        TimelineEntry::Step(_) => None,
    });
    waits.collect()
}

fn pods(observed: &Observed) -> usize {
    observed.pods.iter().filter(|pod| pod.ready).count()
}

fn pause(group: u32, restarts: &[&str]) -> Pause {
    let restarts = restarts.iter().map(|pod| (*pod).to_owned()).collect();
    Pause { group, restarts, others_writable: true, ends: true }
}

/// Asserts that the cluster ends up `Ready` with this number of pods.
fn assert_is_ready(run: &DryRun, total_pods: usize) {
    let conditions = &run.after.cluster.status.conditions;
    let ready = conditions.iter().find(|condition| condition.kind == "Ready").unwrap();
    assert_eq!((ready.status.as_str(), pods(&run.after)), ("True", total_pods), "{ready:?}");
}

#[test]
fn unchanged_manifest_plans_nothing() {
    let run = change(&[], &[("brokers.groups", json!(2))]);
    assert_eq!((run.timeline, run.pauses, run.waiting), (vec![], vec![], vec![]));
}

#[test]
fn upgrade_restarts_slaves_first_while_other_groups_accept_writes() {
    let run = change(&[], &[("version", json!(LATER))]);
    assert_eq!(
        restarts(&run),
        ["mq-namesrv-0", "mq-broker-0-1", "mq-broker-0-0", "mq-broker-1-1", "mq-broker-1-0"]
    );
    let pauses = [pause(0, &["mq-broker-0-0"]), pause(1, &["mq-broker-1-0"])];
    assert_eq!(run.pauses, pauses);
    assert_is_ready(&run, 5);
}

#[test]
fn single_group_stops_accepting_writes_while_its_master_restarts() {
    let run =
        change(&[("brokers.groups", json!(1))], &[("brokers.config", json!({ "maxMessageSize": "8MiB" }))]);
    assert_eq!(restarts(&run), ["mq-broker-0-1", "mq-broker-0-0"]);
    assert_eq!(run.pauses, [Pause { others_writable: false, ..pause(0, &["mq-broker-0-0"]) }]);
    assert_is_ready(&run, 3);
}

#[test]
fn sync_group_pauses_once_for_both_its_slave_and_its_master() {
    let sync = ("brokers.replication.mode", json!("Sync"));
    let pods = |group: u32| [format!("mq-broker-{group}-1"), format!("mq-broker-{group}-0")];
    let run = change(std::slice::from_ref(&sync), &[("version", json!(LATER))]);
    let once = |group| Pause { restarts: pods(group).to_vec(), ..pause(group, &[]) };
    assert_eq!(run.pauses, [once(0), once(1)]);
    assert_is_ready(&run, 5);
    // A single group pauses until both members are ready again.
    let run = change(&[sync.clone(), ("brokers.groups", json!(1))], &[("version", json!(LATER))]);
    assert_eq!(run.pauses, [Pause { others_writable: false, ..once(0) }]);
    assert_is_ready(&run, 3);
    // Slave restarts also pause the group when masters need approval.
    let supervised = ("brokers.rollout.approval", json!("Supervised"));
    let run = change(&[sync.clone(), supervised], &[("version", json!(LATER))]);
    let order = ["mq-broker-0-1", "mq-broker-1-1", "mq-broker-0-0", "mq-broker-1-0"];
    let paused: Vec<&String> = run.pauses.iter().flat_map(|pause| &pause.restarts).collect();
    assert_eq!((paused.len(), paused), (4, order.map(str::to_owned).iter().collect()));
    // With a third member, a slave can restart without a pause.
    let three = ("brokers.replicasPerGroup", json!(3));
    let run = change(&[sync, three], &[("version", json!(LATER))]);
    assert_eq!(run.pauses, [pause(0, &["mq-broker-0-0"]), pause(1, &["mq-broker-1-0"])]);
}

/// A master must not restart before the previous group is writable again.
#[test]
fn approved_masters_restart_one_at_a_time() {
    let supervised = ("brokers.rollout.approval", json!("Supervised"));
    let run = change(&[supervised], &[("version", json!(LATER))]);
    assert_eq!(
        restarts(&run),
        ["mq-namesrv-0", "mq-broker-0-1", "mq-broker-1-1", "mq-broker-0-0", "mq-broker-1-0"]
    );
    assert_eq!(run.pauses, [pause(0, &["mq-broker-0-0"]), pause(1, &["mq-broker-1-0"])]);
    assert!(waits(&run).iter().any(|text| text.contains("gantry.rs/approve=")));
    assert_is_ready(&run, 5);
}

#[test]
fn live_settings_restart_nothing() {
    for field in [("brokers.replication.mode", json!("Sync")), ("brokers.flush.mode", json!("Sync"))] {
        let run = change(&[], &[field]);
        let pushed = run.timeline.iter().filter(
            |moment| matches!(moment, TimelineEntry::Step(step) if matches!(step.action, Action::PushConfig { .. })),
        );
        assert_eq!((pushed.count(), restarts(&run).len(), run.pauses.len()), (4, 0, 0));
        assert_is_ready(&run, 5);
    }
}

#[test]
fn new_groups_get_topics_and_removed_groups_are_drained() {
    let more = change(&[], &[("brokers.groups", json!(3))]);
    let copies = more.timeline.iter().filter(
        |moment| matches!(moment, TimelineEntry::Step(step) if matches!(step.action, Action::CopyMetadata { to: 2, .. })),
    );
    assert_eq!((copies.count(), more.pauses.len()), (1, 0));
    assert_is_ready(&more, 7);
    let fewer = change(&[("brokers.groups", json!(3))], &[("brokers.groups", json!(2))]);
    let drained = fewer
        .timeline
        .iter()
        .any(|moment| matches!(moment, TimelineEntry::Step(step) if step.event == Some("DrainCompleted")));
    assert!(drained && fewer.pauses.is_empty());
    assert_is_ready(&fewer, 5);
}

#[test]
fn required_manual_actions_are_reported_at_the_end() {
    let rejected =
        change(&[("brokers.scaleIn", json!({ "policy": "Refuse" }))], &[("brokers.groups", json!(1))]);
    assert_eq!(
        rejected.waiting.iter().map(|waiting| waiting.reason.as_str()).collect::<Vec<_>>(),
        ["Refused"]
    );
    let last = change(&[], &[("brokers.groups", json!(0))]);
    assert_eq!(
        last.waiting.iter().map(|waiting| waiting.reason.as_str()).collect::<Vec<_>>(),
        ["LastWritableGroup"]
    );
}

#[test]
fn rollout_waits_for_the_maintenance_window() {
    let window = json!([{ "schedule": "0 3 * * 6", "duration": "1h" }]);
    let run = change(&[("brokers.rollout.window", window)], &[("version", json!(LATER))]);
    assert_eq!(
        waits(&run)[0],
        "no window of spec.brokers.rollout.window is open; the next opens at 2030-01-05T03:00:00Z"
    );
    assert_is_ready(&run, 5);
}

#[test]
fn stopped_cluster_accepts_no_writes() {
    let run = change(&[], &[("stopped", json!(true))]);
    let permanent = |group| Pause { others_writable: false, ends: false, ..pause(group, &[]) };
    assert_eq!(run.pauses, [permanent(0), permanent(1)]);
    assert_eq!(pods(&run.after), 0);
    let conditions = &run.after.cluster.status.conditions;
    let progressing = conditions.iter().find(|condition| condition.kind == "Progressing").unwrap();
    assert_eq!((progressing.status.as_str(), progressing.reason.as_str()), ("False", "Idle"));
}

/// A pod that cannot start blocks the rolling restart indefinitely. The dry run ends at its iteration limit.
#[test]
fn pod_that_is_not_ready_at_the_start_stays_so() {
    let mut observed = settled(&manifest(&[]), &OperatorSettings::default(), now());
    let slave = observed.pods.iter_mut().find(|pod| pod.name == "mq-broker-0-1").unwrap();
    (slave.ready, slave.ready_since) = (false, Some("2029-12-31T23:00:00Z".parse().unwrap()));
    let changed = manifest(&[("version", json!(LATER))]);
    let run = simulate(&changed, &observed, now());
    // A pod need not be ready for its own restart.
    assert_eq!(restarts(&run)[1], "mq-broker-0-1");
    let master = observed.pods.iter_mut().find(|pod| pod.name == "mq-broker-0-0").unwrap();
    (master.ready, master.ready_since) = (false, Some("2029-12-31T23:00:00Z".parse().unwrap()));
    let run = simulate(&changed, &observed, now());
    assert!(run.waiting.iter().any(|waiting| waiting.message == "replica 0 of broker group 0 is not ready"));
}

/// A dry run from outside the Kubernetes cluster cannot query the brokers.
#[test]
fn unreachable_members_are_assumed_to_have_their_configured_settings() {
    let mut observed = settled(&manifest(&[]), &OperatorSettings::default(), now());
    observed.members.clear();
    let same = simulate(&manifest(&[]), &observed, now());
    assert_eq!(same.timeline, vec![]);
    let changed = simulate(&manifest(&[("version", json!(LATER))]), &observed, now());
    assert_eq!(restarts(&changed).len(), 5);
    assert_is_ready(&changed, 5);
}

/// Otherwise, addresses that depend on the node would change.
#[test]
fn restarted_pod_returns_to_its_node() {
    let mut observed = settled(&manifest(&[]), &OperatorSettings::default(), now());
    for pod in &mut observed.pods {
        pod.node = Some(format!("node-of-{}", pod.name));
    }
    let run = simulate(&manifest(&[("version", json!(LATER))]), &observed, now());
    assert_eq!(restarts(&run).len(), 5);
    assert!(run.after.pods.iter().all(|pod| pod.node == Some(format!("node-of-{}", pod.name))));
}
