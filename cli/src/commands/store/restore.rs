//! `gantry store restore`: creates a broker's store from an archive, without a cluster.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use archive::{removal, target};
use clap::Args;
use client::format;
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

async fn restore(Arguments { url, group, dir, time, output, storage }: &Arguments) -> anyhow::Result<()> {
    ensure_empty(dir)?;
    time.iter().for_each(|time| time.announce("--time"));
    let group = storage::groups(&storage.open(url)?, Some(group)).await?.remove(0);
    let (state, time_ms) = (removal::load_state(&group).await?, time.as_ref().map(|time| time.ms));
    // Rejects a time outside the archive before the directory is created.
    target::find(&group, &state, time_ms).await?;
    let claim = &state.ownership().context("the archive is empty")?.claim;
    let bar = storage::byte_progress();
    let mut progress = |done, total| storage::advance(&bar, done, total);
    let restored = local::restore_store(&group, state.clone(), dir, time_ms, &mut progress).await;
    drop(bar);
    let restored = restored.with_context(|| {
        format!("the store {} is incomplete, so empty it before you try again", dir.display())
    })?;
    let (name, bytes, time_ms) = (group.name(), restored.bytes, restored.time_ms);
    if *output == Format::Json {
        return Ok(output::json(&json!({
            "dir": dir, "group": name, "cluster": claim.cluster, "segmentBytes": claim.segment_bytes, "timeMs": time_ms, "bytes": bytes,
            "settings": BTreeMap::from_iter(restored.settings),
        }))?);
    }
    let (size, time) = (format::bytes(bytes as i64), time::format(time_ms));
    output::line(&format!("restored {size} of {name} as it was at {time}; a broker starts from it with:"))?;
    Ok(output::lines(&output::joined(restored.settings.iter().map(|(key, value)| format!("{key}={value}"))))?)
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
