//! `gantry switchover`: makes another replica of a broker group the master, and waits for the result.

use std::time::Duration;

use anyhow::{Context, ensure};
use clap::Args;
use manifest::cluster::status::GroupStatus;
use planner::labels::{ELECT_UNCLEAN, SWITCHOVER};
use planner::observed::ObservedCluster;
use planner::observed::switchover::Request;
use serde::Serialize;
use tokio::signal::unix::{SignalKind, signal};

use crate::confirm::Confirm;
use crate::managed_cluster::{ManagedCluster, condition};
use crate::output::{self, Format};
use crate::{target, time};

/// Makes another replica the master of a broker group, in a cluster with controllers
///
/// Writes pause briefly, and no messages are lost unless --unclean is given. A namespace, a context, or running as
/// `kubectl gantry` selects Kubernetes; otherwise it targets the cluster of gantry up.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry switchover 0
  gantry switchover mq-broker-0 --to 2 -n messaging
  # Last resort, after every in-sync replica is lost
  gantry switchover 0 --to 1 --unclean")]
pub struct Arguments {
    /// The broker group, by number or name
    group: String,
    /// The replica to become master: the last number of its pod name. By default any replica that is in sync
    #[arg(long, value_name = "REPLICA")]
    to: Option<u32>,
    /// Elects an out-of-sync replica when all in-sync replicas have failed: messages that it lacks are lost. Needs
    /// spec.controllers.failover.unclean: Manual, and without a terminal --yes
    #[arg(long, requires = "to")]
    unclean: bool,
    #[command(flatten)]
    confirm: Confirm,
    /// Withdraws the request if it is not completed within this time, such as 90s; Ctrl-C also withdraws it
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = timeout)]
    timeout: Duration,
    #[command(flatten)]
    target: target::Arguments,
    /// Output format: text, or one JSON object
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

/// JSON output of a switchover.
#[derive(Serialize)]
struct Outcome<'a> {
    group: &'a str,
    from: Option<&'a str>,
    to: &'a str,
    epoch: i64,
    changed: bool,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let (managed, cluster) = ManagedCluster::find(&arguments.target).await?;
    let before = find_group(&cluster, &arguments.group)?;
    let after = match decide_request(before, arguments)? {
        Some(request) => {
            if let Some(to) = request.to.filter(|_| arguments.unclean) {
                let replica = format!("replica {to} of {}", before.name);
                let warning = format!("acknowledged messages that {replica} lacks are lost permanently");
                arguments.confirm.require(&format!("Elect {replica}"), warning).await?;
            }
            execute(&managed, request, arguments).await?
        }
        None => before.clone(),
    };
    Ok(show(before, &after, arguments.output)?)
}

fn timeout(text: &str) -> Result<Duration, &'static str> {
    let limit = time::duration_or_seconds(text)?;
    if (1..=3_600).contains(&limit.as_secs()) { Ok(limit) } else { Err("must be between 1s and 1h") }
}

fn find_group<'a>(cluster: &'a ObservedCluster, given: &str) -> anyhow::Result<&'a GroupStatus> {
    let groups = &cluster.status.brokers.group_statuses;
    groups.iter().find(|group| group.name == given || given.parse() == Ok(group.index)).with_context(|| {
        let known: Vec<String> =
            groups.iter().map(|group| format!("{} ({})", group.index, group.name)).collect();
        format!("{} has no broker group {given}; there are: {}", cluster.name, known.join(", "))
    })
}

/// Builds the switchover request. Returns `None` if the requested member is already the master.
fn decide_request(group: &GroupStatus, arguments: &Arguments) -> anyhow::Result<Option<Request>> {
    let name = &group.name;
    let epoch = group
        .epoch
        .with_context(|| format!("{name} has a fixed master until it has moved to mode Controller"))?;
    if let Some(to) = arguments.to {
        let member = group.members.iter().find(|member| member.ordinal.unsigned_abs() == to);
        let last = group.members.len().saturating_sub(1);
        let member = member.with_context(|| format!("--to {to}: {name} has the replicas 0 to {last}"))?;
        let pod = &member.pod;
        if group.master.as_ref() == Some(pod) && member.ready {
            return Ok(None);
        }
        ensure!(
            arguments.unclean || group.in_sync.contains(&member.ordinal),
            "--to {to}: {pod} is not in sync; wait until it is, or leave --to out"
        );
    }
    Ok(Some(Request { group: group.index.unsigned_abs(), epoch: epoch.unsigned_abs(), to: arguments.to }))
}

/// Submits the request, waits for it, and returns the group with its new master.
async fn execute(
    managed: &ManagedCluster,
    request: Request,
    arguments: &Arguments,
) -> anyhow::Result<GroupStatus> {
    let key = if arguments.unclean { ELECT_UNCLEAN } else { SWITCHOVER };
    // Requests for other broker groups may have changed while the user decided.
    let cluster = &managed.read().await?;
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    managed.annotate(key, annotation(cluster, key, request.group, Some(request)).as_deref()).await?;
    let limit = arguments.timeout;
    let (last, when) = tokio::select! {
        last = managed.wait(limit, |cluster| outcome(cluster, request).is_some()) => (last, format!("after {limit:?}")),
        _ = interrupt.recv() => (managed.read().await, "yet".to_owned()),
        _ = terminate.recv() => (managed.read().await, "yet".to_owned()),
    };
    // Always withdraw the request: left in place, it could be executed unexpectedly later.
    let others = annotation(last.as_ref().unwrap_or(cluster), key, request.group, None);
    let withdrawn = managed.annotate(key, others.as_deref()).await;
    withdrawn.with_context(|| format!("withdraw {key}={request}, which may still be carried out"))?;
    outcome(&last?, request).with_context(|| {
        format!(
            "broker group {} has no new master {when}, and the request is withdrawn; gantry controllers shows the current state",
            request.group
        )
    })?
}

/// Returns the annotation with the request for one group replaced or removed. Requests for other groups are kept.
fn annotation(cluster: &ObservedCluster, key: &str, group: u32, request: Option<Request>) -> Option<String> {
    let present =
        cluster.annotations.get(key).into_iter().flat_map(|list| list.split(',')).filter_map(Request::read);
    let entries: Vec<String> =
        present.filter(|other| other.group != group).chain(request).map(|entry| entry.to_string()).collect();
    (!entries.is_empty()).then(|| entries.join(","))
}

/// Returns the result of a request, or `None` while it is pending.
fn outcome(cluster: &ObservedCluster, request: Request) -> Option<anyhow::Result<GroupStatus>> {
    let group = cluster.group(request.group)?;
    if group.epoch?.unsigned_abs() <= request.epoch {
        let rejection = condition(cluster, "RequestRefused")
            .filter(|rejection| rejection.message.contains(&request.to_string()))?;
        return Some(Err(anyhow::anyhow!("{}", rejection.message)));
    }
    let master = cluster.master(request.group).ordinal()?;
    Some(match request.to {
        Some(to) if to != master => Err(anyhow::anyhow!(
            "replica {master} of {} was elected meanwhile, not {to}; repeat the command",
            group.name
        )),
        _ => Ok(group.clone()),
    })
}

fn show(before: &GroupStatus, after: &GroupStatus, format: Format) -> std::io::Result<()> {
    let (group, to, epoch) =
        (&after.name, after.master.as_deref().unwrap_or_default(), after.epoch.unwrap_or(0));
    let changed = before.epoch != after.epoch;
    match format {
        Format::Json => output::json(&Outcome { group, from: before.master.as_deref(), to, epoch, changed }),
        Format::Text => output::line(&format!(
            "{to} is the master of {group} {}, in epoch {epoch}",
            if changed { "now" } else { "already" }
        )),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use serde_json::json;

    use super::*;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        arguments: Arguments,
    }

    /// Group 4 in epoch 7: member 0 is the master, 1 is in sync, 2 is not.
    fn cluster() -> ObservedCluster {
        let members = [0, 1, 2]
            .map(|ordinal| json!({ "ordinal": ordinal, "pod": format!("g-{ordinal}"), "ready": true }));
        let group = json!({ "index": 4, "name": "g", "master": "g-0", "epoch": 7, "inSync": [0, 1], "members": members });
        let metadata = json!({ "name": "mq", "annotations": { SWITCHOVER: "4@6,5@2=1" } });
        ObservedCluster::read(
            &json!({ "metadata": metadata, "status": { "brokers": { "groupStatuses": [group] } } }),
        )
        .unwrap()
    }

    #[test]
    fn invalid_request_is_rejected_before_submission() {
        let cases = [
            ("4", "4@7"),
            ("g --to 1", "4@7=1"),
            ("g --to 0", "nothing"),
            ("g --to 2 --unclean --yes", "4@7=2"),
            ("0", "mq has no broker group 0; there are: 4 (g)"),
            ("g --to 3", "--to 3: g has the replicas 0 to 2"),
            ("g --to 2", "--to 2: g-2 is not in sync; wait until it is, or leave --to out"),
        ];
        for (line, expected) in cases {
            let arguments = Command::parse_from(["switchover"].into_iter().chain(line.split(' '))).arguments;
            let found = match find_group(&cluster(), &arguments.group)
                .and_then(|group| decide_request(group, &arguments))
            {
                Ok(request) => request.map_or("nothing".to_owned(), |request| request.to_string()),
                Err(error) => error.to_string(),
            };
            assert_eq!(found, expected, "{line}");
        }
    }

    #[test]
    fn requests_for_other_groups_stay() {
        assert_eq!(annotation(&cluster(), SWITCHOVER, 4, Request::read("4@7")).as_deref(), Some("5@2=1,4@7"));
        assert_eq!(annotation(&cluster(), SWITCHOVER, 4, None).as_deref(), Some("5@2=1"));
        assert_eq!(annotation(&cluster(), ELECT_UNCLEAN, 4, None), None);
    }

    #[test]
    fn request_completes_when_the_target_is_master_of_a_later_epoch() {
        let is_done =
            |entry| outcome(&cluster(), Request::read(entry).unwrap()).map(|outcome| outcome.is_ok());
        assert_eq!(
            ["4@7", "4@6", "4@6=0", "4@6=1"].map(is_done),
            [None, Some(true), Some(true), Some(false)]
        );
    }
}
