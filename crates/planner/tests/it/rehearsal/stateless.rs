//! Tests that proxies, gateways and the console are added, changed and removed without affecting the brokers.

use planner::facts::{Facts, OperatorSettings};
use planner::object::{Kind, ObjectRef};
use planner::plan;
use planner::rehearse::{rehearse, settled};
use planner::report::Report;
use serde_json::{Value, json};

use super::{assert_is_ready, change, manifest, now, restarts};

fn with(more: &[(&'static str, Value)]) -> Vec<(&'static str, Value)> {
    let proxy = json!({ "enabled": true, "resources": { "requests": { "cpu": "1" } } });
    [&[("proxy", proxy), ("console.enabled", json!(true))], more].concat()
}

fn running(more: &[(&'static str, Value)]) -> Facts {
    settled(&manifest(&with(more)), &OperatorSettings::default(), now())
}

fn proxies(facts: &mut Facts) -> &mut Value {
    &mut facts.objects.get_mut(&ObjectRef::new(Kind::Deployment, "mq-proxy")).unwrap().json
}

#[test]
fn they_come_without_a_restart_and_go_without_a_trace() {
    let enabled = change(&[], &with(&[]));
    assert_is_ready(&enabled, 8);
    assert_eq!(restarts(&enabled), [""; 0]);
    assert_eq!(enabled.after.cluster.status.endpoints.proxy.as_deref(), Some("mq-proxy.default.svc:8081"));
    assert!(
        enabled.after.objects[&ObjectRef::new(Kind::Secret, "mq-console")].json["data"]["password"]
            .is_string()
    );
    let disabled = rehearse(&manifest(&[]), &enabled.after, now());
    assert_is_ready(&disabled, 5);
    let names = |facts: Facts| facts.objects.into_keys().collect::<Vec<_>>();
    assert_eq!(names(disabled.after), names(change(&[], &[]).after));
}

#[test]
fn a_plan_says_that_proxies_restart_and_how_many_there_will_be() {
    let facts = running(&[]);
    let edited = manifest(&with(&[("proxy.config.maxConnections", json!(9)), ("proxy.replicas", json!(3))]));
    let rehearsal = rehearse(&edited, &facts, now());
    assert_is_ready(&rehearsal, 9);
    let report = Report::of(&facts, &rehearsal, Vec::new(), Vec::new());
    assert_eq!(report.restarts.iter().map(|restart| &restart.pod).collect::<Vec<_>>(), ["mq-proxy-*"]);
    assert_eq!(report.steps, ["Deployment mq-proxy goes to 3 pods"]);
}

#[test]
fn an_autoscaler_takes_over_the_pods_there_are_and_is_not_fought() {
    let autoscaling = ("proxy.autoscaling", json!({ "min": 2, "max": 9 }));
    let scaled = manifest(&with(std::slice::from_ref(&autoscaling)));
    let mut facts = rehearse(&scaled, &running(&[("proxy.replicas", json!(5))]), now()).after;
    assert_eq!(proxies(&mut facts)["spec"]["replicas"], 5);
    proxies(&mut facts)["spec"]["replicas"] = json!(7);
    assert_eq!(plan(&scaled, &facts, now()).steps, []);
    let stopped = rehearse(&manifest(&with(&[autoscaling, ("stopped", json!(true))])), &facts, now()).after;
    assert_eq!(stopped.pods, []);
    assert_is_ready(&rehearse(&scaled, &stopped, now()), 8);
}

#[test]
fn conditions_say_what_is_wrong_with_proxies() {
    let refused = json!([{ "type": "ReplicaFailure", "status": "True", "message": "exceeded quota" }]);
    let healthy = running(&[]);
    for (field, value, kind, reason, message) in [
        ("readyReplicas", json!(1), "Ready", "Degraded", "1 of 2 pods of Deployment mq-proxy are ready"),
        ("readyReplicas", Value::Null, "Degraded", "NoProxy", "0 of 2 pods of Deployment mq-proxy are ready"),
        ("replicas", json!(3), "Ready", "RollingOut", "2 of 3 pods of Deployment mq-proxy are up to date"),
        (
            "conditions",
            refused,
            "Stuck",
            "NoPod",
            "Deployment mq-proxy cannot create its pods: exceeded quota",
        ),
    ] {
        let mut facts = healthy.clone();
        proxies(&mut facts)["status"][field] = value;
        let conditions = plan(&manifest(&with(&[])), &facts, now()).status.conditions;
        let said = conditions.iter().find(|condition| condition.kind == kind).unwrap();
        assert_eq!((said.reason.as_str(), said.message.as_str()), (reason, message));
    }
}

#[test]
fn gateways_come_without_a_restart_are_missed_and_go_without_a_trace() {
    let gateway = [("gateway.enabled", json!(true))];
    let enabled = change(&[], &gateway);
    assert_is_ready(&enabled, 7);
    assert_eq!(restarts(&enabled), [""; 0]);
    let mut facts = enabled.after;
    let names = |facts: Facts| facts.objects.into_keys().collect::<Vec<_>>();
    assert_eq!(names(rehearse(&manifest(&[]), &facts, now()).after), names(change(&[], &[]).after));
    let deployment = facts.objects.get_mut(&ObjectRef::new(Kind::Deployment, "mq-gateway")).unwrap();
    deployment.json["status"]["readyReplicas"] = json!(0);
    let conditions = plan(&manifest(&gateway), &facts, now()).status.conditions;
    assert_eq!(conditions.iter().find(|condition| condition.kind == "Degraded").unwrap().reason, "NoGateway");
}

#[test]
fn where_tls_is_required_clients_are_told_the_tls_ports_under_a_certified_name() {
    let secured = manifest(&[
        ("gateway.enabled", json!(true)),
        ("tls.issuer", json!({ "type": "CertManager", "issuerRef": { "name": "ca" } })),
        (
            "listeners",
            json!([{ "name": "internal", "type": "PodIP", "port": 10911, "tls": { "mode": "Required" } }]),
        ),
    ]);
    let facts =
        settled(&secured, &OperatorSettings { certificate_kind: true, ..OperatorSettings::default() }, now());
    let told = &facts.objects[&ObjectRef::new(Kind::ConfigMap, "mq-client")].json["data"];
    assert_eq!(
        [&told["mqtt"], &told["amqp"]],
        ["mq-gateway.default.svc:8883", "mq-gateway.default.svc:5671"]
    );
    let (_, certificate) = facts.objects.iter().find(|(name, _)| name.kind == Kind::Certificate).unwrap();
    assert!(
        certificate.json["spec"]["dnsNames"].as_array().unwrap().contains(&json!("mq-gateway.default.svc"))
    );
}

#[test]
fn the_console_mounts_neither_users_nor_the_servers_key() {
    let facts = running(&[]);
    let pod =
        &facts.objects[&ObjectRef::new(Kind::Deployment, "mq-console")].json["spec"]["template"]["spec"];
    let access = pod["volumes"]
        .as_array()
        .unwrap()
        .iter()
        .find(|volume| volume["secret"]["secretName"] == "mq-access");
    let keys = Vec::from_iter(
        access.unwrap()["secret"]["items"].as_array().unwrap().iter().map(|item| &item["key"]),
    );
    assert_eq!(keys, ["tls-proxy.properties", "member.crt", "member.key", "member-ca.crt"]);
}

#[test]
fn a_gateway_at_which_nobody_can_log_in_is_reported() {
    let acl = ("acl", json!({ "enabled": true, "superUserSecretRef": { "name": "admin" } }));
    for allowed in [false, true] {
        let gateway =
            ("gateway", json!({ "enabled": true, "config": { "allowPlainPasswords": allowed.to_string() } }));
        let said = json!(running(&[acl.clone(), gateway]).cluster.status.conditions).to_string();
        assert_eq!(said.contains("nobody can log in at the gateway"), !allowed, "{said}");
    }
}
