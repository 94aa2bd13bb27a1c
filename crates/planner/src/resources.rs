//! Builds the Kubernetes objects of a cluster, one file per object.
//!
//! Objects are built as the JSON that is applied. A test round-trips each one through the Kubernetes types to catch
//! misspelled fields and wrong types.

use crate::desired::Desired;
use crate::object::Object;
use crate::resources::secrets::internal_secret;
use crate::topology::Topology;

pub(crate) mod access_files;
pub(crate) mod addresses;
pub(crate) mod broker_selector;
pub(crate) mod broker_services;
pub(crate) mod brokers;
pub(crate) mod certificates;
pub(crate) mod child;
pub(crate) mod client_config;
mod console;
mod container;
pub(crate) mod controllers;
mod dashboards;
mod disruption_budgets;
pub(crate) mod endpoints;
mod frontend;
pub(crate) mod live_config;
mod monitors;
mod name_server_services;
pub(crate) mod name_servers;
mod network_policies;
pub(crate) mod node_spread;
pub(crate) mod pod;
pub(crate) mod pod_template;
mod ports;
pub(crate) mod relay_path;
mod relays;
mod remoting_port;
mod requests;
mod scheduling;
pub(crate) mod secrets;
mod service;
mod service_account;
mod stateless;
pub(crate) mod static_config;
pub(crate) mod volume_annotations;
mod workload;

/// Returns all objects in creation order, dependencies first.
pub(crate) fn build(desired: &Desired, topology: &Topology) -> Vec<Object> {
    let mut objects = Vec::from_iter(service_account::build(desired));
    objects.push(internal_secret(desired));
    objects.extend(name_server_services::build(desired, topology));
    objects.extend(broker_services::build(desired, topology));
    objects.extend(certificates::build(desired, topology));

    objects.push(static_config::name_servers(desired));
    objects.push(client_config::build(desired, topology));
    objects.extend(network_policies::build(desired, topology));
    objects.extend(disruption_budgets::build(desired, topology));

    objects.extend(relays::build(desired, topology));
    objects.push(name_servers::build(desired, topology));
    objects.extend(controllers::build(desired, topology));
    for (index, group) in &topology.groups {
        objects.push(static_config::group(desired, *index));
        objects.push(live_config::build(desired, topology, *index, group));
        objects.push(brokers::build(desired, *index, group));
    }

    objects.extend(stateless::build(desired, topology));
    objects.extend(monitors::build(desired));
    objects.extend(dashboards::build(desired));
    objects
}
