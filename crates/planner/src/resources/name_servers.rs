//! The StatefulSet of the name servers.

use serde_json::{Value, json};

use super::container::{self, Container};
use super::pod::{self, Pod};
use super::{access_files, static_config};
use crate::desired::{Desired, HEALTH};
use crate::labels::Part;
use crate::object::{Kind, Object};
use crate::resources::child::object;
use crate::topology::Topology;

/// Termination grace period. A name server has no state to save.
const GRACE_S: u64 = 30;

/// The cluster autoscaler does not remove nodes whose pods have local volumes, unless this annotation lists them.
const SAFE_TO_EVICT_VOLUMES: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes";

pub(super) fn build(desired: &Desired, topology: &Topology) -> Object {
    let template = template(desired);
    let headless = desired.names.name_servers_headless();
    let body =
        stateful_set(desired, Part::NameServers, topology.name_servers.replicas, &headless, template, None);
    object(desired, Part::NameServers, Kind::StatefulSet, &desired.names.name_servers(), body)
}

/// Returns the name servers' pod template. It depends only on the manifest.
pub(crate) fn template(desired: &Desired) -> Value {
    let spec = &desired.spec().name_servers;
    let static_config = static_config::name_servers(desired).reference.name;
    let mut ports: Vec<(String, i32)> =
        desired.listeners().map(|(listener, port)| (format!("mq-{}", listener.name), port)).collect();
    ports.push(("health".to_owned(), HEALTH));
    let container = container::build(
        desired,
        &Container {
            component: "namesrv",
            image: desired.spec().image.overrides.namesrv.as_deref(),
            args: vec!["run".to_owned(), "--config=/etc/gantry/static/$(POD_NAME).properties".to_owned()],
            ports,
            mounts: vec![("static", "/etc/gantry/static"), ("data", "/data"), access_files::MOUNT],
            resources: &spec.resources,
        },
    );

    pod::build(
        desired,
        Pod {
            part: Part::NameServers,
            annotations: &[(SAFE_TO_EVICT_VOLUMES, "data")],
            container,
            volumes: vec![
                json!({ "name": "static", "configMap": { "name": static_config } }),
                json!({ "name": "data", "emptyDir": {} }),
                access_files::volume(desired),
            ],
            grace_s: GRACE_S,
            host_network: false,
            scheduling: &spec.scheduling,
            template: spec.pod_template.as_ref(),
        },
    )
}

/// Returns a StatefulSet that starts its pods in parallel and leaves their replacement to the planner (`OnDelete`).
pub(super) fn stateful_set(
    desired: &Desired,
    part: Part,
    replicas: u32,
    service: &str,
    template: Value,
    claim: Option<Value>,
) -> Value {
    let mut body = json!({ "spec": {
        "replicas": replicas,
        "serviceName": service,
        "selector": { "matchLabels": desired.selector(part) },
        "podManagementPolicy": "Parallel",
        "updateStrategy": { "type": "OnDelete" },
        "revisionHistoryLimit": 3,
        "template": template,
    } });

    if let Some(claim) = claim {
        body["spec"]["persistentVolumeClaimRetentionPolicy"] =
            json!({ "whenDeleted": "Retain", "whenScaled": "Retain" });
        body["spec"]["volumeClaimTemplates"] = json!([claim]);
    }
    body
}
