//! Scenarios for the condition `ZoneRedundant`.

use super::*;

/// Returns a cluster on nodes in the zones `a`, `b` and `c`. Each letter places one broker or controller.
fn placed(brokers: &str, controllers: &str) -> Scenario {
    let mut scenario = Scenario::settled();
    let node = |zone: &str| {
        (zone.to_owned(), ObservedNode { zone: Some(zone.to_owned()), ..ObservedNode::default() })
    };
    scenario.observed.nodes = Observation::Known(["a", "b", "c"].map(node).into());

    for (set, zones) in [("mq-broker-0", brokers), ("mq-controller", controllers)] {
        for (ordinal, zone) in zones.chars().enumerate() {
            scenario.pod(&format!("{set}-{ordinal}")).node = Some(zone.to_string());
        }
    }
    scenario
}

fn reported(scenario: &Scenario) -> Option<String> {
    let condition = scenario.plan().status.conditions.into_iter().find(|it| it.kind == "ZoneRedundant")?;
    Some(format!("{} {}: {}", condition.status, condition.reason, condition.message))
}

#[test]
fn shared_zone_is_reported_and_the_cluster_stays_ready() {
    let cases = [
        (
            "abc",
            "cab",
            "True SpreadOverZones: no zone has most replicas of a broker group, or most controllers",
        ),
        (
            "aba",
            "abc",
            "False SharedZone: mq-broker-0-0, mq-broker-0-2 share zone a; set spec.brokers.scheduling.zoneSpread to \
             Required, and move one of them",
        ),
        (
            "abc",
            "abb",
            "False SharedZone: mq-controller-1, mq-controller-2 share zone b; set \
             spec.controllers.scheduling.zoneSpread to Required, and move one of them",
        ),
    ];
    for (brokers, controllers, expected) in cases {
        let scenario = placed(brokers, controllers);
        assert_eq!(reported(&scenario).as_deref(), Some(expected));
        assert_eq!(scenario.reason("Ready"), "AllInSync");
        assert_eq!(scenario.explain().findings, []);
    }
}

#[test]
fn message_names_a_single_zone_that_was_chosen_or_is_the_only_one() {
    let mut pinned = placed("aaa", "abc");
    pinned.spec["brokers"]["scheduling"] = json!({ "zones": ["a"], "zoneSpread": "Disabled" });
    assert!(reported(&pinned).unwrap().ends_with("spec.brokers.scheduling.zones confines them"));

    let mut single = placed("aaa", "aaa");
    known(Some(&mut single.observed.nodes)).retain(|name, _| name == "a");
    assert!(reported(&single).unwrap().ends_with("Kubernetes has no node in another zone"));
}

#[test]
fn condition_is_absent_without_zones_and_unknown_without_permission() {
    let mut scenario = Scenario::settled();
    assert_eq!(reported(&scenario), None);

    scenario.observed.nodes = Observation::Unknown;
    assert!(reported(&scenario).unwrap().starts_with("Unknown ZonesUnknown"));
    assert_eq!(scenario.reason("Ready"), "AllInSync");

    scenario.observed.is_local = true;
    assert_eq!(reported(&scenario), None);
}

#[test]
fn condition_does_not_change_while_a_pod_has_no_node() {
    for brokers in ["abc", "aab"] {
        let mut scenario = placed(brokers, "abc");
        let before = reported(&scenario);
        scenario.observed.cluster.status = scenario.plan().status;
        scenario.pod("mq-broker-0-1").node = None;
        assert_eq!(reported(&scenario), before);
    }
}

#[test]
fn min_zones_needs_a_required_spread() {
    let mut spec = Scenario::settled().spec;
    spec["brokers"]["scheduling"] = json!({ "minZones": 3 });
    let problems = manifest::read(&json!({ "metadata": { "name": "mq" }, "spec": spec })).unwrap_err();
    let expected = "spec.brokers.scheduling.minZones: 3: needs spec.brokers.scheduling.zoneSpread Required, which is Preferred";
    assert_eq!(Vec::from_iter(problems.0.iter().map(ToString::to_string)), [expected]);
}
