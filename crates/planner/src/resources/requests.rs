//! The default requests of containers. Without any, a pod is the first to starve on a busy node, and to be evicted.
//!
//! There are no default limits. A memory limit also bounds a broker's page cache and shrinks its budgets, and the kernel
//! kills a server that outgrows it. Worker threads follow only the requests that a manifest names.

use manifest::cluster::Stateless;
use serde_json::{Value, json};

use crate::labels::Part;

/// CPU and memory.
type Requests = [&'static str; 2];

/// For the containers that a `podTemplate` adds. A ResourceQuota rejects a pod in which any container has no request.
const ADDED: Requests = ["10m", "16Mi"];

fn of_server(part: Part) -> Requests {
    match part {
        Part::Group(_) => ["100m", "256Mi"],
        Part::Stateless(Stateless::Proxy | Stateless::Gateway) => ["100m", "128Mi"],
        Part::Relays => ["100m", "32Mi"],
        _ => ["25m", "64Mi"],
    }
}

/// Adds the requests that the containers of a pod spec lack.
pub(super) fn add_defaults(part: Part, spec: &mut Value) {
    // The requests of containers must fit into those of the whole pod, which only a `podTemplate` names.
    if spec.get("resources").is_some() {
        return;
    }

    for list in ["containers", "initContainers"] {
        for container in spec.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten() {
            let is_server = container["name"] == part.component();
            add(if is_server { of_server(part) } else { ADDED }, &mut container["resources"]);
        }
    }
}

/// Kubernetes takes a limit for a missing request, so a resource with a limit gets no default.
fn add(defaults: Requests, resources: &mut Value) {
    for (name, amount) in ["cpu", "memory"].into_iter().zip(defaults) {
        if resources["requests"][name].is_null() && resources["limits"][name].is_null() {
            resources["requests"][name] = json!(amount);
        }
    }
}
