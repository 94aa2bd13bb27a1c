//! Finds memory limits under which a server cannot work. They do not make a manifest invalid, because the operator must
//! keep repairing a cluster that already runs with one.

use settings::memory::{MIN_BROKER_BYTES, MIN_FRONTEND_BYTES, MIN_SERVER_BYTES};

use crate::cluster::ClusterSpec;
use crate::problem::Problems;
use crate::units::parse_amount;

/// Returns every limit of a role in use that is below the role's minimum.
pub(crate) fn check(spec: &ClusterSpec) -> Problems {
    let mut roles = vec![
        ("brokers", &spec.brokers.resources, MIN_BROKER_BYTES),
        ("nameServers", &spec.name_servers.resources, MIN_SERVER_BYTES),
    ];
    roles.extend(spec.controllers.iter().map(|role| ("controllers", &role.resources, MIN_SERVER_BYTES)));
    roles.extend(spec.relay.iter().map(|role| ("relay", &role.resources, MIN_SERVER_BYTES)));
    roles.extend(
        spec.stateless_in_effect().map(|role| (role.role.as_str(), role.resources, MIN_FRONTEND_BYTES)),
    );

    let mut problems = Problems::default();
    for (role, resources, min_bytes) in roles {
        let Some(limit) = resources.limits.get("memory") else { continue };
        let min = format!("{}Mi", min_bytes >> 20);

        // For Kubernetes, 0 means no limit.
        if parse_amount(limit) > parse_amount("0") && parse_amount(limit) < parse_amount(&min) {
            let text = format!("must be at least {min}, or the kernel kills the server under load; raise it");
            problems.reject(&format!("spec.{role}.resources.limits.memory"), limit, text);
        }
    }
    problems.sorted()
}

#[cfg(test)]
mod tests {
    use crate::{Validated, check_memory_limits};

    fn cluster(brokers: &str, others: &str) -> Validated {
        let head = "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: { name: mq }";
        let brokers = format!("groups: 1, replicasPerGroup: 1, storage: {{ size: 10Gi }}, {brokers}");
        crate::load(&format!("{head}\nspec: {{ version: 0.3.0, brokers: {{ {brokers} }}, {others} }}"))
            .unwrap()
    }

    fn brokers(limit: &str) -> Validated {
        cluster(&format!("resources: {{ limits: {{ memory: {limit} }} }}"), "")
    }

    #[test]
    fn a_new_limit_below_the_minimum_is_rejected_with_both_values() {
        assert_eq!(
            check_memory_limits(None, &brokers("128Mi")).unwrap_err().to_string(),
            "spec.brokers.resources.limits.memory: \"128Mi\": must be at least 256Mi, or the kernel kills the server \
             under load; raise it"
        );
    }

    #[test]
    fn a_running_cluster_may_keep_its_limit_but_not_get_another_low_one() {
        for (before, after, is_accepted) in [
            ("128Mi", "128Mi", true),
            ("128Mi", "256Mi", true),
            ("128Mi", "192Mi", false),
            ("1Gi", "256M", false),
        ] {
            assert_eq!(
                check_memory_limits(Some(&brokers(before)), &brokers(after)).is_ok(),
                is_accepted,
                "{after}"
            );
        }
    }

    #[test]
    fn only_roles_in_use_are_checked() {
        let low = "resources: { limits: { memory: 32Mi } }";
        let manifest = cluster(
            "",
            &format!("nameServers: {{ {low} }}, proxy: {{ enabled: true, {low} }}, gateway: {{ {low} }}"),
        );

        let paths = Vec::from_iter(manifest.low_memory_limits().0.into_iter().map(|problem| problem.path));
        assert_eq!(paths, ["spec.nameServers.resources.limits.memory", "spec.proxy.resources.limits.memory"]);
    }
}
