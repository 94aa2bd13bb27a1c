//! The ConfigMap that stores the last accepted manifest. While an edited manifest is rejected, the operator keeps
//! reconciling the cluster with this one. Plans do not include this ConfigMap.

use crate::labels::{Part, labels};
use crate::object::{Kind, Object, ObjectRef};
use crate::observed::ObservedCluster;
use crate::resources::child::{add_common_metadata, owner_reference};
use manifest::cluster::CommonMetadata;
use serde_json::{Value, json};

/// The key of the manifest in the ConfigMap.
const KEY: &str = "spec.json";
/// The key of the format version.
const FORMAT_KEY: &str = "format";
/// Format version of the state that the operator stores in Kubernetes: this ConfigMap and the cluster's status.
/// Increase it whenever an older operator would lose data.
const FORMAT: u32 = 1;

/// Returns the kind and name of the ConfigMap.
pub fn reference(cluster: &str) -> ObjectRef {
    ObjectRef::new(Kind::ConfigMap, format!("{cluster}-accepted"))
}

/// Builds the ConfigMap for an accepted `spec`.
pub fn object(cluster: &ObservedCluster, spec: &Value) -> Object {
    let reference = reference(&cluster.name);
    let version = spec["version"].as_str().or(cluster.status.version.as_deref()).unwrap_or_default();
    let mut json = json!({
        "apiVersion": Kind::ConfigMap.api_version(),
        "kind": Kind::ConfigMap.as_str(),
        "metadata": {
            "name": reference.name,
            "namespace": cluster.namespace,
            "labels": labels(&cluster.name, Part::Cluster, spec["version"].as_str().unwrap_or_default()),
            "ownerReferences": [owner_reference(&cluster.name, &cluster.uid, version)],
        },
        "data": { KEY: spec.to_string(), FORMAT_KEY: FORMAT.to_string() },
    });
    add_common_metadata(
        &mut json,
        serde_json::from_value::<CommonMetadata>(spec["commonMetadata"].clone()).ok().as_ref(),
    );
    Object { reference, json }
}

/// Returns an error message if a newer operator wrote the ConfigMap. This operator must then leave the cluster alone.
pub fn newer_format_error(observed: &Value) -> Option<String> {
    // A missing format key means the oldest format.
    let format = observed["data"][FORMAT_KEY].as_str()?;
    let is_known = format.parse::<u32>().is_ok_and(|format| format <= FORMAT);
    (!is_known).then(|| {
        format!(
            "a newer operator manages this cluster: its format is {format}, this one knows up to {FORMAT}; run that version of \
             the operator, or a newer one"
        )
    })
}

/// Returns the `spec` stored in the ConfigMap.
pub fn spec(observed: &Value) -> Option<Value> {
    serde_json::from_str(observed["data"][KEY].as_str()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepted_manifest_round_trips() {
        let cluster = ObservedCluster {
            name: "c".to_owned(),
            namespace: "ns".to_owned(),
            ..ObservedCluster::default()
        };
        let given =
            json!({ "version": "0.3.0", "brokers": { "groups": 2, "podTemplate": { "x": [1, null] } } });
        let stored = object(&cluster, &given);
        assert_eq!(spec(&stored.json), Some(given.clone()));
        assert_eq!(spec(&json!({ "data": { KEY: "{" } })), None);
        assert_eq!(newer_format_error(&stored.json), None);
    }

    #[test]
    fn only_newer_format_is_rejected() {
        let stored =
            |format: Value| newer_format_error(&json!({ "data": { KEY: "{}", FORMAT_KEY: format } }));
        assert_eq!((stored(Value::Null), stored(json!("1"))), (None, None));
        for format in ["2", "2030-01"] {
            let why = stored(json!(format)).unwrap();
            assert!(why.contains(&format!("its format is {format}, this one knows up to 1;")), "{why}");
        }
    }
}
