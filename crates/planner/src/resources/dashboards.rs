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
    let (cluster, namespace) = (&desired.names.cluster, &desired.names.namespace);
    // A cluster-wide sidecar puts the files of all namespaces into one directory.
    let file = format!("gantry-{namespace}-{cluster}.json");
    let body = json!({ "data": { file: dashboard(cluster, namespace, desired.uses_archive()) } });
    let mut object = object(desired, Part::Cluster, Kind::ConfigMap, &desired.names.dashboards(), body);
    object.json["metadata"]["labels"][LABEL] = json!("1");
    Some(object)
}

/// Returns the dashboard with a unique uid, because Grafana loads neither of two dashboards with the same uid, and with
/// this cluster preselected. Only a cluster with an archive gets the panels for it.
fn dashboard(cluster: &str, namespace: &str, has_archive: bool) -> String {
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
    if let Some(panels) = dashboard["panels"].as_array_mut().filter(|_| !has_archive) {
        panels.retain(|panel| !panel["targets"].to_string().contains("_archive_"));
    }
    dashboard.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dashboard_differs_only_in_uid_title_and_selection() {
        let built = dashboard("mq", "ns", true);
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
        assert!(!dashboard("mq", "other", true).contains(uid.as_str().unwrap()));
        assert!(!dashboard("mq", "ns", false).contains("archive"));
    }
}
