//! Keys without a value: only a known field may be null, in every kind and at every depth.

use manifest::documents::{Document, Kind};
use manifest::{LAST_APPLIED, crd, dropped_keys, load_all};
use serde_json::{Value, json};

fn problems(brokers: &str, rest: &str) -> String {
    let text = format!(
        "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: dev, creationTimestamp: null }}\n\
         spec:\n  version: 0.3.0\n  brokers:\n    storage: {{ size: 1Gi }}\n    {brokers}\n{rest}"
    );
    load_all(&text).err().map(|problems| problems.to_string()).unwrap_or_default()
}

#[test]
fn a_missing_space_or_a_full_width_colon_is_rejected_with_the_correction() {
    let cases = [
        (
            "replication: {mode:Sync}",
            r#"replication["mode:Sync"]: unknown field; a space is missing after the colon, write `mode: Sync`"#,
        ),
        (
            "flush: {mode：Sync}",
            r#"flush["mode：Sync"]: unknown field; the colon is a full-width one (U+FF1A), write `mode: Sync`"#,
        ),
        (
            "flush:\n      mode:Sync",
            r#"flush: "mode:Sync": must be a map of fields; a space is missing after the colon, write `mode: Sync`"#,
        ),
        (
            "flush: {mode=Sync}",
            r#"flush["mode=Sync"]: unknown field; a colon is missing, write `mode: Sync`"#,
        ),
        ("replicaton:", "replicaton: null: unknown field, did you mean replication?"),
        (
            "config: {maxMesageSize}",
            "config.maxMesageSize: null: unknown field, did you mean maxMessageSize?",
        ),
        (
            "scheduling: {tolerations: [{key: a, Exists}]}",
            "scheduling.tolerations[0].Exists: null: unknown field; remove it",
        ),
        (
            "podTemplate: {spec: {containers: [{name: broker, tty: null, stdn}]}}",
            "podTemplate.spec.containers[0].stdn: null: unknown field; remove it",
        ),
    ];
    for (field, expected) in cases {
        assert_eq!(problems(field, ""), format!("spec.brokers.{expected}"));
    }
}

#[test]
fn known_fields_and_well_formed_map_keys_may_be_null() {
    for field in [
        "flush: {mode: null}",
        "config: {maxMessageSize: null}",
        "scheduling: {nodeSelector: {example.com/disk: null}, tolerations: [{key: a, value: null}]}",
        "podTemplate: {metadata: {creationTimestamp: null}, spec: null}",
    ] {
        assert_eq!(problems(field, ""), "", "{field}");
    }
    assert_eq!(problems("", "  allowedNamespaces: {matchLabels: null}"), "");
}

/// Returns, for every object and map in a schema, a value that has the key `a:b` there.
fn with_joined_key(schema: &Value) -> Vec<Value> {
    let mut values = Vec::from_iter((schema["type"] == "object").then(|| json!({ "a:b": null })));
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        values.extend(with_joined_key(field).into_iter().map(|value| json!({ name: value })));
    }
    values.extend(schema.get("items").into_iter().flat_map(with_joined_key).map(|value| json!([value])));
    values
}

#[test]
fn no_object_or_map_of_a_cluster_drops_a_joined_key() {
    let schema = &crd::definition()["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
    let specs = with_joined_key(&schema["properties"]["spec"]);
    assert!(specs.len() > 50, "{}", specs.len());
    for spec in specs {
        let found = manifest::read(&json!({ "metadata": { "name": "dev" }, "spec": spec })).unwrap_err();
        assert!(
            ["write `a: b`", "unknown field `a:b`"].iter().any(|words| found.to_string().contains(words)),
            "{spec}: {found}"
        );
    }
}

#[test]
fn other_kinds_reject_joined_keys_without_quoting_passwords() {
    let document = |kind: &str, fields: &str| {
        let head = format!("---\napiVersion: gantry.rs/v1\nkind: {kind}\nmetadata: {{ name: a }}");
        problems("", &format!("{head}\nspec: {{ clusterRef: {{ name: dev }}, {fields} }}"))
    };
    for kind in Kind::ALL.map(Kind::as_str) {
        assert!(document(kind, "a:b").contains("write `a: b`"), "{kind}");
    }
    let deny =
        document("RocketMQUser", "policies: [{ resource: 'Topic:payroll', actions: [Sub], effect:Deny }]");
    assert!(deny.contains("write `effect: Deny`"), "{deny}");
    let password = document("RocketMQUser", "password:hunter2");
    assert!(password.contains("password:...") && !password.contains("hunter2"), "{password}");
    let secret = problems("", "---\n{ apiVersion: v1, kind: Secret, metadata: { name: a, namespace:b } }");
    assert!(secret.contains("unknown field"), "{secret}");
}

#[test]
fn keys_that_kubectl_apply_dropped_are_found_in_its_annotation() {
    let stored = |spec: Value, applied: Value| {
        let applied = json!({ "metadata": { "name": "a" }, "spec": applied }).to_string();
        json!({ "metadata": { "name": "a", "annotations": { LAST_APPLIED: applied } }, "spec": spec })
    };
    let cluster = |flush: Value| json!({ "version": "0.3.0", "brokers": { "flush": flush } });
    let dropped = |flush| dropped_keys(&stored(cluster(json!({})), cluster(flush))).to_string();
    assert_eq!(
        dropped(json!({ "Sync": null })).split_once(" (").map(|(_, remedy)| remedy),
        Some("kubectl apply dropped this key; correct the file and apply it again)")
    );
    assert_eq!(dropped(json!({ "mode": null })), "");

    let user = |policy: Value| json!({ "clusterRef": { "name": "dev" }, "policies": [policy] });
    let allow = json!({ "resource": "Topic:payroll", "actions": ["Sub"] });
    let typed = json!({ "resource": "Topic:payroll", "actions": ["Sub"], "effect:Deny": null });
    let problem = Document::read(Kind::User, &stored(user(allow), user(typed))).unwrap().problem.unwrap();
    assert!(problem.contains("write `effect: Deny`"), "{problem}");
}
