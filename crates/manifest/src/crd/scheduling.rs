//! Schemas of the Kubernetes types in scheduling fields, so that the API server rejects a misspelt key. They have only
//! names and types, because Kubernetes' descriptions would take the definition beyond its size limit.
//!
//! For the same reason, the terms of an affinity are open objects. They reach the operator unchanged, which rejects a
//! misspelt key in them.
//!
//! `allowedNamespaces` and `networkPolicyPeers` get no schema. For a client without strict field validation, the API server
//! drops an unknown key, and the empty selector that remains would admit everyone.

use serde_json::{Value, json};

/// Replaces the open schemas of the scheduling fields in every role.
pub(super) fn describe(schema: &mut Value) {
    for (name, field) in schema.get_mut("properties").and_then(Value::as_object_mut).into_iter().flatten() {
        match name.as_str() {
            "affinity" => close(field, affinity()),
            "tolerations" => close(&mut field["items"], toleration()),
            "topologySpreadConstraints" => close(&mut field["items"], spread_constraint()),
            _ => describe(field),
        }
    }
}

fn close(open: &mut Value, mut closed: Value) {
    open.as_object_mut().and_then(|open| open.remove("x-kubernetes-preserve-unknown-fields"));
    open["properties"] = closed["properties"].take();
}

fn toleration() -> Value {
    object([
        ("effect", text()),
        ("key", text()),
        ("operator", text()),
        ("tolerationSeconds", integer()),
        ("value", text()),
    ])
}

fn spread_constraint() -> Value {
    object([
        ("labelSelector", label_selector()),
        ("matchLabelKeys", list(&text())),
        ("maxSkew", integer()),
        ("minDomains", integer()),
        ("nodeAffinityPolicy", text()),
        ("nodeTaintsPolicy", text()),
        ("topologyKey", text()),
        ("whenUnsatisfiable", text()),
    ])
}

fn affinity() -> Value {
    let term = json!({ "type": "object", "x-kubernetes-preserve-unknown-fields": true });
    let terms = |required: Value| {
        object([
            ("preferredDuringSchedulingIgnoredDuringExecution", list(&term)),
            ("requiredDuringSchedulingIgnoredDuringExecution", required),
        ])
    };

    let nodes = terms(object([("nodeSelectorTerms", list(&term))]));
    let pods = terms(list(&term));
    object([("nodeAffinity", nodes), ("podAffinity", pods.clone()), ("podAntiAffinity", pods)])
}

fn label_selector() -> Value {
    // As in `adjust_nullable`, a key without a value must reach the operator.
    let labels = json!({ "type": "object", "additionalProperties": { "type": "string", "nullable": true } });
    object([("matchExpressions", requirements()), ("matchLabels", labels)])
}

fn requirements() -> Value {
    list(&object([("key", text()), ("operator", text()), ("values", list(&text()))]))
}

fn object<const N: usize>(fields: [(&str, Value); N]) -> Value {
    json!({ "type": "object", "properties": Value::from_iter(fields) })
}

fn list(entry: &Value) -> Value {
    json!({ "type": "array", "items": entry })
}

fn text() -> Value {
    json!({ "type": "string" })
}

fn integer() -> Value {
    json!({ "type": "integer" })
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;

    use k8s_openapi::api::core::v1::{Affinity, Toleration, TopologySpreadConstraint};
    use serde::Serialize;
    use serde::de::DeserializeOwned;

    use super::*;

    fn with_every_field(schema: &Value) -> Value {
        match (schema["type"].as_str().unwrap(), schema["properties"].as_object()) {
            (_, Some(fields)) => fields.iter().map(|(name, field)| (name, with_every_field(field))).collect(),
            ("object", None) if schema["x-kubernetes-preserve-unknown-fields"] == true => json!({}),
            ("object", None) => json!({ "a": "b" }),
            ("array", _) => json!([with_every_field(&schema["items"])]),
            ("integer", _) => json!(1),
            _ => json!("a"),
        }
    }

    fn assert_describes<T: Debug + Serialize + DeserializeOwned>(schema: &Value) {
        let given = with_every_field(schema);
        let read: T = serde_json::from_value(given.clone()).unwrap();

        assert_eq!(json!(read), given);
        // The API server would drop a field that the schema lacks.
        assert!(!format!("{read:?}").contains("None"), "{read:#?}");
    }

    #[test]
    fn the_schemas_have_exactly_the_fields_of_the_kubernetes_types() {
        assert_describes::<Toleration>(&toleration());
        assert_describes::<TopologySpreadConstraint>(&spread_constraint());
    }

    #[test]
    fn the_schema_of_an_affinity_has_all_its_lists_of_terms() {
        let read: Affinity = serde_json::from_value(with_every_field(&affinity())).unwrap();

        let text = format!("{read:?}");
        assert!(!text.contains("affinity: None") && !text.contains("execution: None"), "{read:#?}");
    }
}
