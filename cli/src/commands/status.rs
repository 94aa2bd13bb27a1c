//! `gantry status`: reports a cluster's health. This file queries a name server for every broker and its replication
//! lag; `status/cluster.rs` handles Kubernetes.

use clap::Args;
use client::health::{Expected, Row, Status, assess, observe};
use client::routes::Routes;
use client::{Connections, format};
use comfy_table::CellAlignment;

use crate::exit::ensure_healthy;
use crate::expected;
use crate::output::{self, Format};
use crate::table::table;
use crate::target::{self, Target};

mod cluster;

/// Shows a cluster's status; exits with status 6 when it is degraded.
///
/// Through a name server: every broker, the lag of its slaves, and what is missing. In Kubernetes: conditions, groups
/// and members of the cluster NAME, or all clusters in the namespace. Kubernetes is used when a NAME, namespace or
/// context is given, or when run as `kubectl gantry`; otherwise a name server.
#[derive(Args)]
pub struct Arguments {
    /// A cluster in Kubernetes
    name: Option<String>,
    #[command(flatten)]
    target: target::Arguments,
    /// In Kubernetes: keeps running and prints again on every change
    #[arg(short, long)]
    watch: bool,
    /// Output format: a table, or one JSON object per broker (in Kubernetes, per cluster)
    #[arg(long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    match target::resolve(&arguments.target, arguments.name.as_ref())? {
        Target::NameServer { address, cluster } => {
            let routes = Routes::new(Connections::new(arguments.target.login.options()?), &address);
            by_name_server(&routes, cluster.as_deref(), arguments.output).await
        }
        Target::Kubernetes { name, kube_options } => {
            cluster::show(&kube_options, name.as_deref(), arguments.watch, arguments.output).await
        }
    }
}

async fn by_name_server(routes: &Routes, cluster: Option<&str>, format: Format) -> anyhow::Result<()> {
    let (observed, local_status) = tokio::join!(observe(routes, cluster), expected::local_status(routes));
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
    let expected = local_status.as_ref().map(expected::from_status).filter(is_relevant);
    let status = assess(routes, observed, expected).await;
    match format {
        Format::Json => status.rows.iter().try_for_each(output::json)?,
        Format::Text => write_table(&status)?,
    }
    // Name servers do not know proxies and gateways.
    let frontends = local_status.iter().filter(|_| format == Format::Text).flat_map(cluster::frontends);
    frontends.for_each(|line| output::note(&line));
    status.attention.iter().for_each(|found| output::note(&format!("gantry: {found}")));
    ensure_healthy(&status.problems)
}

fn write_table(status: &Status) -> std::io::Result<()> {
    const HEADER: [&str; 10] =
        ["CLUSTER", "GROUP", "ID", "ROLE", "ADDRESS", "LOG END", "ACKED", "LAG", "FOR", "IN SYNC"];
    let mut table = table(HEADER, 5);
    if let Some(last) = table.column_mut(HEADER.len() - 1) {
        last.set_cell_alignment(CellAlignment::Left);
    }
    if status.rows.iter().any(|row| row.election.is_some()) {
        table.set_header(HEADER.into_iter().chain(["MEMBER", "EPOCH"]).collect::<Vec<_>>());
        table.column_iter_mut().for_each(|column| _ = column.set_padding((0, 2)));
    }
    for row in &status.rows {
        let election =
            row.election.iter().flat_map(|known| [known.member.to_string(), known.epoch.to_string()]);
        table.add_row(cells(row).into_iter().chain(election).collect::<Vec<_>>());
    }
    output::line(&table.trim_fmt())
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
