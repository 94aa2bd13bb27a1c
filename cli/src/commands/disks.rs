//! `gantry disks`: shows how fast the brokers' disks fill, and which topics take the space.

use admin::disks::{self, Disk, Due, Note, TopicUsage};
use admin::format;
use admin::health::{evaluate, observe};
use admin::managed::Managed;
use clap::Args;

use super::by_result;
use crate::exit::{DEGRADED, Failure};
use crate::output::{self, Format};
use crate::table::{Table, table};
use crate::{expected, target};

/// Shows how fast the brokers' disks fill, and which topics take the space
///
/// The forecast assumes that sends continue at the rate of the last hour, or of the last five minutes if that is higher.
/// GROWTH/H is what is written minus what expires. EARLY DELETION is when messages are deleted before they expire. Exits
/// with status 6 if a broker cannot be read.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry disks
  gantry disks --topics -n messaging")]
pub struct Arguments {
    /// Lists the bytes of each topic instead, the largest first; replicas count once, and ~ marks an estimate
    #[arg(long)]
    topics: bool,
    #[command(flatten)]
    target: target::Arguments,
    /// Output format: a table, or one JSON object per broker or topic
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let routes = arguments.target.routes_of_cluster().await?;
    let (observed, cluster) =
        tokio::join!(observe(&routes, routes.cluster()), expected::latest_cluster(&arguments.target));
    let brokers = evaluate(observed?).rows;
    if brokers.is_empty() {
        return Err(Failure::with_status(DEGRADED, "no broker is registered; see gantry status".to_owned()));
    }
    expected::warn_if_partial(&arguments.target, &routes).await;

    if arguments.topics {
        let usage = disks::topics(routes.connections(), &brokers).await;
        match arguments.output {
            Format::Json => usage.topics.iter().try_for_each(output::json)?,
            Format::Text => topic_table(&usage).print()?,
        }
        return report(usage.notes.iter().map(|(group, note)| (group.as_str(), note)));
    }

    let disks = disks::read(routes.connections(), &brokers, cluster.as_ref().map(Managed::from)).await;
    match arguments.output {
        Format::Json => disks.iter().try_for_each(output::json)?,
        Format::Text => disk_table(&disks, client::now_ms()).print()?,
    }
    report(disks.iter().flat_map(|disk| disk.notes.iter().map(|note| (disk.name(), note))))
}

/// Prints each note once, with the brokers that it is about.
fn report<'a>(notes: impl Iterator<Item = (&'a str, &'a Note)>) -> anyhow::Result<()> {
    let notes = by_result(notes);
    notes.iter().for_each(|(note, brokers)| output::note(&format!("gantry: {brokers}: {note}")));

    if notes.iter().any(|(note, _)| note.is_failure()) {
        return Err(Failure::with_status(DEGRADED, "not every broker could be read".to_owned()));
    }
    Ok(())
}

fn disk_table(disks: &[Disk], now_ms: i64) -> Table {
    const HEADER: [&str; 9] = [
        "BROKER",
        "ROLE",
        "USED",
        "SIZE",
        "WRITTEN/H",
        "GROWTH/H",
        "EARLY DELETION",
        "SENDS REJECTED",
        "OLDEST MESSAGE",
    ];
    let mut table = table(HEADER, 2);
    table.align_left_from(6);

    for disk in disks {
        let oldest =
            disk.oldest_ms.map(|ms| format!("{} ago", format::rough_time(now_ms.saturating_sub(ms))));
        table.add_row([
            disk.pod.clone().unwrap_or_else(|| format!("{} at {}", disk.group, disk.address)),
            disk.role.to_owned(),
            or_unknown(disk.used_percent.map(|percent| format!("{percent} %"))),
            or_unknown(disk.total_bytes.map(|bytes| format::bytes(bytes.cast_signed()))),
            or_unknown(disk.forecast.written_bytes_per_hour.map(format::bytes)),
            or_unknown(disk.forecast.growth_bytes_per_hour.map(format::signed_bytes)),
            due(disk.forecast.early_deletion),
            due(disk.forecast.rejection),
            if disk.log_bytes == Some(0) { "-".to_owned() } else { or_unknown(oldest) },
        ]);
    }
    table
}

fn topic_table(usage: &TopicUsage) -> Table {
    let mut table = table(["TOPIC", "SIZE", "SHARE", "MESSAGES", "MOST IN"], 1);
    table.align_left_from(4);

    for topic in &usage.topics {
        table.add_row([
            topic.topic.clone(),
            or_unknown(topic.size()),
            or_unknown(usage.share(topic)),
            topic.messages.to_string(),
            topic.largest_group().to_owned(),
        ]);
    }
    table
}

fn due(due: Due) -> String {
    match due {
        Due::Now => "now".to_owned(),
        Due::Expected { in_ms } => format!("in {}", format::rough_time(in_ms)),
        Due::Unknown => or_unknown(None),
        Due::NotExpected => "not expected".to_owned(),
        Due::Disabled => "disabled".to_owned(),
    }
}

fn or_unknown(text: Option<String>) -> String {
    text.unwrap_or_else(|| "unknown".to_owned())
}
