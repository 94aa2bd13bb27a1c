//! The API versions `v1` and `v1alpha1`. They are two names of one schema, so the API server converts an object by
//! changing only its `apiVersion`.

use serde_json::{Value, json};

use crate::crd::each_child;

/// The API version of all kinds, in which the API server stores them.
pub const API_VERSION: &str = "gantry.rs/v1";

/// The name of the same API before 1.0. Files, owner references and older programs use it.
pub const FORMER_API_VERSION: &str = "gantry.rs/v1alpha1";

/// Returns whether a document's `apiVersion` is one of the two names.
pub(crate) fn is_served(api_version: &Value) -> bool {
    api_version == API_VERSION || api_version == FORMER_API_VERSION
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
