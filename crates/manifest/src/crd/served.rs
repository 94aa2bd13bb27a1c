//! How the schema that the API server gets differs from the one that this crate validates with.

use serde_json::{Map, Value, json};
use settings::broker::mappedFileSizeCommitLog;

use super::{each_child, scheduling};
use crate::config_keys::{BY_ROLE, identity_keys};
use crate::problem::is_within;

/// Values whose best default may change with experience. The API server would store a default in each new object, where
/// no later release could improve it, so the operator applies these. A default that decides what is kept or acknowledged
/// does not belong here.
const TUNING: [&str; 14] = [
    "spec.brokers.flush.interval",
    "spec.brokers.replication.maxSlaveLag",
    "spec.brokers.rollout.maxGroupsInParallel",
    "spec.brokers.rollout.pauseBetween",
    "spec.brokers.scaleIn.drainTimeout",
    "spec.brokers.scaleIn.minDrainTime",
    "spec.brokers.scaleOut.readOnlyTime",
    "spec.brokers.terminationGracePeriod",
    "spec.controllers.failover.electionTimeout",
    "spec.controllers.failover.heartbeatInterval",
    "spec.controllers.failover.leaseDuration",
    "spec.monitoring.podMonitor.interval",
    "spec.nameServers.warmUp",
    "spec.tls.renewBefore",
];

/// Roles that most clusters leave disabled. No default below them is stored, so that an object stays close to its file.
const OPTIONAL_ROLES: [&str; 3] = ["spec.console", "spec.gateway", "spec.proxy"];

pub(crate) fn is_tuning(path: &str) -> bool {
    TUNING.contains(&path) || OPTIONAL_ROLES.iter().any(|role| is_within(path, role))
}

pub(super) fn adapt(spec: &mut Value) {
    for path in TUNING {
        let default = field(spec, path).remove("default");
        assert!(default.is_some(), "{path} has no default");
    }

    for role in OPTIONAL_ROLES {
        remove_defaults(field(spec, role));
    }
    // Tools that stop workloads send 0, also through the scale subresource. An object that already has it stays readable.
    field(spec, "spec.brokers.groups")["minimum"] = json!(1);

    for (role, _) in BY_ROLE {
        let checked = (role == "brokers").then(|| identity_keys().chain([mappedFileSizeCommitLog.name]));
        accept_booleans(field(spec, &format!("spec.{role}.config")), checked.into_iter().flatten());
    }
    scheduling::describe(spec);
}

fn remove_defaults(schema: &mut Map<String, Value>) {
    schema.remove("default");
    each_child(schema, &mut |child| child.as_object_mut().into_iter().for_each(remove_defaults));
}

/// No type of a CRD takes strings, integers and booleans, and CEL cannot read a map without a type. So a `config` map
/// becomes an open object, whose only declared fields are the keys that CEL rules check.
fn accept_booleans<'a>(config: &mut Map<String, Value>, checked: impl Iterator<Item = &'a str>) {
    let mut setting = config.remove("additionalProperties").expect("config is a map");
    if let Some(setting) = setting.as_object_mut() {
        setting.remove("nullable");
    }
    config.insert("x-kubernetes-preserve-unknown-fields".to_owned(), json!(true));

    let properties = Map::from_iter(checked.map(|key| (key.to_owned(), setting.clone())));
    if !properties.is_empty() {
        config.insert("properties".to_owned(), properties.into());
    }
}

fn field<'a>(spec: &'a mut Value, path: &str) -> &'a mut Map<String, Value> {
    let pointer = path.trim_start_matches("spec").replace('.', "/properties/");
    spec.pointer_mut(&pointer).and_then(Value::as_object_mut).expect("the tables list only existing fields")
}
