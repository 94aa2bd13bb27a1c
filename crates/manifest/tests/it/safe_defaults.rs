//! The defaults that follow the cluster's version, and the edits that are held back because of them.

use manifest::{Existing, Validated, check_omissions, crd, read, read_existing};
use serde_json::{Value, json};

/// Returns a cluster as the API server stores it.
fn stored(mut spec: Value) -> Value {
    if spec["brokers"]["storage"].is_null() {
        spec["brokers"]["storage"] = json!({ "size": "10Gi" });
    }
    crd::with_defaults(&json!({ "metadata": { "name": "mq", "namespace": "shop" }, "spec": spec }))
}

/// Returns a spec with the defaults that the API server stored for 0.3.
fn stored_by_0_3(version: &str) -> Value {
    json!({
        "version": version,
        "acl": { "enabled": false },
        "brokers": { "replicasPerGroup": 2, "replication": { "mode": "Async" }, "flush": { "mode": "Async" } },
        "listeners": [{ "name": "internal", "type": "PodService", "port": 10911, "tls": { "mode": "Disabled" } }],
    })
}

fn values(cluster: &Validated) -> String {
    let spec = &cluster.cluster().spec;
    let brokers = &spec.brokers;
    let listeners = Vec::from_iter(spec.listeners.iter().map(|listener| listener.tls.mode));

    format!(
        "{} {:?}, flush {:?}, deletes {}, acl {}, tls {:?} {listeners:?}",
        brokers.replicas_per_group,
        brokers.replication.mode,
        brokers.flush.mode,
        manifest::deletes_unexpired(spec),
        spec.acl.enabled,
        spec.tls.as_ref().map(|tls| tls.internal),
    )
}

fn running(version: &str) -> Existing {
    Existing { version: Some(version.to_owned()), has_controllers: false }
}

const SAFE: &str = "3 Controller, flush Sync, deletes false, acl true, tls Some(Required) [Permissive]";
const AS_IN_0_3: &str = "2 Async, flush Async, deletes true, acl false, tls None [Disabled]";

#[test]
fn omitted_fields_follow_the_named_version_or_else_the_running_one() {
    let cases = [
        (json!({}), Existing::default(), SAFE),
        (json!({}), running("1.0.0"), SAFE),
        (json!({}), running("0.3.0"), AS_IN_0_3),
        (json!({ "version": "0.3.2" }), Existing::default(), AS_IN_0_3),
        (json!({ "version": "1.0.0-rc.1" }), running("0.3.0"), SAFE),
    ];

    for (spec, existing, expected) in cases {
        let cluster = read_existing(&stored(spec.clone()), &existing).unwrap();
        assert_eq!(values(&cluster), expected, "{spec} {existing:?}");
    }
}

#[test]
fn the_api_server_stores_none_of_them() {
    let spec = &stored(json!({ "tls": {} }))["spec"];

    let pointers = [
        "/acl/enabled",
        "/brokers/flush/mode",
        "/brokers/replicasPerGroup",
        "/brokers/replication/mode",
        "/brokers/storage/whenFull",
        "/listeners/0/tls/mode",
        "/tls/internal",
    ];
    for pointer in pointers {
        let (parent, field) = pointer.rsplit_once('/').unwrap();
        // The patches of conditions and errors add a field, which needs its parent.
        assert_eq!(spec.pointer(parent).unwrap().get(field), None, "{pointer}");
    }
}

#[test]
fn a_named_value_is_obeyed_and_the_other_defaults_fit_it() {
    let outside = json!([
        { "name": "internal", "type": "NodeLocal", "port": 10911 },
        { "name": "outside", "type": "LoadBalancer", "port": 20911 },
    ]);
    let cases = [
        (
            stored_by_0_3("1.0.0"),
            "2 Async, flush Async, deletes false, acl false, tls Some(Required) [Disabled]",
        ),
        (json!({ "brokers": { "replicasPerGroup": 1 } }), "1 Async, flush Sync"),
        (json!({ "brokers": { "replicasPerGroup": 2 } }), "2 Controller, flush Sync"),
        (json!({ "brokers": { "replicasPerGroup": 1 }, "controllers": {} }), "1 Controller"),
        (json!({ "brokers": { "storage": { "type": "EmptyDir" } } }), "3 Async, flush Async"),
        (json!({ "brokers": { "config": { "cleanFileForciblyEnable": true } } }), "deletes true"),
        (json!({ "tls": { "clientAuth": "Optional" } }), "tls Some(Required)"),
        (json!({ "tls": { "internal": "Disabled" } }), "tls Some(Disabled) [Permissive]"),
        (json!({ "listeners": outside }), "[Permissive, Required]"),
    ];

    for (spec, expected) in cases {
        let found = values(&read(&stored(spec.clone())).unwrap());
        assert!(found.contains(expected), "{spec}: {found}");
    }
}

#[test]
fn listeners_require_tls_beside_one_that_requires_it_on_the_main_port() {
    let cases = [
        ("HostNetwork", json!({}), json!({}), Some("[Required, Required]")),
        ("HostNetwork", json!({ "mode": "Permissive" }), json!({}), Some("[Permissive, Permissive]")),
        ("PodIP", json!({}), json!({}), Some("[Permissive, Permissive]")),
        ("PodIP", json!({ "mode": "Required" }), json!({}), Some("[Required, Required]")),
        // Plain text must not leave Kubernetes by omission.
        ("HostNetwork", json!({}), json!({ "mode": "Permissive" }), None),
    ];

    for (kind, tls, internal_tls, expected) in cases {
        let listeners = json!([
            { "name": "internal", "type": "PodService", "port": 10911, "tls": internal_tls },
            { "name": "direct", "type": kind, "port": 20911, "tls": tls },
        ]);

        let found = read(&stored(json!({ "listeners": listeners }))).map(|cluster| values(&cluster));
        let modes = found.as_ref().ok().and_then(|text| text.split_once(") ")).map(|(_, modes)| modes);
        assert_eq!(modes, expected, "{listeners}: {found:?}");
    }
}

#[test]
fn a_cluster_with_controllers_keeps_them() {
    let mut cluster = stored(json!({ "brokers": { "replicasPerGroup": 1 } }));

    for (controllers, expected) in
        [(json!({ "identity": "a1" }), "1 Controller"), (json!({ "replicas": 3 }), "1 Async")]
    {
        cluster["status"] = json!({ "version": "1.0.0", "controllers": controllers });

        let found = values(&read(&cluster).unwrap());
        assert!(found.starts_with(expected), "{controllers}: {found}");
    }
}

/// Returns the error of an edit, without its patches.
fn held(before: &Value, after: &Value) -> Option<String> {
    let before = read(&stored(before.clone())).unwrap();
    let after = read_existing(&stored(after.clone()), &Existing::running(&before.cluster().spec)).unwrap();

    let problems = check_omissions(&before, &after).err()?.to_string();
    Some(problems.split(';').next().unwrap().to_owned())
}

#[test]
fn an_omission_that_would_surprise_is_held_back() {
    let one = |fields: Value| json!({ "version": "1.0.0", "acl": { "enabled": false }, "brokers": fields });
    let exposed = |version: &str| {
        let listeners = json!([{ "name": "internal", "type": "HostNetwork", "port": 10911 }]);
        let brokers = json!({ "replicasPerGroup": 1, "flush": { "mode": "Sync" } });
        json!({ "version": version, "acl": { "enabled": false }, "brokers": brokers, "listeners": listeners })
    };
    let with_proxy = |version: &str| {
        let mut spec = stored_by_0_3(version);
        spec["proxy"] = json!({ "enabled": true, "service": { "type": "LoadBalancer" } });
        spec
    };
    let mut weak_flush = json!({ "version": "1.0.0", "brokers": { "flush": { "mode": "Async" } } });
    weak_flush["acl"]["enabled"] = json!(true);

    let cases = [
        (stored_by_0_3("1.0.0"), json!({}), "spec.acl.enabled: is omitted"),
        (stored_by_0_3("0.3.0"), one(json!({})), "from \"Async\" to \"Controller\", which restarts"),
        (
            json!({ "version": "0.3.0", "brokers": { "replicasPerGroup": 1 } }),
            json!({ "version": "1.0.0", "brokers": { "replicasPerGroup": 1 } }),
            "spec.acl.enabled: is omitted, and so would change from false to true, which rejects clients",
        ),
        (
            exposed("0.3.0"),
            exposed("1.0.0"),
            "spec.listeners[0].tls.mode: is omitted, and so would change from \"Disabled\"",
        ),
        (with_proxy("0.3.0"), with_proxy("1.0.0"), "spec.proxy.service.tls.mode: is omitted"),
        (exposed("1.0.0"), exposed("0.3.0"), "which admits clients that are rejected now"),
        (json!({}), json!({ "version": "0.3.0" }), "from true to false, which admits clients"),
        (one(json!({})), json!({ "version": "0.3.0" }), "which rejects clients that use TLS"),
        (weak_flush, json!({}), "from \"Async\" to \"Sync\", which may be a mistake"),
        (
            json!({}),
            json!({ "brokers": { "replication": { "mode": "Sync" } } }),
            "cannot change from Controller",
        ),
    ];

    for (before, after, expected) in cases {
        let found = held(&before, &after).unwrap_or_default();
        assert!(found.contains(expected), "{before} -> {after}: {found}");
    }
}

#[test]
fn other_edits_pass() {
    let brokers = |fields: Value| json!({ "brokers": fields });
    let cases = [
        (stored_by_0_3("0.3.0"), stored_by_0_3("1.0.0")),
        (stored_by_0_3("1.0.0"), stored_by_0_3("0.3.0")),
        (stored_by_0_3("0.3.0"), json!({})),
        (brokers(json!({ "replicasPerGroup": 1 })), json!({})),
        (brokers(json!({ "flush": { "mode": "Async" } })), json!({})),
        (json!({}), brokers(json!({ "replicasPerGroup": 1 }))),
        (json!({}), json!({ "version": "1.0.1" })),
    ];

    for (before, after) in cases {
        assert_eq!(held(&before, &after), None, "{before} -> {after}");
    }
}

#[test]
fn the_first_patch_of_a_held_edit_keeps_every_value() {
    assert_first_patch_keeps(stored_by_0_3("1.0.0"), json!({}));
    assert_first_patch_keeps(json!({}), json!({ "version": "0.3.0" }));
}

fn assert_first_patch_keeps(before: Value, after: Value) {
    let before = read(&stored(before)).unwrap();
    let existing = Existing::running(&before.cluster().spec);
    let resolved = |cluster: &Value| read_existing(cluster, &existing).unwrap();
    let mut replaced = stored(after);

    let message = check_omissions(&before, &resolved(&replaced)).unwrap_err().to_string();
    assert!(message.len() < 900, "a condition's message would be cut: {message}");
    let (command, rest) = message.split_once(" -p '").unwrap();
    assert!(command.ends_with("`kubectl patch rktmq mq -n shop --type json"), "{message}");

    let operations: Vec<Value> = serde_json::from_str(rest.split('\'').next().unwrap()).unwrap();
    for operation in operations {
        let (parent, field) = operation["path"].as_str().unwrap().rsplit_once('/').unwrap();
        replaced.pointer_mut(parent).unwrap()[field] = operation["value"].clone();
    }
    assert_eq!(values(&resolved(&replaced)), values(&before));
}

#[test]
fn applying_a_file_keeps_the_stored_values_that_no_earlier_file_named() {
    let file = read(&stored(json!({ "version": "1.0.0" }))).unwrap();
    let mut live = stored(stored_by_0_3("0.3.0"));
    let earlier_file = json!({ "spec": { "brokers": { "flush": { "mode": "Async" } } } });
    live["metadata"]["annotations"] = json!({ manifest::LAST_APPLIED: earlier_file.to_string() });

    let applied = file.applied_to(&live, &running("0.3.0")).unwrap();

    assert_eq!(
        values(&applied),
        "2 Async, flush Sync, deletes false, acl false, tls Some(Required) [Disabled]"
    );
}

#[test]
fn applying_a_file_with_listeners_drops_their_stored_modes() {
    let spec = json!({ "version": "1.0.0", "listeners": [{ "name": "internal", "type": "PodService", "port": 10911 }] });
    let mut live = stored(stored_by_0_3("0.3.0"));
    live["metadata"]["annotations"] = json!({ manifest::LAST_APPLIED: json!({ "spec": spec }).to_string() });

    let applied = read(&stored(spec)).unwrap().applied_to(&live, &running("0.3.0")).unwrap();

    assert!(values(&applied).ends_with("[Permissive]"), "{}", values(&applied));
}
