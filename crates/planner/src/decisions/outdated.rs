//! Determines why a pod must restart, by comparing it with the current pod template.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::labels::{RESTART, TEMPLATE_HASH};
use crate::observed::ObservedPod;
use crate::resources::node_spread;

/// Returns a message with the reasons, or `None` if the pod is up to date.
pub(crate) fn reason(pod: &ObservedPod, template: &Value, resize_pending: bool) -> Option<String> {
    let annotation = |key: &str| template.pointer("/metadata/annotations")?.get(key)?.as_str();
    let mut reasons = Vec::new();

    if pod.annotations.get(TEMPLATE_HASH).map(String::as_str) != annotation(TEMPLATE_HASH) {
        let image = template.pointer("/spec/containers/0/image").and_then(Value::as_str).unwrap_or_default();
        if pod.image != image {
            reasons.push(format!("image {image}"));
        }
        if !config_maps(template).is_subset(&pod.config_maps.iter().map(String::as_str).collect()) {
            reasons.push("settings that need a restart".to_owned());
        }
        if annotation(RESTART)
            .is_some_and(|requested| pod.annotations.get(RESTART).map(String::as_str) != Some(requested))
        {
            reasons.push(format!("requested by {RESTART}"));
        }
        if reasons.is_empty() {
            reasons.push("another pod template".to_owned());
        }
    }

    if node_spread::must_be_recreated(pod, template) {
        reasons.push("it can run only on a node that has another replica".to_owned());
    }
    if resize_pending {
        reasons.push("its file system resize needs a restart".to_owned());
    }

    (!reasons.is_empty()).then(|| format!("{} restarts: {}", pod.name, reasons.join(", ")))
}

fn config_maps(template: &Value) -> BTreeSet<&str> {
    let volumes = template.pointer("/spec/volumes").and_then(Value::as_array);
    volumes.into_iter().flatten().filter_map(|volume| volume.pointer("/configMap/name")?.as_str()).collect()
}
