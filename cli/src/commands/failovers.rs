//! `gantry failovers`: lists the failovers and switchovers of all broker groups.

use admin::failovers::{self, Failover, Gap};
use admin::format;
use admin::managed::{Managed, Replica};
use clap::Args;
use serde_json::json;

use crate::output::{self, Format};
use crate::table::{Table, table};
use crate::time::{self, Time};
use crate::{expected, target};

/// Lists the failovers and switchovers of all broker groups, the newest first
///
/// The controllers keep the last 16 of each broker group. With access control, only a super user may read them. A warning
/// says when the list may be incomplete.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry failovers --since 12h
  gantry failovers -n messaging -o json")]
pub struct Arguments {
    /// Omits what ended before this time, or a duration ago such as 12h
    #[arg(long, value_name = "TIME", value_parser = time::past)]
    since: Option<Time>,
    #[command(flatten)]
    target: target::Arguments,
    /// Output format: a table, or one JSON object
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let routes = arguments.target.routes_of_cluster().await?;
    let cluster = expected::latest_cluster(&arguments.target).await;
    let mut history = failovers::read(&routes, cluster.as_ref().map(Managed::from)).await?;
    if let Some(since) = &arguments.since {
        since.announce("--since");
        history.retain_since(since.ms);
    }

    let is_complete = history.gaps.is_empty();
    match arguments.output {
        Format::Json => output::json(
            &json!({ "failovers": history.failovers, "complete": is_complete, "gaps": history.gaps }),
        )?,
        Format::Text if !history.failovers.is_empty() => failover_table(&history.failovers).print()?,
        Format::Text if is_complete => output::line("no master has changed")?,
        Format::Text => output::line("no change of master is known")?,
    }
    for gap in &history.gaps {
        let warning = if *gap == Gap::NoControllers { "" } else { "warning: the list may be incomplete: " };
        output::note(&format!("gantry: {warning}{gap}"));
    }
    Ok(())
}

fn failover_table(failovers: &[Failover]) -> Table {
    let name =
        |replica: &Replica| replica.name.clone().unwrap_or_else(|| format!("replica {}", replica.replica));
    let mut table =
        table(["TIME", "GROUP", "FROM", "TO", "CAUSE", "WRITABLE AFTER", "MESSAGE LOSS"], usize::MAX);

    for failover in failovers {
        table.add_row([
            format::utc(failover.time_ms),
            failover.group.clone(),
            failover.from.as_ref().map_or_else(|| "-".to_owned(), name),
            name(&failover.to),
            failover.cause.clone(),
            failover.writable_after_ms.map_or_else(|| "not writable".to_owned(), format::time),
            if failover.possible_loss { "possible" } else { "no" }.to_owned(),
        ]);
    }
    table
}
