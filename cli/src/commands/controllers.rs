//! `gantry controllers`: shows the controllers and the elected masters, and rebuilds controllers that have all lost
//! their state.

use std::time::Duration;

use anyhow::Context;
use clap::{Args, Subcommand};
use manifest::cluster::ClusterStatus;
use manifest::cluster::status::{ControllersStatus, GroupStatus, LastFailover};
use planner::labels::REBUILD_CONTROLLERS;
use planner::observed::ObservedCluster;
use serde_json::{Value, json};

use crate::confirm::Confirm;
use crate::exit::ensure_healthy;
use crate::expected;
use crate::managed_cluster::{ManagedCluster, condition};
use crate::output::{self, Format};
use crate::table::table;
use crate::target::{self, Target};

mod standalone;

/// Shows the controllers and the elected masters, or rebuilds the controllers
///
/// A namespace, a context, or running as `kubectl gantry` selects Kubernetes; otherwise it targets the cluster at
/// the name server. A rebuild needs Kubernetes or gantry up. gantry failovers lists earlier changes of master.
#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    target: target::Arguments,
    /// Output format: tables, or one JSON object
    #[arg(short, long, value_enum, default_value_t = Format::Text, global = true)]
    output: Format,
}

#[derive(Subcommand)]
enum Command {
    /// Shows the controllers (default); exits with status 6 if one is not ready or a broker group has no master
    #[command(after_help = "Examples:
  gantry controllers show
  gantry controllers -n messaging -o json")]
    Show,
    /// Rebuilds the controllers' state after they have lost their volumes
    ///
    /// Each broker group elects the replica with the longest log, once all of its replicas run. Acknowledged messages
    /// are kept. On a terminal, asks for confirmation.
    #[command(after_help = "Examples:
  gantry controllers rebuild -n messaging")]
    Rebuild(Confirm),
}

/// Condition reason that indicates that a rebuild is needed.
const STATE_LOST: &str = "StateLost";
const REBUILD_TIMEOUT: Duration = Duration::from_secs(120);

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let cluster = match (&arguments.command, target::resolve(&arguments.target, None)?) {
        (Some(Command::Rebuild(confirm)), _) => {
            let (managed, cluster) = ManagedCluster::find(&arguments.target).await?;
            rebuild(&managed, &cluster, *confirm).await?
        }
        (_, Target::NameServer { address, .. }) if expected::is_standalone(&address).await => {
            standalone::observe(&arguments.target.routes_of_cluster().await?).await?
        }
        _ => ManagedCluster::find(&arguments.target).await?.1,
    };

    match arguments.output {
        Format::Json => output::json(&as_json(&cluster))?,
        Format::Text => output::lines(&text(&cluster))?,
    }
    ensure_healthy(&problems(&cluster))
}

/// Formats a table with one row per controller.
pub fn members(controllers: &ControllersStatus) -> String {
    let mut table = table(["CONTROLLER", "ROLE", "READY", "NODE ID"], usize::MAX);
    for member in &controllers.members {
        table.add_row([&*member.pod, &member.role, if member.ready { "yes" } else { "no" }, &member.node_id]);
    }
    table.to_string()
}

/// Formats a failover as one line.
pub fn last_failover(last: &LastFailover) -> String {
    let LastFailover { group, to, cause, at, elected, .. } = last;
    let from = if last.from.is_empty() { String::new() } else { format!(" from {}", last.from) };
    let writable = match last.writable.as_str() {
        "" => "not writable yet".to_owned(),
        time => format!("writable after {time}"),
    };
    let loss = if last.possible_loss { "; acknowledged messages may be lost" } else { "" };
    format!(
        "Last failover: broker group {group}{from} to {to} at {at} ({cause}); elected after {elected}, {writable}{loss}"
    )
}

/// Names the broker groups whose epochs show changes of master besides the last failover.
pub fn earlier_failovers(status: &ClusterStatus) -> Option<String> {
    let has_more = |group: &&GroupStatus| {
        let is_shown = status.last_failover.as_ref().is_some_and(|last| last.group == group.index);
        group.epoch.is_some_and(|epoch| epoch > 1 + i64::from(is_shown))
    };
    let groups =
        Vec::from_iter(status.brokers.group_statuses.iter().filter(has_more).map(|group| &*group.name));
    let line =
        format!("Masters changed earlier in {}; gantry failovers lists the changes", groups.join(", "));
    (!groups.is_empty()).then(|| output::joined([line]))
}

async fn rebuild(
    managed: &ManagedCluster,
    cluster: &ObservedCluster,
    confirm: Confirm,
) -> anyhow::Result<ObservedCluster> {
    let lost = condition(cluster, STATE_LOST).and(identity(cluster)).with_context(|| {
        format!("the controllers of {} have not lost their state: there is nothing to rebuild", cluster.name)
    })?;
    let members = cluster.status.controllers.iter().flat_map(|controllers| &controllers.members);
    let left = members.filter(|member| !["empty", "unknown"].contains(&&*member.role));
    let left: Vec<&str> = left.map(|member| &*member.pod).collect();
    anyhow::ensure!(
        left.is_empty(),
        "a rebuild needs all controllers empty, and state is left on {}; on Kubernetes delete the volume claim and the pod, \
         with gantry up remove the controller's store directory and end its process",
        left.join(", ")
    );
    let warning =
        "every broker group elects a new master; messages whose send was never acknowledged can be lost";
    confirm.ask(&format!("Rebuild the controllers of {}", cluster.name), &[warning.to_owned()]).await?;
    managed.annotate(REBUILD_CONTROLLERS, Some(lost)).await?;
    managed.wait(REBUILD_TIMEOUT, |now| identity(now) != Some(lost) && problems(now).is_empty()).await
}

fn identity(cluster: &ObservedCluster) -> Option<&str> {
    cluster.status.controllers.as_ref()?.identity.as_deref()
}

fn problems(cluster: &ObservedCluster) -> Vec<String> {
    if let Some(lost) = condition(cluster, STATE_LOST) {
        return vec![lost.message.clone()];
    }
    let mut problems = Vec::new();
    if let Some(controllers) = &cluster.status.controllers {
        if controllers.leader.is_none() {
            problems.push("no controller leads: a master that fails is not replaced".to_owned());
        }
        if controllers.ready < controllers.replicas {
            problems.push(format!("{} of {} controllers are ready", controllers.ready, controllers.replicas));
        }
    }
    let serves = |group: &GroupStatus| {
        group.members.iter().any(|member| member.ready && group.master.as_ref() == Some(&member.pod))
    };
    let stopped = cluster.status.brokers.group_statuses.iter().filter(|group| !serves(group));
    problems.extend(stopped.map(|group| format!("{} has no master that is ready", group.name)));
    problems.extend(condition(cluster, "GroupWithoutMaster").map(|blocked| blocked.message.clone()));
    problems
}

fn as_json(cluster: &ObservedCluster) -> Value {
    let status = &cluster.status;
    let group = |GroupStatus { index, name, master, epoch, in_sync, .. }: &GroupStatus| json!({ "index": index, "name": name, "master": master, "epoch": epoch, "inSync": in_sync });
    json!({
        "name": cluster.name,
        "controllers": status.controllers,
        "groups": status.brokers.group_statuses.iter().map(group).collect::<Value>(),
        "lastFailover": status.last_failover,
        "problems": problems(cluster),
    })
}

fn text(cluster: &ObservedCluster) -> String {
    let (status, dash) = (&cluster.status, || "-".to_owned());
    let mut groups = table(["GROUP", "NAME", "MASTER", "EPOCH", "REPLICAS IN SYNC"], usize::MAX);
    for group in &status.brokers.group_statuses {
        groups.add_row([
            group.index.to_string(),
            group.name.clone(),
            group.master.clone().unwrap_or_else(dash),
            group.epoch.map_or_else(dash, |epoch| epoch.to_string()),
            group.in_sync.iter().map(i32::to_string).collect::<Vec<_>>().join(","),
        ]);
    }
    let parts = [
        status.controllers.as_ref().map(members),
        Some(groups.to_string()),
        status.last_failover.as_ref().map(last_failover),
        earlier_failovers(status),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join("\n\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn controllers_masters_and_the_last_failover_are_shown() {
        let status = json!({
            "controllers": { "replicas": 3, "ready": 1, "members": [
                { "pod": "c-0", "nodeId": "1f", "role": "follower", "ready": true }, { "pod": "c-1", "role": "unknown" },
            ] },
            "brokers": { "groupStatuses": [{ "index": 0, "name": "g", "master": "g-1", "epoch": 2, "inSync": [1, 2] }] },
            "lastFailover": {
                "group": 0, "from": "g-0", "to": "g-1", "cause": "Unclean", "possibleLoss": true,
                "at": "2030-01-01T00:00:00Z", "elected": "60ms", "writable": "90ms",
            },
        });
        let cluster = ObservedCluster::read(&json!({ "status": status })).unwrap();
        let expected = "\
CONTROLLER  ROLE      READY  NODE ID
c-0         follower  yes    1f
c-1         unknown   no

GROUP  NAME  MASTER  EPOCH  REPLICAS IN SYNC
0      g     g-1     2      1,2

Last failover: broker group 0 from g-0 to g-1 at 2030-01-01T00:00:00Z (Unclean); elected after 60ms, writable after 90ms; \
acknowledged messages may be lost";
        assert_eq!(text(&cluster), expected);
        let expected = [
            "no controller leads: a master that fails is not replaced",
            "1 of 3 controllers are ready",
            "g has no master that is ready",
        ];
        assert_eq!(problems(&cluster), expected);
    }
}
