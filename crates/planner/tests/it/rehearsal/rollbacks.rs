//! Tests the changes of version that the planner allows. Every supported version has all features of a store, so
//! `manifest::versions` tests a rollback to one that lacks a feature.

use manifest::features::{ALL, Feature, SMALL_SEGMENTS};
use planner::dry_run::report::Report;
use planner::dry_run::{settled, simulate};
use planner::observed::{Observation, OperatorSettings};
use serde_json::json;

use super::{manifest, now, restarts};

/// Changes the version of a cluster in which the last broker uses these features. Returns the reasons for a rejection, and
/// the number of restarts.
fn change_version(from: &str, to: &str, features: &[Feature]) -> (Vec<String>, usize) {
    let at = |version| {
        manifest(&[
            ("version", json!(version)),
            ("brokers.replication.mode", json!("Async")),
            ("acl.enabled", json!(false)),
        ])
    };
    let mut observed = settled(&at(from), &OperatorSettings::default(), now());
    let Some(Observation::Known(broker)) = observed.members.get_mut("mq-broker-1-1") else {
        panic!("the broker does not respond")
    };
    broker.features = Vec::from_iter(features.iter().map(|feature| feature.name.to_owned()));

    let run = simulate(&at(to), &observed, now());
    (Report::of(&observed, &run, Vec::new(), Vec::new()).refused, restarts(&run).len())
}

#[test]
fn the_last_version_before_1_and_1_are_neighbours() {
    let older = Vec::from_iter(ALL.into_iter().filter(|feature| *feature != SMALL_SEGMENTS));
    assert_eq!(change_version("0.3.0", "1.0.0", &older), (Vec::new(), 5));
    assert_eq!(change_version("1.0.0", "0.3.0", &older), (Vec::new(), 5));
}

#[test]
fn a_cluster_that_names_no_version_needs_room_for_the_segments_of_the_one_it_runs() {
    let small = ("brokers.storage", json!({ "type": "EmptyDir", "size": "1Gi" }));
    let large = ("brokers.storage", json!({ "type": "EmptyDir", "size": "4Gi" }));
    let light = [
        ("brokers.replication.mode", json!("Async")),
        ("brokers.flush.mode", json!("Async")),
        ("version", json!(null)),
    ];
    let old = manifest(&[("version", json!("0.3.0")), large]);
    let observed = settled(&old, &OperatorSettings::default(), now());

    let edited = manifest(&[&light[..], &[small]].concat());

    let refused = edited.for_existing(&planner::existing(&observed)).unwrap_err().to_string();
    assert!(refused.contains("must be at least 4Gi"), "{refused}");
}

#[test]
fn a_store_that_has_chosen_small_segments_cannot_go_back() {
    let (refused, restarts) = change_version("1.0.0", "0.3.0", &[SMALL_SEGMENTS]);
    assert!(
        refused[0].contains("the brokers use the feature small-segments") && restarts == 0,
        "{refused:?}"
    );
}
