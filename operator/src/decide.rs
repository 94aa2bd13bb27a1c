//! Selects the manifest to plan with: the current one, or the last accepted one while the current one is rejected.

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::ClusterStatus;
use planner::observed::Observed;
use planner::step::{Plan, WaitReason, Waiting};
use serde_json::{Value, json};

/// Conditions that always describe the current manifest, even when planning uses the last accepted one.
const CURRENT_SPEC_CONDITIONS: [&str; 2] = ["SpecAccepted", "Ready"];

/// A plan, and which manifest it is based on.
pub struct Decision {
    pub plan: Plan,
    /// Whether the plan is based on the current manifest, which then becomes the last accepted one.
    pub accepted: bool,
}

/// Plans for the `RocketMQCluster` object `cluster`, falling back to the last accepted spec if its own spec is
/// rejected.
pub fn decide(
    cluster: &Value,
    last_accepted: Option<&Value>,
    observed: &Observed,
    now: Timestamp,
) -> Decision {
    let is_finalizing = observed.cluster.deleting && !is_protected(cluster);
    let dropped = manifest::dropped_keys(cluster);
    let is_complete = dropped.0.is_empty();
    let existing = planner::existing(observed);
    let read = manifest::read_existing(cluster, &existing);
    let read = match read.and_then(|read| if is_complete { Ok(read) } else { Err(dropped) }) {
        // An invalid spec must not block deletion, so parse only the fields that deletion needs.
        Err(_) if is_finalizing => manifest::read_for_deletion(cluster),
        read => read,
    };

    // The API server compares an edit with the previous manifest, but not a new object with its predecessor's.
    let running = || {
        let accepted = json!({ "metadata": cluster["metadata"], "spec": last_accepted? });
        manifest::read_existing(&accepted, &existing).ok()
    };
    let inherited = (observed.inherits_manifest && !is_finalizing).then(running).flatten();
    let read = read.and_then(|read| {
        inherited.map_or(Ok(()), |before| manifest::check_edit(&before, &read)).map(|()| read)
    });

    let is_edited = !is_finalizing && last_accepted != Some(&cluster["spec"]);
    let before = is_edited.then(running).flatten();
    let read = read.and_then(|read| {
        before.map_or(Ok(()), |before| manifest::check_omissions(&before, &read)).map(|()| read)
    });

    let read = read.and_then(|read| {
        if is_finalizing || read.low_memory_limits().0.is_empty() {
            return Ok(read);
        }
        manifest::check_memory_limits(running().as_ref(), &read).map(|()| read)
    });

    let rejected = match read {
        Ok(validated) => {
            let plan = planner::plan(&validated, observed, now);
            if !plan.rejected {
                return Decision { plan, accepted: true };
            }
            plan
        }
        Err(problems) => Plan {
            status: planner::rejected_status(&problems, observed, now),
            steps: planner::open_closed_services(observed),
            ..Plan::default()
        },
    };

    // Do not fall back if the rejected spec pauses the cluster, or if the cluster is being deleted.
    let is_paused = cluster["spec"]["paused"] == true;
    // If a key was dropped, the stored spec can equal the accepted one. The cluster must still be reconciled with it.
    let last_accepted = last_accepted.filter(|last_accepted| {
        !is_paused && !is_finalizing && (**last_accepted != cluster["spec"] || !is_complete)
    });
    let last_accepted = last_accepted.map(|spec| {
        let mut last_accepted = json!({ "metadata": cluster["metadata"], "spec": spec });
        // Deletion protection applies even if it is set in a rejected spec.
        if observed.cluster.deleting {
            last_accepted["spec"]["deletion"] = cluster["spec"]["deletion"].clone();
        }
        last_accepted
    });
    let plan = last_accepted.and_then(|last_accepted| {
        let plan = planner::plan(&manifest::read_existing(&last_accepted, &existing).ok()?, observed, now);
        (!plan.rejected).then_some(plan)
    });

    let ignored = spec_ignored_event(&rejected.status);
    let mut plan = match plan {
        Some(plan) => Plan { status: with_conditions_of(&rejected.status, plan.status), ..plan },
        None => rejected,
    };
    plan.waiting.push(ignored);
    Decision { plan, accepted: false }
}

/// Builds the `SpecIgnored` event. An administrator must fix the manifest and may not check the conditions.
fn spec_ignored_event(rejected: &ClusterStatus) -> Waiting {
    let reported = rejected.conditions.iter().find(|reported| reported.kind == "SpecAccepted");
    let why = reported.map_or("", |reported| reported.message.as_str());
    let message = format!("the manifest is not applied, and the running cluster is left unchanged: {why}");
    Waiting::blocked(WaitReason::SpecIgnored, message)
}

fn is_protected(cluster: &Value) -> bool {
    manifest::read_for_deletion(cluster).is_ok_and(|read| read.cluster().spec.deletion.protection)
}

fn with_conditions_of(rejected: &ClusterStatus, mut status: ClusterStatus) -> ClusterStatus {
    for condition in &mut status.conditions {
        let is_replacement = |reported: &&manifest::cluster::status::Condition| {
            reported.kind == condition.kind && CURRENT_SPEC_CONDITIONS.contains(&reported.kind.as_str())
        };
        if let Some(reported) = rejected.conditions.iter().find(is_replacement) {
            *condition = reported.clone();
        }
    }

    // The current generation has been processed, although the remaining work comes from the last accepted spec.
    status.observed_generation = rejected.observed_generation;
    status
}

#[cfg(test)]
mod tests {
    use planner::observed::ObservedCluster;
    use planner::step::Action;

    use super::*;

    fn cluster(spec: Value) -> Value {
        manifest::crd::with_defaults(&json!({
            "metadata": { "name": "c", "namespace": "ns", "uid": "u" },
            "spec": spec,
        }))
    }

    fn valid_spec() -> Value {
        json!({ "version": "0.3.0", "brokers": { "groups": 1, "replicasPerGroup": 1, "storage": { "size": "1Gi" } } })
    }

    /// A cluster that has run version 0.3.0 and whose child resources are missing.
    fn observed() -> Observed {
        let status = json!({
            "version": "0.3.0",
            "conditions": [{ "type": "Ready", "status": "True", "reason": "AllInSync", "message": "",
                             "lastTransitionTime": "2029-01-01T00:00:00Z" }],
            "brokers": { "nextGroupIndex": 1, "groupStatuses": [{ "index": 0, "name": "c-broker-0", "state": "Active" }] },
        });
        Observed {
            cluster: ObservedCluster {
                name: "c".to_owned(),
                namespace: "ns".to_owned(),
                uid: "u".to_owned(),
                generation: 7,
                finalizers: [planner::labels::FINALIZER.to_owned()].into(),
                status: serde_json::from_value(status).unwrap(),
                ..ObservedCluster::default()
            },
            ..Observed::default()
        }
    }

    fn reported(plan: &Plan, kind: &str) -> (String, String) {
        let condition = plan.status.conditions.iter().find(|reported| reported.kind == kind).unwrap();
        (condition.status.clone(), condition.reason.clone())
    }

    fn creates_children(plan: &Plan) -> bool {
        plan.steps.iter().any(|step| matches!(step.action, Action::Create(_)))
    }

    #[test]
    fn a_key_that_kubectl_dropped_is_rejected_and_the_cluster_is_still_reconciled() {
        let mut stored = cluster(valid_spec());
        let mut applied = stored.clone();
        applied["spec"]["brokers"]["flush"]["mode:Sync"] = Value::Null;
        stored["metadata"]["annotations"] = json!({ manifest::LAST_APPLIED: applied.to_string() });
        let Decision { plan, accepted } =
            decide(&stored, Some(&stored["spec"]), &observed(), Timestamp::UNIX_EPOCH);
        assert_eq!(reported(&plan, "SpecAccepted"), ("False".to_owned(), "InvalidSpec".to_owned()));
        assert_eq!((accepted, creates_children(&plan)), (false, true));
    }

    #[test]
    fn a_low_memory_limit_is_accepted_only_if_the_cluster_already_runs_with_it() {
        let mut spec = valid_spec();
        spec["brokers"]["resources"] = json!({ "limits": { "memory": "128Mi" } });
        let low = cluster(spec);
        let ample = cluster(valid_spec());

        for (running, expected) in [(Some(&low["spec"]), true), (Some(&ample["spec"]), false), (None, false)]
        {
            let Decision { plan, accepted } = decide(&low, running, &observed(), Timestamp::UNIX_EPOCH);
            let condition = plan.status.conditions.iter().find(|condition| condition.kind == "SpecAccepted");

            assert_eq!(accepted, expected);
            assert!(condition.unwrap().message.contains("must be at least 256Mi"), "{condition:?}");
        }
    }

    #[test]
    fn last_accepted_spec_is_reconciled_while_an_edit_is_rejected() {
        let now = "2030-01-01T00:00:00Z".parse().unwrap();
        let last_accepted = cluster(valid_spec())["spec"].clone();
        let with = |change: fn(&mut Value)| {
            let mut spec = valid_spec();
            change(&mut spec);
            cluster(spec)
        };
        let unreadable = with(|spec| spec["brokers"]["groups"] = json!("many"));
        let bad_key = with(|spec| spec["brokers"]["config"] = json!({ "brokerId": "1" }));
        let version_jump = with(|spec| spec["version"] = json!("0.9.0"));
        let paused = with(|spec| {
            spec["brokers"]["groups"] = json!("many");
            spec["paused"] = json!(true);
        });
        // Columns: name, current manifest, last accepted spec, is accepted, children are recreated, `SpecAccepted`
        // reason.
        let cases = [
            ("good", cluster(valid_spec()), None, true, true, "Accepted"),
            ("unreadable", unreadable.clone(), Some(&last_accepted), false, true, "InvalidSpec"),
            ("forbidden key", bad_key, Some(&last_accepted), false, true, "ForbiddenConfigKey"),
            ("version", version_jump, Some(&last_accepted), false, true, "UnsupportedVersionJump"),
            ("nothing before", unreadable.clone(), None, false, false, "InvalidSpec"),
            ("unreadable before", unreadable.clone(), Some(&json!(1)), false, false, "InvalidSpec"),
            ("paused", paused, Some(&last_accepted), false, false, "InvalidSpec"),
        ];
        for (name, cluster, last_accepted, accepted, recreates, reason) in cases {
            let decision = decide(&cluster, last_accepted, &observed(), now);
            assert_eq!(decision.accepted, accepted, "{name}");
            assert_eq!(creates_children(&decision.plan), recreates, "{name}: {:?}", decision.plan.steps);
            assert_eq!(reported(&decision.plan, "SpecAccepted").1, reason, "{name}");
            if !accepted {
                assert_eq!(reported(&decision.plan, "SpecAccepted").0, "False", "{name}");
                assert_eq!(
                    reported(&decision.plan, "Ready"),
                    ("False".to_owned(), "InvalidSpec".to_owned()),
                    "{name}"
                );
                assert_eq!(decision.plan.status.observed_generation, Some(7), "{name}");
            }
        }
    }

    #[test]
    fn a_cluster_of_0_3_keeps_its_defaults_and_its_upgrade_waits_for_a_word_on_access_control() {
        let unnamed = cluster(
            json!({ "brokers": { "groups": 1, "replicasPerGroup": 1, "storage": { "size": "1Gi" } } }),
        );
        let mut upgrade = unnamed.clone();
        upgrade["spec"]["version"] = json!("1.0.0");
        let mut decided = upgrade.clone();
        decided["spec"]["acl"]["enabled"] = json!(false);

        for (cluster, expected) in
            [(&unnamed, (true, "Async")), (&upgrade, (false, "Async")), (&decided, (true, "Sync"))]
        {
            let Decision { plan, accepted } =
                decide(cluster, Some(&unnamed["spec"]), &observed(), Timestamp::UNIX_EPOCH);
            let effective = json!(plan.status.effective);

            assert_eq!((accepted, effective["flushMode"].as_str().unwrap()), expected);
            assert_eq!(effective["aclEnabled"], false);
            assert!(creates_children(&plan));
        }
    }

    #[test]
    fn a_cluster_that_adopts_running_members_cannot_change_an_immutable_field() {
        let before = cluster(valid_spec())["spec"].clone();
        let mut renamed = cluster(valid_spec());
        renamed["spec"]["clusterName"] = json!("other");
        let observed = Observed { inherits_manifest: true, ..observed() };
        let decision = decide(&renamed, Some(&before), &observed, Timestamp::UNIX_EPOCH);
        assert_eq!(
            (decision.accepted, reported(&decision.plan, "SpecAccepted").1.as_str()),
            (false, "InvalidSpec")
        );
        assert!(decide(&cluster(valid_spec()), Some(&before), &observed, Timestamp::UNIX_EPOCH).accepted);
    }

    #[test]
    fn invalid_spec_does_not_block_deletion() {
        let now = "2030-01-01T00:00:00Z".parse().unwrap();
        let mut observed = observed();
        observed.cluster.deleting = true;
        let mut bad = cluster(valid_spec());
        bad["spec"]["brokers"]["groups"] = json!("many");
        let decision = decide(&bad, None, &observed, now);
        let actions: Vec<&Action> = decision.plan.steps.iter().map(|step| &step.action).collect();
        assert_eq!(actions, [&Action::RemoveFinalizer]);
    }

    #[test]
    fn deletion_protection_applies_even_in_an_invalid_spec() {
        let now = "2030-01-01T00:00:00Z".parse().unwrap();
        let mut observed = observed();
        observed.cluster.deleting = true;
        let last_accepted = cluster(valid_spec())["spec"].clone();
        let mut bad = cluster(valid_spec());
        bad["spec"]["brokers"]["groups"] = json!("many");
        bad["spec"]["deletion"]["protection"] = json!(true);
        // The last accepted spec has no deletion protection.
        let decision = decide(&bad, Some(&last_accepted), &observed, now);
        assert!(creates_children(&decision.plan), "{:?}", decision.plan.steps);
        assert_eq!(decide(&bad, None, &observed, now).plan.steps, []);
    }
}
