//! The ConfigMap with the Grafana dashboard, which Grafana's sidecar finds by its label. All clusters share one
//! dashboard definition, and only cluster-specific fields are set here.

use serde_json::{Value, json};

use crate::desired::Desired;
use crate::hash::hash8;
use crate::labels::Part;
use crate::object::{Kind, Object};
use crate::resources::child::object;

const DASHBOARD: &str = include_str!("../../../../deploy/dashboards/gantry.json");
/// The label that Grafana's sidecar watches by default.
const LABEL: &str = "grafana_dashboard";

pub(super) fn build(desired: &Desired) -> Option<Object> {
    if !desired.spec().monitoring.dashboards.enabled {
        return None;
    }

    let cluster = &desired.names.cluster;
    let namespace = &desired.names.namespace;
    // A cluster-wide sidecar puts the files of all namespaces into one directory.
    let file = format!("gantry-{namespace}-{cluster}.json");
    let features = [("_archive_", desired.uses_archive()), ("_mqtt_", desired.spec().gateway.enabled)];
    let unused = Vec::from_iter(features.into_iter().filter(|(_, is_used)| !is_used).map(|(infix, _)| infix));

    let body = json!({ "data": { file: dashboard(cluster, namespace, &unused) } });
    let mut object = object(desired, Part::Cluster, Kind::ConfigMap, &desired.names.dashboards(), body);
    object.json["metadata"]["labels"][LABEL] = json!("1");
    Some(object)
}

/// Returns the dashboard with a unique uid, because Grafana loads neither of two dashboards with the same uid, and with
/// this cluster preselected. Panels whose queries contain one of `unused` are left out.
fn dashboard(cluster: &str, namespace: &str, unused: &[&str]) -> String {
    let mut dashboard: Value = serde_json::from_str(DASHBOARD).expect("a test reads the file");
    dashboard["uid"] = json!(format!("gantry-{}", hash8(&json!([namespace, cluster]))));
    dashboard["title"] = json!(format!("Gantry cluster {namespace}/{cluster}"));

    for variable in dashboard["templating"]["list"].as_array_mut().into_iter().flatten() {
        let chosen = match variable["name"].as_str() {
            Some("namespace") => namespace,
            Some("cluster") => cluster,
            _ => continue,
        };
        variable["current"] = json!({ "text": chosen, "value": chosen });
    }

    if let Some(panels) = dashboard["panels"].as_array_mut() {
        panels.retain(|panel| !unused.iter().any(|infix| panel["targets"].to_string().contains(infix)));
    }
    dashboard.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dashboard_differs_only_in_uid_title_and_selection() {
        let built = dashboard("mq", "ns", &[]);
        let mut built: Value = serde_json::from_str(&built).unwrap();
        let variables = built["templating"]["list"].as_array_mut().unwrap();
        let chosen: Vec<Value> = variables
            .iter_mut()
            .map(|variable| variable.as_object_mut().unwrap().remove("current").into())
            .collect();
        assert_eq!(
            chosen,
            [json!(null), json!({ "text": "ns", "value": "ns" }), json!({ "text": "mq", "value": "mq" })]
        );
        let uid = built["uid"].take();
        assert!(uid.as_str().unwrap().len() <= 40 && built["title"] == "Gantry cluster ns/mq");
        let mut project: Value = serde_json::from_str(DASHBOARD).unwrap();
        project["uid"].take();
        project["title"] = built["title"].clone();
        assert_eq!(built, project);
        assert!(!dashboard("mq", "other", &[]).contains(uid.as_str().unwrap()));
        assert!(!dashboard("mq", "ns", &["_archive_"]).contains("archive"));
        assert!(!dashboard("mq", "ns", &["_mqtt_"]).contains("MQTT"));
    }

    #[test]
    fn panel_ids_are_unique() {
        let dashboard: Value = serde_json::from_str(DASHBOARD).unwrap();
        let panels = dashboard["panels"].as_array().unwrap();
        let ids = std::collections::BTreeSet::from_iter(panels.iter().map(|panel| panel["id"].as_u64()));
        assert_eq!(ids.len(), panels.len());
    }
}
