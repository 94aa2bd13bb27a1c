//! Tests that proxies, gateways and the console are added, changed and removed without affecting the brokers.

use planner::dry_run::report::Report;
use planner::dry_run::{settled, simulate};
use planner::object::{Kind, ObjectRef};
use planner::observed::{Observed, ObservedPod, OperatorSettings};
use planner::plan;
use serde_json::{Value, json};

use super::{assert_is_ready, change, manifest, now, restarts};
use crate::versions::CURRENT;

fn with(more: &[(&'static str, Value)]) -> Vec<(&'static str, Value)> {
    let proxy = json!({ "enabled": true, "resources": { "requests": { "cpu": "1" } } });
    [&[("proxy", proxy), ("console.enabled", json!(true))], more].concat()
}

fn running(more: &[(&'static str, Value)]) -> Observed {
    settled(&manifest(&with(more)), &OperatorSettings::default(), now())
}

fn proxies(observed: &mut Observed) -> &mut Value {
    &mut observed.objects.get_mut(&ObjectRef::new(Kind::Deployment, "mq-proxy")).unwrap().json
}

#[test]
fn proxy_and_console_are_added_without_restarts_and_removed_completely() {
    let enabled = change(&[], &with(&[]));
    assert_is_ready(&enabled, 8);
    assert_eq!(restarts(&enabled), [""; 0]);
    assert_eq!(enabled.after.cluster.status.endpoints.proxy.as_deref(), Some("mq-proxy.default.svc:8081"));
    assert!(
        enabled.after.objects[&ObjectRef::new(Kind::Secret, "mq-console")].json["data"]["password"]
            .is_string()
    );
    let disabled = simulate(&manifest(&[]), &enabled.after, now());
    assert_is_ready(&disabled, 5);
    let names = |observed: Observed| observed.objects.into_keys().collect::<Vec<_>>();
    assert_eq!(names(disabled.after), names(change(&[], &[]).after));
}

#[test]
fn an_evicted_proxy_does_not_keep_a_cluster_from_stopping() {
    let mut observed = running(&[]);
    let evicted = ObservedPod::of_template(proxies(&mut observed), "mq-proxy-6d4f8-x2x7q");
    let stopped = manifest(&with(&[("stopped", json!(true))]));
    let mut observed = simulate(&stopped, &observed, now()).after;
    observed.pods.push(evicted);

    let status = plan(&stopped, &observed, now()).status;

    let ready = status.ready().unwrap();
    assert_eq!((&*ready.status, &*ready.reason), ("True", "Stopped"));
}

#[test]
fn plan_reports_proxy_restarts_and_the_new_replica_count() {
    let observed = running(&[]);
    let edited = manifest(&with(&[("proxy.config.maxConnections", json!(9)), ("proxy.replicas", json!(3))]));
    let run = simulate(&edited, &observed, now());
    assert_is_ready(&run, 9);
    let report = Report::of(&observed, &run, Vec::new(), Vec::new());
    assert_eq!(report.restarts.iter().map(|restart| &restart.pod).collect::<Vec<_>>(), ["mq-proxy-*"]);
    assert_eq!(report.steps, ["Deployment mq-proxy goes to 3 pods"]);
}

#[test]
fn autoscaler_starts_from_the_current_replicas_and_is_not_overridden() {
    let autoscaling = ("proxy.autoscaling", json!({ "min": 2, "max": 9 }));
    let scaled = manifest(&with(std::slice::from_ref(&autoscaling)));
    let mut observed = simulate(&scaled, &running(&[("proxy.replicas", json!(5))]), now()).after;
    assert_eq!(proxies(&mut observed)["spec"]["replicas"], 5);
    proxies(&mut observed)["spec"]["replicas"] = json!(7);
    assert_eq!(plan(&scaled, &observed, now()).steps, []);
    let stopped =
        simulate(&manifest(&with(&[autoscaling, ("stopped", json!(true))])), &observed, now()).after;
    assert_eq!(stopped.pods, []);
    assert_is_ready(&simulate(&scaled, &stopped, now()), 8);
}

#[test]
fn conditions_report_proxy_problems() {
    let replica_failure =
        json!([{ "type": "ReplicaFailure", "status": "True", "message": "exceeded quota" }]);
    let healthy = running(&[]);
    for (field, value, kind, reason, message) in [
        ("readyReplicas", json!(1), "Ready", "Degraded", "1 of 2 pods of Deployment mq-proxy are ready"),
        ("readyReplicas", Value::Null, "Degraded", "NoProxy", "0 of 2 pods of Deployment mq-proxy are ready"),
        ("replicas", json!(3), "Ready", "RollingOut", "2 of 3 pods of Deployment mq-proxy are up to date"),
        (
            "conditions",
            replica_failure,
            "Stuck",
            "NoPod",
            "Deployment mq-proxy cannot create its pods: exceeded quota",
        ),
    ] {
        let mut observed = healthy.clone();
        proxies(&mut observed)["status"][field] = value;
        let conditions = plan(&manifest(&with(&[])), &observed, now()).status.conditions;
        let reported = conditions.iter().find(|condition| condition.kind == kind).unwrap();
        assert_eq!((reported.reason.as_str(), reported.message.as_str()), (reason, message));
    }
}

#[test]
fn gateway_is_added_without_restarts_reported_when_down_and_removed_completely() {
    let gateway = [("gateway.enabled", json!(true))];
    let enabled = change(&[], &gateway);
    assert_is_ready(&enabled, 7);
    assert_eq!(restarts(&enabled), [""; 0]);
    let mut observed = enabled.after;
    let names = |observed: Observed| observed.objects.into_keys().collect::<Vec<_>>();
    assert_eq!(names(simulate(&manifest(&[]), &observed, now()).after), names(change(&[], &[]).after));
    let deployment = observed.objects.get_mut(&ObjectRef::new(Kind::Deployment, "mq-gateway")).unwrap();
    deployment.json["status"]["readyReplicas"] = json!(0);
    let conditions = plan(&manifest(&gateway), &observed, now()).status.conditions;
    assert_eq!(conditions.iter().find(|condition| condition.kind == "Degraded").unwrap().reason, "NoGateway");
}

#[test]
fn required_tls_gives_clients_the_tls_ports_and_a_certified_name() {
    let secured = manifest(&[
        ("gateway.enabled", json!(true)),
        ("tls.issuer", json!({ "type": "CertManager", "issuerRef": { "name": "ca" } })),
        (
            "listeners",
            json!([{ "name": "internal", "type": "PodIP", "port": 10911, "tls": { "mode": "Required" } }]),
        ),
    ]);
    let observed =
        settled(&secured, &OperatorSettings { certificate_kind: true, ..OperatorSettings::default() }, now());
    let client_config = &observed.objects[&ObjectRef::new(Kind::ConfigMap, "mq-client")].json["data"];
    assert_eq!(
        [&client_config["mqtt"], &client_config["amqp"]],
        ["mq-gateway.default.svc:8883", "mq-gateway.default.svc:5671"]
    );
    let (_, certificate) = observed.objects.iter().find(|(name, _)| name.kind == Kind::Certificate).unwrap();
    assert!(
        certificate.json["spec"]["dnsNames"].as_array().unwrap().contains(&json!("mq-gateway.default.svc"))
    );
}

#[test]
fn the_console_trusts_a_header_and_mounts_the_super_user_only_if_access_control_is_enforced() {
    for enforcement in ["Report", "Enforce"] {
        let acl =
            json!({ "enabled": true, "enforcement": enforcement, "superUserSecretRef": { "name": "admin" } });
        let header = json!({ "name": "X-User", "from": ["::1", "127.0.0.0/8"] });
        let observed = running(&[("acl", acl), ("console.trustedHeader", header)]);
        let console = observed.objects[&ObjectRef::new(Kind::Deployment, "mq-console")].json.to_string();
        let parts = [
            "--trusted-header=X-User",
            "--trusted-header-from=::1,127.0.0.0/8",
            "--super-user-file=/",
            "\"super-users\"",
        ];
        assert_eq!(parts.map(|part| console.contains(part)), [enforcement == "Enforce"; 4]);
    }
}

#[test]
fn the_console_mounts_neither_users_nor_the_servers_key() {
    let observed = running(&[]);
    let pod =
        &observed.objects[&ObjectRef::new(Kind::Deployment, "mq-console")].json["spec"]["template"]["spec"];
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
fn gateway_without_a_usable_login_is_reported() {
    let acl = ("acl", json!({ "enabled": true, "superUserSecretRef": { "name": "admin" } }));
    // From 1.0, a cluster always has certificates.
    for (version, allowed, expected) in
        [("0.3.0", false, true), ("0.3.0", true, false), (CURRENT, false, false)]
    {
        let gateway =
            ("gateway", json!({ "enabled": true, "config": { "allowPlainPasswords": allowed.to_string() } }));
        let reported =
            json!(running(&[("version", json!(version)), acl.clone(), gateway]).cluster.status.conditions)
                .to_string();
        assert_eq!(reported.contains("no client can log in at the gateway"), expected, "{reported}");
    }
}
