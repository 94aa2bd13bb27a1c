//! Tests the effect of changing each manifest field: a live settings update, a restart of one or all roles, a change of
//! other objects, volumes or pod counts, or no effect.

use std::collections::{BTreeMap, BTreeSet};

use manifest::Validated;
use manifest::change_class::{ChangeClass, change_class_of, fields};
use planner::labels::{
    ATTRIBUTES_REQUESTED, DESIRED_STATE_HASH, NAME_SERVERS_CHANGED_AT, PERMISSION_CHANGED_AT,
};
use planner::object::{Kind, Object};
use serde_json::{Value, json};
use testkit::campaign::size;

use crate::model::kubernetes::World;
use crate::model::operator::settle;
use Effect::{Immutable, Live, Nothing, Objects, Pods, Restart, Volumes};

use crate::world::{assign_addresses, new_cluster, now};

/// The effect of a field change on the generated objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Effect {
    /// Changes live settings and restarts nothing.
    Live,
    /// Changes the pod templates of these roles.
    Restart(&'static [&'static str]),
    /// Changes only objects other than pods and settings.
    Objects,
    /// Changes the number of pods and the per-pod objects.
    Pods,
    /// Changes the volume claim templates.
    Volumes,
    /// Affects only the operator's behavior.
    Nothing,
    /// The API server rejects a change, so the objects are not compared.
    Immutable,
}

const BROKER: Effect = Restart(&["broker"]);
const NAMESRV: Effect = Restart(&["namesrv"]);
const CONTROLLER: Effect = Restart(&["controller"]);
const PROXY: Effect = Restart(&["proxy"]);
const GATEWAY: Effect = Restart(&["gateway"]);
const CONSOLE: Effect = Restart(&["console"]);
const RELAY: Effect = Restart(&["relay"]);
const ALL: Effect = Restart(&["broker", "namesrv"]);

/// Each leaf field of the spec, with a changed value and its expected effect.
fn rows() -> Vec<(&'static str, Value, Effect)> {
    let pod = || json!({ "metadata": { "annotations": { "a": "b" } } });
    let mut rows = vec![
        ("clusterName", json!("other"), Immutable),
        ("version", json!("0.3.1"), ALL),
        ("commonMetadata", json!({ "labels": { "a": "b" } }), ALL),
        ("image.prefix", json!("example.com/"), ALL),
        ("image.pullPolicy", json!("Never"), ALL),
        ("image.pullSecrets", json!([{ "name": "x" }]), ALL),
        ("image.overrides.broker", json!("x:1"), BROKER),
        ("image.overrides.namesrv", json!("x:1"), NAMESRV),
        ("paused", json!(true), Nothing),
        ("stopped", json!(true), Nothing),
        ("deletion.policy", json!("Delete"), Nothing),
        ("deletion.protection", json!(true), Nothing),
        ("allowedNamespaces", json!({ "matchLabels": { "a": "b" } }), Nothing),
        ("namespaceLimits", json!({ "topics": 5 }), Nothing),
        ("serviceAccountName", json!("x"), ALL),
        ("userIds", json!("Platform"), ALL),
        ("scheduling", json!({ "priorityClassName": "x" }), ALL),
        ("dns.clusterDomain", json!("x.local"), ALL),
        ("nameServers.replicas", json!(3), Pods),
        ("nameServers.warmUp", json!("20s"), NAMESRV),
        ("nameServers.external", json!(["a:1"]), Live),
        ("nameServers.externalAccess", json!("ReadWrite"), Live),
        ("nameServers.externalListener", json!("outside"), Live),
        ("nameServers.config", json!({ "maxConnections": "7" }), NAMESRV),
        ("nameServers.podTemplate", pod(), NAMESRV),
        ("brokers.groups", json!(3), Pods),
        ("brokers.groupIndexes", json!([0, 2]), Pods),
        ("brokers.replicasPerGroup", json!(3), Pods),
        ("brokers.remove", json!([0]), Nothing),
        ("brokers.groupNameTemplate", json!("x-{group}"), Immutable),
        ("brokers.slaveRead", json!(false), Live),
        ("brokers.replication.mode", json!("Async"), Live),
        ("brokers.replication.requiredAcks", json!(2), Nothing),
        ("brokers.replication.maxSlaveLag", json!("20s"), Live),
        ("brokers.replication.catchUpBytesPerSecond", json!("1Mi"), Live),
        ("brokers.flush.mode", json!("Sync"), Live),
        ("brokers.flush.interval", json!("100ms"), Live),
        ("brokers.storage.type", json!("EmptyDir"), Immutable),
        ("brokers.storage.size", json!("20Gi"), Volumes),
        ("brokers.storage.storageClassName", json!("x"), Immutable),
        ("brokers.storage.volumeAttributesClassName", json!("x"), Volumes),
        ("brokers.storage.accessMode", json!("ReadWriteOncePod"), Immutable),
        ("brokers.storage.whenScaled", json!("Delete"), Nothing),
        ("brokers.storage.onLostVolume", json!("Replace"), Nothing),
        ("brokers.storage.fileReservedTime", json!("48h"), Live),
        ("brokers.storage.diskFullPercent", json!(80), Live),
        ("brokers.storage.whenFull", json!("RejectSends"), Live),
        ("brokers.topicInheritance", json!("None"), Nothing),
        ("brokers.autoCreateTopics", json!(true), Live),
        ("brokers.autoCreateConsumerGroups", json!(false), Live),
        ("brokers.config", json!({ "maxMessageSize": "8MiB" }), BROKER),
        ("brokers.config", json!({ "slaveTimeout": "1000" }), Live),
        ("brokers.scaleOut.readOnlyTime", json!("90s"), Nothing),
        ("brokers.scaleIn.policy", json!("Force"), Nothing),
        ("brokers.scaleIn.drainTimeout", json!("1h"), Nothing),
        ("brokers.scaleIn.minDrainTime", json!("90s"), Nothing),
        ("brokers.scaleIn.idleGroups", json!("Drop"), Nothing),
        ("brokers.scaleIn.ignoreIdleGroupsAfter", json!("1h"), Nothing),
        ("brokers.scaleIn.retainedMessages", json!("Drop"), Nothing),
        ("brokers.rollout.primaryUpdate", json!("Restart"), Nothing),
        ("brokers.rollout.approval", json!("Supervised"), Nothing),
        ("brokers.rollout.maxGroupsInParallel", json!(2), Objects),
        ("brokers.rollout.pauseBetween", json!("5s"), Nothing),
        ("brokers.rollout.window", json!([{ "schedule": "0 2 * * *", "duration": "1h" }]), Nothing),
        ("brokers.terminationGracePeriod", json!("60s"), BROKER),
        ("brokers.podTemplate", pod(), BROKER),
        ("masterService.enabled", json!(true), Objects),
        ("networkPolicy.enabled", json!(false), Objects),
        ("podDisruptionBudget.enabled", json!(false), Objects),
        ("monitoring.podMonitor.enabled", json!(true), Objects),
        ("monitoring.podMonitor.labels", json!({ "a": "b" }), Nothing),
        ("monitoring.podMonitor.interval", json!("10s"), Nothing),
        ("monitoring.prometheusRule.enabled", json!(true), Objects),
        ("monitoring.prometheusRule.labels", json!({ "a": "b" }), Nothing),
        ("monitoring.prometheusRule.runbookUrl", json!("https://example.com/a"), Nothing),
        ("monitoring.dashboards.enabled", json!(true), Objects),
        // Name servers have no live settings; they restart one by one.
        ("logging.level", json!("debug"), NAMESRV),
        ("logging.format", json!("Text"), ALL),
    ];
    rows.extend(pod_rows("nameServers", NAMESRV).chain(pod_rows("brokers", BROKER)));
    rows
}

/// Rows for the fields that exist only in `Controller` mode.
fn controller_rows() -> Vec<(&'static str, Value, Effect)> {
    let mut rows = vec![
        ("image.overrides.controller", json!("x:1"), CONTROLLER),
        ("brokers.replication.minInSyncReplicas", json!(2), Live),
        ("controllers.replicas", json!(5), Pods),
        ("controllers.storage.size", json!("4Gi"), Volumes),
        ("controllers.storage.storageClassName", json!("x"), Immutable),
        ("controllers.failover.heartbeatInterval", json!("200ms"), Live),
        ("controllers.failover.leaseDuration", json!("1s"), Live),
        ("controllers.failover.electionTimeout", json!("5s"), Live),
        ("controllers.failover.unclean", json!("Manual"), Live),
        ("controllers.failover.onControllerLoss", json!("StopWrites"), Live),
        ("controllers.podTemplate", json!({ "metadata": { "annotations": { "a": "b" } } }), CONTROLLER),
    ];
    rows.extend(pod_rows("controllers", CONTROLLER));
    rows
}

/// Rows for a new cluster that has an archive and copies another one.
fn archive_rows() -> Vec<(&'static str, Value, Effect)> {
    let secret = || json!({ "name": "x" });
    vec![
        ("archive.url", json!("s3://other"), Live),
        ("archive.region", json!("eu-1"), Live),
        ("archive.endpoint", json!("https://example.com"), Live),
        ("archive.virtualHosted", json!(true), Live),
        ("archive.caSecretRef", secret(), BROKER),
        ("archive.credentials.secretRef", secret(), BROKER),
        ("archive.credentials.workloadIdentity", json!(true), Live),
        ("archive.encryption.secretRef", secret(), BROKER),
        ("archive.interval", json!("1s"), Live),
        ("archive.window", json!("1d"), Live),
        ("archive.retention", json!("30d"), Live),
        ("archive.site", json!("b"), Live),
        ("archive.primary", json!("b"), Live),
        ("archive.maxLag", json!("1m"), Live),
        ("restore.time", json!("2030-01-01T00:00:00Z"), Live),
        ("restore.allowMissingMessages", json!(true), Live),
        ("restore.from.url", json!("s3://other"), Live),
        ("restore.from.region", json!("eu-1"), Live),
        ("restore.from.endpoint", json!("https://example.com"), Live),
        ("restore.from.virtualHosted", json!(true), Live),
        ("restore.from.caSecretRef", secret(), BROKER),
        ("restore.from.credentials.secretRef", secret(), BROKER),
        ("restore.from.credentials.workloadIdentity", json!(true), Live),
        ("restore.from.encryption.secretRef", secret(), BROKER),
    ]
}

#[test]
fn first_site_restarts_the_name_servers() {
    let mut single = with_archive();
    single["spec"]["archive"] = json!({ "url": "s3://backups/own" });
    check_from(&single, "archive.site", &with_archive(), NAMESRV);
    let changes = manifest::changes(&load(&single).unwrap(), &load(&with_archive()).unwrap());
    let classes: Vec<_> = changes.iter().map(|change| (change.path.as_str(), change.mark)).collect();
    assert_eq!(
        classes,
        [("spec.archive.primary", ChangeClass::Live), ("spec.archive.site", ChangeClass::Restart)]
    );
}

/// Rows that take effect only with access control.
fn login_rows() -> Vec<(&'static str, Value, Effect)> {
    vec![("console.trustedHeader", json!({ "name": "X-User", "from": ["::1"] }), CONSOLE)]
}

/// Rows for the relays.
fn relay_rows() -> Vec<(&'static str, Value, Effect)> {
    vec![
        ("relay.resources", json!({ "requests": { "cpu": "1" } }), RELAY),
        ("relay.priorityClassName", json!("high"), RELAY),
        ("relay.nodeSelector", json!({ "pool": "shop" }), RELAY),
        ("relay.tolerations", json!([{ "key": "shop", "operator": "Exists" }]), RELAY),
        ("relay.podTemplate", json!({ "metadata": { "annotations": { "a": "b" } } }), RELAY),
    ]
}

fn remoting_rows() -> Vec<(&'static str, Value, Effect)> {
    vec![
        ("proxy.remoting.enabled", json!(false), PROXY),
        ("proxy.remoting.advertised", json!("mq.example.com:8080"), PROXY),
        ("proxy.remoting.service.type", json!("ClusterIP"), PROXY),
        ("proxy.remoting.service.annotations", json!({ "a": "b" }), Objects),
        ("proxy.remoting.service.nodePort", json!(30_080), Objects),
    ]
}

/// Rows for the proxy, gateway and console.
fn stateless_rows() -> Vec<(&'static str, Value, Effect)> {
    let pod = || json!({ "metadata": { "annotations": { "a": "b" } } });
    let peers = || json!([{ "ipBlock": { "cidr": "10.0.0.0/8" } }]);
    let mut rows = vec![
        ("image.overrides.proxy", json!("x:1"), PROXY),
        ("image.overrides.gateway", json!("x:1"), GATEWAY),
        ("image.overrides.console", json!("x:1"), CONSOLE),
        ("proxy.enabled", json!(false), Objects),
        ("gateway.enabled", json!(false), Objects),
        ("proxy.replicas", json!(3), Objects),
        ("gateway.replicas", json!(3), Objects),
        ("proxy.autoscaling", json!({ "min": 2, "max": 4 }), Objects),
        ("gateway.autoscaling", json!({ "min": 2, "max": 4 }), Objects),
        ("proxy.service.type", json!("NodePort"), Objects),
        ("gateway.service.type", json!("NodePort"), Objects),
        ("proxy.service.annotations", json!({ "a": "b" }), Objects),
        ("gateway.service.annotations", json!({ "a": "b" }), Objects),
        ("proxy.networkPolicyPeers", peers(), Objects),
        ("gateway.networkPolicyPeers", peers(), Objects),
        ("proxy.config", json!({ "maxConnections": 7 }), PROXY),
        ("gateway.config", json!({ "maxConnections": 7 }), GATEWAY),
        ("proxy.podTemplate", pod(), PROXY),
        ("gateway.podTemplate", pod(), GATEWAY),
        ("console.enabled", json!(false), Objects),
        ("console.readOnly", json!(true), CONSOLE),
        ("console.passwordSecretRef", json!({ "name": "x" }), CONSOLE),
        ("console.hosts", json!(["mq.example.com"]), CONSOLE),
        ("console.serviceAccountName", json!("x"), CONSOLE),
        ("console.networkPolicyPeers", peers(), Objects),
        ("console.podTemplate", pod(), CONSOLE),
    ];
    rows.extend(
        pod_rows("proxy", PROXY).chain(pod_rows("gateway", GATEWAY)).chain(pod_rows("console", CONSOLE)),
    );
    rows
}

/// Rows for the pod fields that every role has.
fn pod_rows(role: &str, effect: Effect) -> impl Iterator<Item = (&'static str, Value, Effect)> {
    let scheduling = [
        ("resources.requests", json!({ "cpu": "1" })),
        ("resources.limits", json!({ "cpu": "1" })),
        ("scheduling.antiAffinity", json!("Required")),
        ("scheduling.zoneSpread", json!("Disabled")),
        ("scheduling.nodeSelector", json!({ "a": "b" })),
        ("scheduling.tolerations", json!([{ "operator": "Exists" }])),
        ("scheduling.affinity", json!({ "nodeAffinity": {} })),
        ("scheduling.priorityClassName", json!("x")),
        (
            "scheduling.topologySpreadConstraints",
            json!([{ "topologyKey": "x", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule" }]),
        ),
        ("scheduling.schedulerName", json!("x")),
        ("scheduling.runtimeClassName", json!("x")),
    ];
    scheduling.into_iter().map(move |(field, value)| {
        let path: &'static str = Box::leak(format!("{role}.{field}").into_boxed_str());
        (path, value, effect)
    })
}

/// Rows for the second listener. The first listener, `internal`, is tested separately.
fn listener_rows() -> Vec<(&'static str, Value, Effect)> {
    vec![
        ("name", json!("other"), NAMESRV),
        ("type", json!("LoadBalancer"), Live),
        ("type", json!("Template"), Live),
        ("type", json!("HostNetwork"), BROKER),
        // Clients are given the node port, so the live settings do not change.
        ("port", json!(30911), Objects),
        ("nameServerPort", json!(9999), NAMESRV),
        ("advertised", json!({ "hostTemplate": "{pod}.example.com" }), Live),
        ("nodePort", json!({ "base": 30200 }), Live),
        ("nodePort", json!({ "addressType": "InternalIP" }), Live),
        ("networkPolicyPeers", json!([{ "ipBlock": { "cidr": "10.0.0.0/8" } }]), Objects),
    ]
}

#[test]
fn every_field_has_its_documented_effect() {
    for (base, rows) in [
        (base(), rows()),
        (with_controllers(), controller_rows()),
        (with_all_roles(), stateless_rows()),
        (with_remoting_port(), remoting_rows()),
        (with_users(), login_rows()),
        (with_archive(), archive_rows()),
        (with_relays(), relay_rows()),
    ] {
        for (path, value, expected) in rows {
            check_change_class(path, &value, expected);
            let mut changed = base.clone();
            *at(&mut changed["spec"], path) = value.clone();
            check_from(&base, &format!("{path}: {value}"), &changed, expected);
        }
    }
}

/// Security fields, which change without a restart. `model/access.rs` tests the order of the changes.
fn security_rows() -> Vec<(&'static str, Value)> {
    vec![
        ("tls.alternativeNames", json!(["mq.example.com"])),
        ("tls.alternativeNames", json!([])),
        ("tls.issuer", json!({ "type": "CertManager", "issuerRef": { "name": "i" } })),
        ("tls.certificate", json!({ "keyType": "RSA2048" })),
        ("tls.certificate", Value::Null),
        ("tls.issuer", json!({ "type": "Secret", "secretName": "mine" })),
        ("tls.validity", json!("1000h")),
        ("tls.renewBefore", json!("1h")),
        ("tls.clientAuth", json!("Required")),
        ("tls.internal", json!("Required")),
        ("acl.superUserSecretRef", json!({ "name": "admin" })),
        ("acl.enabled", json!(true)),
        ("acl.enforcement", json!("Report")),
        ("acl.defaultPolicy", json!("Allow")),
        ("acl.quotas", json!({ "sendBytesPerSecond": "10Mi" })),
        ("acl.quotas.enforcement", json!("Report")),
    ]
}

#[test]
fn no_field_of_tls_or_access_control_restarts_a_member() {
    let mut before = base();
    // An alert shows `renewBefore`.
    before["spec"]["monitoring"] = json!({ "prometheusRule": { "enabled": true } });
    let mut listeners = before["spec"]["listeners"].clone();
    listeners[1]["tls"] = json!({ "mode": "Required" });
    for (path, value) in security_rows().into_iter().chain([("listeners", listeners)]) {
        let mut changed = before.clone();
        *at(&mut changed["spec"], path) = value;
        check_from(&before, path, &changed, Objects);
        before = changed;
    }
}

/// The TLS settings of the proxy's and the gateway's ports.
const PORT_TLS: [&str; 3] = ["proxy.service.tls", "proxy.remoting.service.tls", "gateway.service.tls"];

#[test]
fn tls_mode_of_a_port_changes_without_a_restart() {
    let mut before = with_all_roles();
    before["spec"]["version"] = json!("1.0.0");
    before["spec"]["tls"] = json!({});

    for path in PORT_TLS {
        let mut changed = before.clone();
        *at(&mut changed["spec"], path) = json!({ "mode": "Required" });

        assert_eq!(effect(&load(&before).unwrap(), &load(&changed).unwrap()), Objects, "{path}");
    }
}

/// Checks that the effect matches the change class in the field's description, which the documentation and
/// `gantry plan` use.
fn check_change_class(path: &str, value: &Value, effect: Effect) {
    let mut path = format!("spec.{path}");
    if path.ends_with(".config") {
        path = format!("{path}.{}", value.as_object().unwrap().keys().next().unwrap());
    }
    let classes: &[ChangeClass] = match effect {
        Live | Objects => &[ChangeClass::Live],
        Restart(_) => &[ChangeClass::Restart],
        Pods => &[ChangeClass::Staged],
        // A change of the volume attributes class is applied in place.
        Volumes => &[ChangeClass::Staged, ChangeClass::Live],
        Nothing if NO_EFFECT_IN_FIXTURE.contains(&&path["spec.".len()..]) => return,
        Nothing => &[ChangeClass::Operator],
        Immutable => &[ChangeClass::Fixed],
    };
    // For an object, check the change class of all its fields.
    let known: Vec<ChangeClass> = match change_class_of(&path) {
        Some(class) => vec![class],
        None => fields()
            .into_iter()
            .filter(|field| field.path.starts_with(&path))
            .map(|field| field.class)
            .collect(),
    };
    assert!(
        !known.is_empty() && known.iter().all(|class| classes.contains(class)),
        "{path}: {known:?}, {effect:?}"
    );
}

/// Fields that have no effect in this test. They need another role, a third member or monitoring, and `stopped` removes
/// pods in later steps.
const NO_EFFECT_IN_FIXTURE: &[&str] = &[
    "brokers.replication.requiredAcks",
    "monitoring.podMonitor.interval",
    "monitoring.podMonitor.labels",
    "monitoring.prometheusRule.labels",
    "monitoring.prometheusRule.runbookUrl",
    "stopped",
];

#[test]
fn every_listener_field_has_its_documented_effect() {
    for (field, value, expected) in listener_rows() {
        // The descriptions of these fields list two change classes.
        if value != json!("HostNetwork") && field != "port" {
            check_change_class(&format!("listeners[].{field}"), &value, expected);
        }
        let mut changed = base();
        changed["spec"]["listeners"][1][field] = value.clone();
        if field == "type" && value == json!("Template") {
            changed["spec"]["listeners"][1]["advertised"] = json!({ "hostTemplate": "{pod}.example.com" });
        }
        check(&format!("listeners[1].{field}: {value}"), &changed, expected);
    }
    let mut changed = base();
    changed["spec"]["listeners"][0]["port"] = json!(12911);
    check("internal listener port", &changed, BROKER);
    let mut changed = base();
    changed["spec"]["listeners"][0]["type"] = json!("PodIP");
    check("internal listener type", &changed, Live);
    for (field, value) in [
        ("class", json!("x")),
        ("sourceRanges", json!(["10.0.0.0/8"])),
        ("annotations", json!({ "a": "{pod}" })),
    ] {
        let mut before = base();
        before["spec"]["listeners"][1]["type"] = json!("LoadBalancer");
        let mut after = before.clone();
        after["spec"]["listeners"][1]["loadBalancer"] = json!({ field: value });
        assert_eq!(effect(&load(&before).unwrap(), &load(&after).unwrap()), Objects, "{field}");
    }
}

/// Tests only one field for each set of restarted roles, except in a campaign.
#[test]
fn reverting_a_change_restores_the_original_state() {
    let all = size(false, true);
    let mut restarted = BTreeSet::new();
    let mut changes = Vec::new();
    for (path, value, effect) in rows() {
        let mut changed = base();
        *at(&mut changed["spec"], path) = value.clone();
        changes.push((format!("{path}: {value}"), changed, effect));
    }
    for (field, value, effect) in listener_rows() {
        let mut changed = base();
        let listener = &mut changed["spec"]["listeners"][1];
        listener[field] = value.clone();
        if value == json!("Template") {
            listener["advertised"] = json!({ "hostTemplate": "{pod}.example.com" });
        }
        changes.push((format!("listeners[1].{field}: {value}"), changed, effect));
    }
    let mut first = World::new(load(&base()).unwrap(), false);
    first.operator.monitoring_kinds = true;
    settle(&mut first);
    for (name, changed, effect) in changes {
        // Volumes never shrink, and a removed group never returns.
        let is_reversible = effect != Immutable
            && !name.starts_with("brokers.storage.size")
            && !name.starts_with("brokers.groupIndexes");
        let is_known = matches!(effect, Restart(roles) if !restarted.insert(roles));
        if !is_reversible || (is_known && !all) {
            continue;
        }
        let mut world = first.clone();
        for manifest in [&changed, &base()] {
            world.manifest = load(manifest).unwrap();
            world.cluster.generation += 1;
            settle(&mut world);
        }
        let (before, after) = (normalized_state(&first), normalized_state(&world));
        let differ = before.keys().chain(after.keys()).find(|key| before.get(*key) != after.get(*key));
        assert_eq!(differ.map(|key| (key, before.get(key), after.get(key))), None, "{name}");
    }
}

/// Returns the cluster's state, with generated addresses, versions and timestamps normalized.
fn normalized_state(world: &World) -> BTreeMap<String, String> {
    let mut generated: Vec<(String, String)> =
        (1..=3).map(|node| (format!("198.51.100.{node}"), "NODE".to_owned())).collect();
    for (reference, service) in world.objects.iter().filter(|(of, _)| of.kind == Kind::Service) {
        let spec = &service.json["spec"];
        generated
            .extend(spec["clusterIP"].as_str().map(|ip| (ip.to_owned(), format!("IP-{}", reference.name))));
        for port in spec["ports"].as_array().into_iter().flatten() {
            let opened = port["nodePort"].as_u64();
            generated.extend(opened.map(|port| (port.to_string(), format!("\"PORT-{}\"", reference.name))));
        }
    }
    // Replace the longest first, because some are prefixes of others.
    generated.sort_by_key(|(text, _)| std::cmp::Reverse(text.len()));
    let plain = |text: String| generated.iter().fold(text, |text, (from, to)| text.replace(from, to));
    let without_revision = |text: &str| {
        let lines = text.lines().filter(|line| !line.starts_with("configRevision="));
        lines.collect::<Vec<_>>().join("\n")
    };
    let mut all = BTreeMap::new();
    let mounted: BTreeSet<&String> = world.pods.values().flat_map(|pod| &pod.config_maps).collect();
    for (reference, object) in &world.objects {
        // ConfigMaps of earlier pod templates are retained for a while.
        if object.json["immutable"] == json!(true) && !mounted.contains(&reference.name) {
            continue;
        }
        let mut json = object.json.clone();
        json["status"].take();
        for generated in ["generation", "uid", "resourceVersion", "creationTimestamp"] {
            json["metadata"][generated].take();
        }
        json["metadata"]["annotations"][DESIRED_STATE_HASH].take();
        if reference.name.ends_with("-live") {
            for key in [PERMISSION_CHANGED_AT, NAME_SERVERS_CHANGED_AT] {
                json["metadata"]["annotations"][key].take();
            }
            for text in json["data"].as_object_mut().unwrap().values_mut() {
                *text = json!(without_revision(text.as_str().unwrap()));
            }
        }
        all.insert(reference.to_string(), plain(json.to_string()));
    }
    for (name, pod) in &world.pods {
        let mut settings = world.members[name].settings.clone();
        settings.remove("configRevision");
        let pod = format!(
            "{:?} {:?} {} {:?} {settings:?}",
            pod.labels, pod.annotations, pod.image, pod.config_maps
        );
        all.insert(format!("pod {name}"), plain(pod));
    }
    // The volumes of removed members are retained.
    let in_use = |claim: &str| claim.strip_prefix("data-").is_some_and(|pod| world.pods.contains_key(pod));
    for (name, claim) in world.claims.iter().filter(|(name, _)| in_use(name)) {
        let mut annotations = claim.annotations.clone();
        annotations.remove(ATTRIBUTES_REQUESTED);
        all.insert(format!("claim {name}"), format!("{} {annotations:?}", claim.requested));
    }
    all
}

#[test]
fn every_field_is_covered() {
    let schema = manifest::crd::schema();
    let mut leaves = BTreeSet::new();
    collect(&schema["properties"]["spec"], "", &mut leaves);
    let rows = [
        rows(),
        controller_rows(),
        stateless_rows(),
        remoting_rows(),
        login_rows(),
        archive_rows(),
        relay_rows(),
    ]
    .concat();
    let known = |leaf: &str| {
        rows.iter().any(|(path, ..)| *path == leaf || leaf.starts_with(&format!("{path}.")))
|| security_rows().iter().any(|(path, _)| leaf.starts_with(path))
            || PORT_TLS.iter().any(|path| leaf.starts_with(path))
            // Zones require a second field to change as well. The golden files cover them.
            || leaf.ends_with("scheduling.zones")
            || leaf.ends_with("scheduling.minZones")
            || leaf == "listeners"
    };
    let uncovered: Vec<&String> = leaves.iter().filter(|leaf| !known(leaf)).collect();
    assert_eq!(uncovered, Vec::<&String>::new());
    let fields =
        schema["properties"]["spec"]["properties"]["listeners"]["items"]["properties"].as_object().unwrap();
    let listener_fields: BTreeSet<&str> =
        listener_rows().iter().map(|(field, ..)| *field).chain(["loadBalancer", "tls"]).collect();
    assert_eq!(fields.keys().map(String::as_str).collect::<BTreeSet<_>>(), listener_fields);
}

/// Many namespaces admit only pods that meet the restricted Pod Security Standard.
#[test]
fn pods_meet_the_restricted_security_profile() {
    let manifest = load(&with_all_roles()).unwrap();
    let objects = objects_of(&manifest);
    let sets =
        objects.iter().filter(|object| matches!(object.reference.kind, Kind::StatefulSet | Kind::Deployment));
    for set in sets {
        let pod = &set.json["spec"]["template"]["spec"];
        let container = &pod["containers"][0];
        let rules = [
            ("runs as non-root", pod["securityContext"]["runAsNonRoot"] == true),
            ("with a user", pod["securityContext"]["runAsUser"] == 65_532),
            ("with seccomp", pod["securityContext"]["seccompProfile"]["type"] == "RuntimeDefault"),
            (
                "forbids privilege escalation",
                container["securityContext"]["allowPrivilegeEscalation"] == false,
            ),
            ("drops all", container["securityContext"]["capabilities"] == json!({ "drop": ["ALL"] })),
            ("writes only to volumes", container["securityContext"]["readOnlyRootFilesystem"] == true),
            ("is not on the host", pod.get("hostNetwork").is_none() && pod.get("hostPID").is_none()),
            ("gets no token", pod["automountServiceAccountToken"] == false),
            ("disables service links", pod["enableServiceLinks"] == false),
            ("has one container", pod["containers"].as_array().unwrap().len() == 1),
        ];
        for (rule, holds) in rules {
            assert!(holds, "{} {rule}", set.reference);
        }
        let allowed = ["configMap", "secret", "emptyDir", "name"];
        for volume in pod["volumes"].as_array().unwrap() {
            assert!(
                volume.as_object().unwrap().keys().all(|key| allowed.contains(&key.as_str())),
                "{volume}"
            );
        }
        for mount in container["volumeMounts"].as_array().unwrap() {
            assert!(mount.get("subPath").is_none(), "{mount} would not see changes");
        }
    }
}

fn base() -> Value {
    json!({
        "apiVersion": "gantry.rs/v1",
        "kind": "RocketMQCluster",
        "metadata": { "name": "mq", "namespace": "default" },
        "spec": {
            "version": "0.3.0",
            "nameServers": { "replicas": 2 },
            "brokers": {
                "groups": 2,
                "replicasPerGroup": 2,
                "replication": { "mode": "Sync" },
                "storage": { "size": "10Gi" },
            },
            "listeners": [
                { "name": "internal", "type": "PodService", "port": 10911 },
                { "name": "outside", "type": "NodePort", "port": 20911 },
            ],
        },
    })
}

fn with_controllers() -> Value {
    let mut manifest = base();
    manifest["spec"]["brokers"]["replication"]["mode"] = json!("Controller");
    manifest
}

fn with_all_roles() -> Value {
    let mut manifest = with_controllers();
    manifest["spec"]["proxy"] = json!({ "enabled": true, "resources": { "requests": { "cpu": "100m" } } });
    manifest["spec"]["gateway"] = json!({ "enabled": true, "resources": { "requests": { "cpu": "100m" } } });
    manifest["spec"]["console"] = json!({ "enabled": true });
    manifest
}

fn with_remoting_port() -> Value {
    let mut manifest = with_all_roles();
    manifest["spec"]["proxy"]["remoting"] = json!({ "service": { "type": "LoadBalancer" } });
    manifest
}

fn with_relays() -> Value {
    let mut manifest = base();
    manifest["spec"]["listeners"][0]["type"] = json!("NodeLocal");
    manifest
}

fn with_archive() -> Value {
    let mut manifest = base();
    manifest["spec"]["archive"] = json!({ "url": "s3://backups/own", "site": "a", "primary": "a" });
    manifest["spec"]["restore"] = json!({ "from": { "url": "s3://backups/source" } });
    manifest
}

fn with_users() -> Value {
    let mut manifest = with_all_roles();
    manifest["spec"]["acl"] = json!({ "enabled": true, "superUserSecretRef": { "name": "admin" } });
    manifest
}

fn load(manifest: &Value) -> Result<Validated, String> {
    manifest::load(&manifest.to_string()).map_err(|problems| format!("{problems:?}"))
}

fn check(name: &str, changed: &Value, expected: Effect) {
    check_from(&base(), name, changed, expected);
}

fn check_from(base: &Value, name: &str, changed: &Value, expected: Effect) {
    match (load(changed), expected) {
        (Err(problems), _) => panic!("{name}: {problems}"),
        (Ok(_), Immutable) => {}
        (Ok(changed), _) => assert_eq!(effect(&load(base).unwrap(), &changed), expected, "{name}"),
    }
}

fn objects_of(manifest: &Validated) -> Vec<Object> {
    let mut observed = new_cluster(manifest);
    observed.operator.certificate_kind = true;
    observed.operator.monitoring_kinds = true;
    let first = planner::objects(manifest, &observed, now());
    assign_addresses(&mut observed, &first);
    planner::objects(manifest, &observed, now())
}

fn effect(before: &Validated, after: &Validated) -> Effect {
    let by_name = |objects: Vec<Object>| -> BTreeMap<_, _> {
        objects.into_iter().map(|object| (object.reference, object.json)).collect()
    };
    let (before, after) = (by_name(objects_of(before)), by_name(objects_of(after)));
    let spec = |json: &Value, path: &str| json.pointer(path).cloned().unwrap_or_default();
    let sets: Vec<_> = before
        .iter()
        .filter(|(reference, _)| reference.kind == Kind::StatefulSet)
        .filter_map(|(reference, json)| Some((reference, json, after.get(reference)?)))
        .collect();
    let differ =
        |path: &str| sets.iter().filter(|(_, old, new)| spec(old, path) != spec(new, path)).count() > 0;
    let restarts = |role: &str| {
        let path = "/spec/template";
        let of_role = sets.iter().filter(|(reference, ..)| reference.name.contains(role));
        of_role.into_iter().any(|(_, old, new)| spec(old, path) != spec(new, path))
    };
    let sets_now = |objects: &BTreeMap<_, _>| {
        objects
            .keys()
            .filter(|reference: &&planner::object::ObjectRef| reference.kind == Kind::StatefulSet)
            .cloned()
            .collect::<Vec<_>>()
    };
    match (restarts("broker"), restarts("namesrv")) {
        (true, true) => return ALL,
        (true, false) => return BROKER,
        (false, true) => return NAMESRV,
        (false, false) if restarts("controller") => return CONTROLLER,
        (false, false) => {}
    }
    for (kind, name, effect) in [
        (Kind::Deployment, "mq-proxy", PROXY),
        (Kind::Deployment, "mq-gateway", GATEWAY),
        (Kind::Deployment, "mq-console", CONSOLE),
        (Kind::DaemonSet, "mq-relay", RELAY),
    ] {
        let name = planner::object::ObjectRef::new(kind, name);
        if before
            .get(&name)
            .zip(after.get(&name))
            .is_some_and(|(old, new)| old["spec"]["template"] != new["spec"]["template"])
        {
            return effect;
        }
    }
    if differ("/spec/replicas") || sets_now(&before) != sets_now(&after) {
        return Pods;
    }
    if differ("/spec/volumeClaimTemplates") {
        return Volumes;
    }
    let live = |objects: &BTreeMap<planner::object::ObjectRef, Value>| -> Vec<Value> {
        let configs = objects.iter().filter(|(reference, _)| reference.name.ends_with("-live"));
        configs.map(|(_, json)| json["data"].clone()).collect()
    };
    if live(&before) != live(&after) {
        return Live;
    }
    if before == after { Nothing } else { Objects }
}

fn at<'a>(value: &'a mut Value, path: &str) -> &'a mut Value {
    path.split('.').fold(value, |value, name| &mut value[name])
}

fn collect(schema: &Value, path: &str, leaves: &mut BTreeSet<String>) {
    match schema["properties"].as_object() {
        Some(properties) => {
            for (name, child) in properties {
                let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
                collect(child, &path, leaves);
            }
        }
        None => {
            leaves.insert(path.to_owned());
        }
    }
}
