//! Tests of the generated users, and of the TLS that ports outside Kubernetes get by default.

use k8s_openapi::ByteString;

use super::*;

const GENERATED: &str = "acl: { enabled: true }, tls: { internal: Required },";

fn closed(version: &str, extra: &str) -> World {
    let mut world = World::new(versioned(version, "Permissive", extra), false);
    settle(&mut world);
    world
}

fn value(world: &World, name: &str, key: &str) -> Option<String> {
    text(&world.objects.get(&secret(name))?.json, key)
}

#[test]
fn one_secret_has_all_that_an_application_needs_and_is_owned_by_the_volumes() {
    let world =
        closed("1.0.0", &format!("{GENERATED} proxy: {{ enabled: true }}, gateway: {{ enabled: true }},"));

    let application = &world.objects[&secret("mq-app")].json;
    let keys = Vec::from_iter(application["data"].as_object().unwrap().keys().map(String::as_str)).join(" ");
    assert_eq!(
        keys,
        "amqp ca.crt client.properties clusterName endpoints mqtt namesrvAddr namesrvAddr.ips password username"
    );
    for name in ["mq-admin", "mq-app"] {
        let owners = &world.objects[&secret(name)].json["metadata"]["ownerReferences"];
        assert_eq!(owners[1]["name"], "data-mq-broker-0-0", "{name}");
    }

    let settings = value(&world, "mq-access", "acl.properties").unwrap();
    assert!(settings.contains("=The credentials are in the Secret mq-app in namespace "), "{settings}");
    assert!(world.objects.contains_key(&secret("mq-inner-user")));
    assert_eq!(reason(&world, "Ready"), "AllInSync");
}

#[test]
fn no_application_user_appears_in_an_old_version_or_beside_a_named_super_user() {
    for (version, extra, expected) in [("0.3.0", GENERATED, [true, false]), ("1.0.0", ACL, [false, false])] {
        let world = closed(version, &format!("{extra}{}", if extra == ACL { INTERNAL } else { "" }));

        assert_eq!(["mq-admin", "mq-app"].map(|name| world.objects.contains_key(&secret(name))), expected);
        assert_eq!(value(&world, "mq-access", "application-users"), None);
        assert_eq!(
            value(&world, "mq-access", "acl.properties").unwrap(),
            "aclDefaultPolicy=deny\naclMode=enforce\n"
        );
    }
}

#[test]
fn new_broker_group_gets_the_stored_users_even_if_it_inherits_no_topics() {
    let with_groups = |groups: u32| {
        let text = format!(
            "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: mq }}\n\
             spec: {{ version: 1.0.0, nameServers: {{ replicas: 1 }}, brokers: {{ groups: {groups}, replicasPerGroup: 2, \
             replication: {{ mode: Async }}, topicInheritance: None, storage: {{ size: 4Gi }} }} }}"
        );
        manifest::load(&text).unwrap()
    };
    let mut world = World::new(with_groups(1), false);
    settle(&mut world);

    world.manifest = with_groups(2);
    settle(&mut world);

    assert!(world.history.contains(&"CopyMetadata [0] 1".to_owned()), "{:?}", world.history);
}

#[test]
fn only_a_changed_password_is_delivered_and_the_cluster_is_not_ready_until_then() {
    let mut world = closed("1.0.0", GENERATED);
    let before = world.access().unwrap();

    world.remove(&secret("mq-app"));
    settle(&mut world);
    assert_eq!(value(&world, "mq-app", "username").unwrap(), "gantry-app");
    assert_eq!(world.access().unwrap(), before);

    world.stale_revisions.insert("mq-broker-0-1".to_owned(), before.revision);
    let edited = world.objects.get_mut(&secret("mq-app")).unwrap();
    edited.json["data"]["previousPassword"] = json!(ByteString(b"old".to_vec()));
    edited.resource_version = "edited".to_owned();
    (0..5).for_each(|_| advance(&mut world, 1));
    assert!(world.access().unwrap().revision > before.revision);
    assert_eq!(reason(&world, "Ready"), "Securing");
}

#[test]
fn application_user_stays_until_its_secret_is_deleted_and_prevents_a_rollback() {
    let mut world = closed("1.0.0", GENERATED);
    let named = format!("{ACL} {INTERNAL}");

    world.manifest = versioned("1.0.0", "Permissive", &named);
    settle(&mut world);
    assert!(value(&world, "mq-access", "application-users").is_some());

    world.manifest = versioned("0.3.0", "Permissive", &named);
    assert!(world.live_plan().rejected);

    world.manifest = versioned("1.0.0", "Permissive", &named);
    world.remove(&secret("mq-app"));
    settle(&mut world);
    assert_eq!(value(&world, "mq-access", "application-users"), None);

    world.manifest = versioned("0.3.0", "Permissive", &named);
    assert!(!world.live_plan().rejected);
}

#[test]
fn ports_that_leave_kubernetes_require_tls_unless_the_manifest_names_a_mode() {
    let outside = "service: { type: LoadBalancer }";
    let named = "service: { type: NodePort, tls: { mode: Permissive } }";
    let cases = [
        ("1.0.0", "", "", None, ":1883"),
        ("1.0.0", outside, outside, Some("gateway=enforcing,proxy=enforcing"), ":8883"),
        (
            "1.0.0",
            &format!("remoting: {{ {outside} }}"),
            named,
            Some("gateway=permissive,remoting=enforcing"),
            ":1883",
        ),
        ("0.3.0", outside, outside, None, ":1883"),
    ];

    for (version, proxy, gateway, expected, mqtt_port) in cases {
        let frontends =
            format!("proxy: {{ enabled: true, {proxy} }}, gateway: {{ enabled: true, {gateway} }},");
        let world = closed(version, &format!("{GENERATED} {frontends}"));

        let settings =
            planner::properties::read(&value(&world, "mq-access", "tls-proxy.properties").unwrap()).unwrap();
        assert_eq!(settings["tls.server.mode"], "permissive");
        assert_eq!(settings.get("tls.server.listenerModes").map(String::as_str), expected, "{frontends}");
        assert!(value(&world, "mq-admin", "mqtt").unwrap().ends_with(mqtt_port), "{frontends}");
    }
}
