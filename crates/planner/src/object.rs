//! The planner's representation of a Kubernetes object: a reference and its JSON.

use std::fmt;

use serde_json::Value;

/// The kind of a child resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    ServiceAccount,
    Secret,
    ConfigMap,
    Service,
    StatefulSet,
    Deployment,
    DaemonSet,
    HorizontalPodAutoscaler,
    PodDisruptionBudget,
    NetworkPolicy,
    PodMonitor,
    PrometheusRule,
    Certificate,
}

impl Kind {
    /// Every kind that the planner creates.
    pub const ALL: [Kind; 13] = [
        Kind::ServiceAccount,
        Kind::Secret,
        Kind::ConfigMap,
        Kind::Service,
        Kind::StatefulSet,
        Kind::Deployment,
        Kind::DaemonSet,
        Kind::HorizontalPodAutoscaler,
        Kind::PodDisruptionBudget,
        Kind::NetworkPolicy,
        Kind::PodMonitor,
        Kind::PrometheusRule,
        Kind::Certificate,
    ];

    /// Returns the value of an object's `kind` field.
    pub fn as_str(self) -> &'static str {
        self.api_names().1
    }

    /// Returns the value of an object's `apiVersion` field.
    pub fn api_version(self) -> &'static str {
        self.api_names().0
    }

    /// Returns the resource name used in API paths.
    pub fn plural(self) -> &'static str {
        self.api_names().2
    }

    /// Returns the fields of `spec` that are fixed when an object is created.
    pub fn immutable_spec(self) -> &'static [&'static str] {
        match self {
            Kind::StatefulSet => &[
                "podManagementPolicy",
                "revisionHistoryLimit",
                "selector",
                "serviceName",
                "volumeClaimTemplates",
            ],
            Kind::Deployment | Kind::DaemonSet => &["selector"],
            _ => &[],
        }
    }

    /// Returns the `apiVersion`, the `kind` and the plural resource name.
    fn api_names(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Kind::ServiceAccount => ("v1", "ServiceAccount", "serviceaccounts"),
            Kind::Secret => ("v1", "Secret", "secrets"),
            Kind::ConfigMap => ("v1", "ConfigMap", "configmaps"),
            Kind::Service => ("v1", "Service", "services"),
            Kind::StatefulSet => ("apps/v1", "StatefulSet", "statefulsets"),
            Kind::Deployment => ("apps/v1", "Deployment", "deployments"),
            Kind::DaemonSet => ("apps/v1", "DaemonSet", "daemonsets"),
            Kind::HorizontalPodAutoscaler => {
                ("autoscaling/v2", "HorizontalPodAutoscaler", "horizontalpodautoscalers")
            }
            Kind::PodDisruptionBudget => ("policy/v1", "PodDisruptionBudget", "poddisruptionbudgets"),
            Kind::NetworkPolicy => ("networking.k8s.io/v1", "NetworkPolicy", "networkpolicies"),
            Kind::PodMonitor => ("monitoring.coreos.com/v1", "PodMonitor", "podmonitors"),
            Kind::PrometheusRule => ("monitoring.coreos.com/v1", "PrometheusRule", "prometheusrules"),
            Kind::Certificate => ("cert-manager.io/v1", "Certificate", "certificates"),
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.as_str())
    }
}

/// Identifies a child resource in the cluster's namespace.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectRef {
    pub kind: Kind,
    pub name: String,
}

impl ObjectRef {
    pub fn new(kind: Kind, name: impl Into<String>) -> ObjectRef {
        ObjectRef { kind, name: name.into() }
    }
}

impl fmt::Display for ObjectRef {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {}", self.kind, self.name)
    }
}

/// The desired state of a child resource, without the fields that Kubernetes fills in.
#[derive(Debug, Clone, PartialEq)]
pub struct Object {
    pub reference: ObjectRef,
    pub json: Value,
}

/// Whether Kubernetes treats the value as empty and omits it from a stored object.
pub(crate) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Object(map) => map.is_empty(),
        Value::Array(list) => list.is_empty(),
        Value::String(text) => text.is_empty(),
        Value::Bool(true) | Value::Number(_) => false,
    }
}
