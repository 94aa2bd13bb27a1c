//! The objects of each stateless role: Service, Deployment, PodDisruptionBudget and autoscaler. `frontend.rs` and
//! `console.rs` provide the pod contents.

use manifest::cluster::{Autoscaling, Spread, Stateless, StatelessSpec};
use serde_json::json;

use super::pod::{self, Pod};
use super::ports::ports;
use super::{console, endpoints, frontend, remoting_port, service};
use crate::desired::Desired;
use crate::labels::Part;
use crate::object::{Kind, Object};
use crate::resources::child::annotated;
use crate::resources::workload::{Workload, of_role};
use crate::running::members::child;
use crate::topology::Topology;

pub(super) fn build(desired: &Desired, topology: &Topology) -> Vec<Object> {
    let mut objects = Vec::new();
    for spec in desired.spec().stateless_in_effect() {
        let name_servers =
            endpoints::endpoints(desired, topology.name_servers.listed).name_servers.unwrap_or_default();
        let mut workload = match spec.role {
            Stateless::Proxy => {
                frontend::workload(desired, &spec, &remoting_port::proxy_config(desired), &name_servers)
            }
            Stateless::Gateway => frontend::workload(
                desired,
                &spec,
                &frontend::gateway_config(desired, topology),
                &name_servers,
            ),
            Stateless::Console => console::workload(desired, &spec, &name_servers),
        };

        // New gateways wait for their home group. Running ones continue.
        let is_running = child(desired, Kind::Deployment, &desired.names.stateless(spec.role))
            .is_some_and(|observed| observed.json["spec"]["replicas"] != 0);
        let lacks_home = spec.role == Stateless::Gateway
            && desired.spec().gateway.enabled
            && topology.mqtt_home.is_none()
            && !topology.groups.is_empty();
        let replicas = if lacks_home && !is_running { 0 } else { replicas(desired, &spec) };

        objects.append(&mut workload.mounted);
        objects.push(service_of(desired, &spec));
        objects.extend(budget(desired, &spec));
        objects.push(deployment(desired, &spec, workload, replicas));
        objects.extend(autoscaler(desired, &spec));
    }

    objects.extend(remoting_port::service(desired));
    objects
}

fn service_of(desired: &Desired, spec: &StatelessSpec) -> Object {
    let part = Part::Stateless(spec.role);
    let ports = ports(spec.role).into_iter().map(|(name, number)| service::port(name, number, number));
    let given = spec.service.cloned().unwrap_or_default();
    let mut body = service::cluster_ip(&desired.selector(part), ports.collect(), false);
    body["spec"]["type"] = json!(given.kind);

    annotated(
        desired,
        part,
        Kind::Service,
        &desired.names.stateless(spec.role),
        json!(given.annotations),
        body,
    )
}

fn deployment(desired: &Desired, spec: &StatelessSpec, workload: Workload, replicas: i64) -> Object {
    let part = Part::Stateless(spec.role);
    let pod = Pod {
        part,
        annotations: &[],
        container: workload.container,
        volumes: workload.volumes,
        grace_s: workload.grace_s,
        host_network: false,
        scheduling: spec.scheduling,
        template: spec.pod_template,
    };

    // With required anti-affinity, there may be no free node for a surge pod.
    let unavailable =
        i32::from(desired.spec().scheduling_of(spec.scheduling).anti_affinity() == Spread::Required);
    let body = json!({ "spec": {
        "selector": { "matchLabels": desired.selector(part) },
        "strategy": { "type": "RollingUpdate", "rollingUpdate": { "maxSurge": 1, "maxUnavailable": unavailable } },
        "revisionHistoryLimit": 2,
        "template": pod::build(desired, pod),
    } });

    let mut deployment = of_role(desired, spec.role, Kind::Deployment, body);
    // Excluded from the hash, so that an autoscaler's change does not trigger a write.
    deployment.json["spec"]["replicas"] = json!(replicas);
    deployment
}

/// Returns the replica count, preserving the autoscaler's value. Omitting the field would reset it to 1 when
/// autoscaling is enabled.
fn replicas(desired: &Desired, spec: &StatelessSpec) -> i64 {
    if desired.spec().stopped {
        return 0;
    }
    let Some(Autoscaling { min, max, .. }) = spec.autoscaling else { return spec.replicas.into() };
    let observed = child(desired, Kind::Deployment, &desired.names.stateless(spec.role));
    let now = observed.and_then(|observed| observed.json["spec"]["replicas"].as_i64());
    now.unwrap_or(0).clamp(i64::from(*min), i64::from(*max))
}

fn budget(desired: &Desired, spec: &StatelessSpec) -> Option<Object> {
    let max_replicas = spec.autoscaling.map_or(spec.replicas, |autoscaling| autoscaling.max);
    let body = json!({ "spec": {
        "maxUnavailable": 1,
        // An unready pod holds no state that a node drain should wait for.
        "unhealthyPodEvictionPolicy": "AlwaysAllow",
        "selector": { "matchLabels": desired.selector(Part::Stateless(spec.role)) },
    } });
    let wanted = desired.spec().pod_disruption_budget.enabled && max_replicas > 1;
    wanted.then(|| of_role(desired, spec.role, Kind::PodDisruptionBudget, body))
}

fn autoscaler(desired: &Desired, spec: &StatelessSpec) -> Option<Object> {
    let autoscaling = spec.autoscaling.filter(|_| !desired.spec().stopped)?;
    let target = json!({ "type": "Utilization", "averageUtilization": autoscaling.target_cpu_percent });
    let body = json!({ "spec": {
        "scaleTargetRef": { "apiVersion": "apps/v1", "kind": "Deployment", "name": desired.names.stateless(spec.role) },
        "minReplicas": autoscaling.min,
        "maxReplicas": autoscaling.max,
        "metrics": [{ "type": "Resource", "resource": { "name": "cpu", "target": target } }],
    } });
    Some(of_role(desired, spec.role, Kind::HorizontalPodAutoscaler, body))
}
