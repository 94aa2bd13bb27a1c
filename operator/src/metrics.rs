//! The operator's Prometheus metrics, prefixed with `gantry_operator_`. Process metrics come from the `daemon` crate.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use daemon::metrics::Metrics;
use http::Uri;
use manifest::cluster::ClusterStatus;
use parking_lot::Mutex;
use planner::step::Action;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;

use crate::caches::ClusterKey;

/// Histogram buckets in seconds. A reconcile from the caches takes milliseconds, and one that waits for members takes
/// seconds.
const RECONCILE_BUCKETS: [f64; 11] = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1.0, 5.0, 30.0];

/// The name and value of a metric label.
type Label = (&'static str, &'static str);

/// The operator's metrics. Clones share the same values.
#[derive(Clone)]
pub struct Counters {
    reconciles: Family<[Label; 2], Histogram, fn() -> Histogram>,
    errors: Family<[Label; 1], Counter>,
    steps: Family<[Label; 1], Counter>,
    requests: Family<[(&'static str, String); 2], Counter>,
    statuses: Arc<Mutex<BTreeMap<ClusterKey, StatusGauges>>>,
}

/// The parts of a cluster's status that are exported as gauges.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct StatusGauges {
    conditions: Vec<(String, String)>,
    remaining: Vec<(i32, i64)>,
    /// `Standby` or `Restoring`, if that is why the cluster serves no clients.
    following: Option<&'static str>,
}

impl Default for Counters {
    fn default() -> Self {
        Counters {
            reconciles: Family::new_with_constructor(|| Histogram::new(RECONCILE_BUCKETS)),
            errors: Family::default(),
            steps: Family::default(),
            requests: Family::default(),
            statuses: Arc::default(),
        }
    }
}

impl Counters {
    /// Adds all counters to a registry.
    pub fn register(&self, metrics: &Metrics) {
        metrics.register(
            "gantry_operator_reconcile_seconds",
            "Duration of one cluster reconcile, up to its last write.",
            self.reconciles.clone(),
        );
        metrics.register(
            "gantry_operator_reconcile_errors",
            "Failed reconciles by reason.",
            self.errors.clone(),
        );
        metrics.register(
            "gantry_operator_planned_steps",
            "Steps that were planned, by kind.",
            self.steps.clone(),
        );
        metrics.register(
            "gantry_operator_api_requests",
            "Requests to the API server; a watch counts when it begins.",
            self.requests.clone(),
        );

        let statuses = self.statuses.clone();
        let help = "Number of clusters by condition type and status.";
        metrics.gauges("gantry_operator_condition", help, move |emit| {
            let mut counts: BTreeMap<(String, String), u32> = BTreeMap::new();
            for condition in statuses.lock().values().flat_map(|statuses| &statuses.conditions) {
                *counts.entry(condition.clone()).or_default() += 1;
            }
            for ((kind, status), count) in counts {
                emit(&[("type", &kind), ("status", &status)], f64::from(count));
            }
        });

        let statuses = self.statuses.clone();
        let help =
            "Number of clusters that serve no clients because they are standbys or are being restored.";
        metrics.gauges("gantry_operator_following_archive", help, move |emit| {
            for role in ["Restoring", "Standby"] {
                let count =
                    statuses.lock().values().filter(|statuses| statuses.following == Some(role)).count();
                emit(&[("role", role)], count as f64);
            }
        });

        let statuses = self.statuses.clone();
        let help = "Unconsumed messages in draining broker groups.";
        metrics.gauges("gantry_operator_drain_remaining_messages", help, move |emit| {
            for (key, statuses) in statuses.lock().iter() {
                for (group, remaining) in &statuses.remaining {
                    let labels = [
                        ("namespace", key.namespace.as_str()),
                        ("cluster", &key.name),
                        ("group", &group.to_string()),
                    ];
                    emit(&labels, *remaining as f64);
                }
            }
        });
    }

    /// Records the result and duration of one reconcile.
    pub fn reconciled(&self, result: &'static str, elapsed: Duration) {
        let labels = [("kind", manifest::KIND), ("result", result)];
        self.reconciles.get_or_create(&labels).observe(elapsed.as_secs_f64());
    }

    /// Counts a failure.
    pub fn failed(&self, reason: &'static str) {
        self.errors.get_or_create(&[("reason", reason)]).inc();
    }

    /// Counts a step of a plan.
    pub fn planned(&self, action: &Action) {
        self.steps.get_or_create(&[("step", name(action))]).inc();
    }

    /// Counts a request to the API server.
    pub fn request(&self, method: &str, uri: &Uri) {
        let (verb, kind) = verb_and_kind(method, uri.path(), uri.query().unwrap_or_default());
        self.requests.get_or_create(&[("verb", verb.to_owned()), ("kind", kind.to_owned())]).inc();
    }

    /// Updates the gauges from a cluster's status.
    pub fn record_status(&self, key: &ClusterKey, status: &ClusterStatus) {
        let conditions = status.conditions.iter();
        let groups = status.brokers.group_statuses.iter();
        let has = |kind, reason| {
            status.conditions.iter().any(|condition| condition.kind == kind && condition.reason == reason)
        };

        // A restore that fails has another reason in `Ready`.
        let mut roles = [("Available", "Standby"), ("Ready", "Restoring")].into_iter();
        let statuses = StatusGauges {
            following: roles.find(|(kind, reason)| has(*kind, *reason)).map(|(_, role)| role),
            conditions: conditions
                .map(|condition| (condition.kind.clone(), condition.status.clone()))
                .collect(),
            remaining: groups
                .filter_map(|group| Some((group.index, group.drain.as_ref()?.remaining_messages)))
                .collect(),
        };
        self.statuses.lock().insert(key.clone(), statuses);
    }

    /// Removes a cluster from the gauges.
    pub fn forget(&self, key: &ClusterKey) {
        self.statuses.lock().remove(key);
    }
}

/// Returns the name of a step for metrics and logs.
pub fn name(action: &Action) -> &'static str {
    match action {
        Action::AddFinalizer => "AddFinalizer",
        Action::RemoveFinalizer => "RemoveFinalizer",
        Action::RecordStatus(_) => "RecordStatus",
        Action::Create(_) => "Create",
        Action::WriteSecret(_) => "Issue",
        Action::CreateSecret { .. } => "CreateSecret",
        Action::Apply { .. } => "Apply",
        Action::Delete { .. } => "Delete",
        Action::OrphanStatefulSet { .. } => "OrphanStatefulSet",
        Action::PushConfig { .. } => "PushConfig",
        Action::CopyMetadata { .. } => "CopyMetadata",
        Action::Command { .. } => "Order",
        Action::CopyExclusiveMetadata { .. } => "HandOver",
        Action::ChangeQueueLists(_) => "ChangeQueueLists",
        Action::Evict { .. } => "Evict",
        Action::DeletePod { .. } => "DeletePod",
        Action::PatchPod { .. } => "PatchPod",
        Action::PatchClaim { .. } => "PatchClaim",
        Action::DeleteClaim { .. } => "DeleteClaim",
    }
}

/// Parses a request path: `/api/v1/...` or `/apis/GROUP/VERSION/...`, optionally `namespaces/NAME`, then
/// `PLURAL[/NAME[/SUBRESOURCE]]`.
fn verb_and_kind<'a>(method: &str, path: &'a str, query: &str) -> (&'static str, &'a str) {
    let mut parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
    let prefix = if parts.first() == Some(&"api") { 2 } else { 3 };
    parts.drain(..prefix.min(parts.len()));
    if parts.first() == Some(&"namespaces") && parts.len() > 2 {
        parts.drain(..2);
    }

    let kind = parts.first().copied().unwrap_or("discovery");
    let verb = match (method, parts.len()) {
        ("GET", _) if query.contains("watch=true") => "watch",
        ("GET", 1) => "list",
        ("GET", _) => "get",
        ("POST", _) => "create",
        ("PUT", _) => "update",
        ("PATCH", _) => "patch",
        ("DELETE", _) => "delete",
        _ => "other",
    };
    (verb, kind)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_counted_by_verb_and_kind() {
        let cases = [
            ("GET", "/api/v1/pods", "labelSelector=x&limit=100", ("list", "pods")),
            ("GET", "/api/v1/pods", "&watch=true&x=y", ("watch", "pods")),
            ("GET", "/api/v1/namespaces/ns/pods/p", "", ("get", "pods")),
            ("POST", "/api/v1/namespaces/ns/pods/p/eviction", "", ("create", "pods")),
            ("PATCH", "/apis/apps/v1/namespaces/ns/statefulsets/s", "force=true", ("patch", "statefulsets")),
            (
                "PUT",
                "/apis/gantry.rs/v1/namespaces/n/rocketmqclusters/c/status",
                "",
                ("update", "rocketmqclusters"),
            ),
            ("DELETE", "/apis/apps/v1/namespaces/ns/statefulsets/s", "", ("delete", "statefulsets")),
            ("GET", "/apis/monitoring.coreos.com/v1", "", ("get", "discovery")),
        ];
        for (method, path, query, expected) in cases {
            assert_eq!(verb_and_kind(method, path, query), expected, "{method} {path}");
        }
    }

    #[test]
    fn metric_names_match_the_documentation() {
        let (metrics, counters) = (Metrics::new(), Counters::default());
        counters.register(&metrics);
        counters.reconciled("ok", Duration::from_millis(3));
        counters.failed("Conflict");
        counters.planned(&Action::AddFinalizer);
        counters.request("GET", &"http://x/api/v1/pods?watch=true".parse().unwrap());
        let status = serde_json::json!({
            "conditions": [
                { "type": "Ready", "status": "True", "reason": "r", "message": "", "lastTransitionTime": "" },
                { "type": "Available", "status": "False", "reason": "Standby", "message": "", "lastTransitionTime": "" },
            ],
            "brokers": { "groupStatuses": [{ "index": 2, "drain": { "remainingMessages": 7 } }] },
        });
        let key = ClusterKey::new("ns", "c");
        counters.record_status(&key, &serde_json::from_value(status).unwrap());
        let text = metrics.encode();
        for line in [
            "gantry_operator_reconcile_seconds_count{kind=\"RocketMQCluster\",result=\"ok\"} 1",
            "gantry_operator_reconcile_errors_total{reason=\"Conflict\"} 1",
            "gantry_operator_planned_steps_total{step=\"AddFinalizer\"} 1",
            "gantry_operator_api_requests_total{verb=\"watch\",kind=\"pods\"} 1",
            "gantry_operator_condition{type=\"Ready\",status=\"True\"} 1.0",
            "gantry_operator_following_archive{role=\"Standby\"} 1.0",
            "gantry_operator_drain_remaining_messages{namespace=\"ns\",cluster=\"c\",group=\"2\"} 7.0",
        ] {
            assert!(text.contains(&format!("{line}\n")), "no line {line} in\n{text}");
        }
        counters.forget(&key);
        assert!(!metrics.encode().contains("gantry_operator_condition{"));
    }
}
