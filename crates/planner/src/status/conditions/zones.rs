//! The `ZoneRedundant` condition: whether most replicas of a broker group, or most controllers, share a zone. It only
//! informs: no other condition and no step depends on it.

use std::collections::BTreeMap;

use manifest::cluster::Scheduling;

use crate::observed::ObservedNode;
use crate::running::members::ObservedWorkload;
use crate::status::conditions::{ConditionState, View, state};

pub(super) const ZONE_REDUNDANT: &str = "ZoneRedundant";
const SPREAD: &str = "SpreadOverZones";
const SHARED: &str = "SharedZone";

/// Members that stand in for each other.
struct Replicas<'a, 'b> {
    workload: &'a ObservedWorkload<'b>,
    /// The section of the spec that schedules them.
    role: &'static str,
    scheduling: Scheduling,
}

impl View<'_, '_> {
    /// Returns the condition, or `None` if there are no zones or nothing to spread over them.
    pub(super) fn zone_redundant(&self) -> Option<ConditionState> {
        let all = self.replicated();
        if all.is_empty() || self.desired.observed.is_local {
            return None;
        }
        let Some(nodes) = self.desired.observed.nodes.known() else {
            let text = "the operator may not read nodes; set rbac.nodes in its chart";
            return Some(state("Unknown", "ZonesUnknown", text));
        };
        if nodes.values().all(|node| node.zone.is_none()) {
            return None;
        }

        if let Some(text) = all.iter().find_map(|replicas| replicas.shared_zone(nodes)) {
            return Some(state("False", SHARED, text));
        }
        if all.iter().all(|replicas| replicas.zones(nodes).count() == replicas.count()) {
            let text = "no zone has most replicas of a broker group, or most controllers";
            return Some(state("True", SPREAD, text));
        }

        // A pod that restarts has no zone for a moment, and usually returns to the zone of its volume.
        let before = self.desired.observed.cluster.condition(ZONE_REDUNDANT)?;
        match before.reason.as_str() {
            SPREAD => Some(state("True", SPREAD, &before.message)),
            SHARED => Some(state("False", SHARED, &before.message)),
            _ => None,
        }
    }

    fn replicated(&self) -> Vec<Replicas<'_, '_>> {
        let spec = self.desired.spec();
        let members = self.observed_members;
        let groups = members.groups.values().map(|group| Replicas {
            workload: &group.workload,
            role: "brokers",
            scheduling: spec.scheduling_of(&spec.brokers.scheduling),
        });
        let controllers = spec.controllers_in_effect().map(|controllers| Replicas {
            workload: &members.controllers.workload,
            role: "controllers",
            scheduling: spec.scheduling_of(&controllers.scheduling),
        });
        groups.chain(controllers).filter(|replicas| replicas.count() > 1).collect()
    }
}

impl Replicas<'_, '_> {
    fn count(&self) -> usize {
        (0..self.workload.replicas()).count()
    }

    /// Returns the zone and the name of each pod whose zone is known.
    fn zones<'a>(
        &'a self,
        nodes: &'a BTreeMap<String, ObservedNode>,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        let pods = self.workload.pods.range(..self.workload.replicas());
        pods.filter_map(|(_, pod)| Some((nodes.get(pod.node.as_ref()?)?.zone.as_deref()?, pod.name.as_str())))
    }

    /// Describes the zone that has more than half of the members, if there is one.
    fn shared_zone(&self, nodes: &BTreeMap<String, ObservedNode>) -> Option<String> {
        let mut by_zone: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (zone, pod) in self.zones(nodes) {
            by_zone.entry(zone).or_default().push(pod);
        }
        let (zone, pods) = by_zone.into_iter().find(|(_, pods)| pods.len() > self.count() / 2)?;

        let field = format!("spec.{}.scheduling", self.role);
        let remedy = if !self.scheduling.zones.is_empty() {
            format!("{field}.zones confines them")
        } else if nodes.values().all(|node| node.zone.as_deref().is_none_or(|other| other == zone)) {
            "Kubernetes has no node in another zone".to_owned()
        } else {
            format!("set {field}.zoneSpread to Required, and move one of them")
        };
        Some(format!("{} share zone {zone}; {remedy}", pods.join(", ")))
    }
}
