//! `gantry plan --effective`: prints a manifest with all defaults filled in.

use manifest::{Validated, crd};
use serde_json::{Value, json};

use crate::output::{self, Format};

pub fn show(manifest: &Validated, format: Format) -> std::io::Result<()> {
    let effective = effective(manifest);
    match format {
        Format::Json => output::json(&effective),
        Format::Text => output::raw(format!("{}\n", manifest::to_yaml(&effective).trim_end()).as_bytes()),
    }
}

/// The manifest with the defaults of the schema, and those that depend on other fields.
fn effective(manifest: &Validated) -> Value {
    let mut cluster = manifest.cluster().clone();
    cluster.spec.controllers = cluster.spec.controllers_in_effect().cloned();
    cluster.spec = cluster.spec.with_scheduling_in_roles();

    let mut json = json!(cluster);
    let effective = manifest::resolve(manifest);
    if let Some(controllers) = &effective.controllers {
        let spec = &mut json["spec"];
        set(
            &mut spec["brokers"]["replication"],
            "minInSyncReplicas",
            json!(controllers.min_in_sync_replicas),
        );
    }
    let mut json = crd::with_all_defaults(&json);
    let spec = &mut json["spec"];
    set(spec, "clusterName", json!(effective.cluster_name));
    set(spec, "serviceAccountName", json!(effective.name));
    if effective.brokers.required_acks > 1 {
        set(&mut spec["brokers"]["replication"], "requiredAcks", json!(effective.brokers.required_acks));
    }
    let listeners = spec["listeners"].as_array_mut().into_iter().flatten();
    for (port, listener) in (FIRST_NAME_SERVER_PORT..).zip(listeners) {
        set(listener, "nameServerPort", json!(port));
    }
    json["apiVersion"] = json!(manifest::API_VERSION);
    json["kind"] = json!(manifest::KIND);
    json
}

/// Name server port of the first listener. Each further listener uses the next port.
const FIRST_NAME_SERVER_PORT: i32 = 9876;

fn set(object: &mut Value, name: &str, value: Value) {
    if object[name].is_null() {
        object[name] = value;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn controller_mode_fills_in_controllers_and_min_in_sync_replicas() {
        let text = "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: { name: mq }\n\
                    spec: { version: 0.3.0, brokers: { replication: { mode: Controller }, storage: { size: 1Gi } } }\n";
        let manifest = manifest::load(text).unwrap();
        let shown = effective(&manifest);
        let read = manifest::load(&manifest::to_yaml(&shown)).unwrap();
        assert_eq!(manifest::resolve(&read), manifest::resolve(&manifest));
        assert_eq!(shown["spec"]["controllers"]["replicas"], 3);
        assert_eq!(shown["spec"]["brokers"]["replication"]["minInSyncReplicas"], 1);
    }

    #[test]
    fn effective_manifest_is_equivalent_and_has_defaults() {
        let text = "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: { name: mq }\n\
                    spec: { version: 0.3.0, brokers: { replication: { mode: Sync }, storage: { size: 1Gi } } }\n";
        let manifest = manifest::load(text).unwrap();
        let shown = effective(&manifest);
        let read = manifest::load(&manifest::to_yaml(&shown)).unwrap();
        assert_eq!(manifest::resolve(&read), manifest::resolve(&manifest));
        let decided = [
            ("/spec/clusterName", json!("mq")),
            ("/spec/brokers/groups", json!(2)),
            ("/spec/brokers/replication/requiredAcks", json!(2)),
            ("/spec/listeners/0/nameServerPort", json!(9876)),
        ];
        for (path, value) in decided {
            assert_eq!(shown.pointer(path), Some(&value), "{path}");
        }
    }
}
