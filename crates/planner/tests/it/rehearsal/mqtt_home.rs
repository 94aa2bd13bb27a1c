//! Tests that the MQTT home group is chosen once, is found again without the status, and is not removed by accident.

use manifest::cluster::ClusterStatus;
use manifest::cluster::status::{ArchiveRole, GroupState};
use planner::dry_run::mqtt::possibly_lost_state;
use planner::dry_run::report::Report;
use planner::dry_run::{DryRun, settled, simulate};
use planner::object::{Kind, ObjectRef};
use planner::observed::{Observation, Observed, ObservedArchive, OperatorSettings};
use planner::plan;
use planner::step::Action;
use serde_json::{Value, json};

use super::{assert_is_ready, manifest, now};

type Fields = Vec<(&'static str, Value)>;

fn gateway(enabled: bool, more: &[(&'static str, Value)]) -> Fields {
    [&[("gateway.enabled", json!(enabled))], more].concat()
}

fn without_first() -> Fields {
    vec![("brokers.groups", json!(1)), ("brokers.remove", json!([0]))]
}

fn naming(home: &str) -> Fields {
    gateway(true, &[("gateway.config.mqttHomeGroup", json!(home))])
}

fn running(fields: &Fields) -> Observed {
    settled(&manifest(fields), &OperatorSettings::default(), now())
}

fn apply(observed: &Observed, fields: &Fields) -> DryRun {
    simulate(&manifest(fields), observed, now())
}

fn report(observed: &Observed, fields: &Fields) -> Report {
    Report::of(observed, &apply(observed, fields), Vec::new(), Vec::new())
}

fn home(status: &ClusterStatus) -> Option<&str> {
    status.brokers.mqtt_home_group.as_deref()
}

fn groups(observed: &Observed) -> Vec<(i32, GroupState)> {
    observed.cluster.status.brokers.group_statuses.iter().map(|group| (group.index, group.state)).collect()
}

/// Returns `mqttHomeGroup` from the settings that the gateway's pods mount.
fn setting(observed: &Observed) -> Option<&str> {
    let deployment = &observed.objects[&ObjectRef::new(Kind::Deployment, "mq-gateway")].json;
    let name = deployment["spec"]["template"]["spec"]["volumes"][0]["configMap"]["name"].as_str().unwrap();
    let file = &observed.objects[&ObjectRef::new(Kind::ConfigMap, name)].json["data"]["gateway.properties"];
    file.as_str().unwrap().lines().find_map(|line| line.strip_prefix("mqttHomeGroup="))
}

fn assert_home_is(observed: &Observed, name: &str) {
    assert_eq!((home(&observed.cluster.status), setting(observed)), (Some(name), Some(name)));
}

/// Makes the brokers of these broker groups report an MQTT journal.
fn with_journals(mut observed: Observed, indexes: &[u32]) -> Observed {
    for (pod, response) in &mut observed.members {
        let Observation::Known(broker) = response else { continue };
        broker.has_mqtt_journal = indexes.iter().any(|index| pod.starts_with(&format!("mq-broker-{index}-")));
    }
    observed
}

/// Returns the state just after the drain of broker group 0 has been recorded.
fn draining_first(mut observed: Observed) -> Observed {
    let fields = gateway(false, &without_first());
    observed.cluster.status = plan(&manifest(&fields), &observed, now()).status;
    assert_eq!(groups(&observed), [(0, GroupState::Draining), (1, GroupState::Active)]);
    observed
}

#[test]
fn home_is_the_lowest_broker_group_that_stays_and_outlasts_a_disabled_gateway() {
    assert_home_is(&running(&gateway(true, &[])), "mq-broker-0");
    let plain = running(&gateway(false, &[]));
    assert_eq!(home(&plain.cluster.status), None);
    let in_one_edit = apply(&plain, &gateway(true, &without_first()));
    assert_is_ready(&in_one_edit, 5);
    assert_home_is(&in_one_edit.after, "mq-broker-1");

    let mut observed = draining_first(plain);
    observed.cluster.status =
        plan(&manifest(&gateway(true, &[("brokers.groups", json!(1))])), &observed, now()).status;
    for enabled in [true, false, true] {
        observed = apply(&observed, &gateway(enabled, &[])).after;
        assert_eq!(home(&observed.cluster.status), Some("mq-broker-1"));
    }
    assert_eq!(groups(&observed), [(0, GroupState::Active), (1, GroupState::Active)]);
    assert_home_is(&observed, "mq-broker-1");
    let fewer = apply(&observed, &gateway(true, &[("brokers.groups", json!(1))]));
    assert_eq!(groups(&fewer.after), [(1, GroupState::Active)], "scaling in spares the home group");
}

#[test]
fn home_is_found_again_without_a_status_and_is_never_guessed() {
    let mut observed = running(&naming("mq-broker-1"));
    observed.cluster.status = ClusterStatus::default();
    let fields = gateway(true, &[]);
    let run = apply(&observed, &fields);
    assert_home_is(&run.after, "mq-broker-1");
    assert_eq!(Report::of(&observed, &run, Vec::new(), Vec::new()).restarts, []);

    // Only the volumes tell, and the master that has the journal does not respond yet.
    observed.objects.retain(|reference, _| !reference.name.starts_with("mq-gateway"));
    observed.cluster.status = plan(&manifest(&fields), &observed, now()).status;
    let mut silent = observed.clone();
    silent.members.retain(|pod, _| !pod.starts_with("mq-broker-1-"));
    for (observed, expected, replicas) in
        [(silent, None, 0), (with_journals(observed, &[1]), Some("mq-broker-1"), 2)]
    {
        let plan = plan(&manifest(&fields), &observed, now());
        let created = plan.steps.iter().find_map(|step| match &step.action {
            Action::Create(object) if object.reference.kind == Kind::Deployment => {
                object.json["spec"]["replicas"].as_i64()
            }
            _ => None,
        });
        let waits = plan
            .waiting
            .iter()
            .any(|waiting| waiting.message.starts_with("gateways start when broker group 1"));
        assert_eq!((home(&plan.status), created, waits), (expected, Some(replicas), expected.is_none()));
    }
}

#[test]
fn record_is_overruled_only_if_that_abandons_no_state() {
    let fields = gateway(true, &[("archive", json!({ "url": "s3://backups/mq" }))]);
    let healthy = running(&fields);
    // Whether the cluster follows an archive, the broker groups with a journal, a silent broker, and the result.
    let cases: [(bool, &[u32], &str, &str); 7] = [
        (false, &[], "", "mq-broker-0"),
        (false, &[1], "", "mq-broker-1"),
        (false, &[1], "mq-broker-0-0", "mq-broker-0"),
        (false, &[0, 1], "", "mq-broker-0"),
        (true, &[0], "", "mq-broker-0"),
        (true, &[1], "", "mq-broker-1"),
        (true, &[0, 1], "", "mq-broker-1"),
    ];
    for (follows, journals, silent, expected) in cases {
        let mut observed = with_journals(if follows { standby(&healthy) } else { healthy.clone() }, journals);
        observed.members.remove(silent);
        let status = plan(&manifest(&fields), &observed, now()).status;
        assert_eq!(home(&status), Some(expected), "{follows} {journals:?} {silent}");
    }
    let fewer = manifest(&[fields, without_first()].concat());
    let mut observed = standby(&healthy);
    observed.cluster.status = plan(&fewer, &observed, now()).status;
    assert_eq!(groups(&observed)[0], (0, GroupState::Draining), "a standby removes what the primary removes");
}

fn standby(observed: &Observed) -> Observed {
    let mut observed = observed.clone();
    for response in observed.members.values_mut() {
        let Observation::Known(broker) = response else { continue };
        broker.master = false;
        broker.archive = Some(ObservedArchive { role: ArchiveRole::Standby, ..ObservedArchive::default() });
    }
    observed
}

#[test]
fn users_own_setting_is_respected_unless_it_is_unknown_or_moves_the_home() {
    let chosen = running(&naming("mq-broker-1"));
    assert_home_is(&chosen, "mq-broker-1");
    assert_home_is(&apply(&chosen, &gateway(true, &[])).after, "mq-broker-1");
    for (name, why) in [
        (
            "mq-broker-0",
            "the MQTT home group is mq-broker-1, and its sessions and retained messages cannot move; remove the \
             setting, or name that broker group",
        ),
        ("1", "there is no such broker group; remove it, or name one of mq-broker-0, mq-broker-1"),
    ] {
        let expected = format!("spec.gateway.config.mqttHomeGroup: \"{name}\": {why}");
        assert_eq!(report(&chosen, &naming(name)).refused, [expected]);
        assert_home_is(&apply(&chosen, &naming(name)).after, "mq-broker-1");
    }
}

#[test]
fn home_is_not_removed_while_the_gateway_is_enabled() {
    let enabled = running(&gateway(true, &[]));
    let refusal = |remedy: &str| {
        format!(
            "broker group 0: it is the MQTT home group, and stays while the gateway is enabled; {remedy}, or set \
             spec.gateway.enabled to false and lose all MQTT sessions and retained messages"
        )
    };
    let draining = draining_first(enabled.clone());
    for policy in ["Drain", "Force"] {
        let fields =
            gateway(true, &[without_first(), vec![("brokers.scaleIn.policy", json!(policy))]].concat());
        for (observed, state, remedy) in [
            (&enabled, GroupState::Active, "take it out of spec.brokers.remove"),
            (&draining, GroupState::Draining, "raise spec.brokers.groups to cancel the drain"),
        ] {
            let after = apply(observed, &fields).after;
            assert_eq!(groups(&after), [(0, state), (1, GroupState::Active)], "{policy}");
            let condition = after.cluster.status.conditions.iter().find(|it| it.kind == "ScaleIn").unwrap();
            assert_eq!((condition.reason.as_str(), &condition.message), ("MqttHomeGroup", &refusal(remedy)));
            assert_eq!(report(observed, &fields).refused, [refusal(remedy)]);
        }
    }
}

#[test]
fn plan_names_what_is_lost_with_the_home_and_a_new_one_is_chosen() {
    let disabled = apply(&running(&gateway(true, &[])), &gateway(false, &[])).after;
    let fields = gateway(false, &without_first());
    assert_eq!(
        report(&disabled, &fields).approvals,
        [
            "broker group 0 is the MQTT home group, and is removed: all MQTT sessions with their undelivered messages, \
          all retained messages and all wills are lost"
        ]
    );
    assert_eq!(report(&disabled, &gateway(false, &[("brokers.groups", json!(1))])).approvals, [""; 0]);
    let removed = apply(&disabled, &fields).after;
    assert_eq!(home(&removed.cluster.status), None);
    assert_home_is(&apply(&removed, &gateway(true, &without_first())).after, "mq-broker-1");

    let unknown = running(&gateway(false, &[])).cluster.status;
    assert!(
        possibly_lost_state(&unknown, &removed.cluster.status)
            .unwrap()
            .contains("broker group 0 is probably")
    );
    assert_eq!(possibly_lost_state(&unknown, &unknown), None);
}

#[test]
fn plan_says_that_mqtt_waits_while_the_home_restarts() {
    let restarted = gateway(true, &[("brokers.resources.requests.cpu", json!("3"))]);
    let pauses = report(&running(&gateway(true, &[])), &restarted).write_pauses;
    let waits =
        pauses.iter().filter(|pause| pause.why.ends_with("; MQTT clients wait for this broker group"));
    assert_eq!((pauses.len(), Vec::from_iter(waits.map(|pause| pause.group))), (2, vec![0]));
}

#[test]
fn home_group_is_a_listed_one_and_stays_when_the_list_omits_it() {
    let listing = |indexes: [u32; 2]| gateway(true, &[("brokers.groupIndexes", json!(indexes))]);
    let enabled = apply(&running(&gateway(false, &[])), &listing([2, 3])).after;
    assert_home_is(&enabled, "mq-broker-2");
    assert_eq!(groups(&enabled), [(2, GroupState::Active), (3, GroupState::Active)]);

    let omitted = apply(&enabled, &listing([3, 4]));
    assert_home_is(&omitted.after, "mq-broker-2");
    let blocked = omitted.waiting.iter().find(|waiting| waiting.reason.as_str() == "MqttHomeGroup").unwrap();
    assert!(blocked.message.contains("list it in spec.brokers.groupIndexes again"), "{blocked:?}");
}
