//! Generates the CustomResourceDefinition of `RocketMQCluster` from the types, adapts it to Kubernetes' requirements
//! and adds the CEL rules.

pub(crate) mod cel;
mod scheduling;
pub(crate) mod served;

use std::sync::LazyLock;

use kube::CustomResourceExt;
use serde_json::{Map, Value, json};

use crate::api_versions::FORMER_API_VERSION;
use crate::cluster::RocketMQCluster;
use crate::crd::cel::rules;
use crate::defaults::{fill, filled};
use crate::parse::to_yaml;
use crate::safe_defaults;

/// The JSON pointer to the schema within the definition.
const SCHEMA: &str = "/spec/versions/0/schema/openAPIV3Schema";
/// The maximum size of a list or map whose type declares none.
const DEFAULT_MAX_ENTRIES: i32 = 64;
/// The maximum length of a string whose type declares none.
const DEFAULT_MAX_LENGTH: i32 = 1_024;

const HEAD: &str =
    "# Generated from crates/manifest/src/cluster by `make generate`; a test fails when it is stale.\n";

/// What this crate validates and completes manifests with.
static INTERNAL: LazyLock<Value> = LazyLock::new(|| generate(|_| ()));
/// What the API server gets.
static SERVED: LazyLock<Value> = LazyLock::new(|| with_former_name(generate(served::adapt)));

fn generate(adapt_spec: fn(&mut Value)) -> Value {
    let mut definition = json!(RocketMQCluster::crd());
    if let Some(schema) = definition.pointer_mut(SCHEMA) {
        adapt_schema(schema);
        // Only the spec needs defaults from the API server.
        if let Some(spec) = schema.pointer_mut("/properties/spec") {
            add_empty_objects(spec);
            safe_defaults::remove_from_schema(spec);
        }
        adjust_nullable(schema);
        require_storage(schema);
        rules().iter().for_each(|rule| rule.add_to(schema));
        adapt_spec(&mut schema["properties"]["spec"]);
        complete_defaults(schema);
        default_status(&mut schema["properties"]["status"]);
    }
    definition
}

/// Returns the definition of `RocketMQCluster`.
pub fn definition() -> &'static Value {
    &SERVED
}

/// Returns the definition as it is committed and applied.
pub fn definition_yaml() -> String {
    format!("{HEAD}{}", to_yaml(definition()))
}

/// Returns a cluster as the API server stores it, which is without the defaults of tuning values.
pub fn with_defaults(cluster: &Value) -> Value {
    with_defaults_of(SERVED.pointer(SCHEMA).unwrap_or(&Value::Null), cluster)
}

/// Returns a cluster with the defaults of the API server and those of the operator.
pub fn with_all_defaults(cluster: &Value) -> Value {
    with_defaults_of(schema(), cluster)
}

fn with_defaults_of(schema: &Value, cluster: &Value) -> Value {
    let mut cluster = cluster.clone();
    if let Some(spec) = cluster.get_mut("spec") {
        fill(&schema["properties"]["spec"], spec);
    }
    cluster
}

/// Returns the schema of a whole cluster, with every default and with embedded Kubernetes objects as single values.
pub fn schema() -> &'static Value {
    INTERNAL.pointer(SCHEMA).unwrap_or(&Value::Null)
}

/// Returns the schema of a cluster's spec.
pub(crate) fn spec_schema() -> &'static Value {
    &schema()["properties"]["spec"]
}

/// Adds size limits to lists, maps and strings, and removes JSON Schema keywords that CRDs do not support.
pub(crate) fn adapt_schema(schema: &mut Value) {
    let Some(node) = schema.as_object_mut() else { return };
    for unknown in ["title", "$schema"] {
        node.remove(unknown);
    }
    for key in ["minimum", "maximum"] {
        if let Some(whole) = node.get(key).and_then(Value::as_f64).filter(|bound| bound.fract() == 0.0) {
            node.insert(key.to_owned(), json!(whole as i64));
        }
    }
    if let Some(Value::String(text)) = node.get_mut("description") {
        *text = text.replace('\n', " ");
    }
    let kind = node.get("type").and_then(Value::as_str).unwrap_or_default();
    let bound = match kind {
        "array" => Some(("maxItems", DEFAULT_MAX_ENTRIES)),
        "object" if node.contains_key("additionalProperties") => Some(("maxProperties", DEFAULT_MAX_ENTRIES)),
        "string" if !node.contains_key("enum") => Some(("maxLength", DEFAULT_MAX_LENGTH)),
        _ => None,
    };
    if let Some((key, bound)) = bound {
        node.entry(key).or_insert(bound.into());
    }
    each_child(node, &mut adapt_schema);
}

/// Defaults omitted objects to `{}`, so that the API server applies their nested defaults and CEL rules see them. An
/// optional object stays absent, because its presence has a meaning.
fn add_empty_objects(schema: &mut Value) {
    let Some(node) = schema.as_object_mut() else { return };
    let is_plain_object =
        node.get("properties").is_some() && node.get("nullable") != Some(&Value::Bool(true));
    if node.get("default").is_some_and(Value::is_object) && is_plain_object {
        node.insert("default".to_owned(), json!({}));
    }
    each_child(node, &mut add_empty_objects);
}

/// Gives a new object the status `observedGeneration: -1`. Helm and Flux judge health with kstatus, which takes an
/// object without that field to be up to date.
pub(crate) fn default_status(status: &mut Value) {
    status["default"] = json!({ "observedGeneration": -1 });
    status["properties"]["observedGeneration"]["default"] = json!(-1);
}

/// Makes `storage` required: it has no valid default, because only the user knows the size.
fn require_storage(schema: &mut Value) {
    let brokers = &mut schema["properties"]["spec"]["properties"]["brokers"];
    brokers["required"] = json!(["storage"]);
    if let Some(storage) = brokers["properties"]["storage"].as_object_mut() {
        storage.remove("default");
    }
}

/// Expands the defaults of objects that have CEL rules. The API server validates a default as written, without applying
/// nested defaults first.
fn complete_defaults(schema: &mut Value) {
    let Some(node) = schema.as_object_mut() else { return };
    each_child(node, &mut complete_defaults);
    if schema.get("x-kubernetes-validations").is_some()
        && let Some(default) = schema.get("default")
    {
        schema["default"] = filled(schema, default);
    }
}

/// Removes `nullable`, so that the API server treats null as unset, as `gantry up` does. Map values become nullable
/// instead: the API server would silently drop `{disk:ssd}`, which must reach the operator to be rejected.
pub(crate) fn adjust_nullable(schema: &mut Value) {
    let Some(node) = schema.as_object_mut() else { return };
    node.remove("nullable");
    each_child(node, &mut adjust_nullable);
    if let Some(Value::Object(values)) = node.get_mut("additionalProperties") {
        values.insert("nullable".to_owned(), Value::Bool(true));
    }
}

/// Makes a definition serve its only version under the former name too. The copy has no descriptions, because both must
/// fit into the annotation of a client-side `kubectl apply`.
pub(crate) fn with_former_name(mut definition: Value) -> Value {
    let versions = definition["spec"]["versions"].as_array_mut().expect("a definition lists its versions");
    assert_eq!(versions.len(), 1);

    let mut former = versions[0].clone();
    former["name"] = json!(FORMER_API_VERSION.trim_start_matches("gantry.rs/"));
    former["storage"] = json!(false);
    remove_descriptions(&mut former["schema"]["openAPIV3Schema"]);

    versions.push(former);
    definition
}

fn remove_descriptions(schema: &mut Value) {
    let Some(node) = schema.as_object_mut() else { return };
    node.remove("description");
    each_child(node, &mut remove_descriptions);
}

/// Visits the schemas of an object's fields, and of the entries of a list or map.
fn each_child(node: &mut Map<String, Value>, visit: &mut dyn FnMut(&mut Value)) {
    if let Some(Value::Object(properties)) = node.get_mut("properties") {
        properties.values_mut().for_each(&mut *visit);
    }
    for key in ["items", "additionalProperties"] {
        if let Some(child) = node.get_mut(key) {
            visit(child);
        }
    }
}
