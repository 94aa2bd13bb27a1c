//! The alerts about MQTT's state. The master of the home group exports its size, and gateways export its limits.

use super::Alert;

/// The part of a limit from which an alert fires. One user is already rejected at 80 %.
const NEAR_LIMIT: f64 = 0.7;

/// Returns the alerts for the pods that match the patterns `brokers` and `gateways`.
pub(super) fn alerts(namespace: &str, brokers: &str, gateways: &str) -> [Alert<'static>; 4] {
    let of_brokers =
        |name: &str| format!("gantry_mqtt_{name}{{namespace=\"{namespace}\",pod=~\"{brokers}\"}}");
    let near_limit = |name, metric: &str, summary| Alert {
        name,
        reason: "MqttNearLimit",
        severity: "warning",
        after: "10m",
        // During a failover, two brokers may export the same state. A limit of 0 turns a feature off.
        expression: format!(
            "max(sum by (pod) ({})) / min(gantry_gateway_mqtt_{metric}_limit{{namespace=\"{namespace}\",pod=~\"{gateways}\"}} > 0) \
             > {NEAR_LIMIT}",
            of_brokers(metric)
        ),
        summary,
    };

    [
        near_limit(
            "GantryMqttSessionsNearLimit",
            "sessions",
            "MQTT sessions are at {{ $value | humanizePercentage }} of mqttMaxSessions",
        ),
        near_limit(
            "GantryMqttSessionBytesNearLimit",
            "session_bytes",
            "MQTT sessions are at {{ $value | humanizePercentage }} of mqttMaxSessionBytes",
        ),
        near_limit(
            "GantryMqttRetainedNearLimit",
            "retained_bytes",
            "retained MQTT messages are at {{ $value | humanizePercentage }} of mqttMaxRetainedBytes",
        ),
        Alert {
            name: "GantryMqttLeaseExpired",
            reason: "MqttLeaseExpired",
            severity: "warning",
            after: "0s",
            expression: format!("sum(increase({}[15m])) > 0", of_brokers("expired_leases_total")),
            summary: "a gateway lost its lease: its MQTT clients were disconnected, and their wills were published",
        },
    ]
}
