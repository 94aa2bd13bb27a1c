//! Tests that the operator neither changes nor creates a cluster of a version that is older than it supports.

use planner::dry_run::settled;
use planner::labels::VERSION;
use planner::object::Kind;
use planner::observed::{Observed, OperatorSettings};
use planner::plan;
use planner::step::Plan;
use serde_json::{Value, json};

use super::now;

const OLD: &str = "0.2.9";
const RUNS_OLD: &str = "the cluster runs version 0.2.9, and this operator supports 0.3.0 and later; upgrade the running \
                        cluster to 0.3.0 one minor version at a time, each with that version's operator, wait until \
                        status.version shows it, and then upgrade the operator";
const ASKS_FOR_OLD: &str =
    "spec.version: \"0.2.9\": the operator supports 0.3.0 and later; set it to 0.3.0 or later";

/// Returns a manifest of the oldest supported version, unless the fields name another.
fn manifest(fields: &[(&str, Value)]) -> manifest::Validated {
    super::manifest(&[&[("version", json!("0.3.0"))], fields].concat())
}

/// Returns a cluster that has lost its Services, so that any reconcile has steps.
fn damaged() -> Observed {
    let mut observed = settled(&manifest(&[]), &OperatorSettings::default(), now());
    observed.objects.retain(|reference, _| reference.kind != Kind::Service);
    assert_ne!(plan(&manifest(&[]), &observed, now()).steps, []);
    observed
}

fn with_versions(labelled: &str, recorded: Option<&str>) -> Observed {
    let mut observed = damaged();
    observed.cluster.status.version = recorded.map(str::to_owned);
    for object in observed.objects.values_mut() {
        object.json["metadata"]["labels"][VERSION] = json!(labelled);
    }
    observed
}

#[track_caller]
fn assert_rejected(plan: &Plan, message: &str) {
    let accepted = plan.status.conditions.iter().find(|condition| condition.kind == "SpecAccepted").unwrap();
    assert_eq!((&*accepted.reason, &*accepted.message), ("UnsupportedVersionJump", message));
    assert_eq!((plan.rejected, plan.steps.as_slice()), (true, [].as_slice()));
}

#[test]
fn an_old_cluster_is_left_untouched_whatever_its_manifest_asks_for() {
    let observed = with_versions(OLD, Some(OLD));
    for field in [
        ("version", json!(OLD)),
        ("version", json!("0.3.0")),
        ("stopped", json!(true)),
        ("paused", json!(true)),
    ] {
        let plan = plan(&manifest(&[field]), &observed, now());

        assert_rejected(&plan, RUNS_OLD);
        assert_eq!(plan.status.version.as_deref(), Some(OLD));
    }
}

#[test]
fn the_labels_or_the_status_alone_show_an_old_cluster() {
    let unfinished_rollback = with_versions(OLD, Some("0.3.0"));
    let lost_status = with_versions(OLD, None);
    let unfinished_upgrade = with_versions("0.3.0", Some(OLD));

    for observed in [unfinished_rollback, lost_status, unfinished_upgrade] {
        assert_rejected(&plan(&manifest(&[]), &observed, now()), RUNS_OLD);
    }
}

/// A pod template can set the label, and an evicted pod keeps the one that it had before an upgrade.
#[test]
fn old_labels_on_pods_do_not_hold_a_current_cluster() {
    let mut observed = damaged();
    for pod in &mut observed.pods {
        pod.labels.insert(VERSION.to_owned(), OLD.to_owned());
    }

    assert!(!plan(&manifest(&[]), &observed, now()).rejected);
}

#[test]
fn an_old_version_is_rejected_for_a_rollback_and_for_a_new_cluster() {
    let old = manifest(&[("version", json!(OLD))]);

    for observed in [damaged(), Observed::default()] {
        assert_rejected(&plan(&old, &observed, now()), ASKS_FOR_OLD);
    }

    // Without a cluster to ask, `gantry plan` compares two files.
    assert_eq!(manifest::check_change(&manifest(&[]), &old).unwrap_err().to_string(), ASKS_FOR_OLD);
}

#[test]
fn an_old_cluster_can_be_deleted() {
    let mut old = with_versions(OLD, Some(OLD));
    let mut current = damaged();
    old.cluster.deleting = true;
    current.cluster.deleting = true;

    let steps = plan(&manifest(&[]), &old, now()).steps;

    assert_ne!(steps, []);
    assert_eq!(steps, plan(&manifest(&[]), &current, now()).steps);
}
