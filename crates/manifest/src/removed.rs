//! Fields that releases before 1.0 had, but never implemented. The API server stored their defaults, so these are in
//! exported files and in last accepted specs, and are ignored. Any other value is rejected, as it always was.

use serde_json::Value;

use crate::problem::Problem;

/// A field that the schema does not have any more.
pub(crate) struct Removed {
    path: &'static str,
    /// The value that had no effect, as JSON.
    default: Option<&'static str>,
    /// Why no other value is possible.
    why: &'static str,
}

const fn removed(path: &'static str, default: Option<&'static str>, why: &'static str) -> Removed {
    Removed { path, default, why }
}

const REMOVED: [Removed; 9] = [
    removed("spec.acl.version", Some("\"V2\""), "gantry access import converts a plain_acl.yml"),
    removed("spec.brokers.fenced", Some("[]"), "replicas cannot be fenced"),
    removed(
        "spec.brokers.replication.allAckInSyncStateSet",
        Some("true"),
        "in mode Controller, all replicas in sync store a message before it is acknowledged",
    ),
    removed("spec.brokers.rollout.preferredMaster", Some("\"Any\""), "any replica in sync can be the master"),
    removed(
        "spec.brokers.scaleIn.migrateRemaining",
        Some("false"),
        "a broker group is removed when its consumers have read everything",
    ),
    removed("spec.brokers.storage.commitLog", None, "a broker keeps everything on one volume"),
    removed(
        "spec.cleanupPolicy",
        Some("\"Delete\""),
        "topics are not compacted, but can have a longer retention",
    ),
    removed("spec.controllers.config", Some("{}"), "all settings of controllers are fields"),
    removed("spec.logging.targets", Some("{}"), "one level applies to the whole server"),
];

/// Returns the removed field with this path, in a cluster or a topic.
pub(crate) fn find(path: &str) -> Option<&'static Removed> {
    REMOVED.iter().find(|removed| removed.path == path)
}

impl Removed {
    /// Returns a problem unless the value is null or the former default.
    pub(crate) fn check(&self, value: &Value) -> Option<Problem> {
        let default = self.default.and_then(|default| serde_json::from_str::<Value>(default).ok());
        let has_no_effect = value.is_null() || default.as_ref() == Some(value);

        let text = format!("not a field: {}; remove it", self.why);
        (!has_no_effect).then(|| Problem::with_value(self.path, value, text))
    }
}
