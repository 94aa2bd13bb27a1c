//! The PodMonitor and the PrometheusRule with the alerts, if the Prometheus Operator's CRDs are installed.
//!
//! Each alert's description is the remedy of its reason in `reasons.rs`.

use protocol::reasons::Warning;
use serde_json::{Value, json};

use crate::access::SERVERS;
use crate::desired::Desired;
use crate::faults::{self, LOSS_REPORTED_S};
use crate::labels::Part;
use crate::object::{Kind, Object};
use crate::reasons;
use crate::resources::child::object;

mod archive;
mod mqtt;

pub(super) fn build(desired: &Desired) -> Vec<Object> {
    if !desired.observed.operator.monitoring_kinds {
        return Vec::new();
    }

    let monitoring = &desired.spec().monitoring;
    let mut objects = Vec::new();
    if monitoring.pod_monitor.enabled {
        let body = json!({ "spec": {
            "selector": { "matchLabels": desired.selector(Part::Cluster) },
            "podMetricsEndpoints": [
                { "port": "health", "path": "/metrics", "interval": monitoring.pod_monitor.interval },
            ],
        } });
        objects.push(labelled(desired, Kind::PodMonitor, body, &monitoring.pod_monitor.labels));
    }

    if monitoring.prometheus_rule.enabled {
        let body = json!({ "spec": { "groups": [{ "name": "gantry", "rules": alerts(desired) }] } });
        objects.push(labelled(desired, Kind::PrometheusRule, body, &monitoring.prometheus_rule.labels));
    }

    objects
}

fn labelled(
    desired: &Desired,
    kind: Kind,
    body: Value,
    labels: &std::collections::BTreeMap<String, String>,
) -> Object {
    let mut object = object(desired, Part::Cluster, kind, &desired.names.cluster, body);
    for (key, value) in labels {
        object.json["metadata"]["labels"][key] = json!(value);
    }
    object
}

/// How long a slave may be out of sync before an alert. A new or restarted slave needs time to catch up.
const OUT_OF_SYNC: &str = "15m";
/// Lag above which a slave counts as out of sync.
const LAG_SECONDS: u32 = 60;
/// Age of the oldest unconsumed message above which a consumer group counts as behind.
const CONSUMER_LAG_SECONDS: u32 = 300;
/// Delay above which scheduled messages count as late.
const LATE_SECONDS: u32 = 60;
/// How long a transaction may stay unresolved. Connected producers have been checked 15 times by then.
const UNDECIDED_SECONDS: u32 = 600;

/// Maximum normal number of master changes in 15 minutes. Draining all nodes moves the master once per member.
const MAX_NORMAL_ELECTIONS: u32 = 6;

/// Returns the alert rules, based on kube-state-metrics and the members' own metrics.
fn alerts(desired: &Desired) -> Value {
    let cluster = &desired.names.cluster;
    let namespace = &desired.names.namespace;
    let name_servers = format!("{cluster}-namesrv-[0-9]+");
    let brokers = format!("{cluster}-broker-[0-9]+-[0-9]+");
    let ready = |pods: &str| {
        format!("kube_pod_status_ready{{namespace=\"{namespace}\",pod=~\"{pods}\",condition=\"true\"}}")
    };
    let of_brokers =
        |metric: &str| format!("gantry_broker_{metric}{{namespace=\"{namespace}\",pod=~\"{brokers}\"}}");
    let controllers = desired.effective.controllers.as_ref().map(|_| format!("{cluster}-controller-[0-9]+"));
    let members: Vec<&str> =
        [&name_servers, &brokers].into_iter().chain(&controllers).map(String::as_str).collect();
    let fault_names = faults::BROKER_FAULTS.map(|(reason, ..)| format!("Gantry{reason}"));

    let mut alerts = vec![Alert {
        name: "GantryMemberNotReady",
        reason: "MemberNotReady",
        severity: "warning",
        after: "5m",
        expression: format!("{} == 0", ready(&members.join("|"))),
        summary: "{{ $labels.pod }} is not ready; see kubectl gantry explain",
    }];
    alerts.extend(store_alerts(desired, of_brokers));
    alerts.extend(delivery_alerts(of_brokers));
    alerts.extend(fault_alerts(namespace, &brokers, &fault_names));
    alerts.extend(access_alerts(desired));

    let summary = format!("no name server of {namespace}/{cluster} is ready: clients find no routes");
    if !desired.spec().stopped {
        alerts.push(none_ready("GantryNoNameServer", "NoNameServer", &ready(&name_servers), &summary));
        alerts.extend(controllers.iter().flat_map(|pods| failover_alerts(namespace, pods, &ready(pods))));
        alerts.extend(controllers.iter().filter_map(|pods| state_lost(desired, pods, &of_brokers("epoch"))));
        let pods_of = |role: &str| format!("{cluster}-{role}-[a-z0-9]+-[a-z0-9]{{5}}");
        if desired.spec().proxy.enabled {
            let pods = pods_of("proxy");
            alerts.extend(proxy_alerts(namespace, &pods, &ready(&pods)));
        }
        if desired.spec().gateway.enabled {
            let pods = pods_of("gateway");
            alerts.extend(gateway_alerts(namespace, &pods, &ready(&pods)));
            alerts.extend(mqtt::alerts(namespace, &brokers, &pods));
        }
    }

    if desired.uses_archive() {
        archive::adapt(desired, &brokers, &mut alerts);
    }

    alerts.into_iter().map(|alert| alert.json(desired)).collect()
}

/// Returns the alerts about disks and replication. `of_brokers` selects a metric of this cluster's brokers.
fn store_alerts(desired: &Desired, of_brokers: impl Fn(&str) -> String) -> [Alert<'static>; 3] {
    let full = desired.spec().brokers.storage.disk_full_percent;
    [
        Alert {
            name: "GantryMessagesRefused",
            reason: "StoragePressure",
            severity: "critical",
            after: "1m",
            expression: format!("{} == 1", of_brokers("writes_refused")),
            summary: "the disk of {{ $labels.pod }} is so full that it rejects sends",
        },
        Alert {
            name: "GantryDiskNearlyFull",
            reason: "StoragePressure",
            severity: "warning",
            after: "0s",
            // At this limit each disk check frees a little space, so the usage oscillates.
            expression: format!("max_over_time({}[15m]) >= {full}", of_brokers("disk_used_percent")),
            summary: if desired.effective.brokers.deletes_unexpired {
                "the disk of {{ $labels.pod }} is {{ $value }} percent full: its oldest messages are deleted before they expire"
            } else {
                "the disk of {{ $labels.pod }} is {{ $value }} percent full: it will soon reject sends"
            },
        },
        Alert {
            name: "GantrySlaveOutOfSync",
            reason: "ReplicaOutOfSync",
            severity: "warning",
            after: OUT_OF_SYNC,
            expression: format!(
                "{} == 0 or {} > {LAG_SECONDS}",
                of_brokers("slave_connected"),
                of_brokers("slave_lag_seconds")
            ),
            summary: "{{ $labels.pod }} does not have all of its master's messages; see kubectl gantry status",
        },
    ]
}

/// Returns the alerts about messages that consumers do not process, or get late.
fn delivery_alerts(of_brokers: impl Fn(&str) -> String) -> [Alert<'static>; 7] {
    let in_5m = |metric: &str| format!("sum by (group) (increase({}[5m]))", of_brokers(metric));
    let failed = in_5m("failed_messages_total");
    let consumed = in_5m("consumed_messages_total");

    [
        Alert {
            name: "GantryDeadLetters",
            reason: "DeadLetters",
            severity: "warning",
            after: "0s",
            // Only a master exports `followers`. Slaves are excluded, because a new one also replicates old dead
            // letters.
            expression: format!(
                "sum by (group) (delta({}[15m]) and on (pod) {}) > 0",
                of_brokers("dead_letters"),
                of_brokers("followers")
            ),
            summary: "consumers of {{ $labels.group }} moved messages to the dead-letter queue; see gantry dead-letters show {{ $labels.group }}",
        },
        Alert {
            name: "GantryDeletedUnread",
            reason: "DeletedUnread",
            severity: "critical",
            after: "0s",
            // A series appears with its first loss, so the growth of the count would miss that one.
            expression: format!(
                "time() - max by (group, topic) (last_over_time({}[5m])) < 3600",
                of_brokers("deleted_unread_timestamp_seconds")
            ),
            summary: "retention has deleted messages of {{ $labels.topic }} that {{ $labels.group }} had not consumed; see gantry group describe {{ $labels.group }}",
        },
        Alert {
            name: "GantryLogHeld",
            reason: "LogHeld",
            severity: "warning",
            after: "0s",
            // The range bridges a failover.
            expression: format!("max by (group, topic) (last_over_time({}[5m])) > 0", of_brokers("log_held")),
            summary: "unread messages stay beyond their retention time and fill the storage (consumer group {{ $labels.group }}, topic {{ $labels.topic }}); see gantry disks, then run the consumers, gantry group skip or gantry group delete",
        },
        Alert {
            name: "GantryConsumerLag",
            reason: "ConsumerLag",
            severity: "warning",
            after: "10m",
            // No number of messages suits every topic, so this uses their age. The range bridges a failover.
            expression: format!(
                "max by (group, topic) (last_over_time({}[5m])) > {CONSUMER_LAG_SECONDS}",
                of_brokers("consumer_lag_seconds")
            ),
            summary: "{{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}; see gantry group describe {{ $labels.group }}",
        },
        Alert {
            name: "GantryConsumersFail",
            reason: "ConsumersFail",
            severity: "critical",
            after: "10m",
            // A few messages that fail repeatedly are not an outage.
            expression: format!("{failed} > 10 and {failed} > 0.9 * {consumed}"),
            summary: "consumers of {{ $labels.group }} fail on nearly every message; see gantry group describe {{ $labels.group }}",
        },
        Alert {
            name: "GantryTransactionsUndecided",
            reason: "TransactionsUndecided",
            severity: "warning",
            after: "0s",
            expression: format!(
                "{} > {UNDECIDED_SECONDS} or increase({}[15m]) > 0",
                of_brokers("oldest_transaction_seconds"),
                of_brokers("transactions_given_up_total")
            ),
            summary: "transactions at {{ $labels.pod }} are neither committed nor rolled back; see gantry transaction list",
        },
        Alert {
            name: "GantryDelayedMessagesLate",
            reason: "DelayedMessagesLate",
            severity: "warning",
            after: "5m",
            expression: format!("{} > {LATE_SECONDS}", of_brokers("delayed_late_seconds")),
            summary: "delayed messages and retries of {{ $labels.pod }} are {{ $value | humanizeDuration }} late",
        },
    ]
}

/// Returns one alert for each of [`faults::BROKER_FAULTS`], named by `names`, and one for all unknown faults.
fn fault_alerts<'a>(namespace: &str, brokers: &str, names: &'a [String]) -> Vec<Alert<'a>> {
    let attention = |matcher: String| {
        format!("gantry_broker_attention{{namespace=\"{namespace}\",pod=~\"{brokers}\",{matcher}}} == 1")
    };

    let mut alerts = Vec::new();
    alerts.extend(faults::BROKER_FAULTS.iter().zip(names).map(|((reason, severity, summary), name)| Alert {
        name,
        reason: reason.as_str(),
        severity,
        after: if *severity == "critical" { "0s" } else { "5m" },
        expression: attention(format!("reason=\"{reason}\"")),
        summary,
    }));

    let known = [&faults::BROKER_FAULTS.map(|(reason, ..)| reason.as_str())[..], &Warning::ADVISORY]
        .concat()
        .join("|");
    alerts.push(Alert {
        name: "GantryBrokerFault",
        reason: faults::UNKNOWN,
        severity: "warning",
        after: "5m",
        expression: attention(format!("reason!~\"{known}\"")),
        summary: "{{ $labels.pod }} reports {{ $labels.reason }}; see kubectl gantry explain",
    });
    alerts
}

/// Returns the alerts for TLS and access control, if the manifest enables them.
fn access_alerts(desired: &Desired) -> Vec<Alert<'static>> {
    let cluster = &desired.names.cluster;
    let namespace = &desired.names.namespace;
    let servers = Vec::from_iter(
        SERVERS.into_iter().filter(|role| *role != "gateway" || desired.spec().gateway.enabled),
    );
    let pods = format!("namespace=\"{namespace}\",pod=~\"{cluster}-({})-.+\"", servers.join("|"));

    let expiring = desired.spec().tls.is_some().then(|| Alert {
        name: "GantryCertificateExpiring",
        reason: "Expiring",
        severity: "critical",
        after: "1m",
        expression: format!(
            "(gantry_certificate_not_after_seconds{{{pods}}} > 0) - time() < {}",
            desired.renew_before_s() / 2
        ),
        summary: "the {{ $labels.certificate }} certificate of {{ $labels.pod }} expires in {{ $value | humanizeDuration }}",
    });

    let wrong_signatures = desired.spec().acl.enabled.then(|| Alert {
        name: "GantryWrongSignatures",
        reason: "WrongSignatures",
        severity: "warning",
        after: "10m",
        expression: format!(
            "sum(increase(gantry_refused_requests_total{{{pods},reason=\"signature\"}}[5m])) > 0"
        ),
        summary: "requests keep arriving with a wrong password",
    });

    // A user can have quotas in a cluster that has no defaults.
    let quota_exceeded = desired.spec().acl.enabled.then(|| Alert {
        name: "GantryQuotaExceeded",
        reason: "QuotaExceeded",
        severity: "warning",
        after: "15m",
        expression: format!(
            "sum by (user, quota) (increase(gantry_quota_rejections_total{{{pods}}}[5m])) > 0"
        ),
        summary: "user {{ $labels.user }} keeps being rejected by its quota {{ $labels.quota }}",
    });

    expiring.into_iter().chain(wrong_signatures).chain(quota_exceeded).collect()
}

/// Returns the alerts based on controller metrics. Only the leader exports group metrics. `ready` covers controllers
/// that are not running.
fn failover_alerts(namespace: &str, pods: &str, ready: &str) -> [Alert<'static>; 4] {
    let metric =
        |name: &str| format!("gantry_controller_{name}{{namespace=\"{namespace}\",pod=~\"{pods}\"}}");
    [
        Alert {
            name: "GantryNoControllerLeader",
            reason: "NoControllerLeader",
            severity: "critical",
            after: "2m",
            expression: format!("sum({}) == 0 or sum({ready}) == 0", metric("leader")),
            summary: "the controllers have no leader: a master that fails is not replaced",
        },
        Alert {
            name: "GantryGroupNotWritable",
            reason: "GroupWithoutMaster",
            severity: "critical",
            after: "1m",
            expression: format!("max by (group) ({}) == 0", metric("group_writable")),
            summary: "{{ $labels.group }} has no master that can acknowledge; see kubectl gantry explain",
        },
        Alert {
            name: "GantryFrequentFailovers",
            reason: "FrequentFailovers",
            severity: "warning",
            after: "0s",
            // Aggregate across controllers, because each exports the epoch only while it is the leader.
            expression: format!(
                "max by (group) (max_over_time({0}[15m])) - min by (group) (min_over_time({0}[15m])) > {MAX_NORMAL_ELECTIONS}",
                metric("group_epoch")
            ),
            summary: "the master of {{ $labels.group }} changes repeatedly",
        },
        Alert {
            name: "GantryLossyFailover",
            reason: faults::POSSIBLE_LOSS,
            severity: "critical",
            after: "0s",
            // The next failover of the group removes the series.
            expression: format!(
                "abs(time() - max by (group) (max_over_time({}[{LOSS_REPORTED_S}s]))) < {LOSS_REPORTED_S}",
                metric("group_lossy_failover_timestamp_seconds")
            ),
            summary: "a failover of {{ $labels.group }} may have lost acknowledged messages",
        },
    ]
}

/// Returns the alert for brokers whose epoch is ahead of the controllers'. Their metrics share no group label, so the
/// index is extracted from the pod and group names. Returns `None` if group names do not contain the index.
fn state_lost(desired: &Desired, controllers: &str, broker_epochs: &str) -> Option<Alert<'static>> {
    let cluster = &desired.names.cluster;
    let namespace = &desired.names.namespace;
    let template =
        Some(&desired.spec().brokers.group_name_template).filter(|name| name.contains("{group}"))?;
    let names =
        template.replace("{cluster}", cluster).replace("{letter}", "[a-z]+").replace("{group}", "([0-9]+)");

    let known =
        format!("gantry_controller_group_epoch{{namespace=\"{namespace}\",pod=~\"{controllers}\"}} > 0");
    let by_index = |epochs: &str, label: &str, pattern: &str| {
        format!("max by (index) (label_replace({epochs}, \"index\", \"$1\", \"{label}\", \"{pattern}\"))")
    };

    Some(Alert {
        name: "GantryControllerStateLost",
        reason: "StateLost",
        severity: "critical",
        after: "2m",
        expression: format!(
            "{} > {}",
            by_index(broker_epochs, "pod", ".*-([0-9]+)-[0-9]+"),
            by_index(&known, "group", &names)
        ),
        summary: "broker group {{ $labels.index }} is in a later epoch than the controllers know: a master that fails is not replaced",
    })
}

/// Returns the alert for a component that has no ready pod.
fn none_ready<'a>(name: &'a str, reason: &'a str, ready: &str, summary: &'a str) -> Alert<'a> {
    // A sum over no pods is empty and would not fire, hence `or vector(0)`.
    let expression = format!("(sum({ready}) or vector(0)) == 0");
    Alert { name, reason, severity: "critical", after: "1m", expression, summary }
}

fn proxy_alerts(namespace: &str, pods: &str, ready: &str) -> [Alert<'static>; 2] {
    let calls = |codes: &str| {
        format!(
            "sum by (pod) (rate(gantry_proxy_requests_total{{namespace=\"{namespace}\",pod=~\"{pods}\"{codes}}}[5m]))"
        )
    };
    [
        none_ready(
            "GantryNoProxy",
            "NoProxy",
            ready,
            "no proxy is ready: gRPC clients can neither send nor receive",
        ),
        Alert {
            name: "GantryProxyRequestsFail",
            reason: "ProxyRequestsFail",
            severity: "warning",
            after: "10m",
            expression: format!("{} > 0.05 * {}", calls(",code=~\"42900|5....\""), calls("")),
            summary: "{{ $labels.pod }} fails or rejects more than 5 percent of its calls",
        },
    ]
}

fn gateway_alerts(namespace: &str, pods: &str, ready: &str) -> [Alert<'static>; 3] {
    let metric = |name: &str, more: &str| {
        format!("gantry_gateway_{name}{{namespace=\"{namespace}\",pod=~\"{pods}\"{more}}}")
    };
    let rate = |name, more| format!("sum by (pod) (rate({}[5m]))", metric(name, more));
    let failed = rate("send_failures_total", "");
    let stored = rate("messages_total", ",direction=\"in\"");

    [
        none_ready(
            "GantryNoGateway",
            "NoGateway",
            ready,
            "no gateway is ready: MQTT and AMQP clients cannot connect",
        ),
        Alert {
            name: "GantryGatewaySendsFail",
            reason: "GatewaySendsFail",
            severity: "warning",
            after: "10m",
            expression: format!("{failed} > 0.05 * ({failed} + {stored})"),
            summary: "{{ $labels.pod }} fails to store more than 5 percent of its messages",
        },
        Alert {
            name: "GantryGatewayFull",
            reason: "GatewayFull",
            severity: "warning",
            after: "5m",
            expression: format!("{} > 0", rate("connections_refused_total", "")),
            summary: "{{ $labels.pod }} has reached its limit and rejects connections",
        },
    ]
}

struct Alert<'a> {
    name: &'a str,
    /// The reason whose troubleshooting entry gives the remedy.
    reason: &'a str,
    severity: &'a str,
    /// For how long the expression must hold.
    after: &'a str,
    expression: String,
    summary: &'a str,
}

impl Alert<'_> {
    fn json(self, desired: &Desired) -> Value {
        let cluster = &desired.names.cluster;
        let namespace = &desired.names.namespace;
        let page = desired.spec().monitoring.prometheus_rule.runbook_url.as_deref().unwrap_or(reasons::PAGE);
        let reason = reasons::reason(self.reason).expect("every alert's reason has a troubleshooting entry");

        json!({
            "alert": self.name,
            "expr": self.expression,
            "for": self.after,
            // Aggregations drop the namespace. By convention, the label `cluster` names the Kubernetes cluster.
            "labels": { "severity": self.severity, "namespace": namespace, "rocketmq_cluster": cluster },
            "annotations": {
                "summary": self.summary,
                "description": reason.action.replace("NAME", cluster),
                "runbook": reason.link(),
                "runbook_url": reason.link().replacen(reasons::PAGE, page, 1),
            },
        })
    }
}
