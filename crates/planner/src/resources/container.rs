//! The parts of the main container that all roles share: image, environment, probes and a restrictive security context.

use manifest::cluster::Resources;
use serde_json::{Value, json};

use crate::desired::Desired;

/// The role-specific parts of a container.
pub(super) struct Container<'a> {
    /// `broker`, `controller`, `namesrv`, `proxy`, `gateway`, `console` or `relay`.
    pub(super) component: &'a str,
    /// A full image reference that overrides the prefix and version.
    pub(super) image: Option<&'a str>,
    pub(super) args: Vec<String>,
    /// Name and number.
    pub(super) ports: Vec<(String, i32)>,
    /// Volume name and mount path.
    pub(super) mounts: Vec<(&'a str, &'a str)>,
    pub(super) resources: &'a Resources,
}

pub(super) fn build(desired: &Desired, container: &Container) -> Value {
    let ports = container.ports.iter();
    let mounts = container.mounts.iter();
    let mut json = json!({
        "name": container.component,
        "image": image(desired, container),
        "imagePullPolicy": desired.spec().image.pull_policy,
        "args": container.args,
        "env": [
            from_pod("POD_NAME", "metadata.name"),
            from_pod("POD_NAMESPACE", "metadata.namespace"),
            from_pod("POD_UID", "metadata.uid"),
            from_pod("POD_IP", "status.podIP"),
            from_pod("NODE_NAME", "spec.nodeName"),
        ],
        "ports": ports
            .map(|(name, port)| json!({ "name": name, "containerPort": port, "protocol": "TCP" }))
            .collect::<Vec<_>>(),
        "startupProbe": probe("/startupz", 2, 30),
        "livenessProbe": probe("/livez", 10, 3),
        "readinessProbe": probe("/readyz", 2, 2),
        "securityContext": {
            "allowPrivilegeEscalation": false,
            "readOnlyRootFilesystem": true,
            "capabilities": { "drop": ["ALL"] },
        },
        "volumeMounts": mounts
            .map(|(name, dir)| json!({ "name": name, "mountPath": dir }))
            .collect::<Vec<_>>(),
    });

    let Resources { requests, limits } = container.resources;
    for (name, amounts) in [("requests", requests), ("limits", limits)] {
        if !amounts.is_empty() {
            json["resources"][name] = json!(amounts);
        }
    }
    json
}

fn image(desired: &Desired, container: &Container) -> String {
    if let Some(image) = container.image {
        return image.to_owned();
    }

    let prefix = desired.spec().image.prefix.as_ref().unwrap_or(&desired.observed.operator.image_prefix);
    // An image tag cannot contain the `+` of `+build`.
    let tag = desired.effective.version.replace('+', "_");
    match container.component {
        // The console is part of the `gantry` CLI, and the relay is part of the broker's binary.
        "console" => format!("{prefix}gantry:{tag}"),
        "relay" => format!("{prefix}gantry-broker:{tag}"),
        component => format!("{prefix}gantry-{component}:{tag}"),
    }
}

fn from_pod(name: &str, path: &str) -> Value {
    json!({ "name": name, "valueFrom": { "fieldRef": { "apiVersion": "v1", "fieldPath": path } } })
}

fn probe(path: &str, period_s: i32, failures: i32) -> Value {
    json!({
        "httpGet": { "path": path, "port": "health", "scheme": "HTTP" },
        "periodSeconds": period_s,
        "timeoutSeconds": 1,
        "failureThreshold": failures,
    })
}
