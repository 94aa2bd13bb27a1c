//! `gantry store`: inspects the files of a stopped broker, or restores them from an archive.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use clap::{Args, Subcommand};
use protocol::message::Record;
use serde::Serialize;
use store::disk::Disk;
use store::disk::real::RealDisk;

use crate::output::{self, Format};
use crate::table::table;
use crate::time;

mod restore;

/// Checks, dumps or restores the files of a stopped broker.
#[derive(Subcommand)]
pub enum Command {
    /// Verifies every record and index file; exits with status 1 if one is damaged
    #[command(after_help = "Examples:
  gantry store check /var/lib/gantry/store")]
    Check(Check),
    /// Prints records in the order of the commit log
    #[command(after_help = "Examples:
  gantry store dump /var/lib/gantry/store --topic orders --count 10")]
    Dump(Dump),
    /// Creates a broker's files from an archive, in an empty directory
    #[command(after_help = "Examples:
  gantry store restore s3://backups/orders orders-broker-0 /var/lib/gantry/store --time 2h")]
    Restore(Box<restore::Arguments>),
}

#[derive(Args)]
pub struct Check {
    /// The broker's storePathRootDir.
    dir: PathBuf,
    /// Output format: text or JSON
    #[arg(short, long, value_enum, default_value = "text")]
    output: Format,
}

#[derive(Args)]
pub struct Dump {
    /// The broker's storePathRootDir.
    dir: PathBuf,
    /// The physical offset to start at.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// The maximum number of records.
    #[arg(long, default_value_t = 100)]
    count: u64,
    /// Only records of this topic.
    #[arg(long)]
    topic: Option<String>,
    /// Output format: text or JSON
    #[arg(short, long, value_enum, default_value = "text")]
    output: Format,
}

/// Runs a `store` subcommand.
pub fn run(command: &Command) -> anyhow::Result<()> {
    match command {
        Command::Check(arguments) => check(arguments),
        Command::Dump(arguments) => dump(arguments),
        Command::Restore(arguments) => restore::run(arguments),
    }
}

/// Locks the store, so that no broker starts while its files are read. Fails if a broker is running.
fn lock(dir: &Path) -> anyhow::Result<Box<dyn Send + Sync>> {
    if !dir.join("commitlog").is_dir() {
        bail!("{} is not the storePathRootDir of a broker: it has no commitlog directory", dir.display());
    }
    // A missing store.json means the first format. Other I/O problems show up when the store is read.
    if let Ok(text) = std::fs::read(dir.join("store.json")) {
        store::format::check(&text, |name| manifest::features::find(name).is_some())
            .with_context(|| format!("read {}", dir.display()))?;
    }
    RealDisk
        .lock(&dir.join("lock"))
        .with_context(|| format!("{} is in use; stop its broker first", dir.display()))
}

fn check(arguments: &Check) -> anyhow::Result<()> {
    let _lock = lock(&arguments.dir)?;
    let report = store::check::check(&RealDisk, &arguments.dir).context("check the store")?;
    match arguments.output {
        Format::Json => output::json(&report)?,
        Format::Text => {
            let mut table = table(["SEGMENT", "RECORDS", "ENDS AT", "WITH", "INDEX"], usize::MAX);
            for s in &report.segments {
                table.add_row([
                    format!("{:020}", s.base),
                    s.records.to_string(),
                    s.end.to_string(),
                    s.ends_with.clone(),
                    s.index.clone(),
                ]);
            }
            table.print()?;
            for problem in &report.problems {
                output::line(&format!("problem: {problem}"))?;
            }
        }
    }
    match report.problems.len() {
        0 => Ok(()),
        n => bail!("{n} problems in {}", arguments.dir.display()),
    }
}

/// Output for one record.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Line<'a> {
    physical_offset: i64,
    size: usize,
    topic: &'a str,
    queue_id: i32,
    queue_offset: i64,
    store_timestamp: i64,
    body_bytes: usize,
    properties: &'a str,
}

fn dump(arguments: &Dump) -> anyhow::Result<()> {
    let _lock = lock(&arguments.dir)?;
    output::stop_when_closed();
    let mut left = arguments.count;
    let mut failed = Ok(());
    let end = store::dump::dump(&RealDisk, &arguments.dir, arguments.from, |record| {
        if arguments.topic.as_deref().is_none_or(|t| t == record.topic) {
            failed = show(record, arguments.output);
            left = left.saturating_sub(1);
        }
        left > 0 && failed.is_ok()
    });
    failed?;
    if let (Some((end, reason)), Format::Text) = (end.context("read the log")?, arguments.output) {
        output::line(&format!("the log ends at {end}: {reason}"))?;
    }
    Ok(())
}

fn show(record: &Record<'_>, format: Format) -> anyhow::Result<()> {
    let line = Line {
        physical_offset: record.physical_offset,
        size: record.total_size,
        topic: record.topic,
        queue_id: record.queue_id,
        queue_offset: record.queue_offset,
        store_timestamp: record.store_timestamp,
        body_bytes: record.body.len(),
        properties: record.properties,
    };
    match format {
        Format::Json => output::json(&line)?,
        Format::Text => {
            let properties = line.properties.replace('\u{1}', "=").replace('\u{2}', " ");
            output::line(&format!(
                "{:>14}  {}  {} queue {} at {}  {} bytes  {}",
                line.physical_offset,
                time::format(line.store_timestamp),
                line.topic,
                line.queue_id,
                line.queue_offset,
                line.size,
                properties
            ))?;
        }
    }
    Ok(())
}
