//! `gantry archive`: shows, verifies and deletes an archive.

use admin::format::{self, count};
use anyhow::{bail, ensure};
use archive::{Group, removal, verify};
use clap::{Args, Subcommand};
use serde_json::json;

use crate::confirm::Confirm;
use crate::exit::Failure;
use crate::output::{self, Format};
use crate::table::table;
use crate::{storage, target};

mod status;

/// A master writes at least once a minute, so an archive with a newer entry may be in use.
const IN_USE_MS: i64 = 5 * 60_000;

/// Shows, verifies or deletes the archive of a cluster.
#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Format::Text, global = true)]
    output: Format,
}

#[derive(Subcommand)]
enum Command {
    /// Shows the times to which each broker group can be restored
    ///
    /// Without a URL it asks the running cluster. With a URL it lists all objects, and needs no encryption key.
    #[command(after_help = "Examples:\n  gantry archive status -n messaging\n  \
        gantry archive status s3://backups/orders --region eu-central-1")]
    Status {
        /// The archive: s3://, gs://, az://, file:// or a path
        #[arg(conflicts_with_all = ["place", "name_server", "namespace", "context", "cluster"])]
        url: Option<String>,
        #[command(flatten)]
        storage: storage::Arguments,
        #[command(flatten)]
        target: Box<target::Arguments>,
    },
    /// Checks the journal and the sizes of the objects; exits with status 1 if one is damaged
    #[command(after_help = "Examples:\n  gantry archive verify data/archive\n  \
        gantry archive verify s3://backups/orders --deep --key-file archive.key")]
    Verify {
        #[command(flatten)]
        selection: Selection,
        /// Also downloads and decodes every record, snapshot and pack
        #[arg(long)]
        deep: bool,
    },
    /// Permanently deletes an archive, or that of one broker group
    #[command(after_help = "Examples:\n  gantry archive delete s3://backups/orders --group orders-broker-2")]
    Delete {
        #[command(flatten)]
        selection: Selection,
        /// Deletes it even if it was written in the last 5 minutes
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        confirm: Confirm,
    },
}

#[derive(Args)]
struct Selection {
    /// The archive: s3://, gs://, az://, file:// or a path
    url: String,
    /// Only this broker group
    #[arg(long, value_name = "NAME")]
    group: Option<String>,
    #[command(flatten)]
    storage: storage::Arguments,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let format = arguments.output;
    match &arguments.command {
        Command::Status { url: None, target, .. } => status::of_cluster(target, format).await,
        Command::Status { url: Some(url), storage, .. } => {
            status::of_storage(&storage.open_journal(url)?, format).await
        }
        Command::Verify { selection: Selection { url, group, storage }, deep } => {
            verify(&storage::groups(&storage.open(url)?, group.as_deref()).await?, *deep, format).await
        }
        Command::Delete { selection: Selection { url, group, storage }, force, confirm } => {
            let groups = storage::groups(&storage.open_journal(url)?, group.as_deref()).await?;
            delete(&groups, *force, *confirm, format).await
        }
    }
}

async fn verify(groups: &[Group], is_deep: bool, format: Format) -> anyhow::Result<()> {
    let mut rows = table(["BROKER GROUP", "RESULT", "ENTRIES", "OBJECTS", "SIZE", "RECORDS"], 2);
    let mut listed = Vec::new();
    let mut notes = Vec::new();
    let mut problems = Vec::new();
    for group in groups {
        let bar = storage::byte_progress().with_message(group.name().to_owned());
        let mut progress = |done, total| storage::advance(&bar, done, total);
        let report = match verify::verify(group, is_deep, &mut progress).await {
            Err(archive::Error::Damaged(problem)) => {
                verify::Report { problems: vec![problem], ..verify::Report::default() }
            }
            report => report?,
        };
        rows.add_row([
            group.name(),
            if report.problems.is_empty() { "ok" } else { "failed" },
            &report.entries.to_string(),
            &report.objects.to_string(),
            &format::bytes(report.bytes as i64),
            &report.records.map_or("-".to_owned(), |records| records.to_string()),
        ]);
        let mut row = json!(report);
        row["name"] = json!(group.name());
        listed.push(row);
        notes.extend(report.notes.iter().map(|note| format!("{}: {note}", group.name())));
        problems.extend(report.problems);
    }
    match format {
        Format::Text => {
            rows.print()?;
            notes.iter().try_for_each(|note| output::line(note))?;
        }
        Format::Json => output::json(&json!({ "deep": is_deep, "groups": listed }))?,
    }
    ensure_no_problems(&problems)
}

fn ensure_no_problems(problems: &[String]) -> anyhow::Result<()> {
    let heading = count(problems.len() as i64, "problem");
    ensure!(
        problems.is_empty(),
        Failure { status: 1, text: format!("{heading}:{}", output::indented(problems)) }
    );
    Ok(())
}

async fn delete(groups: &[Group], is_forced: bool, confirm: Confirm, format: Format) -> anyhow::Result<()> {
    let mut all = Vec::new();
    for group in groups {
        let listing = storage::progress("listing the objects of {msg}").with_message(group.name().to_owned());
        listing.tick();
        let contents = removal::contents(group).await?;
        let age_ms = contents.written_ms.map(|written_ms| client::now_ms() - written_ms);
        if let Some(age_ms) = age_ms.filter(|age_ms| *age_ms < IN_USE_MS && !is_forced) {
            bail!(
                "the archive of {} was written {} ago, so a cluster may still use it; remove spec.archive from that cluster and wait 5 minutes, or add --force",
                group.name(),
                format::time(age_ms.max(0))
            );
        }
        all.push(contents);
    }

    let objects: u64 = all.iter().map(|contents| contents.objects).sum();
    let foreign = Vec::from_iter(all.iter().flat_map(|contents| &contents.foreign_names));
    let kept: u64 = all.iter().map(|contents| contents.foreign).sum();
    let names = Vec::from_iter(groups.iter().map(Group::name));
    let bytes: u64 = all.iter().map(|contents| contents.bytes).sum();
    let size = format!("{} ({})", count(objects as i64, "object"), format::bytes(bytes as i64));
    let has_stranded = all.iter().any(|contents| contents.has_stranded);
    let warning = format!(
        "this permanently deletes {size}: all backups of {}, and the messages that are no longer on their disks{}",
        names.join(", "),
        if has_stranded { ", including stranded ones" } else { "" }
    );
    confirm.require("Delete the archive", warning).await?;
    let bar = storage::progress("{wide_bar} {pos} of {len} objects, {eta} left");
    bar.set_length(objects);
    for group in groups {
        removal::remove(group, &mut |deleted| bar.inc(deleted)).await?;
    }
    drop(bar);
    if let Some(first) = foreign.first() {
        let left = count(kept as i64, "other object");
        output::note(&format!("gantry: kept {left}, such as {first}: not part of the archive"));
    }
    Ok(match format {
        Format::Text => output::line(&format!("deleted the archive of {}: {size}", names.join(", "))),
        Format::Json => output::json(
            &json!({ "result": "deleted", "groups": names, "objects": objects, "bytes": bytes, "kept": foreign, "keptObjects": kept }),
        ),
    }?)
}
