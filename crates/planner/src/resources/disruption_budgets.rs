//! PodDisruptionBudgets, which apply to both node drains and the planner's evictions. They allow one broker per
//! cluster or per group, one name server and a minority of the controllers to be down.
//!
//! Kubernetes rejects the eviction of a pod that two budgets select. So there is either one budget for all brokers,
//! which also keeps two members of a group from being evicted together, or one per group.

use serde_json::{Value, json};

use crate::desired::Desired;
use crate::labels::{GROUP, Part};
use crate::object::{Kind, Object};
use crate::resources::child::object;
use crate::topology::{HIDDEN, Topology};

pub(super) fn build(desired: &Desired, topology: &Topology) -> Vec<Object> {
    if !desired.spec().pod_disruption_budget.enabled {
        return Vec::new();
    }

    let names = &desired.names;
    let of = |part: Part| json!({ "matchLabels": desired.selector(part) });
    let mut wanted = Vec::new();
    // A budget for a single member would have no effect.
    if desired.effective.name_servers.replicas > 1 {
        wanted.push((Part::NameServers, names.name_servers(), of(Part::NameServers)));
    }

    let minority = topology.controllers.as_ref().map_or(0, |controllers| controllers.peers / 2);
    if minority > 0 {
        wanted.push((Part::Controllers, names.controllers(), of(Part::Controllers)));
    }

    let replicas = desired.replicas_per_group();
    let groups = u32::try_from(topology.groups.len()).unwrap_or(u32::MAX);
    if desired.spec().brokers.rollout.max_groups_in_parallel > 1 || every_group_has_a_spare(desired, topology)
    {
        let each = topology.groups.keys().filter(|_| replicas > 1);
        wanted.extend(each.map(|group| (Part::Group(*group), names.group(*group), of(Part::Group(*group)))));
    } else if replicas.saturating_mul(groups) > 1 {
        wanted.push((Part::Brokers, names.brokers(), without_hidden_groups(topology, of(Part::Brokers))));
    }

    let budget = |(part, name, selector): (Part, String, Value)| {
        let body = json!({ "spec": {
            "maxUnavailable": if part == Part::Controllers { minority } else { 1 },
            "unhealthyPodEvictionPolicy": "IfHealthyBudget",
            "selector": selector,
        } });
        object(desired, part, Kind::PodDisruptionBudget, &name, body)
    };
    wanted.into_iter().map(budget).collect()
}

/// Whether every group stays writable and redundant without any one of its members. A node drain must then be able to
/// evict a member of each: with required anti-affinity, an evicted member may have nowhere to run until the drain ends.
fn every_group_has_a_spare(desired: &Desired, topology: &Topology) -> bool {
    let replicas = desired.replicas_per_group();
    let controllers = desired.effective.controllers.as_ref();
    controllers.is_some_and(|controllers| replicas > controllers.min_in_sync_replicas.max(2))
        && topology.groups.keys().all(|group| desired.is_controller_mode(*group))
}

/// Excludes hidden groups from the selector. A joining group may wait a long time for its volumes. It serves no clients
/// yet, and must not block evictions.
fn without_hidden_groups(topology: &Topology, mut selector: Value) -> Value {
    let hidden = topology.groups.iter().filter(|(_, group)| group.permission == HIDDEN);
    let hidden: Vec<String> = hidden.map(|(index, _)| index.to_string()).collect();
    if !hidden.is_empty() {
        selector["matchExpressions"] = json!([{ "key": GROUP, "operator": "NotIn", "values": hidden }]);
    }
    selector
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observed::Observed;
    use crate::topology::Topology;

    /// Returns the name and selector of each budget.
    fn budgets(brokers: &str, hide: Option<u32>) -> Vec<(String, Value)> {
        let text = format!(
            "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: c }}\nspec: {{ version: 0.3.0, \
             nameServers: {{ replicas: 1 }}, brokers: {{ storage: {{ size: 1Gi }}, {brokers} }} }}\n"
        );
        let (validated, observed) = (manifest::load(&text).unwrap(), Observed::default());
        let desired = Desired::new(&validated, &observed, k8s_openapi::jiff::Timestamp::UNIX_EPOCH);
        let mut topology = Topology::initial(&desired);
        if let Some(group) = hide.and_then(|group| topology.groups.get_mut(&group)) {
            group.permission = HIDDEN;
        }
        let built = build(&desired, &topology).into_iter();
        built.map(|object| (object.reference.name, object.json["spec"]["selector"].clone())).collect()
    }

    #[test]
    fn budget_allows_one_broker_eviction_per_cluster() {
        let all = json!({ "matchLabels": { "gantry.rs/cluster": "c", "gantry.rs/component": "broker" } });
        assert_eq!(budgets("groups: 3", None), [("c-broker".to_owned(), all.clone())]);
        assert_eq!(budgets("groups: 2, replicasPerGroup: 1", None), [("c-broker".to_owned(), all.clone())]);
        assert_eq!(budgets("groups: 1, replicasPerGroup: 1", None), []);
        let mut serving = all;
        serving["matchExpressions"] =
            json!([{ "key": "gantry.rs/group", "operator": "NotIn", "values": ["2"] }]);
        assert_eq!(budgets("groups: 3", Some(2)), [("c-broker".to_owned(), serving)]);
        // Allowing parallel restarts of groups also allows parallel evictions.
        let each = budgets("groups: 2, rollout: { maxGroupsInParallel: 2 }", None);
        let names: Vec<&str> = each.iter().map(|(name, _)| name.as_str()).collect();
        assert_eq!(names, ["c-broker-0", "c-broker-1"]);
    }

    #[test]
    fn groups_that_can_spare_a_member_get_a_budget_each() {
        let names = |replicas: u32, min_in_sync: u32| {
            let replication =
                format!("replication: {{ mode: Controller, minInSyncReplicas: {min_in_sync} }}");
            let all = budgets(&format!("groups: 2, replicasPerGroup: {replicas}, {replication}"), None);
            Vec::from_iter(all.into_iter().map(|(name, _)| name).filter(|name| name.contains("broker")))
        };
        assert_eq!(names(3, 2), ["c-broker-0", "c-broker-1"]);
        assert_eq!(names(3, 3), ["c-broker"]);
        assert_eq!(names(2, 1), ["c-broker"]);
    }
}
