//! Manifest types for pod scheduling, and how a role inherits `spec.scheduling`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::kubernetes::Object;
use super::{ClusterSpec, schema};

/// Pod scheduling settings.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Scheduling {
    /// Whether the replicas of one broker group, or the pods of another role, run on different nodes. With `Preferred`,
    /// brokers and controllers share a node only if no other can take them. Default: `Preferred`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub anti_affinity: Option<Spread>,
    /// Whether pods are spread over zones. Default: `Preferred`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone_spread: Option<Spread>,
    /// The number of zones to spread over, even while fewer have nodes: a pod then stays `Pending` instead of sharing a
    /// zone. It becomes `minDomains` of the spread constraint. Requires `zoneSpread: Required`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 16))]
    pub min_zones: Option<i32>,
    /// Pins each broker group to one zone: broker group g runs in the zone at index g modulo the length of this list.
    /// Requires `zoneSpread: Disabled`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1, max = 63)))]
    pub zones: Vec<String>,
    /// Labels that a node must have.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub node_selector: BTreeMap<String, String>,
    /// Tolerations of the pods.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::objects")]
    pub tolerations: Vec<Object>,
    /// Affinity of the pods, in addition to `antiAffinity` and `zones`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object")]
    pub affinity: Option<Object>,
    /// Priority class of the pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub priority_class_name: Option<String>,
    /// Topology spread constraints of the pods, in addition to `zoneSpread`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::objects")]
    pub topology_spread_constraints: Vec<Object>,
    /// Scheduler of the pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub scheduler_name: Option<String>,
    /// Runtime class of the pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub runtime_class_name: Option<String>,
}

/// How strictly pods are spread over nodes or zones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum Spread {
    Required,
    #[default]
    Preferred,
    Disabled,
}

impl Scheduling {
    /// Returns `antiAffinity`, or its default.
    pub fn anti_affinity(&self) -> Spread {
        self.anti_affinity.unwrap_or_default()
    }

    /// Returns `zoneSpread`, or its default.
    pub fn zone_spread(&self) -> Spread {
        self.zone_spread.unwrap_or_default()
    }
}

impl ClusterSpec {
    /// Returns the scheduling of a role: its own fields, those of `spec.scheduling` that it omits, and the defaults.
    pub fn scheduling_of(&self, role: &Scheduling) -> Scheduling {
        let own = role.clone();
        let mut shared = self.scheduling.clone().unwrap_or_default();

        // These two are valid only with one `zoneSpread` each.
        if own.zone_spread.is_some_and(|spread| spread != shared.zone_spread()) {
            shared.min_zones = None;
            shared.zones.clear();
        }

        Scheduling {
            anti_affinity: Some(own.anti_affinity.unwrap_or(shared.anti_affinity())),
            zone_spread: Some(own.zone_spread.unwrap_or(shared.zone_spread())),
            min_zones: own.min_zones.or(shared.min_zones),
            zones: unless_empty(own.zones, shared.zones),
            node_selector: unless_empty(own.node_selector, shared.node_selector),
            tolerations: unless_empty(own.tolerations, shared.tolerations),
            affinity: own.affinity.or(shared.affinity),
            priority_class_name: own.priority_class_name.or(shared.priority_class_name),
            topology_spread_constraints: unless_empty(
                own.topology_spread_constraints,
                shared.topology_spread_constraints,
            ),
            scheduler_name: own.scheduler_name.or(shared.scheduler_name),
            runtime_class_name: own.runtime_class_name.or(shared.runtime_class_name),
        }
    }

    /// Returns a spec of the same meaning without `spec.scheduling`, in which each role has all of its scheduling.
    pub fn with_scheduling_in_roles(&self) -> ClusterSpec {
        let mut spec = self.clone();
        spec.scheduling = None;

        let roles = [
            Some(&mut spec.name_servers.scheduling),
            Some(&mut spec.brokers.scheduling),
            spec.controllers.as_mut().map(|controllers| &mut controllers.scheduling),
            Some(&mut spec.proxy.frontend.scheduling),
            Some(&mut spec.gateway.scheduling),
            Some(&mut spec.console.scheduling),
        ];
        for role in roles.into_iter().flatten() {
            *role = self.scheduling_of(role);
        }
        spec
    }
}

fn unless_empty<T: Default + PartialEq>(own: T, shared: T) -> T {
    if own == T::default() { shared } else { own }
}
