//! Randomized fault test. A cluster migrates to mode `Controller` and is edited at random, while members and
//! controllers fail to respond, pods are killed and the operator crashes after any write. Safety is checked at every
//! step. After the faults stop, the cluster must become ready.

use serde_json::{Value, json};

use super::*;
use crate::labels::CONTROLLER_MODE;
use crate::observed::ObservedPod;
use crate::plan;
use crate::step::ControllerCommand;

/// Each seed takes about a second. Try more after changing the planner.
const SEEDS: u64 = 2;
const RECONCILES: usize = 120;
const MINOR_VERSION: &str = concat!(env!("CARGO_PKG_VERSION_MAJOR"), ".", env!("CARGO_PKG_VERSION_MINOR"));

#[test]
fn modes_never_mix_and_members_restart_one_at_a_time_under_faults() {
    (1..=SEEDS).for_each(run);
}

fn run(seed: u64) {
    let mut state = seed;
    let mut below = |bound: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(state >> 33).unwrap() % bound
    };
    let read = |spec: &Value| manifest::read(&json!({ "metadata": { "name": "mq" }, "spec": spec })).unwrap();
    let brokers = json!({ "groups": 1 + seed % 2, "storage": { "size": "1Gi" } });
    let mut spec = json!({ "version": manifest::versions::CURRENT, "nameServers": { "replicas": 1 }, "brokers": brokers });
    testkit::light::complete(&mut spec);
    let now: Timestamp = "2030-01-01T00:00:00Z".parse().unwrap();
    let observed = settled(&read(&spec), &OperatorSettings::default(), now);
    spec["brokers"]["replication"]["mode"] = json!("Controller");
    let mut manifest = read(&spec);
    let mut simulator = Simulator::new(&manifest, observed, now);
    for _ in 0..RECONCILES {
        if below(15) == 0 {
            match below(5) {
                0 => spec["brokers"]["replicasPerGroup"] = json!(1 + below(3)),
                1 => spec["controllers"]["replicas"] = json!(1 + 2 * below(3)),
                2 => spec["stopped"] = json!(spec["stopped"] != true),
                3 => spec["brokers"]["groups"] = json!(1 + below(2)),
                _ => spec["version"] = json!(format!("{MINOR_VERSION}.{}", below(9))),
            }
            manifest = read(&spec);
        }
        simulator.kubernetes.pods.values_mut().for_each(|pod| pod.terminating |= below(100) == 0);
        simulator.advance(4 * RECONCILE_INTERVAL);
        simulator.tick();
        let mut observed = simulator.observed();
        observed.controllers.retain(|_, _| below(12) > 0);
        observed.members.retain(|_, _| below(20) > 0);
        let plan = plan(&manifest, &observed, simulator.now);
        let crash_after = (below(5) == 0).then(|| below(plan.steps.len() + 1));
        for step in plan.steps.iter().take(crash_after.unwrap_or(usize::MAX)) {
            assert_eq!(
                violated_invariant(&simulator.observed(), &step.action),
                None,
                "seed {seed}: {}",
                step.reason
            );
            simulator.execute(step);
        }
        if crash_after.is_none() {
            simulator.kubernetes.cluster.status = plan.status;
        }
    }
    spec["stopped"] = json!(false);
    simulator.tick();
    let conditions =
        simulate(&read(&spec), &simulator.observed(), simulator.now).after.cluster.status.conditions;
    assert!(
        conditions.iter().any(|condition| condition.reason == "AllInSync"),
        "seed {seed}: {spec} {conditions:?}"
    );
}

/// Returns the safety rule that an action violates. Uses the actual state, not the incomplete one that the planner saw.
fn violated_invariant(actual: &Observed, action: &Action) -> Option<&'static str> {
    let is_controller_mode = |pod: &ObservedPod| pod.annotations.contains_key(CONTROLLER_MODE);
    let set_of = |pod: &str| pod.rsplit_once('-').unwrap().0.to_owned();
    let pods_of = |set: String| actual.pods.iter().filter(move |pod| set_of(&pod.name) == set);
    let mut controllers = actual.controllers.values().filter_map(Observation::known);
    match action {
        Action::Apply { object, .. } if object.json["spec"]["template"].is_object() => {
            let controlled =
                object.json["spec"]["template"]["metadata"]["annotations"].get(CONTROLLER_MODE).is_some();
            pods_of(object.reference.name.clone())
                .any(|pod| is_controller_mode(pod) != controlled)
                .then_some("two modes in one group")
        }
        Action::Evict { pod, .. } => {
            let others: Vec<&ObservedPod> = pods_of(set_of(pod)).filter(|other| other.name != *pod).collect();
            let is_elected = others.iter().any(|other| is_controller_mode(other));
            if others.iter().any(|other| !other.ready) {
                return Some("another member is unavailable");
            }
            (is_elected && actual.members.get(pod)?.known()?.master)
                .then_some("the master was not switched over")
        }
        Action::Command { command: ControllerCommand::Initialize { .. }, .. } => {
            controllers.any(|controller| controller.identity.is_some()).then_some("a second Raft group")
        }
        Action::Command { command: ControllerCommand::Forget { group, member, .. }, .. } => {
            actual.pods.iter().any(|pod| pod.name == format!("{group}-{member}")).then_some("it still runs")
        }
        _ => None,
    }
}
