//! The CEL rules that the API server evaluates: cross-field rules, and transition rules that compare an update with the
//! previous value. `validate.rs` repeats the cross-field rules, with both values in its messages.
//!
//! A rule with `oldSelf` runs only on updates, so it is never combined with another check. The rules are a table and
//! not attributes of the types, because kube's `KubeSchema` derives from a copy of the type, which fails for types with
//! a container-level `serde(default)`.
//!
//! A rule cannot know the value of an omitted field of `safe_defaults.rs`, and leaves that case to the operator.
//! CEL's `duration` knows no days, so a rule leaves a value with days to the operator.

use serde_json::{Value, json};

use crate::cluster::Failover;
use crate::config_keys::identity_keys;

/// A CEL rule and its location in the schema.
pub(crate) struct Rule {
    /// The path of the object that is `self`. Empty means the whole cluster, and `[]` every entry of a list.
    at: &'static str,
    /// The field that a violation is reported on, relative to `at`.
    field: &'static str,
    rule: String,
    message: &'static str,
    /// The meaning of a rule with `oldSelf`, so that it can be checked without an API server.
    pub(crate) transition: Option<Transition>,
}

/// A restriction on how a field may change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Transition {
    /// The value cannot change, be added or be removed.
    Fixed,
    /// A quantity cannot decrease.
    Grows,
    /// The field cannot get another value once it has this one. If it is omitted, the operator keeps the value.
    Keeps(&'static str),
}

impl Transition {
    /// Returns the rule in CEL.
    fn rule(self, field: &str) -> String {
        let (new, old) = (format!("self{field}"), format!("oldSelf{field}"));
        match self {
            Transition::Fixed => format!("has({new}) == has({old}) && (!has({new}) || {new} == {old})"),
            Transition::Grows => {
                let amount = |size: &str| {
                    format!(
                        "(type({size}) == int ? quantity('0').add({size}) : quantity({size}.replace('B', '')))"
                    )
                };
                format!("!has({new}) || !has({old}) || {}.compareTo({}) >= 0", amount(&new), amount(&old))
            }
            Transition::Keeps(value) => {
                format!("!has({old}) || !has({new}) || {old} != '{value}' || {new} == '{value}'")
            }
        }
    }
}

impl Rule {
    /// Returns the path of the field and the message for a violation.
    pub(crate) fn violation(&self) -> (String, &'static str) {
        (format!("{}{}", self.at, self.field), self.message)
    }

    /// Adds the rule to the schema of a cluster.
    pub(crate) fn add_to(&self, schema: &mut Value) {
        let mut node = schema;
        for name in self.at.split('.').filter(|name| !name.is_empty()) {
            let (name, each) = name.strip_suffix("[]").map_or((name, false), |name| (name, true));
            node = &mut node["properties"][name];
            if each {
                node = &mut node["items"];
            }
        }
        let mut rule = json!({ "rule": self.rule, "message": self.message });
        if !self.field.is_empty() {
            rule["fieldPath"] = json!(self.field);
        }
        match node.get_mut("x-kubernetes-validations") {
            Some(Value::Array(rules)) => rules.push(rule),
            _ => node["x-kubernetes-validations"] = json!([rule]),
        }
    }
}

fn change(at: &'static str, field: &'static str, transition: Transition, message: &'static str) -> Rule {
    Rule { at, field, rule: transition.rule(field), message, transition: Some(transition) }
}

/// Returns a rule that one time exceeds another by more than a margin. The API server does not store their defaults.
fn compare_failover_times(longer: &str, shorter: &str, margin: &str) -> String {
    let defaults = json!(Failover::default());
    let text = |name: &str| format!("(has(self.{name}) ? self.{name} : {})", defaults[name]);
    let [longer, shorter] = [longer, shorter].map(text);
    format!(
        "{longer}.contains('d') || {shorter}.contains('d') || duration{longer} > duration{shorter} + duration('{margin}')"
    )
}

/// Returns the rules that apply to existing volumes and not to the previous manifest, so that an unavailable size or
/// class can still be corrected. The API server cannot see volumes, so these rules are not in the CRD. A caller that
/// cannot see volumes either compares with the previous manifest.
pub(crate) fn volume_rules() -> [Rule; 2] {
    const STORAGE: &str = "spec.brokers.storage";
    [
        change(STORAGE, ".size", Transition::Grows, "cannot shrink: volumes only grow"),
        change(STORAGE, ".storageClassName", Transition::Fixed, "cannot change: volumes keep their class"),
    ]
}

/// Returns all rules of the definition.
pub(crate) fn rules() -> Vec<Rule> {
    let rule =
        |at, field, rule: &str, message| Rule { at, field, rule: rule.to_owned(), message, transition: None };
    let fixed = |at, field, message| change(at, field, Transition::Fixed, message);
    let grows = |at, field, message| change(at, field, Transition::Grows, message);
    let zones = |at| {
        let cel = "!has(self.zones) || self.zones.size() == 0 || (has(self.zoneSpread) && self.zoneSpread == 'Disabled')";
        rule(at, ".zones", cel, "needs zoneSpread Disabled: a group in one zone cannot be spread over zones")
    };
    let url = |at| {
        let cel = "has(self.url) && self.url.matches('^((s3|gs|az)://[^@?]+|file:///.*)$')";
        rule(
            at,
            ".url",
            cel,
            "required: a URL with s3://, gs://, az:// or file:// and no credentials, such as s3://backups/orders",
        )
    };
    let endpoint = |at| {
        let cel = "!has(self.endpoint) || self.endpoint.matches('^https?://[^@?]+$')";
        rule(at, ".endpoint", cel, "must be a URL with https:// or http:// and no credentials")
    };
    let credentials = |at| {
        rule(
            at,
            "",
            "has(self.secretRef) != self.workloadIdentity",
            "needs either secretRef or workloadIdentity: true",
        )
    };
    let forbidden =
        Vec::from_iter(identity_keys().map(|key| format!("!has(self.config.{key})"))).join(" && ");
    vec![
        rule(
            "",
            "",
            "self.metadata.name.matches('^[a-z]([-a-z0-9]{0,34}[a-z0-9])?$')",
            "metadata.name must start with a lower-case letter, continue with lower-case letters, digits and dashes, not \
             end with a dash, and have at most 36 characters",
        ),
        fixed("spec", ".clusterName", "cannot change: clients and stored data know the cluster by it"),
        rule(
            "spec",
            ".controllers",
            "!has(self.controllers) || !has(self.brokers.replication.mode) || self.brokers.replication.mode == 'Controller'",
            "only with brokers.replication.mode Controller; remove it",
        ),
        change(
            "spec",
            ".brokers.replication.mode",
            Transition::Keeps("Controller"),
            "cannot change from Controller to another mode: nothing would elect masters any more",
        ),
        rule(
            "spec",
            ".listeners",
            "self.listeners.exists_one(l, l.name == 'internal' && l.type in ['PodIP', 'PodService', 'NodeLocal', 'HostNetwork'])",
            "one listener must be named internal and have type PodIP, PodService, NodeLocal or HostNetwork",
        ),
        rule(
            "spec",
            ".listeners",
            "self.listeners.all(a, self.listeners.exists_one(b, b.port == a.port || b.port == a.port - 2 || b.port == \
             a.port + 2))",
            "ports of listeners must differ, and not by 2: each listener also opens the port two below its own",
        ),
        rule(
            "spec",
            ".listeners",
            "self.listeners.filter(l, l.type == 'HostNetwork').size() <= 1",
            "only one listener may have type HostNetwork",
        ),
        rule(
            "spec.listeners[]",
            ".port",
            "!(self.port in [5557, 5558, 5559, 5560, 10912, 10914])",
            "is taken by replication, health or administration; choose another",
        ),
        rule(
            "spec.listeners[]",
            ".advertised",
            "self.type != 'Template' || (has(self.advertised) && has(self.advertised.hostTemplate))",
            "a listener of type Template needs advertised.hostTemplate",
        ),
        fixed(
            "spec.listeners[]",
            ".loadBalancer.class",
            "cannot change: a load balancer keeps its class; give the listener another name",
        ),
        rule("spec.controllers", ".replicas", "self.replicas in [1, 3, 5]", "must be 1, 3 or 5"),
        grows("spec.controllers.storage", ".size", "cannot shrink: volumes only grow"),
        fixed("spec.controllers.storage", ".storageClassName", "cannot change: volumes keep their class"),
        rule(
            "spec.controllers.failover",
            ".electionTimeout",
            &compare_failover_times("electionTimeout", "leaseDuration", "500ms"),
            "must be more than 500ms longer than leaseDuration: two masters could acknowledge",
        ),
        rule(
            "spec.controllers.failover",
            ".leaseDuration",
            &compare_failover_times("leaseDuration", "heartbeatInterval", "0s"),
            "must be longer than heartbeatInterval: every lease would expire",
        ),
        rule(
            "spec.brokers",
            ".groups",
            "!has(self.groupIndexes) || self.groupIndexes.size() == 0 || self.groupIndexes.size() == self.groups",
            "must be the number of entries in groupIndexes; to scale, change both",
        ),
        rule(
            "spec.brokers",
            ".remove",
            "!has(self.groupIndexes) || self.groupIndexes.size() == 0 || !has(self.remove) || self.remove.size() == 0",
            "not with groupIndexes, which names the broker groups that stay; remove it",
        ),
        rule(
            "spec.brokers",
            ".replication.mode",
            "!has(self.replication.mode) || self.replication.mode != 'Sync' || !has(self.replicasPerGroup) || \
             self.replicasPerGroup >= 2",
            "Sync needs a slave that stores messages too: set replicasPerGroup to 2 or more, or the mode to Async",
        ),
        rule(
            "spec.brokers",
            ".replication.requiredAcks",
            "!has(self.replication.requiredAcks) || (has(self.replication.mode) && self.replication.mode == 'Sync' && \
             (!has(self.replicasPerGroup) || self.replication.requiredAcks <= self.replicasPerGroup))",
            "only with replication.mode Sync, and at most replicasPerGroup",
        ),
        rule(
            "spec.brokers",
            ".replication.minInSyncReplicas",
            "!has(self.replication.minInSyncReplicas) || ((!has(self.replication.mode) || self.replication.mode == \
             'Controller') && (!has(self.replicasPerGroup) || self.replication.minInSyncReplicas <= self.replicasPerGroup))",
            "only with replication.mode Controller, and at most replicasPerGroup",
        ),
        fixed(
            "spec.brokers",
            ".groupNameTemplate",
            "cannot change: clients and stored data know groups by it",
        ),
        rule(
            "spec.brokers",
            ".groupNameTemplate",
            "self.groupNameTemplate.contains('{group}') || self.groupNameTemplate.contains('{letter}')",
            "must contain {group}, so that each group has its own name",
        ),
        rule(
            "spec.brokers",
            ".flush.mode",
            "self.storage.type != 'EmptyDir' || !has(self.flush.mode) || self.flush.mode == 'Async'",
            "Sync needs storage.type PersistentVolumeClaim: data that is lost with the pod need not be flushed",
        ),
        rule(
            "spec.brokers",
            ".config",
            &forbidden,
            "keys that define a member's identity cannot be set; remove them. Instead of flushDiskType set brokers.flush.mode, of \
             brokerRole brokers.replication.mode, of brokerClusterName clusterName, of brokerName \
             brokers.groupNameTemplate, of listenPort and brokerIP1 listeners",
        ),
        fixed(
            "spec.brokers",
            ".config.mappedFileSizeCommitLog",
            "cannot change: the files of stored messages have that size",
        ),
        rule(
            "spec.brokers.storage",
            ".size",
            "self.type != 'PersistentVolumeClaim' || has(self.size)",
            "required with storage.type PersistentVolumeClaim, for example 10Gi",
        ),
        fixed(
            "spec.brokers.storage",
            ".type",
            "cannot change: stored messages would be left on the old volume",
        ),
        fixed("spec.brokers.storage", ".accessMode", "cannot change: volumes keep their access mode"),
        url("spec.archive"),
        endpoint("spec.archive"),
        credentials("spec.archive.credentials"),
        rule(
            "spec.archive",
            ".interval",
            "self.interval.contains('d') || (duration(self.interval) >= duration('1s') && duration(self.interval) <= \
             duration('5m'))",
            "must be between 1s and 5m",
        ),
        rule(
            "spec.archive",
            ".maxLag",
            "!has(self.maxLag) || self.maxLag.contains('d') || self.interval.contains('d') || duration(self.maxLag) == \
             duration('0s') || duration(self.maxLag) >= duration(self.interval) + duration(self.interval) + duration(self.interval)",
            "must be at least three times interval, or 0s for no limit",
        ),
        rule(
            "spec.archive",
            ".primary",
            "has(self.site) == has(self.primary)",
            "site and primary must be set together: site names this site, and primary the one that accepts messages",
        ),
        url("spec.restore.from"),
        endpoint("spec.restore.from"),
        credentials("spec.restore.from.credentials"),
        rule(
            "spec.restore",
            ".time",
            "!has(self.time) || self.time.matches('^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ][0-9:.]+([Zz]|[+-][0-9:]+)$')",
            "must be a date and time with its zone, such as 2026-12-24T10:15:00Z",
        ),
        rule(
            "spec",
            ".restore",
            "!has(self.restore) || has(self.restore.from) || has(self.archive)",
            "needs restore.from or spec.archive: there is nothing to restore",
        ),
        zones("spec.scheduling"),
        zones("spec.brokers.scheduling"),
        zones("spec.nameServers.scheduling"),
        zones("spec.controllers.scheduling"),
        zones("spec.proxy.scheduling"),
        zones("spec.gateway.scheduling"),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_transition_rule_can_be_checked_without_an_api_server() {
        for rule in rules() {
            assert_eq!(rule.rule.contains("oldSelf"), rule.transition.is_some(), "{}", rule.rule);
        }
    }
}
