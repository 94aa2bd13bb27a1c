//! Tests that a cluster switches to and from the listener type `NodeLocal` without restarting a broker, and never
//! sends clients to a relay that is not there.

use k8s_openapi::jiff::SignedDuration;
use planner::dry_run::{DryRun, TimelineEntry, settled, simulate};
use planner::object::{Kind, ObjectRef};
use planner::observed::{Observation, Observed, ObservedNode, ObservedPod, OperatorSettings};
use planner::plan;
use planner::step::Action;
use serde_json::{Value, json};

use super::{assert_is_ready, change, manifest, now, restarts};

fn listener(kind: &str) -> (&'static str, Value) {
    ("listeners", json!([{ "name": "internal", "type": kind, "port": 10911 }]))
}

fn running(kind: &str) -> Observed {
    settled(&manifest(&[listener(kind)]), &OperatorSettings::default(), now())
}

/// Describes what a Service selects: the component or the pod, the target port, and the traffic policy.
fn path(service: &Value) -> String {
    let spec = &service["spec"];
    let selector = &spec["selector"];
    let selected =
        selector.get("gantry.rs/component").unwrap_or(&selector["statefulset.kubernetes.io/pod-name"]);
    let policy = spec["internalTrafficPolicy"].as_str().unwrap_or("Cluster");
    format!("{}:{} {policy}", selected.as_str().unwrap(), spec["ports"][0]["targetPort"])
}

/// Returns the writes of one Service, and the creation and deletion of the DaemonSet.
fn writes(run: &DryRun, service: &str) -> Vec<String> {
    let actions = run.timeline.iter().filter_map(|entry| match entry {
        TimelineEntry::Step(step) => Some(&step.action),
        TimelineEntry::Wait(_) => None,
    });
    let describe = |action: &Action| match action {
        Action::Create(object) | Action::Apply { object, .. }
            if object.reference == ObjectRef::new(Kind::Service, service) =>
        {
            Some(path(&object.json))
        }
        Action::Create(object) if object.reference.kind == Kind::DaemonSet => {
            Some("create relays".to_owned())
        }
        Action::Apply { object, .. } if object.reference.kind == Kind::DaemonSet => {
            Some("update relays".to_owned())
        }
        Action::Delete { object, .. } if object.kind == Kind::DaemonSet => Some("delete relays".to_owned()),
        _ => None,
    };
    actions.filter_map(describe).collect()
}

fn relay(observed: &mut Observed) -> &mut ObservedPod {
    observed.pods.iter_mut().find(|pod| pod.name == "mq-relay-0").unwrap()
}

/// Returns a cluster with a ready relay on `node1`, and one on `node2` that has not been ready for two minutes.
fn with_failing_relay(mut observed: Observed, is_node_lost: bool) -> Observed {
    relay(&mut observed).node = Some("node1".to_owned());
    let failing = ObservedPod {
        name: "mq-relay-x".to_owned(),
        node: Some("node2".to_owned()),
        ready: false,
        ready_since: Some(now() - SignedDuration::from_mins(2)),
        failure_reason: Some("ImagePullBackOff".to_owned()),
        ..relay(&mut observed).clone()
    };
    observed.pods.push(failing);

    let node =
        |name: &str, not_ready| (name.to_owned(), ObservedNode { not_ready, ..ObservedNode::default() });
    observed.nodes = Observation::Known([node("node1", false), node("node2", is_node_lost)].into());
    observed
}

#[test]
fn switch_passes_through_any_relay_and_keeps_addresses_and_brokers() {
    let there = change(&[], &[listener("NodeLocal")]);
    assert_eq!(
        writes(&there, "mq-broker-1-1"),
        ["create relays", "relay:20012 Cluster", "relay:20012 Local"]
    );
    assert_eq!(restarts(&there), [""; 0]);
    assert_is_ready(&there, 6);

    let later = now() + SignedDuration::from_hours(1);
    let back = simulate(&manifest(&[]), &there.after, later);
    assert_eq!(
        writes(&back, "mq-broker-1-1"),
        ["relay:20012 Cluster", "mq-broker-1-1:10911 Cluster", "delete relays"]
    );
    assert_eq!(restarts(&back), [""; 0]);
    assert_is_ready(&back, 5);

    let service = ObjectRef::new(Kind::Service, "mq-broker-1-1");
    let uids = [&running("PodService"), &there.after, &back.after]
        .map(|observed| observed.objects[&service].uid.clone());
    assert_eq!(uids, [uids[0].as_str(); 3]);
}

#[test]
fn brokers_end_the_connections_from_before_the_switch() {
    let after = change(&[], &[listener("NodeLocal")]).after;

    let since =
        &after.objects[&ObjectRef::new(Kind::Service, "mq-broker-0-1")].json["metadata"]["annotations"];
    let since: k8s_openapi::jiff::Timestamp =
        since["gantry.rs/relayed-since"].as_str().unwrap().parse().unwrap();
    let live = &after.objects[&ObjectRef::new(Kind::ConfigMap, "mq-broker-0-live")].json["data"];
    for file in live.as_object().unwrap().values() {
        let expected = format!("relayedSince={}", since.as_second());
        assert!(file.as_str().unwrap().lines().any(|line| line == expected), "{file}");
    }
}

#[test]
fn scale_out_restarts_no_relay_and_uses_them_from_the_start() {
    let run = change(
        &[listener("NodeLocal")],
        &[("brokers.groups", json!(3)), ("brokers.replicasPerGroup", json!(3))],
    );

    assert_eq!(writes(&run, "mq-broker-2-2"), ["relay:20024 Local"]);
    assert_is_ready(&run, 11);
}

#[test]
fn required_tls_selects_the_port_that_leads_to_the_secure_port() {
    let listeners =
        json!([{ "name": "internal", "type": "NodeLocal", "port": 10911, "tls": { "mode": "Required" } }]);
    let fields = [("tls", json!({})), ("listeners", listeners)];
    let observed = settled(&manifest(&fields), &OperatorSettings::default(), now());

    assert_eq!(
        path(&observed.objects[&ObjectRef::new(Kind::Service, "mq-broker-1-0")].json),
        "relay:20011 Local"
    );
}

#[test]
fn stopped_cluster_runs_no_relay() {
    assert_eq!(change(&[listener("NodeLocal")], &[("stopped", json!(true))]).after.pods, []);
}

#[test]
fn switch_waits_for_the_relay_of_a_running_node_but_not_of_a_lost_one() {
    let relayed = running("NodeLocal");
    let mut direct = running("PodService");
    let set = ObjectRef::new(Kind::DaemonSet, "mq-relay");
    direct.objects.insert(set.clone(), relayed.objects[&set].clone());
    direct.pods.push(relay(&mut relayed.clone()).clone());

    for (is_node_lost, expected) in [(false, 0), (true, 4)] {
        let observed = with_failing_relay(direct.clone(), is_node_lost);
        let steps = plan(&manifest(&[listener("NodeLocal")]), &observed, now()).steps;
        let switches = steps.iter().filter(|step| {
            matches!(&step.action, Action::Apply { object, .. }
                if object.json["spec"]["selector"]["gantry.rs/component"] == "relay")
        });
        assert_eq!(switches.count(), expected, "node lost: {is_node_lost}");
    }
}

#[test]
fn node_without_a_relay_is_reported_and_other_nodes_keep_theirs() {
    let expected = "relay mq-relay-x on node node2 is not ready: ImagePullBackOff";
    for (is_node_lost, reason, nodes) in
        [(false, "NodeWithoutRelay", vec!["node2"]), (true, "AsExpected", vec![])]
    {
        let observed = with_failing_relay(running("NodeLocal"), is_node_lost);
        let plan = plan(&manifest(&[listener("NodeLocal")]), &observed, now());

        let degraded = plan.status.conditions.iter().find(|condition| condition.kind == "Degraded").unwrap();
        assert_eq!((degraded.reason.as_str(), degraded.message == expected), (reason, !is_node_lost));
        assert_eq!(plan.status.relay.unwrap().nodes_without_relay, nodes);
        assert_eq!(plan.steps, []);
    }
}
