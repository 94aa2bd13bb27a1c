//! `gantry status` in Kubernetes: prints the status that the operator reports.

use std::fmt::Write;

use admin::format;
use manifest::cluster::ClusterStatus;
use manifest::cluster::status::{Condition, GroupStatus, MemberStatus};
use planner::Timestamp;
use planner::observed::ObservedCluster;
use serde::Serialize;
use serde_json::Value;

use crate::commands::controllers;
use crate::exit::{DEGRADED, Failure, ensure_healthy};
use crate::kubernetes::{KubeOptions, Kubernetes, parse_cluster};
use crate::output::{self, Format};
use crate::table::table;

/// JSON output for one cluster.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ClusterOutput<'a> {
    name: &'a str,
    namespace: &'a str,
    ready: bool,
    generation: i64,
    status: &'a ClusterStatus,
}

/// Shows one cluster, or all of the namespace.
///
/// # Errors
/// Also fails if a cluster is not ready.
pub async fn show(
    kube_options: &KubeOptions,
    name: Option<&str>,
    watch: bool,
    format: Format,
) -> anyhow::Result<()> {
    let kubernetes = kube_options.kubernetes_for(name).await?;
    if watch {
        output::stop_when_closed();
    }
    let mut before = None;
    loop {
        let clusters = read(&kubernetes, name).await?;
        let mut now = render(&clusters, name.is_some(), format)?;
        now.truncate(now.trim_end().len());
        if before.as_ref() != Some(&now) {
            output::lines(&now)?;
        }
        if !watch {
            return ensure_ready(&clusters, &kubernetes.namespace);
        }
        before = Some(now);
        tokio::time::sleep(super::WATCH_INTERVAL).await;
    }
}

async fn read(kubernetes: &Kubernetes, name: Option<&str>) -> anyhow::Result<Vec<ObservedCluster>> {
    let found: Vec<Value> = match name {
        Some(name) => vec![kubernetes.require_cluster(name).await?],
        None => kubernetes.clusters().await?,
    };
    found.iter().map(parse_cluster).collect()
}

fn render(clusters: &[ObservedCluster], one: bool, format: Format) -> anyhow::Result<String> {
    if format == Format::Json {
        let lines = clusters.iter().map(|cluster| output::to_json(&to_output(cluster)));
        return Ok(lines.collect::<Result<Vec<_>, _>>()?.join("\n"));
    }
    match clusters {
        [cluster] if one => Ok(details(cluster, Timestamp::now())),
        _ => Ok(overview(clusters)),
    }
}

fn to_output(cluster: &ObservedCluster) -> ClusterOutput<'_> {
    ClusterOutput {
        name: &cluster.name,
        namespace: &cluster.namespace,
        ready: is_ready(cluster),
        generation: cluster.generation,
        status: &cluster.status,
    }
}

fn ensure_ready(clusters: &[ObservedCluster], namespace: &str) -> anyhow::Result<()> {
    if clusters.is_empty() {
        return Err(Failure::with_status(DEGRADED, format!("there is no cluster in namespace {namespace}")));
    }
    let describe = |cluster: &ObservedCluster| {
        format!("{}: {} (gantry explain {0} says more)", cluster.name, headline(cluster))
    };
    ensure_healthy(&Vec::from_iter(clusters.iter().filter(|cluster| !is_ready(cluster)).map(describe)))
}

/// Returns whether the operator reports a running cluster as Ready for the current generation.
pub fn is_ready(cluster: &ObservedCluster) -> bool {
    let is_current = cluster.status.observed_generation == Some(cluster.generation);
    is_current && cluster.status.is_in_sync()
}

fn headline(cluster: &ObservedCluster) -> String {
    match cluster.status.ready() {
        None => "no operator has reconciled it".to_owned(),
        Some(_) if cluster.status.is_in_sync() && !is_ready(cluster) => {
            "the operator has not reconciled the last change".to_owned()
        }
        Some(ready) => format!("{}: {}", ready.reason, ready.message),
    }
}

fn overview(clusters: &[ObservedCluster]) -> String {
    const HEADER: [&str; 8] =
        ["NAME", "READY", "STATUS", "VERSION", "GROUPS", "WRITABLE", "BROKERS", "IN SYNC"];
    let mut table = table(HEADER, 4);
    for cluster in clusters {
        let brokers = &cluster.status.brokers;
        let ready = cluster.status.ready();
        table.add_row([
            cluster.name.clone(),
            ready.map_or("-", |ready| &ready.status).to_owned(),
            ready.map_or("-", |ready| &ready.reason).to_owned(),
            cluster.status.version.clone().unwrap_or_else(|| "-".to_owned()),
            brokers.groups.to_string(),
            brokers.writable_groups.to_string(),
            brokers.members.to_string(),
            brokers.in_sync_members.to_string(),
        ]);
    }
    table.to_string()
}

/// Formats the full status of one cluster.
fn details(cluster: &ObservedCluster, now: Timestamp) -> String {
    let status = &cluster.status;
    let mut out = String::new();
    let _ =
        writeln!(out, "{} in {}: {}", cluster.name, cluster.namespace, output::joined([headline(cluster)]));
    summary(&mut out, status);
    let _ = writeln!(out, "\n{}", conditions(&status.conditions, now));
    let _ = writeln!(out, "\n{}", members(&status.brokers.group_statuses));
    if let Some(all) = &status.controllers {
        let _ = writeln!(out, "\n{}", controllers::members(all));
    }
    if let Some(archive) = &status.archive {
        let _ = writeln!(out, "\n{}", super::archive::text(archive));
    }
    if let Some(lossy) =
        status.lossy_failover.as_ref().filter(|lossy| Some(*lossy) != status.last_failover.as_ref())
    {
        let _ = writeln!(out, "\nPossible loss: {}", planner::faults::describe_loss(lossy));
    }
    if let Some(last) = &status.last_failover {
        let _ = writeln!(out, "\n{}", controllers::last_failover(last));
    }
    if let Some(earlier) = controllers::earlier_failovers(status) {
        let _ = writeln!(out, "\n{earlier}");
    }
    for group in &status.brokers.group_statuses {
        drain(&mut out, group, now);
    }
    rollout(&mut out, status);
    for (what, claims) in
        [("are being expanded", &status.storage.resizing), ("are lost", &status.storage.lost)]
    {
        if !claims.is_empty() {
            let _ = writeln!(out, "\nVolumes that {what}: {}", claims.join(", "));
        }
    }
    out
}

fn summary(out: &mut String, status: &ClusterStatus) {
    let brokers = &status.brokers;
    let version = status.version.as_deref().unwrap_or("none yet");
    let target = status.target_version.as_ref().map(|to| format!(", upgrading to {to}")).unwrap_or_default();
    let _ = writeln!(
        out,
        "version {version}{target}; {} of {} broker groups writable; {} of {} brokers in sync; {} of {} name servers ready",
        brokers.writable_groups,
        brokers.groups,
        brokers.in_sync_members,
        brokers.members,
        status.name_servers.ready,
        status.name_servers.replicas,
    );
    if let Some(durability) = &brokers.durability {
        let _ = writeln!(out, "durability {durability}");
    }
    if let Some(endpoints) = &status.endpoints.name_servers {
        let _ = writeln!(out, "clients connect to {endpoints}");
    }
    for line in frontends(status) {
        let _ = writeln!(out, "{line}");
    }
    if let Some(console) = &status.console {
        let state = if console.ready > 0 { "ready; kubectl gantry console opens it" } else { "not ready" };
        let _ = writeln!(out, "the console is {state}");
    }
}

/// Returns a line each about proxies and gateways, if there are any.
pub fn frontends(status: &ClusterStatus) -> impl Iterator<Item = String> {
    let at = &status.endpoints;
    let proxies = status.proxy.as_ref().zip(at.proxy.as_ref()).map(|(pods, grpc)| {
        format!("gRPC clients connect to {grpc}; {} of {} proxies ready", pods.ready, pods.replicas)
    });
    let gateways =
        status.gateway.as_ref().zip(at.mqtt.as_ref().zip(at.amqp.as_ref())).map(|(pods, (mqtt, amqp))| {
            format!(
                "MQTT clients connect to {mqtt}, AMQP clients to {amqp}; {} of {} gateways ready",
                pods.ready, pods.replicas
            )
        });
    proxies.into_iter().chain(gateways)
}

fn conditions(conditions: &[Condition], now: Timestamp) -> String {
    let mut table = table(["CONDITION", "STATUS", "REASON", "FOR", "MESSAGE"], usize::MAX);
    for condition in conditions {
        table.add_row([
            condition.kind.clone(),
            condition.status.clone(),
            condition.reason.clone(),
            since(&condition.last_transition_time, now),
            condition.message.clone(),
        ]);
    }
    table.to_string()
}

fn members(groups: &[GroupStatus]) -> String {
    let mut table =
        table(["GROUP", "NAME", "STATE", "POD", "ROLE", "READY", "LAG", "DISK", "MESSAGE"], usize::MAX);
    for group in groups {
        if group.members.is_empty() {
            let dash = || "-".to_owned();
            let row = [group.index.to_string(), group.name.clone(), group.state.to_string()];
            table.add_row(row.into_iter().chain(std::iter::repeat_with(dash).take(5)).chain([String::new()]));
        }
        for member in &group.members {
            table.add_row(cells(group, member));
        }
    }
    table.to_string()
}

fn cells(group: &GroupStatus, member: &MemberStatus) -> [String; 9] {
    let dash = || "-".to_owned();
    [
        group.index.to_string(),
        group.name.clone(),
        group.state.to_string(),
        member.pod.clone(),
        member.role.clone().unwrap_or_else(dash),
        if member.ready { "yes" } else { "no" }.to_owned(),
        // The status records only the order of magnitude.
        member.lag_bytes.map_or_else(dash, |lag| match lag {
            0 => "0 B".to_owned(),
            lag => format!("~{}", format::bytes(lag)),
        }),
        member.disk_used_percent.map_or_else(dash, |percent| format!("{percent} %")),
        member.message.clone().unwrap_or_default(),
    ]
}

fn drain(out: &mut String, group: &GroupStatus, now: Timestamp) {
    let Some(drain) = &group.drain else { return };
    let time = drain.started_at.as_ref().map(|at| format!(" for {}", since(at, now))).unwrap_or_default();
    let _ = writeln!(
        out,
        "\nBroker group {} is draining{time} ({}): {} messages to read",
        group.index, drain.phase, drain.remaining_messages
    );
    for lag in &drain.top_lags {
        let _ = writeln!(out, "  {lag}");
    }
}

fn rollout(out: &mut String, status: &ClusterStatus) {
    let Some(rollout) = &status.rollout else { return };
    let _ = writeln!(
        out,
        "\nRollout {}: {} of {} done; {}",
        rollout.id, rollout.done, rollout.total, rollout.reason
    );
    if let Some(current) = &rollout.current {
        let _ = writeln!(out, "  in progress: {current}");
    }
    if let Some(waits) = &rollout.waiting_for {
        let _ = writeln!(out, "  waits: {waits}");
    }
}

/// Formats the time elapsed since `time`.
pub fn since(time: &str, now: Timestamp) -> String {
    match time.parse::<Timestamp>() {
        Ok(then) => format::time((now.as_second() - then.as_second()).max(0) * 1_000),
        Err(_) => "-".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn details_show_the_full_status() {
        let cluster = json!({
            "metadata": { "name": "mq", "namespace": "messaging", "generation": 3 },
            "status": {
                "observedGeneration": 3, "version": "0.3.0", "targetVersion": "0.3.1",
                "conditions": [{
                    "type": "Ready", "status": "False", "reason": "RollingOut", "message": "3 of 5 pods are up to date",
                    "lastTransitionTime": "2030-01-01T00:00:00Z",
                }],
                "endpoints": { "nameServers": "mq-namesrv-0.messaging.svc:9876" },
                "nameServers": { "replicas": 1, "ready": 1 },
                "brokers": {
                    "groups": 1, "writableGroups": 1, "members": 2, "inSyncMembers": 2, "durability": "Fast",
                    "groupStatuses": [
                        { "index": 0, "name": "mq-broker-0", "state": "Active", "members": [{
                            "ordinal": 0, "pod": "mq-broker-0-0", "role": "master", "lagBytes": 0,
                            "diskUsedPercent": 12, "ready": true,
                        }] },
                        { "index": 1, "name": "mq-broker-1", "state": "Draining",
                          "drain": {
                              "phase": "Draining", "startedAt": "2029-12-31T23:59:00Z", "remainingMessages": 1234,
                              "topLags": ["g on t: 1200", "h on t: 34"],
                          },
                          "members": [{
                              "ordinal": 1, "pod": "mq-broker-1-1", "role": "slave", "lagBytes": 1_000_000,
                              "ready": false, "message": "it copies from its master",
                          }] },
                    ],
                },
                "rollout": {
                    "id": "abc", "reason": "mq-broker-0-0 restarts: image x", "done": 3, "total": 5,
                    "current": "mq-broker-0-0", "waitingFor": "producers leave broker group 0",
                },
                "storage": { "resizing": ["data-mq-broker-0-0"], "lost": [] },
            },
        });
        let cluster = ObservedCluster::read(&cluster).unwrap();
        let expected = "\
mq in messaging: RollingOut: 3 of 5 pods are up to date
version 0.3.0, upgrading to 0.3.1; 1 of 1 broker groups writable; 2 of 2 brokers in sync; 1 of 1 name servers ready
durability Fast
clients connect to mq-namesrv-0.messaging.svc:9876

CONDITION  STATUS  REASON      FOR      MESSAGE
Ready      False   RollingOut  2 m 5 s  3 of 5 pods are up to date

GROUP  NAME         STATE     POD            ROLE    READY  LAG         DISK  MESSAGE
0      mq-broker-0  Active    mq-broker-0-0  master  yes    0 B         12 %
1      mq-broker-1  Draining  mq-broker-1-1  slave   no     ~976.6 KiB  -     it copies from its master

Broker group 1 is draining for 3 m 5 s (Draining): 1234 messages to read
  g on t: 1200
  h on t: 34

Rollout abc: 3 of 5 done; mq-broker-0-0 restarts: image x
  in progress: mq-broker-0-0
  waits: producers leave broker group 0

Volumes that are being expanded: data-mq-broker-0-0
";
        let now = "2030-01-01T00:02:05Z".parse().unwrap();
        assert_eq!(details(&cluster, now), expected);
        assert!(!is_ready(&cluster));
    }

    #[test]
    fn ready_requires_the_current_generation() {
        let ready = json!([{
            "type": "Ready", "status": "True", "reason": "AllInSync", "message": "", "lastTransitionTime": "",
        }]);
        let cluster = |observed: Option<i64>| {
            let status = json!({ "conditions": ready, "observedGeneration": observed });
            ObservedCluster::read(&json!({ "metadata": { "generation": 2 }, "status": status })).unwrap()
        };
        assert!(is_ready(&cluster(Some(2))));
        assert!(!is_ready(&cluster(Some(1))) && !is_ready(&cluster(None)));
        assert_eq!(headline(&cluster(Some(1))), "the operator has not reconciled the last change");
    }
}
