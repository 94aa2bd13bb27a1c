//! `gantry store restore`: creates a broker's store from an archive, without a cluster.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use admin::format;
use anyhow::{Context, bail};
use archive::census::Census;
use archive::membership::Presence;
use archive::{Group, Journal, target};
use clap::Args;
use serde_json::json;

use crate::output::{self, Format};
use crate::storage;
use crate::time::{self, Time};

#[derive(Args)]
pub struct Arguments {
    /// The archive: s3://, gs://, az://, file:// or a path
    url: String,
    /// The broker group, as gantry archive status lists it
    group: String,
    /// The new storePathRootDir. It must be empty or not exist
    dir: PathBuf,
    /// A time, or a duration ago such as 10m. Default: the end of the archive
    #[arg(long, value_parser = time::past)]
    time: Option<Time>,
    /// If older messages are damaged or have a gap, leave out all up to there
    #[arg(long)]
    allow_missing_messages: bool,
    /// Output format: text or JSON
    #[arg(short, long, value_enum, default_value = "text")]
    output: Format,
    #[command(flatten)]
    storage: storage::Arguments,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    // The broker's code blocks in place, which needs this kind of runtime.
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    runtime.context("start the runtime")?.block_on(restore(arguments))
}

async fn restore(arguments: &Arguments) -> anyhow::Result<()> {
    let Arguments { url, group, dir, time, allow_missing_messages, output, storage } = arguments;
    ensure_empty(dir)?;
    time.iter().for_each(|time| time.announce("--time"));
    let group = storage::groups(&storage.open(url)?, Some(group)).await?.remove(0);
    let journal = Journal::load_intact(group.clone()).await?;
    let state = journal.state();
    let time_ms = time_to_read(&group, time.as_ref().map(|time| time.ms)).await?;

    // Rejects a time outside the archive before the directory is created.
    journal.check_reaches(time_ms)?;
    target::find(&group, state, time_ms).await?;
    let claim = &state.ownership().context("the archive is empty")?.claim;
    let bar = storage::byte_progress();
    let mut progress = |done, total| storage::advance(&bar, done, total);
    let request = local::StoreRestore { dir, time_ms, allows_missing_messages: *allow_missing_messages };
    let restored = local::restore_store(&group, state.clone(), request, &mut progress).await;
    drop(bar);
    if let Err(archive::Error::Damaged(_)) = restored {
        output::note(
            "gantry: to see which times can still be restored, run gantry archive status with this URL",
        );
    }
    let restored = restored.with_context(|| {
        format!("the store {} is incomplete, so empty it before you try again", dir.display())
    })?;
    if let Some(warning) = &restored.warning {
        output::note(&format!("gantry: warning: {warning}"));
    }

    let (name, bytes, time_ms) = (group.name(), restored.bytes, restored.time_ms);
    if *output == Format::Json {
        return Ok(output::json(&json!({
            "dir": dir, "group": name, "cluster": claim.cluster, "segmentBytes": claim.segment_bytes, "timeMs": time_ms, "bytes": bytes,
            "settings": BTreeMap::from_iter(restored.settings), "warning": restored.warning,
        }))?);
    }
    let (size, time) = (format::bytes(bytes as i64), time::format(time_ms));
    output::line(&format!("restored {size} of {name} as it was at {time}; a broker starts from it with:"))?;
    Ok(output::lines(&output::joined(restored.settings.iter().map(|(key, value)| format!("{key}={value}"))))?)
}

/// Returns the time at which to read the broker group's archive, and says so if it was not simply a member then.
async fn time_to_read(group: &Group, time_ms: Option<i64>) -> anyhow::Result<Option<i64>> {
    let all = Census::take(group.archive()).await?.presence(time_ms);
    let members = Vec::from_iter(all.iter().filter(|(_, it)| !it.is_absent()).map(|(name, _)| name.as_str()));
    // Without members, the time is outside the archive, and the caller reports its range.
    let Some(presence) = all.get(group.name()).filter(|it| **it != Presence::Member && !members.is_empty())
    else {
        return Ok(time_ms);
    };

    let text = presence.describe(group.name(), time_ms);
    if presence.is_absent() && time_ms.is_some() {
        bail!("{text}; restore {} for that time, or omit --time for its last state", members.join(", "));
    }
    output::note(&format!("gantry: {text}"));
    Ok(presence.time_to_read(time_ms))
}

fn ensure_empty(dir: &Path) -> anyhow::Result<()> {
    let entries = match std::fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        entries => entries.with_context(|| format!("read the directory {}", dir.display()))?,
    };
    // A new file system has that directory.
    if let Some(entry) = entries.flatten().find(|entry| entry.file_name() != "lost+found") {
        bail!(
            "{} is not empty: it has {}; give an empty directory",
            dir.display(),
            entry.file_name().display()
        );
    }
    Ok(())
}
