//! The controllers' StatefulSet, headless Service and settings.

use manifest::cluster::{AccessMode, Controllers};
use serde_json::Value;

use super::brokers::{arguments, claim_template, mounts, settings_volumes, with_volumes};
use super::container::{self, Container};
use super::name_servers::stateful_set;
use super::pod::{self, Pod};
use super::service::{headless, port};
use super::{live_config, static_config};
use crate::desired::{ADMIN, CONTROLLER, Desired, HEALTH};
use crate::labels::Part;
use crate::object::{Kind, Object};
use crate::resources::child::object;
use crate::topology::Topology;

/// Termination grace period. A controller has nothing to flush, because everything that it acknowledged is on disk.
const GRACE_S: u64 = 30;

pub(super) fn build(desired: &Desired, topology: &Topology) -> Vec<Object> {
    let Some(spec) = desired.spec().controllers_in_effect() else { return Vec::new() };
    let Some(topology) = &topology.controllers else { return Vec::new() };

    let part = Part::Controllers;
    let names = &desired.names;
    // Controllers become ready by connecting to each other, so they need DNS names before they are ready.
    let service = headless(&desired.selector(part), vec![port("remoting", CONTROLLER, CONTROLLER)]);
    let claim = claim_template(desired, part, AccessMode::ReadWriteOnce, &topology.volume);
    let service_name = names.controllers_headless();
    let set =
        stateful_set(desired, part, topology.replicas, &service_name, template(desired, spec), Some(claim));

    vec![
        object(desired, part, Kind::Service, &service_name, service),
        static_config::controllers(desired),
        live_config::controllers(desired, topology),
        with_volumes(desired, part, &names.controllers(), &topology.volume, set),
    ]
}

/// Returns the controllers' pod template. It depends only on the manifest.
pub(crate) fn template(desired: &Desired, spec: &Controllers) -> Value {
    let ports = [("remoting", CONTROLLER), ("health", HEALTH), ("admin", ADMIN)];
    let container = Container {
        component: Part::Controllers.component(),
        image: desired.spec().image.overrides.controller.as_deref(),
        args: arguments(),
        ports: ports.map(|(name, port)| (name.to_owned(), port)).to_vec(),
        mounts: mounts(),
        resources: &spec.resources,
    };
    let static_config = static_config::controllers(desired).reference.name;

    pod::build(
        desired,
        Pod {
            part: Part::Controllers,
            annotations: &[],
            container: container::build(desired, &container),
            volumes: settings_volumes(desired, &static_config, &desired.names.controllers_live_config()),
            grace_s: GRACE_S,
            host_network: false,
            scheduling: &spec.scheduling,
            template: spec.pod_template.as_ref(),
        },
    )
}
