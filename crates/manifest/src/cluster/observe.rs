//! Manifest types for logging and monitoring.
//!
//! A description ends with the effect of changing the field, such as `Live` (applied without a restart) or `Restart`
//! (rolling restart). See [`crate::change_class::ChangeClass`].

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::kubernetes::ToggleOff;
use super::schema;

/// Logging of the servers.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Logging {
    /// The minimum severity that is logged. Default: `info`. Restart of name servers, one by one; brokers apply it
    /// live.
    pub level: LogLevel,
    /// The format of log lines. Default: `Json`. Restart.
    pub format: LogFormat,
}

/// The minimum severity that is logged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LogLevel {
    Error,
    Warn,
    #[default]
    Info,
    Debug,
    Trace,
}

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum LogFormat {
    #[default]
    Json,
    Text,
}

impl LogLevel {
    /// Returns the level as it is written in a manifest and in a properties file.
    pub fn as_str(self) -> &'static str {
        match self {
            LogLevel::Error => "error",
            LogLevel::Warn => "warn",
            LogLevel::Info => "info",
            LogLevel::Debug => "debug",
            LogLevel::Trace => "trace",
        }
    }
}

/// Objects created for Prometheus and Grafana.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Monitoring {
    /// A PodMonitor for all pods.
    pub pod_monitor: PodMonitor,
    /// A PrometheusRule with alerts.
    pub prometheus_rule: PrometheusRule,
    /// A dashboard for Grafana, as a ConfigMap with the label `grafana_dashboard`, by which Grafana's sidecar finds it.
    pub dashboards: ToggleOff,
}

/// A PodMonitor for all pods.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct PodMonitor {
    /// Whether the PodMonitor is created. Default: false. Live.
    pub enabled: bool,
    /// Labels by which Prometheus selects the PodMonitor. Live.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// The scrape interval, a duration. Default: `30s`. Live.
    #[schemars(schema_with = "schema::duration")]
    pub interval: String,
}

/// A PrometheusRule with alerts.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct PrometheusRule {
    /// Whether the PrometheusRule is created. Default: false. Live.
    pub enabled: bool,
    /// Labels by which Prometheus selects the PrometheusRule. Live.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// The URL of the page `docs/troubleshooting.md`, for the alerts' `runbook_url`. Default: that relative path. Live.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub runbook_url: Option<String>,
}

impl Default for PodMonitor {
    fn default() -> Self {
        PodMonitor { enabled: false, labels: BTreeMap::new(), interval: "30s".to_owned() }
    }
}
