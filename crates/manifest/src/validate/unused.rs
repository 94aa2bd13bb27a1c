//! Finds valid settings that have no effect because of another setting, so that they are reported instead of silently
//! ignored.

use crate::cluster::{ClusterSpec, FlushMode, IdleGroups, ListenerType, LostVolume, StorageType};
use crate::cluster::{
    Console, Flush, Frontend, LoadBalancer, NodePort, RemotingService, ScaleIn, Scheduling, ServiceType,
    Spread,
};
use crate::problem::Problem;

/// Returns a warning with the reason for each such setting.
pub(crate) fn check(spec: &ClusterSpec) -> Vec<Problem> {
    let brokers = &spec.brokers;
    let storage = &brokers.storage;
    let mut found = Vec::new();
    let mut warn_if = |applies: bool, path: &str, why: &str| {
        if applies {
            found.push(Problem::plain(path, format!("has no effect: {why}; remove it")));
        }
    };
    warn_if(
        brokers.flush.mode == FlushMode::Sync && brokers.flush.interval != Flush::default().interval,
        "spec.brokers.flush.interval",
        "spec.brokers.flush.mode is Sync, so every message is flushed at once",
    );
    warn_if(
        brokers.scale_in.idle_groups == IdleGroups::Block
            && brokers.scale_in.ignore_idle_groups_after != ScaleIn::default().ignore_idle_groups_after,
        "spec.brokers.scaleIn.ignoreIdleGroupsAfter",
        "spec.brokers.scaleIn.idleGroups is Block, so none is ignored",
    );
    warn_if(
        storage.on_lost_volume == LostVolume::Replace && brokers.replicas_per_group == 1,
        "spec.brokers.storage.onLostVolume",
        "spec.brokers.replicasPerGroup is 1, so there is no other replica to copy from",
    );
    warn_if(
        spec.image.overrides.controller.is_some() && spec.controllers_in_effect().is_none(),
        "spec.image.overrides.controller",
        "spec.brokers.replication.mode is not Controller, so no controllers run",
    );
    for (path, given) in [("spec.proxy", &spec.proxy.frontend), ("spec.gateway", &spec.gateway)] {
        warn_if(
            given.autoscaling.is_some() && given.replicas != Frontend::default().replicas,
            &format!("{path}.replicas"),
            &format!("{path}.autoscaling decides their number"),
        );
        let plain = Frontend { scheduling: without_defaults(&given.scheduling), ..given.clone() };
        warn_if(!given.enabled && plain != Frontend::default(), path, &format!("{path}.enabled is false"));
    }
    let remoting = spec.proxy.remoting();
    warn_if(
        !spec.proxy.enabled && spec.proxy.remoting.is_some(),
        "spec.proxy.remoting",
        "spec.proxy.enabled is false",
    );
    let is_off = "spec.proxy.remoting.enabled is false";
    warn_if(!remoting.enabled && remoting.advertised.is_some(), "spec.proxy.remoting.advertised", is_off);
    warn_if(
        !remoting.enabled && remoting.service != RemotingService::default(),
        "spec.proxy.remoting.service",
        is_off,
    );
    warn_if(
        remoting.service.node_port.is_some() && remoting.service.kind == ServiceType::ClusterIP,
        "spec.proxy.remoting.service.nodePort",
        "the type of the Service is ClusterIP",
    );
    warn_if(
        spec.console.password_secret_ref.is_some() && spec.acl.is_enforced(),
        "spec.console.passwordSecretRef",
        "spec.acl is enforced, so people log in as users of the cluster",
    );
    warn_if(
        spec.console.trusted_header.is_some() && !spec.acl.is_enforced(),
        "spec.console.trustedHeader",
        "spec.acl is not enforced, so people log in with the console's password",
    );
    let console = Console { scheduling: without_defaults(&spec.console.scheduling), ..spec.console.clone() };
    warn_if(
        !console.enabled && console != Console::default(),
        "spec.console",
        "spec.console.enabled is false",
    );
    warn_if(spec.relay.is_some() && !spec.has_relays(), "spec.relay", "no listener has the type NodeLocal");
    warn_if(
        spec.namespace_limits.is_some() && spec.allowed_namespaces.is_none(),
        "spec.namespaceLimits",
        "it limits other namespaces, and spec.allowedNamespaces is not set",
    );
    for (path, why) in super::archive::unused(spec) {
        warn_if(true, &path, why);
    }
    let no_volumes = "spec.brokers.storage.type is EmptyDir, so there are no volumes";
    let volume_fields = [
        ("storageClassName", storage.storage_class_name.is_some()),
        ("volumeAttributesClassName", storage.volume_attributes_class_name.is_some()),
    ];
    for (field, given) in volume_fields {
        let given = given && storage.kind == StorageType::EmptyDir;
        warn_if(given, &format!("spec.brokers.storage.{field}"), no_volumes);
    }
    for (index, listener) in spec.listeners.iter().enumerate() {
        let why = |kind: &str| format!("the listener's type is {:?}, not {kind}", listener.kind);
        warn_if(
            listener.kind != ListenerType::LoadBalancer && listener.load_balancer != LoadBalancer::default(),
            &format!("spec.listeners[{index}].loadBalancer"),
            &why("LoadBalancer"),
        );
        warn_if(
            listener.kind != ListenerType::NodePort && listener.node_port != NodePort::default(),
            &format!("spec.listeners[{index}].nodePort"),
            &why("NodePort"),
        );
    }
    found
}

/// Releases before 1.0 had the API server store these defaults, also below a disabled role.
fn without_defaults(scheduling: &Scheduling) -> Scheduling {
    let named = |spread: Option<Spread>| spread.filter(|spread| *spread != Spread::default());
    Scheduling {
        anti_affinity: named(scheduling.anti_affinity),
        zone_spread: named(scheduling.zone_spread),
        ..scheduling.clone()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_settings_without_effect_are_reported() {
        let listener = |kind: &str, more: &str| {
            json!({ "listeners": [{ "name": "out", "type": kind, "port": 20911, more: match more {
                "nodePort" => json!({ "base": 30100 }),
                _ => json!({ "class": "x" }),
            } }] })
        };
        let brokers = |fields: serde_json::Value| json!({ "brokers": fields });
        let cases = [
            (brokers(json!({})), ""),
            (brokers(json!({ "flush": { "mode": "Async", "interval": "1s" } })), ""),
            (brokers(json!({ "flush": { "mode": "Sync" } })), ""),
            (
                brokers(json!({ "flush": { "mode": "Sync", "interval": "1s" } })),
                "spec.brokers.flush.interval",
            ),
            (brokers(json!({ "scaleIn": { "idleGroups": "Drop", "ignoreIdleGroupsAfter": "1h" } })), ""),
            (
                brokers(json!({ "scaleIn": { "ignoreIdleGroupsAfter": "1h" } })),
                "spec.brokers.scaleIn.ignoreIdleGroupsAfter",
            ),
            (brokers(json!({ "storage": { "onLostVolume": "Replace" } })), ""),
            (
                brokers(json!({ "replicasPerGroup": 1, "storage": { "onLostVolume": "Replace" } })),
                "spec.brokers.storage.onLostVolume",
            ),
            (
                brokers(json!({ "storage": { "type": "EmptyDir", "storageClassName": "x" } })),
                "spec.brokers.storage.storageClassName",
            ),
            (listener("LoadBalancer", "loadBalancer"), ""),
            (listener("NodePort", "loadBalancer"), "spec.listeners[0].loadBalancer"),
            (listener("NodePort", "nodePort"), ""),
            (listener("LoadBalancer", "nodePort"), "spec.listeners[0].nodePort"),
        ];
        for (mut fields, expected) in cases {
            fields["version"] = json!("0.3.0");
            if fields["brokers"].is_null() {
                fields["brokers"] = json!({});
            }
            let found = check(&serde_json::from_value(fields.clone()).unwrap());
            let paths: Vec<&str> = found.iter().map(|problem| problem.path.as_str()).collect();
            assert_eq!(paths.join(" "), expected, "{fields}");
        }
    }
}
