//! `gantry status`: reports a cluster's health. This file queries a name server for every broker and its replication
//! lag; `status/cluster.rs` handles Kubernetes.

use std::time::Duration;

use admin::format;
use admin::health::{Expected, Problem, Row, Status, assess, observe};
use admin::managed::{Managed, pod_name};
use clap::Args;
use client::Connections;
use client::routes::Routes;
use manifest::cluster::status::ArchiveRole;

use crate::exit::{Failure, ensure_healthy, format_error, print_error};
use crate::expected;
use crate::output::{self, Format};
use crate::table::table;
use crate::target::{self, Target};

pub mod archive;
mod cluster;

/// Poll interval of `--watch`.
const WATCH_INTERVAL: Duration = Duration::from_secs(2);

/// Shows a cluster's health; exits with status 6 if it is degraded
///
/// Through a name server, it shows every broker, its replication lag and disk usage, and what is missing. In Kubernetes, it shows the
/// conditions, broker groups and pods of the cluster NAME, or lists all clusters in the namespace. A NAME, a namespace,
/// a context, or running as `kubectl gantry` selects Kubernetes. The archive is shown in Kubernetes and under gantry up.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry status
  gantry status -n mq.example.com:9876 -o json
  gantry status mq -n messaging --watch")]
pub struct Arguments {
    /// A cluster in Kubernetes
    name: Option<String>,
    #[command(flatten)]
    target: target::Arguments,
    /// Keeps running, and prints the status again whenever it changes
    #[arg(short, long)]
    watch: bool,
    /// Output format: a table, or one JSON object per broker (in Kubernetes, per cluster)
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    match target::resolve(&arguments.target, arguments.name.as_ref())? {
        Target::NameServer { address, cluster } => {
            let routes =
                Routes::new(Connections::new(arguments.target.options_for(&address).await?), &address);
            if arguments.watch {
                watch(&routes, cluster.as_deref(), arguments.output).await
            } else {
                by_name_server(&routes, cluster.as_deref(), arguments.output).await?.print()
            }
        }
        Target::Kubernetes { name, kube_options } => {
            cluster::show(&kube_options, name.as_deref(), arguments.watch, arguments.output).await
        }
    }
}

/// The formatted status.
#[derive(PartialEq)]
struct Report {
    /// The table, or the lines of JSON.
    brokers: String,
    notes: Vec<String>,
    problems: Vec<String>,
}

impl Report {
    /// Prints the report, and fails with its problems if there are any.
    fn print(&self) -> anyhow::Result<()> {
        if !self.brokers.is_empty() {
            output::lines(&self.brokers)?;
        }
        self.notes.iter().for_each(|line| output::note(line));
        ensure_healthy(&self.problems)
    }
}

/// Prints every change until it is interrupted. An outage is a change too, so it does not end the command.
async fn watch(routes: &Routes, cluster: Option<&str>, format: Format) -> anyhow::Result<()> {
    output::stop_when_closed();
    let mut before = None;
    loop {
        let report = by_name_server(routes, cluster, format).await.map_err(|error| format_error(&error));
        match &report {
            _ if before.as_ref() == Some(&report) => {}
            Ok(report) => match report.print() {
                Err(degraded) if degraded.is::<Failure>() => print_error(&degraded),
                printed => printed?,
            },
            Err(why) => output::note(&format!("gantry: {why}")),
        }
        before = Some(report);
        tokio::time::sleep(WATCH_INTERVAL).await;
    }
}

async fn by_name_server(routes: &Routes, cluster: Option<&str>, format: Format) -> anyhow::Result<Report> {
    let (observed, local) = tokio::join!(observe(routes, cluster), expected::local_cluster(routes));
    let local_status = local.as_ref().map(|cluster| &cluster.status);
    let observed = observed?;
    if observed.iter().all(|broker| broker.denied)
        && let Some(why) = observed.iter().find_map(|broker| broker.report.as_ref().err())
    {
        anyhow::bail!("the brokers answer, but their status needs the Get permission on the cluster: {why}");
    }
    // The name servers of `gantry up` may know other clusters too, as in a migration.
    let is_relevant = |expected: &Expected| {
        cluster.is_none() || observed.iter().any(|broker| expected.groups.contains_key(&broker.group))
    };
    let expected = local_status.map(expected::from_status).filter(is_relevant);
    let archive = local_status.filter(|_| expected.is_some()).and_then(|status| status.archive.as_ref());
    let mut status = assess(routes, observed, expected).await;
    if archive.is_some_and(|archive| archive.role == ArchiveRole::Standby) {
        status.problems.retain(|problem| *problem != Problem::NoBrokers);
    }
    for row in &mut status.rows {
        row.pod = pod_name(row, local.as_ref().map(Managed::from));
    }
    let brokers = match (format, archive) {
        (Format::Json, _) => archive::json_lines(&status.rows, archive)?.join("\n"),
        (Format::Text, None) => broker_table(&status),
        (Format::Text, Some(archive)) if status.rows.is_empty() => archive::text(archive),
        (Format::Text, Some(archive)) => format!("{}\n\n{}", broker_table(&status), archive::text(archive)),
    };
    // Name servers do not know proxies and gateways.
    let frontends = local_status.into_iter().filter(|_| format == Format::Text).flat_map(cluster::frontends);
    let notes = frontends.chain(status.attention.iter().map(|found| format!("gantry: {found}"))).collect();
    Ok(Report { brokers, notes, problems: status.problems.iter().map(Problem::to_string).collect() })
}

fn broker_table(status: &Status) -> String {
    const HEADER: [&str; 10] =
        ["CLUSTER", "GROUP", "BROKER ID", "ROLE", "ADDRESS", "LOG END", "ACKED", "LAG", "FOR", "IN SYNC"];
    let has_elections = status.rows.iter().any(|row| row.election.is_some());
    let election_header = ["REPLICA", "EPOCH"].into_iter().filter(|_| has_elections);
    let has_pods = status.rows.iter().any(|row| row.pod.is_some());
    let header = HEADER.into_iter().chain(election_header).chain(["DISK"]).chain(has_pods.then_some("POD"));
    let mut table = table(header, 5);
    table.align_left_from(HEADER.len() - 1);
    for row in &status.rows {
        let election = [row.replica.map(u64::from), row.election.as_ref().map(|known| known.epoch)];
        let election =
            election.map(|number| number.map_or_else(|| "-".to_owned(), |number| number.to_string()));
        let election = election.into_iter().filter(|_| has_elections);
        let disk = row.disk_used_percent.map_or_else(|| "-".to_owned(), |percent| format!("{percent} %"));
        let pod = has_pods.then(|| row.pod.clone().unwrap_or_else(|| "-".to_owned()));
        table.add_row(cells(row).into_iter().chain(election).chain([disk]).chain(pod));
    }
    table.to_string()
}

fn cells(row: &Row) -> [String; 10] {
    let number = |number: Option<i64>| number.map_or_else(|| "-".to_owned(), |number| number.to_string());
    let in_sync = match (row.in_sync, row.in_sync_members) {
        _ if !row.reachable => "unreachable".to_owned(),
        _ if row.denied => "access denied".to_owned(),
        (Some(true), _) => "yes".to_owned(),
        (Some(false), _) => "no".to_owned(),
        (None, Some(members)) => format!("{members} of {}", row.members),
        (None, None) => "-".to_owned(),
    };
    [
        row.cluster.clone(),
        row.group.clone(),
        row.id.to_string(),
        row.role.to_owned(),
        row.address.clone(),
        number(row.log_end),
        number(row.acked),
        row.lag_bytes.map_or_else(|| "-".to_owned(), format::bytes),
        row.lag_ms.map_or_else(|| "-".to_owned(), format::time),
        in_sync,
    ]
}
