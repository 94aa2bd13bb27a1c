//! Generates the CustomResourceDefinitions of the three document kinds from the types. `read.rs` repeats their CEL
//! rules and adds further checks.

use std::sync::LazyLock;

use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

use super::{CommonSpec, GroupSpec, Kind, Status, TopicSpec, UserSpec};
use crate::crd;
use crate::parse::to_yaml;

const HEAD: &str =
    "# Generated from crates/manifest/src/documents by `make generate`; a test fails when it is stale.\n";

pub(super) const UNREAD_QUEUES: &str =
    "writeQueues must not exceed readQueues, or messages go to queues that no consumer reads";
pub(super) const PLACEMENT: &str =
    "placement.groups is required with type Groups, and not allowed with type All";
pub(super) const ONE_PASSWORD: &str = "password takes either secretRef or generate";

static DEFINITIONS: LazyLock<[Value; 3]> = LazyLock::new(|| Kind::ALL.map(build).map(crd::with_former_name));

/// Returns the definition of a kind.
pub fn definition(kind: Kind) -> &'static Value {
    &DEFINITIONS[kind as usize]
}

/// Returns the three definitions as YAML, as they are committed and applied.
pub fn definitions_yaml() -> String {
    format!("{HEAD}{}", Kind::ALL.map(|kind| to_yaml(definition(kind))).join("---\n"))
}

/// Returns the schema of a whole custom resource.
pub(crate) fn schema(kind: Kind) -> &'static Value {
    &definition(kind)["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
}

/// Returns the schema of a kind's spec.
pub(crate) fn spec_schema(kind: Kind) -> &'static Value {
    &schema(kind)["properties"]["spec"]
}

fn build(kind: Kind) -> Value {
    let (mut spec, short) = match kind {
        Kind::Topic => (schema_of::<TopicSpec>(), "rkt"),
        Kind::Group => (schema_of::<GroupSpec>(), "rkg"),
        Kind::User => (schema_of::<UserSpec>(), "rku"),
    };
    let common = schema_of::<CommonSpec>();
    for (name, field) in common["properties"].as_object().into_iter().flatten() {
        spec["properties"][name] = field.clone();
    }
    spec["required"] = common["required"].clone();
    spec["x-kubernetes-validations"] = json!(rules(kind));
    let mut status = schema_of::<Status>();
    crd::default_status(&mut status);
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {
            "name": format!("{}.gantry.rs", kind.plural()), "annotations": { "helm.sh/resource-policy": "keep" },
        },
        "spec": {
            "group": "gantry.rs", "scope": "Namespaced",
            "names": {
                "kind": kind.as_str(), "plural": kind.plural(), "singular": kind.as_str().to_lowercase(),
                "shortNames": [short], "categories": ["gantry"],
            },
            "versions": [{
                "name": "v1", "served": true, "storage": true, "subresources": { "status": {} },
                "additionalPrinterColumns": columns(kind),
                "schema": { "openAPIV3Schema": {
                    "type": "object", "description": spec["description"], "required": ["spec"],
                    "properties": { "spec": spec, "status": status },
                } },
            }],
        },
    })
}

/// Returns the columns of `kubectl get`.
fn columns(kind: Kind) -> Vec<Value> {
    let column = |name: &str, kind: &str, path: &str| json!({ "name": name, "type": kind, "jsonPath": path });
    let mut columns = vec![
        column("CLUSTER", "string", ".spec.clusterRef.name"),
        column("READY", "string", ".status.conditions[?(@.type==\"Ready\")].status"),
        column("STATUS", "string", ".status.conditions[?(@.type==\"Ready\")].reason"),
    ];

    if kind == Kind::Topic {
        columns.push(column("QUEUES", "integer", ".spec.writeQueues"));
        columns.push(column("ORDERED", "boolean", ".status.ordered"));
    }
    columns.push(column("AGE", "date", ".metadata.creationTimestamp"));
    columns
}

fn schema_of<T: JsonSchema>() -> Value {
    let settings = SchemaSettings::openapi3().with(|settings| settings.inline_subschemas = true);
    let mut schema = settings.into_generator().into_root_schema_for::<T>().to_value();
    crd::adapt_schema(&mut schema);
    crd::adjust_nullable(&mut schema);
    schema
}

fn rules(kind: Kind) -> Vec<Value> {
    let rule = |rule: &str, message: &str| json!({ "rule": rule, "message": message });
    let immutable = |field: &str| {
        rule(
            &format!(
                "has(self.{field}) ? has(oldSelf.{field}) && self.{field} == oldSelf.{field} : !has(oldSelf.{field})"
            ),
            &format!("{field} cannot change; create another custom resource"),
        )
    };
    let mut rules = vec![immutable("clusterRef"), immutable(&format!("{}Name", kind.noun()))];
    match kind {
        Kind::Topic => rules.extend([
            immutable("messageType"),
            rule("self.writeQueues <= self.readQueues", UNREAD_QUEUES),
            rule("(self.placement.type == 'Groups') == (size(self.placement.groups) > 0)", PLACEMENT),
        ]),
        Kind::Group => {}
        Kind::User => {
            rules.push(rule("!has(self.password.secretRef) || !has(self.password.generate)", ONE_PASSWORD))
        }
    }
    rules
}
